//! The sender's side of snapshot transfers.

use crate::config::Limits;
use crate::group::{META, Replicated};
use crate::io::RoundBuffer;
use crate::io::message::{Message, Part};
use crate::io::window::Window;
use crate::shards::Shards;
use bytes::Bytes;
use kassa_protocols::ids::{PodId, Shard};
use kassa_protocols::paxos::Durable;
use kassa_protocols::tables::Change;
use kassa_protocols::time::{Span, Time};
use std::collections::{BTreeMap, VecDeque};

/// A snapshot is abandoned if the receiver has got its chunks, and acknowledges none for this long. Acknowledgements travel on a
/// separate connection, which may break without the sender noticing. The time-out is long because a disk may stall for seconds.
const SILENCE_MAX: Span = Span::from_millis(10_000);
/// For each such span of a link's round trip, `chunks_in_flight_max` more chunks may be unacknowledged.
const CHUNKS_IN_FLIGHT_LAST: Span = Span::from_millis(10);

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
    /// The link's position after the last chunk.
    sent_until: u64,
    /// Since when the receiver could have acknowledged a further chunk.
    awaited_since: Time,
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
    pub fn enqueue(&mut self, shard: Shard, peer: PodId) {
        if self.current.get(&peer).is_some_and(|current| current.shard == shard) {
            return;
        }
        let queue = self.queues.entry(peer).or_default();
        if !queue.contains(&shard) {
            queue.push_back(shard);
        }
    }

    /// A peer has all chunks below `next`. If `next` is `None`, the peer has given the snapshot up.
    pub fn handle_ack(
        &mut self,
        now: Time,
        peer: PodId,
        (shard, number, next): (Shard, u64, Option<u32>),
        shards: &mut Shards,
    ) {
        let is_meant = |it: &&mut Snapshot| (it.shard, it.number) == (shard, number);
        let Some(current) = self.current.get_mut(&peer).filter(is_meant) else { return };
        current.awaited_since = now;
        current.acknowledged = current.acknowledged.max(next.unwrap_or_default().min(current.sent));
        if next.is_none() || current.is_sent() && current.acknowledged == current.sent {
            self.end(now, peer, next.is_some(), shards);
        }
    }

    /// Gives up the snapshots whose receivers are silent, and those that take too much memory.
    pub fn tick(&mut self, now: Time, shards: &mut Shards, out: &RoundBuffer) {
        let bytes_max = self.walk_bytes_max();
        let mut failed = Vec::new();
        for (&peer, current) in &mut self.current {
            let has_arrived =
                out.windows().get(&peer).is_none_or(|window| window.has_arrived(current.sent_until));
            if !has_arrived || current.acknowledged == current.sent {
                current.awaited_since = now;
            }
            if now.since(current.awaited_since) >= SILENCE_MAX || current.walk_bytes(shards) > bytes_max {
                failed.push(peer);
            }
        }
        failed.into_iter().for_each(|peer| self.end(now, peer, false, shards));
    }

    /// Ends all snapshots for a peer. Its replicas ask again for what they still lack.
    pub fn forget(&mut self, now: Time, peer: PodId, shards: &mut Shards) {
        self.end(now, peer, false, shards);
        self.queues.remove(&peer);
    }

    /// Whether a chunk for the peer waits only for room in the `window` of its link.
    pub fn has_chunk(&self, peer: PodId, window: &Window) -> bool {
        let Some(current) = self.current.get(&peer) else {
            return self.queues.get(&peer).is_some_and(|queue| !queue.is_empty());
        };
        // The receiver may refuse the snapshot, so the first chunk goes alone.
        let chunks_max = match current.acknowledged {
            0 => 1,
            _ => {
                u64::from(self.limits.chunks_in_flight_max)
                    * (1 + window.distance().0 / CHUNKS_IN_FLIGHT_LAST.0)
            }
        };
        !current.is_sent() && u64::from(current.sent - current.acknowledged) < chunks_max
    }

    /// Sends a peer its next chunk, of about `bytes_max`.
    pub fn send_chunk(
        &mut self,
        now: Time,
        peer: PodId,
        bytes_max: usize,
        shards: &mut Shards,
        out: &mut RoundBuffer,
    ) {
        if !self.current.contains_key(&peer) {
            self.begin(now, peer, shards);
        }
        let walk_bytes_max = self.walk_bytes_max();
        let Some(current) = self.current.get_mut(&peer) else { return };
        let Some(chunk) =
            current.next_chunk(shards.group_mut(current.shard), peer, bytes_max, walk_bytes_max)
        else {
            return self.end(now, peer, false, shards);
        };
        // A chunk has only chosen data, which is on a majority of the disks whatever becomes of this round.
        out.send_before_sync(peer, Message::Copy(chunk));
        current.sent_until = out.window(peer).map_or(0, |window| window.position());
    }

    /// Begins the next snapshot for a peer. Shards that cannot commit without that peer go first.
    fn begin(&mut self, now: Time, peer: PodId, shards: &mut Shards) {
        let Some(queue) = self.queues.get_mut(&peer) else { return };
        let is_stalled =
            |&shard: &Shard| shards.group(shard).is_some_and(|it| it.replica().waits_for(now, peer));
        let Some(shard) = queue.remove(queue.iter().position(is_stalled).unwrap_or(0)) else { return };
        self.number += 1;
        let number = self.number;
        shards.group_mut(shard).into_iter().for_each(|group| group.state_mut().begin_walk(number));
        let new = Snapshot {
            shard,
            number,
            sent: 0,
            acknowledged: 0,
            sent_until: 0,
            awaited_since: now,
            end: None,
        };
        self.current.insert(peer, new);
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

    /// The memory that each snapshot may take.
    fn walk_bytes_max(&self) -> usize {
        self.limits.walks_bytes_max / self.current.len().max(1)
    }

    /// The memory in which the snapshots note the keys that have changed.
    pub fn walks_bytes(&self, shards: &Shards) -> usize {
        self.current.values().map(|current| current.walk_bytes(shards)).sum()
    }
}

impl Snapshot {
    fn is_sent(&self) -> bool {
        self.end.as_ref().is_some_and(|(left, _)| left.is_empty())
    }

    fn walk_bytes(&self, shards: &Shards) -> usize {
        shards.group(self.shard).and_then(|group| group.state().walk_bytes(self.number)).unwrap_or(0)
    }

    /// Builds the next chunk. `None` if the snapshot must be abandoned, because the shard has left this pod or was itself replaced
    /// by a snapshot.
    fn next_chunk(
        &mut self,
        group: Option<&mut dyn Replicated>,
        peer: PodId,
        bytes_max: usize,
        walk_bytes_max: usize,
    ) -> Option<Part> {
        let (shard, copy, no) = (self.shard, self.number, self.sent);
        self.sent += 1;
        if self.end.is_none() {
            let group = group?;
            let chunk = group.state_mut().walk_on(copy, bytes_max, walk_bytes_max)?;
            let records = chunk.records.into_iter();
            if !chunk.may_end {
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
