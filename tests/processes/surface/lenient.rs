//! Doubtful settings with which a pod still starts.

use crate::surface::shop::{SMALL, done, sell};
use kassa_testkit::{Plan, Process, eventually, kassa, run, scratch};
use std::net::TcpListener;

#[test]
fn a_pod_sells_with_a_variable_that_is_no_key() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, &SMALL);
    let mut command = plan.command(0);
    command.env("KASSA_STOCK_WRITE_QUORUMS", "2").env("KASSA_SHARDS", "2");
    command.env("KASSA_URL", "of a client").env("KASSA_STRIPE_ORDERS", "all");
    let pod = Process::start(command, plan.http(0));
    sell(pod.http);
    pod.wait_line(
        "KASSA_STOCK_WRITE_QUORUMS is ignored: no key has this name; the nearest is `stock.write_quorum`",
    );
    pod.wait_line("KASSA_SHARDS is ignored: no key has this name; the nearest is `cluster.shards`");
    pod.wait_line("start");
    assert_eq!(
        pod.lines_with("is ignored: no key has this name"),
        2,
        "the clients' variables get no warning"
    );
}

/// Nothing here connects to the default port, which may be that of somebody's cluster.
#[test]
fn pods_that_name_no_operators_port_share_a_machine() {
    let _taken_one_way_or_another = TcpListener::bind("127.0.0.1:8100");
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &SMALL);
    let without_operator = |pod| {
        let arguments: Vec<_> = plan.command(pod).get_args().map(ToOwned::to_owned).collect();
        let at = arguments.iter().position(|argument| argument == "--operator").unwrap();
        let mut command = kassa();
        command.args(&arguments[..at]).args(&arguments[at + 2..]);
        command
    };
    let chosen = run(without_operator(0).args(["--operator", "127.0.0.1:8100"]));
    assert!(chosen.code == Some(3) && chosen.said.contains("`operator` 127.0.0.1:8100"), "{chosen:?}");

    let pods = [
        Process::start(without_operator(0), plan.http(0)),
        Process::start(without_operator(1), plan.http(1)),
        plan.start(2),
    ];
    pods[..2].iter().for_each(|pod| pod.wait_line("this pod runs without an operators' port"));
    sell(plan.http(1));
    // They still answer what the other pods ask for operators.
    eventually("all pods report", || {
        let reports: Vec<serde_json::Value> =
            serde_json::from_str(&done(plan.operator(2), "GET /reports")).unwrap();
        reports.len() == 3
    });
}
