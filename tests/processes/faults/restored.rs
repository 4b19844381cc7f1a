//! Pods that come back with an older copy of their directory: they are refused, by whoever remembers more of it.

use std::path::Path;
use std::process::Command;

use crate::faults::peers::sell;
use kassa_testkit::{Plan, Process, eventually, field, good, kassa, output, scratch, told};

const OLD: u16 = 2;
const USERS: u64 = 40;

fn copy(from: &Path, to: &Path) {
    let copied = output(Command::new("cp").arg("-r").args([from, to]));
    assert!(copied.status.success(), "{copied:?}");
}

/// Puts a copy in the place of a pod's directory.
fn put_back(plan: &Plan, pod: u16, copy_of_it: &Path) {
    std::fs::remove_dir_all(plan.data(pod)).unwrap();
    copy(copy_of_it, &plan.data(pod));
}

fn pay_in(port: u16) {
    for user in 0..USERS {
        good(port, "POST", &format!("/payment/add_funds/{user}/1"));
    }
}

fn assert_credit(port: u16, credit: &str) {
    for user in 0..USERS {
        assert_eq!(field(&good(port, "GET", &format!("/payment/find_user/{user}")), "credit"), credit);
    }
}

fn stop_all(pods: Vec<Process>) {
    let running: Vec<_> = pods.into_iter().map(|pod| std::thread::spawn(|| pod.terminate())).collect();
    for pod in running {
        assert_eq!(pod.join().unwrap().0, Some(0));
    }
}

/// A cluster whose third pod has a directory that lacks what its users were paid in: 100 is what they had before, and
/// 101 what they have.
fn with_an_old_copy(plan: &Plan) {
    let mut pods = plan.start_all();
    good(plan.http(0), "POST", &format!("/payment/batch_init/{USERS}/100"));
    pods.remove(usize::from(OLD)).terminate();
    copy(&plan.data(OLD), &plan.dir.join("old"));
    // Pod 1 sees nothing of what comes now.
    pods.remove(1).terminate();
    pods.push(plan.start(OLD));
    pods[1].wait_ready();
    pay_in(plan.http(0));
    stop_all(pods);
    put_back(plan, OLD, &plan.dir.join("old"));
}

fn assert_refused(mut pod: Process, why: &str) {
    let (code, lines) = pod.wait();
    assert_eq!(code, Some(4), "{lines:#?}");
    assert!(lines.last().unwrap().contains(why), "{lines:#?}");
}

#[test]
fn who_knows_better_refuses_an_old_disk() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &[]);
    with_an_old_copy(&plan);
    let newest = plan.start(0);
    newest.wait_line("asks a majority whether its disk is up to date");
    let (away, old) = (plan.start(1), plan.start(OLD));
    assert_refused(old, "`kassa replace --pod 2`");
    newest.wait_ready();
    away.wait_ready();
    assert_credit(plan.http(1), "101");
    // Pod 1 learns from pod 0 how far the disk had got. The old disk ends at the first refusal, which may come from either.
    let statuses = [0, 1].map(|pod| good(plan.operator(pod), "GET", "/status")).join("\n");
    assert!(statuses.contains("is older than what the pod has acknowledged"), "{statuses}");
    // It remembers that by itself.
    stop_all(vec![newest, away]);
    assert_refused(plan.start(OLD), "`kassa replace --pod 2`");
}

/// Those that never leave are asked, whichever pod it is.
#[test]
fn an_old_disk_of_a_pod_that_may_leave_is_refused() {
    const LAST: u16 = 4;
    let dir = scratch();
    let plan = Plan::new(dir.path(), 5, &[]);
    let mut pods = plan.start_all();
    good(plan.http(0), "POST", &format!("/payment/batch_init/{USERS}/100"));
    pods.remove(usize::from(LAST)).terminate();
    copy(&plan.data(LAST), &plan.dir.join("old"));
    let last = plan.start(LAST);
    last.wait_ready();
    pay_in(plan.http(0));
    last.terminate();
    put_back(&plan, LAST, &plan.dir.join("old"));
    pods[0].kill();
    assert_refused(plan.start(LAST), "`kassa replace --pod 4`");
    pods[0] = plan.start(0);
    pods[0].wait_ready();
    assert_credit(plan.http(1), "101");
}

