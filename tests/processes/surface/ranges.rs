//! Every value that a key accepts works. The most replicas are in `up`, since they need more pods.

use crate::surface::shop::{LEAST, print_config, sell};
use kassa_testkit::{Plan, heavy_turn, kassa, run, scratch};

/// The lowest and the highest value of every key that is a number, as the template says.
fn ends() -> Vec<(String, [u64; 2])> {
    let template = run(kassa().args(["serve", "--print-config"])).printed;
    let (mut ends, mut section, mut range) = (Vec::new(), String::new(), None);
    for line in template.lines() {
        if let Some(name) = line.strip_prefix('[') {
            section = name.replace(']', ".");
        } else if let Some(both) = line.strip_prefix("# a whole number from ") {
            range = both.split_once(" to ").map(|(low, high)| [low, high].map(|end| end.parse().unwrap()));
        } else if let Some(range) = range.take() {
            ends.push((format!("{section}{}", line.split_once(" = ").unwrap().0), range));
        }
    }
    assert!(ends.len() >= 9, "{ends:?}");
    ends
}

/// Three pods, in which all keys but `except` are at the same end.
fn sells_at(end: usize, except: &[&str], more: &[&str]) {
    let dir = scratch();
    let mut plan = Plan::new(dir.path(), 3, more);
    let ends = ends().into_iter().filter(|(key, _)| !except.contains(&key.as_str()));
    plan.more.extend(ends.map(|(key, range)| format!("--set={key}={}", range[end])));
    for pod in &plan.start_all() {
        sell(pod.http);
    }
}

#[test]
fn a_cluster_sells_with_the_lowest_values() {
    let _turn = heavy_turn();
    sells_at(0, &[], &["--set=stock.write_quorum=1", "--set=payment.pods=1", "--set=stock.pods=1"]);
}

#[test]
fn a_cluster_sells_with_the_highest_values() {
    let others = ["--set=stock.write_quorum=all", "--set=cluster.shards=2"];
    sells_at(1, &["cluster.replicas", "cluster.shards"], &others);
}

#[test]
fn the_highest_pod_sells_with_the_most_shards() {
    let _turn = heavy_turn();
    let dir = scratch();
    let mut plan = Plan::new(dir.path(), 1, &["--set=cluster.shards=1024", "--set=pod=63"]);
    plan.peers = plan.peers.replacen("0=", "63=", 1);
    sell(plan.start_all()[0].http);
}

#[test]
fn what_cannot_work_is_refused_with_its_reason() {
    let dir = scratch();
    for (settings, why) in [
        (&["cluster.replicas=8"][..], "is not a whole number from 1 to 7"),
        (&["timing.election_ms=99"], "is not a whole number from 100 to"),
        (&["limits.requests_max=2"], "is no key"),
        (&["peers=0=h:1,1=h:2,2=h:3", "cluster.pods=2", "cluster.replicas=3"], "`cluster.pods` is 2"),
        (&["peers=0=h:1,1=h:2", "fabric=127.0.0.1:0"], "the other pods cannot find this one"),
        (&["cluster.statefulset="], "is not a name in Kubernetes"),
        (&["cluster.statefulset=my set"], "is not a name in Kubernetes"),
        (&["trace.otlp=http://collector:99999"], "http URL"),
        (&["trace.otlp=http://:4318"], "http URL"),
        (&["limits.memory_mb=512", "limits.log_bytes_max=1073741824"], "lower `limits.log_bytes_max`"),
    ] {
        let ended =
            run(print_config(dir.path(), LEAST).args(settings.iter().flat_map(|setting| ["--set", setting])));
        assert!(ended.code == Some(2) && ended.said.contains(why), "{settings:?}: {ended:?}");
    }
    for url in ["http://collector", "http://[::1]", "http://[::1]:4318/v1/traces"] {
        let ended = run(print_config(dir.path(), LEAST).arg(format!("--set=trace.otlp={url}")));
        assert_eq!(ended.code, Some(0), "{ended:?}");
    }
}
