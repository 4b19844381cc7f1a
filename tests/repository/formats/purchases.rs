//! What the commands of cluster level 2 write: ledger entries and pages, orders, the index of holds, and the outbox.
//!
//! Steps are numbered, so add new ones at the end of `lines`.

pub mod commerce;
pub mod corrections;
pub mod debts;
pub mod rates;

use super::records::{Script, batch, changes, money, receipt, txn};
use kassa_contract::ledger::LedgerTime;
use kassa_contract::orders::{
    LineName, Locator, OrderName, Purchase, PurchaseLine, Ref, RefundRequest, Returned, Terms,
};
use kassa_contract::v1::{ItemRow, Recount, StockAdjustment, WalletAdjustment};
use kassa_protocols::ids::{Incarnation, OpId, ShardNo};
use kassa_shop::batch::Load;
use kassa_shop::delivery::Delivery;
use kassa_shop::ledger::{Move, MoveKind};
use kassa_shop::machine::{Machine, Records};
use kassa_shop::payment::{self, CartRef, Charge, Payments, ReservedPurchase};
use kassa_shop::stock::{self, Purpose, Stock};
use ring::digest::{SHA256, digest};
use serde::Serialize;

/// More holds than a queue of the outbox takes, and than one `Expire` ends.
const MANY_HOLDS: u64 = 1_700;
/// A longer value is shown by its length and its hash. Each step changes the ledger's open page, which has up to 4 KiB.
const SHOWN_DIGITS_MAX: usize = 160;

pub fn lines() -> Vec<String> {
    let mut shop = Shop { payment: Script::new("payment"), stock: Script::new("stock") };
    shop.begin_ledgers();
    shop.adjust();
    shop.check_out_a_cart();
    shop.end_orders_in_every_way();
    shop.fill_the_outbox();
    shop.trim_and_load();
    shop.into_lines()
}

fn shorten(line: &str) -> String {
    let shorten_word = |word: &str| {
        let value = word.trim_end();
        if value.len() <= SHOWN_DIGITS_MAX {
            return word.to_owned();
        }
        format!("{}{}", summary(value), &word[value.len()..])
    };
    line.split_inclusive(['\t', ' ', '=']).map(shorten_word).collect()
}

fn summary(text: &str) -> String {
    format!("<{}:{}>", text.len(), hex::encode(&digest(&SHA256, text.as_bytes()).as_ref()[..8]))
}

/// One line for all records, after steps that are too many to list.
fn note_all_records<M: Machine<Outcome: Serialize>>(script: &mut Script<M>, when: &str) {
    let all = changes(&Records::new(), &script.records());
    script.lines.push(format!("all records {when}\t{}", summary(&all)));
}

const fn second(second: u64) -> LedgerTime {
    LedgerTime(1_800_000_000_250 + second * 1_000)
}

fn name(id: &str) -> OrderName {
    OrderName { customer: "ann".into(), id: id.into() }
}

/// Transaction `n` buys two units of tea, and postage.
fn place(n: u64, id: &str, terms: Terms) -> payment::Command {
    let lines = vec![
        PurchaseLine { sku: "tea".into(), quantity: 2, unit_price: None, stock: true, ..Default::default() },
        PurchaseLine {
            sku: "post".into(),
            quantity: 1,
            unit_price: Some(money("4.95")),
            stock: false,
            ..Default::default()
        },
    ];
    let purchase = Purchase {
        name: name(id),
        lines,
        discount: money("1"),
        expected_total: None,
        terms,
        ..Default::default()
    };
    payment::Command::Place(ReservedPurchase {
        purchase: purchase.into(),
        txn: txn(n),
        shards: vec![ShardNo(0)],
        stock_shards: 1,
        prices: vec![money("7.25"), money("4.95")],
        now: second(1),
    })
}

