//! A group's records as a whole: its checkpoints, and the snapshots that `placement` sends and receives.
//!
//! A checkpoint writes the exact state at its log position, in one batch with the record that names the position. It does not
//! cover the replica's promise, or entries that are accepted but not chosen. Those are logged again, so that all older log
//! records can be cut.

use super::{Chunks, Coverage, Group, META, Meta, Replicated, Snapshots};
use crate::io::message::Record;
use bytes::Bytes;
use kassa_protocols::ids::Shard;
use kassa_protocols::paxos;
use kassa_protocols::tables::{Change, Difference, overlay};
use kassa_protocols::time::Time;
use kassa_shop::machine::{Machine, Saved, encode};

impl<M: Machine, T> Snapshots for Group<M, T> {
    fn save_deferred(&mut self) {
        self.saved.save(&self.machine, &mut self.state);
    }

    fn records(&self) -> Vec<(Bytes, Bytes)> {
        overlay(self.state.scan(&[]), self.saved.changes(&self.machine.deferred()))
    }

    fn takes_chunks(&self) -> bool {
        // A starting pod reads the cluster group's records to learn which shards it holds, so they must never be partial.
        self.replica.applied() == 0 && self.shard != Shard::CLUSTER
    }

    fn take_chunk(&mut self, first: bool, records: Vec<Change>) -> bool {
        if first && self.discard_chunks() {
            self.chunks = Chunks::Arriving;
        }
        if self.chunks != Chunks::Arriving {
            return false;
        }
        for (key, stored) in records {
            self.state.install(key, stored);
        }
        true
    }

    fn install(&mut self, now: Time, difference: Option<Difference>, position: paxos::Durable) -> bool {
        let ahead = self.replica.install(now, position);
        if let Some(difference) = difference.filter(|_| ahead) {
            for (key, stored) in difference.finish(&self.state).filter(|(key, _)| key != META) {
                self.state.install(key, stored);
            }
        }
        if ahead {
            self.saved = Saved::load(&mut self.machine, &self.state);
        }
        self.drain();
        ahead
    }

    fn checkpoint(&mut self, position: u64) -> Vec<Change> {
        self.save_deferred();
        for record in self.replica.retained_log() {
            self.out.retain(self.shard, Record::Paxos(record));
        }
        self.replica.checkpointed(self.replica.applied());
        let durable = self.replica.durable();
        let mut changes = self.state.checkpoint();
        self.expiry.delete_expired(&self.state, self.replica.time(), &mut changes);
        let meta =
            Meta { position, replica: self.replica.member().disk, durable, expiry: self.expiry.clone() };
        // `changes` has no spare capacity, so `push` alone would double its allocation for one more element.
        changes.reserve_exact(1);
        changes.push((Bytes::from_static(META), Some(encode(&meta))));
        self.coverage = Coverage::at(position);
        changes
    }
}
