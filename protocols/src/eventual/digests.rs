//! The current and the recent digests of a replica's buckets.
//!
//! Sets only grow. So a bucket that once had the digest of a peer's bucket has all that the peer had then. Under load two
//! replicas are rarely equal at the same moment, but the slower one goes through the digests of the faster one.

use super::types::{BUCKETS, Merged};
use crate::collect::CollectTree;
use std::collections::{BTreeSet, VecDeque};

/// How many past digests are kept: several times the number of changes by which a busy shard's follower lags.
const EARLIER_MAX: usize = 1_024;

#[derive(Debug)]
pub(super) struct Digests {
    pub current: [u64; BUCKETS as usize],
    /// Past `(bucket, digest)` pairs, oldest first.
    earlier: VecDeque<(u8, u64)>,
}

impl Digests {
    pub fn new(stored: &[u64]) -> Self {
        let current = std::array::from_fn(|bucket| stored.get(bucket).copied().unwrap_or_default());
        Self { current, earlier: VecDeque::new() }
    }

    pub fn change(&mut self, bucket: u8, merged: Merged) {
        if merged.before == merged.after {
            return;
        }
        if self.earlier.len() == EARLIER_MAX {
            self.earlier.pop_front();
        }
        let digest = &mut self.current[usize::from(bucket)];
        self.earlier.push_back((bucket, *digest));
        *digest = digest.wrapping_sub(merged.before).wrapping_add(merged.after);
    }

    /// The buckets whose current digest, or a recent one, is among `theirs`.
    pub fn reached(&self, theirs: &BTreeSet<(u8, u64)>) -> BTreeSet<u8> {
        let current = (0..).zip(self.current).filter(|own| theirs.contains(own));
        let earlier = self.earlier.iter().copied().filter(|own| theirs.contains(own));
        current.chain(earlier).map(|(bucket, _)| bucket).collect_tree()
    }
}
