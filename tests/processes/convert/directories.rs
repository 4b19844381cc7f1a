//! Commands delete and overwrite only what they made, write nothing to what they read, and pass over the files of others.

use crate::convert::fixture::Fixture;
use kassa_testkit::{ask, run};
use std::fs;

#[test]
fn recover_only_reads_its_sources_whatever_they_are_called() {
    let shop = Fixture::unpack("502ec2a/checkpoints-killed");
    shop.rename("data", "shop.unfinished");
    shop.write("shop.unfinished/notes", "mine");
    let before = shop.files("shop.unfinished");
    shop.run("recover shop.unfinished --into shop.2026-12-30").expect(0, "Next:");
    assert_eq!(shop.files("shop.unfinished"), before);

    fs::create_dir(shop.path("new.kassa-unfinished")).unwrap();
    shop.rename("shop.unfinished", "new.kassa-unfinished/new");
    shop.run("recover new.kassa-unfinished/new --into new").expect(2, "choose another --into");
    assert_eq!(shop.files("new.kassa-unfinished/new"), before);
    shop.expect_answers(&shop.up("shop.2026-12-30", ""));
}

#[test]
fn tokens_and_certificates_overwrite_no_file_beside_them() {
    let shop = Fixture::empty();
    let theirs = ["tokens/shop.new", "certs/ca.crt.new", "certs/tls.key.new"];
    theirs.iter().for_each(|file| shop.write(file, "mine"));
    shop.run("token --dir tokens new --right shop --name shop").expect(0, "");
    shop.run("certs ensure certs").expect(0, "");
    assert_eq!(theirs.map(|file| shop.read(file)), ["mine"; 3]);
}

#[test]
fn up_runs_on_a_new_volume_and_fresh_spares_the_files_of_others() {
    let shop = Fixture::empty();
    let theirs = ["data/lost+found/#12", "data/.DS_Store", "data/pod-1/notes", "data/e732328/pod-0/identity"];
    theirs[..2].iter().for_each(|file| shop.write(file, "mine"));
    assert_eq!(ask(shop.up("data", "").port, "POST", "/payment/batch_init/1/5").unwrap().0, 200);
    theirs[2..].iter().for_each(|file| shop.write(file, "mine"));
    assert_eq!(ask(shop.up("data", "--fresh --pods 4").port, "GET", "/payment/find_user/0").unwrap().0, 404);
    assert_eq!(theirs.map(|file| shop.read(file)), ["mine"; 4]);
}

/// What macOS leaves when a directory is looked at, and packed with `tar`.
fn add_junk(shop: &Fixture) {
    for file in shop.files("data").keys() {
        let (dir, name) = (file.parent().unwrap(), file.file_name().unwrap());
        for junk in dir
            .ancestors()
            .map(|dir| dir.join(".DS_Store"))
            .chain([dir.join(format!("._{}", name.display()))])
        {
            shop.write(&format!("data/{}", junk.display()), "attributes");
        }
    }
    fs::create_dir(shop.path("data/pod-0/stock/lost+found")).unwrap();
}

#[test]
fn junk_in_the_stores_is_no_damage() {
    let shop = Fixture::unpack("502ec2a/checkpoints");
    add_junk(&shop);
    shop.run("check data").expect(0, "whole");
    shop.run("recover data --into new").expect(0, "Next:");
    shop.expect_answers(&shop.up("data", "--no-restart"));

    // fjall does not open a store with this file, and a refill is not what it takes.
    shop.write("data/pod-1/order/keyspaces/1/tables/Thumbs.db", "");
    shop.run("check data")
        .expect(3, "tables/Thumbs.db is no file of kassa, and keeps its store from opening: move it away");

    let old = Fixture::unpack("e732328/checkpoints");
    add_junk(&old);
    old.run("convert data --into new").expect(0, "Old and new agree");
}

#[test]
fn a_new_pod_starts_on_volumes_with_junk() {
    let shop = Fixture::empty();
    shop.write("data/cluster.toml", "# Made by `kassa up`\npods = 1\nforming = true\n");
    for store in ["journal", "order", "stock", "payment"] {
        fs::create_dir_all(shop.path(&format!("data/pod-0/{store}/lost+found"))).unwrap();
    }
    assert_eq!(ask(shop.up("data", "--no-restart").port, "POST", "/payment/create_user").unwrap().0, 200);
}

#[test]
fn junk_among_tokens_is_no_token() {
    let shop = Fixture::empty();
    shop.run("token --dir tokens new --right shop --name shop").expect(0, "");
    shop.write("tokens/._shop.token", "attributes");
    let listed = shop.run("token --dir tokens list");
    assert!(listed.code == Some(0) && listed.all().lines().count() == 1, "{listed:#?}");
}

#[test]
fn check_needs_no_temporary_directory() {
    let shop = Fixture::unpack("502ec2a/checkpoints");
    let before = shop.files("data");
    run(shop.command("check data").env("TMPDIR", shop.path("kassa.toml/none"))).expect(0, "whole");
    assert_eq!(shop.files("data"), before);
}

#[test]
fn check_finds_shards_without_a_copy() {
    // Payment is on the first three pods.
    let shop = Fixture::unpack("502ec2a/five-pods");
    for pod in 0..2 {
        fs::remove_dir_all(shop.path(&format!("data/pod-{pod}"))).unwrap();
    }
    shop.run("check data").expect(0, "shards have no majority of their copies here");
    fs::remove_dir_all(shop.path("data/pod-2")).unwrap();
    shop.run("check data").expect(1, "of 8 shards have no copy here, such as ");
    shop.run("check data/pod-3").expect(0, "whole");
}

#[test]
fn up_accepts_the_size_that_the_cluster_was_scaled_to() {
    // It formed with three pods, and has four.
    let shop = Fixture::unpack("502ec2a/scaled");
    shop.refused_up("--data data --config kassa.toml --pods 5")
        .expect(2, "5 pods: the cluster in data has 4");
    let formed = shop.read("data/cluster.toml");
    let up = shop.up("data", "--pods 4 --stock-pods 4");
    shop.expect_answers(&up);
    up.process.wait_line("4 pods");
    drop(up);
    assert_eq!(shop.read("data/cluster.toml"), formed);
}
