//! Reads the table files that a start has left out, and compares each with its checksum.
//!
//! So the time of a start does not grow with the store. Damaged data is not used meanwhile, since fjall checks each block
//! that it reads. The scrub finds damage in blocks that nobody reads.
//!
//! The file `scrubbing` is there until the scrub has ended, or the store is closed. A start that finds it reads everything first. So a pod that stops
//! for damage refuses its disk at the next start, or at the one after it.

use crate::preflight::TableFile;
use crate::watchdog::{Fault, OnFault};
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

const FLAG: &str = "scrubbing";
/// The pause before each file, of which most have 4 MiB. The disk has other work.
const PAUSE: Duration = Duration::from_millis(50);

/// Whether the scrub after the last start did not end.
pub fn is_unfinished(dir: &Path) -> bool {
    dir.join(FLAG).exists()
}

/// The running thread; ends when dropped.
pub struct Scrub {
    stop: Option<SyncSender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Scrub {
    pub fn start(dir: &Path, files: Vec<TableFile>, on_fault: OnFault) -> io::Result<Option<Self>> {
        let flag = dir.join(FLAG);
        if files.is_empty() {
            return if is_unfinished(dir) { fs::remove_file(flag).map(|()| None) } else { Ok(None) };
        }
        File::create(&flag)?;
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
                    return on_fault(Fault::Scrub(error));
                }
            }
            // If the flag stays, the next start is only slower.
            let _ = fs::remove_file(flag);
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
