//! The write path: streams journal entries to peers, collects acknowledgements, and reports edits as durable.

use super::types::{Event, Item, Message, Record, Sets};
use super::{Owner, Peer, Replica, START_SHIFT};
use crate::ids::{Ballot, PodId};
use crate::time::{Span, Time};
use bytes::Bytes;
use std::collections::BTreeMap;

/// The most unanswered edits; further edits are refused. This is more than a majority can sync in a second.
pub const EDITS_PENDING_MAX: usize = 8_192;
/// Sending to a peer pauses at this many unacknowledged journal entries.
pub const UNACKNOWLEDGED_ENTRIES_MAX: usize = 1_024;

/// The most journal entries in one message to a lagging peer.
const RUN_ENTRIES_MAX: usize = 256;
/// The wait before a resend doubles with each one that brings no progress, up to this many times.
const RESEND_DOUBLINGS_MAX: u8 = 2;

/// An edit that is not answered yet.
#[derive(Debug)]
pub(super) struct Pending {
    seq: u64,
    /// The ballot under which this replica owned the shard at the edit; `None` if it was not the owner.
    ballot: Option<Ballot>,
}

impl Replica {
    /// Merges an edit, adds it to the journal, and sends it to the peers. Returns its sequence number, which
    /// `Event::Durable` or `Event::Fenced` reports later. Does nothing and returns `None` if too many edits are
    /// pending.
    pub fn edit(&mut self, now: Time, entity: Bytes, items: Vec<Item>, sets: &mut dyn Sets) -> Option<u64> {
        if self.pending.len() >= EDITS_PENDING_MAX {
            return None;
        }
        self.merge(&entity, &items, sets);
        let prev = self.seq;
        let seq = self.seq.max(self.start << START_SHIFT) + 1;
        self.seq = seq;
        self.journal.push(seq, entity.clone());
        let ballot = match self.owner {
            Owner::Owning(ballot) => Some(ballot),
            Owner::Taking(_) | Owner::Other => None,
        };
        debug_assert!(self.pending.back().is_none_or(|last| last.seq < seq), "pending edits are in order");
        self.pending.push_back(Pending { seq, ballot });
        for (&pod, peer) in &mut self.peers {
            let is_next = peer.up && peer.sent == prev && !peer.awaits_batch;
            if !is_next || self.journal.between(peer.acked, peer.sent) >= UNACKNOWLEDGED_ENTRIES_MAX {
                continue;
            }
            if peer.acked == peer.sent {
                peer.progress_at = now;
            }
            peer.sent = seq;
            let update = Message::Update { seq, prev, sets: vec![(entity.clone(), items.clone())] };
            if self.started { &mut self.out.send_early } else { &mut self.out.send }.push((pod, update));
        }
        self.out.persist.push(Record::Edited { seq, entity, items });
        self.merged_asked = self.merged;
        self.out.send.push((self.config.me.pod, Message::Stored { seq, merged: self.merged }));
        Some(seq)
    }

    /// Replicates an entity's whole set again, as a new edit. Use this before answering a retried edit, whose first
    /// attempt may not have reached a majority.
    pub fn refresh(&mut self, now: Time, entity: Bytes, sets: &mut dyn Sets) -> Option<u64> {
        let items = sets.items(&entity);
        self.edit(now, entity, items, sets)
    }

    /// Merges the edits that follow `prev` in a peer's journal, up to `seq`.
    ///
    /// Merging is safe in any order, and any number of times. But the acknowledgement covers a whole prefix of the
    /// journal, so it advances only if there is no gap.
    pub(super) fn on_update(
        &mut self,
        from: PodId,
        seq: u64,
        prev: u64,
        contents: Vec<(Bytes, Vec<Item>)>,
        sets: &mut dyn Sets,
    ) {
        let Some(received) = self.peers.get(&from).map(|peer| peer.received) else { return };
        if seq > received && prev <= received {
            for (entity, items) in &contents {
                self.merged += u64::from(self.merge(entity, items, sets));
            }
            self.advance(from, seq);
            self.out.persist.push(Record::Taken { from: self.member_of(from), seq, sets: contents });
        } else if seq > received {
            // An earlier update was lost. Merge the items but do not advance `received`, so that the sender resends
            // from the gap.
            for (entity, items) in contents {
                if self.merge(&entity, &items, sets) {
                    self.merged += 1;
                    self.out.persist.push(Record::Merged { entity, items });
                }
            }
        }
        self.acknowledge(from);
    }

