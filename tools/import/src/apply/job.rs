//! The writes of one item or customer, and what has come of them so far.

use crate::advice::BY_HAND;
use crate::client::{Code, Refusal};
use crate::plan::{Change, Periods, Step, Writes};
use crate::report::Severity;
use crate::row::{Kind, Row};
use crate::summary::Outcome;
use crate::write::{Key, Settings, Write};
use kassa_contract::level::Level;
use kassa_contract::text::escape;

/// How often in a row an account's write may fail because the account has changed since its plan, which each sale does. At 750
/// sales a second, only a few of 100 writes with a version pass.
pub const ATTEMPTS_MAX: usize = 500;
/// The version of a location that was just added, whose only entry is its opening.
const VERSION_OF_NEW_LOCATION: u64 = 1;
const BUSY: &str = "was being sold just then";

#[derive(Default)]
pub struct Job {
    /// What is still to be sent.
    change: Change,
    /// The ids of the adjustments that are made or given up.
    settled: Vec<String>,
    /// The refusals since a write has last been made or given up.
    attempts: usize,
    /// Whether any write was refused for its version.
    has_mismatched: bool,
    has_given_up_settings: bool,
    has_given_up_step: bool,
    /// The next adjustment takes fewer units than were planned, so the rest needs another plan.
    takes_fewer_units: bool,
    /// The next write only takes the item off sale, so its other changes need another plan.
    sends_recall_alone: bool,
    outcome: Outcome,
}

/// What a job needs after the answer to its write.
#[derive(Debug, PartialEq, Eq)]
pub enum Next {
    GoOn,
    PlanAgain,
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

    /// What the last plan has read, for the next one.
    pub fn take_periods(&mut self) -> Periods {
        std::mem::take(&mut self.change.periods)
    }

    pub fn has_writes(&self) -> bool {
        self.change.writes.settings.is_some() || !self.change.writes.steps.is_empty()
    }

