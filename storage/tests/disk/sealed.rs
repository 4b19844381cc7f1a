//! Journals as fjall seals them, at 64 MB: none may be missing or hurt.

use kassa_storage::{Change, OpenError, Options, Store, check};
use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// So large that the first one is still being written to a table file when the store is looked at.
const MEMTABLE_BYTES: u64 = 96 << 20;

fn journals(dir: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let mut journals: Vec<PathBuf> =
        paths.filter(|path| path.extension().is_some_and(|end| end == "jnl")).collect();
    journals.sort();
    journals
}

/// The same files under another name: the store as a crash at this moment would leave it. Journals come first, since one
/// goes as soon as its records are in a table file.
fn link(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    let mut entries: Vec<PathBuf> = fs::read_dir(from).unwrap().map(|entry| entry.unwrap().path()).collect();
    entries.sort_by_key(|path| (path.is_dir(), path.clone()));
    for path in entries {
        let to = to.join(path.file_name().unwrap());
        if path.is_dir() { link(&path, &to) } else { fs::hard_link(&path, &to).unwrap() }
    }
}

#[test]
fn a_sealed_journal_may_not_be_missing_or_hurt() {
    let temporary = tempfile::tempdir().unwrap();
    let (running, dir) = (temporary.path().join("running"), &temporary.path().join("crashed"));
    let options = || Options { memtable_bytes: MEMTABLE_BYTES, ..Options::default() };
    let store = Store::open(&running, options()).unwrap();
    let record = vec![0x5a; 1024 * 1024];
    let mut n = 0_u64;
    // The last batch is in the new journal, and names those before it.
    let mut is_sealed = false;
    while !is_sealed {
        is_sealed = journals(&running).len() == 2;
        let key = n.to_be_bytes();
        let changes: [Change<'_>; 2] = [(1, b"key", Some(b"value")), (2, &key, Some(&record))];
        store.commit(changes, true).unwrap();
        n += 1;
    }
    link(&running, dir);
    drop(store);
    let whole = || {
        let report = check(dir).unwrap();
        assert_eq!((report.commits, report.shards[&2].records, report.journals), (n, n, 2));
    };
    whole();
    let names = journals(dir);
    let aside = dir.with_extension("aside");
    fs::rename(&names[0], &aside).unwrap();
    let error = Store::open(dir, options()).err().expect("a journal is missing");
    assert!(matches!(error, OpenError::Damaged(_)), "{error}");
    fs::rename(&aside, &names[0]).unwrap();
    let sealed = OpenOptions::new().read(true).write(true).open(&names[0]).unwrap();
    for at in [0, 5, 100, 10_000_000, 63_000_000] {
        let mut byte = [0];
        sealed.read_exact_at(&mut byte, at).unwrap();
        sealed.write_all_at(&[byte[0] ^ 0x40], at).unwrap();
        let error = Store::open(dir, options()).err().expect("a byte is flipped");
        assert!(matches!(error, OpenError::Damaged(_)), "{error}");
        assert!(error.to_string().contains(names[0].to_str().unwrap()), "{error}");
        assert!(at < 100 || error.to_string().contains("had been closed"), "{error}");
        sealed.write_all_at(&byte, at).unwrap();
    }
    whole();
    let store = Store::open(dir, options()).unwrap();
    assert_eq!(store.get(1, b"key").unwrap().unwrap(), "value");
}
