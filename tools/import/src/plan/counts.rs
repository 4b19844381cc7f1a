//! Plans an item's counts, so that none undoes a sale, and the item gains no units because one of them is left out.
//!
//! A count in an export was true at the row's version. If the item has changed since, setting that count would undo the sales in
//! between. So the write carries the version, and the item's shard checks it and sets the count in one step. A count in any
//! other file is at least as old as the file, so it must not raise a location that has sold since.

use super::change::{Step, Writes};
use super::facts::Decided;
use super::{Case, Purpose};
use crate::account::Units;
use crate::options::Field;
use crate::report::{Severity, counted};
use crate::row::{Origin, Row, Wanted};
use crate::write::{Amount, adjustment_id};
use kassa_contract::items::LOCATIONS_MAX;

pub const OTHER_COUNT: &str = "has had another count under this --id, which stays; to count it again, import only this row under a new --id";
const OLD_EXPORT: &str = "its count is left out; give --counted-at with the time of the count, or export again. \
                          --force-counts undoes the sales since";
const SOLD: &str = "was sold or shipped after the file was written";
const OLD_FILE: &str = "give --counted-at file, or --counted-at with the time of the count if that was earlier. \
                        --force-counts undoes the sales since";

impl Case<'_> {
    pub(super) fn plan_counts(&self, rows: &[&Row], writes: &mut Writes) -> Decided<()> {
        let mut counts = Vec::from_iter(rows.iter().filter_map(|row| Some((*row, row.count()?))));
        counts.sort_by_key(|(row, _)| &row.location);
        counts.dedup_by_key(|(row, _)| row.location.clone());
        let raises_any =
            counts.iter().any(|(row, count)| *count > self.units(row).unwrap_or_default().on_hand);
        for (row, count) in counts {
            match (self.units(row), self.planner.counted_at) {
                (None, _) => self.plan_first_count(row, count, writes),
                (Some(units), _) if self.is_left_alone(row) => {
                    self.check_unedited(row, count, units, writes)?
                }
                // No further outcome is a wrong row or a note, so the check can spare these requests.
                (Some(_), _) if self.purpose == Purpose::Check => {}
                (Some(units), Some(time)) => self.plan_past_count(row, count, time, units, writes)?,
                (Some(units), None) => self.plan_recount(row, count, units, raises_any, writes)?,
            }
        }
        let has_skipped_row = self.planner.table.has_wrong_row(&rows[0].id)
            || writes.messages.iter().any(|it| it.severity == Severity::Wrong);
        writes.has_surplus |= has_skipped_row && self.has_uncounted_units(rows);
        writes.hold_back_gains(&rows[0].id);
        // If a count that lowers is refused after all, those that raise are not yet sent, and their locations are not added.
        writes.steps.sort_by_key(|step| (step.item_version.is_none(), step.opens, step.gain.signum()));
        Ok(())
    }

    /// Plans the count of a new item or location.
    fn plan_first_count(&self, row: &Row, count: u64, writes: &mut Writes) {
        let added = writes.steps.iter().filter(|step| step.opens).count();
        if self.account.is_some_and(|item| item.locations.len() + added >= LOCATIONS_MAX) {
            let text = format!("is left out, since an item has at most {LOCATIONS_MAX} locations");
            return writes.messages.push(row.report_count(text));
        }
        let (count, is_past) = (unpromised(row, count), self.planner.counted_at.is_some());
        let amount = if is_past { Amount::Delta(count.into()) } else { Amount::Count(count) };
        let step = Step::new(row, self.id_of_count(row), amount, count.into());
        writes.steps.push(Step { opens: row.location.is_some(), ..step });
    }

    fn check_unedited(&self, row: &Row, count: u64, units: Units, writes: &mut Writes) -> Decided<()> {
        if count == units.on_hand {
            return Ok(());
        } else if self.earlier_count_matches(row, count)? == Some(true) {
            writes.counted_before.push(self.id_of_count(row));
        } else {
            let is_unchanged = row.version == Some(units.version);
            writes.keep_unedited(row, Field::Stock, is_unchanged);
            writes.has_surplus |= is_unchanged && count < units.on_hand;
        }
        Ok(())
    }

    /// Plans the count of a location that exists. `raises_any` is about all of the item's counts.
    fn plan_recount(
        &self,
        row: &Row,
        count: u64,
        units: Units,
        raises_any: bool,
        writes: &mut Writes,
    ) -> Decided<()> {
        let sold = self.planner.sales.at(&row.id, row.location.as_deref());
        let gain = i128::from(count) - i128::from(units.on_hand);
        // If more was sold than the file counts here, the sold units may be among those that it counts elsewhere.
        let would_undo_sale = sold > 0 && (gain > 0 || (count < sold && raises_any));
        let obstacle = self.obstacle(row, count, units, would_undo_sale);
        // The cluster ignores a repeated count by itself, so a count that is sent without a report needs no lookup.
        let asks = self.purpose == Purpose::Predict || obstacle.is_some() || sold > 0;
        let obstacle = match if asks { self.earlier_count_matches(row, count)? } else { None } {
            Some(true) => {
                writes.counted_before.push(self.id_of_count(row));
                return Ok(());
            }
            Some(false) => Some(OTHER_COUNT.to_owned()),
            None => obstacle,
        };
        if let Some(text) = obstacle {
            // The count lowers the units that are there now, or those that were there when the file was written.
            let origin = row.stock.as_ref().map(|it| &it.origin);
            let lowers_export = matches!(origin, Some(Origin::Edited(Some(exported))) if count < *exported);
            writes.leave_out(row.report_count(text), gain < sold.into() || lowers_export);
            return Ok(());
        }
        let step = writes.steps.push_mut(Step::new(row, self.id_of_count(row), Amount::Count(count), gain));
        if sold > 0 && gain < 0 {
            step.report = Some(row.report_count(format!("{SOLD}, so its count may be too high; {OLD_FILE}")));
        }
        // After further sales, a count that lowers now would raise.
        let version = (self.needs_version(row) || sold > 0).then_some(units.version);
        match row.location {
            Some(_) => step.adjustment.if_version = version,
            None => step.item_version = version,
        }
        Ok(())
    }

    /// Why a count cannot be set.
    fn obstacle(&self, row: &Row, count: u64, units: Units, would_undo_sale: bool) -> Option<String> {
        let promised = units.held + units.committed;
        if self.needs_version(row) && row.version != Some(units.version) {
            let cause = if row.version.is_some() { "has changed since" } else { "has no version in" };
            Some(format!("{cause} the export, so {OLD_EXPORT}"))
        } else if count < promised {
            let (units, fewer) = (counted(promised, "unit"), promised - count);
            Some(format!(
                "has {units} held or committed, so its lower count is left out; ship or cancel the {units} and count again, \
                 or count {promised} there, and {fewer} fewer where they lie"
            ))
        } else {
            would_undo_sale.then(|| format!("{SOLD}, so its count is left out; {OLD_FILE}"))
        }
    }

    /// Whether an earlier run under this `--id` has set the same count. `None` if it has set none.
    fn earlier_count_matches(&self, row: &Row, count: u64) -> Decided<Option<bool>> {
        let own = self.own_adjustment(&self.id_of_count(row))?;
        Ok(own.map(|own| [count, unpromised(row, count)].iter().any(|it| it.to_string() == own.balance)))
    }

    fn needs_version(&self, row: &Row) -> bool {
        (row.export.is_some() || row.version.is_some()) && !self.options.force_counts
    }

    pub(super) fn is_left_alone(&self, row: &Row) -> bool {
        row.stock.as_ref().is_some_and(Wanted::is_unedited) && !self.options.force_counts
    }

    pub(super) fn id_of_count(&self, row: &Row) -> String {
        adjustment_id(self.planner.name, row.location.as_deref())
    }
}

/// A count without an export's held and committed units, whose orders another cluster does not have.
fn unpromised(row: &Row, count: u64) -> u64 {
    count.saturating_sub(row.export.map_or(0, |export| export.promised))
}
