//! A shop with currencies, locations and shipments is restored to another number of shards, and exported.

use super::*;
use kassa_testkit::printed;

const READS: [&str; 4] = ["items/COAT", "items/MUG", "customers/ann", "customers/ann/orders"];

impl Shop {
    fn hold_coats(&self, id: &str, coats: u32, replaces: Option<&str>) {
        let line = json!({"sku": "COAT", "location": "=north", "quantity": coats, "tax": "12", "limit": 5});
        let mut purchase = json!({
            "currency": "EUR", "lines": [line], "payment": "external", "hold_seconds": 9_000, "ship": true, "wallet_amount": "10",
        });
        replaces.into_iter().for_each(|hold| purchase["replaces"] = hold.into());
        self.send(&format!("PUT customers/ann/orders/{id}"), &purchase);
    }

    fn output(&self, arguments: &[&str]) -> String {
        let (code, text) = printed(&mut self.operate(arguments));
        assert_eq!(code, Some(0), "{arguments:?}: {text}");
        text
    }

    /// A CSV export with its rows sorted, and without the times.
    fn table(&self, name: &str) -> String {
        let timeless = |row: &str| {
            Vec::from_iter(row.split(',').map(|cell| if cell.ends_with('Z') { "TIME" } else { cell }))
                .join(",")
                + "\n"
        };
        let mut rows: Vec<String> =
            self.output(&["export", name]).trim_start_matches('\u{feff}').lines().map(timeless).collect();
        rows[1..].sort();
        rows.concat()
    }
}

#[test]
fn open_orders_in_euros_survive_a_restore_to_more_shards() {
    let mut shop = Shop::start(1);
    shop.buy("plain");
    shop.send("PUT items/COAT", &json!({"prices": {"EUR": "20"}, "locations": ["=north", "south"]}));
    shop.send(
        "PUT items/COAT/adjustments/a",
        &json!({"delta": 9, "location": "south", "reason": "delivery"}),
    );
    shop.send(
        "PUT customers/ann/adjustments/a",
        &json!({"delta": "50", "currency": "EUR", "reason": "gift"}),
    );
    let transfer = json!({"delta": 7, "from": "south", "location": "=north", "reason": "transfer"});
    shop.send("PUT items/COAT/adjustments/b", &transfer);
    shop.hold_coats("old", 2, None);
    // The scan has the changes so far, and only the ledger has the rest.
    expect(0, &mut shop.backup(&[]));
    shop.hold_coats("new", 4, Some("old"));
    shop.send("POST customers/ann/orders/new/capture", &json!({}));
    let one = json!([{"line": 0, "quantity": 1}]);
    shop.send("PUT customers/ann/orders/new/shipments/s", &json!({"lines": one, "reference": "@post"}));
    shop.send(
        "PUT customers/ann/orders/new/refunds/r",
        &json!({"lines": one, "unshipped": true, "reason": "late"}),
    );
    shop.hold_coats("open", 1, None);
    shop.send("PUT items/MUG", &json!({"for_sale": false}));
    let before = (shop.export(), READS.map(|path| shop.get(path)));
    expect(0, &mut shop.backup(&[]));
    let shows = |path, text| good(shop.plan.operator(0), "GET", path).contains(text);
    eventually("the metrics have the sale", || {
        shows("/metrics", "kassa_sold_by_currency_total{currency=\"EUR\"} 92")
    });
    assert!(shows("/lookup/item/COAT", "3 at =north") && shows("/lookup/user/ann", "30 EUR"));

    let told = expect(0, &mut shop.restore("new", &["--shards", "5", "--without-carts"]));
    assert!(told.contains("order \"open\" of \"ann\": 32 EUR, until"), "{told}");
    shop.switch("new", 1, 5);
    shop.send("PUT items/COAT/adjustments/b", &transfer);
    assert_eq!((shop.export(), READS.map(|path| shop.get(path))), before);
    check_exports(&shop);

    shop.send("PUT customers/ann/orders/new/shipments/rest", &json!({}));
    shop.send("POST customers/ann/orders/open/release", &json!({}));
    assert_eq!(shop.get("customers/ann")["balances"], json!({"EUR": "40"}));
    assert!(shop.output(&["audit"]).contains("with 2 checkouts\nthe books balance"));
    check_report(&shop);
    check_import(shop);
}

/// An empty cluster takes the exports, with each amount in its currency and each count at its location.
fn check_import(mut shop: Shop) {
    let tables = ["prices", "items", "locations", "customers", "balances"];
    for name in tables {
        fs::write(shop.path(&format!("{name}.csv")), shop.output(&["export", name])).unwrap();
    }
    let state = |shop: &Shop| {
        let (coat, ann) = (shop.get("items/COAT"), shop.get("customers/ann"));
        json!([
            coat["has_price"],
            coat["prices"],
            coat["locations"]["=north"]["on_hand"],
            ann["balance"],
            ann["balances"]
        ])
    };
    let before = state(&shop);
    shop.switch("empty", 1, 1);
    let url = format!("http://127.0.0.1:{}", shop.plan.http(0));
    for name in tables {
        let (file, flag) =
            (shop.path(&format!("{name}.csv")), (name == "locations").then_some("--force-counts"));
        expect(0, kassa().args(["import", &file, "--id", name, "--url", &url]).args(flag));
    }
    assert_eq!(state(&shop), before);
}

fn check_exports(shop: &Shop) {
    let tables =
        ["items", "prices", "locations", "balances", "shipments", "orders"].map(|name| shop.table(name));
    expect_test::expect![[""]].assert_eq(&tables.join("\n"));
    let entries = shop.table("entries");
    let is_shown =
        |row: &&str| ["time,", "shipped,", "order.refunded,"].iter().any(|part| row.contains(part));
    expect_test::expect![[""]].assert_eq(&Vec::from_iter(entries.lines().filter(is_shown)).join("\n"));
}

fn check_report(shop: &Shop) {
    // In this zone it is about noon, so that the test crosses no midnight.
    let hour: i32 =
        shop.get("customers/ann/orders/new")["created_at"].as_str().unwrap()[11..13].parse().unwrap();
    let zone = format!("--zone=Etc/GMT{:+}", hour - 12);
    let report: Value = serde_json::from_str(&shop.output(&["report", "--json", &zone])).unwrap();
    assert_eq!([&report["sold"], &report["currencies"]["EUR"]["sold"]], ["1", "92"]);
    let text = shop.output(&["report", &zone]);
    let rows = text.lines().skip(1).take_while(|row| !row.starts_with("incomplete"));
    expect_test::expect![[""]].assert_eq(&Vec::from_iter(rows).join("\n"));
}
