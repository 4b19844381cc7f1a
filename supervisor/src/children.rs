//! Child processes: started, watched, started again, and ended together with us.
//!
//! Each child leads a process group of its own, so that Ctrl-C in a terminal reaches `kassa up` alone and
//! what a child leaves behind can be ended with it. Children are spawned on the main thread only: the
//! kernel ties their end to that thread's.

use crate::files::write_whole;
use anyhow::Context;
use kassa_contract::exit::{BROKEN, say};
use rustix::process::{Pid, Signal, kill_process_group};
use std::fmt::Display;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::{Mutex, watch};

/// A child that ended is started again after this.
const RESTART_AFTER: Duration = Duration::from_secs(1);
/// One that ends by itself again and again waits twice as long each time, up to this: a disk that is full or a port
/// that is taken stays so for a while.
const RESTART_AFTER_MAX: Duration = Duration::from_secs(8);
/// A child that has lived for this long had started well.
const SETTLED_AFTER: Duration = Duration::from_secs(10);
/// So many starts fail before one that must start is given up.
const FIRST_STARTS: u32 = 3;
/// Children have this long to end by themselves: all must be down within 5 s.
const STOP_WITHIN: Duration = Duration::from_millis(4500);
/// A pod may be configured to serve on for longer (`stop_delay_s`); a second signal ends that.
const TOLD_AGAIN_AFTER: Duration = Duration::from_millis(500);

/// What `up` decides for each pod and a shared configuration therefore cannot.
pub const OWN_KEYS: [&str; 6] = ["pod", "peers", "http", "operator", "fabric", "data"];

/// What to run, and where to write down that it runs.
#[derive(Clone, Debug)]
pub struct Spec {
    /// As people know it: `pod 1`, `nginx`.
    pub name: String,
    pub program: PathBuf,
    pub arguments: Vec<String>,
    pub log: PathBuf,
    /// A file that it reads, and what is in it: made anew at each start, should its directory be gone.
    pub config: Option<(PathBuf, String)>,
    /// Written here; `None` where the child does it itself.
    pub pid_file: Option<PathBuf>,
    pub restart: bool,
    /// Given up if its first starts all fail: a person has to see to it.
    pub must_start: bool,
    /// Whether we may speak to it, on its standard input.
    pub hears: bool,
}

impl Spec {
    /// The same pod, which takes faults on its standard input.
    #[must_use]
    pub fn with_faults(mut self) -> Self {
        self.arguments.push("--faults-from-stdin".to_owned());
        Self { hears: true, ..self }
    }
}

/// How others reach a child that is kept running. Clones reach the same one.
#[derive(Clone, Debug, Default)]
pub struct Remote {
    process: Arc<Mutex<(Option<Pid>, Option<ChildStdin>)>>,
    /// While it is true, the child is not started again.
    held: watch::Sender<bool>,
}

impl Remote {
    pub async fn is_running(&self) -> bool {
        self.process.lock().await.0.is_some()
    }

    pub async fn signal(&self, which: Signal) {
        signal(self.process.lock().await.0, which);
    }

    /// Writes a line to its standard input.
    pub async fn tell(&self, line: impl Display) {
        if let (_, Some(stdin)) = &mut *self.process.lock().await {
            // An error means that it has just ended.
            let _ = stdin.write_all(format!("{line}\n").as_bytes()).await;
        }
    }

    pub fn hold(&self, held: bool) {
        self.held.send_replace(held);
    }
}

