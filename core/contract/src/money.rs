//! Exact money.
//!
//! An amount is an `i128` that counts units of 10^-18. Inputs have up to 15 digits before the point and 18 after it,
//! which leaves room to add 170,000 of the largest amounts. Floating point is never used.

mod signed;

pub use signed::SignedMoney;

use core::fmt::NumBuffer;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::num::TryFromIntError;

/// Digits after the point.
pub const FRACTION_DIGITS: usize = 18;
/// Digits before the point that an input may have.
pub const WHOLE_DIGITS_MAX: usize = 15;
/// The longest text that is parsed as an amount, in bytes.
pub const TEXT_BYTES_MAX: usize = 64;

const ONE: i128 = 1_000_000_000_000_000_000;
const CENT: i128 = ONE / 100;
/// The inverse of 5^16 modulo 2^64. Multiplying by it replaces a slow division when an amount is converted to cents.
const INVERSE: u64 = 0xe4a4_d141_7cd9_a041;
const _: () = assert!(INVERSE.wrapping_mul(5_u64.pow(16)) == 1);

/// A non-negative exact amount, in units of 10^-18.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "Stored", try_from = "Stored")]
pub struct Money(i128);

/// An amount in records and messages. Most are whole cents, and take three bytes instead of ten.
#[derive(Serialize, Deserialize)]
enum Stored {
    Cents(u64),
    Fine(u128),
}

impl From<Money> for Stored {
    #[inline]
    fn from(Money(amount): Money) -> Self {
        // A cent is 2^16 · 5^16 units. A shift and a modular inverse divide by it without a slow 128-bit division. The
        // result is right only for whole cents, which is checked below.
        #[expect(clippy::cast_possible_truncation, reason = "arithmetic modulo 2^64")]
        let cents = ((amount >> 16) as u64).wrapping_mul(INVERSE);
        if i128::from(cents) * CENT == amount {
            Self::Cents(cents)
        } else {
            Self::Fine(amount.unsigned_abs())
        }
    }
}

impl TryFrom<Stored> for Money {
    type Error = TryFromIntError;

    #[inline]
    fn try_from(stored: Stored) -> Result<Self, Self::Error> {
        match stored {
            Stored::Cents(cents) => Ok(Self(i128::from(cents) * CENT)),
            Stored::Fine(amount) => amount.try_into().map(Self),
        }
    }
}

/// Why a text is not a valid amount.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MoneyError {
    #[error("is empty")]
    Empty,
    #[error("is longer than 64 characters")]
    TooLong,
    #[error("is not a plain decimal such as 7.25, 5 or 1e-3 (no sign, space or underscore)")]
    NotANumber,
    #[error("has more than 15 digits before the point")]
    TooLarge,
    #[error("has more than 18 digits after the point")]
    TooFine,
}

impl Money {
    pub const ZERO: Self = Self(0);
    /// The largest amount that can be held: more than this is refused as an overflow.
    pub const MAX: Self = Self(i128::MAX);
    /// 10^15. Every amount in a request is below this, and so is every amount of an order with a currency.
    pub const LIMIT: Self = Self(1_000_000_000_000_000 * ONE);

    /// An amount of whole currency units, for tests and generated load.
    #[must_use]
    pub const fn whole(units: u32) -> Self {
        Self(units as i128 * ONE)
    }
    /// From a count of 10^-18 units; `None` if it is negative.
    #[must_use]
    pub const fn from_units(units: i128) -> Option<Self> {
        if units < 0 { None } else { Some(Self(units)) }
    }
    /// The amount as a count of 10^-18 units.
    #[must_use]
    pub const fn to_units(self) -> i128 {
        self.0
    }
    /// Adds, saturating at [`Self::MAX`]. Use it only for totals that are displayed.
    #[must_use]
    pub const fn saturating_add(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }
    /// The difference, or zero where that would be negative.
    #[must_use]
    pub const fn saturating_sub(self, other: Self) -> Self {
        if self.0 >= other.0 { Self(self.0 - other.0) } else { Self::ZERO }
    }

