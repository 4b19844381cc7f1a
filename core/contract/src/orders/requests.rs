//! What a purchase, a refund and a shipment ask for.

use super::{
    Actor, Fingerprint, Metadata, OrderName, Payment, RefundId, ShipmentId, UnitsByAccount, sum_by_account,
};
use crate::currency::Currency;
use crate::extensible;
use crate::ids::{ItemId, OrderId};
use crate::items::LocationId;
use crate::level::Level;
use crate::money::Money;
use crate::taxes::{AskedPart, TaxRate, TaxRegion};
use crate::time::LedgerTime;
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
        /// The part of the total that the wallet pays, if an outside provider takes the rest or the rest is invoiced.
        pub wallet_part: Money,
        /// An unpaid order of the same customer, whose held units this purchase takes over.
        pub replaces: Option<OrderId>,
    }
    #[since(TAX_RATES)]
    struct PurchaseAdded6 {
        pub tax_region: Option<TaxRegion>,
        /// Whether the lines give their taxes beside their rates. Otherwise kassa computes the tax of a line that has a rate.
        pub has_own_taxes: bool,
    }
}

extensible! {
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    pub struct PurchaseLine {
        pub sku: ItemId,
        pub quantity: u64,
        /// If `None`, the line gets the price that the item has when its units are reserved.
        pub unit_price: Option<Money>,
        /// Whether the line takes units from stock. If not, as for postage, its SKU need not exist.
        pub stock: bool,
    }
    struct PurchaseLineAdded {
        /// The discount on the whole line, not on each unit. The same goes for `tax`. Both are allowed only if the
        /// purchase names a currency.
        pub discount: Money,
        pub tax: Money,
        pub location: LocationId,
        /// The most units of this SKU that the customer may buy. The customer's other held and paid orders count too,
        /// if they also set a limit for the SKU.
        pub limit: Option<u64>,
    }
    #[since(TAX_RATES)]
    struct PurchaseLineAdded6 {
        /// Either all lines have a rate, or none. Rates need a currency.
        pub tax_rate: Option<TaxRate>,
    }
}

/// How and when a purchase is paid.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Terms {
    #[default]
    Wallet,
    /// An outside provider has taken the money already.
    External { reference: Option<String> },
    /// The units are held for `seconds`, while the customer pays through an outside provider.
    Hold { seconds: u32 },
    /// The sale counts at once, and the customer owes what the wallet does not pay. Occurs only from cluster level 7 on.
    Invoice { reference: Option<String>, due_at: Option<LedgerTime> },
}

impl Terms {
    #[must_use]
    pub const fn payment(&self) -> Payment {
        match self {
            Self::Wallet => Payment::Wallet,
            Self::External { .. } | Self::Hold { .. } => Payment::External,
            Self::Invoice { .. } => Payment::Invoice,
        }
    }
}

impl Purchase {
    /// The lowest cluster level at which all pods understand the purchase.
    #[must_use]
    pub fn level(&self) -> Level {
        let of_line = |line: &PurchaseLine| line.tax_rate.map_or(line.own_level(), TaxRate::level);
        self.lines.iter().map(of_line).fold(self.own_level().max(self.terms.payment().level()), Level::max)
    }

    /// The units that the purchase needs from each stock account. Lines with the same account are added up.
    #[must_use]
    pub fn units(&self) -> UnitsByAccount {
        let stocked = self.lines.iter().filter(|line| line.stock);
        sum_by_account(stocked.map(|line| (line.sku.at(&line.location), line.quantity)))
    }

    /// The hash by which a repeated request is recognized.
    ///
    /// The hash leaves out `decimals`, which comes from the pod's table of currencies and not from the client.
    /// Otherwise a repeat would look like a different request after a release had changed that table.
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
        /// The amount to refund. If `None`, [`super::Order::value_of`] computes it from the lines.
        pub amount: Option<Money>,
        pub reason: String,
    }
    struct RefundRequestAdded {
        /// The tax that `amount` contains.
        pub tax: Option<Money>,
        /// Cancels units that have not been shipped. Without `lines`, all such units are cancelled.
        pub unshipped: bool,
        /// Pays all that is not offset into the customer's wallet, even if the order was paid through an outside provider.
        pub to_wallet: bool,
    }
    #[since(CORRECTIONS)]
    struct RefundRequestAdded4 {
        /// Records money that the provider has already given back, as in a chargeback.
        pub settled: bool,
        /// The provider's id of a settled refund.
        pub reference: Option<String>,
        /// Refuses a new refund unless the order has this version.
        pub if_version: Option<u64>,
        pub actor: Option<Actor>,
    }
    #[since(TAX_RATES)]
    struct RefundRequestAdded6 {
        /// The rates to which the money goes. `amount` must be the sum of these parts.
        pub taxes: Vec<AskedPart>,
    }
}

impl RefundRequest {
    /// The lowest cluster level at which all pods understand the request.
    #[must_use]
    pub fn level(&self) -> Level {
        self.taxes.iter().map(|part| part.rate.level()).fold(self.own_level(), Level::max)
    }

    /// The hash by which a repeated request is recognized. A repeat may have another `if_version` and another actor.
    #[must_use]
    pub fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&Self { if_version: None, actor: None, ..self.clone() })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum LineName {
    /// The line's position in the order, counted from 0.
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

extensible! {
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    pub struct ShipmentRequest {
        pub id: ShipmentId,
        /// The units to ship of each line. Without lines, all paid units that still await shipment are shipped.
        pub lines: Vec<(LineName, u64)>,
        /// The carrier's tracking number, for example.
        pub reference: Option<String>,
    }
    #[since(CORRECTIONS)]
    struct ShipmentRequestAdded4 {
        /// Refuses a new shipment unless the order has this version.
        pub if_version: Option<u64>,
        pub actor: Option<Actor>,
    }
}

impl ShipmentRequest {
    /// The hash by which a repeated request is recognized. A repeat may have another `if_version` and another actor.
    #[must_use]
    pub fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&Self { if_version: None, actor: None, ..self.clone() })
    }
}
