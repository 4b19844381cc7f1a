//! Keeps the logs of a local cluster from filling its disk.
//!
//! Pods and nginx append to files that they keep open. So a log is copied and then emptied, as logrotate's `copytruncate` does it.
//! A line that is written in the instant between the two steps is lost.

use anyhow::Context;
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A longer log is moved to `NAME.1`, in the place of the one before.
const LOG_BYTES_MAX: u64 = 8 << 20;
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Bounds these logs for as long as the process lives. They need not exist yet.
///
/// # Errors
/// If the thread cannot be started.
pub fn bound(logs: Vec<PathBuf>) -> anyhow::Result<()> {
    let watch = move || {
        loop {
            for log in logs.iter().filter(|log| log.metadata().is_ok_and(|file| file.len() > LOG_BYTES_MAX)) {
                // The pod may just have left. Any other log is tried again in a moment.
                let _ = rotate(log);
            }
            std::thread::sleep(LOOK_EVERY);
        }
    };
    let thread = std::thread::Builder::new().name("logs".to_owned()).spawn(watch);
    thread.map(drop).context("cannot start a thread")
}

fn rotate(path: &Path) -> io::Result<()> {
    let mut log = OpenOptions::new().read(true).write(true).open(path)?;
    let length = log.metadata()?.len();
    log.seek(SeekFrom::Start(length.saturating_sub(LOG_BYTES_MAX)))?;
    // The copy goes on into what is written meanwhile. It may fail on a full disk, where the log must be emptied all the more.
    let copied = File::create(path.with_added_extension("1"))
        .and_then(|mut older| io::copy(&mut (&log).take(2 * LOG_BYTES_MAX), &mut older));
    log.set_len(0)?;
    copied.map(drop)
}
