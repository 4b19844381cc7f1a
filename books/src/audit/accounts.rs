//! Checks each account's entries against each other, and against the account's record.

use super::Verdict;
use crate::cut::Settled;
use kassa_contract::currency::{Amounts, Currency};
use kassa_contract::items::{Listing, split_account};
use kassa_contract::ledger::{Account, AccountId, Balance, Chain, Position};
use kassa_contract::money::Money;
use kassa_contract::request::OrderId;
use kassa_contract::v1::Adjustment;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{Incarnation, Module, Shard};
use kassa_shop::ledger::{Cart, CartEvent, Change, Entry, Opening, Posting};
use kassa_shop::receipt::Receipt;
use std::collections::{BTreeMap, HashMap};
use std::fmt;

/// The audit's state for one shard's accounts (items or customers), while it compares their stored records with their ledger
/// entries.
pub struct ShardAccounts<'a> {
    shard: Shard,
    settled: &'a Settled,
    /// Where the ledger ended before the audit read the stored accounts. Entries before this position were already applied
    /// then, so a stored account that lacks one of them is wrong.
    pub scan_start: Position,
    accounts: HashMap<AccountId, Tracked>,
    /// For each cart in the ledger, its latest payment or refund and the amount. The key includes the incarnations of the
    /// user and the cart, because a batch of test data can replace either under the same id.
    carts: HashMap<(AccountId, OrderId, [Incarnation; 2]), (CartEvent, Money)>,
    /// The account and the adjustment of the previous entry, if that entry was the first half of a transfer.
    transfer: Option<(AccountId, Adjustment)>,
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
    committed: u64,
    /// The balances in those named currencies that have had an entry.
    balances: Amounts,
    /// `None` until an entry shows the listing.
    listing: Option<Box<Listing>>,
    /// The account's first entries are trimmed.
    is_trimmed: bool,
    /// The account was created after the ledger began, so all of its payments have entries.
    is_new: bool,
}

impl<'a> ShardAccounts<'a> {
    pub fn new(shard: Shard, settled: &'a Settled) -> Self {
        let (accounts, carts, transfer) = Default::default();
        Self { shard, settled, scan_start: settled.ends[&shard], accounts, carts, transfer }
    }

    pub fn add_record(&mut self, record: Account) {
        let tracked = self.accounts.entry(record.id.clone()).or_default();
        tracked.scanned_version = record.chain.version;
        tracked.scanned = Some(Box::new(record));
    }

    pub fn check(&mut self, at: Position, posting: &Posting, verdict: &mut Verdict) {
        let Posting { account: id, version, previous, balance, change, .. } = posting;
        self.end_transfer(Some(posting), verdict);
        if let Change::Transferred(sent) = change {
            self.transfer = Some((id.clone(), sent.clone()));
        }
        let mut blame = |problem: String| verdict.blame(self.shard.module, id, || problem);
        let it = self.accounts.entry(id.clone()).or_default();
        if it.chain.version == 0 && *version > 1 && self.settled.is_trimmed(self.shard, *previous) {
            it.begin_before(posting);
        }
        it.check_entry(posting).unwrap_or_else(&mut blame);
        it.advance(at, posting);
        if at < self.scan_start && it.scanned.as_ref().is_none_or(|record| record.chain.version < *version) {
            blame(format!("its record lacks the entry of version {version}"));
        }
        if let Some(record) = it.scanned.take_if(|record| record.chain.version == *version)
            && let Some(difference) = it.difference(&record, *balance)
        {
            blame(format!("its record differs from its entry of version {version}: {difference}"));
        }
        if let Change::Cart(event, amount, cart) = change {
            let key = (id.clone(), cart.id.clone(), [balance.incarnation(), cart.incarnation]);
            let before = self.carts.insert(key, (*event, *amount));
            let before = before.or(it.is_new.then_some((CartEvent::Returned, Money::ZERO)));
            if let Some(problem) = check_cart(before, (*event, *amount), cart) {
                blame(format!("cart {}: {problem}", cart.id));
            }
        }
    }

    /// If the previous entry began a transfer, checks that `next` adds the same units to another location of the item.
    fn end_transfer(&mut self, next: Option<&Posting>, verdict: &mut Verdict) {
        let Some((source, sent)) = self.transfer.take() else { return };
        let (id, delta) = (sent.id.clone(), sent.delta.saturating_neg());
        let received = Change::Adjusted(Adjustment { delta, ..sent });
        let is_sibling =
            |other: &AccountId| *other != source && split_account(other).0 == split_account(&source).0;
        if !next.is_some_and(|next| next.change == received && is_sibling(&next.account)) {
            let problem = || format!("transfer {id} takes {delta} units, and no other location gets as many");
            verdict.blame(self.shard.module, &source, problem);
        }
    }

