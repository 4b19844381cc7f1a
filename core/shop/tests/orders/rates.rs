//! Compares random orders with rates, their refunds and their voids with a [`model`] in exact fractions. A failure names its seed.

mod model;
mod random;

use crate::commands::{self, decimals};
use crate::shop::{CUSTOMER, Shop};
use kassa_contract::currency::{Coin, Currency};
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::orders::{
    Correction, CorrectionRequest, LINES_MAX, LineName, Locator, Order, OrderName, Purchase, PurchaseLine,
    RefundRequest, Returned, Terms,
};
use kassa_contract::taxes::{AskedPart, RatePart, TaxRate};
use kassa_shop::payment::Command;
use model::{Basket, Part, Rate, Request};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use random::Random;
use std::collections::BTreeSet;

const SEEDS: u64 = 2_000;
const STEPS: usize = 8;

#[test]
fn orders_refunds_and_voids_agree_with_the_model() {
    let mut seen = BTreeSet::new();
    for seed in 0..SEEDS {
        println!("seed {seed}");
        play(&mut Random(ChaCha8Rng::seed_from_u64(seed)), &mut seen);
    }
    assert_eq!(
        Vec::from_iter(seen),
        ["largest total", "most lines", "own taxes", "refund", "refused purchase", "refused refund", "void"]
    );
}

#[test]
fn a_tax_that_level_6_has_stored_blocks_no_later_refund() {
    let mut shop = Shop { level: Level::TAX_RATES, ..Shop::new() };
    let lamp = "'1 lamp price=1190 rate=19 no_stock' currency=EUR tax_included";
    commands::play(&mut shop, &format!("(buy a {lamp})\n(refund a amount=595 tax=0 id=old)"));
    shop.level = Level::TAX_RETURNS;
    // These are the default, the rate's own tax, what the rest forces, and the tax of a voided refund.
    commands::play(
        &mut shop,
        "(refund a amount=119 tax=38)\n(refund a amount=119 tax=19)\n(refund a amount=357 tax=133)",
    );
    commands::play(&mut shop, "(void_refund a old)\n(refund a amount=595 tax=0)");
    commands::play(&mut shop, &format!("(buy b {lamp})"));
    shop.level = Level::TAX_RATES;
    commands::play(&mut shop, "(refund b amount=595 tax=0 id=former)\n(void_refund b former)");
    shop.level = Level::TAX_RETURNS;
    assert!(commands::play(&mut shop, "refund b amount=594 tax=0").contains("refused"));
    commands::play(&mut shop, "(refund b amount=595 tax=0)");
}

/// `seen` gains the kinds of cases that occur.
fn play(random: &mut Random, seen: &mut BTreeSet<&str>) {
    let mut sale = Sale::new(random.one_of(&["JPY", "EUR", "KWD"]));
    let limit = sale.coin.count(Money::LIMIT);
    let basket = random.basket(limit);
    let (is_bought, expected) = (sale.buy(&basket), basket.order(limit));
    assert_eq!(is_bought, expected.is_some(), "{basket:?}");
    let Some(mut expected) = expected else { return seen.extend(["refused purchase"]) };
    seen.extend((basket.lines.len() == LINES_MAX).then_some("most lines"));
    seen.extend((sale.coin.count(sale.order().total) == limit - 1).then_some("largest total"));
    seen.extend(basket.lines[0].own_tax.map(|_| "own taxes"));
    sale.check(&expected);
    for _ in 0..STEPS {
        let standing: Vec<_> = (0..expected.refunds.len()).filter(|id| expected.refunds[*id].1).collect();
        if !standing.is_empty() && random.one_in(4) {
            let id = random.one_of(&standing);
            sale.void(id);
            expected.refunds[id].1 = false;
            seen.insert("void");
        } else {
            let request = random.refund(&expected);
            let is_refunded = sale.refund(expected.refunds.len(), &request);
            assert_eq!(is_refunded, expected.refund(&request).is_some(), "{request:?}");
            seen.insert(if is_refunded { "refund" } else { "refused refund" });
        }
        sale.check(&expected);
    }
    let rest =
        Request { amount: Some(expected.left().iter().map(|it| it.amount).sum()), ..Request::default() };
    assert!(sale.refund(expected.refunds.len(), &rest) && expected.refund(&rest).is_some());
    sale.check(&expected);
    assert!(sale.order().unrefunded_taxes().iter().all(|it| it.amount.max(it.tax) == Money::ZERO));
}

/// A shop with one order, which takes the model's requests.
struct Sale {
    shop: Shop,
    code: &'static str,
    coin: Coin,
}

impl Sale {
    fn new(code: &'static str) -> Self {
        Self { shop: Shop::new(), code, coin: Coin::new(decimals(code)) }
    }

    fn money(&self, coins: u128) -> Money {
        Money::from_units(self.coin.value().to_units() * coins.cast_signed()).expect("coins are not negative")
    }

