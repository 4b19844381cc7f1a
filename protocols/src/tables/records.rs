//! The records of a shard that are in memory: keys and values in one buffer, and a hash table of where they are.
//!
//! A separate allocation for each key and value would cost more than the commands themselves, because of cache misses.

use super::Change;
use bytes::Bytes;
use hashbrown::HashTable;
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_64;

/// The overhead of one record: its slot in the hash table, including spare capacity.
pub const SLOT_BYTES: usize = 2 * size_of::<Slot>();
/// A buffer with fewer unused bytes than this is not worth compacting.
const UNUSED_BYTES_MIN: usize = 8 << 10;

/// The record cache. Its hash function has a fixed seed, so that simulations are reproducible.
#[derive(Default)]
pub struct Records {
    slots: HashTable<Slot>,
    buffer: Vec<u8>,
    used_bytes: usize,
    dirty: usize,
}

#[derive(Clone, Copy)]
struct Slot {
    /// The key's offset in the buffer. The value follows the key.
    at: usize,
    hash: u32,
    value_bytes: u32,
    key_bytes: u16,
    exists: bool,
    flags: Flags,
}

#[derive(Clone, Copy)]
pub struct Flags {
    /// The record has changed since the last checkpoint.
    pub dirty: bool,
    /// The record was used since the last checkpoint.
    pub touched: bool,
    /// The record is not on disk, so its deletion need not be written.
    pub fresh: bool,
}

impl Slot {
    fn key(&self) -> Range<usize> {
        self.at..self.at + usize::from(self.key_bytes)
    }
    /// Compares the hashes first, because a look at the buffer usually misses the cache.
    fn has_key(&self, hash: u32, key: &[u8], buffer: &[u8]) -> bool {
        self.hash == hash && buffer[self.key()] == *key
    }
    fn value(&self) -> Option<Range<usize>> {
        self.exists.then(|| self.key().end..self.both().end)
    }
    fn both(&self) -> Range<usize> {
        self.at..self.key().end + self.value_bytes as usize
    }
    fn move_to(&mut self, new: &mut Vec<u8>, old: &[u8]) {
        let both = self.both();
        self.at = new.len();
        new.extend_from_slice(&old[both]);
    }
}

fn hash(key: &[u8]) -> u32 {
    (xxh3_64(key) >> 32) as u32
}

/// Repeats the hash in both halves, because the hash table uses both the highest and the lowest bits.
fn widen(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}

/// The first bytes of a key, as a number that sorts like them. It decides most comparisons without a look at the buffer.
fn beginning(key: &[u8]) -> u128 {
    let mut bytes = [0; 16];
    let length = key.len().min(16);
    bytes[..length].copy_from_slice(&key[..length]);
    u128::from_be_bytes(bytes)
}

impl Records {
    pub fn len(&self) -> usize {
        self.slots.len()
    }
    pub const fn dirty(&self) -> usize {
        self.dirty
    }
    /// The approximate memory used, assuming that half of the buffer is garbage.
    pub fn bytes(&self) -> usize {
        2 * self.used_bytes + SLOT_BYTES * self.len()
    }

    /// The record, if it is in memory. Its value is `None` if it is known not to exist.
    pub fn get(&mut self, key: &[u8]) -> Option<(Option<&[u8]>, &mut Flags)> {
        let hash = hash(key);
        let slot = self.slots.find_mut(widen(hash), |slot| slot.has_key(hash, key, &self.buffer))?;
        Some((slot.value().map(|value| &self.buffer[value]), &mut slot.flags))
    }

