//! Items and customers, as the cluster shows them.

use crate::report::{counted, list, quote};
use kassa_contract::currency::Currency;
use serde::Deserialize;
use std::collections::BTreeMap;

/// An item or a customer. Amounts stay text, because a balance may have more digits than `Money::parse` accepts.
#[derive(Clone, Debug, Deserialize)]
pub struct Account {
    #[serde(alias = "sku")]
    pub id: String,
    /// The price or the balance in the unnamed currency.
    #[serde(alias = "price", alias = "balance")]
    pub amount: String,
    /// The prices or balances in named currencies, by their codes.
    #[serde(alias = "prices", alias = "balances")]
    pub amounts: BTreeMap<String, String>,
    pub version: u64,
    // Only items have the remaining fields.
    pub has_price: Option<bool>,
    pub for_sale: Option<bool>,
    pub name: Option<String>,
    #[serde(default)]
    pub on_hand: u64,
    #[serde(default)]
    available: u64,
    #[serde(default)]
    held: u64,
    #[serde(default)]
    committed: u64,
    #[serde(default)]
    pub locations: BTreeMap<String, Units>,
}

/// An item's units at one location.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
pub struct Units {
    pub on_hand: u64,
    pub available: u64,
    pub held: u64,
    pub committed: u64,
    pub version: u64,
}

impl Units {
    /// The units of open orders, which are still on the shelf.
    pub const fn promised(self) -> u64 {
        self.held.saturating_add(self.committed)
    }

    /// Such as "2 held and 3 committed units". `None` if no order is open.
    pub fn describe_promised(self) -> Option<String> {
        match (self.held, self.committed) {
            (0, 0) => None,
            (held, 0) => Some(counted(held, "held unit")),
            (0, committed) => Some(counted(committed, "committed unit")),
            (held, committed) => Some(format!("{held} held and {}", counted(committed, "committed unit"))),
        }
    }
}

impl Account {
    /// `None` if the account has no price or balance in this currency.
    pub fn amount_in(&self, currency: Option<Currency>) -> Option<&str> {
        match currency {
            Some(currency) => self.amounts.get(&currency.to_string()).map(String::as_str),
            None => (self.has_price != Some(false)).then_some(&self.amount),
        }
    }

    /// `None` if the item lacks this location.
    pub fn units_at(&self, location: Option<&str>) -> Option<Units> {
        location.map_or(Some(self.unnamed_units()), |location| self.locations.get(location).copied())
    }

    /// The unnamed location, and then the named ones.
    pub fn all_locations(&self) -> impl Iterator<Item = (Option<&str>, Units)> {
        let named = self.locations.iter().map(|(name, units)| (Some(name.as_str()), *units));
        std::iter::once((None, self.unnamed_units())).chain(named)
    }

    pub fn is_for_sale(&self) -> bool {
        self.for_sale != Some(false)
    }

    /// The units at all locations together, with the item's version.
    pub fn total(&self) -> Units {
        self.locations.values().fold(self.unnamed_units(), |total, units| Units {
            on_hand: total.on_hand.saturating_add(units.on_hand),
            available: total.available.saturating_add(units.available),
            held: total.held.saturating_add(units.held),
            committed: total.committed.saturating_add(units.committed),
            version: total.version,
        })
    }

    /// The item's units for a message: the available ones, and those of open orders if there are any.
    pub fn describe_units(&self) -> String {
        let available = self.describe_available();
        match self.total().describe_promised() {
            Some(promised) => format!("{available} plus {promised}"),
            None => available,
        }
    }

    /// The available units, with their locations if the item has named ones.
    fn describe_available(&self) -> String {
        let available = counted(self.total().available, "available unit");
        let stocked =
            self.all_locations().filter(|(_, units)| units.available > 0 && !self.locations.is_empty());
        let places = stocked.map(|(location, units)| match location {
            Some(location) => format!("{} at {}", units.available, quote(location)),
            None => format!("{} without a location", units.available),
        });
        let places = list(places, usize::MAX);
        if places.is_empty() { available } else { format!("{available} ({places})") }
    }

    const fn unnamed_units(&self) -> Units {
        let Self { on_hand, available, held, committed, version, .. } = *self;
        Units { on_hand, available, held, committed, version }
    }
}
