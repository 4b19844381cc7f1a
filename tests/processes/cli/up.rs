//! `kassa up` as a process: it sells, starts again what dies, and takes all of its children down with it,
//! however it ends.

use std::collections::BTreeSet;
use std::fs::{File, Permissions};
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use kassa_testkit::{
    Up, ask, eventually, expect, find_program, heavy_turn, is_long_run, kassa, kill, output, ports,
    ports_of_up, program, run, scratch, spawn,
};
use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};

/// All processes below `kassa up`.
fn descendants(up: &Up) -> BTreeSet<i32> {
    let root = up.process.pid();
    let mut parents = Vec::new();
    for entry in std::fs::read_dir("/proc").expect("/proc").flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse::<i32>().ok()) else {
            continue;
        };
        if let Some(parent) = parent(pid) {
            parents.push((pid, parent));
        }
    }
    let mut found = BTreeSet::from([root]);
    while let Some(&(pid, _)) =
        parents.iter().find(|(pid, parent)| found.contains(parent) && !found.contains(pid))
    {
        found.insert(pid);
    }
    found.remove(&root);
    found
}

/// Kills a pod, and waits until it is ready again.
fn kill_and_await(up: &Up, pod: u16) {
    let first = up.pod_pid(pod).expect("a pid");
    kill(first, Signal::KILL);
    eventually("the pod is back", || {
        up.pod_pid(pod).is_some_and(|pid| pid != first)
            && ask(up.port + pod, "GET", "/readyz").is_some_and(|(status, _)| status == 200)
    });
}

fn parent(pid: i32) -> Option<i32> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The name in parentheses may hold anything; a zombie counts as gone.
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace();
    (fields.next()? != "Z").then(|| fields.next()?.parse().ok())?
}

fn is_alive(pid: i32) -> bool {
    parent(pid).is_some()
}

