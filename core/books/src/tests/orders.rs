//! Tests the orders of `/v1` on one stock shard and one payment shard: edge cases that are slow to reach in a real cluster,
//! and how the audit and the report treat them.

use super::*;
use kassa_contract::orders::{
    LineName, Locator, OrderName, OrderState, Purchase, PurchaseLine, RefundRequest, Returned, Terms,
};
use kassa_contract::request::{Refusal, UNITS_MAX};
use kassa_contract::v1::{Declined, ItemRow, Recount, StockAdjustment, V1Answer};
use kassa_shop::ledger::Move;

pub(super) const HOLD: Terms = Terms::Hold { seconds: 5 };
/// The deadline of a five-second hold that is placed at 1,000 ms.
const DUE: LedgerTime = LedgerTime(6_000);

pub(super) fn name(n: u64) -> OrderName {
    OrderName { customer: "ann".into(), id: format!("o{n}").into() }
}

pub(super) fn at(n: u64) -> Locator {
    Locator::Name(name(n))
}

impl Shop {
    /// Places order `n` for two pens. Stock reserves the pens, but gets no confirmation yet.
    pub(super) fn place(&self, n: u64, terms: Terms) {
        let purpose = stock::Purpose::Order(Move::first(name(n), terms == HOLD).into());
        self.stock(&stock::Command::ReserveFor {
            txn: txn(n),
            lines: [("pen".into(), 2)].into(),
            watermark: txn(0),
            purpose,
        });
        let lines = vec![PurchaseLine {
            sku: "pen".into(),
            quantity: 2,
            unit_price: None,
            stock: true,
            ..Default::default()
        }];
        let purchase = Purchase {
            name: name(n),
            lines,
            discount: Money::ZERO,
            expected_total: None,
            terms,
            ..Default::default()
        }
        .into();
        let (shards, prices) = (vec![ShardNo(0)], vec![Money::whole(3)]);
        let place = payment::ReservedPurchase {
            purchase,
            txn: txn(n),
            shards,
            stock_shards: 1,
            prices,
            now: LedgerTime(1_000),
        };
        self.payment(&payment::Command::Place(place));
    }

    pub(super) fn buy(&self, n: u64, terms: Terms) {
        self.place(n, terms);
        self.confirm(txn(n));
    }

    pub(super) fn capture(&self, n: u64) -> payment::Outcome {
        self.payment(&payment::Command::Capture { order: at(n), reference: None })
    }

    fn restock(&self, n: u64, id: &str) {
        let lines = vec![(LineName::Index(0), Returned { quantity: 1, restock: true })];
        let refund =
            RefundRequest { id: id.into(), lines, amount: None, reason: String::new(), ..Default::default() }
                .into();
        self.payment(&payment::Command::Refund { order: at(n), refund });
    }

    fn adjust(&self, id: &str, units: Recount) -> stock::Outcome {
        let adjustment = StockAdjustment {
            id: id.into(),
            units,
            reason: String::new(),
            if_version: None,
            ..Default::default()
        }
        .into();
        self.stock(&stock::Command::Adjust { item: "pen".into(), adjustment })
    }

    /// Delivers everything in payment's outbox to stock, and passes stock's acknowledgement back.
    pub(super) fn deliver(&self) {
        let queued = self.payment.borrow().0.outbox().each().next().map(|(_, queue)| queue.clone().into());
        let command =
            stock::Command::Deliver { payment: ShardNo(0), deliveries: queued.expect("something is queued") };
        let stock::Outcome::Delivered(mark) = self.stock(&command) else {
            panic!("stock refuses a delivery")
        };
        self.payment(&payment::Command::Delivered { shard: ShardNo(0), mark });
    }

    fn state(&self, n: u64) -> OrderState {
        let Replica(payments, state) = &mut *self.payment.borrow_mut();
        let outcome = payments.query(state, &payment::Query::Order(at(n)));
        let payment::Outcome::Done(Answer::V1(answer)) = outcome else { panic!("{outcome:?}") };
        let V1Answer::Order(order) = *answer else { panic!("{answer:?}") };
        order.state
    }

    /// Returns an item's available units and its held units.
    fn units(&self, id: &str) -> (u64, u64) {
        let Replica(stock, state) = &mut *self.stock.borrow_mut();
        stock.item(state, &id.into()).map(|item| (item.available, item.held)).unwrap()
    }
}

