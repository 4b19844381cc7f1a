//! Proves that the books balance, on a cluster that goes on selling.
//!
//! The audit reads one shard at a time, so it holds the accounts and carts of one shard, and a sum for each item. It checks:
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
//! The audit trusts opening balances, and the balances at the time of a trim. It does not compare replicas.

mod accounts;
mod pools;
mod sales;

use super::cut::Settled;
use super::orders::{Replay, Replayed};
use super::shapes::AccountName;
use super::{Cluster, Error, Result, all_shards, head, read, scan, scan_orders};
use accounts::ShardAccounts;
use kassa_contract::ledger::{AccountId, LedgerOp, LedgerTime};
use kassa_contract::orders::{Fingerprint, Order, OrderName};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::Module;
use kassa_shop::ledger::{Entry, Posting};
use pools::Pools;
use sales::Sales;
use serde::Serialize;
use std::collections::{BTreeMap, HashMap};

/// The most faulty accounts that the audit's result lists by name. Further findings are only counted.
const NAMED_MAX: usize = 100_000;
/// The longest expected delay between a payment decision and the stock entry that carries it out. A trim can drop the
/// decision and keep the stock entry, so the audit accepts unmatched stock entries for this long after the trim's time.
/// [`super::trim::harm`] checks that a trim would leave no later ones.
pub const LATE_MS_MAX: u64 = 60_000;

#[derive(Debug, Default)]
pub struct Verdict {
    pub time: LedgerTime,
    pub entries: u64,
    pub items: u64,
    pub customers: u64,
    pub checkouts: u64,
    /// The first thing that is wrong with each account.
    pub wrong: BTreeMap<AccountName, String>,
    /// The number of findings that did not fit into `wrong`.
    pub unnamed: u64,
    /// A message for each ledger that cannot be read to its end, and for each damaged file of a backup.
    pub damaged: Vec<String>,
    /// If old ledger entries were deleted (trimmed), the time up to which they were. The audit checks only later entries.
    pub trimmed: Option<LedgerTime>,
}

#[derive(Serialize)]
pub struct Finding<'a> {
    pub account: &'a AccountName,
    pub problem: &'a str,
}

impl Verdict {
    #[must_use]
    pub fn is_clean(&self) -> bool {
        self.wrong.is_empty() && self.damaged.is_empty()
    }

    fn blame(&mut self, module: Module, id: &AccountId, problem: impl FnOnce() -> String) {
        if self.wrong.len() < NAMED_MAX {
            self.wrong.entry(AccountName::new(module, id)).or_insert_with(problem);
        } else {
            self.unnamed += 1;
        }
    }
}

/// Audits a cut of the cluster. `progress` gets the bytes checked and their total.
///
/// # Errors
/// If a shard does not answer.
pub async fn audit(cluster: &impl Cluster, mut progress: impl FnMut(u64, u64)) -> Result<Verdict> {
    audit_cut(cluster, Settled::take(cluster).await?, &mut progress).await
}

