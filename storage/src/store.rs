//! Opening a store, and reading from it.

use crate::background::Background;
use crate::compaction::{self, Room};
use crate::durable;
use crate::error::{Damage, OpenError, ReadError};
use crate::failpoint;
use crate::filter::saved::{self, Saved};
use crate::filter::{Filter, group_of, key_hash};
use crate::generations::{Durable, Generations};
use crate::junk_files;
use crate::marker::{self, Marker};
use crate::preflight::{self, Inventory};
use crate::record::{HEADER_KEY, Header, PREFIX_BYTES, Prefix, RECORDS, RECORDS_ID};
use crate::report::Report;
use crate::scrub;
use crate::watchdog::{self, OnFault, Watched};
use bytes::Bytes;
use fjall::config::PartitioningPolicy;
use fjall::{Database, Keyspace, KeyspaceCreateOptions, PersistMode, Readable};
use std::fs::{self, File, TryLockError};
use std::io::Read;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// The settings of a store. Memtable sizes are fixed when the store is created.
pub struct Options {
    /// The pod's number. It staggers flushes and journal rotations, so that a shard's replicas do not all stall at
    /// once.
    pub pod: u8,
    /// Fail if the store is missing, instead of creating it. Set for a pod that has already joined a cluster.
    pub must_exist: bool,
    /// The size of the block cache for table files.
    pub cache_bytes: u64,
    /// The size of one memtable. A store has two during a flush, and at most five.
    pub memtable_bytes: u64,
    /// The number of keys that the Bloom filter is sized for. The filter grows if there are more.
    pub keys_expected: usize,
    /// When the journals exceed this size, fjall flushes memtables so that it can delete old journals. At least 64 MiB.
    pub journals_bytes: u64,
    /// The most table files kept open, not counting journals and files that are being written.
    pub open_files_max: usize,
    /// A commit that takes longer than this is a fault.
    pub stall_max: Duration,
    /// How many bytes of table files are verified at startup, newest first. The rest are verified in the background.
    pub checked_at_start_bytes: u64,
    /// Whether to run compaction. A [`crate::PrivateCopy`] does not need it.
    pub compacts: bool,
    /// Each flush of a memtable writes a table file. Once there are this many of those files, they are merged.
    pub first_level_files: usize,
    /// The account of the disk's free space. Stores on one disk must share it.
    pub room: Arc<Room>,
    pub on_fault: OnFault,
}

const MIB: u64 = 1024 * 1024;

impl Default for Options {
    /// For a store that grows with each checkout. It takes some 35 MiB of memory under load.
    fn default() -> Self {
        Self {
            pod: 0,
            must_exist: false,
            cache_bytes: 4 * MIB,
            memtable_bytes: 6 * MIB,
            keys_expected: if cfg!(debug_assertions) { 32_000 } else { 24_000_000 },
            journals_bytes: 128 * MIB,
            open_files_max: 900,
            stall_max: Duration::from_secs(10),
            checked_at_start_bytes: 16 * MIB,
            compacts: true,
            first_level_files: compaction::FIRST_LEVEL_FILES,
            room: Arc::default(),
            on_fault: Arc::new(|fault| {
                tracing::error!("{fault}");
                std::process::abort();
            }),
        }
    }
}

impl Options {
    /// For a store that mostly overwrites its records. Each flushed file then has a version of most records, and a scan reads
    /// all versions, so the files are merged sooner.
    #[must_use]
    pub fn small(self) -> Self {
        Self {
            memtable_bytes: self.memtable_bytes / 3,
            keys_expected: self.keys_expected / 16,
            first_level_files: 4,
            ..self
        }
    }
}

/// One in this many keys that the Bloom filter rules out is looked up anyway, because a false negative could lose
/// money. Debug builds look up all of them.
const CHECK_ONE_IN: u64 = if cfg!(debug_assertions) { 1 } else { 1_024 };

/// The number of different memtable sizes by which pods stagger their flushes.
const JITTER_STEPS: u64 = 8;

