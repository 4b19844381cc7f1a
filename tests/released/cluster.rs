//! Runs this build on an unpacked archive, and asks its pods.

use crate::release::read;
use crate::wait::{PATIENCE, eventually};
use futures_util::future::join_all;
use kassa_lab::http::{Connection, Kept, Target};
use rustix::process::{Pid, Signal, kill_process};
use serde::de::DeserializeOwned;
use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

const CONNECTIONS: usize = 8;
const REPEAT_AFTER: Duration = Duration::from_millis(100);

#[derive(Clone, Debug)]
pub struct Request {
    method: String,
    path: String,
    key: Option<String>,
    body: String,
}

impl Request {
    pub fn new(method: &str, path: String, key: Option<String>) -> Self {
        Self { method: method.to_owned(), path, key, body: String::new() }
    }

    pub fn with_body(method: &str, path: String, body: &str) -> Self {
        Self { body: body.to_owned(), ..Self::new(method, path, None) }
    }

    /// Gives the final answer. A busy machine pauses pods, which then answer 429, 503 or 504. As the manual tells clients,
    /// the request is then sent again if that cannot double its effect.
    async fn send(&self, pod: &Target, connection: &mut Connection) -> Kept {
        let Self { method, path, key, body } = self;
        let bytes = pod.request_with_body(method, path, key.as_deref(), body);
        let may_repeat = key.is_some() || method == "GET" || path.starts_with("/v1/");
        let started = Instant::now();
        loop {
            let answer = connection.ask(&bytes).await.unwrap_or_else(|error| panic!("{self:?}: {error}"));
            if !may_repeat || ![429, 503, 504].contains(&answer.status) || started.elapsed() > PATIENCE {
                return answer;
            }
            tokio::time::sleep(REPEAT_AFTER).await;
        }
    }
}

/// `kassa up` on an unpacked archive.
pub struct Cluster<'a> {
    up: Child,
    pub directory: &'a Path,
    pub port: u16,
    pods: Vec<Target>,
}

impl<'a> Cluster<'a> {
    pub fn start(directory: &'a Path, port: u16) -> Self {
        let log = File::create(directory.join("up.log")).unwrap();
        let up = Command::new(env!("CARGO_BIN_EXE_kassa"))
            .args(["up", "--data", "data", "--config", "kassa.toml", "--no-restart"])
            .args(["--http-port", &port.to_string()])
            // This leaves nginx out, so that each pod is asked.
            .env("PATH", "")
            .current_dir(directory)
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .unwrap();
        let mut cluster = Self { up, directory, port, pods: Vec::new() };
        eventually("the cluster is ready", || {
            assert_eq!(cluster.up.try_wait().unwrap(), None, "`kassa up` ended");
            read(&directory.join("up.log")).contains("kassa is ready")
        });
        let pods = (0..).take_while(|pod| directory.join(format!("data/pod-{pod}/pid")).exists());
        cluster.pods = pods.map(|pod| Target::local(port + pod)).collect();
        cluster
    }

    /// Spreads the requests over all pods. The answers are in the order of the requests.
    pub fn ask_all(&self, requests: &[Request]) -> Vec<Kept> {
        let shares = requests.chunks(requests.len().div_ceil(CONNECTIONS));
        let clients = shares.zip(self.pods.iter().cycle()).map(async |(share, pod)| {
            let mut connection = Connection::new(pod);
            let mut answers = Vec::new();
            for request in share {
                answers.push(request.send(pod, &mut connection).await);
            }
            answers
        });
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(join_all(clients)).concat()
    }

    pub fn run(&self, arguments: &[&str]) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kassa"));
        let output =
            command.args(arguments).args(["--data", "data"]).current_dir(self.directory).output().unwrap();
        assert!(output.status.success(), "kassa {arguments:?}: {output:?}");
    }

    #[track_caller]
    pub fn ask<T: DeserializeOwned>(&self, method: &str, path: String) -> T {
        let answer = self.ask_all(&[Request::new(method, path, None)]).remove(0);
        assert_eq!(answer.status, 200, "{}", answer.body);
        serde_json::from_str(&answer.body).unwrap()
    }
}

impl Drop for Cluster<'_> {
    fn drop(&mut self) {
        if self.up.try_wait().is_ok_and(|ended| ended.is_none()) {
            let _ = kill_process(Pid::from_child(&self.up), Signal::TERM);
            let _ = self.up.wait();
        }
        if thread::panicking() {
            for log in ["up.log", "data/pod-0/log"] {
                let text = std::fs::read_to_string(self.directory.join(log)).unwrap_or_default();
                let lines: Vec<&str> = text.lines().collect();
                eprintln!("{log} ends:\n{}", lines[lines.len().saturating_sub(20)..].join("\n"));
            }
        }
    }
}
