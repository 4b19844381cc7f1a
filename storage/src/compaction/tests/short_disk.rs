//! Compaction on a disk with little room. The disk is imagined: `tests/faults/short_disk.sh` has real ones.

use super::*;

const MIB: u64 = 1 << 20;

/// Adds a run to `level` in which each of these shards has `keys` records of 64 KiB, filled with `byte`.
fn add_run_to(store: &Store, compactor: &Compactor, level: usize, shards: &[u16], keys: u32, byte: u8) {
    let (keys, value): (Vec<_>, _) = ((0..keys).map(u32::to_be_bytes).collect(), vec![byte; 64 << 10]);
    let records = shards.iter().flat_map(|&shard| keys.iter().map(move |key| (shard, &key[..])));
    store.commit(records.map(|(shard, key)| (shard, key, Some(&value[..]))), false).unwrap();
    store.records.rotate_memtable().unwrap();
    wait_until("it is flushed", || store.records.tree.sealed_memtable_count() == 0);
    if level > 0 {
        compactor.tree.merge(0, 1, None, None).unwrap();
        compactor.tree.move_runs(1, level).unwrap();
    }
}

/// A store whose levels hold runs of the shards 0 to 2, the oldest first. Each record says which run it is from.
fn with_runs(dir: &Path, levels: &[usize], keys: u32) -> (Store, Compactor) {
    let (store, mut compactor) = open_by_hand(dir);
    for (byte, &level) in (1..).zip(levels) {
        add_run_to(&store, &compactor, level, &[0, 1, 2], keys, byte);
    }
    delete_replaced_files(&mut compactor);
    (store, compactor)
}

/// Sizes the disk so that only a purge has room, which may use most of the headroom.
fn leave_room_for_purge(compactor: &Compactor, bytes: u64) {
    leave_free(compactor, room::FREE_BYTES_MIN + bytes);
}

fn has_only_named_files(compactor: &Compactor) -> bool {
    let records = &compactor.tree.records;
    std::fs::read_dir(records.path().join("tables")).unwrap().count() == records.tree.table_count()
}

fn delete_replaced_files(compactor: &mut Compactor) {
    wait_until("replaced files are deleted", || {
        // fjall keeps the files of its last two versions.
        compactor.tree.move_runs(1, 1).unwrap();
        compactor.replaced.step(&compactor.tree).unwrap();
        compactor.replaced.is_empty() && has_only_named_files(compactor)
    });
}

/// Runs the compactor until `holds`, and checks that the disk never fills up.
fn step_until(compactor: &mut Compactor, what: &str, holds: impl Fn(&Compactor) -> bool) {
    let began = Instant::now();
    while !holds(compactor) {
        assert!(began.elapsed().as_secs() < 20, "never: {what}; {:?}", compactor.shape());
        compactor.step().unwrap();
        compactor.hurry_down_to(LAST);
        assert!(compactor.space().free > 0, "the disk is full");
    }
}

fn assert_newest(store: &Store, shards: &[u16], keys: u32, byte: u8) {
    for &shard in shards {
        assert_eq!(
            store.records(shard).filter(|it| it.as_ref().unwrap().1[0] == byte).count(),
            keys as usize
        );
        assert!((0..keys).all(|key| store.get(shard, &key.to_be_bytes()).unwrap().unwrap()[0] == byte));
    }
}

