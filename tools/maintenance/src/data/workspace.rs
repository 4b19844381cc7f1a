//! A workspace is where a command builds a new data directory. One rename moves the result into place, so an incomplete result
//! never appears under its final name.
//!
//! Only the user who owns a workspace has access to it. If a signal ends the command, the module `interrupt` deletes the
//! workspace.

use super::remove;
use anyhow::Context;
use kassa_storage::durable;
use kassa_terminal::fail;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// The suffix of a workspace's name. Users are unlikely to choose it for a directory of their own.
pub const UNFINISHED: &str = ".kassa-unfinished";
/// The subdirectory in which the result is built.
pub const OUTPUT: &str = "new";
/// The subdirectory for private copies of the stores that are read, and for other temporary files.
const COPIES: &str = "copies";

/// A locked directory with [`OUTPUT`] and [`COPIES`] in it. Dropping it deletes those two, and then the directory if it is empty.
pub struct Workspace {
    dir: PathBuf,
    is_kept: bool,
    _lock: File,
}

impl Workspace {
    /// Creates a workspace next to `into`, for a result that is built from the directories `sources`.
    ///
    /// # Errors
    /// If the workspace is in use or cannot be written, or if a source lies inside it.
    pub fn beside(into: &Path, sources: &[PathBuf]) -> anyhow::Result<Self> {
        let unnamed = || fail::usage(format!("--into {}: name a new directory", into.display()));
        let dir = path_beside(into).ok_or_else(unnamed)?;
        let is_inside = |source: &&PathBuf| {
            dir.canonicalize()
                .is_ok_and(|dir| source.canonicalize().is_ok_and(|source| source.starts_with(dir)))
        };
        if let Some(source) = sources.iter().find(is_inside) {
            let (source, dir) = (source.display(), dir.display());
            return Err(fail::usage(format!(
                "{source} lies in {dir}, where this command works\nchoose another --into"
            ))
            .into());
        }
        Self::at(dir)
    }

    /// Makes `dir`, or deletes what an interrupted run left in it.
    ///
    /// # Errors
    /// If another process works there, or the directory cannot be written.
    pub fn at(dir: PathBuf) -> anyhow::Result<Self> {
        Self::take(dir, in_use())
    }

    /// A new directory in `TMPDIR`, for a result that is never kept.
    ///
    /// # Errors
    /// If that directory is missing or cannot be written.
    pub fn temporary(prefix: &str) -> anyhow::Result<Self> {
        let (parent, in_use) = (std::env::temp_dir(), in_use());
        let private = Permissions::from_mode(0o700);
        let dir = tempfile::Builder::new().prefix(prefix).permissions(private).tempdir_in(&parent);
        let dir = dir.map_err(|error| {
            let (parent, cause) = (parent.display(), error.kind());
            let cause = if cause == io::ErrorKind::NotFound {
                "it does not exist".to_owned()
            } else {
                cause.to_string()
            };
            fail::impossible(format!(
                "no temporary directory can be made in {parent}: {cause}\n\
                 set TMPDIR to a directory with room for one copy of the data"
            ))
        })?;
        Self::take(dir.keep(), in_use)
    }

    fn take(dir: PathBuf, mut in_use: MutexGuard<'_, BTreeSet<PathBuf>>) -> anyhow::Result<Self> {
        let shown = dir.display().to_string();
        let lock = match durable::create_private_dir(&dir).and_then(|()| lock(&dir)) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                return Err(fail::impossible(format!(
                    "{shown} is in use by another process: wait for that one"
                ))
                .into());
            }
            lock => lock.with_context(|| format!("{shown} cannot be made"))?,
        };
        in_use.insert(dir.clone());
        drop(in_use);
        let workspace = Self { dir, is_kept: false, _lock: lock };
        for part in [workspace.output(), workspace.copies()] {
            let made = remove(&part).and_then(|()| durable::create_private_dir(&part));
            made.with_context(|| format!("{} cannot be made", part.display()))?;
        }
        Ok(workspace)
    }

    pub fn output(&self) -> PathBuf {
        self.dir.join(OUTPUT)
    }

    pub fn copies(&self) -> PathBuf {
        self.dir.join(COPIES)
    }

    /// Renames the result to `into`.
    ///
    /// # Errors
    /// If the rename fails, for example because somebody has put files at `into` meanwhile.
    pub fn finish(&self, into: &Path) -> anyhow::Result<()> {
        let renamed = sync_directory(&self.output()).and_then(|()| rename(&self.output(), into));
        renamed.with_context(|| format!("{} cannot be made", into.display()))
    }

    /// Leaves the result where it is, durably, for a caller that moves it piece by piece.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn keep(mut self) -> io::Result<()> {
        remove(&self.copies())?;
        sync_directory(&self.output())?;
        sync_directory(&self.dir)?;
        self.is_kept = true;
        Ok(())
    }
}

impl Drop for Workspace {
    fn drop(&mut self) {
        if !self.is_kept {
            // An error is ignored, since the next command that uses this workspace deletes what is left.
            let _ = clear(&self.dir);
        }
        in_use().remove(&self.dir);
    }
}

fn path_beside(into: &Path) -> Option<PathBuf> {
    let mut name = into.file_name()?.to_owned();
    name.push(UNFINISHED);
    Some(into.with_file_name(name))
}

/// Checks that nothing is at `into`, where a command is to put its result.
///
/// # Errors
/// If something is there. The message names the workspace of an interrupted run, which may hold a copy of the shop.
pub fn require_new(into: &Path) -> Result<(), fail::Failure> {
    if into.symlink_metadata().is_err() {
        return Ok(());
    }
    let shown = into.display();
    let advice = match path_beside(into).filter(|dir| dir.exists()) {
        Some(dir) => format!(
            "delete {}, which an interrupted run has left. If that run made {shown}, it is complete; for the run's report, \
             repeat the command with another --into",
            dir.display()
        ),
        None => "name a new directory".to_owned(),
    };
    Err(fail::usage(format!("--into {shown}: it is there already\n{advice}")))
}

/// Locks the list of this process's workspaces. The signal handler waits while the lock is held.
pub(super) fn in_use() -> MutexGuard<'static, BTreeSet<PathBuf>> {
    static IN_USE: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());
    IN_USE.lock()
}

pub(super) fn lock(dir: &Path) -> io::Result<File> {
    let lock = File::open(dir)?;
    lock.try_lock()?;
    Ok(lock)
}

/// Deletes what a workspace holds, and the directory unless somebody has put other things there.
pub(super) fn clear(dir: &Path) -> io::Result<()> {
    remove(&dir.join(OUTPUT))?;
    remove(&dir.join(COPIES))?;
    let _ = fs::remove_dir(dir);
    Ok(())
}

/// Renames a path, and syncs both parent directories so that the rename survives a crash.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    durable::rename(from, to)
}

/// Writes a new file durably.
pub fn write_file(path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    durable::create(path, bytes).with_context(|| format!("{} cannot be written", path.display()))
}

pub fn sync_directory(dir: &Path) -> io::Result<()> {
    durable::sync_directory(dir)
}
