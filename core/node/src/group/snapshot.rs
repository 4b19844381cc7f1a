//! A group's records as a whole: its checkpoints, and the snapshots that `placement` sends and receives.
//!
//! A checkpoint writes the exact state at its log position, in one batch with the record that names the position. It does not
//! cover the replica's promise, or entries that are accepted but not chosen. Those are logged again, so that all older log
//! records can be cut.

use super::{Coverage, Group, META, Meta, Replicated, Snapshots};
use crate::SWITCH;
use crate::io::message::Record;
use bytes::Bytes;
use kassa_protocols::paxos;
use kassa_protocols::tables::{Change, State, overlay};
use kassa_protocols::time::Time;
use kassa_shop::keys::Expiry;
use kassa_shop::machine::{Machine, Saved, encode};

impl<M: Machine, T> Snapshots for Group<M, T> {
    fn save_deferred(&mut self) {
        self.saved.save(&self.machine, &mut self.state);
    }

    fn records(&self) -> Vec<(Bytes, Bytes)> {
        overlay(self.state.scan(&[]), self.saved.changes(&self.machine.deferred()))
    }

    fn install(&mut self, now: Time, staged: State, position: paxos::Durable) -> bool {
        let ahead = self.replica.install(now, position);
        if ahead {
            self.state.replace(staged);
            self.saved = Saved::load(&mut self.machine, &self.state);
            // The sender may still have had idempotency keys that this replica had deleted.
            self.expiry = Expiry::default();
        }
        self.drain();
        ahead
    }

    fn checkpoint(&mut self, position: u64) -> Vec<Change> {
        self.save_deferred();
        for record in self.replica.records_to_relog() {
            self.out.relog(self.shard, Record::Paxos(record));
        }
        self.replica.checkpointed(self.replica.applied());
        let durable = self.replica.durable();
        let mut changes = self.state.checkpoint();
        self.expiry.delete_expired(&self.state, self.replica.time(), &mut changes);
        let meta =
            Meta { position, replica: self.replica.member().disk, durable, expiry: self.expiry.clone() };
        let switch = self.state.stored_as().is_staged().then_some(SWITCH);
        self.state.switched();
        // `changes` has no spare capacity, so `push` alone would double its allocation for one more element.
        changes.reserve_exact(1 + usize::from(switch.is_some()));
        changes.push((Bytes::from_static(META), Some(encode(&meta))));
        changes.extend(switch);
        self.coverage = Coverage::at(position);
        changes
    }
}
