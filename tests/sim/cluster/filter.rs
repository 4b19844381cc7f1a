//! Runs storage's filter of stored keys on a simulated disk. The filter is rebuilt continuously, a few keys
//! with each write to the tables.

use bytes::Bytes;
use kassa_protocols::ids::Shard;
use kassa_storage::Filters;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Stored keys that go into the next filter with each write.
const PAGE_KEYS: usize = 16;
/// A filter's spare capacity, for the keys that are written while it is built or in use.
const ROOM_KEYS: usize = 256;

#[derive(Clone, Default)]
pub struct Filter {
    filters: Filters,
    /// Hashes of the stored keys that the next filter still lacks.
    unread: Vec<u64>,
}

/// A staged copy keeps its hashes when it becomes the shard.
fn hash(shard: Shard, key: &[u8]) -> u64 {
    let shard = shard.unstaged();
    xxh3_64_with_seed(key, (shard.module as u64) << 16 | u64::from(shard.no.0))
}

impl Filter {
    pub fn may_contain(&self, shard: Shard, key: &[u8]) -> bool {
        self.filters.may_contain(hash(shard, key))
    }

    pub fn insert(&self, shard: Shard, key: &[u8]) {
        self.filters.insert(hash(shard, key));
    }

    /// Does one step of rebuilding the filter, as a store's thread would. `stored` is read only when a
    /// rebuild begins.
    pub fn renew<'a>(&mut self, stored: impl Iterator<Item = (Shard, &'a Bytes)>) {
        if !self.filters.has_begun() {
            self.unread = stored.map(|(shard, key)| hash(shard, key)).collect();
            self.filters.begin(self.unread.len() + ROOM_KEYS);
        } else if self.unread.is_empty() {
            self.filters.finish();
        }
        let page = self.unread.drain(self.unread.len().saturating_sub(PAGE_KEYS)..);
        page.for_each(|hash| self.filters.insert_stored(hash));
    }
}
