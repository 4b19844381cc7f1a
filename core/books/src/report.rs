//! The sums of a day, a month or a quarter. They come from payment's entries alone, since a sale's entry at stock may fall after midnight.

mod debts;
mod quarters;
mod taxes;
mod voids;

pub use quarters::{Quarter, TaxesByQuarter};
pub use taxes::{TaxGroup, TaxSums, TaxTable, Taxed};
pub use voids::{VoidedRefunds, Voids};

use super::{Cluster, Result, heads, read, seek, shards_of};
use crate::export::each_with_sale;
use jiff::tz::TimeZone;
use kassa_contract::currency::Currency;
use kassa_contract::debts::Parts;
use kassa_contract::ledger::{LedgerOp, LedgerTime, Sales};
use kassa_contract::money::Money;
use kassa_contract::orders::{OrderState, Payment};
use kassa_contract::sales::{ByCurrency, DebtSums, PeriodSums};
use kassa_protocols::ids::Module;
use kassa_shop::ledger::{CartEvent, Change, Entry, OrderEvent};
use std::collections::BTreeMap;
use std::ops::Range;

/// The sums of a period. The counts cover all currencies. Amounts in a named currency, such as EUR, are in
/// `currencies`, and all other amounts are of money that names no currency.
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
    pub shipments: u64,
    pub units_shipped: u128,
    pub currencies: BTreeMap<Currency, Sums>,
    pub taxes: TaxTable,
    /// Empty unless the report was asked to split its table of tax.
    pub taxes_by_quarter: TaxesByQuarter,
    pub debts: ByCurrency<DebtSums>,
}

/// The counts and amounts of one currency.
#[derive(Debug, Default)]
pub struct Sums {
    pub sales: Sales,
    /// The part of the sales that outside providers paid.
    pub external: Sales,
    /// The tax that the sales contain.
    pub tax: Money,
    pub refunded_tax: Money,
    pub funds_added: Money,
    pub funds_taken: Money,
}

impl Sums {
    /// What one change adds to the sums of its currency.
    fn of(change: &Change) -> Self {
        let mut sums = Self { sales: change.sales_in_currency(), ..Self::default() };
        if let Change::Placed(order) = change {
            sums.split(order.payment, order.parts(), order.tax());
        } else if let Change::Decided(decision) = change {
            if let OrderEvent::Refunded(refund) = &decision.event {
                sums.split(decision.payment, refund.parts(decision.payment), refund.tax);
            } else {
                sums.split(decision.payment, decision.parts(), decision.tax);
            }
        } else if let Change::FundsAdded(_) | Change::FundsTaken(_) | Change::Adjusted(_) = change {
            let delta = change.delta_in_currency();
            [sums.funds_added, sums.funds_taken] =
                [delta, delta.saturating_neg()].map(|units| Money::from_units(units).unwrap_or_default());
        }
        sums
    }

    /// Fills in the tax, and the part of the amount that went through a payment provider. Both
    /// stay zero unless `self.sales` counts a sale or a refund.
    fn split(&mut self, payment: Option<Payment>, parts: Parts, tax: Money) {
        let Sales { sales, sold, refunds, refunded } = self.sales;
        [self.tax, self.refunded_tax] =
            [sales, refunds].map(|count| if count > 0 { tax } else { Money::ZERO });
        let external = parts.through_provider();
        let is_all_elsewhere = external == Money::ZERO && sold.max(refunded) > Money::ZERO;
        if payment == Some(Payment::External) && !is_all_elsewhere {
            let [sold, refunded] = [sold, refunded].map(|amount| amount.min(external));
            self.external = Sales { sales, sold, refunds, refunded };
        }
    }

    fn add(&mut self, other: &Self) {
        self.sales.add(other.sales);
        self.external.add(other.external);
        self.tax = self.tax.saturating_add(other.tax);
        self.refunded_tax = self.refunded_tax.saturating_add(other.refunded_tax);
        self.funds_added = self.funds_added.saturating_add(other.funds_added);
        self.funds_taken = self.funds_taken.saturating_add(other.funds_taken);
    }
}

