//! `kassa webhooks` between a real pod and a receiver that has trouble. tests/webhooks.sh checks the signatures.

use crate::operators::FEW_SHARDS;
use kassa_testkit::receiver::{ACCEPT, Receiver, Reply};
use kassa_testkit::{Plan, Process, eventually, field, good, kassa, kill, printed, scratch, send, told};
use rustix::process::Signal;
use rustls::ServerConfig;
use rustls::crypto::{CryptoProvider, ring};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};
use tempfile::TempDir;

const SECRET: &str = "whsec_aGlkZGVuIGhpZGRlbiBoaWRkZW4gaGlkZGVu";

/// The ports and files of one pod, one `kassa webhooks` and one receiver.
struct Setup {
    plan: Plan,
    dir: TempDir,
    receiver_port: u16,
    metrics_port: u16,
}

impl Setup {
    fn new() -> Self {
        let dir = scratch();
        let plan = Plan::new(dir.path(), 1, &[FEW_SHARDS]);
        fs::write(dir.path().join("secret"), format!("{SECRET}\n")).unwrap();
        Self { receiver_port: plan.first_port + 10, metrics_port: plan.first_port + 11, plan, dir }
    }

    /// Each change is a line of TOML that replaces the line of its key. A bare key removes that line.
    fn command(&self, changes: &[&str]) -> Command {
        let usual = [
            "state = 'state'".to_owned(),
            format!("metrics = '127.0.0.1:{}'", self.metrics_port),
            format!("feed.url = 'http://127.0.0.1:{}'", self.plan.http(0)),
            "feed.from = 'start'".to_owned(),
            "feed.poll_ms = 50".to_owned(),
            format!(
                "receiver.url = 'http://ann:hidden%2F@127.0.0.1:{}/hooks?key=hidden'",
                self.receiver_port
            ),
            "receiver.secret_file = 'secret'".to_owned(),
            "receiver.retry_min_ms = 10".to_owned(),
            "receiver.retry_max_ms = 100".to_owned(),
        ];
        let is_changed = |line: &str| changes.iter().any(|it| it.split(' ').next() == line.split(' ').next());
        let kept = usual.iter().map(String::as_str).filter(|line| !is_changed(line));
        let lines: Vec<&str> = changes.iter().copied().filter(|it| it.contains('=')).chain(kept).collect();
        let file = self.dir.path().join("webhooks.toml");
        fs::write(&file, lines.join("\n")).unwrap();
        let mut command = kassa();
        command.args(["webhooks", "--config"]).arg(file).env("KASSA_LOG", "trace").env_remove("KASSA_TOKEN");
        command
    }

    fn start(&self, changes: &[&str]) -> Process {
        let webhooks = Process::start(self.command(changes), self.metrics_port);
        webhooks.wait_line("delivering the events");
        webhooks
    }

    fn receiver(&self, replies: &[Reply]) -> Receiver {
        Receiver::start(self.receiver_port, None, replies)
    }

    /// Makes a `customer.opened`, and a `wallet.adjusted` for each deposit.
    fn open_customer(&self, deposits: usize) {
        let user = field(&good(self.plan.http(0), "POST", "/payment/create_user"), "user_id");
        for _ in 0..deposits {
            good(self.plan.http(0), "POST", &format!("/payment/add_funds/{user}/1"));
        }
    }

    fn feed(&self) -> Vec<Value> {
        let page: Value =
            serde_json::from_str(&good(self.plan.http(0), "GET", "/v1/events?limit=1000")).unwrap();
        assert_eq!(page["has_more"], false);
        page["data"].as_array().unwrap().clone()
    }

    /// The highest value of the series that begin with `kassa_webhooks_` and `name`.
    fn metric(&self, name: &str) -> f64 {
        let page = good(self.metrics_port, "GET", "/metrics");
        let series = page.lines().filter(|line| line.starts_with(&format!("kassa_webhooks_{name}")));
        series.map(|line| line.rsplit(' ').next().unwrap().parse().unwrap()).reduce(f64::max).unwrap()
    }

    /// Waits until the lag is at least the time since `began`. Only a part that has been stuck since then has such a lag.
    fn wait_for_lag_since(&self, began: Instant) {
        eventually("the lag grows", || {
            let elapsed = began.elapsed().as_secs_f64();
            elapsed > 0.3 && self.metric("lag_seconds") >= elapsed
        });
    }

    fn wait_for_lag_below_time_since(&self, began: Instant) {
        eventually("the lag falls", || began.elapsed().as_secs_f64() > self.metric("lag_seconds"));
    }
}

