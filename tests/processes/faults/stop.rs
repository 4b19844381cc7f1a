//! Pods that are told to stop, one after the other and under load: no request is lost, and the next one is
//! stopped only when the one before it has caught up.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use kassa_lab::http::{Broken, Connection, Target};
use kassa_testkit::{Plan, ask, eventually, field, good, heavy_turn, kill, scratch};
use rustix::process::Signal;
use serde_json::Value;

const CLIENTS: u16 = 12;
const ORDERS: u64 = 100_000;
const ITEMS: u64 = 100;
const USERS: u64 = 200;
const PLENTY: u64 = 1_000_000;

/// Clients that each keep a connection open, and go to another pod where one refuses a new one. They never send
/// a request twice: all are answered 200. Gives how many orders were checked out.
fn sell_during(plan: &Plan, during: impl FnOnce()) -> u64 {
    let (over, next) = (AtomicBool::new(false), AtomicU64::new(0));
    let lost = Mutex::new(BTreeSet::new());
    std::thread::scope(|scope| {
        for client in 0..CLIENTS {
            let (over, next, lost) = (&over, &next, &lost);
            scope.spawn(move || {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
                let mut pod = client % plan.pods;
                let mut connection = Connection::new(&Target::local(plan.http(pod)));
                while !over.load(Ordering::Relaxed) {
                    let order = next.fetch_add(1, Ordering::Relaxed);
                    assert!(order < ORDERS, "enough orders for as long as this takes");
                    loop {
                        let target = Target::local(plan.http(pod));
                        let request = target.request("POST", &format!("/orders/checkout/{order}"), None);
                        match runtime.block_on(connection.ask(&request)) {
                            Ok(answer) if answer.status == 200 => break,
                            // Nothing was sent.
                            Err(Broken::Refused) => {
                                pod = (pod + 1) % plan.pods;
                                connection = Connection::new(&Target::local(plan.http(pod)));
                            }
                            other => {
                                lost.lock().unwrap().insert(format!("{order} by pod {pod}: {other:?}"));
                                break;
                            }
                        }
                    }
                }
            });
        }
        // Whatever becomes of it, the clients end.
        let ended = std::panic::catch_unwind(std::panic::AssertUnwindSafe(during));
        over.store(true, Ordering::Relaxed);
        ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    });
    assert_eq!(lost.into_inner().unwrap(), BTreeSet::new(), "requests were lost");
    next.into_inner()
}

fn leads(plan: &Plan, pod: u16, asked: u16) -> usize {
    let status: Value = serde_json::from_str(&good(plan.operator(asked), "GET", "/status")).unwrap();
    status["shards"].as_array().unwrap().iter().filter(|shard| shard["leader"] == u64::from(pod)).count()
}

#[test]
fn a_rolling_restart_loses_no_request() {
    let _turn = heavy_turn();
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &["--set", "stop_delay_s=1"]);
    let mut pods: Vec<_> = plan.start_all().into_iter().map(Some).collect();
    good(plan.http(0), "POST", &format!("/stock/batch_init/{ITEMS}/{PLENTY}/1"));
    good(plan.http(0), "POST", &format!("/payment/batch_init/{USERS}/{PLENTY}"));
    good(plan.http(0), "POST", &format!("/orders/batch_init/{ORDERS}/{ITEMS}/{USERS}/1"));
    let sold = sell_during(&plan, || {
        for pod in 0..plan.pods {
            let mut stopped = pods[usize::from(pod)].take().unwrap();
            let other = (pod + 1) % plan.pods;
            // A pod that has started last gets its shards only after it is ready.
            eventually("it leads shards", || leads(&plan, pod, other) > 0);
            kill(stopped.pid(), Signal::TERM);
            eventually("it is not ready any more", || {
                let (status, body) = ask(plan.http(pod), "GET", "/readyz").expect("it serves on");
                status == 503 && body.contains("this pod is stopping")
            });
            assert_eq!(ask(plan.http(pod), "GET", "/healthz").unwrap().0, 200);
            eventually("others lead its shards", || leads(&plan, pod, other) == 0);
            assert!(!stopped.has_ended(), "others lead before it ends");
            let (code, lines) = stopped.wait();
            assert_eq!(code, Some(0), "{lines:#?}");
            assert!(!lines.iter().any(|line| line.contains("could be handed over")), "{lines:#?}");
            let again = plan.start(pod);
            again.wait_ready();
            pods[usize::from(pod)] = Some(again);
        }
    });
    let stock = |item: u64| -> u64 {
        field(&good(plan.http(0), "GET", &format!("/stock/find/{item}")), "stock").parse().unwrap()
    };
    // A leader that hands over leaves reservations behind, which its successor frees.
    eventually("the sold units are gone, and no others", || {
        (0..ITEMS).map(stock).sum::<u64>() == ITEMS * PLENTY - 2 * sold
    });
}

#[test]
fn a_second_signal_ends_the_delay() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, &["--set", "stop_delay_s=3600"]);
    let mut pods = plan.start_all();
    let pod = &mut pods[0];
    kill(pod.pid(), Signal::TERM);
    pod.wait_line("stopping");
    assert_eq!(ask(pod.http, "GET", "/healthz").unwrap().0, 200);
    kill(pod.pid(), Signal::TERM);
    assert_eq!(pod.wait().0, Some(0));
}

#[test]
fn a_pod_that_restarts_is_ready_only_once_it_has_heard_from_the_others() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &[]);
    let mut pods: Vec<_> = (0..3).map(|pod| plan.start_to_be_ill(pod)).collect();
    for pod in &pods {
        pod.wait_ready();
    }
    pods[2].kill();
    for pod in &mut pods[..2] {
        pod.make_ill("cut-in 2");
        pod.make_ill("cut-out 2");
        pod.wait_line("fault: cut-out 2");
    }
    let again = plan.start(2);
    again.wait_line("asks a majority whether its disk is up to date: waiting for p0, p1");
    eventually("it says so", || {
        ask(plan.http(2), "GET", "/readyz")
            .is_some_and(|(status, why)| status == 503 && why.contains("waiting for p0, p1"))
    });
    assert_eq!(ask(plan.http(2), "GET", "/healthz").unwrap().0, 200);
    for pod in &mut pods[..2] {
        assert_eq!(
            ask(pod.http, "GET", "/readyz").unwrap().0,
            200,
            "a shard that was without a leader for a moment"
        );
        pod.make_ill("heal");
    }
    again.wait_ready();
}

#[test]
fn two_pods_are_ready_without_a_third_that_is_dead() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &[]);
    for mut pod in plan.start_all() {
        pod.kill();
    }
    let left = [plan.start(0), plan.start(1)];
    for pod in &left {
        pod.wait_ready();
    }
}
