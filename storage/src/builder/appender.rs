//! Writes records with ascending keys directly to table files, which fjall calls *ingestion*.

use super::{Change, full_key};
use lsm_tree::AnyTree;
use std::io;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;

/// Writes records with ascending keys straight to table files. A background thread writes one batch while the caller
/// prepares the next. No read sees the records before [`Self::close`].
pub struct Appender {
    /// `None` once the appender is closed.
    batches: Option<SyncSender<Vec<Change>>>,
    thread: Option<JoinHandle<lsm_tree::Result<()>>>,
}

impl Appender {
    pub fn start(tree: AnyTree, shard: u16) -> io::Result<Self> {
        let (batches, received) = sync_channel::<Vec<Change>>(0);
        let thread = std::thread::Builder::new().name("store-append".into()).spawn(move || {
            let mut ingestion = tree.ingestion()?;
            for (key, value) in received.into_iter().flatten() {
                // Skip deletions. An appender gets only keys that the store has never held, so there is nothing to
                // delete.
                if let Some(value) = value {
                    ingestion.write(full_key(shard, &key), &value[..])?;
                }
            }
            ingestion.finish()
        })?;
        Ok(Self { batches: Some(batches), thread: Some(thread) })
    }

    pub fn append(&mut self, changes: Vec<Change>) -> fjall::Result<()> {
        let is_sent = self.batches.as_ref().is_some_and(|batches| batches.send(changes).is_ok());
        // A failed send means that the thread has ended with an error. `close` returns that error.
        if is_sent { Ok(()) } else { self.close() }
    }

    /// Syncs the written files, and adds them to level 0 of the store's LSM tree, which makes their records readable.
    pub fn close(&mut self) -> fjall::Result<()> {
        self.batches = None;
        let ended = self.thread.take().and_then(|thread| thread.join().ok());
        Ok(ended.ok_or(fjall::Error::Poisoned)??)
    }
}

impl Drop for Appender {
    /// Waits for the thread, so that the directory of an abandoned store can be deleted.
    fn drop(&mut self) {
        let _ = self.close();
    }
}
