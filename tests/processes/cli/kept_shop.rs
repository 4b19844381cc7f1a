//! `kassa up`, `bench`, `torture` and `compare` leave a shop as it is, and still do their work where there is none.

use kassa_testkit::{
    Plan, Process, Up, ask, eventually, field, good, heavy_turn, kassa, kill, ports_of_up, put, read, run,
    scratch,
};
use rustix::process::Signal;
use std::fs;
use std::path::Path;

const CUSTOMERS: u32 = 12;

/// `kassa up` with few shards, and without nginx.
pub fn up_command(data: &Path, flags: &[&str]) -> std::process::Command {
    let mut command = Up::command(data, flags);
    command.env("PATH", "").env("KASSA_CLUSTER_SHARDS", "3");
    command
}

pub fn up(data: &Path, flags: &[&str]) -> Up {
    Up::start_with(up_command(data, flags), data)
}

pub fn give_credit(port: u16, customer: &str) {
    put(port, &format!("customers/{customer}"), "{}");
    put(port, &format!("customers/{customer}/adjustments/first"), r#"{"delta":"100","reason":""}"#);
}

pub fn balance(port: u16, customer: &str) -> String {
    field(&good(port, "GET", &format!("/v1/customers/{customer}")), "balance")
}

/// Leaves a stopped shop in `data` that has grown from one pod to three. Each pod has the only copy of its shards.
fn grow_a_shop(data: &Path) {
    let shop = up(data, &["--pods=1"]);
    (0..CUSTOMERS).for_each(|number| give_credit(shop.port, &format!("c{number}")));
    shop.operate(&["scale", "3", "--wait", "--without-more-copies"]);
    shop.stop();
}

fn forget_pod_3(data: &Path) {
    eventually("pod 3 is forgotten", || {
        run(kassa().args(["forget", "--pod=3", "--yes", "--data"]).arg(data)).code == Some(0)
    });
}

fn assert_whole(data: &Path) {
    let shop = up(data, &[]);
    (0..CUSTOMERS).for_each(|number| assert_eq!(balance(shop.port, &format!("c{number}")), "100"));
}

#[test]
fn up_keeps_the_pods_that_another_cluster_does_not_know() {
    let (_turn, dir) = (heavy_turn(), scratch());
    let (data, away) = (dir.path().join("data"), dir.path().join("away"));
    grow_a_shop(&data);
    let other = dir.path().join("other");
    up(&other, &["--pods=1"]).stop();
    fs::rename(data.join("pod-0"), &away).unwrap();
    fs::rename(other.join("pod-0"), data.join("pod-0")).unwrap();

    let empty = Process::start_parent(up_command(&data, &[]), 0);
    for pod in [1, 2] {
        empty.wait_line(&format!("pod-{pod} is kept: pod {pod} belongs to another cluster than pod 0"));
    }
    // This line comes several looks later.
    empty.wait_line("is not ready yet");
    let (_, lines) = empty.terminate();
    assert_eq!(lines.iter().filter(|line| line.contains("is kept")).count(), 2, "{lines:#?}");

    fs::rename(data.join("pod-0"), other.join("pod-0")).unwrap();
    fs::rename(&away, data.join("pod-0")).unwrap();
    assert_whole(&data);
}

#[test]
fn up_does_not_obey_a_cluster_that_has_the_ports_of_one_of_its_pods() {
    let (_turn, dir) = (heavy_turn(), scratch());
    let data = dir.path().join("data");
    grow_a_shop(&data);
    let mut other = Plan::new(&dir.path().join("other"), 1, &["--set=cluster.shards=2"]).command(0);
    other.arg(format!("--set=operator=127.0.0.1:{}", ports_of_up() + 102));
    let other = Process::start(other, ports_of_up() + 102);
    other.wait_ready();

    let shop = Process::start_parent(up_command(&data, &[]), 0);
    eventually("pod 2 has tried its port three times", || {
        read(&data.join("pod-2/log")).matches("already in use").count() >= 3
    });
    drop((shop, other));
    assert_whole(&data);
}

#[test]
fn up_deletes_a_pod_that_has_left_and_moves_a_forgotten_one_aside_when_its_number_is_wanted() {
    let (_turn, dir) = (heavy_turn(), scratch());
    let data = dir.path().join("data");
    let shop = up(&data, &["--pods=5", "--no-restart"]);
    give_credit(shop.port, "anna");
    let identity = read(&data.join("pod-3/identity"));
    kill(shop.pod_pid(3).unwrap(), Signal::KILL);
    shop.operate(&["scale", "3"]);
    forget_pod_3(&data);
    eventually("the directory of pod 4 is deleted", || !data.join("pod-4").exists());
    shop.process.wait_line("pod-3 is kept: the cluster does not need pod 3");
    assert_eq!(read(&data.join("pod-3/identity")), identity);

    shop.operate(&["scale", "5", "--wait"]);
    assert_eq!(balance(shop.port + 3, "anna"), "100");
    assert_eq!(shop.process.lines_with("is kept"), 1);
    shop.stop();

    let fresh = up(&data, &["--pods=1", "--fresh"]);
    assert_eq!(ask(fresh.port, "GET", "/v1/customers/anna").unwrap().0, 404);
    assert_eq!(read(&data.join("kept-pods/pod-3/identity")), identity);
}

#[test]
fn up_moves_a_refused_directory_aside_only_if_its_pod_has_no_duties() {
    let (_turn, dir) = (heavy_turn(), scratch());
    let (data, away) = (dir.path().join("data"), dir.path().join("away"));
    let shop = up(&data, &["--pods=4"]);
    fs::write(data.join("pod-3/identity"), "damaged").unwrap();
    kill(shop.pod_pid(3).unwrap(), Signal::KILL);
    shop.process.wait_line("pod 3 refuses its directory");
    // `kassa up` needs two looks to move a directory aside. Each pod that it starts proves one look.
    for (size, last) in [("5", 4), ("6", 5)] {
        shop.operate(&["scale", size]);
        shop.process.wait_line(&format!("{last} is started"));
    }
    assert_eq!(read(&data.join("pod-3/identity")), "damaged");

    // `kassa up` does not see the directory meanwhile, as if both changes fell between two looks.
    fs::rename(data.join("pod-3"), &away).unwrap();
    shop.operate(&["scale", "3"]);
    forget_pod_3(&data);
    shop.operate(&["scale", "4"]);
    fs::rename(&away, data.join("pod-3")).unwrap();
    shop.operate(&["scale", "4", "--wait"]);
    assert_eq!(read(&data.join("kept-pods/pod-3/identity")), "damaged");
}

#[test]
fn up_keeps_whatever_appears_in_the_directory_of_a_pod_that_is_not_needed() {
    let (_turn, dir) = (heavy_turn(), scratch());
    let data = dir.path().join("data");
    let shop = up(&data, &["--pods=1"]);
    let cases = [
        (1, "log", String::new()),
        (2, "identity", read(&data.join("pod-0/identity"))),
        (3, "identity", "damaged".to_owned()),
        (4, "stock/version", String::new()),
    ];
    for (pod, file, content) in &cases {
        let file = data.join(format!("pod-{pod}/{file}"));
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, content).unwrap();
    }
    // A log is no data, so the user is not told of it.
    for (pod, ..) in &cases[1..] {
        shop.process.wait_line(&format!("pod-{pod} is kept: the cluster does not need pod {pod}"));
    }
    shop.stop();
    assert!(cases.iter().all(|(pod, file, _)| data.join(format!("pod-{pod}/{file}")).exists()));
}

