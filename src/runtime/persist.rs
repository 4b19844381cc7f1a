//! Makes a round's commit durable: the one way to the disk.
//!
//! The log record comes first, then the tables, one store after the other.

use super::clock::span;
use super::faults::SlowDisk;
use super::stores::{JOURNAL, Stores, number};
use crate::failpoint::{hit, hit_in};
use crate::node::Commit;
use crate::node::counts::Histogram;
use crate::node::log::STORES;
use kassa_contract::status::Cost;
use kassa_storage::CommitError;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

/// Writes on the thread of the event loop, which waits for the disk and for nothing else.
pub struct Writer {
    stores: Stores,
    disk: SlowDisk,
    written: Cost,
    /// How long what was synced took, by store.
    pub syncs: BTreeMap<&'static str, Histogram>,
}

impl Writer {
    #[must_use]
    pub fn new(stores: Stores, disk: SlowDisk) -> Self {
        Self { stores, disk, written: Cost::default(), syncs: BTreeMap::new() }
    }

    /// Returns once the commit is on the disk, unless nothing waits for it.
    ///
    /// # Errors
    /// If the disk fails. The caller stops the process at once.
    pub fn persist(&mut self, commit: &Commit) -> Result<(), CommitError> {
        let Commit { position, record, sync, tables, cut_below } = commit;
        self.count(commit);
        hit("log.before");
        self.write(JOURNAL, *sync, |stores| stores.log().append(*position, record, *cut_below, *sync))?;
        hit("log.after");
        for (module, changes) in tables {
            hit_in(module, "before-checkpoint");
            let changes =
                changes.iter().map(|(shard, (key, value))| (number(*shard), &key[..], value.as_deref()));
            self.write(module.name(), true, |stores| stores.of(*module).commit(changes, true))?;
            hit_in(module, "after-checkpoint");
        }
        Ok(())
    }

    fn count(&mut self, commit: &Commit) {
        self.written.fsyncs += u64::from(commit.sync) + commit.tables.len() as u64;
        self.written.written_bytes += commit.record.len() as u64;
        for (_, (key, value)) in commit.tables.iter().flat_map(|(_, changes)| changes) {
            self.written.table_writes += 1;
            self.written.written_bytes += (key.len() + value.as_ref().map_or(0, |value| value.len())) as u64;
        }
    }

    /// What the stores have written and read since the pod started.
    #[must_use]
    pub fn cost(&self) -> Cost {
        let mut cost = self.written;
        for lookups in STORES.map(|module| &self.stores.of(module).lookups) {
            cost.filtered_lookups += lookups.filtered.load(Relaxed);
            cost.table_lookups += lookups.found.load(Relaxed) + lookups.not_found.load(Relaxed);
            cost.empty_table_lookups += lookups.not_found.load(Relaxed);
        }
        cost
    }

    fn write(
        &mut self,
        store: &'static str,
        sync: bool,
        write: impl FnOnce(&Stores) -> Result<(), CommitError>,
    ) -> Result<(), CommitError> {
        let began = Instant::now();
        if sync {
            self.disk.delay();
        }
        write(&self.stores)?;
        if sync {
            self.syncs.entry(store).or_default().record(span(began.elapsed()));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use kassa_protocols::ids::{Module, PodId, Shard};
    use kassa_protocols::tables::Disk;
    use std::time::Duration;

    const STALL: Duration = Duration::from_secs(60);

    #[test]
    fn a_commit_reaches_the_log_and_its_stores() {
        let directory = tempfile::tempdir().unwrap();
        let stores = Stores::open(directory.path(), PodId(0), false, STALL).unwrap();
        assert!(stores.are_empty().unwrap());
        let mut writer = Writer::new(stores.clone(), SlowDisk::default());
        let change = |shard, value: &'static str| (shard, (Bytes::from("key"), Some(Bytes::from(value))));
        let orders = vec![change(Shard::new(Module::Order, 3), "order")];
        let payments =
            vec![change(Shard::new(Module::Payment, 3), "payment"), change(Shard::CLUSTER, "cluster")];
        let commit = |position, tables, cut_below| {
            let record = Bytes::from(format!("record {position}"));
            Commit { position, record, sync: position % 2 == 0, tables, cut_below }
        };
        writer.persist(&commit(1, Vec::new(), None)).unwrap();
        writer.persist(&commit(2, vec![(Module::Order, orders), (Module::Payment, payments)], None)).unwrap();
        let log = || stores.log().records().map(|record| record.unwrap().0).collect::<Vec<_>>();
        assert_eq!(log(), [1, 2]);
        writer.persist(&commit(3, Vec::new(), Some(2))).unwrap();
        assert_eq!(log(), [2, 3]);
        let read = |shard: Shard| stores.get(shard, b"key").unwrap();
        assert_eq!(read(Shard::new(Module::Payment, 3)), "payment");
        assert_eq!(read(Shard::new(Module::Order, 3)), "order");
        assert_eq!(read(Shard::CLUSTER), "cluster");
        assert_eq!(stores.scan(Shard::new(Module::Stock, 4), b"", None, 9), []);
        assert!(!stores.are_empty().unwrap());
    }
}
