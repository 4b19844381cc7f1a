//! Second copies of a backup: those whose files were copied while the backup changed, and the manual's second backup.

use super::{Shop, last_time};
use kassa_books::backup::{MANIFEST, Sizes};
use kassa_testkit::{PATIENCE, Process, eventually, eventually_within, expect, kassa, project, read, run};
use serde_json::json;
use std::fs;
use std::path::{Path, PathBuf};

const LATEST: &str = "the latest time that can be restored is ";
const TOO_OLD: &str = "the backup is too old";
const NONE: &str = "no time can be restored from this backup";

/// The time that follows `words` in a command's output.
#[track_caller]
fn time_after(told: &str, words: &str) -> String {
    let (_, rest) = told.split_once(words).unwrap_or_else(|| panic!("no {words:?} in: {told}"));
    rest[..=rest.find('Z').unwrap()].to_owned()
}

impl Shop {
    /// Buys one mug for each id, and backs up after each. Returns the last time of each run.
    fn buy_and_back_up(&self, ids: std::ops::Range<u32>) -> Vec<String> {
        let run = |id: u32| {
            self.buy(&id.to_string());
            self.settle_and_back_up(&[])
        };
        ids.map(run).collect()
    }

    /// The files of all scans that hold this module's records.
    fn scanned_files(&self, module: &str) -> Vec<PathBuf> {
        let mut all = self.backup_files("scans");
        all.retain(|file| file.to_str().unwrap().contains(&format!("scans/{module}-")));
        all
    }

    /// The ids of Ann's orders that were placed up to `time`.
    fn orders_up_to(&self, time: &str) -> Vec<String> {
        let orders = self.get("customers/ann/orders");
        let placed =
            orders["data"].as_array().unwrap().iter().filter(|it| it["created_at"].as_str() <= Some(time));
        placed.map(|order| order["id"].as_str().unwrap().to_owned()).collect()
    }
}

#[test]
fn a_copy_that_lacks_the_newest_entries_is_restored_to_the_time_that_is_named() {
    let mut shop = Shop::start(1);
    let until = shop.buy_and_back_up(0..4).pop().unwrap();
    fs::remove_file(shop.backup_files("tail").pop().unwrap()).unwrap();

    let latest = time_after(&expect(1, &mut shop.audit_backup()), LATEST);
    for flags in [&[][..], &["--at", &until], &["--at", "2999-01-01"], &["--at", "2020-01-01"]] {
        let told = expect(3, &mut shop.restore("new", flags));
        assert!(time_after(&told, LATEST) == latest && !told.contains("any time"), "{told}");
        assert!(!Path::new(&shop.path("new")).exists());
    }
    let later = latest.parse::<jiff::Timestamp>().unwrap() + jiff::SignedDuration::from_millis(1);
    run(&mut shop.restore("new", &["--at", &later.to_string()])).expect(3, "is missing");

    let placed = shop.orders_up_to(&latest);
    assert!(matches!(placed.len(), 2 | 3), "the last two runs are in doubt: {placed:?}");
    expect(0, &mut shop.restore("new", &["--at", &latest]));
    shop.switch("new", 1, 2);
    assert_eq!(shop.orders_up_to("2999"), placed);
    let left = 1_000 - placed.len();
    assert_eq!(
        json!([shop.get("items/MUG")["available"], shop.get("customers/ann")["balance"]]),
        json!([left, left.to_string()])
    );
}

#[test]
fn a_copy_that_lacks_a_scan_is_restored_to_the_times_of_the_others() {
    let shop = Shop::start(1);
    // The last time of each run, and a file of its scan.
    let [(first, of_first), (second, of_second), (third, of_third)] = ["0", "1", "2"].map(|id| {
        shop.buy(id);
        let until = shop.settle_and_back_up(&["--full"]);
        (
            until,
            shop.scanned_files("stock").into_iter().max_by(|a, b| a.file_name().cmp(&b.file_name())).unwrap(),
        )
    });

    // A later time would bring back what the user wants to undo.
    fs::remove_file(of_second).unwrap();
    let told = expect(3, &mut shop.restore("new", &["--at", &second]));
    let earlier = time_after(&told, "up to the time of --at, the latest is ");
    assert!(time_after(&told, LATEST) == third && first <= earlier && earlier < second, "{told}");
    expect(0, &mut shop.restore("earlier", &["--at", &earlier]));

    fs::remove_file(of_first).unwrap();
    run(&mut shop.restore("new", &["--at", &second])).expect(3, "up to the time of --at, there is none");
    run(&mut shop.audit_backup()).expect(1, &format!("{LATEST}{third}"));

    fs::remove_file(of_third).unwrap();
    run(&mut shop.restore("new", &[])).expect(3, NONE);
    run(&mut shop.audit_backup()).expect(1, NONE);
    fs::remove_file(shop.path(&format!("backup/{MANIFEST}"))).unwrap();
    run(&mut shop.restore("new", &[])).expect(3, NONE);
    run(&mut shop.audit_backup()).expect(1, NONE);
}