/// One store. Shared by `Arc`; commits from several threads run one after the other.
pub struct Store {
    watchdog: Option<Background>,
    _scrub: Option<Background>,
    pub(crate) _compaction: Option<Background>,
    pub(crate) watched: Arc<Watched>,
    pub(crate) state: Mutex<State>,
    pub(crate) records: Keyspace,
    pub(crate) keys: Filter,
    pub(crate) generations: Arc<Durable>,
    pub(crate) room: Arc<Room>,
    pub lookups: Lookups,
    pub(crate) db: Database,
    /// The directory lock. It is the last field, so that it is released last.
    _lock: File,
}

/// Counts of lookups by result, since the store was opened.
#[derive(Debug, Default)]
pub struct Lookups {
    pub filtered: AtomicU64,
    pub found: AtomicU64,
    pub not_found: AtomicU64,
}

/// The state that is carried from one commit to the next.
#[derive(Debug)]
pub struct State {
    /// The number of the last batch.
    pub commit: u64,
    pub previous_seqno: u64,
    pub failed: bool,
}

impl Store {
    /// Opens the store in `dir`, or makes one if the directory is empty or not there.
    pub fn open(dir: &Path, options: Options) -> Result<Self, OpenError> {
        Self::inspect(dir, options)?.open()
    }

    /// Locks the store and verifies its files without opening it. A pod can thus check all of its stores before it
    /// changes any.
    pub fn inspect(dir: &Path, options: Options) -> Result<Inspected, OpenError> {
        if !options.must_exist {
            durable::create_private_dir(dir).map_err(OpenError::io(dir))?;
        }
        let lock = lock(dir)?;
        let (table_bytes_max, mut filter) = if scrub::is_suspect(dir) {
            (u64::MAX, None)
        } else {
            (options.checked_at_start_bytes, Saved::read(dir))
        };
        let (marker, inventory) = match Marker::read(dir)? {
            Some(marker) => {
                (marker, preflight::inspect(dir, marker, true, table_bytes_max, filter.as_mut())?)
            }
            None => {
                clear_unfinished(dir, options.must_exist)?;
                Default::default()
            }
        };
        let filter = filter.filter(|filter| filter.is_continued_by(inventory.first_commit, inventory.commit));
        Ok(Inspected { dir: dir.to_owned(), options, lock, marker, inventory, filter })
    }
}

/// A locked store that is ready to be opened. It has passed the startup checks, or is yet to be created.
pub struct Inspected {
    dir: PathBuf,
    options: Options,
    lock: File,
    marker: Marker,
    inventory: Inventory,
    filter: Option<Saved>,
}

