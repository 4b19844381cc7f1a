//! Amounts with a direction, such as a payment that comes or goes.

use super::Money;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::{Add, Neg, Sub};

/// An exact amount that may be negative, in units of 10^-18. Its arithmetic stops at the ends of the range.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SignedMoney(pub i128);

impl SignedMoney {
    pub const ZERO: Self = Self(0);

    /// The amount if it is positive, and otherwise zero.
    #[must_use]
    pub fn above_zero(self) -> Money {
        Money::from_units(self.0).unwrap_or_default()
    }

    /// The amount without its sign if it is negative, and otherwise zero.
    #[must_use]
    pub fn below_zero(self) -> Money {
        (-self).above_zero()
    }

    #[must_use]
    pub const fn abs(self) -> Money {
        Money(self.0.saturating_abs())
    }
}

impl From<Money> for SignedMoney {
    fn from(Money(units): Money) -> Self {
        Self(units)
    }
}

impl Neg for SignedMoney {
    type Output = Self;

    fn neg(self) -> Self {
        Self(self.0.saturating_neg())
    }
}

impl<T: Into<Self>> Add<T> for SignedMoney {
    type Output = Self;

    fn add(self, other: T) -> Self {
        Self(self.0.saturating_add(other.into().0))
    }
}

impl<T: Into<Self>> Sub<T> for SignedMoney {
    type Output = Self;

    fn sub(self, other: T) -> Self {
        Self(self.0.saturating_sub(other.into().0))
    }
}

impl std::iter::Sum for SignedMoney {
    fn sum<I: Iterator<Item = Self>>(amounts: I) -> Self {
        amounts.fold(Self::ZERO, Add::add)
    }
}

impl fmt::Display for SignedMoney {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0 < 0 {
            f.write_str("-")?;
        }
        self.abs().fmt(f)
    }
}
