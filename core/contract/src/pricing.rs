//! The arithmetic of an order's money: its total, each line's part of that total, and what a refund is worth.
//!
//! An order with a currency is counted in *coins*, the currency's smallest unit, such as cents. To split an amount into
//! parts, the running sums of the parts are rounded down to a coin, and each part is the difference between two
//! neighbouring sums. So the parts add up exactly: 100 in thirds has the running sums 33, 66 and 100, and the parts 33,
//! 33 and 34.
//!
//! `rates` computes the tax of an order with rates, and `refunds_by_rate` splits its refunds among those rates.
//! `doubt` tells when the value of a refund is uncertain, and [`crate::debts`] says who pays.

mod doubt;
mod rates;
mod refunds_by_rate;

pub use refunds_by_rate::RateRule;

use crate::currency::Coin;
use crate::money::Money;
use crate::orders::{Line, Order, Refund, Returned};
use crate::request::Refusal;
use crate::taxes::TaxRate;
use crate::v1::Declined;
use num_bigint::BigUint;

impl Line {
    /// Quantity × unit price, or [`Money::MAX`] if that overflows.
    fn price(&self) -> Money {
        self.unit_price.checked_mul(self.quantity).unwrap_or(Money::MAX)
    }

    fn discounted_price(&self) -> Money {
        self.price().saturating_sub(self.discount)
    }

    /// The part of the line's price from which the order's discount may be taken. A gift card keeps its face value.
    fn discountable_price(&self) -> Money {
        if self.tax_rate == Some(TaxRate::NONE) { Money::ZERO } else { self.discounted_price() }
    }
}

/// The money and the tax that an order, or one of its rates, has not refunded.
#[derive(Clone, Copy, Debug)]
pub struct Unrefunded {
    pub amount: Money,
    pub tax: Money,
}

impl Unrefunded {
    /// The tax in a refund of `amount`, at the ratio of tax to money that is left.
    fn tax_in(self, coin: Coin, amount: Money) -> Money {
        coin.share(self.tax, coin.count(amount), coin.count(self.amount)).min(amount)
    }

    /// Fits a default `tax` to a refund of `amount`.
    ///
    /// The tax is raised until no more tax than money is kept, since no later refund could return the excess. Then the tax is
    /// lowered to at most the amount and the unrefunded tax.
    #[must_use]
    pub fn fit_tax(self, tax: Money, amount: Money) -> Money {
        let least = self.tax.saturating_sub(self.amount.saturating_sub(amount));
        tax.max(least).min(amount).min(self.tax)
    }
}

impl Order {
    /// The smallest coin of the order's currency. `None` if the order names no currency.
    #[must_use]
    pub fn coin(&self) -> Option<Coin> {
        self.currency.map(|_| Coin::new(self.decimals))
    }

    /// The price of all lines, before discounts and added tax. `None` if the sum overflows [`Money`].
    #[must_use]
    pub fn subtotal(&self) -> Option<Money> {
        let add = |sum: Money, line: &Line| sum.checked_add(line.unit_price.checked_mul(line.quantity)?);
        self.lines.iter().try_fold(Money::ZERO, add)
    }

    /// Computes what the order's `total` has to be.
    ///
    /// # Errors
    /// If an amount is too large, or is no whole number of coins, or if the shop's own tax does not fit its rate.
    pub fn checked_total(&self) -> Result<Money, Refusal> {
        let excess =
            |cost| format!("the discount of {} is more than the lines cost, which is {cost}", self.discount);
        if self.currency.is_none() {
            let too_large = || Refusal::BadAmount("the lines cost more than an amount can hold".to_owned());
            let cost = self.subtotal().ok_or_else(too_large)?;
            return cost.checked_sub(self.discount).ok_or_else(|| Refusal::BadAmount(excess(cost)));
        }
        if self.subtotal().is_none_or(|subtotal| subtotal >= Money::LIMIT) {
            return Err(bad_amount("/lines", "the lines cost too much: their sum must be below 10^15"));
        }
        for (index, line) in self.lines.iter().enumerate() {
            self.check_line(line)
                .map_err(|(field, why)| bad_amount(format!("/lines/{index}/{field}"), why))?;
        }
        self.check_coins(self.discount).map_err(|why| bad_amount("/discount", why))?;
        let cost: Money = self.lines.iter().map(Line::discountable_price).sum();
        if self.discount > cost && self.lines.iter().any(|line| line.tax_rate == Some(TaxRate::NONE)) {
            let why = format!(
                "the discount of {} is more than the lines with a percentage cost, which is {cost}: a line with the rate \
                 \"none\" takes no share of it, so send the rest as that line's own `discount`",
                self.discount
            );
            return Err(bad_amount("/discount", why));
        } else if self.discount > cost {
            return Err(bad_amount("/discount", excess(cost)));
        }
        if let Some(coin) = self.coin().filter(|_| self.has_own_taxes) {
            self.check_own_taxes(coin)?;
        }
        let totals = self.line_totals();
        if let Some(index) = self.lines.iter().zip(&totals).position(|(line, total)| line.tax > *total) {
            let why = format!("the included tax is more than the line's total, which is {}", totals[index]);
            return Err(bad_amount(format!("/lines/{index}/tax"), why));
        }
        let total: Money = totals.into_iter().sum();
        if total >= Money::LIMIT {
            return Err(bad_amount("/lines", "the total with tax is too large: it must be below 10^15"));
        }
        Ok(total)
    }

