//! The decisions about an order after its purchase, as payment's ledger records them.
//!
//! [`Decision::apply`] is the one place that turns a decision into the order's next state and into moves of stock. The rules,
//! the audit and a restore all call it.

use super::moves::{Move, MoveKind, Moves};
use kassa_contract::currency::Currency;
use kassa_contract::debts::Parts;
use kassa_contract::extensible;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::{Money, SignedMoney};
use kassa_contract::orders::{
    Order, OrderState, Payment, RecordedPayment, Refund, Shipment, UnitsByAccount, Via,
};
use kassa_contract::request::OrderId;
use kassa_contract::taxes::{RatePart, TaxRegion};
use serde::{Deserialize, Serialize};

extensible! {
    /// A change of an order, as the ledger records it. The order's lines are not repeated here: they are in the entry
    /// that placed the order.
    #[derive(Clone, PartialEq, Eq)]
    pub struct Decision {
        pub order: OrderId,
        /// The order's version after the decision.
        pub version: u64,
        pub total: Money,
        pub payment: Option<Payment>,
        pub event: OrderEvent,
    }
    struct DecisionAdded {
        /// `currency`, `tax` and `wallet_part` are copied from the order, as `total` is, so that a reader of the entry
        /// need not look the order up.
        pub currency: Option<Currency>,
        pub tax: Money,
        /// Zero if the wallet paid everything, as in the order.
        pub wallet_part: Money,
        /// When the hold was captured. `None` for other events, and for captures before cluster level 3, when orders
        /// had no field for that time.
        pub captured_at: Option<LedgerTime>,
    }
    #[since(TAX_RATES)]
    struct DecisionAdded6 {
        pub tax_region: Option<TaxRegion>,
        /// The order's parts at each rate, if the event is its capture. A refund has its own parts.
        pub taxes: Vec<RatePart>,
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OrderEvent {
    /// A hold was paid. `units` is the total number of units sold, for reports.
    Captured {
        reference: Option<String>,
        units: u64,
    },
    Released,
    Expired,
    Refunded(Refund),
    /// The hold now ends at this time. This variant and all below it occur only from cluster level 3 on.
    Extended(LedgerTime),
    /// The order `by` has taken the hold over, and is placed by the next entry. `freed` has the units that the new order does not need.
    Replaced {
        by: OrderId,
        freed: UnitsByAccount,
    },
    Shipped(Shipment),
    /// This variant and all below it occur only from cluster level 4 on. Each has the whole refund or shipment, as it is after
    /// the correction.
    RefundVoided(Refund),
    ShipmentVoided(Shipment),
    ShipmentTracked(Shipment),
    /// This variant and the next occur only from cluster level 7 on.
    PaymentRecorded(RecordedPayment),
    /// Has the whole refund, as it is after the failure.
    RefundFailed(Refund),
}

impl Decision {
    /// Builds the decision that records `event` as the order's next change.
    #[must_use]
    pub fn about(order: &Order, event: OrderEvent) -> Self {
        let Order { total, payment, currency, wallet_part, .. } = *order;
        let (version, tax) = (order.version + 1, order.tax());
        let taxes = if matches!(event, OrderEvent::Captured { .. }) { order.taxes() } else { Vec::new() };
        Self {
            order: order.name.id.clone(),
            version,
            total,
            payment,
            event,
            currency,
            tax,
            wallet_part,
            captured_at: None,
            tax_region: order.tax_region.clone(),
            taxes,
        }
    }

    /// Gives the order its next version, and returns the moves that stock has to make.
    ///
    /// The moves depend only on parts of the order that never change. So a copy of any version of the order gives the same moves.
    pub fn apply(&self, order: &mut Order) -> Moves {
        (order.version, order.expires_at) = (order.version + 1, None);
        let moves = match &self.event {
            OrderEvent::Captured { reference, .. } => {
                (order.state, order.reference, order.captured_at) =
                    (OrderState::Paid, reference.clone(), self.captured_at);
                vec![(MoveKind::of_captured(order.ship), order.units())]
            }
            OrderEvent::Released => {
                order.state = OrderState::Released;
                vec![(MoveKind::Release, order.units())]
            }
            OrderEvent::Expired => {
                order.state = OrderState::Expired;
                vec![(MoveKind::Release, order.units())]
            }
            OrderEvent::Extended(until) => {
                order.expires_at = Some(*until);
                Vec::new()
            }
            OrderEvent::Replaced { by, freed } => {
                (order.state, order.replaced_by) = (OrderState::Released, Some(by.clone()));
                vec![(MoveKind::Release, freed.clone())]
            }
            OrderEvent::Shipped(shipment) => {
                order.shipments.push(shipment.clone());
                vec![(MoveKind::Ship(shipment.id.clone()), order.units_of(shipment.lines.iter().copied()))]
            }
            OrderEvent::Refunded(refund) if refund.unshipped => {
                order.refunds.push(refund.clone());
                let lost = refund
                    .lines
                    .iter()
                    .filter(|(_, it)| !it.restock)
                    .map(|(index, it)| (*index, it.quantity));
                vec![
                    (MoveKind::Cancel(refund.id.clone()), order.restocked(refund)),
                    (MoveKind::WriteOff(refund.id.clone()), order.units_of(lost)),
                ]
            }
            OrderEvent::Refunded(refund) => {
                order.refunds.push(refund.clone());
                vec![(MoveKind::Restock(refund.id.clone()), order.restocked(refund))]
            }
            OrderEvent::RefundVoided(Refund { id, voided, .. }) => {
                if let Some(refund) = order.refunds.iter_mut().find(|it| it.id == *id) {
                    refund.voided.clone_from(voided);
                }
                Vec::new()
            }
            OrderEvent::RefundFailed(Refund { id, failed, .. }) => {
                if let Some(refund) = order.refunds.iter_mut().find(|it| it.id == *id) {
                    refund.failed.clone_from(failed);
                }
                Vec::new()
            }
            OrderEvent::PaymentRecorded(payment) => {
                order.payments.push(payment.clone());
                Vec::new()
            }
            OrderEvent::ShipmentVoided(Shipment { id, lines, voided, .. }) => {
                if let Some(shipment) = order.shipments.iter_mut().find(|it| it.id == *id) {
                    shipment.voided.clone_from(voided);
                }
                vec![(MoveKind::Unship(id.clone()), order.units_of(lines.iter().copied()))]
            }
            OrderEvent::ShipmentTracked(Shipment { id, tracking, .. }) => {
                if let Some(shipment) = order.shipments.iter_mut().find(|it| it.id == *id) {
                    shipment.tracking.clone_from(tracking);
                }
                Vec::new()
            }
        };
        let cause = |kind| Move { order: order.name.clone(), version: self.version, kind };
        moves.into_iter().map(|(kind, units)| (cause(kind), units)).collect()
    }

    /// The parts of the order's total.
    #[must_use]
    pub fn parts(&self) -> Parts {
        Parts::of_sale(self.payment, self.total, self.wallet_part)
    }

    /// By how much the decision changes the wallet, in the order's currency.
    #[must_use]
    pub fn wallet_delta(&self) -> SignedMoney {
        use OrderEvent::*;
        match &self.event {
            Refunded(refund) => refund.parts(self.payment).wallet.into(),
            RefundVoided(refund) => SignedMoney::ZERO - refund.parts(self.payment).wallet,
            Released | Expired | Replaced { .. } => self.wallet_part.into(),
            PaymentRecorded(payment) => -payment.amount_via(Via::Wallet),
            Captured { .. } | Extended(_) | RefundFailed(_) => SignedMoney::ZERO,
            Shipped(_) | ShipmentVoided(_) | ShipmentTracked(_) => SignedMoney::ZERO,
        }
    }

    /// By how much the decision changes what is [outstanding](Order::outstanding).
    #[must_use]
    pub fn outstanding_delta(&self) -> SignedMoney {
        use OrderEvent::*;
        match &self.event {
            Refunded(refund) => SignedMoney::ZERO - refund.offset,
            RefundVoided(refund) => refund.parts(self.payment).unpaid.into(),
            RefundFailed(refund) => SignedMoney::ZERO - refund.parts_as_made(self.payment).external,
            PaymentRecorded(payment) => -payment.amount,
            Captured { .. } | Released | Expired | Replaced { .. } | Extended(_) => SignedMoney::ZERO,
            Shipped(_) | ShipmentVoided(_) | ShipmentTracked(_) => SignedMoney::ZERO,
        }
    }
}
