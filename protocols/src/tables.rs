//! A shard's state, as key-value records.
//!
//! A shard is a map from byte keys to byte values; the first byte of a key names its table. Its [`State`] is what the
//! last checkpoint left on the [`Disk`], with all that has changed since in memory. The pure code reads through a disk
//! and never writes through one: writes are effects.

mod records;
#[cfg(test)]
mod testing;
mod void;
mod walk;

pub use walk::{Chunk, Page};

use crate::ids::Shard;
use crate::time::ShardTime;
use bytes::Bytes;
use records::{Flags, Records};
use std::collections::BTreeMap;
use std::sync::Arc;
use walk::Walk;

/// Read access to checkpointed records. Reads see exactly the shard's last committed checkpoint.
pub trait Disk: Send + Sync {
    /// The value of `key` in `shard`.
    fn get(&self, shard: Shard, key: &[u8]) -> Option<Bytes>;
    /// Up to `limit` records whose key starts with `prefix` and is greater than `after`, in key order.
    fn scan(&self, shard: Shard, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<(Bytes, Bytes)>;

    /// Like [`Self::scan`], but may stop once the records total `bytes_max` bytes. If more may follow, also returns the
    /// last key read.
    fn scan_page(
        &self,
        shard: Shard,
        prefix: &[u8],
        after: &[u8],
        limit: usize,
        _bytes_max: usize,
    ) -> Scanned {
        let records = self.scan(shard, prefix, Some(after), limit);
        let upto = records.last().filter(|_| records.len() == limit).map(|(key, _)| key.clone());
        (records, upto)
    }

    /// How many more bytes snapshots may take in the store of this shard.
    fn spare_bytes(&self, _shard: Shard) -> u64 {
        u64::MAX
    }

    /// Whether a merge of table files is under way, whose end may add to [`Self::spare_bytes`].
    fn is_merging(&self, _shard: Shard) -> bool {
        false
    }
}

/// The result of [`Disk::scan_page`].
pub type Scanned = (Vec<(Bytes, Bytes)>, Option<Bytes>);

/// A disk that has nothing.
impl Disk for () {
    fn get(&self, _: Shard, _: &[u8]) -> Option<Bytes> {
        None
    }
    fn scan(&self, _: Shard, _: &[u8], _: Option<&[u8]>, _: usize) -> Vec<(Bytes, Bytes)> {
        Vec::new()
    }
}

/// One change of one record; `None` deletes it.
pub type Change = (Bytes, Option<Bytes>);

/// The records of one shard: a write-back cache over the last checkpoint, which commands read and write.
pub struct State {
    /// The shard time of the log entry being applied. It is the only clock that a command may read.
    pub time: ShardTime,
    shard: Shard,
    disk: Arc<dyn Disk>,
    records: Records,
    /// How often records were read and written.
    pub reads: u64,
    pub writes: u64,
    changed: Vec<Bytes>,
    watched: Option<u8>,
    /// Snapshot scans in progress. Each tracks the keys that change after it has read them.
    walks: BTreeMap<u64, Walk>,
}

impl State {
    #[must_use]
    pub fn new(shard: Shard, watched: Option<u8>, disk: Arc<dyn Disk>) -> Self {
        Self {
            time: ShardTime::default(),
            shard,
            disk,
            records: Records::default(),
            reads: 0,
            writes: 0,
            changed: Vec::new(),
            watched,
            walks: BTreeMap::new(),
        }
    }

    /// An empty state for a snapshot of this shard. Its checkpoints go to the shard's staged copy on the disk.
    #[must_use]
    pub fn staged(&self) -> Self {
        Self::new(self.shard.staged(), self.watched, Arc::clone(&self.disk))
    }

    /// Replaces all records with those of `staged`, and ends all walks. Reads go to the staged copy until
    /// [`Self::switched`].
    pub fn replace(&mut self, staged: Self) {
        debug_assert_eq!(staged.shard, self.shard.staged(), "the snapshot is of this shard");
        *self = Self { reads: self.reads + staged.reads, writes: self.writes + staged.writes, ..staged };
    }

    /// Records that the disk has switched the shard to its staged copy.
    pub const fn switched(&mut self) {
        self.shard = self.shard.unstaged();
    }