    /// The error names the line's faulty field, and says what is wrong.
    fn check_line(&self, line: &Line) -> Result<(), (&'static str, String)> {
        let product = |why| format!("{} × {} = {why}", line.quantity, line.unit_price);
        self.check_coins(line.price()).map_err(|why| ("unit_price", product(why)))?;
        self.check_coins(line.discount).map_err(|why| ("discount", why))?;
        self.check_coins(line.tax).map_err(|why| ("tax", why))?;
        if line.discount > line.price() {
            let why = format!(
                "the discount of {} is more than the line costs, which is {}",
                line.discount,
                line.price()
            );
            return Err(("discount", why));
        }
        Ok(())
    }

    /// # Errors
    /// If the amount is not a multiple of the smallest coin of the order's currency. The message names that coin.
    pub fn check_coins(&self, amount: Money) -> Result<(), String> {
        match self.currency.zip(self.coin()) {
            Some((currency, coin)) if !coin.divides(amount) => Err(format!(
                "{amount} cannot be paid in {currency}: an amount is a multiple of {}",
                coin.value()
            )),
            Some(_) | None => Ok(()),
        }
    }

    /// Each line's part of the total. The order's discount is spread over the lines in proportion to their discounted
    /// prices, apart from the lines outside tax.
    ///
    /// An order without a currency has no coin to round the shares to, so its lines keep their full prices.
    #[must_use]
    pub fn line_totals(&self) -> Vec<Money> {
        let Some(coin) = self.coin() else { return self.lines.iter().map(Line::price).collect() };
        let total = |(line, value): (&Line, Money)| {
            if self.tax_included { value } else { value.saturating_add(line.tax) }
        };
        self.lines.iter().zip(self.line_values(coin)).map(total).collect()
    }

    /// Each line's price after its own discount and its share of the order's, without added tax.
    fn line_values(&self, coin: Coin) -> impl Iterator<Item = Money> {
        let all_coins = coin.count(self.lines.iter().map(Line::discountable_price).sum());
        let (mut coins_so_far, mut shared_so_far) = (0, Money::ZERO);
        self.lines.iter().map(move |line| {
            coins_so_far += coin.count(line.discountable_price());
            let shared = coin.share(self.discount, coins_so_far, all_coins);
            let share = shared.saturating_sub(std::mem::replace(&mut shared_so_far, shared));
            line.discounted_price().saturating_sub(share)
        })
    }

    #[must_use]
    pub fn tax(&self) -> Money {
        self.lines.iter().map(|line| line.tax).sum()
    }

    /// The order's discount and those of its lines, together.
    #[must_use]
    pub fn discounts(&self) -> Money {
        self.lines.iter().map(|line| line.discount).chain([self.discount]).sum()
    }

    /// The part of the total that the wallet pays.
    #[must_use]
    pub fn wallet_amount(&self) -> Money {
        self.parts().wallet
    }

    /// The part of the total that an outside provider takes.
    #[must_use]
    pub fn external_amount(&self) -> Money {
        self.parts().external
    }

    /// The sum of the refunds that are not voided.
    #[must_use]
    pub fn refunded(&self) -> Money {
        self.standing_refunds().map(|refund| refund.amount).sum()
    }

    /// The part of one of the order's refunds that went to the wallet.
    #[must_use]
    pub fn refunded_to_wallet(&self, refund: &Refund) -> Money {
        refund.parts(self.payment).wallet
    }

    /// The parts of the total and of the tax that are not refunded.
    #[must_use]
    pub fn unrefunded(&self) -> Unrefunded {
        let refunded_tax = self.standing_refunds().map(|refund| refund.tax).sum();
        Unrefunded {
            amount: self.total.saturating_sub(self.refunded()),
            tax: self.tax().saturating_sub(refunded_tax),
        }
    }

