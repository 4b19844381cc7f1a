//! Finds rows whose currency or location is probably not the one that they mean. Such a row would leave the intended value as
//! it is, and would add the same units or money a second time.

use super::case::{Case, omitted_locations};
use super::facts::Decided;
use crate::advice::open_orders;
use crate::entry::WalletEntry;
use crate::options::Field;
use crate::read::Inventory;
use crate::report::{Message, Severity, list_currencies, list_locations};
use crate::row::{Kind, Row};
use kassa_contract::money::Money;

impl Case<'_> {
    /// Checks a row's amount. `rows` has all rows of the account.
    pub(super) fn check_currency(&self, row: &Row, rows: &[&Row]) -> Decided<Option<Message>> {
        let has_column = self.header().currency.is_some();
        let is_unnamed_by_default = row.currency.is_none() && !self.options().means_unnamed(Field::Currency);
        let Some(amount) = row.money() else { return Ok(None) };
        let Some(account) = self.account else {
            let text =
                "gets an amount without a currency, which orders in the shop's named currencies do not use";
            let is_unused =
                is_unnamed_by_default && amount != Money::ZERO && self.run.sample.has_only_named_prices;
            return Ok(is_unused.then(|| row.message(Severity::Note, text)));
        };
        if account.amount_in(row.currency).is_some() {
            return Ok(None);
        }
        if self.header().kind == Kind::Items {
            let in_file = Vec::from_iter(rows.iter().filter_map(|row| row.money().and(row.currency)));
            // An export of another cluster rightly brings the unnamed price after the named ones.
            let is_doubtful = is_unnamed_by_default && !row.export.is_some_and(|export| export.has_price);
            let is_omitted = |code: &String| !in_file.iter().any(|it| it.to_string() == *code);
            return Ok((is_doubtful && account.amounts.keys().any(is_omitted)).then(|| {
                let state = format!("has its price in {}", list_currencies(account.amounts.keys()));
                lacks_scope(row, Field::Currency, &state, has_column)
            }));
        }
        let has_both = rows.iter().any(|row| row.currency.is_none() && row.money() > Some(Money::ZERO));
        let is_exported = row.export.is_some() && has_column;
        let is_safe = amount == Money::ZERO || has_both || self.options().in_addition || is_exported;
        // The customer may have spent what an earlier run has paid without the currency.
        if is_safe || (account.amount == "0" && !self.has_paid_unnamed_money()?) {
            return Ok(None);
        }
        let text = "got money without a currency, which this balance would double; give --currency '' if it is the same money, \
                    or --in-addition if it is further money";
        Ok(Some(row.message(Severity::Wrong, text)))
    }

    /// Checks a row's count at the unnamed location.
    pub(super) fn check_unnamed_count(&self, row: &Row, rows: &[&Row]) -> Decided<Option<Message>> {
        if row.location.is_some() || row.count() <= Some(0) || self.options().means_unnamed(Field::Location) {
            return Ok(None);
        }
        let Some(item) = self.account.filter(|item| !item.locations.is_empty()) else {
            let text =
                "gets units without a location, which orders from the shop's named locations do not get";
            return Ok(self.run.sample.has_only_named_units.then(|| row.message(Severity::Note, text)));
        };
        let is_outdated = self.run.counted_at.is_none() && row.version.is_some_and(|it| it != item.version);
        let is_left_out = self.is_left_alone(row) || (is_outdated && !self.options().force_counts);
        if is_left_out || item.on_hand > 0 || omitted_locations(item, rows).next().is_none() {
            return Ok(None);
        }
        // An unnamed location that has merely run out is still in use. And a count that is set already has no further effect.
        if self.has_run_out()? || self.has_set_unnamed_units()? {
            return Ok(None);
        }
        let header = self.header();
        let state = format!("is stocked at {}", list_locations(item.locations.keys()));
        if header.is_of_products()
            && self.is_opening_stock(row)
            && !self.options().in_addition
            && self.has_uncounted_units(rows)
        {
            // No location would make this count opening stock.
            let text = format!(
                "{state}, but the row names no location; give --column stock= to import no counts, and enter deliveries in \
                 kassa"
            );
            return Ok(Some(row.message(Severity::Wrong, text)));
        }
        let has_column = header.location.is_some();
        Ok(Some(lacks_scope(row, Field::Location, &state, has_column)))
    }

    /// Checks a row's count at a named location.
    pub(super) fn check_named_count(&self, row: &Row, rows: &[&Row]) -> Decided<Option<Message>> {
        let Some(item) = self.account.filter(|_| row.location.is_some() && row.count() > Some(0)) else {
            return Ok(None);
        };
        let is_exported = row.export.is_some() && self.header().location.is_some();
        if self.options().in_addition || is_exported || rows.iter().any(|row| row.counts(None)) {
            return Ok(None);
        }
        let has_unnamed_units = item.on_hand > 0 && self.is_unused(row)?;
        let cause = if has_unnamed_units {
            "has units without a location"
        } else if self.run.has_ignored_locations
            && self.has_set_unnamed_units()?
            && self.own_stock_adjustment(&self.id_of_count(row))?.is_none()
        {
            "was counted without a location under this --id"
        } else {
            return Ok(None);
        };
        let has_location_columns = matches!(self.header().inventory, Some(Inventory::Locations(_)));
        let has_one_location = self.run.table.locations.len() == 1;
        let needs_transfer = has_unnamed_units && !has_one_location;
        let unnamed = item.units_at(None).filter(|_| needs_transfer).unwrap_or_default();
        let open_orders = open_orders(unnamed, "ship or cancel them first, since no transfer moves them");
        let safe_way = if needs_transfer {
            "transfer them to their locations: add those with PUT /v1/items/{sku}, and then use Transfer in the office, \
             or an adjustment with \"from\": \"\""
        } else if has_location_columns {
            "give --column stock=NAME with that location's column"
        } else if has_one_location {
            "give --location ''"
        } else {
            "keep one location's rows, and give --location ''"
        };
        let text = format!(
            "{cause}, which this count would double; if they are the same units, {safe_way}{open_orders}. If they are \
             further ones, give --in-addition"
        );
        Ok(Some(row.message(Severity::Wrong, text)))
    }

    /// Whether a run under this `--id` has given the item units without a location.
    fn has_set_unnamed_units(&self) -> Decided<bool> {
        Ok(self.own_stock_adjustment(self.run.name)?.is_some_and(|entry| entry.balance > 0))
    }

    /// Whether a run under this `--id` has given the customer money without a currency.
    fn has_paid_unnamed_money(&self) -> Decided<bool> {
        Ok(self.own_wallet_adjustment(self.run.name)?.is_some_and(WalletEntry::changes_unnamed_money))
    }

    /// Whether an item's empty unnamed location lost its last units by a sale or an adjustment, and not by a transfer.
    fn has_run_out(&self) -> Decided<bool> {
        let Some(entry) = self.recent_changes(None)?.last_change() else { return Ok(false) };
        let Some(id) = &entry.adjustment else { return Ok(true) };
        // A transfer's id leads to the entry of the receiving location, which has the opposite delta.
        Ok(self.facts.stock_adjustment(id)?.is_some_and(|it| it.delta == entry.delta))
    }

    /// Whether the item lacks the row's location, or has never had units there.
    fn is_unused(&self, row: &Row) -> Decided<bool> {
        let Some(units) = self.units(row) else { return Ok(true) };
        Ok(units.on_hand == 0 && self.recent_changes(row.location.as_deref())?.last_change().is_none())
    }
}

/// Says how to name the currency or location, and how to confirm the unnamed one. In a file with the field's column, or in an
/// export, a flag would change the other rows too.
///
/// `state` lists the item's currencies or locations. The advice names none of them, since only the user knows what the file is for.
fn lacks_scope(row: &Row, field: Field, state: &str, has_column: bool) -> Message {
    let named = if has_column {
        "fill in the cell, or import only such rows with".to_owned()
    } else if row.export.is_some() {
        let table = if field == Field::Currency { "prices" } else { "locations" };
        format!("edit `kassa export {table}` instead, or give")
    } else {
        format!("give --{field} with the one that the file is for, or")
    };
    let advice = format!("{named} --{field} '' if you mean the unnamed {field}");
    row.message(Severity::Wrong, format!("{state}, but the row names no {field}; {advice}"))
}