/// Each run takes 3 MiB, and the disk has no room to merge two of them.
#[test]
fn garbage_leaves_a_short_disk_whatever_the_levels_look_like() {
    let shapes: [&[usize]; 7] =
        [&[6], &[6, 0], &[6, 5, 1], &[6, 3], &[6, 5, 4, 3], &[6, 5, 4, 3, 2], &[6, 5, 4, 3, 2, 0]];
    for levels in shapes {
        let directory = tempfile::tempdir().unwrap();
        let (store, mut compactor) = with_runs(directory.path(), levels, 16);
        store.clear(&[1]).unwrap();
        leave_room_for_purge(&compactor, 11 * MIB / 2);
        assert_eq!(compactor.space().room_for(Priority::Routine), 0);
        let bytes_max = levels.len() as u64 * 9 * MIB / 4;
        step_until(&mut compactor, "it is purged", |it| {
            leftovers(&store) == 0 && !it.garbage.is_due(true) && bytes_on_disk(directory.path()) < bytes_max
        });
        let newest = u8::try_from(levels.len()).unwrap();
        assert_newest(&store, &[0, 2], 16, newest);
        drop((compactor, store));
        assert_newest(&Store::open(directory.path(), Options::default()).unwrap(), &[0, 2], 16, newest);
    }
}

/// The runs of level 5 have no garbage, and do not fit until that of the last level is gone.
#[test]
fn a_level_that_cannot_be_merged_waits_for_the_garbage_below_it() {
    let directory = tempfile::tempdir().unwrap();
    let (store, mut compactor) = open_by_hand(directory.path());
    add_run_to(&store, &compactor, LAST, &[1, 3, 4, 5], 64, 1);
    (2..=3).for_each(|byte| add_run_to(&store, &compactor, LAST - 1, &[0, 2], 16, byte));
    delete_replaced_files(&mut compactor);
    leave_room(&compactor, MIB);
    compactor.step().unwrap();
    assert!(compactor.merges.is_empty() && compactor.tree.runs(LAST - 1) == 2);

    store.clear(&[1, 3, 4]).unwrap();
    step_until(&mut compactor, "it is merged", |it| (2..LEVELS).all(|level| !it.is_busy(level)));
    assert_eq!(leftovers(&store), 0);
    assert_newest(&store, &[0, 2], 16, 3);
    assert_newest(&store, &[5], 64, 1);
}

#[test]
fn a_merge_is_judged_by_the_records_that_it_keeps() {
    let directory = tempfile::tempdir().unwrap();
    let (store, mut compactor) = with_runs(directory.path(), &[6, 6, 6], 16);
    store.clear(&[0, 1]).unwrap();
    leave_room_for_purge(&compactor, 2 * MIB);
    step_until(&mut compactor, "it is merged", |it| it.tree.runs(LAST) == 1);
    assert_newest(&store, &[2], 16, 3);
}

#[test]
fn runs_move_only_to_a_level_that_has_room_to_be_merged() {
    for (room, is_enough) in [(11 * MIB, false), (13 * MIB, true)] {
        let directory = tempfile::tempdir().unwrap();
        let (store, compactor) = with_runs(directory.path(), &[6, 5, 4], 32);
        add_run_to(&store, &compactor, 3, &[0], 16, 4);
        add_run_to(&store, &compactor, 1, &[0], 79, 5);
        leave_room(&compactor, room);
        assert_eq!(compactor.destination(), is_enough.then_some(3));
    }
}

#[test]
fn the_merge_of_one_store_takes_room_from_the_others_and_from_snapshots() {
    let directory = tempfile::tempdir().unwrap();
    let (store, mut compactor) = with_runs(directory.path(), &[6, 6], 16);
    leave_room(&compactor, 100 * MIB);
    let claim = store.room.claim(Priority::Routine, 95 * MIB);
    compactor.step().unwrap();
    assert_eq!((store.spare_bytes(), compactor.merges.len()), (0, 0));
    drop(claim);
    assert!(store.spare_bytes() > 30 * MIB);
    step_until(&mut compactor, "it is merged", |it| it.tree.runs(LAST) == 1);
}

#[test]
fn the_headroom_grows_with_the_next_merge_of_level_0() {
    let directory = tempfile::tempdir().unwrap();
    let (store, compactor) = with_runs(directory.path(), &[6], 1);
    let needs = |compactor: &Compactor| compactor.space().headroom;
    add_run_to(&store, &compactor, 1, &[0], 160, 2);
    let with_level_1 = needs(&compactor);
    compactor.tree.move_runs(1, 5).unwrap();
    assert!(with_level_1 >= needs(&compactor) + 10 * MIB);
}

