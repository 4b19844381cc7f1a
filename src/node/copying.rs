//! Copies of shards on their way: for a replica whose gap the log no longer spans.
//!
//! A shard may be many times larger than what a link may have queued, and whoever needs one copy after a
//! long absence needs dozens. So a pod sends a peer one copy at a time, the others wait in a queue that
//! holds each shard once; of a copy a few parts are under way, and each that is acknowledged lets the next
//! one go. The records are read only then.
//!
//! A copy is of one committed state all the same, that of its end (see `kassa_protocols::tables`, walks):
//! records are read in key order while the shard goes on, and once all are read, those that were
//! committed anew behind the reader are taken at one moment, with the position of that moment. They follow
//! as the last parts. The end and not the beginning, since the receiver goes on from there by the log: the
//! source keeps its log for it from that position on, which spans no more than the last few parts.
//! (Holding the shard as it was at the beginning would take its size in memory, and a log that reaches
//! back over the whole transfer.)
//!
//! Whatever breaks a copy ends it, on both sides, and the receiver's protocol asks for the next: a link
//! that goes down, a part without its predecessor, a receiver that goes on by the log, silence. What had
//! arrived of it counts for nothing. A replica that has a state keeps it until all is there, and installs what differs as one
//! batch. One that never applied anything takes in each part as it comes, so that a shard may be larger than memory,
//! and no round lasts long.

use super::copies::{Current, NO_MORE, Sending, bytes_of};
use super::message::{Message, Part};
use super::payment::Overwritten;
use super::pod::Node;
use kassa_protocols::breaks;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::paxos::Durable;
use kassa_protocols::tables::Difference;
use kassa_protocols::time::{Span, Time};

/// A copy of which nothing was acknowledged for so long is given up: taking in the whole of a large one
/// lasts seconds, and an acknowledgement may be lost with its link while this pod's own stays.
const SILENCE_MAX: Span = Span::from_millis(10_000);
impl Node {
    /// A peer lacks more of a shard than the log has: it is sent a copy, in its turn.
    pub(super) fn copy_wanted(&mut self, now: Time, shard: Shard, peer: PodId) {
        let sending = self.copies.sending.entry(peer).or_default();
        if sending.current.as_ref().is_some_and(|current| current.shard == shard) {
            return;
        }
        if !sending.queue.contains(&shard) {
            sending.queue.push_back(shard);
        }
        self.pump_copies(now, peer);
    }

    /// Sends a peer the next parts, as far as the window goes.
    fn pump_copies(&mut self, now: Time, peer: PodId) {
        let (part_bytes, window) = (self.config.limits.copy_part_bytes, self.config.limits.copy_window);
        loop {
            let Some(sending) = self.copies.sending.get_mut(&peer) else { return };
            let Some(current) = &mut sending.current else {
                let Some(shard) = sending.queue.pop_front() else { return };
                self.copies.number += 1;
                let copy = self.copies.number;
                let (sent, acknowledged, heard_at) = (0, 0, now);
                let (end, ended) = (None, false);
                sending.current = Some(Current { shard, copy, sent, acknowledged, heard_at, end, ended });
                if let Some(group) = self.group_mut(shard) {
                    group.begin_copy(copy);
                }
                continue;
            };
            if current.ended || current.sent - current.acknowledged >= window {
                return;
            }
            let (shard, copy, no) = (current.shard, current.copy, current.sent);
            current.sent += 1;
            if current.end.is_none() {
                let page = self.group_mut(shard).and_then(|group| group.copy_page(copy, part_bytes));
                let Some(page) = page else { return self.copy_is_over(now, peer, false) };
                if !page.at_end {
                    let records = page.records.into_iter().map(|(key, value)| (key, Some(value))).collect();
                    self.out.send(peer, Message::Copy(Part { shard, copy, no, records, position: None }));
                    continue;
                }
                let end = self.group_mut(shard).and_then(|group| group.end_copy(copy, peer));
                let Some((changed, position)) = end else {
                    return self.copy_is_over(now, peer, false);
                };
                let last = page.records.into_iter().map(|(key, value)| (key, Some(value)));
                let end = Some((last.chain(changed).collect(), position));
                if let Some(current) = self.copies.current(peer) {
                    current.end = end;
                }
            }
            let Some(current) = self.copies.current(peer) else { return };
            let Some((left, position)) = &mut current.end else { return };
            let mut records = Vec::new();
            let mut bytes = 0;
            while bytes < part_bytes
                && let Some(record) = left.pop_front()
            {
                bytes += bytes_of(std::slice::from_ref(&record));
                records.push(record);
            }
            current.ended = left.is_empty();
            let position = current.ended.then(|| Box::new(*position));
            self.out.send(peer, Message::Copy(Part { shard, copy, no, records, position }));
        }
    }

