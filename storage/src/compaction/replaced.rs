//! Frees the memtables that flushes have replaced, and deletes the files that merges have replaced, a few at a time.
//!
//! A replaced file is deleted when its last handle is dropped, so this module keeps a handle to each. Otherwise the
//! slow deletion would run under a lock that all reads need, or on the event loop.
//!
//! It also deletes the *leftovers* of a merge that was given up, which fjall would keep until the next start.

use super::room::free_bytes;
use super::tree::Tree;
use crate::record::RECORDS_ID;
use fjall::AbstractTree;
use lsm_tree::Table;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, File};
use std::path::Path;

const STEP_BYTES: u64 = 32 << 20;
/// The most snapshots that are opened and closed just to make fjall notice that no reader needs the replaced files, so
/// that they can be deleted. Between flushes, fjall checks that only once per this many closed snapshots.
const SNAPSHOTS_A_LOOK: usize = 10_000;
const HELD_FILES_MAX: usize = 32;
/// With less free disk space than this, a starting store deletes leftover files and compacts at once. With more, it
/// postpones both, to start faster.
const FREE_BYTES_MIN: u64 = 1 << 30;

#[derive(Default)]
pub struct Replaced {
    in_use: BTreeMap<u64, Table>,
    /// Files that await deletion, each with the sequence number at which it was found to be replaced. A file is deleted
    /// once no reader is older than that number.
    files: VecDeque<(u64, Table)>,
    held: Vec<File>,
    has_leftovers: bool,
}

pub fn has_room(dir: &Path) -> bool {
    free_bytes(dir) >= FREE_BYTES_MIN
}

impl Replaced {
    /// Holds the newest large files open while fjall starts. fjall deletes the output of an interrupted merge, which
    /// takes half a second per GiB. An open handle postpones that cost until after the start.
    pub fn before_start(dir: &Path) -> Self {
        let entries =
            fs::read_dir(dir.join(format!("keyspaces/{RECORDS_ID}/tables"))).into_iter().flatten().flatten();
        let mut large: Vec<_> =
            entries.filter(|file| file.metadata().is_ok_and(|it| it.len() >= STEP_BYTES)).collect();
        large.sort_by_cached_key(|file| file.metadata().and_then(|it| it.modified()).ok());
        let count = if has_room(dir) { HELD_FILES_MAX } else { 0 };
        let held = large.iter().rev().take(count).filter_map(|file| File::open(file.path()).ok()).collect();
        Self { held, ..Self::default() }
    }

    /// Whether no file waits to be deleted.
    pub fn is_empty(&self) -> bool {
        self.files.is_empty() && self.held.is_empty() && !self.has_leftovers
    }

    /// Records that a merge was given up.
    pub const fn expect_leftovers(&mut self) {
        self.has_leftovers = true;
    }

    pub const fn has_leftovers(&self) -> bool {
        self.has_leftovers
    }

    /// Deletes the files that the tree does not name. Call this right after [`Self::step`], and only while no merge runs.
    pub fn delete_leftovers(&mut self, tree: &Tree) -> fjall::Result<()> {
        // The tree does not name replaced files either, and a reader may still need those.
        if !self.has_leftovers || !self.files.is_empty() {
            return Ok(());
        }
        let leftovers: Vec<_> = {
            // Nor does it name the file that a flush is writing.
            let _no_flushes = tree.records.tree.get_flush_lock();
            let named: BTreeSet<u64> =
                tree.records.tree.current_version().iter_tables().map(Table::id).collect();
            let is_leftover = |name: &str| name.parse().is_ok_and(|id| !named.contains(&id));
            let files = fs::read_dir(tree.records.path().join("tables"))?.flatten();
            files.filter(|file| file.file_name().to_str().is_some_and(is_leftover)).collect()
        };
        for file in leftovers {
            // The last reader of a replaced file may have deleted it meanwhile.
            fs::remove_file(file.path())
                .or_else(|error| if file.path().exists() { Err(error) } else { Ok(()) })?;
        }
        self.has_leftovers = false;
        Ok(())
    }

    pub fn step(&mut self, tree: &Tree) -> fjall::Result<()> {
        self.held.pop();
        let version = tree.records.tree.current_version();
        let in_use = version.iter_tables().map(|file| (file.id(), file.clone())).collect();
        let before = std::mem::replace(&mut self.in_use, in_use).into_values();
        let gone = before.filter(|file| !self.in_use.contains_key(&file.id()));
        self.files.extend(gone.map(|file| (tree.db.seqno(), file)));
        if self.files.front().is_some_and(|(seqno, _)| *seqno == tree.db.seqno()) {
            // fjall keeps the last two versions of the tree, and an idle store makes no new ones. This no-op move
            // creates a version, which releases an old one.
            tree.move_runs(1, 1)?;
        }
        let (oldest_read, mut bytes) = (self.forget_old_versions(tree)?, 0);
        while bytes < STEP_BYTES
            && let Some((_, file)) = self.files.pop_front_if(|(seqno, _)| *seqno <= oldest_read)
        {
            bytes += file.metadata.file_size;
        }
        Ok(())
    }

    /// Makes fjall drop the tree versions that no reader needs, and returns the oldest reader's sequence number. fjall
    /// would otherwise wait for the next flush, and so always retain an extra memtable.
    fn forget_old_versions(&self, tree: &Tree) -> fjall::Result<u64> {
        if !self.files.is_empty() || tree.records.tree.version_free_list_len() > 0 {
            let newest = tree.db.visible_seqno();
            let snapshots = (0..SNAPSHOTS_A_LOOK).take_while(|_| tree.oldest_read() + 1 < newest);
            snapshots.for_each(|_| drop(tree.db.snapshot()));
        }
        let oldest_read = tree.oldest_read();
        tree.records.tree.get_version_history_lock().maintenance(tree.records.path(), oldest_read)?;
        Ok(oldest_read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Options, Store};
    use std::os::unix::fs::MetadataExt;

    #[test]
    fn the_large_leftovers_of_a_merge_are_freed_after_the_start_one_at_a_time() {
        let directory = tempfile::tempdir().unwrap();
        let open = || Store::open(directory.path(), Options::default()).unwrap();
        let tables = open().records.path().join("tables");
        for (name, bytes) in [("7", STEP_BYTES), ("8", STEP_BYTES), ("9", STEP_BYTES - 1)] {
            File::create(tables.join(name)).unwrap().set_len(bytes).unwrap();
        }
        let mut replaced = Replaced::before_start(directory.path());
        let store = open();
        let links: Vec<_> = replaced.held.iter().map(|file| file.metadata().unwrap().nlink()).collect();
        assert_eq!(links, [0, 0], "fjall has deleted them, and they are still open");
        let (dir, db, records) = (directory.path().to_owned(), store.db.clone(), store.records.clone());
        replaced.step(&Tree::new(dir, db, records)).unwrap();
        assert_eq!(replaced.held.len(), 1);
    }
}
