//! What is to be sent for one item or customer.
//!
//! A count or a balance is sent as an *adjustment*, which the cluster applies only once for each account and adjustment id.
//! That id is the import's name (`--id`), so running the command again changes nothing. A hash of the file would not do: it
//! would change when somebody corrects one row, and the rerun would then apply all other rows again.

use crate::account::Account;
use crate::report::{Message, Severity, Text};
use crate::row::Row;
use kassa_contract::v1::check_id;
use serde_json::{Map, Value};
use xxhash_rust::xxh3::xxh3_128;

/// Never change the reason: the cluster compares a repeated adjustment with the first, and would refuse a rerun.
const REASON: &str = "import";
pub const OTHER_COUNT: &str = "has had another count under this --id, which stays; to count it again, import only this row under a new --id";

#[derive(Default)]
pub struct Change {
    pub rows: Vec<Row>,
    /// The account as the cluster has it.
    pub before: Option<Account>,
    pub writes: Writes,
}

#[derive(Default)]
pub struct Writes {
    /// Whether any row is left to import.
    pub has_rows: bool,
    /// The fields that the first write sets. `None` if the account exists, and keeps its settings.
    pub settings: Option<Map<String, Value>>,
    /// The first write is refused unless the item has this version. This is no part of an adjustment, which a rerun must
    /// repeat exactly.
    pub if_version: Option<u64>,
    /// A write takes only one adjustment, so they are sent in this order.
    pub adjustments: Vec<Adjustment>,
    /// The ids of the counts that an earlier run has set.
    pub counted_before: Vec<String>,
    /// Each value that changes: its row, its field, and what the shop has now.
    pub replaced: Vec<(u64, &'static str, Value)>,
    /// Whether a value of an export is unedited, and differs from the shop's.
    pub has_outdated_values: bool,
    pub messages: Vec<Message>,
}

pub struct Adjustment {
    pub row: u64,
    pub id: String,
    pub location: Option<String>,
    /// The JSON of the adjustment.
    pub body: Value,
    /// Whether the adjustment changes the units or the money. If not, it only records that its row is done.
    pub has_effect: bool,
    /// What to report once the adjustment is made.
    pub shortfall: Option<Message>,
}

impl Adjustment {
    /// `scope` is the field and the name of the location or the currency. `amount` is the field `count` or `delta`.
    pub fn new(
        name: &str,
        row: &Row,
        scope: (&str, Option<String>),
        amount: (&str, Value),
        has_effect: bool,
    ) -> Self {
        let id = adjustment_id(name, scope.1.as_deref());
        let fields = [("id", id.as_str().into()), ("reason", REASON.into()), amount];
        let body = fields.into_iter().chain(scope.1.map(|it| (scope.0, it.into()))).collect();
        Self { row: row.number, id, location: row.location.clone(), body, has_effect, shortfall: None }
    }
}

/// An account needs another id for each location or currency, as in `opening@EUR`. Never change how the id is made, or a rerun
/// would apply the row again.
pub fn adjustment_id(name: &str, scope: Option<&str>) -> String {
    let Some(scope) = scope else { return name.to_owned() };
    let id = format!("{name}@{scope}");
    if check_id(&id).is_ok() { id } else { format!("import@{:032x}", xxh3_128(id.as_bytes())) }
}

impl Writes {
    pub fn set(&mut self, field: &str, value: impl Into<Value>) {
        self.settings.get_or_insert_default().insert(field.to_owned(), value.into());
    }

    pub fn say(&mut self, severity: Severity, row: &Row, text: impl Into<Text>) {
        self.messages.push(row.message(severity, text));
    }

    /// Notes that a value of an export is unedited, and that the shop's value stays.
    pub fn keep_newer(&mut self, row: &Row, field: &str) {
        self.has_outdated_values = true;
        self.say(
            Severity::Note,
            row,
            format!("has another {field} in the shop, which stays, since the cell is unedited"),
        );
    }
}

impl Change {
    /// Whether the settings, or the units or the money, would change.
    pub fn has_effect(&self) -> bool {
        self.writes.settings.is_some() || self.writes.adjustments.iter().any(|it| it.has_effect)
    }
}