impl Inspected {
    /// Opens the store, or makes it.
    pub fn open(self) -> Result<Store, OpenError> {
        let Self { dir, options, lock, marker, inventory, filter } = self;
        let dir = dir.as_path();
        let database = |source| OpenError::Database { dir: dir.to_owned(), source };
        preflight::cut_torn_tail(&inventory)?;
        preflight::rename_false_journals(dir)?;
        preflight::shorten_journal(dir, &inventory)?;
        let generations = Arc::<Durable>::default();
        let replaced = compaction::Replaced::before_start(dir);
        let (db, records) = open_database(dir, &options, generations.clone()).map_err(database)?;
        if marker == Marker::default() {
            failpoint::hit("store.made");
            // fjall syncs the directory of each new keyspace, but not the directory that holds their names.
            durable::sync_directory(&dir.join("keyspaces")).map_err(OpenError::io(dir))?;
        }
        let read = |source| OpenError::Read { dir: dir.to_owned(), source };
        let header = read_newest(&records, marker, &inventory).map_err(read)?;
        generations.set(Generations::read(&records).map_err(read)?);
        if filter.is_none() {
            // Delete any unusable saved Bloom filter, which could look valid at a later start. Writing the marker file
            // below syncs the directory, and so makes the deletion durable.
            saved::remove(dir).map_err(OpenError::io(dir))?;
        }
        let keys = Filter::new(filter, options.keys_expected);
        keys.save(dir, &records, header.commit);
        keys.renew(&records).map_err(OpenError::io(dir))?;

        let journal = marker::newest_journal(dir).map_err(OpenError::io(dir))?.unwrap_or(0);
        let marker = Marker { journal, commit: header.commit };
        marker.write(dir).map_err(OpenError::io(dir))?;
        let watched = Arc::new(Watched::new(dir.to_owned(), marker, options.stall_max));
        let scrub =
            scrub::start(dir, inventory.unchecked, options.on_fault.clone()).map_err(OpenError::io(dir))?;
        let settings = compaction::Settings {
            room: options.room.clone(),
            first_level_files: options.first_level_files,
            on_fault: options.on_fault.clone(),
        };
        let compact = || compaction::start(dir, (&db, &records), generations.clone(), replaced, settings);
        let compaction = options.compacts.then(compact).transpose().map_err(OpenError::io(dir))?;
        let watchdog = watchdog::start(watched.clone(), options.on_fault).map_err(OpenError::io(dir))?;
        let state = State { commit: header.commit, previous_seqno: inventory.seqno, failed: false };
        let (watchdog, state) = (Some(watchdog), Mutex::new(state));
        Ok(Store {
            watchdog,
            _scrub: scrub,
            _compaction: compaction,
            watched,
            state,
            records,
            keys,
            generations,
            room: options.room,
            lookups: Lookups::default(),
            db,
            _lock: lock,
        })
    }
}

impl Store {
    /// All records of `shard` as of now, in key order.
    pub fn records(&self, shard: u16) -> impl Iterator<Item = Result<(Bytes, Bytes), ReadError>> + use<> {
        self.range(shard, &[], None)
    }

    fn range(
        &self,
        shard: u16,
        prefix: &[u8],
        after: Option<&[u8]>,
    ) -> impl Iterator<Item = Result<(Bytes, Bytes), ReadError>> + use<> {
        // Take the snapshot before reading the shard's key prefix, which a clearing or a switch changes. In the other order,
        // compaction could drop some records under the old prefix before the snapshot protects them.
        let (snapshot, shard) = (self.db.snapshot(), self.generations.prefix(shard));
        let start = shard.full_key(prefix);
        let end = end_of_prefix(&start);
        let is_absent = group_of(&start).is_some_and(|group| !self.keys.may_contain(key_hash(group)));
        let from = match after.map(|after| shard.full_key(after)) {
            _ if is_absent => None,
            Some(after) if after >= end => None,
            Some(after) if after >= start => Some(Bound::Excluded(after)),
            Some(_) | None => Some(Bound::Included(start)),
        };
        let found = from.map(|from| snapshot.range(&self.records, (from, Bound::Excluded(end))));
        // Copy the bytes, because fjall's slices may keep a whole block in memory.
        found.into_iter().flatten().map(|guard| {
            let (key, value) = guard.into_inner()?;
            Ok((Bytes::copy_from_slice(&key[PREFIX_BYTES..]), Bytes::copy_from_slice(&value)))
        })
    }

    /// The value of `key` in `shard`, as last committed.
    pub fn get(&self, shard: u16, key: &[u8]) -> Result<Option<Bytes>, ReadError> {
        let prefix = self.generations.prefix(shard);
        let hash = prefix.with_full_key(key, key_hash);
        let may_be_there = self.keys.may_contain(hash);
        if !may_be_there && !hash.is_multiple_of(CHECK_ONE_IN) {
            self.lookups.filtered.fetch_add(1, Ordering::Relaxed);
            return Ok(None);
        }
        let value = prefix.with_full_key(key, |key| self.records.get(key)).inspect_err(|_| self.suspect())?;
        let absent = if may_be_there { &self.lookups.not_found } else { &self.lookups.filtered };
        let count = if value.is_some() { &self.lookups.found } else { absent };
        count.fetch_add(1, Ordering::Relaxed);
        if value.is_some() && !may_be_there {
            self.suspect();
            return Err(ReadError::Forgotten);
        }
        // Look again if the shard was cleared or replaced during the lookup. Compaction may then have dropped the key's
        // newest value, so that the lookup found an older one.
        if self.generations.prefix(shard) != prefix {
            return self.get(shard, key);
        }
        Ok(value.map(|value| Bytes::copy_from_slice(&value)))
    }

