//! `kassa up`: its ports, its files and its logs.

use crate::surface::shop::{credit, done, keys, sell, status_code, value};
use kassa_testkit::{
    Up, eventually, field, find_program, heavy_turn, kassa, kill, ports_of_up, run, scratch,
};
use rustix::process::Signal;
use std::ffi::OsStr;
use std::io::Write;
use std::net::TcpListener;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

/// Starts `kassa up` in `dir`, with its default data directory.
pub fn start(dir: &Path, config: &str, nginx: u16, more: &[&str]) -> Up {
    std::fs::write(dir.join("shared.toml"), config).unwrap();
    let mut command = kassa();
    command.current_dir(dir).args([
        "up",
        "--config",
        "shared.toml",
        "--http-port",
        &ports_of_up().to_string(),
    ]);
    command.args(find_program("nginx").map(|_| format!("--nginx={nginx}"))).args(more);
    Up::start_with(command, &dir.join("kassa-data"))
}

#[test]
fn operators_and_links_make_way() {
    let port = ports_of_up();
    let _others = [port + 102, port + 201].map(|port| TcpListener::bind(("127.0.0.1", port)).unwrap());
    let dir = scratch();
    let up = start(dir.path(), "cluster.shards = 2", port + 100, &[]);
    up.process.wait_line(&format!("the ports for operators begin at {}", port + 120));
    up.process.wait_line(&format!("the ports for the links between pods begin at {}", port + 220));
    sell(up.shop);
    assert_eq!(up.read("urls").lines().nth(2), Some(&*format!("http://127.0.0.1:{}", port + 121)));
    assert_eq!(field(&done(port + 121, "GET /status"), "pod"), "1");
    done(port + 119, "GET /status");

    for shops_port in [up.shop, port] {
        assert_eq!(status_code(shops_port, "GET /status", ""), 404);
        assert_eq!(status_code(shops_port, "POST /replace/1", ""), 404);
    }
    up.stop();
}

#[test]
fn the_file_of_a_pod_has_the_shared_settings() {
    let dir = scratch();
    let shared = "\u{feff}cluster.shards = 2\r\nstop_hold_s = 7\r\n";
    let up = start(dir.path(), shared, ports_of_up() - 100, &["--pods=1"]);
    let written = up.read("pod-0/kassa.toml");
    let names: Vec<String> = keys(&written).into_iter().map(|(key, _)| key).collect();
    expect_test::expect![
        "cluster.join_only cluster.leaders cluster.pods cluster.shards data fabric http operator peers pod stop_hold_s"
    ]
    .assert_eq(&names.join(" "));
    assert_eq!(value(&written, "stop_hold_s"), Some(7.into()));
    up.stop();
}

#[test]
fn a_healthy_cluster_logs_nothing_and_no_log_grows_without_a_bound() {
    let port = ports_of_up();
    // nginx then tries every pod that may come, at once.
    let config = "cluster.shards = 2\ncluster.leaders = \"spread\"";
    let dir = scratch();
    let up = start(dir.path(), config, port - 100, &["--pods=1", "--no-restart"]);
    let logs = ["pod-0/log"].into_iter().chain(up.has_nginx().then_some("nginx/error.log"));
    let logs: Vec<&str> = logs.collect();
    sell(port);
    let before: Vec<String> = logs.iter().map(|log| up.read(log)).collect();
    (0..5).for_each(|_| drop(sell(up.shop)));
    for (log, before) in logs.iter().zip(before) {
        let now = up.read(log);
        // A busy machine may stall a pod, which is worth a warning.
        let lines =
            now[before.len()..].lines().filter(|line| !line.contains("WARN") && !line.contains(" after "));
        assert_eq!(lines.collect::<Vec<_>>(), [""; 0], "{log}");
    }

    for log in &logs {
        let mut file = std::fs::OpenOptions::new().append(true).open(up.data.join(log)).unwrap();
        file.write_all(("a line of noise\n".repeat(2 << 20) + "the last line\n").as_bytes()).unwrap();
        let length = |file: &str| up.data.join(file).metadata().map_or(0, |file| file.len());
        eventually("the log is short again", || length(log) <= 8 << 20);
        let older = format!("{log}.1");
        assert!((1..=16 << 20).contains(&length(&older)), "{}", length(&older));
    }

    if up.has_nginx() {
        let pod = up.pod_pid(0).unwrap();
        kill(pod, Signal::STOP);
        // The other threads of a process go on until one of its threads has taken the signal.
        eventually("nginx gives the stopped pod up", || status_code(up.shop, "GET /stock/find/1", "") == 503);
        kill(pod, Signal::CONT);
        eventually("the failure is logged", || {
            up.read("nginx/error.log").contains("\"GET /stock/find/1 HTTP/1.1\" id ")
        });
    }
    up.stop();
}

