//! Access to a shard's records: commands write through a [`Context`], and queries read through a [`View`].

use super::keys;
use super::record::decode;
use bytes::Bytes;
use kassa_contract::request::{Answer, Refusal};
use kassa_protocols::ids::{Incarnation, OpId};
use kassa_protocols::tables::State;
use kassa_protocols::time::ShardTime;
use serde::de::DeserializeOwned;

/// The environment in which a command is applied.
pub struct Context<'a> {
    pub records: &'a mut State,
}

impl<'a> Context<'a> {
    pub const fn new(records: &'a mut State) -> Self {
        Self { records }
    }

    /// The time of the log entry that holds the command. All replicas see the same.
    #[must_use]
    pub const fn time(&self) -> ShardTime {
        self.records.time
    }

    /// Runs `rule` at most once for this idempotency key and this incarnation of the item or user that the request
    /// changes. A repeated request gets the stored answer of the first.
    ///
    /// # Errors
    /// The refusal of `rule`, which is not stored.
    pub fn once(
        &mut self,
        key: OpId,
        incarnation: Incarnation,
        rule: impl FnOnce(&mut Self) -> Result<Answer, Refusal>,
    ) -> Result<Answer, Refusal> {
        if let Some(answer) = keys::find(self.records, key, incarnation) {
            return Ok(answer);
        }
        rule(self).inspect(|answer| keys::remember(self.records, key, incarnation, answer))
    }
}

/// A shard's records, for reading only.
pub trait View {
    /// Calls `look` with the record's stored value, if the record exists.
    fn read<R>(&mut self, key: &[u8], look: impl FnOnce(&[u8]) -> R) -> Option<R>;

    fn record<T: DeserializeOwned>(&mut self, key: &[u8]) -> Option<T> {
        self.read(key, decode)
    }

    /// A record's stored value, if it can be had without a read of the disk.
    fn in_memory(&mut self, key: &[u8]) -> Option<Bytes>;

    /// Reads a record's stored value without caching it.
    fn peek(&mut self, key: &[u8]) -> Option<Bytes>;

    /// Lists up to `count_max` records under `prefix` with keys above `after`, in key order. The page ends early once
    /// its size reaches [`PAGE_BYTES_MAX`].
    fn list(&self, prefix: &[u8], after: &[u8], count_max: usize) -> Listed;
}

/// The size limit of a page. Queries run on the event loop, and their answers have to fit into one message.
pub const PAGE_BYTES_MAX: usize = 256 << 10;

/// One page of records. Even an empty page may be followed by more.
#[derive(Debug, PartialEq, Eq)]
pub struct Listed {
    pub records: Vec<(Bytes, Bytes)>,
    /// The key after which the next page begins, if there may be one.
    pub next: Option<Bytes>,
}

impl View for State {
    fn read<R>(&mut self, key: &[u8], look: impl FnOnce(&[u8]) -> R) -> Option<R> {
        Self::read(self, key, look)
    }

    fn in_memory(&mut self, key: &[u8]) -> Option<Bytes> {
        Self::in_memory(self, key)
    }

    fn peek(&mut self, key: &[u8]) -> Option<Bytes> {
        Self::peek(self, key)
    }

    fn list(&self, prefix: &[u8], after: &[u8], count_max: usize) -> Listed {
        let count_max = count_max.max(1);
        let (mut page, last) = self.page(prefix, &Bytes::copy_from_slice(after), count_max, PAGE_BYTES_MAX);
        // The page can exceed `count_max`, since records that are only in memory are added to those from the disk.
        let cut = (page.records.len() > count_max).then(|| page.records[count_max - 1].0.clone());
        page.records.truncate(count_max);
        Listed { records: page.records, next: cut.or((!page.at_end).then_some(last)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_protocols::ids::Shard;
    use std::sync::Arc;

    fn state() -> State {
        State::new(Shard::CLUSTER, None, Arc::new(()))
    }

    fn page_sizes(state: &State, count_max: usize) -> Vec<usize> {
        let (mut sizes, mut next) = (Vec::new(), Some(Bytes::new()));
        while let Some(after) = next {
            let page = state.list(b"a", &after, count_max);
            assert!(page.records.iter().all(|(key, _)| key[0] == b'a' && *key > after));
            sizes.push(page.records.len());
            next = page.next;
        }
        sizes
    }

    #[test]
    fn a_page_ends_at_its_count_or_its_bytes() {
        let mut state = state();
        state.set(b"b", b"of another table");
        (0..7).for_each(|n| state.set([b'a', n], b"small"));
        assert_eq!(page_sizes(&state, 3), [3, 3, 1]);
        (0..7).for_each(|n| state.set([b'a', n], vec![0; PAGE_BYTES_MAX / 2]));
        assert_eq!(page_sizes(&state, 3), [2, 2, 2, 1]);
    }

    #[test]
    fn a_key_repeats_an_answer_and_not_a_refusal() {
        let (mut state, mut runs) = (state(), Vec::new());
        let mut cx = Context::new(&mut state);
        let mut run = |incarnation, result| {
            cx.once(OpId(7), Incarnation(incarnation), |_| {
                runs.push(incarnation);
                result
            })
        };
        assert_eq!(run(0, Err(Refusal::InsufficientCredit)), Err(Refusal::InsufficientCredit));
        assert_eq!(run(0, Ok(Answer::Loaded(1))), Ok(Answer::Loaded(1)));
        assert_eq!(run(0, Ok(Answer::Loaded(2))), Ok(Answer::Loaded(1)));
        assert_eq!(run(1, Ok(Answer::Loaded(3))), Ok(Answer::Loaded(3)));
        assert_eq!(runs, [0, 0, 1]);
    }
}
