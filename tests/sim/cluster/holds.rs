//! Helpers for the tests of orders that run pods in lockstep.

use crate::scenario::{Commit, LONG_LOG, Replication, Scenario};
use crate::steps::Steps;
use kassa_contract::money::{Money, SignedMoney};
use kassa_contract::orders::{Locator, Order, OrderName, PaymentRequest, Purchase, PurchaseLine, Terms, Via};
use kassa_contract::request::{Answer, ItemId, Op};
use kassa_contract::v1::{ItemRow, Recount, StockAdjustment, V1Answer, V1Op};

/// The initial stock of each item.
pub const UNITS: u64 = 10_000;

/// A scenario in which all `pods` hold both payment and stock, with logs of a realistic length.
pub fn scenario(pods: usize) -> Scenario {
    Scenario {
        pods,
        formed: pods,
        payment_pods: pods,
        stock_pods: pods,
        commit: Commit::Reserve,
        log_bytes_max: LONG_LOG,
        history_bytes_max: LONG_LOG,
        ..Scenario::steady(Replication::Paxos, Replication::Paxos)
    }
}

/// The purchase that holds one unit of each item.
pub fn hold(name: &OrderName, items: &[ItemId], seconds: u32) -> Op {
    V1Op::Purchase(purchase(name, items, Terms::Hold { seconds }).into()).into()
}

/// A purchase of one unit of each item.
pub fn purchase(name: &OrderName, items: &[ItemId], terms: Terms) -> Purchase {
    let line =
        |sku: &ItemId| PurchaseLine { sku: sku.clone(), quantity: 1, stock: true, ..Default::default() };
    Purchase { name: name.clone(), lines: items.iter().map(line).collect(), terms, ..Purchase::default() }
}

/// A payment of a whole amount.
pub fn payment(id: &str, amount: i128, via: Via) -> PaymentRequest {
    let (id, amount) = (id.into(), SignedMoney(amount * Money::whole(1).to_units()));
    PaymentRequest { id, amount, via, reason: String::new(), reference: None, if_version: None, actor: None }
}

impl Steps {
    pub fn put_item(&mut self, sku: &ItemId) {
        let (units, reason) = (Recount::To(UNITS), String::new());
        let adjustment = Some(StockAdjustment { id: "opening".into(), units, reason, ..Default::default() });
        let row = ItemRow { sku: sku.clone(), price: Money::whole(1), adjustment, ..Default::default() };
        self.done(0, V1Op::PutItem(row).into());
    }

    /// The units of the item that are for sale.
    pub fn available(&mut self, sku: &ItemId) -> u64 {
        match self.done(0, Op::FindItem(sku.clone())) {
            Answer::Item { stock, .. } => stock,
            other => panic!("{other:?}"),
        }
    }

    pub fn find_order(&mut self, name: &OrderName) -> Order {
        let answer = self.done(0, V1Op::FindOrder(Locator::Name(name.clone())).into());
        let Answer::V1(answer) = answer else { panic!("{answer:?}") };
        let V1Answer::Order(order) = *answer else { panic!("{answer:?}") };
        order
    }
}
