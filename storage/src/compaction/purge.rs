//! Removes garbage from the disk one file at a time, so that it needs no more free space than one file takes.
//!
//! fjall has no call that rewrites a chosen file. But it merges a file with the small file that lies on top of it (`pieces`). So
//! a purge empties the level above, and puts a *pin* there for each file with garbage. A pin is a file with one tombstone, for a
//! key of that garbage. Each piece then rewrites one pinned file, and the compaction filter drops its garbage.
//!
//! A pin changes no answer, since no read finds its key. If a crash leaves a pin behind, it is deleted like any file of garbage.

use super::Compactor;
use super::garbage::Found;
use super::merge::Outcome;
use super::policy::FILE_BYTES;
use super::room::Priority;
use super::tree::Tree;
use crate::record::GENERATIONS_KEY;
use fjall::{AbstractTree, UserKey};
use lsm_tree::InternalValue;

/// The most pins that are written at once. Each is synced, while flushes wait.
const PINS_MAX: usize = 16;

impl Compactor {
    /// Takes the next step of a purge, if one is due.
    pub(super) fn purge(&mut self) -> fjall::Result<()> {
        if let Some(level) = self.pinned {
            return self.rewrite_pinned_file(level);
        }
        if let Some((first, last)) = self.garbage.whole_file(&self.tree) {
            if self.have_merges_ended() {
                self.tree.records.tree.drop_range(first.encode()..last.next_generation().encode())?;
            }
            return Ok(());
        }
        if !self.garbage.is_due(self.space().is_short()) {
            return Ok(());
        }
        let is_flushed = self.tree.flush_garbage()?;
        let found = self.garbage.find(&self.tree)?;
        let Some(highest) = found.first() else {
            if is_flushed {
                self.garbage.forget();
            }
            return Ok(());
        };
        if !self.have_merges_ended() {
            return Ok(());
        }
        if highest.level <= 1 { self.merge_first_level() } else { self.pin_deepest_level(&found) }
    }

    /// Rewrites one of the files whose pins are in `level`.
    fn rewrite_pinned_file(&mut self, level: usize) -> fjall::Result<()> {
        if !self.have_merges_ended() {
            return Ok(());
        }
        let Some(bytes) = self.tree.piece_bytes(level) else {
            self.pinned = None;
            return Ok(());
        };
        // The headroom may be used for one file only, so the file that was replaced last must have left the disk.
        if bytes > self.space().room_for(Priority::Routine) && !self.replaced.is_empty() {
            return Ok(());
        }
        if let Outcome::GivenUp { .. } =
            self.tree.merge_piece(level, self.room.claim(Priority::Urgent, bytes))?
        {
            self.replaced.expect_leftovers();
            self.pinned = None;
        }
        Ok(())
    }

    /// Pins files of the deepest level that has garbage which can be purged now.
    fn pin_deepest_level(&mut self, found: &[Found]) -> fjall::Result<()> {
        let room = self.space().room_for(Priority::Urgent);
        // A level with several runs loses its garbage when they are merged.
        let can_be_purged =
            |file: &&Found| self.tree.runs(file.level) == 1 && (!file.has_live_records || file.bytes <= room);
        let Some(level) = found.iter().rfind(can_be_purged).map(|file| file.level) else { return Ok(()) };
        let files = found.iter().filter(can_be_purged).filter(|file| file.level == level);
        let keys: Vec<UserKey> = files.take(PINS_MAX).map(|file| file.key.clone()).collect();

        // New files can only enter level 0, and leave it only together with all others that are there.
        if self.tree.runs(0) > 0 {
            self.merge_first_level()?;
        }
        if !self.has_empty_level_above(level)? {
            return Ok(());
        }
        let tree = self.tree.clone();
        let _no_flushes = tree.records.tree.get_flush_lock();
        // Commits wait for flushes before long, so only a short merge may follow.
        if tree.runs(0) > 0 && tree.first_merge_bytes() <= FILE_BYTES {
            self.merge_first_level()?;
        }
        if tree.runs(0) == 0 && tree.runs(level) == 1 && tree.empty_level_above(level, &keys[0])? {
            if tree.first_filled(1) == Some(level) {
                // fjall takes no piece of the first level that has files.
                tree.add_pins(1, &keys[..1])?;
            }
            tree.add_pins(level - 1, &keys)?;
            self.pinned = Some(level - 1);
        }
        Ok(())
    }

    /// Says whether a level between level 1 and `level` is empty. If none is, tries to empty level 2 into level 1.
    fn has_empty_level_above(&mut self, level: usize) -> fjall::Result<bool> {
        let has_empty_level = |tree: &Tree| (2..level).any(|above| tree.runs(above) == 0);
        if !has_empty_level(&self.tree) && self.merge_within_headroom(1, 2)? {
            self.tree.move_runs(2, 1)?;
        }
        Ok(has_empty_level(&self.tree))
    }
}

impl Tree {
    /// Has the memtable flushed if a generation has changed since it began. Says whether table files have all garbage.
    fn flush_garbage(&self) -> fjall::Result<bool> {
        let tree = &self.records.tree;
        let changed_at = tree.get_internal_entry(&GENERATIONS_KEY, u64::MAX)?.map(|it| it.key.seqno);
        let is_flushed = changed_at <= tree.get_highest_persisted_seqno();
        if !is_flushed && tree.sealed_memtable_count() == 0 {
            self.records.rotate_memtable()?;
        }
        Ok(is_flushed)
    }

    /// Empties the level above `level`, by moving runs up into an empty level. Says whether that has worked. Level 0 must be
    /// empty, and `key` must be garbage.
    fn empty_level_above(&self, level: usize, key: &UserKey) -> fjall::Result<bool> {
        let Some(empty) = (2..level).rfind(|&above| self.runs(above) == 0) else { return Ok(false) };
        for from in empty + 1..level {
            if self.runs(from) > 1 {
                self.add_pins(from - 1, std::slice::from_ref(key))?;
            }
            if !self.can_move(from, from - 1) {
                return Ok(false);
            }
            self.move_runs(from, from - 1)?;
        }
        Ok(true)
    }

    /// Puts a pin for each of the ascending `keys` into `level`. Level 0 must be empty. fjall's worker may move the pins to
    /// another level first.
    fn add_pins(&self, level: usize, keys: &[UserKey]) -> fjall::Result<()> {
        let (tree, mut pins) = (&self.records.tree, Vec::new());
        for key in keys {
            let tombstone = InternalValue::new_tombstone(key.clone(), 0);
            pins.extend(tree.flush_to_tables([Ok(tombstone)].into_iter())?.into_iter().flat_map(|it| it.0));
        }
        tree.register_tables(&pins, None, None, &[], self.oldest_read())?;
        self.move_runs(0, level)
    }
}
