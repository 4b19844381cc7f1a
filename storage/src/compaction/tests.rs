mod short_disk;

use super::*;
use crate::record::{Prefix, RECORDS_ID};
use crate::{Options, Store};
use std::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

const KEYS: u64 = 32;
/// fjall halts writes at this many files in level 0.
const HALT_FILES: usize = 30;

#[test]
fn a_store_of_many_levels_never_halts() {
    const FLUSHES: u64 = 200;
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(directory.path(), Options::default()).unwrap();
    for number in 0..FLUSHES {
        flush(&store, number);
        assert!(store.records.tree.l0_run_count() < HALT_FILES, "after {number} flushes");
    }
    wait_until("few runs are left", || runs(&store) < FIRST_LEVEL_FILES + LEVELS);
    drop(store);
    assert_eq!(counts(&Store::open(directory.path(), Options::default()).unwrap()), [FLUSHES * KEYS; 3]);
}

fn runs(store: &Store) -> usize {
    store.records.tree.current_version().iter_levels().map(|level| level.run_count()).sum()
}

/// Opens a store without its compaction thread, so that the test can run each compaction step.
fn open_by_hand(dir: &Path) -> (Store, Compactor) {
    let mut store = Store::open(dir, Options::default()).unwrap();
    store._compaction = Some(Background::start("none", drop).unwrap());
    let tree = Tree::new(dir.to_owned(), store.db.clone(), store.records.clone());
    let compactor = Compactor::new(tree, store.generations.clone(), store.room.clone());
    (store, compactor)
}

/// Sizes the disk so that it now has this many bytes free.
fn leave_free(compactor: &Compactor, bytes: u64) {
    *compactor.room.disk_bytes.lock().unwrap() = Some(bytes_on_disk(&compactor.tree.dir) + bytes);
}

/// Sizes the disk so that it now has this much room for merges.
fn leave_room(compactor: &Compactor, bytes: u64) {
    leave_free(compactor, compactor.space().headroom + bytes);
}

/// Each run overwrites and deletes older records, while merges run, are interrupted, or lack disk space.
#[test]
fn the_newest_value_wins_however_runs_move() {
    const ALL: u64 = 40_000;
    let directory = tempfile::tempdir().unwrap();
    let mut model = BTreeMap::new();
    for start in 0..6_u64 {
        let (store, mut compactor) = open_by_hand(directory.path());
        for run in 12 * start..12 * (start + 1) {
            let change = |n: u64| {
                let key = xxh3_64(&(run << 32 | n).to_be_bytes()) % ALL;
                (key.to_be_bytes(), (!n.is_multiple_of(4)).then_some(run.to_be_bytes()))
            };
            let changes: BTreeMap<_, _> = (0..4_000).map(change).collect();
            let batch = changes.iter().map(|(key, value)| (0, &key[..], value.as_ref().map(|it| &it[..])));
            store.commit(batch, false).unwrap();
            model.extend(changes);
            store.records.rotate_memtable_and_wait().unwrap();
            if start == 3 {
                leave_room(&compactor, store.records.disk_space() * 3 / 2);
            }
            compactor.merge_first_level().unwrap();
            compactor.step().unwrap();
            for (key, value) in model.iter().step_by(97) {
                assert_eq!(
                    store.get(0, key).unwrap().as_deref(),
                    value.as_ref().map(|it| &it[..]),
                    "run {run}"
                );
            }
        }
        let stored = store.records(0).map(Result::unwrap).map(|(key, value)| [key, value].concat());
        assert!(stored.eq(model.iter().filter_map(|(key, value)| Some([*key, (*value)?].concat()))));
    }
}

/// Adds a run to level 1 in which `keys` records have this value.
fn add_run(store: &Store, compactor: &Compactor, keys: u32, value: &[u8]) {
    let keys: Vec<_> = (0..keys).map(u32::to_be_bytes).collect();
    store.commit(keys.iter().map(|key| (0, &key[..], Some(value))), false).unwrap();
    store.records.rotate_memtable().unwrap();
    wait_until("it is flushed", || store.records.tree.sealed_memtable_count() == 0);
    compactor.tree.merge(0, 1, None, None).unwrap();
}

/// The last level has two runs, which take seconds to merge.
fn with_a_long_merge(dir: &Path) -> (Store, Compactor) {
    let (store, mut compactor) = open_by_hand(dir);
    for keys in [1, 400_000] {
        add_run(&store, &compactor, keys, b"old");
        compactor.step().unwrap();
    }
    assert!(compactor.merges.contains_key(&LAST));
    (store, compactor)
}

