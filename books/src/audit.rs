//! Proves that the books balance, on a cluster that goes on selling.
//!
//! The audit reads one shard at a time, so it holds the accounts and carts of one shard, and a sum for each item. It checks:
//!
//! 1. An account's versions have no gap, and each balance is the previous one plus the entry's delta.
//! 2. An account's record agrees with the entry of its version.
//! 3. Stock has sold the units of each checkout in the cut exactly once. Each sale that names a cart has a checkout that is no
//!    later.
//! 4. Each debit is the sum of its cart's lines, and each refund reverses an earlier payment. No cart is paid twice.
//! 5. Each decision about an order fits the order's previous state and its record, and stock has moved the units exactly once.
//! 6. An item's held units are the sum of its open holds.
//!
//! The audit trusts opening balances, and the balances at the time of a trim. It does not compare replicas.

use super::cut::Settled;
use super::held::{HeldUnits, Sums};
use super::orders::{Replay, Replayed};
use super::shapes::AccountName;
use super::{Cluster, Error, Result, all_shards, head, read, scan, scan_orders};
use kassa_contract::ledger::{Account, AccountId, Chain, LedgerOp, LedgerTime, Position};
use kassa_contract::money::Money;
use kassa_contract::orders::{Fingerprint, Order, OrderName, OrderState};
use kassa_contract::request::OrderId;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{Incarnation, Module, Shard, TxnId};
use kassa_shop::ledger::{Cart, CartEvent, Change, Entry, Move, MoveKind, Opening, Posting, Sale};
use kassa_shop::receipt::Receipt;
use serde::Serialize;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};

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
    let (mut sales, mut held) = (Sales::default(), HeldUnits::default());
    let (mut done, all) = (0, settled.cut.bytes());
    // Read the stock shards first. Sales whose stock entry names no cart are collected in `sales.unnamed`, and that set must
    // be complete before payment's checkouts are looked up in it.
    for shard in all_shards(cluster) {
        let mut books = ShardAccounts {
            shard,
            settled: &settled,
            scan_start: settled.ends[&shard],
            accounts: HashMap::new(),
            carts: HashMap::new(),
        };
        let mut orders = Orders::default();
        if shard.module == Module::Payment {
            scan_orders(cluster, shard, |it| {
                orders.add_record(&it, settled.horizon);
                held.add_order(&it);
            })
            .await?;
        }
        scan(cluster, shard, |it| {
            held.add_held(&it.id, it.balance.held().into());
            let tracked = books.accounts.entry(it.id.clone()).or_default();
            tracked.scanned_version = it.chain.version;
            tracked.scanned = Some(Box::new(it));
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
                held.add_held(&posting.account, books.held_correction(at, &entry, posting));
                match orders.check(at < books.scan_start, posting, &mut verdict) {
                    Some((decision, _)) if entry.time <= settled.cut.time => {
                        sales.expect(&decision, &mut verdict)
                    }
                    Some((decision, true)) => held.undo(&decision),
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
    for (item, Sums { held, of_holds }) in held.differences() {
        verdict.blame(Module::Stock, &item, || {
            format!("{held} units are held, and its open holds have {of_holds}")
        });
    }
    sales.finish(&mut verdict);
    Ok(verdict)
}

/// The audit's state for one shard's accounts (items or customers), while it compares their stored records with their ledger
/// entries.
struct ShardAccounts<'a> {
    shard: Shard,
    settled: &'a Settled,
    /// Where the ledger ended before the audit read the stored accounts. Entries before this position were already applied
    /// then, so a stored account that lacks one of them is wrong.
    scan_start: Position,
    accounts: HashMap<AccountId, Tracked>,
    /// For each cart in the ledger, its latest payment or refund and the amount. The key includes the incarnations of the
    /// user and the cart, because a batch of test data can replace either under the same id.
    carts: HashMap<(AccountId, OrderId, [Incarnation; 2]), (CartEvent, Money)>,
}

#[derive(Default)]
struct Tracked {
    /// The account as the shard stores it. It is kept until the audit reaches the ledger entry with the same version, and
    /// compares the two.
    scanned: Option<Box<Account>>,
    scanned_version: u64,
    chain: Chain,
    value: i128,
    held: u64,
    /// The account was created after the ledger began, so all of its payments have entries.
    is_new: bool,
}

impl ShardAccounts<'_> {
    fn check(&mut self, at: Position, posting: &Posting, verdict: &mut Verdict) {
        let Posting { account: id, version, previous, balance, change, .. } = posting;
        let mut blame = |problem: String| verdict.blame(self.shard.module, id, || problem);
        let it = self.accounts.entry(id.clone()).or_default();
        if it.chain.version == 0 && *version > 1 && self.settled.is_trimmed(self.shard, *previous) {
            let before = balance.changed_by(change.delta().saturating_neg(), -change.held_delta());
            (it.chain, it.value, it.held) =
                (Chain { version: version - 1, last: *previous }, before.value(), before.held());
        }
        if *version != it.chain.version + 1 || *previous != it.chain.last {
            blame(format!("its entry of version {version} follows that of version {}", it.chain.version));
        } else if it.value.checked_add(change.delta()) != Some(balance.value()) {
            let [before, delta, after] =
                [it.value, change.delta(), balance.value()].map(|it| balance.show(it));
            blame(format!("its entry of version {version} changes {before} by {delta}, and shows {after}"));
        } else if i128::from(it.held) + change.held_delta() != i128::from(balance.held()) {
            blame(format!(
                "its entry of version {version} changes {} held units by {}, and shows {}",
                it.held,
                change.held_delta(),
                balance.held()
            ));
        }
        (it.chain, it.value, it.held) =
            (Chain { version: *version, last: Some(at) }, balance.value(), balance.held());
        if at < self.scan_start && it.scanned.as_ref().is_none_or(|record| record.chain.version < *version) {
            blame(format!("its record lacks the entry of version {version}"));
        }
        if let Some(record) = it.scanned.take_if(|record| record.chain.version == *version) {
            // A batch of test data may have replaced the account since this entry. The balances may then differ.
            let is_replaced = record.balance.incarnation() > balance.incarnation();
            if record.chain != it.chain || record.balance != *balance && !is_replaced {
                let [has, should] = [record.balance, *balance].map(|it| it.show(it.value()));
                blame(format!(
                    "its record differs from its entry of version {version}: the balances are {has} and {should}"
                ));
            }
        }
        it.is_new |= matches!(change, Change::Opened { reason: Opening::Created, .. });
        if let Change::Cart(event, amount, cart) = change {
            let key = (id.clone(), cart.id.clone(), [balance.incarnation(), cart.incarnation]);
            let before = self.carts.insert(key, (*event, *amount));
            let before = before.or(it.is_new.then_some((CartEvent::Returned, Money::ZERO)));
            if let Some(problem) = check_cart(before, (*event, *amount), cart) {
                blame(format!("cart {}: {problem}", cart.id));
            }
        }
    }

    /// The audit needs an item's held units at the time of the cut, but has read the item's record later. If that record
    /// includes `entry`, and payment decided the change after the cut, returns the negative of the entry's change of held
    /// units, which undoes it. Otherwise returns zero.
    fn held_correction(&self, at: Position, entry: &Entry, posting: &Posting) -> i128 {
        let delta = posting.change.held_delta();
        let is_later = || at >= self.scan_start || !self.settled.completes(entry);
        let is_scanned = || posting.version <= self.accounts[&posting.account].scanned_version;
        if delta != 0 && is_later() && is_scanned() { -delta } else { 0 }
    }

    fn finish(self, verdict: &mut Verdict) {
        let count =
            if self.shard.module == Module::Stock { &mut verdict.items } else { &mut verdict.customers };
        *count += self.accounts.len() as u64;
        for (id, it) in self.accounts.into_iter().collect_tree::<BTreeMap<_, _>>() {
            let needs_entry =
                |chain: &Chain| chain.version > 0 && !self.settled.is_trimmed(self.shard, chain.last);
            if let Some(Chain { version, .. }) = it.scanned.map(|record| record.chain).filter(needs_entry) {
                verdict.blame(self.shard.module, &id, || {
                    format!("its record has version {version}, and no entry has")
                });
            }
        }
    }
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
        let unexplained = self.scanned.into_iter().filter(|(_, record)| !record.is_trimmed);
        for (name, Scanned { version, .. }) in unexplained.collect_tree::<BTreeMap<_, _>>() {
            verdict.blame(Module::Payment, &name.customer.0, || {
                format!("order {}: its record has version {version}, and no entry has", name.id)
            });
        }
    }
}