    /// The amount in whole currency units. `None` if it has a fraction, or does not fit.
    #[must_use]
    pub fn to_whole(self) -> Option<u64> {
        if self.0 % ONE == 0 { u64::try_from(self.0 / ONE).ok() } else { None }
    }
    #[must_use]
    pub const fn checked_add(self, other: Self) -> Option<Self> {
        match self.0.checked_add(other.0) {
            Some(sum) => Some(Self(sum)),
            None => None,
        }
    }
    /// `None` where the result would be negative.
    #[must_use]
    pub const fn checked_sub(self, other: Self) -> Option<Self> {
        if self.0 >= other.0 { Some(Self(self.0 - other.0)) } else { None }
    }
    /// The amount multiplied by `count`. `None` on overflow.
    #[must_use]
    pub fn checked_mul(self, count: u64) -> Option<Self> {
        self.0.checked_mul(i128::from(count)).map(Self)
    }

    /// Parses a decimal as clients send it: digits with an optional point and an optional exponent.
    ///
    /// # Errors
    /// If the text is malformed or out of range: see [`MoneyError`].
    pub fn parse(text: &str) -> Result<Self, MoneyError> {
        if text.is_empty() {
            return Err(MoneyError::Empty);
        }
        if text.len() > TEXT_BYTES_MAX {
            return Err(MoneyError::TooLong);
        }
        let (mantissa, exponent) = match text.split_once(['e', 'E']) {
            Some((mantissa, exponent)) => (mantissa, parse_exponent(exponent)?),
            None => (text, 0),
        };
        let (whole, fraction) = match mantissa.split_once('.') {
            Some((_, "")) | Some(("", _)) if mantissa.len() < 2 => return Err(MoneyError::NotANumber),
            Some((whole, fraction)) => (whole, fraction),
            None => (mantissa, ""),
        };
        if (whole.is_empty() && fraction.is_empty())
            || !whole.bytes().chain(fraction.bytes()).all(|b| b.is_ascii_digit())
        {
            return Err(MoneyError::NotANumber);
        }
        // The value is `digits` · 10^(exponent − fraction digits), with no leading or trailing zeros.
        let digits = [whole, fraction].concat();
        let mut scale = exponent - i64::try_from(fraction.len()).map_err(|_| MoneyError::TooLong)?;
        let digits = digits.trim_start_matches('0');
        let trimmed = digits.trim_end_matches('0');
        if trimmed.is_empty() {
            return Ok(Self::ZERO);
        }
        scale += i64::try_from(digits.len() - trimmed.len()).map_err(|_| MoneyError::TooLong)?;
        let places = i64::try_from(trimmed.len()).map_err(|_| MoneyError::TooLong)? + scale;
        if places > WHOLE_DIGITS_MAX as i64 {
            return Err(MoneyError::TooLarge);
        }
        if scale < -(FRACTION_DIGITS as i64) {
            return Err(MoneyError::TooFine);
        }
        let mantissa: i128 = trimmed.parse().map_err(|_| MoneyError::TooLarge)?;
        let power = u32::try_from(scale + FRACTION_DIGITS as i64).map_err(|_| MoneyError::TooLarge)?;
        10_i128.checked_pow(power).and_then(|p| mantissa.checked_mul(p)).map(Self).ok_or(MoneyError::TooLarge)
    }
}

/// The sum stops at [`Money::MAX`].
impl std::iter::Sum for Money {
    fn sum<I: Iterator<Item = Self>>(amounts: I) -> Self {
        amounts.fold(Self::ZERO, Self::saturating_add)
    }
}

fn parse_exponent(text: &str) -> Result<i64, MoneyError> {
    let (negative, digits) = match text.as_bytes().first() {
        Some(b'-') => (true, &text[1..]),
        Some(b'+') => (false, &text[1..]),
        _ => (false, text),
    };
    if digits.is_empty() || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return Err(MoneyError::NotANumber);
    }
    // Clamp an exponent of five or more digits. It is out of range anyway, and might not fit an `i64`.
    let magnitude: i64 = digits
        .trim_start_matches('0')
        .get(..5)
        .map_or_else(
            || if digits.trim_start_matches('0').is_empty() { Ok(0) } else { digits.parse() },
            |_| Ok(99_999),
        )
        .map_err(|_| MoneyError::NotANumber)?;
    Ok(if negative { -magnitude } else { magnitude })
}

