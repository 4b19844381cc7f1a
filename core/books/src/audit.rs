//! Proves that the books balance, on a cluster that goes on selling. The audit checks:
//!
//! 1. An account's versions have no gap, and each balance is the previous one plus the entry's delta. That includes held
//!    units, committed units, and the balance in each currency.
//! 2. An account's record agrees with its entries up to its version.
//! 3. Stock has sold the units of each checkout in the cut exactly once. Each sale that names a cart has a checkout that is no
//!    later.
//! 4. Each debit is the sum of its cart's lines, and each refund reverses an earlier payment. No cart is paid twice.
//! 5. Each decision about an order fits the order's previous state and its record, and stock has moved the units exactly once.
//! 6. An item's held units are the sum of its open holds, and its committed units are those that its orders have yet to ship.
//! 7. The units that a transfer takes from one location arrive at another.
//!
//! The audit takes on trust each account's opening balance, and its balance at the time up to which old entries were
//! deleted (*trimmed*). It does not compare replicas. An audit that is limited to a period does not read all records, so it
//! leaves out checks 2 and 6.
//!
//! Each shard is read once, in order. Whatever a check has to remember is summed up or [sorted on disk](crate::spill), so
//! memory does not grow with the shop.
//!
//! # Layout
//! - `accounts` with `chain`, `carts`, and `orders` with `decisions` and `replacements` check one shard.
//! - `sales` with `tallies` and `margins`, and `pools` compare payment with stock.
//! - `scope` says what is checked, and `verdict` what was found. `lookups` reads single entries and orders.

mod accounts;
mod by_account;
mod carts;
mod chain;
mod debts;
mod decisions;
mod digest;
mod lookups;
mod margins;
mod orders;
mod pools;
mod replacements;
mod sales;
mod scope;
mod tallies;
mod taxes;
mod verdict;

pub use verdict::{Finding, Verdict};

use super::cut::Settled;
use super::period::Period;
use super::{Cluster, Error, Result, all_shards, head, read, scan, scan_orders};
use accounts::ShardAccounts;
use kassa_contract::ledger::LedgerOp;
use kassa_protocols::ids::{Module, Shard};
use kassa_shop::ledger::Entry;
use orders::ShardOrders;
use pools::Pools;
use sales::Sales;
use scope::Scope;
use verdict::Findings;

/// The longest expected delay between a payment decision and the stock entry that carries it out. A trim can drop the
/// decision and keep the stock entry, so the audit accepts unmatched stock entries for this long after the trim's time.
/// [`super::trim::harm`] checks that a trim would leave no later ones.
pub const LATE_MS_MAX: u64 = 60_000;

/// Audits a cut of the cluster. `progress` gets the bytes checked and their total.
///
/// # Errors
/// If a shard does not answer, or a temporary file fails.
pub async fn audit(cluster: &impl Cluster, progress: impl FnMut(u64, u64)) -> Result<Verdict> {
    audit_period(cluster, Period::ALL, progress).await
}

/// Audits the entries of a period. With [`Period::ALL`], this is the full [`audit`].
///
/// If the period's books balance, the work does not grow with the rest of the ledger.
///
/// # Errors
/// Like [`audit`], and if the whole period is trimmed or in the future.
pub async fn audit_period(
    cluster: &impl Cluster,
    period: Period,
    mut progress: impl FnMut(u64, u64),
) -> Result<Verdict> {
    let scope = Scope::new(Settled::take(cluster).await?, period, cluster.scratch())?;
    Audit::run(cluster, &scope, &mut progress).await
}

pub(super) async fn audit_cut(
    cluster: &impl Cluster,
    settled: Settled,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<Verdict> {
    Audit::run(cluster, &Scope { settled, period: None, scratch: cluster.scratch() }, progress).await
}

/// An audit in progress, with the results of the shards that it has checked so far.
struct Audit<'a> {
    scope: &'a Scope,
    sales: Sales<'a>,
    pools: Pools,
    findings: Findings,
    verdict: Verdict,
}

impl<'a> Audit<'a> {
    async fn run(
        cluster: &impl Cluster,
        scope: &'a Scope,
        progress: &mut dyn FnMut(u64, u64),
    ) -> Result<Verdict> {
        let (cut, trimmed) = (&scope.settled.cut, scope.settled.trimmed());
        let mut audit = Self {
            scope,
            sales: Sales::new(scope),
            pools: Pools::new(&scope.scratch),
            findings: Findings::default(),
            verdict: Verdict { time: cut.time, trimmed, period: scope.period.clone(), ..Verdict::default() },
        };
        let mut done = 0;
        // `Sales` relies on the stock shards coming first.
        for shard in all_shards(cluster) {
            audit.check_shard(cluster, shard).await?;
            done += cut.shards[&shard].head.bytes;
            progress(done, cut.bytes());
        }
        let Self { sales, pools, mut findings, mut verdict, .. } = audit;
        verdict.checkouts = sales.checkouts;
        pools.finish(&mut findings)?;
        sales.finish(cluster, &mut findings).await?;
        Ok(findings.add_to(verdict))
    }

    async fn check_shard(&mut self, cluster: &impl Cluster, shard: Shard) -> Result<()> {
        let Self { scope, sales, pools, findings, verdict } = self;
        let settled_end = scope.settled.ends[&shard];
        let mut positions = match &scope.period {
            Some(period) => scope.positions(cluster, shard, period).await?,
            None => scope.settled.starts[&shard]..settled_end,
        };
        let mut accounts = ShardAccounts::new(scope, shard, positions.start);
        let mut orders = ShardOrders::new(scope, shard);
        if scope.is_full() {
            if shard.module == Module::Payment {
                scan_orders(cluster, shard, |order| {
                    pools.add_order(&order);
                    orders.add_record(order);
                })
                .await?;
            }
            scan(cluster, shard, |account| accounts.add_record(account, pools, findings)).await?;
            // Read the ledger up to its current end, because the scanned records may include changes from after the cut.
            positions.end = head(cluster, shard, LedgerOp::Head).await?.0.end;
        }
        let check = |at, entry: Entry| {
            verdict.entries += 1;
            if at < settled_end {
                sales.add_entry(at, &entry, findings);
            }
            accounts.add_entry(at, &entry, pools, findings);
            orders.add_entry(at, entry);
            // Stop reading if a temporary file has failed. The calls of `finish` below then return that error.
            !accounts.has_failed() && !orders.has_failed()
        };
        match read(cluster, shard, positions, check).await {
            Err(damage @ Error::Damaged(..)) => verdict.damaged.push(damage.to_string()),
            other => drop(other?),
        }
        let count = if shard.module == Module::Stock { &mut verdict.items } else { &mut verdict.customers };
        *count += accounts.finish(cluster, pools, findings).await?;
        orders.fetch_older(cluster).await?;
        orders.finish(sales, pools, findings)
    }
}
