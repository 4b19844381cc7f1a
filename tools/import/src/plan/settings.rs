//! Plans an item's prices, its name, and whether it is for sale. A new item gets all values.

use super::Case;
use super::change::Writes;
use super::facts::Decided;
use crate::advice::{BY_HAND, OVERWRITE};
use crate::currency::{self, TOO_MANY};
use crate::options::{Field, ForSale};
use crate::report::{Severity, quote};
use crate::row::{Origin, Row, Wanted};
use kassa_contract::currency::CURRENCIES_MAX;
use kassa_contract::money::Money;

const KEEP_OR_FILE: &str = ". With --for-sale keep, a product that is published again stays off sale with exit code 0. \
                            --for-sale file ends all recalls of the file's items";

impl Case<'_> {
    pub(super) fn plan_settings(&self, rows: &[&Row], writes: &mut Writes) -> Decided<()> {
        for (row, price) in rows.iter().filter_map(|row| Some((row, row.amount.as_ref()?))) {
            self.plan_price(row, price, writes);
        }
        if let Some((row, name)) = rows.iter().find_map(|row| Some((row, row.name.as_ref()?))) {
            self.plan_name(row, name, writes)?;
        }
        // An edit must not undo a change that comes after this plan, nor a named price a change of the others, which it replaces
        // too. `for_sale` has no third value, so a recall need not wait for a pause in the sales.
        let has_edit = |row: &&Row| {
            row.amount.as_ref().is_some_and(Wanted::is_edited)
                || row.name.as_ref().is_some_and(Wanted::is_edited)
        };
        let is_edited = !self.options().overwrite && rows.iter().any(has_edit);
        if writes.settings.as_ref().is_some_and(|settings| is_edited || settings.prices.is_some()) {
            writes.if_version = self.account.map(|item| item.version);
        }
        if let Some((row, for_sale)) = rows.iter().find_map(|row| Some((row, row.for_sale.as_ref()?))) {
            self.plan_for_sale(row, for_sale, writes)?;
        } else {
            self.plan_without_status(rows[0], writes);
        }
        Ok(())
    }

    fn plan_price(&self, row: &Row, price: &Wanted<Money>, writes: &mut Writes) {
        let current = self.account.and_then(|item| item.amount_in(row.currency));
        let is_current = |price: &Money| current == Some(&price.to_string());
        let may_be_rounded = match &price.origin {
            Origin::Edited(exported) => exported.as_ref().is_some_and(is_current),
            Origin::Unedited => true,
            Origin::Stated | Origin::Offered => false,
        };
        let is_rounded = may_be_rounded && current.is_some_and(|it| currency::is_rounded(price.value, it));
        if is_rounded && !self.options().overwrite {
            let text = format!(
                "keeps its price, which a spreadsheet may only have rounded; restore its decimals, or set it {BY_HAND}. {OVERWRITE}"
            );
            return writes.say(Severity::Reported, row, text);
        }
        // A price that an export has, and the item lacks, was removed on purpose.
        let fills_gap = current.is_none() && (self.account.is_none() || !price.is_unedited());
        if !fills_gap && !self.replaces(row, Field::Price, price, is_current, writes) {
            return;
        }
        let Some(currency) = row.currency else {
            return writes.replace(row, Field::Price, current).price = Some(price.value.to_string());
        };
        let planned = writes.settings.as_ref().and_then(|settings| settings.prices.as_ref());
        let mut prices = planned.or(self.account.map(|item| &item.amounts)).cloned().unwrap_or_default();
        prices.insert(currency.to_string(), price.value.to_string());
        if prices.len() > CURRENCIES_MAX {
            writes.say(Severity::Reported, row, TOO_MANY);
        } else {
            writes.replace(row, Field::Price, current).prices = Some(prices);
        }
    }

    fn plan_for_sale(&self, row: &Row, wanted: &Wanted<bool>, writes: &mut Writes) -> Decided<()> {
        let current = self.account.is_none_or(|item| item.for_sale == Some(true));
        if wanted.value == current {
            return Ok(());
        }
        let flag = self.options().for_sale;
        let is_offered = wanted.origin == Origin::Offered;
        let is_first_sale = is_offered && row.is_published && self.was_never_on_sale(self.id)?;
        let would_end_recall = wanted.value && !is_first_sale;
        if would_end_recall && flag == Some(ForSale::Keep) && !wanted.is_edited() {
            let text = format!("stays off sale, until you put {} back {BY_HAND}", quote(&row.id));
            writes.say(Severity::Note, row, text);
        } else if is_first_sale
            || self.account.is_none()
            || self.replaces(row, Field::ForSale, wanted, |it| *it == current, writes)
        {
            writes.replace(row, Field::ForSale, current).for_sale = Some(wanted.value);
        } else if is_offered {
            // In the place of `--for-sale all`, either value would take the drafts off sale.
            let flags = if flag == Some(ForSale::All) { "" } else { KEEP_OR_FILE };
            let text = format!(
                "is for sale in the file, but stays off sale, as after a recall or a withdrawal; if that is over, put {} on \
                 sale {BY_HAND}. Otherwise do nothing: the rest is imported, and the report ends if it is unpublished{flags}",
                quote(&row.id)
            );
            writes.say(Severity::Reported, row, text);
        }
        Ok(())
    }

    /// Whether the wanted value replaces the shop's, which `is_current` recognizes. An export's edit does so only while the shop
    /// has the exported value.
    pub(super) fn replaces<T>(
        &self,
        row: &Row,
        field: Field,
        wanted: &Wanted<T>,
        is_current: impl Fn(&T) -> bool,
        writes: &mut Writes,
    ) -> bool {
        match &wanted.origin {
            _ if is_current(&wanted.value) => return false,
            _ if self.options().overwrite => return true,
            Origin::Stated => return true,
            Origin::Edited(Some(exported)) if is_current(exported) => return true,
            Origin::Edited(_) => {
                let text =
                    format!("keeps a {field} that was changed after the export; export again. {OVERWRITE}");
                writes.say(Severity::Reported, row, text);
            }
            Origin::Unedited => {
                // Only a row of the table `items` has the item's version, and its price is in the unnamed currency.
                let is_of_item = row.location.is_none() && (field != Field::Price || row.currency.is_none());
                let is_unchanged =
                    is_of_item && self.account.is_some_and(|it| row.version == Some(it.version));
                writes.keep_unedited(row, field, is_unchanged);
            }
            Origin::Offered => {}
        }
        false
    }
}
