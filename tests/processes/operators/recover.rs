//! `kassa recover` from disks of different moments, and what `trim`, `audit` and `export` then say.

use kassa_testkit::{Plan, Process, exchange, expect, good, kassa, scratch};
use serde_json::{Value, json};
use std::process::Command;

/// Pod 0 has payment and pod 2 has stock, each in one copy.
const APART: [&str; 5] = [
    "--set=cluster.shards=1",
    "--set=cluster.replicas=1",
    "--set=stock.write_quorum=1",
    "--set=payment.pods=1",
    "--set=stock.pods=1",
];

struct Shop {
    pods: Vec<Process>,
    plan: Plan,
    dir: tempfile::TempDir,
}

impl Shop {
    /// There are three mugs, and `old` has copies of the disks from then.
    fn start() -> Self {
        let dir = scratch();
        let plan = Plan::new(&dir.path().join("new"), 3, &APART);
        let mut shop = Self { pods: plan.start_all(), plan, dir };
        shop.stock("mug", 3);
        shop.pods.clear();
        expect(0, Command::new("cp").args(["-a", "new", "old"]).current_dir(shop.dir.path()));
        shop.pods = shop.plan.start_all();
        shop
    }

    /// Gives the status.
    fn send(&self, request: &str, body: &Value) -> u16 {
        let (method, path) = request.split_once(' ').unwrap();
        let head = format!("{method} /v1/{path} HTTP/1.1\r\nHost: localhost\r\n");
        exchange(self.plan.http(0), &head, body.to_string().as_bytes())[9..12].parse().unwrap()
    }

    fn get(&self, path: &str) -> Value {
        serde_json::from_str(&good(self.plan.http(0), "GET", &format!("/v1/{path}"))).unwrap()
    }

    fn stock(&self, sku: &str, count: u64) {
        let row = json!({"sku": sku, "price": "7", "adjustment": {"id": "0", "count": count, "reason": ""}});
        assert_eq!(self.send("POST items", &json!({"rows": [row]})), 200);
    }

    fn hold(&self, id: &str, sku: &str) -> u16 {
        let purchase =
            json!({"lines": [{"sku": sku, "quantity": 1}], "payment": "external", "hold_seconds": 900});
        self.send(&format!("PUT customers/ann/orders/{id}"), &purchase)
    }

    fn end_hold(&self, id: &str, how: &str) -> u16 {
        self.send(&format!("POST customers/ann/orders/{id}/{how}"), &json!({}))
    }

    /// Available, and held.
    fn mugs(&self) -> Value {
        let item = self.get("items/mug");
        json!([item["available"], item["held"]])
    }

    #[track_caller]
    fn operate(&self, code: i32, arguments: &[&str]) -> String {
        expect(code, &mut self.plan.operate(0, arguments))
    }

    /// Goes on with the result, and gives what the command has said.
    fn recover(&mut self, dirs: [&str; 2]) -> String {
        // An audit waits until stock has all decisions.
        self.operate(0, &["audit"]);
        self.pods.clear();
        let told = expect(
            0,
            kassa().arg("recover").args(dirs).args(["--into", "both"]).current_dir(self.dir.path()),
        );
        self.plan.dir = self.dir.path().join("both");
        self.pods = self.plan.start_all();
        told
    }
}

#[test]
fn an_old_copy_of_stock_gets_the_holds_and_sales_that_it_lacks() {
    let mut shop = Shop::start();
    shop.stock("hat", 2);
    for (id, sku) in [("open", "mug"), ("paid", "mug"), ("no-hat", "hat"), ("paid-hat", "hat")] {
        assert_eq!(shop.hold(id, sku), 200);
    }
    assert_eq!(["paid", "paid-hat"].map(|id| shop.end_hold(id, "capture")), [200; 2]);
    let told = shop.recover(["new/pod-0", "old/pod-2"]);
    assert!(told.contains("order \"no-hat\" of customer \"ann\": too few units of item \"hat\""), "{told}");
    assert!(told.contains("Count these items:\n  item \"hat\": 1\n") && !told.contains("mug"), "{told}");
    assert_eq!(shop.mugs(), json!([1, 1]));
    assert_eq!(shop.get("customers/ann/orders/no-hat")["state"], "expired");
    assert_eq!(shop.end_hold("no-hat", "capture"), 409);

    // The end of the old hold frees its own mug, and not that of the new hold.
    assert_eq!((shop.hold("new", "mug"), shop.hold("too-many", "mug")), (200, 409));
    assert_eq!((shop.end_hold("open", "release"), shop.mugs()), (200, json!([1, 1])));
    let audit = shop.operate(1, &["audit"]);
    assert!(audit.starts_with("item \"hat\": 1 units were paid for") && !audit.contains("mug"), "{audit}");

    let events = shop.get("events?from=start&limit=1000");
    let is_fork =
        |event: &&Value| event["type"] == "kassa.history.forked" && event["data"]["reason"] == "recovery";
    assert_eq!(events["data"].as_array().unwrap().iter().filter(is_fork).count(), 2, "{events}");
}

#[test]
fn a_trim_refuses_the_books_of_an_old_copy_of_payment_until_it_is_told() {
    let mut shop = Shop::start();
    assert_eq!(["1", "2"].map(|id| shop.hold(id, "mug")), [200; 2]);
    let told = shop.recover(["old/pod-0", "new/pod-2"]);
    assert!(told.contains("item \"mug\": 2 were held, and 0 are now"), "{told}");
    let entry = &shop.get("items/mug/entries")["data"][0];
    let shown = ["kind", "held", "order", "reason"].map(|name| &entry[name]);
    assert_eq!((shop.mugs(), json!(shown)), (json!([3, 0]), json!(["stock.released", 0, null, "recovery"])));

    // Stock has the entries of two holds that payment has lost.
    shop.operate(1, &["audit"]);
    let trim = |code, flags: &[&str]| {
        shop.operate(code, &[&["trim", "--without-backup", "--before"], flags].concat())
    };
    let refused = trim(3, &["now"]);
    assert!(refused.contains("item \"mug\"") && refused.contains("--despite-audit"), "{refused}");
    let early = trim(3, &["3min ago", "--dry-run"]);
    assert!(
        early.contains("drop the 0 entries before") && early.contains("keep the last 3 minutes"),
        "{early}"
    );
    let entries = shop.operate(0, &["export", "entries", "--format", "jsonl"]);
    let count = entries.lines().filter(|line| line.starts_with('{')).count();
    let dry = trim(0, &["now", "--dry-run", "--despite-audit"]);
    assert!(dry.contains(&format!("drop the {count} entries before")), "{dry}");
    assert!(!entries.contains("trimmed") && !shop.operate(1, &["audit"]).contains("trimmed"));

    assert!(trim(0, &["now", "--despite-audit"]).contains("do NOT balance"));
    for command in [&["audit"][..], &["export", "entries"], &["export", "orders"]] {
        let told = shop.operate(0, command);
        assert!(told.contains("the ledger is trimmed up to 20"), "{command:?}: {told}");
    }
    assert!(shop.operate(0, &["audit", "--json"]).contains("\"trimmed\":\"20"));
    assert!(!shop.operate(0, &["export", "items"]).contains("trimmed"));
    let backup = shop.operate(0, &["backup", &shop.dir.path().join("backup").display().to_string()]);
    assert!(backup.contains("lacks the entries before 20"), "{backup}");
}
