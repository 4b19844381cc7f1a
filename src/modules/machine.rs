//! What a module is to the layer that replicates it: commands in, outcomes and record changes out.

use bytes::Bytes;
use kassa_contract::request::{self, Op};
use kassa_protocols::encoding;
use kassa_protocols::tables::{Change, State};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use smallvec::SmallVec;
use std::cell::RefCell;
use std::collections::BTreeMap;

/// One module's transition function: pure and deterministic in its arguments and the records.
///
/// [`Machine::rebuild`] makes it anew from the records. That loses its [`Machine::deferred`] records, unless they were saved.
pub trait Machine: Default {
    type Command: Clone + std::fmt::Debug + Serialize + DeserializeOwned;
    type Outcome: Clone + std::fmt::Debug;
    /// The table whose changes the layer above is told.
    const WATCHED: Option<u8> = None;
    /// The tables of the [`Machine::deferred`] records.
    const DEFERRED: &[u8] = &[];

    /// Runs one command. All checks come before the first change: a refusal changes nothing.
    fn execute(&mut self, command: &Self::Command, view: &mut State) -> Self::Outcome;

    /// Derives what is kept besides the records from the records, as `view` sees them.
    fn rebuild(&mut self, view: &State);

    /// The records that commands change in the machine alone: those of open transactions. Most of them end before the next
    /// checkpoint, and are never encoded. [`Saved`] writes the others to the state.
    fn deferred(&self) -> Records {
        Records::new()
    }
}

/// Values by key.
pub type Records = BTreeMap<Bytes, Bytes>;

/// A page ends with the element that reaches this size.
const PAGE_BYTES: usize = 256;

/// A list as the numbered pages of `table`. Each checkpoint writes over the same few keys.
///
/// A key for each element would leave a deletion marker for each, and a start would have to read past all of them.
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
    pages.collect()
}

/// The list that [`to_pages`] stored in `table`.
///
/// # Panics
/// As [`decode`].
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

/// A machine's deferred records, as its state has them.
#[derive(Debug, Default)]
pub struct Saved(Records);

impl Saved {
    /// Rebuilds the machine from the state. The build that wrote the pages may have split them elsewhere.
    pub fn load<M: Machine>(machine: &mut M, state: &State) -> Self {
        machine.rebuild(state);
        Self(M::DEFERRED.iter().flat_map(|&table| state.scan(&[table])).collect())
    }

    /// Gives the state all that the machine has deferred.
    pub fn save<M: Machine>(&mut self, machine: &M, state: &mut State) {
        let present = machine.deferred();
        debug_assert!(present.keys().all(|key| M::DEFERRED.contains(&key[0])), "a table is not in DEFERRED");
        self.changes(&present).for_each(|(key, value)| state.install(key, value));
        self.0 = present;
    }

    /// What the state lacks of the `present` records.
    pub fn changes(&self, present: &Records) -> impl Iterator<Item = Change> {
        let gone = self.0.keys().filter(|key| !present.contains_key(*key)).map(|key| (key.clone(), None));
        let changed = present.iter().filter(|(key, value)| self.0.get(*key) != Some(value));
        gone.chain(changed.map(|(key, value)| (key.clone(), Some(value.clone()))))
    }
}

/// What a command that is accepted and not applied may do to what a read tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    Nothing,
    Changes,
    /// It changes it, or begins what a later command may end without naming what is read.
    Begins,
}

/// A module that tells what single records say from any replica.
pub trait Readable: Machine {
    /// The command that reads what is asked for, if it is a single record.
    fn read_of(op: &Op) -> Option<Self::Command>;

    /// What `command` may do to what `read` tells, where all that is applied is known here.
    fn effect(&self, command: &Self::Command, read: &Self::Command) -> Effect;

    /// The answer to the client.
    fn answer(outcome: Self::Outcome) -> request::Outcome;
}

/// The format of every record below; a reader of an older version must still read it.
const RECORD_VERSION: u8 = 1;

/// What the buffer below keeps between two uses at the most; a larger record is rare.
const SCRATCH_BYTES_MAX: usize = 1 << 20;

thread_local! {
    static SCRATCH: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// The key of a record. Those of the usual ids take no allocation.
pub type Key = SmallVec<[u8; 72]>;

/// The key in `table` that consists of these parts.
#[must_use]
#[inline]
pub fn key_in(table: u8, parts: &[&[u8]]) -> Key {
    let mut key = Key::new();
    key.push(table);
    parts.iter().for_each(|part| key.extend_from_slice(part));
    key
}

/// Sets a record to what [`encode`] gives, without an allocation.
pub fn save<T: Serialize>(view: &mut State, key: &[u8], record: &T) {
    with_encoded(RECORD_VERSION, record, |value| view.set(key, value));
}

/// A record as stored: its version, then postcard.
///
/// # Panics
/// Never: postcard serializes every type used here into a growing buffer.
#[must_use]
pub fn encode<T: Serialize + ?Sized>(record: &T) -> Bytes {
    encode_as(RECORD_VERSION, record)
}

/// A record of a format of its own: its version, then postcard. Serialized into a buffer that is used again
/// and again, since to grow a new one for every record costs more than to copy it once.
///
/// # Panics
/// Never: postcard serializes every type used here into a growing buffer.
#[must_use]
pub fn encode_as<T: Serialize + ?Sized>(version: u8, record: &T) -> Bytes {
    with_encoded(version, record, Bytes::copy_from_slice)
}

fn with_encoded<T: Serialize + ?Sized, R>(version: u8, record: &T, take: impl FnOnce(&[u8]) -> R) -> R {
    SCRATCH.with_borrow_mut(|scratch| {
        let mut buffer = std::mem::take(scratch);
        buffer.clear();
        buffer.push(version);
        encoding::append(record, &mut buffer);
        let taken = take(&buffer);
        if buffer.capacity() <= SCRATCH_BYTES_MAX {
            *scratch = buffer;
        }
        taken
    })
}

/// The record that [`encode`] made.
///
/// # Panics
/// If it is of another version or does not decode: storage has verified its checksum and the store's
/// format, so that this is a bug, and serving on from a guess would be worse.
#[must_use]
pub fn decode<T: DeserializeOwned>(stored: &[u8]) -> T {
    postcard::from_bytes(body(stored)).expect(DECODES)
}

/// The elements of a list that [`encode`] made, one at a time.
///
/// # Panics
/// As [`decode`].
pub fn decode_each<T: DeserializeOwned>(stored: &[u8]) -> impl Iterator<Item = T> {
    let mut rest = postcard::Deserializer::from_bytes(body(stored));
    let count = usize::deserialize(&mut rest).expect(DECODES);
    (0..count).map(move |_| T::deserialize(&mut rest).expect(DECODES))
}

const DECODES: &str = "a record that passed its checksum decodes";

fn body(stored: &[u8]) -> &[u8] {
    let (version, body) = stored.split_first().expect("a stored record is not empty");
    assert!(
        *version == RECORD_VERSION,
        "a record has format version {version}, and this kassa knows {RECORD_VERSION}: start the pod with the kassa \
         that wrote it"
    );
    body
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
        type Outcome = ();
        const DEFERRED: &[u8] = b"l";
        fn execute(&mut self, (): &(), _: &mut State) {}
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
