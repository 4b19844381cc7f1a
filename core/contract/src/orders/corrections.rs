//! Corrections of an order's refunds and shipments. A correction erases nothing: the original keeps its fields, and gains a
//! [`Void`], a [`Failure`] or a [`Tracking`].

use super::{Actor, Order, Refund, Shipment};
use crate::level::Level;
use crate::time::LedgerTime;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct CorrectionRequest {
    /// The id of the refund or shipment to correct.
    pub id: SmolStr,
    pub correction: Correction,
    /// Refuses a new correction unless the order has this version.
    pub if_version: Option<u64>,
    pub actor: Option<Actor>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Correction {
    /// Takes back a refund's money and tax. The refund's units stay as they are.
    VoidRefund { reason: String },
    /// The parcel never left, so its units wait to be shipped again.
    VoidShipment { reason: String },
    /// Gives a tracking number to a shipment that has none.
    Track { reference: String },
    /// The provider will never pay its part of a refund, so the shop owes that part.
    FailRefund { reason: String },
}

impl Correction {
    /// The lowest cluster level at which all pods understand the correction.
    #[must_use]
    pub const fn level(&self) -> Level {
        match self {
            Self::VoidRefund { .. } | Self::VoidShipment { .. } | Self::Track { .. } => Level::CORRECTIONS,
            Self::FailRefund { .. } => Level::DEBTS,
        }
    }
}

/// When and why a refund or a shipment was taken back.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Void {
    pub time: LedgerTime,
    /// The order's version after the void.
    pub version: u64,
    pub reason: String,
}

/// When and why the provider's part of a refund was given up.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Failure {
    pub time: LedgerTime,
    /// The order's version after the failure.
    pub version: u64,
    /// How many refunds the order had before the failure, voided ones and the failed one included.
    pub refunds_before: usize,
    pub reason: String,
}

/// A tracking number that came after its shipment.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Tracking {
    pub time: LedgerTime,
    /// The order's version after the number was added.
    pub version: u64,
    pub reference: String,
}

impl Shipment {
    /// The tracking number, whether it came with the shipment or later.
    #[must_use]
    pub fn current_reference(&self) -> Option<&String> {
        self.tracking.as_ref().map(|tracking| &tracking.reference).or(self.reference.as_ref())
    }

    /// Whether the shipment has a tracking number. A form with an empty field sends a reference that is none.
    #[must_use]
    pub fn is_tracked(&self) -> bool {
        self.current_reference().is_some_and(|reference| !reference.trim().is_empty())
    }
}

impl Order {
    /// The refunds that are not voided.
    pub fn standing_refunds(&self) -> impl Iterator<Item = &Refund> {
        self.refunds.iter().filter(|refund| refund.voided.is_none())
    }

    /// The shipments that are not voided.
    pub fn standing_shipments(&self) -> impl Iterator<Item = &Shipment> {
        self.shipments.iter().filter(|shipment| shipment.voided.is_none())
    }

    /// The number of voids, failures and late tracking numbers. Each has raised the order's version by 1.
    #[must_use]
    pub fn correction_count(&self) -> usize {
        let failures = self.refunds.iter().filter(|refund| refund.failed.is_some()).count();
        let trackings = self.shipments.iter().filter(|shipment| shipment.tracking.is_some()).count();
        self.voids().count() + failures + trackings
    }

    pub(super) fn voids(&self) -> impl Iterator<Item = &Void> {
        let of_refunds = self.refunds.iter().filter_map(|refund| refund.voided.as_ref());
        of_refunds.chain(self.shipments.iter().filter_map(|shipment| shipment.voided.as_ref()))
    }

    /// Removes the correction that gave the order its current version, and returns whether there was one. The caller lowers the
    /// version.
    pub fn undo_correction(&mut self) -> bool {
        let version = self.version;
        let undo_void = |void: &mut Option<Void>| void.take_if(|it| it.version == version).is_some();
        self.refunds.iter_mut().any(|refund| {
            undo_void(&mut refund.voided) || refund.failed.take_if(|it| it.version == version).is_some()
        }) || self.shipments.iter_mut().any(|shipment| {
            undo_void(&mut shipment.voided) || shipment.tracking.take_if(|it| it.version == version).is_some()
        })
    }
}
