//! Atomic commits of batches. All of a running pod's writes to a store go through here.

use crate::compaction;
use crate::error::CommitError;
use crate::filter::key_hash;
use crate::generations::{Generations, is_staged};
use crate::record::{GENERATIONS_KEY, HEADER_KEY, Header, PREFIX_BYTES};
use crate::store::{State, Store};
use fjall::{OwnedWriteBatch, PersistMode, UserKey};
use std::sync::PoisonError;
use std::sync::atomic::Ordering;

/// A record's shard and key, and its value or `None` to delete it.
pub type Change<'a> = (u16, &'a [u8], Option<&'a [u8]>);

/// fjall stores the length of a key in 16 bits.
const KEY_BYTES_MAX: usize = u16::MAX as usize - PREFIX_BYTES;
/// The most changes for which a write batch allocates memory in advance. The expected number is the upper bound of an
/// iterator's size hint, which may be far too high.
const RESERVED_CHANGES_MAX: usize = 64 << 10;

impl Store {
    /// Commits one batch atomically. The batch must not repeat a key. With `sync`, the batch is durable when this
    /// returns. On an error the caller must **abort the process at once**.
    ///
    /// # Panics
    ///
    /// If a key is longer than 65,529 bytes, a shard's number is 65,535, or a staged copy has not begun.
    pub fn commit<'a>(
        &self,
        changes: impl IntoIterator<Item = Change<'a>>,
        sync: bool,
    ) -> Result<(), CommitError> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let generations = self.generations.get();
        self.commit_full_keys(&mut state, with_full_keys(changes, &generations, None), sync)
    }

    /// Begins an empty staged copy of `shard`, unless the shard has one. It is read, written and cleared under the number
    /// [`crate::staged`]. A staged copy is lost when the store is closed. On an error the caller aborts the process at once.
    pub fn stage(&self, shard: u16) -> Result<(), CommitError> {
        let _state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let mut generations = self.generations.get();
        generations.stage(shard, &self.records).map_err(|source| self.failure(source))?;
        self.generations.set(generations);
        Ok(())
    }

    /// Commits and syncs a batch like [`Self::commit`]. In the same atomic write, each of the `shards` is replaced by its staged
    /// copy.
    ///
    /// # Panics
    ///
    /// If one of the shards has no staged copy.
    pub fn commit_and_switch<'a>(
        &self,
        changes: impl IntoIterator<Item = Change<'a>>,
        shards: &[u16],
    ) -> Result<(), CommitError> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let (before, mut after) = (self.generations.get(), self.generations.get());
        shards.iter().for_each(|&shard| after.switch(shard));
        self.commit_full_keys(&mut state, with_full_keys(changes, &before, Some(&after.encode())), true)?;
        self.generations.set(after);
        Ok(())
    }

    /// Deletes all records of these shards or staged copies, all or nothing. It costs one synced commit, however large they are.
    /// On an error the caller aborts the process at once.
    pub fn clear(&self, shards: &[u16]) -> Result<(), CommitError> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let mut generations = self.generations.get();
        let cleared = shards.iter().try_for_each(|&shard| generations.clear(shard, &self.records));
        cleared.map_err(|source| self.failure(source))?;
        self.commit_full_keys(
            &mut state,
            with_full_keys([], &generations, Some(&generations.encode())),
            true,
        )?;
        self.generations.set(generations);
        Ok(())
    }

    fn failure(&self, source: fjall::Error) -> CommitError {
        self.suspect();
        CommitError::Database { dir: self.watched.dir().to_owned(), source }
    }

    fn commit_full_keys<'a>(
        &self,
        state: &mut State,
        changes: impl Iterator<Item = (UserKey, Option<&'a [u8]>)>,
        sync: bool,
    ) -> Result<(), CommitError> {
        if state.failed {
            return Err(CommitError::Failed);
        }
        std::thread::sleep(compaction::delay(&self.records));
        // The flag is cleared only on success, so that all later commits fail after an early return or a panic.
        state.failed = true;
        self.watched.watch(|| self.write(state, changes, sync)).map_err(|source| self.failure(source))?;
        state.failed = false;
        if sync {
            self.watched.synced.store(state.commit, Ordering::Release);
            self.watched.watch(|| self.keys.save(self.watched.dir(), &self.records, state.commit));
        }
        Ok(())
    }

    fn write<'a>(
        &self,
        state: &mut State,
        changes: impl Iterator<Item = (UserKey, Option<&'a [u8]>)>,
        sync: bool,
    ) -> Result<(), fjall::Error> {
        let header = Header {
            commit: state.commit + 1,
            synced: self.watched.synced.load(Ordering::Acquire),
            // A lower bound for this batch's sequence number. Flushes and merges may advance the counter, but add no
            // records.
            seqno_floor: self.db.seqno(),
            previous_seqno: state.previous_seqno,
        };
        debug_assert!(header.synced < header.commit, "only earlier batches can be synced");
        let capacity = changes.size_hint().1.unwrap_or(0).min(RESERVED_CHANGES_MAX);
        let mut writes = OwnedWriteBatch::with_capacity(self.db.clone(), capacity + 1)
            .durability(sync.then_some(PersistMode::SyncData));
        // The header must be the batch's first record, where the startup check (`preflight`) expects it.
        writes.insert(&self.records, HEADER_KEY, header.encode());
        for (key, value) in changes {
            match value {
                Some(value) => {
                    self.keys.insert(key_hash(&key));
                    writes.insert(&self.records, key, value);
                }
                None => writes.remove(&self.records, key),
            }
        }
        writes.commit()?;
        (state.commit, state.previous_seqno) = (header.commit, header.seqno_floor);
        Ok(self.keys.renew(&self.records)?)
    }
}

/// The changes with their keys as they are stored, followed by the record of the generations if one is given.
fn with_full_keys<'a: 'b, 'b>(
    changes: impl IntoIterator<Item = Change<'a>>,
    generations: &Generations,
    record: Option<&'b [u8]>,
) -> impl Iterator<Item = (UserKey, Option<&'b [u8]>)> {
    let changes = changes.into_iter().map(|(shard, key, value)| {
        let prefix = generations.prefix(shard);
        assert!(shard != u16::MAX, "shard 65,535 is kept for the header");
        assert!(!is_staged(prefix.shard), "the staged copy {shard} has not begun");
        assert!(key.len() <= KEY_BYTES_MAX, "a key of {} bytes is too long", key.len());
        (prefix.with_full_key(key, UserKey::new), value)
    });
    changes.chain(record.map(|record| (GENERATIONS_KEY.into(), Some(record))))
}