#[test]
fn a_hold_expires_when_it_is_due_unless_it_has_ended_and_a_restart_forgets_none() {
    let shop = Shop::new();
    (1..=3).for_each(|n| shop.buy(n, HOLD));
    shop.capture(2);
    shop.payment.borrow_mut().offline(|_| {});
    let next = || shop.payment.borrow().0.next_deadline(LedgerTime(0)).map(|(due, _)| due);
    assert_eq!(next(), Some(DUE));
    shop.payment(&payment::Command::Expire(LedgerTime(DUE.0 - 1)));
    assert_eq!(shop.state(1), OrderState::Held);
    shop.payment(&payment::Command::Expire(DUE));
    assert_eq!(
        [1, 2, 3].map(|n| shop.state(n)),
        [OrderState::Expired, OrderState::Paid, OrderState::Expired]
    );
    assert_eq!((next(), shop.findings(), shop.units("pen")), (None, vec![], (8, 0)));
}

#[test]
fn a_full_queue_refuses_decisions_and_keeps_expiries_for_later() {
    let (shop, orders) = (Shop::new(), 2_000);
    shop.adjust("more", Recount::To(2 * orders));
    (1..=orders).for_each(|n| shop.buy(n, HOLD));
    let is_due = || shop.payment.borrow().0.next_deadline(DUE).is_some();
    let expire = || {
        std::iter::repeat_with(is_due)
            .take_while(|due| *due)
            .for_each(|_| _ = shop.payment(&payment::Command::Expire(DUE)))
    };
    expire();
    let waiting = (1..=orders).find(|&n| shop.state(n) == OrderState::Held).expect("the queue is full");
    assert_eq!(shop.capture(waiting), payment::Outcome::QueueFull(ShardNo(0)));
    assert_eq!(shop.state(waiting), OrderState::Held);
    shop.deliver();
    expire();
    assert_eq!((shop.findings(), shop.units("pen")), (vec![], (2 * orders, 0)));
}

#[test]
fn a_count_waits_for_reservations_and_includes_held_units() {
    let shop = Shop::new();
    shop.place(1, HOLD);
    assert!(shop.adjust("count", Recount::To(7)).is_item_busy());
    shop.confirm(txn(1));
    assert_eq!(
        shop.adjust("count", Recount::To(1)),
        stock::Outcome::Refused(Declined::CountBelowHeld(2).into())
    );
    let counted = shop.adjust("count", Recount::To(7));
    shop.buy(2, Terms::Wallet);
    assert_eq!((shop.adjust("count", Recount::To(7)), shop.units("pen")), (counted, (3, 2)));
}

#[test]
fn a_release_always_fits_and_a_restock_stops_at_the_bound() {
    let shop = Shop::new();
    shop.buy(1, HOLD);
    shop.buy(2, Terms::Wallet);
    shop.adjust("full", Recount::To(UNITS_MAX));
    assert!(matches!(shop.adjust("more", Recount::By(1)), stock::Outcome::Refused(Refusal::BadAmount(_))));
    shop.payment(&payment::Command::Release(at(1)));
    shop.restock(2, "a");
    assert_eq!((shop.findings(), shop.units("pen")), (vec![], (UNITS_MAX, 0)));
}

#[test]
fn a_batch_leaves_an_item_alone_once_it_is_used_by_v1() {
    let shop = Shop::new();
    let load = |n, stock| {
        let load = Load::Items { n: 2, stock, price: Money::ZERO };
        shop.stock(&stock::Command::Load(BatchRecord {
            incarnation: Incarnation(n),
            key: OpId(n.into()),
            seed: 0,
            load,
        }));
    };
    load(1, 5);
    let row = ItemRow {
        sku: "1".into(),
        price: Money::whole(1),
        if_version: None,
        adjustment: None,
        ..Default::default()
    }
    .into();
    shop.stock(&stock::Command::Put { key: OpId(77), row });
    load(2, 9);
    assert_eq!((shop.units("0"), shop.units("1"), shop.findings()), ((9, 0), (5, 0), vec![]));
}

#[test]
fn a_cut_waits_for_its_deliveries_and_the_report_counts_a_hold_when_it_is_paid() {
    let shop = Shop::new();
    (1..=2).for_each(|n| shop.buy(n, HOLD));
    shop.buy(3, Terms::Wallet);
    shop.capture(1);
    shop.restock(1, "a");
    assert_eq!((shop.findings(), shop.units("pen")), (vec![], (5, 2)));
    let (report, _) =
        now(report::report(&shop, LedgerTime(0)..LedgerTime(u64::MAX), None, |_, _| {})).unwrap();
    let sums = [report.sales.sold, report.external.sold, report.external.refunded];
    assert_eq!((sums, report.units), ([12, 6, 3].map(Money::whole), 4));
}

