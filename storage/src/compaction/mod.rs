//! Compaction: merges table files, so that a lookup reads few of them and overwritten records leave the disk.
//!
//! A *run* is a set of files whose keys do not overlap. Each flush adds one to level 0. Each other level has one run, the
//! newest data first:
//!
//! 1. When level 0 is full, or takes the room that snapshots need, it is merged into level 1.
//! 2. `policy` names a level, and the runs above it move down to it. That writes no record.
//! 3. If that level has several runs now, a thread of its own merges them slowly (`merge`). The levels above go on meanwhile.
//! 4. `replaced` deletes the old files.
//!
//! fjall's own strategy merges one file at a time into the next level, which rewrites randomly ordered keys far more often.
//! It is used only when the disk lacks the `room` to merge whole levels (`pieces`), and to remove `garbage` (`purge`).
//!
//! A restart can resume after any step, since all that must be known follows from the files.

mod garbage;
mod merge;
mod pieces;
mod policy;
mod purge;
mod replaced;
mod room;
#[cfg(test)]
mod tests;
mod tree;

use crate::background::Background;
use crate::error::CommitError;
use crate::generations::Durable;
use crate::scrub;
use crate::watchdog::{Fault, OnFault};
use fjall::compaction::Leveled;
use fjall::{AbstractTree, Database, Keyspace};
use garbage::Garbage;
use merge::{Outcome, Pace};
use policy::{FILE_BYTES, LAST, LEVELS, Level, ROOM_PARTS, Shape};
pub use replaced::Replaced;
pub use room::Room;
use room::{Priority, Space};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;
use tree::Tree;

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
/// Level 0 moves down unmerged only to a level with fewer runs than this. A lookup may read each run, and fjall can name 255.
const UNMERGED_RUNS_MAX: usize = 64;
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

/// A store's settings for its compaction.
pub struct Settings {
    pub room: Arc<Room>,
    pub first_level_files: usize,
    pub on_fault: OnFault,
}

