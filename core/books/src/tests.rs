//! Tests the audit, the export and the feed on one real stock shard and one payment shard, whose records are damaged on
//! purpose.

mod audited_periods;
mod backups;
mod commerce;
mod corrections;
mod debts;
mod export_periods;
mod forged;
mod large_orders;
mod orders;
mod restore;
mod taxes;

use super::cut::Settled;
use super::feed::Start;
use super::period::Period;
use super::spill::{Scratch, WithScratch};
use super::stretches::STRETCH_PAGES;
use super::*;
use futures_util::FutureExt;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::Money;
use kassa_contract::request::Answer;
use kassa_protocols::ids::{Ballot, Incarnation, OpId, PodId, ShardNo, TxnId};
use kassa_protocols::tables::State;
use kassa_shop::batch::{BatchRecord, Load};
use kassa_shop::ledger::{self, Ledger, decode_account};
use kassa_shop::machine::{Machine, Saved, encode_as};
use kassa_shop::payment::{self, CartRef, Charge, Payments};
use kassa_shop::receipt::{Receipt, ReceiptLine};
use kassa_shop::stock::{self, Stock};
use serde_json::json;
use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::sync::Arc;

struct Replica<M>(M, State);

impl<M: Machine> Replica<M> {
    fn new(module: Module) -> RefCell<Self> {
        RefCell::new(Self(M::default(), State::new(Shard::new(module, 0), None, Arc::new(()))))
    }

    fn run(&mut self, command: &M::Command) -> M::Outcome {
        self.0.execute(command, &mut self.1)
    }

    /// Stops the shard, lets `act` read or change its records, and starts it again.
    fn offline<R>(&mut self, act: impl FnOnce(&mut State) -> R) -> R {
        Saved::load(&mut M::default(), &self.1).save(&self.0, &mut self.1);
        let result = act(&mut self.1);
        self.0 = M::default();
        Saved::load(&mut self.0, &self.1);
        result
    }
}

/// A test shop. At first, Ann has a credit of 100, and there are 10 pens and 10 cups at a price of 3 each.
struct Shop {
    stock: RefCell<Replica<Stock>>,
    payment: RefCell<Replica<Payments>>,
    /// The checkout that stock confirms at the next call of `pause`. If `None`, `pause` delivers payment's outbox to stock
    /// instead.
    confirms_later: Cell<Option<TxnId>>,
}

fn txn(n: u64) -> TxnId {
    TxnId { shard: ShardNo(0), ballot: Ballot::new(1, PodId(0)), n }
}

fn now<T>(future: impl Future<Output = T>) -> T {
    future.now_or_never().expect("this shop answers at once")
}

impl Shop {
    fn new() -> Self {
        let (stock, payment) = (Replica::new(Module::Stock), Replica::new(Module::Payment));
        let shop = Self { stock, payment, confirms_later: Cell::new(None) };
        shop.advance(1_000);
        for (key, item) in [(1, "pen"), (3, "cup")] {
            shop.stock(&stock::Command::Create { key: OpId(key), item: item.into(), price: Money::whole(3) });
            shop.stock(&stock::Command::Add { key: OpId(key + 1), item: item.into(), units: 10 });
        }
        shop.payment(&payment::Command::CreateUser { user: "ann".into() });
        shop.payment(&payment::Command::AddFunds {
            key: OpId(1),
            user: "ann".into(),
            amount: Money::whole(100),
        });
        shop
    }

    fn stock(&self, command: &stock::Command) -> stock::Outcome {
        self.stock.borrow_mut().run(command)
    }

    fn payment(&self, command: &payment::Command) -> payment::Outcome {
        self.payment.borrow_mut().run(command)
    }

    fn advance(&self, time: u64) {
        now(heads(self, &all_shards(self), &LedgerOp::Advance(LedgerTime(time)))).unwrap();
    }

    /// Reserves two pens for checkout `n`.
    fn reserve(&self, n: u64) {
        let (lines, purpose) = ([("pen".into(), 2)].into(), stock::Purpose::Cart(format!("c{n}").into()));
        self.stock(&stock::Command::ReserveFor { txn: txn(n), lines, watermark: txn(0), purpose });
    }

