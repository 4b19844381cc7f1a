//! The receiver's side of snapshot transfers.

use crate::io::RoundBuffer;
use crate::io::message::{Message, Part};
use crate::shards::Shards;
use crate::wal::Wal;
use kassa_protocols::ids::{PodId, Shard};
use kassa_protocols::time::{Span, Time};
use std::collections::BTreeMap;
use std::iter::repeat;

/// The most snapshots that arrive at once. Each takes room on the disk beside the records that it is to replace.
const ARRIVING_MAX: usize = 4;
/// A snapshot makes way for another one if its sender has been silent for this long.
const STALLED_AFTER: Span = Span::from_millis(10_000);
/// After a snapshot has found no room, the pod does not ask for that shard for this long, unless the disk gets more room.
const NO_ROOM_PAUSE: Span = Span::from_millis(60_000);
/// The longest that a snapshot waits for a merge to give room back. Its sender gives up after 10 s of silence.
const MERGE_WAIT_MAX: Span = Span::from_millis(8_000);
/// The most chunks that a waiting snapshot holds in memory. Only a distant sender has more in flight.
const HELD_CHUNKS_MAX: usize = 32;
/// How often a pod that waits for room looks at its disk.
const LOOK_FOR_ROOM_EVERY: Span = Span::from_millis(250);

#[derive(Default)]
pub struct Receiving {
    arriving: BTreeMap<Shard, Arriving>,
    /// The shards whose last snapshot has found no room on the disk.
    without_room: BTreeMap<Shard, NoRoom>,
    look_for_room_at: Time,
    /// For each peer whose link is down, the snapshot that was then arriving from it.
    broken: BTreeMap<PodId, (Shard, u64)>,
}

struct Arriving {
    from: PodId,
    number: u64,
    next: u32,
    /// When the last chunk was taken.
    heard_at: Time,
    /// The chunks that wait for the end of a merge. They are not acknowledged, so the sender pauses.
    held: Vec<Part>,
    /// How far the replica here had applied its log when the snapshot began.
    applied: u64,
    /// The room on the disk when the snapshot began.
    spare_bytes: u64,
}

struct NoRoom {
    paused_until: Time,
    /// How far the replica here had applied its log.
    applied: u64,
    /// The room that was not enough.
    spare_bytes: u64,
}

/// The parts of a pod that a snapshot changes.
pub struct Receiver<'a> {
    pub shards: &'a mut Shards,
    pub wal: &'a mut Wal,
    pub out: &'a mut RoundBuffer,
}

impl Receiving {
    /// The shards whose snapshots wait for room on the disk. None while another snapshot arrives.
    pub fn waiting_for_room(&self) -> impl Iterator<Item = Shard> {
        self.without_room.keys().copied().filter(|_| self.arriving.is_empty())
    }

    /// Whether a snapshot of this shard arrives, or waits for room.
    pub fn needs(&self, shard: Shard) -> bool {
        self.arriving.contains_key(&shard) || self.without_room.contains_key(&shard)
    }

    /// Takes a chunk and acknowledges it, holds it during a merge, or has the sender give up. Says whether the chunk was taken.
    pub fn handle_chunk(&mut self, now: Time, from: PodId, chunk: Part, pod: &mut Receiver) -> bool {
        let Part { shard, copy, no, .. } = chunk;
        if no == 0 {
            self.begin(now, from, &chunk, pod);
        }
        let has_room = pod.shards.spare_bytes(shard) > 0;
        if let Some(arriving) =
            self.arriving.get_mut(&shard).filter(|it| (it.from, it.number) == (from, copy))
            && arriving.holds_next_chunk(now, || !has_room && pod.shards.is_merging(shard))
        {
            arriving.held.push(chunk);
            return false;
        }
        let is_taken = self.take(now, from, chunk, has_room, pod);
        if let Some((no_room, group)) = self.without_room.get(&shard).zip(pod.shards.group_mut(shard)) {
            // Each request would bring a first chunk, only to be refused.
            group.replica_mut().ask_after(no_room.paused_until);
        }
        pod.shards.take_effects_of(shard, pod.out);
        pod.out.send_after_sync(from, Message::Copied { shard, copy, next: is_taken.then(|| no + 1) });
        is_taken
    }

    /// Adds a snapshot to those that are arriving, if the pod can take it now.
    fn begin(&mut self, now: Time, from: PodId, first: &Part, pod: &mut Receiver) {
        let shard = first.shard;
        // A pod sends one snapshot at a time, so it has given up any earlier one.
        self.abandon_where(pod, |_, it| it.from == from);
        let is_full = self.arriving.len() >= ARRIVING_MAX;
        self.abandon_where(pod, |of, it| (is_full || of == shard) && now.since(it.heard_at) >= STALLED_AFTER);
        let Some(replica) = pod.shards.group(shard).map(|group| group.replica()) else { return };
        // The request for this snapshot may have waited in the sender's queue while the replica has caught up.
        let is_needless = replica.lacks() == Some(0);
        let is_busy = self.arriving.contains_key(&shard) || self.arriving.len() >= ARRIVING_MAX;
        // The staged copy must be empty, and not in use.
        let is_taken = pod.wal.is_clearing(shard.staged()) || pod.shards.is_switching(shard);
        let spare_bytes = pod.shards.spare_bytes(shard);
        let is_hopeless = |it: &NoRoom| now < it.paused_until && !it.is_over(spare_bytes);
        if !(is_needless || is_busy || is_taken || self.without_room.get(&shard).is_some_and(is_hopeless)) {
            let (number, applied) = (first.copy, replica.applied());
            let held = Vec::new();
            self.arriving
                .insert(shard, Arriving { from, number, next: 0, heard_at: now, held, applied, spare_bytes });
        }
    }

