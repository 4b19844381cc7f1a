//! Voids of refunds and shipments, failures of refunds, and late tracking numbers. Each happens at most once to its refund or shipment, and so needs
//! no id of its own.

use super::debts::fail_refund;
use super::shipments::{check_standing, exceeds_limits};
use super::{MayEndEarly, Payments, User, orders};
use crate::ledger::OrderEvent;
use kassa_contract::orders::{
    Correction, CorrectionRequest, Failure, Locator, Order, Refund, Shipment, Tracking, Void,
};
use kassa_contract::request::Refusal;
use kassa_contract::v1::Declined;
use kassa_protocols::tables::State;

/// What a tracking number does to a shipment whose reference is empty.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum EmptyReference {
    /// The rule of cluster level 4.
    Final,
    Replaced,
}

impl Payments {
    pub(super) fn correct(
        &mut self,
        view: &mut State,
        order: &Locator,
        asked: &CorrectionRequest,
        empty: EmptyReference,
    ) -> MayEndEarly {
        let record = orders::existing(view, order)?;
        let (order, time, version) = (&record.order, self.ledger.head().time, record.order.version + 1);
        let event = match asked.correction.clone() {
            Correction::VoidRefund { reason } => {
                let customer = User::kept(self.user(view, &order.name.customer));
                void_refund(order, asked, Void { time, version, reason }, &customer)?
            }
            Correction::VoidShipment { reason } => {
                void_shipment(order, asked, Void { time, version, reason })?
            }
            Correction::Track { reference } => {
                track(order, asked, Tracking { time, version, reference }, empty)?
            }
            Correction::FailRefund { reason } => fail_refund(
                order,
                asked,
                Failure { time, version, refunds_before: order.refunds.len(), reason },
            )?,
        };
        Ok(self.decide(view, &record, event))
    }
}

fn void_refund(
    order: &Order,
    asked: &CorrectionRequest,
    void: Void,
    customer: &User,
) -> MayEndEarly<OrderEvent> {
    let refund = order.refunds.iter().find(|it| it.id == asked.id).ok_or(Declined::RefundNotFound)?;
    if refund.voided.is_some() {
        return Err(orders::repeated(order));
    }
    orders::check_version(order, asked.if_version)?;
    if customer.balance(order.currency) < order.refunded_to_wallet(refund) {
        return Err(Refusal::InsufficientCredit.into());
    }
    Ok(OrderEvent::RefundVoided(Refund { voided: Some(void), ..refund.clone() }))
}

fn void_shipment(order: &Order, asked: &CorrectionRequest, void: Void) -> MayEndEarly<OrderEvent> {
    let index = order.shipments.iter().position(|it| it.id == asked.id).ok_or(Declined::ShipmentNotFound)?;
    let (earlier, shipment) = (&order.shipments[..index], &order.shipments[index]);
    if shipment.voided.is_some() {
        return Err(orders::repeated(order));
    }
    orders::check_version(order, asked.if_version)?;
    // Shipping the rest is always allowed. If that could always be voided too, the order's record would grow without bound.
    if exceeds_limits(earlier, shipment.lines.len()) {
        return Err(Declined::ShipmentBeyondLimits.into());
    }
    check_returns(order, shipment)?;
    Ok(OrderEvent::ShipmentVoided(Shipment { voided: Some(void), ..shipment.clone() }))
}

/// Checks that the other shipments account for all returned units. Otherwise the void would bring a unit back a second time.
fn check_returns(order: &Order, voided: &Shipment) -> Result<(), Declined> {
    let mut progress = order.progress();
    for &(index, units) in &voided.lines {
        let line = &mut progress[index];
        line.shipped -= units;
        let (shipped, returned) = (line.shipped, line.refunded - line.cancelled);
        if returned > shipped {
            return Err(Declined::AlreadyReturned(format!(
                "cannot void the shipment: the customer has returned {returned} of line {index}, and only {shipped} would be shipped"
            )));
        }
    }
    Ok(())
}

fn track(
    order: &Order,
    asked: &CorrectionRequest,
    tracking: Tracking,
    empty: EmptyReference,
) -> MayEndEarly<OrderEvent> {
    let shipment = order.shipments.iter().find(|it| it.id == asked.id).ok_or(Declined::ShipmentNotFound)?;
    check_standing(order, shipment)?;
    match shipment.current_reference().filter(|_| shipment.is_tracked() || empty == EmptyReference::Final) {
        Some(known) if *known == tracking.reference => return Err(orders::repeated(order)),
        Some(_) => return Err(Declined::IdReused.into()),
        None => orders::check_version(order, asked.if_version)?,
    }
    Ok(OrderEvent::ShipmentTracked(Shipment { tracking: Some(tracking), ..shipment.clone() }))
}
