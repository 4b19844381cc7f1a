//! Rebuilds one account from its ledger entries, and checks that each entry continues the previous one.

use super::digest::hash;
use kassa_contract::currency::{Amounts, Currency};
use kassa_contract::items::Listing;
use kassa_contract::ledger::{Account, Balance, Chain, Position};
use kassa_contract::money::Money;
use kassa_shop::ledger::{Change, Opening, Posting};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The numbers that the audit needs from one ledger entry of an account. A step is much smaller than its
/// entry, which may hold a whole order.
#[derive(Clone, Serialize, Deserialize)]
pub struct Step {
    pub at: Position,
    pub version: u64,
    pub previous: Option<Position>,
    balance: Balance,
    committed: u64,
    delta: i128,
    pub held_delta: i128,
    pub committed_delta: i128,
    /// For a change in a named currency: the delta and the new balance.
    in_currency: Option<(Currency, i128, Money)>,
    /// The hash of the item's new listing (its settings, such as prices and locations), if the entry sets
    /// one.
    listing: Option<u64>,
    creates_account: bool,
}

impl Step {
    pub fn of(at: Position, posting: &Posting) -> Self {
        let Posting { version, previous, balance, committed, currency_balance, ref change, .. } = *posting;
        Self {
            at,
            version,
            previous,
            balance,
            committed,
            delta: change.delta(),
            held_delta: change.held_delta(),
            committed_delta: change.committed_delta(),
            in_currency: change.currency().map(|it| (it, change.delta_in_currency(), currency_balance)),
            listing: if let Change::Listed(listing) = change { Some(hash(listing)) } else { None },
            creates_account: matches!(change, Change::Opened { reason: Opening::Created, .. }),
        }
    }
}

/// The parts of a stored account that its entries have to explain.
#[derive(Serialize, Deserialize)]
pub struct Record {
    pub chain: Chain,
    balance: Balance,
    committed: u64,
    balances: Amounts,
    /// The hash of the item's listing: its settings, such as prices and locations.
    listing: u64,
}

impl From<Account> for Record {
    fn from(Account { chain, balance, committed, balances, listing, .. }: Account) -> Self {
        Self { chain, balance, committed, balances, listing: hash(listing) }
    }
}

/// An account as its entries so far describe it.
#[derive(Default)]
pub struct Rebuilt {
    pub chain: Chain,
    value: i128,
    held: u64,
    committed: u64,
    /// The balances in those named currencies that have had an entry.
    balances: Amounts,
    /// The hash of the item's settings, such as prices and locations. `None` until an entry sets them.
    listing: Option<u64>,
    /// The account's first entries are trimmed, or lie before the audited period.
    is_older: bool,
    /// The audit has seen the account's creation, and so sees all of its payments.
    pub is_new: bool,
}

impl Rebuilt {
    /// Derives the account's state before the entry `step` from that entry alone, without any check.
    pub fn before(step: &Step) -> Self {
        let balance = step.balance.changed_by(step.delta.saturating_neg(), -step.held_delta);
        Self {
            chain: Chain { version: step.version - 1, last: step.previous },
            value: balance.value(),
            held: balance.held(),
            committed: u64::try_from(i128::from(step.committed) - step.committed_delta).unwrap_or_default(),
            is_older: true,
            ..Self::default()
        }
    }

    /// Derives the account's state after the entry `step` from that entry alone, without any check.
    pub fn after(step: &Step) -> Self {
        let mut account = Self { is_older: true, ..Self::default() };
        account.advance(step);
        account
    }

    /// Checks that `step` continues the account's previous entry.
    pub fn check(&self, step: &Step) -> Result<(), String> {
        let Step { version, previous, balance, .. } = *step;
        if version != self.chain.version + 1 || previous != self.chain.last {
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
        check(format_args!(""), [self.value, step.delta, balance.value()])?;
        check(format_args!(" held units"), [self.held.into(), step.held_delta, balance.held().into()])?;
        let committed = [self.committed.into(), step.committed_delta, step.committed.into()];
        check(format_args!(" committed units"), committed)?;
        if let Some((currency, delta, after)) = step.in_currency
            && let Some(before) = self.balance_in(currency)
        {
            check(format_args!(" {currency}"), [before.to_units(), delta, after.to_units()])?;
        }
        Ok(())
    }

    pub fn advance(&mut self, step: &Step) {
        self.chain = Chain { version: step.version, last: Some(step.at) };
        (self.value, self.held, self.committed) = (step.balance.value(), step.balance.held(), step.committed);
        self.balances.extend(step.in_currency.map(|(currency, _, balance)| (currency, balance)));
        self.listing = step.listing.or(self.listing);
        self.is_new |= step.creates_account;
    }

    /// Says how the record differs from the entries so far, which end with `last`.
    pub fn difference(&self, record: &Record, last: &Step) -> Option<String> {
        // A batch of test data may have replaced the account since this entry. The balances may then differ.
        let is_replaced = record.balance.incarnation() > last.balance.incarnation();
        let has_listing = match self.listing {
            Some(listing) => record.listing == listing,
            None => self.is_older || record.listing == hash(Listing::default()),
        };
        if record.chain != self.chain || record.balance != last.balance && !is_replaced {
            let [has, should] = [record.balance, last.balance].map(|it| it.show(it.value()));
            Some(format!("the balances are {has} and {should}"))
        } else if record.committed != self.committed {
            Some(format!("the committed units are {} and {}", record.committed, self.committed))
        } else if !has_listing {
            Some("the name, the prices, the locations or `for_sale` are not the same".to_owned())
        } else {
            record.balances.keys().chain(self.balances.keys()).find_map(|&currency| {
                let has = record.balances.get(&currency).copied().unwrap_or_default();
                let should = self.balance_in(currency).filter(|should| *should != has)?;
                Some(format!("the balances in {currency} are {has} and {should}"))
            })
        }
    }

    /// The balance in `currency`. `None` if it is unknown: no entry so far was in that currency, and the
    /// account has older entries that the audit does not read.
    fn balance_in(&self, currency: Currency) -> Option<Money> {
        self.balances.get(&currency).copied().or((!self.is_older).then_some(Money::ZERO))
    }
}
