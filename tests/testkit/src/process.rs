//! A process that runs beside its test: a pod, nginx, or a command that goes on until it is stopped.

use crate::command::spawn;
use crate::http::ask;
use crate::wait::{eventually, eventually_some};
use rustix::process::{Pid, Signal, kill_process};
use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

/// How much of each log a failed test shows.
const LINES_SHOWN: usize = 15;

/// A running process, with its log kept line by line. It is killed when it is dropped.
pub struct Process {
    child: Child,
    /// The port on which the process serves HTTP, or 0.
    pub http: u16,
    lines: Arc<Mutex<Vec<String>>>,
    reader: Option<JoinHandle<()>>,
    signal_on_drop: Signal,
}

impl Process {
    /// The log is the command's standard error.
    pub fn start(mut command: Command, http: u16) -> Self {
        let mut child = spawn(command.stdout(Stdio::null()).stderr(Stdio::piped()));
        let log = child.stderr.take().unwrap();
        Self::watch(child, log, http, Signal::KILL)
    }

    /// For a command that has children, as `kassa up` and nginx do. Dropping it sends SIGTERM, so that it ends them first.
    /// The log has both outputs.
    pub fn start_parent(mut command: Command, http: u16) -> Self {
        let (log, writer) = std::io::pipe().unwrap();
        let child = spawn(command.stdout(writer.try_clone().unwrap()).stderr(writer));
        Self::watch(child, log, http, Signal::TERM)
    }

    fn watch(child: Child, log: impl Read + Send + 'static, http: u16, signal_on_drop: Signal) -> Self {
        let lines = Arc::<Mutex<Vec<String>>>::default();
        let kept = lines.clone();
        let reader = std::thread::spawn(move || {
            for line in BufReader::new(log).lines().map(Result::unwrap) {
                kept.lock().unwrap().push(line);
            }
        });
        Self { child, http, lines, reader: Some(reader), signal_on_drop }
    }

    pub fn pid(&self) -> i32 {
        i32::try_from(self.child.id()).unwrap()
    }

    /// Injects a fault into a pod that was started with `--faults-from-stdin`.
    pub fn make_ill(&mut self, how: &str) {
        writeln!(self.child.stdin.as_mut().expect("its input is piped"), "{how}").unwrap();
    }

    /// The log so far.
    pub fn lines(&self) -> Vec<String> {
        self.lines.lock().unwrap().clone()
    }

    pub fn lines_with(&self, text: &str) -> usize {
        self.lines.lock().unwrap().iter().filter(|line| line.contains(text)).count()
    }

    #[track_caller]
    pub fn wait_line(&self, text: &str) {
        eventually(&format!("process {} logs {text:?}", self.pid()), || self.lines_with(text) > 0);
    }

    #[track_caller]
    pub fn wait_ready(&self) {
        eventually_some(&format!("port {} is ready", self.http), || match ask(self.http, "GET", "/readyz") {
            Some((200, _)) => Ok(()),
            other => Err(other),
        });
    }

    /// Ends the process as a crash would. Its ports are free afterwards.
    pub fn kill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// `None` while the process runs.
    pub fn status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().unwrap()
    }

    pub fn has_ended(&mut self) -> bool {
        self.status().is_some()
    }

    /// Waits for the end, and gives the exit code and the whole log.
    #[track_caller]
    pub fn wait(&mut self) -> (Option<i32>, Vec<String>) {
        let status = eventually_some("the process ends", || self.status().ok_or("it runs"));
        // The reader ends with the pipe.
        self.reader.take().unwrap().join().unwrap();
        (status.code(), self.lines())
    }

    /// Sends SIGTERM, and waits for the end.
    #[track_caller]
    pub fn terminate(mut self) -> (Option<i32>, Vec<String>) {
        kill(self.pid(), Signal::TERM);
        self.wait()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let lines = self.lines();
            let end = lines[lines.len().saturating_sub(LINES_SHOWN)..].join("\n");
            eprintln!("the log of process {} (port {}) ends:\n{end}", self.pid(), self.http);
        }
        if !self.has_ended() {
            kill(self.pid(), self.signal_on_drop);
            self.child.wait().unwrap();
        }
    }
}

pub fn kill(pid: i32, signal: Signal) {
    kill_process(Pid::from_raw(pid).unwrap(), signal).unwrap();
}

/// Limits the length of the files that a process writes. To the process, this is like a full disk.
pub fn limit_files(pid: i32, bytes: Option<u64>) {
    kassa_platform::limit_file_size(Pid::from_raw(pid).unwrap(), bytes).unwrap();
}
