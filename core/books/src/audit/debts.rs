//! Checks who pays a refund, and that payments and failures keep to the bounds of [`kassa_contract::debts`].

use kassa_contract::money::{Money, SignedMoney};
use kassa_contract::orders::{Order, Payment, RecordedPayment, Refund};
use kassa_shop::ledger::OrderEvent;

/// Checks what an order that has just been placed says about its debt.
pub fn check_purchase(order: &Order) -> Result<(), String> {
    let problem = if !order.payments.is_empty() {
        "it is placed with payments"
    } else if order.due_at.is_some() && order.payment != Some(Payment::Invoice) {
        "it is due at a time, and is no invoice"
    } else {
        return Ok(());
    };
    Err(problem.to_owned())
}

/// Checks the money of the order's next event.
pub fn check_event(order: &Order, event: &OrderEvent) -> Result<(), String> {
    use OrderEvent::*;
    let problem = match event {
        Refunded(refund) => problem_of_refund(order, refund),
        RefundFailed(refund) => problem_of_failure(order, refund),
        PaymentRecorded(payment) => problem_of_payment(order, payment),
        Captured { .. } | Released | Expired | Replaced { .. } | Extended(_) => None,
        RefundVoided(_) | Shipped(_) | ShipmentVoided(_) | ShipmentTracked(_) => None,
    };
    problem.map_or(Ok(()), |problem| Err(problem.to_owned()))
}

fn problem_of_refund(order: &Order, refund: &Refund) -> Option<&'static str> {
    // The entry does not say whether the refund asked for store credit.
    let allowed = [false, true].map(|to_wallet| order.parts_of_new_refund(refund.amount, to_wallet));
    if refund.failed.is_some() {
        Some("a new refund has already failed")
    } else if !refund.settled {
        let is_allowed = allowed.contains(&refund.parts(order.payment));
        (!is_allowed).then_some("a refund's parts do not follow from what is owed")
    } else if refund.offset > Money::ZERO {
        Some("a settled refund has an offset")
    } else {
        let checked = order.check_settled_refund(refund.amount, refund.reference.as_deref());
        checked.err().map(|_| "a settled refund exceeds what is held, or repeats a payment's reference")
    }
}

fn problem_of_failure(order: &Order, failed: &Refund) -> Option<&'static str> {
    let Some(refund) = order.refunds.iter().find(|it| it.id == failed.id) else {
        return Some("an unknown refund fails");
    };
    if refund.voided.is_some() || refund.parts(order.payment).external == Money::ZERO {
        Some("a refund fails that has nothing for the provider to pay")
    } else if *refund != (Refund { failed: None, ..failed.clone() }) {
        Some("a failure differs from its refund")
    } else if failed.failed.as_ref().is_none_or(|it| it.refunds_before != order.refunds.len()) {
        Some("a failure has the wrong place among the refunds")
    } else {
        None
    }
}

fn problem_of_payment(order: &Order, payment: &RecordedPayment) -> Option<&'static str> {
    if order.payments.iter().any(|it| it.id == payment.id) {
        Some("a payment is recorded twice")
    } else if payment.refunds_before != order.refunds.len() {
        Some("a payment has the wrong place among the refunds")
    } else {
        let checked = order.check_payment(payment.amount, payment.via, payment.reference.as_deref());
        checked.err().map(|_| "a payment exceeds its bounds, or repeats a settled refund's reference")
    }
}

/// Checks that nobody has given back more than they got.
pub fn check_bounds(order: &Order) -> Result<(), String> {
    let with_provider = order.held_by_provider();
    if with_provider < SignedMoney::ZERO {
        Err(format!("the provider pays back {} more than it has taken", with_provider.abs()))
    } else if order.held_by_shop() < SignedMoney::ZERO {
        Err(format!(
            "{} is outstanding, and only {} is unrefunded",
            order.outstanding(),
            order.unrefunded().amount
        ))
    } else {
        Ok(())
    }
}
