//! What the commands of cluster level 3 write: currencies, tax, locations, shipments, changed holds, indexes and sales sums.
//!
//! Steps are numbered, so add new ones at the end of `lines`.

use super::{Script, Shop, money, name, second, txn};
use kassa_contract::currency::Currency;
use kassa_contract::orders::{
    LineName, Locator, Purchase, PurchaseLine, RefundRequest, Returned, ShipmentRequest, Terms,
};
use kassa_contract::v1::{ItemRow, Recount, StockAdjustment, WalletAdjustment};
use kassa_protocols::ids::{OpId, ShardNo};
use kassa_shop::checkout::step::Subject;
use kassa_shop::payment::{Command, ReservedPurchase, units_to_reserve};
use kassa_shop::stock;
use std::sync::Arc;

const EUR: Currency = Currency(*b"EUR");

pub fn lines() -> Vec<String> {
    let mut shop = Shop { payment: Script::new("payment"), stock: Script::new("stock") };
    shop.begin_ledgers();
    shop.purchase(1, "older", Terms::Wallet);
    shop.confirm(1);
    shop.payment.apply(Command::Upgrade);
    shop.payment.apply(Command::Backfill(8));
    shop.open_a_warehouse();
    shop.hold(2, "first", None);
    let order = Locator::Name(name("first"));
    shop.decide(Command::Extend { order, until: second(900), now: second(1) });
    shop.hold(3, "second", Some("first"));
    shop.ship_and_refund(&Locator::Name(name("second")));
    shop.into_lines()
}

impl Shop {
    pub(super) fn open_a_warehouse(&mut self) {
        let (prices, locations) = (Some([(EUR, money("10"))].into()), ["north".into()].into());
        let row = ItemRow { sku: "tea".into(), keeps_price: true, prices, locations, ..Default::default() };
        self.stock.apply(stock::Command::Put { key: OpId(6), row: row.into() });
        let (units, location, from) = (Recount::By(5), "north".into(), Some("".into()));
        let transfer = StockAdjustment { id: "move".into(), units, location, from, ..Default::default() };
        self.stock.apply(stock::Command::Adjust { item: "tea".into(), adjustment: transfer.into() });
        let (delta, reason) = (money("20").to_units(), "birthday".to_owned());
        let adjustment =
            WalletAdjustment { id: "gift".into(), delta, reason, currency: Some(EUR), actor: None };
        self.payment.apply(Command::Adjust { user: "ann".into(), adjustment });
    }

    /// Transaction `n` holds `n` units of tea with tax, and postage without.
    pub(super) fn hold(&mut self, n: u64, id: &str, replaces: Option<&str>) {
        let tea = PurchaseLine {
            sku: "tea".into(),
            quantity: n,
            unit_price: None,
            stock: true,
            discount: money("0.5"),
            tax: money("3.8"),
            location: "north".into(),
            limit: Some(5),
            tax_rate: None,
        };
        let unit_price = Some(money("4.95"));
        let postage = PurchaseLine { sku: "post".into(), quantity: 1, unit_price, ..Default::default() };
        let purchase = Arc::new(Purchase {
            name: name(id),
            lines: vec![tea, postage],
            discount: money("1"),
            terms: Terms::Hold { seconds: 60 },
            currency: Some(EUR),
            decimals: 2,
            ship: true,
            metadata: [("channel".into(), "web".into())].into(),
            wallet_part: money("5"),
            replaces: replaces.map(Into::into),
            ..Default::default()
        });
        let lines = units_to_reserve(&mut self.payment.state, &purchase).unwrap().into_iter().collect();
        let purpose = Subject::Purchase(purchase.clone()).purpose();
        self.stock.apply(stock::Command::ReserveFor { txn: txn(n), lines, watermark: txn(1), purpose });
        let (shards, prices, now) = (vec![ShardNo(0)], vec![money("10"), money("4.95")], second(1));
        self.decide(Command::Place(ReservedPurchase {
            purchase,
            txn: txn(n),
            shards,
            stock_shards: 1,
            prices,
            now,
        }));
        self.confirm(n);
    }

    /// The refund of the postage has the default tax of level 3, which a replay of the log must give again.
    fn ship_and_refund(&mut self, order: &Locator) {
        self.decide(Command::Capture { order: order.clone(), reference: Some("pay_1".to_owned()) });
        let (lines, reference) = (vec![(LineName::Index(0), 1)], Some("parcel_1".to_owned()));
        let shipment = ShipmentRequest { id: "1".into(), lines, reference, ..Default::default() }.into();
        self.decide(Command::Ship { order: order.clone(), shipment });
        let one_unit = |id: &str, line, restock| {
            let lines = vec![(LineName::Index(line), Returned { quantity: 1, restock })];
            RefundRequest { id: id.into(), lines, ..Default::default() }
        };
        for refund in [
            RefundRequest { amount: Some(money("4")), ..one_unit("postage", 1, false) },
            RefundRequest { to_wallet: true, ..one_unit("returned", 0, true) },
            RefundRequest { unshipped: true, ..one_unit("lost", 0, false) },
            RefundRequest { id: "rest".into(), unshipped: true, ..Default::default() },
        ] {
            self.decide(Command::Refund { order: order.clone(), refund: refund.into() });
        }
    }

    /// Applies the command, and brings its deliveries to stock.
    pub(super) fn decide(&mut self, command: Command) {
        self.payment.apply(command);
        if !self.queue().is_empty() {
            self.stock.apply(stock::Command::Deliver { payment: ShardNo(3), deliveries: self.queue() });
            self.acknowledge();
        }
    }
}
