//! The items that an export of all products does not name, or names only as a parent or as unpublished.
//!
//! An item that is on sale without a row gets no further price, and stays on sale when its product is archived. The file does not
//! say why the item is missing: the product may be gone, may have a new id, or may be in another file. So the item is reported,
//! and stays as it is.
//!
//! An item that is off sale matters only if it has units, which may belong to a product with a new id, or to a variation. A
//! cancellation, a released hold or a return brings units back to such an item on any day, so each run notes them.
//! An unpublished product may only be out of season, so its units are noted only in a run that may bring its successor.

use crate::account::Account;
use crate::advice::{BY_HAND, move_units};
use crate::read::Table;
use crate::report::{ITEMS_NAMED_MAX, list_first, quote, rows_in_short};
use std::collections::BTreeSet;

#[derive(Default)]
pub struct Unlisted {
    /// A line for each item that is on sale. The cluster lists its items in no order, so the lines are sorted.
    lines: BTreeSet<String>,
    has_open_orders_on_sale: bool,
    retired: Stranded,
    unpublished: Stranded,
}

/// Items that have units, which no row puts on sale.
#[derive(Default)]
struct Stranded {
    /// The first of them, each with its units.
    first: BTreeSet<String>,
    count: u64,
    has_open_orders: bool,
}

impl Stranded {
    fn add(&mut self, item: &Account) {
        if item.total().on_hand == 0 {
            return;
        }
        self.count += 1;
        self.has_open_orders |= item.total().promised() > 0;
        self.first.insert(format!("{} with {}", quote(&item.id), item.describe_units()));
        if self.first.len() > ITEMS_NAMED_MAX {
            self.first.pop_last();
        }
    }

    fn note(&self, finding: &str) -> Option<String> {
        (self.count > 0).then(|| {
            format!(
                "{finding}: {}. Only if such units belong to a product that now has another item, and were not recalled, \
                 enter no delivery for them, but {}",
                list_first(self.first.iter().cloned(), self.count),
                move_units(self.has_open_orders)
            )
        })
    }
}

impl Unlisted {
    /// Takes each item of the cluster.
    pub fn check(&mut self, item: &Account, table: &Table) {
        let is_lacking = table.lacks(&item.id);
        if item.is_for_sale() && is_lacking {
            let (sku, units) = (quote(&item.id), item.describe_units());
            self.lines.insert(format!("no row names {sku}, which is on sale with {units}"));
            self.has_open_orders_on_sale |= item.total().promised() > 0;
        } else if !item.is_for_sale() && (is_lacking || table.is_parent(&item.id)) {
            self.retired.add(item);
        } else if table.is_unpublished(&item.id) {
            self.unpublished.add(item);
        }
    }

    /// `has_successors` says whether the run creates an item, or puts one on sale.
    pub fn note_stranded_units(&self, has_successors: bool) -> impl Iterator<Item = String> {
        let unpublished = self.unpublished.note("unpublished in the file").filter(|_| has_successors);
        self.retired.note("off sale, and without a row or now a parent").into_iter().chain(unpublished)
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
        let advice = format!(
            "an item that no row names stays on sale at its old price. If the export came in several files, join them under \
             one header. If the product is gone or has a new id, take the item off sale {BY_HAND}. For a new id, also {}. \
             --partial says that the file has only a part of what the shop sells, and turns this check off",
            move_units(self.has_open_orders_on_sale)
        );
        unreadable.into_iter().chain([advice]).collect()
    }
}
