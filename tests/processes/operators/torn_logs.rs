//! `kassa recover --truncate-logs`, after the disks of all pods have lost writes that they had reported as synced.

use kassa_testkit::{Plan, Up, ask, eventually, exchange, expect, kassa, run, scratch};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::Command;

const SECTOR_BYTES: usize = 512;

fn put(port: u16, path: &str, body: &Value) {
    let answer = exchange(
        port,
        &format!("PUT /v1/{path} HTTP/1.1\r\nHost: localhost\r\n"),
        body.to_string().as_bytes(),
    );
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
}

fn stock(port: u16) {
    put(port, "items/mug", &json!({"price": "7"}));
    put(port, "items/mug/adjustments/1", &json!({"count": 99, "reason": ""}));
}

fn buy(port: u16, id: &str) {
    put(
        port,
        &format!("customers/ann/orders/{id}"),
        &json!({"lines": [{"sku": "mug", "quantity": 1}], "payment": "external"}),
    );
}

fn has_order(port: u16, id: &str) -> bool {
    ask(port, "GET", &format!("/v1/customers/ann/orders/{id}")).unwrap().0 == 200
}

/// Zeroes the first sector of the pod's log that contains `text`.
fn lose_sector_with(pod: &Path, text: &str) {
    let file = pod.join("journal/records");
    let mut log = fs::read(&file).unwrap();
    let has_text = |sector: &&mut [u8]| sector.windows(text.len()).any(|it| it == text.as_bytes());
    log.chunks_mut(SECTOR_BYTES).find(has_text).unwrap().fill(0);
    fs::write(file, log).unwrap();
}

/// Recovers `data` into `new`. That must need the flag.
fn recover(dir: &Path) -> String {
    let mut command = kassa();
    command.args(["recover", "data", "--into", "new"]).current_dir(dir);
    run(&mut command).expect(3, "--truncate-logs");
    let told = expect(0, command.arg("--truncate-logs"));
    assert!(told.contains("What may be lost") && !told.contains("Nothing is missing"), "{told}");
    told
}

#[test]
fn each_log_ends_before_its_first_broken_record_and_the_longest_one_counts() {
    let dir = scratch();
    let mut plan = Plan::new(&dir.path().join("data"), 3, &["--set=cluster.shards=1"]);
    let pods = plan.start_all();
    // An id repeats its word, so that one sector has the whole word wherever the record is split.
    let ids = ["first", "second", "third", "fourth"].map(|word| word.repeat(3));
    stock(plan.http(0));
    for id in &ids {
        buy(plan.http(0), id);
        // A follower might otherwise log two orders in one record, or not log the last one.
        for pod in 0..3 {
            eventually("the pod has logged the order's reservation and its decision", || {
                let log = fs::read(plan.data(pod).join("journal/records")).unwrap();
                // The reservation alone has the word three times at most.
                String::from_utf8_lossy(&log).matches(&id[..id.len() / 3]).count() > 3
            });
        }
    }
    drop(pods);
    for (pod, word) in (0..).zip(["second", "third", "second"]) {
        lose_sector_with(&plan.data(pod), word);
    }
    let logs = || [0, 1, 2].map(|pod| fs::read(plan.data(pod).join("journal/records")).unwrap());
    let before = logs();
    assert_eq!(recover(dir.path()).matches("the log is truncated").count(), 3);
    assert!(logs() == before, "the old directories are only read");

    plan.dir = dir.path().join("new");
    let _pods = plan.start_all();
    assert_eq!(ids.map(|id| has_order(plan.http(0), &id)), [true, true, false, false]);
    buy(plan.http(0), "new");
    expect(0, &mut plan.operate(0, &["audit"]));
}

#[test]
fn tables_may_be_newer_or_older_than_the_log() {
    for lost in ["journal", "payment"] {
        let dir = scratch();
        let mut plan = Plan::new(&dir.path().join("data"), 1, &["--set=cluster.shards=1"]);
        let pods = plan.start_all();
        stock(plan.http(0));
        buy(plan.http(0), "early");
        drop(pods);
        let (store, copy) = (plan.data(0).join(lost), dir.path().join("copy"));
        expect(0, Command::new("cp").arg("-a").args([&store, &copy]));
        // Each start writes to the tables of payment.
        let pods = plan.start_all();
        buy(plan.http(0), "late");
        drop(pods);
        fs::remove_dir_all(&store).unwrap();
        fs::rename(copy, store).unwrap();

        recover(dir.path());
        plan.dir = dir.path().join("new");
        let _pods = plan.start_all();
        assert!(has_order(plan.http(0), "early"), "{lost}");
        buy(plan.http(0), "new");
        expect(0, &mut plan.operate(0, &["audit"]));
    }
}

#[test]
fn up_says_to_keep_a_refused_directory() {
    let dir = scratch();
    let command = || {
        let mut command = Up::command(dir.path(), &["--pods", "1"]);
        command.env("PATH", "");
        command
    };
    Up::start_with(command(), dir.path()).stop();
    fs::write(dir.path().join("pod-0/journal/records"), "").unwrap();
    let told = expect(3, &mut command());
    assert!(told.contains("Keep it") && told.contains("kassa recover"), "{told}");
}
