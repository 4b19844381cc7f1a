//! The model of voids and late tracking numbers.

use super::Placed;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::orders::{Correction, CorrectionRequest, Void};
use kassa_contract::v1::Declined;

impl Placed {
    /// The order after a correction, and the change of the wallet. `None` for a repeat, which changes nothing.
    pub(super) fn corrected(&self, asked: &CorrectionRequest) -> Result<Option<(Self, i128)>, Declined> {
        let (mut after, mut wallet_delta) = (self.clone(), 0);
        let refund = self.order.refunds.iter().position(|it| it.id == asked.id);
        let shipment = after.order.shipments.iter_mut().find(|it| it.id == asked.id);
        let void = |reason: &String| Void { time: LedgerTime(0), version: 0, reason: reason.clone() };
        let is_repeat = match &asked.correction {
            Correction::VoidRefund { reason } => {
                let index = refund.ok_or(Declined::RefundNotFound)?;
                wallet_delta = after.take_payout_back(index);
                after.order.refunds[index].voided.replace(void(reason)).is_some()
            }
            Correction::FailRefund { reason } => {
                return Ok(self.failed(asked, reason)?.map(|after| (after, 0)));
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
        Ok(Some((after, wallet_delta)))
    }
}
