//! Tax by rate. The shop gives each line a rate, and kassa computes the tax: after all discounts, once for each rate, and rounded
//! half up to a coin, as in EN 16931 (rule BR-CO-17). [`refunds`] splits a refund among the rates.
//!
//! Only an order with a currency has rates, and then each of its lines has one.

mod refunds;

use crate::currency::Coin;
use crate::money::Money;
use crate::orders::{Line, Order};
use crate::pricing::bad_amount;
use crate::request::Refusal;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;
use std::cmp::Reverse;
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
    fn tax_of(self, coins: u128, is_included: bool) -> u128 {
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

/// Splits a number of coins in proportion to weights, by [running sums](crate::pricing).
struct Split {
    coins: u128,
    all_weights: u128,
    weights_so_far: u128,
    coins_so_far: u128,
}

impl Split {
    const fn new(coins: u128, all_weights: u128) -> Self {
        Self { coins, all_weights, weights_so_far: 0, coins_so_far: 0 }
    }

    /// The coins of the next part.
    fn take(&mut self, weight: u128) -> u128 {
        self.weights_so_far += weight;
        let sum = self.coins.saturating_mul(self.weights_so_far).checked_div(self.all_weights).unwrap_or(0);
        sum - std::mem::replace(&mut self.coins_so_far, sum)
    }
}

impl Order {
    #[must_use]
    pub fn has_rates(&self) -> bool {
        self.lines.first().is_some_and(|line| line.tax_rate.is_some())
    }

    /// The total and the tax of each rate, from the highest rate down. Empty for an order without rates.
    #[must_use]
    pub fn taxes(&self) -> Vec<RatePart> {
        if self.has_rates() { self.taxes_of(&self.line_totals()) } else { Vec::new() }
    }

    /// [`Self::taxes`], for a caller that has the [`Self::line_totals`] already.
    #[must_use]
    pub fn taxes_of(&self, line_totals: &[Money]) -> Vec<RatePart> {
        let mut parts: Vec<RatePart> = Vec::new();
        for (line, &amount) in self.lines.iter().zip(line_totals) {
            let Some(rate) = line.tax_rate else { break };
            match parts.binary_search_by_key(&Reverse(rate), |part| Reverse(part.rate)) {
                Ok(at) => {
                    parts[at].amount = parts[at].amount.saturating_add(amount);
                    parts[at].tax = parts[at].tax.saturating_add(line.tax);
                }
                Err(at) => parts.insert(at, RatePart { rate, amount, tax: line.tax }),
            }
        }
        parts
    }

    /// The tax that kassa computes for each line. Each rate's tax is shared among its lines in proportion to their values after
    /// all discounts. Empty for an order without rates.
    #[must_use]
    pub fn computed_taxes(&self) -> Vec<Money> {
        let Some(coin) = self.coin().filter(|_| self.has_rates()) else { return Vec::new() };
        let values = self.line_values(coin).map(|value| coin.count(value));
        let lines: Vec<_> =
            self.lines.iter().map(|line| line.tax_rate.unwrap_or_default()).zip(values).collect();
        let mut splits: Vec<(TaxRate, Split)> = Vec::new();
        let tax_of_line = |&(rate, value): &(TaxRate, u128)| {
            let at = splits.iter().position(|(it, _)| *it == rate).unwrap_or_else(|| {
                let sum = lines.iter().filter(|(it, _)| *it == rate).map(|(_, value)| value).sum();
                splits.push((rate, Split::new(rate.tax_of(sum, self.tax_included), sum)));
                splits.len() - 1
            });
            coin.times(splits[at].1.take(value))
        };
        lines.iter().map(tax_of_line).collect()
    }

    /// Checks the taxes that the shop has given beside its rates.
    ///
    /// A shop may round each unit's tax, which is off by up to half a coin. Two more coins cover kassa's own rounding of the
    /// rate's tax, of the line's share of that tax, and of its share of the discount.
    pub(crate) fn check_own_taxes(&self, coin: Coin) -> Result<(), Refusal> {
        for (index, (line, right)) in self.lines.iter().zip(self.computed_taxes()).enumerate() {
            let Line { tax, quantity, tax_rate, .. } = *line;
            let rate = tax_rate.unwrap_or_default();
            let allowed_coins = if rate.0 == 0 { 0 } else { 2 + u128::from(quantity / 2) };
            if coin.count(tax).abs_diff(coin.count(right)) > allowed_coins {
                let why = format!(
                    "the line's tax at {rate} % is {right} after all discounts, and not {tax}: send that, or leave `tax` out on all lines"
                );
                return Err(bad_amount(format!("/lines/{index}/tax"), why));
            }
        }
        Ok(())
    }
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
