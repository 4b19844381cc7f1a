//! Deletes the temporary copies of a shop when a signal ends the command.
//!
//! The commands that make such copies run for minutes on several threads, and a directory cannot be deleted reliably while
//! threads write to it. So the process calls `exec` to become `kassa clean-up`, which ends all threads at once. The process id
//! stays the same, so a parent that waits for the command also waits for the deletion.

use super::{remove, workspace};
use anyhow::Context;
use clap::Args;
use futures_util::future::select_all;
use kassa_storage::{COPY_PREFIX, copies_in_use};
use kassa_terminal::exit::say;
use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use tokio::signal::unix::{SignalKind, signal};

#[derive(Args, Clone, Debug)]
pub struct CleanUpArgs {
    /// A directory in which a command builds its result
    #[arg(long)]
    workspace: Vec<PathBuf>,
    /// A private copy of a store
    #[arg(long)]
    copy: Vec<PathBuf>,
    /// The exit code
    #[arg(long)]
    exit: u8,
}

/// Installs handlers for INT, TERM and HUP, which delete the temporary directories and exit. As in a shell, the exit code is
/// 128 plus the signal's number.
///
/// # Errors
/// If the system has no thread or file descriptor for that.
pub fn listen() -> anyhow::Result<()> {
    let runtime = kassa_client::runtime()?;
    let listen = |kind| signal(kind).map(|signal| (kind, signal));
    let signals: io::Result<Vec<_>> = runtime.block_on(async { kinds().map(listen).collect() });
    let signals = signals.context("cannot listen for signals")?;
    let wait = move || {
        let each = signals.into_iter().map(|(kind, mut signal)| {
            Box::pin(async move {
                signal.recv().await;
                kind.as_raw_value()
            })
        });
        let (number, ..) = runtime.block_on(select_all(each));
        say("interrupted");
        clean_up_and_exit(u8::try_from(128 + number).unwrap_or(u8::MAX));
    };
    std::thread::Builder::new().name("signals".to_owned()).spawn(wait).context("cannot start a thread")?;
    Ok(())
}

fn kinds() -> impl Iterator<Item = SignalKind> {
    // Handle HUP only if the process is known not to ignore it, so that a command survives HUP under `nohup`. Only Linux
    // lists the ignored signals in `/proc`.
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored =
        status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    let hang_up = ignored.filter(|mask| mask & 1 == 0).map(|_| SignalKind::hangup());
    [SignalKind::interrupt(), SignalKind::terminate()].into_iter().chain(hang_up)
}

/// Deletes the process's workspaces and its copies of stores, and exits without any other clean-up.
pub fn clean_up_and_exit(exit: u8) -> ! {
    // While these locks are held, no thread can create another directory.
    let (workspaces, copies) = (workspace::in_use(), copies_in_use());
    if workspaces.is_empty() && copies.is_empty() {
        std::process::exit(exit.into());
    }
    let flag = |name: &str, path: &PathBuf| OsString::from_iter([name.as_ref(), path.as_os_str()]);
    let flags = workspaces.iter().map(|dir| flag("--workspace=", dir));
    let flags = flags.chain(copies.iter().map(|dir| flag("--copy=", dir)));
    halt_threads_that_panic(exit);
    if let Ok(program) = std::env::current_exe() {
        // `exec` returns only if it fails, as when the program's file is gone. This process then deletes the directories
        // itself.
        let _ = Command::new(program).args(["clean-up", "--exit", &exit.to_string()]).args(flags).exec();
    }
    for dir in copies.iter() {
        report(dir, remove(dir));
    }
    for dir in workspaces.iter() {
        report(dir, workspace::clear(dir));
    }
    std::process::exit(exit.into())
}

/// Keeps a panic of another thread from ending the process before the directories are deleted. Linux refuses to start a thread
/// while `exec` is under way, and `std::thread::spawn` then panics.
fn halt_threads_that_panic(exit: u8) {
    let cleaner = std::thread::current().id();
    std::panic::set_hook(Box::new(move |_| {
        while std::thread::current().id() != cleaner {
            std::thread::park();
        }
        std::process::exit(exit.into());
    }));
}

/// Runs `kassa clean-up`, which deletes the temporary directories of an interrupted command, and exits.
pub fn clean_up(args: &CleanUpArgs) -> ! {
    // Install signal handlers, so that a second signal cannot stop the deletion. tokio keeps a handler installed after its
    // listener is dropped.
    if let Ok(runtime) = kassa_client::runtime() {
        runtime.block_on(async { kinds().for_each(|kind| drop(signal(kind))) });
    }
    let is_copy =
        |dir: &&PathBuf| dir.file_name().is_some_and(|name| name.to_string_lossy().starts_with(COPY_PREFIX));
    for dir in args.copy.iter().filter(is_copy) {
        report(dir, remove(dir));
    }
    for dir in &args.workspace {
        // Lock the workspace again: `exec` has released the lock, and another command may have taken the workspace since.
        report(dir, workspace::lock(dir).and_then(|_lock| workspace::clear(dir)));
    }
    std::process::exit(args.exit.into())
}

fn report(dir: &Path, deleted: io::Result<()>) {
    if let Err(error) = deleted
        && error.kind() != io::ErrorKind::NotFound
    {
        say(&format!("{} cannot be deleted, and may hold a copy of the shop: {error}", dir.display()));
    }
}
