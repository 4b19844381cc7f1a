//! The pod's account of the free space on its disk, which its three stores share.
//!
//! The free space goes to these uses, the most important first:
//!
//! 1. The *headroom* is for the writes that cannot be refused: journals, flushes, and the merges of level 0.
//! 2. Each other merge *claims* the bytes that it will write. It begins only if they fit beside the headroom and the other claims.
//! 3. Snapshots get the rest.
//!
//! An *urgent* merge may use the headroom too, because it runs at full speed, and leaves more room than it found. A purge is
//! urgent, and so is the merge that makes way for level 1, after which the headroom is smaller.

use super::policy::FILE_BYTES;
use super::tree::Tree;
use crate::marker::journal_number;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// The part of the headroom that even an urgent merge leaves free, for the pod's log and for what the stores write meanwhile.
pub const FREE_BYTES_MIN: u64 = 32 << 20;
/// The size that a store's journal reaches. fjall begins a new one at the first flush above 64 MB.
const JOURNAL_BYTES: u64 = 72 << 20;
/// A disk that has less room than this for snapshots is short.
const SHORT_BYTES: u64 = 256 << 20;

/// The stores that share one disk, and the claims of their running merges.
#[derive(Default)]
pub struct Room {
    stores: Mutex<Vec<Weak<Tree>>>,
    claimed_bytes: AtomicU64,
    /// The size of an imagined disk that holds only the table files.
    #[cfg(test)]
    pub(super) disk_bytes: Mutex<Option<u64>>,
}

/// The account at one moment, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct Space {
    pub free: u64,
    pub headroom: u64,
    claimed: u64,
}

/// Whether a merge may use the headroom.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Priority {
    Routine,
    Urgent,
}

/// The bytes that a running merge has yet to write. Dropping the claim returns them to the account.
pub struct Claim {
    room: Arc<Room>,
    priority: Priority,
    bytes: u64,
}

/// The free space on the file system that holds `dir`.
pub fn free_bytes(dir: &Path) -> u64 {
    rustix::fs::statvfs(dir).map_or(u64::MAX, |it| it.f_bavail * it.f_frsize)
}

impl Room {
    /// Counts a store towards the headroom for as long as its `tree` exists.
    pub(super) fn add(&self, tree: &Arc<Tree>) {
        self.stores.lock().unwrap_or_else(PoisonError::into_inner).push(Arc::downgrade(tree));
    }

    /// The account of the disk that holds `dir`.
    pub(crate) fn space(&self, dir: &Path) -> Space {
        let of_stores: u64 = self.trees().iter().map(|tree| headroom_of(tree)).sum();
        Space {
            free: self.free_bytes(dir),
            headroom: FREE_BYTES_MIN + of_stores,
            claimed: self.claimed_bytes.load(Relaxed),
        }
    }

    /// Whether a merge takes room, or is due once snapshots lack room.
    pub(crate) fn is_merging(&self) -> bool {
        let is_merging = |tree: &Arc<Tree>| tree.is_first_level_large() || tree.is_merging.load(Relaxed);
        self.claimed_bytes.load(Relaxed) > 0 || self.trees().iter().any(is_merging)
    }

    fn trees(&self) -> Vec<Arc<Tree>> {
        self.stores.lock().unwrap_or_else(PoisonError::into_inner).iter().filter_map(Weak::upgrade).collect()
    }

    #[cfg(not(test))]
    fn free_bytes(&self, dir: &Path) -> u64 {
        free_bytes(dir)
    }

    #[cfg(test)]
    fn free_bytes(&self, dir: &Path) -> u64 {
        let disk_bytes = *self.disk_bytes.lock().unwrap();
        disk_bytes.map_or_else(|| free_bytes(dir), |it| it.saturating_sub(super::tests::bytes_on_disk(dir)))
    }

    pub(super) fn claim(self: &Arc<Self>, priority: Priority, bytes: u64) -> Claim {
        self.claimed_bytes.fetch_add(bytes, Relaxed);
        Claim { room: self.clone(), priority, bytes }
    }
}

/// What a store may yet write without asking: the rest of its journal, its memtables, and the next merge of level 0.
fn headroom_of(tree: &Tree) -> u64 {
    let files = fs::read_dir(&tree.dir).into_iter().flatten().flatten();
    let journals = files.filter(|file| file.file_name().to_str().and_then(journal_number).is_some());
    // A journal has its full length from the start, but takes only the blocks that are written.
    let journal_bytes: u64 = journals.filter_map(|file| Some(file.metadata().ok()?.blocks() * 512)).sum();
    JOURNAL_BYTES.saturating_sub(journal_bytes) + tree.db.write_buffer_size() + tree.first_merge_bytes()
}

impl Space {
    /// How many bytes a further merge may write.
    pub const fn room_for(&self, priority: Priority) -> u64 {
        self.free.saturating_sub(self.kept_free_by(priority) + self.claimed)
    }

    /// How many more bytes of snapshots fit. They leave room to rewrite one file, so that what they replace can be purged.
    pub const fn room_for_snapshots(&self) -> u64 {
        self.room_for(Priority::Routine).saturating_sub(FILE_BYTES)
    }

    pub const fn is_short(&self) -> bool {
        self.room_for_snapshots() < SHORT_BYTES
    }

    const fn kept_free_by(&self, priority: Priority) -> u64 {
        match priority {
            Priority::Routine => self.headroom,
            Priority::Urgent => FREE_BYTES_MIN,
        }
    }
}

impl Claim {
    /// Records that the merge has written `bytes` more, and says whether the disk still has room for it to go on.
    pub fn spend(&mut self, bytes: u64, dir: &Path) -> bool {
        self.release(bytes.min(self.bytes));
        let space = self.room.space(dir);
        space.free >= space.kept_free_by(self.priority)
    }

    fn release(&mut self, bytes: u64) {
        self.bytes -= bytes;
        self.room.claimed_bytes.fetch_sub(bytes, Relaxed);
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.release(self.bytes);
    }
}
