//! Computes one account's state at a cut from its stored record and its ledger entries.

use kassa_contract::currency::{Amounts, Currency};
use kassa_contract::items::Listing;
use kassa_contract::ledger::{Account, AccountId, Balance, Chain};
use kassa_contract::money::Money;
use kassa_contract::request::batch_index;
use kassa_shop::batch::{BatchRecord, Load, newest_covering};
use kassa_shop::ledger::{Change, Opening, Posting};
use std::collections::BTreeSet;

/// An account's state at the cut. The state starts from the stored record, and each entry that is read corrects it.
#[derive(Default)]
pub struct AtCut {
    /// `None` if the account did not exist at the cut, as far as the entries so far tell.
    numbers: Option<Numbers>,
    listing: Listing,
    is_listing_known: bool,
    balances: Amounts,
    /// The currencies whose balances at the cut are already known from an entry. Undoing later entries must not change
    /// those.
    known_balances: BTreeSet<Currency>,
}

/// The part of an account that each of its entries shows.
#[derive(Clone, Copy)]
struct Numbers {
    version: u64,
    balance: Balance,
    committed: u64,
}

impl AtCut {
    /// Starts from the stored record. `has_no_entry` says that the record is older than all entries that the export
    /// reads for this account, so its version and balance are those of the cut.
    pub fn of_record(record: Account, has_no_entry: bool) -> Self {
        let Account { chain, balance, committed, listing, balances, .. } = record;
        let numbers = has_no_entry.then_some(Numbers { version: chain.version, balance, committed });
        Self { numbers, listing, balances, ..Self::default() }
    }

    /// Applies an entry from before or at the cut's time.
    pub fn apply(&mut self, Posting { version, balance, committed, currency_balance, change, .. }: Posting) {
        self.note_version(version);
        self.numbers = Some(Numbers { version, balance, committed });
        if let Some(currency) = changed_currency(&change) {
            self.balances.insert(currency, currency_balance);
            self.known_balances.insert(currency);
        }
        if let Change::Listed(listing) = change {
            (self.listing, self.is_listing_known) = (*listing, true);
        }
    }

    /// Undoes an entry from after the cut, to fill in the parts of the state that are still unknown. Returns `false` if
    /// that needs the item's old price or old settings, which the entry lacks.
    pub fn undo(&mut self, posting: &Posting, is_previous_unread: bool) -> bool {
        let Posting { version, balance, committed, currency_balance, ref change, .. } = *posting;
        self.note_version(version);
        if let Some(currency) = changed_currency(change)
            && self.known_balances.insert(currency)
        {
            let before =
                Money::from_units(currency_balance.to_units().saturating_sub(change.delta_in_currency()));
            self.balances.remove(&currency);
            self.balances.extend(before.filter(|it| *it > Money::ZERO).map(|before| (currency, before)));
        }
        let has_existed = version > 1 && is_previous_unread
            || matches!(change, Change::Opened { reason: Opening::Upgrade, .. });
        if self.numbers.is_none() && has_existed {
            let numbers = self.numbers.insert(Numbers { version: version - 1, balance, committed });
            if *change == Change::Repriced {
                return false;
            } else if !matches!(change, Change::Opened { .. }) {
                numbers.add(change, -1);
            }
        }
        self.is_listing_known || !matches!(change, Change::Listed(_))
    }

    /// Applies a stock entry from after the cut that still counts, because it carries out a decision that payment made
    /// within the cut.
    ///
    /// An import sets an exported count only if the item still has the exported version. So the version follows the entry,
    /// unless the export lacks an earlier entry: the import would undo that entry's change.
    pub fn complete(&mut self, posting: &Posting) {
        if let Some(numbers) = &mut self.numbers
            && numbers.balance.incarnation() == posting.balance.incarnation()
        {
            numbers.add(&posting.change, 1);
            if posting.version == numbers.version + 1 {
                numbers.version = posting.version;
            }
        }
    }

    /// Version 1 is an account's first entry. The listing (an item's settings) is then known to be the default one.
    fn note_version(&mut self, version: u64) {
        if version == 1 {
            (self.listing, self.is_listing_known) = (Listing::default(), true);
        }
    }

    pub fn into_account(self, id: AccountId, batches: &[BatchRecord]) -> Option<Account> {
        let Self { numbers, listing, balances, .. } = self;
        let Numbers { version, balance: own, committed } = numbers?;
        let balance = batch_index(&id)
            .and_then(|index| newest_covering(batches, index))
            .filter(|batch| batch.incarnation > own.incarnation() && !own.is_kept())
            .and_then(balance_of)
            .unwrap_or(own);
        Some(Account {
            committed,
            listing,
            balances,
            ..Account::new(id, Chain { version, last: None }, balance, 0)
        })
    }
}

impl Numbers {
    fn add(&mut self, change: &Change, sign: i128) {
        self.balance = self.balance.changed_by(sign * change.delta(), sign * change.held_delta());
        self.committed =
            (i128::from(self.committed) + sign * change.committed_delta()).try_into().unwrap_or_default();
    }
}

/// Whether the entry cannot be undone exactly, so that the export needs the account's earlier entries.
///
/// An entry that changes an item's price or settings lacks the old values. And an entry that raises a wallet from zero
/// does not say whether the wallet had a balance of zero in that currency, or no balance at all.
pub fn needs_history(Posting { change, currency_balance, .. }: &Posting) -> bool {
    matches!(change, Change::Repriced | Change::Listed(_))
        || changed_currency(change).is_some() && currency_balance.to_units() == change.delta_in_currency()
}

/// The named currency in which `change` alters a wallet, if any. An order that takes nothing from the wallet does not
/// count, because it creates no balance in its currency.
fn changed_currency(change: &Change) -> Option<Currency> {
    change.currency().filter(|_| change.delta_in_currency() != 0)
}

const fn balance_of(&BatchRecord { incarnation, ref load, .. }: &BatchRecord) -> Option<Balance> {
    match *load {
        Load::Items { stock, price, .. } => {
            Some(Balance::Item { incarnation, price, on_hand: stock, held: 0, kept: false })
        }
        Load::Users { credit, .. } => Some(Balance::Wallet { incarnation, credit, kept: false }),
        Load::Orders { .. } => None,
    }
}