#[test]
fn no_character_of_the_directory_means_anything_to_nginx_or_a_pod() {
    let port = ports_of_up();
    let name = "cash$box ${x} \"a\" 'b' \\n; #{c} @dir@ @error_log@ *[ü]\n\t\r%s";
    let dir = tempfile::Builder::new().prefix(name).tempdir().unwrap();
    let up = start(dir.path(), "cluster.shards = 2", port - 100, &["--pods=1", "--no-restart", "--tls"]);
    sell(up.shop);
    assert!(up.data.join("pod-0/journal").is_dir());
    if up.has_nginx() {
        assert!(up.data.join("nginx/pid").is_file());
        let pod = up.pod_pid(0).unwrap();
        kill(pod, Signal::STOP);
        // The other threads of a process go on until one of its threads has taken the signal.
        eventually("nginx gives the stopped pod up", || status_code(up.shop, "GET /stock/find/1", "") == 503);
        kill(pod, Signal::CONT);
        eventually("the failure is logged", || up.read("nginx/error.log").contains("GET /stock/find/1 "));
    }
    up.stop();
}

#[test]
fn a_directory_that_is_not_utf8_is_refused_before_anything_is_written() {
    let outer = scratch();
    let dir = outer.path().join(OsStr::from_bytes(b"caf\xe9"));
    std::fs::create_dir(&dir).unwrap();
    for arguments in [&["up", "--http-port", &ports_of_up().to_string()][..], &["nginx-config"]] {
        let ended = run(kassa().current_dir(&dir).args(arguments));
        assert_eq!(ended.code, Some(2), "{ended:?}");
        assert!(ended.said.contains(r"caf\xe9/kassa-data'") && ended.said.contains("not UTF-8"), "{ended:?}");
    }
    assert_eq!(dir.read_dir().unwrap().count(), 0);
    assert_eq!(run(kassa().arg("--no-such-flag").arg(&dir)).code, Some(2));
}

#[test]
fn a_command_to_paste_has_its_path_in_quotes() {
    let ended = run(kassa().args(["status", "--data", "my shop; it's $HOME"]));
    assert!(ended.said.contains(r"`kassa up --data 'my shop; it'\''s $HOME'`"), "{ended:?}");
}

/// During a move a shard has one more member than it has replicas.
#[test]
fn the_most_replicas_move_to_a_new_pod_and_back() {
    let _turn = heavy_turn();
    let dir = scratch();
    let up = start(
        dir.path(),
        "[cluster]\nshards = 2\nreplicas = 7\n",
        ports_of_up() - 100,
        &["--pods=7", "--no-restart"],
    );
    let user = sell(up.shop);
    up.operate(&["scale", "8", "--wait"]);
    let status: serde_json::Value = serde_json::from_str(&done(ports_of_up() + 107, "GET /status")).unwrap();
    assert!(status["plan"]["held"]["7"].as_u64() > Some(0), "{status}");
    up.operate(&["scale", "7", "--wait"]);
    assert_eq!(credit(up.shop, &user), "7");
    sell(up.shop);
    assert_eq!(up.process.lines_with(" ended ("), 0, "{:?}", up.process.lines());
    up.stop();
}

#[test]
fn two_zones_are_too_few_and_every_tool_names_the_larger_one() {
    let (dir, port) = (scratch(), ports_of_up());
    let up = start(dir.path(), "cluster.shards = 2", port - 100, &["--zones=2"]);
    let ask = |command| run(kassa().args([command, "--data"]).arg(&up.data));
    let warning = "the loss of zone 0 would stop sales\n";
    eventually("the status warns, and still exits with 0", || {
        let status = ask("status");
        let layout = "zone 0 has pods 0, 2; zone 1 has pod 1";
        status.code == Some(0) && status.printed.contains(warning) && status.printed.contains(layout)
    });
    eventually("the metrics name the zone", || {
        let samples = "kassa_zone_critical{zone=\"0\"} 1\nkassa_zone_critical{zone=\"1\"} 0\n";
        done(port + 101, "GET /metrics").contains(samples)
    });
    let doctor = ask("doctor");
    assert!(doctor.code == Some(1) && doctor.printed.contains(warning), "{}", doctor.printed);
    up.stop();
}
