//! A pod that cannot keep up, is drained or is to stop gives away the shards that it leads.

use super::pace::Pace;
use crate::io::RoundBuffer;
use crate::shards::Shards;
use kassa_protocols::ids::PodId;

/// Tells each replica who is to lead its shard.
///
/// The preferred leader is the shard's first fit pod, or the lowest-numbered one if leaders are gathered. It takes over once it
/// has been healthy for a while. A leader that is less fit than other replicas, or should not hold the shard, hands over at once.
pub fn prefer_leaders(pace: &Pace, shards: &mut Shards) {
    for group in shards.groups_mut() {
        let wanted = &group.holding().wanted;
        let leaves = !wanted.contains(&group.replica().member().pod);
        let mut pods: Vec<PodId> = if leaves { wanted.clone() } else { pace.successors(wanted).collect() };
        let is_urgent = !pods.is_empty();
        if !is_urgent || pace.is_gathered() && !leaves {
            pods = pace.preferred(wanted);
        }
        group.replica_mut().prefer(pods, is_urgent);
    }
}

/// Whether each shard has another leader than this pod, or no pod that could take over.
pub fn is_done(pace: &Pace, shards: &Shards, out: &RoundBuffer) -> bool {
    shards.groups().all(|group| {
        group.replica().leader().is_some_and(|leader| leader != group.replica().member().pod)
            || !pace.successors(&group.holding().wanted).any(|pod| out.is_up(pod))
    })
}
