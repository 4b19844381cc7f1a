//! The model of voids and late tracking numbers.

use super::Placed;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::Money;
use kassa_contract::orders::{Correction, CorrectionRequest, Void};
use kassa_contract::v1::Declined;

impl Placed {
    /// The order after a correction, and the money that leaves the wallet. `None` for a repeat, which changes nothing.
    pub(in crate::models) fn corrected(
        &self,
        asked: &CorrectionRequest,
    ) -> Result<Option<(Self, Money)>, Declined> {
        let (mut after, mut debit) = (self.clone(), Money::ZERO);
        let refund = after.order.refunds.iter_mut().find(|it| it.id == asked.id);
        let shipment = after.order.shipments.iter_mut().find(|it| it.id == asked.id);
        let void = |reason: &String| Void { time: LedgerTime(0), version: 0, reason: reason.clone() };
        let is_repeat = match &asked.correction {
            Correction::VoidRefund { reason } => {
                let refund = refund.ok_or(Declined::RefundNotFound)?;
                debit = if self.is_from_wallet() { refund.amount } else { refund.wallet_part };
                refund.voided.replace(void(reason)).is_some()
            }
            Correction::VoidShipment { reason } => {
                let shipment = shipment.ok_or(Declined::ShipmentNotFound)?;
                shipment.lines.iter().for_each(|&(index, units)| after.lines[index].unshipped += units);
                shipment.voided.replace(void(reason)).is_some()
            }
            Correction::Track { reference } => {
                let shipment = shipment.ok_or(Declined::ShipmentNotFound)?;
                match shipment.reference.replace(reference.clone()) {
                    _ if shipment.voided.is_some() => return Err(Declined::ShipmentVoided),
                    Some(other) if other != *reference => return Err(Declined::IdReused),
                    before => before.is_some(),
                }
            }
        };
        if is_repeat {
            return Ok(None);
        }
        self.check_version(asked.if_version)?;
        let mut lines = after.order.lines.iter().zip(&after.lines);
        if lines.any(|(line, state)| state.refunded + state.unshipped > line.quantity) {
            return Err(Declined::AlreadyReturned(String::new()));
        }
        after.order.version += 1;
        Ok(Some((after, debit)))
    }
}
