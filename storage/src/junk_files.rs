//! Files that file systems, file managers and archivers leave in a directory unasked.

use std::ffi::OsStr;
use std::fs::{self, DirEntry};
use std::io;
use std::path::Path;

const NAMES: [&str; 11] = [
    // ext4, NetApp, Btrfs and ZFS, at the top of a volume.
    "lost+found",
    ".snapshot",
    ".snapshots",
    ".zfs",
    // macOS.
    ".DS_Store",
    ".fseventsd",
    ".Spotlight-V100",
    ".TemporaryItems",
    // Windows.
    "Thumbs.db",
    "desktop.ini",
    "System Volume Information",
];
/// macOS keeps the attributes of `x` in `._x`. NFS renames a file that is deleted while it is open.
const PREFIXES: [&str; 3] = ["._", ".nfs", ".Trash"];

/// Whether `name` is a file that other software leaves behind, such as `.DS_Store`. kassa neither reads nor deletes
/// such files.
#[must_use]
pub fn is_junk(name: &OsStr) -> bool {
    let name = name.to_string_lossy();
    NAMES.contains(&&*name) || PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// The entries of `dir`, except those that [`is_junk`] matches.
///
/// # Errors
/// If the directory cannot be listed.
pub fn entries(dir: &Path) -> io::Result<Vec<DirEntry>> {
    let mut entries: Vec<DirEntry> = fs::read_dir(dir)?.collect::<io::Result<_>>()?;
    entries.retain(|entry| !is_junk(&entry.file_name()));
    Ok(entries)
}
