//! Stretches time-outs while disks are slow or peers are distant, so that shards keep their leaders.
//!
//! An election helps only if a majority with fast disks can take over. So a replica's election time-out grows if its own disk is
//! slow, or if the pods that answer have no majority without a slow or distant peer. A fast majority keeps the configured time-out,
//! and replaces a slow or hung leader as soon as ever.
//!
//! Each replica is also told the round trip to each distant peer. It waits that much longer for the answers of that peer alone.
//!
//! Only syncs that have ended and pings that were answered count. Otherwise a disk that hangs would extend its own time-out.

use super::failure_detector::FailureDetector;
use crate::config::Timing;
use crate::shards::Shards;
use crate::wal::{SyncDelays, timeout_for};
use kassa_protocols::ids::PodId;
use kassa_protocols::paxos::Replica;
use kassa_protocols::time::{Span, Time};
use smallvec::SmallVec;

/// With a delay of this length, an election takes so long that purchases fail.
const ELECTIONS_SLOW_FROM: Span = Span::from_millis(400);

/// A peer that answers sooner than this is near. The configured intervals allow for such answers.
const DISTANT_FROM: Span = Span::from_millis(25);

/// The replicas are told of no longer round trip. An answer that has waited out a pause of either pod says nothing about the
/// next one, and a replica would wait twice as long before it repeats a request.
const ROUND_TRIP_TOLD_MAX: Span = Span::from_millis(600);

/// How long each pod takes to answer.
type Delays = SmallVec<(PodId, Span), 8>;

#[derive(Default)]
pub struct Timeouts {
    adjust_at: Time,
    /// Whether any replica may have more than the configured time-out.
    are_stretched: bool,
    are_elections_slow: bool,
    /// Whether the replicas were told of any distant peer.
    has_distant_peers: bool,
}

impl Timeouts {
    /// Check this before each input. The time that the pod has just waited for its disk then never counts against a peer.
    pub fn are_due(&self, now: Time) -> bool {
        now >= self.adjust_at
    }

    /// Whether leaders should stay where they are, even if the load is uneven.
    pub fn are_elections_slow(&self) -> bool {
        self.are_elections_slow
    }

    /// Fits each replica's election time-out to the current speed of the disks and links.
    pub fn adjust(
        &mut self,
        now: Time,
        timing: &Timing,
        syncs: &SyncDelays,
        detector: &FailureDetector,
        shards: &mut Shards,
    ) {
        self.adjust_at = now + timing.heartbeat;
        self.tell_round_trips(detector, shards);
        let own = syncs.longest(now);
        let longest = detector.slowest_answers().map(|(_, answer)| answer).fold(own, Span::max);
        let were_stretched =
            std::mem::replace(&mut self.are_stretched, timeout_for(longest) > timing.election);
        self.are_elections_slow = false;
        if !were_stretched && !self.are_stretched {
            return;
        }
        let slowest: Delays = detector.slowest_answers().collect();
        // A time-out must outlast each late answer. But one late answer does not make the next election slow.
        let lasting: Delays = detector.lasting_delays().collect();
        for replica in shards.groups_mut().map(|group| group.replica_mut()) {
            let delay = |answers| majority_delay(replica, detector, answers).unwrap_or_default().max(own);
            self.are_elections_slow |= delay(&lasting) >= ELECTIONS_SLOW_FROM;
            let timeout = timeout_for(delay(&slowest));
            replica.set_election_timeout_min(now, timeout);
        }
    }

    fn tell_round_trips(&mut self, detector: &FailureDetector, shards: &mut Shards) {
        let distant: Delays =
            detector.slowest_answers().filter(|(_, answer)| *answer >= DISTANT_FROM).collect();
        if std::mem::replace(&mut self.has_distant_peers, !distant.is_empty()) || self.has_distant_peers {
            shards.set_round_trips(|pod| {
                distant
                    .iter()
                    .find(|(of, _)| *of == pod)
                    .map_or(Span(0), |(_, it)| ROUND_TRIP_TOLD_MAX.min(*it))
            });
        }
    }
}

/// How long the fastest peers take to answer that form a quorum with `replica`. `None` if too few are connected.
///
/// A silent peer may hang, and the quorum would then have to do without it. So it counts as being as slow as the slowest peer.
fn majority_delay(replica: &Replica, detector: &FailureDetector, answers: &Delays) -> Option<Span> {
    let members = replica.members();
    let of_members = || answers.iter().copied().filter(|(pod, _)| members.has_pod(*pod));
    let slowest = of_members().map(|(_, delay)| delay).max().unwrap_or_default();
    let of_peers =
        of_members().map(|(pod, delay)| (pod, if detector.answers(pod) { delay } else { slowest }));
    let delays: Delays = of_peers.chain([(replica.member().pod, Span(0))]).collect();
    let answers_within = |pod, limit| delays.iter().any(|&(of, delay)| of == pod && delay <= limit);
    let limits = delays.iter().map(|&(_, delay)| delay);
    limits.filter(|&limit| members.is_quorum(|member| answers_within(member.pod, limit))).min()
}
