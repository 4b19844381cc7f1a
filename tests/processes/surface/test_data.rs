//! `bench`, `verify`, the console's demo and `batch_init` leave a real shop alone, and need no key on a test cluster.

use crate::surface::first_minutes::{demo, trial};
use crate::surface::shop::{SMALL, credit, done, sell};
use crate::surface::up::start;
use kassa_testkit::{
    Ended, Plan, Process, ask, eventually_some, exchange, field, good, kassa, ports_of_up, put, run, scratch,
};
use serde_json::json;
use std::process::Command;

const VARIABLE: &str = "KASSA_ALLOW_TEST_DATA";
const NEW_CLUSTER: &str = "kassa up --temporary --free-ports";
const BENCH: &str = "bench --seconds=1 --clients=2 --items=5 --users=5";
const VERIFY: &str = "verify --orders=10 --clients=2";
const BATCHES: [&str; 3] =
    ["/stock/batch_init/9/5/1", "/payment/batch_init/9/5", "/orders/batch_init/9/9/9/1"];

fn tool(port: u16, line: &str) -> Command {
    let mut command = kassa();
    command.args(line.split_whitespace()).arg(format!("--url=127.0.0.1:{port}"));
    command
}

#[track_caller]
fn passes(command: &mut Command) -> Ended {
    let ended = run(command);
    // `bench` exits with 1 on a machine so busy that it sold nothing in its second.
    assert!(
        ended.code == Some(0) || ended.code == Some(1) && ended.printed.contains("by exactly"),
        "{ended:?}"
    );
    ended
}

fn feed(port: u16) -> String {
    field(&done(port, "GET /v1/events?limit=1000"), "data")
}

/// Both commands name the account and the way on, and write nothing.
#[track_caller]
fn assert_refused(port: u16, account: &str) {
    let before = feed(port);
    for line in [VERIFY, BENCH, &format!("{BENCH} --overwrite"), &format!("{BENCH} --orders=holds")] {
        let ended = run(&mut tool(port, line));
        [account, NEW_CLUSTER, VARIABLE].into_iter().for_each(|part| ended.expect(3, part));
    }
    assert_eq!(feed(port), before);
}

