//! What is to be sent for one item or customer.

use super::period::Periods;
use crate::account::Account;
use crate::options::Field;
use crate::report::{Message, Severity, Text};
use crate::row::Row;
use crate::summary::{Outcome, PriceChange, SaleChange};
use crate::write::{Adjustment, Amount, Settings};
use serde_json::Value;

const WAITS: &str = "is not raised, since another count of the item is left out, and the units may be the same. \
                     This also holds for warehouses that never share units. Settle that count, and import again";

#[derive(Default)]
pub struct Change {
    pub rows: Vec<Row>,
    /// The account as the cluster has it.
    pub before: Option<Account>,
    pub writes: Writes,
    /// What the plan has read of the item's statements, which a further plan need not read again.
    pub periods: Periods,
}

#[derive(Default)]
pub struct Writes {
    /// Whether any row is left to import.
    pub has_rows: bool,
    /// `None` if the account exists, and keeps its settings.
    pub settings: Option<Settings>,
    /// What to report once the settings are written. No later plan finds its cause.
    pub settings_report: Option<Message>,
    /// The item must have this version until its settings are written, or else at the first write.
    pub if_version: Option<u64>,
    /// A write takes only one adjustment, so they are sent in this order.
    pub steps: Vec<Step>,
    /// The ids of the counts that an earlier run has set.
    pub counted_before: Vec<String>,
    /// No count may raise, because a location may keep units that the file has moved to another.
    pub must_not_gain: bool,
    /// Each value that changes, except the counts: its row, its field, and what the shop has now.
    pub replaced: Vec<(u64, Field, Value)>,
    /// Whether a value of an export is unedited, and differs from the shop's.
    pub has_outdated_values: bool,
    pub messages: Vec<Message>,
}

/// What a count that is left out means for the item's other counts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum OtherCounts {
    MayGain,
    MustNotGain,
}

impl OtherCounts {
    pub const fn must_not_gain_if(condition: bool) -> Self {
        if condition { Self::MustNotGain } else { Self::MayGain }
    }
}

/// An adjustment, and what the plan expects of it.
pub struct Step {
    pub row: u64,
    pub adjustment: Adjustment,
    /// By how much the units on hand change.
    pub gain: i128,
    /// Whether the step adds a location or opens a balance.
    pub opens: bool,
    /// What to report once the adjustment is made.
    pub report: Option<Message>,
}

impl Step {
    pub fn new(row: &Row, id: String, amount: Amount, gain: i128) -> Self {
        let reason = "import";
        let location = row.location.clone();
        let adjustment = Adjustment { id, reason, amount, location, currency: None, if_version: None };
        Self { row: row.number, adjustment, gain, opens: false, report: None }
    }

    /// Makes the cluster refuse the step unless its location has this version. A location that does not exist has version 0.
    pub const fn at_version(mut self, version: u64) -> Self {
        self.adjustment.if_version = Some(version);
        self
    }

    /// Changes the number of units that a difference adds.
    pub fn set_delta(&mut self, delta: i128) {
        self.gain = delta;
        self.adjustment.amount = Amount::Delta(delta);
    }

    /// A step without effect only records that its row is done.
    pub const fn has_effect(&self) -> bool {
        self.gain != 0 || self.opens
    }

    pub fn report(&self, id: &str, text: impl Into<Text>) -> Message {
        Message::reported_at(self.row, id, self.adjustment.location.as_deref(), text)
    }
}

impl Writes {
    /// Gives the settings, in which the row replaces the shop's `current` value of a field.
    pub fn replace(&mut self, row: &Row, field: Field, current: impl Into<Value>) -> &mut Settings {
        self.replaced.push((row.number, field, current.into()));
        self.settings.get_or_insert_default()
    }

    pub fn say(&mut self, severity: Severity, row: &Row, text: impl Into<Text>) {
        self.messages.push(row.message(severity, text));
    }

    /// Leaves the shop's value alone, which differs from an export's unedited one. If the account has not changed since the
    /// export, the cell must have been changed together with its copy.
    pub fn keep_unedited(&mut self, row: &Row, field: Field, is_unchanged: bool) {
        let column = if field == Field::Stock { "on_hand".to_owned() } else { field.to_string() };
        let cause = format!("Replace All has also changed exported_{column}");
        if is_unchanged {
            let text = format!("keeps its {column}, since {cause}; export again, and edit only {column}");
            self.say(Severity::Reported, row, text);
        } else {
            self.has_outdated_values = true;
            let text = format!(
                "has another {column} in the shop, which stays, since the cell is unedited, or {cause}"
            );
            self.say(Severity::Note, row, text);
        }
    }

    /// Reports a count that is not sent.
    pub fn leave_out(&mut self, message: Message, other_counts: OtherCounts) {
        self.messages.push(message);
        self.must_not_gain |= other_counts == OtherCounts::MustNotGain;
    }

    /// Leaves out the counts that raise, if the item must not gain units.
    pub fn hold_back_gains(&mut self, sku: &str) {
        let waiting = self.steps.extract_if(.., |step| self.must_not_gain && step.gain > 0);
        self.messages.extend(waiting.map(|step| step.report(sku, WAITS)));
    }
}

impl Change {
    /// `None` unless the item exists, and is to be put on sale or taken off sale.
    pub fn sale_change(&self) -> Option<SaleChange> {
        let for_sale = self.writes.settings.as_ref()?.for_sale?;
        Some(SaleChange { sku: self.before.as_ref()?.id.clone(), for_sale })
    }

    /// The prices that change, if the item exists.
    pub fn price_changes(&self) -> Vec<PriceChange> {
        let Some((item, settings)) = self.before.as_ref().zip(self.writes.settings.as_ref()) else {
            return Vec::new();
        };
        let unnamed = settings.price.iter().map(|new| (None, item.amount_in(None), new));
        let named = settings.prices.iter().flatten();
        let named = named.map(|(code, new)| (Some(code), item.amounts.get(code).map(String::as_str), new));
        let changed = unnamed.chain(named).filter(|(_, old, new)| *old != Some(new));
        let change = |(code, old, new): (Option<&String>, Option<&str>, &String)| PriceChange {
            sku: item.id.clone(),
            currency: code.cloned(),
            old: old.map(str::to_owned),
            new: new.clone(),
        };
        changed.map(change).collect()
    }

    /// The id of the account, unless it exists.
    pub fn new_id(&self) -> Option<String> {
        self.before.is_none().then(|| self.rows[0].id.clone())
    }

    /// What comes of the change if the cluster stays as it is.
    pub fn into_outcome(self) -> Outcome {
        let sale_change = self.sale_change();
        let price_changes = self.price_changes();
        let created = self.new_id();
        let writes = self.writes;
        let is_changed = writes.settings.is_some() || writes.steps.iter().any(Step::has_effect);
        let reports = writes.steps.into_iter().filter_map(|step| step.report);
        Outcome {
            is_imported: writes.has_rows,
            created,
            is_changed,
            sale_change,
            price_changes,
            counted_before: writes.counted_before.len() as u64,
            messages: writes.messages.into_iter().chain(writes.settings_report).chain(reports).collect(),
        }
    }
}
