//! The entries of the ledger, as far as an import reads them.

use jiff::Timestamp;
use kassa_contract::money::{Money, parse_signed};
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use std::fmt::Display;
use std::str::FromStr;

/// An entry of an item, or of one of its named locations.
#[derive(Clone, Debug, Deserialize)]
pub struct StockEntry {
    pub kind: EntryKind,
    #[serde(deserialize_with = "parsed")]
    pub time: Timestamp,
    /// The version of the item or location after the change.
    pub version: u64,
    /// The change of the units on hand.
    #[serde(deserialize_with = "parsed")]
    pub delta: i128,
    /// The units on hand after the change.
    #[serde(deserialize_with = "parsed")]
    pub balance: u64,
    /// The id of the adjustment that made the entry.
    pub adjustment: Option<String>,
    pub reason: Option<String>,
    /// The item's new settings.
    pub item: Option<Listing>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum EntryKind {
    #[serde(rename = "item.opened")]
    Opened,
    /// A delivery, a write-off or a count by staff or by an import, or one side of a transfer.
    #[serde(rename = "stock.adjusted")]
    Adjusted,
    /// Units were paid for, whether they have left the stock or wait to be shipped.
    #[serde(rename = "stock.sold", alias = "stock.committed")]
    Sold,
    /// Units wait for a card payment.
    #[serde(rename = "stock.held")]
    Held,
    /// A shipment was voided, so its units are on hand again.
    #[serde(rename = "stock.unshipped")]
    Unshipped,
    /// Committed units were cancelled without restocking.
    #[serde(rename = "stock.written_off")]
    WrittenOff,
    /// Any other step of an order, or a change of the item's settings.
    #[serde(other)]
    Other,
}

#[derive(Clone, Copy, Debug, Deserialize)]
pub struct Listing {
    pub for_sale: bool,
}

impl StockEntry {
    /// Whether the account was created with this entry. Other opening entries have a past that the ledger lacks.
    pub fn is_creation(&self) -> bool {
        self.kind == EntryKind::Opened && self.reason.as_deref() == Some("created")
    }

    /// Whether the entry may correct the books, and so need not mean that units came or left at its time. An item that is opened
    /// with units has them from before the ledger, or from test data.
    pub const fn is_correction(&self) -> bool {
        match self.kind {
            EntryKind::Adjusted | EntryKind::Unshipped | EntryKind::WrittenOff => true,
            EntryKind::Opened => self.delta != 0,
            EntryKind::Sold | EntryKind::Held | EntryKind::Other => false,
        }
    }

    /// Whether more units may be available after the entry than before it.
    pub const fn may_free_units(&self) -> bool {
        !matches!(self.kind, EntryKind::Sold | EntryKind::Held)
    }

    pub fn is_made_by(&self, adjustment_id: &str) -> bool {
        self.adjustment.as_deref() == Some(adjustment_id)
    }

    pub fn on_hand_before(&self) -> i128 {
        i128::from(self.balance) - self.delta
    }

    /// `None` unless the entry changes the item's settings.
    pub fn for_sale(&self) -> Option<bool> {
        self.item.map(|item| item.for_sale)
    }
}

/// The entry of an adjustment of a wallet.
#[derive(Clone, Debug, Deserialize)]
pub struct WalletEntry {
    /// The change in the unnamed currency.
    delta: MoneyDelta,
    /// The change in a named currency.
    currency_delta: Option<MoneyDelta>,
}

/// In units of 10^-18.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(try_from = "String")]
struct MoneyDelta(i128);

impl WalletEntry {
    /// The money that the wallet got, in the adjustment's currency. `None` if money was taken out.
    pub fn credit(&self) -> Option<Money> {
        Money::from_units(self.currency_delta.unwrap_or(self.delta).0)
    }

    pub const fn changes_unnamed_money(&self) -> bool {
        self.delta.0 != 0
    }
}

impl TryFrom<String> for MoneyDelta {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        parse_signed(&text).map(Self).ok_or("no amount of money")
    }
}

/// The API writes times, and the numbers of entries, as text.
fn parsed<'de, D: Deserializer<'de>, T: FromStr<Err: Display>>(deserializer: D) -> Result<T, D::Error> {
    String::deserialize(deserializer)?.parse().map_err(Error::custom)
}