#[test]
fn lost_carts_do_not_limit_the_time_of_a_restore_without_carts() {
    let shop = Shop::start(1);
    shop.cart();
    shop.buy_and_back_up(0..4);
    fs::remove_file(shop.backup_files("tail").pop().unwrap()).unwrap();
    let latest = time_after(&expect(3, &mut shop.restore("new", &[])), LATEST);

    shop.scanned_files("order").into_iter().for_each(|file| fs::remove_file(file).unwrap());
    run(&mut shop.restore("new", &[])).expect(3, NONE);
    run(&mut shop.restore("new", &["--without-carts"])).expect(3, &format!("{LATEST}{latest}"));
    expect(0, &mut shop.restore("new", &["--without-carts", "--at", &latest]));
}

#[test]
fn a_second_backup_is_whole_across_a_merge_of_the_tail() {
    let mut shop = Shop::start(1);
    let (second, tail_files) = (shop.path("second"), Sizes::of(2).tail_files);
    let folders = ["backup", "second"].map(|place| shop.dir.path().join(place).join("files/tail"));
    let tails = || folders.each_ref().map(|folder| fs::read_dir(folder).unwrap().count());
    // Single runs fill both tails sooner than `--follow` would.
    for price in 2..2 + tail_files {
        shop.send("PUT items/MUG", &json!({"price": price.to_string()}));
        expect(0, &mut shop.backup(&[]));
        expect(0, &mut shop.operate(&["backup", &second]));
    }
    assert_eq!(tails(), [tail_files; 2]);
    let manifest_before_merge = fs::read(shop.path(&format!("backup/{MANIFEST}"))).unwrap();

    let followers = [shop.follow(), Process::start(shop.operate(&["backup", &second, "--follow"]), 0)];
    shop.buy("before");
    eventually("both tails are merged", || tails().iter().all(|files| *files < tail_files));
    shop.buy("after");
    // An audit waits until stock has all sales.
    expect(0, &mut shop.operate(&["audit"]));
    assert_eq!(followers.map(|follower| follower.terminate().0), [Some(0); 2]);
    let before = shop.export();

    // A copy of the files that took the manifest before the merge, and the tail after it.
    fs::write(shop.path(&format!("backup/{MANIFEST}")), manifest_before_merge).unwrap();
    run(&mut shop.audit_backup()).expect(1, NONE);

    fs::remove_dir_all(shop.path("backup")).unwrap();
    fs::rename(second, shop.path("backup")).unwrap();
    let until = last_time(&expect(0, &mut shop.audit_backup()));
    expect(0, &mut shop.restore("new", &["--at", &until]));
    shop.switch("new", 1, 2);
    assert_eq!(shop.export(), before);
}

#[test]
fn a_stopped_backup_is_too_old_and_a_running_one_of_an_idle_shop_is_not() {
    let shop = Shop::start(1);
    shop.buy("last");
    // An audit waits until stock has all sales. From then on the shop is idle.
    expect(0, &mut shop.operate(&["audit"]));
    let check = |place: &str, from: &str| {
        run(kassa().args(["audit", &shop.path(place), "--from", from]).env("TMPDIR", shop.dir.path()))
    };
    let follow_second = || {
        let follower = Process::start(shop.operate(&["backup", &shop.path("second"), "--follow"]), 0);
        eventually("it has the shop", || check("second", "1h ago").all().contains("the books balance"));
        follower
    };
    let (_first, second) = (shop.follow(), follow_second());
    assert_eq!(second.terminate().0, Some(0));

    // The manual's check passes for both, since both have the last ten minutes.
    assert!(read(&project("docs/backup.md")).contains(r#"kassa audit s3://offsite/shop --from "10min ago""#));
    for place in ["backup", "second"] {
        check(place, "10min ago").expect(0, "the books balance");
    }
    let stopped_at = time_after(&check("second", "2999-01-01").all(), "it ends at ");
    check("second", &stopped_at).expect(0, "the books balance");

    // A moment after the stop stands for the manual's ten minutes. While nothing sells, `--follow` runs once a minute.
    let later =
        (stopped_at.parse::<jiff::Timestamp>().unwrap() + jiff::SignedDuration::from_millis(1)).to_string();
    let mut checked_manifest = Vec::new();
    eventually_within(2 * PATIENCE, "the running backup passes", || {
        let manifest = fs::read(shop.path(&format!("backup/{MANIFEST}"))).unwrap();
        let is_new = std::mem::replace(&mut checked_manifest, manifest) != checked_manifest;
        (is_new && check("backup", &later).all().contains("the books balance")).then_some(()).ok_or("too old")
    });
    check("second", &later).expect(3, &format!("{TOO_OLD}: it ends at {stopped_at}, and --from is {later}"));

    // An earlier time was asked for, so the backup's age is not what is wrong.
    let earlier = expect(3, shop.audit_backup().args(["--at", &stopped_at, "--from", &later]));
    assert!(earlier.contains("has not begun") && !earlier.contains(TOO_OLD), "{earlier}");

    let _second = follow_second();
    eventually("it has caught up", || check("second", &later).all().contains("the books balance"));
}
