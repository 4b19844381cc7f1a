//! Sequential models of a user and an item, against which histories are checked for linearizability.
//!
//! A user has credit, and a payment state for each order. An item has units for sale, and the orders that
//! have bought some.
//!
//! Reservations that end without a sale are not modelled. Instead, each request has a `slack`: it may see the
//! stock lower by up to that many units, but never higher. So oversold units, lost units and false refusals
//! are found, and a reservation causes no false alarm.

mod customer;
pub mod item;
mod order;

use super::linear::State;
use super::shop::{Record, Shop};
use super::v1::effects::Effect;
use kassa_contract::currency::Amounts;
use kassa_contract::items::Listing;
use kassa_contract::ledger::Account;
use kassa_contract::money::Money;
use kassa_contract::orders::Ref;
use kassa_contract::request::{Answer, Op, Outcome, Refusal};
use order::Placed;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A request that took effect or was refused, as one user or one item sees it.
#[derive(Clone, Copy)]
pub struct Seen<'a> {
    pub shop: &'a Shop,
    pub record: &'a Record,
    /// The change that a `/v1` write made. If `None`, this entry stands for the request's answer.
    pub effect: Option<Effect<'a>>,
    /// The account as the request has shown it, if the request is a lookup.
    pub looked_up: Option<&'a Account>,
    /// The item's index in `shop.items`, of which the request asked for or moved `units`. `None` for a user.
    pub item: Option<usize>,
    /// The item's location whose history this is.
    pub location: &'a str,
    pub units: u64,
    pub slack: u64,
}

/// The state of one user's payment for an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Standing {
    /// Paid through `pay`, and not checked out.
    Bare(Money),
    Charged(Money),
    /// Charged before a batch of test data reset the user. The order stays paid, and cannot be cancelled.
    Kept,
    Removed,
}
use Standing::{Bare, Charged, Kept, Removed};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct User {
    pub credit: Money,
    /// The payment state of each order, by its index in the shop. An unpaid order that still exists has no
    /// entry.
    pub orders: BTreeMap<usize, Standing>,
    pub placed: BTreeMap<Ref, Arc<Placed>>,
    /// The money in named currencies.
    pub balances: Amounts,
}

impl User {
    fn with(&self, credit: Money, order: usize, standing: Option<Standing>) -> Self {
        let mut orders = self.orders.clone();
        match standing {
            Some(standing) => orders.insert(order, standing),
            None => orders.remove(&order),
        };
        Self { credit, orders, placed: self.placed.clone(), balances: self.balances.clone() }
    }

    /// The user after a batch of test data has reset the credit. Orders that were checked out stay paid.
    fn reset(&self, credit: Money) -> Self {
        let mut orders = self.orders.clone();
        orders.retain(|_, standing| !matches!(standing, Bare(_)));
        for standing in orders.values_mut().filter(|standing| **standing != Removed) {
            *standing = Kept;
        }
        Self { credit, orders, placed: self.placed.clone(), balances: self.balances.clone() }
    }

    fn check_out(&self, order: usize, total: Money) -> Option<Self> {
        match self.orders.get(&order) {
            None => Some(self.with(self.credit.checked_sub(total)?, order, Some(Charged(total)))),
            Some(Bare(paid)) if *paid == total => Some(self.with(self.credit, order, Some(Charged(total)))),
            Some(Charged(paid)) if *paid == total => Some(self.clone()),
            Some(Kept) => Some(self.clone()),
            Some(Bare(_) | Charged(_) | Removed) => None,
        }
    }

