//! `--counted-at` applies no count twice, whatever happens between the import's lookup and its write.

use super::{Shop, sell};
use serde_json::json;

const COUNT_OF_STAFF: &str = r#"{"count": 7, "reason": "stocktake"}"#;

impl Shop {
    /// kassa has 10 mugs, and the file says 7. Also gives the import's flags.
    fn with_three_mugs_missing() -> (Self, String) {
        let shop = Self::start();
        shop.accepts("opening", "sku,price,stock\nMUG,1,10\n");
        shop.write_file("sku,stock\nMUG,7\n");
        let name = format!("count --counted-at={}", shop.now());
        (shop, name)
    }
}

#[test]
fn a_count_of_staff_during_the_import_is_not_applied_again() {
    let (shop, name) = Shop::with_three_mugs_missing();
    let (code, _, said) =
        shop.import_file_meanwhile(&name, |_| shop.put("items/MUG/adjustments/staff", COUNT_OF_STAFF));
    assert!(code == 1 && said.contains("was adjusted after --counted-at"), "{said}");
    assert_eq!(shop.item("MUG"), ["1", "7"]);
}

#[test]
fn two_overlapping_imports_apply_a_count_once() {
    let shop = Shop::start();
    for (other, expected_code) in [("another", 1), ("count", 0)] {
        let (old, new) = (format!("OLD-{other}"), format!("NEW-{other}"));
        shop.accepts("opening", &format!("sku,price,stock\n{old},1,5\n{new},1,0\n"));
        shop.write_file(format!("sku,stock,location\n{old},8,\n{new},8,leeds\n"));
        let flag = format!("--counted-at={}", shop.now());
        let (code, _, said) = shop.import_file_meanwhile(&format!("count {flag}"), |_| {
            assert_eq!(shop.import_file(shop.port(), &format!("{other} {flag}")).0, 0);
        });
        assert_eq!(code, expected_code, "{said}");
        assert_eq!(shop.item(&old), ["1", "8"]);
        assert_eq!(shop.listing(&new)[1], json!({"leeds": 8}));
    }
}

#[test]
fn an_item_that_sells_before_many_writes_is_counted_in_the_first_pause() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,stock\nMUG,1,100\n");
    shop.write_file("sku,stock\nMUG,97\n");
    let name = format!("count --counted-at={}", shop.now());
    let (code, _, said) = shop.import_file_meanwhile(&name, |write| {
        if write < 30 {
            sell(shop.port(), &write.to_string(), "MUG");
        }
    });
    assert_eq!(code, 0, "{said}");
    assert_eq!(shop.item("MUG"), ["1", "67"]);
    assert_eq!(shop.import_file(shop.port(), &name).0, 0);
    assert_eq!(shop.item("MUG"), ["1", "67"]);
}

#[test]
fn an_adjustment_among_the_sales_still_stops_the_count() {
    let (shop, name) = Shop::with_three_mugs_missing();
    let (code, _, said) = shop.import_file_meanwhile(&name, |write| match write {
        0..5 => sell(shop.port(), &write.to_string(), "MUG"),
        _ => shop.put("items/MUG/adjustments/staff", COUNT_OF_STAFF),
    });
    assert!(code == 1 && said.contains("was adjusted after --counted-at"), "{said}");
    assert_eq!(shop.item("MUG"), ["1", "7"]);
}
