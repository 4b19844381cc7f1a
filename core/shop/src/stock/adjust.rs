//! The writes of `/v1` to an item: changing its prices and locations, and adjusting, counting or transferring its units.

use super::{Item, Outcome, Stock};
use crate::context::Context;
use crate::ledger::{Accounts, Change, adjusted_before};
use kassa_contract::items::{LOCATIONS_MAX, Listing, StockAccount};
use kassa_contract::money::Money;
use kassa_contract::pricing::bad_amount;
use kassa_contract::request::{Answer, ItemId, Refusal};
use kassa_contract::v1::{Adjusted, Adjustment, Declined, ItemRow, Recount, StockAdjustment, V1Answer};
use kassa_protocols::ids::{Incarnation, OpId};
use kassa_protocols::tables::State;

/// An adjustment that has passed its checks.
enum Checked {
    Repeat(Adjusted),
    New(Adjustment),
}

impl Stock {
    /// Creates or changes the item, and adjusts its stock if `row` asks for that. If either step is refused, nothing
    /// changes.
    pub(super) fn put(&mut self, cx: &mut Context, key: OpId, row: &ItemRow) -> Result<Answer, Refusal> {
        let ItemRow { sku, if_version, adjustment, .. } = row;
        let before = self.item(cx.records, sku);
        cx.once(key, before.as_ref().map_or(Incarnation(0), |item| item.incarnation), |cx| {
            let item = changed_by(row, before.clone())?;
            let checked = adjustment.as_ref().map(|it| self.check(cx.records, sku, &item, it)).transpose();
            // Skip the `if_version` check if the request repeats an earlier adjustment, and changes nothing else. The first
            // attempt has raised the item's version, so the repeat would fail the check.
            if !matches!(checked, Ok(Some(Checked::Repeat(_)))) || before.as_ref() != Some(&item) {
                self.check_version(cx.records, sku, *if_version)?;
            }
            let checked = checked?;
            if before.as_ref() != Some(&item) {
                self.save_changed(cx.records, sku, before, &item);
            }
            if let Some((checked, asked)) = checked.zip(adjustment.as_ref()) {
                self.carry_out(cx.records, sku, asked, checked);
            }
            Ok(V1Answer::Account(self.items.find(cx.records, &sku.0).expect("the item is saved")).into())
        })
    }

    /// Saves an item with a ledger entry for each kind of change, and opens the accounts of its new locations.
    fn save_changed(&mut self, view: &mut State, sku: &ItemId, before: Option<Item>, item: &Item) {
        let is_repriced = before.as_ref().is_some_and(|before| before.price != item.price);
        self.save(view, sku, item, is_repriced.then_some(Change::Repriced));
        let old = before.and_then(|before| before.listing);
        if old != item.listing {
            let (old, new) = (old.unwrap_or_default(), item.listing.clone().unwrap_or_default());
            self.save(view, sku, item, Some(Change::Listed(new.clone())));
            for location in new.locations.difference(&old.locations) {
                self.save(view, &sku.at(location), &empty_location(), None);
            }
        }
    }

    pub(super) fn adjust(
        &mut self,
        view: &mut State,
        sku: &ItemId,
        it: &StockAdjustment,
    ) -> Result<Answer, Refusal> {
        let item = self.existing(view, sku)?;
        let checked = self.check(view, sku, &item, it)?;
        Ok(V1Answer::Adjusted(self.carry_out(view, sku, it, checked)).into())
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
        let request = it.fingerprint();
        if let Some(before) = adjusted_before(view, &sku.0, &it.id, request)? {
            return Ok(Checked::Repeat(before));
        }
        let (id, account) = self.location(view, sku, item, &it.location)?;
        self.check_version(view, &id, it.if_version)?;
        let promised = account.held + account.committed;
        let delta = match it.units {
            Recount::By(delta) => i128::from(delta),
            Recount::To(_) if account.reserved > 0 => {
                return Err(Declined::ItemBusy.into());
            }
            Recount::To(count) if count < promised => return Err(Declined::CountBelowHeld(promised).into()),
            Recount::To(count) => {
                i128::from(count) - i128::from(account.available + account.reserved + promised)
            }
        };
        if let Some(from) = &it.from {
            if *from == it.location || !matches!(it.units, Recount::By(1..)) {
                return Err(bad_amount(
                    "/from",
                    "a transfer needs a positive `delta` and two different locations",
                ));
            }
            let (id, source) = self.location(view, sku, item, from)?;
            check_delta(id, &source, -delta)?;
        }
        check_delta(id, &account, delta)?;
        Ok(Checked::New(Adjustment {
            id: it.id.clone(),
            delta,
            reason: it.reason.clone(),
            request,
            currency: None,
        }))
    }

