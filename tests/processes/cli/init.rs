//! A cluster forms only when an operator says so, with `kassa init`.

use super::kept_shop::{balance, give_credit};
use kassa_testkit::{
    Ended, Plan, Process, ask, eventually, expect, good, kassa, kill, run, scratch, side_by_side,
};
use rustix::process::Signal;
use std::fs;
use std::path::Path;

const FORMED: &str = "a new, empty cluster has formed, and sells";
const EXISTS: &str = "a cluster exists already, so nothing was changed";

/// Pods with the default of `cluster.join_only`. At most three are founders.
fn plan(dir: &Path, pods: u16) -> Plan {
    let founders = format!("--set=cluster.pods={}", pods.min(3));
    Plan { forms: false, ..Plan::new(dir, pods, &["--set=cluster.shards=2", &founders]) }
}

fn start(plan: &Plan, pod: u16) -> Process {
    let process = plan.start(pod);
    eventually("the pod answers", || ask(plan.operator(pod), "GET", "/healthz").is_some());
    process
}

fn start_all(plan: &Plan) -> Vec<Process> {
    (0..plan.pods).map(|pod| start(plan, pod)).collect()
}

fn init(plan: &Plan, pod: u16) -> Ended {
    run(&mut plan.operate(pod, &["init"]))
}

/// Waits until the pod has heard from its peers for a second, and has formed nothing. With a permission, the first hello would do.
#[track_caller]
fn assert_waits(pod: &Process) {
    eventually("the pod goes on waiting", || {
        let (code, body) = ask(pod.http, "GET", "/readyz").unwrap();
        assert_eq!(code, 503, "{body}");
        body.contains("mount its disks") && !body.contains("(for 0 s so far)")
    });
}

#[track_caller]
fn assert_gives_both_ways(text: &str) {
    let ways = text.find("mount its disks").zip(text.find("run `kassa init`"));
    assert!(ways.is_some_and(|(mount, init)| mount < init), "{text}");
}

#[test]
fn empty_pods_wait_and_say_what_to_do() {
    for size in [1, 3] {
        let dir = scratch();
        let plan = plan(dir.path(), size);
        let pods = start_all(&plan);
        pods[0].wait_line("kassa init");
        assert_gives_both_ways(&pods[0].lines().join("\n"));
        assert_gives_both_ways(&expect(3, &mut plan.operate(0, &["status"])));
        assert_gives_both_ways(&expect(1, &mut plan.operate(0, &["doctor"])));
        assert_eq!(ask(plan.http(0), "PUT", "/v1/customers/anna").unwrap().0, 503);

        init(&plan, size - 1).expect(0, FORMED);
        give_credit(plan.http(size - 1), "anna");
        init(&plan, 0).expect(0, EXISTS);
        pods[0].wait_ready();
        assert_eq!(balance(plan.http(0), "anna"), "100");
    }
}

#[test]
fn two_calls_at_once_form_one_shop() {
    let dir = scratch();
    let plan = plan(dir.path(), 3);
    let pods = start_all(&plan);
    side_by_side([0, 1], |pod| init(&plan, pod).expect(0, "cluster"));
    pods.iter().for_each(Process::wait_ready);
    give_credit(plan.http(0), "anna");
    (0..3).for_each(|pod| assert_eq!(balance(plan.http(pod), "anna"), "100"));
    expect(0, &mut plan.operate(2, &["status"]));
}

#[test]
fn a_founder_counts_only_if_it_is_heard_after_the_call_and_a_failed_call_permits_nothing() {
    let dir = scratch();
    let plan = plan(dir.path(), 3);
    let mut pods = start_all(&plan);
    pods.iter().for_each(assert_waits);
    pods[2].kill();
    init(&plan, 0).expect(3, "has not heard from p2. Start each founder");

    pods[2] = start(&plan, 2);
    pods.iter().rev().for_each(assert_waits);
    init(&plan, 0).expect(0, FORMED);
}

