//! The orders of `/v1`. `requests` has what clients ask for, and [`crate::pricing`] has the arithmetic of an order's money.

mod corrections;
mod names;
mod payments;
mod requests;

pub use corrections::{Correction, CorrectionRequest, Failure, Tracking, Void};
pub use names::{Fingerprint, Locator, OrderName, Ref};
pub use payments::{PAYMENTS_MAX, PaymentId, PaymentRequest, RecordedPayment, Via};
pub use requests::*;

use crate::currency::Currency;
use crate::extensible;
use crate::ids::{ItemId, OrderId};
use crate::items::{LocationId, StockAccount};
use crate::level::Level;
use crate::money::Money;
use crate::taxes::{RatePart, TaxRate, TaxRegion};
use crate::time::LedgerTime;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;
use std::collections::BTreeMap;

/// The most lines of an order.
pub const LINES_MAX: usize = 2_048;
/// The most refunds of an order, and the most lines of all of them together.
pub const REFUNDS_MAX: usize = 64;
pub const REFUNDED_LINES_MAX: usize = 4_096;
/// The most shipments of an order, and the most lines of all of them together.
pub const SHIPMENTS_MAX: usize = 64;
pub const SHIPPED_LINES_MAX: usize = 4_096;
/// The most pairs in an order's metadata, and the most bytes of all keys and values together.
pub const METADATA_PAIRS_MAX: usize = 16;
pub const METADATA_BYTES_MAX: usize = 1_024;
/// The longest hold: a week.
pub const HOLD_SECONDS_MAX: u32 = 604_800;

/// The caller's id of a refund, unique in its order.
pub type RefundId = SmolStr;
/// The caller's id of a shipment, unique in its order.
pub type ShipmentId = SmolStr;
/// The name of the token with which a change was made.
pub type Actor = SmolStr;
/// The shop's own notes on an order.
pub type Metadata = BTreeMap<String, String>;
/// A number of units for each [stock account](crate::items).
pub type UnitsByAccount = BTreeMap<StockAccount, u64>;

extensible! {
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    pub struct Order {
        pub name: OrderName,
        pub state: OrderState,
        /// How many entries the order has in its customer's ledger.
        pub version: u64,
        /// `None` for a tombstone, which a request to release an unknown order leaves. A late purchase with this id is refused.
        pub payment: Option<Payment>,
        pub reference: Option<String>,
        pub lines: Vec<Line>,
        pub discount: Money,
        pub total: Money,
        pub refunds: Vec<Refund>,
        pub created_at: LedgerTime,
        /// When the hold expires, by the cluster clock. Set only while the order is held.
        pub expires_at: Option<LedgerTime>,
        pub request: Fingerprint,
    }
    struct OrderAdded {
        pub currency: Option<Currency>,
        /// The currency's number of decimals at the time of the purchase.
        pub decimals: u8,
        pub tax_included: bool,
        /// Whether paid units stay on hand until they are shipped.
        pub ship: bool,
        pub metadata: Metadata,
        /// The part of the total that the wallet pays, if an outside provider takes the rest or the rest is invoiced.
        ///
        /// Zero if the wallet pays everything ([`Payment::Wallet`]). [`Self::wallet_amount`] is right in both cases.
        pub wallet_part: Money,
        /// When the hold was captured, if that happened at cluster level 3 or later.
        pub captured_at: Option<LedgerTime>,
        pub replaces: Option<OrderId>,
        pub replaced_by: Option<OrderId>,
        pub shipments: Vec<Shipment>,
    }
    #[since(TAX_RATES)]
    struct OrderAdded6 {
        pub tax_region: Option<TaxRegion>,
        /// Whether the shop gave the lines' taxes beside their rates.
        pub has_own_taxes: bool,
    }
    #[since(DEBTS)]
    struct OrderAdded7 {
        /// When an invoice has to be paid.
        pub due_at: Option<LedgerTime>,
        pub payments: Vec<RecordedPayment>,
    }
}

#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    Hash,
    Serialize,
    Deserialize,
    strum::IntoStaticStr,
    strum::EnumString,
)]
#[strum(serialize_all = "lowercase")]
pub enum OrderState {
    Held,
    Paid,
    #[default]
    Released,
    Expired,
}

#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, strum::IntoStaticStr, strum::EnumString,
)]
#[strum(serialize_all = "lowercase")]
pub enum Payment {
    Wallet,
    External,
    /// The customer pays later. Occurs only from cluster level 7 on.
    Invoice,
}

impl Payment {
    /// The lowest cluster level at which all pods know this way to pay.
    #[must_use]
    pub const fn level(self) -> Level {
        match self {
            Self::Wallet | Self::External => Level::LEDGER,
            Self::Invoice => Level::DEBTS,
        }
    }
}

