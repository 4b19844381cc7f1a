//! Runs fjall's compactions on a thread of our own.
//!
//! fjall's worker runs one compaction after each flush, and a store with three levels needs more. Files then pile up in level 0.
//! At 30 of them fjall halts all writes, so no flush follows, and no compaction either: a store of about 1 GiB hangs for ever.
//! The worker also flushes nothing while it compacts, so memtables grow meanwhile. A second worker would spin.

use crate::background::Background;
use crate::error::CommitError;
use crate::scrub;
use crate::watchdog::{Fault, OnFault};
use fjall::compaction::Leveled;
use fjall::{AbstractTree, Database, Keyspace};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Keys come in no order, so a record is written about `LEVEL_RATIO` times in each level. The first level is large, and each
/// further one little larger than the one before: compaction then grows slowly with the store.
const FIRST_LEVEL_FILES: u8 = 12;
const LEVEL_RATIO: f32 = 4.0;
/// So many compactions follow a flush, unless level 0 is full. That spreads the work, and the files that they replace stay on the
/// disk until the next flush.
const STEPS_A_FLUSH: u32 = 4;
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// With so many files in level 0, commits come faster than compactions go.
const BEHIND_FILES: usize = 20;
const DELAY_MIN: Duration = Duration::from_millis(8);
const DELAY_DOUBLINGS_MAX: usize = 8;

/// How long a commit is to wait for compactions. Many short waits keep it from fjall's halt, which would look like a disk that hangs.
pub fn delay(records: &Keyspace) -> Duration {
    let behind = records.tree.l0_run_count().checked_sub(BEHIND_FILES);
    behind.map_or(Duration::ZERO, |files| DELAY_MIN * (1 << files.min(DELAY_DOUBLINGS_MAX)))
}

/// For fjall's worker, which then only flushes: its levels are never full.
pub fn never() -> Arc<Leveled> {
    Arc::new(Leveled::default().with_l0_threshold(u8::MAX))
}

pub fn start(
    dir: &Path,
    db: &Database,
    records: &Keyspace,
    file_bytes: u64,
    on_fault: OnFault,
) -> io::Result<Background> {
    let leveled = Leveled::default()
        .with_table_target_size(file_bytes)
        .with_l0_threshold(FIRST_LEVEL_FILES)
        .with_level_ratio_policy(vec![LEVEL_RATIO]);
    let (leveled, tree, readers) =
        (Arc::new(leveled), records.tree.clone(), db.supervisor.snapshot_tracker.clone());
    let dir = dir.to_owned();
    Background::start("store-compact", move |stop| {
        let (mut files, mut steps, mut pause) = (tree.l0_run_count(), 0, LOOK_EVERY);
        while !stop.comes_within(pause) {
            if std::mem::replace(&mut files, tree.l0_run_count()) < files || files >= FIRST_LEVEL_FILES.into()
            {
                steps = STEPS_A_FLUSH;
            }
            let before = tree.current_version().id();
            if steps > 0
                && let Err(error) = tree.compact(leveled.clone(), readers.get_seqno_safe_to_gc())
            {
                scrub::suspect(&dir);
                return on_fault(Fault::Compaction(CommitError::Database { dir, source: error.into() }));
            }
            steps = steps.saturating_sub(1);
            pause = if tree.current_version().id() == before { LOOK_EVERY } else { Duration::ZERO };
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Options, Store};
    use xxhash_rust::xxh3::xxh3_64;

    const KEYS: u64 = 32;
    /// fjall takes no more writes with so many files in level 0.
    const HALT_FILES: usize = 30;

    /// With files of the usual size it would hold 2 GiB.
    #[test]
    fn a_store_of_many_levels_never_halts() {
        const FLUSHES: u64 = 400;
        let directory = tempfile::tempdir().unwrap();
        let open =
            || Store::open(directory.path(), Options { table_file_bytes: 12 << 10, ..Options::default() });
        let record = |n: u64| (xxh3_64(&n.to_be_bytes()).to_be_bytes(), n.to_be_bytes().repeat(64));
        let store = open().unwrap();
        for flush in 0..FLUSHES {
            let records: Vec<_> = (flush * KEYS..(flush + 1) * KEYS).map(record).collect();
            store.commit(records.iter().map(|(key, value)| (0, &key[..], Some(&value[..]))), false).unwrap();
            store.records.rotate_memtable_and_wait().unwrap();
            assert!(store.records.tree.l0_run_count() < HALT_FILES, "after {flush} flushes");
        }
        drop(store);
        let store = open().unwrap();
        for (key, value) in (0..FLUSHES * KEYS).map(record) {
            assert_eq!(store.get(0, &key).unwrap().unwrap(), value);
        }
    }
}
