//! The items that an export of all products does not name.
//!
//! Such an item that is on sale gets no further price, and stays on sale when its product is archived. The file does not say why the item is
//! missing: the product may be gone, may have a new id, or may be in another file. So the item is reported, and stays as it is.
//!
//! An item that is off sale matters only if it has units, which may belong to a product that has returned with a new id.

use crate::account::Account;
use crate::advice::{BY_HAND, MOVE_UNITS};
use crate::read::Table;
use crate::report::{ITEMS_NAMED_MAX, list_first, quote, rows_in_short};
use std::collections::BTreeSet;

#[derive(Default)]
pub struct Unlisted {
    /// A line for each item that is on sale. The cluster lists its items in no order, so the lines are sorted.
    lines: BTreeSet<String>,
    /// The first of the items that are off sale and have available units, each with these units.
    first_idle: BTreeSet<String>,
    idle: u64,
}

impl Unlisted {
    /// Takes each item of the cluster.
    pub fn check(&mut self, item: &Account, table: &Table) {
        if !table.lacks(&item.id) {
            return;
        }
        let (sku, units) = (quote(&item.id), item.describe_available());
        if item.for_sale != Some(false) {
            self.lines.insert(format!("no row names {sku}, which is on sale with {units}"));
        } else if item.available_anywhere() > 0 {
            self.idle += 1;
            self.first_idle.insert(format!("{sku} with {units}"));
            if self.first_idle.len() > ITEMS_NAMED_MAX {
                self.first_idle.pop_last();
            }
        }
    }

    /// Follows the note on items without units, whose units may be those of an item that is off sale.
    pub fn note_idle_units(&self) -> Option<String> {
        (self.idle > 0).then(|| {
            format!(
                "off sale, and without a row: {}. Only if an item without units is the same product as one of these, and \
                 that was not recalled, enter no delivery, but {MOVE_UNITS}",
                list_first(self.first_idle.iter().cloned(), self.idle)
            )
        })
    }

    pub const fn lines(&self) -> &BTreeSet<String> {
        &self.lines
    }

    /// What to do about the items, if there are any.
    pub fn advice(&self, table: &Table) -> Vec<String> {
        if self.lines.is_empty() {
            return Vec::new();
        }
        let unreadable = (!table.rows_without_id.is_empty()).then(|| {
            let rows = rows_in_short(&table.rows_without_id);
            format!("no id can be read in {rows}, which may be meant for such an item; correct that first")
        });
        // The file's count of the new item includes the old item's units.
        let unless_counted = if table.has_counts() {
            " If this file has given the new item units, count that item instead of adding to it."
        } else {
            ""
        };
        let advice = format!(
            "an item that no row names stays on sale at its old price. If the export came in several files, join them under \
             one header. If the product is gone or has a new id, take the item off sale {BY_HAND}. For a new id, also \
             {MOVE_UNITS}.{unless_counted} --partial says that the file has only a part of what the shop sells, and turns \
             this check off"
        );
        unreadable.into_iter().chain([advice]).collect()
    }
}
