//! `kassa convert`, and `kassa up` on a directory of e732328.

use crate::convert::fixture::Fixture;
use std::fs::{self, File};
use std::os::unix::fs::FileExt;

#[test]
fn a_converted_cluster_is_of_level_1_and_can_grow() {
    let shop = Fixture::unpack("e732328/checkpoints-killed");
    let before = shop.files("data");
    let ended = shop.run("convert data --into new");
    ended.expect(0, "Old and new agree in 17 users, 17 items and ");
    ended.expect(0, "converted 9 of 9 shards");
    assert_eq!(shop.files("data"), before);
    assert_eq!(shop.list("new"), ["cluster.toml", "pod-0", "pod-1", "pod-2"]);
    shop.run("check new").expect(0, "whole");

    let up = shop.up("new", "");
    up.process.wait_line("kassa upgrade");
    assert!(shop.read("new/pod-0/identity").contains("version = 1\n"));
    // The new pod gets snapshots. The logs have nothing from before the conversion.
    shop.run("scale 4 --wait --data new").expect(0, "");
    drop(up);
    shop.run("recover new/pod-2 new/pod-3 --into grown").expect(0, "");
    shop.expect_answers(&shop.up("grown", ""));
}

#[test]
fn any_majority_has_all_that_was_acknowledged() {
    for (name, pods) in
        [("killed", "data/pod-1 data/pod-2"), ("other-protocols-killed", "data/pod-0 data/pod-2")]
    {
        let shop = Fixture::unpack(&format!("e732328/{name}"));
        shop.run(&format!("convert {pods} --into new")).expect(0, "Old and new agree");
        shop.expect_answers(&shop.up("new", ""));
    }
}

#[test]
fn less_than_a_majority_of_any_shard_is_refused() {
    let shop = Fixture::unpack("e732328/five-pods");
    // These are a majority of the cluster, and payment is on the first three pods.
    let ended = shop.run("convert data/pod-2 data/pod-3 data/pod-4 --into new");
    ended.expect(3, "and a majority of these is needed: complete copies were found only on");
    assert!(shop.list("").iter().all(|name| !name.starts_with("new")));
}

#[test]
fn a_vote_in_doubt_needs_its_coordinator() {
    let shop = Fixture::unpack("e732328/blocking-killed");
    let without = ["1 2", "0 2", "0 1"].map(|pods| {
        let dirs: Vec<String> = pods.split(' ').map(|pod| format!("data/pod-{pod}")).collect();
        shop.run(&format!("convert {} --into new-{}", dirs.join(" "), pods.replace(' ', "")))
    });
    let refused = without.iter().enumerate().filter(|(_, ended)| ended.code != Some(0));
    let named = refused
        .inspect(|(pod, ended)| ended.expect(3, &format!("only the directory of p{pod} says whether")));
    assert!(named.count() > 0, "no vote was in doubt");
}

#[test]
fn a_damaged_pod_is_named_and_can_be_left_out() {
    let shop = Fixture::unpack("e732328/checkpoints");
    let journal = File::options().write(true).open(shop.path("data/pod-1/payment/0.jnl")).unwrap();
    journal.write_all_at(b"rotten", 2_000).unwrap();
    let before = shop.files("data");
    for ended in [shop.run("convert data --into new"), shop.refused_up("--data data --config kassa.toml")] {
        ended.expect(3, "data/pod-1/payment/0.jnl, at byte");
        ended.expect(3, "a majority of the pods is enough");
    }
    assert_eq!(shop.files("data"), before);
    shop.rename("data/pod-1", "damaged");
    shop.expect_answers(&shop.up("data", ""));
}

#[test]
fn sources_that_do_not_go_together_are_refused() {
    let (shop, other, today) = (
        Fixture::unpack("e732328/checkpoints"),
        Fixture::unpack("e732328/blocking"),
        Fixture::unpack("502ec2a/blocking"),
    );
    let with = |other: &Fixture| {
        shop.run(&format!("convert data {} --into new", other.path("data/pod-0").display()))
    };
    with(&other).expect(2, "are of different clusters");
    with(&shop).expect(2, "are both of p0");
    with(&today).expect(2, "needs no conversion");

    let running = File::open(shop.path("data/pod-2/stock")).unwrap();
    running.lock().unwrap();
    shop.run("convert data --into new").expect(3, "data/pod-2/stock is in use by another process");
    running.unlock().unwrap();

    shop.write("new/notes", "mine");
    shop.run("convert data --into new").expect(2, "it is there already");
    assert_eq!(shop.list("new"), ["notes"]);
}

#[test]
fn up_keeps_the_old_pods_beside_its_directory_and_leaves_other_files_in_it() {
    let shop = Fixture::unpack("e732328/checkpoints");
    fs::remove_dir_all(shop.path("data/nginx")).unwrap_or_default();
    let before = shop.files("data");
    shop.write("data/notes", "mine");
    shop.write("data.e732328/notes", "mine too");
    shop.up("data", "").process.wait_line("data.e732328.2; delete it");
    assert_eq!(shop.files("data.e732328.2"), before);
    assert_eq!(shop.list("data"), ["cluster.toml", "notes", "pod-0", "pod-1", "pod-2"]);
    assert_eq!(shop.list("data.e732328"), ["notes"]);
}
