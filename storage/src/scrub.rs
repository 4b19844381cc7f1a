//! Reads the table files that a start has left out, and compares each with its checksum.
//!
//! So the time of a start does not grow with the store. Damaged data is not used meanwhile, since fjall checks each block
//! that it reads. The scrub finds damage in blocks that nobody reads.
//!
//! A scrub, read, commit or compaction that fails leaves the file `suspect` in the store. A start that finds it reads everything first, and so
//! refuses the disk. Nor does it trust the saved filter of keys.

use crate::background::Background;
use crate::preflight::TableFile;
use crate::watchdog::{Fault, OnFault};
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::time::Duration;

const FLAG: &str = "suspect";
/// The pause before a file, for each `PAUSE_BYTES` of it. The pod has to catch up meanwhile, and the disk has other work.
const PAUSE: Duration = Duration::from_millis(if cfg!(debug_assertions) { 20 } else { 250 });
const PAUSE_BYTES: u64 = 4 << 20;

/// Has the next start read all files. If the disk takes no more files, the next scrub finds the damage again.
pub fn suspect(dir: &Path) {
    let _ = File::create(dir.join(FLAG));
}

pub fn is_suspect(dir: &Path) -> bool {
    dir.join(FLAG).exists()
}

pub fn start(dir: &Path, files: Vec<TableFile>, on_fault: OnFault) -> io::Result<Option<Background>> {
    if files.is_empty() {
        return if is_suspect(dir) { fs::remove_file(dir.join(FLAG)).map(|()| None) } else { Ok(None) };
    }
    let dir = dir.to_owned();
    let thread = Background::start("store-scrub", move |stop| {
        let pause = |file: &TableFile| PAUSE.mul_f64(file.bytes.div_ceil(PAUSE_BYTES) as f64);
        for file in files.into_iter().take_while(|file| !stop.comes_within(pause(file))) {
            // A compaction may have read the file, and deleted it.
            if let Err(error) = file.check()
                && file.path.exists()
            {
                suspect(&dir);
                return on_fault(Fault::Scrub(error));
            }
        }
    });
    thread.map(Some)
}
