//! An import of kassa's own export applies the edits, and only those.

use super::{Shop, proxy_with, put, sell};
use serde_json::json;
use std::sync::Once;

impl Shop {
    /// A shop with a mug, of which one unit is held, and a recalled lamp that has only a price in euros and a named location.
    fn with_mug_and_lamp() -> Self {
        let shop = Self::start();
        shop.put("items/MUG", r#"{"price": "5", "name": "=Red mug"}"#);
        shop.put("items/MUG/adjustments/a", r#"{"count": 1200, "reason": "delivery"}"#);
        shop.put("items/LAMP", r#"{"prices": {"EUR": "4"}, "for_sale": false, "locations": ["berlin"]}"#);
        shop.put("items/LAMP/adjustments/a", r#"{"count": 7, "location": "berlin", "reason": "delivery"}"#);
        shop.put("customers/buyer", "{}");
        let hold =
            r#"{"lines": [{"sku": "MUG", "quantity": 1}], "payment": "external", "hold_seconds": 900}"#;
        shop.put("customers/buyer/orders/held", hold);
        sell(shop.port(), "sold", "MUG");
        shop
    }
}

/// Sets one cell in the row of `id`. A column that the export lacks is added.
pub(super) fn edit(export: &str, id: &str, column: &str, value: &str) -> String {
    let mut rows: Vec<Vec<&str>> = export.lines().map(|line| line.split(',').collect()).collect();
    let index = rows[0].iter().position(|name| *name == column).unwrap_or(rows[0].len());
    for (number, row) in rows.iter_mut().enumerate() {
        row.resize(row.len().max(index + 1), if number == 0 { column } else { "" });
        if row[0] == id {
            row[index] = value;
        }
    }
    rows.iter().map(|row| row.join(",") + "\n").collect()
}

/// Deletes the columns whose names begin with `prefix`.
fn delete_columns(export: &str, prefix: &str) -> String {
    let names = Vec::from_iter(export.lines().next().unwrap().split(','));
    let shorten = |line: &str| {
        let kept = line.split(',').zip(&names).filter(|(_, name)| !name.starts_with(prefix));
        Vec::from_iter(kept.map(|(cell, _)| cell)).join(",") + "\n"
    };
    export.lines().map(shorten).collect()
}

#[test]
fn an_edited_price_name_or_for_sale_is_set_while_the_shop_sells() {
    let shop = Shop::with_mug_and_lamp();
    let mut file = shop.export_csv("items");
    for (id, column, value) in [
        ("MUG", "price", "6"),
        ("MUG", "name", "'=Blue mug"),
        ("MUG", "for_sale", "FALSE"),
        ("LAMP", "for_sale", "true"),
    ] {
        file = edit(&file, id, column, value);
    }
    sell(shop.port(), "later", "MUG");
    shop.import("fix", &file, 0, "2 items: 0 new, 2 changed, 0 unchanged");
    let mug = shop.json("items/MUG");
    assert_eq!(
        json!([mug["price"], mug["name"], mug["for_sale"], mug["on_hand"]]),
        json!(["6", "=Blue mug", false, 1198])
    );
    assert_eq!(shop.get("items/LAMP", "for_sale"), "true");
    shop.import("fix", &file, 0, "2 items: 0 new, 0 changed, 2 unchanged");
}

#[test]
fn a_newer_price_stays_unless_the_file_is_to_overwrite_it() {
    let shop = Shop::start();
    shop.accepts("opening --currency=EUR", "sku,price\nA,10\nB,20\nC,30\n");
    let prices = || ["A", "B", "C"].map(|sku| shop.listing(sku)[0]["EUR"].clone());
    let export = shop.export_csv("prices");
    shop.put("items/B", r#"{"prices": {"EUR": "25"}}"#);
    shop.refuses("spring", &export, "the export has no edit, but differs from the shop");

    // A spreadsheet's format is no edit.
    let file = edit(&edit(&export, "A", "price", "11"), "B", "price", "20.00");
    shop.notes("spring", &file, "\"B\" has another price in the shop, which stays");
    assert_eq!(prices(), ["11", "25", "30"]);
    shop.reports(
        "spring",
        &edit(&file, "B", "price", "21"),
        "keeps a price that was changed after the export",
    );

    let (pod, once) = (shop.port(), Once::new());
    let reprice = move || once.call_once(|| put(pod, "items/C", r#"{"prices": {"EUR": "35"}}"#));
    let (port, _) = proxy_with(pod, reprice, |_, _| None);
    assert_eq!(shop.import_at(port, "spring", &edit(&export, "C", "price", "31")).0, 1);
    assert_eq!(prices(), ["11", "25", "35"]);

    shop.accepts("undo --overwrite", &export);
    assert_eq!(prices(), ["10", "20", "30"]);
    shop.put("items/B", r#"{"prices": {"EUR": "25"}}"#);
    shop.accepts("older-release", &delete_columns(&export, "exported_"));
    assert_eq!(prices(), ["10", "20", "30"]);
}

#[test]
fn an_edited_count_undoes_no_sale_unless_it_is_forced() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,stock\nLAMP,5,3\nMUG,2,8\n");
    let export = shop.export_csv("items");
    let file =
        export.replace("LAMP,5,3,0,0,3,", "LAMP,6,3,0,0,4,").replace("MUG,2,8,0,0,8,", "MUG,3,8,0,0,9,")
            + "POT,9,,,,4\r\n";
    sell(shop.port(), "1", "LAMP");
    shop.reports("count", &file, "\"LAMP\" has changed since the export, so its count is left out");
    let items = || ["LAMP", "MUG", "POT"].map(|sku| shop.item(sku));
    assert_eq!(items(), [["6", "2"], ["3", "9"], ["9", "4"]]);

    // This import has counted the mug, so its new version is no reason to report it.
    sell(shop.port(), "2", "MUG");
    let summary =
        "3 items: 0 new, 0 changed, 3 unchanged; 2 counts set before under this --id; 1 row reported";
    shop.import("count", &file, 1, summary);
    shop.reports("count", &delete_columns(&file, "version"), "\"LAMP\" has no version in the export");
    assert_eq!(items(), [["6", "2"], ["3", "8"], ["9", "4"]]);

    shop.accepts("count --force-counts", &file);
    assert_eq!(items(), [["6", "4"], ["3", "8"], ["9", "4"]]);
}

#[test]
fn a_count_at_a_location_is_guarded_by_that_location_s_version() {
    let shop = Shop::with_mug_and_lamp();
    let file = edit(&shop.export_csv("locations"), "LAMP", "on_hand", "9");
    shop.accepts("count", &file);
    shop.put("items/LAMP/adjustments/b", r#"{"delta": -1, "location": "berlin", "reason": "broken"}"#);
    shop.accepts("count", &file);
    shop.reports("again", &file, "has changed since the export");
    assert_eq!(shop.listing("LAMP")[1], json!({"berlin": 8}));
}

#[test]
fn an_edit_that_cannot_be_imported_makes_its_row_wrong() {
    let shop = Shop::with_mug_and_lamp();
    let of_units = ["available", "reserved", "held", "committed"]
        .into_iter()
        .flat_map(|column| [("items", "MUG", column, "50"), ("locations", "LAMP", column, "50")]);
    for (table, id, column, value) in of_units.chain([("items", "MUG", "has_price", "false")]) {
        let message = format!("column \"{column}\": \"{value}\" is an edit that cannot be imported");
        shop.refuses("fix", &edit(&shop.export_csv(table), id, column, value), &message);
    }
    shop.refuses("fix", &edit(&shop.export_csv("items"), "MUG", "price", ""), "the cell is empty");
    shop.refuses(
        "fix",
        &edit(&shop.export_csv("customers"), "buyer", "balance", "5"),
        "no import changes a balance",
    );

    // The file proves no edit in these columns.
    for column in ["stock", "named_prices", "on_hand_at_locations"] {
        shop.notes("fix", &edit(&shop.export_csv("items"), "MUG", column, "50"), &format!("\"{column}\""));
    }
    let both = edit(&edit(&shop.export_csv("items"), "MUG", "on_hand", "21"), "MUG", "available", "20");
    shop.accepts("both", &both);
    assert_eq!(shop.get("items/MUG", "available"), "20");
}

#[test]
fn an_export_that_a_spreadsheet_has_only_saved_changes_nothing() {
    let shop = Shop::with_mug_and_lamp();
    let before = shop.export("entries");
    for table in ["items", "prices", "locations", "customers"] {
        let export = shop.export_csv(table);
        shop.accepts(table, &export);
        shop.accepts(
            table,
            &export.replace("true", "WAHR").replace("'=", "=").replace(",1199,", ",\"1,199\","),
        );
    }
    assert_eq!(shop.export("entries"), before);
}

#[test]
fn another_cluster_gets_names_and_recalls_but_no_promised_units() {
    let first = Shop::with_mug_and_lamp();
    first.put("items/MUG", r#"{"prices": {"EUR": "6"}, "for_sale": false}"#);
    first.put("customers/buyer/adjustments/a", r#"{"delta": "40", "currency": "EUR", "reason": "gift"}"#);
    let second = Shop::start();
    for table in
        ["items", "prices", "locations", "customers", "balances"].into_iter().flat_map(|table| [table; 2])
    {
        second.accepts(&format!("{table} --overwrite --force-counts"), &first.export_csv(table));
    }
    let mug = second.json("items/MUG");
    assert_eq!(
        json!([mug["price"], mug["prices"], mug["name"], mug["for_sale"], mug["on_hand"]]),
        json!(["5", {"EUR": "6"}, "=Red mug", false, 1198])
    );
    assert_eq!(second.listing("LAMP"), json!([{"EUR": "4"}, {"berlin": 7}]));
    assert_eq!([second.get("items/LAMP", "for_sale"), second.get("items/LAMP", "has_price")], ["false"; 2]);
    assert_eq!(second.json("customers/buyer")["balances"], json!({"EUR": "40"}));
    let unchecked = edit(&first.export_csv("items"), "LAMP", "id_check", "").replace("LAMP", "TORCH");
    first.reports("typed", &unchecked, "\"TORCH\" does not exist, and a new item needs a price");
}

#[test]
fn an_export_shows_the_named_amounts() {
    let shop = Shop::with_mug_and_lamp();
    shop.put("customers/buyer/adjustments/a", r#"{"delta": "40", "currency": "EUR", "reason": "gift"}"#);
    let [items, customers] = ["items", "customers"].map(|table| shop.export_csv(table));
    assert!(items.contains(",EUR 4,7,7,") && customers.contains(",EUR 40,"), "{items}{customers}");
}

#[test]
fn an_unedited_row_brings_back_no_removed_price() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,currency\nMUG,10,EUR\nMUG,8,GBP\nCUP,3,EUR\n");
    let file = edit(&shop.export_csv("prices"), "CUP", "price", "4") + "CUP,GBP,2,,\n";
    shop.put("items/MUG", r#"{"prices": {"EUR": "10"}}"#);
    shop.notes("spring", &file, "or Replace All has also changed exported_price");
    assert_eq!(
        [shop.listing("MUG"), shop.listing("CUP")],
        [json!([{"EUR": "10"}, {}]), json!([{"EUR": "4", "GBP": "2"}, {}])]
    );
}

#[test]
fn a_value_that_was_replaced_with_its_copy_is_reported() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,stock,name\nMUG,19.99,777,Beaker\nPAN,24,5,Pan\n");
    let file = edit(&shop.export_csv("items"), "PAN", "price", "26");
    for (old, new, column) in
        [("19.99", "21.99", "price"), (",777", ",778", "on_hand"), ("Beaker", "Mug", "name")]
    {
        let words = format!("keeps its {column}, since Replace All");
        shop.reports("spring", &file.replace(old, new).replace("true", "TRUE"), &words);
    }
    assert_eq!([shop.item("MUG"), shop.item("PAN")], [["19.99", "777"], ["26", "5"]]);
    shop.accepts("spring --column=price=", &edit(&shop.export_csv("items"), "PAN", "price", "27"));
    assert_eq!(shop.item("PAN"), ["26", "5"]);
}

#[test]
fn a_price_that_was_only_rounded_is_reported() {
    let shop = Shop::start();
    shop.accepts("opening --currency=EUR", "sku,price\nWASHER,0.004\nMUG,7.25\n");
    let (export, price) = (shop.export_csv("prices"), || shop.listing("WASHER")[0]["EUR"].clone());
    for file in [edit(&export, "WASHER", "price", "0.00"), export.replace("0.004", "0.00")] {
        shop.reports("rounded", &file, "may only have rounded");
        assert_eq!(price(), "0.004");
    }
    shop.accepts("edited", &edit(&edit(&export, "WASHER", "price", "0.01"), "MUG", "price", "7.3"));
    assert_eq!((price(), shop.listing("MUG")), (json!("0.01"), json!([{"EUR": "7.3"}, {}])));
    shop.accepts("undo --overwrite", &export);
    shop.accepts("meant --overwrite", &edit(&export, "WASHER", "price", "0.00"));
    assert_eq!(price(), "0");
}

#[test]
fn force_counts_sets_the_counts_of_an_unedited_export() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,stock\nMUG,5,8\n");
    let export = shop.export_csv("items");
    sell(shop.port(), "1", "MUG");
    shop.put("items/MUG", r#"{"price": "6"}"#);
    shop.notes("back --force-counts", &export, "has another price in the shop");
    assert_eq!(shop.item("MUG"), ["6", "8"]);
}

#[test]
fn a_recall_does_not_wait_for_an_edit_of_the_price() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,stock\nMUG,10,500\n");
    let file = edit(&edit(&shop.export_csv("items"), "MUG", "price", "11"), "MUG", "for_sale", "false");
    // Unlike a sale, a delivery changes the version also after the recall.
    let pod = shop.port();
    let deliver = move || {
        let path = format!("items/MUG/adjustments/{}", jiff::Timestamp::now().as_nanosecond());
        put(pod, &path, r#"{"delta": 1, "reason": "delivery"}"#);
    };
    let (code, _, said) = shop.import_at(proxy_with(pod, deliver, |_, _| None).0, "recall", &file);
    assert!(code == 1 && said.contains("in the office or with PUT /v1/items/{sku}"), "{said}");
    assert_eq!([shop.get("items/MUG", "for_sale"), shop.get("items/MUG", "price")], ["false", "10"]);
}
