//! Computes the changes that turn a replica's records into those of an incoming snapshot. Only these changes are kept
//! in memory during the transfer.

use super::{Change, State};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};

/// How many local records are read at a time.
const PAGE_RECORDS: usize = 512;

/// Invariant: up to the key `upto`, the local records with `changes` applied equal the snapshot received so far. The
/// local records must not change during the transfer.
#[derive(Debug, Default)]
pub struct Difference {
    changes: BTreeMap<Bytes, Option<Bytes>>,
    bytes: usize,
    upto: Bytes,
    /// Read-ahead of local records after `upto`, the last key read, and whether the scan has reached the end.
    own: VecDeque<(Bytes, Bytes)>,
    read: Bytes,
    at_end: bool,
}

impl Difference {
    /// Adds the next records of the snapshot. A key may be repeated with a newer value.
    pub fn add(&mut self, state: &State, records: Vec<Change>) {
        for (key, value) in records {
            if key > self.upto {
                self.upto = key.clone();
                self.delete_own(state, |own| *own < key);
                if self.next_own(state, |own| *own == key).map(|(_, own)| own) == value {
                    continue;
                }
            }
            self.change(key, value);
        }
    }

    /// Returns the changes to apply. Call this once the whole snapshot has arrived.
    pub fn finish(mut self, state: &State) -> impl Iterator<Item = Change> + use<> {
        self.delete_own(state, |_| true);
        self.changes.into_iter()
    }

    #[must_use]
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    fn delete_own(&mut self, state: &State, is_gone: impl Fn(&Bytes) -> bool) {
        while let Some((key, _)) = self.next_own(state, &is_gone) {
            self.change(key, None);
        }
    }

    fn next_own(&mut self, state: &State, is_wanted: impl Fn(&Bytes) -> bool) -> Option<(Bytes, Bytes)> {
        while self.own.is_empty() && !self.at_end {
            let (page, read) = state.page(&[], &self.read, PAGE_RECORDS, usize::MAX);
            self.own = page.records.into();
            self.read = read;
            self.at_end = page.at_end;
        }
        self.own.pop_front_if(|(key, _)| is_wanted(key))
    }

    fn change(&mut self, key: Bytes, value: Option<Bytes>) {
        self.bytes += key.len() + value.as_ref().map_or(0, Bytes::len);
        self.changes.insert(key, value);
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::Tables;
    use super::*;
    use crate::ids::Shard;
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn change((key, value): (u16, Option<u8>)) -> Change {
        (key.to_be_bytes().to_vec().into(), value.map(|value| vec![value].into()))
    }

    fn changes() -> impl Strategy<Value = Vec<Change>> {
        vec((0..1_300_u16, proptest::option::of(0..3_u8)).prop_map(change), 0..20)
    }

    fn replica(changes: Vec<Change>) -> State {
        let tables = Tables::default();
        tables.write((0..1_200).map(|key| change((key, Some(0)))).collect());
        let mut state = State::new(Shard::CLUSTER, None, tables.disk());
        changes.into_iter().for_each(|(key, value)| state.install(key, value));
        state
    }

    proptest! {
        #[test]
        fn it_makes_the_copy_and_holds_no_more(here in changes(), there in changes(), late in changes()) {
            let changed = here.len() + there.len() + late.len();
            let (mut own, mut source, mut difference) = (replica(here), replica(there), Difference::default());
            difference.add(&own, source.scan(&[]).into_iter().map(|(key, value)| (key, Some(value))).collect());
            difference.add(&own, late.clone());
            late.into_iter().for_each(|(key, value)| source.install(key, value));
            prop_assert!(difference.bytes() <= 3 * changed);
            difference.finish(&own).for_each(|(key, value)| own.install(key, value));
            prop_assert_eq!(own.scan(&[]), source.scan(&[]));
        }
    }
}
