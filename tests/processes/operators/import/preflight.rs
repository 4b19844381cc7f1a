//! Rows that probably mean something that the cluster has already.

use super::{Shop, customers, sell};
use serde_json::json;

impl Shop {
    /// A shop whose lamp costs 4 euros, and has 10 units at the location `001`.
    fn with_lamp() -> Self {
        let shop = Self::start();
        shop.accepts("opening --currency=EUR --location=001", "sku,price,stock\nLAMP,4,10\n");
        shop
    }
}

#[test]
fn a_price_needs_the_currency_that_its_item_has() {
    let shop = Shop::with_lamp();
    // A spreadsheet may translate the booleans.
    shop.accepts("unedited", &shop.export_csv("items").replace("false", "FALSCH"));
    shop.refuses(
        "prices",
        "sku,price\nLAMP,4.90\nPOT,9\n",
        "give --currency with the one that the file is for, or --currency '' if",
    );
    shop.refuses("prices", "sku,price,currency\nLAMP,5,\n", "fill in the cell");
    let edited = shop.export_csv("items").replace("LAMP,,", "LAMP,4.90,") + "POT,9\r\n";
    shop.refuses("prices", &edited, "edit `kassa export prices` instead");
    shop.accepts("prices --currency=EUR", &edited);
    assert_eq!(shop.listing("LAMP")[0], json!({"EUR": "4.9"}));
    assert_eq!(shop.json("items/LAMP")["has_price"], false);

    shop.notes(
        "wallets",
        "customer,balance\nann,0\nbob,5\n",
        "row 3: \"bob\" gets an amount without a currency",
    );
    shop.notes("new", "sku,price\nCUP,3\n", "gets an amount without a currency");
    shop.accepts("unnamed --currency=", "sku,price\nPOT,6\n");
    shop.accepts("again", "sku,price\nPOT,7\n");
    assert_eq!(shop.get("items/POT", "price"), "7");
}

#[test]
fn a_count_needs_the_location_that_its_item_has() {
    let (shop, file) = (Shop::with_lamp(), "sku,stock\nLAMP,10\n");
    shop.refuses("count", file, "give --location with the one that the file is for, or --location '' if");
    assert_eq!(shop.get("items/LAMP", "on_hand"), "0");
    let edited = shop.export_csv("items").replace("LAMP,,0,0,0,0,", "LAMP,,0,0,0,10,");
    shop.refuses("count", &edited, "edit `kassa export locations` instead");
    shop.accepts("zero --force-counts", "sku,stock\nLAMP,0\n");
    shop.notes("new --currency=EUR", "sku,price,stock\nCUP,3,1\n", "gets units without a location");

    shop.accepts("count --location= --in-addition", file);
    shop.put(
        "items/LAMP/adjustments/van",
        r#"{"delta": 10, "from": "", "location": "001", "reason": "van"}"#,
    );
    shop.accepts("count", file);
    shop.refuses("after-transfer", file, "the row names no location");
    assert_eq!(shop.get("items/LAMP", "on_hand"), "0");

    shop.accepts("both --force-counts", "sku,stock,location\nLAMP,2,\nLAMP,18,001\n");
    assert_eq!(shop.get("items/LAMP", "on_hand"), "2");
}

