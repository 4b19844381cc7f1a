//! Generates the requests of cluster level 7: invoices, payments, failed refunds, and refunds of orders with a debt.
//!
//! Most requests are what a shop would send next for an order that some answer has shown. The others are drawn blindly, and so try
//! the bounds.

use super::Workload;
use super::commerce::{has_units_to_ship, locate, one_of};
use super::corrections::{DISPUTE, correct, some_version, wrong_refund};
use super::v1::few_ids;
use crate::v1::with_version;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::SignedMoney;
use kassa_contract::orders::{
    Correction, Order, OrderState, Payment, PaymentRequest, Purchase, Refund, Terms, Via,
};
use kassa_contract::v1::V1Op;
use rand::seq::IteratorRandom;
use rand::{Rng, RngExt};

/// kassa only stores when an invoice is due, so any time will do.
const DUE_AT: LedgerTime = LedgerTime(1_900_000_000_000);

impl Workload {
    /// Lets clients use the writes of cluster level 7 from now on, if they use those of level 3.
    pub const fn open_debts(&mut self) {
        self.has_debts = true;
    }

    /// Invoices some of the purchases that the wallet does not pay alone.
    pub(super) fn maybe_invoiced(&self, mut purchase: Purchase, rng: &mut impl Rng) -> Purchase {
        if self.has_debts && purchase.terms != Terms::Wallet && rng.random_ratio(1, 5) {
            let reference = one_of(&[None, Some("inv_1"), Some("ch_1")], rng).map(str::to_owned);
            purchase.terms = Terms::Invoice { reference, due_at: rng.random_bool(0.5).then_some(DUE_AT) };
        }
        purchase
    }

    pub(super) fn of_debts(&self, rng: &mut impl Rng) -> Option<V1Op> {
        let (order, op) = match rng.random_range(0..100) {
            0..16 => self.pay_debt(rng)?,
            16..26 => self.chargeback(rng)?,
            26..38 => self.opposite_payment(rng)?,
            38..48 => self.any_payment(rng)?,
            48..66 => self.failure(rng)?,
            66..74 => {
                let order = self.shown_order(|it| failed_refund(it).is_some(), rng)?;
                (order, correct(order, failed_refund(order).map(|it| &it.id), wrong_refund(), rng))
            }
            74..82 => self.dispute_again(rng)?,
            _ => {
                let order = self.shown_order(|it| has_debt(it) || !it.payments.is_empty(), rng)?;
                (order, self.refund_of(order, has_units_to_ship(order) && rng.random(), rng))
            }
        };
        Some(if rng.random_bool(0.5) { with_version(&op, some_version(order, rng)) } else { op })
    }

    /// The side that owes money pays all of it, or another amount.
    fn pay_debt(&self, rng: &mut impl Rng) -> Option<(&Order, V1Op)> {
        let order = self.shown_order(has_debt, rng)?;
        let (owed, other) = (order.outstanding(), SignedMoney::from(self.some_amount(order, rng)));
        let amount = match owed.0.signum() {
            0 => other,
            _ if rng.random() => owed,
            sign => SignedMoney(sign * other.0),
        };
        let via = one_of(&[Via::Other, Via::Wallet, Via::Wallet], rng);
        Some((order, payment(order, amount, via, None, rng)))
    }

    fn chargeback(&self, rng: &mut impl Rng) -> Option<(&Order, V1Op)> {
        let is_by_card = |it: &Order| it.state == OrderState::Paid && it.payment == Some(Payment::External);
        let order = self.shown_order(is_by_card, rng)?;
        let part = self.some_amount(order, rng);
        let amount = if rng.random_ratio(1, 4) { order.external_amount().max(part) } else { part };
        let reference = rng.random_ratio(2, 3).then_some(DISPUTE);
        Some((order, payment(order, -SignedMoney::from(amount), Via::Provider, reference, rng)))
    }

    /// A dispute is won, a transfer bounces, or a wrong payment is corrected.
    fn opposite_payment(&self, rng: &mut impl Rng) -> Option<(&Order, V1Op)> {
        let order = self.shown_order(|it| !it.payments.is_empty(), rng)?;
        let first = order.payments.iter().choose(rng)?;
        Some((order, payment(order, -first.amount, first.via, first.reference.as_deref(), rng)))
    }

    fn any_payment(&self, rng: &mut impl Rng) -> Option<(&Order, V1Op)> {
        let order = self.shown_order(|it| it.state == OrderState::Paid, rng)?;
        let amount = SignedMoney(one_of(&[1, -1], rng) * self.some_amount(order, rng).to_units());
        let via = one_of(&[Via::Provider, Via::Wallet, Via::Other], rng);
        Some((order, payment(order, amount, via, rng.random_ratio(1, 4).then_some(DISPUTE), rng)))
    }

    /// The refund may have failed already, or may have nothing for the provider to pay.
    fn failure(&self, rng: &mut impl Rng) -> Option<(&Order, V1Op)> {
        let may_fail = |it: &Order| {
            it.payment == Some(Payment::External)
                && it.standing_refunds().any(|refund| !refund.settled && refund.amount > refund.wallet_part)
        };
        let order = self.shown_order(may_fail, rng)?;
        let id = order.refunds.iter().map(|it| &it.id).choose(rng);
        Some((order, correct(order, id, Correction::FailRefund { reason: "card closed".to_owned() }, rng)))
    }

    /// A second program records a dispute that the order already has, as a payment or as a settled refund.
    fn dispute_again(&self, rng: &mut impl Rng) -> Option<(&Order, V1Op)> {
        let is_settled = |it: &Order| it.refunds.iter().any(|refund| refund.reference.is_some());
        let is_paid = |it: &Order| it.payments.iter().any(|payment| payment.reference.is_some());
        let order = self.shown_order(|it| is_settled(it) || is_paid(it), rng)?;
        if is_paid(order) {
            return Some((order, self.settlement_of(order, Some(DISPUTE), rng)));
        }
        let amount = -SignedMoney::from(self.some_amount(order, rng));
        Some((order, payment(order, amount, Via::Provider, Some(DISPUTE), rng)))
    }
}

fn has_debt(order: &Order) -> bool {
    order.outstanding() != SignedMoney::ZERO
}

fn failed_refund(order: &Order) -> Option<&Refund> {
    order.standing_refunds().find(|it| it.failed.is_some())
}

fn payment(
    order: &Order,
    amount: SignedMoney,
    via: Via,
    reference: Option<&str>,
    rng: &mut impl Rng,
) -> V1Op {
    let asked = PaymentRequest {
        id: few_ids(16, rng),
        amount,
        via,
        reason: "statement".to_owned(),
        reference: reference.map(str::to_owned),
        if_version: None,
        actor: None,
    };
    V1Op::RecordPayment(locate(order, rng), asked)
}
