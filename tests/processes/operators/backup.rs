//! `kassa backup`, `restore`, `trim` and `audit URL` with running pods. `tests/backup/run.sh` has the same under load, and with S3.

mod audited_periods;
mod bucket;
mod carts;
mod commerce;
mod copies;
mod damage;
mod forks;
mod history;
mod keep;
mod s3;
mod staff;
mod stops;
mod urls;

use kassa_testkit::released::contains;
use kassa_testkit::{
    KILLED, Plan, Process, ask, eventually, exchange, expect, field, files, good, heavy_turn, kassa,
    limit_files, run, scratch,
};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::Command;

struct Shop {
    pods: Vec<Process>,
    plan: Plan,
    dir: tempfile::TempDir,
}

/// The last time that a backup's output names.
fn last_time(told: &str) -> String {
    told.lines().find(|line| line.contains("any time from")).unwrap().rsplit(' ').next().unwrap().to_owned()
}

impl Shop {
    fn start(pods: u16) -> Self {
        let dir = scratch();
        let plan = Plan::new(dir.path(), pods, &["--set=cluster.shards=2"]);
        Self { pods: plan.start_all(), plan, dir }.filled()
    }

    /// Ann has 1,000, and there are 1,000 mugs for 1 each.
    fn filled(self) -> Self {
        self.send("PUT items/MUG", &json!({"price": "1"}));
        self.send("PUT items/MUG/adjustments/first", &json!({"delta": 1_000, "reason": "delivery"}));
        self.send("PUT customers/ann", &json!({}));
        self.send("PUT customers/ann/adjustments/first", &json!({"delta": "1000", "reason": "gift"}));
        self
    }

    fn path(&self, name: &str) -> String {
        self.dir.path().join(name).display().to_string()
    }

    #[track_caller]
    fn send(&self, request: &str, body: &Value) {
        let (method, path) = request.split_once(' ').unwrap();
        let head =
            format!("{method} /v1/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n");
        let answer = exchange(self.plan.http(0), &head, body.to_string().as_bytes());
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    }

    fn get(&self, path: &str) -> Value {
        serde_json::from_str(&good(self.plan.http(0), "GET", &format!("/v1/{path}"))).unwrap()
    }

    fn buy(&self, id: &str) {
        self.send(
            &format!("PUT customers/ann/orders/{id}"),
            &json!({"lines": [{"sku": "MUG", "quantity": 1}], "payment": "wallet"}),
        );
    }

    fn hold(&self, id: &str, seconds: u32) {
        let purchase =
            json!({"lines": [{"sku": "MUG", "quantity": 2}], "payment": "external", "hold_seconds": seconds});
        self.send(&format!("PUT customers/ann/orders/{id}"), &purchase);
    }

    fn post(&self, path: &str) -> String {
        good(self.plan.http(0), "POST", path)
    }

    /// A cart with one mug.
    fn cart(&self) -> String {
        let cart = field(&self.post("/orders/create/ann"), "order_id");
        self.post(&format!("/orders/addItem/{cart}/MUG/1"));
        cart
    }

    fn operate(&self, arguments: &[&str]) -> Command {
        self.plan.operate(0, arguments)
    }

    fn backup(&self, flags: &[&str]) -> Command {
        self.operate(&[&["backup", &self.path("backup")], flags].concat())
    }

    /// Starts `--follow`, and waits for its first run. Its lines include what it prints.
    fn follow(&self) -> Process {
        self.follow_with(&[])
    }

    fn follow_with(&self, flags: &[&str]) -> Process {
        // A file that is too long is an error then, as on a full disk, and no signal.
        let (backup, mut ignoring) = (self.backup(&["--follow"]), Command::new("sh"));
        ignoring
            .args(["-c", "trap '' XFSZ; exec \"$@\" >&2", "sh"])
            .arg(backup.get_program())
            .args(backup.get_args())
            .args(flags);

        let follower = Process::start(ignoring, 0);
        follower.wait_line("it can be restored to any time");
        follower
    }

    fn restore(&self, into: &str, flags: &[&str]) -> Command {
        let mut command = kassa();
        command.args(["restore", &self.path("backup"), "--into", &self.path(into)]).args(flags);
        command
    }

