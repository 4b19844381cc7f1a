//! Idempotency keys of a shard: key → answer, written in the same replicated write as the effect.
//!
//! Keys live in buckets of shard time that are dropped whole: a key is found for at least
//! [`KEPT`] and at most twice that. A key names the incarnation of the entity that it acted on, so
//! that a batch over the id voids it.

use super::record::{Key, decode, key_in, save};
use kassa_contract::request::Answer;
use kassa_protocols::breaks;
use kassa_protocols::ids::{Incarnation, OpId};
use kassa_protocols::tables::{Change, State};
use kassa_protocols::time::{ShardTime, Span};
use serde::{Deserialize, Serialize};

/// How long a key is honoured at the least. The contract promises ten minutes from the answer to the repeat: either may take a
/// while, and the clock of a leader may be a little fast.
pub const KEPT: Span = Span::from_millis(11 * 60 * 1_000);

/// The table of keys in a shard's records.
pub const TABLE: u8 = b'k';

/// The bucket of a moment. A key is looked for in the current bucket and in the one before.
#[must_use]
pub fn bucket(time: ShardTime) -> u64 {
    time.0 / if breaks::is("key-dropped-early") { 250_000 } else { KEPT.0 }
}

/// The earliest moment of which keys are still kept at `time`: what was stamped before it may have
/// taken effect under a key that is forgotten.
#[must_use]
pub const fn kept_since(time: ShardTime) -> ShardTime {
    ShardTime((time.0 / KEPT.0).saturating_sub(1) * KEPT.0)
}

fn record_key(bucket: u64, op: OpId) -> Key {
    key_in(TABLE, &[&bucket.to_be_bytes(), &op.0.to_be_bytes()])
}

/// How far a replica has deleted expired keys. Nobody finds these any more, so each replica deletes them by itself.
///
/// A deleted key stays in the store's files as a marker for a long time. A search from the table's beginning would read all of them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Expiry {
    /// Invariant: all stored keys are greater.
    deleted_to: Vec<u8>,
}

impl Expiry {
    const PAGE: usize = 256;
    /// A checkpoint deletes up to so many more keys than it writes records, so keys go faster than they come.
    const EXTRA: usize = 4_096;

    /// Adds some deletions to the `changes` of a checkpoint that is not stored yet.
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
        // A key may have expired before its first checkpoint, or come with a snapshot.
        for (key, value) in &changes[..written] {
            if key.first() == Some(&TABLE) && value.is_some() && key[..] <= self.deleted_to[..] {
                self.deleted_to = key[..key.len() - 1].to_vec();
            }
        }
    }
}

/// What `op` was answered, if it took effect on this incarnation.
pub fn find(view: &mut State, op: OpId, incarnation: Incarnation) -> Option<Answer> {
    let current = bucket(view.time);
    let stored = view
        .get(&record_key(current, op))
        .or_else(|| current.checked_sub(1).and_then(|before| view.get(&record_key(before, op))))?;
    let (of, answer): (Incarnation, Answer) = decode(&stored);
    (of == incarnation).then_some(answer)
}

/// Remembers what `op` is answered, with its effect.
pub fn remember(view: &mut State, op: OpId, incarnation: Incarnation, answer: &Answer) {
    remember_since(view, view.time, op, incarnation, answer);
}

/// The same of one that took effect at `time`.
pub fn remember_since(
    view: &mut State,
    time: ShardTime,
    op: OpId,
    incarnation: Incarnation,
    answer: &Answer,
) {
    if !breaks::is("key-not-stored") {
        save(view, &record_key(bucket(time), op), &(incarnation, answer));
    }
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

    /// Keeps a marker for each deleted key, and counts those that scans read.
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
        /// Stores keys of `bucket` while the current one is `now`. Returns how many keys are stored then.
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
