//! The records of items and users, which the ledger calls accounts. Each change of such a record goes through [`Ledger::post`].

use super::{Body, Change, Ledger, Opening, Posting};
use crate::context::View;
use crate::record::{DECODES, decode, key_in, save, save_as};
use kassa_contract::currency::Currency;
use kassa_contract::ledger::{Account, AccountId, Balance, Chain};
use kassa_contract::money::Money;
use kassa_protocols::breaks;
use kassa_protocols::tables::State;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The version byte of an account's record in a shard that keeps a ledger. In this format, the original fields are
/// followed by the [`Chain`], which points to the account's newest ledger entry, and by the newer fields
/// ([`AccountRecord::Added`]).
const CHAINED: u8 = 2;
/// The version byte of a record that also ends with [`AccountRecord::Extension`]. Only an account that uses those fields has it.
const EXTENDED: u8 = 3;

/// The record of an item or a user. Serializing the record gives format version 1. The fields that were added later are
/// stored separately: `Added` has those of cluster level 2, and `Extension` those of level 3.
pub trait AccountRecord: Serialize + DeserializeOwned {
    type Added: Serialize + DeserializeOwned;
    type Extension: Serialize + DeserializeOwned;

    fn added(&self) -> Self::Added;
    #[must_use]
    fn with(self, added: Self::Added) -> Self;

    /// `None` if all fields of level 3 have their defaults.
    fn extension(&self) -> Option<Self::Extension>;

    #[must_use]
    fn extended(self, extension: Self::Extension) -> Self;

    /// An item's committed units.
    fn committed(&self) -> u64 {
        0
    }

    /// A wallet's balance in a named currency. Zero without such a currency.
    fn currency_balance(&self, _currency: Option<Currency>) -> Money {
        Money::ZERO
    }
}

/// The accounts of one module.
pub trait Accounts {
    type Record: AccountRecord;
    /// The table of the records, by id.
    const TABLE: u8;

    /// The account as clients see it. This is its stored record (`own`), unless a newer batch of test data has
    /// overwritten the account. Batches do not overwrite *kept* accounts, which are those that `/v1` has used.
    fn current(&self, id: &AccountId, own: Option<Self::Record>) -> Option<Self::Record>;

    /// Returns the account's balance and its reserved units. A wallet has no reserved units.
    fn balance(record: &Self::Record) -> (Balance, u64);

    /// Fills in the account's fields of level 3 from its record.
    fn extend(_account: &mut Account, _record: Self::Record) {}

    /// Reads the units at an item's named locations into the item's account.
    fn add_locations(&self, _view: &mut impl View, _account: &mut Account) {}

    fn find(&self, view: &mut impl View, id: &AccountId) -> Option<Account> {
        let stored = view.read(&key_in(Self::TABLE, &[id.as_bytes()]), decode_account);
        let mut account = self.account(id.clone(), stored)?;
        self.add_locations(view, &mut account);
        Some(account)
    }

    fn account(&self, id: AccountId, stored: Option<(Self::Record, Chain)>) -> Option<Account> {
        let (own, chain) = stored.unzip();
        let record = self.current(&id, own)?;
        let (balance, reserved) = Self::balance(&record);
        let mut account = Account::new(id, chain.unwrap_or_default(), balance, reserved);
        Self::extend(&mut account, record);
        Some(account)
    }
}

/// Reads an account's record of any version.
///
/// # Panics
/// If the record has an unknown version or does not decode.
#[must_use]
pub fn decode_account<T: AccountRecord>(stored: &[u8]) -> (T, Chain) {
    match stored.split_first() {
        Some((&CHAINED, body)) => {
            let (record, chain, added): (T, _, _) = postcard::from_bytes(body).expect(DECODES);
            (record.with(added), chain)
        }
        Some((&EXTENDED, body)) => {
            let (record, chain, added, extension): (T, _, _, _) = postcard::from_bytes(body).expect(DECODES);
            (record.with(added).extended(extension), chain)
        }
        _ => (decode(stored), Chain::default()),
    }
}

pub(super) fn save_account<T: AccountRecord>(state: &mut State, key: &[u8], record: &T, chain: Chain) {
    match record.extension() {
        None => save_as(CHAINED, state, key, &(record, chain, record.added())),
        Some(extension) => save_as(EXTENDED, state, key, &(record, chain, record.added(), extension)),
    }
}

impl Posting {
    /// The entry that follows an account's `chain`, without the fields of level 3.
    #[must_use]
    pub fn after(account: &AccountId, chain: Chain, balance: Balance, change: Change) -> Self {
        let (account, version, previous) = (account.clone(), chain.version + 1, chain.last);
        Self { account, version, previous, balance, change, committed: 0, currency_balance: Money::ZERO }
    }
}

impl Ledger {
    /// Saves an account's new record, and appends an entry if there is a `change`. Reserving units makes no entry.
    /// Returns the account's chain, which has its version and the position of its newest entry.
    ///
    /// If the ledger does not explain the account's previous balance yet, an `Opened` entry with that balance comes
    /// first. The account's version keeps rising even after a batch of test data has overwritten the account. If the
    /// version restarted, a client that mirrors the account would ignore later events as stale.
    pub fn post<A: Accounts>(
        &mut self,
        state: &mut State,
        accounts: &A,
        id: &AccountId,
        after: &A::Record,
        change: Option<Change>,
    ) -> Chain {
        let key = key_in(A::TABLE, &[id.as_bytes()]);
        if !self.has_begun() {
            save(state, &key, after);
            return Chain::default();
        }
        let (own, chain) = state.read(&key, decode_account::<A::Record>).unzip();
        let (stored, mut chain) = (own.as_ref().map(|own| A::balance(own).0), chain.unwrap_or_default());
        let balance = A::balance(after).0;
        let is_same_incarnation = stored.is_some_and(|stored| stored.incarnation() == balance.incarnation());
        if !is_same_incarnation && breaks::is("batch-resets-version") {
            chain = Chain::default();
        }
        if chain.version == 0
            || !is_same_incarnation
            || stored.map(Balance::is_kept) != Some(balance.is_kept())
        {
            let (reason, opening) = match accounts.current(id, own) {
                None => (Opening::Created, balance.emptied()),
                Some(before) => {
                    let reason = match (is_same_incarnation, chain.version) {
                        (false, _) => Opening::Batch,
                        (true, 0) => Opening::Upgrade,
                        (true, _) => Opening::Kept,
                    };
                    (reason, A::balance(&before).0.with_kept(balance.is_kept()))
                }
            };
            let explained = stored.filter(|_| chain.version > 0).map_or(0, Balance::value);
            let change = Change::Opened { reason, delta: opening.value() - explained };
            chain = self.chain(state, Posting::after(id, chain, opening, change));
        }
        if let Some(change) = change {
            let (committed, currency_balance) =
                (after.committed(), after.currency_balance(change.currency()));
            chain = self.chain(
                state,
                Posting { committed, currency_balance, ..Posting::after(id, chain, balance, change) },
            );
        }
        save_account(state, &key, after, chain);
        chain
    }

    fn chain(&mut self, state: &mut State, posting: Posting) -> Chain {
        Chain { version: posting.version, last: self.append(state, Body::Posting(posting)) }
    }
}
