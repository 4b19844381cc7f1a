//! Compares each stock account's held and committed units with the units of its open orders, as of a cut.
//!
//! Both sums start from the stored accounts and orders, which the audit reads after the cut, and undo what was decided since
//! the cut. So the comparison needs no older ledger entry, and works after old entries were trimmed.

use super::Verdict;
use crate::orders::Replayed;
use kassa_contract::ledger::AccountId;
use kassa_contract::orders::{Order, OrderState};
use kassa_protocols::ids::Module;
use std::collections::BTreeMap;

/// Accounts without such units or orders are left out.
#[derive(Default)]
pub struct Pools {
    held: BTreeMap<AccountId, Sums>,
    committed: BTreeMap<AccountId, Sums>,
}

#[derive(Default)]
struct Sums {
    of_stock: i128,
    of_orders: i128,
}

impl Pools {
    /// Adds to the units that stock counts in an account.
    pub fn add_stock(&mut self, account: &AccountId, held: i128, committed: i128) {
        for (pool, units) in [(&mut self.held, held), (&mut self.committed, committed)] {
            if units != 0 {
                pool.entry(account.clone()).or_default().of_stock += units;
            }
        }
    }

    pub fn add_order(&mut self, order: &Order) {
        self.count(order, 1);
    }

    /// Takes back a decision that came after the cut, but that the order passed to [`Self::add_order`] already included.
    ///
    /// The decision's moves would not do for that. A replacement passes units on without a change at stock, and the audit may
    /// have read only one of the two orders after the replacement.
    pub fn undo(&mut self, Replayed { before, order, .. }: &Replayed) {
        self.count(order, -1);
        before.iter().for_each(|before| self.count(before, 1));
    }

    fn count(&mut self, order: &Order, sign: i128) {
        let (pool, units) = match order.state {
            OrderState::Held => (&mut self.held, order.units()),
            OrderState::Paid if order.ship => (&mut self.committed, order.committed_units()),
            OrderState::Paid | OrderState::Released | OrderState::Expired => return,
        };
        for (account, units) in units {
            pool.entry(account.0).or_default().of_orders += sign * i128::from(units);
        }
    }

    pub fn finish(self, verdict: &mut Verdict) {
        for (pool, name, orders) in [(self.held, "held", "holds"), (self.committed, "committed", "orders")] {
            for (account, Sums { of_stock, of_orders }) in pool {
                if of_stock != of_orders {
                    let problem =
                        || format!("{of_stock} units are {name}, and its open {orders} have {of_orders}");
                    verdict.blame(Module::Stock, &account, problem);
                }
            }
        }
    }
}
