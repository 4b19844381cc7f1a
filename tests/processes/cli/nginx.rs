//! nginx's configuration against pods that are scripted to shed, break, hang or be gone: what a client
//! is told must be true of what the attempts did.

use kassa::cli::up::nginx::{Front, Nginx};
use kassa_testkit::http::{Conn, Response};
use kassa_testkit::{Process, eventually, find_program, kassa, ports, run, spawning};
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// What a scripted pod does with each request it reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Act {
    Answer(u16, &'static str),
    /// Closes the connection without an answer, as a pod that is killed.
    Close,
    /// Never answers, as a pod that is stopped.
    Hang,
}

struct Pod {
    address: SocketAddr,
    /// Request line and key of all requests seen.
    seen: Arc<Mutex<Vec<(String, String)>>>,
}

impl Pod {
    fn start(act: Act) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
        let address = listener.local_addr().expect("bound");
        let seen = Arc::new(Mutex::new(Vec::new()));
        let shared = Arc::clone(&seen);
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let (stream, seen) = (stream.expect("accepted"), Arc::clone(&shared));
                std::thread::spawn(move || serve(stream, act, &seen));
            }
        });
        Self { address, seen }
    }

    fn seen(&self) -> Vec<(String, String)> {
        self.seen.lock().expect("not poisoned").clone()
    }
}

fn serve(stream: TcpStream, act: Act, seen: &Mutex<Vec<(String, String)>>) {
    let mut reader = BufReader::new(stream);
    loop {
        let Some((first, headers)) = read_head(&mut reader) else { return };
        let length = header(&headers, "content-length").map_or(0, |text| text.parse().expect("a length"));
        let mut body = vec![0; length];
        reader.read_exact(&mut body).expect("the body");
        let key = header(&headers, "idempotency-key").or_else(|| header(&headers, "kassa-request-id"));
        let key = key.unwrap_or_default().to_owned();
        seen.lock().expect("not poisoned").push((first, key.clone()));
        match act {
            Act::Close => return,
            Act::Hang => {
                let _ = reader.read(&mut [0]);
                return;
            }
            Act::Answer(status, body) => {
                let answer = format!(
                    "HTTP/1.1 {status} X\r\nContent-Type: application/problem+json\r\nRetry-After: 7\r\nIdempotency-Key: {key}\r\nContent-Length: {}\r\n\r\n{body}",
                    body.len()
                );
                reader.get_mut().write_all(answer.as_bytes()).expect("sent");
            }
        }
    }
}

fn read_head(reader: &mut BufReader<TcpStream>) -> Option<(String, Vec<String>)> {
    let mut lines = Vec::new();
    loop {
        let mut line = String::new();
        if reader.read_line(&mut line).ok()? == 0 {
            return None;
        }
        match line.trim_end() {
            "" => break,
            text => lines.push(text.to_owned()),
        }
    }
    let first = lines.remove(0);
    Some((first, lines))
}

fn header<'a>(headers: &'a [String], name: &str) -> Option<&'a str> {
    let mut values = headers.iter().filter_map(|line| line.split_once(':'));
    values.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}

struct Running {
    _process: Process,
    _dir: tempfile::TempDir,
    listen: SocketAddr,
}

/// The code of a problem, which must have all that a pod's problem has.
fn problem_code(answer: &Response) -> String {
    answer.check(None, true);
    assert_ne!(answer.header("idempotency-key"), Some(""), "{answer:?}");
    answer.code()
}

impl Running {
    /// `None` where there is no nginx on this machine.
    fn start(pods: &[SocketAddr]) -> Option<Self> {
        Self::start_with(pods, |front| front)
    }

    fn start_with(pods: &[SocketAddr], change: fn(Front) -> Front) -> Option<Self> {
        find_program("nginx")?;
        // `Nginx::find` starts a process of its own.
        let nginx = spawning(Nginx::find).expect("kassa finds nginx too");
        let dir = tempfile::tempdir().expect("a directory");
        let listen = own_address();
        let front = change(Front::local(dir.path().to_owned(), listen, pods));
        front.write().expect("written");
        let words = nginx.command(&front);
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).stdin(Stdio::null());
        let mut process = Process::start_parent(command, listen.port());
        eventually("nginx listens", || {
            assert!(!process.has_ended(), "nginx refused its configuration:\n{}", front.render());
            TcpStream::connect(listen).is_ok()
        });
        Some(Self { _process: process, _dir: dir, listen })
    }

    fn send(&self, request: &[u8]) -> Response {
        let mut conn = Conn::open(self.listen);
        conn.try_send(request).expect("nginx reads the whole request");
        conn.response(true).expect("an answer")
    }

    fn post(&self, path: &str, more: &str) -> Response {
        self.send(format!("POST {path} HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n{more}\r\n").as_bytes())
    }
}

