//! An existing directory, such as a mounted volume, that receives one restored pod.
//!
//! A mount point cannot be renamed, so the pod's stores are moved into it one by one. The identity comes last: without one, no pod
//! starts on these stores, and the next restore deletes them. It knows them by the identity that still waits in the workspace.

use super::workspace::{self, OUTPUT, UNFINISHED, Workspace, rename};
use super::{IDENTITY, is_used, remove};
use anyhow::Context;
use kassa_fabric::identity::Identity;
use kassa_protocols::ids::PodId;
use kassa_runtime::failpoint;
use kassa_runtime::stores::NAMES;
use kassa_storage::{durable, junk_files};
use kassa_terminal::fail;
use std::fs::{DirEntry, File};
use std::io;
use std::path::{Path, PathBuf};

pub struct Volume {
    dir: PathBuf,
    is_restored: bool,
    /// The lock on `dir`. A pod takes the same lock, so no pod can start during the restore.
    _lock: File,
}

impl Volume {
    /// Locks `dir` for a pod of the cluster with this id, and deletes the stores that an interrupted restore left there.
    ///
    /// # Errors
    /// If the directory is in use, or holds a pod of another cluster.
    pub fn take(dir: &Path, cluster: &str) -> anyhow::Result<Self> {
        let shown = dir.display();
        let lock = durable::create_private_dir(dir)
            .and_then(|()| File::open(dir))
            .with_context(|| format!("{shown} cannot be made"))?;
        lock.try_lock().map_err(|_| {
            fail::impossible(format!("{shown} is in use by another process: stop that one first"))
        })?;
        let formed = Identity::read(dir).ok().flatten().and_then(|identity| identity.formed);
        let is_restored = formed.is_some_and(|formed| formed.cluster.to_string() == cluster);
        clear_interrupted(dir).with_context(|| format!("{shown} cannot be emptied"))?;
        if is_used(dir) && !is_restored {
            let advice = if dir.join(IDENTITY).exists() {
                "name an empty directory".to_owned()
            } else {
                format!(
                    "name an empty directory; or, if only a restore that failed has written there, delete {}",
                    NAMES.join(", ")
                )
            };
            let why = format!("--into {shown}: it holds a pod already, and is left as it is\n{advice}");
            return Err(fail::usage(why).into());
        }
        Ok(Self { dir: dir.to_owned(), is_restored, _lock: lock })
    }

    /// Whether an earlier run has already finished this same restore.
    pub const fn is_restored(&self) -> bool {
        self.is_restored
    }

    pub fn workspace(&self) -> anyhow::Result<Workspace> {
        Workspace::at(self.dir.join(UNFINISHED))
    }

    /// Moves the restored pod's stores, and then its file `identity`, from the temporary `workspace` into this directory.
    pub fn fill(self, workspace: &Workspace, pod: PodId) -> anyhow::Result<()> {
        // This lock makes the signal handler wait until all stores are moved. The handler would delete the workspace, whose
        // presence tells the next restore that these stores are unfinished.
        let _uninterrupted = workspace::in_use();
        let from = workspace.output().join(format!("pod-{}", pod.0));
        for dir in [workspace.output(), self.dir.join(UNFINISHED)] {
            durable::sync_directory(&dir).with_context(|| format!("{} cannot be synced", dir.display()))?;
        }
        for name in NAMES.into_iter().chain([IDENTITY]) {
            let to = self.dir.join(name);
            rename(&from.join(name), &to).with_context(|| format!("{} cannot be made", to.display()))?;
            failpoint::hit("restore.moved");
        }
        Ok(())
    }
}

/// Deletes the workspace that an interrupted restore has left in `dir`. If that restore had not finished, first deletes the
/// stores that it had moved into `dir`.
fn clear_interrupted(dir: &Path) -> io::Result<()> {
    let unfinished = dir.join(UNFINISHED);
    if !unfinished.exists() {
        return Ok(());
    }
    let built = junk_files::entries(&unfinished.join(OUTPUT)).unwrap_or_default();
    if let Some(pod) = built.iter().map(DirEntry::path).find(|pod| pod.join(IDENTITY).exists()) {
        if !dir.join(IDENTITY).try_exists()? {
            for name in NAMES.iter().filter(|name| !pod.join(name).exists()) {
                remove(&dir.join(name))?;
            }
            durable::sync_directory(dir)?;
        }
        // The identity goes first: beside a half-deleted workspace, it would claim stores that were never moved.
        durable::remove_file(&pod.join(IDENTITY))?;
    }
    workspace::clear(&unfinished)?;
    durable::sync_directory(dir)
}
