//! Records: what a shard's state consists of.
//!
//! A shard is a map from byte keys to byte values; the first byte of a key names its table. Its [`State`] is what the
//! last checkpoint left on the [`Disk`], with all that has changed since in memory. The pure code reads through a disk
//! and never writes through one: writes are effects.

#[cfg(test)]
mod testing;
mod void;
mod walk;

pub use walk::Page;

use crate::ids::Shard;
use crate::time::ShardTime;
use bytes::Bytes;
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasherDefault, Hasher};
use std::sync::Arc;
use walk::Walk;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// What a checkpoint left on disk. Reads see the last committed checkpoint of the shard, exactly.
pub trait Disk: Send + Sync {
    /// The value of `key` in `shard`.
    fn get(&self, shard: Shard, key: &[u8]) -> Option<Bytes>;
    /// Up to `limit` records whose key starts with `prefix` and is greater than `after`, in key order.
    fn scan(&self, shard: Shard, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<(Bytes, Bytes)>;
}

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

/// The records of one shard: what a command reads and writes, and what a checkpoint has to write.
pub struct State {
    /// The shard's time of the entry that holds the command which runs: all that it knows besides the records.
    pub time: ShardTime,
    shard: Shard,
    disk: Arc<dyn Disk>,
    slots: Records<Slot>,
    /// What `slots` takes of memory, about.
    held_bytes: usize,
    dirty: usize,
    changed: Vec<Bytes>,
    watched: Option<u8>,
    /// Readers of the whole state, which are to know what changes behind them.
    walks: BTreeMap<u64, Walk>,
}

/// Records by key: looked up many times a command, and listed in order hardly ever. Hashed alike in every
/// run, so that a simulated one repeats; whatever is listed is sorted first.
type Records<V> = HashMap<Bytes, V, BuildHasherDefault<KeyHasher>>;

/// XXH3 of the key's bytes.
#[derive(Default)]
struct KeyHasher(u64);

impl Hasher for KeyHasher {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = xxh3_64_with_seed(bytes, self.0);
    }
    /// Of one slice there is one length, which its hash covers.
    fn write_usize(&mut self, _: usize) {}
    fn finish(&self) -> u64 {
        self.0
    }
}

#[derive(Debug)]
struct Slot {
    stored: Option<Bytes>,
    dirty: bool,
    touched: bool,
    /// Known never to have been written to the tables, so that its deletion need not be either.
    fresh: bool,
}

/// What a record takes beside its bytes: its place in the map, with room to grow, and two allocations' own words.
const SLOT_BYTES: usize = 200;

impl Slot {
    fn weight_bytes(&self, key: &Bytes) -> usize {
        SLOT_BYTES + key.len() + self.stored.as_ref().map_or(0, Bytes::len)
    }
}

impl State {
    #[must_use]
    pub fn new(shard: Shard, watched: Option<u8>, disk: Arc<dyn Disk>) -> Self {
        Self {
            time: ShardTime::default(),
            shard,
            disk,
            slots: Records::default(),
            held_bytes: 0,
            dirty: 0,
            changed: Vec::new(),
            watched,
            walks: BTreeMap::new(),
        }
    }

    /// The value of a record.
    pub fn get(&mut self, key: &[u8]) -> Option<Bytes> {
        self.read(key, Bytes::clone)
    }

    /// What `look` makes of a record's value. Cheaper than [`Self::get`], which allocates to share the value.
    pub fn read<R>(&mut self, key: &[u8], look: impl FnOnce(&Bytes) -> R) -> Option<R> {
        if let Some(slot) = self.slots.get_mut(key) {
            slot.touched = true;
            return slot.stored.as_ref().map(look);
        }
        let stored = self.disk.get(self.shard, key);
        let seen = stored.as_ref().map(look);
        let (key, fresh) = (Bytes::copy_from_slice(key), stored.is_none());
        let slot = Slot { stored, dirty: false, touched: true, fresh };
        self.held_bytes += slot.weight_bytes(&key);
        self.slots.insert(key, slot);
        seen
    }

    /// Sets a record that the caller knows not to exist. If it is deleted before the next checkpoint, as most
    /// reservations are, the tables never hear of it.
    pub fn create(&mut self, key: Bytes, value: Bytes) {
        debug_assert!(
            self.slots.contains_key(&key) || self.disk.get(self.shard, &key).is_none(),
            "a record that is created is not in the tables"
        );
        self.change(key, Some(value), true);
    }

    pub fn set(&mut self, key: Bytes, value: Bytes) {
        self.change(key, Some(value), false);
    }
    pub fn delete(&mut self, key: Bytes) {
        self.change(key, None, false);
    }

