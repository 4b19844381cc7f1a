//! Checkpoints of a group's shard, and what copies of it are made of: see [`super::copying`].
//!
//! A checkpoint holds exactly the state at its position, as one batch with the record that names the
//! position. Log records that it does not cover (accepted, not yet chosen; a promise) are logged again
//! with it, so that everything older can be cut.

use super::group::{Chunks, Group};
use super::message::Record;
use super::replicated::{Copying, META, Meta};
use crate::modules::machine::{Machine, Saved, encode};
use bytes::Bytes;
use kassa_protocols::breaks;
use kassa_protocols::ids::{PodId, Shard};
use kassa_protocols::paxos;
use kassa_protocols::tables::{Change, Difference, Page, overlay};
use kassa_protocols::time::Time;

/// Whether a record belongs into a copy.
fn is_copied(key: &[u8]) -> bool {
    let unfinished = key.first() == Some(&crate::modules::payment::UNFINISHED);
    key != META && !(unfinished && breaks::is("copy-without-unfinished"))
}

impl<M: Machine, T> Copying for Group<M, T> {
    fn save_deferred(&mut self) {
        self.saved.save(&self.machine, &mut self.state);
    }

    fn records(&self) -> Vec<(Bytes, Bytes)> {
        overlay(self.state.scan(&[]), self.saved.changes(&self.machine.deferred()))
    }

    fn begin_copy(&mut self, copy: u64) {
        self.state.begin_walk(copy);
    }

    fn copy_page(&mut self, copy: u64, bytes_max: usize) -> Option<Page> {
        let mut page = self.state.walk_page(copy, bytes_max)?;
        page.records.retain(|(key, _)| is_copied(key));
        Some(page)
    }

    fn end_copy(&mut self, copy: u64, peer: PodId) -> Option<(Vec<Change>, paxos::Durable)> {
        if !breaks::is("deferred-not-copied") {
            self.save_deferred();
        }
        let mut changed = self.state.end_walk(copy)?;
        changed.retain(|(key, _)| is_copied(key));
        self.replica.snapshot_taken(peer);
        Some((changed, self.replica.durable()))
    }

    fn copy_is_over(&mut self, now: Time, copy: u64, peer: PodId, whole: bool) {
        self.state.drop_walk(copy);
        if whole {
            self.replica.snapshot_sent(now, peer);
        } else {
            self.replica.snapshot_given_up(now, peer);
        }
    }

    fn copy_arrives(&mut self, now: Time) {
        self.replica.snapshot_begun(now);
    }

    fn takes_parts(&self) -> bool {
        // A pod knows by the cluster's own records what it holds, and goes by them from its start.
        self.replica.applied() == 0 && self.shard != Shard::CLUSTER
    }

    fn take_part(&mut self, first: bool, records: Vec<Change>) -> bool {
        if first && self.discard_chunks() {
            self.chunks = Chunks::Arriving;
        }
        if self.chunks != Chunks::Arriving && (first || !breaks::is("chunks-after-discard")) {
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
        if !breaks::is("deferred-not-checkpointed") {
            self.save_deferred();
        }
        for record in self.replica.retained_log() {
            self.out.retain(self.shard, Record::Paxos(record));
        }
        self.replica.checkpointed(self.replica.applied());
        let durable = self.replica.durable();
        let mut changes = self.state.checkpoint();
        self.expiry.delete_expired(&self.state, self.time(), &mut changes);
        let meta =
            Meta { position, replica: self.replica.member().disk, durable, expiry: self.expiry.clone() };
        changes.push((Bytes::from_static(META), Some(encode(&meta))));
        self.covered = position;
        self.oldest_needed = None;
        changes
    }
}