extensible! {
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    pub struct Line {
        pub sku: ItemId,
        pub quantity: u64,
        pub unit_price: Money,
        pub stock: bool,
    }
    struct LineAdded {
        /// The line's own discount, without its share of the order's.
        pub discount: Money,
        pub tax: Money,
        pub location: LocationId,
        pub limit: Option<u64>,
        /// How many of the units were taken over from the hold that the order replaces. The others were reserved.
        pub inherited: u64,
    }
    #[since(TAX_RATES)]
    struct LineAdded6 {
        pub tax_rate: Option<TaxRate>,
    }
}

extensible! {
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    pub struct Refund {
        pub id: RefundId,
        pub amount: Money,
        pub reason: String,
        pub time: LedgerTime,
        /// The refunded units, each with the index of its line in the order.
        pub lines: Vec<(usize, Returned)>,
        pub request: Fingerprint,
    }
    struct RefundAdded {
        /// The tax that `amount` contains.
        pub tax: Money,
        /// The part of the refund that went to the wallet.
        ///
        /// Zero for an order with [`Payment::Wallet`]. [`Self::parts`] gives the right amount for every kind of order.
        pub wallet_part: Money,
        /// Whether the refund cancels units that had not been shipped. Otherwise its units are returns.
        pub unshipped: bool,
    }
    #[since(CORRECTIONS)]
    struct RefundAdded4 {
        /// Whether the provider had already given the money back, so that the shop has nothing to pay.
        pub settled: bool,
        /// The provider's id of a settled refund.
        pub reference: Option<String>,
        /// A voided refund keeps its amounts here, but they no longer count as refunded.
        pub voided: Option<Void>,
    }
    #[since(TAX_RATES)]
    struct RefundAdded6 {
        /// The parts of `amount` and `tax` at each rate that has a part, from the highest rate down.
        pub taxes: Vec<RatePart>,
    }
    #[since(DEBTS)]
    struct RefundAdded7 {
        /// The part of `amount` that only lowered what is outstanding, when the refund was made. [`Self::parts`] adds
        /// what has failed since.
        pub offset: Money,
        pub failed: Option<Failure>,
    }
}

extensible! {
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    pub struct Shipment {
        pub id: ShipmentId,
        pub reference: Option<String>,
        pub time: LedgerTime,
        /// The order's version after the shipment. The version shows which of the order's refunds came before the shipment.
        pub version: u64,
        /// The index of each shipped line, and its number of units.
        pub lines: Vec<(usize, u64)>,
        pub request: Fingerprint,
    }
    #[since(CORRECTIONS)]
    struct ShipmentAdded4 {
        pub voided: Option<Void>,
        pub tracking: Option<Tracking>,
    }
}

/// How far the shipping of a paid order has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum Fulfilment {
    Open,
    /// Some units are shipped, and others are left.
    Partial,
    Shipped,
    /// All units were cancelled.
    Cancelled,
}

/// What has become of one line's units.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// Units that are paid for, and wait to be shipped.
    pub committed: u64,
    pub shipped: u64,
    pub cancelled: u64,
    /// Cancelled and returned units together.
    pub refunded: u64,
}

impl Order {
    /// The lowest cluster level at which all pods can read the order.
    #[must_use]
    pub fn level(&self) -> Level {
        (self.lines.iter().map(Line::own_level))
            .chain(self.lines.iter().filter_map(|line| line.tax_rate.map(TaxRate::level)))
            .chain(self.refunds.iter().map(Refund::own_level))
            .chain(self.shipments.iter().map(Shipment::own_level))
            .chain(self.payment.map(Payment::level))
            .fold(self.own_level(), Level::max)
    }

    /// The units that the order has taken from each stock account.
    #[must_use]
    pub fn units(&self) -> UnitsByAccount {
        self.units_of(self.lines.iter().map(|line| line.quantity).enumerate())
    }

    /// Adds up units of the order's lines, which are given by their indexes. Lines without stock or without units are left out.
    pub fn units_of(&self, lines: impl IntoIterator<Item = (usize, u64)>) -> UnitsByAccount {
        sum_by_account(lines.into_iter().filter_map(|(index, units)| {
            let line = self.lines.get(index).filter(|line| line.stock && units > 0)?;
            Some((line.sku.at(&line.location), units))
        }))
    }

    /// The units that the order has taken over from the hold that it replaces.
    #[must_use]
    pub fn inherited_units(&self) -> UnitsByAccount {
        self.units_of(self.lines.iter().map(|line| line.inherited).enumerate())
    }

