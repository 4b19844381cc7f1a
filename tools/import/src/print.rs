//! `--print`: each row as it was understood, as a line of JSON.

use crate::plan::Change;
use crate::row::{Kind, Row};
use kassa_terminal::print;
use serde_json::{Value, json};

/// Prints a row. With its `change`, the line also says whether the account is new, or else which values the row replaces.
pub fn row(kind: Kind, row: &Row, change: Option<&Change>) {
    let is_item = kind == Kind::Items;
    let (id, amount) = if is_item { ("sku", "price") } else { ("customer", "balance") };
    let planned = change.map(|Change { before, writes, .. }| {
        let replaced = writes.replaced.iter().filter(|it| it.0 == row.number).map(|it| (it.1, it.2.clone()));
        if before.is_some() {
            ("replaces", Value::from_iter(replaced))
        } else {
            ("new", writes.has_rows.into())
        }
    });
    let fields = [
        Some((id, json!(row.id))),
        Some((amount, json!(row.money().map(|it| it.to_string())))),
        row.money().and(row.currency).map(|it| ("currency", json!(it.to_string()))),
        is_item.then(|| ("stock", json!(row.count()))),
        row.count().and(row.location.as_ref()).map(|it| ("location", json!(it))),
        row.name.as_ref().map(|it| ("name", json!(it.value))),
        row.for_sale.as_ref().map(|it| ("for_sale", json!(it.value))),
        planned,
    ];
    // A JSON object would sort its fields by name.
    let fields =
        Vec::from_iter(fields.into_iter().flatten().map(|(name, value)| format!("\"{name}\":{value}")));
    print::line(&format!("{{{}}}", fields.join(",")));
}
