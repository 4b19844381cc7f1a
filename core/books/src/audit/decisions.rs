//! Checks a new order's amounts, and that each later decision, such as a refund, fits the order's state at that time.

use super::{debts, taxes};
use kassa_contract::money::Money;
use kassa_contract::orders::{Line, Order, OrderState, Progress, Refund, Shipment};
use kassa_shop::ledger::{Decision, OrderEvent};

/// Checks the amounts of an order that has just been placed.
pub fn check_purchase(order: &Order) -> Result<(), String> {
    if order.checked_total().ok() != Some(order.total) {
        let tax = if order.currency.is_some() { " and with the tax" } else { "" };
        Err(format!("{} is not the sum of its lines, less the discount{tax}", order.total))
    } else if order.wallet_part > order.total {
        Err(format!("the wallet pays {} of its total of {}", order.wallet_part, order.total))
    } else {
        debts::check_purchase(order).and_then(|()| taxes::check_purchase(order))
    }
}

/// Checks that `decision` can be the order's next one.
pub fn check_decision(order: &Order, decision: &Decision) -> Result<(), String> {
    use OrderEvent::*;
    let Decision { version, captured_at, ref event, .. } = *decision;
    let (needed, recorded_version) = match event {
        Captured { .. } | Released | Expired | Extended(_) | Replaced { .. } => {
            (OrderState::Held, Some(version))
        }
        Refunded(_) => (OrderState::Paid, Some(version)),
        Shipped(shipment) => (OrderState::Paid, Some(shipment.version)),
        RefundVoided(Refund { voided, .. }) | ShipmentVoided(Shipment { voided, .. }) => {
            (OrderState::Paid, voided.as_ref().map(|it| it.version))
        }
        ShipmentTracked(shipment) => (OrderState::Paid, shipment.tracking.as_ref().map(|it| it.version)),
        RefundFailed(refund) => (OrderState::Paid, refund.failed.as_ref().map(|it| it.version)),
        PaymentRecorded(payment) => (OrderState::Paid, Some(payment.version)),
    };
    if *decision != (Decision { captured_at, ..Decision::about(order, event.clone()) })
        || recorded_version != Some(version)
    {
        return Err(format!("its entry of version {version} does not continue the order"));
    }
    if order.state != needed {
        let [needed, state] = [needed, order.state].map(<&str>::from);
        return Err(format!("version {version} needs it {needed}, and it is {state}"));
    }
    let lacks = |line: usize| line >= order.lines.len();
    let problem = match event {
        Refunded(new) if order.refunds.iter().any(|it| it.id == new.id) => "a refund is made twice",
        Refunded(new) if new.lines.iter().any(|(line, _)| lacks(*line)) => "a refund names an unknown line",
        Refunded(new) if new.wallet_part > new.amount => "the wallet gets more than a refund's amount",
        Refunded(new) if new.unshipped && !order.ship => "units are cancelled that left with the sale",
        Refunded(new) if new.settled && order.refunded_to_wallet(new) > Money::ZERO => {
            "a settled refund pays the wallet"
        }
        Refunded(new) if new.voided.is_some() => "a new refund is already voided",
        Shipped(new) if new.voided.is_some() || new.tracking.is_some() => {
            "a new shipment is already corrected"
        }
        Shipped(new) if order.shipments.iter().any(|it| it.id == new.id) => "a shipment is made twice",
        Shipped(new) if new.lines.iter().any(|(line, _)| lacks(*line)) => "a shipment names an unknown line",
        Extended(until) if Some(*until) <= order.expires_at => "an extension does not make the hold longer",
        RefundVoided(refund) => return check_refund_void(order, refund),
        ShipmentVoided(shipment) => {
            return check_original(order, &Shipment { voided: None, ..shipment.clone() });
        }
        ShipmentTracked(shipment) => {
            let original = Shipment { tracking: None, ..shipment.clone() };
            if !original.is_tracked() {
                return check_original(order, &original);
            }
            "a shipment gets a second tracking number"
        }
        Refunded(_) | Shipped(_) | RefundFailed(_) | PaymentRecorded(_) => return Ok(()),
        Extended(_) | Captured { .. } | Released | Expired | Replaced { .. } => return Ok(()),
    };
    Err(problem.to_owned())
}

/// Checks that a void takes back exactly one of the order's standing refunds.
fn check_refund_void(order: &Order, voided: &Refund) -> Result<(), String> {
    let problem = match order.refunds.iter().find(|it| it.id == voided.id) {
        None => "an unknown refund is voided",
        Some(refund) if refund.voided.is_some() => "a refund is voided twice",
        Some(refund) if *refund != (Refund { voided: None, ..voided.clone() }) => {
            "a void differs from its refund"
        }
        Some(_) => return Ok(()),
    };
    Err(problem.to_owned())
}

/// Checks that `original`, the shipment that a correction claims to change, is one of the order's standing shipments.
fn check_original(order: &Order, original: &Shipment) -> Result<(), String> {
    let problem = match order.shipments.iter().find(|it| it.id == original.id) {
        None => "an unknown shipment is corrected",
        Some(shipment) if shipment.voided.is_some() => "a voided shipment is corrected",
        Some(shipment) if shipment != original => "a correction differs from its shipment",
        Some(_) => return Ok(()),
    };
    Err(problem.to_owned())
}

/// Checks that the order's refunds and shipments stay within its money and its units.
pub fn check_bounds(order: &Order) -> Result<(), String> {
    let progress = order.progress();
    let lines = || order.lines.iter().zip(&progress);
    let ships = |line: &Line| order.ship && line.stock;
    let is_overdrawn = |(line, it): (&Line, &Progress)| {
        if ships(line) { it.shipped.saturating_add(it.cancelled) > line.quantity } else { it.shipped > 0 }
    };
    let tax: Money = order.standing_refunds().map(|refund| refund.tax).sum();
    if order.refunded() > order.total || lines().any(|(line, it)| it.refunded > line.quantity) {
        Err(format!("its refunds of {} exceed its total of {}, or its units", order.refunded(), order.total))
    } else if tax > order.tax() {
        Err(format!("its refunds have {tax} of tax, and it has {}", order.tax()))
    } else if let Some(line) = lines().position(is_overdrawn) {
        Err(format!("more units of line {line} are shipped or cancelled than were committed"))
    } else if let Some(line) =
        lines().position(|(line, it)| ships(line) && it.refunded - it.cancelled > it.shipped)
    {
        Err(format!("more units of line {line} are returned than were shipped"))
    } else {
        debts::check_bounds(order).and_then(|()| taxes::check_refunds(order))
    }
}
