//! What the checkout machine is asked, and what it answers.

use super::Units;
use crate::ledger::Move;
use crate::payment::{CartRef, Charge, Place};
use crate::stock::Purpose;
use kassa_contract::money::Money;
use kassa_contract::orders::{Purchase, Terms};
use kassa_contract::request::{OrderId, Outcome, Refusal};
use kassa_protocols::ids::{OpId, ShardNo, TxnId};
use kassa_protocols::time::{Span, Time};
use std::sync::Arc;

/// What a checkout sells.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Subject {
    /// An order of the routes under `/orders`. Its lines may change until it is charged.
    Cart(CartRef),
    Purchase(Arc<Purchase>),
}

impl Subject {
    #[must_use]
    pub const fn cart(&self) -> Option<&CartRef> {
        if let Self::Cart(cart) = self { Some(cart) } else { None }
    }

    #[must_use]
    pub fn purpose(&self) -> Purpose {
        match self {
            Self::Cart(cart) => Purpose::Cart(cart.order.clone()),
            Self::Purchase(it) => {
                Purpose::Order(Move::first(it.name.clone(), matches!(it.terms, Terms::Hold { .. })).into())
            }
        }
    }
}

/// A request to check an order out; `R` is who made it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Checkout<R> {
    pub subject: Subject,
    /// The charge is stored under it.
    pub key: OpId,
    pub requester: R,
    /// The client waits until then.
    pub deadline: Time,
    /// When it began to reserve, or to charge.
    pub since: Time,
}

/// What to do next; in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step<R> {
    /// Send it to the stock shard's leader; with `wait` it queues for its turn.
    Reserve {
        shard: ShardNo,
        txn: TxnId,
        units: Units,
        wait: bool,
    },
    Release {
        shard: ShardNo,
        txn: TxnId,
    },
    Confirm {
        shard: ShardNo,
        txn: TxnId,
    },
    /// The stock shard's watermark has passed units that the shard may still hold: send it until it is acknowledged.
    Watermark(ShardNo),
    /// Read the order and call [`super::coordinator::Coordinator::begin`].
    Begin {
        checkout: Checkout<R>,
        in_turn: bool,
    },
    /// Every stock shard has granted: read the order again and call [`super::coordinator::Coordinator::charge`].
    Granted {
        txn: TxnId,
        order: OrderId,
    },
    /// Propose the charge. Its outcome is the decision.
    Charge {
        charge: Charge,
        /// How long it took to reserve.
        reserved_in: Span,
    },
    /// The same for a purchase. The time in `place` is yet to be set.
    Place {
        place: Place,
        reserved_in: Span,
    },
    /// Nothing is held. Tell the refusal after a round of reads, if it is still true.
    Refuse {
        checkout: Checkout<R>,
        refusal: Refusal,
    },
    /// Nothing is held. It was paid before.
    Paid {
        checkout: Checkout<R>,
        total: Money,
    },
    /// Tell the outcome. Nothing is held, unless the outcome is unknown.
    Respond {
        checkout: Checkout<R>,
        outcome: Outcome,
    },
    /// Every stock shard has confirmed: `Finished` may be proposed.
    Finished(TxnId),
}

/// What follows once everything is given back, if the transaction still has a checkout.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Then {
    Again,
    Refuse(Refusal),
    Paid(Money),
    Respond(Outcome),
}
