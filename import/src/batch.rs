//! The code that imports of items and of customers share: it builds adjustments, and records the outcome of a batch of
//! rows.
//!
//! The import's name is the id of each row's adjustment, so the cluster applies each count and balance once, however often the
//! command runs. An id that came from the file's content would change when somebody corrects one row, and the rerun would then
//! apply all other rows again. An item's locations share its adjustment ids, and so do a customer's currencies, so the id for a
//! named location or currency also has that name.

use super::client::Refusal;
use super::fault::{Fault, quote};
use super::header::Kind;
use super::row::Row;
use kassa_contract::text::escape;
use kassa_contract::v1::check_id;
use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_128;

/// The reason given in every adjustment. Never change it: the cluster compares a repeated adjustment with the first,
/// and would refuse a rerun with `id_reused`.
const REASON: &str = "import";

#[derive(Clone, Debug)]
pub struct Import {
    pub kind: Kind,
    pub name: String,
}

/// The results of sending one batch of rows.
#[derive(Default)]
pub struct Outcome {
    pub written: usize,
    pub new: usize,
    pub existing: usize,
    pub counts_left_out: Vec<Fault>,
    pub refused: Vec<Fault>,
    /// A location's name for each item to which the location was added.
    pub added_locations: Vec<String>,
    /// The items that got their first named location, and still have units at the unnamed one.
    pub with_unnamed_units: usize,
}

impl Import {
    /// The id of a row's adjustment. Never change how it is made, or a rerun would apply the row again.
    pub fn adjustment_id(&self, row: &Row) -> String {
        let Some((_, scope)) = self.scope(row) else { return self.name.clone() };
        let id = format!("{}@{scope}", self.name);
        if check_id(&id).is_ok() { id } else { format!("import@{:032x}", xxh3_128(id.as_bytes())) }
    }

    /// The JSON body of the adjustment that sets an item's stock, or adds to a customer's balance. `None` if the row needs none.
    pub fn adjustment(&self, row: &Row) -> Option<Value> {
        let mut body = match self.kind {
            Kind::Items => json!({"count": row.stock?, "reason": REASON}),
            Kind::Customers => json!({"delta": row.amount?.to_string(), "reason": REASON}),
        };
        if let Some((field, scope)) = self.scope(row) {
            body[field] = json!(scope);
        }
        Some(body)
    }

    /// Adds the row's adjustment to its `body` in a bulk request.
    pub fn with_adjustment(&self, mut body: Value, row: &Row) -> Value {
        if let Some(adjustment) = self.adjustment(row) {
            body["adjustment"] = adjustment;
            body["adjustment"]["id"] = json!(self.adjustment_id(row));
        }
        body
    }

    pub fn explain(&self, refusal: &Refusal, batch: &[Row]) -> Fault {
        let row = batch.iter().find(|row| row.id == refusal.id).map(|row| row.number);
        Fault { row, column: None, text: self.describe(refusal, "") }
    }

    /// Explains the refusal of a count that did not stop the item's prices and other counts.
    pub fn explain_count(&self, refusal: &Refusal, row: &Row) -> Fault {
        let place = row.location.as_ref().map(|it| format!(" at {}", quote(it))).unwrap_or_default();
        Fault::in_row(row.number, format!("the stock of {}", self.describe(refusal, &place)))
    }

    /// The field that names the location or the currency of a row's adjustment, with its value.
    fn scope(&self, row: &Row) -> Option<(&'static str, String)> {
        match self.kind {
            Kind::Items => Some(("location", row.location.clone()?)),
            Kind::Customers => Some(("currency", row.currency?.to_string())),
        }
    }

    fn describe(&self, refusal: &Refusal, place: &str) -> String {
        let why = match (refusal.code.as_str(), self.kind) {
            ("id_reused", Kind::Items) => format!(
                "it has had another count under the name {}; to count it again, import only this row with a new --id",
                quote(&self.name)
            ),
            ("item_busy", _) => "it was being sold just then; run the same command again".to_owned(),
            _ => escape(&refusal.detail).into_owned(),
        };
        format!(
            "{} {}{place} is unchanged ({}): {why}",
            self.kind.noun(),
            quote(&refusal.id),
            escape(&refusal.code)
        )
    }
}
