//! The moves of an order's units in stock. Payment decides each move, and stock records it once for each account.

use kassa_contract::orders::{Order, OrderName, OrderState, RefundId, ShipmentId, UnitsByAccount};
use serde::{Deserialize, Serialize};

/// The moves that one decision about an order asks of stock. No two have the same [`MoveKind`]. A move may have no
/// units.
pub type Moves = Vec<(Move, UnitsByAccount)>;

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
    /// Reserved units are paid for, and wait to be shipped. This variant and all below it occur only from cluster level 3 on.
    Commit,
    /// Held units are paid for, and wait to be shipped.
    CommitHeld,
    /// Held units stay held, for the order that has replaced their hold.
    Inherit,
    Ship(ShipmentId),
    /// Committed units are for sale again.
    Cancel(RefundId),
    /// Committed units are cancelled, and cannot be sold again.
    WriteOff(RefundId),
    /// The units of a voided shipment are on hand and committed again. Occurs only from cluster level 4 on.
    Unship(ShipmentId),
}

/// Where the units of an account can be. Reserved units count as available here, since a reservation makes no ledger entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pool {
    Available,
    Held,
    Committed,
    /// The units are not on hand.
    Outside,
}

impl MoveKind {
    /// The move for the units that a purchase has reserved.
    #[must_use]
    pub const fn of_reserved(is_hold: bool, ship: bool) -> Self {
        match (is_hold, ship) {
            (true, _) => Self::Hold,
            (false, true) => Self::Commit,
            (false, false) => Self::Sell,
        }
    }

    /// The move for held units that are paid for.
    #[must_use]
    pub const fn of_captured(ship: bool) -> Self {
        if ship { Self::CommitHeld } else { Self::Capture }
    }

    /// The pool that the units leave, and the pool that they enter.
    #[must_use]
    pub const fn route(&self) -> (Pool, Pool) {
        use Pool::{Available, Committed, Held, Outside};
        match self {
            Self::Sell => (Available, Outside),
            Self::Hold => (Available, Held),
            Self::Commit => (Available, Committed),
            Self::Capture => (Held, Outside),
            Self::CommitHeld => (Held, Committed),
            Self::Inherit => (Held, Held),
            Self::Release => (Held, Available),
            Self::Ship(_) | Self::WriteOff(_) => (Committed, Outside),
            Self::Cancel(_) => (Committed, Available),
            Self::Restock(_) => (Outside, Available),
            Self::Unship(_) => (Outside, Committed),
        }
    }

    /// How each moved unit changes the number of units in `pool`: by 1, 0 or -1.
    #[must_use]
    pub const fn sign(&self, pool: Pool) -> i128 {
        let (from, to) = self.route();
        (to as u8 == pool as u8) as i128 - (from as u8 == pool as u8) as i128
    }

    /// How each moved unit changes the item, as the pair (change of units on hand, change of held units).
    #[must_use]
    pub const fn signs(&self) -> (i128, i128) {
        (-self.sign(Pool::Outside), self.sign(Pool::Held))
    }

    /// Whether the move records that its units were paid for. A shipment does not count, since its units were paid for
    /// earlier.
    #[must_use]
    pub const fn is_sale(&self) -> bool {
        matches!(self, Self::Sell | Self::Capture | Self::Commit | Self::CommitHeld)
    }
}

impl Move {
    /// The first move of an order without `ship`, which sells or holds the units that its purchase has reserved.
    #[must_use]
    pub const fn first(order: OrderName, is_hold: bool) -> Self {
        Self { order, version: 1, kind: MoveKind::of_reserved(is_hold, false) }
    }

    /// The two moves that stock makes for a new order. The first is for the units that the purchase reserved. The
    /// second is for any units that the order took over from a hold that it replaces.
    #[must_use]
    pub fn of_placed(order: &Order) -> [(Self, UnitsByAccount); 2] {
        let is_hold = order.state == OrderState::Held;
        let cause = |kind| Self { order: order.name.clone(), version: 1, kind };
        let reserved = order.lines.iter().map(|line| line.quantity.saturating_sub(line.inherited));
        let of_inherited = if is_hold { MoveKind::Inherit } else { MoveKind::of_captured(order.ship) };
        [
            (cause(MoveKind::of_reserved(is_hold, order.ship)), order.units_of(reserved.enumerate())),
            (cause(of_inherited), order.inherited_units()),
        ]
    }

    /// The cause to record when `kassa recover` corrects an account's units. No order has asked for that change, so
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