    fn order(&mut self) -> Order {
        self.shop.orders().remove(0)
    }

    fn buy(&mut self, basket: &Basket) -> bool {
        let lines = basket.lines.iter().map(|it| PurchaseLine {
            sku: "fee".into(),
            quantity: it.quantity,
            unit_price: Some(self.money(it.unit_price)),
            discount: self.money(it.discount),
            tax: self.money(it.own_tax.unwrap_or_default()),
            tax_rate: Some(rate(it.rate)),
            ..PurchaseLine::default()
        });
        let purchase = Purchase {
            name: name(),
            lines: lines.collect(),
            discount: self.money(basket.discount),
            terms: Terms::External { reference: None },
            currency: Currency::parse(self.code),
            decimals: decimals(self.code),
            tax_included: basket.tax_included,
            has_own_taxes: basket.lines[0].own_tax.is_some(),
            ..Purchase::default()
        };
        let reserved = self.shop.reserve(purchase).expect("fees need no stock").expect("the order is new");
        self.shop.decide(reserved).is_ok()
    }

    fn refund(&mut self, id: usize, request: &Request) -> bool {
        let line =
            |&(index, quantity)| (LineName::Index(index as u64), Returned { quantity, restock: false });
        let part = |&(millionths, amount, tax): &(Rate, u128, Option<u128>)| AskedPart {
            rate: rate(millionths),
            amount: self.money(amount),
            tax: tax.map(|tax| self.money(tax)),
        };
        let sum = request.taxes.iter().map(|it| it.1).reduce(|sum, amount| sum + amount);
        let refund = RefundRequest {
            id: id.to_string().into(),
            lines: request.lines.iter().map(line).collect(),
            amount: request.amount.or(sum).map(|amount| self.money(amount)),
            tax: request.tax.map(|tax| self.money(tax)),
            taxes: request.taxes.iter().map(part).collect(),
            ..RefundRequest::default()
        };
        // Both older commands have the same rule for an order with rates.
        let (order, refund) = (Locator::Name(name()), refund.into());
        let command = if request.is_of_level_7 {
            Command::RefundTaxedByRate { order, refund }
        } else if id.is_multiple_of(2) {
            Command::RefundTaxedByLines { order, refund }
        } else {
            Command::Refund { order, refund }
        };
        self.shop.ask_payment(&command).is_ok()
    }

    fn void(&mut self, id: usize) {
        let correction = Correction::VoidRefund { reason: String::new() };
        let request =
            CorrectionRequest { id: id.to_string().into(), correction, if_version: None, actor: None };
        let command = Command::Correct { order: Locator::Name(name()), request: request.into() };
        self.shop.ask_payment(&command).expect("the refund stands");
    }

    /// Compares every amount with the model's, and checks the sums and bounds that hold whatever the model says.
    fn check(&mut self, expected: &model::Order) {
        let order = self.order();
        let parts = |parts: &[Part]| -> Vec<_> {
            let of_part = |it: &Part| RatePart {
                rate: rate(it.rate),
                amount: self.money(it.amount),
                tax: self.money(it.tax),
            };
            parts.iter().map(of_part).collect()
        };
        let sums = |parts: &[RatePart]| -> (Money, Money) {
            (parts.iter().map(|it| it.amount).sum(), parts.iter().map(|it| it.tax).sum())
        };
        let lines = order.line_totals().into_iter().zip(order.lines.iter().map(|line| line.tax));
        assert!(lines.eq(expected.lines.iter().map(|it| (self.money(it.total), self.money(it.tax)))));
        assert_eq!(order.taxes(), parts(&expected.taken()));
        assert_eq!(sums(&order.taxes()), (order.total, order.tax()));
        assert_eq!(order.refunds.len(), expected.refunds.len());
        for (refund, (taxes, stands)) in order.refunds.iter().zip(&expected.refunds) {
            assert_eq!((&refund.taxes, refund.voided.is_none()), (&parts(taxes), *stands));
            assert_eq!(sums(&refund.taxes), (refund.amount, refund.tax));
        }
        for taken in order.taxes() {
            let standing = order.standing_refunds().flat_map(|refund| refund.taxes.clone());
            let (amount, tax) = sums(&Vec::from_iter(standing.filter(|it| it.rate == taken.rate)));
            assert!(
                amount <= taken.amount && tax <= taken.tax,
                "{taken:?} is refunded {amount:?} with {tax:?}"
            );
            assert!(taken.tax.saturating_sub(tax) <= taken.amount.saturating_sub(amount));
        }
    }
}

fn name() -> OrderName {
    OrderName { customer: CUSTOMER.into(), id: "a".into() }
}

fn rate(millionths: Rate) -> TaxRate {
    let Some(millionths) = millionths else { return TaxRate::NONE };
    TaxRate::parse(&format!("{}.{:04}", millionths / 10_000, millionths % 10_000))
        .expect("a rate is at most 100 %")
}
