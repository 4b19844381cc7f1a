//! Currencies. Money without one is in the shop's *unnamed* currency, which the code writes as `None`.

use crate::money::Money;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::{self, Write};

/// The most named currencies in which an item has a price, or a customer has a balance.
pub const CURRENCIES_MAX: usize = 16;

/// An amount for each named currency.
pub type Amounts = BTreeMap<Currency, Money>;

/// A currency code of ISO 4217, such as `EUR`.
///
/// Only the pod that takes a request looks the code up in the table of currencies. Replicas therefore agree even if
/// their builds have different tables.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Currency(pub [u8; 3]);

impl Currency {
    /// `None` unless the code consists of three capital letters.
    #[must_use]
    pub fn parse(code: &str) -> Option<Self> {
        let letters: [u8; 3] = code.as_bytes().try_into().ok()?;
        letters.iter().all(u8::is_ascii_uppercase).then_some(Self(letters))
    }
}

impl fmt::Display for Currency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|&letter| f.write_char(letter.into()))
    }
}

impl fmt::Debug for Currency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A currency's smallest coin, such as a cent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Coin {
    /// The coin's value in the units of [`Money`].
    units: i128,
}

impl Coin {
    /// The most decimals of a currency in ISO 4217. An amount below 10^15 then has fewer than 10^19 coins, so the product of two
    /// amounts fits into 128 bits.
    pub const DECIMALS_MAX: u8 = 4;

    /// The coin of a currency with the given number of decimals, capped at [`Self::DECIMALS_MAX`].
    #[must_use]
    pub fn new(decimals: u8) -> Self {
        Self { units: Money::whole(1).to_units() / 10_i128.pow(decimals.min(Self::DECIMALS_MAX).into()) }
    }

    #[must_use]
    pub fn value(self) -> Money {
        self.times(1)
    }

    /// Whether the amount is a whole number of coins.
    #[must_use]
    pub const fn divides(self, amount: Money) -> bool {
        amount.to_units() % self.units == 0
    }

    /// The number of whole coins in the amount.
    #[must_use]
    pub const fn count(self, amount: Money) -> u128 {
        (amount.to_units() / self.units).unsigned_abs()
    }

    /// Returns `amount` × `part` ÷ `whole`, rounded down to a coin, or zero if `whole` is zero. The result is exact if the amount
    /// is below 10^15 and `part` fits into 64 bits.
    #[must_use]
    pub fn share(self, amount: Money, part: u128, whole: u128) -> Money {
        self.times(self.count(amount).saturating_mul(part).checked_div(whole).unwrap_or_default())
    }

    /// The value of so many coins, or [`Money::MAX`] if that overflows.
    pub(crate) fn times(self, count: u128) -> Money {
        let units = i128::try_from(count).ok().and_then(|count| count.checked_mul(self.units));
        units.and_then(Money::from_units).unwrap_or(Money::MAX)
    }
}