    /// The units that are paid for, and wait to be shipped.
    #[must_use]
    pub fn committed_units(&self) -> UnitsByAccount {
        self.units_of(self.progress().iter().map(|line| line.committed).enumerate())
    }

    /// The units that one of the order's refunds puts on sale again.
    #[must_use]
    pub fn restocked(&self, refund: &Refund) -> UnitsByAccount {
        self.units_of(
            refund.lines.iter().filter(|(_, it)| it.restock).map(|(index, it)| (*index, it.quantity)),
        )
    }

    /// The order's approximate size as JSON. Its binary encoding is smaller.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let rate = if self.has_rates() { 20 } else { 0 };
        let lines = self.lines.iter().map(|line| 80 + rate + line.sku.0.len() + line.location.len());
        let refunds = self.refunds.iter().map(|it| {
            100 + it.id.len()
                + it.reason.len()
                + it.reference.as_ref().map_or(0, String::len)
                + 45 * (it.lines.len() + it.taxes.len())
                + it.failed.as_ref().map_or(0, |failure| 100 + failure.reason.len())
        });
        let payments = (self.payments.iter())
            .map(|it| 120 + it.id.len() + it.reason.len() + it.reference.as_ref().map_or(0, String::len));
        let voids: usize = self.voids().map(|void| 100 + void.reason.len()).sum();
        let shipment = |it: &Shipment| {
            100 + it.id.len() + it.current_reference().map_or(0, String::len) + 30 * it.lines.len()
        };
        let metadata = self.metadata.iter().map(|(key, value)| key.len() + value.len());
        let shipments = self.shipments.iter().map(shipment);
        500 + voids + lines.chain(refunds).chain(payments).chain(shipments).chain(metadata).sum::<usize>()
    }

    /// For each line, how many of its units are refunded.
    #[must_use]
    pub fn refunded_units(&self) -> Vec<u64> {
        self.progress().iter().map(|line| line.refunded).collect()
    }

    /// What has become of each line's units. The units of a voided refund count, and those of a voided shipment do not.
    #[must_use]
    pub fn progress(&self) -> Vec<Progress> {
        let mut lines = vec![Progress::default(); self.lines.len()];
        for refund in &self.refunds {
            for (index, Returned { quantity, .. }) in &refund.lines {
                let Some(line) = lines.get_mut(*index) else { continue };
                line.refunded = line.refunded.saturating_add(*quantity);
                if refund.unshipped {
                    line.cancelled = line.cancelled.saturating_add(*quantity);
                }
            }
        }
        for (index, quantity) in self.standing_shipments().flat_map(|shipment| &shipment.lines) {
            let Some(line) = lines.get_mut(*index) else { continue };
            line.shipped = line.shipped.saturating_add(*quantity);
        }
        if self.ship && self.state == OrderState::Paid {
            for (it, line) in lines.iter_mut().zip(&self.lines).filter(|(_, line)| line.stock) {
                it.committed = line.quantity.saturating_sub(it.shipped).saturating_sub(it.cancelled);
            }
        }
        lines
    }

    /// `None` for an order without `ship`, and until the order is paid.
    #[must_use]
    pub fn fulfilment(&self) -> Option<Fulfilment> {
        if !self.ship || self.state != OrderState::Paid {
            return None;
        }
        let has_units_left = self.progress().iter().any(|line| line.committed > 0);
        Some(match (has_units_left, self.standing_shipments().next().is_none()) {
            (true, true) => Fulfilment::Open,
            (true, false) => Fulfilment::Partial,
            (false, true) if self.lines.iter().any(|line| line.stock) => Fulfilment::Cancelled,
            (false, _) => Fulfilment::Shipped,
        })
    }

    /// When the order was paid. That time is not known for a hold that was captured below cluster level 3.
    #[must_use]
    pub fn paid_at(&self) -> Option<LedgerTime> {
        let later_versions =
            self.refunds.len() + self.shipments.len() + self.payments.len() + self.correction_count();
        let was_paid_at_once = self.state == OrderState::Paid && self.version == 1 + later_versions as u64;
        self.captured_at.or(was_paid_at_once.then_some(self.created_at))
    }

    /// Whether the order's latest change was its sale.
    #[must_use]
    pub fn is_newly_paid(&self) -> bool {
        self.state == OrderState::Paid
            && self.refunds.is_empty()
            && self.shipments.is_empty()
            && self.payments.is_empty()
    }
}

fn sum_by_account(lines: impl Iterator<Item = (StockAccount, u64)>) -> UnitsByAccount {
    let mut units = UnitsByAccount::new();
    for (account, quantity) in lines {
        let sum = units.entry(account).or_default();
        *sum = sum.saturating_add(quantity);
    }
    units
}