    fn charge(&self, n: u64) {
        let (incarnation, price, total) = (Incarnation(0), Money::whole(3), Money::whole(6));
        let lines =
            vec![ReceiptLine { item: "pen".into(), incarnation, units: 2, price, stock_shard: ShardNo(0) }];
        let receipt = Box::new(Receipt { txn: txn(n), generation: None, lines, covered: Vec::new(), total });
        let order = CartRef { user: "ann".into(), order: format!("c{n}").into(), incarnation };
        self.payment(&payment::Command::Charge(Charge {
            key: OpId(100 + u128::from(n)),
            order,
            receipt,
            total: Some(total),
        }));
    }

    fn confirm(&self, txn: TxnId) {
        self.stock(&stock::Command::Confirm { txns: [txn].into(), watermark: self::txn(0) });
        self.payment(&payment::Command::Finished(vec![txn]));
    }

    fn sell(&self, n: u64) {
        self.reserve(n);
        self.charge(n);
        self.confirm(txn(n));
    }

    /// Makes stock forget its reservations, so that repeating checkout `n` takes the units again.
    fn confirm_again(&self, n: u64) {
        self.stock
            .borrow_mut()
            .offline(|state| state.scan(b"r").into_iter().for_each(|(key, _)| state.delete(key)));
        self.reserve(n);
        self.confirm(txn(n));
    }

    fn findings(&self) -> Vec<String> {
        findings(self)
    }
}

fn findings(cluster: &impl Cluster) -> Vec<String> {
    findings_in(cluster, Period::ALL)
}

/// Audits in memory, and again with all or part of the state in temporary files. The results have to be the same.
fn findings_in(cluster: &impl Cluster, period: Period) -> Vec<String> {
    let verdict = now(audit::audit_period(cluster, period, |_, _| {})).unwrap();
    for buffer_bytes in [0, 1_500] {
        let cluster = WithScratch(cluster, Scratch::in_memory().with_buffer(buffer_bytes));
        let spilled = now(audit::audit_period(&cluster, period, |_, _| {})).unwrap();
        let counts = |it: &audit::Verdict| [it.entries, it.items, it.customers, it.checkouts];
        assert_eq!((&spilled.wrong, counts(&spilled)), (&verdict.wrong, counts(&verdict)));
    }
    assert_eq!(verdict.is_clean(), verdict.wrong.is_empty());
    verdict
        .wrong
        .iter()
        .map(|(account, problem)| format!("{} {}: {problem}", account.r#type, account.id))
        .collect()
}

/// A test shop keeps all records in memory, but a seek looks for the ledger's pages on the disk.
struct AsDisk<'a>(std::sync::Mutex<&'a mut State>);

impl kassa_protocols::tables::Disk for AsDisk<'_> {
    fn get(&self, _: Shard, key: &[u8]) -> Option<Bytes> {
        self.0.lock().unwrap().peek(key)
    }
    fn scan(&self, _: Shard, _: &[u8], _: Option<&[u8]>, _: usize) -> Vec<(Bytes, Bytes)> {
        unreachable!("pages are read by their keys")
    }
}

impl Cluster for Shop {
    fn shards(&self) -> u16 {
        1
    }

    async fn ask(&self, shard: Shard, op: LedgerOp) -> Result<LedgerAnswer> {
        use kassa_node::message::Response;
        let (Replica(stock, items), Replica(payments, users)) =
            (&mut *self.stock.borrow_mut(), &mut *self.payment.borrow_mut());
        let response: Response = match (shard.module, op) {
            (Module::Stock, LedgerOp::Advance(time)) => {
                stock.execute(&stock::Command::Clock(time), items).into()
            }
            (Module::Stock, LedgerOp::Trim(time)) => stock.execute(&stock::Command::Trim(time), items).into(),
            (Module::Stock, op) => {
                let outcome = stock.query(items, &stock::Query::Ledger(op));
                if let stock::Outcome::Cold(read) = outcome {
                    return Ok(read.run(shard, &AsDisk(items.into())));
                }
                outcome.into()
            }
            (_, LedgerOp::Trim(time)) => payments.execute(&payment::Command::Trim(time), users).into(),
            (_, LedgerOp::Advance(time)) => payments.execute(&payment::Command::Clock(time), users).into(),
            (_, op) => {
                let outcome = payments.query(users, &payment::Query::Ledger(op));
                if let payment::Outcome::Cold(read) = outcome {
                    return Ok(read.run(shard, &AsDisk(users.into())));
                }
                outcome.into()
            }
        };
        let Response::Outcome(kassa_contract::request::Outcome::Done(Answer::Ledger(answer))) = response
        else {
            panic!("{response:?}")
        };
        Ok(*answer)
    }

