//! A pod whose disk is lost waits, says what to type, and is refilled from the others while they sell.

use std::fs;
use std::process::{Child, Output, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use kassa_contract::status::Status;
use kassa_testkit::{
    Plan, Process, ask, eventually, good, heavy_turn, kassa, output, printed, run, scratch, spawn,
};
use serde_json::Value;

const LOST: u16 = 2;
const ORDERS: u64 = 20_000;
const ITEMS: u64 = 100;
const USERS: u64 = 200;
const CREDIT: u64 = 1_000_000;
/// Units of each item, and of each line of the orders there is one of two.
const STOCK: u64 = 1_000_000;

fn shop(plan: &Plan) {
    good(plan.http(0), "POST", &format!("/stock/batch_init/{ITEMS}/{STOCK}/1"));
    good(plan.http(0), "POST", &format!("/payment/batch_init/{USERS}/{CREDIT}"));
    good(plan.http(0), "POST", &format!("/orders/batch_init/{ORDERS}/{ITEMS}/{USERS}/1"));
}

/// A checkout as nginx sends it: to the other pod where one says that it did nothing. It is answered 200.
fn check_out(plan: &Plan, order: u64, first: u16) {
    let mut pod = first;
    eventually("a checkout is done", || {
        let asked = ask(plan.http(pod), "POST", &format!("/orders/checkout/{order}"));
        pod = 1 - pod;
        let Some((code, body)) = asked else { panic!("order {order}: the connection broke") };
        assert!(matches!(code, 200 | 503), "order {order} was answered {code}: {body}");
        code == 200
    });
}

/// Checks out one order after the other through the pods whose disks are well, while `during` lasts. Gives how
/// many were.
fn sell_during(plan: &Plan, from: u64, during: impl FnOnce()) -> u64 {
    let (over, next) = (AtomicBool::new(false), AtomicU64::new(from));
    std::thread::scope(|scope| {
        for client in 0..3_u16 {
            let (over, next) = (&over, &next);
            scope.spawn(move || {
                while !over.load(Ordering::Relaxed) {
                    let n = next.fetch_add(1, Ordering::Relaxed);
                    assert!(n < ORDERS, "enough orders for as long as this takes");
                    check_out(plan, n, client % 2);
                }
            });
        }
        // Whatever becomes of it, the clients end.
        let ended = std::panic::catch_unwind(std::panic::AssertUnwindSafe(during));
        over.store(true, Ordering::Relaxed);
        ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    });
    next.into_inner()
}

/// Every order up to there cost two units of two.
fn assert_books(port: u16, sold: u64) {
    let sum = |path: &str, count: u64, name: &str| -> u64 {
        let each = (0..count).map(|id| {
            let body: Value = serde_json::from_str(&good(port, "GET", &format!("{path}/{id}"))).unwrap();
            body[name].as_u64().unwrap()
        });
        each.sum()
    };
    // A checkout whose coordinator died or was deposed may hold units for a moment after its successor has sold.
    eventually("all units that were not sold are back", || {
        sum("/stock/find", ITEMS, "stock") == ITEMS * STOCK - 2 * sold
    });
    assert_eq!(sum("/payment/find_user", USERS, "credit"), USERS * CREDIT - 2 * sold);
    for order in [0, sold / 2, sold - 1] {
        let body: Value = serde_json::from_str(&good(port, "GET", &format!("/orders/find/{order}"))).unwrap();
        assert_eq!(body["paid"], true, "{body}");
    }
}

fn begin_replace(plan: &Plan, pod: u16, asked: u16) -> Child {
    let url = format!("http://127.0.0.1:{}", plan.operator(asked));
    let pod = pod.to_string();
    spawn(kassa().args(["replace", "--json", "--pod", &pod, "--url", &url]).stdout(Stdio::piped()))
}

fn replaced(output: &Output) -> Value {
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{said}");
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Code and words of one that is not to succeed.
fn refused(plan: &Plan, pod: u16, asked: u16) -> (Option<i32>, String) {
    let output = begin_replace(plan, pod, asked).wait_with_output().unwrap();
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

/// The pod dies with its directory, which goes to `aside`, and starts again: it waits, and says what to type.
fn lose(plan: &Plan, pod: &mut Process, aside: &str) {
    pod.kill();
    fs::rename(plan.data(LOST), plan.dir.join(aside)).unwrap();
    *pod = plan.start(LOST);
    pod.wait_line("`kassa replace --pod 2`");
    let (code, body) = ask(plan.http(LOST), "GET", "/readyz").unwrap();
    assert!(code == 503 && body.contains("`kassa replace --pod 2`"), "{body}");
}

/// Waits until `/readyz` says first to mount the disks, and then names the commands for disks that are gone.
#[track_caller]
fn wait_for_advice_to_mount(pod: &Process) {
    pod.wait_line("Mount the missing disks");
    let (_, advice) = ask(pod.http, "GET", "/readyz").unwrap();
    let places =
        ["Mount the missing disks", "`kassa restore", "`kassa recover"].map(|text| advice.find(text));
    assert!(places[0].is_some() && places.is_sorted(), "{advice}");
    assert_eq!(
        [pod.lines_with("kassa replace"), pod.lines_with("be replaced")],
        [0, 0],
        "{:#?}",
        pod.lines()
    );
}

#[test]
fn the_empty_pod_says_to_ask_another() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &["--set=cluster.shards=2"]);
    let mut pods = plan.start_all();
    lose(&plan, &mut pods[2], "old");
    for command in [&["replace", "--pod=2"][..], &["scale", "3"], &["forget", "--pod=3", "--yes"]] {
        Process::start(plan.operate(LOST, command), 0).wait_line("ask another pod");
    }
    let mut both = plan.operate(LOST, &["replace", "--pod=2"]);
    let ended = run(both.arg(format!("--url=http://127.0.0.1:{}", plan.operator(0))));
    ended.expect(0, "is whole again");
    assert!(!ended.said.contains("ask another pod"), "{ended:?}");
}

#[test]
fn a_refill_that_stalls_is_explained_and_no_restore_is_advised() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &["--set=cluster.shards=2"]);
    let mut pods = plan.start_all();
    pods[2].kill();
    fs::remove_dir_all(plan.data(LOST)).unwrap();
    // The pod dies as soon as the cluster has taken its new disk.
    let mut command = plan.command(LOST);
    command.env("KASSA_FAILPOINT", "start.recovered");
    pods[2] = Process::start(command, plan.http(LOST));
    pods[2].wait_line("`kassa replace --pod 2`");
    let mut replace = Process::start(plan.operate(0, &["replace", "--pod=2"]), 0);
    replace.wait_line("no further shard has arrived");
    replace.wait_line("pod 2 does not answer");

    eventually("a shard has dropped the lost replica", || {
        let status: Status = serde_json::from_str(&good(plan.operator(0), "GET", "/status")).unwrap();
        status.shards.iter().any(|shard| shard.module == "stock" && shard.replicas.len() == 2)
    });
    let (_, said) = printed(&mut plan.operate(0, &["status"]));
    assert!(said.contains("pod 2 is being refilled") && !said.contains("kassa restore"), "{said}");

    pods[2] = plan.start(LOST);
    assert_eq!(replace.wait().0, Some(0));
}

