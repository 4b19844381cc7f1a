//! Processes that must not outlive the one that started them.
//!
//! A process whose parent ends gets a new parent. A thread of kassa watches for that, which works on every system. Another
//! program, such as nginx, has no such thread, and is started through [`run`].

use crate::children;
use anyhow::{Context, bail};
use clap::Args;
use rustix::process::{Signal, getpid, kill_process};
use std::os::unix::process::{CommandExt, parent_id};
use std::process::{Command, ExitStatus};
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// The longest time for which a process does not notice that its parent has ended.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Sends `signal` to this process when the parent ends, however it ends.
///
/// A paused process cannot watch. But if it has a process group of its own, the kernel sends it HUP and CONT when the group is
/// orphaned.
///
/// # Errors
/// If `parent` has already ended.
pub fn die_with(parent: u32, signal: Signal) -> anyhow::Result<()> {
    ensure_child_of(parent)?;
    let watch = move || {
        while parent_id() == parent {
            std::thread::sleep(LOOK_EVERY);
        }
        kill_process(getpid(), signal).expect("a process may signal itself");
    };
    let thread = std::thread::Builder::new().name("kassa-parent".to_owned());
    thread.spawn(watch).map(drop).context("cannot start the thread that watches the parent")
}

fn ensure_child_of(parent: u32) -> anyhow::Result<()> {
    if parent_id() != parent {
        bail!("process {parent}, which this one belongs to, has ended");
    }
    Ok(())
}

#[derive(Args, Debug)]
pub struct WithParentArgs {
    /// The id of the parent process.
    parent: u32,
    /// The program to become, and its arguments.
    #[arg(last = true, required = true)]
    command: Vec<String>,
}

/// Runs another program, which gets SIGTERM when the parent ends. The signal is not SIGKILL, because the program may be nginx,
/// which has to stop its worker process first.
///
/// If the kernel can send that signal, this process becomes the program, which then ends even after `killall -9 kassa`. The
/// signal comes as soon as the *thread* that started this process ends. Otherwise this process stays, as the program's parent.
///
/// # Errors
/// If the program cannot be started. Otherwise this function does not return.
pub fn run(args: &WithParentArgs) -> anyhow::Result<()> {
    let (program, arguments) = args.command.split_first().context("no program was named")?;
    let cannot_start = || format!("cannot start {program}");
    let mut command = Command::new(program);
    command.args(arguments);
    if kassa_platform::set_parent_death_signal(Signal::TERM).is_ok() {
        ensure_child_of(args.parent)?;
        return Err(command.exec()).with_context(cannot_start);
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let status = runtime.with_context(cannot_start)?.block_on(run_as_child(args.parent, command));
    match status.with_context(cannot_start)?.code() {
        Some(code) => std::process::exit(code),
        // End by a signal too, since the parent takes an early exit code for a failed start.
        None => Ok(kill_process(getpid(), Signal::KILL)?),
    }
}

/// Runs `command` to its end. Sends it TERM when this process gets TERM, or when `parent` ends.
async fn run_as_child(parent: u32, command: Command) -> anyhow::Result<ExitStatus> {
    let mut terminate = signal(SignalKind::terminate())?;
    // HUP makes nginx reload. It is sent to the whole process group, and must not end this process.
    let _hang_up = signal(SignalKind::hangup())?;
    die_with(parent, Signal::TERM)?;
    let mut child = tokio::process::Command::from(command).spawn()?;
    loop {
        tokio::select! {
            status = child.wait() => return Ok(status?),
            _ = terminate.recv() => {
                // An error means that the child has just ended.
                let _ = children::pid(&child).map(|pid| kill_process(pid, Signal::TERM));
            }
        }
    }
}
