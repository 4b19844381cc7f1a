//! The checker's own arithmetic of an order's money. It shares no code with the product's, so that a mistake
//! in either shows as a difference.

use kassa_contract::currency::Currency;
use kassa_contract::money::Money;
use kassa_contract::orders::Purchase;
use std::ops::RangeInclusive;

/// The currencies of the workload, each with its number of decimals.
pub const CURRENCIES: [(Currency, u8); 3] =
    [(Currency(*b"JPY"), 0), (Currency(*b"EUR"), 2), (Currency(*b"KWD"), 3)];
/// The range of a price in a named currency, in coins.
pub const PRICE_COINS: RangeInclusive<u64> = 100..=300;

/// The value of `count` smallest coins of a currency with so many decimals.
pub fn coins(count: u64, decimals: u8) -> Money {
    let coin = Money::whole(1).to_units() / 10_i128.pow(decimals.into());
    Money::from_units(coin * i128::from(count)).expect("a small amount")
}

/// The number of coins in `amount`. `None` if that is not a whole number.
pub fn in_coins(amount: Money, decimals: u8) -> Option<u64> {
    let (units, coin) = (amount.to_units(), coins(1, decimals).to_units());
    u64::try_from(units / coin).ok().filter(|_| units % coin == 0)
}

/// The coins of `amount` that belong to the parts from `from` up to `to`, out of `all` equal parts.
pub fn share(amount: u64, (from, to): (u64, u64), all: u64) -> u64 {
    let up_to = |parts: u64| (amount * parts).checked_div(all).unwrap_or(0);
    up_to(to) - up_to(from)
}

/// The total and the tax of each line, and the order's total, at these unit prices. `None` if an amount is not allowed.
pub fn totals(
    purchase: &Purchase,
    prices: impl Iterator<Item = Money>,
) -> Option<(Vec<(Money, Money)>, Money)> {
    let costs = purchase.lines.iter().zip(prices);
    let costs = costs.map(|(line, price)| price.checked_mul(line.quantity)?.checked_sub(line.discount));
    let costs: Vec<Money> = costs.collect::<Option<_>>()?;
    let cost: Money = costs.iter().copied().sum();
    let discounted = cost.checked_sub(purchase.discount)?;
    if purchase.currency.is_none() {
        return Some((costs.into_iter().map(|cost| (cost, Money::ZERO)).collect(), discounted));
    }
    let count = |amount| in_coins(amount, purchase.decimals);
    let (all, discount) = (count(cost)?, count(purchase.discount)?);
    let (mut before, mut values) = (0, Vec::new());
    for cost in costs {
        let cost = count(cost)?;
        values.push(cost - share(discount, (before, before + cost), all));
        before += cost;
    }
    let of_line = |(index, value): (usize, &u64)| {
        let tax = tax_by_rate(purchase, &values, index).or(count(purchase.lines[index].tax))?;
        let total = if purchase.tax_included { *value } else { value + tax };
        Some((coins(total, purchase.decimals), coins(tax, purchase.decimals)))
    };
    let lines: Vec<_> = values.iter().enumerate().map(of_line).collect::<Option<_>>()?;
    let total = lines.iter().map(|(total, _)| *total).sum();
    Some((lines, total))
}

/// One line's share of the tax of its rate, in coins. `values` are the lines' prices after all discounts.
fn tax_by_rate(purchase: &Purchase, values: &[u64], index: usize) -> Option<u64> {
    let rate = purchase.lines[index].tax_rate?;
    let sum_before =
        |end| (0..end).filter(|at| purchase.lines[*at].tax_rate == Some(rate)).map(|at| values[at]).sum();
    let (before, all): (u64, u64) = (sum_before(index), sum_before(values.len()));
    let millionths = u64::from(rate.millionths());
    let base = 1_000_000 + if purchase.tax_included { millionths } else { 0 };
    let tax = all * millionths / base + u64::from(2 * (all * millionths % base) >= base);
    Some(share(tax, (before, before + values[index]), all))
}
