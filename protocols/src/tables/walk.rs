//! A *walk* reads a snapshot of a shard page by page, while the shard keeps changing.
//!
//! A snapshot must show one committed state, but a shard may be too large to read at once. So a walk reads pages in key
//! order, and notes each key that changes after its page was read. It reads those keys again: whenever it has noted many,
//! and after the last page, until few are left. [`State::end_walk`] returns the current values of these last keys. Applied in
//! order, all of that gives the exact state at the end of the walk. Live migration copies a machine's memory in the same way
//! (Clark et al., 2005).
//!
//! A walk never blocks writes, and stores only keys. The receiver needs only the log entries after the end of the walk.

use super::{Change, State, overlay};
use bytes::Bytes;
use std::collections::BTreeMap;

/// The most records read from disk for one page. Reading them blocks the event loop for a millisecond or two.
const PAGE_RECORDS_MAX: usize = 512;
/// The memory of a noted key, beside its own bytes.
const KEY_OVERHEAD_BYTES: usize = 64;
/// A walk reads changed keys again once they take `1 / REREAD_PART` of its memory. The rest bridges a receiver's stall.
const REREAD_PART: usize = 8;

/// The progress of one walk.
#[derive(Debug, Default)]
pub(super) struct Walk {
    /// The last key read. Once `at_end` is set, every key counts as read.
    upto: Bytes,
    at_end: bool,
    /// The keys that have changed since they were read, each with the size of its value.
    changed: BTreeMap<Bytes, usize>,
    /// The memory that `changed` takes, and the size of all its values.
    key_bytes: usize,
    value_bytes: usize,
    /// From which key on the changed keys are read again next. They take turns, so that keys which change all the time keep
    /// no others waiting.
    reread: Bytes,
}

impl Walk {
    pub fn note(&mut self, key: &[u8], value_bytes: usize) {
        if !self.at_end && *key > *self.upto {
            return;
        }
        self.value_bytes += value_bytes;
        if let Some(noted) = self.changed.get_mut(key) {
            self.value_bytes -= std::mem::replace(noted, value_bytes);
        } else {
            self.changed.insert(Bytes::copy_from_slice(key), value_bytes);
            self.key_bytes += key.len() + KEY_OVERHEAD_BYTES;
        }
    }

    /// Takes the changed keys whose turn it is, until their records reach `bytes_max`.
    fn take_changed(&mut self, bytes_max: usize) -> Vec<Bytes> {
        let (mut keys, mut bytes) = (Vec::new(), 0);
        while bytes < bytes_max && keys.len() < PAGE_RECORDS_MAX {
            let next = self.changed.range::<Bytes, _>(&self.reread..).chain(&self.changed).next();
            let Some((key, value_bytes)) = next.map(|(key, value_bytes)| (key.clone(), *value_bytes)) else {
                break;
            };
            self.changed.remove(&key);
            self.key_bytes -= key.len() + KEY_OVERHEAD_BYTES;
            self.value_bytes -= value_bytes;
            bytes += key.len() + value_bytes;
            self.reread = [&key[..], &[0]].concat().into();
            keys.push(key);
        }
        keys
    }
}

/// The next records of a walk. They override earlier ones with the same keys.
#[derive(Debug)]
pub struct Chunk {
    pub records: Vec<Change>,
    /// Whether the rest fits into the walk's memory, so that [`State::end_walk`] should follow at once.
    pub may_end: bool,
}

/// Some records, in key order.
#[derive(Debug, PartialEq, Eq)]
pub struct Page {
    pub records: Vec<(Bytes, Bytes)>,
    /// Whether this is the last page.
    pub at_end: bool,
}

impl State {
    /// Starts a walk over all committed records. The id `walk` must be unique within this shard.
    pub fn begin_walk(&mut self, walk: u64) {
        self.walks.insert(walk, Walk::default());
    }

    /// The walk's next records, of about `chunk_bytes`. There may be none although more will follow. The walk aims to take no
    /// more memory than `bytes_max`. `None` if the walk is unknown.
    pub fn walk_on(&mut self, walk: u64, chunk_bytes: usize, bytes_max: usize) -> Option<Chunk> {
        let place = self.walks.get_mut(&walk)?;
        let records = if place.at_end || place.key_bytes > bytes_max / REREAD_PART {
            let keys = place.take_changed(chunk_bytes);
            self.current_values(keys)
        } else {
            let after = place.upto.clone();
            let (page, upto) = self.page(&[], &after, PAGE_RECORDS_MAX, chunk_bytes);
            let place = self.walks.get_mut(&walk)?;
            (place.upto, place.at_end) = (upto, page.at_end);
            page.records.into_iter().map(|(key, value)| (key, Some(value))).collect()
        };
        let place = self.walks.get(&walk)?;
        Some(Chunk { records, may_end: place.at_end && place.key_bytes + place.value_bytes <= bytes_max / 2 })
    }

    /// The memory that the walk takes. `None` if the walk is unknown.
    #[must_use]
    pub fn walk_bytes(&self, walk: u64) -> Option<usize> {
        self.walks.get(&walk).map(|place| place.key_bytes)
    }

    /// Ends a walk, and returns the changes to records that it had already passed. `None` if the walk is unknown or
    /// incomplete.
    pub fn end_walk(&mut self, walk: u64) -> Option<Vec<Change>> {
        let place = self.walks.remove(&walk).filter(|place| place.at_end)?;
        Some(self.current_values(place.changed.into_keys()))
    }