    fn audit_backup(&self) -> Command {
        let mut command = kassa();
        command.args(["audit", &self.path("backup")]).env("TMPDIR", self.dir.path());
        command
    }

    /// How many purchases the backup restores. Its audit has to be clean.
    #[track_caller]
    fn backed_up(&self) -> u64 {
        let told = expect(0, self.audit_backup().arg("--json"));
        field(told.lines().next().unwrap(), "checkouts").parse().unwrap()
    }

    fn export(&self) -> Vec<String> {
        let of = |what| expect(0, &mut self.operate(&["export", what, "--format", "jsonl"]));
        let all = ["items", "customers", "orders"].map(of).concat();
        let mut lines: Vec<_> = all.lines().filter(|line| line.starts_with('{')).map(str::to_owned).collect();
        lines.sort();
        lines
    }

    /// Ends the pods, and starts others on the directories in `name`.
    fn switch(&mut self, name: &str, pods: u16, shards: u16) {
        self.pods.clear();
        self.plan =
            Plan::new(&self.dir.path().join(name), pods, &[&format!("--set=cluster.shards={shards}")]);
        self.pods = self.plan.start_all();
    }
}

#[test]
fn a_wrong_import_is_undone_by_a_restore_to_the_second_before_it() {
    let mut shop = Shop::start(1);
    assert!(doctor(&shop).contains("this cluster has no backup"));
    let (unpaid, paid) = (shop.cart(), shop.cart());
    expect(0, &mut shop.backup(&[]));
    // The scan has missed these carts.
    let (late, lost) = (shop.cart(), shop.cart());
    for cart in [&paid, &late] {
        shop.post(&format!("/orders/checkout/{cart}"));
    }
    shop.post(&format!("/payment/pay/ann/{lost}/1"));
    shop.buy("before");
    shop.hold("held", 3_600);
    let second = jiff::Timestamp::now().as_second() + 1;
    eventually("the next second", || jiff::Timestamp::now().as_millisecond() > 1_000 * second + 50);
    fs::write(shop.path("wrong.csv"), "sku,price,stock\nMUG,99,2\nPOT,1,1\n").unwrap();
    expect(
        0,
        kassa().args([
            "import",
            &shop.path("wrong.csv"),
            "--id",
            "wrong",
            "--force-counts",
            "--url",
            &format!("127.0.0.1:{}", shop.plan.http(0)),
        ]),
    );
    let cursor = shop.get("events?from=now")["cursor"].as_str().unwrap().to_owned();
    let until = last_time(&expect(0, &mut shop.backup(&[])));
    eventually("the doctor knows of the backup", || {
        doctor(&shop).contains(&format!("the last backup is of {until}"))
    });

    let refused = expect(3, &mut shop.restore("new", &["--at", "2020-01-01"]));
    assert!(
        refused.contains("does not have 2020-01-01T00:00:00.000Z") && refused.contains(&until),
        "{refused}"
    );
    let typed = jiff::Timestamp::from_second(second).unwrap().strftime("%Y-%m-%d %H:%M:%S").to_string();
    let told = expect(0, &mut shop.restore("new", &["--at", &typed, "--pods", "3"]));
    for line in [
        &format!("{typed} in UTC"),
        "the books balance",
        "gave 1 prepayments back",
        "order \"held\" of \"ann\": 2, until",
    ] {
        assert!(told.contains(line), "{line}: {told}");
    }
    expect(2, &mut shop.restore("new", &[]));

    shop.switch("new", 3, 2);
    let mug = shop.get("items/MUG");
    assert_eq!(
        json!([mug["price"], mug["on_hand"], mug["held"], shop.get("customers/ann")["balance"]]),
        json!(["1", 997, 2, "997"])
    );
    let status = |path: &str| ask(shop.plan.http(1), "GET", path).unwrap().0;
    assert_eq!([status("/v1/items/POT"), status(&format!("/orders/find/{lost}"))], [404, 404]);
    assert_eq!(status(&format!("/v1/events?cursor={cursor}")), 410);
    let is_paid = |cart| field(&good(shop.plan.http(2), "GET", &format!("/orders/find/{cart}")), "paid");
    assert_eq!([&unpaid, &paid, &late].map(is_paid), ["false", "true", "true"]);

    // The new cluster goes on with what the old one began, and repeats nothing.
    shop.buy("before");
    shop.buy("after");
    shop.send("POST customers/ann/orders/held/capture", &json!({}));
    shop.post(&format!("/payment/cancel/ann/{late}"));
    for cart in [&unpaid, &late] {
        shop.post(&format!("/orders/checkout/{cart}"));
    }
    assert_eq!([is_paid(&late), shop.get("customers/ann")["balance"].to_string()], ["true", "\"995\""]);
    assert_eq!(shop.get("customers/ann/orders")["data"].as_array().unwrap().len(), 3);
    expect(0, &mut shop.operate(&["audit"]));
    assert!(expect(3, &mut shop.backup(&[])).contains("the backup is of cluster"));
}

