//! Exports accounts, orders and entries as of a cut. A sale counts if payment decided its checkout within the cut, even if
//! stock's entry came later.

mod accounts;

pub use accounts::accounts;

use super::cut::Settled;
use super::orders::Replay;
use super::shapes::{self, Order, OrderLine};
use super::{Cluster, Result, head, read, scan_orders, shards_of};
use kassa_contract::ledger::{AccountId, LedgerOp};
use kassa_contract::request::OrderId;
use kassa_protocols::ids::{Incarnation, Module, Shard};
use kassa_shop::ledger::{CartEvent, Change, Entry};
use std::collections::HashMap;

/// Returns one payment shard's orders, and the cart checkouts that are still in its ledger, oldest first. A cart that was
/// cancelled and checked out again appears twice.
///
/// # Errors
/// If the shard does not answer, or its ledger is damaged.
pub async fn orders(cluster: &impl Cluster, settled: &Settled, shard: Shard) -> Result<Vec<Order>> {
    let mut orders: Vec<Order> = Vec::new();
    let mut newest: HashMap<(AccountId, OrderId, Incarnation), usize> = HashMap::new();
    let mut replay = Replay::default();
    let mut end = settled.ends[&shard];
    if settled.horizon.0 > 0 {
        scan_orders(cluster, shard, |it| {
            if it.created_at < settled.horizon {
                replay.add_older(&it);
            }
        })
        .await?;
        end = head(cluster, shard, LedgerOp::Head).await?.0.end;
    }
    let each = |_, entry: Entry| {
        if entry.time > settled.cut.time {
            entry.posting().into_iter().for_each(|posting| replay.undo(posting));
            return true;
        }
        // An export ignores inconsistent orders. The audit reports them.
        entry.posting().and_then(|posting| replay.apply(posting));
        let Some((posting, Change::Cart(event, amount, cart))) = entry.posting().map(|it| (it, &it.change))
        else {
            return true;
        };
        let key = (posting.account.clone(), cart.id.clone(), cart.incarnation);
        if let Some(receipt) = posting.change.decision() {
            newest.insert(key, orders.len());
            let lines = receipt.lines.iter().map(|it| OrderLine {
                sku: it.item.to_string(),
                quantity: it.units,
                unit_price: it.price.to_string(),
                stock: true,
                total: shapes::Decimal(it.price.checked_mul(it.units).unwrap_or_default()),
                ..OrderLine::default()
            });
            orders.push(Order {
                r#ref: None,
                customer: posting.account.to_string(),
                id: cart.id.to_string(),
                state: "paid",
                version: 1,
                payment: Some("wallet"),
                reference: None,
                lines: lines.collect(),
                discount: "0".to_owned(),
                total: amount.to_string(),
                refunded: "0".to_owned(),
                refunds: Vec::new(),
                created_at: shapes::time(entry.time),
                paid_at: Some(shapes::time(entry.time)),
                wallet_amount: shapes::Decimal(*amount),
                ..Order::default()
            });
        } else if let Some(at) = newest.get(&key).filter(|_| *event == CartEvent::Refunded) {
            (orders[*at].version, orders[*at].refunded) = (2, amount.to_string());
        }
        true
    };
    read(cluster, shard, settled.starts[&shard]..end, each).await?;
    orders.extend(replay.into_orders().map(Order::from));
    orders.sort_by(|a, b| a.created_at.cmp(&b.created_at));
    Ok(orders)
}

/// Calls `each` with the entries of one shard that are in the cut, and with the later stock entries that carry out the cut's
/// decisions.
///
/// # Errors
/// If the shard does not answer, or its ledger is damaged.
pub async fn each_entry(
    cluster: &impl Cluster,
    settled: &Settled,
    shard: Shard,
    mut each: impl FnMut(Entry),
) -> Result<()> {
    let give = |_, entry: Entry| {
        if entry.time <= settled.cut.time || settled.completes(&entry) {
            each(entry);
        }
        true
    };
    read(cluster, shard, settled.starts[&shard]..settled.ends[&shard], give).await.map(drop)
}

/// All shards of these modules.
#[must_use]
pub fn shards(cluster: &impl Cluster, modules: &[Module]) -> Vec<Shard> {
    modules.iter().flat_map(|module| shards_of(cluster, *module)).collect()
}
