//! Exports entries with what a bookkeeper needs besides: the tax, and the order's reference.

use super::sales::{Sale, each_with_sale};
use super::{is_exported, positions};
use crate::cut::Settled;
use crate::period::Period;
use crate::{Cluster, Result, shapes};
use kassa_contract::money::Money;
use kassa_protocols::ids::Shard;
use kassa_shop::ledger::{Change, Entry, OrderEvent};
use serde::Serialize;

#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct EntryRow {
    #[serde(flatten)]
    pub entry: shapes::Entry,
    /// The tax in the order's total or in the refund, in the order's currency.
    pub tax: Option<String>,
    /// For a sale, a refund, its void or failure, and a payment: the order's `reference`.
    pub reference: Option<String>,
}

/// Calls `each` with the row of each public entry that [`super::each_entry_in`] gives.
///
/// # Errors
/// If the shard does not answer, or its ledger is damaged.
pub async fn each_entry_row(
    cluster: &impl Cluster,
    settled: &Settled,
    shard: Shard,
    period: Period,
    mut each: impl FnMut(EntryRow) -> bool,
) -> Result<()> {
    let write_row = |entry: &Entry, sale: Option<Sale>| {
        let tax = entry.posting().and_then(|it| tax_of(&it.change)).map(|tax| tax.to_string());
        let reference = sale.and_then(|sale| sale.reference);
        shapes::Entry::of(entry).is_none_or(|entry| each(EntryRow { entry, tax, reference }))
    };
    let range = positions(cluster, settled, shard, period).await?;
    each_with_sale(cluster, shard, range, |entry| is_exported(settled, entry), write_row).await
}

/// `None` unless the change is payment's entry of an order.
fn tax_of(change: &Change) -> Option<Money> {
    use OrderEvent::*;
    if let Change::Placed(order) = change {
        return Some(order.tax());
    }
    let Change::Decided(decision) = change else { return None };
    Some(match &decision.event {
        Refunded(refund) | RefundVoided(refund) => refund.tax,
        RefundFailed(_) | PaymentRecorded(_) => Money::ZERO,
        Captured { .. } | Released | Expired | Extended(_) | Replaced { .. } => decision.tax,
        Shipped(_) | ShipmentVoided(_) | ShipmentTracked(_) => decision.tax,
    })
}
