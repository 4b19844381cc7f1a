//! The ledger entries of the orders of `/v1`: payment records a decision, and stock then records a move of units.

use kassa_contract::money::Money;
use kassa_contract::orders::{Order, OrderName, OrderState, Payment, Refund, RefundId};
use kassa_contract::request::{ItemId, OrderId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A capture, release, expiry or refund of an order. The order's lines are only in its first entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    pub order: OrderId,
    /// The order's version after the decision.
    pub version: u64,
    pub total: Money,
    pub payment: Option<Payment>,
    pub event: OrderEvent,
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
}

/// The cause of a change to an order's units in stock. `order` and `version` identify the decision of payment that
/// asked for the change.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Move {
    pub order: OrderName,
    pub version: u64,
    pub kind: MoveKind,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum MoveKind {
    /// Reserved units are sold.
    Sell,
    /// Reserved units wait for a payment.
    Hold,
    /// Held units are sold.
    Capture,
    /// Held units are for sale again.
    Release,
    /// Sold units are for sale again.
    Restock(RefundId),
}

impl MoveKind {
    /// How each moved unit changes the item, as the pair (change of units on hand, change of held units).
    #[must_use]
    pub const fn signs(&self) -> (i128, i128) {
        match self {
            Self::Sell => (-1, 0),
            Self::Hold => (0, 1),
            Self::Capture => (-1, -1),
            Self::Release => (0, -1),
            Self::Restock(_) => (1, 0),
        }
    }
}

impl Move {
    /// An order's first move, which sells or holds the units that its purchase has reserved.
    #[must_use]
    pub const fn first(order: OrderName, is_hold: bool) -> Self {
        Self { order, version: 1, kind: if is_hold { MoveKind::Hold } else { MoveKind::Sell } }
    }

    /// The cause to record when `kassa recover` corrects an item's held units. No order has asked for that change, so
    /// the order's id is empty and its version is 0.
    #[must_use]
    pub fn recovery(kind: MoveKind) -> Self {
        Self { order: OrderName { customer: "".into(), id: "".into() }, version: 0, kind }
    }

    #[must_use]
    pub const fn is_recovery(&self) -> bool {
        self.version == 0
    }
}

impl OrderEvent {
    /// The move that stock has to make for this event, and the units of each item. `order` is the order before the
    /// event.
    #[must_use]
    pub fn moves(&self, order: &Order) -> (Move, BTreeMap<ItemId, u64>) {
        let (kind, units) = match self {
            Self::Captured { .. } => (MoveKind::Capture, order.units()),
            Self::Released | Self::Expired => (MoveKind::Release, order.units()),
            Self::Refunded(refund) => (MoveKind::Restock(refund.id.clone()), order.restocked(refund)),
        };
        (Move { order: order.name.clone(), version: order.version + 1, kind }, units)
    }

    pub fn apply_to(&self, order: &mut Order) {
        (order.version, order.expires_at) = (order.version + 1, None);
        match self {
            Self::Captured { reference, .. } => {
                (order.state, order.reference) = (OrderState::Paid, reference.clone());
            }
            Self::Released => order.state = OrderState::Released,
            Self::Expired => order.state = OrderState::Expired,
            Self::Refunded(refund) => order.refunds.push(refund.clone()),
        }
    }
}
