//! Rows that probably mean something that the cluster has already.

use super::{Shop, customers, sell};
use serde_json::json;

const ONE_ITEM: &str = "imported 1 item (0 new)";

impl Shop {
    /// A shop whose lamp costs 4 euros, and has 10 units at the location `001`.
    fn with_lamp() -> Self {
        let shop = Self::start();
        shop.import(
            "opening --currency=EUR --location=001",
            "sku,price,stock\nLAMP,4,10\n",
            0,
            "imported 1 item (1 new)",
        );
        shop
    }

    #[track_caller]
    pub(super) fn refuses(&self, name: &str, file: &str, message: &str) {
        let said = self.import(name, file, 1, "");
        assert!(said.contains(message) && said.contains("nothing was imported"), "{said}");
    }

    #[track_caller]
    fn warns(&self, name: &str, file: &str, message: &str) {
        let (code, _, said) = self.import_at(self.port(), name, file);
        assert!(code == 0 && said.contains(message), "{said}");
    }
}

#[test]
fn a_price_needs_the_currency_that_its_item_has() {
    let shop = Shop::with_lamp();
    let export = shop.export_csv("items");
    // A spreadsheet may translate the booleans.
    shop.import("unedited", &export.replace("false", "FALSCH"), 0, ONE_ITEM);
    let edited = shop.export_csv("items").replace("LAMP,,", "LAMP,4.90,") + "POT,9\r\n";
    shop.refuses("prices", &edited, "give --currency EUR, or --currency '' if");
    shop.refuses("prices", "sku,price,currency\nLAMP,5,\n", "fill in the cell");
    shop.import("prices --currency=EUR", &edited, 0, "imported 2 items (1 new)");
    assert_eq!(shop.listing("LAMP")[0], json!({"EUR": "4.9"}));
    assert_eq!(shop.json("items/LAMP")["has_price"], false);

    shop.warns("wallets", "customer,balance\nann,0\nbob,5\n", "prices in named currencies (row 3)");
    shop.warns("euros --currency=EUR", "customer,balance\nbob,5\n", "keeps that money too");
    shop.warns("new", "sku,price\nCUP,3\n", "imported with --currency");
    shop.import("unnamed --currency=", "sku,price\nPOT,6\n", 0, ONE_ITEM);
    shop.warns("again", "sku,price\nPOT,7\n", "(row 2); those prices stay");
    assert_eq!(shop.get("items/POT", "price"), "7");

    let mixed = shop.export_csv("items").replace("LAMP,,", "LAMP,5,");
    shop.refuses("mixed", &mixed, "edit `kassa export prices` instead");
    let of_other_cluster = export.replace("LAMP,,", "LAMP,8,").replace("false", "true");
    shop.import("copy --force-counts", &of_other_cluster, 0, ONE_ITEM);
    assert_eq!(shop.get("items/LAMP", "price"), "8");
}

#[test]
fn a_count_needs_the_location_that_its_item_has() {
    let (shop, file) = (Shop::with_lamp(), "sku,stock\nLAMP,10\n");
    shop.refuses("count", file, "give --location \"001\", or --location '' if");
    assert_eq!(shop.get("items/LAMP", "on_hand"), "0");
    let edited = shop.export_csv("items").replace("LAMP,,0,0,0,0,", "LAMP,,0,0,0,10,");
    shop.refuses("count", &edited, "edit `kassa export locations` instead");
    shop.warns("zero", "sku,stock\nLAMP,0\n", "(row 2); the units at those locations stay");
    shop.warns("new --currency=EUR", "sku,price,stock\nCUP,3,1\n", "imported with --location");

    shop.import("count --location=", file, 0, ONE_ITEM);
    shop.put(
        "items/LAMP/adjustments/van",
        r#"{"delta": 10, "from": "", "location": "001", "reason": "van"}"#,
    );
    shop.import("count", file, 0, ONE_ITEM);
    shop.refuses("after-transfer", file, "the row names no location");
    assert_eq!(shop.get("items/LAMP", "on_hand"), "0");

    shop.import("both", "sku,stock,location\nLAMP,2,\nLAMP,18,001\n", 0, ONE_ITEM);
    assert_eq!(shop.get("items/LAMP", "on_hand"), "2");
    shop.warns("leeds --location=leeds", "sku,stock\nLAMP,2\n", "the unnamed location still has units");
}