    /// A peer says how far it has come with a copy.
    pub(super) fn copied(&mut self, now: Time, peer: PodId, shard: Shard, copy: u64, next: Option<u32>) {
        let Some(current) = self.copies.current(peer) else { return };
        if (current.shard, current.copy) != (shard, copy) {
            return;
        }
        let Some(next) = next else { return self.copy_is_over(now, peer, false) };
        current.heard_at = now;
        current.acknowledged = current.acknowledged.max(next.min(current.sent));
        if current.ended && current.acknowledged == current.sent {
            self.copy_is_over(now, peer, true);
        } else {
            self.pump_copies(now, peer);
        }
    }

    /// The copy under way to a peer has ended, one way or the other: the next one begins.
    fn copy_is_over(&mut self, now: Time, peer: PodId, whole: bool) {
        self.drop_current(now, peer, whole);
        self.pump_copies(now, peer);
    }

    fn drop_current(&mut self, now: Time, peer: PodId, whole: bool) {
        let current = self.copies.sending.get_mut(&peer).and_then(|sending| sending.current.take());
        if let Some(Current { shard, copy, .. }) = current
            && let Some(group) = self.group_mut(shard)
        {
            group.copy_is_over(now, copy, peer, whole);
        }
    }

    /// The link to a peer has gone or come: what was under way either way may be lost, and whoever still
    /// lacks something asks again.
    pub(super) fn copies_lost(&mut self, now: Time, peer: PodId, up: bool) {
        self.drop_current(now, peer, false);
        self.copies.sending.remove(&peer);
        for (&shard, arriving) in self.copies.arriving.iter_mut().filter(|(_, a)| a.from == peer) {
            arriving.difference = Difference::default();
            arriving.next = NO_MORE;
            if up {
                // If the peer's own link has stayed, it waits for an acknowledgement that was lost.
                self.out.send(peer, Message::Copied { shard, copy: arriving.copy, next: None });
            }
        }
        if up {
            self.copies.arriving.retain(|_, arriving| arriving.from != peer);
        }
    }

    /// Gives up copies whose receivers are silent.
    pub(super) fn tick_copies(&mut self, now: Time) {
        let silent = |sending: &Sending| {
            sending.current.as_ref().is_some_and(|current| now.since(current.heard_at) >= SILENCE_MAX)
        };
        let silent: Vec<PodId> = self
            .copies
            .sending
            .iter()
            .filter(|(_, sending)| silent(sending))
            .map(|(&peer, _)| peer)
            .collect();
        for peer in silent {
            self.copy_is_over(now, peer, false);
        }
    }

    /// A part of a copy for this pod. Only the last one makes the round wait for the tables: all records and the position
    /// are on the disk before its answer leaves. Earlier parts count for nothing, so they are written in the background.
    pub(super) fn part_arrived(&mut self, now: Time, from: PodId, part: Part) {
        let Part { shard, copy, no, .. } = part;
        let position = part.position.as_deref().copied();
        // The copy is compared with the records here, so a checkpoint must not change them meanwhile.
        if let Some(group) = self.group_mut(shard).filter(|_| no == 0 && !breaks::is("deferred-not-compared"))
        {
            group.save_deferred();
        }
        let (mut copies, bytes_max) = (std::mem::take(&mut self.copies), self.config.limits.copies_bytes_max);
        let taken = self.group(shard).map(|group| copies.take(from, part, group, bytes_max));
        self.copies = copies;
        let Some(Ok(records)) = taken else {
            self.out.send(from, Message::Copied { shard, copy, next: None });
            return;
        };
        self.fall_behind();
        let Some(group) = self.group_mut(shard) else { return };
        if records.is_some_and(|records| !group.take_part(no == 0, records)) {
            self.copies.arriving.remove(&shard);
            self.out.send(from, Message::Copied { shard, copy, next: None });
            return;
        }
        group.copy_arrives(now);
        if let Some(position) = position
            && let Some(whole) = self.copies.arriving.remove(&shard)
        {
            self.copies.too_large.take_if(|given_up| *given_up == shard);
            self.install(now, shard, (!whole.at_once).then_some(whole.difference), position);
        }
        self.out.send(from, Message::Copied { shard, copy, next: Some(no + 1) });
    }

    fn install(&mut self, now: Time, shard: Shard, difference: Option<Difference>, position: Durable) {
        if shard.module == Module::Payment
            && let Some(payment) = self.payment.get_mut(&shard.no)
        {
            // The copy may bring back what was dropped here.
            payment.overwritten = Overwritten::default();
        }
        let taken = self.group_mut(shard).is_some_and(|group| group.install(now, difference, position));
        self.take_effects_of(shard);
        if taken {
            self.due.push(shard);
        }
    }
}
