//! Starts child processes, restarts them when they end, and stops them when this process stops.
//!
//! Each child has its own process group. So Ctrl-C in a terminal reaches only `kassa up`, and one signal reaches a child and all
//! its descendants.
//!
//! Each child ends with its parent, as [`crate::parent`] describes. On Linux, nginx ends with the *thread* that spawned it, so
//! children are spawned only on the main thread.

use crate::files::write_whole;
use crate::held_port::HeldPort;
use anyhow::Context;
use kassa_net::Backoff;
use kassa_terminal::exit::{BROKEN, say};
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

/// The pause before a child is restarted.
const RESTART_AFTER: Duration = Duration::from_secs(1);
/// The pause doubles with each failed start, up to this limit, since a full disk or a taken port tends to last.
const RESTART_AFTER_MAX: Duration = Duration::from_secs(8);
/// A start counts as successful once the child has run for this long.
const SETTLED_AFTER: Duration = Duration::from_secs(10);
/// A child with [`Spec::must_start`] is given up after this many failed starts.
const FIRST_STARTS: u32 = 3;
/// How long a child gets to stop after TERM, before it is killed. The value lets `kassa up` stop within 5 s.
const STOP_WITHIN: Duration = Duration::from_millis(4500);
/// A child that is still running gets a second TERM after this time. A pod then skips the rest of its configured delay
/// before stopping (`stop_delay_s`).
const SECOND_TERM_AFTER: Duration = Duration::from_millis(500);

/// The configuration keys that `kassa up` sets for each pod itself. The user's configuration for all pods must not set them.
pub const OWN_KEYS: [&str; 6] = ["pod", "peers", "http", "operator", "fabric", "data"];

/// How to start a child.
#[derive(Clone, Debug)]
pub struct Spec {
    /// The name in messages, such as `pod 1` or `nginx`.
    pub name: String,
    pub program: PathBuf,
    pub arguments: Vec<String>,
    /// One more argument, which may change between starts. Clones share it.
    pub changing_argument: watch::Sender<Option<String>>,
    /// The child's port, if no other program may have it while the child does not run.
    pub port: Option<HeldPort>,
    pub log: PathBuf,
    /// The path and the text of the child's configuration file. The file is written at each start, in case its directory was
    /// deleted.
    pub config: Option<(PathBuf, String)>,
    /// Where the child's process id is written. `None` if the child writes such a file itself.
    pub pid_file: Option<PathBuf>,
    pub restart: bool,
    /// Whether to stop restarting a child that fails several times without ever having started successfully.
    pub must_start: bool,
    /// Whether the child's standard input is a pipe, for [`Remote::tell`].
    pub hears: bool,
}

impl Spec {
    /// Makes the pod accept commands on its standard input that inject faults, such as a cut link or a slow disk.
    #[must_use]
    pub fn with_faults(mut self) -> Self {
        self.arguments.push("--faults-from-stdin".to_owned());
        Self { hears: true, ..self }
    }
}

/// A handle for sending signals and input to a child, across its restarts. Clones refer to the same child.
#[derive(Clone, Debug, Default)]
pub struct Remote {
    process: Arc<Mutex<(Option<Pid>, Option<ChildStdin>)>>,
    /// While this is true, the child is not restarted.
    held: watch::Sender<bool>,
}

impl Remote {
    pub async fn is_running(&self) -> bool {
        self.process.lock().await.0.is_some()
    }

    pub async fn signal(&self, which: Signal) {
        signal(self.process.lock().await.0, which);
    }

    /// Writes a line to the child's standard input.
    pub async fn tell(&self, line: impl Display) {
        if let (_, Some(stdin)) = &mut *self.process.lock().await {
            // An error means that the child has just ended.
            let _ = stdin.write_all(format!("{line}\n").as_bytes()).await;
        }
    }

    pub fn hold(&self, held: bool) {
        self.held.send_replace(held);
    }
}

