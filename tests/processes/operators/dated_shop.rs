//! A shop of one pod, whose clock libfaketime can set.

use kassa_testkit::http::Conn;
use kassa_testkit::{Plan, Process, eventually_some, find_program, printed};
use serde_json::Value;
use std::path::Path;
use std::process::Command;

pub struct Shop {
    pub plan: Plan,
    /// The path of libfaketime.
    library: String,
}

impl Shop {
    pub const fn new(plan: Plan) -> Self {
        Self { plan, library: String::new() }
    }

    /// A shop for [`Self::at`]. `None` if faketime is not installed.
    pub fn with_clock(dir: &Path) -> Option<Self> {
        let faketime = find_program("faketime")?;
        let (_, library) = printed(Command::new(faketime).args(["-m", "-f", "+0", "printenv", "LD_PRELOAD"]));
        Some(Self {
            plan: Plan::new(dir, 1, &["--set=cluster.shards=2"]),
            library: library.trim().to_owned(),
        })
    }

    /// Runs the pod from `time` on, which is in UTC, until `act` returns.
    pub fn at(&self, time: &str, act: impl FnOnce()) {
        let mut command = self.plan.command(0);
        command.env("LD_PRELOAD", &self.library).env("FAKETIME", format!("@{time}"));
        command.envs([
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
            ("FAKETIME_FORCE_MONOTONIC_FIX", "0"),
            ("NO_FAKE_STAT", "1"),
        ]);
        let pod = Process::start(command, self.plan.http(0));
        pod.wait_ready();
        act();
        assert_eq!(pod.terminate().0, Some(0));
    }

    /// The final answer. Each path has an idempotency key of its own.
    pub fn send(&self, method: &str, path: &str, body: &Value) -> Value {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let headers =
            format!("Host: localhost\r\nIdempotency-Key: {path}\r\nContent-Length: {}\r\n", body.len());
        eventually_some("the request has a final answer", || {
            let mut connection = Conn::open(([127, 0, 0, 1], self.plan.http(0)).into());
            connection.send(format!("{method} {path} HTTP/1.1\r\n{headers}\r\n{body}").as_bytes());
            let answer = connection.response(true).unwrap();
            if matches!(answer.status, 429 | 503 | 504) {
                return Err(answer);
            }
            Ok(serde_json::from_str(&answer.body).unwrap_or_default())
        })
    }

    #[track_caller]
    pub fn done(&self, method: &str, path: &str, body: Value) {
        let answer = self.send(method, &format!("/v1/{path}"), &body);
        assert!(answer["code"].is_null() && answer["refused"][0].is_null(), "{path}: {answer}");
    }
}
