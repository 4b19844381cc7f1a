//! An item's locations, and the terms on which the item is sold.
//!
//! Stock keeps one *account* for each location of an item. The item's own account is its unnamed location. The id of a named
//! location's account is the SKU, a control character, and the location's id. All accounts of an item are in the shard of its SKU.

use crate::currency::Amounts;
use crate::extensible;
use crate::ids::ItemId;
use kassa_protocols::ids::ShardNo;
use kassa_protocols::placement::shard_of;
use serde::{Deserialize, Serialize};
use smol_str::{SmolStr, format_smolstr};
use std::collections::BTreeSet;

/// The most named locations of an item.
pub const LOCATIONS_MAX: usize = 64;
/// Stands between the SKU and the location in an account's id. It sorts before every character that ids may contain, so
/// an item's locations directly follow the item in a list of accounts.
const SEPARATOR: char = '\u{1f}';

/// The id of a location. The empty id means the unnamed location.
pub type LocationId = SmolStr;

/// The id of a stock account: an item's SKU, or the id that [`ItemId::at`] makes for one of the item's locations.
pub type StockAccount = ItemId;

/// Splits the id of a stock account into its SKU and its location.
#[must_use]
#[inline]
pub fn split_account(account: &str) -> (&str, &str) {
    find_separator(account).map_or((account, ""), |at| (&account[..at], &account[at + 1..]))
}

/// The SKU of the item to which a stock account belongs.
#[must_use]
#[inline]
pub fn sku_of(account: &str) -> &str {
    split_account(account).0
}

/// Whether a stock account is a named location, and not the item's own account.
#[must_use]
#[inline]
pub fn is_location(account: &str) -> bool {
    !split_account(account).1.is_empty()
}

/// Ids are so short that a plain loop is faster than `str::find`.
#[inline]
fn find_separator(account: &str) -> Option<usize> {
    account.bytes().position(|byte| char::from(byte) == SEPARATOR)
}

/// The stock shard that has this account.
#[must_use]
pub fn stock_shard(account: &str, shards: u16) -> ShardNo {
    shard_of(sku_of(account).as_bytes(), shards)
}

impl ItemId {
    /// The account that has this item's units at `location`.
    #[must_use]
    pub fn at(&self, location: &str) -> StockAccount {
        if location.is_empty() { self.clone() } else { Self(format_smolstr!("{self}{SEPARATOR}{location}")) }
    }

    /// The item to which this account belongs, if the account is a named location.
    #[must_use]
    #[inline]
    pub fn parent(&self) -> Option<Self> {
        find_separator(self.as_str()).map(|at| Self::from(&self.as_str()[..at]))
    }
}

extensible! {
    /// The settings that all locations of an item share. `prices` has the prices in named currencies, such as EUR. The
    /// price without a currency is stored separately.
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    pub struct Listing {
        pub prices: Amounts,
        /// The item has no price for purchases that name no currency. Its `price` field is then zero, and must not be
        /// charged.
        pub lacks_price: bool,
        /// The item refuses new purchases.
        pub off_sale: bool,
        pub locations: BTreeSet<LocationId>,
    }
    #[since(CORRECTIONS)]
    struct ListingAdded4 {
        /// What people call the item. Empty if the item has no name.
        pub name: String,
    }
}

/// An item's units at one named location.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LocationUnits {
    pub id: LocationId,
    /// How many ledger entries the location has.
    pub version: u64,
    pub available: u64,
    pub reserved: u64,
    pub held: u64,
    pub committed: u64,
}
