//! The writes of `/v1` to an item: setting its price, and adjusting or counting its units.

use super::{Item, Outcome, Stock};
use crate::context::Context;
use crate::ledger::{Accounts, Change, adjusted_before};
use kassa_contract::orders::Fingerprint;
use kassa_contract::request::{Answer, ItemId, Refusal};
use kassa_contract::v1::{Adjusted, Adjustment, Declined, ItemRow, Recount, StockAdjustment, V1Answer};
use kassa_protocols::breaks;
use kassa_protocols::ids::{Incarnation, OpId};
use kassa_protocols::tables::State;

/// An adjustment that has passed its checks.
enum Checked {
    Repeat(Adjusted),
    /// A new adjustment, and the number of units that are available after it.
    New(u64, Adjustment),
}

impl Stock {
    /// Creates the item or sets its price, and makes the row's adjustment. A refusal of either changes nothing.
    pub(super) fn put(&mut self, cx: &mut Context, key: OpId, row: &ItemRow) -> Result<Answer, Refusal> {
        let ItemRow { sku, price, if_version, adjustment } = row;
        let before = self.item(cx.records, sku);
        let item = before.clone().unwrap_or(Item::new(Incarnation(0), *price, 0));
        cx.once(key, item.incarnation, |cx| {
            let checked = adjustment.as_ref().map(|it| self.check(cx.records, sku, &item, it)).transpose();
            // Skip the `if_version` check if the request repeats an earlier adjustment with the same price. The first
            // attempt has raised the item's version, so the repeat would fail the check.
            if !matches!(checked, Ok(Some(Checked::Repeat(_)))) || item.price != *price {
                self.check_version(cx.records, sku, *if_version)?;
            }
            let checked = checked?;
            let item = Item { price: *price, kept: true, ..item };
            if before.as_ref() != Some(&item) {
                let is_repriced = before.is_some_and(|before| before.price != *price);
                self.save(cx.records, sku, &item, is_repriced.then_some(Change::Repriced));
            }
            if let Some(checked) = checked {
                self.carry_out(cx.records, sku, item, checked);
            }
            Ok(V1Answer::Account(self.items.find(cx.records, &sku.0).expect("the item is saved")).into())
        })
    }

    pub(super) fn adjust(
        &mut self,
        view: &mut State,
        sku: &ItemId,
        it: &StockAdjustment,
    ) -> Result<Answer, Refusal> {
        let item = self.existing(view, sku)?;
        let checked = self.check(view, sku, &item, it)?;
        Ok(V1Answer::Adjusted(self.carry_out(view, sku, item, checked)).into())
    }

    fn check_version(&self, view: &mut State, sku: &ItemId, wanted: Option<u64>) -> Result<(), Refusal> {
        let Some(wanted) = wanted else { return Ok(()) };
        let version = self.items.find(view, &sku.0).map_or(0, |account| account.chain.version);
        if version == wanted { Ok(()) } else { Err(Declined::VersionMismatch(version).into()) }
    }

    /// Checks an adjustment. A count, which sets the units on hand, is refused while units are reserved. Otherwise a
    /// sale could be subtracted twice: the warehouse ships a sold unit and counts the remaining 10, and then the sale's
    /// late `Confirm` leaves 9.
    fn check(
        &self,
        view: &mut State,
        sku: &ItemId,
        item: &Item,
        it: &StockAdjustment,
    ) -> Result<Checked, Refusal> {
        let request = Fingerprint::of(it);
        if let Some(before) = adjusted_before(view, &sku.0, &it.id, request)? {
            return Ok(Checked::Repeat(before));
        }
        self.check_version(view, sku, it.if_version)?;
        let delta = match it.units {
            Recount::By(delta) => i128::from(delta),
            Recount::To(_) if item.reserved > 0 && !breaks::is("count-passes-reservation") => {
                return Err(Declined::ItemBusy.into());
            }
            Recount::To(count) if count < item.held => return Err(Declined::CountBelowHeld(item.held).into()),
            Recount::To(count) => i128::from(count) - i128::from(item.on_hand()),
        };
        item.check_room(delta)?;
        let available = u64::try_from(i128::from(item.available) + delta)
            .map_err(|_| Declined::OutOfStock { item: sku.clone(), held: item.held })?;
        Ok(Checked::New(
            available,
            Adjustment { id: it.id.clone(), delta, reason: it.reason.clone(), request },
        ))
    }

    fn carry_out(&mut self, view: &mut State, sku: &ItemId, item: Item, checked: Checked) -> Adjusted {
        match checked {
            Checked::Repeat(before) => before,
            Checked::New(available, adjustment) => {
                let item = Item { available, kept: true, ..item };
                self.ledger.adjust(view, &self.items, &sku.0, &item, adjustment)
            }
        }
    }
}

impl Outcome {
    /// Whether a request to set an item's units on hand was refused because a checkout has reserved some of them. A
    /// retry may succeed in a moment.
    #[must_use]
    pub fn is_item_busy(&self) -> bool {
        matches!(self, Self::Refused(Refusal::V1(why)) if **why == Declined::ItemBusy)
    }
}