    async fn pause(&self) {
        self.confirms_later.take().map_or_else(|| self.deliver(), |txn| self.confirm(txn));
    }
}

#[test]
fn a_lost_entry_fails_its_account() {
    let shop = Shop::new();
    let before = shop.payment.borrow_mut().offline(|state| state.get(&[ledger::HEAD]).unwrap());
    shop.payment(&payment::Command::Pay { key: OpId(2), user: "ann".into(), amount: Money::whole(1) });
    assert_eq!(shop.findings(), [""; 0]);
    shop.payment.borrow_mut().offline(|state| state.set([ledger::HEAD], before));
    assert_eq!(shop.findings(), ["customer ann: its record has version 3, and no entry has"]);
    shop.sell(1);
    assert_eq!(shop.findings(), ["customer ann: its entry of version 4 follows that of version 2"]);
}

#[test]
fn a_doubled_confirmation_fails_its_item() {
    let shop = Shop::new();
    shop.sell(1);
    assert_eq!(shop.findings(), [""; 0]);
    shop.confirm_again(1);
    assert_eq!(shop.findings(), ["item pen: 2 more units were sold than were paid for"]);
}

#[test]
fn a_checkout_without_its_sale_fails_its_item() {
    let shop = Shop::new();
    shop.charge(1);
    shop.confirm(txn(1));
    assert_eq!(shop.findings(), ["item pen: 2 units were paid for and not sold"]);
}

#[test]
fn a_cart_that_is_paid_twice_fails_its_customer() {
    let shop = Shop::new();
    shop.sell(1);
    // Payment forgets that the cart is paid.
    shop.payment
        .borrow_mut()
        .offline(|state| state.scan(&[payment::CARTS]).into_iter().for_each(|(key, _)| state.delete(key)));
    shop.charge(1);
    shop.confirm(txn(1));
    assert_eq!(shop.findings()[0], "customer ann: cart c1: 6 is paid, and 6 stood paid before");
}

#[test]
fn a_balance_that_differs_from_its_entries_fails_its_account() {
    let shop = Shop::new();
    shop.stock.borrow_mut().offline(|state| {
        let key = stock::item_key(&"pen".into());
        let (item, chain) = state.read(&key, decode_account::<stock::Item>).unwrap();
        state.set(&key, encode_as(2, &(stock::Item { available: 9, ..item }, chain, (0_u64, false))));
    });
    assert_eq!(
        shop.findings(),
        ["item pen: its record differs from its entry of version 2: the balances are 9 and 10"]
    );
    shop.sell(1);
    assert_eq!(shop.findings(), ["item pen: its entry of version 3 changes 10 by -2, and shows 7"]);
}

