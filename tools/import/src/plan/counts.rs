//! Plans an item's counts. kassa owns the units, so a count replaces them only if something says when it was true.
//!
//! | the count has | rule |
//! |---|---|
//! | the time of `--counted-at` | `past_counts`: the difference at that time is applied |
//! | `--force-counts` | It is set. |
//! | a version, as in kassa's export | It is set if the location still has that version. |
//! | none of these | `opening_counts`: it is set only where there have never been units |
//!
//! Unless the count is forced, its write carries the version that the plan has read, and the item's shard checks that version and
//! applies the count in one step. So no decision rests on a state that has passed.

use super::Case;
use super::change::{OtherCounts, Step, Writes};
use super::facts::Decided;
use crate::account::Units;
use crate::advice::{CANCEL_MISSING_UNITS, COUNTED_AT_CONDITION, count_open_orders};
use crate::options::Field;
use crate::read::Format;
use crate::report::{Severity, counted};
use crate::row::{Origin, Row, Wanted};
use crate::write::Amount;
use jiff::Timestamp;
use kassa_contract::items::LOCATIONS_MAX;

/// The rule for one count.
enum Rule {
    /// The cell of an export is unedited, and asks for nothing.
    Unedited(Units),
    Past(Timestamp, Units),
    /// The count is forced, or has a version.
    Recount(Units),
    /// The item or the location is new, and the count has a flag or is an edit of an export.
    First,
    Opening,
}

/// What an earlier run under this `--id` has done about a count.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Earlier {
    Nothing,
    SameCount,
    OtherCount,
}

