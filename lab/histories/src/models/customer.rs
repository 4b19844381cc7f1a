//! The model of a customer under `/v1`: the orders, and the wallet that the older routes also use.

use super::{Seen, User};
use crate::v1::effects::Effect;
use crate::v1::order_of;
use kassa_contract::money::Money;
use kassa_contract::orders::{
    Fingerprint, LineName, Locator, Order, OrderState, Purchase, Ref, RefundId, RefundRequest, Terms,
};
use kassa_contract::request::{Outcome, Refusal};
use kassa_contract::v1::{Declined, V1Answer, V1Op};
use std::sync::Arc;

/// An order of `/v1`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Placed {
    state: OrderState,
    version: u64,
    /// The purchase's fingerprint and terms. `None` for a tombstone, which is an order that was released
    /// before its purchase arrived.
    purchase: Option<(Fingerprint, Terms)>,
    reference: Option<String>,
    /// The unit price of each line, and its units that are not refunded.
    lines: Vec<(Money, u64)>,
    /// The part of the total that is not yet refunded.
    left: Money,
    refunds: Vec<(RefundId, Fingerprint)>,
}

const TOMBSTONE: Placed = Placed {
    state: OrderState::Released,
    version: 1,
    purchase: None,
    reference: None,
    lines: Vec::new(),
    left: Money::ZERO,
    refunds: Vec::new(),
};

impl Placed {
    fn new(purchase: &Purchase, order: &Order) -> Self {
        let (state, reference) = match &purchase.terms {
            Terms::Wallet => (OrderState::Paid, None),
            Terms::External { reference } => (OrderState::Paid, reference.clone()),
            Terms::Hold { .. } => (OrderState::Held, None),
        };
        let lines = order.lines.iter().map(|line| (line.unit_price, line.quantity)).collect();
        let purchase = Some((Fingerprint::of(purchase), purchase.terms.clone()));
        Self { state, purchase, reference, lines, left: order.total, ..TOMBSTONE }
    }

    fn is_from_wallet(&self) -> bool {
        matches!(self.purchase, Some((_, Terms::Wallet)))
    }

    /// The order after a new refund. `None` if the refund exceeds the order.
    fn refunded(&self, refund: &RefundRequest) -> Option<Self> {
        let (mut after, mut price) = (self.clone(), Money::ZERO);
        for (name, returned) in &refund.lines {
            let LineName::Index(no) = name else { return None };
            let (unit_price, units) = after.lines.get_mut(usize::try_from(*no).ok()?)?;
            *units = units.checked_sub(returned.quantity)?;
            price = price.checked_add(unit_price.checked_mul(returned.quantity)?)?;
        }
        after.left = self.left.checked_sub(refund.amount.unwrap_or(price.min(self.left)))?;
        after.refunds.push((refund.id.clone(), Fingerprint::of(refund)));
        Some(Self { version: self.version + 1, ..after })
    }

    fn refund_named(&self, id: &RefundId) -> Option<Fingerprint> {
        self.refunds.iter().find(|(known, _)| known == id).map(|(_, request)| *request)
    }

    fn is_shown_by(&self, order: &Order) -> bool {
        let units = order.lines.iter().zip(order.refunded_units());
        let lines = units.map(|(line, refunded)| (line.unit_price, line.quantity.wrapping_sub(refunded)));
        (self.state, self.version, &self.reference) == (order.state, order.version, &order.reference)
            && order.total.checked_sub(order.refunded()) == Some(self.left)
            && lines.eq(self.lines.iter().copied())
            && order.refunds.iter().map(|it| &it.id).eq(self.refunds.iter().map(|(id, _)| id))
    }