    /// The account id and the record of one of the item's locations. A location that the current request adds to `item`
    /// is not stored yet, and gets an empty record.
    fn location(
        &self,
        view: &mut State,
        sku: &ItemId,
        item: &Item,
        location: &str,
    ) -> Result<(StockAccount, Item), Declined> {
        let id = sku.at(location);
        if location.is_empty() {
            Ok((id, item.clone()))
        } else if item.listing.as_ref().is_some_and(|listing| listing.locations.contains(location)) {
            let record = self.item(view, &id).unwrap_or_else(empty_location);
            Ok((id, record))
        } else {
            Err(Declined::LocationNotFound(sku.clone(), location.into()))
        }
    }

    fn carry_out(
        &mut self,
        view: &mut State,
        sku: &ItemId,
        asked: &StockAdjustment,
        checked: Checked,
    ) -> Adjusted {
        let adjustment = match checked {
            Checked::Repeat(before) => return before,
            Checked::New(adjustment) => adjustment,
        };
        if let Some(from) = &asked.from {
            let (id, delta) = (sku.at(from), -adjustment.delta);
            let source = self.adjusted_by(view, &id, delta);
            self.save(
                view,
                &id,
                &source,
                Some(Change::Transferred(Adjustment { delta, ..adjustment.clone() })),
            );
        }
        let id = sku.at(&asked.location);
        let account = self.adjusted_by(view, &id, adjustment.delta);
        self.ledger.adjust(view, &self.items, &id.0, &account, adjustment)
    }

    fn adjusted_by(&self, view: &mut State, id: &StockAccount, delta: i128) -> Item {
        let account = self.item(view, id).unwrap_or_else(empty_location);
        let available =
            u64::try_from(i128::from(account.available) + delta).expect("the delta has been checked");
        Item { available, kept: true, ..account }
    }
}

/// The item with the row's name, prices, locations and `for_sale`. Fields that the row lacks stay as they were `before`.
fn changed_by(row: &ItemRow, before: Option<Item>) -> Result<Item, Declined> {
    let had_price = before.as_ref().is_some_and(|item| item.price_in(None).is_some());
    let mut item = before.unwrap_or(Item::new(Incarnation(0), Money::ZERO, 0));
    let Listing { prices, off_sale, mut locations, name, .. } =
        item.listing.take().map(|it| *it).unwrap_or_default();
    locations.extend(row.locations.iter().cloned());
    if locations.len() > LOCATIONS_MAX {
        return Err(Declined::TooManyLocations);
    }
    item.set_listing(Listing {
        prices: row.prices.clone().unwrap_or(prices),
        lacks_price: row.keeps_price && !had_price,
        off_sale: row.for_sale.map_or(off_sale, |for_sale| !for_sale),
        locations,
        name: row.name.clone().unwrap_or(name),
    });
    Ok(Item { price: if row.keeps_price { item.price } else { row.price }, kept: true, ..item })
}

fn empty_location() -> Item {
    Item { kept: true, ..Item::new(Incarnation(0), Money::ZERO, 0) }
}

/// Checks that the account's available units can change by `delta`.
fn check_delta(id: StockAccount, account: &Item, delta: i128) -> Result<(), Refusal> {
    if i128::from(account.available) + delta < 0 {
        return Err(Declined::OutOfStock { item: id, held: account.held }.into());
    }
    account.check_room(delta)
}

impl Outcome {
    /// Whether a request to set an item's units on hand was refused because a checkout has reserved some of them. A
    /// retry may succeed in a moment.
    #[must_use]
    pub fn is_item_busy(&self) -> bool {
        matches!(self, Self::Refused(Refusal::V1(why)) if **why == Declined::ItemBusy)
    }
}
