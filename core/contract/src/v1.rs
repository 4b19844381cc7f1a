//! The operations of `/v1` on items, customers and orders, free of HTTP. Lists, statements and the feed are in [`crate::ledger`].

use crate::currency::{Amounts, Currency};
use crate::extensible;
use crate::ids::{ID_BYTES_MAX, ItemId, OrderId, UserId};
use crate::items::LocationId;
use crate::ledger::{Account, Balance, LedgerTime};
use crate::level::Level;
use crate::money::{Money, SignedMoney};
use crate::orders::{
    Actor, CorrectionRequest, Fingerprint, Locator, Order, OrderName, OrderState, PaymentRequest, Purchase,
    RefundRequest, ShipmentRequest,
};
use kassa_protocols::ids::OpId;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The longest reason, reference or name, in bytes.
pub const TEXT_BYTES_MAX: usize = 256;
/// The most rows of a bulk request, and the most lines of all its orders together.
pub const ROWS_MAX: usize = 128;
pub const BULK_LINES_MAX: usize = 8_192;

/// The largest order that is included in an answer. A larger one is fetched separately.
const ANSWERED_BYTES_MAX: usize = 16 << 10;

/// The caller's id of an adjustment, unique for its account.
pub type AdjustmentId = SmolStr;

/// Checks an id that a shop has chosen.
///
/// # Errors
/// The reason why the id is invalid, worded to follow "the id".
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
    /// Marks a held order as paid, optionally with the payment provider's reference.
    Capture(Locator, Option<String>),
    Release(Locator),
    Refund(Locator, RefundRequest),
    Ship(Locator, ShipmentRequest),
    /// Moves the end of a hold to this time, unless the hold ends later already.
    Extend(Locator, LedgerTime),
    Correct(Locator, CorrectionRequest),
    RecordPayment(Locator, PaymentRequest),
}

extensible! {
    /// Creates or changes an item, and may adjust its stock in the same step.
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    pub struct ItemRow {
        pub sku: ItemId,
        pub price: Money,
        /// Applies the change only if the item has this version. An item that does not exist has version 0.
        pub if_version: Option<u64>,
        pub adjustment: Option<StockAdjustment>,
    }
    struct ItemRowAdded {
        /// The request does not set the item's price without a currency. That price stays as it is, and `price` is
        /// ignored.
        pub keeps_price: bool,
        /// Replaces all prices in named currencies.
        pub prices: Option<Amounts>,
        pub for_sale: Option<bool>,
        /// Locations that the item is to have, besides those that it has already.
        pub locations: BTreeSet<LocationId>,
    }
    #[since(CORRECTIONS)]
    struct ItemRowAdded4 {
        /// Replaces the item's name. An empty name removes it.
        pub name: Option<String>,
        /// The actor of the whole row, including its adjustment.
        pub actor: Option<Actor>,
    }
}

extensible! {
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    pub struct StockAdjustment {
        pub id: AdjustmentId,
        pub units: Recount,
        pub reason: String,
        pub if_version: Option<u64>,
    }
    struct StockAdjustmentAdded {
        /// The location whose units change. `if_version` is compared with this location's version.
        pub location: LocationId,
        /// Makes the adjustment a transfer: the added units are taken from this other location.
        pub from: Option<LocationId>,
    }
    #[since(CORRECTIONS)]
    struct StockAdjustmentAdded4 {
        pub actor: Option<Actor>,
    }
}

impl StockAdjustment {
    /// The hash by which a repeated request is recognized. A repeat may have another actor.
    #[must_use]
    pub fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&Self { actor: None, ..self.clone() })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Recount {
    By(i64),
    /// Sets the units on hand.
    To(u64),
}

impl Default for Recount {
    fn default() -> Self {
        Self::By(0)
    }
}

extensible! {
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    pub struct WalletAdjustment {
        pub id: AdjustmentId,
        /// In 10^-18 units of money.
        pub delta: i128,
        pub reason: String,
    }
    struct WalletAdjustmentAdded {
        pub currency: Option<Currency>,
    }
    #[since(CORRECTIONS)]
    struct WalletAdjustmentAdded4 {
        pub actor: Option<Actor>,
    }
}

impl WalletAdjustment {
    /// The hash by which a repeated request is recognized. A repeat may have another actor.
    #[must_use]
    pub fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&Self { actor: None, ..self.clone() })
    }
}