    /// Why this order refuses an operation, if it does.
    fn refusal(&self, op: &V1Op) -> Option<Declined> {
        let (is_held, state) = (self.state == OrderState::Held, Declined::OrderIs(self.state));
        match op {
            V1Op::Purchase(purchase) => match &self.purchase {
                None => Some(state),
                Some((request, _)) => {
                    (*request != Fingerprint::of(&**purchase)).then_some(Declined::IdReused)
                }
            },
            V1Op::Capture(_, reference) => {
                let is_repeat =
                    self.state == OrderState::Paid && !self.is_from_wallet() && self.reference == *reference;
                (!is_held && !is_repeat).then_some(state)
            }
            V1Op::Release(_) => (!is_held && self.state != OrderState::Released).then_some(state),
            V1Op::Refund(_, refund) => match self.refund_named(&refund.id) {
                Some(request) => (request != Fingerprint::of(refund)).then_some(Declined::IdReused),
                None if self.state != OrderState::Paid => Some(Declined::NotPaid(self.state)),
                None => self.refunded(refund).is_none().then(|| Declined::RefundExceedsOrder(String::new())),
            },
            _ => None,
        }
    }
}

impl User {
    pub(super) fn after_v1(&self, seen: &Seen<'_>) -> Option<Self> {
        let Some(effect) = seen.effect else { return self.explains(seen).then(|| self.clone()) };
        let mut after = self.clone();
        let mut add = |at, order| after.placed.insert(at, Arc::new(order)).is_none().then_some(());
        match effect {
            Effect::Place(purchase, order) => {
                add(Ref::of(&purchase.name), Placed::new(purchase, order))?;
                if purchase.terms == Terms::Wallet {
                    after.credit = self.credit.checked_sub(order.total)?;
                }
            }
            Effect::Tombstone(at) => add(at, TOMBSTONE)?,
            Effect::EndHold(purchase, state, reference) => {
                let held =
                    after.placed.get_mut(&Ref::of(&purchase.name)).filter(|it| it.state == OrderState::Held);
                let order = Arc::make_mut(held?);
                (order.state, order.reference, order.version) =
                    (state, reference.cloned(), order.version + 1);
            }
            Effect::Refund(refund, order) => {
                let is_open = |it: &&mut Arc<Placed>| {
                    it.state == OrderState::Paid && it.refund_named(&refund.id).is_none()
                };
                let order = after.placed.get_mut(&Ref::of(&order.name)).filter(is_open)?;
                let refunded = order.refunded(refund)?;
                if order.is_from_wallet() {
                    after.credit = self.credit.checked_add(order.left.checked_sub(refunded.left)?)?;
                }
                *order = Arc::new(refunded);
            }
            Effect::AdjustWallet(delta, entry) => {
                after.credit = Money::from_units(self.credit.to_units() + delta)?;
                if entry.is_some_and(|entry| entry.balance.value() != after.credit.to_units()) {
                    return None;
                }
            }
            Effect::AdjustStock(..) | Effect::Reprice(_) => {}
        }
        Some(after)
    }

    /// Whether the request's answer fits this state. The request's own effect must already be applied.
    fn explains(&self, Seen { shop, record, .. }: &Seen<'_>) -> bool {
        let Some(op) = record.v1() else { return false };
        let order = order_of(op).and_then(|order| self.placed.get(&order));
        match (record.v1_answer(), order) {
            (Some(V1Answer::Order(shown)), _) => {
                order.is_some_and(|it| it.is_shown_by(shown) && it.refusal(op).is_none())
            }
            (Some(V1Answer::Account(account)), _) => account.balance.value() == self.credit.to_units(),
            (Some(V1Answer::Adjusted(_) | V1Answer::LargeOrder(_)), _) => true,
            (None, Some(order)) => match (order.refusal(op), record.declined()) {
                (Some(Declined::RefundExceedsOrder(_)), Some(Declined::RefundExceedsOrder(_))) => true,
                (expected, told) => told.is_some() && expected.as_ref() == told,
            },
            (None, None) => {
                let is_poor = record.outcome == Some(Outcome::Refused(Refusal::InsufficientCredit));
                match op {
                    V1Op::Purchase(it) if is_poor => {
                        it.terms == Terms::Wallet && self.credit < shop.most_cost(it)
                    }
                    V1Op::Purchase(_) => matches!(record.declined(), Some(Declined::OutOfStock { .. })),
                    V1Op::AdjustWallet(_, it) | V1Op::PutCustomer(_, Some(it)) if is_poor => {
                        self.credit.to_units() + it.delta < 0
                    }
                    V1Op::Release(Locator::Name(_)) => false,
                    _ => order_of(op).is_none() || record.declined() == Some(&Declined::OrderNotFound),
                }
            }
        }
    }
}
