//! The manual's rules for tax by rate, in exact fractions. The model uses nothing of the product, and counts in coins.

use num_bigint::BigUint;
use std::collections::BTreeMap;
use std::ops::{Add, Div, Mul};

/// A rate of 100 %.
pub const WHOLE_RATE: u32 = 1_000_000;

/// In millionths. `None` is for a line outside tax.
pub type Rate = Option<u32>;

/// A numerator and a denominator.
#[derive(Clone)]
struct Fraction(BigUint, BigUint);

fn exact(number: impl Into<BigUint>) -> Fraction {
    Fraction(number.into(), 1_u8.into())
}

impl Fraction {
    fn floor(self) -> u128 {
        (self.0 / self.1).try_into().expect("a number of coins has 128 bits")
    }

    fn round_half_up(self) -> u128 {
        (self + exact(1_u8) / exact(2_u8)).floor()
    }
}

impl Add for Fraction {
    type Output = Self;
    fn add(self, other: Self) -> Self {
        Self(self.0 * &other.1 + other.0 * &self.1, self.1 * other.1)
    }
}

impl Mul for Fraction {
    type Output = Self;
    fn mul(self, other: Self) -> Self {
        Self(self.0 * other.0, self.1 * other.1)
    }
}

impl Div for Fraction {
    type Output = Self;
    fn div(self, other: Self) -> Self {
        Self(self.0 * other.1, self.1 * other.0)
    }
}

/// `amount` × `part` ÷ `whole`, rounded down.
fn share(amount: u128, part: u128, whole: u128) -> u128 {
    if whole == 0 { 0 } else { (exact(amount) * exact(part) / exact(whole)).floor() }
}

/// Splits by running sums.
fn split(amount: u128, weights: &[u128]) -> Vec<u128> {
    let (whole, mut before) = (weights.iter().sum(), 0);
    let part = |weight: &u128| {
        before += weight;
        share(amount, before, whole) - share(amount, before - weight, whole)
    };
    weights.iter().map(part).collect()
}

#[derive(Clone, Debug)]
pub struct Basket {
    pub lines: Vec<BasketLine>,
    pub discount: u128,
    pub tax_included: bool,
}

#[derive(Clone, Debug)]
pub struct BasketLine {
    pub quantity: u64,
    pub unit_price: u128,
    pub discount: u128,
    pub rate: Rate,
    pub own_tax: Option<u128>,
}

impl Basket {
    fn prices(&self) -> Vec<u128> {
        self.lines.iter().map(|it| u128::from(it.quantity) * it.unit_price - it.discount).collect()
    }

    /// The prices of the lines that share the order's discount, and 0 for the others.
    pub fn sharing_prices(&self) -> Vec<u128> {
        self.lines.iter().zip(self.prices()).map(|(it, price)| it.rate.map_or(0, |_| price)).collect()
    }

    /// Each line's value after all discounts, and the tax that follows from its rate.
    pub fn values_and_taxes(&self) -> Vec<(u128, u128)> {
        let prices = self.prices();
        let shares = split(self.discount, &self.sharing_prices());
        let mut lines: Vec<_> = prices.iter().zip(shares).map(|(price, share)| (price - share, 0)).collect();
        let mut by_rate = BTreeMap::<Rate, Vec<usize>>::new();
        self.lines.iter().enumerate().for_each(|(index, it)| by_rate.entry(it.rate).or_default().push(index));
        for (rate, indexes) in by_rate {
            let values: Vec<_> = indexes.iter().map(|index| lines[*index].0).collect();
            let rate = rate.unwrap_or(0);
            let base = if self.tax_included { WHOLE_RATE + rate } else { WHOLE_RATE };
            let tax = (exact(values.iter().sum::<u128>()) * exact(rate) / exact(base)).round_half_up();
            indexes.iter().zip(split(tax, &values)).for_each(|(index, tax)| lines[*index].1 = tax);
        }
        lines
    }

    /// `None` if the purchase must be refused. `limit` is the first total that is too large.
    pub fn order(&self, limit: u128) -> Option<Order> {
        let mut lines = Vec::new();
        (self.discount <= self.sharing_prices().iter().sum()).then_some(())?;
        for (it, (value, right)) in self.lines.iter().zip(self.values_and_taxes()) {
            let tax = it.own_tax.unwrap_or(right);
            let total = if self.tax_included { value } else { value + tax };
            if !is_rounding(tax, right, it.rate, it.quantity) || tax > total {
                return None;
            }
            lines.push(Line { quantity: it.quantity, rate: it.rate, total, tax, refunded: 0 });
        }
        (lines.iter().map(|it| it.total).sum::<u128>() < limit).then_some(Order {
            lines,
            refunds: Vec::new(),
            in_excess: Vec::new(),
        })
    }
}

