//! Runs fjall's compactions on a thread of our own.
//!
//! fjall's worker runs one compaction after each flush, and a store with three levels needs more. Files then pile up in level 0.
//! At 30 of them fjall halts all writes, so no flush follows, and no compaction either: a store of about 1 GiB hangs for ever.
//! The worker also flushes nothing while it compacts, so memtables grow meanwhile. A second worker would spin.

use crate::background::Background;
use crate::error::CommitError;
use crate::generations::Durable;
use crate::record::Prefix;
use crate::scrub;
use crate::watchdog::{Fault, OnFault};
use fjall::compaction::Leveled;
use fjall::{AbstractTree, Database, Keyspace};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Keys come in no order, so a record is written about `LEVEL_RATIO` times in each level. The first level is large, and each
/// further one little larger than the one before: compaction then grows slowly with the store.
const FIRST_LEVEL_FILES: u8 = 12;
const LEVEL_RATIO: f32 = 4.0;
/// So many compactions follow a flush, unless level 0 is full. That spreads the work, and the files that they replace stay on the
/// disk until the next flush.
const STEPS_A_FLUSH: u32 = 4;
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Shards leave one after the other. One flush, so long after the last of them, frees the files of all.
const FREE_AFTER: Duration = Duration::from_secs(if cfg!(debug_assertions) { 1 } else { 10 });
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
    generations: Arc<Durable>,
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
    let mut cleared = ClearedFiles { records: records.clone(), generations, dropped_at: None };
    Background::start("store-compact", move |stop| {
        let (mut files, mut steps, mut pause) = (tree.l0_run_count(), 0, LOOK_EVERY);
        while !stop.comes_within(pause) {
            if std::mem::replace(&mut files, tree.l0_run_count()) < files || files >= FIRST_LEVEL_FILES.into()
            {
                steps = STEPS_A_FLUSH;
            }
            let before = tree.current_version().id();
            let mut done = cleared.step();
            if steps > 0 && done.is_ok() {
                done = tree.compact(leveled.clone(), readers.get_seqno_safe_to_gc()).map_err(Into::into);
            }
            if let Err(source) = done {
                scrub::suspect(&dir);
                return on_fault(Fault::Compaction(CommitError::Database { dir, source }));
            }
            steps = steps.saturating_sub(1);
            pause = if tree.current_version().id() == before { LOOK_EVERY } else { Duration::ZERO };
        }
    })
}

/// Drops the files that hold nothing but one cleared shard, without reading them.
struct ClearedFiles {
    records: Keyspace,
    generations: Arc<Durable>,
    /// While dropped files may still be on the disk.
    dropped_at: Option<Instant>,
}

impl ClearedFiles {
    fn step(&mut self) -> fjall::Result<()> {
        let (tree, generations) = (&self.records.tree, self.generations.get());
        let cleared = tree.current_version().iter_tables().find_map(|file| {
            let keys = &file.metadata.key_range;
            let (first, last) = (Prefix::of(keys.min())?, Prefix::of(keys.max())?);
            (first.shard == last.shard && generations.is_cleared(last)).then_some(first)
        });
        if let Some(first) = cleared {
            tree.drop_range(first.encode()..generations.prefix(first.shard).encode())?;
            self.dropped_at = Some(Instant::now());
        } else if self.dropped_at.take_if(|at| at.elapsed() >= FREE_AFTER).is_some() {
            // fjall deletes dropped files when a flush begins, if the store has changed since. An idle store has neither.
            // No key is in this range, but dropping it counts as a change.
            tree.drop_range(..[0])?;
            self.records.rotate_memtable()?;
        }
        Ok(())
    }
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

