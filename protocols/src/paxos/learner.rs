//! The learner: what is chosen, in order; catching up from a peer's log, or by a snapshot.

use super::message::{Body, Durable, Entry, Event, Message, Prefix, Record};
use super::{Replica, Role};
use crate::breaks;
use crate::ids::{Ballot, PodId};
use crate::time::{Span, Time};

/// How long a replica waits for a snapshot, or a peer for another request of one, before it asks again:
/// a large shard takes seconds to send.
const SNAPSHOT_PATIENCE: Span = Span::from_millis(5_000);

/// Chosen entries in one answer. A pod that returns asks in all of its shards at once, and its clients wait for the
/// round that applies the answers.
const CATCH_UP_BYTES_MAX: usize = 12 << 10;

/// A peer that lacks no more entries than this has caught up with a snapshot: what is kept for all
/// reaches further back.
const CAUGHT_UP_WITHIN: u64 = 64;

impl Replica {
    /// Applies the entry that was just added to the chosen prefix.
    pub(super) fn apply(&mut self, entry: Entry) {
        assert!(entry.time >= self.time, "shard time never falls");
        self.time = entry.time;
        if let Body::Lead(ballot) = entry.body {
            self.led_by(ballot);
        }
        let index = self.log.applied();
        self.committed = self.committed.max(index);
        self.out.events.push(Event::Chosen { index, entry });
    }

    /// A `Lead` was applied. All that was chosen in lower ballots lies before it, so that what is accepted here in one
    /// of those is not chosen any more; and a majority has promised this one.
    fn led_by(&mut self, ballot: Ballot) {
        self.lead = self.lead.max(ballot);
        if ballot > self.accepted {
            self.accepted = ballot;
            self.log.replace_tail([]);
        }
        if ballot > self.promised {
            self.promise(ballot);
        }
    }

    /// Ends what this replica was in a ballot that it has learnt to be overtaken since it promised `before`.
    fn overtaken(&mut self, now: Time, before: Ballot) {
        if self.promised > before {
            self.step_down(now);
            self.leader = None;
        }
    }

    /// The leader of `ballot` says that all up to `committed` is chosen. That tells something only of its own log:
    /// what this replica has accepted in another ballot may have lost.
    pub(super) fn learn(&mut self, now: Time, from: PodId, ballot: Ballot, committed: u64) {
        self.told = ballot;
        self.committed = self.committed.max(committed);
        while self.accepted == ballot
            && self.log.applied() < committed
            && let Some(entry) = self.log.choose_accepted()
        {
            self.apply(entry);
        }
        if self.log.applied() < self.committed && self.arriving.is_none() {
            self.ask(now, from);
        }
    }

    /// Asks `peer` for what is missing, not more often than it can answer.
    pub(super) fn ask(&mut self, now: Time, peer: PodId) {
        if now < self.catch_up_at || peer == self.config.me.pod {
            return;
        }
        self.catch_up_at = now + self.config.timing.retry;
        let from = self.log.applied() + 1;
        self.out.send_early.push((peer, Message::CatchUp { ballot: self.promised, from }));
    }

    /// Nobody tells this replica of what is chosen, and it is no member that could stand: it asks one peer after the other.
    /// The leader may be cut off from it alone.
    pub(super) fn ask_another(&mut self, now: Time) {
        self.stand_at = now + self.config.timing.election_timeout;
        self.catch_up_at = now;
        self.polls += 1;
        let peers = self.peers.iter().filter(|peer| peer.up).map(|peer| peer.id);
        let peers: Vec<PodId> = peers.collect();
        let turn = usize::try_from(self.polls).unwrap_or_default().checked_rem(peers.len());
        if let Some(turn) = turn.filter(|_| !breaks::is("learner-waits")) {
            self.ask(now, peers[turn]);
        }
    }

