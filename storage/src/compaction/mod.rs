//! Compaction: merges table files, so that a lookup reads few of them and overwritten records leave the disk.
//!
//! A *run* is a set of files whose keys do not overlap. Each flush adds one to level 0. Each other level has one run, the
//! newest data first:
//!
//! 1. When level 0 is full, it is merged into level 1.
//! 2. `policy` names a level, and the runs above it move down to it. That writes no record.
//! 3. If that level has several runs now, a thread of its own merges them slowly (`merge`). The levels above go on meanwhile.
//! 4. `replaced` deletes the old files.
//!
//! All compaction state follows from the files, so a restart can resume after any step. fjall's own strategy merges one
//! file at a time into the next level, which rewrites randomly ordered keys far more often. It is used only for the
//! last level, when the disk lacks the space to merge that level as a whole.

mod merge;
mod policy;
mod replaced;
#[cfg(test)]
mod tests;

use crate::background::Background;
use crate::error::CommitError;
use crate::generations::Durable;
use crate::record::{GENERATIONS_KEY, Prefix};
use crate::scrub;
use crate::watchdog::{Fault, OnFault};
use fjall::compaction::Leveled;
use fjall::{AbstractTree, Database, Keyspace};
use lsm_tree::Table;
use merge::{Pace, Tree};
use policy::{FREE_PARTS, LAST, LEVELS, Level, Shape};
pub use replaced::{Replaced, spare_bytes};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

/// By default, level 0 is merged once flushes have put this many files there: see
/// [`crate::Options::first_level_files`].
pub const FIRST_LEVEL_FILES: usize = 16;
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// After this many polls without a change, the compactor polls less often. Filling level 0 takes far longer than the
/// slower interval.
const IDLE_LOOKS: u32 = 20;
const LOOK_IDLE_EVERY: Duration = Duration::from_secs(1);
/// Compaction waits this long after a start, because the pod needs its processors and disk to catch up.
const REST_AT_START: Duration = Duration::from_millis(if cfg!(debug_assertions) { 100 } else { 3_000 });
/// The delay between clearing a shard and the merge that removes its records. Shards often leave in a series, and then
/// share one merge.
const PURGE_AFTER: Duration = Duration::from_secs(if cfg!(debug_assertions) { 1 } else { 15 });
/// From this many files in level 0 on, commits are delayed so that compaction can catch up. At 30 files, fjall halts
/// all writes.
const BEHIND_FILES: usize = 20;
const DELAY_MIN: Duration = Duration::from_millis(8);
const DELAY_DOUBLINGS_MAX: usize = 8;

/// Backpressure: how long a commit should wait for compaction. Many short waits avoid fjall's write halt, which would
/// look like a hung disk.
pub fn delay(records: &Keyspace) -> Duration {
    let behind = records.tree.l0_run_count().checked_sub(BEHIND_FILES);
    behind.map_or(Duration::ZERO, |files| DELAY_MIN * (1 << files.min(DELAY_DOUBLINGS_MAX)))
}

/// A strategy whose levels are never full, so that fjall's own worker only flushes. The worker would still move a file
/// that overlaps no other, but all flushed files overlap in the batch header's key.
pub fn never() -> Arc<Leveled> {
    Arc::new(Leveled::default().with_l0_threshold(u8::MAX).with_table_target_size(1 << 50))
}

pub fn start(
    dir: &Path,
    (db, records): (&Database, &Keyspace),
    generations: Arc<Durable>,
    replaced: Replaced,
    first_level_files: usize,
    on_fault: OnFault,
) -> io::Result<Background> {
    let (dir, mut compactor) = (
        dir.to_owned(),
        Compactor { replaced, first_level_files, ..Compactor::new(db, records, generations) },
    );
    let can_wait = delay(records).is_zero() && replaced::has_room(&dir);
    let mut pause = if can_wait { REST_AT_START } else { LOOK_EVERY };
    Background::start("store-compact", move |stop| {
        let mut looks = Looks::default();
        while !stop.comes_within(pause) {
            let has_work = !compactor.merges.is_empty() || !compactor.replaced.is_empty();
            pause = looks.next_pause(compactor.tree.db.seqno(), has_work);
            if let Err(source) = compactor.step(replaced::free_bytes(&dir) / FREE_PARTS) {
                scrub::suspect(&dir);
                return on_fault(Fault::Compaction(CommitError::Database { dir, source }));
            }
        }
    })
}

/// Chooses the compactor's polling interval, which grows while the store is idle.
#[derive(Default)]
struct Looks {
    /// The store's sequence number at the last poll.
    seqno: u64,
    idle_looks: u32,
}

impl Looks {
    fn next_pause(&mut self, seqno: u64, has_work: bool) -> Duration {
        let is_idle = std::mem::replace(&mut self.seqno, seqno) == seqno && !has_work;
        self.idle_looks = if is_idle { self.idle_looks.saturating_add(1) } else { 0 };
        if self.idle_looks >= IDLE_LOOKS { LOOK_IDLE_EVERY } else { LOOK_EVERY }
    }
}

struct Compactor {
    tree: Tree,
    first_level_files: usize,
    generations: Arc<Durable>,
    /// The running background merges, by level.
    merges: BTreeMap<usize, Merge>,
    replaced: Replaced,
    /// The sequence number of the last commit that cleared a shard, and when the compactor first saw it.
    cleared: (u64, Instant),
}

struct Merge {
    hurry: Arc<AtomicBool>,
    result: Receiver<fjall::Result<()>>,
    _thread: Background,
}

