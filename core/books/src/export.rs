//! Exports accounts, orders and entries as of a cut, in bounded memory. A sale counts if payment decided its checkout within
//! the cut, even if stock's entry came later.
//!
//! A [`Period`] selects rows of the whole export by their times, and changes no row. So the exports of consecutive periods add
//! up to the whole. Each function that takes `each` stops once `each` returns `false`.

mod accounts;
mod at_cut;
mod entries;
mod facts;
mod lookups;
mod orders;
mod sales;
mod taxes;

pub use accounts::each_account;
pub use entries::{EntryRow, each_entry_row};
pub use orders::{each_order, each_shipped_order};
pub(crate) use sales::{Sale, each_with_sale};
pub use taxes::{TaxRow, each_tax_row};

use super::cut::Settled;
use super::period::Period;
use super::shapes::{ItemOrCustomer, Order};
use super::{Cluster, Error, Result, read, seek, shards_of};
use kassa_contract::ledger::{LedgerTime, Position};
use kassa_protocols::ids::{Module, Shard};
use kassa_shop::ledger::Entry;
use std::ops::Range;

/// Calls `each` with one shard's entries of the period. These are the entries in the cut, and the later stock entries that
/// carry out the cut's decisions.
///
/// # Errors
/// If the shard does not answer, or its ledger is damaged.
pub async fn each_entry_in(
    cluster: &impl Cluster,
    settled: &Settled,
    shard: Shard,
    period: Period,
    mut each: impl FnMut(Entry) -> bool,
) -> Result<()> {
    let give = |_, entry: Entry| !is_exported(settled, &entry) || each(entry);
    read(cluster, shard, positions(cluster, settled, shard, period).await?, give).await.map(drop)
}

/// [`each_entry_in`] for all times.
///
/// # Errors
/// If the shard does not answer, or its ledger is damaged.
pub async fn each_entry(
    cluster: &impl Cluster,
    settled: &Settled,
    shard: Shard,
    each: impl FnMut(Entry),
) -> Result<()> {
    each_entry_in(cluster, settled, shard, Period::ALL, to_the_end(each)).await
}

/// Collects all results of [`each_order`] in memory.
///
/// # Errors
/// If [`each_order`] fails.
pub async fn orders(cluster: &impl Cluster, settled: &Settled, shard: Shard) -> Result<Vec<Order>> {
    let mut all = Vec::new();
    each_order(cluster, settled, shard, Period::ALL, to_the_end(|order| all.push(order))).await?;
    Ok(all)
}

/// Collects all results of [`each_account`] in memory.
///
/// # Errors
/// If [`each_account`] fails.
pub async fn accounts(
    cluster: &impl Cluster,
    settled: &Settled,
    shard: Shard,
) -> Result<Vec<ItemOrCustomer>> {
    let mut all = Vec::new();
    each_account(cluster, settled, shard, None, to_the_end(|account| all.push(account))).await?;
    Ok(all)
}

/// All shards of these modules.
#[must_use]
pub fn shards(cluster: &impl Cluster, modules: &[Module]) -> Vec<Shard> {
    modules.iter().flat_map(|module| shards_of(cluster, *module)).collect()
}

/// Makes a callback that never stops an export.
pub(crate) fn to_the_end<T>(mut each: impl FnMut(T)) -> impl FnMut(T) -> bool {
    move |value| {
        each(value);
        true
    }
}

fn is_exported(settled: &Settled, entry: &Entry) -> bool {
    entry.time <= settled.cut.time || settled.completes(entry)
}

/// The positions of the period's entries that are not trimmed.
async fn positions(
    cluster: &impl Cluster,
    settled: &Settled,
    shard: Shard,
    period: Period,
) -> Result<Range<Position>> {
    let Range { start, end } = period.times();
    Ok(position(cluster, settled, shard, start).await?..position(cluster, settled, shard, end).await?)
}

/// The position of the shard's first entry at or after `time`, kept between `settled.starts` and `settled.ends`.
async fn position(
    cluster: &impl Cluster,
    settled: &Settled,
    shard: Shard,
    time: LedgerTime,
) -> Result<Position> {
    let (start, end) = (settled.starts[&shard], settled.ends[&shard]);
    if time <= settled.horizon {
        Ok(start)
    } else if time > settled.cut.time {
        let certain = settled.cut.shards[&shard].certain.max(start);
        read(cluster, shard, certain..end, |_, entry| entry.time < time).await
    } else {
        let (found, head) = seek(cluster, shard, time).await?;
        // If entries after `time` were trimmed meanwhile, `found` lies past entries that the export needs.
        if head.trimmed > time { Err(Error::Trimmed(shard)) } else { Ok(found) }
    }
}
