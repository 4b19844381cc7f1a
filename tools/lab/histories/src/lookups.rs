//! Checks lookups, which read items or customers by their ids.
//!
//! A list of ids is no snapshot, so each account of an answer is a read in that account's own history. The
//! [models](crate::models) judge its units and its money. They have no versions, which this file checks.

use crate::shop::{Record, Shop};
use kassa_contract::ledger::{Account, AccountId};
use kassa_contract::request::{Answer, Op, Outcome};
use kassa_protocols::ids::Module;

/// No item and no customer has this id.
pub const UNKNOWN_ID: &str = "nothing";

impl Record {
    /// The account with this id in the answer, if the request is a lookup in `module`.
    pub(crate) fn looked_up(&self, module: Module, id: &AccountId) -> Option<&Account> {
        match (&self.op, &self.outcome) {
            (Op::Lookup(asked, _), Some(Outcome::Done(Answer::Accounts(shown)))) if *asked == module => {
                shown.iter().find(|account| account.id == *id)
            }
            _ => None,
        }
    }
}

/// Checks that the answer has each known id, in the order of the request, and no older version than an earlier lookup has shown.
pub fn check(shop: &Shop, record: &Record, module: Module, ids: &[AccountId]) -> Result<(), &'static str> {
    let Some(Outcome::Done(Answer::Accounts(shown))) = &record.outcome else {
        return Err("the answer does not fit the question");
    };
    if !shown.iter().map(|account| &account.id).eq(ids.iter().filter(|id| *id != UNKNOWN_ID)) {
        return Err("a lookup shows other accounts than were asked for");
    }
    for earlier in
        shop.history.iter().filter(|other| other.ret_us.is_some_and(|ret_us| ret_us < record.call_us))
    {
        let goes_back =
            |now: &Account| earlier.looked_up(module, &now.id).is_some_and(|then| is_newer(then, now));
        if shown.iter().any(goes_back) {
            return Err("a lookup shows an older version than an earlier lookup");
        }
    }
    Ok(())
}

/// Whether the account, or any of its locations, has a higher version in `one` than in `other`.
fn is_newer(one: &Account, other: &Account) -> bool {
    let version_at = |id| other.locations.iter().find(|it| it.id == id).map_or(0, |it| it.version);
    one.chain.version > other.chain.version || one.locations.iter().any(|it| it.version > version_at(&*it.id))
}