    /// Up to `limit` records of `shard` whose key starts with `prefix` and is greater than `after`, in
    /// key order. They may include a part of a commit that has not returned.
    pub fn scan(
        &self,
        shard: u16,
        prefix: &[u8],
        after: Option<&[u8]>,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, ReadError> {
        self.range(shard, prefix, after).take(limit).collect::<Result<_, _>>().inspect_err(|_| self.suspect())
    }

    /// Like [`Self::scan`], but also ends with the record that reaches `bytes_max`. Says whether more records may follow.
    pub fn scan_page(
        &self,
        shard: u16,
        prefix: &[u8],
        after: &[u8],
        limit: usize,
        bytes_max: usize,
    ) -> Result<(Vec<(Bytes, Bytes)>, bool), ReadError> {
        let (mut records, mut bytes) = (Vec::new(), 0);
        for record in self.range(shard, prefix, Some(after)) {
            let (key, value) = record.inspect_err(|_| self.suspect())?;
            bytes += key.len() + value.len();
            records.push((key, value));
            if records.len() >= limit || bytes >= bytes_max {
                return Ok((records, true));
            }
        }
        Ok((records, false))
    }

    /// How many more bytes of snapshots fit on the store's disk: see [`Room`].
    #[must_use]
    pub fn spare_bytes(&self) -> u64 {
        self.room.space(self.watched.dir()).room_for_snapshots()
    }

    /// Whether a merge of any store on this disk is due or runs, or has left files to delete. Until then it takes room.
    #[must_use]
    pub fn is_merging(&self) -> bool {
        self.room.is_merging()
    }

    /// Makes the next start verify all files. Called after a failed read or commit, which may indicate damage.
    pub(crate) fn suspect(&self) {
        scrub::suspect(self.watched.dir());
    }
}

impl Drop for Store {
    /// Syncs all commits, and records the last one in the marker file. Does nothing after a failed commit, because an
    /// fsync must never be retried.
    fn drop(&mut self) {
        self.watchdog = None;
        let state = self.state.get_mut().unwrap_or_else(PoisonError::into_inner);
        if state.failed {
            return;
        }
        failpoint::hit("close.before");
        match self.db.persist(PersistMode::SyncAll) {
            Ok(()) => self.watched.synced.store(state.commit, Ordering::Release),
            Err(error) => {
                tracing::error!("what was committed last may not be on the disk: {error}");
                return;
            }
        }
        if let Err(error) = self.watched.update_marker(true) {
            tracing::warn!("the store's marker was not written on closing: {error}");
        }
        failpoint::hit("close.after");
    }
}

/// Takes the lock of `dir`, which no two processes hold at a time.
pub fn lock(dir: &Path) -> Result<File, OpenError> {
    let file = File::open(dir).map_err(|error| {
        if error.kind() == std::io::ErrorKind::NotFound {
            OpenError::Missing { dir: dir.to_owned() }
        } else {
            OpenError::io(dir)(error)
        }
    })?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(OpenError::Locked { dir: dir.to_owned() }),
        Err(TryLockError::Error(error)) => Err(OpenError::io(dir)(error)),
    }
}