/// Whether rounding explains the difference between two taxes on so many units.
fn is_rounding(tax: u128, right: u128, rate: Rate, units: u64) -> bool {
    tax == right || rate > Some(0) && 2 * tax.abs_diff(right) <= 4 + u128::from(units)
}

#[derive(Clone, Debug)]
pub struct Order {
    pub lines: Vec<Line>,
    /// The parts of each refund, and whether the refund stands.
    pub refunds: Vec<(Vec<Part>, bool)>,
    /// For each refund, whether it paid more than the value of its units.
    in_excess: Vec<bool>,
}

#[derive(Clone, Debug)]
pub struct Line {
    pub quantity: u64,
    pub rate: Rate,
    pub total: u128,
    pub tax: u128,
    pub refunded: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Part {
    pub rate: Rate,
    pub amount: u128,
    pub tax: u128,
}

#[derive(Clone, Debug, Default)]
pub struct Request {
    /// Whether the rules of cluster level 7 apply.
    pub is_of_level_7: bool,
    /// Different lines, each with units that it has left.
    pub lines: Vec<(usize, u64)>,
    pub amount: Option<u128>,
    pub tax: Option<u128>,
    pub taxes: Vec<(Rate, u128, Option<u128>)>,
}

impl Order {
    /// From the highest rate down.
    pub fn taken(&self) -> Vec<Part> {
        let mut parts = BTreeMap::new();
        for Line { rate, total, tax, .. } in &self.lines {
            let part = parts.entry(rate).or_insert(Part { rate: *rate, amount: 0, tax: 0 });
            (part.amount, part.tax) = (part.amount + total, part.tax + tax);
        }
        parts.into_values().rev().collect()
    }

    pub fn left(&self) -> Vec<Part> {
        let standing = || self.refunds.iter().filter(|(_, stands)| *stands).flat_map(|(parts, _)| parts);
        let less =
            |left: Part, it: &Part| Part { amount: left.amount - it.amount, tax: left.tax - it.tax, ..left };
        let of_rate = |taken: Part| standing().filter(|it| it.rate == taken.rate).fold(taken, less);
        self.taken().into_iter().map(of_rate).collect()
    }

    /// Makes a refund. `None` if it must be refused.
    pub fn refund(&mut self, request: &Request) -> Option<()> {
        let left = self.left();
        let values: Vec<_> =
            left.iter().map(|it| self.part_of(request, it.rate, |line| line.total)).collect();
        let amounts = if request.taxes.is_empty() {
            let all_left = left.iter().map(|it| it.amount).sum();
            let amount = request.amount.unwrap_or(values.iter().sum::<u128>().min(all_left));
            let has_worth =
                |it: &Part| self.units_at(request, it.rate).any(|(line, _)| line.total > 0).into();
            let is_in_doubt =
                self.refunds.iter().zip(&self.in_excess).any(|((_, stands), excess)| *stands && *excess);
            let is_certain = [0, values.iter().sum(), all_left].contains(&amount);
            if request.is_of_level_7
                && is_in_doubt
                && !is_certain
                && left.iter().map(has_worth).sum::<u128>() > 1
            {
                return None;
            }
            let is_below_a_coin = values.iter().all(|value| *value == 0);
            let weights = if is_below_a_coin { left.iter().map(has_worth).collect() } else { values.clone() };
            (amount <= all_left).then(|| spread(amount, &weights, &left))?
        } else {
            named_amounts(request, &left)?
        };
        if request.tax.is_some() && left.len() > 1 {
            return None;
        }
        let (mut parts, is_in_excess) = (Vec::new(), amounts.iter().sum::<u128>() > values.iter().sum());
        for ((left, amount), value) in left.iter().zip(amounts).zip(values) {
            let given = request.taxes.iter().find(|it| it.0 == left.rate).and_then(|it| it.2).or(request.tax);
            let default = if request.amount.is_none() && request.taxes.is_empty() && amount == value {
                self.part_of(request, left.rate, |line| line.tax)
            } else {
                let by_lines = self.tax_at_ratio(request, left.rate, amount);
                let by_lines = by_lines.filter(|_| !request.is_of_level_7 || amount <= value);
                by_lines.unwrap_or(share(left.tax, amount, left.amount))
            };
            let fit =
                |tax: u128| tax.clamp(left.tax.saturating_sub(left.amount - amount), amount.min(left.tax));
            let part = Part { rate: left.rate, amount, tax: given.unwrap_or(fit(default)) };
            let rate = left.rate.unwrap_or(0);
            let at_rate = (exact(amount) * exact(rate) / exact(WHOLE_RATE + rate)).round_half_up();
            let units = self.units_at(request, left.rate).map(|(_, units)| units).sum();
            let is_explained =
                [default, at_rate].iter().any(|it| is_rounding(part.tax, fit(*it), left.rate, units))
                    || self.refunds.iter().any(|(parts, stands)| !stands && parts.contains(&part));
            if part.tax != fit(part.tax) || request.is_of_level_7 && !is_explained {
                return None;
            }
            parts.extend((amount > 0).then_some(part));
        }
        request.lines.iter().for_each(|(index, units)| self.lines[*index].refunded += units);
        self.refunds.push((parts, true));
        self.in_excess.push(is_in_excess);
        Some(())
    }

