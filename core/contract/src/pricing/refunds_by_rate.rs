//! The refunds of an order with rates. Each rate is treated as a small order of its own: the amount is split among the rates,
//! and each part then gets its tax by the rules of [`crate::pricing`].

use super::rates::{Split, rounding_coins};
use super::{Unrefunded, bad_amount};
use crate::currency::Coin;
use crate::money::Money;
use crate::orders::{Order, RefundRequest, Returned};
use crate::request::Refusal;
use crate::taxes::{AskedPart, RatePart, TaxRate};
use crate::v1::Declined;

/// The version of the rules. Each has its own command, so that an old log entry keeps its result.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum RateRule {
    /// At cluster level 6, a given tax has only to fit into what the rate has left.
    WithinBounds,
    /// A refund's tax follows its rate, and kassa does not guess the rates of an amount in an order that is in doubt.
    FollowsRate,
}

/// What one rate has to do with a new refund.
struct Rate {
    left: Unrefunded,
    /// The refund's units that have this rate, with their parts of their lines' totals and taxes.
    lines: Vec<(usize, Returned)>,
    value: Money,
    lines_tax: Money,
    /// Whether those units are worth anything. Their `value` is rounded, and so may be zero even then.
    has_worth: bool,
    /// The rate's part of the refund, as far as the request or the split has decided it.
    part: AskedPart,
}

impl Order {
    /// What is not refunded of each rate, from the highest rate down.
    #[must_use]
    pub fn unrefunded_taxes(&self) -> Vec<RatePart> {
        let mut parts = self.taxes();
        for refunded in self.standing_refunds().flat_map(|refund| &refund.taxes) {
            if let Some(part) = parts.iter_mut().find(|part| part.rate == refunded.rate) {
                part.amount = part.amount.saturating_sub(refunded.amount);
                part.tax = part.tax.saturating_sub(refunded.tax);
            }
        }
        parts
    }

    /// Splits a new refund of `amount` for these units among the rates, from the highest down. A rate that gets nothing is left
    /// out. Unless the request has `taxes`, the caller has checked that `amount` is a number of coins that the order has left.
    ///
    /// # Errors
    /// If the request's `taxes` or its `tax` do not fit the order, or `taxes` is needed.
    ///
    /// # Panics
    /// If the order has no currency, or lacks one of the lines.
    pub fn split_refund(
        &self,
        amount: Money,
        lines: &[(usize, Returned)],
        asked: &RefundRequest,
        rule: RateRule,
    ) -> Result<Vec<RatePart>, Refusal> {
        let coin = self.coin().expect("an order with rates has a currency");
        let mut rates = self.rates_for(lines);
        if asked.taxes.is_empty() {
            if rule == RateRule::FollowsRate && self.needs_taxes(amount, &rates) {
                return Err(Declined::TaxesNeeded.into());
            }
            spread(coin, amount, &mut rates);
        } else {
            self.assign(amount, &asked.taxes, &mut rates)?;
        }
        if let Some(tax) = asked.tax {
            let [only] = &mut rates[..] else {
                let why =
                    "the order has several rates, so one tax is ambiguous: send `taxes`, or leave this out";
                return Err(bad_amount("/tax", why));
            };
            self.check_coins(tax).map_err(|why| bad_amount("/tax", why))?;
            only.part.tax = Some(tax);
        }
        let mut parts = Vec::new();
        for it in &rates {
            let AskedPart { rate, amount, tax } = it.part;
            let default = self.default_tax(coin, it, asked.amount.is_some(), rule);
            let part = RatePart { rate, amount, tax: tax.unwrap_or(default) };
            it.check_bounds(part.tax, default)?;
            if rule == RateRule::FollowsRate && !self.is_tax_explained(coin, it, part, default) {
                let named = asked.taxes.iter().position(|it| it.rate == rate);
                let why = format!(
                    "the tax in {amount} at {} is {default}, and not {}: send that, or leave the tax out",
                    rate.in_words(),
                    part.tax
                );
                return Err(bad_amount(
                    named.map_or("/tax".to_owned(), |index| format!("/taxes/{index}/tax")),
                    why,
                ));
            }
            parts.extend((amount > Money::ZERO).then_some(part));
        }
        Ok(parts)
    }

    /// Whether earlier money may have been for the units of one rate, so that a split by value could credit the wrong rate.
    fn needs_taxes(&self, amount: Money, rates: &[Rate]) -> bool {
        let is_certain =
            [Money::ZERO, rates.iter().map(|it| it.value).sum(), self.unrefunded().amount].contains(&amount);
        !is_certain && rates.iter().filter(|it| it.has_worth).count() > 1 && self.is_in_doubt()
    }

    /// The tax of a rate's part, if the request gives none. `is_chosen` says whether the request names the amount.
    fn default_tax(&self, coin: Coin, it: &Rate, is_chosen: bool, rule: RateRule) -> Money {
        let amount = it.part.amount;
        let tax = if !is_chosen && amount == it.value {
            Some(it.lines_tax)
        } else if rule == RateRule::FollowsRate && amount > it.value {
            // The lines' tax is rounded, and a larger amount would multiply that error.
            None
        } else {
            self.tax_at_rate_of(&it.lines, amount)
        };
        it.left.fit_tax(tax.unwrap_or_else(|| it.left.tax_in(coin, amount)), amount)
    }

