//! What is for sale after an import.

use super::Shop;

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
fn a_draft_is_off_sale_and_only_a_flag_puts_an_item_back() {
    let shop = Shop::start();
    shop.accepts("a", &products("active", "draft"));
    assert_eq!(shop.sells(), [true, false]);
    assert_eq!(shop.item("TEA"), ["3", "4"]);
    assert_eq!(shop.get("items/TEA", "name"), "Tea");

    let next_day = products("archived", "active").replace(",4,3", ",6,3.5");
    shop.reports("b", &next_day, "\"TEA\" is for sale in the file, but stays off sale");
    assert_eq!(shop.item("TEA"), ["3.5", "6"]);
    shop.accepts("b --for-sale=keep", &next_day);
    assert_eq!(shop.sells(), [false, false]);
    shop.accepts("b --for-sale=file", &next_day);
    assert_eq!(shop.sells(), [false, true]);
    shop.accepts("b --for-sale=all", &next_day);
    assert_eq!(shop.sells(), [true, true]);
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
fn a_note_counts_the_items_that_are_for_sale_without_units() {
    let (shop, untracked) = (Shop::start(), products("active", "active").replace("shopify", ""));
    shop.notes("a", &untracked, "2 rows (2-3), such as row 2: \"MUG\" is for sale, but has no units");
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
