//! The sales report of `/v1`, which adds up the sums that the payment shards keep.

use super::{Cluster, Result, shards_of, unexpected};
use futures_util::future::try_join_all;
use kassa_contract::ledger::{LedgerAnswer, LedgerOp, LedgerTime};
use kassa_contract::level::Level;
use kassa_contract::sales::{ByCurrency, DaySums};
use kassa_protocols::ids::{Module, Shard};

/// The most shards that are asked at once. A pod answers all waiting queries in one go, and sales wait meanwhile.
const SHARDS_AT_ONCE: usize = 6;

#[derive(Debug, Default)]
pub struct DailySales {
    pub days: Vec<ByCurrency<DaySums>>,
    /// Whether the sums are incomplete, because some shard is still adding the orders from before the upgrade to
    /// cluster level 3.
    pub truncated: bool,
}

/// Returns the sums of each day, as far as a cluster of this `level` has them. A day lasts from one element of `midnights` to
/// the next.
///
/// # Errors
/// If any shard does not answer.
pub async fn by_day(cluster: &impl Cluster, midnights: &[LedgerTime], level: Level) -> Result<DailySales> {
    let days = vec![ByCurrency::new(); midnights.len().saturating_sub(1)];
    let mut all = DailySales { days, truncated: false };
    let shards: Vec<Shard> = shards_of(cluster, Module::Payment).collect();
    for some in shards.chunks(SHARDS_AT_ONCE) {
        let reads: Vec<_> = some.iter().map(|&shard| of_shard(cluster, shard, midnights, level)).collect();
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
    midnights: &[LedgerTime],
    level: Level,
) -> Result<DailySales> {
    let mut sales = DailySales::default();
    while sales.days.len() + 1 < midnights.len() {
        let more = first_days(cluster, shard, &midnights[sales.days.len()..], level).await?;
        if more.days.is_empty() {
            return Err(unexpected(shard));
        }
        sales.days.extend(more.days);
        sales.truncated |= more.truncated;
    }
    Ok(sales)
}

/// As many of the days as fit into a shard's answer.
async fn first_days(
    cluster: &impl Cluster,
    shard: Shard,
    midnights: &[LedgerTime],
    level: Level,
) -> Result<DailySales> {
    if level >= Level::DEBTS {
        let answer = cluster.ask(shard, LedgerOp::Days(midnights.to_vec())).await?;
        let LedgerAnswer::Days { days, truncated } = answer else { return Err(unexpected(shard)) };
        return Ok(DailySales { days, truncated });
    }
    let ask = async |op| {
        let LedgerAnswer::Sales { days, truncated } = cluster.ask(shard, op).await? else {
            return Err(unexpected(shard));
        };
        Ok((days, truncated))
    };
    // Read the voids first, so that the report never has a void that is newer than its sums of refunds.
    let voided = if level >= Level::CORRECTIONS {
        ask(LedgerOp::Voids(midnights.to_vec())).await?.0
    } else {
        vec![ByCurrency::new(); midnights.len()]
    };
    let (sales, truncated) = ask(LedgerOp::Sales(midnights.to_vec())).await?;
    Ok(DailySales { days: DaySums::join(sales, voided, vec![ByCurrency::new(); midnights.len()]), truncated })
}