    /// Sets a record, or deletes it if `value` is `None`. A record that is already cached keeps its `fresh` flag.
    pub fn put(&mut self, key: &[u8], value: Option<&[u8]>, flags: Flags) {
        let hash = hash(key);
        let exists = value.is_some();
        let value = value.unwrap_or_default();
        let key_bytes = key.len().try_into().expect("a key has less than 64 KiB");
        let value_bytes = value.len().try_into().expect("a value has less than 4 GiB");
        let mut new = Slot { at: self.buffer.len(), hash, value_bytes, key_bytes, exists, flags };
        if let Ok(mut known) =
            self.slots.find_entry(widen(hash), |slot| slot.has_key(hash, key, &self.buffer))
        {
            let old = *known.get();
            self.used_bytes -= old.both().len();
            self.dirty -= usize::from(old.flags.dirty);
            if !exists && old.flags.fresh {
                known.remove();
                return;
            }
            new.flags.fresh = old.flags.fresh;
            if value_bytes <= old.value_bytes {
                new.at = old.at;
            } else if old.both().end == self.buffer.len() {
                // The last record in the buffer can grow in place. This case is common: a lookup has just cached the
                // key as missing, and now the key gets its value.
                self.buffer.truncate(old.at);
                new.at = old.at;
            }
            *known.get_mut() = new;
        } else {
            self.slots.insert_unique(widen(hash), new, |slot| widen(slot.hash));
        }
        self.used_bytes += new.both().len();
        self.dirty += usize::from(flags.dirty);
        if new.at < self.buffer.len() {
            return self.buffer[new.key().end..new.both().end].copy_from_slice(value);
        }
        self.buffer.extend_from_slice(key);
        self.buffer.extend_from_slice(value);
        debug_assert!(self.used_bytes <= self.buffer.len(), "records do not overlap in the buffer");
        if self.buffer.len() > 2 * self.used_bytes + UNUSED_BYTES_MIN {
            let old = std::mem::replace(
                &mut self.buffer,
                Vec::with_capacity(2 * self.used_bytes + UNUSED_BYTES_MIN),
            );
            self.slots.iter_mut().for_each(|slot| slot.move_to(&mut self.buffer, &old));
        }
    }

    /// The dirty records whose keys satisfy `is_wanted`, unordered.
    pub fn changes(&self, is_wanted: impl Fn(&[u8]) -> bool) -> impl Iterator<Item = Change> {
        let copy = |range| Bytes::copy_from_slice(&self.buffer[range]);
        let wanted =
            self.slots.iter().filter(move |slot| slot.flags.dirty && is_wanted(&self.buffer[slot.key()]));
        wanted.map(move |slot| (copy(slot.key()), slot.value().map(copy)))
    }

    /// Takes all changes, in key order. A record stays cached only if it was used since the last checkpoint
    /// (`touched`), and is not newly created (`fresh`).
    pub fn checkpoint(&mut self) -> Vec<Change> {
        debug_assert_eq!(
            self.dirty,
            self.slots.iter().filter(|slot| slot.flags.dirty).count(),
            "the counter matches the dirty flags"
        );
        let mut changes = Vec::with_capacity(std::mem::take(&mut self.dirty));
        // Under a steady load the next buffer gets about as full as this one. Without a margin, it would have to grow, and be
        // copied, just before the next checkpoint.
        let next = Vec::with_capacity(self.used_bytes + self.used_bytes / 2);
        let old = Bytes::from(std::mem::replace(&mut self.buffer, next));
        let held = self.len();
        self.slots.retain(|slot| {
            let clean = Flags { dirty: false, touched: false, fresh: false };
            let Flags { dirty, touched, fresh } = std::mem::replace(&mut slot.flags, clean);
            if dirty {
                changes.push((beginning(&old[slot.key()]), *slot));
            }
            let stays = touched && !fresh && slot.exists;
            if stays {
                slot.move_to(&mut self.buffer, &old);
            }
            stays
        });
        self.slots.shrink_to(held, |slot| widen(slot.hash));
        self.used_bytes = self.buffer.len();
        changes.sort_unstable_by(|(x, a), (y, b)| x.cmp(y).then_with(|| old[a.key()].cmp(&old[b.key()])));
        let change =
            |(_, slot): &(_, Slot)| (old.slice(slot.key()), slot.value().map(|value| old.slice(value)));
        // Leave room for one more record, which the caller adds to describe the checkpoint.
        let mut sorted = Vec::with_capacity(changes.len() + 1);
        sorted.extend(changes.iter().map(change));
        sorted
    }
}
