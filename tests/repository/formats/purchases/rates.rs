//! What the commands of cluster level 6 write: orders with rates of tax, and their refunds.
//!
//! Steps are numbered, so add new ones at the end of `lines`.

use super::{Script, Shop, money, name, second, txn};
use kassa_contract::currency::Currency;
use kassa_contract::orders::{
    Correction, LineName, Locator, Purchase, PurchaseLine, RefundRequest, Returned, Terms,
};
use kassa_contract::taxes::{AskedPart, TaxRate};
use kassa_shop::payment::{Command, ReservedPurchase};

pub fn lines() -> Vec<String> {
    let mut shop = Shop { payment: Script::new("payment"), stock: Script::new("stock") };
    shop.begin_ledgers();
    shop.payment.apply(Command::Upgrade);
    let hold = Purchase { terms: Terms::Hold { seconds: 60 }, tax_included: true, ..purchase("computed") };
    shop.place_without_stock(1, hold);
    let mut own = Purchase { has_own_taxes: true, tax_region: None, ..purchase("own") };
    for (line, tax) in own.lines.iter_mut().zip(["2.06", "0.58", "0"]) {
        line.tax = money(tax);
    }
    shop.place_without_stock(2, own);

    let order = Locator::Name(name("computed"));
    shop.decide(Command::Capture { order: order.clone(), reference: None });
    let lines = vec![(LineName::Index(0), Returned { quantity: 1, restock: false })];
    let taxes = vec![AskedPart { rate: rate("5.5"), amount: money("2"), tax: Some(money("0.1")) }];
    for refund in [
        RefundRequest { id: "unit".into(), lines: lines.clone(), ..Default::default() },
        RefundRequest { id: "goodwill".into(), amount: Some(money("5")), ..Default::default() },
        RefundRequest { id: "named".into(), amount: Some(money("2")), taxes, ..Default::default() },
        RefundRequest { id: "beyond".into(), amount: Some(money("12")), lines, ..Default::default() },
    ] {
        shop.decide(Command::RefundTaxedByLines { order: order.clone(), refund: refund.into() });
    }
    shop.correct(&order, "goodwill", Correction::VoidRefund { reason: "failed".to_owned() });
    // A leader that has not heard of the cluster's level logs the older command.
    let late = RefundRequest { id: "late".into(), amount: Some(money("1")), ..Default::default() };
    shop.decide(Command::Refund { order, refund: late.into() });
    shop.into_lines()
}

fn rate(percent: &str) -> TaxRate {
    TaxRate::parse(percent).unwrap()
}

fn purchase(id: &str) -> Purchase {
    let line = |percent| PurchaseLine {
        sku: "fee".into(),
        quantity: 3,
        unit_price: Some(money("3.7")),
        tax_rate: Some(rate(percent)),
        ..Default::default()
    };
    Purchase {
        name: name(id),
        lines: ["19", "5.5", "0"].map(line).into(),
        discount: money("1"),
        terms: Terms::External { reference: None },
        currency: Some(Currency(*b"EUR")),
        decimals: 2,
        tax_region: Some("FR".into()),
        ..Default::default()
    }
}

impl Shop {
    pub(super) fn place_without_stock(&mut self, n: u64, purchase: Purchase) {
        self.decide(Command::Place(ReservedPurchase {
            prices: purchase.lines.iter().filter_map(|line| line.unit_price).collect(),
            purchase: purchase.into(),
            txn: txn(n),
            shards: Vec::new(),
            stock_shards: 1,
            now: second(1),
        }));
    }
}
