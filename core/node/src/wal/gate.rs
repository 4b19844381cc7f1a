//! **Sync before you send.** Every message that depends on the pod's log waits here, both under the real event loop and in the
//! simulator.
//!
//! A message may depend on anything that the pod has logged so far. So it waits until the log records of its own round and of all
//! earlier rounds are synced, even if its own round logs nothing. Later rounds may *overlap* a sync, that is, run before the sync
//! has ended. The gate also decides when they may not. docs/internals/storage.md shows what would go wrong without each rule.

use super::delays::{SyncDelays, timeout_for};
use crate::io::message::{Message, Record};
use crate::shards::Shards;
use crate::{Bundles, Commit};
use kassa_protocols::ids::{Module, Shard};
use kassa_protocols::time::{Span, Time};
use kassa_protocols::{eventual, paxos};
use std::collections::VecDeque;

/// Once a round's messages have waited this long for a sync, the pod runs no more rounds until the sync ends. So a pod whose disk
/// hangs stops its heartbeats, and its peers elect other leaders.
///
/// On a disk whose syncs are slow but do end, this limit and `HELD_ROUNDS_MAX` grow. If the pod stood still during each sync,
/// every message of a purchase would wait for one.
const HELD_FOR_MAX: Span = Span::from_millis(50);
/// The pod also stops running rounds once this many wait for a sync, or once their log records reach `HELD_BYTES_MAX`. Both
/// limits bound its memory.
const HELD_ROUNDS_MAX: u64 = 64;
const HELD_BYTES_MAX: usize = 4 << 20;

#[derive(Default)]
pub struct SyncGate {
    /// The rounds that wait for the disk, oldest first.
    held: VecDeque<HeldRound>,
    /// The position of the newest commit that needs a sync.
    needed: u64,
    /// The position of the newest commit that is known to be synced.
    synced: u64,
    /// No further round may begin before the commit at this position is synced.
    awaited: u64,
    /// The total size of the log records of `held`.
    held_bytes: usize,
    delays: SyncDelays,
}

struct HeldRound {
    /// The position of the commit that must be synced before `bundles` leave.
    position: u64,
    since: Time,
    record_bytes: usize,
    bundles: Bundles,
}

impl SyncGate {
    /// Holds a round's `bundles` back until its `commit` and all earlier commits are written.
    pub fn hold(&mut self, now: Time, commit: Option<&Commit>, bundles: Bundles) {
        let commit = commit.filter(|commit| commit.sync);
        if commit.is_none() && bundles.is_empty() {
            return;
        }
        debug_assert!(commit.is_none_or(|it| it.position >= self.needed), "commits come in the log's order");
        self.needed = commit.map_or(self.needed, |commit| commit.position);
        let record_bytes = commit.map_or(0, |commit| commit.record.len());
        let round = HeldRound { position: self.needed, since: now, record_bytes, bundles };
        self.held_bytes += record_bytes;
        self.held.push_back(round);
    }

    /// Makes the next round wait until the commit at `position` is synced.
    pub(super) const fn wait_for(&mut self, position: u64) {
        self.awaited = position;
    }

    /// Whether all commits must be written before the next round begins.
    pub fn must_wait(&self, now: Time) -> bool {
        let usual_delay = self.delays.longest(now);
        let held_for_max = timeout_for(usual_delay).max(HELD_FOR_MAX);
        let is_far_ahead = self.held.front().is_some_and(|oldest| now.since(oldest.since) >= held_for_max)
            || self.held.len() as u64 >= HELD_ROUNDS_MAX * held_for_max.0 / HELD_FOR_MAX.0
            || self.held_bytes >= HELD_BYTES_MAX;
        self.awaited > self.synced || is_far_ahead
    }

    /// Returns the messages that may leave now that all commits up to `written` are written. Each pod gets one bundle, which has
    /// its messages in the order of their rounds.
    pub fn release(&mut self, now: Time, written: u64) -> Bundles {
        let oldest_unsynced = self.held.iter().find(|round| round.position > self.synced);
        if let Some(round) = oldest_unsynced.filter(|round| round.position <= written) {
            self.delays.record(now, round.since);
        }
        let mut released = Bundles::new();
        while let Some(round) = self.held.pop_front_if(|round| round.position <= written) {
            self.synced = round.position;
            self.held_bytes -= round.record_bytes;
            if released.is_empty() {
                released = round.bundles;
                continue;
            }
            for (to, messages) in round.bundles {
                match released.iter_mut().find(|(pod, _)| *pod == to) {
                    Some((_, bundle)) => bundle.extend(messages),
                    None => released.push((to, messages)),
                }
            }
        }
        debug_assert!(!self.held.is_empty() || self.held_bytes == 0, "only held rounds count as held bytes");
        released
    }

