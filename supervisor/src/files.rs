//! Replaces a file in one step.

use anyhow::Context;
use std::path::Path;

/// Ends the name of a file until it is whole. No file of a user has this ending, so none is overwritten.
pub const BEING_WRITTEN: &str = ".kassa-new";

/// Writes a file that is either the old or the new one, never half of it. One that is so already is left
/// alone: on a disk that is full a cluster can still be started.
///
/// # Errors
/// Where the file system refuses.
pub fn write_whole(file: &Path, text: &str) -> anyhow::Result<()> {
    if std::fs::read(file).is_ok_and(|old| old == text.as_bytes()) {
        return Ok(());
    }
    let mut beside = file.as_os_str().to_owned();
    beside.push(BEING_WRITTEN);
    std::fs::write(&beside, text)
        .and_then(|()| std::fs::rename(&beside, file))
        .with_context(|| format!("cannot write {}", file.display()))
}
