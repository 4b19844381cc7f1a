//! Looks up single entries and orders. The audit of a period needs these lookups when an entry in the period changes an
//! account or an order from before the period.

use crate::{ATTEMPTS_MAX, Cluster, Entries, Error, Result, entries};
use futures_util::future::try_join_all;
use kassa_contract::ledger::{LedgerAnswer, LedgerOp, Position};
use kassa_contract::orders::{Order, OrderName, Ref};
use kassa_protocols::ids::Shard;
use kassa_shop::ledger::Entry;

/// The most lookups that wait for their answers at once.
const AT_ONCE: usize = 16;

/// Runs `look_up` for all that is `wanted`, several at a time, and passes the results to `each` in the same order.
pub async fn each<W, F>(
    mut wanted: impl Iterator<Item = Result<W>>,
    look_up: impl AsyncFn(&W) -> Result<F>,
    mut each: impl FnMut(W, F),
) -> Result<()> {
    loop {
        let batch: Vec<W> = wanted.by_ref().take(AT_ONCE).collect::<Result<_>>()?;
        if batch.is_empty() {
            return Ok(());
        }
        let found = try_join_all(batch.iter().map(|wanted| look_up(wanted))).await?;
        batch.into_iter().zip(found).for_each(|(wanted, found)| each(wanted, found));
    }
}

/// `None` if no entry has this position.
pub async fn entry(cluster: &impl Cluster, shard: Shard, at: Position) -> Result<Option<Entry>> {
    for _ in 0..=ATTEMPTS_MAX {
        let Entries { head, mut entries, next, .. } =
            entries(cluster, shard, LedgerOp::Entries { from: at, limit: 1 }).await?;
        if head.floor > at {
            return Err(Error::Trimmed(shard));
        } else if next > Some(at) {
            return Ok(entries.pop().filter(|(found, _)| *found == at).map(|(_, entry)| entry));
        }
        cluster.pause().await;
    }
    Err(Error::Damaged(shard, at))
}

/// Fetches the order's current record. This uses [`LedgerOp::OrdersOf`], because the more direct [`LedgerOp::OrdersAt`] is
/// not available below cluster level 3.
pub async fn order(cluster: &impl Cluster, shard: Shard, name: &OrderName) -> Result<Option<Order>> {
    let op = LedgerOp::OrdersOf { customer: name.customer.0.clone(), from: Some(Ref::of(name)), limit: 1 };
    // An unknown customer gets another kind of answer.
    let LedgerAnswer::Orders { mut orders, .. } = cluster.ask(shard, op).await? else { return Ok(None) };
    Ok(orders.pop())
}