/// Each account's events, in the order of their first arrival.
fn by_account(events: &[Value]) -> BTreeMap<&str, Vec<&Value>> {
    let mut accounts = BTreeMap::<_, Vec<_>>::new();
    for event in events {
        let known = accounts.entry(event["subject"].as_str().unwrap()).or_default();
        if !known.contains(&event) {
            known.push(event);
        }
    }
    accounts
}

fn assert_no_secret(log: &str) {
    assert!(!["hidden", "ann:", "aGlkZGVu", "YW5u"].iter().any(|secret| log.contains(secret)), "{log}");
}

/// Gives the log of a clean stop.
fn stop(webhooks: Process) -> String {
    let (code, lines) = webhooks.terminate();
    let log = lines.join("\n");
    assert!(code == Some(0) && log.ends_with("stopped"), "{code:?}: {log}");
    assert_no_secret(&log);
    log
}

#[test]
fn an_event_blocks_its_part_and_is_repeated_until_it_gets_a_2xx() {
    let setup = Setup::new();
    let _pods = setup.plan.start_all();
    setup.open_customer(2);
    let feed = setup.feed();

    let slow = setup.receiver(&[Reply::Never]);
    let webhooks = setup.start(&["receiver.timeout_ms = 100"]);
    eventually("the event is repeated", || slow.attempt_count() >= 2);
    assert!(stop(webhooks).contains("no answer within 100ms"));
    assert!(slow.attempts().iter().all(|attempt| attempt.event == feed[0]));
    drop(slow);

    let receiver = setup.receiver(&[
        Reply::Status(500),
        Reply::Header(307, "location", "/elsewhere?key=hidden"),
        Reply::Status(410),
        Reply::Header(429, "retry-after", "1"),
        Reply::Endless,
        ACCEPT,
    ]);
    // With this time-out, only the limit on its size can end the endless answer.
    let webhooks = setup.start(&["receiver.timeout_ms = 3600000"]);
    eventually("all events are delivered", || setup.metric("delivered_total") == 3.0);
    assert_eq!(setup.metric("failures_total{peer=\"receiver\"}"), 4.0);
    let attempts = receiver.attempts();
    let events: Vec<&Value> = attempts.iter().map(|attempt| &attempt.event).collect();
    assert_eq!(events, [0, 0, 0, 0, 0, 1, 2].map(|index| &feed[index]));
    for attempt in &attempts {
        assert_eq!(attempt.target, "/hooks?key=hidden");
        assert_eq!(attempt.headers["content-type"], "application/json");
        assert_eq!(attempt.headers["webhook-id"], attempt.event["id"].as_str().unwrap());
        assert_eq!(attempt.headers["authorization"], "Basic YW5uOmhpZGRlbi8=");
    }
    let (throttled, next) = (&attempts[3], &attempts[4]);
    assert!(next.at - throttled.at >= Duration::from_secs(1), "Retry-After is ignored");
    assert!(next.headers["webhook-timestamp"] > throttled.headers["webhook-timestamp"]);
    let log = stop(webhooks);
    assert!(log.contains("500 Internal Server Error") && log.contains("redirects are not followed"), "{log}");
}

#[test]
fn events_can_be_sent_with_the_content_type_of_cloud_events() {
    let setup = Setup::new();
    let _pods = setup.plan.start_all();
    setup.open_customer(0);
    let receiver = setup.receiver(&[ACCEPT]);
    let webhooks = setup.start(&["receiver.content_type = 'application/cloudevents+json'"]);
    eventually("the event is delivered", || !receiver.accepted().is_empty());
    stop(webhooks);
    assert_eq!(receiver.attempts()[0].headers["content-type"], "application/cloudevents+json");
    assert_eq!(receiver.accepted(), setup.feed());
}

