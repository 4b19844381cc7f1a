//! Plans counts that have neither a time nor a version. Such a count is opening stock.
//!
//! Nothing tells when it was true, or which movements its source has seen: an export that Shopify writes tonight still has the
//! units that kassa shipped today. So it is set only for an item that has never had units, where there is nothing to undo.
//! The import's own counts do not count as units until something else changes them, so an interrupted run can be finished.

use super::Case;
use super::change::{OtherCounts, Writes};
use super::counts::{Earlier, other_count};
use super::facts::Decided;
use super::statement::{ENTRIES_SEARCHED, History};
use crate::account::Account;
use crate::advice::COUNTED_AT_CONDITION;
use crate::row::Row;

impl Case<'_> {
    pub(super) fn plan_opening_count(&self, row: &Row, count: u64, writes: &mut Writes) -> Decided<()> {
        let Some(item) = self.account else {
            self.plan_first_count(row, count, writes);
            return Ok(());
        };
        let location = row.location.as_deref();
        match Earlier::compare(self.own_count(item, location)?, row, count) {
            Earlier::SameCount => writes.counted_before.push(self.id_of_count(row)),
            Earlier::OtherCount if self.header().is_of_shop() => {
                let text = self.left_out("has had another count under this --id", row);
                writes.leave_out(row.report_count(text), OtherCounts::MustNotGain);
            }
            Earlier::OtherCount => {
                let text = other_count(self.units(row).unwrap_or_default());
                writes.leave_out(row.report_count(text), OtherCounts::MustNotGain);
            }
            Earlier::Nothing => self.plan_unless_stocked(item, row, count, writes)?,
        }
        Ok(())
    }

    fn plan_unless_stocked(&self, item: &Account, row: &Row, count: u64, writes: &mut Writes) -> Decided<()> {
        let in_addition = self.options().in_addition;
        let history = if in_addition {
            self.history_of_location(item, row.location.as_deref())?
        } else {
            self.history_of_item(item)?
        };
        let cause = match history {
            History::HadUnits => "has had units in kassa".to_owned(),
            History::Unknown => {
                format!(
                    "may have had units, since its creation is not among its last {ENTRIES_SEARCHED} entries"
                )
            }
            History::NeverHadUnits => {
                match self.units(row) {
                    Some(units) => {
                        writes.steps.push(self.count_step(row, count, units).at_version(units.version))
                    }
                    None => self.plan_first_count(row, count, writes),
                }
                if !in_addition {
                    // The plan does not hold if the unnamed location gets units meanwhile, or if the item gets a location.
                    writes.if_version = Some(item.version);
                }
                return Ok(());
            }
        };
        writes.leave_out(row.report_count(self.left_out(&cause, row)), OtherCounts::MustNotGain);
        Ok(())
    }

    /// The units on hand that an earlier run under this `--id` has set at a location. `None` if it has not counted there.
    fn own_count(&self, item: &Account, location: Option<&str>) -> Decided<Option<u64>> {
        let Some(units) = item.units_at(location) else { return Ok(None) };
        let id = self.run.id_of_count(location);
        if units.on_hand == 0 {
            // An empty location's statement is needed anyway, and usually spares the lookup.
            let statement = self.recent_changes(location)?;
            let entry = statement.find_adjustment(&id);
            if entry.is_some() || statement.reaches_creation() {
                return Ok(entry.map(|entry| entry.balance));
            }
        }
        Ok(self.own_stock_adjustment(&id)?.map(|entry| entry.balance))
    }

    fn history_of_item(&self, item: &Account) -> Decided<History> {
        // Units that this import has not set settle the question without a statement.
        for (location, units) in item.all_locations() {
            if units.on_hand > 0 && self.own_count(item, location)? != Some(units.on_hand) {
                return Ok(History::HadUnits);
            }
        }
        let mut history = History::NeverHadUnits;
        for (location, _) in item.all_locations() {
            history = history.max(self.recent_changes(location)?.history(&self.run.id_of_count(location)));
            if history == History::HadUnits {
                break;
            }
        }
        Ok(history)
    }

    /// For a location that this import has not counted.
    fn history_of_location(&self, item: &Account, location: Option<&str>) -> Decided<History> {
        Ok(match item.units_at(location) {
            None => History::NeverHadUnits,
            Some(units) if units.on_hand > 0 => History::HadUnits,
            Some(_) => self.recent_changes(location)?.history(&self.run.id_of_count(location)),
        })
    }

    fn left_out(&self, cause: &str, row: &Row) -> String {
        let header = self.header();
        let first_advice = if header.inventory.is_some() {
            "stop importing this file, and enter deliveries in kassa. For a stocktake, give --counted-at with its time"
        } else if header.is_of_shop() {
            "give --column stock= to import no counts, and enter deliveries in kassa. For a stocktake, give --counted-at \
             with its time"
        } else {
            "give --counted-at with the time of the count, under the same --id"
        };
        let is_new_location = self.units(row).is_none();
        let last_advice = if is_new_location {
            ". To fill a location that never had units, import only its rows or its column, with --in-addition, which \
             leaves the item's other units as they are"
        } else {
            ""
        };
        format!(
            "{cause}, so a count without a time is left out; {first_advice}. {COUNTED_AT_CONDITION}{last_advice}"
        )
    }
}
