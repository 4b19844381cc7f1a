//! Payments and failed refunds, which change only what is outstanding. [`kassa_contract::debts`] has their bounds.

use super::wallet::Income;
use super::{MayEndEarly, Payments, User, orders};
use crate::ledger::OrderEvent;
use kassa_contract::money::Money;
use kassa_contract::orders::{
    CorrectionRequest, Failure, Locator, Order, PaymentRequest, RecordedPayment, Refund, Via,
};
use kassa_contract::request::Refusal;
use kassa_contract::v1::Declined;
use kassa_protocols::tables::State;

impl Payments {
    /// Records money that has moved for a paid order. A payment via the wallet also moves that money.
    pub(super) fn record_payment(
        &mut self,
        view: &mut State,
        order: &Locator,
        asked: &PaymentRequest,
    ) -> MayEndEarly {
        let (record, request) = (orders::existing(view, order)?, asked.fingerprint());
        let order = &record.order;
        match order.payments.iter().find(|it| it.id == asked.id) {
            Some(before) if before.request == request => return Ok(orders::repeated(order)),
            Some(_) => return Err(Declined::IdReused.into()),
            None => orders::check_version(order, asked.if_version)?,
        }
        orders::check_paid(order)?;
        order.check_payment(asked.amount, asked.via, asked.reference.as_deref())?;
        if asked.via == Via::Wallet {
            let (id, currency) = (&order.name.customer, order.currency);
            let customer = User::kept(self.user(view, id));
            if customer.balance(currency) < asked.amount.above_zero() {
                return Err(Refusal::InsufficientCredit.into());
            }
            customer.check_room(view, id, (currency, asked.amount.below_zero()), Income::Deposit)?;
        }
        let payment = RecordedPayment {
            id: asked.id.clone(),
            amount: asked.amount,
            via: asked.via,
            reason: asked.reason.clone(),
            reference: asked.reference.clone(),
            time: self.ledger.head().time,
            version: order.version + 1,
            refunds_before: order.refunds.len(),
            request,
        };
        Ok(self.decide(view, &record, OrderEvent::PaymentRecorded(payment)))
    }
}

/// Records that the provider will never pay its part of a refund.
pub(super) fn fail_refund(
    order: &Order,
    asked: &CorrectionRequest,
    failure: Failure,
) -> MayEndEarly<OrderEvent> {
    orders::check_paid(order)?;
    let refund = order.refunds.iter().find(|it| it.id == asked.id).ok_or(Declined::RefundNotFound)?;
    if refund.failed.is_some() {
        return Err(orders::repeated(order));
    }
    orders::check_version(order, asked.if_version)?;
    if refund.voided.is_some() || refund.parts(order.payment).external == Money::ZERO {
        return Err(Declined::NothingToFail.into());
    }
    order.check_total_for_debts()?;
    Ok(OrderEvent::RefundFailed(Refund { failed: Some(failure), ..refund.clone() }))
}
