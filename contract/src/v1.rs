//! The operations of `/v1` on items, customers and orders, free of HTTP. Lists, statements and the feed are in [`crate::ledger`].

use crate::ids::{ID_BYTES_MAX, ItemId, UserId};
use crate::ledger::{Account, Balance, LedgerTime};
use crate::level::Level;
use crate::money::Money;
use crate::orders::{Fingerprint, Locator, Order, OrderName, OrderState, Purchase, RefundRequest};
use kassa_protocols::ids::OpId;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;
use std::sync::Arc;

/// The longest reason or reference, in bytes.
pub const TEXT_BYTES_MAX: usize = 256;
/// The most rows of a bulk request, and the most lines of all its orders together.
pub const ROWS_MAX: usize = 128;
pub const BULK_LINES_MAX: usize = 8_192;

/// An answer has an order of up to this size.
const ANSWERED_BYTES_MAX: usize = 16 << 10;

/// The caller's id of an adjustment, unique for its account.
pub type AdjustmentId = SmolStr;

/// Checks an id that a shop has chosen.
///
/// # Errors
/// What is wrong, as the end of a sentence about the id.
pub fn check_id(id: &str) -> Result<(), &'static str> {
    if id.is_empty() {
        Err("is empty: an id has 1 to 128 bytes")
    } else if id.len() > ID_BYTES_MAX {
        Err("is over 128 bytes long: send a shorter id")
    } else if id.chars().any(char::is_control) {
        Err("has a control character: send an id without one")
    } else if id.split('/').any(|part| matches!(part, "." | "..")) {
        Err("is or has `.` or `..` between slashes, which proxies and clients resolve: send another id")
    } else {
        Ok(())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum V1Op {
    PutItem(ItemRow),
    AdjustStock(ItemId, StockAdjustment),
    FindStockAdjustment(ItemId, AdjustmentId),
    PutCustomer(UserId, Option<WalletAdjustment>),
    AdjustWallet(UserId, WalletAdjustment),
    FindWalletAdjustment(UserId, AdjustmentId),
    Purchase(Arc<Purchase>),
    FindOrder(Locator),
    /// With the provider's reference.
    Capture(Locator, Option<String>),
    Release(Locator),
    Refund(Locator, RefundRequest),
}

/// Creates an item or sets its price, and may adjust its stock in the same step.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ItemRow {
    pub sku: ItemId,
    pub price: Money,
    /// An item that does not exist has version 0.
    pub if_version: Option<u64>,
    pub adjustment: Option<StockAdjustment>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StockAdjustment {
    pub id: AdjustmentId,
    pub units: Recount,
    pub reason: String,
    pub if_version: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Recount {
    By(i64),
    /// Sets the units on hand.
    To(u64),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct WalletAdjustment {
    pub id: AdjustmentId,
    /// In 10^-18 units of money.
    pub delta: i128,
    pub reason: String,
}

/// What an adjustment did to its account.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Adjustment {
    pub id: AdjustmentId,
    /// Of [`Balance::value`].
    pub delta: i128,
    pub reason: String,
    pub request: Fingerprint,
}

/// An adjustment with the rest of its ledger entry.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Adjusted {
    pub account: SmolStr,
    pub time: LedgerTime,
    pub version: u64,
    pub balance: Balance,
    pub adjustment: Adjustment,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum V1Answer {
    Account(Account),
    Adjusted(Adjusted),
    Order(Order),
    /// The pod of the request fetches this order by itself, a few at a time. This forbids: hundreds of short requests get long
    /// answers, which overflow the link between two pods.
    LargeOrder(OrderName),
}

/// Why an operation of `/v1` changed nothing, where the older refusals cannot say it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Declined {
    OrderNotFound,
    AdjustmentNotFound,
    /// With the item's units that wait for a payment.
    OutOfStock {
        item: ItemId,
        held: u64,
    },
    /// The id was used for another request.
    IdReused,
    /// With the item's version.
    VersionMismatch(u64),
    /// With the order's total.
    TotalMismatch(Money),
    /// Another request has ended the hold, or the order never was one.
    OrderIs(OrderState),
    /// Only a paid order can be refunded.
    NotPaid(OrderState),
    /// The texts are for people.
    BadLine(String),
    RefundExceedsOrder(String),
    TooManyRefunds,
    /// With the units that are held.
    CountBelowHeld(u64),
    ItemBusy,
    /// The outbox has no room for a stock shard of the order.
    StockBehind,
}

impl V1Op {
    /// The lowest cluster level at which all pods understand the operation.
    pub(crate) const fn level(&self) -> Level {
        use V1Op::*;
        match self {
            PutItem(_) | AdjustStock(..) | FindStockAdjustment(..) => Level::LEDGER,
            PutCustomer(..) | AdjustWallet(..) | FindWalletAdjustment(..) => Level::LEDGER,
            Purchase(_) | FindOrder(_) | Capture(..) | Release(_) | Refund(..) => Level::LEDGER,
        }
    }

    #[must_use]
    pub const fn is_read(&self) -> bool {
        matches!(self, Self::FindStockAdjustment(..) | Self::FindWalletAdjustment(..) | Self::FindOrder(_))
    }

    /// The key under which a leader admits the operation. A change of price has no id of its own, so the request's idempotency
    /// key counts too. All others are the same operation whenever they are sent.
    #[must_use]
    pub fn key(&self, of_request: OpId) -> OpId {
        let of_request = matches!(self, Self::PutItem(_)).then_some(of_request);
        OpId(u128::from_be_bytes(Fingerprint::of(&(of_request, self)).0))
    }
}

impl From<Order> for V1Answer {
    fn from(order: Order) -> Self {
        if order.bytes() > ANSWERED_BYTES_MAX { Self::LargeOrder(order.name) } else { Self::Order(order) }
    }
}
