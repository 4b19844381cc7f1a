//! The code that imports of items and of customers share: it builds adjustments, and records the outcome of a batch of
//! rows.
//!
//! The import's name is the id of each row's adjustment, so the cluster applies each count and balance once, however often the
//! command runs. An id that came from the file's content would change when somebody corrects one row, and the rerun would then
//! apply all other rows again.

use super::client::Refusal;
use super::fault::{Fault, quote};
use super::header::Kind;
use super::rows::Row;
use kassa_contract::text::escape;
use serde_json::{Value, json};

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
}

impl Import {
    /// The JSON body of an adjustment. `field` is `count` to set an item's stock, or `delta` to add to a customer's
    /// balance.
    pub fn adjustment(field: &str, value: Value) -> Value {
        json!({field: value, "reason": REASON})
    }

    pub fn with_adjustment(&self, mut row: Value, field: &str, value: Option<Value>) -> Value {
        if let Some(value) = value {
            row["adjustment"] = Self::adjustment(field, value);
            row["adjustment"]["id"] = json!(self.name);
        }
        row
    }

    pub fn explain(&self, refusal: &Refusal, batch: &[Row]) -> Fault {
        let why = match (refusal.code.as_str(), self.kind) {
            ("id_reused", Kind::Items) => format!(
                "it has had another count under the name {}; to count it again, import only this row with a new --id",
                quote(&self.name)
            ),
            ("item_busy", _) => "it was being sold just then; run the same command again".to_owned(),
            _ => escape(&refusal.detail).into_owned(),
        };
        let text = format!(
            "{} {} is unchanged ({}): {why}",
            self.kind.noun(),
            quote(&refusal.id),
            escape(&refusal.code)
        );
        Fault { row: batch.iter().find(|row| row.id == refusal.id).map(|row| row.number), column: None, text }
    }
}
