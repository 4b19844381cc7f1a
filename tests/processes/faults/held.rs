//! A pod that is told to stop while a majority depends on it serves on. A whole cluster stops at once all the same.

use kassa_testkit::{Plan, Process, eventually, good, kill, scratch};
use rustix::process::Signal;

use crate::faults::peers::sell;

pub const SERVES_ON: &str = "this pod serves on for";

/// Three pods that wait for so many seconds. No test has the patience for an hour.
fn plan(dir: &tempfile::TempDir, hold_s: u32) -> Plan {
    Plan::new(dir.path(), 3, &["--set", "cluster.shards=2", "--set", &format!("stop_hold_s={hold_s}")])
}

/// Kills pod 0, and tells pod 2 to stop.
fn stop_a_second_pod(plan: &Plan) -> Vec<Process> {
    let mut pods = plan.start_all();
    pods[0].kill();
    eventually("pod 2 misses pod 0", || {
        good(plan.operator(2), "GET", "/status").contains(r#"{"pod":0,"up":false}"#)
    });
    kill(pods[2].pid(), Signal::TERM);
    pods
}

#[test]
fn a_pod_serves_on_until_the_one_that_is_down_is_back() {
    let dir = scratch();
    let plan = plan(&dir, 3600);
    let mut pods = stop_a_second_pod(&plan);
    pods[2].wait_line("3600 s at most, or until a second signal, because 5 shards have no majority without it: pod 0 is down");
    sell(plan.http(1));
    assert!(!pods[2].has_ended());
    pods[0] = plan.start(0);
    assert_eq!(pods[2].wait().0, Some(0));
    sell(plan.http(1));
}

#[test]
fn a_pod_serves_on_while_another_one_hangs_until_a_second_signal() {
    let dir = scratch();
    let mut pods = plan(&dir, 3600).start_all();
    kill(pods[0].pid(), Signal::STOP);
    kill(pods[2].pid(), Signal::TERM);
    pods[2].wait_line("without it: pod 0 is");
    kill(pods[2].pid(), Signal::TERM);
    assert_eq!(pods[2].wait().0, Some(0));
}

#[test]
fn a_pod_serves_on_no_longer_than_it_may() {
    let dir = scratch();
    let mut pods = stop_a_second_pod(&plan(&dir, 1));
    assert_eq!(pods[2].wait().0, Some(0));
    assert_eq!(pods[2].lines_with("this pod stops after 1 s (`stop_hold_s`)"), 1, "{:#?}", pods[2].lines());
}

#[test]
fn a_pod_that_serves_on_stops_with_the_last_other_one() {
    let dir = scratch();
    let mut pods = stop_a_second_pod(&plan(&dir, 3600));
    pods[2].wait_line(SERVES_ON);
    kill(pods[1].pid(), Signal::TERM);
    assert_eq!([pods[1].wait().0, pods[2].wait().0], [Some(0); 2]);
}

#[test]
fn a_cluster_that_is_stopped_pod_by_pod_does_not_wait() {
    let dir = scratch();
    for pod in plan(&dir, 3600).start_all() {
        assert_eq!(pod.terminate().0, Some(0));
    }
}