#[test]
fn a_lost_disk_is_refilled_under_load() {
    let _turn = heavy_turn();
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &[]);
    let mut pods = plan.start_all();
    shop(&plan);
    // Each leaves a record at least.
    let before = 200;
    (0..before).for_each(|order| check_out(&plan, order, 0));
    let sold = sell_during(&plan, before, || {
        lose(&plan, &mut pods[2], "old");
        let told = replaced(&begin_replace(&plan, LOST, 0).wait_with_output().unwrap());
        assert_eq!(
            (&told["pod"], &told["replaced"], &told["whole"]),
            (&LOST.into(), &1.into(), &true.into())
        );
        assert!(told["refill"]["records"].as_u64() > Some(100), "{told}");
        pods[2].wait_line("it is refilled");
        pods[2].wait_ready();
    });
    let url = format!("http://127.0.0.1:{}", plan.http(0));
    let verified = output(kassa().args(["verify", "--url", &url]));
    let said = String::from_utf8(verified.stdout).unwrap();
    assert_eq!(verified.status.code(), Some(0), "{said}");
    assert_eq!(said.matches("inconsistencies in the").count(), 4, "{said}");
    // Without another pod the cluster sells on: the new disk holds all of it.
    pods[0].kill();
    eventually("they sell without pod 0", || {
        ask(plan.http(1), "POST", &format!("/orders/checkout/{sold}")).is_some_and(|(code, _)| code == 200)
    });
    let sold = sold + 1;
    // The shop of `verify` has users and items of its own.
    assert_books(plan.http(LOST), sold);
    // The old disk comes back, under the same number.
    pods[0] = plan.start(0);
    pods[0].wait_ready();
    pods[2].kill();
    fs::rename(plan.data(LOST), dir.path().join("new")).unwrap();
    fs::rename(dir.path().join("old"), plan.data(LOST)).unwrap();
    let (code, lines) = plan.start(LOST).wait();
    assert_eq!(code, Some(4), "{lines:#?}");
    let told = lines.iter().filter(|line| line.contains("was replaced while it was away")).count();
    assert_eq!(told, 1, "{lines:#?}");
    assert_books(plan.http(0), sold);
}

