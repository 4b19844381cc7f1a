//! The writes of one item or customer, and what has come of them so far.

use crate::account::Account;
use crate::client::Refusal;
use crate::plan::{Adjustment, Change, OTHER_COUNT, Writes};
use crate::report::{Message, Severity, quote};
use crate::row::{Kind, Row};
use crate::summary::Outcome;
use kassa_contract::level::Level;
use kassa_contract::text::escape;
use serde_json::{Value, json};

/// The most writes of an item that may fail because its version has changed, which each sale does.
const ATTEMPTS_MAX: usize = 20;

pub struct Job {
    /// What is still to be sent.
    change: Change,
    /// The ids of the adjustments that are made or refused.
    settled: Vec<String>,
    attempts: usize,
    /// The last write takes fewer units than were planned.
    pub needs_further_step: bool,
    outcome: Outcome,
}

impl Job {
    pub fn new(change: Change) -> Self {
        Self {
            change,
            settled: Vec::new(),
            attempts: 0,
            needs_further_step: false,
            outcome: Outcome::default(),
        }
    }

    pub fn rows(&self) -> &[Row] {
        &self.change.rows
    }

    pub fn id(&self) -> &str {
        &self.rows()[0].id
    }

    pub fn has_writes(&self) -> bool {
        self.change.writes.settings.is_some() || !self.change.writes.adjustments.is_empty()
    }

    /// A row of a bulk request: the settings, unless they are sent, and the next adjustment.
    pub fn next_write(&self, kind: Kind, level: Level) -> Value {
        let Writes { settings, if_version, adjustments, .. } = &self.change.writes;
        let mut body = settings.clone().unwrap_or_default();
        if kind == Kind::Items && body.is_empty() {
            if level >= Level::COMMERCE {
                // Pods before release 0.7.0 need a setting in each row, and this one changes nothing.
                body.insert("locations".into(), json!([]));
            } else if let Some(item) = &self.change.before {
                // A row needs a price. The version keeps it from undoing a newer one.
                body.insert("price".into(), item.amount.clone().into());
                body.insert("if_version".into(), item.version.into());
            }
        }
        body.insert(if kind == Kind::Items { "sku" } else { "id" }.into(), self.id().into());
        body.extend(if_version.map(|version| ("if_version".into(), version.into())));
        body.extend(adjustments.first().map(|adjustment| ("adjustment".into(), adjustment.body.clone())));
        body.into()
    }

    /// Records that the last write has left the account as `after`.
    pub fn succeed(&mut self, after: &Account) {
        self.outcome.is_new |= self.change.before.is_none();
        self.outcome.is_changed |= self.change.writes.settings.take().is_some();
        self.change.writes.if_version = None;
        let Some(adjustment) = self.settle_adjustment() else { return };
        if self.was_repeat(&adjustment, after) {
            self.outcome.counted_before += 1;
        } else {
            self.outcome.is_changed |= adjustment.has_effect;
            self.outcome.messages.extend(adjustment.shortfall);
        }
    }

    /// Whether the write was refused only because the item has changed since its plan.
    pub fn may_plan_again(&mut self, refusal: &Refusal) -> bool {
        let has_delta =
            self.change.writes.adjustments.first().is_some_and(|it| it.body["delta"] != Value::Null);
        // A delta's id was unused in the plan, so a late write of an interrupted run has come in between.
        let is_outdated = refusal.code == "version_mismatch" || (refusal.code == "id_reused" && has_delta);
        self.attempts += usize::from(is_outdated);
        is_outdated && self.attempts < ATTEMPTS_MAX
    }

    /// Makes the next write take only half as many units, since some were sold after the plan. Asking for all that are left would
    /// lose the race against the buyers again and again.
    pub fn take_fewer_units(&mut self) {
        let adjustment = &mut self.change.writes.adjustments[0];
        let half = adjustment.body["delta"].as_i64().unwrap_or_default() / 2;
        (adjustment.body["delta"], adjustment.shortfall) = (half.into(), None);
        self.needs_further_step = true;
    }

    /// Goes on with a new plan.
    pub fn follow(&mut self, mut change: Change) {
        change.writes.adjustments.retain(|adjustment| !self.settled.contains(&adjustment.id));
        change.writes.counted_before.retain(|id| !self.settled.contains(id));
        (self.change, self.needs_further_step) = (change, false);
    }

    /// Reports a refused write. If it had an adjustment, the settings are sent again without that.
    pub fn give_up_write(&mut self, refusal: &Refusal) {
        let is_of_account = matches!(&*refusal.code, "version_mismatch" | "too_many_locations");
        let adjustment = self.settle_adjustment().filter(|_| !is_of_account);
        let text = match &*refusal.code {
            "id_reused" => OTHER_COUNT.to_owned(),
            "item_busy" | "version_mismatch" => {
                "was being sold just then; run the same command again".to_owned()
            }
            code => format!("is refused ({}): {}", escape(code), escape(&refusal.detail)),
        };
        let row = adjustment.as_ref().map_or(self.rows()[0].number, |it| it.row);
        let mut message = Message::new(Severity::Reported, row, text).with(quote(self.id()));
        match adjustment.map(|it| it.location) {
            Some(Some(location)) => message = message.with(format_args!("at {}", quote(&location))),
            Some(None) => {}
            None => self.change.writes = Writes { has_rows: self.outcome.is_changed, ..Writes::default() },
        }
        // Without its settings, a write has no need for the version that guarded the refused count.
        if self.change.writes.settings.is_none() {
            self.change.writes.if_version = None;
        }
        self.outcome.messages.push(message);
    }

    pub fn finish(mut self) -> Outcome {
        let writes = self.change.writes;
        self.outcome.messages.extend(writes.messages);
        self.outcome.counted_before += writes.counted_before.len() as u64;
        Outcome { is_imported: writes.has_rows, ..self.outcome }
    }

    fn settle_adjustment(&mut self) -> Option<Adjustment> {
        let adjustments = &mut self.change.writes.adjustments;
        let adjustment = (!adjustments.is_empty()).then(|| adjustments.remove(0))?;
        self.settled.push(adjustment.id.clone());
        Some(adjustment)
    }

    /// Whether the cluster has ignored a count, because an earlier run had set it. Its answer shows that, and so spares a request
    /// for each row: a count that takes effect leaves its number on hand, and makes an entry.
    fn was_repeat(&self, adjustment: &Adjustment, after: &Account) -> bool {
        let (Some(count), Some(before)) = (adjustment.body["count"].as_u64(), &self.change.before) else {
            return false;
        };
        let location = adjustment.location.as_deref();
        let other_entries = if location.is_none() { after.entries_of_settings(before) } else { 0 };
        let units = before.units_at(location).zip(after.units_at(location));
        units.is_some_and(|(was, now)| now.on_hand != count || now.version == was.version + other_entries)
    }
}