/// Returns the problem if this event cannot follow the cart's previous event, or if a checkout's amount is wrong. `before` is
/// `None` if the cart may have been paid before the ledger began.
fn check_cart(
    before: Option<(CartEvent, Money)>,
    (event, amount): (CartEvent, Money),
    cart: &Cart,
) -> Option<String> {
    use CartEvent::{Paid, PaidBefore, Prepaid, Refunded, Returned};
    if let Some((last, paid)) = before {
        let may_follow = match event {
            Prepaid | Paid => matches!(last, Refunded | Returned),
            PaidBefore | Returned => last == Prepaid && paid == amount,
            Refunded => matches!(last, Paid | PaidBefore) && paid == amount,
        };
        if !may_follow {
            let stood = if matches!(last, Refunded | Returned) { Money::ZERO } else { paid };
            let what = if matches!(event, Refunded | Returned) { "refunded" } else { "paid" };
            return Some(format!("{amount} is {what}, and {stood} stood paid before"));
        }
    }
    let sum = |it: &Receipt| {
        it.lines
            .iter()
            .try_fold(Money::ZERO, |sum, line| sum.checked_add(line.price.checked_mul(line.units)?))
    };
    let is_checkout = matches!(event, Paid | PaidBefore);
    (is_checkout && cart.receipt().and_then(sum) != Some(amount))
        .then(|| format!("{amount} is not the sum of its lines"))
}

