//! What the commands of cluster level 4 write: names, actors, the tax of a refund by its lines, and corrections. Level 5 adds
//! `Track`.
//!
//! Steps are numbered, so add new ones at the end of `lines`.

use super::{Script, Shop, money, name};
use kassa_contract::orders::{
    Actor, Correction, CorrectionRequest, LineName, Locator, RefundRequest, Returned, ShipmentRequest,
};
use kassa_contract::v1::ItemRow;
use kassa_protocols::ids::OpId;
use kassa_shop::payment::Command;
use kassa_shop::stock;

const CLERK: Actor = Actor::new_static("clerk");

pub fn lines() -> Vec<String> {
    let mut shop = Shop { payment: Script::new("payment"), stock: Script::new("stock") };
    shop.begin_ledgers();
    shop.payment.apply(Command::Upgrade);
    shop.open_a_warehouse();
    shop.act_as_staff();
    shop.hold(3, "first", None);
    let order = Locator::Name(name("first"));
    shop.decide(Command::Capture { order: order.clone(), reference: Some("pay_1".to_owned()) });
    shop.correct_shipments(&order);
    shop.correct_refunds(&order);
    shop.into_lines()
}

/// `Track` gives a tracking number to a shipment with an empty reference.
pub fn lines_of_level_5() -> Vec<String> {
    let mut shop = Shop { payment: Script::new("payment"), stock: Script::new("stock") };
    shop.begin_ledgers();
    shop.payment.apply(Command::Upgrade);
    shop.open_a_warehouse();
    shop.hold(3, "first", None);
    let order = Locator::Name(name("first"));
    shop.decide(Command::Capture { order: order.clone(), reference: None });
    let shipment =
        ShipmentRequest { id: "empty".into(), reference: Some(String::new()), ..Default::default() };
    shop.decide(Command::Ship { order: order.clone(), shipment: shipment.into() });
    let correction = Correction::Track { reference: "parcel_1".to_owned() };
    let request = CorrectionRequest { id: "empty".into(), correction, if_version: None, actor: Some(CLERK) };
    shop.decide(Command::Track { order, request: request.into() });
    shop.into_lines()
}

impl Shop {
    fn act_as_staff(&mut self) {
        let (name, actor) = (Some("Green tea".to_owned()), Some(CLERK));
        let row = ItemRow { sku: "tea".into(), keeps_price: true, name, actor, ..Default::default() };
        self.stock.apply(stock::Command::Put { key: OpId(7), row: row.into() });
        self.stock.apply(stock::Command::AddBy { key: OpId(8), item: "tea".into(), units: 2, actor: CLERK });
        self.stock.apply(stock::Command::SubtractBy {
            key: OpId(9),
            item: "tea".into(),
            units: 1,
            actor: CLERK,
        });
        let amount = money("2");
        self.payment.apply(Command::AddFundsBy { key: OpId(10), user: "ann".into(), amount, actor: CLERK });
        self.payment.apply(Command::PayBy { key: OpId(11), user: "ann".into(), amount, actor: CLERK });
    }

    /// `Correct` refuses a tracking number after an empty reference. A replay of the log must refuse it again.
    fn correct_shipments(&mut self, order: &Locator) {
        for (id, reference) in [("late", None), ("empty", Some(String::new()))] {
            let (lines, actor) = (vec![(LineName::Index(0), 1)], Some(CLERK));
            let shipment = ShipmentRequest { id: id.into(), lines, reference, actor, ..Default::default() };
            self.decide(Command::Ship { order: order.clone(), shipment: shipment.into() });
            self.correct(order, id, Correction::Track { reference: "parcel_1".to_owned() });
        }
        self.correct(order, "late", Correction::VoidShipment { reason: "never left".to_owned() });
    }

    fn correct_refunds(&mut self, order: &Locator) {
        let lines = vec![(LineName::Index(1), Returned { quantity: 1, restock: false })];
        let postage =
            RefundRequest { id: "postage".into(), lines, amount: Some(money("4")), ..Default::default() };
        let (amount, reference) = (Some(money("3")), Some("dispute_1".to_owned()));
        let chargeback =
            RefundRequest { id: "bank".into(), amount, settled: true, reference, ..Default::default() };
        for refund in [postage, chargeback] {
            let id = refund.id.clone();
            self.decide(Command::RefundTaxedByLines { order: order.clone(), refund: refund.into() });
            self.correct(order, &id, Correction::VoidRefund { reason: "reversed".to_owned() });
        }
    }

    pub(super) fn correct(&mut self, order: &Locator, id: &str, correction: Correction) {
        let request = CorrectionRequest { id: id.into(), correction, if_version: None, actor: Some(CLERK) };
        self.decide(Command::Correct { order: order.clone(), request: request.into() });
    }
}
