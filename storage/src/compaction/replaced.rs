//! Deletes the files that merges have replaced, a few at a time.
//!
//! Whoever has the last handle of such a file deletes it. Without ours, that is fjall under the lock that all reads need, or
//! the event loop after a read.

use super::merge::Tree;
use fjall::AbstractTree;
use lsm_tree::Table;
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

/// A busy store has flushed by then, and its readers have ended.
const KEPT: Duration = Duration::from_millis(if cfg!(debug_assertions) { 200 } else { 5_000 });
const STEP_BYTES: u64 = 32 << 20;
/// fjall looks for its oldest reader when it flushes, and whenever so many snapshots were closed.
const SNAPSHOTS_A_LOOK: usize = 10_000;

#[derive(Default)]
pub struct Replaced {
    in_use: BTreeMap<u64, Table>,
    /// With the time and the sequence number by which they were replaced.
    files: VecDeque<(Instant, u64, Table)>,
}

impl Replaced {
    pub fn step(&mut self, tree: &Tree) -> fjall::Result<()> {
        let version = tree.records.tree.current_version();
        let in_use = version.iter_tables().map(|file| (file.id(), file.clone())).collect();
        let before = std::mem::replace(&mut self.in_use, in_use).into_values();
        let gone = before.filter(|file| !self.in_use.contains_key(&file.id()));
        self.files.extend(gone.map(|file| (Instant::now(), tree.db.seqno(), file)));
        let mut bytes = 0;
        while bytes < STEP_BYTES
            && let Some((at, seqno, file)) = self.files.pop_front_if(|(at, ..)| at.elapsed() >= KEPT)
        {
            if !forget_versions_before(tree, seqno)? {
                self.files.push_front((at + KEPT, seqno, file));
                break;
            }
            bytes += file.metadata.file_size;
        }
        Ok(())
    }
}

/// Has fjall drop its handles, as it does when it flushes. Gives `false` if a reader still needs them.
fn forget_versions_before(tree: &Tree, seqno: u64) -> fjall::Result<bool> {
    if tree.db.seqno() == seqno {
        // The store is idle. This changes nothing, but takes a sequence number.
        tree.move_run(1, 1)?;
    }
    (0..SNAPSHOTS_A_LOOK).take_while(|_| tree.oldest_read() < seqno).for_each(|_| drop(tree.db.snapshot()));
    let oldest_read = tree.oldest_read();
    tree.records.tree.get_version_history_lock().maintenance(tree.records.path(), oldest_read)?;
    Ok(oldest_read >= seqno)
}