#[test]
fn scale_refuses_to_grow_without_copies_and_the_restore_that_it_names_adds_them() {
    let (_turn, dir) = (heavy_turn(), scratch());
    let on = |data: &Path, arguments: &[&str]| {
        let ended = run(kassa().args(arguments).arg("--data").arg(data).current_dir(dir.path()));
        assert_eq!(ended.code, Some(0), "{ended:?}");
        ended
    };
    for (pods, copies) in [("1", "one copy"), ("2", "two copies")] {
        let [old, new] = ["old", "new"].map(|name| dir.path().join(format!("{name}-{pods}")));
        let (shop, backup) = (up(&old, &["--pods", pods]), format!("backup-{pods}"));
        give_credit(shop.port, "anna");
        let refused = run(kassa().args(["scale", "3", "--data"]).arg(&old));
        for part in ["nothing was changed", copies, "`kassa restore --pods 3`", "--without-more-copies"] {
            refused.expect(3, part);
        }
        assert_eq!(shop.pod_pid(2), None);
        on(&old, &["scale", "3", "--wait", "--without-more-copies"]);
        // Neither waiting for the same size nor shrinking needs the flag.
        on(&old, &["scale", "3", "--wait"]);
        on(&old, &["scale", pods, "--wait"]);
        on(&old, &["backup", &backup]);
        shop.stop();

        run(kassa().args(["restore", &backup, "--pods=3", "--into"]).arg(&new).current_dir(dir.path()))
            .expect(0, "");
        let shop = up(&new, &["--no-restart"]);
        assert_eq!(on(&new, &["scale", "3"]).said, "");
        kill(shop.pod_pid(2).unwrap(), Signal::KILL);
        assert_eq!(balance(shop.port, "anna"), "100");
    }
}

