//! Adds the fields of cluster level 6 to purchases and refunds: rates of tax, regions, and a refund's `taxes`.

use super::Workload;
use super::commerce::{decimals_of, one_of, small_amount};
use kassa_contract::money::Money;
use kassa_contract::orders::{Order, Purchase, RefundRequest};
use kassa_contract::taxes::{AskedPart, TaxRate};
use rand::{Rng, RngExt};

/// Orders use the first three. Only refunds name the last, which no order has.
const RATES: [&str; 4] = ["19", "5.5", "0", "21"];

impl Workload {
    /// Lets clients use the fields of cluster level 6 from now on.
    pub const fn open_rates(&mut self) {
        self.has_rates = true;
    }

    /// Gives rates to half of the purchases with a currency. kassa computes their tax, since clients do not know the prices.
    pub(super) fn maybe_with_rates(&self, mut purchase: Purchase, rng: &mut impl Rng) -> Purchase {
        if self.has_rates && purchase.currency.is_some() && rng.random() {
            for line in &mut purchase.lines {
                (line.tax, line.tax_rate) = (Money::ZERO, Some(rate(one_of(&RATES[..3], rng))));
            }
            purchase.tax_region = one_of(&[None, Some("DE"), Some("FR")], rng).map(Into::into);
        }
        purchase
    }

    /// Gives `taxes` to half of the refunds with an amount, if their order has rates.
    pub(super) fn maybe_with_taxes(
        &self,
        order: &Order,
        refund: RefundRequest,
        rng: &mut impl Rng,
    ) -> RefundRequest {
        if !order.has_rates() || refund.amount.is_none() || rng.random() {
            return refund;
        }
        let mut rates: Vec<_> = order.lines.iter().filter_map(|line| line.tax_rate).collect();
        rates.sort_unstable();
        rates.dedup();
        let first = rng.random_range(0..rates.len());
        rates.rotate_left(first);
        rates.truncate(rng.random_range(1..3));
        rates.extend(rng.random_ratio(1, 12).then(|| rate(RATES[3])));
        let part = |rate| {
            let tax = rng.random_ratio(1, 3).then(|| small_amount(decimals_of(order), rng));
            AskedPart { rate, amount: self.some_amount(order, rng), tax }
        };
        let taxes: Vec<_> = rates.into_iter().map(part).collect();
        RefundRequest { amount: Some(taxes.iter().map(|it| it.amount).sum()), tax: None, taxes, ..refund }
    }
}

fn rate(percent: &str) -> TaxRate {
    TaxRate::parse(percent).expect("the workload's rates are valid")
}