fn reserve(n: u64, purpose: Purpose) -> stock::Command {
    let lines = [("tea".into(), 2)].into_iter().collect();
    stock::Command::ReserveFor { txn: txn(n), lines, watermark: txn(1), purpose }
}

/// One shard of each module. Its methods carry the messages between them.
struct Shop {
    payment: Script<Payments>,
    stock: Script<Stock>,
}

impl Shop {
    fn into_lines(self) -> Vec<String> {
        [self.payment.lines, self.stock.lines].concat().iter().map(|line| shorten(line)).collect()
    }

    fn clock(&mut self, time: LedgerTime) {
        self.payment.apply(payment::Command::Clock(time));
        self.stock.apply(stock::Command::Clock(time));
    }

    /// These accounts are older than the ledger, and open with their next change.
    fn begin_ledgers(&mut self) {
        self.payment.apply(payment::Command::CreateUser { user: "ann".into() });
        self.stock.apply(stock::Command::Create { key: OpId(1), item: "tea".into(), price: money("7") });
        self.clock(second(0));
        self.payment.apply(payment::Command::AddFunds {
            key: OpId(2),
            user: "ann".into(),
            amount: money("100"),
        });
        self.payment.apply(payment::Command::Pay { key: OpId(3), user: "ann".into(), amount: money("0.5") });
        self.stock.apply(stock::Command::Add { key: OpId(4), item: "tea".into(), units: 10 });
        self.stock.apply(stock::Command::Subtract { key: OpId(5), item: "tea".into(), units: 1 });
    }

    fn adjust(&mut self) {
        let gift = |delta| WalletAdjustment {
            id: "gift".into(),
            delta,
            reason: "birthday".to_owned(),
            currency: None,
            actor: None,
        };
        self.payment.apply(payment::Command::Put { user: "bob".into(), adjustment: Some(gift(5)) });
        // A repeat, and then the same id with another amount.
        for delta in [7, 7, 8] {
            self.payment.apply(payment::Command::Adjust { user: "ann".into(), adjustment: gift(delta) });
        }
        let recount = |id: &str, units| StockAdjustment {
            id: id.into(),
            units,
            reason: "shelf".to_owned(),
            if_version: None,
            ..Default::default()
        };
        for (key, sku) in [(6, "tea"), (7, "mug")] {
            let adjustment = Some(recount("count", Recount::To(50)));
            let row = ItemRow {
                sku: sku.into(),
                price: money("7.25"),
                if_version: None,
                adjustment,
                ..Default::default()
            };
            self.stock.apply(stock::Command::Put { key: OpId(key), row: row.into() });
        }
        for units in [-3, -3, -4] {
            let adjustment = recount("broken", Recount::By(units)).into();
            self.stock.apply(stock::Command::Adjust { item: "tea".into(), adjustment });
        }
    }

    fn confirm(&mut self, n: u64) {
        self.stock.apply(stock::Command::Confirm { txns: [txn(n)].into_iter().collect(), watermark: txn(1) });
        self.payment.apply(payment::Command::Finished(vec![txn(n)]));
    }

    fn check_out_a_cart(&mut self) {
        let cart = || CartRef { user: "ann".into(), order: "cart".into(), incarnation: Incarnation(0) };
        self.payment.apply(payment::Command::PayOrder { key: OpId(8), order: cart(), amount: money("14.5") });
        self.stock.apply(reserve(1, Purpose::Cart("cart".into())));
        let charge = Charge {
            key: OpId(9),
            order: cart(),
            receipt: receipt(1, None).into(),
            total: Some(money("14.5")),
        };
        self.payment.apply(payment::Command::Charge(charge));
        self.confirm(1);
        self.payment.apply(payment::Command::Cancel { key: OpId(10), order: cart() });
        self.payment.apply(payment::Command::Close { key: OpId(11), order: cart() });
    }

