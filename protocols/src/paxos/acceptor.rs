//! The acceptor: promises ballots and accepts entries. Its promises and votes are sent only after the fsync.

use super::message::{Entry, Message, Record};
use super::{MESSAGE_BYTES_MAX, Replica};
use crate::ids::{Ballot, PodId};
use crate::time::Time;

/// A replica answers a new leader's buffered entries whenever they reach this size, which a thin link carries within a
/// heartbeat interval.
const ACKNOWLEDGED_BYTES: usize = 4 << 10;

/// What an `Accept` proposes.
pub(super) struct Proposal {
    pub lead: u64,
    pub index: u64,
    pub committed: u64,
    pub entry: Entry,
}

/// Entries from a new leader. They are buffered until the `Lead` entry that begins the leader's term has arrived,
/// because adopting only a part of its log could lose chosen entries.
#[derive(Clone, Debug, Hash)]
pub(super) struct Arriving {
    ballot: Ballot,
    first: u64,
    entries: Vec<Entry>,
    /// Bytes received since the last acknowledgement.
    bytes: usize,
}

impl Arriving {
    /// The index that comes next.
    fn next(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    /// Whether to acknowledge now, so that the leader hears from this replica while it sends a long log. If so, resets the
    /// byte count.
    fn take_acknowledgement(&mut self) -> bool {
        let is_due = self.bytes >= ACKNOWLEDGED_BYTES;
        if is_due {
            self.bytes = 0;
        }
        is_due
    }
}

impl Replica {
    /// Raises the promised ballot. Invariant: the promise never decreases, even across restarts.
    pub(super) fn promise(&mut self, ballot: Ballot) {
        assert!(ballot >= self.promised, "an acceptor never goes back on a promise");
        if ballot > self.promised {
            self.promised = ballot;
            self.arriving = None;
            self.out.persist.push(Record::Promised(ballot));
        }
    }

    /// Whether `ballot` is at least the promised ballot. If not, a member answers the sender with `Reject`.
    fn heed(&mut self, from: PodId, ballot: Ballot) -> bool {
        if ballot < self.promised {
            // A non-member is part of no majority, so its promise must not depose the leader.
            if self.is_member() {
                self.out.send.push((from, Message::Reject { ballot, promised: self.promised }));
            }
            return false;
        }
        true
    }

    /// Handles phase 1: promises `ballot`, and shows the candidate this replica's log.
    ///
    /// After the promise, this replica votes in no lower ballot. So an older leader can choose nothing with this
    /// replica's help that the candidate does not see. Non-members answer too, because the candidate may know a newer
    /// membership that includes them.
    pub(super) fn on_prepare(&mut self, now: Time, from: PodId, ballot: Ballot, index: u64) {
        if from != ballot.pod() || !self.heed(from, ballot) {
            return;
        }
        if ballot > self.promised {
            self.step_down(now);
            self.promise(ballot);
            self.leader = None;
        }
        // Restart the election timer, so that the candidate has time to finish. Its first entry takes a round trip.
        self.heard(now + self.round_trip(from));
        let applied = self.log.applied();
        // Chosen entries are left out. A candidate that lacks any fetches them before it leads.
        let first = index.max(applied + 1);
        let mut tail = Vec::new();
        let mut next = None;
        let mut bytes = 0;
        for at in first..=self.log.last() {
            let Some(entry) = self.log.get(at) else { break };
            if bytes >= MESSAGE_BYTES_MAX {
                next = Some(at);
                break;
            }
            bytes += entry.weight_bytes();
            tail.push(entry);
        }
        let accepted = self.accepted;
        self.out.send.push((from, Message::Promise { ballot, applied, accepted, first, tail, next }));
    }

    /// Follows the leader of `ballot`, if nothing higher is promised.
    ///
    /// This promises `ballot` even if its `Prepare` never arrived. A promise only restricts what a replica accepts, so
    /// it is always safe to give.
    pub(super) fn follow(&mut self, now: Time, from: PodId, ballot: Ballot) -> bool {
        if from != ballot.pod() || from == self.config.me.pod || !self.heed(from, ballot) {
            return false;
        }
        if ballot > self.promised || self.leader != Some(from) {
            self.step_down(now);
            self.promise(ballot);
            self.leader = Some(from);
        }
        self.heard(now);
        true
    }

    /// The last index up to which this log is known to match the log of `ballot`. Chosen entries always match, because
    /// no later ballot can replace them.
    fn accepted_in(&self, ballot: Ballot) -> u64 {
        if self.accepted == ballot { self.log.last() } else { self.log.applied() }
    }

