//! The levels of a store's LSM tree, and the moves between them.

use super::policy::{FILE_BYTES, LEVELS};
use fjall::{AbstractTree, Database, Keyspace};
use lsm_tree::compaction::{CompactionStrategy, MoveDown};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// A handle to a store's LSM tree.
pub struct Tree {
    pub dir: PathBuf,
    pub db: Database,
    pub records: Keyspace,
    /// Set from the start of a merge until the files that it has replaced are deleted.
    pub is_merging: AtomicBool,
}

impl Tree {
    pub const fn new(dir: PathBuf, db: Database, records: Keyspace) -> Self {
        Self { dir, db, records, is_merging: AtomicBool::new(false) }
    }

    /// Moves the files of level `from` to level `to` without rewriting them. They become its newest runs, so they must pass no
    /// other level with files, and may move up only into a level without records.
    pub fn move_runs(&self, from: usize, to: usize) -> fjall::Result<()> {
        assert!(self.can_move(from, to), "fjall would take several runs for one, and miss their keys");
        Ok(self.run(MoveDown(number(from), number(to)))?)
    }

    /// Whether [`Self::move_runs`] is possible. fjall sorts the moved files into runs again only if their new level has files.
    pub fn can_move(&self, from: usize, to: usize) -> bool {
        self.runs(from) <= 1 || self.runs(to) > 0
    }

    /// The garbage-collection watermark: no reader needs values that were overwritten before this sequence number.
    pub fn oldest_read(&self) -> u64 {
        self.db.supervisor.snapshot_tracker.get_seqno_safe_to_gc()
    }

    pub fn runs(&self, level: usize) -> usize {
        self.records.tree.current_version().level(level).map_or(0, |level| level.run_count())
    }

    pub fn bytes(&self, level: usize) -> u64 {
        self.records.tree.current_version().level(level).map_or(0, |level| level.size())
    }

    /// The first level from `level` on that has files.
    pub fn first_filled(&self, level: usize) -> Option<usize> {
        (level..LEVELS).find(|&level| self.runs(level) > 0)
    }

    /// The free space that the next merge of level 0 needs. An eighth is added for what the pod writes meanwhile.
    pub fn first_merge_bytes(&self) -> u64 {
        (self.bytes(0) + self.bytes(1)) / 8 * 9
    }

    /// Whether level 0 adds so much to the headroom that a short disk should have it merged, however few files it has.
    pub fn is_first_level_large(&self) -> bool {
        self.bytes(0) >= FILE_BYTES / 2
    }

    pub fn run(&self, strategy: impl CompactionStrategy + 'static) -> lsm_tree::Result<()> {
        self.records.tree.compact(Arc::new(strategy), self.oldest_read())
    }
}

pub fn number(level: usize) -> u8 {
    level.try_into().expect("there are seven levels")
}
