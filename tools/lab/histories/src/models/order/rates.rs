//! The refunds of an order with rates. Amounts are in coins.

use super::{BAD_AMOUNT, EXCEEDS_ORDER, Placed};
use crate::v1::pricing::{coins, in_coins, share};
use kassa_contract::money::Money;
use kassa_contract::orders::{RefundRequest, Returned};
use kassa_contract::taxes::{RatePart, TaxRate};
use kassa_contract::v1::Declined;
use std::collections::BTreeMap;

/// One line's units in a refund, with their parts of the line's total and tax.
pub(super) struct Taken {
    pub line: (usize, Returned),
    pub value: Money,
    pub tax: Money,
}

#[derive(Default)]
struct Rate {
    left: u64,
    tax_left: u64,
    /// The refunded units of this rate, and what they are worth.
    lines: Vec<(usize, Returned)>,
    value: u64,
    tax_of_lines: u64,
    /// What the refund takes.
    amount: u64,
    given_tax: Option<u64>,
}

type Rates = BTreeMap<TaxRate, Rate>;

/// The cluster level whose rules decide a refund. A client cannot tell which it was.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rules {
    Level6,
    Level7,
}

impl Placed {
    /// The parts of a new refund.
    pub(super) fn parts_by_rate(
        &self,
        asked: &RefundRequest,
        taken: &[Taken],
        rules: Rules,
    ) -> Result<Vec<RatePart>, Declined> {
        let count = |amount| in_coins(amount, self.order.decimals).ok_or(BAD_AMOUNT);
        let mut rates = self.rates(taken).ok_or(BAD_AMOUNT)?;
        for part in &asked.taxes {
            let rate = rates.get_mut(&part.rate).ok_or(BAD_AMOUNT)?;
            (rate.amount, rate.given_tax) = (count(part.amount)?, part.tax.map(count).transpose()?);
            if rate.amount > rate.left {
                return Err(EXCEEDS_ORDER);
            }
        }
        if asked.taxes.is_empty() {
            let (left, value) = rates.values().fold((0, 0), |sums, it| (sums.0 + it.left, sums.1 + it.value));
            let amount = asked.amount.map_or(Ok(left.min(value)), count)?;
            if amount > left {
                return Err(EXCEEDS_ORDER);
            }
            let has_several_rates = rates.values().filter(|it| it.value > 0).count() > 1;
            let is_uncertain = has_several_rates && ![0, value, left].contains(&amount);
            if rules == Rules::Level7 && is_uncertain && self.has_paid_beyond_units() {
                return Err(Declined::TaxesNeeded);
            }
            spread(amount, &mut rates);
        }
        if asked.tax.is_some() && rates.len() > 1 {
            return Err(BAD_AMOUNT);
        }
        let mut parts = Vec::new();
        for (&rate, it) in rates.iter().rev() {
            let (least, most) = (it.tax_left.saturating_sub(it.left - it.amount), it.amount.min(it.tax_left));
            let at_ratio_of_rest = share(it.tax_left, (0, it.amount), it.left);
            let default = if asked.amount.is_none() && it.amount == it.value {
                it.tax_of_lines
            } else if rules == Rules::Level7 && it.amount > it.value {
                at_ratio_of_rest
            } else {
                self.tax_at_ratio_of(&it.lines, it.amount).unwrap_or(at_ratio_of_rest)
            };
            let default = default.clamp(least, most);
            let given = asked.tax.map(count).transpose()?.or(it.given_tax).unwrap_or(default);
            if given < least || given > most {
                return Err(EXCEEDS_ORDER);
            }
            let [amount, tax] = [it.amount, given].map(|it| coins(it, self.order.decimals));
            let part = RatePart { rate, amount, tax };
            let is_near = |tax: u64| given.abs_diff(tax.clamp(least, most)) <= it.rounding(rate);
            let follows_rate = is_near(default) || is_near(tax_in(it.amount, rate));
            let was_voided =
                self.order.refunds.iter().any(|it| it.voided.is_some() && it.taxes.contains(&part));
            if rules == Rules::Level7 && !follows_rate && !was_voided {
                return Err(BAD_AMOUNT);
            }
            parts.extend((it.amount > 0).then_some(part));
        }
        Ok(parts)
    }

    fn has_paid_beyond_units(&self) -> bool {
        let mut refunds = self.order.refunds.iter().zip(&self.refund_values);
        refunds.any(|(refund, &value)| refund.voided.is_none() && refund.amount > value)
    }

    fn rates(&self, taken: &[Taken]) -> Option<Rates> {
        let (count, mut rates) = (|amount| in_coins(amount, self.order.decimals), Rates::new());
        for (line, state) in self.order.lines.iter().zip(&self.lines) {
            let rate = rates.entry(line.tax_rate?).or_default();
            rate.left += count(state.total)?;
            rate.tax_left += count(line.tax)?;
        }
        for part in self.order.refunds.iter().filter(|it| it.voided.is_none()).flat_map(|it| &it.taxes) {
            let rate = rates.get_mut(&part.rate)?;
            rate.left -= count(part.amount)?;
            rate.tax_left -= count(part.tax)?;
        }
        for units in taken {
            let rate = rates.get_mut(&self.order.lines[units.line.0].tax_rate?)?;
            rate.lines.push(units.line);
            rate.value += count(units.value)?;
            rate.tax_of_lines += count(units.tax)?;
        }
        Some(rates)
    }
}

impl Rate {
    /// By how many coins a given tax may differ from the right one.
    fn rounding(&self, rate: TaxRate) -> u64 {
        let units: u64 = self.lines.iter().map(|(_, it)| it.quantity).sum();
        if rate.millionths() == 0 { 0 } else { 2 + units / 2 }
    }
}

/// The tax that `amount` includes at this rate, to the nearest coin.
fn tax_in(amount: u64, rate: TaxRate) -> u64 {
    let millionths = u64::from(rate.millionths());
    (2 * amount * millionths / (1_000_000 + millionths)).div_ceil(2)
}

/// Fills the rates of the refunded units by their values, and then all rates by what they have left.
fn spread(mut amount: u64, rates: &mut Rates) {
    while amount > 0 {
        let has_units = rates.values().any(|it| it.value > 0 && it.amount < it.left);
        let weight = |it: &Rate| match it.left - it.amount {
            1.. if has_units => it.value,
            room => room,
        };
        let (whole, all, mut before) = (amount, rates.values().map(weight).sum(), 0);
        for it in rates.values_mut().rev() {
            let after = before + weight(it);
            let part = share(whole, (before, after), all).min(it.left - it.amount);
            (before, it.amount, amount) = (after, it.amount + part, amount - part);
        }
    }
}