pub(super) async fn audit_cut(
    cluster: &impl Cluster,
    settled: Settled,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<Verdict> {
    let mut verdict = Verdict { time: settled.cut.time, trimmed: settled.trimmed(), ..Verdict::default() };
    let (mut sales, mut pools) = (Sales::default(), Pools::default());
    let (mut done, all) = (0, settled.cut.bytes());
    // Read the stock shards first. Sales whose stock entry names no cart are collected in `sales.unnamed`, and that set must
    // be complete before payment's checkouts are looked up in it.
    for shard in all_shards(cluster) {
        let mut books = ShardAccounts::new(shard, &settled);
        let mut orders = Orders::default();
        if shard.module == Module::Payment {
            scan_orders(cluster, shard, |it| {
                orders.add_record(&it, settled.horizon);
                pools.add_order(&it);
            })
            .await?;
        }
        scan(cluster, shard, |it| {
            pools.add_stock(&it.id, it.balance.held().into(), it.committed.into());
            books.add_record(it);
        })
        .await?;
        // Read the ledger up to its current end, because the scanned records may include changes from after the cut.
        let end = head(cluster, shard, LedgerOp::Head).await?.0.end;
        let check = |at, entry: Entry| {
            verdict.entries += 1;
            if at < books.scan_start {
                sales.note(&entry, &settled, &mut verdict);
            }
            if let Some(posting) = entry.posting() {
                books.check(at, posting, &mut verdict);
                let (held, committed) = (posting.change.held_delta(), posting.change.committed_delta());
                if (held, committed) != (0, 0) && books.is_scanned_beyond_cut(at, &entry, posting) {
                    pools.add_stock(&posting.account, -held, -committed);
                }
                match orders.check(at < books.scan_start, posting, &mut verdict) {
                    Some((decision, _)) if entry.time <= settled.cut.time => {
                        sales.expect(&decision, &mut verdict)
                    }
                    Some((decision, true)) => pools.undo(&decision),
                    Some((_, false)) | None => {}
                }
            }
            true
        };
        match read(cluster, shard, settled.starts[&shard]..end, check).await {
            Err(damage @ Error::Damaged(..)) => verdict.damaged.push(damage.to_string()),
            other => drop(other?),
        }
        books.finish(&mut verdict);
        orders.finish(&mut verdict);
        done += settled.cut.shards[&shard].head.bytes;
        progress(done, all);
    }
    pools.finish(&mut verdict);
    sales.finish(&mut verdict);
    Ok(verdict)
}

/// The audit's state for one shard's orders, while it compares their stored records with their ledger entries.
#[derive(Default)]
struct Orders {
    /// The version and hash of each stored order. They are kept until the audit reaches the ledger entry with the same
    /// version, and compares the order that it has rebuilt from the ledger.
    scanned: HashMap<OrderName, Scanned>,
    replay: Replay,
}

#[derive(Clone, Copy)]
struct Scanned {
    version: u64,
    hash: Fingerprint,
    /// The order is older than the last trim, so all of its entries may be gone.
    is_trimmed: bool,
}

impl Orders {
    fn add_record(&mut self, order: &Order, horizon: LedgerTime) {
        let is_trimmed = order.created_at < horizon;
        self.scanned.insert(
            order.name.clone(),
            Scanned { version: order.version, hash: Fingerprint::of(order), is_trimmed },
        );
        if is_trimmed {
            self.replay.add_older(order);
        }
    }

    /// Replays a posting (a ledger entry that changes one account), and compares the resulting order with the stored one.
    /// `is_older` says that the posting was written before the stored orders were read, so they must include it. Returns the
    /// replayed decision, and whether the stored order already includes that decision.
    fn check(
        &mut self,
        is_older: bool,
        posting: &Posting,
        verdict: &mut Verdict,
    ) -> Option<(Replayed, bool)> {
        let mut blame = |problem: String| verdict.blame(Module::Payment, &posting.account, || problem);
        let replayed = self.replay.apply(posting)?.map_err(&mut blame).ok()?;
        let (name, version) = (&replayed.order.name, replayed.order.version);
        let record = self.scanned.get(name).copied();
        match record {
            Some(record) if record.version > version => {}
            Some(record) if record.version == version => {
                self.scanned.remove(name);
                if record.hash != Fingerprint::of(&replayed.order) {
                    blame(format!(
                        "order {}: its record differs from its entries up to version {version}",
                        name.id
                    ));
                }
            }
            _ if is_older => {
                blame(format!("order {}: its record lacks the entry of version {version}", name.id))
            }
            Some(_) | None => {}
        }
        Some((replayed, record.is_some_and(|record| record.version >= version)))
    }

    fn finish(self, verdict: &mut Verdict) {
        for (heir, hold) in self.replay.missing_heirs() {
            let problem = || format!("order {hold}: its replacement {} was never placed", heir.id);
            verdict.blame(Module::Payment, &heir.customer.0, problem);
        }
        let unexplained = self.scanned.into_iter().filter(|(_, record)| !record.is_trimmed);
        for (name, Scanned { version, .. }) in unexplained.collect_tree::<BTreeMap<_, _>>() {
            verdict.blame(Module::Payment, &name.customer.0, || {
                format!("order {}: its record has version {version}, and no entry has", name.id)
            });
        }
    }
}
