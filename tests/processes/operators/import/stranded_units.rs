//! The nightly job names the products that kassa cannot sell, and the items that may have their units.

use super::Shop;
use super::nightly::JOB;
use serde_json::json;

const SHOPIFY: &str = "Handle,Title,Status,Option1 Value,Variant SKU,Variant Inventory Qty,Variant Price\n";
const OPENING: &str = "opening --currency=EUR";

impl Shop {
    fn move_units(&self, from: &str, to: &str, units: i64) {
        for (sku, delta) in [(from, -units), (to, units)] {
            self.put(
                &format!("items/{sku}/adjustments/move"),
                &json!({"delta": delta, "reason": "new id"}).to_string(),
            );
        }
    }
}

#[test]
fn the_note_on_items_without_units_names_50_and_counts_the_rest_also_among_many_notes() {
    let shop = Shop::start();
    let rows = |prefix: &str, status: &str| {
        String::from_iter(
            (10..63).map(|number| format!("{prefix}{number},,{status},,{prefix}{number},1,5\n")),
        )
    };
    // Each of these items gets a note on a line of its own.
    shop.accepts(OPENING, &format!("{SHOPIFY}{}", rows("OLD", "active")));
    shop.accepts(JOB, &format!("{SHOPIFY}{}", rows("OLD", "archived")));
    let said = shop.accepts(
        &format!("{JOB} --for-sale=keep"),
        &format!("{SHOPIFY}{}{}", rows("OLD", "active"), rows("A", "active")),
    );
    let named = Vec::from_iter((10..60).map(|number| format!("\"A{number}\""))).join(", ");
    assert!(
        said.contains(&format!(
            "53 rows (55-107): each of {named}, and 3 more is for sale, but has no units"
        )),
        "{said}"
    );
}

#[test]
fn a_product_that_returns_with_a_new_sku_gets_the_units_of_its_old_item() {
    let shop = Shop::start();
    let file = |status: &str, sku: &str| format!("{SHOPIFY}board,Board,{status},,{sku},9,49\n");
    let note = r#"without a row or now a parent: "OLD" with 9 available units. Only if such units belong to a product that now has another item, and were not recalled"#;
    shop.accepts(OPENING, &file("active", "OLD"));
    shop.accepts(JOB, &file("archived", "OLD"));
    let returned = file("active", "NEW");
    assert!(!shop.accepts(&format!("{JOB} --partial --dry-run"), &returned).contains("OLD"));
    for flags in [&format!("{JOB} --dry-run"), JOB, JOB] {
        shop.notes(flags, &returned, note);
    }
    shop.move_units("OLD", "NEW", 9);
    assert!(!shop.accepts(JOB, &returned).contains("OLD"));
    assert_eq!(shop.catalogue(), json!({"OLD": "EUR 49, 0 units, off sale", "NEW": "EUR 49, 9 units"}));
}

#[test]
fn an_archived_product_s_units_are_noted_in_the_run_that_creates_or_publishes_another() {
    let shop = Shop::start();
    let old = |status: &str| format!("{SHOPIFY}small-bowl,Small bowl,{status},,OLD,10,5\n");
    let with_new = |status: &str| format!("{}bowl,Bowl,{status},,NEW,10,5\n", old("archived"));
    let note = r#"unpublished in the file: "OLD" with 7 available units plus 3 committed units. Only if"#;
    shop.accepts(OPENING, &old("active"));
    shop.commit("paid", "OLD", 3);
    assert!(!shop.accepts(&format!("{JOB} --dry-run"), &old("archived")).contains("unpublished"));
    for status in ["draft", "active"] {
        shop.notes(JOB, &with_new(status), note);
        assert!(!shop.accepts(JOB, &with_new(status)).contains("unpublished"));
    }
}

#[test]
fn a_product_that_gets_variations_passes_its_units_on_to_one_of_them() {
    let shop = Shop::start();
    let header = "ID,Type,SKU,Published,Stock,Regular price,Parent";
    shop.accepts(OPENING, &format!("{header}\n10,simple,MUG,1,27,15,\n"));
    let file = format!("{header}\n10,variable,MUG,1,,,\n11,variation,GREY,1,27,15,MUG\n");
    for flags in [&format!("{JOB} --dry-run"), JOB] {
        shop.advises(
            flags,
            &file,
            "\"MUG\" is taken off sale with 27 available units, since its product has become a parent",
        );
    }
    shop.move_units("MUG", "GREY", 27);
    shop.accepts(JOB, &file);
    assert_eq!(shop.catalogue(), json!({"MUG": "EUR 15, 0 units, off sale", "GREY": "EUR 15, 27 units"}));
}

