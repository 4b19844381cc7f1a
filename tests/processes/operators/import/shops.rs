//! What is for sale after an import.

use super::Shop;
use serde_json::json;

fn products(mug: &str, tea: &str) -> String {
    format!(
        "Handle,Title,Status,Variant SKU,Variant Inventory Tracker,Variant Inventory Qty,Variant Price\n\
         mug,Mug,{mug},MUG,shopify,5,7\ntea,Tea,{tea},TEA,shopify,4,3\n"
    )
}

impl Shop {
    fn sells(&self) -> [bool; 2] {
        ["MUG", "TEA"].map(|sku| self.json(&format!("items/{sku}"))["for_sale"] == true)
    }
}

#[test]
fn a_draft_goes_on_sale_once_it_is_published_and_only_a_flag_ends_a_recall() {
    let (shop, both) = (Shop::start(), products("active", "active"));
    shop.accepts("a", &products("active", "draft"));
    assert_eq!(shop.sells(), [true, false]);
    assert_eq!(shop.item("TEA"), ["3", "4"]);
    assert_eq!(shop.get("items/TEA", "name"), "Tea");

    shop.notes("a", &products("archived", "active"), "put on sale: \"TEA\"\n");
    assert_eq!(shop.sells(), [false, true]);
    shop.put("items/TEA", r#"{"for_sale": false}"#);
    for name in ["a", "a --for-sale=all"] {
        // Each item needs a decision of its own, so each is named.
        for sku in ["MUG", "TEA"] {
            shop.reports(name, &both, &format!("put \"{sku}\" on sale in the office"));
        }
    }
    shop.accepts("a --for-sale=keep", &both);
    assert_eq!(shop.sells(), [false, false]);
    shop.notes("a --for-sale=file", &both, "put on sale: \"MUG\", \"TEA\"\n");
    assert_eq!(shop.sells(), [true, true]);

    let export = shop.export_csv("items");
    shop.put("items/TEA", r#"{"for_sale": false}"#);
    shop.refuses("d", &export, "which ends recalls");
    shop.notes("d --overwrite", &export, "put on sale: \"TEA\"\n");
}

#[test]
fn an_item_that_was_on_sale_for_a_moment_is_no_draft() {
    let shop = Shop::start();
    shop.put("items/MUG", r#"{"price": "7"}"#);
    shop.put("items/TEA", r#"{"price": "3", "for_sale": false}"#);
    shop.now();
    shop.put("items/MUG", r#"{"for_sale": false}"#);
    // These entries fill the first page of the statement.
    (0..12).for_each(|n| shop.put("items/TEA", &format!(r#"{{"name": "Tea {n}"}}"#)));
    shop.accepts("till --for-sale=keep --partial", &products("active", "active"));
    assert_eq!(shop.sells(), [false, true]);
}

#[test]
fn the_inventory_skips_the_drafts_that_the_products_have_skipped() {
    let (shop, inventory) =
        (Shop::start(), "Handle,SKU,Location,Available\nmug,MUG,Leeds,2\ntea,TEA,Leeds,1\n");
    shop.accepts("products --published-only --column=stock=", &products("active", "draft"));
    shop.reports("inventory", inventory, "\"TEA\" does not exist");
    shop.notes("inventory --published-only", inventory, "\"TEA\" does not exist, and is skipped");
    assert!(shop.lacks("TEA") && shop.listing("MUG")[1]["Leeds"] == 2 && shop.item("MUG") == ["7", "0"]);
}

#[test]
fn published_only_creates_no_draft_and_takes_an_existing_one_off_sale() {
    let shop = Shop::start();
    shop.import(
        "a --published-only",
        &products("active", "draft"),
        0,
        "1 item: 1 new, 0 changed, 0 unchanged",
    );
    assert!(shop.lacks("TEA"));
    shop.accepts("b --published-only", &products("draft", "active").replace(",5,7", ",9,9"));
    assert_eq!(shop.sells(), [false, true]);
    assert_eq!(shop.item("MUG"), ["7", "5"]);
}

#[test]
fn a_note_names_the_items_that_are_for_sale_without_units() {
    let (shop, untracked) = (Shop::start(), products("active", "active").replace("shopify", ""));
    shop.notes("a", &untracked, "2 rows (2-3): each of \"MUG\", \"TEA\" is for sale, but has no units");
    assert_eq!(shop.item("MUG"), ["7", "0"]);
    shop.accepts("a --stock-status=false", &untracked);
    assert!(!shop.accepts("b", &untracked).contains("has no units"));
    assert_eq!(shop.item("MUG"), ["7", "5"]);
}

#[test]
fn for_sale_may_be_the_only_column_beside_sku() {
    let shop = Shop::start();
    shop.accepts("a", "sku,price,for_sale\nMUG,7,true\nTEA,3,no\n");
    let file = "sku,for_sale\nMUG,FALSE\nTEA,1\n";
    shop.reports("b", file, "stays off sale");
    assert_eq!(shop.sells(), [false, false]);
    shop.accepts("b --for-sale=file", file);
    assert_eq!(shop.sells(), [false, true]);
    shop.reports("c", "sku,for_sale\nPOT,false\n", "\"POT\" does not exist");
    shop.refuses("c", "sku,for_sale\nMUG,maybe\n", "neither true nor false");
    assert!(shop.lacks("POT"));
}

#[test]
fn a_product_without_a_price_or_a_parent_is_taken_off_sale_until_staff_put_it_back() {
    let shop = Shop::start();
    let header = "ID,Type,SKU,Published,Stock,Regular price,Parent";
    let simple = format!("{header}\n1,simple,MUG,1,5,7,\n2,simple,TEA,1,4,3,\n");
    let changed = format!("{header}\n1,simple,MUG,1,5,,\n2,variable,TEA,1,,,\n3,variation,TEA-S,1,4,3,TEA\n");
    shop.accepts("opening", &simple);
    shop.accepts("nightly --column=stock= --for-sale=all", &changed);
    assert_eq!(shop.sells(), [true, true]);
    shop.reports("nightly --column=stock=", &changed, "taken off sale: \"MUG\", \"TEA\"\n");
    assert_eq!(shop.sells(), [false, false]);
    assert_eq!([shop.item("MUG"), shop.item("TEA")], [["7", "5"], ["3", "4"]]);

    shop.reports("nightly --column=stock=", &simple, "put \"MUG\" on sale in the office");
    assert_eq!(shop.sells(), [false, false]);
}

#[test]
fn not_stocked_takes_the_units_that_have_moved_elsewhere() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,stock,location\nMUG,7,12,Shop\n");
    let moved = "Handle,SKU,COO,Shop,Depot,Fair\nmug,MUG,,not stocked,12,not stocked\n";
    shop.reports("inventory", moved, "has had units");
    assert_eq!(shop.listing("MUG")[1], json!({"Shop": 12}));
    shop.accepts(&format!("inventory --counted-at={}", shop.now()), moved);
    assert_eq!(shop.listing("MUG")[1], json!({"Shop": 0, "Depot": 12}));
}