/// Level 0 has three files, and takes 36 MiB.
#[test]
fn a_large_level_0_is_merged_once_snapshots_lack_room() {
    let directory = tempfile::tempdir().unwrap();
    let (store, mut compactor) = with_runs(directory.path(), &[6, 0, 0, 0], 64);
    leave_room(&compactor, FILE_BYTES + MIB);
    compactor.step().unwrap();
    assert_eq!(compactor.tree.runs(0), 3, "it is merged although snapshots have room");

    leave_room(&compactor, FILE_BYTES);
    assert!(store.spare_bytes() == 0 && store.is_merging());
    step_until(&mut compactor, "the merge has ended", |_| !store.is_merging());
    assert!(store.spare_bytes() > 30 * MIB);
    assert_newest(&store, &[0, 1, 2], 64, 4);
}

#[test]
fn a_merge_runs_at_full_speed_once_snapshots_lack_room() {
    let directory = tempfile::tempdir().unwrap();
    let (store, mut compactor) = with_a_long_merge(directory.path());
    let hurry = compactor.merges[&LAST].hurry.clone();
    compactor.step().unwrap();
    assert!(store.is_merging() && !hurry.load(Relaxed));
    leave_room(&compactor, FILE_BYTES);
    compactor.step().unwrap();
    assert!(hurry.load(Relaxed));
}

/// Level 1 takes 72 MiB, and the others 3 MiB each. The headroom leaves no room to merge any of them.
#[test]
fn a_large_level_1_does_not_keep_snapshots_waiting() {
    for levels in [&[6, 5, 4, 3][..], &[6, 5, 4, 3, 2], &[6, 5, 4, 3, 3]] {
        let directory = tempfile::tempdir().unwrap();
        let (store, mut compactor) = with_runs(directory.path(), levels, 16);
        add_run_to(&store, &compactor, 1, &[3], 1_150, 9);
        delete_replaced_files(&mut compactor);
        leave_room(&compactor, 0);
        step_until(&mut compactor, "snapshots get room", |_| store.spare_bytes() > 10 * MIB);
        assert_newest(&store, &[0, 1, 2], 16, u8::try_from(levels.len()).unwrap());
        assert_newest(&store, &[3], 1_150, 9);
    }
}

/// The files have garbage, so the merge is tried. What it keeps does not fit.
#[test]
fn a_merge_that_is_given_up_deletes_its_files_and_waits_for_more_room() {
    let directory = tempfile::tempdir().unwrap();
    let (store, mut compactor) = with_runs(directory.path(), &[6, 6], 32);
    store.clear(&[1]).unwrap();
    leave_room_for_purge(&compactor, 2 * MIB);
    step_until(&mut compactor, "it is given up", |it| it.given_up.contains_key(&LAST));
    step_until(&mut compactor, "its files are deleted", |it| {
        it.replaced.is_empty() && has_only_named_files(it)
    });
    // A snapshot that is refused changes the generations, but adds no garbage.
    store.clear(&[crate::staged(0)]).unwrap();
    compactor.step().unwrap();
    step_until(&mut compactor, "no more garbage comes", |it| it.garbage.has_settled());
    compactor.step().unwrap();
    assert!(compactor.merges.is_empty() && compactor.replaced.is_empty(), "it is not tried again");
    assert_newest(&store, &[0, 2], 32, 2);

    leave_room_for_purge(&compactor, 6 * MIB);
    step_until(&mut compactor, "it is merged", |it| it.tree.runs(LAST) == 1);
    assert_newest(&store, &[0, 2], 32, 2);
}

