//! `kassa backup --keep`, and the scans of `--follow`. `core/books/src/tests/backups.rs` follows a whole year.

use super::{Shop, last_time};
use kassa_books::backup::format::Manifest;
use kassa_testkit::{KILLED, eventually, expect, files, good, kassa, run};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const DROP: [&str; 3] = ["--keep", "1s", "--drop-trimmed"];

impl Shop {
    /// Makes a backup whose first scan and first purchase have expired for [`DROP`]. Returns a time before the second scan.
    fn back_up_and_trim(&self) -> String {
        self.buy("trimmed");
        let early = self.settle_and_back_up(&[]);
        let until = self.settle_and_back_up(&[]);
        expect(0, &mut self.operate(&["trim", "--before", &until, "--backup", &self.path("backup")]));
        self.buy("kept");
        self.back_up_until_expired(&self.settle_and_back_up(&["--full"]));
        early
    }

    /// Updates the backup until `time` is older than the period of [`DROP`].
    fn back_up_until_expired(&self, time: &str) {
        let time: jiff::Timestamp = time.parse().unwrap();
        eventually("the period has passed", || {
            let until: jiff::Timestamp = last_time(&expect(0, &mut self.backup(&[]))).parse().unwrap();
            until.min(jiff::Timestamp::now()).as_millisecond() > time.as_millisecond() + 1_000
        });
    }

    fn stored(&self) -> Vec<(Vec<u8>, PathBuf)> {
        files(Path::new(&self.path("backup"))).into_iter().map(|it| (fs::read(&it).unwrap(), it)).collect()
    }
}

#[test]
fn keep_drops_old_scans_and_trimmed_entries_only_when_told_to() {
    let shop = Shop::start(1);
    let early = shop.back_up_and_trim();
    for wrong in
        [&["--keep", "3m"][..], &["--dry-run"], &["--drop-trimmed"], &["--keep=1d", "--dry-run", "--follow"]]
    {
        expect(2, &mut shop.backup(wrong));
    }
    assert!(expect(0, &mut shop.backup(&["--keep", "90d", "--drop-trimmed"])).contains("dropped nothing"));
    let before = shop.stored();
    let told = expect(0, shop.backup(&DROP).arg("--dry-run"));
    assert!(told.contains("1 scans, the trimmed entries before") && shop.stored() == before, "{told}");

    let told = expect(0, &mut shop.backup(&["--keep", "1s"]));
    assert!(told.contains("1 scans\n") && told.contains("unless you add --drop-trimmed"), "{told}");
    assert!(expect(3, &mut shop.restore("new", &["--at", &early])).contains("does not have"));
    assert_eq!(shop.backed_up(), 2);

    let oldest = shop.backup_files("tail").remove(0);
    let follower = shop.follow_with(&DROP);
    follower.wait_line("the trimmed entries before");
    assert!(!expect(0, shop.backup(&DROP).arg("--dry-run")).contains("trimmed entries"));
    eventually("the follower deletes the entries", || !oldest.exists());
    assert_eq!(follower.terminate().0, Some(0));
    assert_eq!(shop.backed_up(), 1);
    expect(0, &mut shop.operate(&["trim", "--before", &early, "--backup", &shop.path("backup")]));
}

#[test]
fn the_only_copy_of_lost_orders_goes_only_on_request() {
    let mut shop = Shop::start(1);
    shop.pods.clear();
    fs::create_dir(shop.path("older")).unwrap();
    expect(0, Command::new("cp").arg("-a").arg(shop.plan.data(0)).arg(shop.path("older")));
    shop.pods = shop.plan.start_all();
    shop.buy("lost-order");
    let at = shop.settle_and_back_up(&[]);
    shop.switch("older", 1, 2);
    shop.back_up_until_expired(&at);

    let export = || run(kassa().args(["export", "orders", &shop.path("backup"), "--at", &at]));
    for flags in [&DROP[..2], &DROP] {
        let kept = run(&mut shop.backup(flags));
        export().expect(0, "lost-order");
        kept.expect(0, &format!("to {at} stay in the backup"));
    }
    let give_up = || shop.backup(&["--keep", "1s", "--drop-abandoned"]);
    expect(2, give_up().arg("--follow"));
    run(give_up().arg("--dry-run")).expect(0, "1 earlier ranges");
    run(&mut give_up()).expect(0, "1 earlier ranges");
    export().expect(3, "does not have");
}

