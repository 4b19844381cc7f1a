//! The records of items and users, which the ledger calls accounts. Each change of such a record is posted to the [`Ledger`].

use super::{Body, Change, Entry, Ledger, Opening, Posting};
use crate::context::View;
use crate::record::{DECODES, decode, key_in, save, save_as, with_key};
use kassa_contract::currency::Currency;
use kassa_contract::ledger::{Account, AccountId, Balance, Chain};
use kassa_contract::money::Money;
use kassa_protocols::tables::State;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The version byte of an account's record in a shard that keeps a ledger. In this format, the original fields are
/// followed by the [`Chain`], which points to the account's newest ledger entry, and by the newer fields
/// ([`AccountRecord::Added`]).
const CHAINED: u8 = 2;
/// The version byte of an account's record that also has the fields of cluster level 3 ([`AccountRecord::Extension`]).
/// An account that uses none of those fields keeps the version `CHAINED`.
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

    /// A wallet's balance in the given currency. Zero if the currency is `None`, and for an item.
    fn currency_balance(&self, _currency: Option<Currency>) -> Money {
        Money::ZERO
    }
}

/// What the ledger needs to know of an account before a change. A rule gets this with the account's record from
/// [`Accounts::read`], and passes it on when it saves the record, so that the record is read and decoded only once.
#[derive(Debug)]
pub struct Before {
    chain: Chain,
    /// The balance in the stored record.
    stored: Option<Balance>,
    /// The balance as clients see it. This differs from `stored` after a batch of test data has overwritten the account.
    current: Option<Balance>,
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

    /// Copies the fields that cluster level 3 added, such as committed units, from the record into the account.
    fn extend(_account: &mut Account, _record: Self::Record) {}

    /// Reads the units at an item's named locations into the item's account.
    fn add_locations(&self, _view: &mut impl View, _account: &mut Account) {}

    /// Reads the account's [current](Self::current) record in order to change it.
    fn read(&self, view: &mut impl View, id: &AccountId) -> (Option<Self::Record>, Before) {
        let balance = |record: &Option<Self::Record>| record.as_ref().map(|record| Self::balance(record).0);
        let (own, chain) =
            with_key(Self::TABLE, id.as_bytes(), |key| view.read(key, decode_account::<Self::Record>))
                .unzip();
        let stored = balance(&own);
        let record = self.current(id, own);
        let current = balance(&record);
        (record, Before { chain: chain.unwrap_or_default(), stored, current })
    }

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
    /// Makes an account's next entry. `chain` has the version and the position of the account's newest entry so far.
    /// `committed` and `currency_balance` are left at zero, and there is no actor.
    #[must_use]
    pub fn after(account: &AccountId, chain: Chain, balance: Balance, change: Change) -> Self {
        let (account, version, previous) = (account.clone(), chain.version + 1, chain.last);
        Self {
            account,
            version,
            previous,
            balance,
            change,
            committed: 0,
            currency_balance: Money::ZERO,
            actor: None,
        }
    }
}

impl Ledger {
    /// Saves an account's new record, and appends an entry if there is a `change`. Reserving units makes no entry.
    /// Returns the account's chain, which has its version and the position of its newest entry.
    ///
    /// An account's entries must add up to its balance. So if the ledger has not recorded the previous balance yet, an
    /// `Opened` entry with that balance comes first. The account's version keeps rising even after a batch of test data
    /// has overwritten the account. If the version restarted, a client that mirrors the account would ignore later
    /// events as stale.
    pub fn post<A: Accounts>(
        &mut self,
        state: &mut State,
        accounts: &A,
        id: &AccountId,
        after: &A::Record,
        change: Option<Change>,
    ) -> Chain {
        let (_, before) = accounts.read(state, id);
        self.post_after::<A>(state, id, &before, after, change)
    }

