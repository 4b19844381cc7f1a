//! The items and customers of a shop in memory. `Shop::play` explains their events.

use super::shop::NAME;
use crate::account::Account;
use crate::entry::{EntryKind, Listing, StockEntry, WalletEntry};
use crate::write::adjustment_id;
use jiff::Timestamp;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Prices or balances, by their currencies. The unnamed currency is "".
#[derive(Default)]
struct Amounts(BTreeMap<String, String>);

impl Amounts {
    /// Takes `7` or `7 EUR`, and gives the amount and the currency.
    fn set<'a>(&mut self, text: &'a str) -> (&'a str, &'a str) {
        let (amount, currency) = text.split_once(' ').unwrap_or((text, ""));
        self.0.insert(currency.to_owned(), amount.to_owned());
        (amount, currency)
    }

    fn unnamed(&self) -> &str {
        self.0.get("").map_or("0", String::as_str)
    }

    fn named(&self) -> Value {
        self.0
            .iter()
            .filter(|(code, _)| !code.is_empty())
            .map(|(code, amount)| (code.as_str(), &**amount))
            .collect()
    }
}

#[derive(Default)]
pub struct Customer {
    balances: Amounts,
    pub adjustments: BTreeMap<String, WalletEntry>,
}

impl Customer {
    pub fn play(&mut self, verb: &str, argument: &str) {
        if verb == "customer" {
            return;
        }
        let (amount, currency) = self.balances.set(argument);
        if verb == "got" {
            let currency = Some(currency).filter(|code| !code.is_empty());
            let entry = match currency {
                Some(_) => json!({"delta": "0", "currency_delta": amount}),
                None => json!({"delta": amount}),
            };
            self.adjustments.insert(adjustment_id(NAME, currency), serde_json::from_value(entry).unwrap());
        }
    }

    pub fn account(&self, id: &str) -> Account {
        let (balance, balances) = (self.balances.unnamed(), self.balances.named());
        serde_json::from_value(json!({"id": id, "balance": balance, "balances": balances, "version": 1}))
            .unwrap()
    }
}

#[derive(Default)]
pub struct Item {
    is_off_sale: bool,
    name: Option<String>,
    prices: Amounts,
    /// The unnamed location is "".
    locations: BTreeMap<String, Location>,
    trimmed: bool,
}

#[derive(Default)]
struct Location {
    /// Oldest first.
    entries: Vec<StockEntry>,
    committed: i128,
    held: i128,
}

impl Item {
    pub fn play(&mut self, verb: &str, argument: &str, location: &str, time: Timestamp) {
        let number = || argument.parse::<i128>().unwrap();
        let scope = |suffix: &str| Some(format!("{location}{suffix}")).filter(|it| !it.is_empty());
        let own = |suffix| Some(adjustment_id(NAME, scope(suffix).as_deref()));
        if self.locations.is_empty() {
            self.prices.set("5");
        }
        let place = self.locations.entry(location.to_owned()).or_default();
        if place.entries.is_empty() {
            place.post(time, EntryKind::Opened, 0).reason = Some("created".to_owned());
        }
        match verb {
            "item" => {}
            "trim" => self.trimmed = true,
            "price" => _ = self.prices.set(argument),
            "unpriced" => _ = self.prices.0.remove(""),
            "draft" | "recall" | "publish" | "named" => {
                match verb {
                    "named" => self.name = Some(argument.to_owned()),
                    _ => self.is_off_sale = verb != "publish",
                }
                place.post(time, EntryKind::Other, 0).item = Some(Listing { for_sale: !self.is_off_sale });
            }
            "adjust" => {
                let id = format!("staff-{}", time.as_second());
                place.post(time, EntryKind::Adjusted, number()).adjustment = Some(id);
            }
            "own" => place.post(time, EntryKind::Adjusted, number()).adjustment = own(""),
            "own-step" => place.post(time, EntryKind::Adjusted, number()).adjustment = own("#1"),
            "sell" => _ = place.post(time, EntryKind::Sold, -number()),
            "return" => _ = place.post(time, EntryKind::Other, number()),
            "commit" => {
                place.post(time, EntryKind::Sold, 0);
                place.committed += number();
            }
            "hold" => {
                place.post(time, EntryKind::Held, 0);
                place.held += number();
            }
            "release" => {
                place.post(time, EntryKind::Other, 0);
                place.held -= number();
            }
            "write-off" => place.committed += place.post(time, EntryKind::WrittenOff, -number()).delta,
            "void" => place.committed += place.post(time, EntryKind::Unshipped, number()).delta,
            "idle" => (0..number()).for_each(|_| _ = place.post(time, EntryKind::Other, 0)),
            _ => panic!("{verb} is no event"),
        }
    }

    pub fn adjustment(&self, id: &str) -> Option<StockEntry> {
        self.locations.values().flat_map(|it| &it.entries).find(|entry| entry.is_made_by(id)).cloned()
    }

    /// Calls `each` with a location's entries, newest first, until it returns `false`.
    pub fn each_entry(&self, location: Option<&str>, mut each: impl FnMut(StockEntry) -> bool) {
        let entries = &self.locations[location.unwrap_or_default()].entries;
        entries.iter().skip(self.trimmed.into()).rev().all(|entry| each(entry.clone()));
    }

    pub fn account(&self, sku: &str) -> Account {
        let named = self.locations.iter().filter(|(name, _)| !name.is_empty());
        let mut item = self.locations[""].units();
        item["locations"] = Value::from_iter(named.map(|(name, location)| (name.as_str(), location.units())));
        item["sku"] = sku.into();
        item["price"] = self.prices.unnamed().into();
        item["prices"] = self.prices.named();
        item["has_price"] = self.prices.0.contains_key("").into();
        item["for_sale"] = (!self.is_off_sale).into();
        item["name"] = self.name.clone().into();
        serde_json::from_value(item).unwrap()
    }
}

impl Location {
    fn on_hand(&self) -> i128 {
        self.entries.last().map_or(0, |entry| entry.balance.into())
    }

    fn post(&mut self, time: Timestamp, kind: EntryKind, delta: i128) -> &mut StockEntry {
        let balance = (self.on_hand() + delta).try_into().unwrap();
        let version = self.entries.len() as u64 + 1;
        let entry =
            StockEntry { kind, time, version, delta, balance, adjustment: None, reason: None, item: None };
        self.entries.push_mut(entry)
    }

    fn units(&self) -> Value {
        let Self { committed, held, .. } = *self;
        let (on_hand, version) = (self.on_hand(), self.entries.len());
        let available = on_hand - committed - held;
        json!({"on_hand": on_hand, "available": available, "held": held, "committed": committed, "version": version})
    }
}