#[test]
fn a_cluster_sells_and_goes_down_whole() {
    let _turn = heavy_turn();
    let dir = scratch();
    let mut up = Up::start(&dir.path().join("data"), &[]);
    for _ in 0..2 {
        // The tour that it prints is true.
        let lines = up.process.lines();
        let tour: Vec<&String> =
            lines.iter().filter(|line| line.contains("curl ") || line.contains("O=")).collect();
        assert_eq!(tour.len(), 8, "{:?}", lines);
        let script = tour.iter().map(|line| line.as_str()).collect::<Vec<_>>().join("\n");
        let told = run(Command::new("sh").args(["-ec", &script])).printed;
        assert!(told.contains(r#""total":"14.5","refunded":"7.25""#) && !told.contains("problem"), "{told}");
        assert!(told.contains(r#""version":7,"delta":"1","balance":"9""#), "{told}");
        let readme =
            script.replace(&format!("http://127.0.0.1:{}", up.shop), "localhost:7900").replace("  ", "");
        assert!(include_str!("../../../README.md").contains(readme.trim()), "{readme}");

        // Whoever looks finds it by its directory.
        let data = up.data.to_str().expect("text");
        let status = output(kassa().args(["status", "--json", "--data", data]));
        let pods: Vec<serde_json::Value> = serde_json::from_slice(&status.stdout).expect("JSON");
        assert_eq!(
            pods.iter().map(|pod| pod["status"]["pod"].as_u64()).collect::<Vec<_>>(),
            [0, 1, 2].map(Some)
        );
        assert!(lines.iter().any(|line| line.contains(pods[2]["url"].as_str().expect("a URL"))));
        let bench = output(kassa().env("KASSA_ALLOW_TEST_DATA", "true").args([
            "bench",
            "--json",
            "--overwrite",
            "--seconds=1",
            "--clients=4",
            "--items=50",
            "--users=50",
            "--data",
            data,
        ]));
        let report: serde_json::Value = serde_json::from_slice(&bench.stdout).expect("JSON");
        for part in ["/cost/cpu_us/pod 0 event loop", "/cost/counts/fsyncs", "/cost/counts/filtered_lookups"]
        {
            assert!(report.pointer(part).and_then(serde_json::Value::as_f64) > Some(0.0), "{part}");
        }
        // Only the first release's paths for operators are on the ports of shops.
        for port in [up.shop, up.port] {
            for (method, path) in [("POST", "/scale/4"), ("GET", "/reports"), ("GET", "/metrics")] {
                let (status, body) = ask(port, method, path).expect("an answer");
                assert!(status == 404 && body.contains("no_such_path"), "{path} on {port}: {status} {body}");
            }
        }

        let children = descendants(&up);
        assert!(children.len() >= 3, "{children:?}");
        let (status, _) = ask(up.shop, "GET", "/readyz").expect("an answer");
        assert_eq!(status, 200);
        let asked = Instant::now();
        up.stop();
        assert!(asked.elapsed() < Duration::from_secs(5), "{:?}", asked.elapsed());
        for child in children {
            assert!(!is_alive(child), "{child} outlived `up`");
        }
        // A second run continues where the first ended.
        up = Up::start(&dir.path().join("data"), &[]);
    }
}

#[test]
fn no_child_outlives_an_up_that_is_killed() {
    let dir = scratch();
    let mut up = Up::start(&dir.path().join("data"), &[]);
    let children = descendants(&up);
    let expected = if up.has_nginx() { 5 } else { 3 };
    assert_eq!(children.len(), expected, "three pods, and nginx with its worker");
    up.process.kill();
    for child in children {
        eventually("it ends with its parent", || !is_alive(child));
    }
    // And the next one starts at once, although the last could not tidy up.
    drop(Up::start(&dir.path().join("data"), &[]));
}

#[test]
fn what_dies_is_started_again() {
    let dir = scratch();
    let up = Up::start(&dir.path().join("data"), &[]);
    kill_and_await(&up, 1);
    if up.has_nginx() {
        let first = up.pid("nginx").expect("a pid");
        kill(first, Signal::KILL);
        eventually("nginx is back", || {
            up.pid("nginx").is_some_and(|pid| pid != first && is_alive(pid))
                && ask(up.shop, "GET", "/healthz").is_some_and(|(status, _)| status == 200)
        });
    }
}

/// For a test that moves shards, which takes time for each.
fn start_with_few_shards(data: &Path) -> Up {
    if is_long_run() {
        return Up::start(data, &[]);
    }
    let config = data.with_extension("toml");
    std::fs::write(&config, "cluster.shards = 8").expect("written");
    Up::start(data, &["--config", config.to_str().expect("text")])
}

/// Some shards are mostly on the pods that came.
#[test]
fn a_cluster_that_has_grown_starts_with_all_its_pods() {
    let _turn = heavy_turn();
    let dir = scratch();
    let data = dir.path().join("data");
    let up = start_with_few_shards(&data);
    up.operate(&["scale", "5", "--wait"]);
    up.stop();
    let up = start_with_few_shards(&data);
    assert!((0..5).all(|pod| up.pod_pid(pod).is_some_and(is_alive)));
}

/// Pods 0 and 1 are lost. The sixth pod has no vote in the cluster group.
#[test]
fn a_cluster_that_has_grown_is_recovered_with_all_its_pods() {
    let _turn = heavy_turn();
    let dir = scratch();
    let (data, new) = (dir.path().join("data"), dir.path().join("new"));
    let up = start_with_few_shards(&data);
    let done = |up: &Up, method, path: &str| {
        let (status, body) = ask(up.shop, method, path).expect("an answer");
        assert_eq!(status, 200, "{path}: {body}");
        body
    };
    done(&up, "POST", "/payment/batch_init/100/5");
    (0..100).for_each(|user| drop(done(&up, "POST", &format!("/payment/add_funds/{user}/2"))));
    up.operate(&["scale", "6", "--wait"]);
    up.stop();
    let left = (2..6).map(|pod| data.join(format!("pod-{pod}")));
    let recover = output(kassa().arg("recover").args(left).arg("--into").arg(&new));
    assert!(recover.status.success(), "{}", String::from_utf8_lossy(&recover.stderr));
    assert!((0..6).all(|pod| new.join(format!("pod-{pod}")).is_dir()));
    let up = start_with_few_shards(&new);
    for user in 0..100 {
        assert!(done(&up, "GET", &format!("/payment/find_user/{user}")).contains(r#""credit":7"#));
    }
}

/// No client of `kassa bench` sees an error during `change`, and the books agree.
fn while_customers_buy(shop: u16, more: &[&str], change: impl FnOnce()) {
    let shop = format!("http://127.0.0.1:{shop}");
    let load = ["bench", "--json", "--seconds", "600", "--count", "1000000", "--url", &shop];
    let mut clients = spawn(kassa().args(load).args(["--items=100", "--users=100"]).args(more));
    let mut said = BufReader::new(clients.stderr.take().expect("piped")).lines();
    assert!(said.any(|line| line.expect("text").contains("the load runs")));
    change();
    kill(i32::try_from(clients.id()).expect("a pid"), Signal::TERM);
    let output = clients.wait_with_output().expect("it ends");
    assert!(!output.stdout.is_empty(), "no report: {:?}", said.collect::<Vec<_>>());
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!(report["errors_total"], 0, "{report}");
    assert_eq!(report["books"]["agree"], true, "{report}");
    assert_eq!(report["orders_ran_out"], false, "{report}");
}

/// Pod 0 dies with requests whose orders are partly paid, and nginx repeats them. Without nginx, clients ask another pod.
#[test]
fn merged_checkouts_outlive_their_leader() {
    let _turn = heavy_turn();
    let dir = scratch();
    let up = Up::start(&dir.path().join("data"), &[]);
    let shop = if up.has_nginx() { up.shop } else { up.port + 1 };
    while_customers_buy(shop, &["--clients", "32", "--merge", "8"], || kill_and_await(&up, 0));
}

/// Clients keep their connections and repeat nothing, while three pods come and go. The three that stay can restart by themselves.
#[test]
fn pods_come_and_go_while_customers_buy() {
    let _turn = heavy_turn();
    let dir = scratch();
    let data = dir.path().join("data");
    let up = start_with_few_shards(&data);
    while_customers_buy(up.shop, &["--clients", "8"], || {
        for pods in [6, 3] {
            up.operate(&["scale", &pods.to_string(), "--wait"]);
            eventually("pods run as they are wanted", || {
                (0..6).all(|pod| up.pod_pid(pod).is_some_and(is_alive) == (pod < pods))
            });
        }
    });
    up.stop();
    drop(start_with_few_shards(&data));
}

/// Exit code and stderr of an `up` that must refuse.
fn refused(command: &mut Command) -> (Option<i32>, String) {
    let output = spawn(command).wait_with_output().expect("it ends");
    let error = String::from_utf8(output.stderr).expect("text");
    assert!((1..=2).contains(&error.lines().count()), "an error is one or two lines: {error}");
    (output.status.code(), error)
}

#[test]
fn a_second_up_on_one_directory_is_refused() {
    let dir = scratch();
    // The name has to survive in the files of pods and of nginx.
    let data = dir.path().join(r#"my "data"\"#);
    let up_running = Up::start(&data, &[]);
    let (code, error) = refused(
        kassa()
            .args(["up", "--fresh", "--http-port", &(ports_of_up() + 20).to_string(), "--data"])
            .arg(&data),
    );
    assert_eq!(code, Some(3), "{error}");
    assert!(up_running.pod_pid(0).is_some_and(is_alive));
}

#[test]
fn wrong_use_is_told() {
    let dir = scratch();
    let data = dir.path().join("data");
    let nobody = format!("http://127.0.0.1:{}", ports());
    let other = dir.path().join("other");
    std::fs::create_dir(&other).expect("made");
    std::fs::write(other.join("letter.txt"), "mine").expect("written");
    let (code, error) = refused(&mut Up::command(&other, &["--fresh"]));
    assert_eq!(code, Some(2), "{error}");
    assert!(other.join("letter.txt").is_file());

    let (code, error) = refused(Up::command(&data, &["--nginx", "9"]).env("PATH", dir.path()));
    assert_eq!(code, Some(2), "{error}");
    assert!(error.contains("no nginx"), "{error}");

    let config = dir.path().join("shared.toml");
    std::fs::write(&config, "[cluster]\nshards = 8\n[stock]\nwrite_quorums = 2\n").expect("written");
    let (code, error) = refused(&mut Up::command(&data, &["--config", config.to_str().expect("text")]));
    assert_eq!(code, Some(2), "{error}");
    assert!(error.contains("line 4"), "{error}");

    let taken = TcpListener::bind(("127.0.0.1", ports_of_up() + 2)).expect("free");
    let (code, error) = refused(&mut Up::command(&data, &[]));
    assert_eq!(code, Some(3), "{error}");
    assert!(error.contains(&format!("port {}", ports_of_up() + 2)), "{error}");
    drop(taken);

    if find_program("nginx").is_some() {
        let port = ports_of_up() + 1;
        let (code, error) = refused(&mut Up::command(&data, &["--nginx", &port.to_string()]));
        assert_eq!(code, Some(2), "{error}");
        assert!(error.contains(&format!("port {port} would be for nginx and for a pod")), "{error}");
    }
    let full = File::create("/dev/full").expect("Linux has it");
    let (code, error) = refused(kassa().arg("--help").stdout(full));
    assert_eq!(code, Some(3), "{error}");
    assert!(error.contains("the output cannot be written"), "{error}");

    let (code, _) = refused(&mut Up::command(&data, &["--pods", "0"]));
    assert_eq!(code, Some(2));
    let (code, error) = refused(&mut Up::command(&data, &["--pods", "5", "--payment-pods", "2"]));
    assert_eq!(code, Some(2), "{error}");
    assert!(error.contains("--payment-pods: `payment.pods`: 2 of 5 pods: at least 3"), "{error}");
    let (code, error) = refused(&mut Up::command(&data, &["--stock-pods", "4"]));
    assert_eq!(code, Some(2), "{error}");
    assert!(error.contains("--stock-pods: `stock.pods`: 4 of 3 pods"), "{error}");
    let (code, error) = refused(kassa().args(["status", "--url", &nobody]));
    assert_eq!(code, Some(3), "{error}");
    for command in ["verify", "bench"] {
        let (code, error) = refused(kassa().args([command, "--url", &nobody]));
        assert_eq!(code, Some(3), "{error}");
    }
    let (code, error) = refused(kassa().args(["bench", "--mix", "buy"]));
    assert_eq!(code, Some(2), "{error}");
    assert!(error.contains("`kassa bench --help`"), "{error}");
    let (code, error) = refused(kassa().args(["check", "/nowhere"]));
    assert_eq!(code, Some(3), "{error}");
}

#[test]
fn an_nginx_that_does_not_start_is_told_and_given_up() {
    let dir = tempfile::tempdir().expect("a directory");
    let nginx = dir.path().join("nginx");
    let script = "#!/bin/sh\n[ \"$1\" = -v ] && { echo nginx version: nginx/1.22.1 >&2; exit 0; }\necho no luck >&2\nexit 1\n";
    std::fs::write(&nginx, script).expect("written");
    std::fs::set_permissions(&nginx, Permissions::from_mode(0o755)).expect("ours");
    let data = dir.path().join("data");
    let path = format!("{}:/usr/bin:/bin", dir.path().display());
    let output = output(Up::command(&data, &["--pods", "1"]).env("PATH", path));
    let error = String::from_utf8(output.stderr).expect("text");
    assert_eq!(output.status.code(), Some(3), "{error}");
    assert!(error.contains("nginx does not start: no luck"), "{error}");
    assert_eq!(error.matches("nginx ended").count(), 2, "said once, and that it is given up: {error}");
}

#[test]
fn shells_and_man_know_the_commands() {
    let dir = scratch();
    for shell in ["bash", "zsh", "fish"] {
        let output = output(kassa().args(["completions", shell]));
        assert!(String::from_utf8(output.stdout).expect("text").contains("torture"), "{shell}");
    }
    expect(0, kassa().arg("man").arg(dir.path()));
    assert!(dir.path().join("kassa-bench.1").is_file());
}

/// Clients that connect and say nothing, or begin a request and never end it, take neither the pod's files nor
/// everybody's turn.
#[test]
fn idle_and_slow_clients_keep_nobody_out() {
    let _turn = heavy_turn();
    const IDLE: usize = 1_150;
    const SLOW: usize = 4_300;
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).expect("up to the hard limit");
    let dir = scratch();
    let data = dir.path().join("data");
    let mut command = Command::new("/bin/sh");
    command
        .args(["-c", r#"ulimit -n 1024 && exec "$0" "$@""#])
        .arg(program())
        .args(["up", "--pods", "1", "--http-port", &ports_of_up().to_string(), "--data"])
        .arg(&data)
        .env("PATH", "")
        .stdin(Stdio::null());
    let up = Up::start_with(command, &data);
    let pod = up.pod_pid(0).expect("it runs");
    let connect = || TcpStream::connect(("127.0.0.1", up.shop)).expect("the pod listens");
    let idle: Vec<TcpStream> = (0..IDLE).map(|_| connect()).collect();
    let slow: Vec<TcpStream> = (0..SLOW)
        .map(|_| {
            let mut stream = connect();
            // One that was closed already says so, which is as good.
            let _ = stream.write_all(b"POST /payment/create_user HT");
            stream
        })
        .collect();
    // Who comes while all others are as new is told to come again.
    for _ in 0..20 {
        eventually("a client is served", || {
            matches!(ask(up.shop, "POST", "/payment/create_user"), Some((200, _)))
        });
    }
    assert_eq!(up.pod_pid(0), Some(pod), "it never died");
    drop((idle, slow));
}