    /// Writes one file with records of shards 0 to 2, which do not compress.
    fn flush(store: &Store, number: u64) {
        let value =
            |n: u64| (0..64).flat_map(|i| xxh3_64(&(64 * n + i).to_be_bytes()).to_be_bytes()).collect();
        let records: Vec<(u16, [u8; 8], Vec<u8>)> = (3 * number * KEYS..3 * (number + 1) * KEYS)
            .map(|n| ((n % 3) as u16, n.to_le_bytes(), value(n)))
            .collect();
        store
            .commit(records.iter().map(|(shard, key, value)| (*shard, &key[..], Some(&value[..]))), false)
            .unwrap();
        store.records.rotate_memtable_and_wait().unwrap();
    }

    fn wait_until(what: &str, holds: impl Fn() -> bool) {
        let began = Instant::now();
        while !holds() {
            assert!(began.elapsed().as_secs() < 60, "never: {what}");
            std::thread::sleep(LOOK_EVERY);
        }
    }

    /// How many records the files still have of the first generation of shard 1.
    fn leftovers(store: &Store) -> usize {
        store.records.prefix(Prefix { shard: 1, generation: 0 }.encode()).count()
    }

    fn counts(store: &Store) -> [u64; 3] {
        [0, 1, 2].map(|shard| store.records(shard).map(Result::unwrap).count() as u64)
    }

    #[test]
    fn an_idle_store_drops_the_files_of_a_cleared_shard() {
        let directory = tempfile::tempdir().unwrap();
        let options = Options { table_file_bytes: 16 << 10, ..Options::default() };
        let store = Store::open(directory.path(), options).unwrap();
        let mut files = 0;
        while files < FIRST_LEVEL_FILES.into() || store.records.tree.l0_run_count() > 0 {
            flush(&store, files);
            files += 1;
            wait_until("level 0 has room", || store.records.tree.l0_run_count() < FIRST_LEVEL_FILES.into());
        }
        // This frees the files that the compaction has replaced.
        store.commit([], true).unwrap();
        store.records.rotate_memtable_and_wait().unwrap();
        let on_disk = || std::fs::read_dir(store.records.path().join("tables")).unwrap().count();
        let before = store.records.table_count();
        store.clear(&[1]).unwrap();
        wait_until("files are deleted", || on_disk() < before * 5 / 6);
        drop(store);
        let store = Store::open(directory.path(), Options::default()).unwrap();
        assert_eq!(counts(&store), [files * KEYS, 0, files * KEYS]);
    }

    #[test]
    fn a_compaction_drops_the_old_records_of_a_shard_that_is_used_again() {
        let directory = tempfile::tempdir().unwrap();
        let store = Store::open(directory.path(), Options::default()).unwrap();
        flush(&store, 0);
        store.clear(&[1]).unwrap();
        assert_eq!(store.get(1, &1_u64.to_le_bytes()).unwrap(), None);
        drop(store);
        assert!(crate::check(directory.path()).unwrap().shards.into_keys().eq([0, 2]));
        let store = Store::open(directory.path(), Options::default()).unwrap();
        assert!(leftovers(&store) > 0);
        let files = u64::from(FIRST_LEVEL_FILES);
        (1..=files).for_each(|number| flush(&store, number));
        wait_until("records are dropped", || leftovers(&store) == 0);
        assert_eq!(counts(&store), [files + 1, files, files + 1].map(|files| files * KEYS));
    }

    #[test]
    fn commits_wait_longer_the_further_compaction_is_behind() {
        let directory = tempfile::tempdir().unwrap();
        let db = Database::builder(directory.path()).open().unwrap();
        let options = || fjall::KeyspaceCreateOptions::default().compaction_strategy(never());
        let records = db.keyspace("records", options).unwrap();
        let mut delays = Vec::new();
        while records.tree.l0_run_count() < HALT_FILES - 1 {
            records.insert("key", "value").unwrap();
            records.rotate_memtable_and_wait().unwrap();
            delays.push(delay(&records));
        }
        assert!(delays.is_sorted() && delays[usize::from(FIRST_LEVEL_FILES)].is_zero(), "{delays:?}");
        assert!((Duration::from_secs(1)..Options::default().stall_max).contains(&delay(&records)));
    }
}