    pub(super) fn on_catch_up(&mut self, now: Time, from: PodId, index: u64) {
        let ballot = self.promised;
        let applied = self.log.applied();
        self.peer_applied(from, index.saturating_sub(1));
        let is_paced = self.peers.iter().any(|peer| peer.id == from && peer.is_paced(self.committed));
        match self.log.chosen_from(index, CATCH_UP_BYTES_MAX) {
            // A paced member gets these entries as proposals.
            Some(entries) if entries.is_empty() || is_paced => {}
            Some(entries) => {
                // Chosen is chosen: it rests on a majority's disks, not on this one's.
                self.out.send_early.push((from, Message::Chosen { ballot, from: index, entries, applied }));
            }
            None => {
                if index <= self.compacted.applied && !breaks::is("compacted-not-told") {
                    self.out.send_early.push((from, Message::Compacted(self.compacted)));
                }
                let Some(peer) = self.peers.iter_mut().find(|peer| peer.id == from) else { return };
                if now >= peer.snapshot_at {
                    peer.snapshot_at = now + SNAPSHOT_PATIENCE;
                    self.out.events.push(Event::SnapshotWanted { peer: from });
                }
            }
        }
    }

    /// This replica may have accepted the entries that it asked for. Then it does not have to wait for the snapshot.
    ///
    /// Only a log of the same ballot counts. This forbids: p0 accepts `a` alone, the others choose `b` at that index, and p0 applies `a`.
    pub(super) fn on_compacted(&mut self, now: Time, from: PodId, Prefix { lead, applied }: Prefix) {
        if self.accepted == lead || breaks::is("compacted-of-any-ballot") {
            let first = self.log.applied() + 1;
            let entries = (first..=applied).map_while(|index| self.log.get(index)).collect();
            self.on_chosen(now, from, first, entries, applied);
            // The peer may have later entries. Once its snapshot begins to arrive, this replica does not ask.
            if self.log.applied() >= first {
                self.ask(now, from);
            }
        }
    }

    pub(super) fn on_chosen(
        &mut self,
        now: Time,
        from: PodId,
        first: u64,
        entries: Vec<Entry>,
        applied: u64,
    ) {
        // A leader knows all that is chosen from its own proposals.
        if matches!(self.role, Role::Leader(_)) {
            return;
        }
        let (before, promised) = (self.log.applied(), self.promised);
        for (index, entry) in (first..).zip(entries) {
            if index != self.log.applied() + 1 {
                continue;
            }
            self.log.choose(entry.clone());
            self.apply(entry.clone());
            self.out.persist.push(Record::Chosen { index, entry });
        }
        if self.log.applied() == before {
            return;
        }
        self.overtaken(now, promised);
        self.committed = self.committed.max(applied);
        self.catch_up_at = now;
        if self.log.applied() < applied {
            self.ask(now, from);
        }
        self.caught_up(now);
    }

    /// The node began to receive a snapshot, or received more of it: no need to ask for another.
    pub fn snapshot_begun(&mut self, now: Time) {
        self.catch_up_at = now + SNAPSHOT_PATIENCE;
    }

    /// The node has something else to fetch first.
    pub const fn ask_after(&mut self, time: Time) {
        self.catch_up_at = time;
    }

    /// A snapshot for `peer` is of the applied index as it is now: what is chosen behind it is kept until
    /// the peer has caught up, within a bound.
    pub fn snapshot_taken(&mut self, peer: PodId) {
        let from = self.log.applied() + 1;
        if let Some(peer) = self.peers.iter_mut().find(|p| p.id == peer) {
            peer.wants_from = Some(from);
        }
        self.keep_what_is_wanted();
    }

    /// `peer` has the whole of a snapshot: the next request makes a new one.
    pub fn snapshot_sent(&mut self, now: Time, peer: PodId) {
        let again = now + self.config.timing.election_timeout;
        if let Some(peer) = self.peers.iter_mut().find(|p| p.id == peer) {
            peer.snapshot_at = again;
        }
    }

    /// A snapshot for `peer` will not be ended: the next request makes a new one.
    pub fn snapshot_given_up(&mut self, now: Time, peer: PodId) {
        self.snapshot_sent(now, peer);
        if let Some(peer) = self.peers.iter_mut().find(|p| p.id == peer) {
            peer.wants_from = None;
        }
        self.keep_what_is_wanted();
    }

