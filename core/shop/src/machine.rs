//! The interface between a module and the node that replicates it: a state machine that applies commands and answers
//! queries.

pub use super::record::{Key, decode, decode_each, encode, encode_as, key_in, save};

use super::batch::BatchRecord;
use super::context::{Context, View};
use super::ledger::{ColdRead, Ledger};
use super::record::{DECODES, RECORD_VERSION, body};
use bytes::Bytes;
use kassa_contract::ledger::LedgerTime;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::encoding;
use kassa_protocols::tables::{Change, State};
use serde::{Serialize, de::DeserializeOwned};
use std::collections::BTreeMap;
use std::fmt::Debug;

/// One module's rules. They are pure: a result depends only on the arguments and the records.
///
/// [`Machine::rebuild`] reconstructs the machine from the stored records, and so discards any in-memory state
/// ([`Machine::deferred`]) that has not been saved.
pub trait Machine: Default {
    /// A write. Commands are logged, and every replica applies them.
    type Command: Clone + Debug + PartialEq + Serialize + DeserializeOwned;
    /// A read. One replica answers a query, and logs nothing.
    type Query;
    /// The result of a command or a query. The default value is a bare acknowledgement.
    type Outcome: Clone + Debug + Default;
    /// The table, if any, whose changed records are reported to the node. Payment uses this so that the node can copy
    /// new receipts into the carts.
    const WATCHED: Option<u8> = None;
    /// The tables for the state that commands change only in memory, and that is saved at checkpoints (see
    /// [`Machine::deferred`]).
    const DEFERRED: &[u8] = &[];

    /// Applies one command. All checks come before the first change, so a refusal changes nothing.
    fn apply(&mut self, cx: &mut Context, command: &Self::Command) -> Self::Outcome;

    fn query(&self, view: &mut impl View, query: &Self::Query) -> Self::Outcome;

    /// The machine's next timer: a time on the cluster clock, and the command that the leader is to propose then. `now`
    /// is put into that command.
    ///
    /// The cluster clock is the time as estimated from all pods' clocks. The shard's two other clocks do not suit a timer.
    /// The time in the shard's log advances by at most a second per entry, so it lags in an idle shard. The ledger's
    /// time never goes back, so a wrong clock may have left it in the future.
    fn next_deadline(&self, _now: LedgerTime) -> Option<(LedgerTime, Self::Command)> {
        None
    }

    /// The disk read that a query has left to another thread, because it would block the event loop for too long.
    fn cold_read(_outcome: &Self::Outcome) -> Option<&ColdRead> {
        None
    }

    /// Applies one command outside of a pod.
    fn execute(&mut self, command: &Self::Command, state: &mut State) -> Self::Outcome {
        self.apply(&mut Context::new(state), command)
    }

    /// Rebuilds the machine's in-memory state from the records.
    fn rebuild(&mut self, view: &State);

    /// Encodes the state that commands change only in memory, such as open transactions. [`Saved`] writes these records
    /// at a checkpoint. Most transactions end before the next checkpoint, and so are never encoded.
    fn deferred(&self) -> Records {
        Records::new()
    }
}

/// Values by key.
pub type Records = BTreeMap<Bytes, Bytes>;

/// Elements are added to a page until it has at least this many bytes.
const PAGE_BYTES: usize = 256;

/// Encodes a list as numbered pages in `table`, so that each checkpoint overwrites the same few keys.
///
/// With a key for each element, each removal would leave a tombstone, and a starting pod would have to scan them all.
pub fn to_pages<T: Serialize>(table: u8, list: impl IntoIterator<Item = T>) -> Records {
    let mut list = list.into_iter().peekable();
    let pages = (0_u32..).map_while(|number| {
        list.peek()?;
        let mut page = vec![RECORD_VERSION];
        while let Some(element) = list.next_if(|_| page.len() < PAGE_BYTES) {
            encoding::append(&element, &mut page);
        }
        Some((Bytes::copy_from_slice(&key_in(table, &[&number.to_be_bytes()])), page.into()))
    });
    pages.collect_tree()
}

/// The list that [`to_pages`] stored in `table`.
///
/// # Panics
/// If a page has an unknown version or does not decode.
#[must_use]
pub fn from_pages<T: DeserializeOwned>(table: u8, view: &State) -> Vec<T> {
    let mut list = Vec::new();
    for (_, page) in view.scan(&[table]) {
        let mut rest = body(&page);
        while !rest.is_empty() {
            let element;
            (element, rest) = postcard::take_from_bytes(rest).expect(DECODES);
            list.push(element);
        }
    }
    list
}

