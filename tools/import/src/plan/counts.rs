//! Plans an item's counts.
//!
//! A count in an export was true at the row's version. If the item has changed since, setting that count would undo the sales in
//! between. So the write carries the version, and the item's shard checks it and sets the count in one step.

use super::change::{Adjustment, OTHER_COUNT, Writes, adjustment_id};
use super::{Planner, Purpose};
use crate::account::{Account, Units};
use crate::report::Severity;
use crate::row::{Row, Wanted};

const OUTDATED: &str = "has changed since the export, so its count is left out; export again, or give --force-counts, \
                        which undoes the sales since";
const UNGUARDED: &str = "has no version in the export, so its count is left out; export again, or give --force-counts, \
                         which undoes the sales since";

impl Planner<'_> {
    pub(super) async fn plan_counts(
        &self,
        rows: &[&Row],
        item: Option<&Account>,
        writes: &mut Writes,
    ) -> anyhow::Result<()> {
        let mut counts = Vec::from_iter(rows.iter().filter_map(|row| Some((*row, row.stock.as_ref()?))));
        // The unnamed location comes first, because only the first write can check the item's version.
        counts.sort_by_key(|(row, _)| &row.location);
        counts.dedup_by_key(|(row, _)| row.location.clone());
        let mut added = Vec::new();
        for (row, count) in counts {
            match item.and_then(|item| item.units_at(row.location.as_deref())) {
                Some(units) => self.plan_recount(row, count, units, writes).await?,
                None => {
                    added.extend(row.location.clone());
                    let field = if self.counted_at.is_some() { "delta" } else { "count" };
                    self.adjust_stock(row, field, unpromised(row, count.value).into(), None, writes);
                }
            }
        }
        if !added.is_empty() {
            writes.set("locations", added);
        }
        Ok(())
    }

    /// Plans the count of a location that exists.
    async fn plan_recount(
        &self,
        row: &Row,
        count: &Wanted<u64>,
        units: Units,
        writes: &mut Writes,
    ) -> anyhow::Result<()> {
        let is_forced = self.options.force_counts;
        let (is_left_alone, has_version) =
            (count.is_unedited() && !is_forced, row.version == Some(units.version));
        if let Some(time) = self.counted_at.filter(|_| !is_left_alone) {
            return self.plan_past_count(row, count.value, time, units, writes).await;
        } else if is_left_alone
            && has_version
            && count.value == units.on_hand
            && self.purpose.get() != Purpose::DryRun
        {
            return Ok(());
        }
        let is_exported = row.export.is_some() || row.version.is_some();
        let (is_guarded, of_copy) = (is_exported && !is_forced, unpromised(row, count.value));
        // The cluster ignores a repeated count by itself. Ask only if the count would not be sent, or not as it was sent before.
        let may_differ = is_left_alone
            || of_copy != count.value
            || (is_exported && !has_version && (is_guarded || row.location.is_some()));
        if may_differ || self.purpose.get() == Purpose::DryRun {
            let id = adjustment_id(self.name, row.location.as_deref());
            match self.own_adjustment(&row.id, &id).await? {
                Some(own) if [count.value, of_copy].contains(&own.balance.parse()?) => {
                    writes.counted_before.push(id);
                    return Ok(());
                }
                Some(_) if !is_left_alone => {
                    writes.say(Severity::Reported, row, OTHER_COUNT);
                    return Ok(());
                }
                Some(_) | None => {}
            }
        }
        if is_left_alone {
            if count.value != units.on_hand {
                writes.keep_newer(row, "on_hand");
            }
        } else if is_guarded && !has_version {
            writes.say(Severity::Reported, row, if row.version.is_some() { OUTDATED } else { UNGUARDED });
        } else {
            // Without a later version, the units can be gone only because this is another cluster, which lacks the orders.
            let is_copy = units.on_hand == 0 && Some(units.version) <= row.version;
            let count = if is_copy { of_copy } else { count.value };
            let adjustment = self.adjust_stock(row, "count", count.into(), Some(units), writes);
            if is_guarded && row.location.is_some() {
                adjustment.body["if_version"] = units.version.into();
            } else if is_guarded {
                writes.if_version = Some(units.version);
            }
        }
        Ok(())
    }

    /// Adds an adjustment whose `field` is `count` or `delta`. `units` is `None` for a new item or location.
    pub(super) fn adjust_stock<'w>(
        &self,
        row: &Row,
        field: &str,
        number: i128,
        units: Option<Units>,
        writes: &'w mut Writes,
    ) -> &'w mut Adjustment {
        let on_hand = units.map(|units| units.on_hand);
        let has_effect = number != if field == "count" { on_hand.unwrap_or_default().into() } else { 0 };
        writes.replaced.extend(has_effect.then(|| (row.number, "stock", on_hand.into())));
        let (scope, amount) = (("location", row.location.clone()), (field, serde_json::json!(number)));
        writes.adjustments.push_mut(Adjustment::new(self.name, row, scope, amount, has_effect))
    }
}

/// A count without an export's held and committed units, whose orders another cluster does not have.
fn unpromised(row: &Row, count: u64) -> u64 {
    count.saturating_sub(row.export.map_or(0, |export| export.promised))
}
