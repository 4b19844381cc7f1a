//! Items, customers and their entries, as the cluster shows them.

use kassa_contract::currency::Currency;
use serde::Deserialize;
use std::collections::BTreeMap;

/// An item or a customer. Amounts stay text, because a balance may have more digits than `Money::parse` accepts.
#[derive(Debug, Deserialize)]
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
        let Self { on_hand, available, held, committed, version, .. } = *self;
        let unnamed = Units { on_hand, available, held, committed, version };
        location.map_or(Some(unnamed), |location| self.locations.get(location).copied())
    }

    /// How many entries an item has got for its settings since `before`: one for its price, and one for all the others.
    pub fn entries_of_settings(&self, before: &Self) -> u64 {
        let has_same_listing = (&self.amounts, self.has_price, self.for_sale, &self.name)
            == (&before.amounts, before.has_price, before.for_sale, &before.name)
            && self.locations.len() == before.locations.len();
        u64::from(self.amount != before.amount) + u64::from(!has_same_listing)
    }
}

/// An entry of the ledger.
#[derive(Debug, Deserialize)]
pub struct Entry {
    pub kind: String,
    pub time: String,
    /// The change of the units on hand, or of the money in the unnamed currency.
    pub delta: String,
    /// The units on hand, or the money in the unnamed currency, after the change.
    pub balance: String,
    pub currency_delta: Option<String>,
    /// The id of the adjustment that made the entry.
    pub adjustment: Option<String>,
    pub reason: Option<String>,
    /// An item's new settings.
    pub item: Option<Listing>,
}

#[derive(Debug, Deserialize)]
pub struct Listing {
    pub for_sale: bool,
}
