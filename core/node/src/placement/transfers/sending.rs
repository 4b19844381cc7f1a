//! The sender's side of snapshot transfers.

use crate::config::Limits;
use crate::group::{META, Replicated};
use crate::io::RoundBuffer;
use crate::io::message::{Message, Part};
use crate::shards::Shards;
use bytes::Bytes;
use kassa_protocols::ids::{PodId, Shard};
use kassa_protocols::paxos::Durable;
use kassa_protocols::tables::Change;
use kassa_protocols::time::{Span, Time};
use std::collections::{BTreeMap, VecDeque};

/// A snapshot is abandoned if the receiver acknowledges nothing for this long. Acknowledgements travel on a separate connection,
/// which may break without the sender noticing. The time-out is long because installing a large snapshot takes seconds.
const SILENCE_MAX: Span = Span::from_millis(10_000);

pub struct Sending {
    limits: Limits,
    /// The last number given to a snapshot.
    number: u64,
    /// The snapshot under way to each peer.
    current: BTreeMap<PodId, Snapshot>,
    /// The shards that each peer gets next. A queue holds a shard once at the most.
    queues: BTreeMap<PodId, VecDeque<Shard>>,
}

struct Snapshot {
    shard: Shard,
    number: u64,
    sent: u32,
    acknowledged: u32,
    heard_at: Time,
    /// The records that are left to send, and the log position whose state the snapshot shows. `None` until the whole shard has
    /// been read.
    end: Option<(VecDeque<Change>, Durable)>,
}

impl Sending {
    /// Snapshots are numbered upwards from `number`. Pass a different value at each start of the pod, so that no number is
    /// reused.
    pub const fn new(number: u64, limits: Limits) -> Self {
        Self { limits, number, current: BTreeMap::new(), queues: BTreeMap::new() }
    }

    /// Queues a snapshot of the shard for a peer that cannot catch up from the log.
    pub fn enqueue(
        &mut self,
        now: Time,
        shard: Shard,
        peer: PodId,
        shards: &mut Shards,
        out: &mut RoundBuffer,
    ) {
        if self.current.get(&peer).is_some_and(|current| current.shard == shard) {
            return;
        }
        let queue = self.queues.entry(peer).or_default();
        if !queue.contains(&shard) {
            queue.push_back(shard);
        }
        self.send_chunks(now, peer, shards, out);
    }

    /// A peer has all chunks below `next`. If `next` is `None`, the snapshot has to begin again.
    pub fn handle_ack(
        &mut self,
        now: Time,
        peer: PodId,
        (shard, number, next): (Shard, u64, Option<u32>),
        shards: &mut Shards,
        out: &mut RoundBuffer,
    ) {
        let is_meant = |it: &&mut Snapshot| (it.shard, it.number) == (shard, number);
        let Some(current) = self.current.get_mut(&peer).filter(is_meant) else { return };
        current.heard_at = now;
        current.acknowledged = current.acknowledged.max(next.unwrap_or_default().min(current.sent));
        if next.is_none() || current.is_sent() && current.acknowledged == current.sent {
            self.end(now, peer, next.is_some(), shards);
        }
        self.send_chunks(now, peer, shards, out);
    }

    /// Gives up the snapshots whose receivers are silent.
    pub fn tick(&mut self, now: Time, shards: &mut Shards, out: &mut RoundBuffer) {
        let silent = self.current.iter().filter(|(_, current)| now.since(current.heard_at) >= SILENCE_MAX);
        for peer in silent.map(|(&peer, _)| peer).collect::<Vec<_>>() {
            self.end(now, peer, false, shards);
            self.send_chunks(now, peer, shards, out);
        }
    }

    /// Ends all snapshots for a peer. Its replicas ask again for what they still lack.
    pub fn forget(&mut self, now: Time, peer: PodId, shards: &mut Shards) {
        self.end(now, peer, false, shards);
        self.queues.remove(&peer);
    }

    /// Sends a peer further chunks, until `copy_window` of them are unacknowledged.
    fn send_chunks(&mut self, now: Time, peer: PodId, shards: &mut Shards, out: &mut RoundBuffer) {
        loop {
            let Some(current) = self.current.get_mut(&peer) else {
                let Some(shard) = self.queues.get_mut(&peer).and_then(VecDeque::pop_front) else { return };
                self.number += 1;
                let number = self.number;
                shards.group_mut(shard).into_iter().for_each(|group| group.state_mut().begin_walk(number));
                let new = Snapshot { shard, number, sent: 0, acknowledged: 0, heard_at: now, end: None };
                self.current.insert(peer, new);
                continue;
            };
            if current.is_sent() || current.sent - current.acknowledged >= self.limits.copy_window {
                return;
            }
            match current.next_chunk(shards.group_mut(current.shard), peer, self.limits.copy_part_bytes) {
                Some(chunk) => out.send_after_sync(peer, Message::Copy(chunk)),
                None => self.end(now, peer, false, shards),
            }
        }
    }

    fn end(&mut self, now: Time, peer: PodId, has_arrived: bool, shards: &mut Shards) {
        let Some(Snapshot { shard, number, .. }) = self.current.remove(&peer) else { return };
        let Some(group) = shards.group_mut(shard) else { return };
        group.state_mut().drop_walk(number);
        if has_arrived {
            group.replica_mut().snapshot_sent(now, peer);
        } else {
            group.replica_mut().snapshot_given_up(now, peer);
        }
    }
}

impl Snapshot {
    fn is_sent(&self) -> bool {
        self.end.as_ref().is_some_and(|(left, _)| left.is_empty())
    }

    /// Builds the next chunk. `None` if the snapshot must be abandoned, because the shard has left this pod or changes faster
    /// than it is read.
    fn next_chunk(
        &mut self,
        group: Option<&mut dyn Replicated>,
        peer: PodId,
        bytes_max: usize,
    ) -> Option<Part> {
        let (shard, copy, no) = (self.shard, self.number, self.sent);
        self.sent += 1;
        if self.end.is_none() {
            let group = group?;
            let page = group.state_mut().walk_page(copy, bytes_max)?;
            let records = page.records.into_iter().map(|(key, value)| (key, Some(value)));
            if !page.at_end {
                let records = records.filter(is_copied).collect();
                return Some(Part { shard, copy, no, records, position: None });
            }
            group.save_deferred();
            let changed = group.state_mut().end_walk(copy)?;
            // Keep the log from this position on, since the peer needs it after installing the snapshot.
            group.replica_mut().snapshot_taken(peer);
            self.end = Some((records.chain(changed).filter(is_copied).collect(), group.replica().durable()));
        }
        let (left, position) = self.end.as_mut()?;
        let (mut records, mut bytes) = (Vec::new(), 0);
        while let Some((key, value)) = left.pop_front_if(|_| bytes < bytes_max) {
            bytes += key.len() + value.as_ref().map_or(0, Bytes::len);
            records.push((key, value));
        }
        Some(Part { shard, copy, no, records, position: left.is_empty().then(|| Box::new(*position)) })
    }
}

/// Whether a record belongs in a snapshot.
fn is_copied((key, _): &Change) -> bool {
    key != META
}
