//! The entries of a ledger. Each entry includes the new state of what it changed (the after-image), so the ledger is
//! also a redo log.

use super::moves::{Move, Pool};
use super::orders::{Decision, OrderEvent};
use crate::batch::BatchRecord;
use crate::receipt::{CartPayment, Receipt};
use kassa_contract::currency::Currency;
use kassa_contract::extensible;
use kassa_contract::items::Listing;
use kassa_contract::ledger::{AccountId, Balance, LedgerTime, Position, Sales};
use kassa_contract::money::Money;
use kassa_contract::orders::{Actor, Order, OrderName, OrderState};
use kassa_contract::request::{ItemId, OrderId, UserId};
use kassa_contract::v1::Adjustment;
use kassa_protocols::ids::{Incarnation, TxnId};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use std::convert::Infallible;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub time: LedgerTime,
    pub body: Body,
}

/// The content of a ledger entry. The feed of events that clients follow shows only `Posting`, `Batch` and `Fork`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body {
    Posting(Posting),
    Batch(BatchRecord),
    /// A cart was removed, or its edits were compacted into lines. The cart's user need not exist, so the entry belongs
    /// to no account.
    Cart(UserId, Cart),
    /// A batch of test data had replaced the item since its units were reserved, so the sale changed nothing.
    VoidedSale(ItemId, Sale),
    /// A restore or a forced recovery (`kassa recover`) took place. Written from cluster level 3 on.
    Fork(Fork),
}

/// Marks the point from which a ledger continued after a restore or a recovery. Any entries that the original ledger
/// had after this point are lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fork {
    /// The ledger's new epoch. The epoch changes with each restore or recovery, which tells readers that the positions
    /// they remember may now name other entries.
    pub epoch: u64,
    pub reason: ForkReason,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum ForkReason {
    /// `kassa restore`
    Restore,
    /// `kassa recover`
    Recovery,
}

extensible! {
    /// A change of one account.
    #[derive(Clone, PartialEq, Eq)]
    pub struct Posting {
        pub account: AccountId,
        /// The account's version after this change. The account's first entry has version 1, and each entry adds 1.
        pub version: u64,
        pub previous: Option<Position>,
        /// The balance after the change.
        pub balance: Balance,
        pub change: Change,
    }
    struct PostingAdded {
        /// An item's committed units after the change.
        pub committed: u64,
        /// If the change names a currency, the wallet's new balance in that currency.
        pub currency_balance: Money,
    }
    #[since(CORRECTIONS)]
    struct PostingAdded4 {
        /// Who made the change. The entries of purchases and holds name nobody, nor do stock's moves of an order's units.
        pub actor: Option<Actor>,
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// The ledger records the account's opening balance, or records it anew, as after a batch of test data has reset
    /// the account. `delta` is the difference from the balance in the account's previous entry, or from zero.
    Opened {
        reason: Opening,
        delta: i128,
    },
    UnitsAdded(u64),
    UnitsTaken(u64),
    Sold(Sale),
    FundsAdded(Money),
    FundsTaken(Money),
    Cart(CartEvent, Money, Cart),
    Repriced,
    Adjusted(Adjustment),
    /// An order's first entry.
    Placed(Box<Order>),
    Decided(Box<Decision>),
    /// Stock has moved `units` for an order. `left` counts the requested units that stock
    /// could not move.
    Moved {
        cause: Move,
        units: u64,
        left: u64,
    },
    /// An item's name, its prices in named currencies, its locations or its sale status have changed. This variant and the next
    /// occur only from cluster level 3 on.
    Listed(Box<Listing>),
    /// A transfer has taken units from this location. The next entry is the `Adjusted` of the receiving location.
    Transferred(Adjustment),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum Opening {
    Created,
    /// The account already existed when an upgrade of the cluster started the ledger.
    Upgrade,
    /// A batch of test data has made or reset the account.
    Batch,
    /// `/v1` has used the account for the first time, so no batch resets it any more.
    Kept,
}

/// Links a decision in payment's ledger to the entries in stock's ledgers that carry it out.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Cause {
    Checkout(TxnId),
    /// An order, and the version that the decision gave the order.
    Order(OrderName, u64),
}

/// The units of one item that a checkout took.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sale {
    pub txn: TxnId,
    pub units: u64,
    /// The cart that was checked out. `None` if its payment shard kept no ledger yet when the units were reserved, as
    /// before an upgrade to cluster level 2.
    pub cart: Option<OrderId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CartEvent {
    Prepaid,
    Paid,
    /// The cart was checked out, but the wallet did not change, because the user had paid in advance with `pay`.
    PaidBefore,
    /// A checkout was cancelled.
    Refunded,
    /// Money that was paid in advance for the cart went back to the wallet before any checkout had used it.
    Returned,
}

/// A cart's payment record, without the idempotency keys and the ids of edits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cart {
    pub id: OrderId,
    pub incarnation: Incarnation,
    pub closed: bool,
    pub payments: SmallVec<CartPayment, 1>,
}

