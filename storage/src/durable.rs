//! File operations whose results survive a power cut.
//!
//! Syncing a file saves its contents, but not its name. A name that was created, changed or deleted is durable only once
//! the directory that holds the name is synced too.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;

/// The permissions of an ordinary new file, before the umask applies.
pub const DEFAULT_MODE: u32 = 0o666;

/// Creates or replaces `file`. A reader, or a start after a crash, finds the old or the new contents in full.
///
/// The contents are first written to `temporary`, in the same directory. The file has the permissions `mode` from the start.
pub fn replace(file: &Path, temporary: &Path, contents: &[u8], mode: u32) -> io::Result<()> {
    stage(temporary, contents, mode)?;
    rename(temporary, file)
}

/// Writes and syncs a file that the caller then renames. Replaces any file that an interrupted attempt has left.
pub fn stage(temporary: &Path, contents: &[u8], mode: u32) -> io::Result<()> {
    match fs::remove_file(temporary) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        Ok(()) | Err(_) => write_new(temporary, contents, mode),
    }
}

/// Creates a file that must not exist yet. A crash during the call may leave a part of the contents.
pub fn create(file: &Path, contents: &[u8]) -> io::Result<()> {
    write_new(file, contents, DEFAULT_MODE)?;
    sync_parent(file)
}

/// Creates a directory and its missing ancestors.
pub fn create_dir_all(dir: &Path) -> io::Result<()> {
    create_dir_with_mode(dir, 0o777)
}

/// Creates a directory for a shop's data, which only its owner can enter. A directory that exists keeps its mode. Missing
/// ancestors get the usual mode, since they may come to hold the files of others.
pub fn create_private_dir(dir: &Path) -> io::Result<()> {
    create_dir_with_mode(dir, 0o700)
}

fn create_dir_with_mode(dir: &Path, mode: u32) -> io::Result<()> {
    let is_missing = |path: &&Path| !path.as_os_str().is_empty() && !path.exists();
    let missing: Vec<&Path> = dir.ancestors().take_while(is_missing).collect();
    let ancestors = missing.get(1).map_or(Ok(()), fs::create_dir_all);
    ancestors.and_then(|()| DirBuilder::new().recursive(true).mode(mode).create(dir)).map_err(|error| {
        if error.kind() != ErrorKind::AlreadyExists {
            return error;
        }
        // The standard library says "File exists" for any name that it cannot confirm as a directory, even if the reason is
        // a file system that has shut down.
        fs::metadata(dir).err().unwrap_or_else(|| rustix::io::Errno::NOTDIR.into())
    })?;
    if missing.is_empty() {
        // The directory's creator may not have synced its name. An error is ignored, because the parent of a mount
        // point lies on another file system, which may be read-only.
        let _ = sync_parent(dir);
    }
    missing.into_iter().try_for_each(sync_parent)
}

pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    sync_parent(to)?;
    if from.parent() == to.parent() { Ok(()) } else { sync_parent(from) }
}

pub fn remove_file(file: &Path) -> io::Result<()> {
    fs::remove_file(file)?;
    sync_parent(file)
}

/// Makes the creation or deletion of `path` durable. Does nothing if this user may change the parent directory but not read
/// it, since such a directory cannot be synced.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    match sync_directory(parent.unwrap_or(Path::new("."))) {
        // Some network file systems cannot sync any directory, and answer EINVAL.
        Err(error) if matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::InvalidInput) => Ok(()),
        synced => synced,
    }
}

/// Makes all names in `dir` durable.
pub fn sync_directory(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

fn write_new(file: &Path, contents: &[u8], mode: u32) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(file)?;
    file.write_all(contents)?;
    file.sync_all()
}