/// Opens the private copy of a store in `dir`, counts what is in it, and reads the records under `wanted`.
pub fn count(
    dir: &Path,
    options: &Options,
    marker: Marker,
    inventory: &Inventory,
    (shard, wanted): (u16, &[&[u8]]),
    report: &mut Report,
) -> Result<(), OpenError> {
    let (db, records) = open_database(dir, options, Arc::default())
        .map_err(|source| OpenError::Database { dir: dir.to_owned(), source })?;
    let mut read = || {
        report.commits = read_newest(&records, marker, inventory)?.commit;
        let generations = Generations::read(&records)?;
        for key in wanted {
            let key = generations.prefix(shard).full_key(key);
            report.wanted.push(records.get(key)?.map(|value| Bytes::copy_from_slice(&value)));
        }
        for guard in db.snapshot().range(&records, ..HEADER_KEY) {
            let (key, value) = guard.into_inner()?;
            let prefix =
                Prefix::of(&key).ok_or_else(|| ReadError::Missing("the shard of a record".into()))?;
            if !generations.is_garbage(prefix, prefix) {
                let shard = report.shards.entry(prefix.shard).or_default();
                shard.records += 1;
                shard.bytes += (key.len() - PREFIX_BYTES + value.len()) as u64;
            }
        }
        Ok(())
    };
    read().map_err(|source| OpenError::Read { dir: dir.to_owned(), source })
}

/// Empties a directory in which the creation of a store was interrupted. Such a store has no marker file and no
/// batches. Any other contents are an error.
fn clear_unfinished(dir: &Path, must_exist: bool) -> Result<(), OpenError> {
    if must_exist {
        return Err(unmarked(dir)?);
    }
    let unmarked = || no_marker(dir);
    let mut leftovers = Vec::new();
    for entry in junk_files::entries(dir).map_err(OpenError::io(dir))? {
        let name = entry.file_name();
        match name.to_str() {
            Some("keyspaces" | "lock" | "version" | "kassa.new") => {}
            Some(name) if marker::journal_number(name).is_some() => {
                let mut first = [0];
                let mut journal = File::open(entry.path()).map_err(OpenError::io(dir))?;
                let read = journal.read(&mut first).map_err(OpenError::io(dir))?;
                if read > 0 && first != [0] {
                    return Err(unmarked().into());
                }
            }
            _ => return Err(OpenError::Foreign { dir: dir.to_owned() }),
        }
        leftovers.push(entry.path());
    }
    let tables = dir.join("keyspaces").join(RECORDS_ID.to_string()).join("tables");
    if junk_files::entries(&tables).is_ok_and(|files| !files.is_empty()) {
        return Err(unmarked().into());
    }
    for path in leftovers {
        let removed = if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
        removed.map_err(OpenError::io(&path))?;
    }
    Ok(())
}

/// The error for a directory that should hold a store, but has no marker file.
pub fn unmarked(dir: &Path) -> Result<OpenError, OpenError> {
    let is_empty = junk_files::entries(dir).map_err(OpenError::io(dir))?.is_empty();
    Ok(if is_empty { OpenError::Missing { dir: dir.to_owned() } } else { no_marker(dir).into() })
}

fn no_marker(dir: &Path) -> Damage {
    Damage::new(&dir.join(marker::FILE), 0, "it is missing, and the store is not empty")
}

pub fn open_database(
    dir: &Path,
    options: &Options,
    generations: Arc<Durable>,
) -> Result<(Database, Keyspace), fjall::Error> {
    let db = Database::builder(dir)
        .cache_size(options.cache_bytes)
        .max_journaling_size(options.journals_bytes.max(64 * MIB))
        // fjall's worker only flushes memtables. Compaction has its own threads.
        .worker_threads(1)
        .max_cached_files(Some(options.open_files_max))
        .with_compaction_filter_factories(Arc::new(move |_| Some(generations.clone())))
        .open()?;
    // Vary the memtable size by pod, to stagger flushes. That also staggers journal rotations, which happen at the
    // first flush above 64 MB.
    let jitter = options.memtable_bytes / JITTER_STEPS * (u64::from(options.pod) % JITTER_STEPS) / 4;
    // Partition the filter and index blocks. In a large store they exceed the cache, and a lookup should read only the
    // part it needs.
    let keyspace = KeyspaceCreateOptions::default()
        .max_memtable_size(options.memtable_bytes + jitter)
        .filter_block_partitioning_policy(PartitioningPolicy::new([false, true]))
        .index_block_partitioning_policy(PartitioningPolicy::new([false, true]));
    let records = db.keyspace(RECORDS, || keyspace.compaction_strategy(compaction::never()))?;
    assert_eq!(records.id(), RECORDS_ID, "keyspaces are numbered as they are created");
    Ok((db, records))
}

