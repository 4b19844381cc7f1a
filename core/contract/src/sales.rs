//! The sums of the sales report.

use crate::currency::Currency;
use crate::money::{Money, WHOLE_DIGITS_MAX};
use crate::orders::{Order, RecordedPayment, Refund, Via};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The most days of a report, which is the longest quarter of a year.
pub const REPORT_DAYS_MAX: usize = 92;

/// The sums of one period, for each currency that has any.
pub type ByCurrency<S> = BTreeMap<Option<Currency>, S>;
pub type SalesByCurrency = ByCurrency<SalesSums>;

/// Sums of a period, from which those of longer and shorter periods are made.
pub trait PeriodSums: Copy + Default + PartialEq {
    fn include(&mut self, other: &Self);

    /// Subtracts `part`, all of which must have been counted in `self`.
    fn exclude(&mut self, part: &Self);
}

/// All that the sales report says about one day and one currency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DaySums {
    pub sales: SalesSums,
    /// The refunds that were voided on the day.
    pub voided: SalesSums,
    pub debts: DebtSums,
}

impl DaySums {
    /// Puts together the three kinds of sums of consecutive days, as far as all three lists reach.
    #[must_use]
    pub fn join(
        sales: Vec<SalesByCurrency>,
        voided: Vec<SalesByCurrency>,
        debts: Vec<ByCurrency<DebtSums>>,
    ) -> Vec<ByCurrency<Self>> {
        let mut days = Vec::new();
        for ((sales, voided), debts) in sales.into_iter().zip(voided).zip(debts) {
            let mut day = ByCurrency::<Self>::new();
            sales.into_iter().for_each(|(currency, sums)| day.entry(currency).or_default().sales = sums);
            voided.into_iter().for_each(|(currency, sums)| day.entry(currency).or_default().voided = sums);
            debts.into_iter().for_each(|(currency, sums)| day.entry(currency).or_default().debts = sums);
            days.push(day);
        }
        days
    }

    pub fn include(&mut self, other: &Self) {
        self.sales.include(&other.sales);
        self.voided.include(&other.voided);
        self.debts.include(&other.debts);
    }
}

/// The sales and refunds of one period in one currency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SalesSums {
    pub orders: u64,
    pub sales: MoneySum,
    pub discounts: MoneySum,
    pub tax: MoneySum,
    /// The part of `sales` that wallets paid.
    pub wallet_sales: MoneySum,
    pub refunds: MoneySum,
    pub refunded_tax: MoneySum,
    /// The part of `refunds` that went to wallets.
    pub wallet_refunds: MoneySum,
}

impl SalesSums {
    pub fn add_sale(&mut self, order: &Order) {
        self.orders += 1;
        self.sales = self.sales.plus(order.total.into());
        self.discounts = self.discounts.plus(order.discounts().into());
        self.tax = self.tax.plus(order.tax().into());
        self.wallet_sales = self.wallet_sales.plus(order.wallet_amount().into());
    }

    pub fn add_refund(&mut self, order: &Order, refund: &Refund) {
        self.refunds = self.refunds.plus(refund.amount.into());
        self.refunded_tax = self.refunded_tax.plus(refund.tax.into());
        self.wallet_refunds = self.wallet_refunds.plus(order.refunded_to_wallet(refund).into());
    }

    fn combine_amounts(&mut self, other: &Self, combine: impl Fn(MoneySum, MoneySum) -> MoneySum) {
        *self = Self {
            orders: self.orders,
            sales: combine(self.sales, other.sales),
            discounts: combine(self.discounts, other.discounts),
            tax: combine(self.tax, other.tax),
            wallet_sales: combine(self.wallet_sales, other.wallet_sales),
            refunds: combine(self.refunds, other.refunds),
            refunded_tax: combine(self.refunded_tax, other.refunded_tax),
            wallet_refunds: combine(self.wallet_refunds, other.wallet_refunds),
        };
    }
}

impl PeriodSums for SalesSums {
    fn include(&mut self, other: &Self) {
        self.orders += other.orders;
        self.combine_amounts(other, MoneySum::plus);
    }

    fn exclude(&mut self, part: &Self) {
        self.orders -= part.orders;
        self.combine_amounts(part, MoneySum::minus);
    }
}

