//! Plans an item whose product may be a draft, since the file does not say whether it is published.
//!
//! An existing item stays as it is. A new item is created off sale, and so goes on sale once an export calls it published.

use super::Case;
use super::change::Writes;
use crate::options::Field;
use crate::read::Format;
use crate::report::Severity;
use crate::row::{Row, StatusGap};

impl Case<'_> {
    pub(super) fn plan_without_status(&self, row: &Row, writes: &mut Writes) {
        if let Some(gap) = self.gap_of_new_item(row) {
            writes.replace(row, Field::ForSale, true).for_sale = Some(false);
            let text = format!(
                "is created off sale, since {}. The next import then puts it on sale if it is published",
                self.explain(gap)
            );
            writes.say(Severity::Reported, row, text);
        } else if let Some(gap) = row.status_gap.filter(|_| !self.will_be_on_sale(writes)) {
            writes.say(Severity::Note, row, format!("stays off sale, since {}", self.explain(gap)));
        }
    }

    /// Only an export of products must state the status of a new item.
    pub(super) fn gap_of_new_item(&self, row: &Row) -> Option<StatusGap> {
        row.status_gap.filter(|_| self.account.is_none() && self.header().is_of_products())
    }

    /// The cause, and what to do about it.
    fn explain(&self, gap: StatusGap) -> String {
        let statuses = self.run.table.status_columns();
        let product = if self.header().format == Format::WooCommerce { "Parent" } else { "Handle" };
        let detail = match gap {
            StatusGap::MissingStatusColumn => {
                format!("there is no column {statuses}; export or add that column")
            }
            StatusGap::MissingProductColumn => {
                format!(
                    "there is no column \"{product}\", which names a variant's product; export or add that column"
                )
            }
            StatusGap::EmptyCellOrMissingRow => format!(
                "the row of its product is missing, or a cell in {statuses} is empty; export the whole product, or add its \
                 status"
            ),
        };
        format!("the file lacks its status: {detail}")
    }
}
