//! The sums of one day. They come from payment's entries alone, since a sale's entry at stock may fall after midnight.

use super::{Cluster, Result, heads, read, seek, shards_of};
use kassa_contract::ledger::{LedgerOp, LedgerTime, Sales};
use kassa_contract::money::Money;
use kassa_contract::orders::{OrderState, Payment};
use kassa_protocols::ids::Module;
use kassa_shop::ledger::{CartEvent, Change, Entry, OrderEvent};
use std::ops::Range;

#[derive(Debug, Default)]
pub struct Report {
    /// The time up to which the report has read the ledgers.
    pub as_of: LedgerTime,
    /// When the ledger began. Earlier changes have no entries.
    pub began: LedgerTime,
    /// Entries before this time may be trimmed.
    pub trimmed: LedgerTime,
    pub sales: Sales,
    /// The part of the sales that outside providers paid.
    pub external: Sales,
    pub units: u128,
    pub funds_added: Money,
    pub funds_taken: Money,
    pub prepaid: Money,
    pub prepayments_returned: Money,
}

impl Report {
    fn add(&mut self, change: &Change) {
        self.sales.add(change.sales());
        if matches!(change, Change::Placed(it) if it.payment == Some(Payment::External))
            || matches!(change, Change::Decided(it) if it.payment == Some(Payment::External))
        {
            self.external.add(change.sales());
        }
        self.units += if let Change::Placed(order) = change {
            let sold = order.lines.iter().filter(|line| line.stock && order.state == OrderState::Paid);
            sold.map(|line| u128::from(line.quantity)).sum()
        } else if let Change::Decided(decision) = change
            && let OrderEvent::Captured { units, .. } = decision.event
        {
            u128::from(units)
        } else {
            change.decision().iter().flat_map(|it| &it.lines).map(|line| u128::from(line.units)).sum()
        };
        let (sum, amount) = match change {
            Change::FundsAdded(amount) => (&mut self.funds_added, amount),
            Change::FundsTaken(amount) => (&mut self.funds_taken, amount),
            Change::Cart(CartEvent::Prepaid, amount, _) => (&mut self.prepaid, amount),
            Change::Cart(CartEvent::Returned, amount, _) => (&mut self.prepayments_returned, amount),
            Change::Adjusted(it) => {
                let sum = if it.delta < 0 { &mut self.funds_taken } else { &mut self.funds_added };
                (sum, &Money::from_units(it.delta.saturating_abs()).unwrap_or_default())
            }
            Change::Cart(..) | Change::Opened { .. } | Change::Placed(_) | Change::Decided(_) => return,
            Change::Repriced | Change::Moved { .. } => return,
            Change::UnitsAdded(_) | Change::UnitsTaken(_) | Change::Sold(_) => return,
            _ => todo!(),
        };
        *sum = sum.saturating_add(*amount);
    }
}

/// Closes a cut, and sums its entries within `times`. `progress` gets the shards done and their total.
///
/// # Errors
/// If a shard does not answer, or its ledger is damaged.
pub async fn report(
    cluster: &impl Cluster,
    times: Range<LedgerTime>,
    mut progress: impl FnMut(u64, u64),
) -> Result<Report> {
    let cut = cluster.cut().await?;
    let mut report =
        Report { as_of: cut.time, began: cut.began(), trimmed: cut.trimmed(), ..Report::default() };
    for shard in shards_of(cluster, Module::Payment) {
        let (head, (from, now)) = (cut.shards[&shard].head, seek(cluster, shard, times.start).await?);
        // Old entries may have been trimmed since the cut was taken, so report the shard's current trim time if that is
        // later.
        report.trimmed = report.trimmed.max(now.trimmed);
        let add = |_, entry: Entry| {
            let counts = entry.time < times.end && entry.time <= cut.time;
            entry.posting().filter(|_| counts).into_iter().for_each(|posting| report.add(&posting.change));
            counts
        };
        read(cluster, shard, from..head.end, add).await?;
        progress(u64::from(shard.no.0) + 1, cluster.shards().into());
    }
    Ok(report)
}

/// The sales so far of the day, in UTC, that `now` is in. Each shard keeps this sum, so no entry is read.
/// The shards answer at slightly different times, so the result is not a consistent cut.
///
/// # Errors
/// If a shard does not answer.
pub async fn today(cluster: &impl Cluster, now: LedgerTime) -> Result<Sales> {
    let found =
        heads(cluster, &shards_of(cluster, Module::Payment).collect::<Vec<_>>(), &LedgerOp::Head).await?;
    let mut sum = Sales::default();
    found.iter().filter(|(head, _)| head.time.day() == now.day()).for_each(|(head, _)| sum.add(head.today));
    Ok(sum)
}
