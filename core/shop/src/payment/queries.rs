//! The queries that a payment shard answers.

use super::{CartRef, Command, MayEndEarly, Outcome, Payments, orders, placed_before};
use crate::batch::{BatchRecord, Load};
use crate::context::View;
use crate::ledger::{Accounts, Ledger, Read, find_adjustment};
use crate::machine::{Effect, Sharded};
use kassa_contract::ledger::{AccountId, LedgerOp, LedgerTime, Unfinished};
use kassa_contract::orders::{Locator, Purchase};
use kassa_contract::request::{Answer, Refusal, UserId};
use kassa_contract::v1::AdjustmentId;
use std::sync::Arc;

pub enum Query {
    User(UserId),
    /// Whether the user has a valid payment for the cart.
    Status(CartRef),
    Ledger(LedgerOp),
    Adjustment(UserId, AdjustmentId),
    Order(Locator),
    /// Asks how to answer a purchase whose order id is known to be in use: with the stored order if the purchase is a
    /// repeat, and otherwise with a refusal.
    Placed(Arc<Purchase>),
    /// The customers with these ids, as `/v1` shows them.
    Lookup(Arc<[AccountId]>),
}

impl Payments {
    /// Answers a query. The error is a refusal, or says that a batch of test data has overwritten the cart.
    pub(super) fn answer(&self, view: &mut impl View, query: &Query) -> MayEndEarly {
        match query {
            Query::User(id) => {
                let user = self.existing(view, id)?;
                Ok(Outcome::Done(Answer::User { user: id.clone(), credit: user.credit }))
            }
            Query::Status(order) => {
                let user = self.existing(view, &order.user)?;
                let mut payments = self.payments_of(view, order)?;
                if payments.closed {
                    return Err(Refusal::OrderNotFound(order.order.clone()).into());
                }
                Ok(Outcome::Done(Answer::PaymentStatus(payments.standing(user.incarnation).is_some())))
            }
            Query::Lookup(ids) => Ok(Outcome::Done(Answer::Accounts(
                ids.iter().filter_map(|id| self.users.find(view, id)).collect(),
            ))),
            Query::Ledger(op) => Ok(self.read_ledger(view, op).into()),
            Query::Adjustment(user, id) => {
                Ok(self.existing(view, user).and_then(|_| find_adjustment(view, &user.0, id)).into())
            }
            Query::Order(order) => Ok(orders::existing(view, order).map(|record| record.order.into()).into()),
            Query::Placed(purchase) => {
                Ok(placed_before(view, purchase).expect("an order stays for good").into())
            }
        }
    }

    pub(super) fn read_ledger(&self, view: &mut impl View, op: &LedgerOp) -> Read {
        if let LedgerOp::Orders { after, limit } = *op {
            return Read::Done(orders::scan(view, after, limit));
        } else if let LedgerOp::OrdersAt(wanted) = op {
            return Read::Done(orders::fetch(view, wanted));
        } else if let LedgerOp::Index { index, after, limit } = op {
            return Read::Done(self.read_index(view, index, *after, *limit));
        } else if let LedgerOp::IndexBefore { index, before, limit } = op {
            return Read::Done(self.read_index_backwards(view, index, *before, *limit));
        } else if let LedgerOp::Voids(midnights) = op {
            return Read::Done(self.read_voids(view, midnights));
        } else if let LedgerOp::Days(midnights) = op {
            return Read::Done(self.read_days(view, midnights));
        } else if let LedgerOp::Sales(midnights) = op {
            return Read::Done(self.read_sales(view, midnights));
        } else if let LedgerOp::OrdersOf { customer, from, limit } = op
            && let Some(page) = self.orders_of(view, &UserId(customer.clone()), *from, *limit)
        {
            return Read::Done(page);
        }
        let charges = self.unfinished.keys().next().copied().zip(self.unfinished.keys().next_back().copied());
        self.ledger.read(view, &self.users, op, Unfinished { charges, deliveries: self.outbox.numbers() })
    }

    /// Whether the command may change the user's money or version.
    fn may_change(&self, command: &Command, id: &UserId) -> bool {
        if let Command::CreateUser { user } = command {
            user == id
        } else if let Command::Load(batch) = command {
            matches!(batch.load, Load::Users { .. }) && id.index().is_some_and(|index| batch.covers(index))
        } else if let Command::Commit(txn) = command {
            self.prepared().get(txn).is_some_and(|prepared| prepared.user == *id)
        } else if let Command::Expire(_) = command {
            // An expiring hold gives back any money that it took from the wallet. The command does not say whose holds
            // expire, so it may change any user's credit.
            true
        } else {
            command.user() == Some(id) || command.order().is_some_and(|order| order.may_be_of(id))
        }
    }
}

impl Sharded for Payments {
    fn effect(&self, command: &Command, query: &Query) -> Effect {
        let changes = match query {
            Query::User(id) => self.may_change(command, id),
            Query::Lookup(ids) => ids.iter().any(|id| self.may_change(command, &UserId(id.clone()))),
            Query::Status(_)
            | Query::Ledger(_)
            | Query::Adjustment(..)
            | Query::Order(_)
            | Query::Placed(_) => true,
        };
        match (changes, command) {
            (true, Command::Prepare(_)) => Effect::Begins,
            (true, _) => Effect::Changes,
            (false, _) => Effect::Nothing,
        }
    }

    fn load_command(&self, batch: &BatchRecord) -> Option<Command> {
        (!self.has_batch(batch)).then(|| Command::Load(batch.clone()))
    }

    fn clock_command(time: LedgerTime) -> Command {
        Command::Clock(time)
    }

    fn trim_command(before: LedgerTime) -> Command {
        Command::Trim(before)
    }

    fn ledger(&self) -> &Ledger {
        &self.ledger
    }
}
