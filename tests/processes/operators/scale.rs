//! `kassa scale --wait` at a pod that leaves, what `kassa forget` advises meanwhile, and more pods than shards.

use crate::operators::FEW_SHARDS;
use kassa_testkit::{Plan, Process, eventually, good, kassa, output, run, scratch, told};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

const LEAVING: u16 = 3;

fn wait_until_three_are_wanted(plan: &Plan, at: u16) {
    eventually("three pods are wanted", || {
        good(plan.operator(at), "GET", "/status").contains(r#""plan":{"pods":3"#)
    });
}

/// Forwards connections to `port`, as `kubectl port-forward` does. Gives its own address, and counts the connections.
fn tunnel(port: u16) -> (String, Arc<AtomicUsize>) {
    let (listener, count) = (TcpListener::bind("127.0.0.1:0").unwrap(), Arc::<AtomicUsize>::default());
    let result = (listener.local_addr().unwrap().to_string(), count.clone());
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            count.fetch_add(1, Ordering::Relaxed);
            let Ok(pod) = TcpStream::connect(("127.0.0.1", port)) else { continue };
            for (mut from, mut to) in [(client.try_clone().unwrap(), pod.try_clone().unwrap()), (pod, client)]
            {
                std::thread::spawn(move || {
                    let _ = std::io::copy(&mut from, &mut to);
                    let _ = to.shutdown(Shutdown::Write);
                });
            }
        }
    });
    result
}

#[test]
fn the_wait_turns_to_the_pods_that_stay_or_says_that_it_cannot() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 4, &[FEW_SHARDS]);
    let mut pods = plan.start_all();
    // Without pod 2 the moves cannot end, so pod 3 is certain to be gone before they have.
    pods[2].kill();
    let mut direct = Process::start(plan.operate(LEAVING, &["scale", "3", "--wait"]), 0);
    wait_until_three_are_wanted(&plan, 0);

    let (url, connections) = tunnel(plan.operator(LEAVING));
    let mut command = kassa();
    command.args(["scale", "3", "--wait", "--url", &url]);
    let mut tunnelled = Process::start(command, 0);
    eventually("the second command has begun to watch", || connections.load(Ordering::Relaxed) > 5);
    pods[usize::from(LEAVING)].kill();
    let (code, said) = tunnelled.wait();
    assert!(code == Some(3) && said.concat().contains("the --url of a pod that stays"), "{said:?}");

    direct.wait_line("pod 2 does not answer");
    run(&mut plan.operate(0, &["scale", "3", "--wait", "--seconds=1"])).expect(3, "pod 2 does not answer");
    assert!(!direct.has_ended(), "{:?}", direct.lines());
    pods[2] = plan.start(2);
    pods[usize::from(LEAVING)] = {
        // It comes back with another port for operators, so the command cannot learn the end from this pod.
        let mut command = plan.command(LEAVING);
        command.args(["--set", "operator=127.0.0.1:0"]);
        Process::start(command, plan.http(LEAVING))
    };
    let (code, said) = direct.wait();
    assert_eq!(code, Some(0), "{said:?}");
}

#[test]
fn forget_does_not_advise_what_it_would_refuse() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 4, &[FEW_SHARDS]);
    let mut pods = plan.start_all();
    let is_refused_both_ways = |pod: &str, why: &str| {
        let preview = told(&mut plan.operate(0, &["forget", "--pod", pod]));
        assert!(preview.0 == Some(3) && preview.1.contains(why), "{preview:?}");
        assert_eq!(told(&mut plan.operate(0, &["forget", "--pod", pod, "--yes"])), preview);
    };
    is_refused_both_ways("1", "is to hold data");
    // Pod 3 keeps its data for as long as pod 2 cannot take it.
    pods[2].kill();
    assert_eq!(told(&mut plan.operate(0, &["scale", "3"])).0, Some(0));
    wait_until_three_are_wanted(&plan, 0);
    is_refused_both_ways("3", "is up");
}

#[test]
fn more_pods_than_shards_are_told_with_the_way_out() {
    const WARNING: &str = "4 pods are more than the 2 shards can keep busy";
    let dir = scratch();
    let plan = Plan::new(dir.path(), 4, &["--set=cluster.shards=2"]);
    let pods = plan.start_all();
    let warns = |arguments: &[&str]| {
        let output = output(&mut plan.operate(0, arguments));
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        said.contains(WARNING) && said.contains("kassa restore --shards")
    };
    pods[0].wait_line(WARNING);
    eventually("`status` warns", || warns(&["status"]));
    assert!(!warns(&["scale", "3"]));
    eventually("`status` warns no more", || !warns(&["status"]));
    assert!(warns(&["scale", "4"]));
}
