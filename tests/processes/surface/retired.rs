//! Configurations that were written for the first release.

use crate::surface::shop::{LEAST, SMALL, credit, done, keys, order, print_config, sell, status_code, value};
use kassa_testkit::{Plan, Process, eventually, kassa, run, scratch};
use std::net::TcpListener;

/// What `kassa serve --print-config` printed in the first release.
pub const FIRST_TEMPLATE: &str = include_str!("../../surface/e732328.toml");

#[test]
fn each_retired_key_gets_one_warning_wherever_it_is_set() {
    let dir = scratch();
    let template = run(kassa().args(["serve", "--print-config"])).printed;
    let mut retired = keys(FIRST_TEMPLATE);
    retired.retain(|(key, _)| value(&template, key).is_none());
    assert_eq!(retired.len(), 20, "{retired:?}");
    for (key, value) in retired {
        let variable = format!("KASSA_{}", key.replace('.', "_").to_uppercase());
        let file = format!("{LEAST}{key} = {value}\n");
        let mut command = print_config(dir.path(), file);
        let ended = run(command.env(variable, value.to_string()).arg(format!("--set={key}={value}")));
        assert_eq!((ended.code, ended.said.lines().count()), (Some(0), 1), "{ended:?}");
        assert!(ended.said.contains(&format!("`{key}`: this key is retired")), "{ended:?}");
        let nearest = ended.said.trim_end().rsplit('`').nth(1).unwrap();
        assert!(crate::surface::shop::value(&template, nearest).is_some(), "{ended:?}");

        let wrong = run(print_config(dir.path(), LEAST).arg(format!("--set={key}=many")));
        assert!(wrong.code == Some(2) && wrong.said.contains("is not a whole number"), "{wrong:?}");
    }
}

#[test]
fn a_value_that_no_longer_works_becomes_the_nearest_that_does() {
    let dir = scratch();
    for (key, given, used) in [
        ("timing.election_ms", 2, 100),
        ("timing.dial_max_ms", 1, 20),
        ("timing.idle_wait_ms", 10, 1_000),
        ("timing.commit_stall_ms", 100, 2_000),
        ("timing.queue_wait_ms", 9_000, 600),
    ] {
        let ended = run(&mut print_config(dir.path(), format!("{LEAST}{key} = {given}\n")));
        assert!(ended.said.contains(&format!("{used} is used instead of {given}")), "{ended:?}");
        assert_eq!((ended.code, value(&ended.printed, key)), (Some(0), Some(used.into())));
    }
}

#[test]
fn a_pod_sells_with_the_first_template_and_a_variable_that_is_no_key() {
    let dir = scratch();
    let file = dir.path().join("pod.toml");
    std::fs::write(&file, FIRST_TEMPLATE).unwrap();
    let plan = Plan::new(dir.path(), 1, &SMALL);
    let mut command = plan.command(0);
    command.arg("--config").arg(file).env("KASSA_STOCK_WRITE_QUORUMS", "2").env("KASSA_SHARDS", "2");
    command.env("KASSA_URL", "of a client").env("KASSA_STRIPE_ORDERS", "all");
    let pod = Process::start(command, plan.http(0));
    sell(pod.http);
    pod.wait_line(
        "KASSA_STOCK_WRITE_QUORUMS is ignored: no key has this name; the nearest is `stock.write_quorum`",
    );
    pod.wait_line("KASSA_SHARDS is ignored: no key has this name; the nearest is `cluster.shards`");
    pod.wait_line("start");
    assert_eq!(pod.lines_with("this key is retired"), 20);
    assert_eq!(
        pod.lines_with("is ignored: no key has this name"),
        2,
        "the clients' variables get no warning"
    );
}

#[test]
fn retired_limits_still_count() {
    let dir = scratch();
    let limits = ["--set=limits.requests_max=2", "--set=limits.served_max=1", "--set=limits.io_threads=17"];
    let pods = Plan::new(dir.path(), 1, &[&SMALL[..], &limits].concat()).start_all();
    let port = pods[0].http;
    let [(a, user), (b, _), (c, _)] = [(); 3].map(|()| order(port));
    assert_eq!(status_code(port, &format!("POST /orders/checkout_many/{a},{b},{c}"), ""), 429);
    assert_eq!(credit(port, &user), "10");
    // Two checkouts share the one place.
    done(port, &format!("POST /orders/checkout_many/{a},{b}"));
    assert_eq!(credit(port, &user), "7");
    let threads = std::fs::read_dir(format!("/proc/{}/task", pods[0].pid())).unwrap().flatten();
    let names = threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("comm")).ok());
    assert!(names.filter(|name| name == "kassa-io\n").count() >= 17);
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
