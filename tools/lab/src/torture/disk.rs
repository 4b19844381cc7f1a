//! A pod whose disk is lost, or older than it was: its data taken away, and given back by the others.

use crate::http::Target;
use crate::status;
use anyhow::Context;
use kassa_supervisor::children::{self, Spec};
use kassa_terminal::exit::REFUSED;
use std::collections::BTreeSet;
use std::fs::OpenOptions;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};
use tokio::process::Command;

/// How long a pod may take to say whether it is ready.
const READY_WAIT: Duration = Duration::from_millis(500);
/// The pod has to wait for its refill, and the cluster to agree on it: until then it is asked for again.
const AGAIN_AFTER: Duration = Duration::from_millis(300);
/// The data of an hour come back within this, in any storm.
pub const REFILLED_WITHIN: Duration = Duration::from_secs(180);
/// The others may have just started themselves.
const REFUSED_WITHIN: Duration = Duration::from_secs(20);
const GOES_ON_WITHIN: Duration = Duration::from_secs(2);
const LOOK_EVERY: Duration = Duration::from_millis(20);
/// Different counts of syncs. The first may be old, so only the step from the second to the third proves a new sync.
const COUNTS_SEEN: usize = 3;

/// Gives a pod that is down another directory, or an empty one. What it said stays.
fn exchange(directory: &Path, other: Option<&Path>) -> std::io::Result<()> {
    let log = std::fs::read(directory.join("log"))?;
    std::fs::remove_dir_all(directory)?;
    match other {
        Some(other) => std::fs::rename(other, directory)?,
        None => std::fs::create_dir(directory)?,
    }
    std::fs::write(directory.join("log"), log)
}

/// Where a copy of a pod's data waits.
fn aside(directory: &Path) -> PathBuf {
    directory.with_extension("old")
}

/// Removes a copy that nobody needs any more; there may be none.
pub fn forget_copy(directory: &Path) {
    let _ = std::fs::remove_dir_all(aside(directory));
}

/// Takes a pod's data away, and any copy of it.
///
/// # Errors
/// Where the file system refuses.
pub fn lose(directory: &Path) -> Result<(), String> {
    forget_copy(directory);
    exchange(directory, None).map_err(|error| format!("{} cannot be emptied: {error}", directory.display()))
}

/// Removes the directory of a pod that has left, but for what it said.
///
/// # Errors
/// Where the file system refuses.
pub fn leave(directory: &Path) -> Result<(), String> {
    let leave = || {
        let said = std::fs::read(directory.join("log"))?;
        let mut log = OpenOptions::new().create(true).append(true).open(directory.with_extension("log"))?;
        log.write_all(&said)?;
        std::fs::remove_dir_all(directory)
    };
    leave().map_err(|error: std::io::Error| format!("{} cannot be removed: {error}", directory.display()))
}

/// Copies a pod's data, whether it runs or not.
///
/// # Errors
/// Where the file system refuses.
pub fn back_up(directory: &Path) -> Result<(), String> {
    forget_copy(directory);
    let aside = aside(directory);
    let mut copy = std::process::Command::new("cp");
    // A file may be gone before it is copied.
    let _ = copy.arg("-r").args([directory, &aside]).stderr(Stdio::null()).status();
    if aside.is_dir() { Ok(()) } else { Err(format!("{} cannot be copied", directory.display())) }
}

/// Whether a pod is ready, and is seen to sync from now on. Else a copy of its data may have all that it ever acknowledged: no
/// client sends while the copy is made.
pub async fn goes_on(operators: &Target) -> bool {
    let (until, mut counts) = (Instant::now() + GOES_ON_WITHIN, BTreeSet::new());
    while counts.len() < COUNTS_SEEN && Instant::now() < until && is_ready(operators).await.is_ok() {
        counts.extend(status::of(operators).await.map(|status| status.cost.fsyncs));
        tokio::time::sleep(LOOK_EVERY).await;
    }
    counts.len() == COUNTS_SEEN
}

/// Starts a pod on the copy of its data. It has to refuse that.
///
/// # Errors
/// What it did instead.
pub async fn find_old(directory: &Path, pod: &Spec) -> Result<(), String> {
    let name = &pod.name;
    let put_back = exchange(directory, Some(&aside(directory)));
    put_back.map_err(|error| format!("the old data of {name} cannot be put back: {error}"))?;
    let mut child = children::spawn(pod).map_err(|error| format!("{error:#}"))?;
    let how = match tokio::time::timeout(REFUSED_WITHIN, child.wait()).await {
        Ok(Ok(status)) if status.code() == Some(i32::from(REFUSED)) => return Ok(()),
        Ok(Ok(status)) => children::describe(status),
        Ok(Err(error)) => error.to_string(),
        Err(_) => {
            // Its end is awaited, so that its ports are free.
            let _ = child.kill().await;
            "it went on".to_owned()
        }
    };
    Err(format!("{name} is not refused with an old disk: {how}"))
}

/// Has the pod refilled, as an operator would, and waits until it is whole. `pods` are the operators' ports.
///
/// # Errors
/// What the command said last, if the pod is not whole in time.
pub async fn refill(number: u16, pods: &[Target]) -> Result<(), String> {
    let pod = number.to_string();
    let others = (0..).zip(pods).filter(|(other, _)| *other != number);
    let others: Vec<String> = others.flat_map(|(_, other)| ["--url".to_owned(), other.url()]).collect();
    let until = Instant::now() + REFILLED_WITHIN;
    loop {
        let mut arguments = vec!["replace", "--json", "--seconds", "20", "--pod", &pod];
        arguments.extend(others.iter().map(String::as_str));
        let Err(error) = kassa(&arguments).await else { return Ok(()) };
        // Whoever watched may have lost sight of a refill that went on.
        if is_ready(&pods[usize::from(number)]).await.is_ok() {
            return Ok(());
        }
        if Instant::now() > until {
            let seconds = REFILLED_WITHIN.as_secs();
            return Err(format!(
                "pod {pod} lost its disk and is not refilled after {seconds} s\n    {error:#}"
            ));
        }
        tokio::time::sleep(AGAIN_AFTER).await;
    }
}

/// Whether a pod, or nginx for one of them, says that it is ready.
///
/// # Errors
/// Why not.
pub async fn is_ready(target: &Target) -> Result<(), String> {
    match target.get("/readyz", READY_WAIT).await {
        Ok(answer) if answer.status == 200 => Ok(()),
        Ok(answer) => Err(answer.body.trim().to_owned()),
        Err(broken) => Err(broken.to_string()),
    }
}

/// Runs another command of this program.
///
/// # Errors
/// What it said, where its exit code is not 0.
pub async fn kassa(arguments: &[&str]) -> anyhow::Result<()> {
    let this = std::env::current_exe().context("cannot find the kassa binary itself")?;
    let mut command = Command::new(&this);
    let output = command.args(arguments).stdin(Stdio::null()).kill_on_drop(true).output().await;
    let output = output.with_context(|| format!("cannot run `kassa {}`", arguments[0]))?;
    let said =
        String::from_utf8_lossy(if output.stderr.is_empty() { &output.stdout } else { &output.stderr });
    anyhow::ensure!(output.status.success(), "kassa {}: {}", arguments.join(" "), said.trim());
    Ok(())
}