#[test]
fn two_histories_end_when_they_meet() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &[]);
    with_an_old_copy(&plan);
    // Nobody is there who could know.
    let misled = [plan.start(1), plan.start(OLD)];
    for pod in &misled {
        pod.wait_ready();
    }
    assert_credit(plan.http(1), "100");
    let newest = plan.start(0);
    for pod in misled.into_iter().chain([newest]) {
        assert_refused(pod, "there are two histories");
    }
    // Each remembers that by itself.
    for pod in 0..3 {
        assert_refused(plan.start(pod), "there are two histories");
    }
    begin_anew(&plan);
}

/// Somebody keeps the newer of the two.
fn begin_anew(plan: &Plan) {
    let dirs = [0, 1, 2].map(|pod| plan.data(pod));
    let (code, said) = told(kassa().arg("check").args(&dirs));
    assert!(code == Some(1) && said.contains("are of two histories"), "{said}");
    let into = plan.dir.join("recovered");
    let (code, said) = told(kassa().arg("recover").args(&dirs).arg("--into").arg(&into));
    assert!(
        code == Some(2) && said.contains("name the directories of the history that is to be kept"),
        "{said}"
    );
    assert!(!into.exists());
    let made = output(kassa().arg("recover").arg(&dirs[0]).arg("--into").arg(&into));
    let said = String::from_utf8(made.stdout).unwrap();
    assert!(made.status.success() && said.contains("whatever only p1 and p2 had"), "{said}");
    let anew = Plan { dir: into, ..plan.clone() };
    let pods = anew.start_all();
    assert_credit(plan.http(1), "101");
    pay_in(plan.http(2));
    sell(plan.http(0));
    stop_all(pods);
    let pods = anew.start_all();
    assert_credit(plan.http(1), "102");
    // Old disks count no more.
    drop(pods);
    let pods = [anew.start(0), anew.start(1)];
    std::fs::remove_file(plan.data(OLD).join("refused")).unwrap();
    assert_refused(plan.start(OLD), "was replaced while it was away");
    drop(pods);
}

#[test]
fn a_backup_of_all_pods_starts_as_it_was() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &[]);
    let pods = plan.start_all();
    good(plan.http(0), "POST", &format!("/payment/batch_init/{USERS}/100"));
    stop_all(pods);
    let backup = |pod: u16| plan.dir.join(format!("backup-{pod}"));
    for pod in 0..3 {
        copy(&plan.data(pod), &backup(pod));
    }
    let pods = plan.start_all();
    pay_in(plan.http(0));
    assert_credit(plan.http(1), "101");
    stop_all(pods);
    for pod in 0..3 {
        put_back(&plan, pod, &backup(pod));
    }
    let _pods = plan.start_all();
    assert_credit(plan.http(1), "100");
}

#[test]
fn a_copy_beside_its_original_is_refused() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &[]);
    let mut pods = plan.start_all();
    good(plan.http(0), "POST", &format!("/payment/batch_init/{USERS}/100"));
    pods.remove(usize::from(OLD)).terminate();
    let elsewhere = tempfile::tempdir_in(dir.path()).unwrap();
    let beside = Plan { peers: plan.peers.clone(), ..Plan::new(elsewhere.path(), 3, &[]) };
    copy(&plan.data(OLD), &beside.data(OLD));
    pods.push(plan.start(OLD));
    pods[2].wait_ready();
    assert_refused(beside.start(OLD), "is a copy or a snapshot of an earlier moment");
    let told = |pod: &Process| pod.lines_with("while the pod itself is connected from 127.0.0.1:");
    eventually("somebody names both", || pods[..2].iter().any(|pod| told(pod) > 0));
    pay_in(plan.http(OLD));
    pods[2].wait_ready();
    assert_credit(plan.http(0), "101");
}

#[test]
fn a_copy_of_a_running_pod_is_refused() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &[]);
    let mut pods = plan.start_all();
    good(plan.http(0), "POST", &format!("/payment/batch_init/{USERS}/100"));
    copy(&plan.data(OLD), &plan.dir.join("old"));
    pay_in(plan.http(0));
    pods[2].kill();
    put_back(&plan, OLD, &plan.dir.join("old"));
    assert_refused(plan.start(OLD), "");
    assert_credit(plan.http(1), "101");
}
