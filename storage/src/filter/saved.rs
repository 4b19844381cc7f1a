//! Saves the Bloom filter to disk, so that a large store need not rebuild it at startup.
//!
//! The file covers all keys up to one synced batch, and a start adds the later keys from the journals. So the file is
//! rewritten whenever a journal is started or shortened. It is never synced: if it is damaged or too old, the filter is
//! rebuilt.

use super::key_hash;
use fastbloom::{AtomicBloomFilter, BloomFilter};
use std::fs::{self, File};
use std::io::{self, Seek, Write};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

/// The file holds little-endian 64-bit words: the last batch covered, the spare capacity, the number of hashes, the
/// filter's bits, and a checksum.
pub const FILE: &str = "filter";
const PIECE_WORDS: usize = 32 << 10;
/// Keys are inserted in batches of this size. Setting a bit usually misses the processor's cache, and a tight loop
/// without atomics lets those misses overlap.
const QUEUED_KEYS_MAX: usize = 4 << 10;

pub struct Saved {
    /// The filter knows the keys of all batches up to this one.
    commit: u64,
    room: usize,
    filter: BloomFilter,
    /// Hashes of keys that are not in the filter yet.
    queued: Vec<u64>,
}

impl Saved {
    /// Reads the saved filter of the store in `dir`. `None` if the file is missing or damaged.
    pub fn read(dir: &Path) -> Option<Self> {
        let bytes = fs::read(dir.join(FILE)).ok()?;
        let (body, expected) = bytes.split_last_chunk()?;
        let mut checksum = checksum();
        checksum.update(body);
        if checksum.digest() != u64::from_le_bytes(*expected) {
            return None;
        }
        let mut words = body.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word));
        let (commit, room, hashes) = (words.next()?, words.next()?, words.next()?);
        let filter = BloomFilter::from_vec(words.collect()).hashes(hashes.try_into().ok()?);
        Some(Self { commit, room: room.try_into().ok()?, filter, queued: Vec::new() })
    }

    /// Adds a key that was found in a journal.
    pub fn insert(&mut self, key: &[u8]) {
        self.queued.push(key_hash(key));
        if self.queued.len() == QUEUED_KEYS_MAX {
            self.insert_queued();
        }
    }

    fn insert_queued(&mut self) {
        let new = self.queued.drain(..).filter(|hash| !self.filter.insert_hash(*hash)).count();
        self.room = self.room.saturating_sub(new);
    }

    /// Returns the saved filter with the journals' keys added, and how many more keys the filter can hold.
    pub(super) fn finish(mut self) -> (AtomicBloomFilter, usize) {
        self.insert_queued();
        let shared = AtomicBloomFilter::from_vec(self.filter.iter().collect());
        (shared.hashes(self.filter.num_hashes()), self.room)
    }

    /// Whether the journals, which hold batches `first` to `last`, cover every batch since this filter was saved. A
    /// filter that is newer than the journals belongs to another store.
    pub fn is_continued_by(&self, first: Option<u64>, last: Option<u64>) -> bool {
        first.zip(last).is_some_and(|(first, last)| (first - 1..=last).contains(&self.commit))
    }
}

/// Overwrites the file in `dir` with a filter that knows all batches up to `commit`.
///
/// The file is written in place, so that a busy store's saves share one write to the disk. ext4 writes a file out at once if it
/// replaces another or was emptied first, and the log's syncs would wait for those megabytes. If a crash interrupts the write,
/// the checksum fails.
pub(super) fn write(dir: &Path, filter: &AtomicBloomFilter, commit: u64, room: usize) -> io::Result<()> {
    // Remove a partial file, since the disk may be full.
    write_words(&dir.join(FILE), filter, commit, room).inspect_err(|_| drop(remove(dir)))
}

fn write_words(path: &Path, filter: &AtomicBloomFilter, commit: u64, room: usize) -> io::Result<()> {
    let mut file = File::options().write(true).create(true).truncate(false).open(path)?;
    let mut checksum = checksum();
    let mut piece = [commit, room as u64, filter.num_hashes().into()].map(u64::to_le_bytes).to_vec();
    for words in filter.as_slice().chunks(PIECE_WORDS) {
        piece.extend(words.iter().map(|word| word.load(Relaxed).to_le_bytes()));
        checksum.update(piece.as_flattened());
        file.write_all(piece.as_flattened())?;
        piece.clear();
    }
    file.write_all(&checksum.digest().to_le_bytes())?;
    let end = file.stream_position()?;
    file.set_len(end)
}

