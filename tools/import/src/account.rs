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

    /// The available units at all locations together.
    pub fn available_anywhere(&self) -> u64 {
        self.all_locations().map(|(_, units)| units.available).fold(0, u64::saturating_add)
    }

    /// The available units for a message, with their locations if the item has named ones.
    pub fn describe_available(&self) -> String {
        let available = counted(self.available_anywhere(), "available unit");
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
