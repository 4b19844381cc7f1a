//! Items, their locations, and customers.

use super::Decimal;
use kassa_contract::currency::Amounts;
use kassa_contract::items::{self, LocationUnits, split_account};
use kassa_contract::ledger::{Account, AccountId, Balance};
use kassa_protocols::ids::Module;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// The characters that are percent-encoded: all but the unreserved characters of RFC 3986.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// An item. Its own numbers of units are those of its unnamed location, and do not include `locations`.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = ItemAccount)]
pub struct Item {
    pub sku: String,
    /// The price in the unnamed currency.
    #[schema(format = "money")]
    pub price: String,
    /// Units that can be sold now.
    pub available: u64,
    /// Units that checkouts in flight have set aside.
    pub reserved: u64,
    /// Units that wait for a payment.
    pub held: u64,
    /// The sum of `available`, `reserved`, `held` and `committed`.
    pub on_hand: u64,
    /// How many ledger entries the item has.
    pub version: u64,
    /// Units that are paid for, and wait to be shipped.
    pub committed: u64,
    /// The prices in named currencies, by their codes.
    #[schema(value_type = BTreeMap<String, Decimal>, inline)]
    pub prices: BTreeMap<String, String>,
    /// Whether the item was ever given a `price`. If not, `price` shows 0, and is never charged.
    pub has_price: bool,
    /// Whether the item accepts new purchases.
    pub for_sale: bool,
    /// The units at each named location.
    pub locations: BTreeMap<String, Location>,
    /// A name for people to read.
    pub name: Option<String>,
}

/// An item's units at one named location. The numbers mean the same as in the item.
#[derive(Debug, Serialize, ToSchema)]
pub struct Location {
    pub available: u64,
    pub reserved: u64,
    pub held: u64,
    pub committed: u64,
    pub on_hand: u64,
    /// How many ledger entries the location has.
    pub version: u64,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Customer {
    pub id: String,
    /// The wallet's money in the unnamed currency.
    #[schema(format = "money")]
    pub balance: String,
    /// How many ledger entries the customer has.
    pub version: u64,
    /// The wallet's money in named currencies, by their codes.
    #[schema(value_type = BTreeMap<String, Decimal>, inline)]
    pub balances: BTreeMap<String, String>,
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
pub enum ItemOrCustomer {
    Item(Item),
    Customer(Customer),
}

impl From<Account> for ItemOrCustomer {
    fn from(account: Account) -> Self {
        let Account { id, chain, balance, reserved, committed, listing, locations, balances } = account;
        let (id, version) = (id.into(), chain.version);
        let location = |LocationUnits { id, version, available, reserved, held, committed }| {
            let on_hand = available + reserved + held + committed;
            (String::from(id), Location { available, reserved, held, committed, on_hand, version })
        };
        match balance {
            Balance::Item { price, on_hand, held, .. } => Self::Item(Item {
                sku: id,
                price: price.to_string(),
                available: on_hand - reserved - held - committed,
                reserved,
                held,
                on_hand,
                version,
                committed,
                prices: by_currency(&listing.prices),
                has_price: !listing.lacks_price,
                for_sale: !listing.off_sale,
                locations: locations.into_iter().map(location).collect(),
                name: name(&listing),
            }),
            Balance::Wallet { credit, .. } => Self::Customer(Customer {
                id,
                balance: credit.to_string(),
                version,
                balances: by_currency(&balances),
            }),
        }
    }
}

/// An item's settings after a change. The fields mean the same as in the item.
#[derive(Debug, Serialize, ToSchema)]
pub struct Listing {
    #[schema(value_type = BTreeMap<String, Decimal>, inline)]
    pub prices: BTreeMap<String, String>,
    pub has_price: bool,
    pub for_sale: bool,
    /// The ids of the item's named locations.
    pub locations: Vec<String>,
    pub name: Option<String>,
}

impl From<&items::Listing> for Listing {
    fn from(listing: &items::Listing) -> Self {
        Self {
            prices: by_currency(&listing.prices),
            has_price: !listing.lacks_price,
            for_sale: !listing.off_sale,
            locations: listing.locations.iter().map(ToString::to_string).collect(),
            name: name(listing),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, ToSchema)]
pub struct AccountName {
    /// `item`, `location` or `customer`.
    pub r#type: &'static str,
    /// For a location: the SKU and the location's id, each percent-encoded, and joined by `/`.
    pub id: String,
}

impl AccountName {
    /// Names an account for clients.
    ///
    /// A location gets the type `location` and not `item`, because it counts its versions separately. A client that keeps a
    /// copy of the items would otherwise take the location's version for the item's, and drop the item's next events as
    /// stale.
    #[must_use]
    pub fn new(module: Module, id: &AccountId) -> Self {
        let (sku, location) = split_account(id);
        if module != Module::Stock {
            Self { r#type: "customer", id: id.to_string() }
        } else if location.is_empty() {
            Self { r#type: "item", id: sku.to_owned() }
        } else {
            let [sku, location] = [sku, location].map(|part| utf8_percent_encode(part, ENCODED));
            Self { r#type: "location", id: format!("{sku}/{location}") }
        }
    }
}

fn name(listing: &items::Listing) -> Option<String> {
    (!listing.name.is_empty()).then(|| listing.name.clone())
}

fn by_currency(amounts: &Amounts) -> BTreeMap<String, String> {
    amounts.iter().map(|(currency, amount)| (currency.to_string(), amount.to_string())).collect()
}
