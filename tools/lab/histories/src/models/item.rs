//! The model of an item under `/v1`. A write is answered only after stock has applied it, so each effect
//! reaches the item before its answer.
//!
//! Each location of an item is an *account* with a history of its own. A change of the item's name, prices,
//! locations or `for_sale` is in all of these histories, and a transfer is in two.

pub use crate::v1::refused;

use super::{Item, Seen};
use crate::shop::Shop;
use crate::v1::effects::{Effect, Timed};
use crate::v1::{Place, stock_adjustment, units_at, units_shown};
use kassa_contract::currency::Currency;
use kassa_contract::ledger::{Account, Balance};
use kassa_contract::money::Money;
use kassa_contract::orders::{
    Correction, CorrectionRequest, Order, OrderState, Purchase, Ref, RefundRequest, Returned,
    ShipmentRequest, Terms,
};
use kassa_contract::v1::{Adjusted, Declined, Recount, V1Answer, V1Op};
use std::sync::Arc;

/// The units that an effect moves at the unnamed location of `item`. `None` if it does not touch that account.
#[must_use]
pub fn moved(shop: &Shop, timed: &Timed<'_>, item: usize) -> Option<u64> {
    moved_at(shop, timed, item, "")
}

pub(crate) fn moved_at(shop: &Shop, timed: &Timed<'_>, item: usize, location: &str) -> Option<u64> {
    let (place, is_named) =
        ((shop.items[item].id.as_str(), location), timed.record.target.item == Some(item));
    let units = match timed.effect {
        // A purchase that inherits all its units still gets its price from the account.
        Effect::Place(it, _) => return (units_at(it, place) > 0).then(|| shop.units_to_reserve(it, place)),
        Effect::EndHold(hold, ..) | Effect::Replace { hold, .. } => units_at(hold, place),
        Effect::Refund(asked, order) => refunded(asked, order, place, |it| it.restock || asked.unshipped),
        Effect::Ship(ShipmentRequest { id, .. }, order)
        | Effect::Correct(CorrectionRequest { id, correction: Correction::VoidShipment { .. }, .. }, order) =>
        {
            let shipment = order.shipments.iter().find(|it| it.id == *id)?;
            sum_at(order, place, shipment.lines.iter().copied())
        }
        Effect::AdjustStock(..) => {
            let asked = stock_adjustment(timed.record.v1()?)?;
            let is_here = asked.location == location || asked.from.as_deref() == Some(location);
            return (is_named && is_here).then_some(0);
        }
        Effect::Reprice(_) | Effect::Relist(_) => return is_named.then_some(0),
        Effect::Tombstone(_) | Effect::AdjustWallet(..) | Effect::Extend(..) => 0,
        Effect::Correct(..) | Effect::RecordPayment(..) => 0,
    };
    (units > 0).then_some(units)
}

/// Adds up the refund's units at `place` that satisfy `counts`. The refund's lines come from the answer, which
/// the customer's model checks.
fn refunded(
    asked: &RefundRequest,
    order: &Order,
    place: Place<'_>,
    counts: impl Fn(&Returned) -> bool,
) -> u64 {
    let lines = order.refunds.iter().find(|it| it.id == asked.id).into_iter().flat_map(|it| &it.lines);
    sum_at(order, place, lines.filter(|(_, it)| counts(it)).map(|(index, it)| (*index, it.quantity)))
}

fn sum_at(order: &Order, place: Place<'_>, lines: impl Iterator<Item = (usize, u64)>) -> u64 {
    let is_here = |index: usize| {
        order.lines.get(index).is_some_and(|it| it.stock && (it.sku.as_str(), &*it.location) == place)
    };
    lines.filter(|(index, _)| is_here(*index)).map(|(_, units)| units).sum()
}

impl Item {
    pub(super) fn after_v1(&self, seen: &Seen<'_>) -> Option<Self> {
        let Some(effect) = seen.effect else { return self.explains(seen).then(|| self.clone()) };
        let (mut after, units) = (self.clone(), seen.units);
        let place = (seen.shop.items[seen.item?].id.as_str(), seen.location);
        match effect {
            Effect::Place(purchase, order) => {
                let lines = purchase.lines.iter().zip(&order.lines);
                let mut priced = lines
                    .filter(|(it, _)| (it.sku.as_str(), &*it.location) == place && it.unit_price.is_none());
                if priced.any(|(_, line)| self.price_in(seen, purchase.currency) != Some(line.unit_price)) {
                    return None;
                }
                after.stock = self.stock.checked_sub(units)?;
                after.assign(purchase, units);
            }
            Effect::Replace { hold, by } => {
                after.held.remove(&Ref::of(&hold.name)).filter(|held| *held == units)?;
                let inherited = units.min(units_at(by, place));
                after.stock += units - inherited;
                after.assign(by, inherited);
            }
            Effect::EndHold(hold, state, _) => {
                after.held.remove(&Ref::of(&hold.name)).filter(|held| *held == units)?;
                if state != OrderState::Paid {
                    after.stock += units;
                } else if hold.ship {
                    after.committed += units;
                }
            }
            Effect::Ship(..) => after.committed = self.committed.checked_sub(units)?,
            Effect::Correct(..) => after.committed += units,
            Effect::Refund(asked, order) => {
                after.committed = self.committed.checked_sub(if asked.unshipped { units } else { 0 })?;
                after.stock += refunded(asked, order, place, |it| it.restock);
            }
            Effect::AdjustStock(recount, entry) => after.stock = self.adjusted(seen, recount, entry)?,
            Effect::Reprice(price) => after.price = Some(price),
            Effect::Relist(row) => {
                after.price = if row.keeps_price { self.price } else { Some(row.price) };
                let listing = Arc::make_mut(&mut after.listing);
                listing.prices.clone_from(row.prices.as_ref().unwrap_or(&self.listing.prices));
                listing.off_sale = row.for_sale.map_or(listing.off_sale, |for_sale| !for_sale);
                listing.locations.extend(row.locations.iter().cloned());
                listing.name.clone_from(row.name.as_ref().unwrap_or(&self.listing.name));
            }
            Effect::Tombstone(_)
            | Effect::AdjustWallet(..)
            | Effect::Extend(..)
            | Effect::RecordPayment(..) => {}
        }
        Some(after)
    }