#[test]
fn it_may_end_at_any_moment_and_be_lost_again() {
    let _turn = heavy_turn();
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &[]);
    let mut pods = plan.start_all();
    shop(&plan);
    let sold = sell_during(&plan, 0, || {
        lose(&plan, &mut pods[2], "first");
        // Two type it at once.
        let typed = [0, 1].map(|asked| begin_replace(&plan, LOST, asked));
        pods[2].wait_line("it is refilled");
        pods[2].kill();
        pods[2] = plan.start(LOST);
        for typed in typed {
            assert_eq!(replaced(&typed.wait_with_output().unwrap())["replaced"], 1);
        }
        lose(&plan, &mut pods[2], "second");
        let typed = begin_replace(&plan, LOST, 1);
        pods[2].wait_line("it is refilled");
        lose(&plan, &mut pods[2], "third");
        let mut typed_before = typed;
        assert_eq!(replaced(&begin_replace(&plan, LOST, 0).wait_with_output().unwrap())["replaced"], 3);
        // What was said of the second disk came to nothing.
        typed_before.kill().unwrap();
        typed_before.wait().unwrap();
    });
    pods[1].kill();
    eventually("they sell without pod 1", || {
        ask(plan.http(0), "POST", &format!("/orders/checkout/{sold}")).is_some_and(|(code, _)| code == 200)
    });
    assert_books(plan.http(LOST), sold + 1);
}

const REFILLS: &[&str] = &["--set", "cluster.replace_lost_after_s=3"];

/// What a pod knows of disks that were replaced, and of empty pods that wait.
fn known(plan: &Plan, pod: u16) -> (Value, Value) {
    let mut status: Value = serde_json::from_str(&good(plan.operator(pod), "GET", "/status")).unwrap();
    (status["disks"].take(), status["waiting"].take())
}

#[test]
fn a_pod_that_waits_for_long_enough_is_refilled_unasked() {
    let _turn = heavy_turn();
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, REFILLS);
    let mut pods = plan.start_all();
    shop(&plan);
    let sold = sell_during(&plan, 0, || {
        let began = Instant::now();
        lose(&plan, &mut pods[2], "old");
        pods[2].wait_line("once it has waited for 3 s");
        eventually("the leader warns", || {
            pods[..2].iter().any(|pod| pod.lines_with("pod 2 waits with an empty disk") > 0)
        });
        pods[2].wait_line("it is refilled");
        assert!(began.elapsed() >= Duration::from_secs(3), "nobody had the time to notice");
        pods[2].wait_ready();
    });
    pods[1].kill();
    eventually("they sell without pod 1", || {
        ask(plan.http(0), "POST", &format!("/orders/checkout/{sold}")).is_some_and(|(code, _)| code == 200)
    });
    assert_books(plan.http(LOST), sold + 1);
}

#[test]
fn the_right_disk_may_be_given_back_in_time() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, REFILLS);
    let mut pods = plan.start_all();
    lose(&plan, &mut pods[2], "old");
    eventually("all know that it waits", || (0..2).all(|pod| known(&plan, pod).1[0]["pod"] == LOST));
    pods[2].kill();
    fs::remove_dir_all(plan.data(LOST)).unwrap();
    fs::rename(dir.path().join("old"), plan.data(LOST)).unwrap();
    pods[2] = plan.start(LOST);
    pods[2].wait_ready();
    for pod in 0..3 {
        eventually("nobody waits", || known(&plan, pod).1 == Value::Array(Vec::new()));
        assert_eq!(known(&plan, pod).0, Value::Array(Vec::new()), "no disk was replaced");
    }
}