impl Case<'_> {
    pub(super) fn plan_counts(&self, rows: &[&Row], writes: &mut Writes) -> Decided<()> {
        let stated = rows.iter().filter(|row| !self.is_needless_zero(row));
        let mut counts = Vec::from_iter(stated.filter_map(|row| Some((*row, row.count()?))));
        counts.sort_by_key(|(row, _)| &row.location);
        counts.dedup_by_key(|(row, _)| row.location.clone());
        for (row, count) in counts {
            match self.rule(row) {
                Rule::Unedited(units) => self.check_unedited(row, count, units, writes)?,
                // The other rules give neither a wrong row nor a note.
                _ if self.only_checks => {}
                Rule::Past(time, units) => self.plan_past_count(row, count, time, units, writes)?,
                Rule::Recount(units) => self.plan_recount(row, count, units, writes)?,
                Rule::First => self.plan_first_count(row, count, writes),
                Rule::Opening => self.plan_opening_count(row, count, writes)?,
            }
        }
        let has_skipped_row = self.run.table.has_wrong_row(self.id)
            || writes.messages.iter().any(|it| it.severity == Severity::Wrong);
        writes.must_not_gain |= has_skipped_row && self.has_uncounted_units(rows);
        writes.hold_back_gains(self.id);
        // If a count that lowers is refused after all, those that raise are not yet sent, and their locations are not added.
        writes.steps.sort_by_key(|step| (step.opens, step.gain.signum()));
        Ok(())
    }

    fn rule(&self, row: &Row) -> Rule {
        let is_forced = self.options().force_counts;
        match (self.units(row), self.run.counted_at) {
            (Some(units), _) if self.is_left_alone(row) => Rule::Unedited(units),
            (Some(units), Some(time)) => Rule::Past(time, units),
            (Some(units), None) if is_forced || self.needs_version(row) => Rule::Recount(units),
            (None, Some(_)) => Rule::First,
            (None, None) if is_forced || self.is_edit_of_export(row) => Rule::First,
            (_, None) => Rule::Opening,
        }
    }

    /// "not stocked" creates no location. Where there are no units, it matters only if there may have been some at the time of
    /// the count.
    fn is_needless_zero(&self, row: &Row) -> bool {
        let may_lower = |units: Units| units.on_hand > 0 || self.run.counted_at.is_some();
        row.is_not_stocked && !self.units(row).is_some_and(may_lower)
    }

    /// Plans the count of a new item or location.
    pub(super) fn plan_first_count(&self, row: &Row, count: u64, writes: &mut Writes) {
        let added = writes.steps.iter().filter(|step| step.opens).count();
        if self.account.is_some_and(|item| item.locations.len() + added >= LOCATIONS_MAX) {
            let text = format!("is left out, since an item has at most {LOCATIONS_MAX} locations");
            let is_opening = self.is_opening_stock(row);
            return writes.leave_out(row.report_count(text), OtherCounts::must_not_gain_if(is_opening));
        }
        let count = unpromised(row, count);
        let amount = match self.run.counted_at {
            Some(_) => Amount::Delta(count.into()),
            None => Amount::Count(count),
        };
        let step = Step::new(row, self.id_of_count(row), amount, count.into()).at_version(0);
        writes.steps.push(Step { opens: row.location.is_some(), ..step });
    }

    fn check_unedited(&self, row: &Row, count: u64, units: Units, writes: &mut Writes) -> Decided<()> {
        if count == units.on_hand {
            return Ok(());
        }
        if self.earlier_run(row, count)? == Earlier::SameCount {
            writes.counted_before.push(self.id_of_count(row));
        } else {
            let is_unchanged = row.version == Some(units.version);
            writes.keep_unedited(row, Field::Stock, is_unchanged);
            writes.must_not_gain |= is_unchanged && count < units.on_hand;
        }
        Ok(())
    }

    fn plan_recount(&self, row: &Row, count: u64, units: Units, writes: &mut Writes) -> Decided<()> {
        let obstacle = match self.earlier_run(row, count)? {
            Earlier::Nothing => self.obstacle(row, count, units),
            Earlier::OtherCount => Some(other_count(units)),
            Earlier::SameCount => {
                writes.counted_before.push(self.id_of_count(row));
                return Ok(());
            }
        };
        if let Some(text) = obstacle {
            let origin = row.stock.as_ref().map(|it| &it.origin);
            let lowers_export = matches!(origin, Some(Origin::Edited(Some(exported))) if count < *exported);
            let would_lower = count < units.on_hand || lowers_export;
            writes.leave_out(row.report_count(text), OtherCounts::must_not_gain_if(would_lower));
        } else if self.needs_version(row) {
            writes.steps.push(self.count_step(row, count, units).at_version(units.version));
        } else {
            writes.steps.push(self.count_step(row, count, units));
        }
        Ok(())
    }

    /// Why a count cannot be set.
    fn obstacle(&self, row: &Row, count: u64, units: Units) -> Option<String> {
        let promised = units.promised();
        if self.needs_version(row) && row.version != Some(units.version) {
            let cause = if row.version.is_some() { "has changed since" } else { "has no version in" };
            Some(format!(
                "{cause} the export, so its count is left out; export again, or give --counted-at with the time of the \
                 count. {COUNTED_AT_CONDITION}. --force-counts undoes the sales since"
            ))
        } else if count < promised {
            let units = counted(promised, "unit");
            let fewer = promised - count;
            Some(format!(
                "has {units} held or committed, so its lower count is left out; if units are missing, \
                 {CANCEL_MISSING_UNITS}, and count again. If they lie elsewhere, ship them first, or count {promised} here, \
                 and {fewer} fewer where they lie"
            ))
        } else {
            None
        }
    }

    /// The step that sets the units on hand of a location that exists.
    pub(super) fn count_step(&self, row: &Row, count: u64, units: Units) -> Step {
        let gain = i128::from(count) - i128::from(units.on_hand);
        Step::new(row, self.id_of_count(row), Amount::Count(count), gain)
    }

    /// This lookup precedes each write of a count, since the cluster refuses a repeat that carries another version.
    fn earlier_run(&self, row: &Row, count: u64) -> Decided<Earlier> {
        let own = self.own_stock_adjustment(&self.id_of_count(row))?;
        Ok(Earlier::compare(own.map(|own| own.balance), row, count))
    }

    fn needs_version(&self, row: &Row) -> bool {
        (row.export.is_some() || row.version.is_some()) && !self.options().force_counts
    }

    /// Whether the user has typed the count into an export, in a cell or in a row of their own.
    fn is_edit_of_export(&self, row: &Row) -> bool {
        let is_added_row = self.header().format == Format::Kassa && row.export.is_none();
        is_added_row || row.stock.as_ref().is_some_and(Wanted::is_edited)
    }

    pub(super) fn is_opening_stock(&self, row: &Row) -> bool {
        matches!(self.rule(row), Rule::Opening)
    }

    pub(super) fn is_left_alone(&self, row: &Row) -> bool {
        row.stock.as_ref().is_some_and(Wanted::is_unedited) && !self.options().force_counts
    }

    pub(super) fn id_of_count(&self, row: &Row) -> String {
        self.run.id_of_count(row.location.as_deref())
    }
}

impl Earlier {
    /// `earlier_count` is what the earlier run has left on hand.
    pub fn compare(earlier_count: Option<u64>, row: &Row, count: u64) -> Self {
        match earlier_count {
            None => Self::Nothing,
            Some(earlier) if earlier == count || earlier == unpromised(row, count) => Self::SameCount,
            Some(_) => Self::OtherCount,
        }
    }
}

/// The report of a count that differs from the one that this `--id` has set.
pub fn other_count(units: Units) -> String {
    format!(
        "has had another count under this --id, which stays; to count it again, import only this row under a new --id, and \
         give --counted-at with the time of the new count{}. {COUNTED_AT_CONDITION}",
        count_open_orders(units)
    )
}

/// A count without an export's held and committed units, whose orders another cluster does not have.
fn unpromised(row: &Row, count: u64) -> u64 {
    count.saturating_sub(row.export.map_or(0, |export| export.promised))
}