impl Cart {
    /// The receipt of the newest checkout.
    #[must_use]
    pub fn receipt(&self) -> Option<&Receipt> {
        self.payments.iter().rev().find_map(|payment| payment.receipt.as_ref())
    }
}

impl Change {
    /// The named currency of the change's amounts.
    #[must_use]
    pub fn currency(&self) -> Option<Currency> {
        match self {
            Self::Adjusted(adjustment) => adjustment.currency,
            Self::Placed(order) => order.currency,
            Self::Decided(decision) => decision.currency,
            Self::Opened { .. } | Self::FundsAdded(_) | Self::FundsTaken(_) | Self::Cart(..) => None,
            Self::UnitsAdded(_) | Self::UnitsTaken(_) | Self::Sold(_) | Self::Moved { .. } => None,
            Self::Repriced | Self::Listed(_) | Self::Transferred(_) => None,
        }
    }

    /// By how much the account's [`Balance::value`] changes. For a wallet, that value is only the money without a
    /// currency, so a change in a currency such as EUR gives 0.
    #[must_use]
    pub fn delta(&self) -> i128 {
        if self.currency().is_some() { 0 } else { self.delta_in_currency() }
    }

    /// By how much the wallet changes in [`Self::currency`]. Without a named currency, this equals [`Self::delta`].
    #[must_use]
    pub fn delta_in_currency(&self) -> i128 {
        match self {
            Self::Opened { delta, .. } => *delta,
            Self::Adjusted(adjustment) | Self::Transferred(adjustment) => adjustment.delta,
            Self::UnitsAdded(units) => *units as i128,
            Self::UnitsTaken(units) | Self::Sold(Sale { units, .. }) => -(*units as i128),
            Self::FundsAdded(amount) | Self::Cart(CartEvent::Refunded | CartEvent::Returned, amount, _) => {
                amount.to_units()
            }
            Self::FundsTaken(amount) | Self::Cart(CartEvent::Prepaid | CartEvent::Paid, amount, _) => {
                -amount.to_units()
            }
            Self::Moved { cause, units, .. } => cause.kind.signs().0 * i128::from(*units),
            Self::Placed(order) => -order.wallet_amount().to_units(),
            Self::Decided(decision) => decision.wallet_delta().0,
            Self::Cart(CartEvent::PaidBefore, ..) | Self::Repriced | Self::Listed(_) => 0,
        }
    }

    /// By how much an item's held units change.
    #[must_use]
    pub fn held_delta(&self) -> i128 {
        self.moved_into(Pool::Held)
    }

    /// By how much an item's committed units change.
    #[must_use]
    pub fn committed_delta(&self) -> i128 {
        self.moved_into(Pool::Committed)
    }

    fn moved_into(&self, pool: Pool) -> i128 {
        let Self::Moved { cause, units, .. } = self else { return 0 };
        cause.kind.sign(pool) * i128::from(*units)
    }

    /// The receipt, if this change records the successful checkout of a cart.
    #[must_use]
    pub fn decision(&self) -> Option<&Receipt> {
        let Self::Cart(CartEvent::Paid | CartEvent::PaidBefore, _, cart) = self else { return None };
        cart.receipt()
    }

    /// The change's contribution to the day's sales and refunds. A void contributes nothing.
    ///
    /// Only amounts without a currency are summed. A sale or refund in a currency such as EUR is counted, but its
    /// amount is left out.
    #[must_use]
    pub fn sales(&self) -> Sales {
        let sales = self.sales_in_currency();
        if self.currency().is_some() {
            Sales { sold: Money::ZERO, refunded: Money::ZERO, ..sales }
        } else {
            sales
        }
    }