/// The last saved copy of a machine's in-memory state ([`Machine::deferred`]). The next checkpoint compares the state
/// with this copy, and writes only the differences.
#[derive(Debug, Default)]
pub struct Saved(Records);

impl Saved {
    /// Rebuilds the machine from `state`, and remembers the records of its in-memory state exactly as they are stored,
    /// so that the next save can delete the obsolete ones. Encoding the machine again could give other keys, since
    /// another release may have split lists into pages differently.
    pub fn load<M: Machine>(machine: &mut M, state: &State) -> Self {
        machine.rebuild(state);
        Self(M::DEFERRED.iter().flat_map(|&table| state.scan(&[table])).collect_tree())
    }

    /// Writes to `state` what the machine has changed only in memory since the last save.
    pub fn save<M: Machine>(&mut self, machine: &M, state: &mut State) {
        let present = machine.deferred();
        debug_assert!(present.keys().all(|key| M::DEFERRED.contains(&key[0])), "a table is not in DEFERRED");
        self.changes(&present).for_each(|(key, value)| state.install(key, value));
        self.0 = present;
    }

    /// The writes and deletions that turn the saved records into the `present` ones.
    pub fn changes(&self, present: &Records) -> impl Iterator<Item = Change> {
        let gone = self.0.keys().filter(|key| !present.contains_key(*key)).map(|key| (key.clone(), None));
        let changed = present.iter().filter(|(key, value)| self.0.get(*key) != Some(value));
        gone.chain(changed.map(|(key, value)| (key.clone(), Some(value.clone()))))
    }
}

/// How a command that is accepted, but not yet applied, may affect the answer to a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    Nothing,
    Changes,
    /// The command begins a transaction on the queried record. The later command that ends the transaction may change
    /// the answer too, although it does not name the record.
    Begins,
}

/// A module whose records are spread over shards: items or users.
pub trait Sharded: Machine {
    /// How the unapplied `command` may affect the answer to `query`, given this replica's current state.
    ///
    /// Some reads are answered by a majority of the replicas instead of the leader. Such a read has to wait for the
    /// commands that may affect its answer.
    fn effect(&self, command: &Self::Command, query: &Self::Query) -> Effect;

    /// The command that logs the batch of test data. `None` if this shard already has the batch, or a newer one that
    /// overwrites all of it.
    fn load_command(&self, batch: &BatchRecord) -> Option<Self::Command>;

    /// The command that advances the time with which ledger entries are stamped. A shard writes no ledger entries until
    /// it has applied the first such command.
    fn clock_command(time: LedgerTime) -> Self::Command;

    fn trim_command(before: LedgerTime) -> Self::Command;

    fn ledger(&self) -> &Ledger;
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_protocols::ids::Shard;
    use std::sync::Arc;

    #[derive(Default)]
    struct List(Vec<u64>);

    impl Machine for List {
        type Command = ();
        type Query = ();
        type Outcome = ();
        const DEFERRED: &[u8] = b"l";
        fn apply(&mut self, _: &mut Context, (): &()) {}
        fn query(&self, _: &mut impl View, (): &()) {}
        fn rebuild(&mut self, view: &State) {
            self.0 = from_pages(b'l', view);
        }
        fn deferred(&self) -> Records {
            to_pages(b'l', &self.0)
        }
    }

    #[test]
    fn a_list_that_grows_and_shrinks_is_read_back_in_order() {
        let (mut state, mut saved) = (State::new(Shard::CLUSTER, None, Arc::new(())), Saved::default());
        for list in [0..1, 0..20_000, 19_990..20_010, 0..0, 5..7].map(|range| List(range.collect())) {
            saved.save(&list, &mut state);
            let mut again = List::default();
            saved = Saved::load(&mut again, &state);
            assert_eq!(again.0, list.0);
        }
    }

    #[test]
    fn pages_of_another_size_are_replaced() {
        let (mut state, mut list) = (State::new(Shard::CLUSTER, None, Arc::new(())), List::default());
        (0..3).for_each(|number| state.set([b'l', 0, 0, 0, number], [RECORD_VERSION, number]));
        let mut saved = Saved::load(&mut list, &state);
        list.0.pop();
        saved.save(&list, &mut state);
        assert_eq!(from_pages::<u64>(b'l', &state), [0, 1]);
    }

    #[test]
    fn other_elements_take_the_same_keys() {
        assert!(to_pages(b'l', 1_000..2_000_u64).keys().eq(to_pages(b'l', 2_000..3_000_u64).keys()));
    }
}
