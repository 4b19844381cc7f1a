//! Pods of two clusters meet. Either the founders of a grown cluster lose their disks, and start while the other pods are down. Or
//! a shop is installed anew, and grows onto a volume that is left over.

use kassa_testkit::released::recorded;
use kassa_testkit::{
    Plan, Process, ask, eventually, eventually_some, exchange, expect, good, output, scratch,
};
use std::fs;
use std::path::Path;
use std::process::Command;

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
    for path in [USER, "/v1/orders", "/payment/find_user/ann"] {
        let (code, body) = ask(plan.http(pod), "GET", path).unwrap();
        assert!(code == 503 && body.contains("this cluster has stopped"), "{path}: {code} {body}");
    }
    reason
}

fn cluster_to_confirm(reason: &str) -> &str {
    &reason.split_once(r#"cluster.confirm = \""#).expect("the reason says how to lift the stop").1[..32]
}

fn sell(plan: &Plan, order: &str) {
    let head = format!("PUT {USER}/orders/{order} HTTP/1.1\r\nHost: kassa\r\n");
    let body = r#"{"lines": [{"sku": "gift", "quantity": 1, "unit_price": "5", "stock": false}], "payment": "external"}"#;
    eventually_some("an order is paid", || {
        let answer = exchange(plan.http(0), &head, body.as_bytes());
        if answer.starts_with("HTTP/1.1 200") { Ok(()) } else { Err(answer) }
    });
}

/// Three founders, and an address for a fourth pod.
fn plan_of_four(dir: &Path) -> Plan {
    Plan::new(dir, 4, &["--set", "cluster.pods=3", "--set", "cluster.shards=2"])
}

fn start_founders(plan: &Plan) -> Vec<Process> {
    let founders: Vec<Process> = (0..3).map(|pod| plan.start(pod)).collect();
    founders.iter().for_each(Process::wait_ready);
    founders
}

/// Waits until the cluster says that the volume of pod 3 is left over, and checks that the shop sells meanwhile.
fn sells_beside_left_over_pod(plan: &Plan) {
    const ADVICE: &str = "is refused: its data directory is left over";
    eventually("the pod is reported", || {
        let status = output(&mut plan.operate(0, &["status"]));
        String::from_utf8_lossy(&status.stdout).contains(&format!("pod 3 {ADVICE}"))
    });
    for pod in 0..3 {
        eventually("each pod has met the pod", || {
            good(plan.operator(pod), "GET", "/metrics").contains("\nkassa_foreign_peers 1\n")
        });
        eventually("each pod serves", || answer(plan, pod, "PUT").is_some_and(|code| code < 300));
    }
    sell(plan, "beside");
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

    let id = cluster_to_confirm(&reason);
    for pod in 0..3 {
        founders[usize::from(pod)].kill();
        founders[usize::from(pod)] = start(&plan, pod, &[&format!("cluster.confirm={id}")]);
        eventually("the confirmed pod serves", || answer(&plan, pod, "GET") == Some(404));
    }
}

#[test]
fn a_stopped_cluster_gives_its_orders_out_and_its_pods_restart_at_once() {
    let dir = scratch();
    let mut plan = lose_the_founders(dir.path());
    plan.more.extend(["--set", "stop_hold_s=300"].map(String::from));
    let mut founders: Vec<Process> = (0..3).map(|pod| start(&plan, pod, &[])).collect();
    founders.iter().for_each(Process::wait_ready);
    sell(&plan, "taken-meanwhile");
    let older = start(&plan, 3, &[]);
    let reasons = [0, 1, 2].map(|pod| stopped(&plan, pod));
    assert!(reasons[0].find("kassa export orders").unwrap() < reasons[0].find("away").unwrap());
    drop(older);

    assert!(expect(0, &mut plan.operate(0, &["export", "orders"])).contains("taken-meanwhile"));
    expect(0, plan.operate(1, &["backup"]).arg(dir.path().join("backup")));
    expect(0, &mut plan.operate(2, &["audit"]));

    // As in the rollout of a StatefulSet, the highest pod goes first, and the next one only when that pod is ready.
    let confirm = format!("cluster.confirm={}", cluster_to_confirm(&reasons[0]));
    let mut confirmed = Vec::new();
    for pod in (0..3).rev() {
        assert_eq!(founders.pop().unwrap().terminate().0, Some(0));
        confirmed.push(start(&plan, pod, &[&confirm]));
        confirmed.last().unwrap().wait_ready();
    }
    sell(&plan, "confirmed");
}

#[test]
fn a_volume_that_a_release_left_over_stops_no_new_shop() {
    for archive in recorded("left-over.tgz") {
        let dir = scratch();
        let plan = plan_of_four(dir.path());
        expect(0, Command::new("tar").arg("-xzf").arg(&archive.path).current_dir(dir.path()));
        let _founders = start_founders(&plan);
        expect(0, &mut plan.operate(0, &["scale", "4"]));
        let left_over = plan.start(3);
        sells_beside_left_over_pod(&plan);
        left_over.wait_line("empty that directory");

        drop(left_over);
        fs::remove_dir_all(plan.data(3)).unwrap();
        let _emptied = plan.start(3);
        expect(0, &mut plan.operate(0, &["scale", "4", "--wait"]));
    }
}

#[test]
fn a_pod_that_has_left_and_still_runs_stops_no_new_shop() {
    let dir = scratch();
    let plan = plan_of_four(dir.path());
    let trial = start_founders(&plan);
    let _left_over = plan.start(3);
    expect(0, &mut plan.operate(0, &["scale", "4", "--wait"]));
    expect(0, &mut plan.operate(0, &["scale", "3", "--wait"]));
    eventually("pod 3 knows that it has left", || {
        let status = good(plan.operator(3), "GET", "/status");
        status.matches(r#""module":"#).count() == 1
    });
    drop(trial);
    (0..3).for_each(|pod| fs::remove_dir_all(plan.data(pod)).unwrap());

    let _founders = start_founders(&plan);
    sells_beside_left_over_pod(&plan);
}

#[test]
fn founders_that_only_join_wait_for_the_older_cluster() {
    let dir = scratch();
    let plan = lose_the_founders(dir.path());
    let settings = ["cluster.join_only=true", "cluster.replace_lost_after_s=1"];
    let founders: Vec<Process> = (0..3).map(|pod| start(&plan, pod, &settings)).collect();
    founders.iter().for_each(|pod| pod.wait_line("mount its disks"));
    let _older = [3, 4].map(|pod| start(&plan, pod, &settings));
    founders.iter().for_each(Process::wait_ready);
    eventually("a founder has the older cluster's data", || answer(&plan, 0, "GET") == Some(200));
}
