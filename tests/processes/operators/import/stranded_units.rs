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
    let note = r#"off sale, and without a row: "OLD" with 9 available units. Only if an item without units is the same product as one of these, and that was not recalled"#;
    shop.accepts(OPENING, &file("active", "OLD"));
    shop.accepts(JOB, &file("archived", "OLD"));
    let returned = file("active", "NEW");
    assert!(!shop.accepts(&format!("{JOB} --partial --dry-run"), &returned).contains("OLD"));
    // A draft has nothing to sell yet, but its publication does.
    assert!(!shop.accepts(&format!("{JOB} --dry-run"), &file("draft", "NEW")).contains("OLD"));
    shop.notes(&format!("{JOB} --dry-run"), &returned, note);
    shop.accepts(JOB, &file("draft", "NEW"));
    shop.notes(JOB, &returned, note);
    assert!(!shop.accepts(JOB, &returned).contains("OLD"));
    shop.move_units("OLD", "NEW", 9);
    assert_eq!(shop.catalogue(), json!({"OLD": "EUR 49, 0 units, off sale", "NEW": "EUR 49, 9 units"}));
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
fn swapped_skus_are_reported_until_staff_have_renamed_both_items() {
    let shop = Shop::start();
    let file = |small: &str, medium: &str| {
        format!("{SHOPIFY}tee,Tee,active,S,{small},2,25\ntee,,,M,{medium},27,26\n")
    };
    shop.accepts(OPENING, &file("TEE-1", "TEE-2"));
    let swapped = file("TEE-2", "TEE-1");
    shop.import(JOB, &swapped, 1, "2 items: 0 new, 2 changed, 0 unchanged; 2 rows reported");
    let said = shop.import(JOB, &swapped, 1, "2 items: 0 new, 0 changed, 2 unchanged; 2 rows reported");
    expect_test::expect![[r#"
        kassa: reading items of a Shopify export: sku from "Variant SKU", price from "Variant Price", no stock, name from "Title", in EUR
        kassa: 2 rows (2-3): "TEE-1" and "TEE-2" have each other's names in the file, so their SKUs may have been swapped; rename "TEE-1" to "Tee - M" and "TEE-2" to "Tee - S" in the office or with PUT /v1/items/{sku}, which ends this report. If the SKUs were swapped, also count both items in the office or with PUT /v1/items/{sku}/adjustments/{id}
    "#]].assert_eq(&said);
    for (sku, name, count) in [("TEE-1", "Tee - M", 27), ("TEE-2", "Tee - S", 2)] {
        shop.put(&format!("items/{sku}"), &json!({"name": name}).to_string());
        shop.put(
            &format!("items/{sku}/adjustments/swap"),
            &json!({"count": count, "reason": "swapped"}).to_string(),
        );
    }
    shop.accepts(JOB, &swapped);
    assert_eq!(shop.catalogue(), json!({"TEE-1": "EUR 26, 27 units", "TEE-2": "EUR 25, 2 units"}));
}
