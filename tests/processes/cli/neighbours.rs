//! Requests for a cluster of `kassa up` reach no other program of the machine, and no other cluster.

use super::kept_shop::{balance, give_credit, up, up_command};
use kassa_testkit::{
    Process, Up, ask, eventually, find_program, good, heavy_turn, kassa, kill, ports_of_up, read, run,
    scratch,
};
use rustix::process::Signal;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::net::TcpListener;
use std::path::Path;

fn listen(port: u16) -> io::Result<TcpListener> {
    TcpListener::bind(("127.0.0.1", port))
}

fn behind_nginx(data: &Path, leaders: &str, flags: &[&str]) -> Up {
    let mut command = Up::command(data, flags);
    command.env("KASSA_CLUSTER_SHARDS", "3").env("KASSA_CLUSTER_LEADERS", leaders);
    Up::start_with(command, data)
}

fn kill_pod(shop: &Up, pod: u16) {
    kill(shop.pod_pid(pod).unwrap(), Signal::KILL);
    shop.process.wait_line(&format!("pod {pod} ended"));
}

#[test]
fn nginx_asks_no_other_program_while_the_pods_are_down() {
    let Some(_) = find_program("nginx") else { return };
    let _turn = heavy_turn();
    for leaders in ["gathered", "spread"] {
        let (dir, port) = (scratch(), ports_of_up());
        let mut others = vec![listen(port + 8).unwrap()];
        let shop = behind_nginx(&dir.path().join("data"), leaders, &["--no-restart"]);
        give_credit(shop.shop, "anna");
        // Pod 2 stays, since `kassa up` ends with its last pod. It turns requests away.
        (0..2).for_each(|pod| kill_pod(&shop, pod));
        assert!(listen(port).is_err(), "the port of a pod that has died is held");
        let later = listen(port + 9);
        assert_eq!(later.is_ok(), leaders == "gathered", "only a port that nginx lists is held");
        others.extend(later);

        kill(shop.pod_pid(2).unwrap(), Signal::STOP);
        eventually("nginx gives up", || ask(shop.shop, "GET", "/v1/customers/anna").unwrap().0 == 503);
        for other in others {
            other.set_nonblocking(true).unwrap();
            assert_eq!(other.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
        }
    }
}

#[test]
fn with_spread_leaders_an_added_pod_gets_requests_and_its_port_stays_held_when_it_has_left() {
    let Some(_) = find_program("nginx") else { return };
    let (_turn, dir) = (heavy_turn(), scratch());
    let shop = behind_nginx(&dir.path().join("data"), "spread", &[]);
    shop.operate(&["scale", "4", "--wait"]);
    eventually("pod 3 answers for nginx", || {
        good(shop.shop, "GET", "/v1/items");
        good(shop.port + 103, "GET", "/metrics")
            .lines()
            .any(|it| it.contains("items") && it.contains("\"200\""))
    });
    shop.operate(&["scale", "3", "--wait"]);
    eventually("pod 3 is deleted", || !shop.data.join("pod-3").exists());
    assert!(listen(shop.port + 3).is_err());
    good(shop.shop, "GET", "/v1/items");
}

#[test]
fn up_refuses_a_taken_port_of_a_pod_that_was_added() {
    let (_turn, dir) = (heavy_turn(), scratch());
    let (data, port) = (dir.path().join("data"), ports_of_up());
    let shop = up(&data, &[]);
    shop.operate(&["scale", "4", "--wait"]);
    shop.stop();
    let (other, _of_no_pod) = (listen(port + 3).unwrap(), listen(port + 4).unwrap());
    let (code, lines) = Process::start_parent(up_command(&data, &[]), 0).wait();
    assert!(
        code == Some(3) && lines[0].contains(&format!("port {}, for a pod, is taken", port + 3)),
        "{lines:?}"
    );
    drop(other);
    up(&data, &[]).stop();
}

#[test]
fn up_starts_after_a_growth_onto_a_taken_port_was_undone() {
    let (_turn, dir) = (heavy_turn(), scratch());
    let data = dir.path().join("data");
    let _other = listen(ports_of_up() + 3).unwrap();
    let shop = up(&data, &[]);
    give_credit(shop.port, "anna");
    shop.operate(&["scale", "4"]);
    shop.process.wait_line("pod 3 ended");
    shop.operate(&["scale", "3", "--wait"]);
    shop.stop();
    assert_eq!(balance(up(&data, &[]).port, "anna"), "100");
}

#[test]
fn data_names_only_the_cluster_that_runs_in_that_directory() {
    let (_turn, dir) = (heavy_turn(), scratch());
    let [test, real, copy] = ["test", "real", "copy"].map(|name| dir.path().join(name));
    let mut killed = up(&test, &["--pods=1"]);
    killed.process.kill();
    eventually("its pod has ended", || ask(killed.port, "GET", "/healthz").is_none());
    let shop = up(&real, &["--pods=1"]);
    fs::create_dir_all(copy.join("pod-0")).unwrap();
    for file in ["urls", "cluster.toml", "pod-0/pid"] {
        fs::copy(real.join(file), copy.join(file)).unwrap();
    }

    let csv = dir.path().join("items.csv");
    fs::write(&csv, "sku,price,stock\nMUG,0.01,999\n").unwrap();
    let import = |data: &Path| run(kassa().arg("import").arg(&csv).args(["--id=trial", "--data"]).arg(data));
    for data in [&test, &copy] {
        import(data).expect(3, "no cluster runs there");
        run(kassa().args(["status", "--data"]).arg(data)).expect(3, "no cluster runs there");
    }
    assert_eq!(ask(shop.port, "GET", "/v1/items/MUG").unwrap().0, 404);
    import(&real).expect(0, "");
    good(shop.port, "GET", "/v1/items/MUG");

    // This start holds the lock while it waits for the port.
    run(&mut up_command(&test, &[])).expect(3, "is taken");
    assert!(!test.join("urls").exists());
}

#[test]
fn a_file_named_urls_stays_in_a_directory_that_is_not_kassas() {
    let dir = scratch();
    fs::write(dir.path().join("urls"), "mine").unwrap();
    run(&mut up_command(dir.path(), &[])).expect(2, "was not made by kassa");
    assert_eq!(read(&dir.path().join("urls")), "mine");
}

#[test]
fn up_waits_for_a_command_that_probes_its_directory() {
    let dir = scratch();
    let data = dir.path().canonicalize().unwrap();
    let probe = File::open(&data).unwrap();
    probe.lock_shared().unwrap();
    let starting = Process::start_parent(up_command(&data, &["--pods=1"]), 0);
    eventually("`kassa up` has opened the directory, to lock it", || {
        let files = fs::read_dir(format!("/proc/{}/fd", starting.pid())).unwrap();
        files.flatten().any(|file| file.path().read_link().is_ok_and(|path| path == data))
    });
    probe.unlock().unwrap();
    starting.wait_line("kassa is ready");
}

#[test]
fn a_url_works_beside_an_unreadable_default_directory() {
    let dir = scratch();
    let shop = up(&dir.path().join("data"), &["--pods=1"]);
    // Even root cannot read a link to itself.
    std::os::unix::fs::symlink("kassa-data", dir.path().join("kassa-data")).unwrap();
    run(kassa().current_dir(dir.path()).args(["status", "--url", &format!("127.0.0.1:{}", shop.port + 100)]))
        .expect(0, "");
}
