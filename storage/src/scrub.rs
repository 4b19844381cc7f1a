//! Reads the table files that a start has left out, and compares each with its checksum.
//!
//! So the time of a start does not grow with the store. Damaged data is not used meanwhile, since fjall checks each block
//! that it reads. The scrub finds damage in blocks that nobody reads.
//!
//! A scrub, read or commit that fails leaves the file `suspect` in the store. A start that finds it reads everything first, and so
//! refuses the disk. Nor does it trust the saved filter of keys.

use crate::preflight::TableFile;
use crate::watchdog::{Fault, OnFault};
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

const FLAG: &str = "suspect";
/// The pause before each file, of which most have 4 MiB. The pod has to catch up meanwhile, and the disk has other work.
const PAUSE: Duration = Duration::from_millis(if cfg!(debug_assertions) { 20 } else { 250 });

/// Has the next start read all files. If the disk takes no more files, the next scrub finds the damage again.
pub fn suspect(dir: &Path) {
    let _ = File::create(dir.join(FLAG));
}

pub fn is_suspect(dir: &Path) -> bool {
    dir.join(FLAG).exists()
}

/// The running thread; ends when dropped.
pub struct Scrub {
    stop: Option<SyncSender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Scrub {
    pub fn start(dir: &Path, files: Vec<TableFile>, on_fault: OnFault) -> io::Result<Option<Self>> {
        if files.is_empty() {
            return if is_suspect(dir) { fs::remove_file(dir.join(FLAG)).map(|()| None) } else { Ok(None) };
        }
        let dir = dir.to_owned();
        let (stop, stopped) = sync_channel::<()>(0);
        let thread = std::thread::Builder::new().name("store-scrub".into()).spawn(move || {
            for file in files {
                if stopped.recv_timeout(PAUSE) != Err(RecvTimeoutError::Timeout) {
                    break;
                }
                // A compaction may have read the file, and deleted it.
                if let Err(error) = file.check()
                    && file.path.exists()
                {
                    suspect(&dir);
                    return on_fault(Fault::Scrub(error));
                }
            }
        })?;
        Ok(Some(Self { stop: Some(stop), thread: Some(thread) }))
    }
}

impl Drop for Scrub {
    fn drop(&mut self) {
        self.stop = None;
        if let Some(thread) = self.thread.take() {
            // A panic in the callback has been reported by the thread itself.
            let _ = thread.join();
        }
    }
}
