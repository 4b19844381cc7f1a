//! Holds the records of snapshots while they arrive. `placement` decides which snapshots are taken.
//!
//! A snapshot is written to its shard's *staged copy*, through checkpoints like any other records. So it takes little memory,
//! and the replica stays as it is. One checkpoint then switches the shard to the staged copy.

use super::Shards;
use kassa_protocols::ids::Shard;
use kassa_protocols::paxos::Durable;
use kassa_protocols::tables::Change;
use kassa_protocols::time::Time;

impl Shards {
    /// Adds a chunk to the shard's staged copy.
    ///
    /// The receipts in it go to the carts at once, since the carts have no staged copy. A sender shows only what is committed, so
    /// they stay true if the snapshot is abandoned. The switch comes after a checkpoint of the carts, and so after all receipts.
    pub fn stage(&mut self, shard: Shard, records: Vec<Change>) {
        let Some(empty) = self.group(shard).map(|group| group.state().staged()) else { return };
        let mut staged = self.staged.remove(&shard).unwrap_or(empty);
        records.into_iter().for_each(|(key, stored)| staged.install(key, stored));
        if let Some(payment) = self.payment_of(shard) {
            payment.carts.derive_receipts(&mut staged);
        }
        self.staged.insert(shard, staged);
    }

    /// Forgets the staged records that are in memory. The caller deletes those on the disk.
    pub fn unstage(&mut self, shard: Shard) {
        self.staged.remove(&shard);
    }

    /// Replaces the shard's records with the staged ones, if their `position` is ahead. Returns whether it was. The caller must
    /// then checkpoint the shard in this round.
    pub fn install(&mut self, now: Time, shard: Shard, position: Durable) -> bool {
        let Some((staged, group)) = self.staged.remove(&shard).zip(self.group_mut(shard)) else {
            return false;
        };
        let is_installed = group.install(now, staged, position);
        self.payment_of(shard).into_iter().for_each(|payment| payment.restart_overwritten());
        is_installed
    }

    /// Whether the shard uses its staged copy, and the disk has yet to switch to that copy.
    pub fn is_switching(&self, shard: Shard) -> bool {
        self.group(shard).is_some_and(|group| group.state().stored_as().is_staged())
    }

    /// How many more bytes of snapshots fit into the shard's store.
    pub fn spare_bytes(&self, shard: Shard) -> u64 {
        self.tables.spare_bytes(shard)
    }

    /// Whether a merge is under way on the disk of the shard's store.
    pub fn is_merging(&self, shard: Shard) -> bool {
        self.tables.is_merging(shard)
    }
}