/// Runs the child until it ends for good or `stop` becomes true; the status of its last end.
///
/// # Errors
/// Where it cannot be started the first time, or its log cannot be written.
pub async fn keep(
    spec: Spec,
    remote: Remote,
    mut stop: watch::Receiver<bool>,
) -> anyhow::Result<Option<ExitStatus>> {
    let mut wait = RESTART_AFTER;
    // In a row, and how the last of them ended.
    let (mut failed_starts, mut last) = (0, None);
    let mut has_settled = false;
    let mut child = spawn(&spec)?;
    loop {
        let began = Instant::now();
        let group = pid(&child);
        *remote.process.lock().await = (group, child.stdin.take());
        let ended = tokio::select! {
            status = child.wait() => Some(status.with_context(|| format!("cannot wait for {}", spec.name))?),
            _ = stop.wait_for(|&stop| stop) => None,
        };
        *remote.process.lock().await = (None, None);
        if ended.is_none() {
            signal(group, Signal::TERM);
            // It may be paused.
            signal(group, Signal::CONT);
            let ends = async {
                if tokio::time::timeout(TOLD_AGAIN_AFTER, child.wait()).await.is_err() {
                    signal(group, Signal::TERM);
                    let _ = child.wait().await;
                }
            };
            if tokio::time::timeout(STOP_WITHIN, ends).await.is_err() {
                say(&format!("{} did not end by itself and was killed", spec.name));
            }
        }
        // What it may have left behind, a worker of nginx for one, goes with it.
        signal(group, Signal::KILL);
        let _ = child.wait().await;
        if let Some(file) = &spec.pid_file {
            let _ = std::fs::remove_file(file);
        }
        let Some(status) = ended else { return Ok(None) };
        // A signal comes from outside, and says nothing of the next start.
        let failed_to_start = status.code().is_some() && began.elapsed() < SETTLED_AFTER;
        has_settled |= !failed_to_start;
        failed_starts = if failed_to_start { failed_starts + 1 } else { 0 };
        let gives_up = spec.must_start && !has_settled && failed_starts >= FIRST_STARTS;
        let again = spec.restart && !is_final(status) && !gives_up;
        // What goes on for the same reason is said once.
        if !again || last != Some(status) {
            let next = if again { "; it is started again" } else { "; it is not started again" };
            say(&format!("{} ended ({}){next}, see {}", spec.name, describe(status), spec.log.display()));
        }
        if !again {
            return Ok(Some(status));
        }
        last = failed_to_start.then_some(status);
        wait = if failed_starts > 1 { (wait * 2).min(RESTART_AFTER_MAX) } else { RESTART_AFTER };
        child = loop {
            let pause = async {
                tokio::time::sleep(wait).await;
                // It cannot fail: the remote lives.
                let _ = remote.held.subscribe().wait_for(|held| !held).await;
            };
            tokio::select! {
                () = pause => {}
                _ = stop.wait_for(|&stop| stop) => return Ok(None),
            }
            match spawn(&spec) {
                Ok(child) => break child,
                Err(error) => say(&format!("{error:#}; it is tried again")),
            }
            wait = (wait * 2).min(RESTART_AFTER_MAX);
        };
    }
}

/// Its process, and the group that it leads, while it runs.
#[must_use]
pub fn pid(child: &Child) -> Option<Pid> {
    child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw)
}

/// A pod that refuses its configuration (2) or its disk (4) would do so again.
#[must_use]
pub fn is_final(status: ExitStatus) -> bool {
    matches!(status.code(), Some(2 | 4))
}

/// How it ended, for people.
#[must_use]
pub fn describe(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) if code == i32::from(BROKEN) => {
            format!("exit code {code}: it stopped itself, its disk or an invariant failed")
        }
        (Some(code), _) => format!("exit code {code}"),
        (None, Some(signal)) => format!("signal {signal}"),
        (None, None) => status.to_string(),
    }
}

/// Starts it. On the main thread only: the child's end is tied to that thread's.
///
/// # Errors
/// Where it cannot be started, or its log cannot be written.
pub fn spawn(spec: &Spec) -> anyhow::Result<Child> {
    if let Some((file, text)) = &spec.config {
        let dir = file.parent().unwrap_or(file);
        std::fs::create_dir_all(dir).with_context(|| format!("cannot make {}", dir.display()))?;
        write_whole(file, text)?;
    }
    let log = std::fs::OpenOptions::new()
        .create(true)
        .append(true)
        .open(&spec.log)
        .with_context(|| format!("cannot write {}", spec.log.display()))?;
    let error_log = log.try_clone().with_context(|| format!("cannot write {}", spec.log.display()))?;
    let mut command = Command::new(&spec.program);
    let stdin = if spec.hears { Stdio::piped() } else { Stdio::null() };
    command.args(&spec.arguments).stdin(stdin).stdout(log).stderr(error_log).process_group(0);
    for (name, _) in std::env::vars_os() {
        if name.to_str().is_some_and(is_own_variable) {
            command.env_remove(name);
        }
    }
    let child = command
        .spawn()
        .with_context(|| format!("cannot start {} ({})", spec.name, spec.program.display()))?;
    if let (Some(file), Some(pid)) = (&spec.pid_file, child.id()) {
        // On a full disk the pod itself says so, better than this could.
        if let Err(error) = write_whole(file, &format!("{pid}\n")) {
            say(&format!("{error:#}"));
        }
    }
    Ok(child)
}

/// To the child and whatever it has started.
pub fn signal(group: Option<Pid>, signal: Signal) {
    if let Some(group) = group {
        // An error means that no process of the group is left.
        let _ = kill_process_group(group, signal);
    }
}

/// Whether the environment names with it what belongs to one pod, and would give it to all.
#[must_use]
pub fn is_own_variable(name: &str) -> bool {
    let key = name.strip_prefix("KASSA_").unwrap_or_default().to_ascii_lowercase();
    key == "config" || OWN_KEYS.contains(&key.as_str())
}