    fn take(&mut self, now: Time, from: PodId, chunk: Part, has_room: bool, pod: &mut Receiver) -> bool {
        let Part { shard, copy, no, records, position } = chunk;
        let Some(arriving) = self.arriving.get_mut(&shard).filter(|it| (it.from, it.number) == (from, copy))
        else {
            return false;
        };
        if has_room {
            self.without_room.remove(&shard);
        } else {
            let Arriving { applied, spare_bytes, .. } = *arriving;
            self.without_room
                .insert(shard, NoRoom { paused_until: now + NO_ROOM_PAUSE, applied, spare_bytes });
        }
        if arriving.next != no || !has_room || has_moved_on(shard, arriving.applied, pod.shards) {
            self.abandon(shard, pod);
            return false;
        }
        (arriving.next, arriving.heard_at) = (no + 1, now);
        pod.shards.stage(shard, records);
        pod.shards.group_mut(shard).into_iter().for_each(|group| group.replica_mut().snapshot_begun(now));
        match position {
            // Wait for a checkpoint only after the last chunk. Earlier chunks need not be durable, since a partial snapshot is
            // never used.
            Some(position) if pod.shards.install(now, shard, *position) => {
                pod.wal.checkpoint_now(shard);
                self.arriving.remove(&shard);
            }
            Some(_) => self.abandon(shard, pod),
            None => {}
        }
        true
    }

    /// Forgets what concerns shards that have got entries from a log, and asks again for those that have got room. Returns held
    /// chunks with their senders, which the caller must handle again in this order.
    pub fn tick(&mut self, now: Time, pod: &mut Receiver) -> Vec<(PodId, Part)> {
        let overtaken =
            self.arriving.iter().find(|(shard, it)| has_moved_on(**shard, it.applied, pod.shards));
        if let Some((&shard, _)) = overtaken {
            self.abandon(shard, pod);
        }
        if now < self.look_for_room_at {
            return Vec::new();
        }
        self.look_for_room_at = now + LOOK_FOR_ROOM_EVERY;
        self.end_waits(now, pod.shards);
        self.arriving.values_mut().flat_map(|it| repeat(it.from).zip(std::mem::take(&mut it.held))).collect()
    }

    fn end_waits(&mut self, now: Time, shards: &mut Shards) {
        self.without_room.retain(|&shard, it| {
            let is_over = has_moved_on(shard, it.applied, shards) || it.is_over(shards.spare_bytes(shard));
            if let Some(group) = shards.group_mut(shard).filter(|_| is_over) {
                group.replica_mut().ask_after(now);
            }
            !is_over
        });
    }

    /// Abandons the snapshot from `peer`, because the link to that peer went down or came up.
    pub fn link(&mut self, peer: PodId, up: bool, pod: &mut Receiver) {
        if let Some((&shard, arriving)) = self.arriving.iter().find(|(_, it)| it.from == peer) {
            self.broken.insert(peer, (shard, arriving.number));
            self.abandon(shard, pod);
        }
        if up && let Some((shard, copy)) = self.broken.remove(&peer) {
            // Tell the sender to start again. Each direction has its own connection, so the sender may not have noticed the
            // break, and may still wait for a lost acknowledgement.
            pod.out.send_after_sync(peer, Message::Copied { shard, copy, next: None });
        }
    }

    /// Drops the snapshot of a shard, and deletes its staged copy.
    pub fn abandon(&mut self, shard: Shard, pod: &mut Receiver) {
        self.arriving.remove(&shard);
        pod.shards.unstage(shard);
        pod.wal.clear_staged(shard);
    }

    fn abandon_where(&mut self, pod: &mut Receiver, is_over: impl Fn(Shard, &Arriving) -> bool) {
        while let Some((&shard, _)) = self.arriving.iter().find(|(shard, it)| is_over(**shard, it)) {
            self.abandon(shard, pod);
        }
    }
}

impl Arriving {
    /// Whether the next chunk waits, behind other chunks or for a merge. A snapshot that has staged nothing is refused instead.
    fn holds_next_chunk(&self, now: Time, has_merge_taken_room: impl FnOnce() -> bool) -> bool {
        let may_wait = self.next > 0 && now.since(self.heard_at) < MERGE_WAIT_MAX;
        self.held.len() < HELD_CHUNKS_MAX && (!self.held.is_empty() || may_wait && has_merge_taken_room())
    }
}

impl NoRoom {
    /// Whether the disk has more room than the snapshot had. A little more does not count, since the room varies all the time.
    const fn is_over(&self, spare_bytes: u64) -> bool {
        spare_bytes > self.spare_bytes.saturating_add(self.spare_bytes / 8)
    }
}

/// Whether the replica has left, or has got log entries since it had `applied` these. It may then need no snapshot.
fn has_moved_on(shard: Shard, applied: u64, shards: &Shards) -> bool {
    shards.group(shard).is_none_or(|group| group.replica().applied() != applied)
}