    /// The state after a successful `PayOrder` or `CancelPayment`. `None` if `op` cannot succeed in this
    /// state.
    fn pay(&self, op: &Op, order: usize) -> Option<Self> {
        match (op, self.orders.get(&order)) {
            (Op::PayOrder { amount, .. }, None) => {
                Some(self.with(self.credit.checked_sub(*amount)?, order, Some(Bare(*amount))))
            }
            (Op::PayOrder { amount, .. }, Some(Bare(paid) | Charged(paid))) => {
                (paid == amount).then(|| self.clone())
            }
            (Op::PayOrder { .. }, Some(Kept)) => Some(self.clone()),
            (_, Some(Bare(paid) | Charged(paid))) => {
                Some(self.with(self.credit.checked_add(*paid)?, order, None))
            }
            (_, None | Some(Kept | Removed)) => None,
        }
    }

    /// Whether `refusal` is a possible answer, in this state, to a request about `order`.
    fn refuses(&self, seen: &Seen<'_>, order: usize, refusal: &Refusal) -> bool {
        let Seen { shop, record, .. } = seen;
        let standing = self.orders.get(&order).copied();
        let can_cancel = matches!(standing, Some(Bare(_) | Charged(_)));
        match (&record.op, refusal) {
            // A user who paid for another user's order can cancel that payment even after the order is
            // removed.
            (Op::CancelPayment { .. }, Refusal::OrderNotFound(_)) if !shop.is_by_owner(record) => !can_cancel,
            (Op::CancelPayment { .. }, Refusal::PaymentNotFound) => !can_cancel,
            // An order that was written during a partition may not have reached every pod yet.
            (_, Refusal::OrderNotFound(_)) => {
                let may_lack = !shop.orders[order].sure && (!record.last || shop.disk_lost);
                may_lack || !shop.is_by_owner(record) || standing == Some(Removed)
            }
            (Op::PayOrder { amount, .. }, Refusal::InsufficientCredit) => {
                standing.is_none() && self.credit < *amount
            }
            (Op::PayOrder { amount, .. }, Refusal::PaymentMismatch) => match standing {
                Some(Bare(paid) | Charged(paid)) => paid != *amount,
                Some(Kept) => true,
                None | Some(Removed) => false,
            },
            (Op::Checkout(_), Refusal::InsufficientCredit) => {
                standing.is_none() && self.credit < shop.most_total(order)
            }
            (Op::Checkout(_), Refusal::PaymentMismatch) => matches!(standing, Some(Bare(_))),
            (Op::Checkout(_), Refusal::OutOfStock(_) | Refusal::V1(_)) => {
                matches!(standing, None | Some(Bare(_)))
            }
            (Op::RemoveOrder(_), Refusal::OrderPaid(_)) => !matches!(standing, None | Some(Removed)),
            _ => true,
        }
    }
}

