//! Reports a product that a person has marked as out of stock in WooCommerce, while kassa goes on selling it.
//!
//! Where WooCommerce keeps count, it sets that mark by itself, from a number that has not seen kassa's deliveries. So the mark
//! states a fact only for a product whose units WooCommerce does not count. Only the column `Stock` tells these cases apart.

use super::Case;
use super::change::Writes;
use crate::advice::{BY_ADJUSTMENT, CANCEL_MISSING_UNITS, open_orders};
use crate::report::{Message, Severity, counted, quote};
use crate::row::{Row, StockStatus};

const EXPORT_STOCK: &str = "export the column \"Stock\", which shows whether a person has set that mark, or WooCommerce from \
                            its own number. --stock-status=false turns this check off";

impl Case<'_> {
    /// Judges the item as it will be after the `writes`. The text names the item, so that each gets a line of its own.
    pub(super) fn report_out_of_stock(&self, rows: &[&Row], writes: &Writes) -> Option<Message> {
        let marks = [StockStatus::MarkedOutOfStock, StockStatus::OutOfStockForUnknownReason];
        let row = rows.iter().find(|row| marks.contains(&row.stock_status))?;
        let item = self.account.filter(|_| self.will_be_on_sale(writes))?;
        let gain: i128 = writes.steps.iter().map(|step| step.gain).sum();
        let available = u64::try_from(i128::from(item.total().available) + gain).ok().filter(|it| *it > 0)?;
        // The cluster refuses a count below these units.
        let promised = if item.total().promised() > 0 { " plus its held and committed units" } else { "" };
        let advice = if row.stock_status == StockStatus::MarkedOutOfStock {
            format!(
                "count it as 0{promised} {BY_ADJUSTMENT}, or else unpublish the product, or mark it as in stock{}",
                open_orders(
                    item.total(),
                    &format!("if you cannot ship them all, first {CANCEL_MISSING_UNITS}")
                )
            )
        } else {
            EXPORT_STOCK.to_owned()
        };
        let text = format!(
            "{} is marked as out of stock in the file, but is on sale with {}; {advice}",
            quote(self.id),
            counted(available, "available unit")
        );
        Some(Message::new(Severity::Reported, row.number, text))
    }
}