#[test]
fn an_interrupted_call_permits_nothing() {
    let dir = scratch();
    let plan = plan(dir.path(), 3);
    let pods = [start(&plan, 0), start(&plan, 1)];
    let call = Process::start(plan.operate(0, &["init"]), 0);
    pods[0].wait_line("waiting for p2");
    drop(call);
    assert_waits(&pods[0]);
    assert_waits(&start(&plan, 2));
    assert_waits(&pods[0]);
}

#[test]
fn pods_that_restart_with_empty_disks_wait_until_their_disks_are_back() {
    let dir = scratch();
    let plan = plan(dir.path(), 3);
    let pods = start_all(&plan);
    init(&plan, 0).expect(0, FORMED);
    give_credit(plan.http(0), "anna");
    drop(pods);

    let away = |pod: u16| plan.data(pod).with_extension("away");
    (0..3).for_each(|pod| fs::rename(plan.data(pod), away(pod)).unwrap());
    start_all(&plan).iter().for_each(assert_waits);
    for pod in 0..3 {
        fs::remove_dir_all(plan.data(pod)).unwrap();
        fs::rename(away(pod), plan.data(pod)).unwrap();
    }
    let pods = start_all(&plan);
    pods[0].wait_ready();
    assert_eq!(balance(plan.http(0), "anna"), "100");
}

#[test]
fn no_second_cluster_forms_while_a_pod_with_data_can_be_reached() {
    let dir = scratch();
    let plan = plan(dir.path(), 4);
    let mut pods = start_all(&plan);
    init(&plan, 3).expect(3, "no founder: name the operators' port of a founder with --url: p0, p1, p2");
    pods[3].wait_line("with the --url of p0's port");
    init(&plan, 0).expect(0, FORMED);
    pods[3].wait_line("`kassa scale 4` lets it in");
    expect(0, &mut plan.operate(0, &["scale", "4", "--wait"]));
    init(&plan, 3).expect(0, EXISTS);
    let empty = |pod: u16, pods: &mut [Process]| {
        pods[usize::from(pod)].kill();
        fs::remove_dir_all(plan.data(pod)).unwrap();
        pods[usize::from(pod)] = start(&plan, pod);
    };
    // First other founders have data, and at last only the pod that was added.
    for pod in 0..3 {
        empty(pod, &mut pods);
        init(&plan, pod).expect(0, EXISTS);
    }
    // A pod that has just started has no majority, and answers from its roll call.
    pods[3].kill();
    pods[3] = start(&plan, 3);
    init(&plan, 0).expect(0, EXISTS);
    kill(pods[3].pid(), Signal::STOP);
    init(&plan, 0).expect(3, "p3, which may belong to an existing cluster");
    assert!(pods[..3].iter().all(|pod| ask(pod.http, "GET", "/readyz").unwrap().0 == 503));

    // Once all disks are empty, the pods that have met the old cluster join a new one.
    empty(3, &mut pods);
    init(&plan, 0).expect(0, FORMED);
    pods[..3].iter().for_each(Process::wait_ready);
}

#[test]
fn a_future_pod_need_not_run() {
    let dir = scratch();
    let plan = plan(dir.path(), 4);
    let _founders = [0, 1, 2].map(|pod| start(&plan, pod));
    run(kassa().args(["init", "--url", &format!("127.0.0.1:{}", plan.http(1))]))
        .expect(3, "name the operators' port");
    init(&plan, 1).expect(0, FORMED);
    good(plan.http(1), "GET", "/v1/items");
}

#[test]
fn init_needs_the_right_to_operate() {
    let dir = scratch();
    let tokens = dir.path().join("tokens");
    let token = |right| run(kassa().args(["token", "new", "--right", right, "--dir"]).arg(&tokens)).printed;
    let (read, operate) = (token("read"), token("operate"));
    let mut plan = plan(dir.path(), 1);
    plan.more.push(format!("--set=api.tokens={}", tokens.display()));
    let _pod = start(&plan, 0);
    run(plan.operate(0, &["init"]).env("KASSA_TOKEN", read.trim())).expect(3, "operate");
    run(plan.operate(0, &["init"]).env("KASSA_TOKEN", operate.trim())).expect(0, FORMED);
}
