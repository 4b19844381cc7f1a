//! Imports with currencies and locations.

use super::{FEW_SHARDS, Shop, proxy_with, put, sell};
use crate::operators::form_at;
use kassa_contract::level::Level;
use kassa_testkit::{Plan, good, scratch};
use serde_json::{Value, json};
use std::sync::Once;

impl Shop {
    pub(super) fn json(&self, path: &str) -> Value {
        serde_json::from_str(&good(self.port(), "GET", &format!("/v1/{path}"))).unwrap()
    }

    /// An item's prices, and its units on hand at each named location.
    pub(super) fn listing(&self, sku: &str) -> Value {
        let item = self.json(&format!("items/{sku}"));
        let locations = item["locations"].as_object().unwrap().iter();
        let units: Value = locations.map(|(id, units)| (id.clone(), units["on_hand"].clone())).collect();
        json!([item["prices"], units])
    }
}

#[test]
fn the_rows_of_an_item_take_effect_once_wherever_they_are_in_the_file() {
    let shop = Shop::start();
    let rows = |cells: &str| (0..130).map(|n| format!("S{n},{cells}\n")).collect::<String>();
    let file =
        format!("sku,price,currency,stock,location\n{}{}", rows("9.5,EUR,10,berlin"), rows("8,GBP,4,leeds"));
    let name = "opening";
    shop.notes(name, &file, r#"the counts are at "berlin" (130 rows), "leeds" (130 rows)"#);
    assert_eq!(shop.get("items/S0/adjustments/opening%40leeds", "delta"), "4");

    shop.put("items/S0/adjustments/broken", r#"{"delta": -1, "location": "leeds", "reason": "dropped"}"#);
    let before = shop.json("items/S0");
    shop.import(
        name,
        &file,
        0,
        "130 items: 0 new, 0 changed, 130 unchanged; 260 counts set before under this --id",
    );
    assert_eq!(shop.json("items/S0"), before);
    assert_eq!(shop.listing("S0"), json!([{"EUR": "9.5", "GBP": "8"}, {"berlin": 10, "leeds": 3}]));

    // A refused count stops neither the price nor the other forced counts. The long name does not fit into an adjustment's id.
    let long = "x".repeat(128);
    let file = format!("sku,price,stock,location\nS0,7,11,berlin\nS0,,5,leeds\nS0,,2,{long}\n");
    shop.reports(
        "opening --currency=EUR --force-counts",
        &file,
        r#"2 rows (2-3), such as row 2: "S0" at "berlin" has had another"#,
    );
    assert_eq!(shop.listing("S0"), json!([{"EUR": "7", "GBP": "8"}, {"berlin": 10, "leeds": 3, long: 2}]));
}

#[test]
fn an_import_keeps_the_prices_that_its_file_lacks() {
    let shop = Shop::start();
    shop.accepts("a --currency=EUR", "sku,price\nMUG,9\n");
    let (pod, once) = (shop.port(), Once::new());
    let reprice = move || once.call_once(|| put(pod, "items/MUG", r#"{"prices": {"EUR": "10"}}"#));
    let (port, _) = proxy_with(pod, reprice, |_, _| None);
    let (code, _, said) = shop.import_at(port, "b --currency=GBP", "sku,price\nMUG,£8\n");
    assert_eq!(code, 0, "{said}");

    shop.accepts("c", "sku,stock\nMUG,3\n");
    let inventory = "Handle,SKU,COO,Leeds,York\nmug,MUG,,2,not stocked\ncup,CUP,,1,1\n";
    shop.reports("d --in-addition", inventory, "\"CUP\" does not exist");
    assert_eq!(shop.listing("MUG"), json!([{"EUR": "10", "GBP": "8"}, {"Leeds": 2}]));
    assert_eq!(shop.json("items/MUG")["has_price"], false);
}

#[test]
fn an_export_that_is_given_a_currency_does_not_undo_sales() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,stock\nLAMP,5,3\n");
    let file = shop.export_csv("items");
    sell(shop.port(), "1", "LAMP");
    let file = file.replace("LAMP,5,", "LAMP,6,");
    shop.notes("euros --currency=EUR", &file, "has another on_hand in the shop, which stays");
    assert_eq!(shop.item("LAMP"), ["5", "2"]);
    assert_eq!(shop.listing("LAMP"), json!([{"EUR": "6"}, {}]));
}

#[test]
fn each_balance_is_opened_once() {
    let shop = Shop::start();
    let file = "customer,balance,currency\nc1,9,EUR\nc2,0,EUR\nc1,8,GBP\nc1,1,\n";
    shop.accepts("old", file);
    shop.put("customers/c1/adjustments/spent", r#"{"delta": "-9", "currency": "EUR", "reason": "payout"}"#);
    shop.import("old", file, 0, "2 customers: 0 new, 0 changed, 2 unchanged");
    shop.reports("new --currency=EUR", "customer,balance\nc1,9\n", "exists with a balance of 0");
    assert_eq!(shop.json("customers/c1")["balances"], json!({"EUR": "0", "GBP": "8"}));
    assert_eq!(shop.get("customers/c1", "balance"), "1");
    shop.accepts("gift", "customer,balance,currency\nc2,5,GBP\n");
    assert_eq!(shop.json("customers/c2")["balances"]["GBP"], "5");
}

#[test]
fn a_named_balance_beside_unnamed_money_needs_confirming() {
    let (shop, file) = (Shop::start(), "customer,balance,currency\nann,5,EUR\n");
    shop.accepts("old --currency=", file);
    shop.refuses("new", file, "give --currency '' if it is the same money, or --in-addition");
    shop.import("new --currency=", file, 0, "1 customer: 0 new, 0 changed, 1 unchanged");
    shop.accepts("zero", "customer,balance,currency\nann,0,EUR\n");
    assert_eq!(shop.json("customers/ann")["balances"], json!({}));
    shop.accepts("gift --in-addition", "customer,balance,currency\nann,3,GBP\n");

    shop.put("customers/ann/adjustments/spent", r#"{"delta": "-5", "reason": "payout"}"#);
    shop.refuses("old", file, "this balance would double");
    assert_eq!(shop.json("customers/ann")["balances"], json!({"GBP": "3"}));
}

#[test]
fn a_new_location_beside_unnamed_units_needs_confirming() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,stock\nA,10,100\nB,10,100\n");
    let berlin = "sku,stock,location\nA,3,berlin\n";
    shop.refuses(
        "berlin",
        berlin,
        "if they are the same units, give --location ''. If they are further ones",
    );
    shop.refuses("berlin", "Handle,SKU,COO,Leeds,York\na,A,,1,2\n", "transfer them to their locations");
    shop.accepts("none --force-counts", "sku,stock,location\nB,0,york\n");
    shop.accepts("berlin --in-addition", berlin);
    shop.accepts("berlin-again --force-counts", berlin);
    assert_eq!(
        (shop.get("items/A", "on_hand"), shop.listing("A")),
        ("100".into(), json!([{}, {"berlin": 3}]))
    );

    shop.accepts("moved --force-counts", "sku,stock,location\nB,0,\nB,100,berlin\n");
    assert_eq!(shop.get("items/B", "on_hand"), "0");
}

#[test]
fn a_column_of_currencies_is_read_whatever_the_shop_has() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price\nA,10\nB,20\nC,30\n");
    shop.accepts("dollars", "sku,price,currency\nA,10,USD\nB,20,USD\nC,35,USD\n");
    assert_eq!((shop.get("items/C", "price"), shop.listing("C")), ("30".into(), json!([{"USD": "35"}, {}])));
}

#[test]
fn a_rerun_adds_nothing_that_the_first_run_has_set_elsewhere() {
    let shop = Shop::start();
    let file = "sku,price,stock,location\nLAMP,5,1,berlin\n";
    shop.accepts("old --location=", file);
    shop.put("items/LAMP/adjustments/last", r#"{"delta": -1, "reason": "sold"}"#);
    shop.refuses("old", file, "was counted without a location under this --id");
    assert_eq!(shop.item("LAMP"), ["5", "0"]);
    assert_eq!(shop.listing("LAMP"), json!([{}, {}]));

    // The first run of each file ends before the last row.
    let part = "sku,price,stock,location\nA,9,3,berlin\nB,9,3,\n";
    shop.accepts("new", part);
    shop.put("items/A/adjustments/found", r#"{"delta": 1, "reason": "found"}"#);
    shop.accepts("new", &format!("{part}C,9,2,berlin\n"));
    assert_eq!(shop.listing("C"), json!([{}, {"berlin": 2}]));

    let part = "customer,balance,currency\nc1,5,EUR\nc2,7,\n";
    shop.accepts("new", part);
    shop.accepts("new", &format!("{part}c3,2,EUR\n"));
    assert_eq!(shop.json("customers/c3")["balances"], json!({"EUR": "2"}));
}

#[test]
fn level_2_takes_what_it_can_store_and_asks_for_an_upgrade_for_more() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, &[FEW_SHARDS]);
    form_at(&plan, Level::LEDGER);
    let shop = Shop { _pods: plan.start_all(), plan, dir };

    let file = "sku,price,currency,stock,location,name\nMUG,9,EUR,3,A-12,Mug\n";
    shop.refuses("opening", file, "needs cluster level 3; run `kassa upgrade`");
    shop.refuses("opening --currency= --location= --column=name=name", file, "needs cluster level 4");
    assert!(shop.lacks("MUG"));
    shop.notes("opening --currency= --location=", file, "gets no name, which needs cluster level 4");
    assert_eq!(shop.get("items/MUG/adjustments/opening", "delta"), "3");
    shop.accepts("stocktake --force-counts", "sku,stock\nMUG,5\n");
    assert_eq!(shop.item("MUG"), ["9", "5"]);

    let shopify = "Handle,Status,Variant SKU,Variant Price\na,draft,NEW,1\nb,active,CUP,2\n";
    shop.notes("shopify --partial", shopify, "\"NEW\" is skipped");
    assert!(shop.lacks("NEW") && !shop.lacks("CUP"));
    shop.refuses(
        "shopify --partial",
        &shopify.replace("draft", ""),
        "has no status in the file, and needs cluster level 3",
    );
    assert!(shop.lacks("NEW"));
}