    /// The default amount and tax of a refund of these units. With a currency, those are the units' parts of their lines' totals
    /// and taxes. Without one, units are refunded at their price. Neither result is more than what is left to refund.
    ///
    /// # Panics
    /// If the order lacks one of the lines.
    #[must_use]
    pub fn value_of(&self, lines: &[(usize, Returned)]) -> (Money, Money) {
        let left = self.unrefunded();
        let (amount, tax) = self.parts_of(lines, &self.line_totals(), &mut self.refunded_units());
        (amount.min(left.amount), tax.min(left.tax))
    }

    /// Each refund, voided or not, with the part of the total that was paid for its units. That is zero for a refund without
    /// lines. Unlike in [`Self::value_of`], a discount also counts in an order without a currency.
    pub fn valued_refunds(&self) -> impl Iterator<Item = (&Refund, Money)> {
        let (totals, mut refunded) = (self.line_totals(), vec![0; self.lines.len()]);
        // The sum of the lines' totals exceeds the order's total only by a discount that is not spread over them.
        let undiscounted: Money = totals.iter().copied().sum();
        self.refunds.iter().map(move |refund| {
            let (value, _) = self.parts_of(&refund.lines, &totals, &mut refunded);
            (refund, exact_share(self.total, value, undiscounted))
        })
    }

    /// The units' parts of their lines' `totals` and taxes. `refunded` has each line's units that came before, and gains these.
    fn parts_of(
        &self,
        lines: &[(usize, Returned)],
        totals: &[Money],
        refunded: &mut [u64],
    ) -> (Money, Money) {
        let Some(coin) = self.coin() else {
            let prices =
                lines.iter().filter_map(|(index, it)| self.lines[*index].unit_price.checked_mul(it.quantity));
            return (prices.sum(), Money::ZERO);
        };
        let (mut amount, mut tax) = (Money::ZERO, Money::ZERO);
        for &(index, Returned { quantity, .. }) in lines {
            let (line, before) = (&self.lines[index], refunded[index]);
            refunded[index] = before.saturating_add(quantity);
            let part_of = |whole| {
                let share = |units: u64| coin.share(whole, units.into(), line.quantity.into());
                share(refunded[index]).saturating_sub(share(before))
            };
            amount = amount.saturating_add(part_of(totals[index]));
            tax = tax.saturating_add(part_of(line.tax));
        }
        (amount, tax)
    }

    /// The tax in `amount`, at the ratio of tax to money in the unrefunded rest of the order.
    #[must_use]
    pub fn tax_in(&self, amount: Money) -> Money {
        self.coin().map(|coin| self.unrefunded().tax_in(coin, amount)).unwrap_or_default()
    }

    /// The tax in `amount`, at the ratio of tax to value of these units. `None` if the units are worth nothing.
    ///
    /// Only the result is rounded. A cheap unit's own shares can round to one coin each, which would be a ratio of 100 %.
    ///
    /// # Panics
    /// If the order lacks one of the lines.
    #[must_use]
    pub fn tax_at_rate_of(&self, lines: &[(usize, Returned)], amount: Money) -> Option<Money> {
        let (coin, totals) = (self.coin()?, self.line_totals());
        // Each line adds a fraction of its tax and of its total. Both sums have the same denominator, the product of the
        // lines' quantities, which can exceed any fixed number of bits.
        let (mut tax, mut value, mut denominator) = (BigUint::ZERO, BigUint::ZERO, BigUint::from(1_u8));
        for (index, returned) in lines {
            let (line, units) = (&self.lines[*index], &denominator * returned.quantity);
            tax = tax * line.quantity + &units * coin.count(line.tax);
            value = value * line.quantity + units * coin.count(totals[*index]);
            denominator *= line.quantity;
        }
        let coins = (value != BigUint::ZERO).then(|| tax * coin.count(amount) / value)?;
        coin.value().checked_mul(coins.try_into().ok()?)
    }
}

/// `amount` × `part` ÷ `whole`, rounded down to the last digit that [`Money`] has. Zero if `whole` is zero.
fn exact_share(amount: Money, part: Money, whole: Money) -> Money {
    let [amount, part, whole] = [amount, part, whole].map(|it| BigUint::from(it.to_units().unsigned_abs()));
    if whole == BigUint::ZERO {
        return Money::ZERO;
    }
    i128::try_from(amount * part / whole).ok().and_then(Money::from_units).unwrap_or(Money::MAX)
}

/// Refuses the amount in one field of a request. `pointer` is the field's JSON Pointer.
pub fn bad_amount(pointer: impl Into<String>, why: impl Into<String>) -> Refusal {
    Declined::BadAmount { pointer: pointer.into(), why: why.into() }.into()
}
