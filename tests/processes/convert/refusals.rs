//! A directory of another release is refused by name, and no command changes a directory that it refuses.

use crate::convert::fixture::Fixture;
use kassa_storage::{Log, Options};
use kassa_testkit::{Ended, ports_of_up, without_spawns};
use std::fs::File;
use std::os::unix::fs::FileExt;
use xxhash_rust::xxh3::xxh3_64;

/// `kassa serve` for pod 0 of three.
fn serve(shop: &Fixture) -> Ended {
    let port = ports_of_up();
    let [http, operator, fabric] = [0, 100, 200].map(|above| format!("127.0.0.1:{}", port + above));
    let peers = format!("0={fabric},1=127.0.0.1:{},2=127.0.0.1:{}", port + 201, port + 202);
    let own = format!(
        "--pod 0 --data data/pod-0 --http {http} --operator {operator} --fabric {fabric} --peers {peers}"
    );
    shop.run(&format!("serve --config kassa.toml {own}"))
}

#[test]
fn each_command_says_how_to_convert() {
    let shop = Fixture::unpack("e732328/checkpoints");
    let before = shop.files("data");
    let advice = "data/pod-0 holds data of release e732328, which has to be converted: stop all pods, and run \
                  `kassa up --data data` or `kassa convert data --into NEW`";
    serve(&shop).expect(4, advice);
    shop.run("check data").expect(3, advice);
    shop.run("recover data --into new").expect(3, advice);
    assert_eq!(shop.files("data"), before);
    assert!(shop.list("").iter().all(|name| !name.starts_with("new")));
}

#[test]
fn up_with_other_settings_changes_nothing() {
    for release in ["e732328", "502ec2a"] {
        let shop = Fixture::unpack(&format!("{release}/blocking"));
        let before = shop.files("data");
        shop.refused_up("--data data").expect(3, "a setting cannot change once a cluster has formed");
        assert_eq!(shop.files("data"), before, "{release}");
    }
}

fn newer_identity(shop: &Fixture) {
    let text = shop.read("data/pod-0/identity");
    let body =
        text.rsplit_once("checksum = ").unwrap().0.replace("version = 1\n", "version = 2\nlevel = 200\n");
    shop.write("data/pod-0/identity", &format!("{body}checksum = \"{:016x}\"\n", xxh3_64(body.as_bytes())));
}

fn newer_marker(shop: &Fixture) {
    let body = "kassa-store 200 journal 0 commit 0";
    shop.write("data/pod-0/payment/kassa", &format!("{body} {:016x}\n", xxh3_64(body.as_bytes())));
}

fn newer_log(shop: &Fixture) {
    let _no_spawn = without_spawns();
    let (mut log, records) =
        Log::inspect(&shop.path("data/pod-0/journal"), Options::default()).unwrap().open().unwrap();
    log.append(records.last().unwrap().0 + 1, &[200, 1, 2], None, true).unwrap();
}

#[test]
fn data_of_a_newer_release_is_refused_by_name_and_untouched() {
    type Make = fn(&Fixture);
    let cases: [(Make, &str); 3] = [
        (newer_identity, "pod-0/identity is of cluster level 200"),
        (newer_marker, "pod-0/payment has format 200"),
        (newer_log, "has format version 200"),
    ];
    for (make, name) in cases {
        let shop = Fixture::unpack("502ec2a/checkpoints");
        make(&shop);
        let before = shop.files("data");
        let commands = [
            (serve(&shop), 4),
            (shop.refused_up("--data data --config kassa.toml"), 3),
            (shop.run("recover data --into new"), 3),
        ];
        for (ended, code) in commands {
            ended.expect(code, name);
            ended.expect(code, "newer");
        }
        let checked = shop.run("check data");
        assert!(checked.code != Some(0) && checked.all().contains(name), "{checked:#?}");
        assert_eq!(shop.files("data"), before, "{name}");
    }
}

#[test]
fn a_pod_with_one_damaged_store_leaves_the_others_as_they_are() {
    let shop = Fixture::unpack("502ec2a/checkpoints");
    // The first bytes of a batch, as a crash leaves them. A start that is not refused cuts them off.
    let path = shop.path("data/pod-0/order/0.jnl");
    let end = std::fs::read(&path).unwrap().iter().rposition(|&byte| byte != 0).unwrap() + 1;
    File::options().write(true).open(path).unwrap().write_all_at(&[1, 3], end as u64).unwrap();
    shop.run("check data/pod-0").expect(0, "2 torn bytes");
    shop.write("data/pod-0/stock/version", "?");
    let before = shop.files("data");
    serve(&shop).expect(4, "stock/version");
    assert_eq!(shop.files("data"), before);
}
