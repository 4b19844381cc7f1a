//! The model of an item under `/v1`. A write is answered only after stock has applied it, so each effect
//! reaches the item before its answer.

use super::{Item, Seen};
use crate::shop::{Record, Shop};
use crate::v1::effects::{Effect, Timed};
use kassa_contract::orders::{LineName, OrderState, Ref, Terms};
use kassa_contract::request::ItemId;
use kassa_contract::v1::{Declined, Recount, V1Op};

/// The units of `item` that an effect moves. `None` if it does not touch that item.
#[must_use]
pub fn moved(shop: &Shop, Timed { effect, record, .. }: &Timed<'_>, item: usize) -> Option<u64> {
    let id = &shop.items[item].id;
    match effect {
        Effect::Place(purchase, _) | Effect::EndHold(purchase, ..) => purchase.units().get(id).copied(),
        Effect::Refund(refund, order) => {
            let is_of_item = |name: &LineName| match name {
                LineName::Index(no) => order.lines.iter().zip(0..).any(|(it, at)| at == *no && it.sku == *id),
                LineName::Sku(sku) => sku == id,
            };
            let restocked = refund.lines.iter().filter(|(name, it)| it.restock && is_of_item(name));
            Some(restocked.map(|(_, it)| it.quantity).sum()).filter(|units| *units > 0)
        }
        Effect::AdjustStock(..) | Effect::Reprice(_) => (record.target.item == Some(item)).then_some(0),
        Effect::Tombstone(_) | Effect::AdjustWallet(..) => None,
    }
}

/// The units that a request asked for, if the state of item `id` is why it was refused.
#[must_use]
pub fn refused(record: &Record, id: &ItemId) -> Option<u64> {
    let units = match (record.v1()?, record.declined()?) {
        (V1Op::Purchase(purchase), Declined::OutOfStock { item, .. }) if item == id => {
            return purchase.units().get(id).copied();
        }
        (_, Declined::IdReused | Declined::AdjustmentNotFound) => return None,
        (V1Op::AdjustStock(item, it), _) if item == id => it.units,
        (V1Op::PutItem(row), _) if row.sku == *id => row.adjustment.as_ref()?.units,
        _ => return None,
    };
    Some(match units {
        Recount::By(delta) => delta.min(0).unsigned_abs(),
        Recount::To(count) => count,
    })
}

impl Item {
    pub(super) fn after_v1(&self, seen: &Seen<'_>) -> Option<Self> {
        let (mut after, Seen { units, slack, .. }) = (self.clone(), *seen);
        let held: u64 = self.held.values().sum();
        let Some(effect) = seen.effect else {
            let is_true = match seen.record.declined()? {
                Declined::OutOfStock { .. } => self.stock.saturating_sub(slack) < units,
                Declined::CountBelowHeld(told) => *told == held && units < held,
                Declined::ItemBusy => slack > 0,
                _ => false,
            };
            return is_true.then_some(after);
        };
        match effect {
            Effect::Place(purchase, order) => {
                let sku = &seen.shop.items[seen.item?].id;
                let lines = purchase.lines.iter().zip(&order.lines);
                let mut priced = lines.filter(|(asked, _)| asked.sku == *sku && asked.unit_price.is_none());
                if priced.any(|(_, line)| self.price.is_some_and(|price| price != line.unit_price)) {
                    return None;
                }
                after.stock = self.stock.checked_sub(units)?;
                if matches!(purchase.terms, Terms::Hold { .. }) {
                    after.held.insert(Ref::of(&purchase.name), units);
                }
            }
            Effect::EndHold(purchase, state, _) => {
                after.held.remove(&Ref::of(&purchase.name))?;
                after.stock += if state == OrderState::Paid { 0 } else { units };
            }
            Effect::Refund(..) => after.stock += units,
            Effect::AdjustStock(recount, entry) => {
                after.stock = match recount {
                    Recount::By(delta) => self.stock.checked_add_signed(delta)?,
                    // Stock refuses a count while units are reserved, so only held units are subtracted.
                    Recount::To(count) => count.checked_sub(held)?,
                };
                if entry
                    .is_some_and(|it| it.adjustment.delta != i128::from(after.stock) - i128::from(self.stock))
                {
                    return None;
                }
            }
            Effect::Reprice(price) => after.price = Some(price),
            Effect::Tombstone(_) | Effect::AdjustWallet(..) => {}
        }
        Some(after)
    }
}