fn doctor(shop: &Shop) -> String {
    run(&mut shop.operate(&["doctor"])).all()
}

#[test]
fn pods_restore_themselves_into_one_cluster_with_more_shards() {
    let mut shop = Shop::start(1);
    shop.post("/payment/batch_init/10/5");
    shop.post("/orders/batch_init/10/1/10/1");
    expect(0, &mut shop.backup(&[]));
    (0..8).for_each(|n| {
        shop.send(
            &format!("PUT customers/c{n}/orders/1"),
            &json!({"lines": [{"sku": "MUG", "quantity": 1}], "payment": "external"}),
        )
    });
    shop.post("/payment/add_funds/3/1");
    let before = shop.export();
    shop.hold("short", 2);
    expect(0, &mut shop.backup(&[]));
    assert!(expect(3, &mut shop.restore("new", &["--shards", "3"])).contains("--without-carts"));
    assert!(!Path::new(&shop.path("new")).exists());

    for pod in ["0", "1", "2", "3"] {
        let into = format!("new/pod-{pod}");
        fs::create_dir_all(shop.path(&format!("{into}/lost+found"))).unwrap();
        let restore = |name| {
            shop.restore(
                &into,
                &["--pods", "4", "--shards", "3", "--without-carts", "--pod", pod, "--name", name],
            )
        };
        if cfg!(debug_assertions) && pod == "1" {
            expect(KILLED, restore("first").env("KASSA_FAILPOINT", "restore.moved:2"));
        }
        expect(0, &mut restore("first"));
        assert!(expect(0, &mut restore("first")).contains("has this restore already"));
        assert!(expect(2, &mut restore("second")).contains("holds a pod already"));
    }
    shop.switch("new", 4, 3);
    eventually("the hold expires", || shop.get("customers/ann/orders/short")["state"] == "expired");
    let is_other = |line: &String| !line.contains("\"ann\"") && !line.starts_with("{\"sku\"");
    assert!(shop.export().into_iter().filter(is_other).eq(before.into_iter().filter(is_other)));
    shop.send(
        "PUT customers/c5/orders/1/refunds/1",
        &json!({"lines": [{"line": 0, "quantity": 1, "restock": true}], "reason": "back"}),
    );
    assert_eq!(shop.get("items/MUG")["available"], 993);
    shop.post("/payment/batch_init/10/7");
    assert_eq!(shop.get("customers/3")["balance"], "7");
    expect(0, &mut shop.operate(&["audit"]));
}

#[test]
fn a_file_that_is_missing_shortened_or_changed_is_named_and_nothing_is_restored() {
    let shop = Shop::start(1);
    shop.cart();
    expect(0, &mut shop.backup(&[]));
    shop.buy("1");
    expect(0, &mut shop.backup(&[]));
    let mut all = files(Path::new(&shop.path("backup")));
    all.retain(|file| !file.ends_with("kassa-backup.lock"));
    assert!(all.len() >= 7, "{all:?}");
    let mut unneeded = Vec::new();
    for file in all {
        let (whole, name) = (fs::read(&file).unwrap(), file.file_name().unwrap().to_str().unwrap());
        let mut changed = whole.clone();
        changed[whole.len() / 2] ^= 1;
        for damaged in [None, Some(&whole[..whole.len() - 1]), Some(&changed)] {
            damaged.map_or_else(|| fs::remove_file(&file), |bytes| fs::write(&file, bytes)).unwrap();
            run(&mut shop.audit_backup()).expect(1, name);
            let restored = run(&mut shop.restore("new", &[]));
            if restored.code == Some(0) {
                unneeded.push(name.to_owned());
                fs::remove_dir_all(shop.path("new")).unwrap();
            } else {
                restored.expect(3, name);
            }
            assert!(
                !Path::new(&shop.path("new")).exists()
                    && !Path::new(&shop.path("new.kassa-unfinished")).exists()
            );
        }
        fs::write(&file, whole).unwrap();
    }
    unneeded.dedup();
    assert_eq!(unneeded.len(), 1, "a restore skips only the older copy of the carts: {unneeded:?}");
    assert_eq!(shop.backed_up(), 1);
}

