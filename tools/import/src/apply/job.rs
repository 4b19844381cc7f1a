//! The writes of one item or customer, and what has come of them so far.

use crate::account::Account;
use crate::client::Refusal;
use crate::plan::{BY_HAND, Change, Step, Writes};
use crate::report::Severity;
use crate::row::{Kind, Row};
use crate::summary::Outcome;
use crate::write::{Amount, Key, Settings, Write};
use kassa_contract::level::Level;
use kassa_contract::text::escape;

/// The most writes of an account that may fail because it has changed since its plan, which each sale does.
const ATTEMPTS_MAX: usize = 20;
/// The refusals that a plan foresees, unless the account has changed, or the plan has spared a lookup.
const FORESEEN: [&str; 5] =
    ["version_mismatch", "id_reused", "count_below_held", "too_many_locations", "too_many_currencies"];
const BUSY: &str = "was being sold just then";

#[derive(Default)]
pub struct Job {
    /// What is still to be sent.
    change: Change,
    /// The ids of the adjustments that are made or given up.
    settled: Vec<String>,
    attempts: usize,
    has_mismatched: bool,
    has_given_up_settings: bool,
    /// A count that lowers was given up.
    has_surplus: bool,
    /// The next write does less than was planned, so the rest needs another plan.
    pub is_partial: bool,
    outcome: Outcome,
}

impl Job {
    pub fn new(change: Change) -> Self {
        Self { change, ..Self::default() }
    }

    pub fn rows(&self) -> &[Row] {
        &self.change.rows
    }

    pub fn id(&self) -> &str {
        &self.rows()[0].id
    }

    pub fn has_writes(&self) -> bool {
        self.change.writes.settings.is_some() || !self.change.writes.steps.is_empty()
    }

    /// The settings, unless they are sent, and the next adjustment.
    pub fn next_write(&self, kind: Kind, level: Level) -> Write<'_> {
        let Writes { settings, if_version, steps, .. } = &self.change.writes;
        let mut write = Write {
            key: if kind == Kind::Items { Key::Sku(self.id()) } else { Key::Customer(self.id()) },
            settings: settings.clone().unwrap_or_default(),
            locations: None,
            if_version: if_version.or(steps.first().and_then(|step| step.item_version)),
            adjustment: steps.first().map(|step| &step.adjustment),
        };
        if kind == Kind::Customers {
        } else if steps.first().is_some_and(|step| step.opens) {
            // The steps at new locations come last, and the first of them adds all.
            write.locations = steps.iter().map(|step| step.adjustment.location.as_deref()).collect();
        } else if write.settings != Settings::default() {
        } else if level >= Level::COMMERCE {
            // Pods before release 0.7.0 need a setting in each row, and this one changes nothing.
            write.locations = Some(Vec::new());
        } else if let Some(item) = &self.change.before {
            // A row needs a price. The version keeps it from undoing a newer one.
            (write.settings.price, write.if_version) = (Some(item.amount.clone()), Some(item.version));
        }
        write
    }

    /// Records that the last write has left the account as `after`.
    pub fn succeed(&mut self, after: &Account) {
        self.outcome.is_new |= self.change.before.is_none();
        self.outcome.put_on_sale = self.outcome.put_on_sale.take().or(self.change.put_on_sale());
        self.outcome.is_changed |= self.change.writes.settings.take().is_some();
        self.change.writes.if_version = None;
        match self.settle_step() {
            Some(step) if self.was_repeat(&step, after) => self.outcome.counted_before += 1,
            Some(step) => {
                self.outcome.is_changed |= step.has_effect();
                self.outcome.messages.extend(step.report);
            }
            None => {}
        }
    }

    /// Makes the next write take only half as many units, since some were sold after the plan. Asking for all that are left would
    /// lose the race against the buyers again and again.
    pub fn take_fewer_units(&mut self) {
        let step = &mut self.change.writes.steps[0];
        step.gain /= 2;
        (step.adjustment.amount, step.report, self.is_partial) = (Amount::Delta(step.gain), None, true);
    }

    /// Records a refusal, after which the job needs a new plan.
    pub fn fail(&mut self, refusal: &Refusal) {
        self.attempts += 1;
        self.has_mismatched |= refusal.code == "version_mismatch";
        if self.attempts >= ATTEMPTS_MAX || !FORESEEN.contains(&&*refusal.code) {
            self.give_up(refusal);
        }
    }

    /// Goes on with a new plan.
    pub fn follow(&mut self, mut change: Change) {
        let writes = &mut change.writes;
        writes.steps.retain(|step| !self.settled.contains(&step.adjustment.id));
        writes.counted_before.retain(|id| !self.settled.contains(id));
        self.is_partial = false;
        writes.has_surplus = self.has_surplus;
        writes.hold_back_gains(self.id());
        let has_recall = writes.settings.as_ref().is_some_and(|it| it.for_sale == Some(false));
        if self.has_given_up_settings && change.before.is_none() {
            *writes = Writes::default();
        } else if self.has_given_up_settings {
            (writes.settings, writes.if_version) = (None, None);
        } else if self.has_mismatched && has_recall && change.before.is_some() {
            // The item sells too fast for a write with a version. A recall needs none, and must not wait.
            let settings = Some(Settings { for_sale: Some(false), ..Settings::default() });
            (*writes, self.is_partial) = (Writes { settings, has_rows: true, ..Writes::default() }, true);
        }
        self.change = change;
    }

    pub fn finish(mut self) -> Outcome {
        let writes = self.change.writes;
        self.outcome.messages.extend(writes.messages);
        self.outcome.counted_before += writes.counted_before.len() as u64;
        Outcome { is_imported: writes.has_rows, ..self.outcome }
    }

    /// Reports the part of the last write that was refused: its adjustment, or its settings.
    fn give_up(&mut self, refusal: &Refusal) {
        let is_of_settings = refusal.code == "version_mismatch" && self.change.writes.if_version.is_some();
        let step = if is_of_settings { None } else { self.settle_step() };
        let text = match &*refusal.code {
            _ if is_of_settings => format!("{BUSY}, so its price or name stays; set it {BY_HAND}"),
            "item_busy" | "version_mismatch" => format!("{BUSY}; run the same command again"),
            code => format!("is refused ({}): {}", escape(code), escape(&refusal.detail)),
        };
        self.has_given_up_settings |= step.is_none();
        self.has_surplus |= step.as_ref().is_some_and(|step| step.gain < 0);
        self.outcome.messages.push(match step {
            Some(step) => step.report(self.id(), text),
            None => self.rows()[0].message(Severity::Reported, text),
        });
    }

    fn settle_step(&mut self) -> Option<Step> {
        let steps = &mut self.change.writes.steps;
        let step = (!steps.is_empty()).then(|| steps.remove(0))?;
        self.settled.push(step.adjustment.id.clone());
        Some(step)
    }

    /// Whether the cluster has ignored a count, because an earlier run had set it. Its answer shows that, and so spares a request
    /// for each row: a count that takes effect leaves its number on hand, and makes an entry.
    fn was_repeat(&self, step: &Step, after: &Account) -> bool {
        let (Amount::Count(count), Some(before)) = (&step.adjustment.amount, &self.change.before) else {
            return false;
        };
        let location = step.adjustment.location.as_deref();
        let other_entries = if location.is_none() { after.entries_of_settings(before) } else { 0 };
        let units = before.units_at(location).zip(after.units_at(location));
        units.is_some_and(|(was, now)| now.on_hand != *count || now.version == was.version + other_entries)
    }
}
