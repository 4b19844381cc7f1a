//! Finds rows whose currency or location is probably not the one that they mean. Such a row would leave the intended value as
//! it is, and would add the same units or money a second time.

use super::change::adjustment_id;
use super::{Planner, omitted_locations};
use crate::account::Account;
use crate::options::Field;
use crate::read::Inventory;
use crate::report::{Message, Severity, quote};
use crate::row::{Kind, Row};
use kassa_contract::money::Money;
use kassa_contract::text::escape;

/// How many of an item's newest entries are searched for the last change of its units.
const ENTRIES_SEARCHED: usize = 1000;

impl Planner<'_> {
    /// Checks a row's amount. `rows` has all rows of the account.
    pub(super) async fn check_currency(
        &self,
        row: &Row,
        rows: &[&Row],
        account: Option<&Account>,
    ) -> anyhow::Result<Option<Message>> {
        let has_column = self.table.header().currency.is_some();
        let is_unnamed_by_default = row.currency.is_none() && !self.options.ignores(Field::Currency);
        let Some(amount) = row.money() else { return Ok(None) };
        let Some(account) = account else {
            let text =
                "gets an amount without a currency, which orders in the shop's named currencies do not use";
            let is_unused =
                is_unnamed_by_default && amount != Money::ZERO && self.sample.has_only_named_prices;
            return Ok(is_unused.then(|| row.message(Severity::Note, text)));
        };
        if account.amount_in(row.currency).is_some() {
            return Ok(None);
        }
        if self.kind() == Kind::Items {
            let is_in_file = |code: &&String| {
                rows.iter()
                    .any(|row| row.money().and(row.currency).is_some_and(|it| it.to_string() == **code))
            };
            // An export of another cluster rightly brings the unnamed price after the named ones.
            let is_doubtful = is_unnamed_by_default && !row.export.is_some_and(|export| export.has_price);
            return Ok(account.amounts.keys().find(|code| is_doubtful && !is_in_file(code)).map(|code| {
                let advice = self.advise(row, Field::Currency, &escape(code), has_column);
                row.message(
                    Severity::Wrong,
                    format!("has its price in {}, but the row names no currency; {advice}", escape(code)),
                )
            }));
        }
        let has_both = rows.iter().any(|row| row.currency.is_none() && row.money() > Some(Money::ZERO));
        let is_safe = amount == Money::ZERO
            || has_both
            || self.options.in_addition
            || (row.export.is_some() && has_column);
        // The customer may have spent what an earlier run has paid without the currency.
        if is_safe || (account.amount == "0" && !self.has_unnamed_run(&row.id).await?) {
            return Ok(None);
        }
        let text = "got money without a currency, which this balance would double; give --currency '' if it is the same money, \
                    or --in-addition if it is further money";
        Ok(Some(row.message(Severity::Wrong, text)))
    }

    /// Checks a row's count at the unnamed location.
    pub(super) async fn check_unnamed_count(
        &self,
        row: &Row,
        rows: &[&Row],
        item: Option<&Account>,
    ) -> anyhow::Result<Option<Message>> {
        if row.location.is_some() || row.count() <= Some(0) || self.options.ignores(Field::Location) {
            return Ok(None);
        }
        let Some(item) = item.filter(|item| !item.locations.is_empty()) else {
            let text =
                "gets units without a location, which orders from the shop's named locations do not get";
            return Ok(self.sample.has_only_named_units.then(|| row.message(Severity::Note, text)));
        };
        let is_unedited = row.stock.as_ref().is_some_and(|count| count.is_unedited());
        let is_left_out = !self.options.force_counts
            && (is_unedited
                || (self.counted_at.is_none() && row.version.is_some_and(|it| it != item.version)));
        let Some(location) =
            omitted_locations(item, rows).next().filter(|_| item.on_hand == 0 && !is_left_out)
        else {
            return Ok(None);
        };
        // An unnamed location that has merely run out is still in use. And a count that is set already has no further effect.
        if self.has_run_out(&row.id).await? || self.has_unnamed_run(&row.id).await? {
            return Ok(None);
        }
        let advice =
            self.advise(row, Field::Location, &quote(location), self.table.header().location.is_some());
        Ok(Some(row.message(
            Severity::Wrong,
            format!("is stocked at {}, but the row names no location; {advice}", quote(location)),
        )))
    }

    /// Checks a row's count at a named location.
    pub(super) async fn check_named_count(
        &self,
        row: &Row,
        rows: &[&Row],
        item: Option<&Account>,
    ) -> anyhow::Result<Option<Message>> {
        let header = self.table.header();
        let Some((location, item)) = row.location.as_ref().zip(item).filter(|_| row.count() > Some(0)) else {
            return Ok(None);
        };
        if self.options.in_addition
            || (row.export.is_some() && header.location.is_some())
            || rows.iter().any(|row| row.counts(None))
        {
            return Ok(None);
        }
        let cause = if item.on_hand > 0 && !item.locations.contains_key(location) {
            "has units without a location"
        } else if self.has_ignored_locations
            && self.has_unnamed_run(&row.id).await?
            && self.own_adjustment(&row.id, &adjustment_id(self.name, Some(location))).await?.is_none()
        {
            "was counted without a location under this --id"
        } else {
            return Ok(None);
        };
        let safe_way = match (&header.inventory, self.table.locations.len()) {
            (Some(Inventory::Locations(_)), _) => "give --column stock=NAME with one location's column",
            (_, 1) => "give --location ''",
            _ => "count the unnamed location as 0 first, or keep one location's rows and give --location ''",
        };
        let text = format!(
            "{cause}, which this count would double; {safe_way} if they are the same units, or --in-addition if they are further ones"
        );
        Ok(Some(row.message(Severity::Wrong, text)))
    }

    /// Whether a run under this `--id` has given the account units without a location, or money without a currency.
    pub(super) async fn has_unnamed_run(&self, id: &str) -> anyhow::Result<bool> {
        Ok(self.own_adjustment(id, self.name).await?.is_some_and(|entry| entry.balance != "0"))
    }

    /// Whether an item's empty unnamed location lost its last units by a sale or an adjustment, and not by a transfer.
    async fn has_run_out(&self, sku: &str) -> anyhow::Result<bool> {
        let (mut last_change, mut searched) = (None, 0);
        let statement = self.client.each_entry(sku, None, |entry| {
            searched += 1;
            last_change = Some(entry).filter(|entry| entry.delta != "0");
            Ok(last_change.is_none() && searched < ENTRIES_SEARCHED)
        });
        statement.await?;
        let Some(entry) = last_change else { return Ok(false) };
        let Some(id) = &entry.adjustment else { return Ok(true) };
        // A transfer's id leads to the entry of the receiving location, which has the opposite delta.
        Ok(self.client.adjustment(Kind::Items, sku, id).await?.is_some_and(|it| it.delta == entry.delta))
    }

    /// Says how to name the currency or location, and how to confirm the unnamed one. In a file with the field's column, or in
    /// an export, a flag would change the other rows too.
    fn advise(&self, row: &Row, field: Field, value: &str, has_column: bool) -> String {
        let named = if has_column {
            "fill in the cell, or import only such rows with".to_owned()
        } else if row.export.is_some() {
            format!(
                "edit `kassa export {}` instead, or give",
                if field == Field::Currency { "prices" } else { "locations" }
            )
        } else {
            format!("give --{field} {value}, or")
        };
        format!("{named} --{field} '' if you mean the unnamed {field}")
    }
}