    /// Whether the part's tax differs only by rounding from kassa's `default` or from the rate's own, or a voided refund had it.
    fn is_tax_explained(&self, coin: Coin, it: &Rate, part: RatePart, default: Money) -> bool {
        let at_rate =
            it.left.fit_tax(coin.times(part.rate.tax_of(coin.count(part.amount), true)), part.amount);
        let units = it.lines.iter().fold(0, |units: u64, (_, it)| units.saturating_add(it.quantity));
        let is_near =
            |tax| coin.count(part.tax).abs_diff(coin.count(tax)) <= rounding_coins(part.rate, units);
        is_near(default)
            || is_near(at_rate)
            || self.refunds.iter().any(|refund| refund.voided.is_some() && refund.taxes.contains(&part))
    }

    fn rates_for(&self, lines: &[(usize, Returned)]) -> Vec<Rate> {
        let (totals, mut refunded) = (self.line_totals(), self.refunded_units());
        let of_rate = |RatePart { rate, amount, tax }| {
            let has_rate = |(index, _): &(usize, Returned)| self.lines[*index].tax_rate == Some(rate);
            let lines: Vec<_> = lines.iter().copied().filter(has_rate).collect();
            let (value, lines_tax) = self.parts_of(&lines, &totals, &mut refunded);
            let has_worth = lines.iter().any(|(index, _)| totals[*index] > Money::ZERO);
            let part = AskedPart { rate, amount: Money::ZERO, tax: None };
            Rate { left: Unrefunded { amount, tax }, lines, value, lines_tax, has_worth, part }
        };
        self.unrefunded_taxes().into_iter().map(of_rate).collect()
    }

    /// Gives each rate the part that the request names.
    fn assign(&self, amount: Money, asked: &[AskedPart], rates: &mut [Rate]) -> Result<(), Refusal> {
        for (index, part) in asked.iter().enumerate() {
            let bad = |field, why| bad_amount(format!("/taxes/{index}/{field}"), why);
            let rate = part.rate.in_words();
            if asked[..index].iter().any(|earlier| earlier.rate == part.rate) {
                return Err(bad("rate", format!("the rate of {rate} is given twice: send it once")));
            }
            let Some(it) = rates.iter_mut().find(|it| it.part.rate == part.rate) else {
                let known = Vec::from_iter(rates.iter().map(|it| it.part.rate.in_words())).join(", ");
                return Err(bad("rate", format!("the order has no rate of {rate}: it has {known}")));
            };
            self.check_coins(part.amount).map_err(|why| bad("amount", why))?;
            self.check_coins(part.tax.unwrap_or_default()).map_err(|why| bad("tax", why))?;
            if part.amount > it.left.amount {
                let why = format!("cannot refund {} at {rate}: only {} is left", part.amount, it.left.amount);
                return Err(Declined::RefundExceedsOrder(why).into());
            }
            it.part = *part;
        }
        let sum: Money = asked.iter().map(|part| part.amount).sum();
        if sum != amount {
            let why = format!(
                "the amounts in `taxes` add up to {sum}, and not to {amount}: send their sum, or leave this out"
            );
            return Err(bad_amount("/amount", why));
        }
        Ok(())
    }
}

impl Rate {
    fn room(&self) -> Money {
        self.left.amount.saturating_sub(self.part.amount)
    }

    /// Checks that the rate is refunded no more tax than it has left, and keeps no more tax than money.
    fn check_bounds(&self, tax: Money, default: Money) -> Result<(), Declined> {
        let AskedPart { rate, amount, .. } = self.part;
        let [least, most] = [Money::ZERO, Money::MAX].map(|tax| self.left.fit_tax(tax, amount));
        if (least..=most).contains(&tax) {
            return Ok(());
        }
        Err(Declined::RefundExceedsOrder(format!(
            "cannot refund {amount} at {} with {tax} of tax: the tax must be from {least} to {most}, and by default is {default}",
            rate.in_words()
        )))
    }
}

/// Spreads `amount` over the rates of the refunded units, in proportion to the units' values. What these rates cannot take goes
/// to all percentages, in proportion to what is left of each, and only then to the lines outside tax.
fn spread(coin: Coin, amount: Money, rates: &mut [Rate]) {
    // Units that are worth less than a coin still have rates, which then share alike.
    let least = if rates.iter().all(|it| it.value == Money::ZERO) { coin.value() } else { Money::ZERO };
    let by_value =
        |it: &Rate| if it.has_worth && it.room() > Money::ZERO { it.value.max(least) } else { Money::ZERO };
    let mut rest = amount;
    // Each round places all of the rest, or fills a rate.
    while rest > Money::ZERO && rates.iter().any(|it| by_value(it) > Money::ZERO) {
        rest = give(coin, rest, rates, by_value);
    }
    let rest =
        give(coin, rest, rates, |it| if it.part.rate == TaxRate::NONE { Money::ZERO } else { it.room() });
    let unplaced = give(coin, rest, rates, Rate::room);
    debug_assert_eq!(unplaced, Money::ZERO, "the rates together have room for what the order has left");
}

/// Adds to each rate its share of `amount`, as far as the rate has room. Returns the money that found none.
fn give(coin: Coin, amount: Money, rates: &mut [Rate], weight: impl Fn(&Rate) -> Money) -> Money {
    let mut split = Split::new(coin.count(amount), coin.count(rates.iter().map(&weight).sum()));
    let mut rest = amount;
    for it in rates {
        let share = coin.times(split.take(coin.count(weight(it)))).min(it.room());
        it.part.amount = it.part.amount.saturating_add(share);
        rest = rest.saturating_sub(share);
    }
    rest
}