    /// `peer` has applied up to `index`.
    pub(super) fn peer_applied(&mut self, peer: PodId, index: u64) {
        let applied = self.log.applied();
        let Some(peer) = self.peers.iter_mut().find(|p| p.id == peer) else { return };
        let Some(from) = peer.wants_from else { return };
        if index + 1 >= from {
            peer.wants_from = (index + CAUGHT_UP_WITHIN < applied).then_some(index + 1);
            self.keep_what_is_wanted();
        }
    }

    fn keep_what_is_wanted(&mut self) {
        let wanted = self.peers.iter().filter_map(|peer| peer.wants_from).min();
        self.log.want_from(wanted);
    }

    /// The node holds a whole snapshot: takes its position if that is ahead. The tables must be
    /// replaced in the batch that holds the record this asks for. The own promise stays as it is.
    pub fn install(&mut self, now: Time, durable: Durable) -> bool {
        self.wake(now);
        self.catch_up_at = now;
        if durable.applied <= self.log.applied() {
            return false;
        }
        if matches!(self.role, Role::Leader(_)) {
            // Chosen without this leader's doing: it is deposed and has not heard of it yet.
            self.step_down(now);
        }
        let promised = self.promised;
        self.take_position(durable);
        self.follow_members(now);
        self.overtaken(now, promised);
        self.out.persist.push(Record::Installed(Box::new(self.durable())));
        self.caught_up(now);
        true
    }

    fn take_position(&mut self, durable: Durable) {
        self.log.install(durable.applied, durable.members);
        self.time = durable.time;
        self.led_by(durable.lead);
        self.committed = self.committed.max(durable.applied);
    }

    /// The tables reflect everything up to `index` durably: older entries are kept for peers that lag
    /// a little and no longer.
    pub fn checkpointed(&mut self, index: u64) {
        self.log.checkpointed(index);
    }

    /// What a checkpoint at the applied index does not cover: logged again behind it, it lets all older
    /// records be cut. `recover` of these on `new(durable())` makes an equivalent replica.
    pub fn retained_log(&self) -> impl Iterator<Item = Record> {
        let applied = self.log.applied();
        let entries: Vec<Entry> = self.log.tail().iter().cloned().collect();
        let tail = (!entries.is_empty()).then(|| Record::Adopted { ballot: self.accepted, applied, entries });
        std::iter::once(Record::Promised(self.promised)).chain(tail)
    }

    /// Takes back one record of the pod's log, in the order they were persisted.
    ///
    /// # Panics
    /// If records are missing: a replica must not vote from a guess of what it once said.
    pub fn recover(&mut self, record: Record) {
        match record {
            Record::Promised(ballot) => self.promised = self.promised.max(ballot),
            // A checkpoint may be newer than the first records behind it.
            Record::Adopted { ballot, .. } | Record::Accepted { ballot, .. } if ballot < self.accepted => {}
            Record::Adopted { ballot, applied, entries } => {
                self.reapply(applied);
                let known = usize::try_from(self.log.applied() - applied).unwrap_or(usize::MAX);
                self.promised = self.promised.max(ballot);
                self.accepted = ballot;
                self.log.replace_tail(entries.into_iter().skip(known));
            }
            Record::Accepted { ballot, index, applied, entry } => {
                assert!(
                    ballot == self.accepted && index <= self.log.last() + 1,
                    "the log lacks what {index} follows on"
                );
                if index > self.log.last() {
                    self.log.append(entry);
                }
                self.reapply(applied);
            }
            Record::Chosen { index, entry } => {
                self.reapply(index - 1);
                if index == self.log.applied() + 1 {
                    self.log.choose(entry.clone());
                    self.apply(entry);
                }
            }
            Record::Installed(durable) => {
                if durable.applied > self.log.applied() {
                    self.take_position(*durable);
                    self.replayed.clear();
                }
            }
        }
        self.replayed.append(&mut self.out.events);
    }

    fn reapply(&mut self, applied: u64) {
        while self.log.applied() < applied {
            let next = self.log.applied() + 1;
            let entry = self.log.choose_accepted();
            let entry = entry.unwrap_or_else(|| panic!("entry {next} was applied and is not in the log"));
            self.apply(entry);
        }
    }
}