    pub const fn delays(&self) -> &SyncDelays {
        &self.delays
    }

    pub fn messages(&self) -> impl Iterator<Item = &Message> {
        self.held.iter().flat_map(|round| &round.bundles).flat_map(|(_, messages)| messages)
    }

    /// The log position that the pod may report to its peers as synced. Zero before the first sync of this process.
    pub fn synced(&self) -> u64 {
        self.synced
    }
}

/// Whether later rounds may run while this record is not synced. That holds only for the records of ordinary sales and edits.
/// Elections, changes of members and repairs are rare, so the pod waits for their records.
pub(super) fn may_overlap(shard: Shard, record: &Record, shards: &Shards) -> bool {
    match record {
        Record::Paxos(paxos::Record::Accepted { entry, .. }) => {
            matches!(entry.body, paxos::Body::Commands(_))
        }
        Record::Order(eventual::Record::Edited { .. }) | Record::Decided(_) => true,
        // These are cart edits from a peer, and the carts' owner must wait for their sync. Otherwise it could charge such a cart,
        // lose the cart in a crash, and then be unable to refund it.
        Record::Order(eventual::Record::Taken { .. }) => {
            let payment = shards.group(Shard { module: Module::Payment, ..shard });
            // A pod that has just been elected counts as the owner too, since it may begin to serve before the sync ends.
            let may_own =
                payment.map(|group| group.replica()).is_some_and(|it| it.ballot().by == it.member());
            !may_own
        }
        Record::Paxos(_) | Record::Order(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Message::Pong;
    use kassa_protocols::ids::PodId;

    fn commit(position: u64, bytes: usize) -> Commit {
        let record = vec![0; bytes].into();
        Commit { position, record, sync: true, tables: Vec::new(), in_background: true, cut_below: None }
    }

    fn bundle(pongs: &[u64]) -> Bundles {
        vec![(PodId(1), pongs.iter().map(|&n| Pong(Time(n))).collect())]
    }

    #[test]
    fn a_message_waits_for_all_syncs_up_to_its_round() {
        let mut gate = SyncGate::default();
        gate.hold(Time(0), Some(&commit(7, 1)), bundle(&[1]));
        gate.hold(Time(0), None, bundle(&[2]));
        gate.hold(Time(0), Some(&commit(8, 1)), bundle(&[3]));
        gate.hold(Time(0), Some(&Commit { sync: false, ..commit(9, 1) }), bundle(&[4]));
        assert_eq!((gate.release(Time(0), 6), gate.synced()), (Vec::new(), 0));
        assert_eq!((gate.release(Time(0), 7), gate.synced()), (bundle(&[1, 2]), 7));
        assert_eq!((gate.release(Time(0), 9), gate.synced()), (bundle(&[3, 4]), 8));
    }

    #[test]
    fn the_rounds_and_bytes_that_wait_are_bounded() {
        for (bytes, rounds) in [(1, HELD_ROUNDS_MAX), (HELD_BYTES_MAX / 2, 2)] {
            let mut gate = SyncGate::default();
            for position in 1..=rounds {
                assert!(!gate.must_wait(Time(0)));
                gate.hold(Time(0), Some(&commit(position, bytes)), Vec::new());
            }
            assert!(gate.must_wait(Time(0)));
            gate.release(Time(0), 1);
            assert!(!gate.must_wait(Time(0)));
        }
    }

    #[test]
    fn rounds_overlap_slow_syncs_until_the_disk_hangs_or_recovers() {
        let at = |millis| Time(0) + Span::from_millis(millis);
        let mut gate = SyncGate::default();
        gate.hold(at(0), Some(&commit(1, 1)), Vec::new());
        assert!(gate.must_wait(at(50)));
        gate.release(at(500), 1);
        (2..200).for_each(|position| gate.hold(at(500), Some(&commit(position, 1)), Vec::new()));
        assert!(!gate.must_wait(at(1_999)));
        assert!(gate.must_wait(at(2_000)));
        (196..200).for_each(|position| drop(gate.release(at(501), position)));
        gate.hold(at(600), Some(&commit(200, 1)), Vec::new());
        assert!(gate.must_wait(at(650)));
    }
}
