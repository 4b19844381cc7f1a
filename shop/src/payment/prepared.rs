//! The payment side of the blocking two-phase commit: it votes, and then it waits for the decision.
//!
//! A yes vote promises that the charge can be made whenever it is decided, so that the user it debits is locked
//! until then: nothing else changes the user, what it has paid, or whether its order is closed. The credit
//! itself changes with the commit alone, and is read as it was until then. The vote, and the lock with it, is
//! part of the replicated records: it outlives every leader, without a limit in time.
//!
//! A batch over the user or the order is not held up: a charge that was promised before it is made as if it
//! had been made before it.

use super::charge::{Charge, Promise, stock_shards};
use super::{Command, Outcome, PREPARED, Payments};
use crate::machine::{decode, encode};
use crate::stock::{txn_from_key, txn_key};
use kassa_contract::request::{OrderId, UserId};
use kassa_protocols::ids::{ShardNo, TxnId};
use kassa_protocols::tables::State;
use std::collections::BTreeMap;

/// What is known of a yes vote at any time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prepared {
    pub user: UserId,
    pub order: OrderId,
    pub shards: Vec<ShardNo>,
}

/// The yes votes that are not decided, and the users that they lock.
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

    /// Whether a command would change a user that is locked. No leader submits one so.
    pub(super) fn forbid(&self, command: &Command) -> bool {
        !self.locked.is_empty() && command.user().is_some_and(|user| self.locked.contains_key(user))
    }
}

/// Where a yes vote is stored.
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

    /// Votes: yes with a promise, or no with the outcome.
    pub(super) fn prepare(&mut self, view: &mut State, charge: &Charge) -> Outcome {
        match self.judge(view, charge) {
            Ok((promise, ..)) => {
                let txn = promise.receipt.txn;
                view.set(prepared_key(txn), encode(&promise));
                self.votes.insert(txn, &promise);
                Outcome::Prepared
            }
            Err(outcome) => outcome,
        }
    }

    /// Takes the promise of a vote, and its lock.
    fn redeem(&mut self, view: &mut State, txn: TxnId) -> Option<Promise> {
        let prepared = self.votes.prepared.remove(&txn)?;
        self.votes.locked.remove(&prepared.user);
        let stored = view.get(&prepared_key(txn)).expect("a vote is stored");
        view.delete(prepared_key(txn));
        Some(decode(&stored))
    }

    /// The transaction was decided: the charge is made. Nothing happens if it has been.
    pub(super) fn commit(&mut self, view: &mut State, txn: TxnId) -> Outcome {
        let Some(promise) = self.redeem(view, txn) else { return Outcome::Acknowledged };
        let Promise { order, total, user_incarnation, debits, .. } = &promise;
        let payments = self.order(view, order).ok();
        let mut user = self.user(view, &order.user).filter(|user| user.incarnation == *user_incarnation);
        // A batch over the order takes the record of the charge, and not its price back.
        if payments.is_none()
            && *debits
            && let Some(user) = &mut user
        {
            user.credit = user.credit.checked_sub(*total).expect("judged, and locked since");
            self.save_user(view, &order.user, user, None);
        }
        self.carry_out(view, promise, user, payments)
    }

    pub(super) fn abort(&mut self, view: &mut State, txn: TxnId) -> Outcome {
        let _ = self.redeem(view, txn);
        Outcome::Acknowledged
    }
}