#[test]
fn a_doubled_delivery_fails_its_item() {
    let shop = Shop::new();
    shop.buy(1, Terms::Wallet);
    shop.restock(1, "a");
    let deliveries = shop.payment.borrow().0.outbox().each().flat_map(|(_, queue)| queue.clone()).collect();
    shop.stock(&stock::Command::Deliver { payment: ShardNo(0), deliveries });
    // Stock forgets which deliveries it has applied, and so will apply this one again.
    shop.stock
        .borrow_mut()
        .offline(|state| state.scan(b"d").into_iter().for_each(|(key, _)| state.delete(key)));
    let findings = shop.findings();
    assert!(matches!(&findings[..], [it] if it.starts_with("item pen: ")), "{findings:?}");
}

#[test]
fn an_order_that_is_placed_twice_fails_its_customer() {
    let shop = Shop::new();
    shop.buy(1, Terms::Wallet);
    // Payment forgets the order.
    shop.payment
        .borrow_mut()
        .offline(|state| state.scan(b"s").into_iter().for_each(|(key, _)| state.delete(key)));
    shop.buy(1, Terms::Wallet);
    shop.restock(1, "a");
    assert_eq!(shop.findings()[0], "customer ann: order o1: it is placed twice");
}

#[test]
fn held_units_without_a_hold_fail_their_item_though_all_entries_agree() {
    let shop = Shop::new();
    shop.buy(1, HOLD);
    let set_held = |held| {
        let Replica(stock, state) = &mut *shop.stock.borrow_mut();
        stock.set_held(state, &"pen".into(), held);
    };
    set_held(5);
    assert_eq!(shop.findings(), ["item pen: 5 units are held, and its open holds have 2"]);
    set_held(2);
    assert_eq!(shop.findings(), [""; 0]);
}

#[test]
fn a_trim_does_not_hide_the_units_of_a_lost_hold() {
    let shop = Shop::new();
    shop.buy(1, HOLD);
    shop.payment
        .borrow_mut()
        .offline(|state| state.scan(b"s").into_iter().for_each(|(key, _)| state.delete(key)));
    shop.advance(2_000);
    now(trim::trim(&shop, LedgerTime(2_000), |_, _| {})).unwrap();
    assert_eq!(shop.findings(), ["item pen: 2 units are held, and its open holds have 0"]);
}

#[test]
fn holds_that_begin_or_end_after_the_cut_raise_no_alarm() {
    let shop = Shop::new();
    (1..=3).for_each(|n| shop.buy(n, HOLD));
    let settled = now(Settled::take(&shop)).unwrap();
    shop.capture(1);
    shop.deliver();
    // The next two releases and the new hold are decided by payment, but do not reach stock.
    (2..=3).for_each(|n| _ = shop.payment(&payment::Command::Release(at(n))));
    shop.place(4, HOLD);
    let verdict = now(audit::audit_cut(&shop, settled, &mut |_, _| {})).unwrap();
    assert!(verdict.is_clean(), "{verdict:?}");
}

#[test]
fn a_cut_whose_entries_are_trimmed_meanwhile_is_not_read_with_a_gap() {
    /// Trims the ledger right after each cut.
    struct Trimming(Shop);

    impl Cluster for Trimming {
        fn shards(&self) -> u16 {
            1
        }
        async fn ask(&self, shard: Shard, op: LedgerOp) -> Result<LedgerAnswer> {
            self.0.ask(shard, op).await
        }
        async fn pause(&self) {}
        async fn cut(&self) -> Result<cut::Cut> {
            let cut = self.0.cut().await?;
            trim::trim(&self.0, cut.time, |_, _| {}).await.map(|_| cut)
        }
    }

    let shop = Trimming(Shop::new());
    shop.0.advance(2_000);
    let (report, _) =
        now(report::report(&shop, LedgerTime(0)..LedgerTime(u64::MAX), None, |_, _| {})).unwrap();
    assert_eq!(report.trimmed, LedgerTime(2_000));
    shop.0.advance(3_000);
    assert!(matches!(now(Settled::take(&shop)), Err(Error::Trimmed(_))));
}
