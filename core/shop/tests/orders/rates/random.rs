//! Draws baskets and refunds. Most numbers lie at an end of their range, where rounding and bounds matter.

use super::model::{Basket, BasketLine, Order, Part, Rate, Request, WHOLE_RATE};
use kassa_contract::orders::LINES_MAX;
use kassa_contract::request::UNITS_MAX;
use kassa_contract::taxes::RATES_MAX;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

pub struct Random(pub ChaCha8Rng);

impl Random {
    pub fn one_in(&mut self, count: u32) -> bool {
        self.0.random_ratio(1, count)
    }

    pub fn one_of<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.0.random_range(0..all.len())]
    }

    fn up_to(&mut self, most: u128) -> u128 {
        let [any, small] = [most, most.min(9)].map(|most| self.0.random_range(0..=most));
        self.one_of(&[any, any, small, most - small, most])
    }

    fn rate(&mut self) -> Rate {
        let any = self.0.random_range(0..=WHOLE_RATE);
        let rate = self.one_of(&[0, 1, 55_000, 70_000, 190_000, 200_000, WHOLE_RATE, any, any]);
        (!self.one_in(8)).then_some(rate)
    }

    /// The lines cost less than `limit` before discounts and tax.
    pub fn basket(&mut self, limit: u128) -> Basket {
        let count = if self.one_in(50) { LINES_MAX } else { self.one_of(&[1, 2, 3, 5, 40]) };
        let rates: Vec<_> = (0..self.one_of(&[1, 2, 3, RATES_MAX])).map(|_| self.rate()).collect();
        let share_of_limit = (limit - 1) / count as u128;
        let price_max = self.one_of(&[20, 10_000, 10_000, share_of_limit / 2, share_of_limit]);
        let line = |_| {
            let quantity = self.one_of(&[1, 1, 2, 3, 7, 1_000, UNITS_MAX]);
            let quantity = if u128::from(quantity) > price_max { 1 } else { quantity };
            let unit_price = self.up_to(price_max / u128::from(quantity));
            let discount = if self.one_in(5) { self.up_to(unit_price * u128::from(quantity)) } else { 0 };
            BasketLine { quantity, unit_price, discount, rate: self.one_of(&rates), own_tax: None }
        };
        let lines = (0..count).map(line).collect();
        let mut basket = Basket { lines, discount: 0, tax_included: self.one_in(2) };
        if self.one_in(2) {
            basket.discount = self.up_to(basket.sharing_prices().iter().sum::<u128>() / 2 * 2);
        }
        if self.one_in(4) {
            self.give_own_taxes(&mut basket);
        }
        if self.one_in(50) {
            basket.discount = basket.sharing_prices().iter().sum::<u128>() + 1;
        }
        basket
    }

    /// A few lines are off by the most that is allowed, or by one coin more.
    fn give_own_taxes(&mut self, basket: &mut Basket) {
        let right = basket.values_and_taxes();
        for (index, (line, (_, tax))) in basket.lines.iter_mut().zip(right).enumerate() {
            let allowed = 2 + u128::from(line.quantity) / 2;
            let error = if index < 3 { self.one_of(&[0, 1, 1, allowed, allowed, allowed + 1]) } else { 0 };
            line.own_tax = Some(if self.one_in(2) { tax + error } else { tax.saturating_sub(error) });
        }
    }

    pub fn refund(&mut self, order: &Order) -> Request {
        let (left, mut request) =
            (order.left(), Request { is_of_level_7: !self.one_in(4), ..Request::default() });
        if !self.one_in(3) {
            let every = self.one_of(&[1, 2, 3, 30]);
            for (index, line) in order.lines.iter().enumerate().filter(|(_, it)| it.refunded < it.quantity) {
                if self.one_in(every) && request.lines.len() < 256 {
                    request.lines.push((index, self.0.random_range(1..=line.quantity - line.refunded)));
                }
            }
        }
        if self.one_in(3) {
            request.taxes = (0..self.one_of(&[1, 1, 2, 3])).map(|_| self.named_part(&left)).collect();
            let sum: u128 = request.taxes.iter().map(|it| it.1).sum();
            request.amount = self.one_of(&[None, None, Some(sum), Some(sum), Some(sum), Some(sum + 1)]);
        } else if request.lines.is_empty() || self.one_in(2) {
            let all: u128 = left.iter().map(|it| it.amount).sum();
            let most = self.one_of(&[all / 8, all / 8, all / 2, all + 1]);
            let amount = self.up_to(most);
            (request.amount, request.tax) =
                (Some(amount), self.one_in(6).then(|| self.tax(&left[0], amount)));
        }
        request
    }

    fn named_part(&mut self, left: &[Part]) -> (Rate, u128, Option<u128>) {
        let part = self.one_of(left);
        let rate = if self.one_in(20) { self.rate() } else { part.rate };
        let most = self.one_of(&[part.amount / 4, part.amount / 4, part.amount + 1]);
        let amount = self.up_to(most);
        (rate, amount, self.one_in(2).then(|| self.tax(&part, amount)))
    }

    /// A tax at one end of the rate's bounds or of what rounding explains, or just beyond.
    fn tax(&mut self, left: &Part, amount: u128) -> u128 {
        let (least, most) =
            (left.tax.saturating_sub(left.amount.saturating_sub(amount)), amount.min(left.tax));
        let share = left.tax.saturating_mul(amount).checked_div(left.amount).unwrap_or(0);
        let near = (share + self.one_of(&[0, 1, 3, 5, 6])).saturating_sub(3);
        self.one_of(&[least.saturating_sub(1), least, least.midpoint(most), most, most + 1, near, near, near])
    }
}