/// Deletes an unusable saved filter. Otherwise it could look valid later, once the store reaches its batch number.
pub fn remove(dir: &Path) -> io::Result<()> {
    match fs::remove_file(dir.join(FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Seeds the checksum with a sample filter. A saved file is then rejected if another version of `fastbloom` maps keys
/// to different bits.
fn checksum() -> Xxh3 {
    let sample = AtomicBloomFilter::with_num_bits(960).hashes(4);
    for key in 0..8 {
        sample.insert_hash(xxh3_64(&[key]));
    }
    let mut checksum = Xxh3::new();
    sample.iter().for_each(|word| checksum.update(&word.to_le_bytes()));
    checksum
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::marker::newest_journal;
    use crate::{Options, Store};
    use std::ops::Range;

    /// Enough keys for the filter to be saved.
    const FIRST: Range<u32> = 0..60_000;
    const LATER: Range<u32> = 60_000..65_000;
    /// Deleted keys. A saved filter still contains them, but a rebuilt filter does not.
    const DELETED: Range<u32> = 0..200;

    fn write(store: &Store, keys: Range<u32>, value: Option<&[u8]>) {
        let keys: Vec<[u8; 4]> = keys.map(u32::to_be_bytes).collect();
        store.commit(keys.iter().map(|key| (1, &key[..], value)), true).unwrap();
    }

    /// A store whose saved filter lacks the `LATER` keys.
    fn store_in(dir: &Path) -> Store {
        let store = Store::open(dir, Options { memtable_bytes: 1 << 20, ..Options::default() }).unwrap();
        store.keys.wait();
        write(&store, FIRST, Some(b"value"));
        store.keys.wait();
        write(&store, DELETED, None);
        let saved = fs::read(dir.join(FILE)).unwrap();
        write(&store, LATER, Some(b"value"));
        assert!(saved == fs::read(dir.join(FILE)).unwrap(), "the journal continues it");
        store
    }

    /// Writes over one record until `done`.
    fn churn(store: &Store, done: impl Fn(u32) -> bool) {
        for mebibytes in (0..).take_while(|mebibytes| !done(*mebibytes)) {
            assert!(mebibytes < 1_000);
            write(store, 200..201, Some(&vec![7; 1 << 20]));
        }
    }

    /// Opens the store, checks that all keys are found, and returns whether the saved filter was used.
    fn starts_with_saved_filter(dir: &Path) -> bool {
        let store = Store::open(dir, Options::default()).unwrap();
        store.keys.wait();
        let has = |key: u32| store.get(1, &key.to_be_bytes()).unwrap().is_some();
        assert!((DELETED.end..LATER.end).all(has));
        assert!(!DELETED.into_iter().any(has));
        store.lookups.not_found.load(Relaxed) == DELETED.len() as u64
    }

    #[test]
    fn a_start_adds_the_keys_of_the_journal_to_the_saved_filter() {
        let dir = tempfile::tempdir().unwrap();
        drop(store_in(dir.path()));
        assert!(starts_with_saved_filter(dir.path()));
    }

    #[test]
    fn the_filter_is_saved_again_when_a_journal_is_shortened_and_an_older_one_is_not_used() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let store = store_in(dir);
        churn(&store, |mebibytes| mebibytes == 20);
        // A journal is shortened only by what table files hold, and fjall's own flushes lag on a busy machine.
        store.records.rotate_memtable().unwrap();
        while store.records.sealed_memtable_count() > 0 {
            std::thread::yield_now();
        }
        drop(store);
        let older = fs::read(dir.join(FILE)).unwrap();
        assert!(starts_with_saved_filter(dir));
        assert!(starts_with_saved_filter(dir));
        fs::write(dir.join(FILE), older).unwrap();
        assert!(!starts_with_saved_filter(dir));
    }

    #[test]
    fn the_filter_is_saved_again_when_a_journal_begins() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let store = store_in(dir);
        churn(&store, |_| !dir.join("0.jnl").exists());
        write(&store, LATER, Some(b"again"));
        drop(store);
        assert_eq!(newest_journal(dir).unwrap(), Some(1));
        assert!(starts_with_saved_filter(dir));
    }

    #[test]
    fn a_damaged_filter_is_not_used() {
        let dir = tempfile::tempdir().unwrap();
        drop(store_in(dir.path()));
        let mut bytes = fs::read(dir.path().join(FILE)).unwrap();
        bytes[512..1_024].fill(0);
        fs::write(dir.path().join(FILE), bytes).unwrap();
        assert!(!starts_with_saved_filter(dir.path()));
    }

    #[test]
    fn a_filter_is_read_only_if_it_has_replaced_the_older_one_completely() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let save = |bits, commit| {
            super::write(dir, &AtomicBloomFilter::with_num_bits(bits).hashes(1), commit, 0).unwrap();
            fs::read(dir.join(FILE)).unwrap()
        };
        let (older, newer) = (save(8_192, 1), save(4_096, 2));
        assert_eq!(Saved::read(dir).map(|it| (it.commit, it.filter.num_bits())), Some((2, 4_096)));
        for written in 1..=newer.len() {
            fs::write(dir.join(FILE), [&newer[..written], &older[written..]].concat()).unwrap();
            assert!(Saved::read(dir).is_none(), "a crash after {written} bytes");
        }
    }

    #[test]
    fn a_filter_that_is_ahead_of_its_store_is_deleted() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        write(&Store::open(dir, Options::default()).unwrap(), DELETED, Some(b"value"));
        super::write(dir, &AtomicBloomFilter::with_num_bits(64).hashes(1), 2, 1_000).unwrap();
        drop(Store::open(dir, Options::default()).unwrap());
        assert!(!dir.join(FILE).exists());
    }

    #[test]
    fn a_filter_that_has_forgotten_a_key_is_not_used_again() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        drop(store_in(dir));
        let store = Store::open(dir, Options::default()).unwrap();
        store.keys.forget();
        assert!(FIRST.into_iter().any(|key| store.get(1, &key.to_be_bytes()).is_err()));
        drop(store);
        assert!(!starts_with_saved_filter(dir));
    }
}
