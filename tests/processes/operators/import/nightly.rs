//! The reports of the manual's nightly job, and what comes of their advice.

use super::{Shop, sell};
use kassa_testkit::{expect, project, read};
use serde_json::json;
use std::process::Command;

const HEADER: &str = "Handle,Title,Status,Variant SKU,Variant Price\n";
const LAMP: &str = "lamp,Lamp,active,LAMP-1,50\n";
const MUG: &str = "mug,Mug,active,MUG,7\n";
pub(super) const JOB: &str = "nightly --currency=EUR --ids-from-handles=missing --column=stock=";

impl Shop {
    fn with_lamp_and_mug() -> Self {
        let shop = Self::start();
        shop.notes(JOB, &format!("{HEADER}{LAMP}{MUG}"), "created: \"LAMP-1\", \"MUG\"\n");
        shop.accepts("opening", "sku,location,stock\nLAMP-1,,2\nLAMP-1,berlin,8\n");
        shop
    }

    /// Runs the commands under "Move units to a new item".
    fn move_units_as_in_manual(&self) {
        let manual = read(&project("docs/shopify-woocommerce.md"));
        let (_, section) = manual.split_once("### Move units to a new item").unwrap();
        let (commands, _) = section.split_once("```sh").unwrap().1.split_once("```").unwrap();
        let commands = commands.replace("localhost:7900", &format!("127.0.0.1:{}", self.port()));
        expect(0, Command::new("sh").args(["-ec", &commands]));
    }
}