fn settle(compactor: &mut Compactor) {
    wait_until("merges end", || {
        compactor.step().unwrap();
        compactor.hurry_down_to(LAST);
        compactor.merges.is_empty()
    });
}

#[test]
fn no_run_moves_to_a_level_that_is_being_merged() {
    let directory = tempfile::tempdir().unwrap();
    let (store, mut compactor) = with_a_long_merge(directory.path());
    let large = vec![7; 24 << 20];
    add_run(&store, &compactor, 1, &large);
    assert_eq!(compactor.shape().destination(LEVELS), Some(LAST));
    compactor.step().unwrap();
    compactor.merges.remove(&LAST).into_iter().for_each(|merge| _ = merge.result.recv().unwrap().unwrap());
    assert!(store.get(0, &[0; 4]).unwrap().unwrap() == large);
}

#[test]
fn closing_breaks_a_merge_off_and_a_start_begins_it_again() {
    let directory = tempfile::tempdir().unwrap();
    let (store, compactor) = with_a_long_merge(directory.path());
    drop((compactor, store));
    assert!(!scrub::is_suspect(directory.path()));
    let (store, mut compactor) = open_by_hand(directory.path());
    assert_eq!(runs(&store), 2);
    settle(&mut compactor);
    assert_eq!((runs(&store), counts(&store)), (1, [400_000, 0, 0]));
}

/// Writes one file with records of shards 0 to 2, which do not compress.
fn flush(store: &Store, number: u64) {
    let value = |n: u64| (0..64).flat_map(|i| xxh3_64(&(64 * n + i).to_be_bytes()).to_be_bytes()).collect();
    let records: Vec<(u16, [u8; 8], Vec<u8>)> = (3 * number * KEYS..3 * (number + 1) * KEYS)
        .map(|n| ((n % 3) as u16, n.to_le_bytes(), value(n)))
        .collect();
    store
        .commit(records.iter().map(|(shard, key, value)| (*shard, &key[..], Some(&value[..]))), false)
        .unwrap();
    store.records.rotate_memtable_and_wait().unwrap();
}

fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed().as_secs() < 60, "never: {what}");
        std::thread::sleep(LOOK_EVERY);
    }
}

/// How many records from before shard 1 was cleared are still stored.
fn leftovers(store: &Store) -> usize {
    store.records.prefix(Prefix { shard: 1, generation: 0 }.encode()).count()
}

fn counts(store: &Store) -> [u64; 3] {
    [0, 1, 2].map(|shard| store.records(shard).map(Result::unwrap).count() as u64)
}

#[test]
fn a_flushed_memtable_is_freed_once_nobody_reads_it() {
    let directory = tempfile::tempdir().unwrap();
    let (store, mut compactor) = open_by_hand(directory.path());
    let memtable = Arc::downgrade(&store.records.tree.active_memtable());
    store.commit([(0, &b"key"[..], Some(&b"value"[..]))], false).unwrap();
    let reader = store.db.snapshot();
    flush(&store, 0);
    store.commit([], false).unwrap();
    compactor.step().unwrap();
    assert_eq!(fjall::Readable::len(&reader, &store.records).unwrap(), 2, "the record and the header");
    drop(reader);
    wait_until("it is freed", || compactor.step().map(|()| memtable.strong_count() == 0).unwrap());
}

pub fn bytes_on_disk(dir: &Path) -> u64 {
    let files = std::fs::read_dir(dir.join(format!("keyspaces/{RECORDS_ID}/tables"))).unwrap();
    files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).sum()
}

#[test]
fn an_idle_store_frees_the_disk_of_each_cleared_shard() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(directory.path(), Options::default()).unwrap();
    (0..6).for_each(|number| flush(&store, number));
    let before = bytes_on_disk(directory.path());
    for (shard, percent) in [(1, 70), (2, 37)] {
        store.clear(&[shard]).unwrap();
        wait_until("files are deleted", || bytes_on_disk(directory.path()) < before * percent / 100);
    }
    drop(store);
    let store = Store::open(directory.path(), Options::default()).unwrap();
    assert_eq!((counts(&store), leftovers(&store)), ([6 * KEYS, 0, 0], 0));
}

