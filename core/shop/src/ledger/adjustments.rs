//! Adjustments of stock and of wallets. Each is kept for good under the caller's id, so that it takes effect once.

use super::{AccountRecord, Accounts, Change, Ledger};
use crate::context::View;
use crate::record::{Key, key_in, save};
use kassa_contract::items::sku_of;
use kassa_contract::ledger::AccountId;
use kassa_contract::orders::Fingerprint;
use kassa_contract::request::{Answer, Refusal};
use kassa_contract::v1::{Adjusted, Adjustment, AdjustmentId, Declined, V1Answer};
use kassa_protocols::tables::State;

pub const ADJUSTMENTS: u8 = b'a';

/// The key of an adjustment's record. The key leaves out the location, so an id can be used only once across all
/// locations of an item.
fn key(account: &AccountId, id: &AdjustmentId) -> Key {
    let account = sku_of(account);
    let length = u8::try_from(account.len()).expect("an id has at most 128 bytes");
    key_in(ADJUSTMENTS, &[&[length], account.as_bytes(), id.as_bytes()])
}

/// The id of the account that a key of [`ADJUSTMENTS`] names.
#[must_use]
pub fn account_of_adjustment(key: &[u8]) -> &[u8] {
    &key[2..][..usize::from(key[1])]
}

pub(super) fn save_adjusted(state: &mut State, adjusted: &Adjusted) {
    save(state, &key(&adjusted.account, &adjusted.adjustment.id), adjusted);
}

/// # Errors
/// If the account has no adjustment with this id.
pub fn find_adjustment(
    view: &mut impl View,
    account: &AccountId,
    id: &AdjustmentId,
) -> Result<Answer, Refusal> {
    let found = view.record(&key(account, id)).ok_or(Declined::AdjustmentNotFound)?;
    Ok(V1Answer::Adjusted(found).into())
}

/// The stored result of this adjustment, if the request is a repeat.
///
/// # Errors
/// If another request has used its id.
pub fn adjusted_before(
    view: &mut State,
    account: &AccountId,
    id: &AdjustmentId,
    request: Fingerprint,
) -> Result<Option<Adjusted>, Refusal> {
    match view.record::<Adjusted>(&key(account, id)) {
        Some(before) if before.adjustment.request != request => Err(Declined::IdReused.into()),
        before => Ok(before),
    }
}

impl Ledger {
    /// Saves the account's new record, appends the adjustment to the ledger, and stores the result under the
    /// adjustment's id.
    pub fn adjust<A: Accounts>(
        &mut self,
        state: &mut State,
        accounts: &A,
        id: &AccountId,
        after: &A::Record,
        adjustment: Adjustment,
    ) -> Adjusted {
        let version =
            self.post(state, accounts, id, after, Some(Change::Adjusted(adjustment.clone()))).version;
        let (time, balance) = (self.head.time, A::balance(after).0);
        let (committed, currency_balance) = (after.committed(), after.currency_balance(adjustment.currency));
        let (account, actor) = (id.clone(), self.actor.clone());
        let adjusted =
            Adjusted { account, time, version, balance, adjustment, committed, currency_balance, actor };
        save_adjusted(state, &adjusted);
        adjusted
    }
}
