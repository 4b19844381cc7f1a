//! The tax of an order with rates. kassa computes it after all discounts, once for each rate, and rounds half up to a coin, as in
//! EN 16931 (rule BR-CO-17).

use super::bad_amount;
use crate::currency::Coin;
use crate::money::Money;
use crate::orders::{Line, Order};
use crate::request::Refusal;
use crate::taxes::{RatePart, TaxRate};
use std::cmp::Reverse;

/// Splits a number of coins in proportion to weights, by [running sums](crate::pricing).
pub(super) struct Split {
    coins: u128,
    all_weights: u128,
    weights_so_far: u128,
    coins_so_far: u128,
}

impl Split {
    pub(super) const fn new(coins: u128, all_weights: u128) -> Self {
        Self { coins, all_weights, weights_so_far: 0, coins_so_far: 0 }
    }

    /// The coins of the next part.
    pub(super) fn take(&mut self, weight: u128) -> u128 {
        self.weights_so_far += weight;
        let sum = self.coins.saturating_mul(self.weights_so_far).checked_div(self.all_weights).unwrap_or(0);
        sum - std::mem::replace(&mut self.coins_so_far, sum)
    }
}

/// By how many coins a shop's tax on so many units may differ from kassa's.
///
/// A shop may round each unit's tax, which is off by up to half a coin. Two more coins cover kassa's own rounding of the
/// rate's tax, of the line's share of that tax, and of its share of the discount.
pub(super) fn rounding_coins(rate: TaxRate, units: u64) -> u128 {
    if rate.millionths() == 0 { 0 } else { 2 + u128::from(units / 2) }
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
    pub(super) fn check_own_taxes(&self, coin: Coin) -> Result<(), Refusal> {
        for (index, (line, right)) in self.lines.iter().zip(self.computed_taxes()).enumerate() {
            let Line { tax, quantity, tax_rate, .. } = *line;
            let rate = tax_rate.unwrap_or_default();
            if coin.count(tax).abs_diff(coin.count(right)) > rounding_coins(rate, quantity) {
                let why = format!(
                    "the line's tax at {} is {right} after all discounts, and not {tax}: send that, or leave `tax` out on all lines",
                    rate.in_words()
                );
                return Err(bad_amount(format!("/lines/{index}/tax"), why));
            }
        }
        Ok(())
    }
}
