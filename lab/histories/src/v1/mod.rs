//! Extends the checks to the `/v1` routes.
//!
//! A `/v1` write takes effect once, however often it is repeated, and its answer may show later changes. So a
//! history has one entry for each of the [`effects`], and a separate read-only entry for each answer. The
//! [models](super::models) check both against the state of one account.

pub mod answers;
pub mod effects;

use super::shop::{Record, Shop};
use kassa_contract::orders::{Locator, Purchase, Ref};
use kassa_contract::request::{Answer, Op, Outcome, Refusal};
use kassa_contract::v1::{Declined, V1Answer, V1Op};

impl Record {
    #[must_use]
    pub fn v1(&self) -> Option<&V1Op> {
        if let Op::V1(op) = &self.op { Some(op) } else { None }
    }

    pub(super) fn v1_answer(&self) -> Option<&V1Answer> {
        if let Some(Outcome::Done(Answer::V1(answer))) = &self.outcome { Some(answer) } else { None }
    }

    pub(super) fn declined(&self) -> Option<&Declined> {
        if let Some(Outcome::Refused(Refusal::V1(why))) = &self.outcome { Some(why) } else { None }
    }
}

/// The order that an operation is about.
#[must_use]
pub fn order_of(op: &V1Op) -> Option<Ref> {
    match op {
        V1Op::Purchase(purchase) => Some(Ref::of(&purchase.name)),
        _ => locator(op).map(Locator::to_ref),
    }
}

const fn locator(op: &V1Op) -> Option<&Locator> {
    match op {
        V1Op::FindOrder(order) | V1Op::Capture(order, _) | V1Op::Release(order) | V1Op::Refund(order, _) => {
            Some(order)
        }
        _ => None,
    }
}

impl Shop {
    /// The customer and the item that an operation is about.
    pub(super) fn accounts_of(&self, op: &V1Op) -> (Option<usize>, Option<usize>) {
        match op {
            V1Op::PutItem(row) => (None, self.item_named(&row.sku)),
            V1Op::AdjustStock(item, _) | V1Op::FindStockAdjustment(item, _) => (None, self.item_named(item)),
            V1Op::PutCustomer(user, _)
            | V1Op::AdjustWallet(user, _)
            | V1Op::FindWalletAdjustment(user, _) => (self.user_named(user), None),
            V1Op::Purchase(purchase) => (self.user_named(&purchase.name.customer), None),
            _ => {
                (locator(op).and_then(|order| self.users.iter().position(|user| order.may_be_of(user))), None)
            }
        }
    }

    /// All successful purchase requests, in the order of their calls.
    pub(super) fn placed(&self) -> impl Iterator<Item = (&Record, &Purchase)> {
        self.history.iter().filter_map(|record| match (record.v1()?, record.v1_answer()?) {
            (V1Op::Purchase(purchase), _) => Some((record, &**purchase)),
            _ => None,
        })
    }
}
