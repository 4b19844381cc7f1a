//! The idempotency keys of a shard. Each key maps to its request's answer, and is stored by the command that carries
//! the request out.
//!
//! Keys are grouped into buckets by the time of their log entries (shard time), and a bucket expires as a whole. So a
//! key is found for at least [`KEPT`], and for at most twice as long. A key is stored with the incarnation of the
//! entity that its request changed, so a batch of test data that overwrites the entity also invalidates the key.

use super::record::{Key, decode, key_in, save};
use kassa_contract::request::Answer;
use kassa_protocols::ids::{Incarnation, OpId};
use kassa_protocols::tables::{Change, State};
use kassa_protocols::time::{ShardTime, Span};
use serde::{Deserialize, Serialize};

/// The minimum lifetime of an idempotency key. Clients are promised that a retry is recognized for ten minutes after
/// the answer. The extra minute allows for network delays, and for a leader whose clock runs fast.
pub const KEPT: Span = Span::from_millis(11 * 60 * 1_000);

/// The table of idempotency keys in a shard's records.
pub const TABLE: u8 = b'k';

/// The number of the time slice (bucket) that contains `time`. Idempotency keys are stored by bucket, and expire a
/// bucket at a time. A lookup searches the current bucket and the previous one.
#[must_use]
pub fn bucket(time: ShardTime) -> u64 {
    time.0 / KEPT.0
}

/// The time since which all idempotency keys are still remembered at `time`. The key of an earlier request may be
/// forgotten.
#[must_use]
pub const fn kept_since(time: ShardTime) -> ShardTime {
    ShardTime((time.0 / KEPT.0).saturating_sub(1) * KEPT.0)
}

fn record_key(bucket: u64, op: OpId) -> Key {
    key_in(TABLE, &[&bucket.to_be_bytes(), &op.0.to_be_bytes()])
}

/// A replica's progress in deleting expired keys. Lookups ignore expired keys, so replicas delete them without
/// coordination.
///
/// A deleted key leaves a tombstone in the store for a long time. Resuming from this position avoids scanning the
/// tombstones.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Expiry {
    /// The position up to which keys are deleted. Every stored key sorts after it.
    deleted_to: Vec<u8>,
}

impl Expiry {
    const PAGE: usize = 256;
    /// A checkpoint may delete as many keys as it writes records, plus this number. So deletion outpaces the arrival of
    /// new keys.
    const EXTRA: usize = 4_096;

    /// Adds deletions of expired keys to a checkpoint's `changes`, before the checkpoint is stored.
    pub fn delete_expired(&mut self, state: &State, time: ShardTime, changes: &mut Vec<Change>) {
        let written = changes.len();
        let kept_from = key_in(TABLE, &[&bucket(time).saturating_sub(1).to_be_bytes()]);
        for _ in 0..(written + Self::EXTRA).div_ceil(Self::PAGE) {
            let page = state.stored(&[TABLE], Some(&self.deleted_to), Self::PAGE);
            let expired = &page[..page.partition_point(|(key, _)| key[..] < kept_from[..])];
            let Some((last, _)) = expired.last() else {
                self.deleted_to = kept_from.to_vec();
                break;
            };
            self.deleted_to = last.to_vec();
            changes.extend(expired.iter().map(|(key, _)| (key.clone(), None)));
        }
        // If this checkpoint writes a key into the range that was already cleared, move `deleted_to` back, so that a
        // later checkpoint deletes that key too. Such a key expired before it was first saved, or came with a snapshot.
        for (key, value) in &changes[..written] {
            if key.first() == Some(&TABLE) && value.is_some() && key[..] <= self.deleted_to[..] {
                self.deleted_to = key[..key.len() - 1].to_vec();
            }
        }
    }
}