#[test]
fn the_item_of_a_changed_sku_is_reported_until_staff_have_moved_its_units() {
    let shop = Shop::with_lamp_and_mug();
    shop.commit("paid", "LAMP-1", 1);
    let file = format!("{HEADER}lamp,Lamp,active,DL-27,65\nmug,Mug,active,MUG,0\n");
    let summary = "2 items: 1 new, 1 changed, 0 unchanged; 1 item without a row reported";
    let foreseen =
        shop.import(&format!("{JOB} --dry-run"), &file, 1, &format!("{summary}; nothing was imported"));
    let said = shop.import(JOB, &file, 1, summary);
    assert_eq!(foreseen, said);
    expect_test::expect![[r#"
        kassa: reading items of a Shopify export: sku from "Variant SKU", price from "Variant Price", no stock, name from "Title", in EUR
        kassa: row 2: "DL-27" is for sale, but has no units; enter its delivery in the office or with PUT /v1/items/{sku}/adjustments/{id}
        kassa: created: "DL-27"
        kassa: price of "MUG" in EUR: from 7 to 0
        kassa: no row names "LAMP-1", which is on sale with 9 available units (1 without a location, 8 at "berlin") plus 1 committed unit
        kassa: an item that no row names stays on sale at its old price. If the export came in several files, join them under one header. If the product is gone or has a new id, take the item off sale in the office or with PUT /v1/items/{sku}. For a new id, also ship or cancel the old item's open orders first, since a count of the new item would include their units. Then give the new item the old one's locations, and move the available units by two adjustments with "delta" at each location. If the new item has units already, count it instead of adding to it. --partial says that the file has only a part of what the shop sells, and turns this check off
    "#]].assert_eq(&said);
    assert_eq!(shop.catalogue()["LAMP-1"], "EUR 50, 2 units, 8 at berlin");

    shop.put("items/LAMP-1", r#"{"for_sale": false}"#);
    shop.put("customers/buyer/orders/paid/shipments/1", "{}");
    // A repeat moves nothing twice.
    shop.move_units_as_in_manual();
    shop.move_units_as_in_manual();
    assert!(!shop.accepts(JOB, &file).contains("LAMP-1"));
    let items = json!({
        "LAMP-1": "EUR 50, 0 units, 0 at berlin, off sale", "DL-27": "EUR 65, 1 units, 8 at berlin", "MUG": "EUR 0, 0 units",
    });
    assert_eq!(shop.catalogue(), items);
}

#[test]
fn a_new_item_that_has_got_the_file_s_count_is_counted_and_gets_no_further_units() {
    let shop = Shop::start();
    let file =
        |sku: &str| format!("Status,Variant SKU,Variant Price,Variant Inventory Qty\nactive,{sku},50,10\n");
    shop.accepts("opening", &file("OLD"));
    sell(shop.port(), "1", "OLD");
    shop.advises("opening", file("NEW"), "If the new item has units already, count it instead");
    shop.put("items/OLD", r#"{"for_sale": false}"#);
    shop.put("items/OLD/adjustments/move", r#"{"delta": -9, "reason": "new SKU"}"#);
    shop.put("items/NEW/adjustments/move", r#"{"count": 9, "reason": "new SKU"}"#);
    shop.accepts("opening", &file("NEW"));
    assert_eq!(shop.catalogue(), json!({"OLD": "50, 0 units, off sale", "NEW": "50, 9 units"}));
}

#[test]
fn an_export_in_several_files_is_joined_or_is_partial() {
    let shop = Shop::with_lamp_and_mug();
    let first = format!("{HEADER}{LAMP}");
    shop.advises(JOB, &first, "If the export came in several files, join them under one header");
    shop.accepts(JOB, &format!("{first}{MUG}"));
    shop.accepts(&format!("{JOB} --partial"), &first);
}

#[test]
fn a_row_whose_id_cannot_be_read_is_to_be_corrected_first() {
    let shop = Shop::with_lamp_and_mug();
    let job = format!("{JOB} --skip-bad-rows");
    for row in ["lamp,Lamp,active,LAMP\u{200b}-1,50\n", "lamp,Lamp, tall,active,LAMP-1,50\n"] {
        let (code, _, said) = shop.import_at(shop.port(), &job, &format!("{HEADER}{MUG}{row}"));
        let (first_advice, _) = said.split_once("join them").unwrap();
        assert!(code == 1 && first_advice.contains("no id can be read in row 3"), "{said}");
    }
    shop.accepts(&job, &format!("{HEADER}{MUG}{LAMP}"));

    // A parent needs no id.
    let file = "Type,SKU,Published,Regular price\nvariable,,1,\nsimple,MUG,1,7\n";
    let (_, _, said) = shop.import_at(shop.port(), "nightly --currency=EUR", file);
    assert!(said.contains("no row names \"LAMP-1\"") && !said.contains("no id can be read"), "{said}");
}

#[test]
fn a_product_that_is_marked_as_out_of_stock_is_reported_until_it_is_counted_and_is_noted_when_it_is_back() {
    let shop = Shop::start();
    let file = "ID,Type,SKU,Published,In stock?,Stock,Regular price\n1,simple,CAKE,1,0,,20\n";
    shop.accepts(JOB, file);
    shop.put("items/CAKE/adjustments/large", r#"{"count": 9999, "reason": "not tracked"}"#);
    shop.commit("paid", "CAKE", 2);
    shop.advises(JOB, file, "9997 available units; count it as 0 plus its held and committed units");
    shop.advises(
        JOB,
        file,
        "Its open orders have 2 committed units: if you cannot ship them all, first cancel",
    );
    shop.put("items/CAKE/adjustments/none", r#"{"count": 2, "reason": "out of stock"}"#);
    shop.accepts(JOB, file);
    assert_eq!(shop.json("items/CAKE")["available"], 0);

    let back_in_stock = file.replace(",1,0,,", ",1,1,,");
    for _night in 0..2 {
        shop.notes(
            JOB,
            &back_in_stock,
            "\"CAKE\" is marked as in stock in the file, but has no units; count its units",
        );
    }
    shop.put("items/CAKE/adjustments/baked", r#"{"count": 12, "reason": "in stock"}"#);
    assert!(!shop.accepts(JOB, &back_in_stock).contains("CAKE"));
    assert_eq!(shop.json("items/CAKE")["available"], 10);
}

#[test]
fn the_inventory_finds_the_variants_whose_options_are_linked_to_metafields() {
    let shop = Shop::start();
    let rows = |row: fn(usize) -> String| String::from_iter((0..150).map(row));
    let products = rows(|size| format!("shirt,light-blue,{size}-5,Cotton,,20,active\n"));
    let options = "Handle,Option1 Value,Option2 Value,Option3 Value";
    let flag = "--ids-from-handles=missing";
    shop.accepts(
        &format!("products {flag}"),
        &format!("{options},Variant SKU,Variant Price,Status\n{products}"),
    );
    let inventory = rows(|size| format!("shirt,Light blue,{size}.5,Cotton,,,{size},3\n"));
    let inventory = format!("{options},SKU,COO,Shop,Depot\n{inventory}");
    let said = shop.import(
        &format!("inventory {flag}"),
        &inventory,
        0,
        "150 items: 0 new, 150 changed, 0 unchanged",
    );
    assert!(
        said.contains(r#""shirt:Light blue:0.5:Cotton" means the item "shirt:light-blue:0-5:Cotton""#),
        "{said}"
    );
    let repeat = "150 items: 0 new, 0 changed, 150 unchanged; 300 counts set before under this --id";
    shop.import(&format!("inventory {flag}"), &inventory, 0, repeat);
    assert_eq!(shop.catalogue()["shirt:light-blue:149-5:Cotton"], "20, 0 units, 3 at Depot, 149 at Shop");
}

#[test]
fn a_label_that_could_mean_two_items_is_counted_once_its_row_has_the_item_s_id() {
    let shop = Shop::start();
    let flag = "opening --ids-from-handles=missing";
    shop.accepts(
        flag,
        "Handle,Status,Option1 Value,Variant SKU,Variant Price\ntee,active,orange,,10\ntee,,orange-1,,30\n",
    );
    let inventory = |rust: &str, orange: &str| {
        format!("Handle,Option1 Value,SKU,COO,Shop\ntee,Rust,{rust},,2\ntee,Orange,{orange},,50\n")
    };
    shop.advises(
        flag,
        inventory("", ""),
        r#""tee:orange" or "tee:orange-1"; write the id of its item into its cell "SKU""#,
    );
    assert_eq!(shop.catalogue(), json!({"tee:orange": "10, 0 units", "tee:orange-1": "30, 0 units"}));
    shop.accepts(flag, &inventory("tee:orange", "tee:orange-1"));
    let counted = json!({"tee:orange": "10, 0 units, 2 at Shop", "tee:orange-1": "30, 0 units, 50 at Shop"});
    assert_eq!(shop.catalogue(), counted);
}