    fn current_values(&mut self, keys: impl IntoIterator<Item = Bytes>) -> Vec<Change> {
        let with_value = |key: Bytes| {
            let value = self.peek(&key);
            (key, value)
        };
        keys.into_iter().map(with_value).collect()
    }

    /// Abandons a walk.
    pub fn drop_walk(&mut self, walk: u64) {
        self.walks.remove(&walk);
    }

    /// One page of the records under `prefix` after key `after`, including changes that are not yet checkpointed. Also
    /// returns the key to resume from.
    #[must_use]
    pub fn page(&self, prefix: &[u8], after: &Bytes, records_max: usize, bytes_max: usize) -> (Page, Bytes) {
        let (stored, upto) = self.disk.scan_page(self.shard, prefix, after, records_max, bytes_max);
        let more = upto.is_some();
        let changes = self.records.changes(|key| {
            key > &after[..] && upto.as_deref().is_none_or(|upto| key <= upto) && key.starts_with(prefix)
        });
        let mut records: Vec<(Bytes, Bytes)> = Vec::with_capacity(stored.len());
        let mut bytes = 0;
        for (key, value) in overlay(stored, changes) {
            if bytes >= bytes_max
                && let Some((last, _)) = records.last()
            {
                let last = last.clone();
                return (Page { records, at_end: false }, last);
            }
            bytes += key.len() + value.len();
            records.push((key, value));
        }
        let last = upto.or_else(|| records.last().map(|(key, _)| key.clone()));
        (Page { records, at_end: !more }, last.unwrap_or_else(|| after.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::Tables;
    use super::*;
    use crate::ids::{Module, Shard, ShardNo};
    use proptest::prelude::*;
    use std::collections::BTreeMap;
    use std::sync::Arc;

    const SHARD: Shard = Shard { module: Module::Payment, no: ShardNo(0) };

    #[derive(Clone, Debug)]
    enum Step {
        Set(u16, Option<u8>),
        Checkpoint,
        Page,
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            6 => (0..900u16, proptest::option::weighted(0.7, any::<u8>())).prop_map(|(k, v)| Step::Set(k, v)),
            1 => Just(Step::Checkpoint),
            2 => Just(Step::Page),
        ]
    }

    fn key(n: u16) -> Bytes {
        Bytes::copy_from_slice(&n.to_be_bytes())
    }

    proptest! {
        #[test]
        fn pages_and_the_end_are_the_state_of_the_end(
            before in 0..800u16,
            chunk_bytes in 1..2_000usize,
            bytes_max in 0..20_000usize,
            steps in proptest::collection::vec(step(), 1..300),
        ) {
            let tables = Tables::default();
            let mut state = State::new(SHARD, None, tables.disk());
            for n in 0..before {
                state.set(key(n), key(n));
            }
            tables.write(state.checkpoint());
            let mut now: BTreeMap<Bytes, Bytes> = tables.records();
            let mut sent = Vec::new();
            state.begin_walk(7);
            for step in steps {
                match step {
                    Step::Set(n, value) => {
                        let value = value.map(|value| Bytes::from(vec![value; 8 * usize::from(value)]));
                        state.install(key(n), value.clone());
                        match value {
                            Some(value) => now.insert(key(n), value),
                            None => now.remove(&key(n)),
                        };
                    }
                    Step::Checkpoint => tables.write(state.checkpoint()),
                    Step::Page => sent.extend(state.walk_on(7, chunk_bytes, bytes_max).expect("it goes on").records),
                }
            }
            loop {
                let chunk = state.walk_on(7, chunk_bytes, bytes_max).expect("it goes on");
                sent.extend(chunk.records);
                if chunk.may_end {
                    break;
                }
            }
            let last = state.end_walk(7).expect("it has read all");
            let last_bytes: usize = last.iter().map(|(_, value)| value.as_ref().map_or(0, Bytes::len)).sum();
            prop_assert!(last_bytes <= bytes_max);
            let mut copied: BTreeMap<Bytes, Bytes> = BTreeMap::new();
            for (key, value) in sent.into_iter().chain(last) {
                match value {
                    Some(value) => copied.insert(key, value),
                    None => copied.remove(&key),
                };
            }
            prop_assert_eq!(copied, now);
        }
    }

    /// Between any two chunks, a few keys change again, and new keys appear behind the walk.
    #[test]
    fn a_walk_ends_within_its_memory_while_the_shard_keeps_changing() {
        const BYTES_MAX: usize = 16 << 10;
        let (tables, value) = (Tables::default(), [0; 30]);
        let mut state = State::new(SHARD, None, tables.disk());
        (30_000..40_000).for_each(|n| state.set(key(n), value));
        tables.write(state.checkpoint());
        state.begin_walk(1);
        let mut new = 100..30_000;
        while !state.walk_on(1, 32 * 20, BYTES_MAX).expect("it goes on").may_end {
            let next = [new.next(), new.next()].map(|n| n.expect("the walk ends"));
            (0..25).chain(next).for_each(|n| state.set(key(n), value));
            tables.write(state.checkpoint());
            assert!(state.walk_bytes(1) <= Some(BYTES_MAX));
        }
    }

    #[test]
    fn a_walk_that_has_not_read_all_has_no_end() {
        let mut state = State::new(SHARD, None, Arc::new(()));
        state.set(key(1), key(1));
        state.begin_walk(1);
        assert_eq!(state.end_walk(1), None);
    }
}
