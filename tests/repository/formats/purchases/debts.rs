//! What the commands of cluster level 7 write: invoices, payments, offsets failed refunds, and lines outside tax.
//!
//! Steps are numbered, so add new ones at the end of `lines`.

use super::{Script, Shop, money, name, second};
use kassa_contract::currency::Currency;
use kassa_contract::money::{SignedMoney, parse_signed};
use kassa_contract::orders::{
    Correction, Locator, PaymentRequest, Purchase, PurchaseLine, RefundRequest, Terms, Via,
};
use kassa_contract::taxes::TaxRate;
use kassa_shop::payment::Command;

pub fn lines() -> Vec<String> {
    let mut shop = Shop { payment: Script::new("payment"), stock: Script::new("stock") };
    shop.begin_ledgers();
    shop.payment.apply(Command::Upgrade);
    let terms = Terms::Invoice { reference: Some("2027-1".to_owned()), due_at: Some(second(900)) };
    shop.place_without_stock(1, purchase("invoice", terms));
    shop.place_without_stock(2, purchase("card", Terms::External { reference: None }));

    let [invoice, card] = ["invoice", "card"].map(|id| Locator::Name(name(id)));
    shop.pay(&invoice, "transfer", "60", Via::Other);
    shop.refund_amount(&invoice, "return", "50");
    shop.pay(&invoice, "credit", "-10", Via::Wallet);
    shop.pay(&card, "dispute", "-25.5", Via::Provider);
    shop.refund_amount(&card, "return", "50");
    shop.correct(&card, "return", Correction::FailRefund { reason: "the card is closed".to_owned() });
    shop.correct(&card, "return", Correction::VoidRefund { reason: "a mistake".to_owned() });

    let mut gift = Purchase {
        currency: Some(Currency(*b"EUR")),
        decimals: 2,
        discount: money("1"),
        ..purchase("gift", Terms::External { reference: None })
    };
    let line = |rate| PurchaseLine { tax_rate: TaxRate::parse(rate), ..gift.lines[0].clone() };
    gift.lines = ["none", "19"].map(line).into();
    shop.place_without_stock(3, gift);
    shop.refund_amount(&Locator::Name(name("gift")), "goodwill", "150");
    shop.into_lines()
}

fn purchase(id: &str, terms: Terms) -> Purchase {
    let line =
        PurchaseLine { sku: "fee".into(), quantity: 4, unit_price: Some(money("25")), ..Default::default() };
    Purchase { name: name(id), lines: vec![line], terms, ..Default::default() }
}

impl Shop {
    fn pay(&mut self, order: &Locator, id: &str, amount: &str, via: Via) {
        let payment = PaymentRequest {
            id: id.into(),
            amount: SignedMoney(parse_signed(amount).unwrap()),
            via,
            reason: "why".to_owned(),
            reference: Some(format!("{id}-1")),
            if_version: None,
            actor: Some("staff".into()),
        };
        self.decide(Command::RecordPayment { order: order.clone(), payment: payment.into() });
    }

    fn refund_amount(&mut self, order: &Locator, id: &str, amount: &str) {
        let refund = RefundRequest { id: id.into(), amount: Some(money(amount)), ..Default::default() };
        self.decide(Command::RefundTaxedByRate { order: order.clone(), refund: refund.into() });
    }
}
