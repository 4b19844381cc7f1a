//! The receiver's side of snapshot transfers.

use crate::io::RoundBuffer;
use crate::io::message::{Message, Part};
use crate::shards::Shards;
use crate::wal::Wal;
use kassa_protocols::ids::{PodId, Shard};
use kassa_protocols::tables::Difference;
use kassa_protocols::time::Time;
use std::collections::BTreeMap;

/// Stored as the next expected chunk number when the link to a snapshot's sender breaks. No chunk has this number, so all further
/// chunks are rejected.
const NO_MORE: u32 = u32::MAX;

pub struct Receiving {
    /// The memory limit for all incoming snapshots. Each keeps only the records that differ from the local replica's.
    bytes_max: usize,
    arriving: BTreeMap<Shard, Arriving>,
    too_large: Option<Shard>,
}

struct Arriving {
    from: PodId,
    number: u64,
    next: u32,
    /// How far the replica here had applied its log when the snapshot began.
    applied: u64,
    /// How the snapshot differs from the local replica's records. `None` if the replica writes the chunks as they come.
    difference: Option<Difference>,
}

/// What became of a chunk.
#[derive(PartialEq, Eq)]
enum Taken {
    /// The previous chunk is missing, or the snapshot is no longer usable.
    Unexpected,
    /// The replica has to delete the chunks of an earlier snapshot first.
    NotYet,
    Stored,
    /// The chunk was the last one, and the replica now has the snapshot's state.
    Installed,
}

impl Receiving {
    pub const fn new(bytes_max: usize) -> Self {
        Self { bytes_max, arriving: BTreeMap::new(), too_large: None }
    }

    /// A shard whose incoming snapshot was abandoned because it exceeded the memory limit.
    pub const fn too_large(&self) -> Option<Shard> {
        self.too_large
    }

    /// Drops the incoming snapshot of a shard that has left this pod.
    pub fn forget(&mut self, shard: Shard) {
        self.arriving.remove(&shard);
    }

    /// Takes a chunk and acknowledges it, or has the sender begin again. Says whether the chunk was the expected one.
    pub fn handle_chunk(
        &mut self,
        now: Time,
        (from, chunk): (PodId, Part),
        shards: &mut Shards,
        wal: &mut Wal,
        out: &mut RoundBuffer,
    ) -> bool {
        let Part { shard, copy, no, .. } = chunk;
        let taken = self.take(now, from, chunk, shards);
        shards.take_effects_of(shard, out);
        // Wait for a checkpoint only after the last chunk. Earlier chunks need not be durable, since a partial snapshot is never
        // used.
        if taken == Taken::Installed {
            wal.checkpoint_now(shard);
        }
        let next = matches!(taken, Taken::Stored | Taken::Installed).then(|| no + 1);
        out.send_after_sync(from, Message::Copied { shard, copy, next });
        taken != Taken::Unexpected
    }

    fn take(&mut self, now: Time, from: PodId, chunk: Part, shards: &mut Shards) -> Taken {
        let Part { shard, copy: number, no, records, position } = chunk;
        let Some(group) = shards.group_mut(shard) else { return Taken::Unexpected };
        let applied = group.replica().applied();
        if no == 0 {
            // The module keeps some state only in memory, such as open transactions. Write it to the records now. Otherwise a
            // checkpoint would do so later, and change the local records while the snapshot is being compared with them.
            group.save_deferred();
            let difference = (!group.takes_chunks()).then(Difference::default);
            self.arriving.insert(shard, Arriving { from, number, next: 0, applied, difference });
        }
        if self.arriving.get(&shard).is_none_or(|it| (it.from, it.number, it.next) != (from, number, no)) {
            return Taken::Unexpected;
        }
        // The snapshot is taken out of `arriving` here, so a return that does not put it back abandons the transfer.
        let is_current = |it: &Arriving| it.applied == applied;
        let Some(mut arriving) = self.arriving.remove(&shard).filter(is_current) else {
            return Taken::Unexpected;
        };
        if let Some(difference) = &mut arriving.difference {
            difference.add(group.state(), records);
            let others =
                self.arriving.values().filter_map(|it| it.difference.as_ref()).map(Difference::bytes);
            if difference.bytes() + others.sum::<usize>() > self.bytes_max {
                self.too_large = Some(shard);
                return Taken::Unexpected;
            }
        } else if !group.take_chunk(no == 0, records) {
            return Taken::NotYet;
        }
        group.replica_mut().snapshot_begun(now);
        let Some(position) = position else {
            self.arriving.insert(shard, Arriving { next: no + 1, ..arriving });
            return Taken::Stored;
        };
        self.too_large.take_if(|given_up| *given_up == shard);
        let is_installed = group.install(now, arriving.difference, *position);
        shards.payment_of(shard).into_iter().for_each(|payment| payment.restart_overwritten());
        if is_installed { Taken::Installed } else { Taken::Stored }
    }

    /// Abandons the incoming snapshots from `peer`, because the link to that peer went down or came up.
    pub fn link(&mut self, peer: PodId, up: bool, out: &mut RoundBuffer) {
        for (&shard, arriving) in self.arriving.iter_mut().filter(|(_, it)| it.from == peer) {
            (arriving.difference, arriving.next) = (None, NO_MORE);
            if up {
                // Tell the sender to start again. Each direction has its own connection, so the sender may not have noticed the
                // break, and may still wait for a lost acknowledgement.
                out.send_after_sync(peer, Message::Copied { shard, copy: arriving.number, next: None });
            }
        }
        self.arriving.retain(|_, arriving| !up || arriving.from != peer);
    }
}