extensible! {
    /// What an adjustment did to its account.
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    pub struct Adjustment {
        pub id: AdjustmentId,
        /// The change in [`Balance::value`].
        pub delta: i128,
        pub reason: String,
        pub request: Fingerprint,
    }
    struct AdjustmentAdded {
        /// The currency, if a wallet's adjustment names one. `delta` then changes the balance in that currency.
        pub currency: Option<Currency>,
    }
}

extensible! {
    /// An adjustment with the rest of its ledger entry.
    #[derive(Clone, PartialEq, Eq, Hash)]
    pub struct Adjusted {
        pub account: SmolStr,
        pub time: LedgerTime,
        pub version: u64,
        pub balance: Balance,
        pub adjustment: Adjustment,
    }
    struct AdjustedAdded {
        pub committed: u64,
        /// The wallet's new balance in the adjustment's named currency.
        pub currency_balance: Money,
    }
    #[since(CORRECTIONS)]
    struct AdjustedAdded4 {
        pub actor: Option<Actor>,
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum V1Answer {
    Account(Account),
    Adjusted(Adjusted),
    Order(Order),
    /// The order is too large to include, so the pod that took the request fetches it separately. That pod fetches only
    /// a few at a time, since hundreds of large answers would overflow the link between two pods.
    LargeOrder(OrderName),
}

/// Reasons for refusing a request that are specific to `/v1`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Declined {
    OrderNotFound,
    AdjustmentNotFound,
    /// The [stock account](crate::items) `item` has too few units. `held` counts its units that wait for a payment.
    OutOfStock {
        item: ItemId,
        held: u64,
    },
    /// The id was used for another request.
    IdReused,
    /// `if_version` does not match. The value is the current version.
    VersionMismatch(u64),
    /// `expected_total` does not match. The value is the actual total.
    TotalMismatch(Money),
    /// The order is in this state, and not held: another request has ended the hold, or the order was never held.
    OrderIs(OrderState),
    /// Only a paid order takes refunds, shipments and payments.
    NotPaid(OrderState),
    /// A line of the request is invalid. The strings in this enum are human-readable reasons.
    BadLine(String),
    RefundExceedsOrder(String),
    TooManyRefunds,
    /// A stocktake has counted fewer units than are held or committed. The value is the number of held and committed
    /// units.
    CountBelowHeld(u64),
    ItemBusy,
    /// Too many updates are already queued for one of the order's stock shards.
    StockBehind,
    /// `pointer` is the JSON Pointer of the faulty field. This variant and all below it occur only from cluster level 3 on.
    BadAmount {
        pointer: String,
        why: String,
    },
    NoPrice(ItemId, Option<Currency>),
    /// The customer has balances in as many currencies as a wallet can have.
    TooManyCurrencies,
    NothingToShip(String),
    AlreadyShipped(String),
    NotShipped(String),
    TooManyShipments,
    /// A hold was to be extended to more than a week from now.
    HoldTooLong,
    /// The hold was replaced by the order with this id.
    OrderReplaced(OrderId),
    /// The purchase would exceed the customer's `limit` for the SKU. `has` is the number of units that already count
    /// towards the limit: those in held and paid orders that also set a limit for the SKU, except cancelled units and
    /// those of a hold that the purchase replaces.
    LimitExceeded {
        sku: ItemId,
        limit: u64,
        has: u64,
    },
    NotForSale(ItemId),
    LocationNotFound(ItemId, LocationId),
    TooManyLocations,
    /// This variant and all below it occur only from cluster level 4 on.
    RefundNotFound,
    ShipmentNotFound,
    /// The shipment with this id is voided, so its parcel must not leave.
    ShipmentVoided,
    /// Without the shipment, the customer would have returned more units than were shipped.
    AlreadyReturned(String),
    /// The shipment was allowed beyond the order's limits, and so cannot be voided.
    ShipmentBeyondLimits,
    /// This variant and all below it occur only from cluster level 7 on.
    PaymentExceedsOrder(String),
    /// The order takes only a payment of this amount, which is outstanding.
    TooManyPayments(SignedMoney),
    /// A settled refund and a payment through the provider would record the same money.
    ReferenceUsed(String),
    /// The refund has nothing for the provider to pay.
    NothingToFail,
    /// The order is in doubt, so the request has to say how its amount is divided among the rates of its units.
    TaxesNeeded,
}

impl V1Op {
    /// The lowest cluster level at which all pods understand the operation.
    #[must_use]
    pub fn level(&self) -> Level {
        use V1Op::*;
        match self {
            PutItem(row) => {
                row.adjustment.iter().map(StockAdjustment::own_level).fold(row.own_level(), Level::max)
            }
            AdjustStock(_, adjustment) => adjustment.own_level(),
            PutCustomer(_, Some(adjustment)) | AdjustWallet(_, adjustment) => adjustment.own_level(),
            Purchase(purchase) => purchase.level(),
            Refund(_, refund) => refund.level(),
            FindStockAdjustment(..) | FindWalletAdjustment(..) | FindOrder(_) => Level::LEDGER,
            PutCustomer(_, None) | Capture(..) | Release(_) => Level::LEDGER,
            Ship(_, shipment) => shipment.own_level().max(Level::COMMERCE),
            Extend(..) => Level::COMMERCE,
            Correct(_, request) => request.correction.level(),
            RecordPayment(..) => Level::DEBTS,
        }
    }

    #[must_use]
    pub const fn actor(&self) -> Option<&Actor> {
        use V1Op::*;
        match self {
            PutItem(ItemRow { actor, .. })
            | AdjustStock(_, StockAdjustment { actor, .. })
            | PutCustomer(_, Some(WalletAdjustment { actor, .. }))
            | AdjustWallet(_, WalletAdjustment { actor, .. })
            | Refund(_, RefundRequest { actor, .. })
            | Ship(_, ShipmentRequest { actor, .. })
            | RecordPayment(_, PaymentRequest { actor, .. })
            | Correct(_, CorrectionRequest { actor, .. }) => actor.as_ref(),
            FindStockAdjustment(..) | FindWalletAdjustment(..) | FindOrder(_) => None,
            PutCustomer(_, None) | Purchase(_) | Capture(..) | Release(_) | Extend(..) => None,
        }
    }

    /// A copy of the operation with this actor. `None` for an operation that records no actor, such as a purchase.
    #[must_use]
    pub fn with_actor(&self, actor: Option<Actor>) -> Option<Self> {
        use V1Op::*;
        Some(match self {
            PutItem(row) => PutItem(ItemRow { actor, ..row.clone() }),
            AdjustStock(sku, it) => AdjustStock(sku.clone(), StockAdjustment { actor, ..it.clone() }),
            PutCustomer(id, Some(it)) => {
                PutCustomer(id.clone(), Some(WalletAdjustment { actor, ..it.clone() }))
            }
            AdjustWallet(id, it) => AdjustWallet(id.clone(), WalletAdjustment { actor, ..it.clone() }),
            Refund(order, it) => Refund(order.clone(), RefundRequest { actor, ..it.clone() }),
            Ship(order, it) => Ship(order.clone(), ShipmentRequest { actor, ..it.clone() }),
            Correct(order, it) => Correct(order.clone(), CorrectionRequest { actor, ..it.clone() }),
            RecordPayment(order, it) => RecordPayment(order.clone(), PaymentRequest { actor, ..it.clone() }),
            FindStockAdjustment(..) | FindWalletAdjustment(..) | FindOrder(_) => return None,
            PutCustomer(_, None) | Purchase(_) | Capture(..) | Release(_) | Extend(..) => return None,
        })
    }

    #[must_use]
    pub const fn is_read(&self) -> bool {
        matches!(self, Self::FindStockAdjustment(..) | Self::FindWalletAdjustment(..) | Self::FindOrder(_))
    }

    /// The key by which a leader recognizes a repeat of the operation. It is a hash of the operation without its actor.
    /// `PutItem` has no id of its own, so its hash also covers the request's idempotency key.
    #[must_use]
    pub fn key(&self, of_request: OpId) -> OpId {
        let of_request = matches!(self, Self::PutItem(_)).then_some(of_request);
        let anonymous = self.actor().and_then(|_| self.with_actor(None));
        OpId(u128::from_be_bytes(Fingerprint::of(&(of_request, anonymous.as_ref().unwrap_or(self))).0))
    }
}

impl From<Order> for V1Answer {
    fn from(order: Order) -> Self {
        if order.bytes() > ANSWERED_BYTES_MAX { Self::LargeOrder(order.name) } else { Self::Order(order) }
    }
}