#[test]
fn a_cut_has_its_checkouts_complete_and_nothing_of_later_ones() {
    let shop = Shop::new();
    shop.reserve(1);
    shop.charge(1);
    shop.reserve(2);
    shop.confirms_later.set(Some(txn(1)));
    let settled = now(Settled::take(&shop)).unwrap();
    shop.charge(2);
    shop.confirm(txn(2));
    shop.stock(&stock::Command::Create { key: OpId(9), item: "later".into(), price: Money::ZERO });

    let accounts = |module| json!(now(export::accounts(&shop, &settled, Shard::new(module, 0))).unwrap());
    let item = |sku, units, version| {
        json!({
            "sku": sku, "price": "3", "available": units, "reserved": 0, "held": 0, "on_hand": units, "version": version,
            "committed": 0, "prices": {}, "has_price": true, "for_sale": true, "locations": {}, "name": null,
        })
    };
    assert_eq!(accounts(Module::Stock), json!([item("cup", 10, 2), item("pen", 8, 3)]));
    assert_eq!(
        accounts(Module::Payment),
        json!([{"id": "ann", "balance": "94", "version": 3, "balances": {}}])
    );
    assert_eq!(shop.findings(), [""; 0]);

    let load = Load::Items { n: 1, stock: 1, price: Money::ZERO };
    shop.stock(&stock::Command::Load(BatchRecord {
        incarnation: Incarnation(1),
        key: OpId(0),
        seed: 0,
        load,
    }));
    let refused = now(export::accounts(&shop, &settled, Shard::new(Module::Stock, 0)));
    assert!(refused.unwrap_err().to_string().starts_with("a batch was loaded"));
}

#[test]
fn an_exported_item_never_has_the_version_of_a_change_that_the_export_lacks() {
    let shop = Shop::new();
    shop.reserve(1);
    shop.charge(1);
    let cut = now(shop.cut()).unwrap();
    shop.stock(&stock::Command::Add { key: OpId(9), item: "pen".into(), units: 5 });
    shop.confirm(txn(1));
    let settled = Settled { cut, ..now(Settled::take(&shop)).unwrap() };

    let items = json!(now(export::accounts(&shop, &settled, Shard::new(Module::Stock, 0))).unwrap());
    assert_eq!([&items[1]["on_hand"], &items[1]["version"]], [8, 2]);
}

#[test]
fn a_long_ledger_is_read_in_order_across_its_stretches() {
    let (shop, shard) = (Shop::new(), Shard::new(Module::Stock, 0));
    for n in 0..20_000 {
        shop.advance(2_000 + n);
        shop.stock(&stock::Command::Add { key: OpId(100 + u128::from(n)), item: "pen".into(), units: 1 });
    }
    let end = now(head(&shop, shard, LedgerOp::Head)).unwrap().0.end;
    assert!(end.page() > 3 * STRETCH_PAGES, "{end:?}");
    let mut times = Vec::new();
    let note = |_, entry: Entry| {
        times.push(entry.time.0);
        entry.time.0 < 21_990
    };
    assert!(now(read(&shop, shard, Position(4)..end, note)).unwrap() < end);
    assert!(times.into_iter().eq(2_000..=21_990));
    assert_eq!(shop.findings(), [""; 0]);
}

#[test]
fn a_cursor_ends_with_a_forced_recovery() {
    let shop = Shop::new();
    let cursor = Start::Cursor(now(feed::page(&shop, &Start::Now, None, 10)).unwrap().cursor);
    shop.sell(1);
    assert_eq!(now(feed::page(&shop, &cursor, None, 10)).unwrap().data.len(), 2);
    shop.stock.borrow_mut().offline(|state| {
        let stored = state.get(&[ledger::HEAD]).unwrap();
        state.set([ledger::HEAD], Ledger::with_new_epoch(&stored, LedgerTime(5)));
    });
    assert_eq!(now(feed::page(&shop, &cursor, None, 10)).err(), Some(Error::CursorExpired));
}

#[test]
fn a_reader_is_told_of_a_trim_in_a_shard_that_answers_late() {
    let shop = Shop::new();
    for n in 0..200 {
        shop.stock(&stock::Command::Add { key: OpId(100 + n), item: "pen".into(), units: 1 });
    }
    shop.advance(3_000);
    shop.stock(&stock::Command::Trim(LedgerTime(2_000)));
    // Build the cursor that the feed's first page returns if no shard answers: every shard is still at position zero.
    let unanswered = cursor::Cursor::Feed { part: (0, 1), shards: vec![Default::default(); 2] }.encode();
    let page = now(feed::page(&shop, &Start::Cursor(unanswered), None, 1)).unwrap();
    assert!(page.truncated);
    assert!(!now(feed::page(&shop, &Start::Cursor(page.cursor), None, 1)).unwrap().truncated);
}