#[test]
#[cfg_attr(not(debug_assertions), ignore = "a release build has no failpoints")]
fn a_backup_that_is_killed_at_any_step_leaves_the_earlier_one() {
    let shop = Shop::start(1);
    expect(0, &mut shop.backup(&[]));
    let mut sold = 0;
    for site in kassa_runtime::failpoint::OF_BACKUP.into_iter().rev() {
        let mut kills = 0;
        // What this run leaves is for the next one to delete.
        expect(KILLED, shop.backup(&["--full"]).env("KASSA_FAILPOINT", "backup.file-written:2"));
        loop {
            let before = shop.backed_up();
            sold += 1;
            shop.buy(&sold.to_string());
            let ended = run(shop.backup(&["--full"]).env("KASSA_FAILPOINT", format!("{site}:{}", kills + 1)));
            let (code, told) = (ended.code.unwrap_or(KILLED), ended.all());
            let after = shop.backed_up();
            assert!(
                matches!(code, 0 | KILLED) && (after == sold || after == before && code == KILLED),
                "{site}: {after} of {sold}: {told}"
            );
            if code == 0 {
                break;
            }
            kills += 1;
        }
        assert!(kills > 0, "{site} is never passed");
    }
}

#[test]
fn a_follower_outlasts_a_full_target_one_that_goes_away_and_a_restart() {
    let mut shop = Shop::start(1);
    let follower = shop.follow();
    assert!(expect(3, &mut shop.backup(&[])).contains("another `kassa backup` writes there"));

    limit_files(follower.pid(), Some(10));
    shop.buy("1");
    follower.wait_line("File too large");
    assert_eq!(shop.backed_up(), 0);
    fs::rename(shop.path("backup"), shop.path("away")).unwrap();
    limit_files(follower.pid(), None);
    follower.wait_line("kassa-backup.json is missing");
    fs::rename(shop.path("away"), shop.path("backup")).unwrap();
    follower.wait_line("up to date again");
    assert_eq!(shop.backed_up(), 1);

    shop.pods[0].kill();
    shop.pods = shop.plan.start_all();
    shop.buy("2");
    eventually("the backup has the purchase", || shop.backed_up() == 2);
    assert_eq!(follower.terminate().0, Some(0));
}

#[test]
fn a_cluster_that_has_lost_entries_begins_a_new_history() {
    let mut shop = Shop::start(1);
    shop.pods.remove(0).terminate();
    fs::create_dir(shop.path("copy")).unwrap();
    expect(0, Command::new("cp").args(["-a", &shop.path("pod-0"), &shop.path("copy")]));
    expect(0, kassa().args(["recover", &shop.path("pod-0"), "--into", &shop.path("recovered")]));
    for (histories, name) in (1..).zip(["", "copy", "recovered"]) {
        shop.switch(name, 1, 2);
        // Each history has other orders at the same positions, and more of them.
        (0..histories).for_each(|n| shop.buy(&format!("{histories}-{n}")));
        if histories > 1 {
            let trim = expect(
                3,
                &mut shop.operate(&["trim", "--before", "1h ago", "--backup", &shop.path("backup")]),
            );
            assert!(trim.contains("an earlier history"), "{trim}");
        }
        let told = expect(0, &mut shop.backup(&[]));
        assert_eq!(
            (told.matches("from 20").count() as u64, shop.backed_up()),
            (histories, histories),
            "{told}"
        );
    }
}

