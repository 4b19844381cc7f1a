//! Rates of tax, and the parts of orders and refunds at each rate. [`crate::pricing`] has the arithmetic.
//!
//! Only an order with a currency has rates, and then each of its lines has one.

use crate::level::Level;
use crate::money::Money;
use crate::text::is_invisible;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;
use std::cmp::Ordering;
use std::fmt;

/// The most different rates of an order. Each refund stores a part for each rate.
pub const RATES_MAX: usize = 16;
/// The longest [`TaxRegion`], in bytes.
pub const REGION_BYTES_MAX: usize = 32;

/// The shop's label by which reports group tax, such as `FR`.
pub type TaxRegion = SmolStr;

/// Checks that a report can tell the label from one that looks the same.
///
/// # Errors
/// What is wrong with the label.
pub fn check_region(region: &str) -> Result<(), String> {
    if region.trim() != region {
        Err("the label has white space at an end, and would get rows of its own in a report: trim it"
            .to_owned())
    } else if let Some(hidden) = region.chars().find(|c| is_invisible(*c)) {
        let code = u32::from(hidden);
        Err(format!(
            "the label has the invisible character U+{code:04X}: take it out, or write a plain space"
        ))
    } else {
        Ok(())
    }
}

/// A rate from 0 to 100 %, in millionths. That is a percentage with four decimals. The one other value is
/// [`Self::NONE`].
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TaxRate(u32);

impl TaxRate {
    /// For a line outside tax, such as a gift card, which is no supply. It sorts below every percentage.
    pub const NONE: Self = Self(u32::MAX);

    const DECIMALS: usize = 4;
    const PERCENT: u32 = 10_000;
    const WHOLE: u32 = 100 * Self::PERCENT;

    /// Reads `none`, or a percentage such as `5.5`: a plain decimal from 0 to 100 with up to four decimals.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        if text == "none" {
            return Some(Self::NONE);
        }
        let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
        if whole.is_empty() || !(1..=Self::DECIMALS).contains(&fraction.len()) {
            return None;
        }
        let decimals = fraction.chars().chain(std::iter::repeat('0')).take(Self::DECIMALS);
        let append = |number: u32, digit: char| number.checked_mul(10)?.checked_add(digit.to_digit(10)?);
        whole.chars().chain(decimals).try_fold(0, append).filter(|it| *it <= Self::WHOLE).map(Self)
    }

    /// Zero for [`Self::NONE`].
    #[must_use]
    pub fn millionths(self) -> u32 {
        if self == Self::NONE { 0 } else { self.0 }
    }

    /// The lowest cluster level at which all pods know the rate. An older build would take [`Self::NONE`] for a percentage.
    #[must_use]
    pub fn level(self) -> Level {
        if self == Self::NONE { Level::TAX_RETURNS } else { Level::TAX_RATES }
    }

    /// The rate within a sentence: `19 %`, or `"none"` in quotes.
    #[must_use]
    pub fn in_words(self) -> String {
        if self == Self::NONE { format!("\"{self}\"") } else { format!("{self} %") }
    }

    /// The tax on `coins`, or the tax within them if it `is_included`, rounded half up.
    pub(crate) fn tax_of(self, coins: u128, is_included: bool) -> u128 {
        let rate = self.millionths();
        let divisor = u128::from(if is_included { Self::WHOLE + rate } else { Self::WHOLE });
        (2 * coins * u128::from(rate) + divisor) / (2 * divisor)
    }
}

impl Ord for TaxRate {
    fn cmp(&self, other: &Self) -> Ordering {
        let key = |rate: &Self| (*rate != Self::NONE, rate.0);
        key(self).cmp(&key(other))
    }
}

impl PartialOrd for TaxRate {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// The percentage without trailing zeros, or `none`.
impl fmt::Display for TaxRate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.0 / Self::PERCENT, self.0 % Self::PERCENT) {
            _ if *self == Self::NONE => f.write_str("none"),
            (whole, 0) => whole.fmt(f),
            (whole, fraction) => f.write_str(format!("{whole}.{fraction:04}").trim_end_matches('0')),
        }
    }
}

impl fmt::Debug for TaxRate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.in_words())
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
        for (text, rate) in [
            ("0", "0"),
            ("19.0", "19"),
            ("05.50", "5.5"),
            ("0.0001", "0.0001"),
            ("100.0000", "100"),
            ("none", "none"),
        ] {
            assert_eq!(shown(text).as_deref(), Some(rate));
        }
        for text in
            ["", ".5", "5.", "5,5", "-1", "+1", "19%", "1e1", "100.0001", "0.00001", "1.2.3", "99999999999"]
        {
            assert_eq!(shown(text), None, "{text}");
        }
    }
}
