//! Plans an item's name.
//!
//! If an export of products gives an item another name, the product may have a new title. Or the SKU was reused or swapped, and
//! the item now sells its units as another product. The file does not tell which, so the item is reported until the names agree.

use super::Case;
use super::change::Writes;
use super::facts::Decided;
use crate::account::Account;
use crate::advice::{BY_ADJUSTMENT, BY_HAND};
use crate::options::Field;
use crate::report::{Message, Severity, quote};
use crate::row::{Origin, Row, Wanted};
use crate::spelling::{fold_name, one_line};
use kassa_contract::level::Level;
use kassa_contract::text;

/// A customer who orders after the SKU has changed has seen the new product, and may have paid its price.
const WHICH_PRODUCT: &str = "Orders from before the change are for the old product, but those since the change may be for \
                             the new one, so check each order's time and price, whatever its packing slip says";

impl Case<'_> {
    pub(super) fn plan_name(&self, row: &Row, name: &Wanted<String>, writes: &mut Writes) -> Decided<()> {
        let current = self.account.and_then(|item| item.name.as_deref());
        let is_current =
            |name: &String| current == Some(name) || one_line(name) == one_line(current.unwrap_or_default());
        if is_current(&name.value) {
            return Ok(());
        }
        let fills_gap = current.is_none() && (name.origin == Origin::Offered || self.account.is_none());
        if self.run.level < Level::CORRECTIONS {
            writes.say(Severity::Note, row, "gets no name, which needs cluster level 4; run `kassa upgrade`");
        } else if let Some((item, current)) = self.account.zip(current)
            && self.header().is_of_products()
        {
            self.plan_other_name(item, current, row, name, writes)?;
        } else if fills_gap || self.replaces(row, Field::Name, name, is_current, writes) {
            writes.replace(row, Field::Name, current).name = Some(name.value.clone());
        } else if name.origin == Origin::Offered {
            let text = format!(
                "keeps its other name. {} replaces all names with the file's, and makes a row with an unusable name wrong",
                self.renaming_flag()
            );
            writes.say(Severity::Note, row, text);
        }
        Ok(())
    }

    /// For an item to which an export of products gives another name than its `current` one.
    fn plan_other_name(
        &self,
        item: &Account,
        current: &str,
        row: &Row,
        name: &Wanted<String>,
        writes: &mut Writes,
    ) -> Decided<()> {
        let has_units = item.total().on_hand > 0;
        let may_be_other_product = fold_name(current) != fold_name(&name.value);
        let sku = quote(self.id);
        // Long names may differ only at their ends, so they are not shortened.
        let [old, new] = [current, &name.value].map(text::quote);
        // The text names the item, so that each gets a line of its own.
        let report = |finding: String, advice: String| {
            let text = format!("{sku} {finding}, and has {}", item.describe_units());
            Message { advice: Some(advice), ..Message::new(Severity::Reported, row.number, text) }
        };
        if name.origin == Origin::Stated || (!has_units && self.is_draft(self.id, item.is_for_sale())?) {
            writes.replace(row, Field::Name, current).name = Some(name.value.clone());
            if has_units && may_be_other_product {
                writes.settings_report =
                    Some(report(format!("is renamed from {old} to {new}"), advice_after_renaming()));
            }
        } else if may_be_other_product {
            let finding = format!("is named {old} in kassa, but {new} in the file");
            writes.messages.push(report(finding, self.advice_on_other_name()));
        }
        Ok(())
    }

    fn advice_on_other_name(&self) -> String {
        format!(
            "an item with another name in the file has a new title, or its SKU now means another product. For the same \
             product, rename the item {BY_HAND}. For another product, keep the item off sale until you have taken these \
             steps. First ship or cancel its open orders, and those of the new product's earlier item, since a count would \
             include their units. {WHICH_PRODUCT}. Then rename the item, and count it {BY_ADJUSTMENT}. \
             --column name= turns this check off, and new items then get no name. To rename all items at \
             once, give {} for one run only",
            self.renaming_flag()
        )
    }

    fn renaming_flag(&self) -> String {
        let column = self.header().name.as_ref().expect("a name is read from a column");
        format!("--column name={}", quote(&column.name))
    }
}

fn advice_after_renaming() -> String {
    format!(
        "no later run reports a renamed item. If its SKU now means another product, keep the item off sale until you have \
         taken these steps. First ship or cancel its open orders, and those of the new product's earlier item, since a \
         count would include their units. {WHICH_PRODUCT}. Then count the item {BY_ADJUSTMENT}"
    )
}