#[test]
fn a_trim_drops_only_what_the_backup_has() {
    let mut shop = Shop::start(1);
    shop.hold("held", 3_600);
    let cursor = shop.get("events?from=now")["cursor"].as_str().unwrap().to_owned();
    let early = last_time(&expect(0, &mut shop.backup(&[])));
    (0..150).for_each(|n| shop.buy(&n.to_string()));
    // An audit waits until stock has all sales.
    expect(0, &mut shop.operate(&["audit"]));
    let (before, backup) = (shop.export(), shop.path("backup"));
    let trim = |shop: &Shop, flags: &[&str]| shop.operate(&[&["trim", "--before"], flags].concat());
    assert!(expect(2, &mut trim(&shop, &["1s ago"])).contains("--without-backup"));
    assert!(expect(2, &mut trim(&shop, &["2999-01-01", "--without-backup"])).contains("in the future"));
    assert!(
        expect(3, &mut trim(&shop, &["now", "--backup", &backup]))
            .contains(&format!("the backup ends at {early}"))
    );
    expect(0, &mut trim(&shop, &["90d ago", "--backup", &backup]));
    assert_eq!(
        [&shop.get("items/MUG/entries?limit=1000")["truncated"], &shop.get("events")["truncated"]],
        [false; 2]
    );

    let until = last_time(&expect(0, &mut shop.backup(&[])));
    expect(0, &mut trim(&shop, &[&until, "--backup", &backup]));
    let statement = shop.get("items/MUG/entries?limit=1000");
    assert!(
        statement["truncated"] == true && statement["data"].as_array().unwrap().len() < 100,
        "{statement}"
    );
    assert_eq!(shop.get("events?from=start")["truncated"], true);
    assert_eq!(ask(shop.plan.http(0), "GET", &format!("/v1/events?cursor={cursor}")).unwrap().0, 410);
    assert!(expect(1, &mut shop.operate(&["report"])).contains("incomplete: the ledger is trimmed up to"));
    assert_eq!(shop.export(), before);

    shop.send("POST customers/ann/orders/held/capture", &json!({}));
    shop.send("PUT customers/ann/orders/7/refunds/1", &json!({"amount": "1", "reason": "late"}));
    shop.pods[0].kill();
    shop.pods = shop.plan.start_all();
    expect(0, &mut shop.operate(&["audit"]));
    assert_eq!(expect(0, &mut shop.backup(&[])).matches("from 20").count(), 1);
    assert_eq!(shop.backed_up(), 151);
    assert!(
        expect(0, &mut shop.restore("new", &[])).contains("with 1 checkouts"),
        "what was trimmed stays so"
    );
}

#[test]
fn a_trim_refuses_a_unit_that_may_be_months_or_minutes() {
    let shop = Shop::start(1);
    let trim = |before| shop.operate(&["trim", "--without-backup", "--before", before]);
    for unclear in ["1m ago", "1 m ago", "1M ago", "1y6m ago"] {
        assert!(expect(2, &mut trim(unclear)).contains("write mo or min"), "{unclear}");
    }
    for clear in ["1mo ago", "90min ago", "2 months ago", "2020-03-01 America/Lima"] {
        expect(0, &mut trim(clear));
    }
    // A command that deletes nothing still reads minutes.
    expect(0, &mut shop.operate(&["export", "entries", "--from", "1m ago"]));
}

#[test]
fn the_backups_of_every_format_are_restored() {
    let _turn = heavy_turn();
    let recorded = files(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/backups"));
    assert!(!recorded.is_empty());
    for archive in recorded {
        let dir = scratch();
        let mut shop = Shop { pods: Vec::new(), plan: Plan::new(dir.path(), 1, &[]), dir };
        expect(0, Command::new("tar").arg("-xzf").arg(&archive).current_dir(shop.dir.path()));
        expect(0, &mut shop.audit_backup());
        expect(0, &mut shop.restore("new", &[]));
        shop.switch("new", 1, 2);
        // A later release may show more fields.
        let restored: Vec<Value> =
            shop.export().iter().map(|line| serde_json::from_str(line).unwrap()).collect();
        for line in fs::read_to_string(shop.path("expected.jsonl")).unwrap().lines() {
            let fields: Value = serde_json::from_str(line).unwrap();
            assert!(restored.iter().any(|it| contains(it, &fields)), "{archive:?}: {line}");
        }
        for line in fs::read_to_string(shop.path("carts.tsv")).unwrap().lines() {
            let (cart, paid) = line.split_once('\t').unwrap();
            assert_eq!(field(&good(shop.plan.http(0), "GET", &format!("/orders/find/{cart}")), "paid"), paid);
        }
    }
}