/// What has changed the orders' outstanding amounts in one period and one currency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DebtSums {
    /// The part of the sales that invoices left unpaid.
    pub invoiced: MoneySum,
    /// The part of the refunds that was offset when they were made.
    pub offset: MoneySum,
    /// The part of the voided refunds that was offset, or had failed.
    pub voided_offset: MoneySum,
    /// What providers have failed to pay of refunds.
    pub failed: MoneySum,
    /// For each [`Via`], the payments that came to the shop.
    pub received: [MoneySum; 3],
    /// For each [`Via`], the payments that went to customers.
    pub paid_out: [MoneySum; 3],
}

impl DebtSums {
    #[must_use]
    pub fn of_payment(payment: &RecordedPayment) -> Self {
        let mut sums = Self::default();
        sums.received[payment.via as usize] = payment.amount.above_zero().into();
        sums.paid_out[payment.via as usize] = payment.amount.below_zero().into();
        sums
    }

    /// Formats what came this way, less what went.
    #[must_use]
    pub fn show_payments(&self, via: Via) -> String {
        self.received[via as usize].show_difference(self.paid_out[via as usize])
    }

    fn combine(&mut self, other: &Self, combine: impl Fn(MoneySum, MoneySum) -> MoneySum) {
        *self = Self {
            invoiced: combine(self.invoiced, other.invoiced),
            offset: combine(self.offset, other.offset),
            voided_offset: combine(self.voided_offset, other.voided_offset),
            failed: combine(self.failed, other.failed),
            received: std::array::from_fn(|via| combine(self.received[via], other.received[via])),
            paid_out: std::array::from_fn(|via| combine(self.paid_out[via], other.paid_out[via])),
        };
    }
}

impl PeriodSums for DebtSums {
    fn include(&mut self, other: &Self) {
        self.combine(other, MoneySum::plus);
    }

    fn exclude(&mut self, part: &Self) {
        self.combine(part, MoneySum::minus);
    }
}

/// An exact sum of amounts. Two large orders can overflow [`Money`], but this type has room for 10^14 of the largest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MoneySum {
    /// How many times the sum contains [`Money::LIMIT`].
    high: u64,
    /// The rest, which is below that limit.
    low: Money,
}

impl MoneySum {
    #[must_use]
    pub const fn plus(self, other: Self) -> Self {
        let (high, low) = (self.high + other.high, self.low.saturating_add(other.low));
        match low.checked_sub(Money::LIMIT) {
            Some(low) => Self { high: high + 1, low },
            None => Self { high, low },
        }
    }

    /// Subtracts a part of this sum.
    #[must_use]
    pub const fn minus(self, part: Self) -> Self {
        let high = self.high - part.high;
        match self.low.checked_sub(part.low) {
            Some(low) => Self { high, low },
            None => {
                Self { high: high - 1, low: self.low.saturating_add(Money::LIMIT).saturating_sub(part.low) }
            }
        }
    }

    /// Formats this sum less `other`, with a minus if that is negative.
    #[must_use]
    pub fn show_difference(self, other: Self) -> String {
        if self >= other { self.minus(other).to_string() } else { format!("-{}", other.minus(self)) }
    }
}

impl From<Money> for MoneySum {
    fn from(amount: Money) -> Self {
        if amount < Money::LIMIT {
            return Self { high: 0, low: amount };
        }
        let (units, limit) = (amount.to_units(), Money::LIMIT.to_units());
        Self {
            high: (units / limit).try_into().expect("an amount is below 200,000 times the limit"),
            low: Money::from_units(units % limit).expect("an amount is not negative"),
        }
    }
}

impl fmt::Display for MoneySum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.high == 0 {
            return self.low.fmt(f);
        }
        let low = self.low.to_string();
        let (whole, fraction) = low.split_at(low.find('.').unwrap_or(low.len()));
        write!(f, "{}{whole:0>WHOLE_DIGITS_MAX$}{fraction}", self.high)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sum_stays_exact_beyond_the_largest_amount() {
        let sum = |text| MoneySum::from(Money::parse(text).unwrap());
        let carried = sum("999999999999999.5").plus(sum("0.75"));
        assert_eq!(carried.to_string(), "1000000000000000.25");
        assert_eq!(carried.minus(sum("0.5")), sum("999999999999999.75"));
        let largest = MoneySum::from(Money::MAX);
        assert_eq!(largest.plus(largest).to_string(), "340282366920938463463.374607431768211454");
    }
}
