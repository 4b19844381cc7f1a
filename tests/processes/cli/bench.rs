//! `kassa bench` as a tool that measures: that an open loop sees what a closed one is blind to, and that wrong use
//! is told. Whether it notices a till that cheats is in `books.rs`.

use kassa_lab::bench::engine;
use kassa_lab::bench::load::Load;
use kassa_lab::bench::shop::Shop;
use kassa_lab::bench::tally::Tally;
use kassa_lab::http::Target;
use kassa_testkit::{kassa, output, quiet_turn};
use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::process::Output;
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex};
use std::time::{Duration, Instant};

/// A server that answers everything at once, unless it stands still.
#[derive(Default)]
struct Server {
    stands_still: Mutex<bool>,
    goes_on: Condvar,
    connections: AtomicU64,
}

impl Server {
    fn start() -> (Arc<Self>, Target) {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let target = Target::local(listener.local_addr().unwrap().port());
        let server = Arc::new(Self::default());
        let accepts = Arc::clone(&server);
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                accepts.connections.fetch_add(1, Ordering::Relaxed);
                let (server, stream) = (Arc::clone(&accepts), stream.unwrap());
                std::thread::spawn(move || server.serve(stream));
            }
        });
        (server, target)
    }

    fn serve(&self, mut stream: TcpStream) {
        // A request comes whole: it is short.
        while stream.read(&mut [0; 1024]).is_ok_and(|length| length > 0) {
            let stands_still = self.stands_still.lock().unwrap();
            drop(self.goes_on.wait_while(stands_still, |stands_still| *stands_still).unwrap());
            // The client may be gone by now.
            let _ = stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}");
        }
    }

    fn stand_still(&self, stands_still: bool) {
        *self.stands_still.lock().unwrap() = stands_still;
        self.goes_on.notify_all();
    }
}

fn shop(target: Target, orders: u32) -> Rc<Shop> {
    let orders = (0..orders).map(|id| id.to_string()).collect();
    Rc::new(Shop { targets: vec![target], orders, ..Shop::default() })
}

/// Stops the server for a second in the middle of a load, and returns what was counted and how long it stood still
/// in truth.
async fn stalled(rate: Option<f64>, clients: u16) -> (Tally, Duration) {
    const STALL: Duration = Duration::from_secs(1);
    let (server, target) = Server::start();
    let load = Load { rate, clients: Some(clients), seconds: 4, ..Load::default() };
    let (mut stopped_at, mut stood_still): (Option<Instant>, Option<Duration>) = (None, None);
    let watch = |tally: &Tally| match (stopped_at, stood_still) {
        (None, _) if tally.from.elapsed() >= Duration::from_secs(1) => {
            server.stand_still(true);
            stopped_at = Some(Instant::now());
        }
        (Some(at), None) if at.elapsed() >= STALL => {
            server.stand_still(false);
            stood_still = Some(at.elapsed());
        }
        (None | Some(_), _) => {}
    };
    let tally = engine::run(&shop(target, 1_000_000), &load, watch).await.unwrap();
    (tally, stood_still.expect("the load lasts longer than the stall"))
}

#[tokio::test]
async fn an_open_loop_sees_a_stall_that_a_closed_one_hardly_does() {
    let _turn = quiet_turn();
    let (open, still) = stalled(Some(500.0), 16).await;
    let still_us = u64::try_from(still.as_micros()).unwrap();
    // If the machine pauses just before the end of the load, the last requests are never sent.
    assert!(open.errors.keys().all(|code| code == engine::NEVER_SENT), "{:?}", open.errors);
    assert!(open.silence > still * 3 / 4, "{:?}", open.silence);
    // Some 2,000 requests were due, and 500 of them while the server stood still: a tenth of all waited more than
    // half of that time, one in a hundred nearly all of it.
    let latency = &open.latency_us;
    assert!(latency.value_at_quantile(0.9) > still_us / 2, "{}", latency.value_at_quantile(0.9));
    assert!(latency.value_at_quantile(0.99) > still_us * 3 / 4, "{}", latency.value_at_quantile(0.99));
    // Sixteen of them were sent meanwhile: the others had to wait before they were sent, which counts too.
    assert!(latency.count_between(still_us / 2, still_us * 10) > 16 * 4);

    let (closed, still) = stalled(None, 2).await;
    let still_us = u64::try_from(still.as_micros()).unwrap();
    // Two clients met the stall, with one request each.
    let latency = &closed.latency_us;
    assert!(closed.committed > 400, "too few answers for two to be less than one in a hundred");
    assert!(latency.max() >= still_us * 9 / 10, "{}", latency.max());
    assert!(latency.count_between(still_us / 2, still_us * 10) >= 2);
    assert!(latency.value_at_quantile(0.99) < still_us / 2, "{}", latency.value_at_quantile(0.99));
    assert!(closed.silence > still * 3 / 4, "{:?}", closed.silence);
}

