//! The record of a stock account.

use crate::ledger::{AccountRecord, Pool};
use kassa_contract::currency::Currency;
use kassa_contract::items::Listing;
use kassa_contract::money::Money;
use kassa_contract::request::{Refusal, UNITS_MAX};
use kassa_protocols::ids::Incarnation;
use serde::{Deserialize, Serialize};

/// Only the void of a shipment can take an account above [`UNITS_MAX`], and only up to this many units. Stock cannot refuse a
/// void, and an order whose units did not come back would later ship those of another order.
pub(super) const ON_HAND_MAX: u64 = 2 * UNITS_MAX;

/// One item, or one of its named locations. Its units on hand are bounded, so a release cannot overflow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Item {
    pub incarnation: Incarnation,
    pub price: Money,
    pub available: u64,
    pub reserved: u64,
    /// Units of orders that wait for an outside payment. A checkout may wait for reserved units to be released, but
    /// never for held ones: it is told "out of stock".
    #[serde(skip)]
    pub held: u64,
    /// Whether `/v1` has used the item. If so, no batch of test data overwrites it.
    #[serde(skip)]
    pub kept: bool,
    /// Units that are paid for, and wait to be shipped.
    #[serde(skip)]
    pub committed: u64,
    /// The item's name, its prices in named currencies, its locations and its sale status. `None` stands for the defaults, which
    /// most items and all records of locations have.
    #[serde(skip)]
    pub listing: Option<Box<Listing>>,
}

impl AccountRecord for Item {
    type Added = (u64, bool);
    type Extension = (u64, Option<Box<Listing>>);

    fn added(&self) -> Self::Added {
        (self.held, self.kept)
    }
    fn with(self, (held, kept): Self::Added) -> Self {
        Self { held, kept, ..self }
    }

    fn extension(&self) -> Option<Self::Extension> {
        (self.committed > 0 || self.listing.is_some()).then(|| (self.committed, self.listing.clone()))
    }

    fn extended(self, (committed, listing): Self::Extension) -> Self {
        Self { committed, listing, ..self }
    }

    fn committed(&self) -> u64 {
        self.committed
    }
}

impl Item {
    #[must_use]
    pub const fn new(incarnation: Incarnation, price: Money, available: u64) -> Self {
        Self { incarnation, price, available, reserved: 0, held: 0, kept: false, committed: 0, listing: None }
    }

    #[must_use]
    pub const fn on_hand(&self) -> u64 {
        self.available + self.reserved + self.held + self.committed
    }

    /// How many units can be added before the item reaches [`UNITS_MAX`]. Held units count towards that limit, because
    /// a release makes them available again and cannot be refused.
    fn room(&self) -> u64 {
        UNITS_MAX.saturating_sub(self.on_hand())
    }

    pub(super) fn check_room(&self, units: i128) -> Result<(), Refusal> {
        let room = self.room();
        if units <= i128::from(room) {
            return Ok(());
        }
        let text =
            format!("adding {units} would bring the stock above {UNITS_MAX}; at most {room} can be added");
        Err(Refusal::BadAmount(text))
    }

    /// Whether `units` can be reserved now. An `exclusive` reservation, which the blocking two-phase commit uses, also
    /// requires that no other checkout has reserved units of the item.
    #[must_use]
    pub fn covers(&self, units: u64, exclusive: bool) -> bool {
        let locked = exclusive && self.reserved > 0;
        self.available >= units && !locked
    }

    /// Moves units from one state to another, such as from available to held, and returns how many it has moved.
    ///
    /// That is fewer than `asked` if `from` has too few units, or if the item would exceed its bound.
    pub(super) fn shift(&mut self, asked: u64, (from, to): (Pool, Pool)) -> u64 {
        let room = if to == Pool::Committed { ON_HAND_MAX - self.on_hand() } else { self.room() };
        let units = asked.min(self.pool(from).map_or(room, |units| *units));
        if let Some(source) = self.pool(from) {
            *source -= units;
        }
        if let Some(target) = self.pool(to) {
            *target += units;
        }
        units
    }

    const fn pool(&mut self, pool: Pool) -> Option<&mut u64> {
        match pool {
            Pool::Available => Some(&mut self.available),
            Pool::Held => Some(&mut self.held),
            Pool::Committed => Some(&mut self.committed),
            Pool::Outside => None,
        }
    }

    #[must_use]
    pub fn price_in(&self, currency: Option<Currency>) -> Option<Money> {
        match (currency, &self.listing) {
            (Some(currency), listing) => listing.as_ref()?.prices.get(&currency).copied(),
            (None, Some(listing)) if listing.lacks_price => None,
            (None, _) => Some(self.price),
        }
    }

    #[must_use]
    pub fn is_for_sale(&self) -> bool {
        self.listing.as_ref().is_none_or(|listing| !listing.off_sale)
    }

    pub(super) fn set_listing(&mut self, listing: Listing) {
        self.listing = (listing != Listing::default()).then(|| listing.into());
    }
}