/// The answer that is stored under the idempotency key `op`, if the request took effect on this incarnation of its
/// item, user or cart.
pub fn find(view: &mut State, op: OpId, incarnation: Incarnation) -> Option<Answer> {
    let current = bucket(view.time);
    let stored = view
        .get(&record_key(current, op))
        .or_else(|| current.checked_sub(1).and_then(|before| view.get(&record_key(before, op))))?;
    let (of, answer): (Incarnation, Answer) = decode(&stored);
    (of == incarnation).then_some(answer)
}

/// Stores the answer to `op`. Call this in the command that carries `op` out.
pub fn remember(view: &mut State, op: OpId, incarnation: Incarnation, answer: &Answer) {
    remember_since(view, view.time, op, incarnation, answer);
}

/// Like [`remember`], for an operation that took effect at `time`.
pub fn remember_since(
    view: &mut State,
    time: ShardTime,
    op: OpId,
    incarnation: Incarnation,
    answer: &Answer,
) {
    save(view, &record_key(bucket(time), op), &(incarnation, answer));
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use kassa_protocols::ids::Shard;
    use kassa_protocols::tables::Disk;
    use parking_lot::Mutex;
    use std::collections::BTreeMap;
    use std::ops::Range;
    use std::sync::Arc;

    /// A fake disk that keeps a tombstone for each deleted key, and counts the tombstones that scans read.
    #[derive(Default)]
    struct Files {
        records: Mutex<BTreeMap<Bytes, Option<Bytes>>>,
        markers_read: Mutex<usize>,
    }

    impl Disk for Files {
        fn get(&self, _: Shard, key: &[u8]) -> Option<Bytes> {
            self.records.lock().get(key)?.clone()
        }
        fn scan(&self, _: Shard, _: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<(Bytes, Bytes)> {
            let records = self.records.lock();
            let later = records.iter().skip_while(|(key, _)| Some(&key[..]) <= after);
            let read = later.inspect(|(_, value)| *self.markers_read.lock() += usize::from(value.is_none()));
            read.filter_map(|(key, value)| Some((key.clone(), value.clone()?))).take(limit).collect()
        }
    }

    #[derive(Default)]
    struct Replica {
        files: Arc<Files>,
        expiry: Expiry,
    }

    impl Replica {
        /// Stores the keys `ops` in `bucket`, and takes a checkpoint at the start of bucket `now`. Returns the number
        /// of keys left on the disk.
        fn checkpoint(&mut self, now: u64, bucket: u64, ops: Range<u128>) -> usize {
            let mut state = State::new(Shard::CLUSTER, None, self.files.clone());
            ops.for_each(|op| state.set(record_key(bucket, OpId(op)), b"answer"));
            let mut changes = state.checkpoint();
            self.expiry.delete_expired(&state, ShardTime(now * KEPT.0), &mut changes);
            let mut records = self.files.records.lock();
            records.extend(changes);
            records.values().flatten().count()
        }
    }

    #[test]
    fn expired_keys_leave_in_steps_and_are_not_read_again() {
        let mut replica = Replica::default();
        replica.checkpoint(0, 0, 0..10_000);
        assert_eq!(replica.checkpoint(1, 1, 0..7), 10_007);
        assert_eq!([2, 2, 2, 2, 3].map(|now| replica.checkpoint(now, now, 0..0)), [5_911, 1_815, 7, 7, 0]);
        assert_eq!(*replica.files.markers_read.lock(), 0);
    }

    #[test]
    fn a_key_that_is_stored_after_it_has_expired_leaves_too() {
        let mut replica = Replica::default();
        replica.checkpoint(0, 0, 1_000..1_010);
        assert_eq!(replica.checkpoint(2, 0, 0..3), 3);
        assert_eq!(replica.checkpoint(2, 0, 0..0), 0);
        assert_eq!(replica.checkpoint(2, 0, 2..3), 1);
        assert_eq!(replica.checkpoint(2, 0, 0..0), 0);
        let read = *replica.files.markers_read.lock();
        replica.checkpoint(2, 0, 0..0);
        assert_eq!(*replica.files.markers_read.lock(), read);
    }
}
