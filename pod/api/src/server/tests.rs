//! Tests the shops' port by sending raw bytes over TCP. No event loop runs: each test receives the operations itself, and
//! supplies their outcomes.

use super::super::{Front, Shop};
use super::*;
use crate::access::Gate;
use crossbeam_channel::Receiver;
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::request::{Answer, Op, Outcome, Refusal, Request};
use kassa_protocols::ids::Module;
use kassa_protocols::time::Time;
use kassa_runtime::Handle;
use kassa_runtime::clock::Clock;
use kassa_runtime::handle::Event;
use kassa_runtime::metrics::PodMetrics;
use std::net::SocketAddr;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

/// A time-out that only a failing test reaches.
const PATIENCE: Duration = Duration::from_secs(20);

struct Pod {
    address: SocketAddr,
    handle: Handle,
    events: Receiver<Event>,
    stop: oneshot::Sender<()>,
    serving: JoinHandle<()>,
}

async fn pod(limits: Limits) -> Pod {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (handle, events) = Handle::channel(64, Clock::start());
    handle.readiness().open();
    let (stop, stopped) = oneshot::channel::<()>();
    let shop = Arc::new(Shop::new(handle.clone(), &limits, Gate::OPEN).allowing_test_data(true));
    let serving = crate::port::spawn_shops(listener, Front::new(shop), limits, stopped);
    Pod { address, handle, events, stop, serving }
}

impl Pod {
    async fn client(&self) -> Client {
        Client { stream: TcpStream::connect(self.address).await.unwrap(), read: Vec::new() }
    }
    /// Waits for the next event that the server sends to the event loop.
    async fn event(&self) -> Event {
        let events = self.events.clone();
        tokio::task::spawn_blocking(move || events.recv_timeout(PATIENCE).unwrap()).await.unwrap()
    }
    async fn asked(&self) -> (Request, Time, oneshot::Sender<kassa_node::Reply>) {
        let event = self.event().await;
        let Event::Ask { request, deadline, reply, .. } = event else { panic!("{event:?}") };
        (request, deadline, reply)
    }
    async fn answer(&self, outcome: Outcome) -> Request {
        let (request, _, reply) = self.asked().await;
        reply.send(outcome.into()).unwrap();
        request
    }
}

struct Client {
    stream: TcpStream,
    read: Vec<u8>,
}

#[derive(Debug)]
struct Reply {
    status: u16,
    head: String,
    body: String,
}

impl Client {
    async fn send(&mut self, bytes: impl AsRef<[u8]>) {
        timeout(PATIENCE, self.stream.write_all(bytes.as_ref())).await.unwrap().unwrap();
    }
    async fn reply(&mut self) -> Reply {
        self.reply_to(true).await
    }
    async fn reply_to(&mut self, has_body: bool) -> Reply {
        let end = loop {
            if let Some(end) = self.read.windows(4).position(|w| w == b"\r\n\r\n") {
                break end + 4;
            }
            assert!(self.more().await, "closed in a head: {}", String::from_utf8_lossy(&self.read));
        };
        let head = String::from_utf8(self.read.drain(..end).collect()).unwrap();
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        let mut reply = Reply { status, head, body: String::new() };
        let length: usize = reply.header("content-length").unwrap().parse().unwrap();
        if has_body {
            while self.read.len() < length {
                assert!(self.more().await, "closed in a body");
            }
            reply.body = String::from_utf8(self.read.drain(..length).collect()).unwrap();
        }
        reply
    }
    async fn more(&mut self) -> bool {
        timeout(PATIENCE, self.stream.read_buf(&mut self.read)).await.unwrap().unwrap() > 0
    }
    /// Whether the server closes the connection cleanly.
    async fn is_closed(&mut self) -> bool {
        !self.more().await
    }
    async fn get(&mut self, path: &str) -> Reply {
        self.send(format!("GET {path} HTTP/1.1\r\nHost: x\r\n\r\n")).await;
        self.reply().await
    }
}