    /// `fresh`: the tables do not have the record, unless memory knows better.
    fn change(&mut self, key: Bytes, stored: Option<Bytes>, fresh: bool) {
        if self.watched.is_some() && self.watched == key.first().copied() {
            self.changed.push(key.clone());
        }
        for walk in self.walks.values_mut() {
            walk.note(&key);
        }
        let key_bytes = key.len();
        let slot = match self.slots.entry(key) {
            Entry::Occupied(known) if stored.is_none() && known.get().fresh => {
                let (key, slot) = known.remove_entry();
                self.held_bytes -= slot.weight_bytes(&key);
                self.dirty -= usize::from(slot.dirty);
                return;
            }
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                self.held_bytes += SLOT_BYTES + key_bytes;
                place.insert(Slot { stored: None, dirty: false, touched: true, fresh })
            }
        };
        self.held_bytes += stored.as_ref().map_or(0, Bytes::len);
        self.held_bytes -= slot.stored.as_ref().map_or(0, Bytes::len);
        slot.stored = stored;
        slot.touched = true;
        if !slot.dirty {
            slot.dirty = true;
            self.dirty += 1;
        }
    }

    /// A record received from another replica, as stored there. It need not stay in memory.
    pub fn install(&mut self, key: Bytes, stored: Option<Bytes>) {
        self.change(key.clone(), stored, false);
        if let Some(slot) = self.slots.get_mut(&key) {
            slot.touched = false;
        }
    }

    /// The keys of the watched table that were set since the last call.
    pub fn take_changed(&mut self) -> Vec<Bytes> {
        std::mem::take(&mut self.changed)
    }
    #[must_use]
    pub const fn dirty(&self) -> usize {
        self.dirty
    }
    #[must_use]
    pub fn held(&self) -> usize {
        self.slots.len()
    }
    /// What the records in memory take of it, about.
    #[must_use]
    pub const fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    /// What a checkpoint must write, so that the tables hold exactly this state. Records not touched since the last
    /// checkpoint leave memory. So do new ones: most are of orders, which are not needed again once they are paid.
    pub fn checkpoint(&mut self) -> Vec<Change> {
        let mut changes = Vec::with_capacity(self.dirty);
        let mut write = |key: &Bytes, slot: &mut Slot| {
            let keep = std::mem::replace(&mut slot.touched, false) && !slot.fresh;
            if !slot.dirty {
                return keep;
            }
            slot.dirty = false;
            changes.push((key.clone(), if keep { slot.stored.clone() } else { slot.stored.take() }));
            slot.stored.is_some()
        };
        let mut held_bytes = 0;
        self.slots.retain(|key, slot| {
            let stays = write(key, slot);
            if stays {
                held_bytes += slot.weight_bytes(key);
            }
            stays
        });
        self.held_bytes = held_bytes;
        self.dirty = 0;
        changes.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
        changes
    }

    /// All records under `prefix`, in key order: the tables and what is newer in memory.
    #[must_use]
    pub fn scan(&self, prefix: &[u8]) -> Vec<(Bytes, Bytes)> {
        let mut found: BTreeMap<Bytes, Option<Bytes>> = BTreeMap::new();
        let mut after: Option<Bytes> = None;
        loop {
            let page = self.stored(prefix, after.as_deref(), SCAN_PAGE);
            let full = page.len() == SCAN_PAGE;
            after = page.last().map(|(key, _)| key.clone());
            found.extend(page.into_iter().map(|(key, value)| (key, Some(value))));
            if !full {
                break;
            }
        }
        #[expect(clippy::iter_over_hash_type, reason = "into a map in order of key")]
        for (key, slot) in &self.slots {
            if slot.dirty && key.starts_with(prefix) {
                found.insert(key.clone(), slot.stored.clone());
            }
        }
        found.into_iter().filter_map(|(key, value)| value.map(|value| (key, value))).collect()
    }

    /// Records as the last checkpoint left them; the arguments are those of [`Disk::scan`].
    #[must_use]
    pub fn stored(&self, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<(Bytes, Bytes)> {
        self.disk.scan(self.shard, prefix, after, limit)
    }

    /// Forgets everything in memory: what follows is a full copy.
    pub fn reset(&mut self) {
        self.slots.clear();
        self.held_bytes = 0;
        self.dirty = 0;
        self.changed.clear();
        self.walks.clear();
    }
}

/// Records read from the tables at a time.
const SCAN_PAGE: usize = 4_096;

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
        state.create(key(), value());
        state.delete(key());
        assert_eq!((state.held(), state.held_bytes(), state.dirty()), (0, 0, 0));
        assert_eq!(state.checkpoint(), []);

        state.create(key(), value());
        tables.write(state.checkpoint());
        state.delete(key());
        state.create(key(), value());
        state.delete(key());
        assert_eq!(state.get(b"key"), None);
        assert_eq!(state.checkpoint(), [(key(), None)]);
    }

    #[test]
    fn what_records_take_is_known_whatever_becomes_of_them() {
        let shard = Shard { module: Module::Payment, no: ShardNo(0) };
        let tables = Tables::default();
        let mut state = State::new(shard, None, tables.disk());
        let key = Bytes::from_static;
        let takes = |lengths: &[usize]| lengths.iter().map(|bytes| SLOT_BYTES + 1 + bytes).sum::<usize>();
        state.set(key(b"a"), vec![0; 100].into());
        state.set(key(b"b"), vec![0; 10].into());
        assert_eq!(state.held_bytes(), takes(&[100, 10]));
        state.set(key(b"a"), vec![0; 5_000].into());
        state.delete(key(b"b"));
        assert_eq!(state.held_bytes(), takes(&[5_000, 0]));
        // What was touched since the checkpoint before stays for one more.
        tables.write(state.checkpoint());
        assert_eq!(state.held_bytes(), takes(&[5_000]));
        tables.write(state.checkpoint());
        assert_eq!(state.held_bytes(), 0);
        assert!(state.get(b"a").is_some() && state.get(b"c").is_none());
        assert_eq!(state.held_bytes(), takes(&[5_000, 0]), "what is read is held too");
        state.reset();
        assert_eq!(state.held_bytes(), 0);
    }
}
