//! Notes a product of Shopify or WooCommerce that is for sale, but has no units. That shop may sell it all the same, and kassa
//! will not.

use super::Case;
use super::change::Writes;
use crate::advice::BY_ADJUSTMENT;
use crate::options::Field;
use crate::read::Format;
use crate::report::{Message, Severity};
use crate::row::Row;

const ADD_LOCATIONS: &str =
    r#"add its locations with PUT /v1/items/{sku} and {"locations": ["NAME"]}, and then "#;
/// After a delivery, the inventory's counts would no longer be opening stock.
const INVENTORY_FIRST: &str = ". If its opening stock is in Shopify's inventory, import that file first";

impl Case<'_> {
    pub(super) fn note_no_units(&self, rows: &[&Row], writes: &Writes) -> Option<Message> {
        let new_for_sale = writes.settings.as_ref().and_then(|settings| settings.for_sale);
        let goes_on_sale = self.account.is_none() || new_for_sale == Some(true);
        // A nightly run without counts would otherwise name each item that is sold out.
        let is_concerned = self.header().is_of_shop() && (goes_on_sale || self.run.table.has_counts());
        if !is_concerned || !self.will_be_on_sale(writes) || self.may_have_units(rows) {
            return None;
        }
        let lacks_locations = self.run.sample.has_only_named_units
            && self.account.is_none_or(|item| item.locations.is_empty())
            && rows.iter().all(|row| row.counted_location().is_none());
        // An order that names a location gets no units from the unnamed one.
        let first_step = if lacks_locations { ADD_LOCATIONS } else { "" };
        let text = if rows.iter().any(|row| row.is_untracked) {
            format!(
                "is for sale, but has no units, and the file says that its stock is not tracked; {first_step}give it a \
                 large count {BY_ADJUSTMENT}. An order's line with \"stock\": false needs no units, but sells it even \
                 after a recall"
            )
        } else {
            let exception = if self.has_separate_inventory() { INVENTORY_FIRST } else { "" };
            format!(
                "is for sale, but has no units; {first_step}enter its delivery {BY_ADJUSTMENT}{exception}"
            )
        };
        Some(rows[0].message(Severity::Note, text))
    }

    /// Whether Shopify has exported the products without their counts, as it does for a shop with several locations.
    fn has_separate_inventory(&self) -> bool {
        let header = self.header();
        header.format == Format::Shopify
            && !header.has_stock_column()
            && !self.options().ignores(Field::Stock)
    }

    /// Whether the file counts units, or the item has units that the file's counts cannot take away.
    fn may_have_units(&self, rows: &[&Row]) -> bool {
        let lowering_rows = if self.options().recounts() { rows } else { &[] };
        rows.iter().any(|row| row.count() > Some(0)) || self.has_uncounted_units(lowering_rows)
    }
}
