//! Plans counts that were true at an earlier time, which `--counted-at` gives.
//!
//! The adjustment is the count minus the units on hand at that time. It is a difference, so every later sale, shipment and return
//! stays. A correction since that time may have entered the same difference already: a newer count, a voided shipment, or a
//! cancellation of missing units. So the count is then left out, and its write always carries the location's version, in case
//! such a correction comes after the plan.
//!
//! No request takes "all available units", and on an item that sells fast, their number is outdated when the write arrives. So
//! `apply` may take only a part. The next plan then takes the rest in a further *step*, which has an adjustment id of its own.

use super::Case;
use super::change::{OtherCounts, Step, Writes};
use super::counts::other_count;
use super::facts::Decided;
use super::period::Period;
use crate::account::Units;
use crate::advice::{CANCEL_MISSING_UNITS, count_open_orders, open_orders};
use crate::entry::EntryKind;
use crate::report::{Message, Severity, counted, id_at};
use crate::row::Row;
use crate::write::{Amount, adjustment_id};
use jiff::Timestamp;

const ADJUSTED: &str = "was adjusted after --counted-at, by a delivery, another count or a voided shipment, so its count \
                        is left out; count it again";
const WRITTEN_OFF: &str = "has had units cancelled without restocking after --counted-at, which may be the missing ones, \
                           so its lower count is left out; count it again";

/// A location's corrections since the time of the count.
#[derive(Default)]
struct Progress {
    /// How many steps this import has made.
    steps: u32,
    /// The sum of their deltas.
    applied: i128,
    has_added_units: bool,
    /// Somebody else has adjusted the location, or has voided a shipment from it.
    has_other_adjustment: bool,
    /// How many units were cancelled without restocking.
    written_off: i128,
}

impl Case<'_> {
    pub(super) fn plan_past_count(
        &self,
        row: &Row,
        count: u64,
        time: Timestamp,
        units: Units,
        writes: &mut Writes,
    ) -> Decided<()> {
        let id = self.id_of_count(row);
        let own_count = self.own_stock_adjustment(&id)?;
        // The period is read last, and the write carries its version. That leaves the least time for a sale in between.
        let period = self.facts.period(&row.location, time)?;
        let progress = self.progress(row, period);
        let on_hand_then = period.on_hand_at_start.unwrap_or(units.on_hand.into());
        // What is still to be added, or to be taken if this is negative.
        let difference = i128::from(count) - on_hand_then - progress.applied;
        let would_lower = difference < 0;
        let other_counts = OtherCounts::must_not_gain_if(would_lower);
        // Units that have become available since the item was looked up must not be reported as a shortfall.
        let may_be_outdated =
            -difference > i128::from(units.available) && period.version_of_freed_units > Some(units.version);
        let newest = if may_be_outdated { self.facts.newer_units(&row.location)? } else { units };
        let units = Units { version: period.version.unwrap_or(units.version), ..newest };

        if progress.steps > 0 {
            writes.counted_before.push(id);
            // A run takes several steps only towards fewer units.
            let is_other_count = difference > 0 || (would_lower && progress.has_added_units);
            // Staff write the missing units off when they cancel them after a shortfall.
            let missing = -difference - progress.written_off;
            let can_take_more = units.available > 0 && !progress.has_other_adjustment;
            if is_other_count {
                writes.leave_out(row.report_count(other_count(units)), other_counts);
            } else if missing > 0 && can_take_more {
                self.plan_step(row, progress.steps, -missing, units, writes);
            } else if missing > 0 {
                // An interrupted run may not have reported its shortfall.
                writes.leave_out(shortfall(row, missing, units), OtherCounts::MustNotGain);
            }
        } else if let Some(older_count) = own_count {
            // A run under this `--id` has counted the location before the time that this run gives.
            writes.counted_before.push(id);
            if difference != 0 && older_count.balance != count {
                writes.leave_out(row.report_count(other_count(units)), other_counts);
            }
        } else if progress.has_other_adjustment {
            // The ledger does not tell a delivery, which would stay, from a newer count.
            writes.leave_out(row.report_count(ADJUSTED.to_owned() + &count_open_orders(units)), other_counts);
        } else if would_lower && progress.written_off > 0 {
            writes.leave_out(
                row.report_count(WRITTEN_OFF.to_owned() + &count_open_orders(units)),
                other_counts,
            );
        } else {
            self.plan_step(row, 0, difference, units, writes);
        }
        Ok(())
    }

    fn progress(&self, row: &Row, period: &Period) -> Progress {
        let mut progress = Progress::default();
        for entry in period.corrections() {
            if entry.is_made_by(&self.id_of_step(row, progress.steps)) {
                progress.steps += 1;
                progress.applied += entry.delta;
                progress.has_added_units |= entry.delta > 0;
            } else if entry.kind == EntryKind::WrittenOff {
                progress.written_off -= entry.delta;
            } else {
                progress.has_other_adjustment = true;
            }
        }
        progress
    }

    /// Applies as much of the difference as the available units allow.
    fn plan_step(&self, row: &Row, number: u32, difference: i128, units: Units, writes: &mut Writes) {
        let delta = difference.max(-i128::from(units.available));
        let step = Step::new(row, self.id_of_step(row, number), Amount::Delta(delta), delta);
        let report = (delta != difference).then(|| shortfall(row, delta - difference, units));
        writes.must_not_gain |= report.is_some();
        writes.steps.push(Step { report, ..step.at_version(units.version) });
    }

    fn id_of_step(&self, row: &Row, number: u32) -> String {
        if number == 0 {
            return self.id_of_count(row);
        }
        let location = row.location.as_deref().unwrap_or_default();
        adjustment_id(self.run.name, Some(&format!("{location}#{number}")))
    }
}

/// The text names the item and the units, so that each shortfall gets a line of its own.
fn shortfall(row: &Row, missing: i128, units: Units) -> Message {
    let item = id_at(&row.id, row.location.as_deref());
    let missing = counted(missing.try_into().unwrap_or(u64::MAX), "unit");
    let text = format!(
        "{item} has a shortfall of {missing}: more was sold or promised than was counted, and all available units are taken; \
         {CANCEL_MISSING_UNITS}. Then count again, under a new --id{}",
        open_orders(units, "include those that are left in the count")
    );
    Message::new(Severity::Reported, row.number, text)
}
