//! Rates of tax, and the parts of orders and refunds at each rate. [`crate::pricing`] has the arithmetic.
//!
//! Only an order with a currency has rates, and then each of its lines has one.

use crate::money::Money;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;
use std::fmt;

/// The most different rates of an order. Each refund stores a part for each rate.
pub const RATES_MAX: usize = 16;
/// The longest [`TaxRegion`], in bytes.
pub const REGION_BYTES_MAX: usize = 32;

/// The shop's label by which reports group tax, such as `FR`.
pub type TaxRegion = SmolStr;

/// A rate from 0 to 100 %, in millionths. That is a percentage with four decimals.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TaxRate(u32);

impl TaxRate {
    const DECIMALS: usize = 4;
    const PERCENT: u32 = 10_000;
    const WHOLE: u32 = 100 * Self::PERCENT;

    /// Reads a percentage such as `5.5`. `None` unless it is a plain decimal from 0 to 100 with up to four decimals.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
        if whole.is_empty() || !(1..=Self::DECIMALS).contains(&fraction.len()) {
            return None;
        }
        let decimals = fraction.chars().chain(std::iter::repeat('0')).take(Self::DECIMALS);
        let append = |number: u32, digit: char| number.checked_mul(10)?.checked_add(digit.to_digit(10)?);
        whole.chars().chain(decimals).try_fold(0, append).filter(|it| *it <= Self::WHOLE).map(Self)
    }

    #[must_use]
    pub const fn millionths(self) -> u32 {
        self.0
    }

    /// The tax on `coins`, or the tax within them if it `is_included`, rounded half up.
    pub(crate) fn tax_of(self, coins: u128, is_included: bool) -> u128 {
        let divisor = u128::from(if is_included { Self::WHOLE + self.0 } else { Self::WHOLE });
        (2 * coins * u128::from(self.0) + divisor) / (2 * divisor)
    }
}

/// The percentage, without trailing zeros.
impl fmt::Display for TaxRate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.0 / Self::PERCENT, self.0 % Self::PERCENT) {
            (whole, 0) => whole.fmt(f),
            (whole, fraction) => f.write_str(format!("{whole}.{fraction:04}").trim_end_matches('0')),
        }
    }
}

impl fmt::Debug for TaxRate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self} %")
    }
}

/// The part of an order or a refund that has one rate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RatePart {
    pub rate: TaxRate,
    /// The money, including `tax`.
    pub amount: Money,
    pub tax: Money,
}

/// What a refund asks for at one rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AskedPart {
    pub rate: TaxRate,
    pub amount: Money,
    /// The tax that `amount` contains. If `None`, it gets the default.
    pub tax: Option<Money>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_a_plain_percentage() {
        let shown = |text| TaxRate::parse(text).map(|rate| rate.to_string());
        for (text, rate) in
            [("0", "0"), ("19.0", "19"), ("05.50", "5.5"), ("0.0001", "0.0001"), ("100.0000", "100")]
        {
            assert_eq!(shown(text).as_deref(), Some(rate));
        }
        for text in
            ["", ".5", "5.", "5,5", "-1", "+1", "19%", "1e1", "100.0001", "0.00001", "1.2.3", "99999999999"]
        {
            assert_eq!(shown(text), None, "{text}");
        }
    }
}
