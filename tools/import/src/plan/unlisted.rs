//! The items that are on sale, and that an export of all products does not name.
//!
//! Such an item gets no further price, and stays on sale when its product is archived. The file does not say why the item is
//! missing: the product may be gone, may have a new id, or may be in another file. So the item is reported, and stays as it is.

use crate::account::Account;
use crate::advice::BY_HAND;
use crate::read::Table;
use crate::report::{counted, list, quote, rows_in_short};
use std::collections::BTreeSet;

#[derive(Default)]
pub struct Unlisted {
    /// A line for each item. The cluster lists its items in no order, so the lines are sorted.
    lines: BTreeSet<String>,
}

impl Unlisted {
    /// Takes each item of the cluster.
    pub fn check(&mut self, item: &Account, table: &Table) {
        if item.for_sale == Some(false) || !table.lacks(&item.id) {
            return;
        }
        let available = counted(item.available_anywhere(), "available unit");
        let stocked =
            item.all_locations().filter(|(_, units)| units.available > 0 && !item.locations.is_empty());
        let places = stocked.map(|(location, units)| match location {
            Some(location) => format!("{} at {}", units.available, quote(location)),
            None => format!("{} without a location", units.available),
        });
        let places = list(places, usize::MAX);
        let places = if places.is_empty() { places } else { format!(" ({places})") };
        self.lines
            .insert(format!("no row names {}, which is on sale with {available}{places}", quote(&item.id)));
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
             one header. If the product is gone or has a new id, take the item off sale {BY_HAND}. For a new id, also give the \
             new item the old one's locations, and move the available units by two adjustments with \"delta\" at each \
             location.{unless_counted} --partial says that the file has only a part of what the shop sells, and turns this \
             check off"
        );
        unreadable.into_iter().chain([advice]).collect()
    }
}
