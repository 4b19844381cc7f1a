//! Finding orders: what a search asks for, and the indexes that a payment shard keeps for searches.

use crate::ids::{ItemId, OrderId};
use crate::level::Level;
use crate::money::SignedMoney;
use crate::orders::{Fulfilment, Order, OrderState, Ref};
use crate::time::LedgerTime;
use serde::{Deserialize, Serialize};

/// The conditions of a search. An order has to meet all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderFilter {
    pub id: Option<OrderId>,
    pub reference: Option<String>,
    pub awaits: Option<Awaited>,
    /// The order was created at or after this time.
    pub from: Option<LedgerTime>,
    /// The order was created before this time.
    pub to: Option<LedgerTime>,
}

impl OrderFilter {
    #[must_use]
    pub fn matches(&self, order: &Order) -> bool {
        self.id.as_ref().is_none_or(|id| *id == order.name.id)
            && (self.reference.is_none() || self.reference == order.reference)
            && self.awaits.is_none_or(|awaited| awaited.is_awaited_by(order))
            && self.from.is_none_or(|from| from <= order.created_at)
            && self.to.is_none_or(|to| order.created_at < to)
    }
}

/// A filter, together with the options that later cluster levels have added to searches.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderSearch {
    pub filter: OrderFilter,
    pub oldest_first: bool,
    /// The order holds units of this item, or has some left to ship.
    pub sku: Option<ItemId>,
    /// Somebody owes money on the order. Released cursors have the fields above, so a cursor says this by its variant.
    #[serde(skip)]
    pub is_outstanding: bool,
}

impl OrderSearch {
    #[must_use]
    pub fn matches(&self, order: &Order) -> bool {
        let waits_with = |sku: &ItemId| {
            let mut lines =
                order.lines.iter().zip(order.progress()).filter(|(line, _)| line.stock && line.sku == *sku);
            lines.any(|(_, progress)| order.state == OrderState::Held || progress.committed > 0)
        };
        self.filter.matches(order)
            && self.sku.as_ref().is_none_or(waits_with)
            && (!self.is_outstanding || Awaited::Money.is_awaited_by(order))
    }

    /// The narrowest index that lists all matching orders.
    #[must_use]
    pub fn index(&self) -> OrderIndex {
        let OrderFilter { reference, id, awaits, .. } = &self.filter;
        match (reference, id, self.is_outstanding.then_some(Awaited::Money).or(*awaits)) {
            (Some(reference), ..) => OrderIndex::Reference(reference.clone()),
            (None, Some(id), _) => OrderIndex::Id(id.clone()),
            (None, None, Some(awaited)) => OrderIndex::Open(awaited),
            (None, None, None) => OrderIndex::All,
        }
    }

    /// The lowest cluster level at which all pods understand the search.
    #[must_use]
    pub const fn level(&self) -> Level {
        if self.is_outstanding {
            Level::DEBTS
        } else if self.oldest_first || self.sku.is_some() {
            Level::CORRECTIONS
        } else {
            Level::COMMERCE
        }
    }
}

/// What an open order waits for. The numbers are part of stored keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Awaited {
    /// The order's units are held until the customer pays.
    Payment = 0,
    /// The order is paid, and has units left to ship.
    Shipment = 1,
    /// The order is paid, and the customer or the shop owes money on it. Occurs only from cluster level 7 on.
    Money = 2,
}

impl Awaited {
    pub const ALL: [Self; 3] = [Self::Payment, Self::Shipment, Self::Money];

    #[must_use]
    pub fn is_awaited_by(self, order: &Order) -> bool {
        match self {
            Self::Payment => order.state == OrderState::Held,
            Self::Shipment => matches!(order.fulfilment(), Some(Fulfilment::Open | Fulfilment::Partial)),
            Self::Money => order.outstanding() != SignedMoney::ZERO,
        }
    }
}

/// Selects one of a payment shard's sorted lists of orders.
///
/// Order ids and payment references are indexed by their hashes. If hashes collide, a list also has orders that do not
/// match.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum OrderIndex {
    All,
    Id(OrderId),
    Reference(String),
    Open(Awaited),
}

/// An order's place in every index: its creation time with all bits inverted, and its [`Ref`]. So the newest order sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SortKey(pub [u8; 32]);

impl SortKey {
    /// Sorts before every order.
    pub const MIN: Self = Self([0; 32]);
    /// Sorts after every order.
    pub const MAX: Self = Self([u8::MAX; 32]);

    #[must_use]
    pub fn new(created_at: LedgerTime, order: Ref) -> Self {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&(!created_at.0).to_be_bytes());
        bytes[8..].copy_from_slice(&order.0);
        Self(bytes)
    }

    /// The highest key that an order created at `time` can have. Newer orders sort first, so all keys above this one
    /// belong to older orders.
    #[must_use]
    pub fn last_at(time: LedgerTime) -> Self {
        Self::new(time, Self::MAX.order())
    }

    #[must_use]
    pub const fn created_at(&self) -> LedgerTime {
        LedgerTime(!u64::from_be_bytes(self.0.as_chunks().0[0]))
    }

    #[must_use]
    pub const fn order(&self) -> Ref {
        Ref(*self.0.last_chunk().expect("a key is longer than a ref"))
    }
}