#[tokio::test]
async fn a_rate_that_cannot_be_offered_is_told() {
    let _turn = quiet_turn();
    let (server, target) = Server::start();
    server.stand_still(true);
    let load = Load { rate: Some(200.0), clients: Some(8), seconds: 1, ..Load::default() };
    let watch = |tally: &Tally| {
        // By then whatever was due in the first second has found no place.
        if tally.from.elapsed() > Duration::from_secs(2) {
            server.stand_still(false);
        }
    };
    let tally = engine::run(&shop(target, 1_000), &load, watch).await.unwrap();
    // Eight were sent; whatever else was due in that second never was.
    assert!(tally.errors[engine::NEVER_SENT] > 100, "{:?}", tally.errors);
    assert_eq!((tally.errors.len(), tally.committed + tally.committed_outside), (1, 8));
    let never_sent = tally.errors[engine::NEVER_SENT];
    assert_eq!((tally.offered.due, tally.offered.never_sent), (never_sent + 8, never_sent));
}

#[tokio::test]
async fn each_request_has_a_connection_of_its_own_if_asked() {
    for reconnect in [false, true] {
        let (server, target) = Server::start();
        let load = Load { reconnect, clients: Some(2), ..Load::default() };
        let tally = engine::run(&shop(target, 100), &load, |_| {}).await.unwrap();
        assert_eq!((tally.committed, tally.errors.len()), (100, 0));
        assert_eq!(server.connections.load(Ordering::Relaxed), if reconnect { 100 } else { 2 });
    }
}

/// This server says 200, and names no order.
#[tokio::test]
async fn merged_checkouts_share_connections_and_count_only_if_they_are_named() {
    let (server, target) = Server::start();
    let load = Load { merge: Some(8), clients: Some(16), ..Load::default() };
    let tally = engine::run(&shop(target, 100), &load, |_| {}).await.unwrap();
    assert_eq!((tally.committed, tally.errors.values().sum::<u64>()), (0, 100));
    assert_eq!(server.connections.load(Ordering::Relaxed), 2);
}

fn bench(arguments: &[&str]) -> Output {
    output(kassa().arg("bench").args(arguments))
}

#[test]
fn wrong_use_is_told_with_how_to_mend_it() {
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str| {
        let path = dir.path().join(name);
        std::fs::write(&path, text).unwrap();
        path.display().to_string()
    };
    let (words, old) = (file("words", "not JSON"), file("old", r#"{"committed": 1}"#));
    let nowhere = dir.path().join("none/file").display().to_string();
    for (arguments, told) in [
        (&["--rate", "0"][..], "above 0, up to 1000000"),
        (&["--rate", "-5"], "'-5' for '--rate"),
        (&["--rate", "fast"], "'fast' for '--rate"),
        (&["--rate", "nan"], "'nan' for '--rate"),
        (&["--warm-up", "-1"], "'-1' for '--warm-up"),
        (&["--warm-up", "1.5"], "'1.5' for '--warm-up"),
        (&["--warm-up", "3601"], "not in 0..=3600"),
        (&["--skew", "zipf"], "zipf:0.99"),
        (&["--skew", "zipf:0"], "no number above 0"),
        (&["--skew", "normal"], "none of uniform, zipf:EXPONENT, one"),
        (&["--skew", "uniform", "--hot"], "--hot"),
        (&["--skew", "zipf:1", "--orders", "batch"], "leave out `--orders`"),
        (&["--orders", "live", "--count", "5"], "end the load with --seconds"),
        (&["--orders", "purchases", "--count", "5"], "end the load with --seconds"),
        (&["--orders", "purchases", "--mix", "checkout,read"], "use `--orders live`"),
        (&["--orders", "holds", "--merge", "8"], "use `--orders purchases`"),
        (&["--from-order", "5", "--skew", "zipf:1"], "leave out --skew"),
        (&["--mix", "checkout=8,buy=1"], "none of checkout, edit, read"),
        (&["--mix", "read=x"], "the weight in `read=x`"),
        (&["--hdr", &nowhere], "name a file in a directory that exists"),
        (&["--report", &nowhere], "name a file in a directory that exists"),
        (&["--compare", &nowhere], "it takes what `kassa bench --json` printed"),
        (&["--compare", &words], "it takes what `kassa bench --json` printed"),
        (&["--compare", &old], "missing field"),
        (&["--merge", "129"], "not in 1..=128"),
        (&["--merge", "8", "--reconnect"], "--reconnect"),
        (&["--fail-if-slower"], "--compare"),
    ] {
        let output = bench(arguments);
        let error = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {error}");
        assert!(error.contains(told), "{arguments:?}: {error}");
        assert!(error.trim_end().lines().count() <= 2, "{arguments:?}: {error}");
        assert!(output.stdout.is_empty());
    }
}

#[test]
fn help_says_what_a_closed_loop_does_not_see() {
    let output = bench(&["--help"]);
    let help = String::from_utf8_lossy(&output.stdout);
    assert!(help.contains("closed loop") && help.contains("a stall of a second"), "{help}");
    assert!(help.contains("kassa bench --rate 2000"), "{help}");
}
