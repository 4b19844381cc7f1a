//! The log as programs read it, or fail to.

use kassa_testkit::{Plan, ask, eventually, eventually_some, good, kill, limit_files, scratch, spawn};
use rustix::process::Signal;
use std::io::{BufRead, BufReader, PipeReader, Write};
use std::process::{Child, Stdio};

/// A single pod whose standard error is a pipe that nobody reads.
struct Unread {
    pod: Child,
    log: Option<PipeReader>,
}

impl Unread {
    /// Returns once the pod has dropped lines. It logs each fault that it is given, and a fault may have any number of spaces.
    fn start(plan: &Plan) -> Self {
        let (log, writer) = std::io::pipe().unwrap();
        let pod = spawn(plan.command(0).arg("--faults-from-stdin").stdin(Stdio::piped()).stderr(writer));
        let mut unread = Self { pod, log: Some(log) };
        eventually("the pod is ready", || matches!(ask(plan.http(0), "GET", "/readyz"), Some((200, _))));
        let mut faults = unread.pod.stdin.take().unwrap();
        std::thread::spawn(move || faults.write_all(format!("{:2000}\n", "heal").repeat(1_000).as_bytes()));
        eventually("the pod drops lines", || {
            let metrics = good(plan.operator(0), "GET", "/metrics");
            metrics
                .lines()
                .filter_map(|line| line.strip_prefix("kassa_dropped_log_lines_total "))
                .any(|it| it != "0")
        });
        unread
    }

    fn pid(&self) -> i32 {
        self.pod.id().try_into().unwrap()
    }

    fn exit_code(&mut self) -> Option<i32> {
        eventually_some("the pod ends", || self.pod.try_wait().unwrap().ok_or("it runs")).code()
    }
}

impl Drop for Unread {
    fn drop(&mut self) {
        self.pod.kill().unwrap();
        self.pod.wait().unwrap();
    }
}

#[test]
fn a_pod_serves_and_ends_although_nobody_reads_its_log() {
    for disk_fails in [false, true] {
        let dir = scratch();
        let plan = Plan::new(dir.path(), 1, &[]);
        let mut unread = Unread::start(&plan);
        good(plan.http(0), "POST", "/payment/create_user");
        if disk_fails {
            limit_files(unread.pid(), Some(0));
            ask(plan.http(0), "POST", "/payment/create_user");
        } else {
            kill(unread.pid(), Signal::TERM);
        }
        assert_eq!(unread.exit_code(), Some(if disk_fails { 70 } else { 0 }));
    }
}

#[test]
fn a_log_that_is_read_again_says_how_many_lines_were_dropped() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, &["--log-format", "json"]);
    let mut unread = Unread::start(&plan);
    let (lines, read) = std::sync::mpsc::channel();
    let log = BufReader::new(unread.log.take().unwrap());
    std::thread::spawn(move || log.lines().try_for_each(|line| lines.send(line.unwrap())));
    let is_notice = |line: &String| line.contains("lines of the log were dropped");
    let notice = eventually_some("the loss is logged", || read.try_iter().find(is_notice).ok_or("it is not"));
    let notice: serde_json::Value = serde_json::from_str(&notice).unwrap();
    assert!(notice["fields"]["lines"].as_u64() > Some(0), "{notice}");
}

#[test]
fn a_json_log_has_one_object_a_line() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, &["--log-format", "json"]);
    let pod = plan.start(0);
    pod.wait_ready();
    let (code, lines) = pod.terminate();
    assert_eq!(code, Some(0));
    let mut messages = Vec::new();
    for line in &lines {
        let event: serde_json::Map<String, serde_json::Value> =
            serde_json::from_str(line).unwrap_or_else(|error| panic!("{line}: {error}"));
        for name in ["timestamp", "level", "target"] {
            assert!(event[name].is_string(), "{line}");
        }
        messages.push(event["fields"]["message"].as_str().unwrap().to_owned());
    }
    for message in ["start", "the cluster has formed", "stopping", "stopped"] {
        assert_eq!(messages.iter().filter(|said| *said == message).count(), 1, "{message}: {lines:#?}");
    }
}