/// Writes a staged copy of shard 0 with a few large records, whose keys begin with `first`.
fn stage(store: &Store, first: u8) {
    store.stage(0).unwrap();
    let (keys, value): (Vec<_>, _) = ((0..8).map(|n| [first, n]).collect(), vec![first; 1 << 10]);
    store.commit(keys.iter().map(|key| (crate::staged(0), &key[..], Some(&value[..]))), true).unwrap();
}

/// How many records of shard 0 are on the disk.
fn in_any_generation(store: &Store) -> usize {
    store.records.prefix(0_u16.to_be_bytes()).count()
}

fn first_key_bytes(store: &Store) -> Vec<u8> {
    store.records(0).map(|record| record.unwrap().0[0]).collect()
}

#[test]
fn a_staged_copy_survives_merges_and_then_replaces_its_shard() {
    let directory = tempfile::tempdir().unwrap();
    let (store, compactor) = open_by_hand(directory.path());
    stage(&store, b'a');
    flush(&store, 0);
    compactor.tree.merge(0, 1, None, None).unwrap();
    assert_eq!(counts(&store), [KEYS; 3]);
    store.commit_and_switch([], &[0]).unwrap();
    assert_eq!(first_key_bytes(&store), [b'a'; 8]);
    drop((compactor, store));
    let store = Store::open(directory.path(), Options::default()).unwrap();
    wait_until("the old records are dropped", || in_any_generation(&store) == 8);
    assert_eq!(counts(&store), [8, KEYS, KEYS]);
}

#[test]
fn an_abandoned_staged_copy_never_becomes_visible_and_leaves_the_disk() {
    let directory = tempfile::tempdir().unwrap();
    let (store, compactor) = open_by_hand(directory.path());
    flush(&store, 0);
    stage(&store, b'a');
    drop((compactor, store));
    let (store, compactor) = open_by_hand(directory.path());
    stage(&store, b'b');
    store.clear(&[crate::staged(0)]).unwrap();
    stage(&store, b'c');
    store.commit_and_switch([], &[0]).unwrap();
    assert_eq!(first_key_bytes(&store), [b'c'; 8]);
    stage(&store, b'd');
    drop((compactor, store));

    let store = Store::open(directory.path(), Options::default()).unwrap();
    wait_until("the abandoned records are dropped", || in_any_generation(&store) == 8);
    assert_eq!(first_key_bytes(&store), [b'c'; 8]);
}

/// fjall may merge files before the store has read the generations.
#[test]
fn a_merge_drops_nothing_until_the_generations_are_read() {
    let directory = tempfile::tempdir().unwrap();
    let (store, compactor) = open_by_hand(directory.path());
    store.clear(&[1]).unwrap();
    (0..2).for_each(|number| flush(&store, number));
    drop((compactor, store));
    let (db, records) =
        crate::store::open_database(directory.path(), &Options::default(), Arc::default()).unwrap();
    records.major_compact().unwrap();
    assert_eq!(records.prefix(1_u16.to_be_bytes()).count() as u64, 2 * KEYS);
    drop((records, db));
}

/// Releases up to 0.10.0 clear a shard by taking its next generation.
#[test]
fn an_earlier_release_does_not_clear_its_way_to_an_abandoned_copy() {
    let directory = tempfile::tempdir().unwrap();
    let (store, _compactor) = open_by_hand(directory.path());
    stage(&store, b'a');
    for generation in 1..1_000 {
        assert!(store.records.prefix(Prefix { shard: 0, generation }.encode()).next().is_none());
    }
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
    let files = FIRST_LEVEL_FILES as u64;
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
    assert!(delays.is_sorted() && delays[FIRST_LEVEL_FILES].is_zero(), "{delays:?}");
    assert!((Duration::from_secs(1)..Options::default().stall_max).contains(&delay(&records)));
}

#[test]
fn the_compactor_rests_only_while_its_store_is_idle() {
    let mut looks = Looks::default();
    // Both a new commit and a running merge restore the short polling interval.
    for (seqno, has_work) in [(1, false), (2, false), (2, true)] {
        assert_eq!(looks.next_pause(seqno, has_work), LOOK_EVERY);
        assert!((1..IDLE_LOOKS).all(|_| looks.next_pause(seqno, false) == LOOK_EVERY));
        assert_eq!(looks.next_pause(seqno, false), LOOK_IDLE_EVERY);
    }
}
