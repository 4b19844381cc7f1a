//! Runs this build on an unpacked archive, and asks its pods.

use kassa_testkit::http::{Conn, Response};
use kassa_testkit::{PATIENCE, Up};
use serde::de::DeserializeOwned;
use std::net::SocketAddr;
use std::path::Path;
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
    fn send(&self, connection: &mut Conn) -> Response {
        let Self { method, path, key, body } = self;
        let key_line = key.as_ref().map(|key| format!("Idempotency-Key: {key}\r\n")).unwrap_or_default();
        let headers = format!("Host: localhost\r\n{key_line}Content-Length: {}\r\n", body.len());
        let request = format!("{method} {path} HTTP/1.1\r\n{headers}\r\n{body}");
        let may_repeat = key.is_some() || method == "GET" || path.starts_with("/v1/");
        let started = Instant::now();
        loop {
            connection.send(request.as_bytes());
            let answer = connection.response(true).unwrap_or_else(|error| panic!("{self:?}: {error}"));
            if !may_repeat || ![429, 503, 504].contains(&answer.status) || started.elapsed() > PATIENCE {
                return answer;
            }
            thread::sleep(REPEAT_AFTER);
        }
    }
}

/// `kassa up` on an unpacked archive.
pub struct Cluster<'a> {
    pub up: Up,
    pub directory: &'a Path,
    pods: Vec<SocketAddr>,
}

impl<'a> Cluster<'a> {
    pub fn start(directory: &'a Path) -> Self {
        let mut command = Up::command(Path::new("data"), &["--config", "kassa.toml", "--no-restart"]);
        // This leaves nginx out, so that each pod is asked.
        command.env("PATH", "").current_dir(directory);
        let up = Up::start_with(command, &directory.join("data"));
        let pods = (0..).take_while(|pod| up.pod_pid(*pod).is_some());
        let pods = pods.map(|pod| SocketAddr::from(([127, 0, 0, 1], up.port + pod))).collect();
        Self { up, directory, pods }
    }

    /// Spreads the requests over all pods. The answers are in the order of the requests.
    pub fn ask_all(&self, requests: &[Request]) -> Vec<Response> {
        let shares = requests.chunks(requests.len().div_ceil(CONNECTIONS));
        let ask = |(share, pod): (&[Request], &SocketAddr)| -> Vec<Response> {
            let mut connection = Conn::open(*pod);
            share.iter().map(|request| request.send(&mut connection)).collect()
        };
        thread::scope(|scope| {
            let clients: Vec<_> =
                shares.zip(self.pods.iter().cycle()).map(|share| scope.spawn(move || ask(share))).collect();
            clients.into_iter().flat_map(|client| client.join().unwrap()).collect()
        })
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
        if thread::panicking() {
            let text = std::fs::read_to_string(self.up.data.join("pod-0/log")).unwrap_or_default();
            let lines: Vec<&str> = text.lines().collect();
            eprintln!("the log of pod 0 ends:\n{}", lines[lines.len().saturating_sub(20)..].join("\n"));
        }
    }
}