pub fn start(
    dir: &Path,
    (db, records): (&Database, &Keyspace),
    generations: Arc<Durable>,
    replaced: Replaced,
    Settings { room, first_level_files, on_fault }: Settings,
) -> io::Result<Background> {
    let tree = Tree::new(dir.to_owned(), db.clone(), records.clone());
    let mut compactor = Compactor { replaced, first_level_files, ..Compactor::new(tree, generations, room) };
    let can_wait = delay(records).is_zero() && replaced::has_room(dir);
    let mut pause = if can_wait { REST_AT_START } else { LOOK_EVERY };
    Background::start("store-compact", move |stop| {
        let mut looks = Looks::default();
        while !stop.comes_within(pause) {
            pause = looks.next_pause(compactor.tree.db.seqno(), compactor.has_work());
            if let Err(source) = compactor.step() {
                let dir = compactor.tree.dir.clone();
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
    tree: Arc<Tree>,
    room: Arc<Room>,
    first_level_files: usize,
    /// The running background merges, by level.
    merges: BTreeMap<usize, Merge>,
    /// The last merge of each level, if it was given up.
    given_up: BTreeMap<usize, GivenUp>,
    replaced: Replaced,
    garbage: Garbage,
    /// The level that holds the pins of a purge.
    pinned: Option<usize>,
}

struct GivenUp {
    written_bytes: u64,
    garbage_prefixes: usize,
}

struct Merge {
    /// How much garbage the level had when the merge began: see [`garbage::Found::garbage_prefixes`].
    garbage_prefixes: usize,
    hurry: Arc<AtomicBool>,
    result: Receiver<fjall::Result<Outcome>>,
    _thread: Background,
}

impl Compactor {
    fn new(tree: Tree, generations: Arc<Durable>, room: Arc<Room>) -> Self {
        let tree = Arc::new(tree);
        room.add(&tree);
        Self {
            tree,
            room,
            first_level_files: FIRST_LEVEL_FILES,
            merges: BTreeMap::new(),
            given_up: BTreeMap::new(),
            replaced: Replaced::default(),
            garbage: Garbage::new(generations),
            pinned: None,
        }
    }

    fn has_work(&self) -> bool {
        !self.merges.is_empty() || !self.replaced.is_empty() || self.pinned.is_some()
    }

    fn step(&mut self) -> fjall::Result<()> {
        let had_work = self.has_work();
        self.collect_ended_merges()?;
        self.replaced.step(&self.tree)?;
        // A step that deletes the last files may begin the next merge, so the flag stays set until the step after it.
        self.tree.is_merging.store(had_work || self.has_work(), Relaxed);
        if self.merges.is_empty() {
            self.replaced.delete_leftovers(&self.tree)?;
        }
        self.garbage.note_changes();
        // Snapshots wait for the room that level 0 takes in the headroom, and for the room that merges have claimed.
        let lacks_room = self.space().room_for_snapshots() == 0;
        if lacks_room {
            self.hurry_down_to(LAST);
        }
        if self.tree.runs(0) >= self.first_level_files || lacks_room && self.tree.is_first_level_large() {
            self.merge_first_level()?;
        }
        self.purge()?;
        if self.pinned.is_none() {
            self.close_gaps()?;
            self.merge_piece()?;
        }
        if let Some(to) = self.destination() {
            // Move the deepest level, which has the oldest data, first. Lookups then still find newer values first.
            let mut filled = (1..to).rev().filter(|&from| self.tree.runs(from) > 0);
            filled.try_for_each(|from| self.tree.move_runs(from, to))?;
        } else if self.pinned.is_none() {
            self.make_way_for_level_1()?;
        }
        (2..LEVELS).try_for_each(|level| self.begin_merge(level))
    }

    fn collect_ended_merges(&mut self) -> fjall::Result<()> {
        for level in 0..LEVELS {
            if let Some(result) = self.merges.get(&level).and_then(|merge| merge.result.try_recv().ok()) {
                let garbage_prefixes = self.merges.remove(&level).map_or(0, |merge| merge.garbage_prefixes);
                self.given_up.remove(&level);
                if let Outcome::GivenUp { written_bytes } = result? {
                    self.given_up.insert(level, GivenUp { written_bytes, garbage_prefixes });
                    self.replaced.expect_leftovers();
                }
            }
        }
        Ok(())
    }

    /// Empties level 0. fjall halts all writes if that level grows, so this is never refused for long.
    ///
    /// The headroom has room for this merge, unless other files have taken it. The runs then move down unmerged.
    fn merge_first_level(&self) -> fjall::Result<()> {
        let fits = || self.tree.first_merge_bytes() <= self.space().free;
        if !fits() {
            // Background merges give way now, and their files make room.
            self.hurry_down_to(LAST);
            let may_get_room = !self.replaced.is_empty() && self.tree.runs(0) < BEHIND_FILES;
            if may_get_room || !self.merges.is_empty() {
                return Ok(());
            }
            if self.tree.runs(1) > 0 && self.tree.runs(2) < UNMERGED_RUNS_MAX {
                self.tree.move_runs(1, 2)?;
            }
        }
        let has_place = |&level: &usize| level > 1 && self.tree.runs(level) < UNMERGED_RUNS_MAX;
        match self.tree.first_filled(1).filter(has_place) {
            Some(level) if !fits() && self.merges.is_empty() => self.tree.move_runs(0, level),
            Some(_) | None => self.tree.merge(0, 1, None, None).map(drop),
        }
    }

    /// Moves runs down into the empty levels below them. The policy would take such a level as due, and merge all above it.
    fn close_gaps(&self) -> fjall::Result<()> {
        for from in (2..LAST).rev().filter(|&from| self.tree.runs(from) == 1 && !self.is_busy(from)) {
            let is_empty = |&level: &usize| self.tree.runs(level) == 0 && !self.is_busy(level);
            if let Some(to) = (from + 1..LEVELS).take_while(is_empty).last() {
                self.tree.move_runs(from, to)?;
            }
        }
        Ok(())
    }

    /// If the disk lacks room to merge whole levels, merges one piece of the deepest level that has a piece which fits.
    fn merge_piece(&mut self) -> fjall::Result<()> {
        if !self.shape().needs_pieces() {
            return Ok(());
        }
        if !self.have_merges_ended() || self.replaced.has_leftovers() {
            return Ok(());
        }
        let room = self.space().room_for(Priority::Routine);
        let mut pieces = (2..LAST).rev().filter_map(|level| Some((level, self.tree.piece_bytes(level)?)));
        if let Some((level, bytes)) = pieces.find(|&(_, bytes)| bytes <= room)
            && self.tree.merge_piece(level, self.room.claim(Priority::Routine, bytes))? != Outcome::Done
        {
            self.replaced.expect_leftovers();
        }
        Ok(())
    }

    /// Empties a level on a short disk, if level 1 is large and cannot move down.
    ///
    /// The headroom grows with level 1, and would leave no room for the merge that lets it move. Snapshots would wait for ever.
    fn make_way_for_level_1(&mut self) -> fjall::Result<()> {
        if self.tree.bytes(1) >= FILE_BYTES
            && self.space().is_short()
            && let Some((upper, lower)) = self.shape().smallest_neighbours()
            && self.have_merges_ended()
        {
            self.merge_within_headroom(upper, lower)?;
        }
        Ok(())
    }

    /// Merges two levels at full speed, if that fits with the help of the headroom. Says whether they are merged.
    fn merge_within_headroom(&mut self, upper: usize, lower: usize) -> fjall::Result<bool> {
        let bytes = self.tree.bytes(upper) + self.tree.bytes(lower);
        if !self.replaced.is_empty() || bytes > self.space().room_for(Priority::Urgent) {
            return Ok(false);
        }
        let outcome = self.tree.merge(upper, lower, None, Some(self.room.claim(Priority::Urgent, bytes)))?;
        if outcome != Outcome::Done {
            self.replaced.expect_leftovers();
        }
        Ok(outcome == Outcome::Done)
    }

    /// The level that the runs above it should move down to, if any. Runs never move into or past a level that is being
    /// merged, or that holds pins.
    fn destination(&self) -> Option<usize> {
        let shape = self.shape();
        let busy = (2..LEVELS).find(|&level| self.is_busy(level)).unwrap_or(LEVELS);
        let wanted = shape.destination(LEVELS)?;
        self.hurry_down_to(wanted);
        if wanted < busy { Some(wanted) } else { shape.destination(busy) }
    }

    fn space(&self) -> Space {
        self.room.space(&self.tree.dir)
    }

    fn shape(&self) -> Shape {
        let mut shape =
            Shape { room: self.space().room_for(Priority::Routine) / ROOM_PARTS, ..Shape::default() };
        for (level, files) in
            shape.levels.iter_mut().zip(self.tree.records.tree.current_version().iter_levels())
        {
            *level = Level { bytes: files.size(), runs: files.run_count() };
        }
        shape
    }

    /// Whether the level is being merged, waits to be merged, or holds pins.
    fn is_busy(&self, level: usize) -> bool {
        self.merges.contains_key(&level) || self.tree.runs(level) > 1 || self.pinned == Some(level)
    }

    fn hurry_down_to(&self, level: usize) {
        self.merges.range(..=level).for_each(|(_, merge)| merge.hurry.store(true, Relaxed));
    }

    /// Hurries the background merges, and says whether all have ended.
    fn have_merges_ended(&self) -> bool {
        self.hurry_down_to(LAST);
        self.merges.is_empty()
    }

    /// Begins to merge the runs of a level in the background, if it has several, and the records that it keeps may fit.
    fn begin_merge(&mut self, level: usize) -> fjall::Result<()> {
        if self.merges.contains_key(&level) || self.tree.runs(level) <= 1 || self.replaced.has_leftovers() {
            return Ok(());
        }
        let bytes = self.tree.bytes(level);
        let (priority, garbage_prefixes) = if bytes <= self.space().room_for(Priority::Routine) {
            (Priority::Routine, 0)
        } else {
            let Some(garbage_prefixes) = self.garbage_worth_a_try(level)? else { return Ok(()) };
            (Priority::Urgent, garbage_prefixes)
        };
        let claim = self.room.claim(priority, bytes.min(self.space().room_for(priority)));
        let (hurry, (ended, result)) = (Arc::new(AtomicBool::new(priority == Priority::Urgent)), channel());
        let _thread = Background::start("store-merge", {
            let (tree, hurry) = (self.tree.clone(), hurry.clone());
            // The send fails only if the store is closing, and the result no longer matters.
            move |stop| drop(ended.send(tree.merge(level, level, Some(Pace { stop, hurry }), Some(claim))))
        })?;
        self.merges.insert(level, Merge { garbage_prefixes, hurry, result, _thread });
        Ok(())
    }

    /// How much garbage a level has that is too large for the disk, if its merge may fit without that garbage.
    ///
    /// Only the merge shows how much it keeps of a file with garbage. A try takes all room, so it waits for a pause between
    /// snapshots. The next one waits for more garbage, or for twice the room that the last has used.
    fn garbage_worth_a_try(&mut self, level: usize) -> fjall::Result<Option<usize>> {
        if !self.garbage.has_settled() {
            return Ok(None);
        }
        let found = self.garbage.find(&self.tree)?;
        let files = || found.iter().filter(|file| file.level == level);
        let garbage_prefixes = files().map(|file| file.garbage_prefixes).sum();
        let clean_bytes = self.tree.bytes(level).saturating_sub(files().map(|file| file.bytes).sum());
        let tried = self.given_up.get(&level).filter(|it| it.garbage_prefixes >= garbage_prefixes);
        let bytes_min = clean_bytes.max(tried.map_or(0, |it| 2 * it.written_bytes));
        let may_fit = garbage_prefixes > 0 && bytes_min < self.space().room_for(Priority::Urgent);
        Ok(may_fit.then_some(garbage_prefixes))
    }
}
