//! Reports the units of an item that goes off sale because its product in WooCommerce has got variations.
//!
//! These units probably belong to one of the variations, whose new items have none. No later run can tell them from the units of
//! any other item that is off sale, so only this run reports them.

use super::Case;
use super::change::Writes;
use crate::advice::MOVE_UNITS;
use crate::report::{Message, Severity, quote};
use crate::row::Row;

impl Case<'_> {
    /// The text names the item, so that each gets a line of its own.
    pub(super) fn report_new_parent(&self, rows: &[&Row], writes: &Writes) -> Option<Message> {
        let row = rows.iter().find(|row| row.is_parent)?;
        let goes_off_sale = writes.settings.as_ref()?.for_sale == Some(false);
        let item = self.account.filter(|item| goes_off_sale && item.available_anywhere() > 0)?;
        let unless_counted = if self.run.table.has_counts() {
            ". If this file has given the variation units, count its item instead of adding to it"
        } else {
            ""
        };
        let text = format!(
            "{} is taken off sale with {}, since its product has become a parent; if these units are those of a variation, \
             enter no delivery, but {MOVE_UNITS}{unless_counted}",
            quote(self.id),
            item.describe_available()
        );
        Some(Message::new(Severity::Reported, row.number, text))
    }
}
