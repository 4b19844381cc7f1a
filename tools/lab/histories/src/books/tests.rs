//! Tests that wrong answers are found, both single ones and those that contradict others.

mod corrections;
mod debts;

use super::*;
use crate::shop::{ItemInfo, Key, OrderInfo};
use kassa_contract::money::Money;
use kassa_contract::request::OrderView;
use kassa_protocols::ids::OpId;
use std::collections::BTreeMap;

const HAS: Money = Money::whole(10);
const PRICE: Money = Money::whole(4);
const STOCK: u64 = 5;
/// A request that is sent at this time or later counts as a final read.
const LAST: u64 = 100;

/// A request: the time of its call, the time of its return, its operation and its outcome.
type Asked = (u64, u64, Op, Outcome);

fn wrongs(asked: &[Asked]) -> usize {
    check_answers(&shop(asked), 0).wrong.len()
}

/// Two users with credit, an order of one of them, and an item in stock.
fn shop(asked: &[Asked]) -> Shop {
    let added = |asked: &Asked| if let Op::AddItem { units, .. } = asked.2 { units } else { 0 };
    let mut shop = Shop { users: vec!["owner".into(), "friend".into()], ..Shop::default() };
    shop.items.push(ItemInfo { id: "item".into(), price: PRICE, is_repriced: false });
    shop.orders.push(OrderInfo {
        id: "order".into(),
        user: 0,
        most: BTreeMap::from([(0, asked.iter().map(added).sum())]),
        sealed: false,
        sure: true,
        replaced: false,
        offer: Some(PRICE),
    });
    let funds = |user: &str| {
        let told = Answer::Funds { user: user.into(), credit: HAS };
        (1, 2, Op::AddFunds { user: user.into(), amount: HAS }, Outcome::Done(told))
    };
    let told = Outcome::Done(Answer::Stock { item: "item".into(), stock: STOCK });
    let stocked = (1, 2, Op::AddStock { item: "item".into(), units: STOCK }, told);
    for (call, ret, op, outcome) in [funds("owner"), funds("friend"), stocked].iter().chain(asked) {
        let no = shop.history.len();
        shop.keys.push(Key { id: OpId(0), first: no, done: None, busy: false });
        shop.history.push(Record {
            client: 0,
            op: op.clone(),
            target: shop.target(op),
            key: no,
            call_us: *call,
            ret_us: Some(*ret),
            outcome: Some(outcome.clone()),
            attempts: 1,
            calm: true,
            connected: true,
            repeats: None,
            last: *call >= LAST,
        });
    }
    shop
}

fn view(units: u64, paid: bool) -> Outcome {
    let items = if units == 0 { Vec::new() } else { vec![("item".into(), units)] };
    let total_cost = PRICE.checked_mul(units).expect("a small amount");
    let view = OrderView { order: "order".into(), user: "owner".into(), paid, items, total_cost };
    Outcome::Done(Answer::Order(view))
}

fn added(units: u64) -> Asked {
    (3, 4, Op::AddItem { order: "order".into(), item: "item".into(), units }, view(units, false))
}

fn shown(call: u64, units: u64, paid: bool) -> Asked {
    (call, call + 1, Op::FindOrder("order".into()), view(units, paid))
}

fn checkout(call: u64, ret: u64, outcome: Outcome) -> Asked {
    (call, ret, Op::Checkout("order".into()), outcome)
}

fn charged(units: u64) -> Outcome {
    let total_cost = PRICE.checked_mul(units).expect("a small amount");
    Outcome::Done(Answer::CheckedOut { order: "order".into(), total_cost })
}

fn cancel(call: u64, user: &str, outcome: Outcome) -> Asked {
    (call, call + 1, Op::CancelPayment { user: user.into(), order: "order".into() }, outcome)
}

fn credit(user: &str, credit: u32) -> Outcome {
    Outcome::Done(Answer::Credit { user: user.into(), credit: Money::whole(credit) })
}

fn has_credit(call: u64, credit: u32) -> Asked {
    let told = Answer::User { user: "owner".into(), credit: Money::whole(credit) };
    (call, call + 1, Op::FindUser("owner".into()), Outcome::Done(told))
}

fn has_stock(call: u64, stock: u64) -> Asked {
    let told = Answer::Item { item: "item".into(), stock, price: PRICE };
    (call, call + 1, Op::FindItem("item".into()), Outcome::Done(told))
}

fn pays(call: u64, ret: u64, user: &str) -> Asked {
    let op = Op::PayOrder { user: user.into(), order: "order".into(), amount: PRICE };
    (call, ret, op, credit(user, 6))
}

fn removed(call: u64, ret: u64) -> Asked {
    let told = Outcome::Done(Answer::OrderRemoved("order".into()));
    (call, ret, Op::RemoveOrder("order".into()), told)
}

fn gone() -> Outcome {
    Outcome::Refused(Refusal::OrderNotFound("order".into()))
}

#[test]
fn racing_checkouts_charge_once() {
    let asked =
        |left| [added(1), checkout(5, 9, charged(1)), checkout(5, 9, charged(1)), has_credit(LAST, left)];
    assert_eq!(wrongs(&asked(6)), 0);
    assert_eq!(wrongs(&asked(2)), 1, "charged twice");
    assert_eq!(wrongs(&asked(10)), 1, "never charged");
}