    /// Like [`Self::sales`], with sums in [`Self::currency`].
    #[must_use]
    pub fn sales_in_currency(&self) -> Sales {
        let sale = |sold| Sales { sales: 1, sold, ..Sales::default() };
        let refund = |refunded| Sales { refunds: 1, refunded, ..Sales::default() };
        match self {
            Self::Cart(CartEvent::Paid | CartEvent::PaidBefore, amount, _) => sale(*amount),
            Self::Cart(CartEvent::Refunded, amount, _) => refund(*amount),
            Self::Placed(order) if order.state == OrderState::Paid => sale(order.total),
            Self::Decided(decision) => match &decision.event {
                OrderEvent::Captured { .. } => sale(decision.total),
                OrderEvent::Refunded(it) => refund(it.amount),
                OrderEvent::Released | OrderEvent::Expired | OrderEvent::Replaced { .. } => Sales::default(),
                OrderEvent::Extended(_) | OrderEvent::Shipped(_) => Sales::default(),
                OrderEvent::PaymentRecorded(_) | OrderEvent::RefundFailed(_) => Sales::default(),
                OrderEvent::RefundVoided(_)
                | OrderEvent::ShipmentVoided(_)
                | OrderEvent::ShipmentTracked(_) => Sales::default(),
            },
            Self::Cart(..) | Self::Placed(_) | Self::Opened { .. } | Self::Repriced | Self::Adjusted(_) => {
                Sales::default()
            }
            Self::UnitsAdded(_) | Self::UnitsTaken(_) | Self::Sold(_) | Self::Moved { .. } => {
                Sales::default()
            }
            Self::FundsAdded(_) | Self::FundsTaken(_) | Self::Listed(_) | Self::Transferred(_) => {
                Sales::default()
            }
        }
    }
}

impl Entry {
    /// # Errors
    /// If these are not the bytes of an entry.
    pub fn decode(
        stored: &[u8],
    ) -> Result<Self, postcard::DeserializerError<postcard::UnexpectedEnd, Infallible>> {
        postcard::from_bytes(stored)
    }

    #[must_use]
    pub const fn posting(&self) -> Option<&Posting> {
        if let Body::Posting(posting) = &self.body { Some(posting) } else { None }
    }

    /// The id of the item or user that determines the entry's shard. Entries about a batch of test data, a restore or a
    /// recovery have none, since every shard records them.
    #[must_use]
    pub const fn owner(&self) -> Option<&AccountId> {
        match &self.body {
            Body::Posting(Posting { account, .. })
            | Body::Cart(UserId(account), _)
            | Body::VoidedSale(ItemId(account), _) => Some(account),
            Body::Batch(_) | Body::Fork(_) => None,
        }
    }

    /// The user and the cart, if the entry has a cart's payments.
    #[must_use]
    pub const fn cart(&self) -> Option<(&AccountId, &Cart)> {
        match &self.body {
            Body::Posting(Posting { account, change: Change::Cart(_, _, cart), .. })
            | Body::Cart(UserId(account), cart) => Some((account, cart)),
            Body::Posting(_) | Body::Batch(_) | Body::VoidedSale(..) | Body::Fork(_) => None,
        }
    }

    /// The decision that stock has to carry out, if this entry of payment records one.
    #[must_use]
    pub fn decides(&self) -> Option<Cause> {
        let Posting { account, change, .. } = self.posting()?;
        if let Change::Placed(order) = change {
            Some(Cause::Order(order.name.clone(), order.version))
        } else if let Change::Decided(it) = change {
            Some(Cause::Order(
                OrderName { customer: UserId(account.clone()), id: it.order.clone() },
                it.version,
            ))
        } else {
            change.decision().map(|receipt| Cause::Checkout(receipt.txn))
        }
    }

    /// The item, and the decision of payment that an entry of stock carries out.
    #[must_use]
    pub fn carries_out(&self) -> Option<(&AccountId, Cause)> {
        if let Some(Posting { account, change: Change::Moved { cause, .. }, .. }) = self.posting() {
            return Some((account, Cause::Order(cause.order.clone(), cause.version)));
        }
        self.sale().map(|(item, sale)| (item, Cause::Checkout(sale.txn)))
    }

    /// The move of an order's units that an entry of stock records.
    #[must_use]
    pub fn moved(&self) -> Option<&Move> {
        if let Change::Moved { cause, .. } = &self.posting()?.change { Some(cause) } else { None }
    }

    /// The item and the sale, if this entry confirms a reservation.
    #[must_use]
    pub const fn sale(&self) -> Option<(&AccountId, &Sale)> {
        match &self.body {
            Body::Posting(Posting { account, change: Change::Sold(sale), .. }) => Some((account, sale)),
            Body::VoidedSale(item, sale) => Some((&item.0, sale)),
            Body::Posting(_) | Body::Batch(_) | Body::Cart(..) | Body::Fork(_) => None,
        }
    }
}