#[test]
fn a_cluster_of_level_2_is_backed_up_with_all_of_retention() {
    let shop = Shop::start_at_level_2();
    shop.back_up_and_trim();
    expect(0, &mut shop.backup(&DROP));
    let manifest = Manifest::decode(&fs::read(shop.path("backup/kassa-backup.json")).unwrap()).unwrap();
    assert!(manifest.format() == 2 && !manifest.histories[0].dropped_below.is_empty());
    expect(0, &mut shop.restore("restored", &[]));
}

#[test]
#[cfg_attr(not(debug_assertions), ignore = "a release build has no failpoints")]
fn keep_can_be_killed_at_any_step_and_the_next_run_finishes() {
    let shop = Shop::start(1);
    shop.back_up_and_trim();
    let copy = |from, to| expect(0, Command::new("cp").args(["-a", &shop.path(from), &shop.path(to)]));
    copy("backup", "original");
    let mut dropped = shop.backup_files("");
    expect(0, &mut shop.backup(&DROP));
    dropped.retain(|file| !file.exists());
    assert!(dropped.len() > 3, "{dropped:?}");
    for site in ["backup.before-manifest", "backup.after-manifest", "backup.file-deleted"] {
        for passes in 1.. {
            fs::remove_dir_all(shop.path("backup")).unwrap();
            copy("original", "backup");
            let ended = run(shop.backup(&DROP).env("KASSA_FAILPOINT", format!("{site}:{passes}")));
            if ended.code.unwrap_or(KILLED) != KILLED {
                assert!(ended.code == Some(0) && passes > 3, "{site}:{passes}: {}", ended.all());
                break;
            }
            assert!(shop.backed_up() >= 1);
            expect(0, &mut shop.backup(&DROP));
            assert_eq!(dropped.iter().find(|file| file.exists()), None, "{site}:{passes}");
        }
    }
}

#[test]
fn a_named_restore_makes_another_cluster_after_a_trim() {
    let shop = Shop::start(1);
    shop.buy("trimmed");
    let [_, horizon, at] = [(); 3].map(|()| shop.settle_and_back_up(&[]));
    fs::create_dir(shop.path("volume")).unwrap();
    let restore = || shop.restore("volume", &["--pods", "1", "--pod", "0", "--name", "same", "--at", &at]);
    expect(0, &mut restore());
    shop.settle_and_back_up(&[]);
    assert!(expect(0, &mut restore()).contains("has this restore already"));

    // The same command now restores a shorter ledger, so its pod must not join the pods of the earlier restore.
    expect(0, &mut shop.operate(&["trim", "--before", &horizon, "--backup", &shop.path("backup")]));
    shop.settle_and_back_up(&[]);
    assert!(expect(2, &mut restore()).contains("holds a pod already"));
}

#[test]
fn after_a_day_a_follower_scans_only_the_carts() {
    let mut shop = Shop::start(1);
    expect(0, &mut shop.backup(&[]));
    let path = shop.path("backup/kassa-backup.json");
    let read = || Manifest::decode(&fs::read(&path).unwrap()).unwrap();
    let mut aged = read();
    aged.histories[0].scans[0].from.0 -= 24 * 60 * 60 * 1_000;
    fs::write(&path, aged.encode()).unwrap();

    let (cart, follower) = (shop.cart(), shop.follow());
    eventually("the carts are scanned", || !read().histories[0].cart_scans.is_empty());
    assert_eq!(follower.terminate().0, Some(0));
    assert_eq!(read().histories[0].scans, aged.histories[0].scans);
    expect(0, &mut shop.restore("new", &[]));
    shop.switch("new", 1, 2);
    assert!(good(shop.plan.http(0), "GET", &format!("/orders/find/{cart}")).contains("MUG"));
}