#[test]
fn nothing_is_lost_or_reordered_when_the_command_is_killed_and_the_receiver_goes_away() {
    let setup = Setup::new();
    let _pods = setup.plan.start_all();
    (0..8).for_each(|_| setup.open_customer(3));
    good(setup.plan.http(0), "POST", "/stock/batch_init/1/1/1");

    let receiver = setup.receiver(&[[ACCEPT; 17].as_slice(), &[Reply::Never]].concat());
    let mut webhooks = setup.start(&["feed.page_size = 3"]);
    eventually("a request hangs", || receiver.attempt_count() > 17);
    webhooks.kill();
    let mut accepted = receiver.accepted();
    drop(receiver);

    // An existing state directory wins over `feed.from`.
    let before_restart = Instant::now();
    let webhooks = setup.start(&["feed.page_size = 3", "feed.from = 'now'"]);
    webhooks.wait_line("cannot connect");
    setup.wait_for_lag_since(before_restart);
    let receiver = setup.receiver(&[ACCEPT]);
    setup.wait_for_lag_below_time_since(Instant::now());
    accepted.extend(receiver.accepted());
    assert_eq!(by_account(&accepted).len(), 9);
    // A batch has an event in each shard, and those have no order.
    let of_customers = |events: &[Value]| -> Vec<Value> {
        events.iter().filter(|event| event["type"] != "kassa.batch.loaded").cloned().collect()
    };
    let feed = setup.feed();
    assert!(feed.iter().all(|event| accepted.contains(event)));
    assert_eq!(by_account(&of_customers(&accepted)), by_account(&of_customers(&feed)));

    // The receiver also goes away under open connections.
    drop(receiver);
    setup.open_customer(0);
    setup.wait_for_lag_since(Instant::now());
    stop(webhooks);
    let receiver = setup.receiver(&[ACCEPT]);
    let webhooks = setup.start(&[]);
    setup.wait_for_lag_below_time_since(Instant::now());
    stop(webhooks);
    let new: Vec<Value> = setup.feed().into_iter().filter(|event| !feed.contains(event)).collect();
    assert_eq!((new.len(), receiver.accepted()), (1, new), "a saved page is sent again");
}

#[test]
fn a_first_run_begins_at_the_present_or_at_a_time_and_sends_only_the_chosen_types() {
    let setup = Setup::new();
    let _pods = setup.plan.start_all();
    setup.open_customer(1);
    let (old, receiver) = (setup.feed(), setup.receiver(&[ACCEPT]));
    let changes = ["feed.from = 'now'", "feed.types = ['kassa.wallet.*', 'kassa.stock.sold']"];
    setup.start(&changes).kill();
    let latest: jiff::Timestamp = old[1]["time"].as_str().unwrap().parse().unwrap();
    let between = latest + Duration::from_millis(1);
    eventually("the clock moves on", || jiff::Timestamp::now() > between + Duration::from_millis(50));
    setup.open_customer(2);
    let new: Vec<Value> = setup.feed().into_iter().filter(|event| !old.contains(event)).collect();

    let mut webhooks = setup.start(&changes);
    setup.wait_for_lag_below_time_since(Instant::now());
    assert_eq!(receiver.accepted(), new[1..]);
    assert_eq!([setup.metric("delivered_total"), setup.metric("skipped_total")], [2.0, 1.0]);

    let (code, said) = told(&mut setup.command(&["metrics"]));
    assert!(code == Some(3) && said.contains("another `kassa webhooks` uses"), "{said}");
    kill(webhooks.pid(), Signal::INT);
    assert_eq!(webhooks.wait().0, Some(0));

    let _webhooks = setup.start(&["state = 'other'", &format!("feed.from = {between}")]);
    setup.wait_for_lag_below_time_since(Instant::now());
    assert_eq!(receiver.accepted()[2..], new);
}

#[test]
fn without_cursors_a_start_is_required_and_the_suggested_one_skips_nothing_after_a_lost_state() {
    let setup = Setup::new();
    let _pods = setup.plan.start_all();
    let receiver = setup.receiver(&[ACCEPT]);
    let refusal = || {
        let mut webhooks = Process::start(setup.command(&["feed.from"]), setup.metrics_port);
        webhooks.wait_line("write a time before the last delivered event");
        let (code, lines) = webhooks.wait();
        assert_eq!(code, Some(2));
        lines.join("\n")
    };
    let said = refusal();
    let suggested = said.lines().find_map(|line| line.split_once("present time under [feed]: ")).unwrap().1;
    let from = format!("feed.{suggested}");
    let deliver = |from: &str| {
        let webhooks = setup.start(&[from]);
        setup.wait_for_lag_below_time_since(Instant::now());
        stop(webhooks);
    };
    setup.open_customer(0);
    deliver(&from);

    // Saved cursors need no start.
    setup.open_customer(0);
    deliver("feed.from");
    assert_eq!(receiver.accepted(), setup.feed());

    // The directory itself remains, as the mount point of a lost volume does.
    fs::remove_file(setup.dir.path().join("state/cursors.json")).unwrap();
    setup.open_customer(0);
    refusal();
    deliver(&from);
    assert_eq!(by_account(&receiver.accepted()[2..]), by_account(&setup.feed()));
}

