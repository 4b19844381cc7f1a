//! `kassa status` judges the whole cluster, whichever address it is given.

use crate::operators::FEW_SHARDS;
use kassa_contract::level::Level;
use kassa_testkit::{
    Plan, Up, eventually, eventually_some, kassa, kill, ports_of_up, printed, scratch, told,
};
use rustix::process::Signal;
use serde_json::Value;

#[track_caller]
fn says(port: u16, code: i32, text: &str) {
    eventually_some(text, || {
        let said = printed(kassa().args(["status", "--url", &format!("127.0.0.1:{port}")]));
        if said.0 == Some(code) && said.1.contains(text) { Ok(()) } else { Err(said) }
    });
}

#[test]
fn one_address_shows_a_pod_that_hangs_or_is_dead() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &[FEW_SHARDS]);
    let mut pods = plan.start_all();
    says(plan.operator(1), 0, "all is well: 3 pods are ready");

    says(plan.operator(1), 0, &format!("the cluster is at level {}", Level::HIGHEST));
    says(plan.operator(1), 0, concat!(env!("CARGO_PKG_VERSION"), " ("));

    kill(pods[2].pid(), Signal::STOP);
    says(plan.operator(1), 1, "pod 2 does not answer");
    kill(pods[2].pid(), Signal::CONT);
    says(plan.operator(1), 0, "all is well: 3 pods are ready");

    pods[2].kill();
    says(plan.operator(1), 1, "pod 2 does not answer");
    eventually_some("programs get one entry for the address, and the other pods within it", || {
        let (code, json) = printed(&mut plan.operate(1, &["status", "--json"]));
        let [entry]: [Value; 1] = serde_json::from_str(&json).unwrap();
        let others = &entry["others"];
        assert!(code == Some(1) && entry["status"]["pod"] == 1 && others["2"]["error"].is_string(), "{json}");
        if others["0"]["status"]["pod"] == 0 { Ok(()) } else { Err(json) }
    });
}

#[test]
fn a_pod_that_is_wanted_again_before_it_has_left_is_looked_at() {
    let dir = scratch();
    let (data, port) = (dir.path().join("data"), ports_of_up());
    let command = |arguments: &[&str]| {
        let mut command = kassa();
        command.args(arguments).arg("--data").arg(&data);
        command
    };
    let mut up = Up::command(&data, &["--pods", "5", "--no-restart"]);
    up.env("KASSA_CLUSTER_SHARDS", "4");
    let up = Up::start_with(up, &data);
    eventually("all is well", || printed(&mut command(&["status"])).0 == Some(0));

    // Dead, pod 3 cannot finish leaving.
    kill(up.pod_pid(3).unwrap(), Signal::KILL);
    assert_eq!(told(&mut command(&["scale", "3"])).0, Some(0));
    eventually("pod 4 has left", || !data.join("pod-4").exists());
    assert_eq!(told(&mut command(&["scale", "4"])).0, Some(0));
    eventually_some("status misses pod 3, and knows its address", || {
        let (code, said) = printed(&mut command(&["status"]));
        let lines = ["pod 3 does not answer".to_owned(), format!(":{} does not answer", port + 103)];
        let is_wanted = !said.contains("was to leave");
        if code == Some(1) && is_wanted && lines.iter().all(|line| said.contains(line)) {
            Ok(())
        } else {
            Err(said)
        }
    });
}
