//! The filter that answers, and the one that is being made. This part has no thread and no file, so the simulator runs it too.

use crate::breaks;
use fastbloom::AtomicBloomFilter;
use std::sync::Arc;

/// With so many, a full filter below [`BYTES_MAX`] lets one in 18 absent keys pass.
pub(super) const BITS_A_KEY: usize = 6;
/// Enough for 22 million keys. With twice as many, a quarter of the absent ones are looked up.
pub(super) const BYTES_MAX: usize = 16 << 20;

/// Invariant: `ready` has the hash of each key in the store. Without it, any key may be there.
#[derive(Clone, Default)]
pub struct Filters {
    pub(super) ready: Option<Arc<AtomicBloomFilter>>,
    next: Option<Arc<AtomicBloomFilter>>,
}

impl Filters {
    #[must_use]
    pub fn may_contain(&self, hash: u64) -> bool {
        self.ready.as_ref().is_none_or(|filter| filter.contains_hash(hash))
    }

    /// Adds a key that is being written. Says whether it is new to the newest filter.
    pub fn insert(&self, hash: u64) -> bool {
        let next = self.next.iter().filter(|_| !breaks::is("filter-forgets"));
        self.ready.iter().chain(next).fold(false, |_, filter| !filter.insert_hash(hash))
    }

    /// Begins the next filter, with room for so many keys. Each key that the store has now must go to [`Self::insert_stored`].
    pub fn begin(&mut self, keys: usize) {
        self.next = Some(Arc::new(empty_filter(keys)));
    }

    #[must_use]
    pub const fn has_begun(&self) -> bool {
        self.next.is_some()
    }

    pub fn insert_stored(&self, hash: u64) {
        self.next.iter().for_each(|filter| _ = filter.insert_hash(hash));
    }

    /// The next filter answers from now on.
    pub fn finish(&mut self) {
        self.ready = self.next.take();
    }
}

pub(super) fn empty_filter(keys: usize) -> AtomicBloomFilter {
    AtomicBloomFilter::with_num_bits((keys * BITS_A_KEY).min(8 * BYTES_MAX)).expected_items(keys)
}