#[test]
fn an_unnamed_location_that_has_run_out_is_filled_again() {
    let (shop, file) = (Shop::with_lamp(), "sku,price,stock\nLAMP,4,1\n");
    shop.accepts("monday --currency= --location= --in-addition", file);
    sell(shop.port(), "last", "LAMP");
    assert_eq!(shop.get("items/LAMP", "on_hand"), "0");
    shop.accepts("tuesday --force-counts", file);
    assert_eq!(shop.get("items/LAMP", "on_hand"), "1");

    // Only the first count takes a unit. The others fill the first page of entries.
    for night in 0..12 {
        shop.put(&format!("items/LAMP/adjustments/{night}"), r#"{"count": 0, "reason": "stocktake"}"#);
    }
    shop.accepts("delivery --force-counts", file);
    assert_eq!(shop.get("items/LAMP", "on_hand"), "1");
}

#[test]
fn a_variant_whose_id_changes_opens_no_second_item() {
    let (shop, name) = (Shop::start(), "a --ids-from-handles=missing-or-repeated --partial");
    let file = |rows: &str| {
        let rows = rows.replace('|', ",4,9,active\n");
        format!(
            "Handle,Option1 Value,Variant SKU,Variant Inventory Qty,Variant Price,Status\n{rows},4,9,active\n"
        )
    };
    shop.accepts(name, &file("hat,S,H1|cap,S,C1|cap,M,C1|map,S,"));
    let repeated = file("hat,S,H1|hat,M,H1");
    shop.refuses(name, &repeated, "imported as \"H1\"");
    shop.refuses(name, &file("cap,S,C1"), "imported as \"cap:S\"");
    for name in [name, "a --ids-from-handles=missing"] {
        shop.refuses(name, &file("map,S,M1"), "imported as \"map:S\"");
    }
    shop.accepts(name, &file("cap,S,cap:S|cap,L,C2"));
    shop.accepts(&format!("{name} --allow-similar-ids"), &repeated);
    shop.accepts(name, &repeated);
}

#[test]
fn a_second_spelling_of_a_location_in_one_file_needs_confirming() {
    let shop = Shop::start();
    let file = |location: &str| format!("sku,stock,location\nmug,1,berlin\ncap,1,{location}\n");
    shop.accepts("a", "sku,price\nmug,1\ncap,1\n");
    shop.refuses("a", &file("berlín"), "has 2 bad rows");
    shop.accepts("a", &file("berlin"));
    shop.refuses("b", &file("berlín"), "which may mean \"berlin\"");
    shop.refuses("b", &file("Berlin"), "give --allow-similar-ids");
    shop.refuses("b --verbatim-ids", &file("Berlin"), "which may mean \"berlin\"");
    shop.accepts("b --allow-similar-ids --force-counts", &file(" Berlin "));
    assert_eq!(shop.listing("cap")[1], json!({"berlin": 1, "Berlin": 1}));
}

#[test]
fn a_location_in_another_spelling_is_not_added() {
    let shop = Shop::with_lamp();
    let (export, meant) = (shop.export_csv("locations"), "which may mean \"001\"");
    for saved in [",1,", ",01/01/27,"] {
        shop.refuses("count --force-counts", &export.replace(",001,", saved), meant);
    }
    shop.refuses("count --location=1", "sku,stock\nLAMP,10\n", meant);
    shop.refuses("new --currency=EUR --location=1", "sku,price,stock\nCUP,3,1\n", meant);

    let file = "sku,stock,location\nLAMP,10,1\nLAMP,3,002\n";
    let summary = "1 item: 0 new, 0 changed, 1 unchanged; 1 row reported; 1 bad row skipped";
    shop.import("count --skip-bad-rows --in-addition", file, 1, summary);
    assert_eq!(shop.listing("LAMP")[1], json!({"001": 10}));
    shop.accepts("count --allow-similar-ids --in-addition", file);
    assert_eq!(shop.listing("LAMP")[1], json!({"001": 10, "002": 3, "1": 10}));
}

#[test]
fn an_id_in_another_spelling_opens_no_second_account() {
    let shop = Shop::start();
    let items = |ids: &str| format!("sku,price,stock\n{},1,1\n", ids.replace('|', ",1,1\n"));
    shop.accepts("a", &items("0042|1E5|+49|MUG-1|Café|tea pot|1-11|B"));
    let similar = items("42|100000|49|mug1|CAFE|tea_pot");
    shop.refuses("b", &similar, "has 6 bad rows");
    shop.refuses("b", &items("42"), "but \"0042\" does; correct the id, or give --allow-similar-ids");
    shop.accepts("b", &items("420|MUG-2|11-1|111|B-"));
    shop.notes("a", &items("B|b"), "stays apart from another spelling in the file");
    // The confirmation leaves the repair of other ids on.
    let untidy = format!("{similar} MUG-2 ,1,1\nCafe\u{301},1,1\n");
    shop.refuses("b --verbatim-ids", &untidy, "has 8 bad rows");
    shop.accepts("b --allow-similar-ids --force-counts", &untidy);
    shop.accepts("b", &similar);

    // The customers fill more than one page of the cluster's list.
    let file = customers(1001);
    shop.accepts("a", &file);
    shop.refuses("b", &file.to_uppercase(), "has 1001 bad rows");
}

#[test]
fn a_price_alone_opens_a_similar_id_only_in_another_letter_case() {
    let shop = Shop::start();
    shop.accepts("monday", "sku,price\n85123A,2.55\n0042,1\nMUG-1,1\n");
    shop.notes("tuesday", "sku,price\n85123a,6.77\n", r#"but "85123A" does; it is taken as a new id"#);
    assert_eq!([shop.item("85123A"), shop.item("85123a")], [["2.55", "0"], ["6.77", "0"]]);
    shop.refuses("spring", "sku,price\n42,2\n", "but \"0042\" does");
    assert!(shop.lacks("42"));

    // A row without units must not open the item that the id's other row would fill.
    let file = "sku,price,stock,location\nmug1,1,0,berlin\nmug1,1,5,leeds\nCUP,1,1,leeds\n";
    shop.import("both --skip-bad-rows", file, 1, "1 item: 1 new, 0 changed, 0 unchanged; 2 bad rows skipped");
    shop.refuses("place", "sku,price,stock,location\nPOT,1,0,Leeds\n", "which may mean \"leeds\"");

    shop.accepts("a", "customer,balance\nc0,5\n");
    shop.refuses("b", "customer,balance\nC0,0.01\n", "but \"c0\" does");
    shop.notes("b", "customer,balance\nC0,0\n", "it is taken as a new id");
}

#[test]
fn another_letter_case_gets_only_a_note_where_ids_are_told_apart_by_their_case() {
    let shop = Shop::start();
    let items = |ids: &str| format!("sku,price,stock\n{},1,5\n", ids.replace('|', ",1,5\n"));
    shop.accepts("a", &items("85123A|84997B|MUG-1|MUG 2|mug2"));
    shop.refuses("b", &items("85123a"), "but \"85123A\" does");
    shop.refuses("b", &items("85123a|CUP-1|cup1"), "but \"85123A\" does");
    shop.notes("b", &items("85123a|47566B|47566b"), "but \"85123A\" does; it is taken");
    shop.notes("c", &items("84997b"), "but \"84997B\" does; it is taken");
    assert_eq!(shop.item("84997b"), ["1", "5"]);
    shop.refuses("d", &items("mug1"), "but \"MUG-1\" does");
    shop.refuses("d", &items("MUG2"), "but \"MUG 2\" does");

    // The items' pairs say nothing about customers. The customers' pair is among more than one page of them.
    shop.accepts("a", &customers(1001));
    shop.refuses("b", "customer,balance\nC1,5\n", "but \"c1\" does");
    shop.put("customers/C999", "{}");
    shop.notes("b", "customer,balance\nC1,5\n", "but \"c1\" does; it is taken");
}
