//! Reads entries together with the sale that each belongs to.
//!
//! A refund's entry has neither the time nor the reference of its sale, and that sale may be older than the period, or trimmed.
//! The order's record has both, and they never change once the order is paid.

use super::lookups::each_record;
use crate::{Cluster, Result, Stretches, decode};
use kassa_contract::ledger::{LedgerTime, Position};
use kassa_contract::orders::{Order, OrderName, OrderState, Ref};
use kassa_contract::request::UserId;
use kassa_protocols::ids::Shard;
use kassa_shop::ledger::{Change, Entry, OrderEvent, Posting};
use std::collections::BTreeMap;
use std::ops::Range;

#[derive(Clone, Debug)]
pub struct Sale {
    pub paid_at: LedgerTime,
    pub reference: Option<String>,
}

impl From<&Order> for Sale {
    /// A hold that was captured below cluster level 3 counts at its creation, as in the sales report.
    fn from(order: &Order) -> Self {
        Self { paid_at: order.paid_at().unwrap_or(order.created_at), reference: order.reference.clone() }
    }
}

/// Calls `each` with the `wanted` entries in `range`, until it returns `false`. An entry comes with a sale if it is that sale, or
/// changes the money of a paid order. A cart has no such sale.
pub async fn each_with_sale(
    cluster: &impl Cluster,
    shard: Shard,
    range: Range<Position>,
    wanted: impl Fn(&Entry) -> bool,
    mut each: impl FnMut(&Entry, Option<Sale>) -> bool,
) -> Result<()> {
    let mut stretches = Stretches::new(shard, range);
    while let Some(found) = stretches.next(cluster).await? {
        let decoded = found.into_iter().map(|(at, stored)| decode(shard, at, &stored));
        let mut entries = decoded.collect::<Result<Vec<_>>>()?;
        entries.retain(&wanted);
        let orders = entries.iter().filter_map(|entry| earlier_sale(entry.posting()?));
        let mut earlier = BTreeMap::new();
        let orders = orders.map(|name| Ok((name.customer.clone(), Ref::of(&name))));
        each_record(cluster, shard, orders, |order| {
            _ = earlier.insert(Ref::of(&order.name), Sale::from(&order))
        })
        .await?;
        if !entries.iter().all(|entry| each(entry, sale_of(entry, &earlier))) {
            break;
        }
    }
    Ok(())
}

/// The posting's order, if the posting changes its money after the sale.
fn earlier_sale(posting: &Posting) -> Option<OrderName> {
    use OrderEvent::*;
    let Change::Decided(decision) = &posting.change else { return None };
    matches!(decision.event, Refunded(_) | RefundVoided(_) | RefundFailed(_) | PaymentRecorded(_))
        .then(|| OrderName { customer: UserId(posting.account.clone()), id: decision.order.clone() })
}

fn sale_of(entry: &Entry, earlier: &BTreeMap<Ref, Sale>) -> Option<Sale> {
    let posting = entry.posting()?;
    if let Change::Placed(order) = &posting.change {
        (order.state == OrderState::Paid).then(|| Sale::from(&**order))
    } else if let Change::Decided(decision) = &posting.change
        && let OrderEvent::Captured { reference, .. } = &decision.event
    {
        Some(Sale { paid_at: entry.time, reference: reference.clone() })
    } else {
        earlier.get(&Ref::of(&earlier_sale(posting)?)).cloned()
    }
}
