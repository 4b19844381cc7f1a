//! The founders of a grown cluster lose their disks, and start while the other pods are down.

use kassa_testkit::{Plan, Process, ask, eventually, eventually_some, good, output, scratch};
use std::fs;
use std::path::Path;

const ZONES: [&str; 5] = ["a", "a", "a", "b", "c"];
const USER: &str = "/v1/customers/ann";

fn start(plan: &Plan, pod: u16, settings: &[&str]) -> Process {
    let mut command = plan.command(pod);
    command.args(["--set", &format!("cluster.zone={}", ZONES[usize::from(pod)])]);
    command.args(settings.iter().flat_map(|setting| ["--set", setting]));
    Process::start(command, plan.http(pod))
}

/// Grows a cluster to five pods, gives it a customer, stops it, and erases the disks of pods 0 to 2.
fn lose_the_founders(dir: &Path) -> Plan {
    let plan = Plan::new(dir, 5, &["--set", "cluster.pods=3", "--set", "cluster.shards=1"]);
    let pods: Vec<Process> = (0..5).map(|pod| start(&plan, pod, &[])).collect();
    pods[0].wait_ready();
    assert!(output(&mut plan.operate(0, &["scale", "5", "--wait"])).status.success());
    eventually("the voters are in three zones", || {
        (3..5).all(|pod| good(plan.operator(pod), "GET", "/status").contains(r#""deciding":[0,3,4]"#))
    });
    eventually("a customer is made", || answer(&plan, 3, "PUT").is_some_and(|code| code < 300));
    drop(pods);
    (0..3).for_each(|pod| fs::remove_dir_all(plan.data(pod)).unwrap());
    plan
}

fn answer(plan: &Plan, pod: u16, method: &str) -> Option<u16> {
    ask(plan.http(pod), method, USER).map(|(code, _)| code)
}

/// Waits until the pod has stopped serving, and returns its reason.
fn stopped(plan: &Plan, pod: u16) -> String {
    let reason =
        eventually_some("the second cluster stops", || match ask(plan.http(pod), "GET", "/readyz") {
            Some((503, body)) if body.contains("beside an older cluster") => Ok(body),
            other => Err(other),
        });
    assert_eq!(answer(plan, pod, "GET"), Some(503));
    reason
}

#[test]
fn a_second_cluster_stops_until_an_operator_confirms_it() {
    let dir = scratch();
    let plan = lose_the_founders(dir.path());
    let mut founders: Vec<Process> = (0..3).map(|pod| start(&plan, pod, &[])).collect();
    founders.iter().for_each(Process::wait_ready);
    assert_eq!(answer(&plan, 0, "GET"), Some(404));
    founders[2].kill();

    let older = [3, 4].map(|pod| start(&plan, pod, &[]));
    let reason = stopped(&plan, 0);
    stopped(&plan, 1);
    eventually("the older cluster serves", || answer(&plan, 3, "GET") == Some(200));
    for (asked, foreign) in [(3, "pod 0 belongs to another cluster"), (0, "pod 3 belongs to another cluster")]
    {
        eventually(foreign, || {
            let status = output(&mut plan.operate(asked, &["status"]));
            status.status.code() == Some(1) && String::from_utf8_lossy(&status.stdout).contains(foreign)
        });
    }
    assert!(good(plan.operator(3), "GET", "/metrics").contains("\nkassa_foreign_peers 2\n"));
    assert_eq!(answer(&plan, 4, "GET"), Some(200), "the older cluster, though new too, has not stopped");

    // The stop outlasts the older pods and a restart, and reaches a pod that never met them.
    drop(older);
    founders[1].kill();
    for pod in [1, 2] {
        founders[usize::from(pod)] = start(&plan, pod, &[]);
        stopped(&plan, pod);
    }

    let id =
        &reason.split_once(r#"cluster.confirm = \""#).expect("the reason says how to lift the stop").1[..32];
    for pod in 0..3 {
        founders[usize::from(pod)].kill();
        founders[usize::from(pod)] = start(&plan, pod, &[&format!("cluster.confirm={id}")]);
        eventually("the confirmed pod serves", || answer(&plan, pod, "GET") == Some(404));
    }
}

#[test]
fn founders_that_only_join_wait_for_the_older_cluster() {
    let dir = scratch();
    let plan = lose_the_founders(dir.path());
    let settings = ["cluster.join_only=true", "cluster.replace_lost_after_s=1"];
    let founders: Vec<Process> = (0..3).map(|pod| start(&plan, pod, &settings)).collect();
    founders.iter().for_each(|pod| pod.wait_line("`cluster.join_only` forbids a new one"));
    let _older = [3, 4].map(|pod| start(&plan, pod, &settings));
    founders.iter().for_each(Process::wait_ready);
    eventually("a founder has the older cluster's data", || answer(&plan, 0, "GET") == Some(200));
}
