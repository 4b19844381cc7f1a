//! The digests of a replica's buckets, as they are and as they recently were.
//!
//! Sets only grow. So a bucket that once had the digest of a peer's bucket has all that the peer had then. Under load two
//! replicas are rarely equal at the same moment, but the slower one goes through the digests of the faster one.

use super::types::{BUCKETS, Merged};
use crate::breaks;
use crate::collect::CollectTree;
use std::collections::{BTreeSet, VecDeque};

/// Several times the receipts that a follower of a busy shard has not applied yet.
const EARLIER_MAX: usize = 1_024;

#[derive(Debug)]
pub(super) struct Digests {
    pub current: [u64; BUCKETS as usize],
    /// Buckets with the digests that they had, oldest first.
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

    /// The buckets that have one of these digests, or recently had.
    pub fn reached(&self, theirs: &BTreeSet<(u8, u64)>) -> BTreeSet<u8> {
        let current = (0..).zip(self.current).filter(|own| theirs.contains(own));
        let any_counts = breaks::is("any-earlier-digest");
        let earlier = self.earlier.iter().copied().filter(|own| any_counts || theirs.contains(own));
        current.chain(earlier).map(|(bucket, _)| bucket).collect_tree()
    }
}