impl fmt::Display for Money {
    /// Plain notation: no exponent, no trailing zeros, a whole amount without a fraction.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The fraction is formatted with an extra 1 in front, so that it keeps its leading zeros: 5 cents become "105".
        // Whole cents have their own case, which avoids a slow 128-bit division.
        let mut write = |whole: &str, fraction: &str| match fraction[1..].trim_end_matches('0') {
            "" => f.write_str(whole),
            fraction => [whole, ".", fraction].iter().try_for_each(|part| f.write_str(part)),
        };
        match Stored::from(*self) {
            Stored::Cents(cents) => write(
                (cents / 100).format_into(&mut NumBuffer::new()),
                (100 + cents % 100).format_into(&mut NumBuffer::new()),
            ),
            Stored::Fine(_) => write(
                (self.0 / ONE).format_into(&mut NumBuffer::new()),
                (ONE + self.0 % ONE).format_into(&mut NumBuffer::new()),
            ),
        }
    }
}

/// Parses an amount that may be negative, such as the `delta` of a ledger entry, into units of 10^-18.
#[must_use]
pub fn parse_signed(text: &str) -> Option<i128> {
    let (sign, amount) = text.strip_prefix('-').map_or((1, text), |amount| (-1, amount));
    Some(sign * Money::parse(amount).ok()?.to_units())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn accepts_what_clients_send() {
        for (text, shown) in [
            ("5", "5"),
            ("7.25", "7.25"),
            ("1e-3", "0.001"),
            ("7.289374982374123", "7.289374982374123"),
            ("0", "0"),
            ("10.05", "10.05"),
            ("0.0", "0"),
            ("000.500", "0.5"),
            ("1.", "1"),
            (".5", "0.5"),
            ("1E2", "100"),
            ("1e+2", "100"),
            ("0.000000000000000001", "0.000000000000000001"),
            ("0e99999999", "0"),
            ("999999999999999.999999999999999999", "999999999999999.999999999999999999"),
            ("1e14", "100000000000000"),
            ("1.50e1", "15"),
            ("1e-0018", "0.000000000000000001"),
        ] {
            assert_eq!(Money::parse(text).map(|m| m.to_string()), Ok(shown.to_owned()), "{text}");
        }
    }

    #[test]
    fn refuses_the_rest() {
        for (text, why) in [
            ("", MoneyError::Empty),
            ("-1", MoneyError::NotANumber),
            ("+1", MoneyError::NotANumber),
            ("1_000", MoneyError::NotANumber),
            (" 1", MoneyError::NotANumber),
            ("nan", MoneyError::NotANumber),
            ("inf", MoneyError::NotANumber),
            ("1e", MoneyError::NotANumber),
            (".", MoneyError::NotANumber),
            ("1.2.3", MoneyError::NotANumber),
            ("0x10", MoneyError::NotANumber),
            ("1e1e1", MoneyError::NotANumber),
            ("1e15", MoneyError::TooLarge),
            ("1000000000000000", MoneyError::TooLarge),
            ("1e999999999999999999999", MoneyError::TooLarge),
            ("1e-19", MoneyError::TooFine),
            ("1e-999999999999", MoneyError::TooFine),
            ("e5", MoneyError::NotANumber),
            ("٣", MoneyError::NotANumber),
        ] {
            assert_eq!(Money::parse(text), Err(why), "{text}");
        }
        assert_eq!(Money::parse(&"1".repeat(65)), Err(MoneyError::TooLong));
    }

    #[test]
    fn no_stored_amount_is_negative() {
        assert!(Money::try_from(Stored::Fine(u128::MAX)).is_err());
        assert!(Money::try_from(Stored::Cents(u64::MAX)).is_ok_and(|amount| amount > Money::ZERO));
    }

    proptest! {
        #[test]
        fn an_amount_is_stored_exactly(amount in 0..=i128::MAX, shift in 0..80) {
            let amount = amount >> shift;
            for amount in [amount, amount / CENT * CENT, amount / CENT * CENT + 1].map(Money) {
                prop_assert_eq!(Money::try_from(Stored::from(amount)), Ok(amount));
            }
        }

        #[test]
        fn whole_cents_are_stored_as_cents(cents: u64) {
            prop_assert!(matches!(Money(i128::from(cents) * CENT).into(), Stored::Cents(stored) if stored == cents));
        }

        #[test]
        fn shown_and_parsed_again_is_the_same(units in 0_u128..1_000_000_000_000_000_000_000_000_000_000_000) {
            let money = Money(units.cast_signed());
            prop_assert_eq!(Money::parse(&money.to_string()), Ok(money));
        }
        #[test]
        fn parsing_never_panics(text in ".{0,70}") { let _ = Money::parse(&text); }
    }
}