    /// Tells a peer how much of its journal is held here.
    ///
    /// The message leaves after the fsync, and names the highest promised ballot. So an owner learns either that this
    /// replica stored the edit before it promised a successor, or that the owner has been replaced.
    pub(super) fn acknowledge(&mut self, peer: PodId) {
        if let Some(state) = self.peers.get(&peer) {
            let ack = Message::Ack { seq: state.received, under: self.promised, has: self.has };
            self.out.send.push((peer, ack));
        }
    }

    /// Handles a peer's acknowledgement of this replica's journal up to `seq`.
    ///
    /// If the peer has promised a ballot above that of a pending edit, a new owner may have read the peer's sets before
    /// the edit arrived. Such an edit is fenced before the acknowledgement can count towards its majority.
    pub(super) fn on_ack(&mut self, now: Time, from: PodId, (seq, under, has): (u64, Ballot, Ballot)) {
        let newest = self.seq;
        let Some(peer) = self.peers.get_mut(&from) else { return };
        peer.under = peer.under.max(under);
        peer.has = peer.has.max(has);
        // The peer may acknowledge an edit that this replica lost in a crash.
        let seq = seq.min(newest);
        if seq > peer.acked {
            peer.acked = seq;
            peer.sent = peer.sent.max(seq);
            peer.progress_at = now;
            peer.resends = 0;
        }
        let fenced = |edit: &Pending| edit.seq <= seq && edit.ballot.is_some_and(|ballot| ballot < under);
        if self.pending.iter().take_while(|edit| edit.seq <= seq).any(fenced) {
            self.pending.retain(|edit| {
                if fenced(edit) {
                    self.out.events.push(Event::Fenced { seq: edit.seq });
                }
                !fenced(edit)
            });
        }
        // Trimming is safe even if a new peer joins later: that peer is told to compare digests instead.
        let everywhere = self.peers.values().map(|peer| peer.acked).min().unwrap_or(newest);
        self.journal.trim(everywhere);
        self.stream(from);
        self.settle();
    }

    /// Handles this replica's message to itself, which shows that all earlier records are on disk.
    pub(super) fn on_stored(&mut self, seq: u64, merged: u64) {
        self.started = true;
        self.merged_stored = self.merged_stored.max(merged);
        self.stored = self.stored.max(seq);
        if self.peers.is_empty() {
            self.journal.trim(self.stored);
        }
        self.settle();
    }

    /// Reports the pending edits that are now durable, or *fenced*: made by an owner that has since been replaced. Then
    /// resolves pending reads.
    pub(super) fn settle(&mut self) {
        let held = self.stored.min(self.held_by_majority());
        let promised = self.promised;
        let mut settled = |edit: &Pending| {
            if edit.ballot.is_some_and(|ballot| ballot < promised) {
                self.out.events.push(Event::Fenced { seq: edit.seq });
                return true;
            }
            let durable = edit.seq <= held;
            if durable {
                self.out.events.push(Event::Durable { seq: edit.seq });
            }
            durable
        };
        while let Some(edit) = self.pending.front()
            && settled(edit)
        {
            self.pending.pop_front();
        }
        self.settle_barriers();
    }

    pub(super) fn fence_all(&mut self) {
        self.pending.retain(|edit| {
            if edit.ballot.is_some() {
                self.out.events.push(Event::Fenced { seq: edit.seq });
            }
            edit.ballot.is_none()
        });
        self.void_barriers();
    }