#[test]
fn the_lag_grows_without_a_feed_and_the_cursor_of_another_cluster_stops_the_command() {
    let setup = Setup::new();
    let pods = setup.plan.start_all();
    setup.open_customer(0);
    let receiver = setup.receiver(&[ACCEPT]);
    let mut webhooks = setup.start(&[]);
    setup.wait_for_lag_below_time_since(Instant::now());
    drop(pods);
    webhooks.wait_line("cannot read the feed");
    setup.wait_for_lag_since(Instant::now());
    assert!(setup.metric("failures_total{peer=\"feed\"}") > 0.0);

    fs::remove_dir_all(setup.plan.data(0)).unwrap();
    let _pods = setup.plan.start_all();
    let (code, lines) = webhooks.wait();
    let log = lines.join("\n");
    assert!(
        code == Some(3) && log.contains("410 Gone") && log.contains("set `feed.from` to a time"),
        "{log}"
    );
    assert_eq!(receiver.attempt_count(), 1);

    fs::write(setup.dir.path().join("state/cursors.json"), r#"[{"from":"start"}]"#).unwrap();
    let (code, said) = told(&mut setup.command(&[]));
    assert!(code == Some(3) && said.contains("state/cursors.json is damaged"), "{said}");
}

#[test]
fn https_needs_a_trusted_certificate_and_the_token_goes_only_to_the_feed() {
    let mut setup = Setup::new();
    let tokens = setup.dir.path().join("tokens");
    let new = |right| printed(kassa().args(["token", "new", "--right", right, "--dir"]).arg(&tokens)).1;
    let (token, of_shop) = (new("view"), new("shop"));
    setup.plan.more.push(format!("--set=api.tokens={}", tokens.display()));
    let _pods = setup.plan.start_all();
    let authorization = format!("Authorization: Bearer {}\r\n", of_shop.trim());
    assert_eq!(send(setup.plan.http(0), "POST /payment/create_user", &authorization).unwrap().0, 200);

    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    fs::write(setup.dir.path().join("ca.crt"), made.cert.pem()).unwrap();
    // Some receivers have nothing newer than TLS 1.2.
    let provider =
        CryptoProvider { cipher_suites: ring::ALL_CIPHER_SUITES.to_vec(), ..kassa_fabric::tls::provider() };
    let tls = ServerConfig::builder_with_provider(provider.into())
        .with_protocol_versions(&[&rustls::version::TLS12])
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(
            vec![made.cert.der().clone()],
            made.signing_key.serialize_der().try_into().unwrap(),
        );
    let receiver = Receiver::start(setup.receiver_port, Some(tls.unwrap()), &[ACCEPT]);
    let start = |host: &str, token: &str, ca_file: &str| {
        let mut command = setup.command(&["receiver.url", "receiver.url_env = 'URL'", ca_file]);
        command
            .env("URL", format!("https://{host}:{}?key=hidden", setup.receiver_port))
            .env("KASSA_TOKEN", token);
        Process::start(command, setup.metrics_port)
    };

    let trusted = "receiver.ca_file = 'ca.crt'";
    for (host, token, ca_file, complaint) in [
        ("localhost", "", trusted, "401 Unauthorized (set KASSA_TOKEN"),
        ("localhost", &token, "receiver.ca_file", "UnknownIssuer"),
        ("127.0.0.1", &token, trusted, "certificate not valid for name"),
    ] {
        let webhooks = start(host, token, ca_file);
        webhooks.wait_line(complaint);
        stop(webhooks);
    }
    assert!(receiver.attempts().is_empty());
    let webhooks = start("localhost", &token, trusted);
    eventually("the event arrives", || receiver.accepted().len() == 1);
    assert!(!receiver.attempts()[0].headers.contains_key("authorization"));
    assert!(!stop(webhooks).contains(token.trim()));
}

#[test]
fn a_self_signed_certificate_of_a_receiver_works_once_it_is_named() {
    let setup = Setup::new();
    let _pods = setup.plan.start_all();
    good(setup.plan.http(0), "POST", "/payment/create_user");
    let (pem, tls) = crate::operators::certificates::self_signed("127.0.0.1");
    fs::write(setup.dir.path().join("own.pem"), pem).unwrap();
    let receiver = Receiver::start(setup.receiver_port, Some(tls), &[ACCEPT]);
    let url = format!("receiver.url = 'https://127.0.0.1:{}'", setup.receiver_port);
    let webhooks = Process::start(setup.command(&[&url]), setup.metrics_port);
    webhooks.wait_line("its self-signed certificate, in `ca_file`");
    stop(webhooks);
    let _webhooks =
        Process::start(setup.command(&[&url, "receiver.ca_file = 'own.pem'"]), setup.metrics_port);
    eventually("the event arrives", || receiver.accepted().len() == 1);
}

#[test]
fn a_wrong_configuration_is_named_with_its_fix_and_without_its_secrets() {
    let setup = Setup::new();
    let (as_file, as_variable) =
        (format!("receiver.secret_file = '{SECRET}'"), format!("receiver.secret_env = '{SECRET}'"));
    let from_variable = |name| ["receiver.secret_file", name];
    let cases: &[(&[&str], &str)] = &[
        (&["state"], "toml: `state` is missing: add a line such as state = "),
        (&["receiver.url"], "toml: `receiver.url` is missing: add a line such as url = "),
        (
            &["receiver.secret = 'hidden'"],
            "toml, line 1: `receiver.secret`: no such key; the keys are state, ",
        ),
        (&["receiver.secret = whsec_hidden"], "toml, line 1: "),
        (&["receiver.url = 'ann:hidden@localhost'"], "`receiver.url`: is not an http or https URL"),
        (&["receiver.url = 'http://ann:1/hidden@localhost'"], "percent-encode a user and a password"),
        (&["receiver.content_type = 'text/xml'"], "`receiver.content_type`: is not \"application/json\" or"),
        (&["receiver.url_env = 'SHORT'"], "`receiver.url_env`: cannot go with `receiver.url`"),
        (&["receiver.url", "receiver.url_env = 'SHORT'"], "the value of SHORT is not an http or https URL"),
        (&["feed.url = 'http://localhost/?token=hidden'"], "`feed.url`: takes no user, query or route"),
        (&[&as_file], "`receiver.secret_file`: is a secret: put the secret into a file"),
        (&["receiver.secret_file = 'absent'"], "absent cannot be read"),
        (&from_variable(&as_variable), "`receiver.secret_env`: is not the name of a variable"),
        (&from_variable("receiver.secret_env = 'UNSET'"), "the variable UNSET is not set"),
        (&from_variable("receiver.secret_env = 'EMPTY'"), "there is no secret; make one with"),
        (&from_variable("receiver.secret_env = 'SHORT'"), "secret 2 has 6 bytes, and needs 24 to 64"),
        (&from_variable("receiver.secret_env = 'BARE'"), "secret 1 does not begin with whsec_"),
        (&["receiver.ca_file = 'secret'"], "`receiver.ca_file`: has no effect on an http URL"),
        (
            &["receiver.url = 'https://localhost'", "receiver.ca_file = 'secret'"],
            "certificates in PEM format",
        ),
        (&["feed.types = ['kassa.orders.*']"], "\"kassa.orders.*\" matches no type; the types are kassa."),
        (&["feed.types = []"], "`feed.types`: is not a list of one or more types"),
        (&["feed.from"], "toml: `feed.from` is missing, and "),
        (&["feed.from = 'today'"], "`feed.from`: is not \"start\", \"now\" or a time"),
        (&["feed.from = 9000-01-01T00:00:00Z"], "`feed.from`: is in the future"),
        (&["feed.page_size = 0"], "`feed.page_size`: is not a whole number from 1 to 1000"),
    ];
    for (changes, expected) in cases {
        let mut command = setup.command(changes);
        command.env("SHORT", format!("{SECRET} whsec_aGlkZGVu")).env("BARE", "hidden").env("EMPTY", "");
        let (code, lines) = Process::start(command, setup.metrics_port).wait();
        let said = lines.join("\n");
        assert!(
            code == Some(2) && said.contains("webhooks.toml") && said.contains(expected),
            "{changes:?}: {said}"
        );
        assert_no_secret(&said);
    }
    assert!(!setup.dir.path().join("state").exists());
}

#[test]
fn a_start_before_the_trim_is_reported() {
    let setup = Setup::new();
    let _pods = setup.plan.start_all();
    setup.open_customer(1);
    let (code, said) = told(&mut setup.plan.operate(0, &["trim", "--before", "now", "--without-backup"]));
    assert_eq!(code, Some(0), "{said}");
    let _receiver = setup.receiver(&[]);
    setup.start(&[]).wait_line("the ledger is trimmed beyond `feed.from`");
}
