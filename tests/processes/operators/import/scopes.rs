//! Imports with currencies and locations.

use super::{FEW_SHARDS, Shop, proxy_with, put, sell};
use crate::operators::form_at;
use kassa_contract::level::Level;
use kassa_testkit::{Plan, ask, good, scratch};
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
    let said = shop.import(name, &file, 0, "imported 130 items (130 new)");
    assert!(said.contains(r#"added the locations "berlin" (130 items), "leeds" (130 items)"#), "{said}");
    assert_eq!(shop.get("items/S0/adjustments/opening%40leeds", "delta"), "4");

    shop.put("items/S0/adjustments/broken", r#"{"delta": -1, "location": "leeds", "reason": "dropped"}"#);
    let before = shop.json("items/S0");
    shop.import(name, &file, 0, "imported 130 items (0 new)");
    assert_eq!(shop.json("items/S0"), before);
    assert_eq!(shop.listing("S0"), json!([{"EUR": "9.5", "GBP": "8"}, {"berlin": 10, "leeds": 3}]));

    // A refused count stops neither the price nor the other counts. The long name does not fit into an adjustment's id.
    let long = "x".repeat(128);
    let file = format!("sku,price,stock,location\nS0,7,11,berlin\nS0,,5,leeds\nS0,,2,{long}\n");
    let said =
        shop.import("opening --currency=EUR", &file, 1, "imported 0 items (0 new); 2 rows not imported");
    assert!(said.contains("2 rows without a price, so only the stock is set"), "{said}");
    assert!(said.contains(r#"row 3: the stock of item "S0" at "leeds" is unchanged (id_reused)"#), "{said}");
    assert_eq!(shop.listing("S0"), json!([{"EUR": "7", "GBP": "8"}, {"berlin": 10, "leeds": 3, long: 2}]));
}

#[test]
fn an_import_keeps_the_prices_that_its_file_lacks() {
    let shop = Shop::start();
    shop.import("a --currency=EUR", "sku,price\nMUG,9\n", 0, "imported 1 item (1 new)");
    let (pod, once) = (shop.port(), Once::new());
    let reprice = move || once.call_once(|| put(pod, "items/MUG", r#"{"prices": {"EUR": "10"}}"#));
    let (port, _) = proxy_with(pod, reprice, |_, _| None);
    let (code, _, said) = shop.import_at(port, "b --currency=GBP", "sku,price\nMUG,£8\n");
    assert_eq!(code, 0, "{said}");

    shop.import("c", "sku,stock\nMUG,3\n", 0, "imported 1 item (0 new)");
    let inventory = "Handle,SKU,COO,Leeds,York\nmug,MUG,,2,not stocked\ncup,CUP,,1,1\n";
    let said = shop.import("d", inventory, 1, "imported 1 item (0 new); 1 row not imported");
    assert!(said.contains("\"CUP\" does not exist") && said.contains("still has units of 1 item"), "{said}");
    assert_eq!(shop.listing("MUG"), json!([{"EUR": "10", "GBP": "8"}, {"Leeds": 2}]));
    assert_eq!(shop.json("items/MUG")["has_price"], false);
}

#[test]
fn an_export_that_is_given_a_currency_does_not_undo_sales() {
    let shop = Shop::start();
    shop.import("opening", "sku,price,stock\nLAMP,5,3\n", 0, "imported 1 item (1 new)");
    let file = shop.export_csv("items");
    sell(shop.port(), "1", "LAMP");
    shop.import("euros --currency=EUR", &file, 1, "imported 0 items (0 new); 1 item without the count");
    assert_eq!(shop.item("LAMP"), ["5", "2"]);
    assert_eq!(shop.listing("LAMP"), json!([{"EUR": "5"}, {}]));
}

#[test]
fn each_balance_is_opened_once() {
    let shop = Shop::start();
    let (name, file) = (
        "old --column=currency=currency",
        "customer,balance,currency\nc1,9,EUR\nc2,0,EUR\nc1,8,GBP\nc1,1,\n",
    );
    shop.import(name, file, 0, "imported 2 customers (2 new)");
    shop.put("customers/c1/adjustments/spent", r#"{"delta": "-9", "currency": "EUR", "reason": "payout"}"#);
    shop.import(name, file, 0, "imported 0 customers (0 new); 2 existed already");
    let refused = "imported 0 customers (0 new); 1 row not imported";
    shop.import("new --currency=EUR", "customer,balance\nc1,9\n", 1, refused);
    shop.import("new --currency=JPY", "customer,balance\nc1,500\n", 0, "imported 1 customer (0 new)");
    assert_eq!(shop.json("customers/c1")["balances"], json!({"EUR": "0", "GBP": "8", "JPY": "500"}));
    assert_eq!(shop.get("customers/c1", "balance"), "1");

    let file = "customer,balance,currency\nc3,5,EUR\n";
    shop.import("old --currency=", file, 0, "imported 1 customer (1 new)");
    shop.import("nightly", file, 0, "imported 0 customers (0 new); 1 existed already");
    assert_eq!(shop.json("customers/c3")["balances"], json!({}));
    shop.import("gift", "customer,balance,currency\nc2,5,GBP\n", 0, "imported 1 customer (0 new)");
    assert_eq!(shop.json("customers/c2")["balances"]["GBP"], "5");
    let said = shop.import(name, file, 1, refused);
    assert!(said.contains("got 5 without a currency"), "{said}");
}

#[test]
fn columns_are_ignored_only_where_an_import_continues_one_of_release_0_2_0() {
    let shop = Shop::start();
    let import = |name: &str, rows: &str| {
        let file = format!("sku,price,currency,location,stock\n{rows}");
        let (code, _, said) = shop.import_at(shop.port(), name, &file);
        assert_eq!(code, 0, "{said}");
        ["currency", "location"].map(|field| said.contains(&format!("--column {field}=\"{field}\" reads it")))
    };
    shop.import("new", "sku,price,currency,location,count\nNEW,9,EUR,x,3\n", 0, "imported 1 item (1 new)");
    assert_eq!(shop.listing("NEW"), json!([{"EUR": "9"}, {"x": 3}]));

    import("old --currency= --location=", "A,9,EUR,x,3\nB,9,EUR,x,3\nC,9,EUR,x,3\nD,9,EUR,x,3\nE,9,EUR,x,0");
    assert_eq!(import("nightly", "A,10,Euro,x,4\nB,9,Euro,X,3\nE,9,Euro,x,0\nF,1,Euro,x,1"), [true, true]);
    assert_eq!(shop.item("A"), ["10", "4"]);
    assert_eq!(shop.listing("A"), json!([{}, {}]));

    assert_eq!(import("pounds", "A,8,GBP,x,4"), [false, true]);
    assert_eq!(shop.item("A"), ["10", "4"]);
    assert_eq!(shop.listing("A"), json!([{"GBP": "8"}, {}]));

    assert_eq!(import("no-units", "E,9,EUR,x,1"), [true, false]);
    assert_eq!(import("flag --column=location=location", "B,9,EUR,x,3"), [false, false]);
    assert_eq!(import("id-twice", "D,9,EUR,x,3\nD,9,EUR,y,1"), [false, false]);
    assert_eq!(shop.listing("D"), json!([{"EUR": "9"}, {"x": 3, "y": 1}]));
}

#[test]
fn a_stray_quote_does_not_make_a_nightly_file_add_its_units_or_money_again() {
    let shop = Shop::start();
    let items = "sku,name,price,stock,weight,location\nA,Mug,9,3,1,berlin\n";
    shop.import("old --location=", items, 0, "imported 1 item (1 new)");
    let stray = r#""B","Pan 12"","7","10","900","berlin""#;
    let said = shop.import(
        "nightly --skip-bad-rows",
        &format!("{items}{stray}\n"),
        1,
        "imported 1 item (0 new); 1 bad row skipped",
    );
    assert!(said.contains("stray quote") && said.contains(r#""location" is ignored"#), "{said}");
    assert_eq!(shop.item("A"), ["9", "3"]);
    assert_eq!(shop.listing("A"), json!([{}, {}]));

    let customers = "customer,name,balance,points,currency\nann,Ann,5,0,EUR\n";
    shop.import("old --currency=", customers, 0, "imported 1 customer (1 new)");
    let stray = r#""bob","Bob\"","7","20","EUR""#;
    let (code, _, said) =
        shop.import_at(shop.port(), "nightly --skip-bad-rows", &format!("{customers}{stray}\n"));
    assert!(code == 1 && said.contains("stray quote") && said.contains(r#""currency" is ignored"#), "{said}");
    assert_eq!(shop.json("customers/ann")["balances"], json!({}));
}

#[test]
fn mixed_evidence_imports_nothing_and_asks_for_a_flag() {
    let shop = Shop::start();
    let asks = |file: &str, conflict: &str| {
        let said = shop.import("nightly", file, 2, "");
        assert!(said.contains(conflict) && said.contains("'' ignores it"), "{said}");
    };
    let file = "customer,balance,currency\nc1,5,EUR\nc2,7,EUR\n";
    shop.import("old --currency=", file, 0, "imported 2 customers (2 new)");
    shop.put("customers/c1/adjustments/gift", r#"{"delta": "1", "currency": "EUR", "reason": "gift"}"#);
    asks(file, r#"customer "c2" may get the same money twice"#);
    asks("customer,balance,currency\nc1,5,GBP\n", r#"customer "c1" may get"#);
    assert_eq!(shop.json("customers/c2")["balances"], json!({}));

    let file = "sku,price,stock,location\nA,9,3,berlin\nB,9,3,berlin\nC,9,3,berlin\n";
    shop.import("old --location=", file, 0, "imported 3 items (3 new)");
    shop.put("items/C", r#"{"locations": ["berlin"], "prices": {"GBP": "8"}}"#);
    asks(file, r#"item "A" may get the same units twice"#);
    asks("sku,price,currency\nA,9,EUR\nC,9,EUR\n", "unnamed prices no longer follow");
    shop.import("nightly --location=", file, 0, "imported 3 items (0 new)");
    assert_eq!(shop.listing("A"), json!([{}, {}]));
}

#[test]
fn a_rerun_without_flags_treats_a_column_as_the_first_run_did() {
    let shop = Shop::start();
    let file = "sku,price,stock,location\nLAMP,5,1,berlin\n";
    shop.import("old --location=", file, 0, "imported 1 item (1 new)");
    shop.put("items/LAMP/adjustments/last", r#"{"delta": -1, "reason": "sold"}"#);
    shop.import("old", file, 0, "imported 1 item (0 new)");
    assert_eq!(shop.item("LAMP"), ["5", "0"]);
    assert_eq!(shop.listing("LAMP"), json!([{}, {}]));

    // The first run of each file ends before the last row.
    let part = "sku,price,stock,location\nA,9,3,berlin\nB,9,3,\n";
    shop.import("new", part, 0, "imported 2 items (2 new)");
    shop.put("items/A/adjustments/found", r#"{"delta": 1, "reason": "found"}"#);
    shop.import("new", &format!("{part}C,9,2,berlin\n"), 0, "imported 3 items (1 new)");
    assert_eq!(shop.listing("C"), json!([{}, {"berlin": 2}]));

    let part = "customer,balance,currency\nc1,5,EUR\nc2,7,\n";
    shop.import("new", part, 0, "imported 2 customers (2 new)");
    shop.import("new", &format!("{part}c3,2,EUR\n"), 0, "imported 1 customer (1 new); 2 existed already");
    assert_eq!(shop.json("customers/c3")["balances"], json!({"EUR": "2"}));
}

#[test]
fn level_2_takes_a_file_as_before_and_asks_for_an_upgrade_for_more() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, &[FEW_SHARDS]);
    form_at(&plan, Level::LEDGER);
    let shop = Shop { _pods: plan.start_all(), plan, dir };

    let file = "sku,price,currency,stock,location\nMUG,9,EUR,3,A-12\n";
    let said = shop.import("opening --currency=EUR", file, 3, "");
    assert!(said.contains("level 3") && said.contains("kassa upgrade"), "{said}");
    let said = shop.import("opening --column=name=sku", file, 3, "");
    assert!(said.contains("level 4") && said.contains("kassa upgrade"), "{said}");
    assert_eq!(ask(shop.port(), "GET", "/v1/items/MUG").unwrap().0, 404);
    shop.import("opening", file, 0, "imported 1 item (1 new)");
    assert_eq!(shop.item("MUG"), ["9", "3"]);
    assert_eq!(shop.get("items/MUG/adjustments/opening", "delta"), "3");
}
