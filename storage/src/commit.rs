//! The group commit: the one place that writes.

use crate::compaction;
use crate::error::CommitError;
use crate::record::{HEADER_KEY, Header, SHARD_BYTES, full_key};
use crate::store::{State, Store};
use fjall::{AbstractTree, OwnedWriteBatch, PersistMode};
use std::ops::Range;
use std::sync::PoisonError;
use std::sync::atomic::Ordering;
use xxhash_rust::xxh3::xxh3_64;

/// A record's shard and key, and its value or `None` to delete it.
pub type Change<'a> = (u16, &'a [u8], Option<&'a [u8]>);

/// fjall stores the length of a key in 16 bits.
const KEY_BYTES_MAX: usize = u16::MAX as usize - SHARD_BYTES;

impl Store {
    /// Commits one batch, all or nothing, in which no key occurs twice. With `sync` it is on the disk when this returns.
    /// On an error the caller **aborts the process at once**.
    ///
    /// # Panics
    ///
    /// If a key is longer than 65,533 bytes or a shard's number is 65,535.
    pub fn commit<'a>(
        &self,
        changes: impl IntoIterator<Item = Change<'a>>,
        sync: bool,
    ) -> Result<(), CommitError> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if state.failed {
            return Err(CommitError::Failed);
        }
        std::thread::sleep(compaction::delay(&self.records));
        // Cleared at the end alone, so that an early return or a panic counts as a failure.
        state.failed = true;
        self.watched
            .watch(|| self.write(&mut state, changes.into_iter(), sync))
            .inspect_err(|_| self.suspect())
            .map_err(|source| CommitError::Database { dir: self.watched.dir().to_owned(), source })?;
        state.failed = false;
        if sync {
            self.watched.synced.store(state.commit, Ordering::Release);
            self.watched.watch(|| self.keys.save(self.watched.dir(), &self.records, state.commit));
        }
        Ok(())
    }

    /// Drops the table files that hold nothing but records of `shards`. Some records stay, and **older values of theirs may
    /// show again**, also deleted ones. So the caller deletes all that it finds there, before it uses these shards again.
    /// On an error the caller aborts the process at once.
    pub fn drop_files(&self, shards: Range<u16>) -> Result<(), CommitError> {
        let _no_commit = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        // The file with the newest header stays, so the preflight still finds that the tables reach the journals.
        let dropped = self.records.tree.drop_range(full_key(shards.start, &[])..full_key(shards.end, &[]));
        dropped.map_err(|source| CommitError::Database {
            dir: self.watched.dir().to_owned(),
            source: source.into(),
        })
    }

    fn write<'a>(
        &self,
        state: &mut State,
        changes: impl Iterator<Item = Change<'a>>,
        sync: bool,
    ) -> Result<(), fjall::Error> {
        let header = Header {
            commit: state.commit + 1,
            synced: self.watched.synced.load(Ordering::Acquire),
            // No record gets a lower number than this one, and only commits give numbers to records.
            seqno_floor: self.db.seqno(),
            previous_seqno: state.previous_seqno,
        };
        let mut writes = OwnedWriteBatch::with_capacity(self.db.clone(), changes.size_hint().0 + 1)
            .durability(sync.then_some(PersistMode::SyncData));
        // The header comes first: the preflight looks for it there.
        writes.insert(&self.records, HEADER_KEY, header.encode());
        for (shard, key, value) in changes {
            assert!(shard != u16::MAX, "shard 65,535 is kept for the header");
            assert!(key.len() <= KEY_BYTES_MAX, "a key of {} bytes is too long", key.len());
            match value {
                Some(value) => {
                    let key = full_key(shard, key);
                    self.keys.insert(xxh3_64(&key));
                    writes.insert(&self.records, key, value);
                }
                None => writes.remove(&self.records, full_key(shard, key)),
            }
        }
        writes.commit()?;
        (state.commit, state.previous_seqno) = (header.commit, header.seqno_floor);
        Ok(self.keys.renew(&self.records)?)
    }
}