    /// Like [`Self::post`], but does not read the account again. `before` must come from a read after the account was
    /// last saved.
    #[inline]
    pub(crate) fn post_after<A: Accounts>(
        &mut self,
        state: &mut State,
        id: &AccountId,
        before: &Before,
        after: &A::Record,
        change: Option<Change>,
    ) -> Chain {
        if let Some(change) = change {
            let entry = self.next_entry::<A>(state, id, before, after, change);
            self.post_entry::<A>(state, &entry, after)
        } else {
            let chain = self.open_account::<A>(state, id, before, &A::balance(after).0);
            self.save_record::<A>(state, id, after, chain)
        }
    }

    /// The first half of [`Self::post_after`]: opens the account if necessary, and makes the entry for `change`.
    #[inline]
    pub(crate) fn next_entry<A: Accounts>(
        &mut self,
        state: &mut State,
        id: &AccountId,
        before: &Before,
        after: &A::Record,
        change: Change,
    ) -> Entry {
        let balance = A::balance(after).0;
        let Chain { version, last: previous } = self.open_account::<A>(state, id, before, &balance);
        let (committed, currency_balance) = (after.committed(), after.currency_balance(change.currency()));
        let (account, version, actor) = (id.clone(), version + 1, self.actor.clone());
        let posting =
            Posting { account, version, previous, balance, change, committed, currency_balance, actor };
        Entry { time: self.head.time, body: Body::Posting(posting) }
    }

    /// The second half of [`Self::post_after`]: appends the entry, and saves the record of its account.
    pub(crate) fn post_entry<A: Accounts>(
        &mut self,
        state: &mut State,
        entry: &Entry,
        after: &A::Record,
    ) -> Chain {
        let Posting { account, version, .. } = entry.posting().expect("the entry of an account is a posting");
        let chain = Chain { version: *version, last: self.append_entry(state, entry) };
        self.save_record::<A>(state, account, after, chain)
    }

    /// Records the account's balance before the change in an `Opened` entry, if the ledger needs one. Returns the
    /// account's version and the position of its newest entry.
    ///
    /// The entry is needed if the account has no entries yet, if a batch of test data has overwritten the account, or
    /// if `/v1` writes to the account for the first time.
    fn open_account<A: Accounts>(
        &mut self,
        state: &mut State,
        id: &AccountId,
        before: &Before,
        after: &Balance,
    ) -> Chain {
        let Before { chain, stored, current } = *before;
        debug_assert!(
            state
                .in_memory(&key_in(A::TABLE, &[id.as_bytes()]))
                .is_none_or(|it| decode_account::<A::Record>(&it).1 == chain),
            "the account has got no entry since it was read"
        );
        let is_same_incarnation = stored.is_some_and(|stored| stored.incarnation() == after.incarnation());
        let is_explained =
            chain.version > 0 && is_same_incarnation && stored.map(Balance::is_kept) == Some(after.is_kept());
        if is_explained || !self.has_begun() {
            return chain;
        }
        let reason = match (current, is_same_incarnation, chain.version) {
            (None, ..) => Opening::Created,
            (Some(_), false, _) => Opening::Batch,
            (Some(_), true, 0) => Opening::Upgrade,
            (Some(_), true, _) => Opening::Kept,
        };
        let opening = current.map_or(after.emptied(), |current| current.with_kept(after.is_kept()));
        let explained = stored.filter(|_| chain.version > 0).map_or(0, Balance::value);
        let change = Change::Opened { reason, delta: opening.value() - explained };
        let posting = Posting { actor: self.actor.clone(), ..Posting::after(id, chain, opening, change) };
        Chain { version: posting.version, last: self.append(state, Body::Posting(posting)) }
    }

    /// Saves an account's record with `chain`, the link to its newest ledger entry, and returns that link. If the shard
    /// keeps no ledger yet, no link is saved, and an empty one is returned.
    fn save_record<A: Accounts>(
        &self,
        state: &mut State,
        id: &AccountId,
        record: &A::Record,
        chain: Chain,
    ) -> Chain {
        if !self.has_begun() {
            save(state, &key_in(A::TABLE, &[id.as_bytes()]), record);
            return Chain::default();
        }
        with_key(A::TABLE, id.as_bytes(), |key| save_account(state, key, record, chain));
        chain
    }
}