/// An address at which nothing listens yet.
fn own_address() -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, ports()))
}

const DONE: Act = Act::Answer(200, r#"{"paid":true}"#);
const SHED: Act = Act::Answer(503, r#"{"code":"unavailable"}"#);
const CHECKOUT: &str = "/orders/checkout/1";

#[test]
fn a_request_keeps_its_key_over_all_attempts() {
    let pods = [Pod::start(Act::Close), Pod::start(Act::Close), Pod::start(DONE)];
    let Some(nginx) = Running::start(&pods.each_ref().map(|pod| pod.address)) else { return };
    let answer = nginx.post(CHECKOUT, "");
    assert_eq!(answer.status, 200, "{answer:?}");
    let stamped = answer.header("idempotency-key").expect("echoed").to_owned();
    for pod in &pods {
        for (_, key) in pod.seen() {
            assert_eq!(key, stamped);
        }
    }
    let answer = nginx.post(CHECKOUT, "Idempotency-Key: my-own\r\n");
    assert_eq!(answer.header("idempotency-key"), Some("my-own"));
    assert_eq!(pods[2].seen().last().map(|(_, key)| key.as_str()), Some("my-own"));
}

#[test]
fn a_stopped_pods_requests_are_answered_by_another() {
    let pods = [Pod::start(Act::Hang), Pod::start(DONE)];
    let Some(nginx) = Running::start(&pods.each_ref().map(|pod| pod.address)) else { return };
    let started = Instant::now();
    while pods[0].seen().is_empty() {
        let asked = Instant::now();
        assert_eq!(nginx.post(CHECKOUT, "").status, 200);
        assert!(asked.elapsed() < Duration::from_millis(2500), "{:?}", asked.elapsed());
        assert!(started.elapsed() < Duration::from_secs(20), "the stopped pod was never asked");
    }
}

#[test]
fn gathered_leaders_get_every_bulk_request_until_their_pod_fails() {
    let pods = [Pod::start(Act::Hang), Pod::start(DONE), Pod::start(DONE)];
    let ordered = |front| Front { ordered: true, workers: 1, ..front };
    let Some(nginx) = Running::start_with(&pods.each_ref().map(|pod| pod.address), ordered) else { return };
    let mut clients = [(); 3].map(|()| Conn::open(nginx.listen));
    for (client, path) in clients.iter_mut().zip(["/v1/items", "/v1/orders", "/orders/checkout_many/1,2"]) {
        client.try_send(format!("POST {path} HTTP/1.1\r\nHost: x\r\n\r\n").as_bytes()).unwrap();
    }
    assert_eq!(clients.map(|mut client| client.response(true).unwrap().status), [200; 3]);
    assert_eq!(pods.each_ref().map(|pod| pod.seen().len()), [3, 3, 0]);
}

/// No pod answers here, so the second and third pod are as busy as under heavy load.
#[test]
fn a_hung_first_pod_collects_a_bounded_share_of_single_purchases() {
    const PURCHASES: usize = 100;
    let pods = [Act::Hang; 3].map(Pod::start);
    let ordered = |front| Front { ordered: true, workers: 1, ..front };
    let Some(nginx) = Running::start_with(&pods.each_ref().map(|pod| pod.address), ordered) else { return };
    let mut clients = [(); PURCHASES].map(|()| Conn::open(nginx.listen));
    let purchase = "PUT /v1/customers/a%2Fb/orders/1 HTTP/1.1";
    for client in &mut clients {
        client.try_send(format!("{purchase}\r\nHost: x\r\n\r\n").as_bytes()).unwrap();
    }
    eventually("all have arrived", || pods.iter().map(|pod| pod.seen().len()).sum::<usize>() >= PURCHASES);
    assert!(pods[1].seen().len() >= PURCHASES / 33, "{:?}", pods.each_ref().map(|pod| pod.seen().len()));
    assert_eq!(pods[1].seen()[0].0, purchase);
}

/// A pod whose clock jumped ahead takes its requests' deadlines for passed, while their clients have time yet.
#[test]
fn what_a_pod_gave_up_too_early_is_asked_of_another() {
    let pods = [Pod::start(Act::Answer(504, "{}")), Pod::start(DONE)];
    let Some(nginx) = Running::start(&pods.each_ref().map(|pod| pod.address)) else { return };
    let started = Instant::now();
    while pods[0].seen().is_empty() {
        assert_eq!(nginx.post(CHECKOUT, "").status, 200);
        assert!(started.elapsed() < Duration::from_secs(20), "the early pod was never asked");
    }
}

#[test]
fn a_shed_request_says_so_only_if_nothing_can_have_been_done() {
    // (what the pods do, or none where nobody listens; what the client is told)
    let cases: [(&[Option<Act>], u16, &str); 8] = [
        (&[Some(SHED), Some(SHED)], 503, "unavailable"),
        (&[None, Some(SHED)], 503, "unavailable"),
        (&[None, None], 503, "unavailable"),
        (&[Some(Act::Answer(429, "{}"))], 429, "overloaded"),
        (&[Some(Act::Close), Some(SHED)], 504, "outcome_unknown"),
        (&[Some(Act::Close), Some(Act::Close)], 504, "outcome_unknown"),
        (&[Some(Act::Close), None], 504, "outcome_unknown"),
        (&[Some(Act::Answer(504, "{}"))], 504, "outcome_unknown"),
    ];
    for (acts, status, code) in cases {
        let pods: Vec<Option<Pod>> = acts.iter().map(|act| act.map(Pod::start)).collect();
        let addresses: Vec<SocketAddr> =
            pods.iter().map(|pod| pod.as_ref().map_or_else(own_address, |pod| pod.address)).collect();
        let Some(nginx) = Running::start(&addresses) else { return };
        // Whoever is asked first, all have been asked by the end.
        for _ in 0..4 {
            let answer = nginx.post(CHECKOUT, "");
            assert_eq!(
                (answer.status, problem_code(&answer).as_str()),
                (status, code),
                "{acts:?}: {answer:?}"
            );
            let wait = answer.header("retry-after");
            assert_eq!(wait.is_some(), status != 504, "{acts:?}: {answer:?}");
        }
    }
}

/// `tests/faults/far_pods.py` has pods that really are far away.
#[test]
fn far_pods_get_a_request_as_soon_as_the_near_pod_has_failed_it() {
    const REQUESTS: usize = 6;
    for (act, far_requests) in [(DONE, 0), (SHED, REQUESTS), (Act::Close, REQUESTS)] {
        let pods = [act, DONE, DONE].map(Pod::start);
        let far = |front| Front { far_pods: [1, 2].into(), workers: 1, ..front };
        let Some(nginx) = Running::start_with(&pods.each_ref().map(|pod| pod.address), far) else { return };
        for _ in 0..REQUESTS {
            let before = pods[0].seen().len();
            assert_eq!(nginx.post(CHECKOUT, "").status, 200, "{act:?}");
            assert!(pods[0].seen().len() <= before + 1, "{act:?}: the near pod was asked twice");
        }
        assert_eq!(pods[1].seen().len() + pods[2].seen().len(), far_requests, "{act:?}");
    }
}

#[test]
fn far_pods_lengthen_the_time_outs_of_every_location() {
    let time_outs = |flags: &[&str]| {
        let conf = run(kassa().args(["nginx-config", "--for=compose"]).args(flags)).printed;
        let is_time_out =
            |line: &&str| line.starts_with("proxy_connect_timeout") || line.starts_with("proxy_read_timeout");
        conf.lines()
            .map(str::trim)
            .filter(is_time_out)
            .collect::<BTreeSet<_>>()
            .into_iter()
            .collect::<String>()
    };
    assert_eq!(time_outs(&[]), "proxy_connect_timeout 100ms;proxy_read_timeout 15s;proxy_read_timeout 2s;");
    assert_eq!(
        time_outs(&["--far=2"]),
        "proxy_connect_timeout 500ms;proxy_read_timeout 15500ms;proxy_read_timeout 2500ms;"
    );
}

#[test]
fn far_pods_need_compose_known_numbers_and_a_near_pod() {
    let print = |flags: &str| run(kassa().arg("nginx-config").args(flags.split(' ')));
    // (the flags, why they are refused, the flags after following the advice)
    for (wrong, cause, right) in [
        ("--far 2", "needs `--for compose`", "--for compose --far 2"),
        ("--for kubernetes --far 2", "needs `--for compose`", "--for compose --far 2"),
        ("--for compose --pods 3 --far 3,2", "names pod 3", "--for compose --pods 4 --far 3,2"),
        ("--for compose --pods 3 --far 0,1,2", "needs a near one", "--for compose --pods 3 --far 1,2,2"),
    ] {
        let refused = print(wrong);
        refused.expect(2, cause);
        assert_eq!(refused.printed, "");
        print(right).expect(0, "server kassa-2:8000 weight=1000 backup");
    }
}

#[test]
fn a_read_that_nobody_answered_has_changed_nothing() {
    let pods = [Pod::start(Act::Close), Pod::start(Act::Answer(504, "{}"))];
    let Some(nginx) = Running::start(&pods.each_ref().map(|pod| pod.address)) else { return };
    for (request, status) in [
        ("GET /stock/find/1", 503),
        ("POST /payment/status/1/2", 503),
        ("POST /payment/pay/1/2", 504),
        ("DELETE /orders/remove/GET", 504),
    ] {
        let answer = nginx.send(format!("{request} HTTP/1.1\r\nHost: x\r\n\r\n").as_bytes());
        assert_eq!(answer.status, status, "{request}: {answer:?}");
    }
}

#[test]
fn a_429_after_an_open_attempt_is_unknown() {
    let pods = [Pod::start(Act::Close), Pod::start(Act::Answer(429, "{}"))];
    let Some(nginx) = Running::start(&pods.each_ref().map(|pod| pod.address)) else { return };
    let mut told = Vec::new();
    let (mut before, started) = (0, Instant::now());
    while !(told.contains(&504) && told.contains(&429)) {
        let answer = nginx.post(CHECKOUT, "");
        let broke = pods[0].seen().len() > before;
        before = pods[0].seen().len();
        assert_eq!(answer.status, if broke { 504 } else { 429 }, "{answer:?}");
        told.push(answer.status);
        assert!(started.elapsed() < Duration::from_secs(20), "{told:?}");
    }
}

#[test]
fn readyz_passes_on_why_no_pod_is_ready() {
    const WAITING: &str = r#"{"status":503,"code":"not_ready"}"#;
    let readiness = |acts: [Act; 2]| {
        let pods = acts.map(Pod::start);
        let nginx = Running::start(&pods.each_ref().map(|pod| pod.address))?;
        // After the first request, nginx leaves out the pods that have failed.
        Some([(); 3].map(|()| nginx.send(b"GET /readyz HTTP/1.1\r\nHost: x\r\n\r\n")))
    };
    for answer in readiness([Act::Answer(503, WAITING), Act::Close]).into_iter().flatten() {
        assert_eq!((answer.status, answer.body.as_str()), (503, WAITING));
    }
    for answer in readiness([Act::Answer(503, WAITING), DONE]).into_iter().flatten() {
        assert_eq!(answer.status, 200);
    }
    for answer in readiness([Act::Close; 2]).into_iter().flatten() {
        assert!(answer.status == 503 && answer.body.contains("no pod could take"), "{}", answer.body);
    }
}

#[test]
fn a_pods_own_words_pass() {
    for (status, body) in [
        (400, r#"{"status":400,"code":"bad_amount"}"#),
        (404, r#"{"status":404,"code":"order_not_found"}"#),
        (409, r#"{"status":409,"code":"out_of_stock","item_id":"7"}"#),
        (431, r#"{"status":431,"code":"headers_too_large"}"#),
    ] {
        let pod = Pod::start(Act::Answer(status, body));
        let Some(nginx) = Running::start(&[pod.address]) else { return };
        let answer = nginx.post(CHECKOUT, "");
        assert_eq!((answer.status, answer.body.as_str()), (status, body));
        let chunked = nginx.send(
            format!(
                "POST {CHECKOUT} HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n"
            )
            .as_bytes(),
        );
        assert_eq!((chunked.status, chunked.body.as_str()), (status, body));
    }
}

#[test]
fn nginx_speaks_as_the_pods_do() {
    let pod = Pod::start(DONE);
    let Some(nginx) = Running::start(&[pod.address]) else { return };
    let long = |count: usize| "x".repeat(count);
    for (request, status, code) in [
        ("NONSENSE\r\n\r\n".to_owned(), 400, "bad_request"),
        ("POST /stock/find/%00 HTTP/1.1\r\nHost: x\r\n\r\n".to_owned(), 400, "bad_id"),
        ("POST /stock/find/%zz HTTP/1.1\r\nHost: x\r\n\r\n".to_owned(), 400, "bad_id"),
        ("POST / HTTP/1.1\r\nHost: x\r\nHost: y\r\n\r\n".to_owned(), 400, "bad_request"),
        ("TRACE / HTTP/1.1\r\nHost: x\r\n\r\n".to_owned(), 405, "method_not_allowed"),
        (format!("GET /{} HTTP/1.1\r\nHost: x\r\n\r\n", long(20_000)), 414, "uri_too_long"),
        (format!("GET / HTTP/1.1\r\nHost: x\r\nX: {}\r\n\r\n", long(20_000)), 431, "headers_too_large"),
        (
            format!("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 65537\r\n\r\n{}", long(65_537)),
            413,
            "body_too_large",
        ),
        (
            format!(
                "POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n11170\r\n{}\r\n0\r\n\r\n",
                long(70_000)
            ),
            413,
            "body_too_large",
        ),
        (
            "POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nhello\r\n".to_owned(),
            400,
            "bad_request",
        ),
        ("GET /.kassa/body HTTP/1.1\r\nHost: x\r\n\r\n".to_owned(), 404, "no_such_path"),
        ("GET /.kassa/other HTTP/1.1\r\nHost: x\r\n\r\n".to_owned(), 404, "no_such_path"),
    ] {
        let answer = nginx.send(request.as_bytes());
        let shown = &request[..request.len().min(60)];
        assert_eq!((answer.status, problem_code(&answer).as_str()), (status, code), "{shown}: {answer:?}");
    }
    assert!(pod.seen().is_empty(), "{:?}", pod.seen());
}

#[test]
fn what_the_pods_judge_themselves_reaches_them() {
    let pod = Pod::start(DONE);
    let Some(nginx) = Running::start(&[pod.address]) else { return };
    // A little over the contract's limits: the pod answers these.
    let path = format!("/{}", "x".repeat(8200));
    assert_eq!(nginx.post(&path, "").status, 200);
    let headers: String = (0..5).map(|n| format!("X-{n}: {}\r\n", "y".repeat(4000))).collect();
    assert_eq!(nginx.post("/", &headers).status, 200);
    let body = "z".repeat(65_536);
    let request = format!("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    assert_eq!(nginx.send(request.as_bytes()).status, 200);
    // The path arrives as it was sent.
    nginx.post("/orders/checkout/a%2Fb//c?d=e", "");
    assert_eq!(pod.seen().last().expect("seen").0, "POST /orders/checkout/a%2Fb//c?d=e HTTP/1.1");
}

#[test]
fn a_plain_client_gets_to_read_why_its_body_is_too_large() {
    let pod = Pod::start(DONE);
    let Some(nginx) = Running::start(&[pod.address]) else { return };
    let body = "z".repeat(16 * 1024 * 1024);
    let request = format!("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    assert_eq!(problem_code(&nginx.send(request.as_bytes())), "body_too_large");
}

#[test]
fn a_long_body_that_nobody_answered_has_an_unknown_outcome() {
    let pod = Pod::start(Act::Close);
    let Some(nginx) = Running::start(&[pod.address]) else { return };
    let send = |path: &str| {
        let head = format!("PUT {path} HTTP/1.1\r\nHost: x\r\nContent-Length: 200000\r\n\r\n");
        nginx.send((head + &" ".repeat(200_000)).as_bytes())
    };
    assert_eq!(problem_code(&send("/v1/customers/a/orders/1")), "outcome_unknown");
    assert_eq!(problem_code(&send("/orders/create/a")), "body_too_large");
}
