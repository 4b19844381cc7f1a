use super::levels::APPENDED_LEVEL;
use super::*;
use xxhash_rust::xxh3::xxh3_64;

const MEMORY_BYTES: usize = 64 << 10;

fn key(table: u8, number: u64) -> Bytes {
    [&[table][..], &number.to_be_bytes()].concat().into()
}

fn value(round: u64) -> Bytes {
    round.to_be_bytes().repeat(8).into()
}

#[test]
fn a_built_store_has_the_newest_value_of_each_key() {
    let dir = tempfile::tempdir().unwrap();
    let builder = Builder::create(dir.path(), Options::default(), MEMORY_BYTES).unwrap();
    let mut expected = [BTreeMap::new(), BTreeMap::new()];
    for round in 0..24_u64 {
        let shard = u16::from(round % 4 == 3);
        let ascending = |table| (round * 100..round * 100 + 100).map(move |n| key(table, n));
        let scattered = |table| (0..100).map(move |n| key(table, xxh3_64(&key(n, round)) % 1_200));
        // Table `l` is only appended to, `u` is never in order, and `s` is first appended to and then overwritten.
        let of_s: Vec<_> = if round < 10 { ascending(b's').collect() } else { scattered(b's').collect() };
        let keys = scattered(b'u').chain(ascending(b'l').filter(|_| round % 4 != 2)).chain(of_s);
        let changes: Vec<_> =
            keys.zip(0..).map(|(key, n)| (key, (n % 9 > 0).then(|| value(round)))).collect();
        builder.write(shard, &changes).unwrap();
        let expected = &mut expected[usize::from(shard)];
        expected.extend(changes);
        if round % 7 == 0 {
            assert!(expected.iter().all(|(key, value)| builder.get(shard, key).unwrap() == *value));
        } else if round % 4 == 0 {
            assert!(builder.range(shard, &[], None).unwrap().map(Result::unwrap).eq(live(expected)));
        }
    }
    builder.finish().unwrap();

    for round in 24..27 {
        let store = Store::open(dir.path(), Options { must_exist: true, ..Options::default() }).unwrap();
        store.keys.wait();
        for (shard, expected) in (0..).zip(&mut expected) {
            assert!(expected.iter().all(|(key, value)| store.get(shard, key).unwrap() == *value));
            assert!(store.records(shard).map(Result::unwrap).eq(live(expected)));
            let (key, value) = (key(b'l', 300 * u64::from(shard) + round), value(round));
            store.commit([(shard, &key[..], Some(&value[..]))], true).unwrap();
            expected.insert(key, Some(value));
        }
        store.records.rotate_memtable_and_wait().unwrap();
    }
}

fn live(records: &BTreeMap<Bytes, Option<Bytes>>) -> impl Iterator<Item = (Bytes, Bytes)> {
    records.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?)))
}

#[test]
fn an_ascending_table_is_written_once_and_other_records_leave_memory() {
    let dir = tempfile::tempdir().unwrap();
    let builder = Builder::create(dir.path(), Options::default(), MEMORY_BYTES).unwrap();
    let tree = &builder.store.records.tree;
    for round in 0..30 {
        let pages = (0..100).map(|n| key(b'l', round * 100 + n));
        let accounts = (0..50).map(|n| key(b'u', n * 100 + round));
        let changes: Vec<_> = pages.chain(accounts).map(|key| (key, Some(value(round)))).collect();
        builder.write(0, &changes).unwrap();
        assert!(builder.get(0, &key(b'u', 0)).unwrap().is_some());
        assert!(tree.get_version_history_lock().memtable_size_sum() <= MEMORY_BYTES as u64 / 4);
    }
    builder.flush().unwrap();
    let version = tree.current_version();
    let appended = version.level(APPENDED_LEVEL.into()).unwrap().iter().flat_map(|run| run.iter());
    assert_eq!(appended.map(|file| file.metadata.item_count).collect::<Vec<_>>(), [3_000]);
    let files = std::fs::read_dir(builder.store.records.path().join("tables")).unwrap().count();
    assert_eq!(files, tree.table_count(), "replaced files are deleted");
}