#[test]
fn level_0_moves_down_unmerged_if_other_files_have_taken_the_headroom() {
    for levels in [&[6, 0, 0, 0][..], &[6, 1, 0, 0], &[6, 5, 4, 3, 2, 1, 0, 0]] {
        let directory = tempfile::tempdir().unwrap();
        let (store, mut compactor) = with_runs(directory.path(), levels, 16);
        compactor.first_level_files = 2;
        leave_free(&compactor, MIB);
        step_until(&mut compactor, "level 0 is empty", |it| it.tree.runs(0) == 0);
        let newest = u8::try_from(levels.len()).unwrap();
        assert_newest(&store, &[0, 1, 2], 16, newest);

        leave_room(&compactor, 100 * MIB);
        step_until(&mut compactor, "it is merged", |it| (2..LEVELS).all(|level| !it.is_busy(level)));
        assert_newest(&store, &[0, 1, 2], 16, newest);
    }
}

#[test]
fn overwritten_records_leave_a_disk_that_has_no_room_to_merge_all_runs() {
    for (room, is_enough) in [(0, false), (7 * MIB, true)] {
        let directory = tempfile::tempdir().unwrap();
        let (store, mut compactor) = with_runs(directory.path(), &[6, 5, 4, 3], 16);
        leave_room(&compactor, room);
        compactor.step().unwrap();
        assert_eq!(store.records.disk_space() < 10 * MIB, is_enough);
        assert_newest(&store, &[0, 1, 2], 16, 4);
    }
}

/// The last level has 72 files of one record. The file above it spans the 48 files of two shards, or all of them.
#[test]
fn a_piece_is_expected_only_if_fjall_takes_it() {
    const SMALL_FILE_BYTES: u64 = 64 << 10;
    for (first_shard, is_taken) in [(1, true), (0, false)] {
        let directory = tempfile::tempdir().unwrap();
        let (store, compactor) = with_runs(directory.path(), &[LAST], 24);
        let tree = &compactor.tree;
        store.records.tree.major_compact(SMALL_FILE_BYTES, tree.oldest_read()).unwrap();
        add_run_to(&store, &compactor, LAST - 1, &[first_shard], 1, 2);
        add_run_to(&store, &compactor, LAST - 2, &[2], 1, 3);
        let is_expected = tree.piece_bytes_with(LAST - 1, SMALL_FILE_BYTES).is_some();
        tree.run(tree.piece_strategy(LAST - 1, SMALL_FILE_BYTES)).unwrap();
        assert_eq!((is_expected, tree.runs(LAST - 1) == 0), (is_taken, is_taken));
    }
}

#[test]
fn a_large_shard_leaves_a_disk_that_has_no_room_for_a_merge() {
    let directory = tempfile::tempdir().unwrap();
    let (store, mut compactor) = open_by_hand(directory.path());
    flush(&store, 0);
    add_run(&store, &compactor, 70, &vec![0; 1 << 20]);
    compactor.tree.move_runs(1, LAST - 1).unwrap();
    store.clear(&[0]).unwrap();
    leave_free(&compactor, MIB);
    step_until(&mut compactor, "a file is deleted", |_| bytes_on_disk(directory.path()) < 16 * MIB);
    assert_eq!(counts(&store), [0, KEYS, KEYS]);
}

/// A process that ends in the middle of a purge leaves pins behind, and runs in other levels than usual.
#[test]
fn a_purge_goes_on_after_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let (store, mut compactor) = with_runs(directory.path(), &[6, 5, 4], 16);
    store.clear(&[1]).unwrap();
    leave_room(&compactor, 0);
    step_until(&mut compactor, "files are pinned", |it| it.pinned.is_some());
    drop((compactor, store));
    assert!(crate::check(directory.path()).unwrap().shards.into_keys().eq([0, 2]));
    let store = Store::open(directory.path(), Options::default()).unwrap();
    wait_until("it is purged", || bytes_on_disk(directory.path()) < 7 * MIB && leftovers(&store) == 0);
    assert_newest(&store, &[0, 2], 16, 3);
}
