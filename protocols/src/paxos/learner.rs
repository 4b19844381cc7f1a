//! The learner: applies chosen entries in order, and catches up from a peer's log or from a snapshot.

use super::message::{Body, Durable, Entry, Event, Message, Prefix, Record};
use super::{MESSAGE_BYTES_MAX, Peer, Replica, Role};
use crate::ids::{Ballot, PodId};
use crate::time::{Span, Time};

/// How long a replica waits before it requests, or starts to send, another snapshot. A large shard takes seconds to
/// send.
const SNAPSHOT_PATIENCE: Span = Span::from_millis(5_000);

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

    /// Called when the `Lead` entry of `ballot` is applied. All entries chosen in lower ballots precede it, so a tail
    /// accepted in a lower ballot is dropped. A majority has promised `ballot`, so this replica does too.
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

    /// Steps down and forgets the leader if the promised ballot has risen above `before`.
    fn overtaken(&mut self, now: Time, before: Ballot) {
        if self.promised > before {
            self.step_down(now);
            self.leader = None;
        }
    }

    /// Applies entries up to `committed`, the commit index of the leader of `ballot`. Entries accepted in another
    /// ballot may differ from that leader's, so the chosen ones are fetched instead.
    pub(super) fn learn(&mut self, now: Time, from: PodId, ballot: Ballot, committed: u64) {
        debug_assert_eq!(
            ballot, self.promised,
            "a replica takes a commit index only from the leader that it follows"
        );
        self.told = ballot;
        self.committed = self.committed.max(committed);
        while self.accepted == ballot
            && self.log.applied() < committed
            && let Some(entry) = self.log.choose_accepted()
        {
            self.apply(entry);
        }
        self.release_expired(now);
        if self.log.applied() < self.committed && self.arriving.is_none() {
            self.ask(now, from);
        }
    }

    /// Asks `peer` for missing chosen entries, unless a recent request may still be answered.
    pub(super) fn ask(&mut self, now: Time, peer: PodId) {
        if now < self.catch_up_at || peer == self.config.me.pod {
            return;
        }
        self.catch_up_at = now + self.retry_after(peer);
        let from = self.log.applied() + 1;
        self.out.send_early.push((peer, Message::CatchUp { ballot: self.promised, from }));
    }

    /// Asks the next peer in turn for chosen entries. A non-member does this when it hears no leader, since it cannot
    /// start an election. Other peers may still reach the leader.
    pub(super) fn ask_another(&mut self, now: Time) {
        self.stand_at = now + self.config.timing.election_timeout;
        self.catch_up_at = now;
        self.polls += 1;
        let peers = self.peers.iter().filter(|peer| peer.up).map(|peer| peer.id);
        let peers: Vec<PodId> = peers.collect();
        let turn = usize::try_from(self.polls).unwrap_or_default().checked_rem(peers.len());
        if let Some(turn) = turn {
            self.ask(now, peers[turn]);
        }
    }

    /// Limits the size of the next answers to `CatchUp`, so that they suit the link to the peer that asks.
    pub fn limit_answers(&mut self, bytes_max: usize) {
        self.answer_bytes_max = bytes_max.min(MESSAGE_BYTES_MAX);
    }

    /// Sends a peer the chosen entries from `index` on, or asks the caller for a snapshot if they have been dropped.
    /// Any replica may answer, whatever its ballot, because a chosen entry never changes. `followed` is the peer's ballot.
    pub(super) fn on_catch_up(&mut self, now: Time, from: PodId, followed: Ballot, index: u64) {
        if self.streams(from, followed, index) {
            // The link would carry these entries twice.
            return;
        }
        let ballot = self.promised;
        let applied = self.log.applied();
        match self.log.chosen_from(index, self.answer_bytes_max) {
            Some(entries) => {
                self.answered_catch_up(now, from, index, index + entries.len() as u64);
                if !entries.is_empty() {
                    // There is no need to wait for the local fsync: chosen entries are already durable on a majority.
                    self.out
                        .send_early
                        .push((from, Message::Chosen { ballot, from: index, entries, applied }));
                }
            }
            None => {
                if index <= self.compacted.applied {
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

    /// Handles a peer's reply that the requested entries are chosen but compacted. If this replica has already accepted
    /// them, it applies its own copies without waiting for a snapshot.
    ///
    /// The local log must be of the same ballot. Otherwise this could happen: p0 alone accepts `a`, the others choose
    /// `b` at that index, and p0 applies `a`.
    pub(super) fn on_compacted(&mut self, now: Time, from: PodId, Prefix { lead, applied }: Prefix) {
        if self.accepted == lead {
            let first = self.log.applied() + 1;
            let entries = (first..=applied).map_while(|index| self.log.get(index)).collect();
            self.on_chosen(now, from, first, entries, applied);
            // Ask for later entries now, because catch-up requests pause once the peer's snapshot begins to arrive.
            if self.log.applied() >= first {
                self.ask(now, from);
            }
        }
    }

    /// Applies chosen entries from a peer. They need no vote and no check of a ballot. Only the entry that follows the
    /// applied index is taken, so a repeated or late answer applies nothing twice and leaves no gap.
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
        let applied_before = self.log.applied();
        let promised_before = self.promised;
        for (index, entry) in (first..).zip(entries) {
            if index != self.log.applied() + 1 {
                continue;
            }
            self.log.choose(entry.clone());
            self.apply(entry.clone());
            self.out.persist.push(Record::Chosen { index, entry });
        }
        if self.log.applied() == applied_before {
            return;
        }
        // One of the entries may have been the `Lead` of a higher ballot.
        self.overtaken(now, promised_before);
        self.committed = self.committed.max(applied);
        self.catch_up_at = now;
        if self.log.applied() < applied {
            self.ask(now, from);
        }
        self.caught_up(now);
    }

    /// Call this when part of a snapshot arrives. It postpones the next catch-up request.
    pub fn snapshot_begun(&mut self, now: Time) {
        self.catch_up_at = now + SNAPSHOT_PATIENCE;
    }

    /// Postpones the next catch-up request until `time`, so that the node can fetch something else first.
    pub const fn ask_after(&mut self, time: Time) {
        self.catch_up_at = time;
    }

    /// Whether the shard can commit nothing until `pod` has caught up, as far as this replica can tell.
    #[must_use]
    pub fn waits_for(&self, now: Time, pod: PodId) -> bool {
        if !matches!(self.role, Role::Leader(_)) {
            return self.leader().is_none();
        }
        let timeout = self.election_timeout(now);
        let helps = |peer: &Peer| {
            peer.id != pod && now.since(peer.heard_at) < timeout && peer.acked + 1 >= self.log.first()
        };
        !self.log.members().is_quorum(|member| self.of_voter(member, true, helps))
    }

    /// Moves the replica to the position of a received snapshot. Returns `false` if the snapshot is not ahead. The
    /// caller must replace the tables in the same batch as the `Installed` record. The sender's promise is not copied.
    pub fn install(&mut self, now: Time, durable: Durable) -> bool {
        self.wake(now);
        self.catch_up_at = now;
        if durable.applied <= self.log.applied() {
            return false;
        }
        if matches!(self.role, Role::Leader(_)) {
            // Entries were chosen without this leader, so another leader has replaced it.
            self.step_down(now);
        }
        let promised = self.promised;
        self.release_retained();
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
        // The snapshot stands for chosen entries, so its last `Lead` has the same effect as if it were applied here.
        self.led_by(durable.lead);
        self.committed = self.committed.max(durable.applied);
    }

    /// Records that a durable checkpoint covers the log up to `index`. Only a short history of those entries stays in
    /// memory.
    pub fn checkpointed(&mut self, index: u64) {
        self.log.checkpointed(index);
    }

    /// The records that a checkpoint does not cover: the promise and the unchosen tail. Once they are logged again, all
    /// older records can be truncated. Replaying them on `new(durable())` gives an equivalent replica.
    pub fn records_to_relog(&self) -> impl Iterator<Item = Record> {
        let applied = self.log.applied();
        let entries: Vec<Entry> = self.log.tail().iter().cloned().collect();
        let tail = (!entries.is_empty()).then(|| Record::Adopted { ballot: self.accepted, applied, entries });
        std::iter::once(Record::Promised(self.promised)).chain(tail)
    }

    /// Replays one record of the pod's log. Records must come in the order in which they were persisted.
    ///
    /// # Panics
    /// If records are missing, because a replica that has forgotten its votes must not vote again.
    pub fn recover(&mut self, record: Record) {
        match record {
            Record::Promised(ballot) => self.promised = self.promised.max(ballot),
            // The first replayed records may be older than the checkpoint.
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
