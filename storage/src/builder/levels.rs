//! Manages the levels of the LSM tree of a store that is being built. Files are merged on the thread that writes the records, so
//! merging never falls behind writing.
//!
//! A *run* is a set of files whose keys do not overlap. Each flush of the memtable adds a run to level 1. A level that has
//! received [`TIER_RUNS`] runs is merged into one run, which moves to the next level. The last level is reserved for the files of
//! an [`Appender`], which bypass the memtable.
//!
//! fjall puts all new files into level 0, and can only move a level as a whole. So each call empties level 0 again, to keep the
//! two kinds of files apart.

use super::appender::Appender;
use crate::store::Store;
use lsm_tree::compaction::{CompactionStrategy, MoveDown, PullDown};
use lsm_tree::{AbstractTree, AnyTree, SeqNo, SequenceNumberCounter};
use std::sync::Arc;

/// How many sorted runs of files a level collects before they are merged. With a higher number, records are rewritten less often,
/// but a lookup has to search more files.
const TIER_RUNS: u64 = 6;
pub const APPENDED_LEVEL: u8 = 6;

pub struct Levels {
    pub tree: AnyTree,
    seqno: SequenceNumberCounter,
    memtable_bytes_max: u64,
    flushes: u64,
}

impl Levels {
    pub fn new(store: &Store, memtable_bytes_max: u64) -> Self {
        let (tree, seqno) = (store.records.tree.clone(), store.db.supervisor.seqno.clone());
        Self { tree, seqno, memtable_bytes_max, flushes: 0 }
    }

    pub fn put(&mut self, key: &[u8], value: Option<&[u8]>) -> fjall::Result<()> {
        let (_, memtable_bytes) = match value {
            Some(value) => self.tree.insert(key, value, self.seqno.next()),
            None => self.tree.remove(key, self.seqno.next()),
        };
        if memtable_bytes > self.memtable_bytes_max { self.flush() } else { Ok(()) }
    }

    pub fn flush(&mut self) -> fjall::Result<()> {
        if self.tree.active_memtable().is_empty() {
            return Ok(());
        }
        self.tree.flush_active_memtable(SeqNo::MAX)?;
        self.compact(MoveDown(0, 1))?;
        self.flushes += 1;
        let is_full = |level: &u8| self.flushes.is_multiple_of(TIER_RUNS.pow((*level).into()));
        for level in (1..APPENDED_LEVEL).take_while(is_full) {
            self.compact(PullDown(level, level))?;
            if level + 1 < APPENDED_LEVEL {
                self.compact(MoveDown(level, level + 1))?;
            }
        }
        Ok(())
    }

    pub fn add_appended(&mut self, mut appender: Appender) -> fjall::Result<()> {
        // Flush the memtable first. Otherwise closing the appender would flush it to level 0, and the move below would take the
        // memtable's file to the last level, which is only for the files of appenders.
        self.flush()?;
        appender.close()?;
        self.compact(MoveDown(0, APPENDED_LEVEL))
    }

    /// Flushes the memtable, and merges each level until no two of its files overlap. The compaction of a running pod expects
    /// that layout.
    pub fn finish(&mut self) -> fjall::Result<()> {
        self.flush()?;
        assert!(self.runs(APPENDED_LEVEL) <= 1, "appended files do not overlap");
        let mut unmerged = (1..APPENDED_LEVEL).filter(|&level| self.runs(level) > 1);
        unmerged.try_for_each(|level| self.compact(PullDown(level, level)))
    }

    fn runs(&self, level: u8) -> usize {
        self.tree.current_version().level(level.into()).map_or(0, |level| level.run_count())
    }

    /// Merges or moves files as `strategy` says.
    ///
    /// `SeqNo::MAX` lets the tree drop replaced values, files and memtables at once. That is safe because nobody reads an older
    /// snapshot of a store that is being built.
    fn compact(&self, strategy: impl CompactionStrategy + 'static) -> fjall::Result<()> {
        Ok(self.tree.compact(Arc::new(strategy), SeqNo::MAX)?)
    }
}
