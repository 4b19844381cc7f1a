//! The directories of stopped pods, for the commands that read, make or delete them.
//!
//! A command deletes and overwrites only files that kassa made. Directories that a command only reads may be read-only.
//!
//! # Layout
//! - This file finds the directories of pods, and knows which files are kassa's.
//! - [`layout`] manages the data directory of `kassa up`.
//! - [`stopped`] reads one pod, [`new_pod`] writes one pod, and [`new_cluster`] writes all pods of a restore or a recovery.
//! - A [`workspace`] holds new directories until they are complete, and a [`volume`] receives one restored pod.
//! - [`interrupt`] deletes unfinished directories when a signal arrives.

pub mod interrupt;
pub mod layout;
pub mod new_cluster;
pub mod new_pod;
pub mod stopped;
pub mod volume;
pub mod workspace;

use kassa_fabric::identity::Identity;
use kassa_runtime::split_brain;
use kassa_runtime::stores::NAMES;
use kassa_storage::{COPY_PREFIX, durable, junk_files};
use kassa_supervisor::files::BEING_WRITTEN;
use kassa_terminal::fail;
use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};

pub use kassa_server::release::LAYOUT;

/// The subdirectory in which `kassa up` works while it converts a data directory.
pub const CONVERTING: &str = "kassa-converting";
/// The file in which `kassa restore` leaves the new cluster's settings.
pub const RESTORED: &str = "restored.toml";
pub const IDENTITY: &str = "identity";
/// The file in a converted pod's directory that names the disks from which the pod was converted.
pub const CONVERTED: &str = "converted";
/// The name that a pod's identity has while the pod's files are deleted.
const DELETED: &str = "identity.deleted";
/// A restore or a recovery writes its records to disk once they take about this much memory.
pub(crate) const MEMORY_BYTES: usize = 16 << 20;
/// The files in a pod's directory, besides its stores.
const FILES: [&str; 12] = [
    IDENTITY,
    DELETED,
    "identity.new",
    "refused",
    split_brain::FILE,
    split_brain::FILE_TEMPORARY,
    CONVERTED,
    "pid",
    "pid.new",
    "kassa.toml",
    "kassa.new",
    "log",
];

/// Returns `dir` if it is a pod's directory, or else the pod directories inside `dir`.
///
/// # Errors
/// If `dir` holds no pod, or cannot be read.
pub fn pods(dir: &Path) -> anyhow::Result<Vec<PathBuf>> {
    if is_pod(dir) {
        return Ok(vec![dir.to_owned()]);
    }
    let shown = dir.display();
    if is_half_converted(dir) {
        let word = kassa_terminal::shell::path(dir);
        let why = format!("the conversion of {shown} was interrupted\n`kassa up --data {word}` finishes it");
        return Err(fail::impossible(why).into());
    }
    let pods = pods_in(dir).map_err(|error| fail::impossible(format!("{shown} cannot be read: {error}")))?;
    if pods.is_empty() {
        return Err(fail::impossible(format!(
            "{shown} holds no pod\nname a directory such as kassa-data/pod-0"
        ))
        .into());
    }
    Ok(pods)
}

/// Finds the pod directories in `dirs`. Each of `dirs` is either a pod's directory, or the parent of such directories.
///
/// # Errors
/// If one of `dirs` holds no pod, or cannot be read.
pub fn all_pods(dirs: &[PathBuf]) -> anyhow::Result<Vec<PathBuf>> {
    Ok(dirs.iter().map(|dir| pods(dir)).collect::<anyhow::Result<Vec<_>>>()?.concat())
}

/// The pods in `dir`, in order of name.
///
/// # Errors
/// If `dir` cannot be listed.
pub fn pods_in(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut pods: Vec<PathBuf> =
        junk_files::entries(dir)?.iter().map(|entry| entry.path()).filter(|path| is_pod(path)).collect();
    pods.sort();
    Ok(pods)
}

/// Tells the user how to start the cluster that a command has written into `dir`.
pub fn next_step(dir: &Path) -> String {
    if dir.join(LAYOUT).exists() {
        format!("\nNext: `kassa up --data {}`", kassa_terminal::shell::path(dir))
    } else {
        format!("\nNext: start each pod on its directory in {}", dir.display())
    }
}