    /// The shard, or the staged copy of a shard, under which the disk has these records.
    #[must_use]
    pub const fn stored_as(&self) -> Shard {
        self.shard
    }

    /// The value of a record.
    pub fn get(&mut self, key: &[u8]) -> Option<Bytes> {
        self.read(key, Bytes::copy_from_slice)
    }

    /// Calls `look` on a record's value. Cheaper than [`Self::get`], which copies the value.
    pub fn read<R>(&mut self, key: &[u8], look: impl FnOnce(&[u8]) -> R) -> Option<R> {
        self.reads += 1;
        if let Some((value, flags)) = self.records.get(key) {
            flags.touched = true;
            return value.map(look);
        }
        self.load(key).as_deref().map(look)
    }

    /// The value of a record, if it is cached. Neither reads the disk, nor delays the record's eviction.
    pub fn in_memory(&mut self, key: &[u8]) -> Option<Bytes> {
        self.records.get(key)?.0.map(Bytes::copy_from_slice)
    }

    /// The value of a record, without adding the record to the cache.
    pub fn peek(&mut self, key: &[u8]) -> Option<Bytes> {
        match self.records.get(key) {
            Some((value, _)) => value.map(Bytes::copy_from_slice),
            None => self.disk.get(self.shard, key),
        }
    }

    fn load(&mut self, key: &[u8]) -> Option<Bytes> {
        let value = self.disk.get(self.shard, key);
        self.records.put(
            key,
            value.as_deref(),
            Flags { dirty: false, touched: true, fresh: value.is_none() },
        );
        value
    }

    pub fn set(&mut self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) {
        self.change(key.as_ref(), Some(value.as_ref()), CHANGED);
    }
    pub fn delete(&mut self, key: impl AsRef<[u8]>) {
        self.change(key.as_ref(), None, CHANGED);
    }

    /// Sets a record that is rarely read again. The record leaves memory at the next checkpoint.
    pub fn set_cold(&mut self, key: &[u8], value: &[u8]) {
        self.change(key, Some(value), COLD);
    }

    /// Sets or deletes a record that need not stay in memory, such as one from another replica.
    pub fn install(&mut self, key: Bytes, stored: Option<Bytes>) {
        self.change(&key, stored.as_deref(), COLD);
    }

    fn change(&mut self, key: &[u8], value: Option<&[u8]>, flags: Flags) {
        self.writes += 1;
        if self.watched.is_some() && self.watched == key.first().copied() {
            self.changed.push(Bytes::copy_from_slice(key));
        }
        for walk in self.walks.values_mut() {
            walk.note(key, value.map_or(0, <[u8]>::len));
        }
        self.records.put(key, value, flags);
    }

    /// The keys that were set or deleted since the last call, in the table that [`Self::new`] was given as `watched`.
    pub fn take_changed(&mut self) -> Vec<Bytes> {
        std::mem::take(&mut self.changed)
    }
    #[must_use]
    pub const fn dirty(&self) -> usize {
        self.records.dirty()
    }
    #[must_use]
    pub fn held(&self) -> usize {
        self.records.len()
    }
    /// The approximate memory used by the cached records.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.records.bytes()
    }

    /// Takes the changes that a checkpoint must write. Evicts records that were not used since the last checkpoint.
    /// Also evicts new records, since most are orders, which are rarely read once they are paid.
    pub fn checkpoint(&mut self) -> Vec<Change> {
        self.records.checkpoint()
    }

    /// All records under `prefix`, in key order, including changes that are not yet checkpointed.
    #[must_use]
    pub fn scan(&self, prefix: &[u8]) -> Vec<(Bytes, Bytes)> {
        let stored = self.stored(prefix, None, usize::MAX);
        overlay(stored, self.records.changes(|key| key.starts_with(prefix)))
    }

