//! Converts the data directory of `kassa up` in place, and keeps the old pods beside it.
//!
//! The directory itself is never renamed: it may be a mount point, and it may hold files of others. The work is done in
//! `kassa-converting` inside it, in these steps, each of which is durable before the next:
//!
//! 1. The converted cluster is written to `kassa-converting/new`.
//! 2. `cluster.toml` moves to `kassa-converting/old`. **That is the commit:** no release runs a directory without the file.
//! 3. The old pods follow it.
//! 4. `old` moves to `DATA.e732328`.
//! 5. The new pods move in, and then the new `cluster.toml`.
//!
//! After a crash before the commit, e732328 may have gone on selling, so the next start converts again. After the commit, the next
//! start does the remaining steps. Nothing here deletes a file of the old cluster.

use anyhow::Context;
use kassa_maintenance::convert::{self, Sources};
use kassa_maintenance::data::interrupt::clean_up_and_exit;
use kassa_maintenance::data::layout::{self, KEPT};
use kassa_maintenance::data::workspace::{OUTPUT, Workspace, rename};
use kassa_maintenance::data::{CONVERTING, LAYOUT, is_half_converted, is_pod_name};
use kassa_runtime::failpoint;
use kassa_storage::{durable, junk_files};
use kassa_terminal::exit::say;
use kassa_terminal::fail;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;

/// The subdirectory that holds the old cluster between steps 2 and 4 of the module's description.
const OLD: &str = "old";

/// Converts the `pods` in `data`, which `sources` describes. A signal ends the process, and the next start recovers as after a
/// crash.
///
/// # Errors
/// If the conversion fails.
pub async fn run(data: &Path, pods: Vec<PathBuf>, sources: Sources) -> anyhow::Result<()> {
    let listen = |kind| signal(kind).context("cannot listen for signals");
    let (mut interrupt, mut terminate) = (listen(SignalKind::interrupt())?, listen(SignalKind::terminate())?);
    let (done, result) = oneshot::channel();
    let data = data.to_owned();
    let work = move || drop(done.send(convert_in_place(&data, &pods, &sources)));
    std::thread::Builder::new().name("convert".to_owned()).spawn(work).context("cannot start a thread")?;
    tokio::select! {
        result = result => return result?,
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
    }
    say("the conversion was stopped, and nothing is lost\nrun `kassa up` again");
    clean_up_and_exit(fail::Exit::Impossible.code())
}

fn convert_in_place(data: &Path, pods: &[PathBuf], sources: &Sources) -> anyhow::Result<()> {
    let shown = data.display();
    let device = |path: &Path| path.metadata().map(|found| found.dev()).ok();
    if let Some(apart) = pods.iter().find(|pod| pod.is_symlink() || device(pod) != device(data)) {
        return Err(fail::impossible(format!(
            "{shown} holds data of release e732328, and {} is a link or a file system of its own\n\
             convert it with `kassa convert {} --into NEW`",
            apart.display(),
            kassa_terminal::shell::path(data)
        ))
        .into());
    }
    say(&format!("{shown} holds data of release e732328: converting it"));
    let work = data.join(CONVERTING);
    let workspace = Workspace::at(work.clone())?;
    let totals = convert::write(sources, &workspace)?;
    let commit = || {
        durable::create_private_dir(&work.join(OLD))?;
        workspace.keep()?;
        rename(&data.join(LAYOUT), &work.join(OLD).join(LAYOUT))
    };
    commit().with_context(|| format!("cannot move {LAYOUT} into {}", work.display()))?;
    failpoint::hit("convert.committed");
    say(&totals.to_string());
    exchange(data)
}

/// Finishes a conversion of `data` that was committed, and clears away one that was not.
///
/// # Errors
/// If the directory is in use, or the file system refuses.
pub fn resume(data: &Path) -> anyhow::Result<()> {
    if !data.join(CONVERTING).exists() {
        return Ok(());
    }
    let (data, _lock) = layout::lock(data)?;
    if !is_half_converted(&data) {
        return clear_work(&data);
    }
    say(&format!("the conversion of {} was interrupted: finishing it", data.display()));
    exchange(&data)
}

/// Moves the old pods out of `data`, and the converted pods in: steps 3 to 5 of the module's description.
fn exchange(data: &Path) -> anyhow::Result<()> {
    let work = data.join(CONVERTING);
    let (old, new) = (work.join(OLD), work.join(OUTPUT));
    let steps = || -> io::Result<()> {
        // While `old` is here, every pod in the data directory is an old one.
        if old.exists() {
            move_pods(data, &old, || failpoint::hit("convert.old-pod-moved"))?;
            let kept = keep(&old, data)?;
            say(&format!("the old data is kept in {}; delete it once you will not go back", kept.display()));
            failpoint::hit("convert.old-kept");
        }
        move_pods(&new, data, || failpoint::hit("convert.new-pod-moved"))?;
        rename(&new.join(LAYOUT), &data.join(LAYOUT))
    };
    steps().with_context(|| {
        format!("the conversion of {} is unfinished, and `kassa up` goes on with it", data.display())
    })?;
    failpoint::hit("convert.new-placed");
    clear_work(data)
}

fn move_pods(from: &Path, to: &Path, after_each: impl Fn()) -> io::Result<()> {
    for name in
        junk_files::entries(from)?.iter().map(fs::DirEntry::file_name).filter(|name| is_pod_name(name))
    {
        rename(&from.join(&name), &to.join(&name))?;
        after_each();
    }
    Ok(())
}

/// Moves the old cluster to an unused name beside `data`. If that fails, as when `data` is a mount point, uses a name inside
/// `data`.
fn keep(old: &Path, data: &Path) -> io::Result<PathBuf> {
    let [beside, inside] = [data.with_added_extension(KEPT), data.join(KEPT)].map(layout::unused_name);
    match rename(old, &beside) {
        Err(_) if old.exists() => rename(old, &inside).map(|()| inside),
        renamed => renamed.map(|()| beside),
    }
}

/// Deletes the work directory `kassa-converting`. Call this only before the conversion's commit, or after its last step.
fn clear_work(data: &Path) -> anyhow::Result<()> {
    let work = data.join(CONVERTING);
    let old = work.join(OLD);
    if old.exists() {
        // `old` is empty, unless somebody has put `cluster.toml` back by hand. So fail rather than delete its contents.
        fs::remove_dir(&old).with_context(|| format!("move what is in {} back, or away", old.display()))?;
    }
    Workspace::at(work).map(drop)
}
