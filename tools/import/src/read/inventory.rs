//! The columns of Shopify's inventory export, which has counts for each location, and no prices.
//!
//! Shopify's "On hand" includes units that are already sold through Shopify ("Committed"), and units that cannot be sold, such
//! as damaged ones ("Unavailable"). kassa would offer all of them for sale, so the import subtracts both kinds from the count.

use super::column::{Column, find_column, key};
use crate::report::Message;

/// Prefixes of the column names that describe a product variant, and so are not locations. They are normalized as by [`key`].
const VARIANT_PREFIXES: [&str; 4] = ["option1", "option2", "option3", "variant"];
const VARIANT_COLUMNS: [&str; 7] = ["handle", "urlhandle", "title", "sku", "hscode", "coo", "binname"];

#[derive(Clone, Debug)]
pub enum Inventory {
    /// The file has a row for each variant and location, with columns such as "On hand", "Available" and "Committed".
    States(Box<States>),
    /// A row for each variant, with a column of available units for each location.
    Locations(Vec<Column>),
}

#[derive(Clone, Debug, Default)]
pub struct States {
    /// "On hand (new)", which Shopify exports empty so that the user can fill in a new count.
    pub on_hand_new: Option<Column>,
    /// The file is the sheet of a stocktake, in which a row without "On hand (new)" was not counted.
    pub has_only_new_counts: bool,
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
    /// Recognizes Shopify's inventory export by its header.
    ///
    /// `chosen` is the column that the user has named with `--column stock=NAME`. Its counts are imported without subtracting
    /// committed or unavailable units.
    pub fn find(columns: &[Column], chosen: Option<&Column>) -> Option<Self> {
        let find = |names: &[&str]| find_column(columns, names);
        let state = |name: &str| find(&[name, &format!("{name} (not editable)")]);
        let has_handle = find(&["Handle", "URL handle"]).is_some();
        let has_location = find(&["Location"]).is_some();
        let is_export = find(&["On hand (current)", "On hand (new)", "Available (not editable)"]).is_some()
            || (has_handle && (has_location || find(&["HS Code", "COO"]).is_some()));
        let states = match chosen {
            Some(column) => States { available: Some(column.clone()), ..States::default() },
            None => States {
                on_hand_new: find(&["On hand (new)"]),
                has_only_new_counts: false,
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

    pub fn columns(&self) -> Vec<&Column> {
        match self {
            Self::States(it) => it.counts().chain(&it.committed).chain(&it.unavailable).collect(),
            Self::Locations(columns) => columns.iter().collect(),
        }
    }
}

impl States {
    /// The columns that can give a row's count. The first with a filled cell is used.
    pub fn counts(&self) -> impl Iterator<Item = &Column> {
        let current = [&self.on_hand, &self.available].into_iter().filter(|_| !self.has_only_new_counts);
        std::iter::once(&self.on_hand_new).chain(current).flatten()
    }

    /// Returns how many of a row's units are for sale, and whether the row also has committed or unavailable units. `read` reads
    /// the row's cell in a given column.
    pub fn for_sale(
        &self,
        mut read: impl FnMut(&Column) -> Result<Quantity, Message>,
    ) -> Result<(Quantity, bool), Message> {
        use Quantity::{Empty, NotStocked, Units};
        let mut read = |column: &Option<Column>| column.as_ref().map_or(Ok(Empty), &mut read);
        let new = read(&self.on_hand_new)?;
        if new == Empty && self.has_only_new_counts {
            return Ok((Empty, false));
        }
        let on_hand = read(&self.on_hand)?;
        let available = read(&self.available)?;
        let set_aside = match (read(&self.committed)?, read(&self.unavailable)?, on_hand, available) {
            (Units(committed), Units(unavailable), ..) => committed + unavailable,
            // "Committed" or "Unavailable" is missing, as when the user has deleted the column. Derive their sum instead.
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