    fn units_at(&self, request: &Request, rate: Rate) -> impl Iterator<Item = (&Line, u64)> {
        let lines = request.lines.iter().map(|(index, units)| (&self.lines[*index], *units));
        lines.filter(move |(line, _)| line.rate == rate)
    }

    /// The part of their lines' totals or taxes that the refunded units of one rate have.
    fn part_of(&self, request: &Request, rate: Rate, whole: fn(&Line) -> u128) -> u128 {
        let up_to = |line: &Line, units: u64| share(whole(line), units.into(), line.quantity.into());
        let of_line =
            |(line, units): (&Line, u64)| up_to(line, line.refunded + units) - up_to(line, line.refunded);
        self.units_at(request, rate).map(of_line).sum()
    }

    fn tax_at_ratio(&self, request: &Request, rate: Rate, amount: u128) -> Option<u128> {
        let sum = |whole: fn(&Line) -> u128| {
            let of_line =
                |(line, units): (&Line, u64)| exact(whole(line)) * exact(units) / exact(line.quantity);
            self.units_at(request, rate).map(of_line).fold(exact(0_u8), Add::add)
        };
        let value = sum(|line| line.total);
        (value.0 != BigUint::ZERO).then(|| (exact(amount) * sum(|line| line.tax) / value).floor())
    }
}

fn named_amounts(request: &Request, left: &[Part]) -> Option<Vec<u128>> {
    let mut amounts = vec![None; left.len()];
    for &(rate, amount, _) in &request.taxes {
        let at = left.iter().position(|it| it.rate == rate && amount <= it.amount)?;
        if amounts[at].replace(amount).is_some() {
            return None;
        }
    }
    let amounts: Vec<u128> = amounts.into_iter().map(Option::unwrap_or_default).collect();
    request.amount.is_none_or(|amount| amount == amounts.iter().sum()).then_some(amounts)
}

/// Gives `amount` to the rates that have a value, as long as one of them has room, and the rest to all rates. The lines
/// outside tax come last.
fn spread(amount: u128, values: &[u128], left: &[Part]) -> Vec<u128> {
    if amount == 0 {
        return vec![0; left.len()];
    }
    let rooms: Vec<_> = left.iter().map(|it| it.amount).collect();
    let weights: Vec<_> =
        values.iter().zip(&rooms).map(|(value, room)| if *room > 0 { *value } else { 0 }).collect();
    if weights.iter().all(|weight| *weight == 0) {
        let taxed: Vec<_> = left.iter().map(|it| it.rate.map_or(0, |_| it.amount)).collect();
        let untaxed = amount.saturating_sub(taxed.iter().sum());
        let parts = split(amount - untaxed, &taxed).into_iter().zip(left);
        return parts.map(|(part, it)| it.rate.map_or(untaxed, |_| part)).collect();
    }
    let first: Vec<_> =
        split(amount, &weights).into_iter().zip(rooms).map(|(part, room)| part.min(room)).collect();
    let left: Vec<_> =
        left.iter().zip(&first).map(|(it, part)| Part { amount: it.amount - part, ..*it }).collect();
    let later = spread(amount - first.iter().sum::<u128>(), values, &left);
    first.iter().zip(later).map(|(first, later)| first + later).collect()
}
