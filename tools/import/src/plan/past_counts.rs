//! Plans counts that were true at an earlier time, which `--counted-at` gives.
//!
//! The adjustment is the count minus the units on hand at that time. It is a difference, so every later change stays, also one
//! that comes between the plan and the write.
//!
//! No request takes "all available units", and on an item that sells fast, their number is outdated when the write arrives. So
//! `apply` may take only a part. The next plan then takes the rest in a further *step*, which has an adjustment id of its own.

use super::change::{OTHER_COUNT, Writes, adjustment_id};
use super::{Planner, Purpose};
use crate::account::Units;
use crate::report::{Message, Severity, counted, quote};
use crate::row::Row;
use jiff::Timestamp;
use std::collections::HashMap;

const ADJUSTED: &str = "was adjusted after --counted-at, by a delivery or by another count, so its count is left out; \
                        count it again, or send the difference as a delta";

/// What an item's statement says about a time.
struct Past {
    on_hand: i128,
    /// The deltas of the later adjustments, by their ids.
    adjustments: HashMap<Option<String>, i128>,
}

impl Planner<'_> {
    pub(super) async fn plan_past_count(
        &self,
        row: &Row,
        count: u64,
        time: Timestamp,
        units: Units,
        writes: &mut Writes,
    ) -> anyhow::Result<()> {
        // No outcome makes the row wrong, so the check can spare these requests.
        if self.purpose.get() == Purpose::Check {
            return Ok(());
        }
        let id = self.id_of_step(row, 0);
        let own = self.own_adjustment(&row.id, &id).await?;
        let Past { on_hand, mut adjustments } = self.past(row, time, units).await?;
        let (mut missing, mut steps) = (i128::from(count) - on_hand, 0);
        let mut has_added_units = false;
        while let Some(delta) = adjustments.remove(&Some(self.id_of_step(row, steps))) {
            (missing, steps) = (missing - delta, steps + 1);
            has_added_units |= delta > 0;
        }
        if let Some(own) = own {
            writes.counted_before.push(id);
            if missing == 0 || (steps == 0 && own.balance == count.to_string()) {
                return Ok(());
            } else if missing > 0 || steps == 0 || has_added_units {
                writes.say(Severity::Reported, row, OTHER_COUNT);
                return Ok(());
            } else if units.available == 0 || !adjustments.is_empty() {
                // An interrupted run may not have reported its shortfall.
                writes.messages.push(shortfall(row, -missing));
                return Ok(());
            }
        } else if !adjustments.is_empty() {
            // The ledger does not tell a delivery, which would stay, from a newer count.
            writes.say(Severity::Reported, row, ADJUSTED);
            return Ok(());
        }
        let delta = missing.max(-i128::from(units.available));
        let adjustment = self.adjust_stock(row, "delta", delta, Some(units), writes);
        adjustment.id = self.id_of_step(row, steps);
        adjustment.body["id"] = adjustment.id.clone().into();
        adjustment.shortfall = (delta != missing).then(|| shortfall(row, delta - missing));
        Ok(())
    }

    fn id_of_step(&self, row: &Row, step: u32) -> String {
        let location = row.location.as_deref();
        let further = (step > 0).then(|| format!("{}#{step}", location.unwrap_or_default()));
        adjustment_id(self.name, further.as_deref().or(location))
    }

    /// Undoes the entries from `time` on. An account that was created later is left with 0.
    async fn past(&self, row: &Row, time: Timestamp, units: Units) -> anyhow::Result<Past> {
        let mut past = Past { on_hand: units.on_hand.into(), adjustments: HashMap::new() };
        let statement = self.client.each_entry(&row.id, row.location.as_deref(), |entry| {
            let is_later = entry.time.parse::<Timestamp>()? >= time;
            if is_later {
                let delta = entry.delta.parse::<i128>()?;
                past.on_hand = entry.balance.parse::<i128>()? - delta;
                // An item that is opened with units has them from before the ledger, or from test data.
                if entry.kind == "stock.adjusted" || (entry.kind == "item.opened" && delta != 0) {
                    past.adjustments.insert(entry.adjustment, delta);
                }
            }
            Ok(is_later)
        });
        statement.await.map(|()| past)
    }
}

/// The text names the item and the units, so that each shortfall gets a line of its own.
fn shortfall(row: &Row, units: i128) -> Message {
    let place = row.location.as_ref().map(|it| format!(" at {}", quote(it))).unwrap_or_default();
    let text = format!(
        "{}{place} has a shortfall of {}: more was sold or promised than was counted, and all available units are taken; \
         cancel the orders that you cannot fill, and count again",
        quote(&row.id),
        counted(units.try_into().unwrap_or(u64::MAX), "unit")
    );
    Message::new(Severity::Reported, row.number, text)
}
