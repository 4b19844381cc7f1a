//! The active Bloom filter, and its replacement while that is being built. This module uses no threads or files, so the
//! simulator can run it.

use fastbloom::AtomicBloomFilter;
use std::sync::Arc;

/// The Bloom filter's bits per key. A full filter then has a false-positive rate of 1 in 18, unless [`BYTES_MAX`] has
/// capped its size.
pub(super) const BITS_A_KEY: usize = 6;
/// The largest filter, enough for 22 million keys. With twice as many keys, the false-positive rate is 25 %.
pub(super) const BYTES_MAX: usize = 16 << 20;

/// Invariant: the filter `ready` contains every key in the store. While it is `None`, every key counts as possibly
/// present.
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

    /// Adds a written key to both filters. Returns whether the newest filter did not contain it yet.
    pub fn insert(&self, hash: u64) -> bool {
        self.ready.iter().chain(&self.next).fold(false, |_, filter| !filter.insert_hash(hash))
    }

    /// Starts a replacement filter with a capacity of `keys`. The caller must pass each existing key to
    /// [`Self::insert_stored`].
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

    /// Makes the replacement filter the active one.
    pub fn finish(&mut self) {
        self.ready = self.next.take();
    }
}

pub(super) fn empty_filter(keys: usize) -> AtomicBloomFilter {
    AtomicBloomFilter::with_num_bits((keys * BITS_A_KEY).min(8 * BYTES_MAX)).expected_items(keys)
}
