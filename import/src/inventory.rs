//! The columns of Shopify's inventory export, which has counts for each location, and no prices.
//!
//! Shopify's "On hand" includes units that are committed to its own orders, or unavailable, as damaged ones are. kassa knows
//! nothing of those orders, and would sell the units again. So the count of a row is the number of units that are for sale.

use super::column::{Column, find_column, key};
use super::fault::Fault;

/// The beginnings of the names of columns that describe a variant, as [`key`] writes them.
const VARIANT_PREFIXES: [&str; 4] = ["option1", "option2", "option3", "variant"];
const VARIANT_COLUMNS: [&str; 7] = ["handle", "urlhandle", "title", "sku", "hscode", "coo", "binname"];

#[derive(Clone, Debug)]
pub enum Inventory {
    /// A row for each variant and location, with a column for each state of its units.
    States(Box<States>),
    /// A row for each variant, with a column of available units for each location.
    Locations(Vec<Column>),
}

#[derive(Clone, Debug, Default)]
pub struct States {
    /// The column that Shopify leaves empty for a stocktake.
    on_hand_new: Option<Column>,
    on_hand: Option<Column>,
    available: Option<Column>,
    committed: Option<Column>,
    unavailable: Option<Column>,
}

/// A cell with a quantity.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Quantity {
    Empty,
    NotStocked,
    /// The number is negative if Shopify has sold more than it had.
    Units(i128),
}

impl Inventory {
    /// Recognizes the export by its header. `chosen` is a column of counts that the user has named, which is then read as it is.
    pub fn find(columns: &[Column], chosen: Option<&Column>) -> Option<Self> {
        let find = |names: &[&str]| find_column(columns, names);
        let state = |name: &str| find(&[name, &format!("{name} (not editable)")]);
        let (has_handle, has_location) =
            (find(&["Handle", "URL handle"]).is_some(), find(&["Location"]).is_some());
        let is_export = find(&["On hand (current)", "On hand (new)", "Available (not editable)"]).is_some()
            || (has_handle && (has_location || find(&["HS Code", "COO"]).is_some()));
        let states = match chosen {
            Some(column) => States { available: Some(column.clone()), ..States::default() },
            None => States {
                on_hand_new: find(&["On hand (new)"]),
                on_hand: find(&["On hand (current)", "On hand"]),
                available: state("Available"),
                committed: state("Committed"),
                unavailable: state("Unavailable"),
            },
        };
        if states.counts().next().is_some() {
            return is_export.then(|| Self::States(Box::new(states)));
        }
        let locations: Vec<Column> = columns.iter().filter(|it| is_location(it)).cloned().collect();
        (is_export && !has_location && !locations.is_empty()).then_some(Self::Locations(locations))
    }
}

impl States {
    /// The columns that can give a row's count. The first with a filled cell is used.
    pub fn counts(&self) -> impl Iterator<Item = &Column> {
        [&self.on_hand_new, &self.on_hand, &self.available].into_iter().flatten()
    }

    /// Returns a row's units that are for sale, and whether the row has other units on hand. `read` reads one of its cells.
    pub fn for_sale(
        &self,
        mut read: impl FnMut(&Column) -> Result<Quantity, Fault>,
    ) -> Result<(Quantity, bool), Fault> {
        use Quantity::{Empty, NotStocked, Units};
        let mut read = |column: &Option<Column>| column.as_ref().map_or(Ok(Empty), &mut read);
        let (new, on_hand, available) =
            (read(&self.on_hand_new)?, read(&self.on_hand)?, read(&self.available)?);
        let set_aside = match (read(&self.committed)?, read(&self.unavailable)?, on_hand, available) {
            (Units(committed), Units(unavailable), ..) => committed + unavailable,
            // The user has deleted a column.
            (.., Units(on_hand), Units(available)) => on_hand - available,
            (Units(units), ..) | (_, Units(units), ..) => units,
            _ => 0,
        };
        Ok(match if new == Empty { on_hand } else { new } {
            Units(units) => (Units(units - set_aside.max(0)), set_aside > 0),
            NotStocked => (NotStocked, false),
            Empty => (available, set_aside > 0),
        })
    }
}

fn is_location(column: &Column) -> bool {
    let name = key(&column.name);
    let describes_variant = VARIANT_COLUMNS.contains(&name.as_str())
        || VARIANT_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
    !name.is_empty() && !describes_variant
}
