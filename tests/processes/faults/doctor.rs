//! Faults are hidden in a running cluster. `kassa doctor` and the console, which each ask only one pod, name them.

use kassa_testkit::{
    Plan, Process, eventually_some, good, heavy_turn, kassa, limit_files, printed, send, told,
};
use serde_json::Value;
use std::io::BufRead;

/// Waits until both show these findings and no other: a kind, and the beginning of what was seen.
fn finds(plan: &Plan, expected: &[(&str, &str)]) {
    let judge = |findings: &Value| {
        let found = findings.as_array().cloned().ok_or_else(|| findings.clone())?;
        let is = |(it, (kind, what)): (&Value, &(&str, &str))| {
            it["kind"] == *kind && it["what"].as_str().unwrap().starts_with(what)
        };
        if found.len() == expected.len() && found.iter().zip(expected).all(is) {
            Ok(())
        } else {
            Err(findings.clone())
        }
    };
    eventually_some("the console names them", || {
        let (.., stream) = send(plan.operator(0), "GET /events", "").unwrap();
        let event = stream.lines().map(Result::unwrap).find(|line| line.contains("overview")).unwrap();
        judge(&serde_json::from_str::<Value>(&event["data:".len()..]).unwrap()["overview"]["findings"])
    });
    let code = eventually_some("the doctor names them", || {
        let (code, json) = printed(&mut plan.operate(0, &["doctor", "--json"]));
        judge(&serde_json::from_str::<Value>(&json).unwrap()["findings"]).map(|()| code)
    });
    assert_eq!(code, Some(i32::from(!expected.is_empty())));
}

#[test]
fn hidden_faults_are_named() {
    let _turn = heavy_turn();
    // Not in memory, where there may be too little room for a disk that is well.
    let dir = tempfile::tempdir().unwrap();
    let certs = |arguments: &[&str]| {
        assert_eq!(told(kassa().current_dir(&dir).arg("certs").args(arguments)).0, Some(0))
    };
    certs(&["ensure", "good"]);
    certs(&["leaf", "good", "--out", "short", "--days", "3"]);
    let plan = Plan::new(dir.path(), 3, &[]);
    let start = |pod, certs: &str, more: &str| {
        let tls = [("ca", "ca.crt"), ("cert", "tls.crt"), ("key", "tls.key")];
        let tls =
            tls.map(|(key, file)| format!("--set=tls.{key}={}", dir.path().join(certs).join(file).display()));
        Plan { more: tls.into_iter().chain([format!("--set={more}")]).collect(), ..plan.clone() }
            .start_to_be_ill(pod)
    };
    let mut pods = [0, 1, 2].map(|pod| start(pod, "good", "stop_delay_s=0"));
    pods.iter().for_each(Process::wait_ready);
    finds(&plan, &[]);

    pods[2].kill();
    finds(&plan, &[("pod_silent", "pod 2 does not answer")]);
    pods[2] = start(2, "short", "stop_delay_s=9");
    pods[2].wait_ready();
    pods[1].make_ill("slow-disk 80");
    pods[0].make_ill("cut-out 1");
    let lasting = [
        ("certificate", "pod 2: its certificate expires in 2 days"),
        ("configuration", "the configuration differs: `stop_delay_s` is 0 on pod"),
    ];
    let finds_also = |first: &[(&str, &str)]| finds(&plan, &[first, &lasting].concat());
    finds_also(&[
        ("link_one_way", "nothing from pod 0 reaches pod 1"),
        ("disk_slow", "pod 1: its disk is slow"),
    ]);

    pods.iter_mut().for_each(|pod| pod.make_ill("heal"));
    pods[1].make_ill("slow-link 2 450");
    finds_also(&[("link_slow", "the link between pods 1 and 2 is slow")]);

    pods[1].make_ill("heal");
    limit_files(pods[1].pid(), Some(0));
    good(plan.http(0), "POST", "/payment/create_user");
    let full = format!(
        "pod 1 has stopped itself: {}: the disk failed or is full",
        plan.data(1).join("journal").display()
    );
    finds_also(&[("disk_failed", &full)]);

    pods[1] = start(1, "good", "stop_delay_s=0");
    pods[0].make_ill("clock-jump 5000");
    finds(&plan, &[lasting[0], lasting[1], ("clock", "pod 0: its clock has jumped by")]);
}

/// The resolver knows without asking a server that no name has an empty label.
#[test]
fn a_name_that_does_not_resolve_is_named_although_the_pods_have_found_each_other() {
    let dir = tempfile::tempdir().unwrap();
    let plan = Plan::new(dir.path(), 3, &["--set=cluster.shards=2"]);
    let mut pods = plan.start_all();
    pods[0].kill();
    pods[0] = Plan { peers: plan.peers.replace("1=127.0.0.1", "1=kassa..invalid"), ..plan.clone() }.start(0);
    pods[0].wait_ready();
    let problem = format!("the lookup of the name kassa..invalid:{} has failed", plan.fabric(1));
    pods[0].wait_line(&problem);
    finds(&plan, &[("name_lookup", &format!("pod 0: {problem}"))]);
    eventually_some("`kassa status` warns", || {
        let (code, text) = printed(&mut plan.operate(1, &["status"]));
        (code == Some(0) && text.contains(&format!("warning: pod 0: {problem}"))).then_some(()).ok_or(text)
    });
}

#[test]
fn a_file_that_lets_empty_disks_form_a_shop_is_named_and_a_variable_or_a_flag_is_not() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("pod.toml");
    let write =
        |join_only: bool| std::fs::write(&file, format!("[cluster]\njoin_only = {join_only}\n")).unwrap();
    let more = ["--set=cluster.shards=2", "--config", file.to_str().unwrap()];
    let plan = Plan { forms: false, ..Plan::new(dir.path(), 3, &more) };
    write(false);
    let [by_file, mut by_variable, mut by_flag] = [0, 1, 2].map(|pod| plan.command(pod));
    by_variable.env("KASSA_CLUSTER_JOIN_ONLY", "false");
    by_flag.arg("--set=cluster.join_only=false");
    let start = |(pod, command)| Process::start(command, plan.http(pod));
    let mut pods: Vec<_> = (0..).zip([by_file, by_variable, by_flag]).map(start).collect();
    pods.iter().for_each(Process::wait_ready);
    finds(&plan, &[("join_only", "pod 0: its configuration file has `join_only = false`")]);

    write(true);
    pods[0].kill();
    pods[0] = plan.start(0);
    pods[0].wait_ready();
    finds(&plan, &[]);
}