impl Report {
    /// Whether a sum has stopped at [`Money::MAX`], and so may be too low.
    #[must_use]
    pub fn has_overflowed(&self) -> bool {
        // The other sums are parts of these.
        let has_overflowed = |it: &Sums| {
            [it.sales.sold, it.sales.refunded, it.refunded_tax, it.funds_added, it.funds_taken]
                .contains(&Money::MAX)
        };
        self.currencies.values().chain([&self.unnamed()]).any(has_overflowed)
            || [self.prepaid, self.prepayments_returned].contains(&Money::MAX)
    }

    /// The sums of the money that names no currency. Sales and refunds in named currencies are taken out of the counts.
    #[must_use]
    pub fn unnamed(&self) -> Sums {
        let Self { mut sales, mut external, funds_added, funds_taken, .. } = *self;
        for named in self.currencies.values() {
            for (all, named) in [(&mut sales, named.sales), (&mut external, named.external)] {
                (all.sales, all.refunds) = (all.sales - named.sales, all.refunds - named.refunds);
            }
        }
        Sums { sales, external, funds_added, funds_taken, ..Sums::default() }
    }

    fn add(&mut self, change: &Change) {
        let sums = Sums::of(change);
        self.sales.add(change.sales());
        self.taxes.add(change);
        if let Some(debts) = debts::sums_of(change) {
            self.debts.entry(change.currency()).or_default().include(&debts);
        }
        if let Some(currency) = change.currency() {
            self.currencies.entry(currency).or_default().add(&sums);
            self.external.add(Sales { sold: Money::ZERO, refunded: Money::ZERO, ..sums.external });
        } else {
            self.external.add(sums.external);
            self.funds_added = self.funds_added.saturating_add(sums.funds_added);
            self.funds_taken = self.funds_taken.saturating_add(sums.funds_taken);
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
        if let Change::Cart(CartEvent::Prepaid, amount, _) = change {
            self.prepaid = self.prepaid.saturating_add(*amount);
        } else if let Change::Cart(CartEvent::Returned, amount, _) = change {
            self.prepayments_returned = self.prepayments_returned.saturating_add(*amount);
        } else if let Change::Decided(decision) = change
            && let OrderEvent::Shipped(shipment) = &decision.event
        {
            self.shipments += 1;
            self.units_shipped += shipment.lines.iter().map(|(_, units)| u128::from(*units)).sum::<u128>();
        }
    }
}

/// Closes a cut, and sums its entries within `times`. With `quarters_in`, the table of tax is also split by the
/// quarter of each sale in that zone. `progress` gets the shards done and their total.
///
/// # Errors
/// If a shard does not answer, or its ledger is damaged.
pub async fn report(
    cluster: &impl Cluster,
    times: Range<LedgerTime>,
    quarters_in: Option<&TimeZone>,
    mut progress: impl FnMut(u64, u64),
) -> Result<(Report, Voids)> {
    let (cut, mut voids) = (cluster.cut().await?, Voids::default());
    let mut report =
        Report { as_of: cut.time, began: cut.began(), trimmed: cut.trimmed(), ..Report::default() };
    // A trim deletes whole pages, and so leaves some older entries, which exports and restores do not have.
    let start = times.start.max(cut.trimmed());
    for shard in shards_of(cluster, Module::Payment) {
        let (head, (from, now)) = (cut.shards[&shard].head, seek(cluster, shard, start).await?);
        // Old entries may have been trimmed since the cut was taken, so report the shard's current trim time if that is
        // later.
        report.trimmed = report.trimmed.max(now.trimmed);
        let mut add = |entry: &Entry, sale| {
            let counts = entry.time < times.end && entry.time <= cut.time;
            if counts && let Some(posting) = entry.posting() {
                report.add(&posting.change);
                voids.add(&posting.change);
                if let Some(zone) = quarters_in {
                    report.taxes_by_quarter.add(&posting.change, sale, zone);
                }
            }
            counts
        };
        if quarters_in.is_some() {
            each_with_sale(cluster, shard, from..head.end, |_| true, add).await?;
        } else {
            read(cluster, shard, from..head.end, |_, entry| add(&entry, None)).await?;
        }
        progress(u64::from(shard.no.0) + 1, cluster.shards().into());
    }
    Ok((report, voids))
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
