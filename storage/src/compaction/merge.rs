//! Runs a merge of table files in small steps, so that it can be throttled and cancelled.
//!
//! fjall runs a merge in one call, and passes each record to a compaction filter. Our filter drops the records of
//! cleared shards. At regular intervals it also syncs the output, pauses, and aborts the merge if the store is closing
//! or the disk lacks room.

use super::room::Claim;
use super::tree::{Tree, number};
use crate::background::Stop;
use crate::generations::{Durable, Generations};
use fjall::Keyspace;
use fjall::compaction::filter::{
    CompactionFilter, CompactionFilterResult, Context, Factory, ItemAccessor, Verdict,
};
use lsm_tree::compaction::{CompactionStrategy, PullDown};
use std::cell::Cell;
use std::fs::{self, File};
use std::io;
use std::path::PathBuf;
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
/// A merge looks at the free space each time that it has written this many bytes.
const STEP_BYTES: u64 = if cfg!(test) { 64 << 10 } else { 2 << 20 };

thread_local! {
    /// Passes state to the next compaction filter. fjall creates that filter on the merging thread, and offers no way
    /// to pass arguments.
    static NEXT: Cell<Option<Steps>> = const { Cell::new(None) };
}

/// The controls of a throttled background merge.
pub struct Pace {
    pub stop: Stop,
    /// Turns the throttle off. Set once other work waits for the merge.
    pub hurry: Arc<AtomicBool>,
}

/// How a merge has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Done,
    /// The disk lacked room. The tree is unchanged, but the files that the merge has written are still on the disk.
    GivenUp {
        written_bytes: u64,
    },
}

/// The error with which the filter gives a merge up.
#[derive(Debug, thiserror::Error)]
#[error("a merge gives way, since the disk lacks room for it")]
struct NoRoom {
    written_bytes: u64,
}

impl Tree {
    /// Merges the levels `from` and `to` into one sorted run in `to`. No run may move into `to` meanwhile, because the
    /// merge's output would be placed before that run, and hide its newer values. A merge without a claim is never given up.
    pub fn merge(
        &self,
        from: usize,
        to: usize,
        pace: Option<Pace>,
        claim: Option<Claim>,
    ) -> fjall::Result<Outcome> {
        debug_assert!(from <= to, "a merge never moves old values above newer ones");
        self.run_in_steps(PullDown(number(from), number(to)), pace, claim)
    }

    pub fn run_in_steps(
        &self,
        strategy: impl CompactionStrategy + 'static,
        pace: Option<Pace>,
        claim: Option<Claim>,
    ) -> fjall::Result<Outcome> {
        self.is_merging.store(true, Relaxed);
        let (dir, records, began) = (self.dir.clone(), self.records.clone(), SystemTime::now());
        NEXT.set(Some(Steps { dir, records, pace, claim, seen: 0, written_bytes: 0, spent_bytes: 0, began }));
        let result = self.run(strategy);
        // If there was nothing to merge, `NEXT` still holds a handle to the keyspace, which would keep the store open.
        NEXT.set(None);
        if let Err(lsm_tree::Error::Io(error)) = &result
            && let Some(&NoRoom { written_bytes }) = error.get_ref().and_then(|it| it.downcast_ref())
        {
            return Ok(Outcome::GivenUp { written_bytes });
        }
        Ok(result.map(|()| Outcome::Done)?)
    }
}

struct Steps {
    dir: PathBuf,
    records: Keyspace,
    pace: Option<Pace>,
    claim: Option<Claim>,
    seen: u64,
    /// The size of the records that were kept, and how much of that the claim knows of.
    written_bytes: u64,
    spent_bytes: u64,
    began: SystemTime,
}

impl Steps {
    fn count_kept(&mut self, bytes: usize) -> io::Result<()> {
        self.written_bytes += bytes as u64;
        let unspent_bytes = self.written_bytes - self.spent_bytes;
        if let Some(claim) = self.claim.as_mut().filter(|_| unspent_bytes >= STEP_BYTES) {
            self.spent_bytes = self.written_bytes;
            if !claim.spend(unspent_bytes, &self.dir) {
                return Err(io::Error::other(NoRoom { written_bytes: self.written_bytes }));
            }
        }
        Ok(())
    }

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
    /// `None` while the store is being opened. Nothing is known to be garbage then.
    generations: Option<Generations>,
    steps: Option<Steps>,
}

impl CompactionFilter for Filter {
    /// Drops the records of generations that are garbage. That may uncover an older value in another file, but such keys are never
    /// read.
    fn filter_item(&mut self, item: ItemAccessor<'_>, _: &Context) -> CompactionFilterResult {
        self.steps.as_mut().map_or(Ok(()), Steps::count_record)?;
        if self.generations.as_ref().is_some_and(|it| it.is_garbage_key(item.key())) {
            return Ok(Verdict::Destroy);
        }
        if let Some(steps) = self.steps.as_mut().filter(|it| it.claim.is_some()) {
            steps.count_kept(item.key().len() + item.value()?.len())?;
        }
        Ok(Verdict::Keep)
    }
}

impl Factory for Durable {
    fn name(&self) -> &'static str {
        "generations"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        Box::new(Filter { generations: self.get_if_read(), steps: NEXT.take() })
    }
}
