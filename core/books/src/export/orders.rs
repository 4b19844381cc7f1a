//! Decides which entries and records an export of orders has to read. [`Facts`] turns them into orders.

use super::facts::{Exported, Fact, Facts, Subject};
use super::lookups::Lookups;
use super::{position, positions};
use crate::cut::Settled;
use crate::period::Period;
use crate::{Cluster, Result, head, read, scan_orders, shapes};
use kassa_contract::ledger::{LedgerOp, LedgerTime, Position};
use kassa_contract::orders::{Order, Shipment};
use kassa_protocols::ids::Shard;
use kassa_shop::ledger::{Entry, OrderEvent};
use std::ops::Range;

/// The cost of looking up the records of a period's orders, as a multiple of the cost of reading the period's entries.
const LOOKUP_COST: u64 = 8;

/// Calls `each` with one payment shard's orders that were created in the period, oldest first, in their state at the cut. That
/// includes the checkouts of carts that are still in the ledger. A cart that was cancelled and checked out again appears twice.
///
/// # Errors
/// If the shard does not answer, its ledger is damaged, or a temporary file fails.
pub async fn each_order(
    cluster: &impl Cluster,
    settled: &Settled,
    shard: Shard,
    period: Period,
    mut each: impl FnMut(shapes::Order) -> bool,
) -> Result<()> {
    let (mut facts, mut lookups) = (Facts::new(cluster.scratch()), Lookups::new(&cluster.scratch()));
    let trimmed = period.times().start..period.times().end.min(settled.horizon);
    if !trimmed.is_empty() {
        scan_orders(cluster, shard, |order| {
            if trimmed.contains(&order.created_at) {
                facts.add_record(order);
            }
        })
        .await?;
    }

    let cut_end = position(cluster, settled, shard, LedgerTime(settled.cut.time.0 + 1)).await?;
    let Range { start, end } = positions(cluster, settled, shard, period).await?;
    let (within, afterwards) = (start..end.min(cut_end), end..cut_end);
    // The period's orders may have changed after the period. To learn how, either read all later entries, or look up each
    // order's record. Choose the cheaper way.
    let pages = |range: &Range<Position>| range.end.page().saturating_sub(range.start.page());
    let looks_up = pages(&afterwards) > LOOKUP_COST * pages(&within);
    read_facts(cluster, shard, within, &mut facts, |subject, fact| {
        if looks_up && fact.is_creation() {
            lookups.add(subject);
        }
        Some(fact)
    })
    .await?;
    let is_up_to_date = looks_up && lookups.run(cluster, shard, &mut facts).await?;
    if !is_up_to_date {
        read_facts(cluster, shard, afterwards, &mut facts, |_, fact| (!fact.is_creation()).then_some(fact))
            .await?;
    }

    if looks_up || !trimmed.is_empty() {
        // The records may include changes from after the cut. Undo those, by reading the ledger from the cut to its present
        // end.
        let end = head(cluster, shard, LedgerOp::Head).await?.0.end;
        read_facts(cluster, shard, cut_end..end, &mut facts, |_, fact| fact.undone()).await?;
    }
    facts.each_order(&mut |order| each(order.into()))
}

/// Calls `each` with one payment shard's orders that have shipments or their voids in the period, oldest first.
///
/// Each order's `shipments` are those made in the period, as they were made, so that no correction changes a closed period.
/// Its `voided_shipments` are those voided in the period. A shipment can be in both lists.
///
/// Other fields that change over time, such as the refunds, may show an earlier or later state than the cut.
///
/// # Errors
/// If the shard does not answer, its ledger is damaged, or a temporary file fails.
pub async fn each_shipped_order(
    cluster: &impl Cluster,
    settled: &Settled,
    shard: Shard,
    period: Period,
    mut each: impl FnMut(shapes::Order) -> bool,
) -> Result<()> {
    let (mut facts, mut lookups) = (Facts::new(cluster.scratch()), Lookups::new(&cluster.scratch()));
    let times = period.times().start..period.times().end.min(LedgerTime(settled.cut.time.0 + 1));
    let scans = times.start < settled.horizon;
    if scans {
        scan_orders(cluster, shard, |order| {
            if order.created_at < settled.horizon && !shipments_within(&times, &order).is_empty() {
                facts.add_record(order);
            }
        })
        .await?;
    }
    // A shipment's entry does not name the items, and the entry that placed the order may lie before the period. In that
    // case the items have to come from the order's record.
    let looks_up = !scans && times.start > settled.cut.began();
    let within = positions(cluster, settled, shard, period).await?;
    read_facts(cluster, shard, within, &mut facts, |subject, fact| {
        if looks_up
            && let Fact::Decided(_, decision) = &fact
            && let OrderEvent::Shipped(_) | OrderEvent::ShipmentVoided(_) = decision.event
        {
            lookups.add(subject);
        }
        let may_ship = matches!(&fact, Fact::Placed(_, order) if order.ship);
        (may_ship || matches!(fact, Fact::Decided(..))).then_some(fact)
    })
    .await?;
    lookups.run(cluster, shard, &mut facts).await?;
    facts.each_order(&mut |exported| {
        let Exported::Order(mut order) = exported else { return true };
        order.shipments = shipments_within(&times, &order);
        order.shipments.is_empty() || each((*order).into())
    })
}

/// The order's shipments that were made within `times`, without their corrections, and then those voided within `times`.
fn shipments_within(times: &Range<LedgerTime>, order: &Order) -> Vec<Shipment> {
    let as_made = |shipment: &Shipment| Shipment { voided: None, tracking: None, ..shipment.clone() };
    let is_voided =
        |shipment: &&Shipment| shipment.voided.as_ref().is_some_and(|void| times.contains(&void.time));
    let made = order.shipments.iter().filter(|shipment| times.contains(&shipment.time)).map(as_made);
    made.chain(order.shipments.iter().filter(is_voided).cloned()).collect()
}

/// Passes the facts in a range of the ledger through `select`, and adds the results to `facts`.
async fn read_facts(
    cluster: &impl Cluster,
    shard: Shard,
    range: Range<Position>,
    facts: &mut Facts,
    mut select: impl FnMut(&Subject, Fact) -> Option<Fact>,
) -> Result<()> {
    let add = |at, entry: Entry| {
        if let Some((subject, fact)) = Fact::of(at, entry)
            && let Some(fact) = select(&subject, fact)
        {
            facts.add(&subject, &fact);
        }
        facts.check().is_ok()
    };
    read(cluster, shard, range, add).await?;
    facts.check()
}