    /// The next adjustment, with the settings if it is their turn.
    pub fn next_write(&self, kind: Kind, level: Level) -> Write<'_> {
        let Writes { settings, if_version, steps, .. } = &self.change.writes;
        let mut write = Write {
            key: if kind == Kind::Items { Key::Sku(self.id()) } else { Key::Customer(self.id()) },
            settings: settings.clone().filter(|_| self.sends_settings()).unwrap_or_default(),
            locations: None,
            if_version: *if_version,
            adjustment: steps.first().map(|step| &step.adjustment),
        };
        if kind == Kind::Customers {
            return write;
        }
        if steps.first().is_some_and(|step| step.opens) {
            // The steps at new locations come last, and the first of them adds all.
            write.locations = steps.iter().map(|step| step.adjustment.location.as_deref()).collect();
        }
        // Below level 3, each row needs a price. The version keeps it from undoing a newer one.
        let lacks_price = level < Level::COMMERCE && write.settings.price.is_none();
        if let Some(item) = self.change.before.as_ref().filter(|_| lacks_price) {
            write.settings.price = Some(item.amount.clone());
            write.if_version = Some(item.version);
        }
        write
    }

    /// Settings raise the item's version, which is also that of its unnamed location. So they must not precede a step that
    /// carries this version.
    fn sends_settings(&self) -> bool {
        let carries_item_version =
            |step: &Step| step.adjustment.location.is_none() && step.adjustment.if_version.is_some();
        let Writes { settings, steps, .. } = &self.change.writes;
        settings.is_some() && !steps.iter().skip(1).any(carries_item_version)
    }

    /// Records that the last write was made.
    pub fn succeed(&mut self) -> Next {
        self.attempts = 0;
        self.outcome.created = self.outcome.created.take().or_else(|| self.change.new_id());
        if self.sends_settings() {
            self.outcome.sale_change = self.outcome.sale_change.take().or(self.change.sale_change());
            self.outcome.price_changes.extend(self.change.price_changes());
            self.outcome.messages.extend(self.change.writes.settings_report.take());
            self.outcome.is_changed = true;
            self.change.writes.settings = None;
        }
        if self.change.writes.settings.is_none() {
            self.change.writes.if_version = None;
        }
        let needs_plan = self.takes_fewer_units || self.sends_recall_alone;
        if let Some(step) = self.settle_step() {
            self.outcome.is_changed |= step.has_effect();
            if step.opens {
                self.expect_added_locations();
            }
            // A new plan finds a shortfall again.
            self.outcome.messages.extend(step.report.filter(|_| !needs_plan));
        }
        if needs_plan { Next::PlanAgain } else { Next::GoOn }
    }

    /// The last write has added the locations of all remaining steps.
    fn expect_added_locations(&mut self) {
        let versions = self.change.writes.steps.iter_mut().filter_map(|it| it.adjustment.if_version.as_mut());
        versions.for_each(|version| *version = VERSION_OF_NEW_LOCATION);
    }

    /// Records that the last write was refused.
    pub fn fail(&mut self, refusal: &Refusal) -> Next {
        let is_foreseen_by_new_plan = match refusal.code {
            Code::OutOfStock => {
                self.take_fewer_units();
                return Next::GoOn;
            }
            Code::VersionMismatch
            | Code::IdReused
            | Code::CountBelowHeld
            | Code::TooManyLocations
            | Code::TooManyCurrencies => true,
            Code::ItemBusy | Code::Other(_) => false,
        };
        self.attempts += 1;
        self.has_mismatched |= refusal.code == Code::VersionMismatch;
        if self.attempts >= ATTEMPTS_MAX || !is_foreseen_by_new_plan {
            self.give_up(refusal);
        }
        Next::PlanAgain
    }

    /// Makes the next write take only half as many units, since some were sold after the plan. Asking for all that are left would
    /// lose the race against the buyers again and again.
    fn take_fewer_units(&mut self) {
        let step = &mut self.change.writes.steps[0];
        step.set_delta(step.gain / 2);
        self.takes_fewer_units = true;
    }

    /// Reports the part of the last write that was refused: its adjustment, or its settings.
    fn give_up(&mut self, refusal: &Refusal) {
        self.attempts = 0;
        let is_mismatch = refusal.code == Code::VersionMismatch;
        let is_of_settings =
            is_mismatch && self.change.writes.settings.is_some() && self.change.writes.if_version.is_some();
        let text = if is_of_settings {
            format!("{BUSY}, so its price or name stays; set it {BY_HAND}")
        } else if is_mismatch || refusal.code == Code::ItemBusy {
            format!("{BUSY}; run the same command again")
        } else {
            format!("is refused ({}): {}", escape(&refusal.code.to_string()), escape(&refusal.detail))
        };
        let step = if is_of_settings { None } else { self.settle_step() };
        let message = match step {
            Some(step) => {
                self.has_given_up_step = true;
                step.report(self.id(), text)
            }
            None => {
                self.has_given_up_settings = true;
                self.rows()[0].message(Severity::Reported, text)
            }
        };
        self.outcome.messages.push(message);
    }

    /// Goes on with a new plan, apart from what is settled.
    pub fn follow(&mut self, mut change: Change) {
        let is_new = change.before.is_none();
        let writes = &mut change.writes;
        writes.steps.retain(|step| !self.settled.contains(&step.adjustment.id));
        writes.counted_before.retain(|id| !self.settled.contains(id));
        writes.must_not_gain |= self.has_given_up_step;
        writes.hold_back_gains(self.id());

        let has_recall = writes.settings.as_ref().is_some_and(|it| it.for_sale == Some(false));
        // The item sells too fast for a write with a version. A recall needs none, and must not wait.
        self.sends_recall_alone = has_recall && self.has_mismatched && !is_new && !self.has_given_up_settings;
        if self.sends_recall_alone {
            let recall = Settings { for_sale: Some(false), ..Settings::default() };
            *writes = Writes { settings: Some(recall), has_rows: true, ..Writes::default() };
        } else if self.has_given_up_settings && is_new {
            // Without its settings the item is not created, so it cannot be counted either.
            *writes = Writes::default();
        } else if self.has_given_up_settings {
            writes.settings = None;
            writes.if_version = None;
        }
        self.keep_taking_fewer_units(&mut writes.steps);
        self.change = change;
    }

    /// A halved delta that was refused for its version stays halved. Otherwise it would pass only if two writes in a row met the
    /// same version.
    fn keep_taking_fewer_units(&mut self, new_steps: &mut [Step]) {
        let halved = self.change.writes.steps.first().filter(|_| self.takes_fewer_units);
        self.takes_fewer_units = false;
        if let Some((halved, step)) = halved.zip(new_steps.first_mut())
            && step.adjustment.id == halved.adjustment.id
            && step.gain < halved.gain
        {
            step.set_delta(halved.gain);
            self.takes_fewer_units = true;
        }
    }

    pub fn finish(mut self) -> Outcome {
        let writes = self.change.writes;
        self.outcome.messages.extend(writes.messages);
        Outcome {
            is_imported: writes.has_rows,
            counted_before: writes.counted_before.len() as u64,
            ..self.outcome
        }
    }

    fn settle_step(&mut self) -> Option<Step> {
        let steps = &mut self.change.writes.steps;
        let step = (!steps.is_empty()).then(|| steps.remove(0))?;
        self.settled.push(step.adjustment.id.clone());
        self.takes_fewer_units = false;
        Some(step)
    }
}
