//! Runs a merge of table files in small steps, so that it can be throttled and cancelled.
//!
//! fjall runs a merge in one call, and passes each record to a compaction filter. Our filter drops the records of
//! cleared shards. At regular intervals it also syncs the output, pauses, and aborts the merge if the store is closing.

use crate::background::Stop;
use crate::generations::{Durable, Generations};
use crate::record::Prefix;
use fjall::compaction::filter::{
    CompactionFilter, CompactionFilterResult, Context, Factory, ItemAccessor, Verdict,
};
use fjall::{AbstractTree, Database, Keyspace};
use lsm_tree::compaction::{CompactionStrategy, Leveled, MoveDown, PullDown};
use std::cell::Cell;
use std::fs::{self, File};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, SystemTime};

/// A background merge sleeps for `PAUSE` after each `STEP_RECORDS` records, which limits it to 25,000 records a second.
/// That is twice what a busy pod adds to a store, and takes 1 % of a core.
const STEP_RECORDS: u64 = if cfg!(debug_assertions) { 1_000 } else { 20_000 };
const PAUSE: Duration = Duration::from_micros(40 * STEP_RECORDS);
/// How far a file's modification time may lag behind the system clock. A merge finds the files to sync by that time,
/// and allows this margin so as to miss none.
const FILE_TIME_LAG: Duration = Duration::from_millis(20);

thread_local! {
    /// Passes state to the next compaction filter. fjall creates that filter on the merging thread, and offers no way
    /// to pass arguments.
    static NEXT: Cell<Option<Steps>> = const { Cell::new(None) };
}

/// A handle to a store's LSM tree.
#[derive(Clone)]
pub struct Tree {
    pub db: Database,
    pub records: Keyspace,
}

/// The controls of a throttled background merge.
pub struct Pace {
    pub stop: Stop,
    /// Turns the throttle off. Set once other work waits for the merge.
    pub hurry: Arc<AtomicBool>,
}

impl Tree {
    /// Merges the levels `from` and `to` into one sorted run in `to`. No run may move into `to` meanwhile, because the
    /// merge's output would be placed before that run, and hide its newer values.
    pub fn merge(&self, from: usize, to: usize, pace: Option<Pace>) -> fjall::Result<()> {
        debug_assert!(from <= to, "a merge never moves old values above newer ones");
        self.run_in_steps(PullDown(number(from), number(to)), pace)
    }

    /// Merges about one file of level 5 with the overlapping files of the last level. This needs little free disk
    /// space.
    ///
    /// The level ratios below make level 5 look by far the fullest, so that fjall's leveled strategy picks it. fjall
    /// counts levels from the first non-empty one. It skips a file that extends beyond the last level's keys, or
    /// overlaps more than 50 of its files.
    pub fn merge_file(&self) -> fjall::Result<()> {
        assert_eq!([1, 5, 6].map(|level| self.runs(level)), [1; 3], "fjall would merge other files");
        let only_level_5 = vec![1e6, 1.0, 1.0, 1e-16];
        self.run_in_steps(
            Leveled::default().with_l0_threshold(u8::MAX).with_level_ratio_policy(only_level_5),
            None,
        )
    }

    /// Moves the files of level `from` to level `to` without rewriting them. They become its newest sorted run.
    pub fn move_run(&self, from: usize, to: usize) -> fjall::Result<()> {
        assert!(self.runs(from) <= 1, "fjall would take several runs for one, and miss their keys");
        debug_assert!(from <= to, "a run never moves above newer runs");
        self.run(MoveDown(number(from), number(to)))
    }

    /// The garbage-collection watermark: no reader needs values that were overwritten before this sequence number.
    pub fn oldest_read(&self) -> u64 {
        self.db.supervisor.snapshot_tracker.get_seqno_safe_to_gc()
    }

    pub fn runs(&self, level: usize) -> usize {
        self.records.tree.current_version().level(level).map_or(0, |level| level.run_count())
    }

    fn run_in_steps(
        &self,
        strategy: impl CompactionStrategy + 'static,
        pace: Option<Pace>,
    ) -> fjall::Result<()> {
        NEXT.set(Some(Steps { records: self.records.clone(), pace, seen: 0, began: SystemTime::now() }));
        let result = self.run(strategy);
        // If there was nothing to merge, `NEXT` still holds a handle to the keyspace, which would keep the store open.
        NEXT.set(None);
        result
    }

    fn run(&self, strategy: impl CompactionStrategy + 'static) -> fjall::Result<()> {
        Ok(self.records.tree.compact(Arc::new(strategy), self.oldest_read())?)
    }
}

fn number(level: usize) -> u8 {
    level.try_into().expect("there are seven levels")
}

struct Steps {
    records: Keyspace,
    pace: Option<Pace>,
    seen: u64,
    began: SystemTime,
}

impl Steps {
    fn count_record(&mut self) -> io::Result<()> {
        self.seen += 1;
        if !self.seen.is_multiple_of(STEP_RECORDS) {
            return Ok(());
        }
        self.sync()?;
        if let Some(Pace { stop, hurry }) = &self.pace {
            // A merge pins the memtable that was active at its start. Seal that memtable, so that it stops growing.
            if self.seen == STEP_RECORDS {
                self.records.rotate_memtable().map_err(io::Error::other)?;
            }
            if stop.comes_within(if hurry.load(Relaxed) { Duration::ZERO } else { PAUSE }) {
                return Err(io::Error::other("the store is being closed"));
            }
        }
        self.began = SystemTime::now();
        Ok(())
    }

    /// Syncs the files that changed in this step. fjall would sync 64 MB at once, and the log's syncs would wait for them.
    fn sync(&self) -> io::Result<()> {
        for entry in fs::read_dir(self.records.path().join("tables"))? {
            let path = entry?.path();
            // Ignore a file that has been deleted since the listing.
            if path.metadata().and_then(|it| it.modified()).is_ok_and(|at| at + FILE_TIME_LAG >= self.began)
                && let Ok(file) = File::open(path)
            {
                file.sync_data()?;
            }
        }
        Ok(())
    }
}

struct Filter {
    generations: Generations,
    steps: Option<Steps>,
}

impl CompactionFilter for Filter {
    /// Drops the records of generations that are garbage. That may uncover an older value in another file, but such keys are never
    /// read.
    fn filter_item(&mut self, item: ItemAccessor<'_>, _: &Context) -> CompactionFilterResult {
        self.steps.as_mut().map_or(Ok(()), Steps::count_record)?;
        let is_garbage =
            Prefix::of(item.key()).is_some_and(|prefix| self.generations.is_garbage(prefix, prefix));
        Ok(if is_garbage { Verdict::Destroy } else { Verdict::Keep })
    }
}

impl Factory for Durable {
    fn name(&self) -> &'static str {
        "generations"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        Box::new(Filter { generations: self.get(), steps: NEXT.take() })
    }
}