    fn purchase(&mut self, n: u64, id: &str, terms: Terms) {
        let kind = if matches!(terms, Terms::Hold { .. }) { MoveKind::Hold } else { MoveKind::Sell };
        self.stock.apply(reserve(n, Purpose::Order(Move { order: name(id), version: 1, kind }.into())));
        self.payment.apply(place(n, id, terms));
    }

    fn queue(&self) -> Vec<Delivery> {
        self.payment.machine.outbox().each().flat_map(|(_, queue)| queue.iter().cloned()).collect()
    }

    fn acknowledge(&mut self) {
        let mark = self.queue().last().unwrap().number;
        self.payment.apply(payment::Command::Delivered { shard: ShardNo(0), mark });
    }

    fn end_orders_in_every_way(&mut self) {
        use payment::Command::{Capture, Expire, Refund, Release};
        self.clock(second(1));
        let hold = Terms::Hold { seconds: 60 };
        let card = Terms::External { reference: Some("pay_1".to_owned()) };
        let orders = [
            ("wallet", Terms::Wallet),
            ("card", card),
            ("released", hold.clone()),
            ("expired", hold.clone()),
        ];
        for (n, (id, terms)) in (2..).zip(orders) {
            self.purchase(n, id, terms);
            self.confirm(n);
        }
        // This capture overtakes the confirmation of its hold.
        self.purchase(6, "captured", hold);
        for reference in ["pay_2", "pay_2", "pay_3"] {
            let order = Locator::Ref(Ref::of(&name("captured")));
            self.payment.apply(Capture { order, reference: Some(reference.to_owned()) });
        }
        for id in ["released", "never"] {
            self.payment.apply(Release(Locator::Name(name(id))));
        }
        self.payment.apply(place(7, "never", Terms::Wallet));
        for id in ["wallet", "card"] {
            let lines = vec![(LineName::Sku("tea".into()), Returned { quantity: 1, restock: true })];
            let refund = RefundRequest {
                id: "1".into(),
                lines,
                amount: None,
                reason: "returned".to_owned(),
                ..Default::default()
            };
            self.payment.apply(Refund { order: Locator::Name(name(id)), refund: refund.into() });
        }
        // A hold expires at the first full second after its time.
        for now in [61, 62] {
            self.payment.apply(Expire(second(now)));
        }
        // Stock ignores the second copy.
        for _ in 0..2 {
            self.stock.apply(stock::Command::Deliver { payment: ShardNo(3), deliveries: self.queue() });
        }
        self.acknowledge();
    }

    /// The limits of one `Expire` and of a queue decide which holds end.
    fn fill_the_outbox(&mut self) {
        self.clock(second(100));
        for n in 100..100 + MANY_HOLDS {
            let hold = place(n, &n.to_string(), Terms::Hold { seconds: 99 });
            self.payment.machine.execute(&hold, &mut self.payment.state);
        }
        for round in 0..8 {
            self.payment.machine.execute(&payment::Command::Expire(second(101)), &mut self.payment.state);
            self.payment.lines.push(format!("deliveries after expiry {round}\t{}", self.queue().len()));
        }
        assert!(self.payment.machine.outbox().is_full(ShardNo(0)));
        note_all_records(&mut self.payment, "with a full queue");
    }

    fn trim_and_load(&mut self) {
        self.clock(second(200));
        self.payment.machine.execute(&payment::Command::Trim(second(150)), &mut self.payment.state);
        note_all_records(&mut self.payment, "after a trim");
        self.stock.apply(stock::Command::Trim(second(150)));
        self.stock.apply(stock::Command::Load(batch(1, Load::Items { n: 5, stock: 8, price: money("2") })));
        self.stock.apply(stock::Command::Add { key: OpId(12), item: "4".into(), units: 1 });
        self.payment.apply(payment::Command::Load(batch(2, Load::Users { n: 5, credit: money("9") })));
        self.payment.apply(payment::Command::AddFunds {
            key: OpId(13),
            user: "4".into(),
            amount: money("1"),
        });
    }
}