    /// Gives units to a new order. They leave the account unless the order holds them or has yet to ship them.
    fn assign(&mut self, purchase: &Purchase, units: u64) {
        if matches!(purchase.terms, Terms::Hold { .. }) && units > 0 {
            *self.held.entry(Ref::of(&purchase.name)).or_default() += units;
        } else if purchase.ship {
            self.committed += units;
        }
    }

    /// The units that are on hand, but belong to orders.
    fn promised(&self) -> u64 {
        self.held.values().sum::<u64>() + self.committed
    }

    fn has_location(&self, location: &str) -> bool {
        location.is_empty() || self.listing.locations.contains(location)
    }

    pub(super) fn price_in(&self, seen: &Seen<'_>, currency: Option<Currency>) -> Option<Money> {
        let info = &seen.shop.items[seen.item?];
        match currency {
            Some(currency) => self.listing.prices.get(&currency).copied(),
            None => self.price.or((!info.is_repriced).then_some(info.price)),
        }
    }

    /// The units for sale after an adjustment. `None` if the adjustment or its entry is impossible.
    fn adjusted(&self, seen: &Seen<'_>, recount: Recount, entry: Option<&Adjusted>) -> Option<u64> {
        let is_source = stock_adjustment(seen.record.v1()?)?.location != seen.location;
        let stock = match recount {
            Recount::By(delta) if is_source => return self.stock.checked_add_signed(-delta),
            Recount::By(delta) => self.stock.checked_add_signed(delta)?,
            // Stock refuses a count while units are reserved, so no reserved units are subtracted.
            Recount::To(count) => count.checked_sub(self.promised())?,
        };
        let delta = i128::from(stock) - i128::from(self.stock);
        (self.has_location(seen.location) && entry.is_none_or(|it| it.adjustment.delta == delta))
            .then_some(stock)
    }

    /// Whether a request's answer, or a refusal of `/v1`'s kind, fits this state.
    pub(super) fn explains(&self, seen: &Seen<'_>) -> bool {
        let Seen { record, units, slack, location, .. } = *seen;
        let purchase = if let Some(V1Op::Purchase(purchase)) = record.v1() { Some(purchase) } else { None };
        match (record.v1_answer(), record.declined()) {
            (Some(V1Answer::Account(shown)), _) => self.is_shown_by(seen, shown),
            // The purchase has reserved units.
            (Some(V1Answer::Order(_)), _) => !self.listing.off_sale,
            (_, Some(Declined::OutOfStock { .. })) => self.stock.saturating_sub(slack) < units,
            (_, Some(Declined::CountBelowHeld(told))) => *told == self.promised() && units < *told,
            (_, Some(Declined::ItemBusy)) => slack > 0,
            (_, Some(Declined::NotForSale(_))) => self.listing.off_sale,
            (_, Some(Declined::NoPrice(..))) => {
                self.price_in(seen, purchase.and_then(|it| it.currency)).is_none()
            }
            (_, Some(Declined::LocationNotFound(..))) => !self.has_location(location),
            _ => false,
        }
    }

    pub(super) fn is_looked_up_as(&self, seen: &Seen<'_>, shown: &Account) -> bool {
        let is_shown = |own| matches!(shown.balance, Balance::Item { price, .. } if price == own);
        self.is_shown_by(seen, shown) && self.price_in(seen, None).is_none_or(is_shown)
    }

    fn is_shown_by(&self, seen: &Seen<'_>, shown: &Account) -> bool {
        let (own, told) = (&self.listing, &shown.listing);
        let has_units =
            units_shown(shown, seen.location).map_or(!self.has_location(seen.location), |shown| {
                // The model has no reservations, so it already has each reserved unit where that unit will end.
                let fits = |own: u64, told: u64| (told..=told + shown.reserved).contains(&own);
                fits(self.stock, shown.available)
                    && fits(self.held.values().sum(), shown.held)
                    && fits(self.committed, shown.committed)
                    && (self.stock == shown.available || !seen.record.last)
            });
        has_units
            && (&own.prices, own.off_sale, &own.locations) == (&told.prices, told.off_sale, &told.locations)
            && own.name == told.name
            && told.lacks_price == self.price_in(seen, None).is_none()
    }
}