#[test]
fn bench_makes_a_batch_only_if_that_covers_no_account_of_the_shop() {
    let (_turn, dir) = (heavy_turn(), scratch());
    let data = dir.path().join("data");
    let mut allowing = up_command(&data, &["--pods=1"]);
    allowing.env("KASSA_ALLOW_TEST_DATA", "true");
    let shop = Up::start_with(allowing, &data);
    put(shop.port, "items/129", r#"{"price":"7"}"#);
    put(shop.port, "items/129/adjustments/first", r#"{"delta":50,"reason":""}"#);
    give_credit(shop.port, "17");
    let accounts =
        || ["items/129", "customers/17"].map(|path| good(shop.port, "GET", &format!("/v1/{path}")));
    let before = accounts();
    for (items, users, found) in
        [("130", "17", Some("item 129")), ("129", "18", Some("customer 17")), ("129", "17", None)]
    {
        assert_eq!(ask(shop.port, "GET", "/v1/customers/16").unwrap().0, 404);
        let mut bench = kassa();
        bench.args(["bench", "--json", "--clients=2", "--count=300", "--items", items, "--users", users]);
        let ended = run(bench.env("KASSA_ALLOW_TEST_DATA", "true").arg("--data").arg(&shop.data));
        assert_eq!(
            field(&field(&ended.printed, "load"), "orders"),
            if found.is_some() { "http" } else { "batch" },
            "{ended:?}"
        );
        ended.expect(0, &found.map_or_else(String::new, |account| format!("{account} exists")));
        assert_eq!(accounts(), before);
    }
}

#[test]
fn torture_and_compare_run_beside_a_shop() {
    let (_turn, dir) = (heavy_turn(), scratch());
    let (data, beside) = (dir.path().join("cluster"), dir.path().join("cluster.test"));
    let shop = up(&data, &["--pods=1"]);
    give_credit(shop.port, "anna");
    shop.stop();

    let identity_in = |data: &Path| fs::read_to_string(data.join("pod-0/identity")).unwrap_or_default();
    let of_shop = identity_in(&data);
    // The last of these names a directory that only tests have used, which is emptied without a word.
    for (command, path, warnings) in [
        (["torture", "--clients=1", "--data"], &*data, 1),
        (["compare", "--glance", "--out"], dir.path(), 1),
        (["torture", "--clients=1", "--data"], &*beside, 0),
    ] {
        let before = identity_in(&beside);
        let mut test = kassa();
        test.args(command).arg(path).args(["--http-port", &ports_of_up().to_string()]).env("PATH", "");
        let test = Process::start_parent(test, 0);
        eventually("a new cluster has formed beside the shop", || {
            assert_eq!(identity_in(&data), of_shop);
            let now = identity_in(&beside);
            now != before && now.contains("cluster = ")
        });
        assert_eq!(test.lines_with("may hold a shop, and is left as it is"), warnings);
        kill(test.pid(), Signal::KILL);
        eventually("its pods have ended", || {
            (0..3).all(|pod| std::net::TcpStream::connect(("127.0.0.1", ports_of_up() + pod)).is_err())
        });
    }
    assert_eq!(balance(up(&data, &[]).port, "anna"), "100");
}

#[test]
fn torture_says_to_choose_another_directory_if_it_cannot_make_one_beside_a_shop() {
    let (_turn, dir) = (heavy_turn(), scratch());
    // Even root cannot add `.test` to the longest name.
    let data = dir.path().join("x".repeat(255));
    up(&data, &["--pods=1"]).stop();
    let mut torture = kassa();
    torture.args(["torture", "--http-port", &ports_of_up().to_string(), "--data"]).arg(&data);
    let ended = run(torture.env("PATH", ""));
    assert!(ended.said.contains("cannot make the data directory"), "{ended:?}");
    ended.expect(3, "choose another directory: with --data");
}
