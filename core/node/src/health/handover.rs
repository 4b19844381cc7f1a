//! Moves leaderships away from a pod that is slow, drained or stopping.

use super::failure_detector::FailureDetector;
use crate::io::RoundBuffer;
use crate::shards::Shards;
use kassa_protocols::ids::PodId;
use kassa_protocols::time::Span;

/// Healthy pods that are near each other need tens of milliseconds for all handovers.
const NEAR_WITHIN: Span = Span::from_millis(1_000);
/// The round trips that a handover may take beyond that: to bring the successor up to date, and for its election.
const ROUND_TRIPS: u64 = 6;

/// How long the handovers of a stopping pod may take.
pub fn time_needed(detector: &FailureDetector) -> Span {
    let round_trip = detector.slowest_answers().map(|(_, answer)| answer.0).max().unwrap_or(0);
    Span(NEAR_WITHIN.0 + ROUND_TRIPS * round_trip)
}

/// Tells each replica who is to lead its shard.
///
/// The preferred leader is the first healthy pod that the plan lists for the shard. If the cluster is configured to gather all
/// leaders on one pod, the lowest-numbered healthy pod is preferred instead. The preferred pod takes over once it has been
/// healthy for a while. A leader hands over at once if another replica is healthier, or if the plan moves the shard off its pod.
pub fn prefer_leaders(detector: &FailureDetector, shards: &mut Shards) {
    for group in shards.groups_mut() {
        let wanted = &group.holding().wanted;
        let leaves = !wanted.contains(&group.replica().member().pod);
        let mut pods: Vec<PodId> =
            if leaves { wanted.clone() } else { detector.successors(wanted).collect() };
        let is_urgent = !pods.is_empty();
        if !is_urgent || detector.is_gathered() && !leaves {
            pods = detector.preferred(wanted);
        }
        group.replica_mut().prefer(pods, is_urgent);
    }
}

/// Whether the handover is finished: each shard is led by another pod, or has no pod that could take over.
pub fn is_done(detector: &FailureDetector, shards: &Shards, out: &RoundBuffer) -> bool {
    shards.groups().all(|group| {
        group.replica().leader().is_some_and(|leader| leader != group.replica().member().pod)
            || !detector.successors(&group.holding().wanted).any(|pod| out.is_up(pod))
    })
}