pub fn is_pod(dir: &Path) -> bool {
    let has_store = || NAMES.iter().any(|name| dir.join(name).exists());
    dir.join(IDENTITY).exists() || (has_store() && !dir.join(DELETED).exists())
}

/// Whether the pod in `dir` has joined a cluster, or may have: a damaged identity counts, and so do stores without an identity.
pub fn has_data(dir: &Path) -> bool {
    let is_filled = |name: &&str| junk_files::entries(&dir.join(name)).is_ok_and(|files| !files.is_empty());
    match Identity::read(dir) {
        Ok(Some(identity)) => identity.formed.is_some(),
        Ok(None) => is_pod(dir) && NAMES.iter().any(is_filled),
        Err(_) => true,
    }
}

/// Whether `kassa up` was interrupted while it exchanged the old pods in `dir` for converted ones.
pub fn is_half_converted(dir: &Path) -> bool {
    dir.join(CONVERTING).exists() && !dir.join(LAYOUT).exists()
}

/// Whether the name is one that `kassa up` gives to the directory of a pod.
pub fn is_pod_name(name: &OsStr) -> bool {
    name.to_str().and_then(|name| name.strip_prefix("pod-")).is_some_and(is_number)
}

pub fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|digit| digit.is_ascii_digit())
}

/// Whether kassa makes a file of this name in a pod's directory.
fn is_own(name: &OsStr) -> bool {
    let name = name.to_string_lossy();
    let is_older_log = name.strip_prefix("log.").is_some_and(is_number);
    let is_temporary = name.starts_with(COPY_PREFIX) || name.ends_with(BEING_WRITTEN);
    FILES.contains(&&*name) || NAMES.contains(&&*name) || is_older_log || is_temporary
}

/// Whether `dir` has any of the files that kassa makes in a pod's directory.
pub fn is_used(dir: &Path) -> bool {
    junk_files::entries(dir).is_ok_and(|entries| entries.iter().any(|entry| is_own(&entry.file_name())))
}

/// Deletes a pod's files durably. The directory goes too, unless it holds the files of others or is a mount point.
///
/// The identity is renamed first and deleted last, so that `kassa up` recognizes an interrupted deletion. Unlike a new
/// file, a rename needs no room on a full disk.
///
/// # Errors
/// If a file cannot be deleted.
pub fn remove_pod(dir: &Path) -> io::Result<()> {
    let deleted = dir.join(DELETED);
    if dir.join(IDENTITY).is_file() {
        durable::rename(&dir.join(IDENTITY), &deleted)?;
    }
    for entry in junk_files::entries(dir)? {
        if is_own(&entry.file_name()) && entry.file_name() != DELETED {
            remove(&entry.path())?;
        }
    }
    durable::sync_directory(dir)?;
    remove(&deleted)?;
    match std::fs::remove_dir(dir) {
        Err(error)
            if matches!(error.kind(), io::ErrorKind::DirectoryNotEmpty | io::ErrorKind::ResourceBusy) =>
        {
            durable::sync_directory(dir)
        }
        Err(error) if error.kind() == io::ErrorKind::NotADirectory => durable::remove_file(dir),
        removed => removed.and_then(|()| durable::sync_parent(dir)),
    }
}

/// Finishes an interrupted [`remove_pod`]. Changes no other directory.
fn finish_removal(dir: &Path) -> io::Result<()> {
    let deleted = dir.join(DELETED);
    if !deleted.exists() {
        Ok(())
    } else if dir.join(IDENTITY).try_exists()? {
        // A new pod has started here since, by hand or under an older release.
        durable::remove_file(&deleted)
    } else {
        remove_pod(dir)
    }
}

/// Deletes a file, a link, or a directory with its contents. A missing path is not an error.
///
/// # Errors
/// If the file system refuses.
pub fn remove(path: &Path) -> io::Result<()> {
    match path.symlink_metadata() {
        Ok(found) if found.is_dir() => std::fs::remove_dir_all(path),
        Ok(_) => std::fs::remove_file(path),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}
