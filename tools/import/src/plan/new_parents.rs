//! Reports the units of an item that goes off sale because its product in WooCommerce has got variations.
//!
//! These units probably belong to one of the variations, whose new items have none. This run reports them, and later runs note
//! them in `unlisted`.

use super::Case;
use super::change::Writes;
use crate::advice::move_units;
use crate::report::{Message, Severity, quote};
use crate::row::Row;

impl Case<'_> {
    /// The text names the item, so that each gets a line of its own.
    pub(super) fn report_new_parent(&self, rows: &[&Row], writes: &Writes) -> Option<Message> {
        let row = rows.iter().find(|row| row.is_parent)?;
        let goes_off_sale = writes.settings.as_ref()?.for_sale == Some(false);
        let item = self.account.filter(|item| goes_off_sale && item.total().on_hand > 0)?;
        let text = format!(
            "{} is taken off sale with {}, since its product has become a parent; if these units are those of a variation, \
             enter no delivery, but {}",
            quote(self.id),
            item.describe_units(),
            move_units(item.total().promised() > 0)
        );
        Some(Message::new(Severity::Reported, row.number, text))
    }
}