#[test]
fn units_that_come_back_to_a_parent_are_noted() {
    let shop = Shop::start();
    let header = "ID,Type,SKU,Published,Stock,Regular price,Parent";
    shop.accepts(OPENING, &format!("{header}\n10,simple,MUG,1,3,15,\n"));
    shop.commit("paid", "MUG", 3);
    let file = format!("{header}\n10,variable,MUG,1,,,\n11,variation,GREY,1,3,15,MUG\n");
    shop.advises(
        JOB,
        &file,
        "0 available units plus 3 committed units, since its product has become a parent",
    );
    shop.notes(JOB, &file, "ship or cancel the old item's open orders first");
    shop.put("customers/buyer/orders/paid/refunds/1", r#"{"unshipped": true, "reason": "cancelled"}"#);
    shop.notes(JOB, &file, r#"now a parent: "MUG" with 3 available units. Only if"#);
    shop.move_units("MUG", "GREY", 3);
    assert!(!shop.accepts(JOB, &file).contains("MUG"));
    assert_eq!(shop.catalogue(), json!({"MUG": "EUR 15, 0 units, off sale", "GREY": "EUR 15, 3 units"}));
}

fn shirts(small: &str, medium: &str) -> String {
    format!("{SHOPIFY}tee,Tee,active,S,{small},8,25\ntee,,,M,{medium},15,26\n")
}

#[test]
fn swapped_skus_are_reported_until_staff_have_renamed_both_items() {
    let shop = Shop::start();
    shop.accepts(OPENING, &shirts("TEE-1", "TEE-2"));
    shop.commit("paid", "TEE-1", 3);
    let swapped = shirts("TEE-2", "TEE-1");
    shop.import(JOB, &swapped, 1, "2 items: 0 new, 2 changed, 0 unchanged; 2 rows reported");
    let said = shop.import(JOB, &swapped, 1, "2 items: 0 new, 0 changed, 2 unchanged; 2 rows reported");
    expect_test::expect![[r#"
        kassa: reading items of a Shopify export: sku from "Variant SKU", price from "Variant Price", no stock, name from "Title", in EUR
        kassa: row 2: "TEE-2" is named "Tee - M" in kassa, but "Tee - S" in the file, and has 15 available units
        kassa: row 3: "TEE-1" is named "Tee - S" in kassa, but "Tee - M" in the file, and has 5 available units plus 3 committed units
        kassa: an item with another name in the file has a new title, or its SKU now means another product. For the same product, rename the item in the office or with PUT /v1/items/{sku}. For another product, keep the item off sale until you have taken these steps. First ship or cancel its open orders, and those of the new product's earlier item, since a count would include their units. Orders from before the change are for the old product, but those since the change may be for the new one, so check each order's time and price, whatever its packing slip says. Then rename the item, and count it in the office or with PUT /v1/items/{sku}/adjustments/{id}. --column name= turns this check off, and new items then get no name. To rename all items at once, give --column name="Title" for one run only
    "#]].assert_eq(&said);
    shop.put("customers/buyer/orders/paid/shipments/1", "{}");
    for (sku, name, count) in [("TEE-1", "Tee - M", 15), ("TEE-2", "Tee - S", 5)] {
        shop.put(&format!("items/{sku}"), &json!({"name": name}).to_string());
        shop.put(
            &format!("items/{sku}/adjustments/swap"),
            &json!({"count": count, "reason": "swapped"}).to_string(),
        );
    }
    shop.accepts(JOB, &swapped);
    assert_eq!(shop.catalogue(), json!({"TEE-1": "EUR 26, 15 units", "TEE-2": "EUR 25, 5 units"}));
}

#[test]
fn the_run_that_renames_all_items_reports_a_swap() {
    let shop = Shop::start();
    shop.accepts(OPENING, &shirts("TEE-1", "TEE-2"));
    shop.commit("paid", "TEE-1", 3);
    let swapped = shirts("TEE-2", "TEE-1");
    let flags = format!("{JOB} --column=name=Title");
    let summary = "2 items: 0 new, 2 changed, 0 unchanged; 2 rows reported";
    let foreseen =
        shop.import(&format!("{flags} --dry-run"), &swapped, 1, &format!("{summary}; nothing was imported"));
    let said = shop.import(&flags, &swapped, 1, summary);
    assert_eq!(foreseen, said);
    expect_test::expect![[r#"
        kassa: reading items of a Shopify export: sku from "Variant SKU", price from "Variant Price", no stock, name from "Title", in EUR
        kassa: price of "TEE-2" in EUR: from 26 to 25
        kassa: price of "TEE-1" in EUR: from 25 to 26
        kassa: row 2: "TEE-2" is renamed from "Tee - M" to "Tee - S", and has 15 available units
        kassa: row 3: "TEE-1" is renamed from "Tee - S" to "Tee - M", and has 5 available units plus 3 committed units
        kassa: no later run reports a renamed item. If its SKU now means another product, keep the item off sale until you have taken these steps. First ship or cancel its open orders, and those of the new product's earlier item, since a count would include their units. Orders from before the change are for the old product, but those since the change may be for the new one, so check each order's time and price, whatever its packing slip says. Then count the item in the office or with PUT /v1/items/{sku}/adjustments/{id}
    "#]].assert_eq(&said);
    shop.accepts(JOB, &swapped);
}
