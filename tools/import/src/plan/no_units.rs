//! Notes a product of Shopify or WooCommerce that is for sale, but has no units. That shop may sell it all the same, and kassa
//! will not.

use super::Case;
use super::change::Writes;
use crate::advice::{BY_ADJUSTMENT, count_open_orders};
use crate::options::Field;
use crate::read::Format;
use crate::report::{Message, Severity};
use crate::row::{Row, StockStatus};

const ADD_LOCATIONS: &str =
    r#"add its locations with PUT /v1/items/{sku} and {"locations": ["NAME"]}, and then "#;
/// After a delivery, the inventory's counts would no longer be opening stock.
const INVENTORY_FIRST: &str = ". If its opening stock is in Shopify's inventory, import that file first";

impl Case<'_> {
    pub(super) fn note_no_units(&self, rows: &[&Row], writes: &mut Writes) {
        let has_status = |status| rows.iter().any(|row| row.stock_status == status);
        let is_marked_in_stock = has_status(StockStatus::MarkedInStock);
        let new_for_sale = writes.settings.as_ref().and_then(|settings| settings.for_sale);
        let goes_on_sale = self.account.is_none() || new_for_sale == Some(true);
        let lacks_units = if is_marked_in_stock {
            // Such an item may have been counted down to its promised units while it was marked as out of stock.
            self.account.is_none_or(|item| item.total().available == 0) && !counts_units(rows)
        } else {
            // A nightly run without counts would otherwise name each item that is sold out.
            (goes_on_sale || self.run.table.has_counts()) && !self.may_have_units(rows)
        };
        if !lacks_units || !self.header().is_of_shop() || !self.will_be_on_sale(writes) {
            return;
        }
        let lacks_locations = self.run.sample.has_only_named_units
            && self.account.is_none_or(|item| item.locations.is_empty())
            && rows.iter().all(|row| row.counted_location().is_none());
        // An order that names a location gets no units from the unnamed one.
        let first_step = if lacks_locations { ADD_LOCATIONS } else { "" };
        let open_orders = self.account.map(|item| count_open_orders(item.total())).unwrap_or_default();
        let text = if is_marked_in_stock {
            format!(
                "is marked as in stock in the file, but has no units; {first_step}count its units {BY_ADJUSTMENT}\
                 {open_orders}. Give it a large count only if its supply is unlimited"
            )
        } else if has_status(StockStatus::Untracked) {
            format!(
                "is for sale, but has no units, and the file says that its stock is not tracked; {first_step}give it a \
                 large count {BY_ADJUSTMENT}{open_orders}. An order's line with \"stock\": false needs no units, but \
                 sells it even after a recall"
            )
        } else {
            let exception = if self.has_separate_inventory() { INVENTORY_FIRST } else { "" };
            format!(
                "is for sale, but has no units; {first_step}enter its delivery {BY_ADJUSTMENT}{exception}"
            )
        };
        writes.messages.push(Message { names_each: true, ..rows[0].message(Severity::Note, text) });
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
        counts_units(rows) || self.has_uncounted_units(lowering_rows)
    }
}

fn counts_units(rows: &[&Row]) -> bool {
    rows.iter().any(|row| row.count() > Some(0))
}
