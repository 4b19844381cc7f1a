//! `kassa serve` as a process: what it refuses and with which exit code, how it forms and ends.

use kassa_testkit::{Process, ask, eventually_some, kassa, ports, told};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

fn free_ports() -> [u16; 4] {
    let first = ports();
    [0, 1, 2, 3].map(|above| first + above)
}

/// A pod's command line; a cluster of as many pods as there are fabric ports.
fn serve(data: &Path, pod: usize, http: u16, fabric: &[u16]) -> Command {
    let peers: Vec<String> =
        fabric.iter().enumerate().map(|(pod, port)| format!("{pod}=127.0.0.1:{port}")).collect();
    let replicas = fabric.len().min(3);
    let mut command = kassa();
    command
        .arg("serve")
        .args(["--pod", &pod.to_string()])
        .args(["--peers", &peers.join(",")])
        .args(["--http", &format!("127.0.0.1:{http}")])
        .args(["--operator", "127.0.0.1:0"])
        .args(["--fabric", &format!("127.0.0.1:{}", fabric[pod])])
        .args(["--data", &data.display().to_string()])
        .args(["--set", &format!("cluster.replicas={replicas}")])
        .args(["--set", "stock.write_quorum=all"])
        .args(["--set", "cluster.join_only=false"])
        .args(["--with-parent", &std::process::id().to_string()]);
    command
}

fn start(data: &Path, pod: usize, http: u16, fabric: &[u16]) -> Process {
    Process::start(serve(data, pod, http, fabric), http)
}

fn wait_until_unready(pod: &Process, why: &str) {
    eventually_some(why, || match ask(pod.http, "GET", "/readyz") {
        Some((503, body)) if body.contains(why) => Ok(()),
        other => Err(other),
    });
}

#[test]
fn a_pod_serves_ends_and_continues() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("pod-0");
    let [http, fabric, other_http, other_fabric] = free_ports();
    let pod = start(&data, 0, http, &[fabric]);
    pod.wait_ready();
    let pid = std::fs::read_to_string(data.join("pid")).unwrap();
    assert_eq!(pid, format!("{}\n", pod.pid()));

    let (code, said) = told(&mut serve(&data, 0, other_http, &[other_fabric]));
    assert_eq!(code, Some(3), "{said}");
    assert!(said.contains("in use by another process"), "{said}");
    let (code, said) = told(&mut serve(&directory.path().join("pod-1"), 0, http, &[other_fabric]));
    assert_eq!(code, Some(3), "{said}");
    assert!(said.contains(&format!("`http` 127.0.0.1:{http}")), "{said}");

    let began = Instant::now();
    let (code, _) = pod.terminate();
    let took = began.elapsed();
    assert_eq!(code, Some(0));
    assert!(took < Duration::from_secs(5), "{took:?}");

    let mut fewer_shards = serve(&data, 0, http, &[fabric]);
    fewer_shards.args(["--set", "cluster.shards=12"]);
    let (code, said) = told(&mut fewer_shards);
    assert_eq!(code, Some(2), "{said}");
    assert!(said.contains("cluster.shards is 24 there and 12 here"), "{said}");

    let pod = start(&data, 0, http, &[fabric]);
    pod.wait_ready();
    pod.terminate();
    std::fs::remove_file(data.join("identity")).unwrap();
    let (code, said) = told(&mut serve(&data, 0, http, &[fabric]));
    assert_eq!(code, Some(4), "{said}");
    assert!(said.contains("identity is missing"), "{said}");
}

#[test]
fn pods_form_a_cluster_and_one_with_another_disk_waits() {
    let directory = tempfile::tempdir().unwrap();
    let [http_0, http_1, fabric_0, fabric_1] = free_ports();
    let fabric = [fabric_0, fabric_1];
    let data: Vec<_> = (0..2).map(|pod| directory.path().join(format!("pod-{pod}"))).collect();

    let zero = start(&data[0], 0, http_0, &fabric);
    wait_until_unready(&zero, "waiting for p1");
    assert_eq!(ask(zero.http, "GET", "/healthz").unwrap().0, 200);
    let one = start(&data[1], 1, http_1, &fabric);
    zero.wait_ready();
    one.wait_ready();

    drop(one);
    std::fs::remove_dir_all(&data[1]).unwrap();
    let wiped = start(&data[1], 1, http_1, &fabric);
    wait_until_unready(&wiped, "too few pods with data have answered to refill it");
    // It has no majority, and neither would any other pod: who is ready stays so.
    assert_eq!(ask(zero.http, "GET", "/readyz").unwrap().0, 200);
    assert_eq!(wiped.terminate().0, Some(0));
}

#[test]
fn wrong_configuration_is_refused_with_its_line() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("pod.toml");
    std::fs::write(&file, "pod = 0\n\n[timing]\nelection_ms = \"soon\"\n").unwrap();
    let mut command = kassa();
    command.args(["serve", "--config"]).arg(&file);
    let (code, said) = told(&mut command);
    assert_eq!(code, Some(2), "{said}");
    assert!(
        said.contains("pod.toml, line 4: `timing.election_ms`: \"soon\" is not a whole number from 100"),
        "{said}"
    );
    assert!(said.lines().count() <= 2, "{said}");
}

#[test]
fn too_little_memory_is_refused_and_less_than_usual_is_shared() {
    let directory = tempfile::tempdir().unwrap();
    let [http, fabric, ..] = free_ports();
    let with = |mib: &str| {
        let mut command = serve(directory.path(), 0, http, &[fabric]);
        command.args(["--set", &format!("limits.memory_mb={mib}")]);
        command
    };
    let (code, said) = told(&mut with("100"));
    assert_eq!(code, Some(2), "{said}");
    assert!(said.contains("may use 100 MiB of memory, as `limits.memory_mb` says, and needs "), "{said}");
    let needed = said.split("and needs ").nth(1).and_then(|rest| rest.split(':').next()).unwrap();
    assert!(needed.parse::<u64>().unwrap() <= 512, "{said}");
    assert!(!directory.path().join("identity").exists(), "nothing was made");
    // What it says is enough is enough.
    let pod = Process::start(with(needed), http);
    pod.wait_ready();
    assert_eq!(pod.terminate().0, Some(0));
}

#[test]
#[cfg(target_os = "linux")]
fn a_pod_has_a_thread_that_frees_memory() {
    let directory = tempfile::tempdir().unwrap();
    let [http, fabric, ..] = free_ports();
    let pod = start(directory.path(), 0, http, &[fabric]);
    eventually_some("the thread runs", || {
        let threads = std::fs::read_dir(format!("/proc/{}/task", pod.pid())).unwrap().flatten();
        let names: Vec<_> = threads.flat_map(|it| std::fs::read_to_string(it.path().join("comm"))).collect();
        if names.iter().any(|name| name == "kassa-memory\n") { Ok(()) } else { Err(names) }
    });
}