/// Matches payment's checkouts with stock's sales, without keeping them in memory. For each item, a sale adds its hash to a sum,
/// and a checkout subtracts the hash of the sale that it expects. The sum ends at zero if they all match.
#[derive(Default)]
struct Sales {
    /// For each item, the sum of the hashes and the sum of the units.
    open: HashMap<AccountId, (u64, i64)>,
    /// Sales whose stock entry has no cart id. They stay out of the sums, because their checkouts may be older than the
    /// ledger.
    unnamed: HashSet<(TxnId, AccountId, u64)>,
    /// The hashes of the stock entries from the first minute after the time up to which the ledger is trimmed. They stay out
    /// of the sums in `open`, because the payment entries that would cancel them out may have been deleted.
    late: HashSet<(AccountId, u64)>,
    /// Whether the current entry belongs in `late`.
    is_late: bool,
}

impl Sales {
    fn note(&mut self, entry: &Entry, settled: &Settled, verdict: &mut Verdict) {
        let is_in_cut = entry.time <= settled.cut.time;
        self.is_late = settled.horizon.0 > 0 && entry.time.0 < settled.horizon.0 + LATE_MS_MAX;
        if let Some((item, _)) = entry.carries_out().filter(|(_, cause)| settled.later.contains(cause)) {
            if is_in_cut {
                verdict.blame(Module::Stock, item, || {
                    "an entry is stamped before the decision that caused it".to_owned()
                });
            }
        } else if let Some((item, Sale { txn, units, cart })) = entry.sale() {
            if let Some(cart) = cart {
                self.count(item, (txn, units, cart), *units, 1);
            } else if !self.unnamed.insert((*txn, item.clone(), *units)) {
                verdict.blame(Module::Stock, item, || format!("checkout {txn} is confirmed twice"));
            }
        } else if let Some(Posting { account, change: Change::Moved { cause, units, left }, .. }) =
            entry.posting()
        {
            // `left` counts the units that payment asked for and stock did not move. For a sale, those must show as a
            // mismatch. Other moves count as complete: a restock may stop at the item's maximum, and held units are checked
            // separately.
            let excused = if matches!(cause.kind, MoveKind::Sell | MoveKind::Capture) { 0 } else { *left };
            if !cause.is_recovery() {
                self.count_move(account, cause, units + excused, 1);
            }
        } else if let Some(change @ Change::Cart(_, _, cart)) = entry.posting().map(|posting| &posting.change)
            && let Some(receipt) = change.decision().filter(|_| is_in_cut)
        {
            verdict.checkouts += 1;
            let mut units: BTreeMap<&AccountId, u64> = BTreeMap::new();
            receipt.lines.iter().for_each(|line| *units.entry(&line.item.0).or_default() += line.units);
            for (item, units) in units {
                if self.unnamed.is_empty() || !self.unnamed.contains(&(receipt.txn, item.clone(), units)) {
                    self.count(item, (receipt.txn, units, &cart.id), units, -1);
                }
            }
        }
    }

    /// Records the stock entries that a decision in the cut must have caused.
    fn expect(&mut self, Replayed { order, cause, units }: &Replayed, verdict: &mut Verdict) {
        verdict.checkouts += u64::from(order.state == OrderState::Paid && order.refunds.is_empty());
        units.iter().for_each(|(item, units)| self.count_move(&item.0, cause, *units, -1));
    }

    fn count_move(&mut self, item: &AccountId, cause: &Move, units: u64, sign: i64) {
        let is_sale = matches!(cause.kind, MoveKind::Sell | MoveKind::Capture);
        self.count(item, (cause, units), if is_sale { units } else { 0 }, sign);
    }

    fn count(&mut self, item: &AccountId, sale: impl Hash, sold: u64, sign: i64) {
        let fingerprint = BuildHasherDefault::<DefaultHasher>::new().hash_one(sale);
        let is_set_apart = if sign > 0 {
            self.is_late && self.late.insert((item.clone(), fingerprint))
        } else {
            !self.late.is_empty() && self.late.remove(&(item.clone(), fingerprint))
        };
        if is_set_apart {
            return;
        }
        let (prints, units) = self.open.entry(item.clone()).or_default();
        *prints = prints.wrapping_add(fingerprint.wrapping_mul(sign.cast_unsigned()));
        *units = units.wrapping_add(sold.cast_signed().wrapping_mul(sign));
    }

    fn finish(self, verdict: &mut Verdict) {
        for (item, (_, units)) in
            self.open.into_iter().filter(|(_, open)| *open != (0, 0)).collect_tree::<BTreeMap<_, _>>()
        {
            verdict.blame(Module::Stock, &item, || match units {
                0 => "its entries are of other checkouts or orders than payment has decided".to_owned(),
                1.. => format!("{units} more units were sold than were paid for"),
                _ => format!("{} units were paid for and not sold", units.unsigned_abs()),
            });
        }
    }
}
