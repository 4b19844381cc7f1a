//! The manual's recipe "Undo wrong prices", run as it is printed.

use super::Shop;
use kassa_testkit::{kassa, project, read, run};
use serde_json::json;

impl Shop {
    /// Gives the exit code of each import.
    fn undo_prices(&self, time: &str) -> Vec<i32> {
        let manual = read(&project("docs/data.md"));
        let (_, section) = manual.split_once("### Undo wrong prices").unwrap();
        let recipe = section.split("```").nth(1).unwrap().replace("\"2026-03-01 14:00\"", time);
        let mut codes = Vec::new();
        for line in recipe.lines().filter_map(|line| line.strip_prefix("kassa ")) {
            let words = |text| Vec::from_iter(str::split_whitespace(text));
            if let Some((export, file)) = line.split_once(" > ") {
                let table = run(&mut self.plan.operate(0, &words(export))).printed;
                std::fs::write(self.dir.path().join(file), table).unwrap();
            } else {
                let mut import = kassa();
                import
                    .current_dir(self.dir.path())
                    .args(words(line))
                    .arg(format!("--url=127.0.0.1:{}", self.port()));
                codes.push(kassa_testkit::output(&mut import).status.code().unwrap());
            }
        }
        codes
    }
}

#[test]
fn both_kinds_of_prices_come_back_and_no_name_recall_or_count_changes() {
    let shop = Shop::start();
    shop.accepts(
        "opening",
        "sku,price,currency,stock,name\nA,1,EUR,5,Old\nB,2,,5,Old\nC,3,,5,Old\nC,4,GBP,,Old\n",
    );
    shop.put("items/A", r#"{"for_sale": false}"#);
    let before = shop.now().to_string();
    shop.accepts("wrong", "sku,price,currency\nA,9,EUR\nA,9,USD\nB,9,\nC,9,\nC,9,GBP\nD,9,\n");
    shop.put("items/A", r#"{"for_sale": true}"#);
    shop.put("items/B", r#"{"for_sale": false, "name": "New"}"#);
    shop.put("items/C/adjustments/van", r#"{"delta": 3, "reason": "delivery"}"#);

    assert_eq!(shop.undo_prices(&before), [0, 0]);
    let items = json!({"A": "EUR 1, USD 9, 5 units", "B": "2, 5 units, off sale", "C": "3, GBP 4, 8 units", "D": "9, 0 units"});
    assert_eq!(shop.catalogue(), items);
    assert_eq!(shop.get("items/B", "name"), "New");

    shop.put("items/A", r#"{"prices": {"EUR": "1"}}"#);
    assert_eq!(shop.catalogue()["A"], "EUR 1, 5 units");
}

#[test]
fn a_shop_with_one_kind_of_prices_has_nothing_to_import_in_the_other_file() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price\nA,1\n");
    let before = shop.now().to_string();
    shop.accepts("wrong", "sku,price\nA,9\n");
    assert_eq!(shop.undo_prices(&before), [1, 0]);
    assert_eq!(shop.catalogue(), json!({"A": "1, 0 units"}));
}
