//! Shipments, with which an order's committed units leave the warehouse. Shipments and cancellations are commands in one log, so no
//! unit is both shipped and put on sale again.

use super::lines::LineFinder;
use super::{MayEndEarly, Payments, orders};
use crate::ledger::OrderEvent;
use kassa_contract::orders::{
    LineName, Locator, Order, SHIPMENTS_MAX, SHIPPED_LINES_MAX, Shipment, ShipmentRequest,
};
use kassa_contract::v1::Declined;
use kassa_protocols::tables::State;

impl Payments {
    pub(super) fn ship(&mut self, view: &mut State, order: &Locator, asked: &ShipmentRequest) -> MayEndEarly {
        let (record, request) = (orders::existing(view, order)?, asked.fingerprint());
        let order = &record.order;
        if let Some(before) = order.shipments.iter().find(|it| it.id == asked.id) {
            if before.request != request {
                return Err(Declined::IdReused.into());
            }
            check_standing(order, before)?;
            return Ok(orders::repeated(order));
        }
        orders::check_version(order, asked.if_version)?;
        orders::check_paid(order)?;
        if !order.ship {
            let why = "nothing to ship: the order was placed without `ship`, so its units left with the sale";
            return Err(Declined::NothingToShip(why.to_owned()).into());
        }
        // An order may have only a limited number of shipments and shipped lines. Shipping all remaining units is
        // allowed even beyond those limits, or the units could never leave. Such a shipment leaves nothing to ship, and cannot
        // be voided. So it recurs only after the void of one of the limited shipments.
        let is_full = exceeds_limits(&order.shipments, asked.lines.len());
        if is_full && !asked.lines.is_empty() {
            return Err(Declined::TooManyShipments.into());
        }
        let lines =
            if asked.lines.is_empty() { remaining_lines(order) } else { named_lines(order, &asked.lines) };
        let shipment = Shipment {
            id: asked.id.clone(),
            reference: asked.reference.clone(),
            time: self.ledger.head().time,
            version: order.version + 1,
            lines: lines.map_err(|why| orders::declined(order, why))?,
            request,
            voided: None,
            tracking: None,
        };
        Ok(self.decide(view, &record, OrderEvent::Shipped(shipment)))
    }
}

/// Whether a shipment with this many lines, after the `earlier` ones, is beyond an order's limits. Voided shipments count.
pub(super) fn exceeds_limits(earlier: &[Shipment], lines: usize) -> bool {
    let lines_before: usize = earlier.iter().map(|shipment| shipment.lines.len()).sum();
    earlier.len() >= SHIPMENTS_MAX || lines_before + lines > SHIPPED_LINES_MAX
}

/// Refuses a request that takes a voided shipment for real. On a success, the parcel would leave while its units are committed.
pub(super) fn check_standing(order: &Order, shipment: &Shipment) -> MayEndEarly<()> {
    if shipment.voided.is_some() { Err(orders::declined(order, Declined::ShipmentVoided)) } else { Ok(()) }
}

fn remaining_lines(order: &Order) -> Result<Vec<(usize, u64)>, Declined> {
    let committed = order.progress().into_iter().map(|line| line.committed).enumerate();
    let lines: Vec<_> = committed.filter(|(_, units)| *units > 0).collect();
    if lines.is_empty() {
        return Err(Declined::NothingToShip("nothing to ship: no units of the order are left".to_owned()));
    }
    Ok(lines)
}

fn named_lines(order: &Order, asked: &[(LineName, u64)]) -> Result<Vec<(usize, u64)>, Declined> {
    let (finder, mut progress) = (LineFinder::new(order), order.progress());
    let check = |(name, quantity): &(LineName, u64)| {
        let index = finder.index_of(name)?;
        let left = progress[index].committed;
        progress[index].committed = left.checked_sub(*quantity).ok_or_else(|| {
            Declined::NothingToShip(format!(
                "cannot ship {quantity} of line {index}: it has {left} left to ship"
            ))
        })?;
        Ok((index, *quantity))
    };
    asked.iter().map(check).collect()
}
