//! What a store promises while nothing goes wrong.

use kassa_storage::{Change, OpenError, Options, Store};
use std::path::Path;

fn open(dir: &Path) -> Store {
    Store::open(dir, Options::default()).unwrap()
}

#[test]
fn what_was_committed_is_there_now_and_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let first: [Change<'_>; 2] = [(3, b"apple", Some(b"red")), (3, b"pear", Some(b""))];
    store.commit(first, true).unwrap();
    store.commit([(4, &b"apple"[..], Some(&b"green"[..]))], false).unwrap();
    let last: [Change<'_>; 2] = [(3, b"apple", None), (3, b"", Some(b"empty key"))];
    store.commit(last, false).unwrap();
    let check = |store: &Store| {
        assert_eq!(store.get(3, b"apple").unwrap(), None);
        assert_eq!(store.get(3, b"pear").unwrap().unwrap(), "");
        assert_eq!(store.get(3, b"").unwrap().unwrap(), "empty key");
        assert_eq!(store.get(4, b"apple").unwrap().unwrap(), "green");
        assert_eq!(store.get(5, b"apple").unwrap(), None);
    };
    check(&store);
    drop(store);
    check(&open(dir.path()));
}

#[test]
fn a_scan_stays_in_its_shard_and_prefix_and_pages() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let keys: [&[u8]; 7] = [b"", b"a", b"ab", b"abc", b"b", b"\xff", b"\xff\xff"];
    let mut tables: Vec<Change<'_>> = Vec::new();
    for shard in [0, 1, 2, 255, 256, 65_534] {
        tables.extend(keys.iter().map(|&key| (shard, key, Some(key))));
    }
    store.commit(tables, true).unwrap();
    let scan = |shard, prefix: &[u8], after: Option<&[u8]>, limit| {
        let found = store.scan(shard, prefix, after, limit).unwrap();
        assert!(found.iter().all(|(key, value)| key == value));
        found.into_iter().map(|(key, _)| key).collect::<Vec<_>>()
    };
    for shard in [0, 1, 255, 65_534] {
        assert_eq!(scan(shard, b"", None, 100), keys);
        assert_eq!(scan(shard, b"a", None, 100), keys[1..4]);
        assert_eq!(scan(shard, b"a", Some(b"ab"), 100), keys[3..4]);
        assert_eq!(scan(shard, b"a", Some(b""), 100), keys[1..4]);
        assert_eq!(scan(shard, b"a", Some(b"b"), 100), keys[..0]);
        assert_eq!(scan(shard, b"", Some(b"\xff"), 100), keys[6..]);
        assert_eq!(scan(shard, b"\xff", None, 100), keys[5..]);
        assert_eq!(scan(shard, b"", Some(b"a"), 2), keys[2..4]);
        assert_eq!(scan(shard, b"", None, 0), keys[..0]);
    }
    assert_eq!(scan(3, b"", None, 100), keys[..0]);
}

#[test]
fn a_directory_has_one_owner_and_holds_a_store_or_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("store");
    let must_exist = || Options { must_exist: true, ..Options::default() };
    assert!(matches!(Store::open(&path, must_exist()), Err(OpenError::Missing { .. })));
    let store = open(&path);
    assert!(matches!(Store::open(&path, Options::default()), Err(OpenError::Locked { .. })));
    drop(store);
    drop(Store::open(&path, must_exist()).unwrap());
    assert!(matches!(Store::open(dir.path(), Options::default()), Err(OpenError::Foreign { .. })));
    assert!(path.exists());
}