/// Reads the last batch header through fjall, and checks it against the journals and the marker file.
fn read_newest(records: &Keyspace, marker: Marker, inventory: &Inventory) -> Result<Header, ReadError> {
    let newest = match records.get(HEADER_KEY)? {
        Some(header) => {
            Header::decode(&header).ok_or_else(|| ReadError::Missing("the header of a batch".into()))?
        }
        None => Header::default(),
    };
    let expected = inventory.commit.unwrap_or(newest.commit).max(marker.commit);
    if newest.commit == expected {
        Ok(newest)
    } else {
        Err(ReadError::Missing(format!("it ends with batch {}, not {expected}", newest.commit)))
    }
}

/// The exclusive upper bound of the keys that start with `prefix`. The prefix must begin with a shard number below
/// 65,535.
pub fn end_of_prefix(prefix: &[u8]) -> Vec<u8> {
    let keep = prefix.iter().rposition(|&byte| byte != 0xff).expect("no shard has the number 65,535");
    let mut end = prefix[..=keep].to_vec();
    end[keep] += 1;
    end
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn the_filter_knows_every_key_while_it_is_made_anew() {
        let directory = tempfile::tempdir().unwrap();
        let keys: Vec<[u8; 4]> = (0..60_000_u32).map(u32::to_le_bytes).collect();
        for half in keys.chunks(30_000) {
            let store = Store::open(directory.path(), Options::default()).unwrap();
            for batch in half.chunks(10) {
                store.commit(batch.iter().map(|key| (1, &key[..], Some(&key[..]))), false).unwrap();
                assert!(store.get(1, &keys[0]).unwrap().is_some());
            }
            store.keys.wait();
            assert!(keys[..30_000].iter().chain(half).all(|key| store.get(1, key).unwrap().is_some()));
            store.commit([], false).unwrap();
            store.keys.wait();
            assert!(half.iter().all(|key| store.get(2, key).unwrap().is_none()));
            assert!(store.lookups.not_found.load(Ordering::Relaxed) < 3_000, "it has grown with the store");
        }
    }

    #[test]
    fn the_filter_answers_the_scan_of_a_group() {
        let directory = tempfile::tempdir().unwrap();
        let count = |store: &Store, prefix: &[u8]| store.scan(1, prefix, None, 10).unwrap().len();
        for (earlier, key) in [b"j12345678-first", b"j87654321-other"].into_iter().enumerate() {
            let store = Store::open(directory.path(), Options::default()).unwrap();
            store.commit([(1, &key[..], Some(&b"value"[..]))], false).unwrap();
            store.keys.wait();
            assert!(store.get(1, key).unwrap().is_some());
            assert_eq!([count(&store, b"j12345678"), count(&store, &key[..9])], [1, 1]);
            store.keys.forget();
            assert_eq!([count(&store, b"j12345678"), count(&store, b"j")], [0, earlier + 1]);
        }
    }

    #[test]
    fn a_filter_that_has_forgotten_a_key_is_noticed() {
        let directory = tempfile::tempdir().unwrap();
        let store = Store::open(directory.path(), Options::default()).unwrap();
        let is_checked = |key: &u32| {
            key_hash(&store.generations.prefix(1).full_key(&key.to_be_bytes())).is_multiple_of(CHECK_ONE_IN)
        };
        let key = (0..).find(is_checked).unwrap().to_be_bytes();
        store.commit([(1, &key[..], Some(&b"value"[..]))], false).unwrap();
        assert_eq!(store.get(1, &key).unwrap().as_deref(), Some(&b"value"[..]));
        store.keys.forget();
        assert_matches!(store.get(1, &key), Err(ReadError::Forgotten));
    }
}