/// Runs the child, and restarts it when it ends. Returns the last exit status once the child will not be restarted again, or
/// `None` if `stop` became true.
///
/// # Errors
/// If the child cannot be started the first time, its log cannot be written, or another program has taken its [`Spec::port`].
pub async fn keep(
    spec: Spec,
    remote: Remote,
    mut stop: watch::Receiver<bool>,
) -> anyhow::Result<Option<ExitStatus>> {
    let mut backoff = Backoff::new(RESTART_AFTER, RESTART_AFTER_MAX);
    // The number of consecutive failed starts, and the exit status of the last one.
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
            // A paused child handles TERM only after CONT.
            signal(group, Signal::CONT);
            let ends = async {
                if tokio::time::timeout(SECOND_TERM_AFTER, child.wait()).await.is_err() {
                    signal(group, Signal::TERM);
                    let _ = child.wait().await;
                }
            };
            if tokio::time::timeout(STOP_WITHIN, ends).await.is_err() {
                say(&format!("{} did not end by itself and was killed", spec.name));
            }
        }
        // Kill the processes that the child has left behind, such as a worker of nginx.
        signal(group, Signal::KILL);
        let _ = child.wait().await;
        if let Some(file) = &spec.pid_file {
            let _ = std::fs::remove_file(file);
        }
        if let Some(port) = &spec.port {
            port.reclaim().await?;
        }
        let Some(status) = ended else { return Ok(None) };
        // A child that a signal has killed does not count as a failed start.
        let failed_to_start = status.code().is_some() && began.elapsed() < SETTLED_AFTER;
        has_settled |= !failed_to_start;
        failed_starts = if failed_to_start { failed_starts + 1 } else { 0 };
        let gives_up = spec.must_start && !has_settled && failed_starts >= FIRST_STARTS;
        let again = spec.restart && !is_final(status) && !gives_up;
        // Repeated failures with the same exit status are reported once.
        if !again || last != Some(status) {
            let next = if again { "; it is started again" } else { "; it is not started again" };
            say(&format!("{} ended ({}){next}, see {}", spec.name, describe(status), spec.log.display()));
        }
        if !again {
            return Ok(Some(status));
        }
        last = failed_to_start.then_some(status);
        if failed_starts <= 1 {
            backoff.reset();
        }
        child = loop {
            let pause = async {
                tokio::time::sleep(backoff.next_whole_pause()).await;
                // Wait while [`Remote::hold`] forbids a restart. The wait cannot fail, since `remote` keeps the channel's
                // sender alive.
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
        };
    }
}

/// The id of the child's process and of its process group. `None` after the child has been waited for.
#[must_use]
pub fn pid(child: &Child) -> Option<Pid> {
    child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw)
}

/// Whether a restart is useless: a pod that refuses its configuration (exit code 2) or its disk (4) would do so again.
#[must_use]
pub fn is_final(status: ExitStatus) -> bool {
    matches!(status.code(), Some(2 | 4))
}

/// Describes an exit status for the user.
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

/// Starts the child once. Call this only on the main thread, since the child may end with the thread that spawned it.
///
/// # Errors
/// If the child cannot be started, or its log cannot be written.
pub fn spawn(spec: &Spec) -> anyhow::Result<Child> {
    if let Some((file, text)) = &spec.config {
        let dir = file.parent().unwrap_or(file);
        kassa_storage::durable::create_private_dir(dir)
            .with_context(|| format!("cannot make {}", dir.display()))?;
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
    command.args(&spec.arguments).args(spec.changing_argument.borrow().as_ref());
    command.stdin(stdin).stdout(log).stderr(error_log).process_group(0);
    for (name, _) in std::env::vars_os() {
        if name.to_str().is_some_and(is_own_variable) {
            command.env_remove(name);
        }
    }
    spec.port.iter().for_each(HeldPort::lend);
    let child = command
        .spawn()
        .inspect_err(|_| spec.port.iter().for_each(|port| port.set_open(false)))
        .with_context(|| format!("cannot start {} ({})", spec.name, spec.program.display()))?;
    if let (Some(file), Some(pid)) = (&spec.pid_file, child.id()) {
        // The child can run without its pid file, so only warn. If the disk is full, the pod gives a better message itself.
        if let Err(error) = write_whole(file, &format!("{pid}\n")) {
            say(&format!("{error:#}"));
        }
    }
    Ok(child)
}

/// Sends a signal to a child and to all processes that the child has started.
pub fn signal(group: Option<Pid>, signal: Signal) {
    if let Some(group) = group {
        // An error means that no process of the group is left.
        let _ = kill_process_group(group, signal);
    }
}

/// Whether an environment variable sets something that differs from pod to pod. Children must not inherit such a variable.
#[must_use]
pub fn is_own_variable(name: &str) -> bool {
    let key = name.strip_prefix("KASSA_").unwrap_or_default().to_ascii_lowercase();
    key == "config" || OWN_KEYS.contains(&key.as_str())
}