#[test]
fn an_unnamed_location_that_has_run_out_is_filled_again() {
    let (shop, file) = (Shop::with_lamp(), "sku,price,stock\nLAMP,4,1\n");
    shop.import("monday --currency= --location=", file, 0, ONE_ITEM);
    sell(shop.port(), "last", "LAMP");
    assert_eq!(shop.get("items/LAMP", "on_hand"), "0");
    shop.import("tuesday", file, 0, ONE_ITEM);
    assert_eq!(shop.get("items/LAMP", "on_hand"), "1");

    // Only the first count takes a unit. The others fill the first page of entries.
    for night in 0..12 {
        shop.put(&format!("items/LAMP/adjustments/{night}"), r#"{"count": 0, "reason": "stocktake"}"#);
    }
    shop.import("delivery", file, 0, ONE_ITEM);
    assert_eq!(shop.get("items/LAMP", "on_hand"), "1");
}

#[test]
fn a_variant_whose_id_changes_opens_no_second_item() {
    let (shop, name) = (Shop::start(), "a --ids-from-handles=missing-or-repeated");
    let file = |rows: &str| {
        let rows = rows.replace('|', ",4,9\n");
        format!("Handle,Option1 Value,Variant SKU,Variant Inventory Qty,Variant Price\n{rows},4,9\n")
    };
    shop.import(name, &file("hat,S,H1|cap,S,C1|cap,M,C1|map,S,"), 0, "imported 4 items (4 new)");
    let repeated = file("hat,S,H1|hat,M,H1");
    shop.refuses(name, &repeated, "imported as \"H1\"");
    shop.refuses(name, &file("cap,S,C1"), "imported as \"cap:S\"");
    for name in [name, "a --ids-from-handles=missing"] {
        shop.refuses(name, &file("map,S,M1"), "imported as \"map:S\"");
    }
    shop.import(name, &file("cap,S,cap:S|cap,L,C2"), 0, "imported 2 items (1 new)");
    shop.import(&format!("{name} --allow-similar-ids"), &repeated, 0, "imported 2 items (2 new)");
    shop.import(name, &repeated, 0, "imported 2 items (0 new)");
}

#[test]
fn a_second_spelling_of_a_location_in_one_file_needs_confirming() {
    let shop = Shop::start();
    let file = |location: &str| format!("sku,stock,location\nmug,1,berlin\ncap,1,{location}\n");
    shop.import("a", "sku,price\nmug,1\ncap,1\n", 0, "imported 2 items (2 new)");
    shop.refuses("a", &file("berlín"), "has 2 faults");
    shop.import("a", &file("berlin"), 0, "imported 2 items (0 new)");
    shop.refuses("b", &file("berlín"), "which may mean \"berlin\"");
    shop.refuses("b", &file("Berlin"), "give --allow-similar-ids");
    shop.refuses("b --verbatim-ids", &file("Berlin"), "which may mean \"berlin\"");
    shop.import("b --allow-similar-ids", &file(" Berlin "), 0, "imported 2 items (0 new)");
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
    shop.import("count --skip-bad-rows", file, 1, "imported 1 item (0 new); 1 bad row skipped");
    assert_eq!(shop.listing("LAMP")[1], json!({"001": 10, "002": 3}));
    shop.import("count --allow-similar-ids", file, 0, ONE_ITEM);
    assert_eq!(shop.listing("LAMP")[1], json!({"001": 10, "002": 3, "1": 10}));
}

#[test]
fn an_id_in_another_spelling_opens_no_second_account() {
    let shop = Shop::start();
    let items = |ids: &str| format!("sku,price,stock\n{},1,1\n", ids.replace('|', ",1,1\n"));
    shop.import("a", &items("0042|1E5|+49|MUG-1|Café|tea pot|1-11|B"), 0, "imported 8 items (8 new)");
    let similar = items("42|100000|49|mug1|CAFE|tea_pot");
    shop.refuses("b", &similar, "has 6 faults");
    shop.refuses("b", &items("42"), "but \"0042\" does; correct the id, or give --allow-similar-ids");
    shop.import("b", &items("420|MUG-2|11-1|111|B-"), 0, "imported 5 items (5 new)");
    shop.warns("b", &items("B|b"), "another row has in another spelling (row 3)");
    // The confirmation leaves the repair of other ids on.
    let untidy = format!("{similar} MUG-2 ,1,1\nCafe\u{301},1,1\n");
    shop.refuses("b --verbatim-ids", &untidy, "but \"MUG-2\" does");
    shop.import("b --allow-similar-ids", &untidy, 0, "imported 8 items (6 new)");
    shop.import("b", &similar, 0, "imported 6 items (0 new)");

    // The customers fill more than one page of the cluster's list.
    let file = customers(1001);
    shop.import("a", &file, 0, "imported 1001 customers (1001 new)");
    shop.refuses("b", &file.to_uppercase(), "has 1001 faults");
}

#[test]
fn a_similar_id_without_units_or_money_gets_only_a_warning() {
    let shop = Shop::start();
    shop.import("monday", "sku,price\n85123A,2.55\n0042,1\nMUG-1,1\n", 0, "imported 3 items (3 new)");
    let said = shop.import("tuesday", "sku,price\n85123a,6.77\n", 0, "imported 1 item (1 new)");
    assert!(said.contains(r#"row 2: "85123a" is taken as a new item, although "85123A" exists"#), "{said}");
    assert_eq!([shop.item("85123A"), shop.item("85123a")], [["2.55", "0"], ["6.77", "0"]]);
    shop.warns("zero", "sku,price,stock\n42,1,0\n", "although \"0042\" exists");

    // A row without units must not open the item that the id's other row would fill.
    let file = "sku,price,stock,location\nmug1,1,0,berlin\nmug1,1,5,leeds\nCUP,1,1,leeds\n";
    shop.import("both --skip-bad-rows", file, 1, "imported 1 item (1 new); 2 bad rows skipped");
    shop.refuses("place", "sku,price,stock,location\nmug1,1,0,Leeds\n", "which may mean \"leeds\"");

    let file = customers(52);
    shop.import("a", &file, 0, "imported 52 customers (52 new)");
    shop.refuses("b", "customer,balance\nC0,0.01\n", "but \"c0\" does");
    let without_money = file.to_uppercase().replace(",5\n", ",0\n");
    let said = shop.import("b", &without_money, 0, "imported 52 customers (52 new)");
    assert!(said.contains("although \"c49\" exists") && said.contains("and 2 more rows"), "{said}");
}

#[test]
fn another_letter_case_gets_only_a_warning_where_ids_are_told_apart_by_their_case() {
    let shop = Shop::start();
    let items = |ids: &str| format!("sku,price,stock\n{},1,5\n", ids.replace('|', ",1,5\n"));
    shop.import("a", &items("85123A|84997B|MUG-1|MUG 2|mug2"), 0, "imported 5 items (5 new)");
    shop.refuses("b", &items("85123a"), "but \"85123A\" does");
    shop.refuses("b", &items("85123a|CUP-1|cup1"), "but \"85123A\" does");
    shop.warns("b", &items("85123a|47566B|47566b"), "although \"85123A\" exists");
    shop.warns("c", &items("84997b"), "although \"84997B\" exists");
    assert_eq!(shop.item("84997b"), ["1", "5"]);
    shop.refuses("d", &items("mug1"), "but \"MUG-1\" does");
    shop.refuses("d", &items("MUG2"), "but \"MUG 2\" does");

    // The items' pairs say nothing about customers. The customers' pair is among more than one page of them.
    shop.import("a", &customers(1001), 0, "imported 1001 customers (1001 new)");
    shop.refuses("b", "customer,balance\nC1,5\n", "but \"c1\" does");
    shop.put("customers/C999", "{}");
    shop.warns("b", "customer,balance\nC1,5\n", "although \"c1\" exists");
}
