//! A cluster whose pods a test starts and stops one by one, with `kassa serve`.

use crate::command::kassa;
use crate::ports::ports;
use crate::process::Process;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Where the pods of a cluster are, and how they are started.
#[derive(Clone, Debug)]
pub struct Plan {
    pub dir: PathBuf,
    pub first_port: u16,
    pub pods: u16,
    /// Every pod's number and fabric address.
    pub peers: String,
    /// Further arguments of each pod.
    pub more: Vec<String>,
    /// Whether empty founders form a cluster by themselves. Otherwise they have the default, and wait for `kassa init`.
    pub forms: bool,
}

impl Plan {
    pub fn new(dir: &Path, pods: u16, more: &[&str]) -> Self {
        let more = more.iter().map(|&argument| argument.to_owned()).collect();
        let first_port = ports();
        let peers: Vec<String> =
            (0..pods).map(|pod| format!("{pod}=127.0.0.1:{}", first_port + pods + pod)).collect();
        Self { dir: dir.to_owned(), first_port, pods, peers: peers.join(","), more, forms: true }
    }

    pub fn data(&self, pod: u16) -> PathBuf {
        self.dir.join(format!("pod-{pod}"))
    }

    pub fn http(&self, pod: u16) -> u16 {
        self.first_port + pod
    }

    pub fn operator(&self, pod: u16) -> u16 {
        self.first_port + 2 * self.pods + pod
    }

    pub fn fabric(&self, pod: u16) -> u16 {
        self.first_port + self.pods + pod
    }

    pub fn command(&self, pod: u16) -> Command {
        let mut command = kassa();
        command
            .arg("serve")
            .args(["--pod", &pod.to_string()])
            .args(["--peers", &self.peers])
            .args(["--http", &format!("127.0.0.1:{}", self.http(pod))])
            .args(["--operator", &format!("127.0.0.1:{}", self.operator(pod))])
            .args(["--fabric", &format!("127.0.0.1:{}", self.fabric(pod))])
            .args(["--data", &self.data(pod).display().to_string()])
            .args(["--set", &format!("cluster.replicas={}", self.pods.min(3))])
            .args(["--set", &format!("stock.write_quorum={}", self.pods.min(2))])
            // Tests stop pods while others are down, and do not want to wait for that.
            .args(["--set", "stop_hold_s=0"])
            .args(["--with-parent", &std::process::id().to_string()])
            .args(self.forms.then_some("--set=cluster.join_only=false"))
            .args(&self.more);
        command
    }

    /// A command of an operator, who asks this pod.
    pub fn operate(&self, pod: u16, arguments: &[&str]) -> Command {
        let mut command = kassa();
        command.args(arguments).args(["--url", &format!("127.0.0.1:{}", self.operator(pod))]);
        command
    }

    pub fn start(&self, pod: u16) -> Process {
        Process::start(self.command(pod), self.http(pod))
    }

    /// A pod that can be made ill while it runs.
    pub fn start_to_be_ill(&self, pod: u16) -> Process {
        let mut command = self.command(pod);
        command.arg("--faults-from-stdin").stdin(Stdio::piped());
        Process::start(command, self.http(pod))
    }

    /// All of its pods, ready.
    pub fn start_all(&self) -> Vec<Process> {
        let pods: Vec<Process> = (0..self.pods).map(|pod| self.start(pod)).collect();
        for pod in &pods {
            pod.wait_ready();
        }
        pods
    }
}