#[test]
fn the_commands_refuse_a_shop_unless_their_variable_is_true() {
    let dir = scratch();
    let pods = Plan::new(dir.path(), 1, &SMALL).start_all();
    let port = pods[0].http;
    put(port, "customers/ann", "{}");
    assert_refused(port, r#"customer "ann""#);
    put(port, "items/bench-oak-2", r#"{"price":"7"}"#);
    assert_refused(port, r#"item "bench-oak-2""#);

    run(tool(port, VERIFY).env(VARIABLE, "false")).expect(3, NEW_CLUSTER);
    run(tool(port, VERIFY).env(VARIABLE, "yes")).expect(2, "is not true or false");
    passes(tool(port, VERIFY).env(VARIABLE, "true"));
    passes(tool(port, &format!("{BENCH} --count=20")).env(VARIABLE, "true"));
}

#[test]
fn an_item_with_a_hexadecimal_id_is_a_shops_if_it_has_a_name_or_a_named_price() {
    let sku = "3f2b8c1e9d4a4f6b8e7c5a1d2b3c4e5f";
    for sign in [r#"{"name":"Lamp"}"#, r#"{"prices":{"EUR":"50"}}"#] {
        let dir = scratch();
        let pods = Plan::new(dir.path(), 1, &SMALL).start_all();
        let port = pods[0].http;
        put(port, &format!("items/{sku}"), r#"{"price":"7"}"#);
        passes(&mut tool(port, VERIFY));
        put(port, &format!("items/{sku}"), sign);
        run(&mut tool(port, VERIFY)).expect(3, sku);
    }
}

/// The first page of a list ends after 64 shards.
#[test]
fn a_shops_id_is_found_behind_an_empty_page() {
    let dir = scratch();
    let pods = Plan::new(dir.path(), 1, &["--set=cluster.shards=72"]).start_all();
    let port = pods[0].http;
    let is_late = |id: &String| kassa_protocols::placement::shard_of(id.as_bytes(), 72).0 >= 64;
    let id = (0..).map(|number| format!("c-{number}")).find(is_late).unwrap();
    put(port, &format!("customers/{id}"), "{}");
    assert_eq!(field(&done(port, "GET /v1/customers"), "data"), "[]");
    run(&mut tool(port, VERIFY)).expect(3, &id);
}

#[test]
fn a_number_is_a_shops_unless_a_batch_covers_it() {
    let dir = scratch();
    let pods = Plan::new(dir.path(), 1, &SMALL).start_all();
    let port = pods[0].http;
    // A shop may count from 0, as a batch does.
    put(port, "items/0", r#"{"price":"7"}"#);
    put(port, "items/1", r#"{"price":"7"}"#);
    assert_refused(port, r#"item "1""#);

    let dir = scratch();
    let pods = Plan::new(dir.path(), 1, &SMALL).start_all();
    let port = pods[0].http;
    good(port, "POST", "/payment/batch_init/9/5");
    put(port, "customers/8/adjustments/1", r#"{"delta":"1","reason":"created"}"#);
    passes(&mut tool(port, VERIFY));
    put(port, "customers/9", "{}");
    run(&mut tool(port, VERIFY)).expect(3, r#"customer "9""#);
}

/// The entry that tells how an account began is no longer on the first page of its statement.
#[test]
fn a_long_history_changes_nothing_about_a_number() {
    let dir = scratch();
    let pods = Plan::new(dir.path(), 1, &SMALL).start_all();
    let port = pods[0].http;
    let change_often = |account: &str, delta: &str| {
        for id in 0..1_000 {
            put(port, &format!("{account}/adjustments/{id}"), &format!(r#"{{"delta":{delta},"reason":""}}"#));
        }
    };
    good(port, "POST", "/stock/batch_init/1/5/1");
    change_often("items/0", "1");
    passes(&mut tool(port, VERIFY));
    put(port, "customers/17", "{}");
    change_often("customers/17", r#""1""#);
    run(&mut tool(port, VERIFY)).expect(3, r#"customer "17""#);
}

#[test]
fn a_first_batch_is_refused_where_an_account_has_a_number_unless_the_key_allows_it() {
    for (account, body, name) in
        [("customers/5000", "{}", "customer 5000"), ("items/0", r#"{"price":"7"}"#, "item 0")]
    {
        let dir = scratch();
        let plan = Plan::new(dir.path(), 1, &SMALL);
        let (pods, port) = (plan.start_all(), plan.http(0));
        put(port, account, body);
        let before = feed(port);
        for path in BATCHES {
            let (status, problem) = ask(port, "POST", path).unwrap();
            assert_eq!((status, &*field(&problem, "code")), (409, "not_a_test_cluster"), "{path}");
            assert!([name, NEW_CLUSTER, VARIABLE].iter().all(|part| problem.contains(part)), "{problem}");
        }
        assert_eq!(feed(port), before);

        // Once a batch exists, the next one needs no key.
        drop(pods);
        let mut allowing = plan.command(0);
        allowing.env(VARIABLE, "true");
        let pod = Process::start(allowing, port);
        pod.wait_ready();
        good(port, "POST", BATCHES[0]);
        drop(pod);
        let _pods = plan.start_all();
        good(port, "POST", BATCHES[1]);
        assert_eq!(credit(port, "8"), "5");
    }
}

/// Fills more than one page of the only shard with ids that sort before `42`.
fn add_barcodes(port: u16, list: &str, first_digit: u8) {
    for page in 0..5 {
        let row = |number| {
            let id = format!("{first_digit}{:012}", page * 128 + number);
            if list == "items" { json!({"sku": id, "price": "1"}) } else { json!({"id": id}) }
        };
        let rows: Vec<_> = (0..128).map(row).collect();
        let head = format!("POST /v1/{list} HTTP/1.1\r\nHost: localhost\r\n");
        let answer = exchange(port, &head, json!({"rows": rows}).to_string().as_bytes());
        assert!(answer.contains(r#""refused":[]"#), "{answer}");
    }
}

#[test]
fn no_number_of_other_ids_hides_a_numbered_account_from_a_first_batch() {
    for (list, first_digit, numbered) in [
        ("items", 0, Some(r#"{"price":"7"}"#)),
        ("items", 4, Some(r#"{"price":"7"}"#)),
        ("customers", 1, Some("{}")),
        ("items", 0, None),
    ] {
        let dir = scratch();
        let pods = Plan::new(dir.path(), 1, &["--set=cluster.shards=1"]).start_all();
        let port = pods[0].http;
        add_barcodes(port, list, first_digit);
        if let Some(body) = numbered {
            put(port, &format!("{list}/42"), body);
        }
        let (status, answer) = ask(port, "POST", BATCHES[0]).unwrap();
        assert_eq!(status, if numbered.is_some() { 409 } else { 200 }, "{list} {first_digit}: {answer}");
    }
}

#[test]
fn a_first_batch_is_loaded_beside_ids_that_no_batch_could_cover() {
    let dir = scratch();
    let pods = Plan::new(dir.path(), 1, &SMALL).start_all();
    let port = pods[0].http;
    for sku in ["MUG-1", "017", "1000000", "4006381333931"] {
        put(port, &format!("items/{sku}"), r#"{"price":"7.25"}"#);
    }
    put(port, "items/MUG-1/adjustments/1", r#"{"delta":10,"reason":"delivery"}"#);
    put(
        port,
        "customers/c-1/orders/1001",
        r#"{"lines":[{"sku":"MUG-1","quantity":2}],"payment":"external"}"#,
    );
    sell(port);
    BATCHES.into_iter().for_each(|path| drop(good(port, "POST", path)));
    assert_eq!(credit(port, "8"), "5");
}

#[test]
fn the_demo_refuses_a_shop_unless_the_key_allows_it() {
    let (port, dir) = (ports_of_up(), scratch());
    let (console, up) = (port + 99, start(dir.path(), "cluster.shards = 2", port - 100, &["--pods=1"]));
    put(up.shop, "customers/demo-1", "{}");
    let before = feed(up.shop);
    done(console, "POST /try/customers/start");
    let problem = eventually_some("the demo names a problem", || {
        let trial = trial(console);
        trial["problem"].as_str().filter(|_| trial["customers"] == false).map(str::to_owned).ok_or(trial)
    });
    assert!(problem.contains(r#"customer "demo-1""#) && problem.contains(NEW_CLUSTER), "{problem}");
    assert_eq!(feed(up.shop), before);
    up.stop();

    let up = start(dir.path(), "allow_test_data = true\ncluster.shards = 2", port - 100, &["--pods=1"]);
    demo(console, 10);
    assert_eq!(field(&done(up.shop, "GET /v1/customers/demo-1"), "version"), "1");
    up.stop();
}

/// The steps without a batch run both before and after those with one.
#[test]
fn a_fresh_cluster_takes_every_kind_of_test_data_without_a_key() {
    let (port, dir) = (ports_of_up(), scratch());
    let up = start(dir.path(), "cluster.shards = 2", port - 100, &["--pods=1"]);
    let bench = |flags: &str| passes(&mut tool(up.shop, &format!("{BENCH} {flags}")));
    let without_a_batch = || {
        sell(up.shop);
        let checked = trial(port + 99)["checked"].as_u64().unwrap();
        demo(port + 99, checked + 100);
        for orders in ["purchases", "holds", "live", "http --count=20"] {
            bench(&format!("--orders={orders}"));
        }
        passes(&mut tool(up.shop, VERIFY));
    };
    without_a_batch();
    assert!(!bench("--count=40").said.contains("--orders http"));
    assert!(bench("--count=20").said.contains("going on as with `--orders http`"));
    bench("--count=20 --overwrite --orders=changed");
    bench("--count=20 --overwrite --hot");
    bench("--count=20 --overwrite --mix=read");
    bench("--count=10 --overwrite --from-order=5");
    BATCHES.into_iter().for_each(|path| drop(good(up.shop, "POST", path)));
    good(up.shop, "POST", "/orders/checkout/0");
    good(up.shop, "POST", "/stock/add/8/1");
    without_a_batch();
    up.stop();
}
