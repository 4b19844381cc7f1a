//! Exports entries with what a bookkeeper needs besides: the tax, and the reference of the payment.

use super::{lookups, positions};
use crate::cut::Settled;
use crate::period::Period;
use crate::{Cluster, Result, Stretches, decode, shapes};
use kassa_contract::money::Money;
use kassa_contract::orders::{OrderName, Payment, Ref};
use kassa_contract::request::UserId;
use kassa_protocols::ids::Shard;
use kassa_shop::ledger::{Change, Entry, OrderEvent, Posting};
use serde::Serialize;
use std::collections::BTreeMap;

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
    let mut stretches = Stretches::new(shard, positions(cluster, settled, shard, period).await?);
    while let Some(found) = stretches.next(cluster).await? {
        let decoded = found.into_iter().map(|(at, stored)| decode(shard, at, &stored));
        let mut entries = decoded.collect::<Result<Vec<_>>>()?;
        entries.retain(|entry| super::is_exported(settled, entry));
        // A later entry lacks the order's reference, and the sale may be older than the period. The order's record has the
        // reference, which never changes once the order is paid.
        let orders = entries.iter().filter_map(|entry| order_with_reference(entry.posting()?));
        let mut references = BTreeMap::new();
        let wanted = orders.map(|name| Ok((name.customer.clone(), Ref::of(&name))));
        lookups::each_record(cluster, shard, wanted, |order| {
            references.extend(order.reference.map(|reference| (Ref::of(&order.name), reference)));
        })
        .await?;
        if !entries.iter().filter_map(|entry| row(entry, &references)).all(&mut each) {
            break;
        }
    }
    Ok(())
}

/// The posting's order, if the posting is about its money after the sale, and the order can have a reference.
fn order_with_reference(posting: &Posting) -> Option<OrderName> {
    use OrderEvent::*;
    let Change::Decided(decision) = &posting.change else { return None };
    (matches!(decision.event, Refunded(_) | RefundVoided(_) | RefundFailed(_) | PaymentRecorded(_))
        && decision.payment != Some(Payment::Wallet))
    .then(|| OrderName { customer: UserId(posting.account.clone()), id: decision.order.clone() })
}

fn row(entry: &Entry, references: &BTreeMap<Ref, String>) -> Option<EntryRow> {
    let (tax, reference) = entry.posting().and_then(|it| tax_and_reference(it, references)).unzip();
    let tax = tax.map(|tax| tax.to_string());
    Some(EntryRow { entry: shapes::Entry::of(entry)?, tax, reference: reference.flatten() })
}

/// `None` unless the posting is payment's entry of an order.
fn tax_and_reference(
    posting: &Posting,
    references: &BTreeMap<Ref, String>,
) -> Option<(Money, Option<String>)> {
    use OrderEvent::*;
    if let Change::Placed(order) = &posting.change {
        return Some((order.tax(), order.reference.clone()));
    }
    let Change::Decided(decision) = &posting.change else { return None };
    let stored = || order_with_reference(posting).and_then(|name| references.get(&Ref::of(&name)).cloned());
    Some(match &decision.event {
        Captured { reference, .. } => (decision.tax, reference.clone()),
        Refunded(refund) | RefundVoided(refund) => (refund.tax, stored()),
        RefundFailed(_) | PaymentRecorded(_) => (Money::ZERO, stored()),
        Released | Expired | Extended(_) | Replaced { .. } => (decision.tax, None),
        Shipped(_) | ShipmentVoided(_) | ShipmentTracked(_) => (decision.tax, None),
    })
}