impl Reply {
    fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().skip(1).find_map(|line| {
            let (key, value) = line.split_once(':')?;
            key.eq_ignore_ascii_case(name).then_some(value.trim())
        })
    }
    /// Checks that the body is an error in the format of RFC 9457 (problem details), and returns its `code` field.
    fn code(&self) -> String {
        assert_eq!(self.header("content-type"), Some("application/problem+json"), "{self:?}");
        assert!(self.header("idempotency-key").is_some_and(|key| !key.is_empty()), "{self:?}");
        let problem: serde_json::Value = serde_json::from_str(&self.body).unwrap();
        assert_eq!(problem["status"], self.status);
        for member in ["type", "title", "detail"] {
            assert!(problem[member].as_str().is_some_and(|text| !text.is_empty()), "{member}: {self:?}");
        }
        problem["code"].as_str().unwrap().to_owned()
    }
}

fn paid() -> Outcome {
    Outcome::Done(Answer::CheckedOut { order: "o".into(), total_cost: Money::parse("14.5").unwrap() })
}

#[tokio::test]
async fn a_request_is_asked_and_its_outcome_answered() {
    let pod = pod(Limits::default()).await;
    let mut client = pod.client().await;
    let text = "POST /orders/checkout/o HTTP/1.1\r\nHost: x\r\nIdempotency-Key: k\r\n\r\n";
    client.send(text).await;
    let first = pod.answer(paid()).await;
    assert_eq!(first.op, Op::Checkout("o".into()));
    let reply = client.reply().await;
    assert_eq!((reply.status, &*reply.body), (200, r#"{"order_id":"o","paid":true,"total_cost":14.5}"#));
    assert_eq!(reply.header("content-type"), Some("application/json"));
    assert_eq!(reply.header("idempotency-key"), Some("k"));

    // A repeat on the same connection gets the same operation id.
    client.send(text).await;
    let refusal = Outcome::Refused(Refusal::OutOfStock("i".into()));
    assert_eq!(pod.answer(refusal).await.key, first.key);
    let reply = client.reply().await;
    assert_eq!((reply.status, reply.code()), (409, "out_of_stock".to_owned()));
    assert_eq!(reply.header("idempotency-key"), Some("k"));

    // Without a key, each request is a new operation, and the answer carries the generated key.
    for outcome in [Outcome::Unknown, Outcome::Unavailable, Outcome::Overloaded] {
        client.send("POST /orders/checkout/o HTTP/1.1\r\nHost: x\r\n\r\n").await;
        assert_ne!(pod.answer(outcome.clone()).await.key, first.key);
        let reply = client.reply().await;
        let key = reply.header("idempotency-key").unwrap().to_owned();
        assert_eq!(key.len(), 32);
        match outcome {
            Outcome::Unknown => {
                assert_eq!((reply.status, reply.code()), (504, "outcome_unknown".to_owned()));
            }
            Outcome::Unavailable => assert_eq!((reply.status, reply.header("retry-after")), (503, Some("1"))),
            Outcome::Overloaded | Outcome::Done(_) | Outcome::Refused(_) => {
                assert_eq!((reply.status, reply.header("retry-after")), (429, Some("1")))
            }
        }
    }
}

#[tokio::test]
async fn a_batch_is_waited_for_longer() {
    let pod = pod(Limits::default()).await;
    let mut client = pod.client().await;
    for (path, wait) in [("payment/create_user", 10), ("payment/batch_init/5/1", 60)] {
        client.send(format!("POST /{path} HTTP/1.1\r\nHost: x\r\n\r\n")).await;
        let (_, deadline, reply) = pod.asked().await;
        let second = 1_000_000;
        let left = deadline.0 - pod.handle.clock().now().0;
        assert!(left > (wait - 9) * second && left <= wait * second, "{path}: {left} µs left");
        reply.send(Outcome::Done(Answer::Loaded(5)).into()).unwrap();
        assert_eq!(client.reply().await.status, 200);
    }
}

#[tokio::test]
async fn whatever_is_sent_gets_a_problem() {
    let pod = pod(Limits::default()).await;
    let long = |n| "x".repeat(n);
    let lines: String = (0..129).map(|i| format!("h{i}: x\r\n")).collect();
    for (raw, status, code) in [
        ("GET /nothing HTTP/1.1\r\nHost: x\r\n\r\n".to_owned(), 404, "no_such_path"),
        ("OPTIONS * HTTP/1.1\r\nHost: x\r\n\r\n".to_owned(), 400, "bad_request"),
        ("CONNECT x:80 HTTP/1.1\r\nHost: x\r\n\r\n".to_owned(), 400, "bad_request"),
        ("PUT /orders/find/o HTTP/1.1\r\nHost: x\r\n\r\n".to_owned(), 405, "method_not_allowed"),
        ("BREW /orders/find/o HTTP/1.1\r\nHost: x\r\n\r\n".to_owned(), 405, "method_not_allowed"),
        ("GET /orders/find/%FF HTTP/1.0\r\n\r\n".to_owned(), 400, "bad_id"),
        ("GET /orders/find/a\x01 HTTP/1.1\r\nHost: x\r\n\r\n".to_owned(), 400, "bad_id"),
        ("POST /stock/add/i/-1 HTTP/1.1\r\nHost: x\r\n\r\n".to_owned(), 400, "bad_amount"),
        (
            "POST /payment/create_user HTTP/1.1\r\nHost: x\r\nIdempotency-Key: a b\r\n\r\n".to_owned(),
            400,
            "bad_key",
        ),
        (
            "POST /payment/create_user HTTP/1.1\r\nHost: x\r\nIdempotency-Key:\r\n\r\n".to_owned(),
            400,
            "bad_key",
        ),
        ("GET /nothing HTTP/1.1\r\n\r\n".to_owned(), 400, "bad_request"),
        ("GET /nothing HTTP/1.1\r\nHost:\r\n\r\n".to_owned(), 400, "bad_request"),
        ("GET /nothing HTTP/1.1\r\nHost: a/b\r\n\r\n".to_owned(), 400, "bad_request"),
        ("GET /nothing HTTP/1.1\r\nHost: a\r\nHost: a\r\n\r\n".to_owned(), 400, "bad_request"),
        ("GET /../x HTTP/1.1\r\nHost: x\r\n\r\n".to_owned(), 400, "bad_id"),
        ("GET /orders/%2E%2e/../x HTTP/1.1\r\nHost: x\r\n\r\n".to_owned(), 400, "bad_id"),
        ("GET /orders/find/<o> HTTP/1.1\r\nHost: x\r\n\r\n".to_owned(), 400, "bad_request"),
        ("GET /orders/find/o HTTP/3.0\r\n\r\n".to_owned(), 400, "bad_request"),
        ("nonsense\r\n\r\n".to_owned(), 400, "bad_request"),
        ("GET / HTTP/1.1\r\nno colon\r\n\r\n".to_owned(), 400, "bad_request"),
        ("POST / HTTP/1.1\r\nContent-Length: x\r\n\r\n".to_owned(), 400, "bad_request"),
        ("POST / HTTP/1.1\r\nTransfer-Encoding: gzip\r\n\r\n".to_owned(), 400, "bad_request"),
        (format!("GET /orders/find/{} HTTP/1.1\r\nHost: x\r\n\r\n", long(8_200)), 414, "uri_too_long"),
        (format!("GET /orders/find/o?{} HTTP/1.1\r\nHost: x\r\n\r\n", long(8_200)), 414, "uri_too_long"),
        (format!("GET /orders/find/{} HTTP/1.1\r\nHost: x\r\n\r\n", long(30_000)), 414, "uri_too_long"),
        (format!("GET /orders/find/{} HTTP/1.1\r\nHost: x\r\n\r\n", long(70_000)), 414, "uri_too_long"),
        (format!("GET /orders/find/{} HTTP/1.1\r\nHost: x\r\n\r\n", long(2_000_000)), 414, "uri_too_long"),
        (format!("GET /orders/find/o HTTP/1.1\r\na: {}\r\n\r\n", long(16_500)), 431, "headers_too_large"),
        (format!("GET /orders/find/o HTTP/1.1\r\na: {}\r\n\r\n", long(2_000_000)), 431, "headers_too_large"),
        (format!("GET /orders/find/o HTTP/1.1\r\n{lines}\r\n"), 431, "headers_too_large"),
    ] {
        let mut client = pod.client().await;
        client.send(&raw).await;
        let reply = client.reply().await;
        assert_eq!((reply.status, &*reply.code()), (status, code), "{}", &raw[..raw.len().min(80)]);
    }
    assert!(pod.events.is_empty(), "nothing of this reaches the loop");
}

#[tokio::test]
async fn a_bare_answer_of_the_parser_follows_good_ones() {
    let pod = pod(Limits::default()).await;
    let mut client = pod.client().await;
    client
        .send("GET /healthz HTTP/1.1\r\nHost: x\r\n\r\nGET /a HTTP/1.1\r\nHost: x\r\n\r\nnonsense\r\n\r\n")
        .await;
    assert_eq!(client.reply().await.status, 200);
    assert_eq!(client.reply().await.code(), "no_such_path");
    assert_eq!(client.reply().await.code(), "bad_request");
    assert!(client.is_closed().await);
}

#[tokio::test]
async fn a_body_is_read_away_and_a_long_one_refused() {
    let pod = pod(Limits::default()).await;
    let head = "POST /payment/create_user HTTP/1.1\r\nHost: x\r\n";
    let user = || Outcome::Done(Answer::UserCreated("u".into()));
    let mut client = pod.client().await;
    for length in [0, 1, 65_536] {
        client.send(format!("{head}Content-Length: {length}\r\n\r\n{}", "x".repeat(length))).await;
        pod.answer(user()).await;
        assert_eq!(client.reply().await.status, 200);
    }
    client.send(format!("{head}Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n")).await;
    pod.answer(user()).await;
    assert_eq!(client.reply().await.status, 200);

    // A simple client sends its whole body before it reads, and must still receive the 413.
    for length in [65_537, 10_000_000, 16 * 1024 * 1024, 20_000_000] {
        let mut client = pod.client().await;
        client.send(format!("{head}Content-Length: {length}\r\n\r\n")).await;
        client.send(vec![b'x'; length]).await;
        let reply = client.reply().await;
        assert_eq!((reply.status, &*reply.code()), (413, "body_too_large"), "{length}");
    }
    let mut client = pod.client().await;
    client
        .send(format!(
            "{head}Transfer-Encoding: chunked\r\n\r\n20000\r\n{}\r\n0\r\n\r\n",
            "x".repeat(0x20000)
        ))
        .await;
    assert_eq!(client.reply().await.code(), "body_too_large");
    // A client that sends `Expect` waits for permission to send the body.
    let mut client = pod.client().await;
    client.send(format!("{head}Expect: 100-continue\r\nContent-Length: 65537\r\n\r\n")).await;
    assert_eq!(client.reply().await.code(), "body_too_large");
    let mut client = pod.client().await;
    client.send(format!("{head}Transfer-Encoding: chunked\r\n\r\nnonsense\r\n")).await;
    assert_eq!(client.reply().await.code(), "bad_request");
    assert!(pod.events.is_empty(), "nothing of this reaches the loop");
}

#[tokio::test]
async fn a_client_that_has_ended_its_side_is_answered() {
    let pod = pod(Limits::default()).await;
    for body in ["\r\n", "Content-Length: 2\r\n\r\n{}"] {
        let mut client = pod.client().await;
        client.send(format!("POST /orders/checkout/o HTTP/1.1\r\nHost: x\r\n{body}")).await;
        client.stream.shutdown().await.unwrap();
        pod.answer(paid()).await;
        assert_eq!(client.reply().await.status, 200);
        assert!(client.is_closed().await);
    }
}

#[tokio::test]
async fn a_pod_with_enough_in_flight_sheds_but_says_that_it_lives() {
    let pod = pod(Limits { requests_in_flight_max: 1, ..Limits::default() }).await;
    let (mut first, mut second) = (pod.client().await, pod.client().await);
    first.send("POST /orders/checkout/o HTTP/1.1\r\nHost: x\r\n\r\n").await;
    let (_, _, reply) = pod.asked().await;
    let shed = second.get("/orders/find/o").await;
    assert_eq!((shed.status, shed.header("retry-after")), (429, Some("1")));
    assert_eq!(shed.code(), "overloaded");
    assert_eq!(second.get("/healthz").await.status, 200);
    reply.send(paid().into()).unwrap();
    assert_eq!(first.reply().await.status, 200);
    second.send("POST /orders/checkout/o HTTP/1.1\r\nHost: x\r\n\r\n").await;
    pod.answer(paid()).await;
    assert_eq!(second.reply().await.status, 200, "there is room again");
}

#[tokio::test]
async fn a_lookup_does_not_queue_behind_readers_of_the_feed() {
    let pod = pod(Limits { queue_wait: Duration::ZERO, ..Limits::default() }).await;
    let mut metrics = PodMetrics::default();
    (metrics.node.shards, metrics.node.may_keep_ledger, metrics.status.level) = (1, true, Level::HIGHEST);
    pod.handle.board().publish(metrics);
    let mut unanswered = Vec::new();
    for _ in 0..4 {
        let mut reader = pod.client().await;
        reader.send("GET /v1/events?from=start&part=0/2 HTTP/1.1\r\nHost: x\r\n\r\n").await;
        unanswered.push((reader, pod.asked().await));
    }
    let mut visitor = pod.client().await;
    visitor.send("GET /v1/items?id=a&id=b HTTP/1.1\r\nHost: x\r\n\r\n").await;
    let lookup = pod.answer(Outcome::Done(Answer::Accounts(Vec::new()))).await;
    assert_eq!(lookup.op, Op::Lookup(Module::Stock, ["a".into(), "b".into()].into()));
    assert_eq!(visitor.reply().await.status, 200);
}

#[tokio::test]
async fn a_request_whose_turn_does_not_come_is_shed_and_was_never_asked() {
    let queue_wait = Duration::from_millis(20);
    let pod = pod(Limits { served_max: 1, queue_wait, ..Limits::default() }).await;
    let (mut first, mut second) = (pod.client().await, pod.client().await);
    first.send("POST /orders/checkout/o HTTP/1.1\r\nHost: x\r\n\r\n").await;
    let (_, _, reply) = pod.asked().await;
    let shed = second.get("/orders/find/o").await;
    assert_eq!((shed.status, shed.header("retry-after"), shed.code()), (429, Some("1"), "overloaded".into()));
    assert_eq!(second.get("/healthz").await.status, 200, "it waits for no turn");
    reply.send(paid().into()).unwrap();
    assert_eq!(first.reply().await.status, 200);
    second.send("POST /orders/checkout/o HTTP/1.1\r\nHost: x\r\n\r\n").await;
    pod.answer(paid()).await;
    assert_eq!(second.reply().await.status, 200, "what was shed never took the place");
}

#[tokio::test]
async fn connections_beyond_the_limit_are_put_off_but_answer_health_checks() {
    let pod = pod(Limits { connections_max: 1, ..Limits::default() }).await;
    let mut first = pod.client().await;
    first.send("POST /orders/checkout/o HTTP/1.1\r\nHost: x\r\n\r\n").await;
    let (_, _, reply) = pod.asked().await;
    let mut second = pod.client().await;
    assert_eq!(second.get("/orders/find/o").await.code(), "overloaded");
    assert!(second.is_closed().await);
    let mut third = pod.client().await;
    assert_eq!(third.get("/healthz").await.status, 200);
    assert!(third.is_closed().await);
    reply.send(paid().into()).unwrap();
    assert_eq!(first.reply().await.status, 200, "the first is as good as ever");
}

#[tokio::test]
async fn who_keeps_a_full_pod_waiting_makes_room() {
    let pod = pod(Limits { connections_max: 2, ..Limits::default() }).await;
    let (mut asking, mut idle) = (pod.client().await, pod.client().await);
    asking.send("POST /orders/checkout/o HTTP/1.1\r\nHost: x\r\n\r\n").await;
    let (_, _, reply) = pod.asked().await;
    idle.send("GET /heal").await;
    // New clients get 429 until the idle connection is old enough to be evicted.
    let served = async { while pod.client().await.get("/stock/find").await.code() == "overloaded" {} };
    timeout(PATIENCE, served).await.unwrap();
    assert_eq!(idle.reply().await.status, 408);
    assert!(idle.is_closed().await);
    reply.send(paid().into()).unwrap();
    assert_eq!(asking.reply().await.status, 200, "whose request is being answered stays");
}

#[tokio::test]
async fn a_slow_head_and_an_idle_connection_end() {
    let pod = pod(Limits { idle_wait: Duration::from_millis(50), ..Limits::default() }).await;
    assert!(pod.client().await.is_closed().await);
    let mut slow = pod.client().await;
    slow.send("GET /healthz HT").await;
    assert_eq!(slow.reply().await.code(), "request_timeout");
    assert!(slow.is_closed().await);
    let mut client = pod.client().await;
    assert_eq!(client.get("/healthz").await.status, 200);
    assert!(client.is_closed().await);
}

#[tokio::test]
async fn a_request_may_take_longer_than_an_idle_client() {
    let short = Duration::from_millis(20);
    let pod = pod(Limits { idle_wait: short, ..Limits::default() }).await;
    let mut client = pod.client().await;
    client.send("POST /orders/checkout/o HTTP/1.1\r\nHost: x\r\n\r\n").await;
    let (_, _, reply) = pod.asked().await;
    // Wait until the server closes a second, idle connection. That proves that the request above has been in progress for longer
    // than `idle_wait`.
    assert!(pod.client().await.is_closed().await);
    reply.send(paid().into()).unwrap();
    assert_eq!(client.reply().await.status, 200);
}

#[tokio::test]
async fn a_stop_lets_what_is_in_flight_end_and_nothing_else() {
    let pod = pod(Limits { drain_wait: PATIENCE, ..Limits::default() }).await;
    let (mut asking, mut idle) = (pod.client().await, pod.client().await);
    assert_eq!(idle.get("/healthz").await.status, 200);
    asking.send("POST /orders/checkout/o HTTP/1.1\r\nHost: x\r\n\r\n").await;
    let (_, _, reply) = pod.asked().await;
    pod.stop.send(()).unwrap();
    assert!(idle.is_closed().await);
    assert!(TcpStream::connect(pod.address).await.is_err(), "no new connections");
    reply.send(paid().into()).unwrap();
    assert_eq!(asking.reply().await.status, 200);
    assert!(asking.is_closed().await);
    drop((asking, idle));
    timeout(PATIENCE, pod.serving).await.unwrap().unwrap();
}

#[tokio::test]
async fn a_pod_that_is_to_stop_serves_on_and_keeps_no_connection() {
    let pod = pod(Limits::default()).await;
    pod.handle.readiness().publish(Vec::new());
    let mut client = pod.client().await;
    assert_eq!(client.get("/readyz").await.status, 200);
    pod.handle.readiness().stop();
    client.send("POST /orders/checkout/o HTTP/1.1\r\nHost: x\r\n\r\n").await;
    pod.answer(paid()).await;
    let reply = client.reply().await;
    assert_eq!((reply.status, reply.header("connection")), (200, Some("close")));
    assert!(client.is_closed().await);
    let reply = pod.client().await.get("/readyz").await;
    assert_eq!((reply.status, reply.code().as_str()), (503, "not_ready"));
    assert!(reply.body.contains("this pod is stopping"), "{}", reply.body);
}

#[tokio::test]
async fn requests_from_before_the_stop_are_answered() {
    let pod = pod(Limits::default()).await;
    // The connections must still be in the kernel's backlog when the server is told to stop. The server runs on this thread, so
    // blocking calls give it no chance to accept them earlier.
    let send = |_| {
        let mut early = std::net::TcpStream::connect(pod.address).unwrap();
        std::io::Write::write_all(&mut early, b"GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n").unwrap();
        early.set_nonblocking(true).unwrap();
        Client { stream: TcpStream::from_std(early).unwrap(), read: Vec::new() }
    };
    let clients: Vec<Client> = (0..CONNECTIONS_SPARE + 10).map(send).collect();
    pod.stop.send(()).unwrap();
    for mut client in clients {
        assert_eq!(client.reply().await.status, 200);
    }
}

#[tokio::test]
async fn a_stop_waits_no_longer_than_it_may() {
    let pod = pod(Limits { drain_wait: Duration::from_millis(50), ..Limits::default() }).await;
    let mut client = pod.client().await;
    client.send("POST /orders/checkout/o HTTP/1.1\r\nHost: x\r\n\r\n").await;
    let (_, _, _reply) = pod.asked().await;
    pod.stop.send(()).unwrap();
    timeout(PATIENCE, pod.serving).await.unwrap().unwrap();
}

#[tokio::test]
async fn a_pod_says_whether_it_is_ready() {
    let pod = pod(Limits::default()).await;
    let mut client = pod.client().await;
    pod.handle.readiness().publish(vec!["stock/3 has no leader".to_owned(), "so has payment/1".to_owned()]);
    let reply = client.get("/readyz").await;
    assert_eq!((reply.status, reply.header("retry-after")), (503, Some("1")));
    assert_eq!(reply.code(), "not_ready");
    assert!(reply.body.contains("stock/3 has no leader; so has payment/1"));
    pod.handle.readiness().publish(Vec::new());
    assert_eq!(client.get("/readyz").await.status, 200);
}