    /// Whether the account's record includes this entry of stock, although payment decided the change after the cut.
    pub fn is_scanned_beyond_cut(&self, at: Position, entry: &Entry, posting: &Posting) -> bool {
        let is_later = at >= self.scan_start || !self.settled.completes(entry);
        is_later && posting.version <= self.accounts[&posting.account].scanned_version
    }

    pub fn finish(mut self, verdict: &mut Verdict) {
        self.end_transfer(None, verdict);
        let count =
            if self.shard.module == Module::Stock { &mut verdict.items } else { &mut verdict.customers };
        *count += self.accounts.keys().filter(|id| split_account(id).1.is_empty()).count() as u64;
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

impl Tracked {
    /// Takes the state before `posting` as given, because the earlier entries are trimmed.
    fn begin_before(&mut self, Posting { version, previous, balance, change, committed, .. }: &Posting) {
        let before = balance.changed_by(change.delta().saturating_neg(), -change.held_delta());
        (self.chain, self.is_trimmed) = (Chain { version: version - 1, last: *previous }, true);
        (self.value, self.held) = (before.value(), before.held());
        self.committed = u64::try_from(i128::from(*committed) - change.committed_delta()).unwrap_or_default();
    }

    /// Checks that `posting` continues the account's previous entry.
    fn check_entry(&self, posting: &Posting) -> Result<(), String> {
        let Posting { version, previous, balance, change, .. } = posting;
        if *version != self.chain.version + 1 || *previous != self.chain.last {
            return Err(format!(
                "its entry of version {version} follows that of version {}",
                self.chain.version
            ));
        }
        let check = |unit: fmt::Arguments<'_>, numbers @ [before, delta, after]: [i128; 3]| {
            if before.checked_add(delta) == Some(after) {
                return Ok(());
            }
            let [before, delta, after] = numbers.map(|number| balance.show(number));
            Err(format!(
                "its entry of version {version} changes {before}{unit} by {delta}, and shows {after}"
            ))
        };
        check(format_args!(""), [self.value, change.delta(), balance.value()])?;
        check(format_args!(" held units"), [self.held.into(), change.held_delta(), balance.held().into()])?;
        let committed = [self.committed.into(), change.committed_delta(), posting.committed.into()];
        check(format_args!(" committed units"), committed)?;
        if let Some(currency) = change.currency()
            && let Some(before) = self.balance_in(currency)
        {
            let money = [before.to_units(), change.delta_in_currency(), posting.currency_balance.to_units()];
            check(format_args!(" {currency}"), money)?;
        }
        Ok(())
    }

    /// `None` if only trimmed entries could tell the balance.
    fn balance_in(&self, currency: Currency) -> Option<Money> {
        self.balances.get(&currency).copied().or((!self.is_trimmed).then_some(Money::ZERO))
    }

    fn advance(&mut self, at: Position, posting: &Posting) {
        let Posting { version, balance, change, committed, .. } = posting;
        self.chain = Chain { version: *version, last: Some(at) };
        (self.value, self.held, self.committed) = (balance.value(), balance.held(), *committed);
        self.balances.extend(change.currency().map(|currency| (currency, posting.currency_balance)));
        if let Change::Listed(listing) = change {
            self.listing = Some(listing.clone());
        }
        self.is_new |= matches!(change, Change::Opened { reason: Opening::Created, .. });
    }

    /// Says how the record differs from the entries so far, the last of which shows `balance`.
    fn difference(&self, record: &Account, balance: Balance) -> Option<String> {
        // A batch of test data may have replaced the account since this entry. The balances may then differ.
        let is_replaced = record.balance.incarnation() > balance.incarnation();
        let has_listing = match &self.listing {
            Some(listing) => record.listing == **listing,
            None => self.is_trimmed || record.listing == Listing::default(),
        };
        if record.chain != self.chain || record.balance != balance && !is_replaced {
            let [has, should] = [record.balance, balance].map(|it| it.show(it.value()));
            Some(format!("the balances are {has} and {should}"))
        } else if record.committed != self.committed {
            Some(format!("the committed units are {} and {}", record.committed, self.committed))
        } else if !has_listing {
            Some("the prices, the locations or `for_sale` are not the same".to_owned())
        } else {
            record.balances.keys().chain(self.balances.keys()).find_map(|&currency| {
                let has = record.balances.get(&currency).copied().unwrap_or_default();
                let should = self.balance_in(currency).filter(|should| *should != has)?;
                Some(format!("the balances in {currency} are {has} and {should}"))
            })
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
