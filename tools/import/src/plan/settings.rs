//! Plans an item's prices, its name, and whether it is for sale.

use super::Planner;
use super::change::Writes;
use crate::account::Account;
use crate::options::ForSale;
use crate::report::Severity;
use crate::row::{Origin, Row, Wanted};
use crate::spelling::one_line;
use kassa_contract::level::Level;
use serde_json::{Value, json};

const OFF_SALE: &str = "is for sale in the file, but stays off sale, as after a recall; give --for-sale file if the file \
                        is right, --for-sale keep to keep it so, or --for-sale all to sell drafts too";

impl Planner<'_> {
    /// `item` is `None` for a new item, which gets all values.
    pub(super) fn plan_settings(&self, rows: &[&Row], item: Option<&Account>, writes: &mut Writes) {
        let mut named_prices = None;
        for row in rows {
            let current = item.and_then(|item| item.amount_in(row.currency));
            let is_current = |price: &_| current == Some(&ToString::to_string(price));
            let Some(price) = &row.amount else { continue };
            if current.is_none() || self.replaces(row, "price", price, is_current, writes) {
                writes.replaced.push((row.number, "price", current.into()));
                let price = price.value.to_string();
                if let Some(currency) = row.currency {
                    let before = || item.map(|item| item.amounts.clone()).unwrap_or_default();
                    named_prices.get_or_insert_with(before).insert(currency.to_string(), price);
                } else {
                    writes.set("price", price);
                }
            }
        }
        if let Some(prices) = named_prices {
            // The write replaces all prices in named currencies, so it must not undo a change of the others.
            writes.if_version = item.map(|item| item.version);
            writes.set("prices", json!(prices));
        }
        if let Some((row, name)) = rows.iter().find_map(|row| Some((row, row.name.as_ref()?))) {
            self.plan_name(row, name, item, writes);
        }
        // An edit must not undo a change that comes after this plan. `for_sale` has no third value, so a recall need not wait
        // for a pause in the sales.
        let has_edit = |row: &&Row| {
            row.amount.as_ref().is_some_and(Wanted::is_edited)
                || row.name.as_ref().is_some_and(Wanted::is_edited)
        };
        if writes.settings.is_some() && !self.options.overwrite && rows.iter().any(has_edit) {
            writes.if_version = item.map(|item| item.version);
        }
        if let Some((row, for_sale)) = rows.iter().find_map(|row| Some((row, row.for_sale.as_ref()?))) {
            self.plan_for_sale(row, for_sale, item, writes);
        }
    }

    fn plan_name(&self, row: &Row, name: &Wanted<String>, item: Option<&Account>, writes: &mut Writes) {
        let current = item.and_then(|item| item.name.as_deref());
        let is_current =
            |name: &String| current == Some(name) || one_line(name) == one_line(current.unwrap_or_default());
        let fills_gap = current.is_none() && (name.origin == Origin::Offered || is_copy(row, item));
        if is_current(&name.value) {
        } else if self.level < Level::CORRECTIONS {
            writes.say(Severity::Note, row, "gets no name, which needs cluster level 4; run `kassa upgrade`");
        } else if fills_gap || self.replaces(row, "name", name, is_current, writes) {
            writes.replaced.push((row.number, "name", current.into()));
            writes.set("name", name.value.clone());
        } else if name.origin == Origin::Offered {
            writes.say(
                Severity::Note,
                row,
                "keeps its other name, unless --column name=NAME names the column",
            );
        }
    }

    fn plan_for_sale(&self, row: &Row, wanted: &Wanted<bool>, item: Option<&Account>, writes: &mut Writes) {
        let current = item.is_none_or(|item| item.for_sale == Some(true));
        let stays_off_sale = self.options.for_sale == Some(ForSale::Keep) && !wanted.is_edited();
        if wanted.value == current {
        } else if wanted.value && stays_off_sale {
            writes.say(Severity::Note, row, "stays off sale");
        } else if (!wanted.value && is_copy(row, item))
            || self.replaces(row, "for_sale", wanted, |it| *it == current, writes)
        {
            writes.replaced.push((row.number, "for_sale", Value::Bool(current)));
            writes.set("for_sale", wanted.value);
        } else if wanted.origin == Origin::Offered {
            writes.say(Severity::Reported, row, OFF_SALE);
        }
    }

    /// Whether the wanted value replaces the shop's, which `is_current` recognizes. An export's edit does so only while the shop
    /// has the exported value.
    fn replaces<T>(
        &self,
        row: &Row,
        field: &str,
        wanted: &Wanted<T>,
        is_current: impl Fn(&T) -> bool,
        writes: &mut Writes,
    ) -> bool {
        match &wanted.origin {
            _ if is_current(&wanted.value) => return false,
            _ if self.options.overwrite => return true,
            Origin::Stated => return true,
            Origin::Edited(Some(exported)) if is_current(exported) => return true,
            Origin::Edited(_) => {
                let text = format!(
                    "keeps a {field} that was changed after the export; export again, or give --overwrite"
                );
                writes.say(Severity::Reported, row, text);
            }
            Origin::Unedited => writes.keep_newer(row, field),
            Origin::Offered => {}
        }
        false
    }
}

/// Whether a value that differs from an export's is so because the item is a copy in another cluster. In the export's own
/// cluster, a change would have raised the version.
fn is_copy(row: &Row, item: Option<&Account>) -> bool {
    item.is_none_or(|item| row.location.is_none() && Some(item.version) <= row.version)
}
