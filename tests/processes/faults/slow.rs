//! A pod that is slow and not dead: others lead in its place and serve its clients, until it keeps up again. A pod that is
//! only far away leads nothing either, but serves.

use std::io::Write;
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use kassa_testkit::{Plan, Process, ask, eventually, field, good, heavy_turn, printed, scratch};
use serde_json::{Value, json};

const SLOW: u16 = 1;
const ITEMS: u64 = 50;

fn status(port: u16) -> Value {
    serde_json::from_str(&good(port, "GET", "/status")).unwrap()
}

/// How many shards `pod` leads, as pod 0 sees it.
fn led_by(plan: &Plan, pod: u16) -> usize {
    let status = status(plan.operator(0));
    status["shards"].as_array().unwrap().iter().filter(|shard| shard["leader"] == u64::from(pod)).count()
}

fn is_aside(plan: &Plan) -> bool {
    status(plan.operator(SLOW))["aside"] == true
}

/// Adds units to one item after the other through the pods that are well, while `during` lasts. All
/// requests are answered 200. Gives how many were.
fn sell_during(plan: &Plan, during: impl FnOnce()) -> u64 {
    let (over, added) = (AtomicBool::new(false), AtomicU64::new(0));
    std::thread::scope(|scope| {
        for client in 0..4_u16 {
            let (over, added) = (&over, &added);
            let port = plan.http(2 * (client % 2));
            scope.spawn(move || {
                while !over.load(Ordering::Relaxed) {
                    let n = added.fetch_add(1, Ordering::Relaxed);
                    good(port, "POST", &format!("/stock/add/{}/1", n % ITEMS));
                }
            });
        }
        // The clients must also end after a failure, or the test would hang.
        let ended = std::panic::catch_unwind(std::panic::AssertUnwindSafe(during));
        over.store(true, Ordering::Relaxed);
        ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    });
    added.into_inner()
}

/// Makes pods `ill` until the slow one leads nothing, runs `meanwhile`, and heals them.
fn slow_and_well_again(ill: &[(u16, &str)], meanwhile: impl FnOnce(&Plan)) {
    let _turn = heavy_turn();
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &[]);
    let mut pods: Vec<_> = (0..3).map(|pod| plan.start_to_be_ill(pod)).collect();
    for pod in &pods {
        pod.wait_ready();
    }
    good(plan.http(0), "POST", &format!("/stock/batch_init/{ITEMS}/0/1"));
    // A third of 48, give or take what the placement does.
    eventually("each pod leads its share", || (0..3).all(|pod| led_by(&plan, pod) > 10));
    let before = led_by(&plan, SLOW);
    let added = sell_during(&plan, || {
        for (pod, how) in ill {
            pods[usize::from(*pod)].make_ill(how);
        }
        eventually("it leads nothing", || led_by(&plan, SLOW) == 0);
        meanwhile(&plan);
        for pod in &mut pods {
            pod.make_ill("heal");
        }
        eventually("it serves again", || !is_aside(&plan));
        eventually("it leads its share again", || led_by(&plan, SLOW) == before);
    });
    let stock = |item: u64| -> u64 {
        field(&good(plan.http(SLOW), "GET", &format!("/stock/find/{item}")), "stock").parse().unwrap()
    };
    assert_eq!((0..ITEMS).map(stock).sum::<u64>(), added);
}

#[test]
fn a_slow_disk() {
    slow_and_well_again(&[(SLOW, "slow-disk 100")], |plan| {
        eventually("it stands aside", || is_aside(plan));
        let (code, body) = ask(plan.http(SLOW), "POST", "/stock/add/0/1000000").unwrap();
        assert_eq!((code, field(&body, "code").as_str()), (503, "unavailable"), "{body}");
        assert!(field(&body, "detail").starts_with("this pod"), "the majority is well: {body}");
        let probes = ["/readyz", "/healthz"].map(|probe| ask(plan.http(SLOW), "GET", probe).unwrap().0);
        assert_eq!(probes, [503, 200], "a load balancer must avoid the pod, and nothing must restart it");
        eventually("`kassa status` names it", || {
            let (code, said) = printed(&mut plan.operate(0, &["status"]));
            code == Some(1) && said.contains("pod 1: it is much slower than the other pods")
        });
    });
}

#[test]
fn a_pod_whose_disk_hangs_turns_clients_away() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &[]);
    let mut pods: Vec<_> = (0..3).map(|pod| plan.start_to_be_ill(pod)).collect();
    pods.iter().for_each(Process::wait_ready);
    good(plan.http(0), "POST", &format!("/stock/batch_init/{ITEMS}/0/1"));
    pods[usize::from(SLOW)].make_ill("slow-disk 3600000");
    // The first requests never get an answer, so none is waited for.
    let mut clients = Vec::new();
    eventually("the pod answers 503", || {
        good(plan.http(0), "POST", &format!("/stock/add/{}/1", clients.len() as u64 % ITEMS));
        let mut client = TcpStream::connect(("127.0.0.1", plan.http(SLOW))).unwrap();
        client.write_all(b"POST /stock/add/0/1 HTTP/1.1\r\nHost: x\r\n\r\n").unwrap();
        client.set_nonblocking(true).unwrap();
        clients.push(client);
        let mut head = [0; 12];
        clients.iter().any(|client| client.peek(&mut head).is_ok() && head == *b"HTTP/1.1 503")
    });
    let (code, body) = ask(plan.http(SLOW), "GET", "/readyz").unwrap();
    assert!(code == 503 && body.contains("disk hangs"), "{body}");
}

#[test]
fn slow_links() {
    let slow =
        [(0, "slow-link 1 20"), (2, "slow-link 1 20"), (SLOW, "slow-link 0 20"), (SLOW, "slow-link 2 20")];
    slow_and_well_again(&slow, |plan| {
        // On a busy machine, the pod's own rounds may be slow for a while.
        eventually("it serves although it lags", || {
            let answers = [("GET", "/readyz"), ("POST", "/payment/create_user")]
                .map(|(method, path)| ask(plan.http(SLOW), method, path).unwrap().0);
            answers == [200; 2] && status(plan.operator(SLOW))["lagging"] == json!([SLOW]) && !is_aside(plan)
        });
        eventually("all is well", || printed(&mut plan.operate(0, &["status"])).0 == Some(0));
        assert_eq!(led_by(plan, SLOW), 0);
    });
}