    /// Moves the send position back to the peer's last acknowledgement.
    pub(super) fn rewind(&mut self, now: Time, pod: PodId) {
        if let Some(peer) = self.peers.get_mut(&pod) {
            peer.sent = peer.acked;
            peer.progress_at = now;
        }
    }

    /// When the unacknowledged edits are sent again. `None` if there are none, or if they have yet to leave.
    pub(super) fn resend_at(&self, peer: &Peer) -> Option<Time> {
        let wait = Span((self.config.timing.resend.0 + 2 * peer.round_trip.0) << peer.resends);
        (peer.acked < self.seq && !peer.awaits_batch).then_some(peer.progress_at + wait)
    }

    pub(super) fn resend(&mut self, now: Time, pod: PodId) {
        if self.peers.get(&pod).and_then(|peer| self.resend_at(peer)).is_none_or(|at| now < at) {
            return;
        }
        self.peers.entry(pod).and_modify(|peer| peer.resends = RESEND_DOUBLINGS_MAX.min(peer.resends + 1));
        self.rewind(now, pod);
        self.stream(pod);
    }

    /// Makes one batch of journal entries due for a lagging peer, if few are unacknowledged. The next batch follows an
    /// acknowledgement.
    pub(super) fn stream(&mut self, pod: PodId) {
        let Some(peer) = self.peers.get_mut(&pod).filter(|peer| peer.up) else { return };
        debug_assert!(peer.acked <= peer.sent, "sending resumes after the acknowledged edits");
        if peer.sent < self.journal.floor() {
            // The peer needs entries that the journal has dropped, so tell it to catch up by comparing digests. `sent`
            // does not advance, so `Behind` is repeated after the next timeout or acknowledgement.
            self.out.send.push((pod, Message::Behind { seq: self.journal.floor() }));
        } else if peer.sent < self.seq
            && self.journal.between(peer.acked, peer.sent) < UNACKNOWLEDGED_ENTRIES_MAX
        {
            peer.awaits_batch = true;
        }
    }

    /// The peers that wait for a batch of edits. The caller sends each with [`Self::send_batch`], once the link has room.
    pub fn unsent(&self) -> impl Iterator<Item = PodId> {
        self.peers.iter().filter(|(_, peer)| peer.up && peer.awaits_batch).map(|(&pod, _)| pod)
    }

    /// Holds new edits back from the peers whose links are full. They get those edits with their next batch.
    pub fn hold_back(&mut self, is_full: impl Fn(PodId) -> bool) {
        self.peers.iter_mut().for_each(|(&pod, peer)| peer.awaits_batch |= is_full(pod));
    }

    /// Sends a peer its next journal entries, until they reach `bytes_max`. A batch is one message, so it cannot arrive in
    /// part.
    pub fn send_batch(&mut self, now: Time, pod: PodId, bytes_max: usize, sets: &mut dyn Sets) {
        let Some(peer) = self.peers.get_mut(&pod) else { return };
        peer.awaits_batch = false;
        if !(self.journal.floor()..self.seq).contains(&peer.sent) {
            return;
        }
        let prev = peer.sent;
        if peer.acked == prev {
            peer.progress_at = now;
        }
        let mut run: BTreeMap<Bytes, Vec<Item>> = BTreeMap::new();
        let mut bytes = 0;
        for (seq, entity) in self.journal.after(prev).take(RUN_ENTRIES_MAX) {
            if bytes >= bytes_max {
                break;
            }
            peer.sent = *seq;
            run.entry(entity.clone()).or_insert_with(|| {
                let items = sets.items(entity);
                bytes += items.iter().map(|item| item.body.len() + size_of::<Item>()).sum::<usize>();
                items
            });
        }
        assert!(peer.sent > prev, "what is not trimmed is in the journal");
        let update = Message::Update { seq: peer.sent, prev, sets: run.into_iter().collect() };
        // Use the same queue as new edits. If an edit overtook this update, the peer would see a gap, and stall
        // until the next resend.
        self.early().push((pod, update));
    }
}