#[test]
fn without_a_majority_nothing_is_replaced_until_there_is_one() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, REFILLS);
    let mut pods = plan.start_all();
    shop(&plan);
    check_out(&plan, 0, 0);
    for (pod, aside) in [(1, "aside"), (LOST, "old")] {
        pods[usize::from(pod)].kill();
        fs::rename(plan.data(pod), dir.path().join(aside)).unwrap();
        pods[usize::from(pod)] = plan.start(pod);
    }
    wait_for_advice_to_mount(&pods[2]);
    eventually("both have waited for far longer than the rest would need", || {
        let (disks, waiting) = known(&plan, 0);
        assert_eq!(disks, Value::Array(Vec::new()), "no disk is replaced");
        (0..2).all(|one| waiting[one]["waited_s"].as_u64() > Some(5))
    });
    let (_, waiting) = known(&plan, 0);
    assert!(waiting[1]["held_up"].as_str().unwrap().contains("`kassa recover"), "{waiting}");
    let (code, said) = refused(&plan, LOST, 0);
    assert!(
        code == Some(3) && said.contains("Give a pod its disk back") && said.contains("`kassa recover"),
        "{said}"
    );
    for command in ["status", "doctor"] {
        let said = String::from_utf8(output(&mut plan.operate(0, &[command])).stdout).unwrap();
        assert!(said.contains("can never get a leader again"), "{said}");
    }
    // One of them was not lost after all.
    pods[1].kill();
    fs::remove_dir_all(plan.data(1)).unwrap();
    fs::rename(dir.path().join("aside"), plan.data(1)).unwrap();
    pods[1] = plan.start(1);
    pods[2].wait_line("it is refilled");
    for pod in &pods {
        pod.wait_ready();
    }
    assert_books(plan.http(LOST), 1);
}

#[test]
fn pods_that_restart_without_most_disks_give_advice_that_works() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &["--set=cluster.shards=2"]);
    let pods = plan.start_all();
    shop(&plan);
    check_out(&plan, 0, 0);
    drop(pods);
    let aside = |pod: u16| plan.data(pod).with_extension("aside");
    (0..2).for_each(|pod| fs::rename(plan.data(pod), aside(pod)).unwrap());
    let mut pods = [0, 1, 2].map(|pod| plan.start(pod));
    for (number, pod) in (0..).zip(&pods) {
        wait_for_advice_to_mount(pod);
        run(&mut plan.operate(number, &["status"])).expect(3, "Mount the missing disks");
    }
    run(&mut plan.operate(2, &["doctor"])).expect(1, "Mount the missing disks");

    // If the disks are gone for good, the third one is enough for a recovery.
    pods[2].kill();
    let recovered = Plan::new(&dir.path().join("recovered"), 3, &["--set=cluster.shards=2"]);
    run(kassa().arg("recover").arg(plan.data(2)).arg("--into").arg(&recovered.dir)).expect(0, "");
    drop(recovered.start_all());
    pods[2] = plan.start(2);

    // If one disk was only not mounted, the other can be replaced.
    pods[1].kill();
    fs::remove_dir_all(plan.data(1)).unwrap();
    fs::rename(aside(1), plan.data(1)).unwrap();
    pods[1] = plan.start(1);
    pods[0].wait_line("`kassa replace --pod 0`");
    pods[1..].iter().for_each(Process::wait_ready);
    // Pod 1 has only just started, and learns that pod 0 waits when that pod dials it again.
    eventually("pod 0 is replaced", || {
        let output = begin_replace(&plan, 0, 1).wait_with_output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() || said.contains("no pod with an empty directory waits"), "{said}");
        output.status.success()
    });
    assert_books(plan.http(0), 1);
}

#[test]
fn it_is_refused_where_nothing_is_to_be_replaced() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &[]);
    let mut pods = plan.start_all();
    let (code, said) = refused(&plan, 1, 0);
    assert!(
        code == Some(3) && said.contains("p1 is up with the disk that the cluster knows"),
        "{code:?} {said}"
    );
    let (code, said) = refused(&plan, 7, 0);
    assert!(code == Some(2) && said.contains("p7 is not among the pods"), "{code:?} {said}");
    pods[1].kill();
    eventually("pod 0 has noticed", || {
        let (code, said) = refused(&plan, 1, 0);
        assert_eq!(code, Some(3), "{said}");
        said.contains("no pod with an empty directory waits as p1")
    });
    // It comes back as it was.
    pods[1] = plan.start(1);
    pods[1].wait_ready();
    let (code, said) = refused(&plan, 1, 9);
    assert!(code == Some(3) && said.contains("no cluster at"), "{code:?} {said}");
}

#[test]
fn a_pod_that_has_left_needs_no_refill() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 4, &["--set", "cluster.shards=1"]);
    let mut pods = plan.start_all();
    assert!(output(&mut plan.operate(0, &["scale", "3", "--wait"])).status.success());
    pods[3].kill();
    fs::remove_dir_all(plan.data(3)).unwrap();
    pods[3] = plan.start(3);
    eventually("the command ends by itself", || {
        let replaced = output(&mut plan.operate(0, &["replace", "--pod", "3", "--seconds", "60"]));
        String::from_utf8(replaced.stdout)
            .unwrap()
            .contains("pod 3 has left the cluster, and needs no refill")
    });
}
