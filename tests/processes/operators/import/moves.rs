//! An item gains no units because one of its counts is left out, and a dry run foresees what is left out.

use super::{Shop, proxy_with, sell};
use serde_json::json;
use std::sync::Once;

const MOVE: &str = "sku,location,stock\nLAMP,main,20\nLAMP,,0\nLAMP,leeds,8\n";

impl Shop {
    fn with_twenty_lamps() -> Self {
        let shop = Self::start();
        shop.accepts("opening --currency=EUR", "sku,price,stock\nLAMP,10,20\n");
        shop
    }

    fn lamps(&self) -> serde_json::Value {
        json!([self.json("items/LAMP")["available"], self.listing("LAMP")[1]])
    }
}

#[test]
fn a_move_waits_for_committed_units_and_its_advice_gives_the_right_number() {
    let shop = Shop::with_twenty_lamps();
    shop.commit("paid", "LAMP", 3);
    let (code, printed, said) = shop.import_at(shop.port(), "move --force-counts --dry-run --print", MOVE);
    assert!(
        code == 1 && printed.contains(r#""stock":0,"replaces":{},"resulting_stock":20}"#),
        "{printed}{said}"
    );
    shop.reports(
        "move --force-counts",
        MOVE,
        "If they lie elsewhere, ship them first, or count 3 here, and 3 fewer where they lie",
    );
    shop.reports("move --force-counts", MOVE, "also holds for warehouses that never share units");
    assert_eq!(shop.lamps(), json!([17, {}]));
    shop.accepts("move --force-counts", &MOVE.replace(",,0", ",,3").replace("main,20", "main,17"));
    assert_eq!(shop.lamps(), json!([0, {"main": 17, "leeds": 8}]));
}

#[test]
fn a_count_that_is_refused_during_the_write_stops_those_that_raise() {
    let shop = Shop::with_twenty_lamps();
    let (pod, once) = (shop.port(), Once::new());
    let order = r#"{"lines": [{"sku": "LAMP", "quantity": 3}], "currency": "EUR", "payment": "external", "hold_seconds": 900}"#;
    let hold = move || once.call_once(|| super::put(pod, "customers/ann/orders/1", order));
    let (code, _, said) = shop.import_at(proxy_with(pod, hold, |_, _| None).0, "move --force-counts", MOVE);
    assert!(code == 1 && said.contains("held or committed"), "{said}");
    assert_eq!(shop.lamps(), json!([17, {}]));
}

#[test]
fn a_skipped_row_stops_the_counts_that_raise_only_if_it_may_lower() {
    let shop = Shop::with_twenty_lamps();
    for row in ["LAMP,,none", "LAMP,,0,surplus", "LAMP,Total,0"] {
        let (code, _, said) = shop.import_at(
            shop.port(),
            "move --force-counts --skip-bad-rows --in-addition",
            &MOVE.replace("LAMP,,0", row),
        );
        assert!(code == 1 && said.contains("is not raised"), "{said}");
        assert_eq!(shop.lamps(), json!([20, {}]));
    }
    shop.import_at(
        shop.port(),
        "move --force-counts --skip-bad-rows",
        &MOVE.replace("leeds,8", "leeds,some"),
    );
    assert_eq!(shop.lamps(), json!([0, {"main": 20}]));
}

#[test]
fn units_that_were_sold_after_the_file_are_not_moved() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,stock\nLAMP,10,20\n");
    shop.write_file_at(MOVE, shop.now());
    sell(shop.port(), "1", "LAMP");
    for (name, report, lamps) in
        [("move", "has had units", 19), ("move --counted-at=file", "is not raised", 0)]
    {
        let (code, _, said) = shop.import_file(shop.port(), name);
        assert!(code == 1 && said.contains(report), "{said}");
        assert_eq!(shop.lamps(), json!([lamps, {}]));
    }
}

#[test]
fn a_location_that_never_had_units_is_guarded_like_a_new_one() {
    let (shop, file) = (Shop::with_twenty_lamps(), "sku,location,stock\nLAMP,main,20\n");
    shop.accepts("empty --force-counts", "sku,location,stock\nLAMP,main,0\n");
    shop.refuses("double --force-counts", file, "which this count would double");
    shop.accepts("further --in-addition", file);
    shop.accepts("sold-out --force-counts", "sku,location,stock\nLAMP,main,0\n");
    shop.accepts("delivery --force-counts", file);
    assert_eq!(shop.lamps(), json!([20, {"main": 20}]));
}

#[test]
fn a_17th_currency_is_left_out_and_stops_nothing() {
    let shop = Shop::start();
    let codes = "EUR GBP USD CHF SEK NOK DKK PLN CZK HUF RON CAD AUD NZD SGD";
    for (header, path, field) in
        [("sku,currency,price", "items", "prices"), ("customer,currency,balance", "customers", "balances")]
    {
        let rows = String::from_iter(codes.split(' ').map(|code| format!("A,{code},5\n")));
        shop.accepts("first", &format!("{header}\n{rows}"));
        for name in ["more --dry-run", "more", "more"] {
            let (code, _, said) =
                shop.import_at(shop.port(), name, &format!("{header}\nA,HKD,5\nA,MXN,5\nB,MXN,5\n"));
            assert!(code == 1 && said.contains("row 3: \"A\" has 16 currencies"), "{said}");
        }
        let [a, b] = ["A", "B"].map(|id| shop.json(&format!("{path}/{id}"))[field].clone());
        assert_eq!(json!([a["HKD"], a["MXN"], b["MXN"]]), json!(["5", null, "5"]));
    }
}
