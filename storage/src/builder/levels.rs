//! The levels of a store that is being built. Merges run on the writer's thread, so they never fall behind.
//!
//! Each flush adds a run to level 1. A level that has received [`TIER_RUNS`] runs is merged into one run, which moves to the next
//! level. The last level is kept for appended files. Level 0 is empty between calls, because fjall can only move a whole level.

use super::appender::Appender;
use crate::store::Store;
use lsm_tree::compaction::{CompactionStrategy, MoveDown, PullDown};
use lsm_tree::{AbstractTree, AnyTree, SeqNo, SequenceNumberCounter};
use std::sync::Arc;

/// With more runs in a level, records are rewritten less often, and a lookup asks more files.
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
        // Closing would flush the memtable to level 0, from where its file would move with the appended ones.
        self.flush()?;
        appender.close()?;
        self.compact(MoveDown(0, APPENDED_LEVEL))
    }

    /// Leaves at most one run in each level, as a pod's compaction expects.
    pub fn finish(&mut self) -> fjall::Result<()> {
        self.flush()?;
        assert!(self.runs(APPENDED_LEVEL) <= 1, "appended files do not overlap");
        let mut unmerged = (1..APPENDED_LEVEL).filter(|&level| self.runs(level) > 1);
        unmerged.try_for_each(|level| self.compact(PullDown(level, level)))
    }

    fn runs(&self, level: u8) -> usize {
        self.tree.current_version().level(level.into()).map_or(0, |level| level.run_count())
    }

    /// Nobody reads a snapshot, so replaced values, files and memtables are dropped at once.
    fn compact(&self, strategy: impl CompactionStrategy + 'static) -> fjall::Result<()> {
        Ok(self.tree.compact(Arc::new(strategy), SeqNo::MAX)?)
    }
}
