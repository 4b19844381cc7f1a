//! An edit in an export of kassa is imported, or named as unused.

use super::{Shop, sell};

const BOTH_ITEMS: &str = "imported 2 items (0 new)";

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

    /// The lines about columns, of an import that must succeed.
    #[track_caller]
    fn unused(&self, name: &str, file: &str) -> String {
        let (code, _, said) = self.import_at(self.port(), name, file);
        assert_eq!(code, 0, "{said}");
        said.lines().filter_map(|line| line.strip_prefix("kassa: column ")).collect::<Vec<_>>().join("\n")
    }
}

/// Sets one cell in the row of `id`. A column that the export lacks is added.
fn edit(export: &str, id: &str, column: &str, value: &str) -> String {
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

fn delete_column(export: &str, column: &str) -> String {
    let index = export.lines().next().unwrap().split(',').position(|name| name == column).unwrap();
    let shorten = |line: &str| {
        let mut cells: Vec<&str> = line.split(',').collect();
        cells.remove(index);
        cells.join(",") + "\n"
    };
    export.lines().map(shorten).collect()
}

#[test]
fn an_edited_name_is_reported_with_the_flag_that_imports_it() {
    let shop = Shop::with_mug_and_lamp();
    let file = shop.export_csv("items").replace("Red mug", "Blue mug");
    let said = shop.import("fix", &file, 0, BOTH_ITEMS);
    assert!(said.contains("column \"name\" differs") && said.contains("--column name=name"), "{said}");
    assert_eq!(shop.json("items/MUG")["name"], "=Red mug");

    // The manual advises to delete this column. The lamp's row then has nothing to import.
    let file = edit(&delete_column(&file, "on_hand"), "LAMP", "name", "Lamp");
    assert!(shop.unused("fix", &file).contains("in 2 rows (rows 2-3)"));
    assert_eq!(shop.unused("fix --column=name=name", &file), "");
    assert_eq!(
        ["MUG", "LAMP"].map(|sku| shop.json(&format!("items/{sku}"))["name"].take()),
        ["=Blue mug", "Lamp"]
    );

    shop.refuses("fix", &delete_column(&file, "price"), "--column name=name");
    shop.refuses(
        "fix",
        &file.replace("MUG,5,", "MUG,,").replace("true,true", "true,false"),
        "--column name=name",
    );
    let said = shop.import("fix", "sku,price,name\nMUG,5,Mug\n", 0, "imported 1 item (0 new)");
    assert!(said.contains("no name (--column name=name"), "{said}");
}

#[test]
fn each_edit_that_is_not_imported_is_reported_under_its_column() {
    let shop = Shop::with_mug_and_lamp();
    let of_units = ["available", "reserved", "held", "committed"]
        .into_iter()
        .flat_map(|column| [("items", "MUG", column, "50"), ("locations", "LAMP", column, "50")]);
    let others = [
        ("items", "MUG", "available", "many"),
        ("items", "MUG", "name", ""),
        ("items", "MUG", "for_sale", "false"),
        ("items", "LAMP", "for_sale", "true"),
        ("items", "MUG", "has_price", "false"),
        ("items", "MUG", "stock", "50"),
        ("prices", "LAMP", "name", "Lamp"),
        ("customers", "buyer", "credit", "50"),
    ];
    for (number, (table, id, column, value)) in of_units.chain(others).enumerate() {
        let file = edit(&shop.export_csv(table), id, column, value);
        let unused = shop.unused(&format!("{number} --force-counts"), &file);
        let is_named = unused.starts_with(&format!("\"{column}\"")) && unused.contains(" in 1 row ");
        assert!(is_named && unused.lines().count() == 1, "{column} of {table}: {unused}");
    }
    assert_eq!(shop.item("MUG"), ["5", "1199"]);

    let old = edit(&shop.export_csv("items"), "MUG", "available", "50");
    sell(shop.port(), "later", "MUG");
    assert!(shop.unused("old --force-counts", &old).contains("is not the sum of available"));
    let emptied = edit(&shop.export_csv("customers"), "buyer", "balance", "");
    let said = shop.import("emptied", &emptied, 0, "imported 0 customers (0 new); 1 existed already");
    assert!(said.contains("no balance is changed"), "{said}");
}

#[test]
fn an_export_without_unused_edits_gets_no_warning() {
    let shop = Shop::with_mug_and_lamp();
    shop.put("items/MUG", r#"{"prices": {"EUR": "6"}, "locations": ["berlin"]}"#);
    for table in ["items", "prices", "locations", "customers"] {
        let name = format!("{table} --force-counts");
        let (code, _, said) = shop.import_at(shop.port(), &name, &shop.export_csv(table));
        let is_description = |line: &str| line.contains("reading") || line.contains("the counts are at");
        assert!(code == 0 && said.lines().all(is_description), "{said}");
    }
    let old = shop.export_csv("items");
    let saved = old.replace("true", "WAHR").replace("'=", "=").replace(",1198,", ",\"1,198\",");
    assert_eq!(shop.unused("saved", &saved), "");
    sell(shop.port(), "later", "MUG");
    assert_eq!(shop.unused("old --force-counts", &old), "");
    assert_eq!(shop.unused("prices", &delete_column(&old, "on_hand")), "");

    let counted = edit(&shop.export_csv("items"), "MUG", "on_hand", "10");
    assert_eq!(shop.unused("count", &counted), "");
    let both = edit(&edit(&shop.export_csv("items"), "MUG", "on_hand", "21"), "MUG", "available", "20");
    assert_eq!(shop.unused("both", &(both + "POT,9,,,,4\n")), "");
    assert_eq!(shop.get("items/MUG", "available"), "20");
}