impl Compactor {
    fn new(db: &Database, records: &Keyspace, generations: Arc<Durable>) -> Self {
        let tree = Tree { db: db.clone(), records: records.clone() };
        let (merges, replaced) = Default::default();
        Self {
            tree,
            first_level_files: FIRST_LEVEL_FILES,
            generations,
            merges,
            replaced,
            cleared: (0, Instant::now()),
        }
    }

    fn step(&mut self, room: u64) -> fjall::Result<()> {
        for level in 0..LEVELS {
            if let Some(result) = self.merges.get(&level).and_then(|merge| merge.result.try_recv().ok()) {
                self.merges.remove(&level);
                result?;
            }
        }
        self.replaced.step(&self.tree)?;
        let purges = self.prepare_purge()?;
        if self.shape(room).needs_file_merge() {
            self.hurry_down_to(LAST);
        }
        if self.tree.runs(0) >= self.first_level_files {
            self.merge_first_level(room)?;
        } else if self.merges.is_empty() && self.shape(room).must_free_space() {
            self.tree.merge_file()?;
        }
        if let Some((first, last)) = self.garbage_file() {
            // fjall drops files only while nothing is being merged.
            self.hurry_down_to(LAST);
            if self.merges.is_empty() {
                return Ok(self
                    .tree
                    .records
                    .tree
                    .drop_range(first.encode()..last.next_generation().encode())?);
            }
        }
        if let Some(to) = self.destination(room, purges) {
            // Move the deepest level, which has the oldest data, first. Lookups then still find newer values first.
            let mut filled = (1..to).rev().filter(|&from| self.tree.runs(from) > 0);
            filled.try_for_each(|from| self.tree.move_run(from, to))?;
        }
        (2..LEVELS).try_for_each(|level| self.begin_merge(level))
    }

    fn merge_first_level(&self, room: u64) -> fjall::Result<()> {
        self.tree.merge(0, 1, None)?;
        // If the disk lacks room for a full merge, merge one file into the last level. That takes more data out of the
        // upper levels than level 0 has just added. Skip it during a background merge, which would keep the replaced
        // files on disk.
        let shape = self.shape(room);
        if shape.needs_file_merge() && shape.allows_file_merge() && self.merges.is_empty() {
            self.tree.merge_file()?;
        }
        Ok(())
    }

    /// The level that the runs above it should move down to, if any. Runs never move into or past a level that is being
    /// merged.
    fn destination(&self, room: u64, purges: bool) -> Option<usize> {
        let shape = self.shape(room);
        let busy = (2..LEVELS).find(|&level| self.is_busy(level)).unwrap_or(LEVELS);
        let wanted = if purges && shape.fits() { LAST } else { shape.destination(LEVELS)? };
        self.hurry_down_to(wanted);
        if wanted < busy { Some(wanted) } else { shape.destination(busy) }
    }

    fn shape(&self, room: u64) -> Shape {
        let mut shape = Shape { room, ..Shape::default() };
        for (level, files) in
            shape.levels.iter_mut().zip(self.tree.records.tree.current_version().iter_levels())
        {
            *level = Level { bytes: files.size(), runs: files.run_count() };
        }
        shape
    }

    /// Whether the level is being merged, or is about to be.
    fn is_busy(&self, level: usize) -> bool {
        self.merges.contains_key(&level) || self.tree.runs(level) > 1
    }

    fn hurry_down_to(&self, level: usize) {
        self.merges.range(..=level).for_each(|(_, merge)| merge.hurry.store(true, Relaxed));
    }

    fn begin_merge(&mut self, level: usize) -> fjall::Result<()> {
        if self.merges.contains_key(&level) || self.tree.runs(level) <= 1 {
            return Ok(());
        }
        let (hurry, (ended, result)) = (Arc::<AtomicBool>::default(), channel());
        let _thread = Background::start("store-merge", {
            let (tree, hurry) = (self.tree.clone(), hurry.clone());
            // The send fails only if the store is closing, and the result no longer matters.
            move |stop| drop(ended.send(tree.merge(level, level, Some(Pace { stop, hurry }))))
        })?;
        self.merges.insert(level, Merge { hurry, result, _thread });
        Ok(())
    }

    /// The first and the last key prefix of a file that holds only garbage of one shard. Such a file can be deleted without
    /// a merge.
    fn garbage_file(&self) -> Option<(Prefix, Prefix)> {
        let version = self.tree.records.tree.current_version();
        let generations = self.generations.get();
        version.iter_tables().find_map(|file| {
            let keys = &file.metadata.key_range;
            let (first, last) = (Prefix::of(keys.min())?, Prefix::of(keys.max())?);
            (first.shard == last.shard && generations.is_garbage(first, last)).then_some((first, last))
        })
    }

    /// Whether a full merge is due, to remove garbage. First flushes and merges those records to
    /// level 1, which may take several calls.
    fn prepare_purge(&mut self) -> fjall::Result<bool> {
        let tree = &self.tree.records.tree;
        let Some(record) = tree.get_internal_entry(&GENERATIONS_KEY, u64::MAX)? else { return Ok(false) };
        let seqno = record.key.seqno;
        if self.cleared.0 != seqno {
            self.cleared = (seqno, Instant::now());
        }
        let version = tree.current_version();
        let has_reached = |level| {
            let runs = version.iter_levels().skip(level).flat_map(|level| level.iter());
            runs.flat_map(|run| run.iter()).map(Table::get_highest_seqno).any(|newest| newest >= seqno)
        };
        if has_reached(LAST) || self.cleared.1.elapsed() < PURGE_AFTER {
            return Ok(false);
        }
        if !has_reached(0) && tree.sealed_memtable_count() == 0 {
            self.tree.records.rotate_memtable()?;
        } else if has_reached(0) && !has_reached(1) {
            self.tree.merge(0, 1, None)?;
        }
        Ok(has_reached(1))
    }
}
