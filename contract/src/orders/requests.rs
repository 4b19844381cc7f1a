//! What a purchase, a refund and a shipment ask for.

use super::{Fingerprint, Metadata, OrderName, RefundId, ShipmentId, UnitsByAccount, sum_by_account};
use crate::currency::Currency;
use crate::extensible;
use crate::ids::{ItemId, OrderId};
use crate::items::LocationId;
use crate::money::Money;
use serde::{Deserialize, Serialize};

extensible! {
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    pub struct Purchase {
        pub name: OrderName,
        pub lines: Vec<PurchaseLine>,
        pub discount: Money,
        pub expected_total: Option<Money>,
        pub terms: Terms,
    }
    struct PurchaseAdded {
        pub currency: Option<Currency>,
        /// The currency's number of decimals, as the pod that took the request has looked it up.
        pub decimals: u8,
        /// Whether the lines' prices contain their tax.
        pub tax_included: bool,
        /// Whether paid units stay on hand until they are shipped.
        pub ship: bool,
        pub metadata: Metadata,
        /// The part of an external order's total that the wallet pays.
        pub wallet_part: Money,
        /// A hold of the same customer, whose units this purchase takes over.
        pub replaces: Option<OrderId>,
    }
}

extensible! {
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    pub struct PurchaseLine {
        pub sku: ItemId,
        pub quantity: u64,
        /// Without one, the line gets the item's price when its units are reserved.
        pub unit_price: Option<Money>,
        /// A line without stock, such as postage, needs no item.
        pub stock: bool,
    }
    struct PurchaseLineAdded {
        /// Like `tax`, this is for the whole line, and needs a currency.
        pub discount: Money,
        pub tax: Money,
        pub location: LocationId,
        /// The most units of the SKU that the customer may have in held and paid orders with a limit.
        pub limit: Option<u64>,
    }
}

/// How and when a purchase is paid.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Terms {
    #[default]
    Wallet,
    /// An outside provider has taken the money already.
    External { reference: Option<String> },
    /// The units wait for an outside provider.
    Hold { seconds: u32 },
}

impl Purchase {
    /// The units that the purchase needs of each stock account, which may be on several lines.
    #[must_use]
    pub fn units(&self) -> UnitsByAccount {
        let stocked = self.lines.iter().filter(|line| line.stock);
        sum_by_account(stocked.map(|line| (line.sku.at(&line.location), line.quantity)))
    }

    /// The hash by which a repeat is recognized. The client did not send `decimals`, and a later table of currencies may
    /// change them, so they do not count.
    #[must_use]
    pub fn fingerprint(&self) -> Fingerprint {
        if self.decimals == 0 {
            Fingerprint::of(self)
        } else {
            Fingerprint::of(&Self { decimals: 0, ..self.clone() })
        }
    }

    /// The name of the hold that the purchase replaces.
    #[must_use]
    pub fn replaced(&self) -> Option<OrderName> {
        self.replaces.clone().map(|id| OrderName { customer: self.name.customer.clone(), id })
    }
}

extensible! {
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    pub struct RefundRequest {
        pub id: RefundId,
        pub lines: Vec<(LineName, Returned)>,
        /// Without an amount, the refund is worth what [`super::Order::value_of`] says of its lines.
        pub amount: Option<Money>,
        pub reason: String,
    }
    struct RefundRequestAdded {
        /// The tax that `amount` contains.
        pub tax: Option<Money>,
        /// Cancels units that have not been shipped. Without `lines`, all such units are cancelled.
        pub unshipped: bool,
        /// Makes the whole refund store credit.
        pub to_wallet: bool,
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum LineName {
    /// From 0.
    Index(u64),
    /// The SKU must be on exactly one line.
    Sku(ItemId),
}

/// The units of one line that a refund is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Returned {
    pub quantity: u64,
    /// Whether the units are for sale again.
    pub restock: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ShipmentRequest {
    pub id: ShipmentId,
    /// The units to ship of each line. Without lines, all committed units are shipped.
    pub lines: Vec<(LineName, u64)>,
    /// The carrier's tracking number, for example.
    pub reference: Option<String>,
}
