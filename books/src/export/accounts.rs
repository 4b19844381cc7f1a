//! Works out the state of a shard's accounts at a cut, from records that are read later, and from the ledger.

use crate::cut::Settled;
use crate::shapes::ItemOrCustomer;
use crate::{Cluster, Error, Result, head, read, scan};
use kassa_contract::currency::{Amounts, Currency};
use kassa_contract::items::{Listing, LocationUnits, split_account};
use kassa_contract::ledger::{Account, AccountId, Balance, Chain, LedgerOp};
use kassa_contract::money::Money;
use kassa_contract::request::batch_index;
use kassa_protocols::ids::{Module, Shard};
use kassa_shop::batch::{BatchRecord, Load, newest_covering};
use kassa_shop::ledger::{Body, Change, Entry, Opening, Posting};
use std::collections::{BTreeMap, BTreeSet};

/// The accounts of one shard, in the order of their ids. A location appears only within its item.
///
/// # Errors
/// If the shard does not answer, its ledger is damaged, or a batch has replaced its accounts since the cut.
pub async fn accounts(
    cluster: &impl Cluster,
    settled: &Settled,
    shard: Shard,
) -> Result<Vec<ItemOrCustomer>> {
    let mut states = BTreeMap::new();
    scan(cluster, shard, |Account { id, chain, balance, committed, listing, balances, .. }| {
        let has_no_entry = chain.version == 0 || settled.is_trimmed(shard, chain.last);
        let numbers = has_no_entry.then_some(Numbers { version: chain.version, balance, committed });
        states.insert(id, AtCut { numbers, listing, balances, ..AtCut::default() });
    })
    .await?;
    let (end, mut batches) = (head(cluster, shard, LedgerOp::Head).await?.0.end, Vec::new());
    let mut is_overwritten = false;
    let replay = |at, entry: Entry| {
        let is_in_cut = entry.time <= settled.cut.time;
        let completes = at < settled.ends[&shard] && settled.completes(&entry);
        match entry.body {
            Body::Batch(batch) if !matches!(batch.load, Load::Orders { .. }) => {
                is_overwritten |= !is_in_cut;
                batches.push(batch);
            }
            Body::Posting(posting) => {
                let state = states.entry(posting.account.clone()).or_default();
                if posting.version == 1 {
                    (state.listing, state.is_listing_known) = (Listing::default(), true);
                }
                if is_in_cut {
                    state.apply(posting);
                } else {
                    is_overwritten |= !state.undo(&posting, settled.is_trimmed(shard, posting.previous));
                    state.numbers.iter_mut().filter(|_| completes).for_each(|it| it.complete(&posting));
                }
            }
            Body::Batch(_) | Body::Cart(..) | Body::VoidedSale(..) | Body::Fork(_) => {}
        }
        true
    };
    read(cluster, shard, settled.starts[&shard]..end, replay).await?;
    if is_overwritten {
        return Err(Error::Unavailable(
            "a batch was loaded meanwhile or a price was changed, and the earlier state is gone: repeat the export".to_owned(),
        ));
    }
    let mut accounts =
        states.into_iter().filter_map(|(id, state)| state.into_account(id, &batches)).peekable();
    let is_location = |it: &Account| shard.module == Module::Stock && !split_account(&it.id).1.is_empty();
    let mut exported = Vec::new();
    while let Some(mut account) = accounts.next() {
        // The ids of an item's locations follow the item's own.
        account.locations = std::iter::from_fn(|| accounts.next_if(is_location)).map(units_at).collect();
        exported.push(account.into());
    }
    Ok(exported)
}

/// What is known of an account's state at the cut. Each part keeps the record's value until an entry tells better.
#[derive(Default)]
struct AtCut {
    /// `None` if the account did not exist at the cut, as far as the entries so far tell.
    numbers: Option<Numbers>,
    listing: Listing,
    is_listing_known: bool,
    balances: Amounts,
    /// The currencies whose balances come from entries.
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
    /// Takes in an entry of the cut.
    fn apply(&mut self, Posting { version, balance, committed, currency_balance, change, .. }: Posting) {
        self.numbers = Some(Numbers { version, balance, committed });
        if let Some(currency) = changed_currency(&change) {
            self.balances.insert(currency, currency_balance);
            self.known_balances.insert(currency);
        }
        if let Change::Listed(listing) = change {
            (self.listing, self.is_listing_known) = (*listing, true);
        }
    }

    /// Works out what no entry of the cut has shown, by undoing this later entry. Returns `false` if that is impossible, because
    /// the entry lacks the old price or the old listing.
    fn undo(&mut self, posting: &Posting, is_previous_trimmed: bool) -> bool {
        let Posting { version, balance, committed, currency_balance, ref change, .. } = *posting;
        if let Some(currency) = changed_currency(change)
            && self.known_balances.insert(currency)
        {
            let before =
                Money::from_units(currency_balance.to_units().saturating_sub(change.delta_in_currency()));
            self.balances.remove(&currency);
            self.balances.extend(before.filter(|it| *it > Money::ZERO).map(|before| (currency, before)));
        }
        let has_existed = version > 1 && is_previous_trimmed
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

    fn into_account(self, id: AccountId, batches: &[BatchRecord]) -> Option<Account> {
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
    /// Takes in a later entry of stock that carries out a decision of the cut.
    fn complete(&mut self, posting: &Posting) {
        if self.balance.incarnation() == posting.balance.incarnation() {
            self.add(&posting.change, 1);
        }
    }

    fn add(&mut self, change: &Change, sign: i128) {
        self.balance = self.balance.changed_by(sign * change.delta(), sign * change.held_delta());
        self.committed =
            (i128::from(self.committed) + sign * change.committed_delta()).try_into().unwrap_or_default();
    }
}

/// An order that leaves the wallet alone opens no balance in its currency.
fn changed_currency(change: &Change) -> Option<Currency> {
    change.currency().filter(|_| change.delta_in_currency() != 0)
}

fn units_at(Account { id, chain, balance, reserved, committed, .. }: Account) -> LocationUnits {
    let (on_hand, held) = (u64::try_from(balance.value()).unwrap_or_default(), balance.held());
    let available = on_hand.saturating_sub(held + committed);
    LocationUnits {
        id: split_account(&id).1.into(),
        version: chain.version,
        available,
        reserved,
        held,
        committed,
    }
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
