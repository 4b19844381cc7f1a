//! The write path: streams journal entries to peers, collects acknowledgements, and reports edits as durable.

use super::types::{Event, Item, Message, Record, Sets};
use super::{Owner, Replica, START_SHIFT};
use crate::ids::{Ballot, PodId};
use crate::time::Time;
use bytes::Bytes;
use std::collections::BTreeMap;

/// The most unanswered edits; further edits are refused. This is more than a majority can sync in a second.
pub const EDITS_PENDING_MAX: usize = 8_192;
/// The flow-control window: sending to a peer pauses at this many unacknowledged journal entries.
pub const WINDOW_ENTRIES: usize = 1_024;

/// Limits on the entries and bytes in one message to a lagging peer, well below a frame's capacity. The last entity may
/// exceed the byte limit.
const RUN_ENTRIES_MAX: usize = 256;
const RUN_BYTES_MAX: usize = 256 * 1_024;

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
            if !peer.up || peer.sent != prev || self.journal.between(peer.acked, peer.sent) >= WINDOW_ENTRIES
            {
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
    pub(super) fn on_ack(
        &mut self,
        now: Time,
        from: PodId,
        (seq, under, has): (u64, Ballot, Ballot),
        sets: &mut dyn Sets,
    ) {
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
        self.stream(from, sets);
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

    pub(super) fn resend(&mut self, now: Time, pod: PodId, sets: &mut dyn Sets) {
        let Some(peer) = self.peers.get(&pod) else { return };
        if now < peer.progress_at + self.config.timing.resend || peer.acked >= self.seq {
            return;
        }
        self.rewind(now, pod);
        self.stream(pod, sets);
    }

    /// Sends a lagging peer one batch of journal entries, if the window allows. The next batch follows an
    /// acknowledgement, because all shards share a link that has just come up. A batch is one message, so it cannot
    /// arrive in part.
    pub(super) fn stream(&mut self, pod: PodId, sets: &mut dyn Sets) {
        let newest = self.seq;
        let Some(peer) = self.peers.get_mut(&pod) else { return };
        if !peer.up {
            return;
        }
        debug_assert!(peer.acked <= peer.sent, "sending resumes after the acknowledged edits");
        if peer.sent < self.journal.floor() {
            // The peer needs entries that the journal has dropped, so tell it to catch up by comparing digests. `sent`
            // does not advance, so `Behind` is repeated after the next timeout or acknowledgement.
            self.out.send.push((pod, Message::Behind { seq: self.journal.floor() }));
            return;
        }
        if peer.sent < newest && self.journal.between(peer.acked, peer.sent) < WINDOW_ENTRIES {
            let prev = peer.sent;
            let mut run: BTreeMap<Bytes, Vec<Item>> = BTreeMap::new();
            let mut bytes = 0;
            for (seq, entity) in self.journal.after(prev).take(RUN_ENTRIES_MAX) {
                if bytes >= RUN_BYTES_MAX {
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
}