impl State<Seen<'_>> for User {
    fn after(&self, seen: &Seen<'_>) -> Option<Self> {
        let record = seen.record;
        let same_if = |holds: bool| holds.then(|| self.clone());
        let with_credit = |credit: Money| Self { credit, ..self.clone() };
        let after = match (&record.op, record.target.order, record.outcome.as_ref()?) {
            (Op::V1(_), ..) => return self.after_v1(seen),
            (Op::Lookup(..), ..) => return same_if(self.is_shown_by(seen.looked_up?)),
            (Op::LoadUsers { credit, .. }, _, Outcome::Done(_)) => return Some(self.reset(*credit)),
            (_, Some(order), Outcome::Refused(why)) => return same_if(self.refuses(seen, order, why)),
            (Op::Pay { amount, .. }, _, Outcome::Refused(Refusal::InsufficientCredit)) => {
                return same_if(self.credit < *amount);
            }
            (_, _, Outcome::Refused(_)) => self.clone(),
            (Op::Checkout(_), order, Outcome::Done(Answer::CheckedOut { total_cost, .. })) => {
                return self.check_out(order?, *total_cost);
            }
            (Op::RemoveOrder(_), Some(order), _) => {
                let is_free = !self.orders.contains_key(&order);
                return is_free.then(|| self.with(self.credit, order, Some(Removed)));
            }
            (_, Some(order), Outcome::Done(Answer::PaymentStatus(paid))) => {
                return same_if(!matches!(self.orders.get(&order), None | Some(Removed)) == *paid);
            }
            (Op::FindOrder(_), Some(order), Outcome::Done(Answer::Order(view))) if record.last => {
                return same_if(matches!(self.orders.get(&order), Some(Charged(_) | Kept)) == view.paid);
            }
            (Op::PayOrder { .. } | Op::CancelPayment { .. }, order, _) => self.pay(&record.op, order?)?,
            (Op::AddFunds { amount, .. }, ..) => with_credit(self.credit.checked_add(*amount)?),
            (Op::Pay { amount, .. }, ..) => with_credit(self.credit.checked_sub(*amount)?),
            _ => self.clone(),
        };
        // An answer that includes the credit must show the credit after this request.
        match record.outcome {
            Some(Outcome::Done(
                Answer::Funds { credit, .. } | Answer::Credit { credit, .. } | Answer::User { credit, .. },
            )) if credit != after.credit => None,
            _ => Some(after),
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Item {
    /// The units for sale, ignoring reservations that end without a sale.
    pub stock: u64,
    /// The orders that bought this item and have not been cancelled since.
    pub sold_to: BTreeSet<usize>,
    /// The units of each hold, which are not in `stock`.
    pub held: BTreeMap<Ref, u64>,
    /// The last price that was set through `/v1`, if any.
    pub price: Option<Money>,
    /// The units that are paid for and wait to be shipped, which are not in `stock`.
    pub committed: u64,
    pub listing: Arc<Listing>,
}

impl State<Seen<'_>> for Item {
    fn after(&self, seen: &Seen<'_>) -> Option<Self> {
        let Seen { record, units, slack, .. } = *seen;
        let mut after = self.clone();
        let outcome = record.outcome.as_ref()?;
        match (&record.op, outcome) {
            (Op::V1(_), _) => return self.after_v1(seen),
            (Op::Lookup(..), _) => return self.is_looked_up_as(seen, seen.looked_up?).then_some(after),
            (_, Outcome::Done(Answer::Item { price, .. })) if self.price_in(seen, None) != Some(*price) => {
                return None;
            }
            (_, Outcome::Refused(Refusal::OutOfStock(_))) => {
                return (self.stock.saturating_sub(slack) < units).then_some(after);
            }
            (_, Outcome::Refused(Refusal::V1(_))) => return self.explains(seen).then_some(after),
            (_, Outcome::Refused(_)) => {}
            (Op::LoadItems { .. }, _) => after.stock = units,
            (Op::AddStock { .. }, _) => after.stock += units,
            (Op::SubtractStock { .. }, _) => after.stock = self.stock.checked_sub(units)?,
            (Op::Checkout(_), _) => {
                let order = record.target.order?;
                if after.sold_to.insert(order) {
                    after.stock = self.stock.checked_sub(units)?;
                }
            }
            (Op::CancelPayment { .. }, _) => {
                after.sold_to.remove(&record.target.order?);
            }
            _ => {}
        }
        let shown = match outcome {
            Outcome::Done(Answer::Stock { stock, .. } | Answer::Item { stock, .. }) => *stock,
            _ => return Some(after),
        };
        (after.stock.saturating_sub(slack)..=after.stock).contains(&shown).then_some(after)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_resets_credit_and_keeps_what_was_bought() {
        let money = Money::whole;
        let orders = BTreeMap::from([(1, Charged(money(4))), (2, Bare(money(1))), (3, Removed)]);
        let user = User { credit: money(5), orders, ..User::default() }.reset(money(7));
        assert_eq!(
            user,
            User { credit: money(7), orders: BTreeMap::from([(1, Kept), (3, Removed)]), ..User::default() }
        );
        assert_eq!(user.check_out(1, money(4)), Some(user.clone()), "it is bought, and not charged again");
        let cancel = Op::CancelPayment { user: "u".into(), order: "o".into() };
        assert_eq!(user.pay(&cancel, 1), None);
    }
}
