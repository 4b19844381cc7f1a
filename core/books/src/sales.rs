//! The sales report of `/v1`, which adds up the sums that the payment shards keep.

use super::{Cluster, Result, shards_of, unexpected};
use futures_util::future::try_join_all;
use kassa_contract::ledger::{LedgerAnswer, LedgerOp, LedgerTime};
use kassa_contract::sales::SalesByCurrency;
use kassa_protocols::ids::{Module, Shard};

/// The most shards that are asked at once. A pod answers all waiting queries in one go, and sales wait meanwhile.
const SHARDS_AT_ONCE: usize = 6;

#[derive(Debug, Default)]
pub struct DailySales {
    pub days: Vec<SalesByCurrency>,
    /// Whether the sums are incomplete, because some shard is still adding the orders from before the upgrade to
    /// cluster level 3.
    pub truncated: bool,
}

/// Returns the sales of each day. A day lasts from one element of `midnights` to the next.
///
/// # Errors
/// If any shard does not answer.
pub async fn by_day(cluster: &impl Cluster, midnights: &[LedgerTime]) -> Result<DailySales> {
    of_all_shards(cluster, LedgerOp::Sales, midnights).await
}

/// Like [`by_day`], but `refunds`, `refunded_tax` and `wallet_refunds` are those that were voided on each day. Needs cluster
/// level 4.
///
/// # Errors
/// If any shard does not answer.
pub async fn voids_by_day(cluster: &impl Cluster, midnights: &[LedgerTime]) -> Result<DailySales> {
    of_all_shards(cluster, LedgerOp::Voids, midnights).await
}

/// Makes the query for the days between some midnights.
type Query = fn(Vec<LedgerTime>) -> LedgerOp;

async fn of_all_shards(cluster: &impl Cluster, query: Query, midnights: &[LedgerTime]) -> Result<DailySales> {
    let days = vec![SalesByCurrency::new(); midnights.len().saturating_sub(1)];
    let mut all = DailySales { days, truncated: false };
    let shards: Vec<Shard> = shards_of(cluster, Module::Payment).collect();
    for some in shards.chunks(SHARDS_AT_ONCE) {
        let reads: Vec<_> = some.iter().map(|&shard| of_shard(cluster, shard, query, midnights)).collect();
        for part in try_join_all(reads).await? {
            all.truncated |= part.truncated;
            for (day, of_shard) in all.days.iter_mut().zip(part.days) {
                of_shard.iter().for_each(|(currency, sums)| day.entry(*currency).or_default().include(sums));
            }
        }
    }
    Ok(all)
}

async fn of_shard(
    cluster: &impl Cluster,
    shard: Shard,
    query: Query,
    midnights: &[LedgerTime],
) -> Result<DailySales> {
    let mut sales = DailySales::default();
    while sales.days.len() + 1 < midnights.len() {
        let answer = cluster.ask(shard, query(midnights[sales.days.len()..].to_vec())).await?;
        let LedgerAnswer::Sales { days, truncated } = answer else { return Err(unexpected(shard)) };
        if days.is_empty() {
            return Err(unexpected(shard));
        }
        sales.days.extend(days);
        sales.truncated |= truncated;
    }
    Ok(sales)
}