    /// Handles phase 2: stores the proposed entry, and votes for the log up to that entry. The vote leaves after the
    /// fsync, so no crash takes back a vote that the leader has counted.
    pub(super) fn on_accept(&mut self, now: Time, from: PodId, ballot: Ballot, proposal: Proposal) {
        if !self.follow(now, from, ballot) {
            return;
        }
        let committed = proposal.committed;
        let taken = if self.accepted == ballot {
            // Drop buffered entries: this replica may have received the leader's log through catch-up instead.
            self.arriving = None;
            self.append(ballot, proposal)
        } else {
            self.arrive(ballot, proposal)
        };
        if taken {
            self.missing_at = now;
        } else if now >= self.missing_at {
            // Links are FIFO, so a gap means that earlier entries were lost when a link went down.
            self.missing_at = now + self.retry_after(from);
            self.catch_up_at = self.missing_at;
            self.out.send.push((from, Message::Missing { ballot, accepted: self.accepted_in(ballot) }));
        }
        self.learn(now, from, ballot, committed);
        if taken && self.arriving.as_mut().is_none_or(Arriving::take_acknowledgement) {
            self.acknowledge(from, ballot);
        }
    }

    /// Appends an entry of the already accepted ballot, and ignores a duplicate. Returns `false` if earlier entries are
    /// missing.
    ///
    /// A leader proposes only one entry for each index. So a duplicate equals the entry that the log already has.
    fn append(&mut self, ballot: Ballot, Proposal { index, committed, entry, .. }: Proposal) -> bool {
        debug_assert_eq!(ballot, self.promised, "an entry is accepted only in the promised ballot");
        debug_assert_eq!(ballot, self.accepted, "a log has the entries of one leader");
        let next = self.log.last() + 1;
        if index == next {
            self.log.append(entry.clone());
            let applied = self.log.applied().max(committed.min(index - 1));
            self.out.persist.push(Record::Accepted { ballot, index, applied, entry });
        }
        index <= next
    }

    /// Buffers an entry from a new leader. Once all entries up to the leader's `Lead` have arrived, they replace the
    /// local tail. Returns `false` if earlier entries are missing.
    ///
    /// Invariant: a replica that reports an accepted ballot holds every entry that may have been chosen in lower
    /// ballots. If it adopted only half of the new log, a later leader could take that half for the whole, and lose
    /// chosen entries.
    fn arrive(&mut self, ballot: Ballot, Proposal { lead, index, entry, .. }: Proposal) -> bool {
        let applied = self.log.applied();
        let mut arriving = match self.arriving.take() {
            Some(arriving) if arriving.ballot == ballot && index <= arriving.next() => arriving,
            Some(_) | None if index <= applied + 1 => {
                Arriving { ballot, first: index, entries: Vec::new(), bytes: 0 }
            }
            Some(_) | None => return false,
        };
        if index == arriving.next() {
            arriving.bytes += entry.weight_bytes();
            arriving.entries.push(entry);
        }
        let is_incomplete = arriving.next() <= lead;
        if is_incomplete {
            self.arriving = Some(arriving);
            return true;
        }
        debug_assert!(arriving.first <= applied + 1, "the new log continues the chosen prefix without a gap");
        // Skip buffered entries that have been applied in the meantime.
        let known = usize::try_from(applied + 1 - arriving.first).unwrap_or(usize::MAX);
        let entries: Vec<Entry> = arriving.entries.into_iter().skip(known).collect();
        self.adopt(ballot, entries);
        debug_assert!(self.log.last() >= lead, "an adopted log reaches its leader's Lead");
        true
    }

    /// Replaces all entries after the chosen prefix with `entries`, accepted in `ballot`.
    ///
    /// Dropping the old tail loses nothing. The leader of `ballot` has found, in phase 1, every entry that a lower
    /// ballot has chosen or can still choose.
    pub(super) fn adopt(&mut self, ballot: Ballot, entries: Vec<Entry>) {
        debug_assert_eq!(ballot, self.promised, "a log is adopted only in the promised ballot");
        assert!(ballot > self.accepted, "the accepted ballot never falls");
        self.accepted = ballot;
        self.log.replace_tail(entries.iter().cloned());
        self.out.persist.push(Record::Adopted { ballot, applied: self.log.applied(), entries });
    }

    /// Learns the leader's commit index, and repeats this replica's vote, in case the last `Accepted` was lost.
    pub(super) fn on_heartbeat(&mut self, now: Time, from: PodId, ballot: Ballot, committed: u64) {
        if !self.follow(now, from, ballot) {
            return;
        }
        self.learn(now, from, ballot, committed);
        self.acknowledge(from, ballot);
    }

    /// Votes for as much of the log of `ballot` as this replica has. A tail from an older ballot does not count, since
    /// it may have other entries at the same indexes.
    pub(super) fn acknowledge(&mut self, from: PodId, ballot: Ballot) {
        debug_assert_eq!(ballot, self.promised, "a replica votes only in the promised ballot");
        let accepted = self.accepted_in(ballot);
        let applied = self.log.applied();
        self.out.send.push((from, Message::Accepted { ballot, accepted, applied }));
    }

    /// Confirms the leader's ballot for a read. The answer need not wait for the fsync: it only says that this pod has
    /// sent no higher promise, and promises from before a restart are on disk.
    pub(super) fn on_read(&mut self, now: Time, from: PodId, ballot: Ballot, round: u64) {
        if self.follow(now, from, ballot) {
            self.out.send_early.push((from, Message::ReadOk { ballot, round }));
        }
    }
}