#[test]
fn a_refusal_has_to_be_true() {
    let poor = || checkout(5, 6, Outcome::Refused(Refusal::InsufficientCredit));
    assert_eq!(wrongs(&[added(3), poor()]), 0);
    assert_eq!(wrongs(&[added(2), poor()]), 1, "it costs less than there is");
    let short = || checkout(7, 8, Outcome::Refused(Refusal::OutOfStock("item".into())));
    assert_eq!(wrongs(&[added(2), short()]), 1, "there is more");
    assert_eq!(wrongs(&[added(9), short()]), 0);
    assert_eq!(wrongs(&[checkout(5, 6, gone())]), 1, "nobody removed it");
    assert_eq!(wrongs(&[removed(3, 4), checkout(5, 6, gone())]), 0);
}

#[test]
fn a_cancel_gives_back_what_was_paid_once() {
    let asked = |last| {
        let back = cancel(9, "owner", credit("owner", 10));
        [added(1), pays(5, 6, "owner"), checkout(7, 8, charged(1)), back, last]
    };
    let nothing = Outcome::Refused(Refusal::PaymentNotFound);
    assert_eq!(wrongs(&asked(cancel(11, "owner", nothing))), 0);
    assert_eq!(wrongs(&asked(cancel(11, "owner", credit("owner", 14)))), 1);
    assert_eq!(wrongs(&asked(shown(LAST, 1, true))), 1, "it shows as paid");
    assert_eq!(wrongs(&asked(shown(LAST, 1, false))), 0);
}

#[test]
fn an_item_is_not_oversold() {
    let subtracted = |units, stock| {
        let told = Outcome::Done(Answer::Stock { item: "item".into(), stock });
        (5, 9, Op::SubtractStock { item: "item".into(), units }, told)
    };
    let asked = |other| [added(2), checkout(5, 9, charged(2)), other];
    assert_eq!(wrongs(&asked(subtracted(3, 0))), 0);
    assert_eq!(wrongs(&asked(subtracted(4, 0))), 1);
}

#[test]
fn a_reservation_that_came_to_nothing_only_hides_units() {
    let asked = |stock| {
        [added(3), checkout(5, 9, Outcome::Refused(Refusal::InsufficientCredit)), has_stock(6, stock)]
    };
    assert_eq!((wrongs(&asked(5)), wrongs(&asked(2))), (0, 0));
    assert_eq!(wrongs(&asked(6)), 1, "units from nowhere");
    assert_eq!(wrongs(&asked(1)), 1, "more hidden than reserved");
    assert_eq!(wrongs(&[has_stock(LAST, 4)]), 1, "a unit is lost");
}

#[test]
fn a_cancel_lets_the_order_take_its_units_anew() {
    let asked = |stock| {
        let back = cancel(7, "owner", credit("owner", 10));
        [added(1), checkout(5, 6, charged(1)), back, checkout(9, 10, charged(1)), has_stock(LAST, stock)]
    };
    assert_eq!(wrongs(&asked(3)), 0);
    assert_eq!(wrongs(&asked(4)), 1);
}

#[test]
fn all_pods_say_the_same_in_the_end() {
    assert_eq!(wrongs(&[shown(LAST, 0, false), shown(LAST + 1, 0, false)]), 0);
    let two = [has_credit(LAST, 10), has_credit(LAST, 9)];
    assert_eq!(wrongs(&two), 2, "and one of them is not linearizable");
}

#[test]
fn what_came_in_is_there_or_was_sold() {
    let wrong = |credit, stock| {
        let told = Outcome::Done(Answer::PaymentStatus(true));
        let status = Op::PaymentStatus { user: "owner".into(), order: "order".into() };
        let asked = [
            added(1),
            checkout(5, 6, charged(1)),
            has_credit(LAST, credit),
            has_stock(LAST, stock),
            shown(LAST, 1, true),
            (LAST, LAST + 1, status, told),
        ];
        let mut report = Report::default();
        sums::check(&shop(&asked), &mut report);
        // The other user was not read back.
        assert_eq!(report.sums, 2);
        report.wrong.len()
    };
    assert_eq!((wrong(6, 4), wrong(5, 4), wrong(6, 5), wrong(10, 5)), (0, 1, 1, 2));
}

#[test]
fn what_another_user_paid_for_an_order_outlives_it() {
    let back = || credit("friend", 10);
    let asked = |outcome| [pays(3, 4, "friend"), removed(5, 6), cancel(7, "friend", outcome)];
    assert_eq!(wrongs(&asked(back())), 0);
    assert_eq!(wrongs(&asked(gone())), 1, "the money is lost");
    assert_eq!(wrongs(&[removed(3, 4), cancel(5, "friend", gone())]), 0);
    assert_eq!(wrongs(&[cancel(5, "friend", gone())]), 1, "nobody removed it");
}

#[test]
fn nobody_pays_for_an_order_that_was_removed_before() {
    assert_eq!(wrongs(&[removed(3, 8), pays(7, 10, "friend")]), 0, "both at once");
    assert_eq!(wrongs(&[removed(3, 4), pays(7, 10, "friend")]), 1);
}

#[test]
fn an_order_never_shows_what_it_was_before() {
    assert_eq!(wrongs(&[added(2), shown(5, 2, false)]), 0);
    assert_eq!(wrongs(&[added(2), shown(3, 0, false)]), 0, "both at once");
    assert_eq!(wrongs(&[added(2), shown(5, 0, false)]), 1);
    assert_eq!(wrongs(&[shown(1, 2, false), added(2)]), 1, "before it was asked for");
}
