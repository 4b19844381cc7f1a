//! The sums of a period's voids. A void counts at its own time, so the report of a closed day never changes.

use kassa_contract::currency::Currency;
use kassa_contract::sales::MoneySum;
use kassa_shop::ledger::{Change, OrderEvent};
use std::collections::BTreeMap;

/// What the voids of a period have taken back. Readers subtract these sums from the refunds and the shipments.
#[derive(Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Voids {
    pub refunds: BTreeMap<Option<Currency>, VoidedRefunds>,
    pub shipments: u64,
    /// The units of the voided shipments.
    pub units: u128,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct VoidedRefunds {
    pub count: u64,
    pub amount: MoneySum,
    /// The part of `amount` that had gone through outside providers.
    pub external: MoneySum,
    pub tax: MoneySum,
}

impl Voids {
    #[must_use]
    pub fn refunds_in(&self, currency: Option<Currency>) -> VoidedRefunds {
        self.refunds.get(&currency).copied().unwrap_or_default()
    }

    pub(super) fn add(&mut self, change: &Change) {
        let Change::Decided(decision) = change else { return };
        if let OrderEvent::RefundVoided(refund) = &decision.event {
            let sums = self.refunds.entry(decision.currency).or_default();
            sums.count += 1;
            sums.amount = sums.amount.plus(refund.amount.into());
            sums.external = sums.external.plus(refund.parts(decision.payment).through_provider().into());
            sums.tax = sums.tax.plus(refund.tax.into());
        } else if let OrderEvent::ShipmentVoided(shipment) = &decision.event {
            self.shipments += 1;
            self.units += shipment.lines.iter().map(|(_, units)| u128::from(*units)).sum::<u128>();
        }
    }
}
