//! The payment side of the blocking two-phase commit: it votes, and then it waits for the decision.
//!
//! A yes vote promises that the charge can still be made when the decision arrives. So the user is locked until then:
//! no other command changes the user's wallet or payments, or removes the user's carts. Reads see the old credit until
//! the commit. The vote and its lock are replicated, so they survive a change of leader, and they never time out.
//!
//! A batch of test data does not wait for the lock. If a batch overwrites the user or the cart, the prepared charge
//! counts as made before the batch.

use super::charge::{Charge, Promise, stock_shards};
use super::{Command, MayEndEarly, Outcome, PREPARED, Payments};
use crate::ledger::Accounts;
use crate::machine::{decode, encode};
use crate::record::{txn_from_key, txn_key};
use kassa_contract::request::{OrderId, UserId};
use kassa_protocols::ids::{ShardNo, TxnId};
use kassa_protocols::tables::State;
use std::collections::BTreeMap;

/// A summary of a charge for which payment has voted yes in the blocking two-phase commit. The summary stays in memory,
/// and the full charge is in the shard's records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prepared {
    pub user: UserId,
    pub order: OrderId,
    pub shards: Vec<ShardNo>,
}

/// The charges for which payment has voted yes and still awaits a commit or an abort, and the users who are locked
/// until then.
#[derive(Debug, Default)]
pub(super) struct Votes {
    prepared: BTreeMap<TxnId, Prepared>,
    locked: BTreeMap<UserId, TxnId>,
}

impl Votes {
    fn insert(&mut self, txn: TxnId, promise: &Promise) {
        let (user, order) = (promise.order.user.clone(), promise.order.order.clone());
        let before = self.locked.insert(user.clone(), txn);
        assert!(before.is_none(), "a user that is locked votes for nothing else");
        self.prepared.insert(txn, Prepared { user, order, shards: stock_shards(&promise.receipt) });
    }

    pub(super) fn rebuild(&mut self, view: &State) {
        *self = Self::default();
        for (key, stored) in view.scan(&[PREPARED]) {
            self.insert(txn_from_key(&key), &decode(&stored));
        }
    }

    /// Whether the command would change a user who is locked by a prepared charge that awaits its commit or abort.
    /// Leaders do not propose such commands.
    pub(super) fn forbid(&self, command: &Command) -> bool {
        !self.locked.is_empty() && command.user().is_some_and(|user| self.locked.contains_key(user))
    }
}

/// The key under which a yes vote is stored.
#[must_use]
pub fn prepared_key(txn: TxnId) -> [u8; 24] {
    txn_key(PREPARED, txn)
}

impl Payments {
    /// The transactions that were voted for and are not decided.
    #[must_use]
    pub const fn prepared(&self) -> &BTreeMap<TxnId, Prepared> {
        &self.votes.prepared
    }

    /// Votes on a charge. A yes vote is stored and locks the user. Any outcome but `Prepared` is a no.
    pub(super) fn prepare(&mut self, view: &mut State, charge: &Charge) -> MayEndEarly {
        let (promise, ..) = self.check_charge(view, charge)?;
        let txn = promise.receipt.txn;
        view.set(prepared_key(txn), encode(&promise));
        self.votes.insert(txn, &promise);
        Ok(Outcome::Prepared)
    }

    /// Removes a yes vote and unlocks its user. Returns the promised charge.
    fn take_promise(&mut self, view: &mut State, txn: TxnId) -> Option<Promise> {
        let prepared = self.votes.prepared.remove(&txn)?;
        self.votes.locked.remove(&prepared.user);
        let stored = view.get(&prepared_key(txn)).expect("a vote is stored");
        view.delete(prepared_key(txn));
        Some(decode(&stored))
    }

    /// Makes a prepared charge. A repeated commit does nothing.
    pub(super) fn commit(&mut self, view: &mut State, txn: TxnId) -> Outcome {
        let Some(promise) = self.take_promise(view, txn) else { return Outcome::Acknowledged };
        let Promise { order, total, user_incarnation, debits, .. } = &promise;
        let payments = self.payments_of(view, order).ok();
        let (user, before) = self.users.read(view, &order.user.0);
        let mut user = user.filter(|user| user.incarnation == *user_incarnation);
        // If `payments` is `None`, a batch of test data has overwritten the cart since the vote. The charge counts as
        // made before that batch: it leaves no payment record, but the user is still debited.
        if payments.is_none()
            && *debits
            && let Some(user) = &mut user
        {
            user.credit = user.credit.checked_sub(*total).expect("judged, and locked since");
            self.save_user(view, &order.user, user, None);
        }
        self.carry_out(view, promise, &before, user, payments)
    }

    pub(super) fn abort(&mut self, view: &mut State, txn: TxnId) -> Outcome {
        let _ = self.take_promise(view, txn);
        Outcome::Acknowledged
    }
}
