//! Plans counts that were true at an earlier time, which `--counted-at` gives.
//!
//! The adjustment is the count minus the units on hand at that time. It is a difference, so every later change stays, also one
//! that comes between the plan and the write.
//!
//! No request takes "all available units", and on an item that sells fast, their number is outdated when the write arrives. So
//! `apply` may take only a part. The next plan then takes the rest in a further *step*, which has an adjustment id of its own.

use super::Case;
use super::change::{Step, Writes};
use super::counts::OTHER_COUNT;
use super::facts::{Decided, Past, Question};
use crate::account::Units;
use crate::report::{Message, Severity, counted};
use crate::row::Row;
use crate::write::{Amount, adjustment_id};
use jiff::Timestamp;

const ADJUSTED: &str = "was adjusted after --counted-at, by a delivery or by another count, so its count is left out; \
                        count it again, or wait for a newer export";

impl Case<'_> {
    pub(super) fn plan_past_count(
        &self,
        row: &Row,
        count: u64,
        time: Timestamp,
        units: Units,
        writes: &mut Writes,
    ) -> Decided<()> {
        let id = self.id_of_step(row, 0);
        let own = self.own_adjustment(&id)?;
        let question = || Question::Past(row.location.clone(), time);
        let Past { on_hand, mut adjustments } =
            self.facts.pasts.get(&row.location).ok_or_else(question)?.clone();
        let (mut missing, mut steps) = (i128::from(count) - on_hand.unwrap_or(units.on_hand.into()), 0);
        let mut has_added_units = false;
        while let Some(delta) = adjustments.remove(&Some(self.id_of_step(row, steps))) {
            (missing, steps) = (missing - delta, steps + 1);
            has_added_units |= delta > 0;
        }
        writes.counted_before.extend(own.map(|_| id));
        let left_out = match own {
            Some(own) if missing == 0 || (steps == 0 && own.balance == count.to_string()) => return Ok(()),
            Some(_) if missing > 0 || steps == 0 || has_added_units => row.report_count(OTHER_COUNT),
            // An interrupted run may not have reported its shortfall.
            Some(_) if units.available == 0 || !adjustments.is_empty() => shortfall(row, -missing),
            // The ledger does not tell a delivery, which would stay, from a newer count.
            None if !adjustments.is_empty() => row.report_count(ADJUSTED),
            Some(_) | None => {
                let delta = missing.max(-i128::from(units.available));
                let step = Step::new(row, self.id_of_step(row, steps), Amount::Delta(delta), delta);
                let report = (delta != missing).then(|| shortfall(row, delta - missing));
                writes.has_surplus |= report.is_some();
                writes.steps.push(Step { report, ..step });
                return Ok(());
            }
        };
        writes.leave_out(left_out, missing < 0);
        Ok(())
    }

    fn id_of_step(&self, row: &Row, step: u32) -> String {
        let location = row.location.as_deref();
        let further = (step > 0).then(|| format!("{}#{step}", location.unwrap_or_default()));
        adjustment_id(self.planner.name, further.as_deref().or(location))
    }
}

/// The text names the item and the units, so that each shortfall gets a line of its own.
fn shortfall(row: &Row, units: i128) -> Message {
    let Message { detail, .. } = row.report_count("");
    let units = counted(units.try_into().unwrap_or(u64::MAX), "unit");
    let text = format!(
        "{detail}has a shortfall of {units}: more was sold or promised than was counted, and all available units are taken; \
         cancel the orders that you cannot fill, and count again"
    );
    Message::new(Severity::Reported, row.number, text)
}