    /// Records as the last checkpoint left them; the arguments are those of [`Disk::scan`].
    #[must_use]
    pub fn stored(&self, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<(Bytes, Bytes)> {
        self.disk.scan(self.shard, prefix, after, limit)
    }
}

/// Applies `changes` to the sorted records `stored`, keeping key order. `changes` must not repeat a key.
#[must_use]
pub fn overlay(stored: Vec<(Bytes, Bytes)>, changes: impl Iterator<Item = Change>) -> Vec<(Bytes, Bytes)> {
    let mut changes: Vec<Change> = changes.collect();
    if changes.is_empty() {
        return stored;
    }
    changes.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
    let mut records = Vec::with_capacity(stored.len() + changes.len());
    let mut stored = stored.into_iter().peekable();
    for (key, value) in changes {
        records.extend(std::iter::from_fn(|| stored.next_if(|(next, _)| *next < key)));
        stored.next_if(|(next, _)| *next == key);
        records.extend(value.map(|value| (key, value)));
    }
    records.extend(stored);
    records
}

const CHANGED: Flags = Flags { dirty: true, touched: true, fresh: false };
const COLD: Flags = Flags { touched: false, ..CHANGED };

#[cfg(test)]
mod tests {
    use super::testing::Tables;
    use super::*;
    use crate::ids::{Module, ShardNo};

    #[test]
    fn a_deletion_is_written_only_if_the_tables_have_the_record() {
        let tables = Tables::default();
        let mut state = State::new(Shard::new(Module::Stock, 0), None, tables.disk());
        let (key, value) = (|| Bytes::from("key"), || Bytes::from("value"));
        assert_eq!(state.get(b"key"), None);
        state.set(key(), value());
        state.delete(key());
        assert_eq!((state.held(), state.held_bytes(), state.dirty()), (0, 0, 0));
        assert_eq!(state.checkpoint(), []);

        state.set(key(), value());
        tables.write(state.checkpoint());
        state.delete(key());
        state.set(key(), value());
        state.delete(key());
        assert_eq!(state.get(b"key"), None);
        assert_eq!(state.checkpoint(), [(key(), None)]);
    }

    #[test]
    fn a_record_that_changes_its_size_leaves_its_neighbour_intact() {
        let mut state = State::new(Shard::new(Module::Stock, 0), None, Arc::new(()));
        let mut expected = BTreeMap::new();
        for (key, length) in [(1, 2), (2, 0), (2, 5), (2, 3), (2, 4), (1, 6), (1, 7), (2, 8_u8)] {
            let value = Bytes::from(vec![length; usize::from(length)]);
            state.set([key], &value);
            expected.insert(Bytes::from(vec![key]), value);
            assert_eq!(state.scan(&[]), Vec::from_iter(expected.clone()));
        }
    }

    #[test]
    fn a_checkpoint_is_in_key_order_where_keys_begin_alike() {
        let mut state = State::new(Shard::new(Module::Stock, 0), None, Arc::new(()));
        let keys = (0..20).flat_map(|zeros| [0, 1].map(|last| [vec![0; zeros], vec![last]].concat()));
        keys.for_each(|key| state.set(key, ""));
        assert!(state.checkpoint().is_sorted());
    }

    #[test]
    fn what_records_take_is_known_whatever_becomes_of_them() {
        let shard = Shard { module: Module::Payment, no: ShardNo(0) };
        let tables = Tables::default();
        let mut state = State::new(shard, None, tables.disk());
        let key = Bytes::from_static;
        let takes = |lengths: &[usize]| {
            lengths.iter().map(|bytes| records::SLOT_BYTES + 2 * (1 + bytes)).sum::<usize>()
        };
        state.set(key(b"a"), vec![0; 100]);
        state.set(key(b"b"), vec![0; 10]);
        assert_eq!(state.held_bytes(), takes(&[100, 10]));
        state.set(key(b"a"), vec![0; 5_000]);
        state.delete(key(b"b"));
        assert_eq!(state.held_bytes(), takes(&[5_000, 0]));
        // A record that was used since the previous checkpoint stays cached until the next one.
        tables.write(state.checkpoint());
        assert_eq!(state.held_bytes(), takes(&[5_000]));
        tables.write(state.checkpoint());
        assert_eq!(state.held_bytes(), 0);
        assert!(state.get(b"a").is_some() && state.get(b"c").is_none());
        assert_eq!(state.held_bytes(), takes(&[5_000, 0]), "what is read is held too");
    }
}
