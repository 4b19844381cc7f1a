//! Tests of a cart's charges. A charge that a coordinator has proposed is checked again when it is applied.

use super::*;
use crate::receipt::ReceiptLine;
use kassa_protocols::ids::{Ballot, Module, PodId, Shard};
use kassa_protocols::tables::State;
use kassa_protocols::time::ShardTime;
use std::sync::Arc;

/// A payment shard with one user, who has a credit of 10.
struct Shop {
    payments: Payments,
    state: State,
}

impl Shop {
    fn new() -> Self {
        let state = State::new(Shard { module: Module::Payment, no: ShardNo(0) }, None, Arc::new(()));
        let mut shop = Self { payments: Payments::default(), state };
        shop.run(&Command::CreateUser { user: user() });
        shop.run(&Command::AddFunds { key: OpId(1), user: user(), amount: Money::whole(10) });
        shop
    }

    fn run(&mut self, command: &Command) -> Outcome {
        self.state.time = ShardTime(1_000);
        self.payments.execute(command, &mut self.state)
    }

    fn credit(&mut self) -> Money {
        let view = &mut self.state;
        self.payments.user(view, &user()).expect("created").credit
    }
}

fn user() -> UserId {
    "u".into()
}
fn ballot(round: u64) -> Ballot {
    Ballot::new(round, PodId(0))
}
fn txn(round: u64, n: u64) -> TxnId {
    TxnId { shard: ShardNo(0), ballot: ballot(round), n }
}
fn order() -> CartRef {
    CartRef { user: user(), order: "o".into(), incarnation: Incarnation(0) }
}

fn already_paid() -> Outcome {
    Outcome::AlreadyPaid(Money::whole(4))
}

/// The command that charges 4 for one unit, with the given idempotency key and transaction.
fn charge(key: u128, txn: TxnId, generation: Option<TxnId>) -> Command {
    let line = ReceiptLine {
        item: "i".into(),
        incarnation: Incarnation(0),
        units: 1,
        price: Money::whole(4),
        stock_shard: ShardNo(2),
    };
    let total = Money::whole(4);
    let receipt = Receipt { txn, generation, lines: vec![line], covered: Vec::new(), total };
    Command::Charge(Charge { key: OpId(key), order: order(), receipt: Box::new(receipt), total: Some(total) })
}

#[test]
fn a_charge_of_lines_that_were_refunded_meanwhile_is_aborted() {
    let mut shop = Shop::new();
    shop.run(&charge(2, txn(1, 1), None));
    shop.run(&Command::Cancel { key: OpId(3), order: order() });
    assert_eq!(shop.credit(), Money::whole(10));
    assert_eq!(shop.run(&charge(4, txn(1, 2), None)), Outcome::Aborted);
    let charged = shop.run(&charge(4, txn(1, 3), Some(txn(1, 1))));
    assert_eq!(charged, Outcome::Charged(Money::whole(4)));
}

#[test]
fn a_key_finds_its_charge_even_after_the_cancel() {
    let mut shop = Shop::new();
    shop.run(&charge(2, txn(1, 1), None));
    shop.run(&Command::Cancel { key: OpId(3), order: order() });
    for again in [charge(2, txn(1, 2), Some(txn(1, 1))), Command::Repeat { key: OpId(2), order: order() }] {
        assert_eq!(shop.run(&again), Outcome::AlreadyPaid(Money::whole(4)));
    }
    assert_eq!(shop.credit(), Money::whole(10));
}

#[test]
fn an_edit_from_before_a_cancel_is_no_part_of_what_it_opened() {
    let mut shop = Shop::new();
    shop.run(&charge(2, txn(1, 1), None));
    shop.run(&Command::Cancel { key: OpId(3), order: order() });
    let view = &mut shop.state;
    let payments = shop.payments.payments_of(view, &order()).expect("paid");
    let (cancelled, opened) = (ShardTime(1_000), Some(txn(1, 1)));
    let may_edit = |generation, stamp: u64| payments.may_edit(generation, ShardTime(stamp), cancelled);
    assert!(!may_edit(opened, 999), "it may have been refused as the order was paid");
    assert!(!may_edit(opened, 1_000));
    assert!(may_edit(opened, 1_001));
    assert!(may_edit(None, 0), "of a generation that a receipt has closed it is void by itself");
    assert!(!may_edit(Some(txn(1, 2)), 1_001), "payment has not heard of that one here");
    let much_later = ShardTime(3_600_000_000);
    assert!(!payments.may_edit(opened, ShardTime(1_001), much_later), "its keys may be forgotten");
}

#[test]
fn a_cancel_leaves_the_charge_to_be_finished() {
    let mut shop = Shop::new();
    shop.run(&charge(2, txn(1, 1), None));
    shop.run(&Command::Cancel { key: OpId(3), order: order() });
    assert!(shop.payments.unfinished().contains_key(&txn(1, 1)), "its units are sold all the same");
    shop.run(&Command::Finished(vec![txn(1, 1)]));
    assert!(shop.payments.unfinished().is_empty());
}

#[test]
fn a_key_that_acted_on_two_lives_of_a_user_repeats_its_newest_answer() {
    let mut shop = Shop::new();
    let order = CartRef { user: "3".into(), order: "o".into(), incarnation: Incarnation(0) };
    let pay = Command::PayOrder { key: OpId(7), order: order.clone(), amount: Money::whole(5) };
    for incarnation in [1, 2] {
        let load = Load::Users { n: 10, credit: Money::whole(20) };
        let key = OpId(90 + u128::from(incarnation));
        shop.run(&Command::Load(BatchRecord { incarnation: Incarnation(incarnation), key, seed: 0, load }));
        let paid = shop.run(&pay);
        assert_eq!(shop.run(&pay), paid, "a repeat");
    }
    let first = shop.run(&pay);
    shop.run(&Command::Cancel { key: OpId(8), order: order.clone() });
    assert_eq!(shop.run(&pay), first, "a repeat after the cancel pays nothing");
    let view = &mut shop.state;
    assert_eq!(shop.payments.user(view, &"3".into()).expect("in the batch").credit, Money::whole(20));
}

#[test]
fn a_user_pays_what_was_promised_though_a_batch_overwrote_the_order_since() {
    let batch = Load::Orders { n: 10, n_items: 1, n_users: 1, item_price: Money::whole(1) };
    let batch = BatchRecord { incarnation: Incarnation(1), key: OpId(90), seed: 0, load: batch };
    for paid_before in [false, true] {
        let mut shop = Shop::new();
        let order = CartRef { order: "5".into(), ..order() };
        if paid_before {
            shop.run(&Command::PayOrder { key: OpId(3), order: order.clone(), amount: Money::whole(4) });
        }
        let Command::Charge(charge) = charge(2, txn(1, 1), None) else { unreachable!() };
        let prepare = Command::Prepare(Charge { order: order.clone(), ..charge });
        assert_eq!(shop.run(&prepare), Outcome::Prepared);
        shop.run(&Command::Load(batch.clone()));
        assert_eq!(shop.run(&Command::Commit(txn(1, 1))), Outcome::Charged(Money::whole(4)));
        assert_eq!(shop.credit(), Money::whole(6), "paid once; {paid_before}");
        assert!(shop.payments.unfinished().contains_key(&txn(1, 1)));
    }
}

#[test]
fn a_paid_order_does_not_grow_with_those_who_ask_to_check_it_out() {
    let mut shop = Shop::new();
    shop.run(&charge(2, txn(1, 1), None));
    let size = |shop: &mut Shop| shop.state.get(&cart_key(&order())).expect("paid").len();
    assert_eq!(shop.run(&Command::Repeat { key: OpId(100), order: order() }), already_paid());
    let before = size(&mut shop);
    for key in 101..200 {
        assert_eq!(shop.run(&Command::Repeat { key: OpId(key), order: order() }), already_paid());
    }
    assert_eq!(size(&mut shop), before);
    // Even after a cancel, both `Repeat` and `Charge` still find the answers under those idempotency keys.
    shop.run(&Command::Cancel { key: OpId(8), order: order() });
    assert_eq!(shop.run(&Command::Repeat { key: OpId(150), order: order() }), already_paid());
    assert_eq!(shop.run(&charge(150, txn(1, 2), Some(txn(1, 1)))), already_paid());
    assert_eq!(shop.run(&Command::Repeat { key: OpId(999), order: order() }), Outcome::NotPaid);
}

/// The `Prepare` command for the same charge that [`charge`] makes.
fn prepare(key: u128, txn: TxnId) -> Command {
    let Command::Charge(charge) = charge(key, txn, None) else { unreachable!() };
    Command::Prepare(charge)
}

#[test]
fn a_vote_changes_nothing_and_its_commit_is_the_charge() {
    let (mut voted, mut charged) = (Shop::new(), Shop::new());
    assert_eq!(voted.run(&prepare(2, txn(1, 1))), Outcome::Prepared);
    assert_eq!(voted.credit(), Money::whole(10), "nothing is debited before it is decided");
    assert_eq!(voted.payments.prepared()[&txn(1, 1)].shards, [ShardNo(2)]);
    // `Commit` needs only the transaction id, since `Prepare` has stored the charge. So any later leader can propose
    // it.
    let outcome = voted.run(&Command::Commit(txn(1, 1)));
    assert_eq!(outcome, charged.run(&charge(2, txn(1, 1), None)));
    assert_eq!(voted.credit(), charged.credit());
    assert_eq!(voted.payments.unfinished(), charged.payments.unfinished());
    let record = |shop: &mut Shop| shop.state.get(&cart_key(&order()));
    assert_eq!(record(&mut voted), record(&mut charged));
    assert!(voted.payments.prepared().is_empty());
    assert_eq!(voted.run(&Command::Commit(txn(1, 1))), Outcome::Acknowledged, "once");
    assert_eq!(voted.credit(), Money::whole(6));
}

#[test]
fn an_abort_leaves_nothing_of_a_vote() {
    let mut shop = Shop::new();
    shop.run(&prepare(2, txn(1, 1)));
    assert_eq!(shop.run(&Command::Abort(txn(1, 1))), Outcome::Acknowledged);
    assert!(shop.payments.prepared().is_empty() && shop.payments.unfinished().is_empty());
    assert_eq!(shop.run(&prepare(2, txn(2, 1))), Outcome::Prepared);
}

#[test]
fn nothing_changes_a_user_that_is_locked() {
    let mut shop = Shop::new();
    shop.run(&prepare(2, txn(2, 1)));
    let pay = Command::Pay { key: OpId(3), user: user(), amount: Money::whole(7) };
    let close = Command::Close { key: OpId(4), order: order() };
    for late in [pay, close, prepare(5, txn(1, 1))] {
        assert_eq!(shop.run(&late), Outcome::Aborted);
    }
    assert_eq!(shop.run(&Command::Commit(txn(2, 1))), Outcome::Charged(Money::whole(4)));
    assert_eq!(shop.credit(), Money::whole(6));
}

#[test]
fn a_vote_and_its_lock_outlive_the_leader() {
    let mut shop = Shop::new();
    shop.run(&prepare(2, txn(1, 1)));
    shop.payments = Payments::default();
    shop.payments.rebuild(&shop.state);
    assert_eq!(shop.payments.prepared()[&txn(1, 1)].user, user());
    assert_eq!(shop.run(&Command::Commit(txn(1, 1))), Outcome::Charged(Money::whole(4)));
}

#[test]
fn what_was_promised_before_a_batch_is_charged_as_if_before_it() {
    let mut shop = Shop::new();
    let order = CartRef { user: "3".into(), order: "5".into(), incarnation: Incarnation(2) };
    let load = |incarnation, load| {
        let key = OpId(u128::from(incarnation) + 90);
        Command::Load(BatchRecord { incarnation: Incarnation(incarnation), key, seed: 0, load })
    };
    shop.run(&load(1, Load::Users { n: 10, credit: Money::whole(20) }));
    let Command::Prepare(charge) = prepare(2, txn(1, 1)) else { unreachable!() };
    let vote = Command::Prepare(Charge { order: order.clone(), ..charge });
    // A batch of test data overwrites the user between vote and commit. The cart is charged, but the new credit is not
    // debited.
    assert_eq!(shop.run(&vote), Outcome::Prepared);
    shop.run(&load(3, Load::Users { n: 10, credit: Money::whole(30) }));
    assert_eq!(shop.run(&Command::Commit(txn(1, 1))), Outcome::Charged(Money::whole(4)));
    let view = &mut shop.state;
    assert_eq!(shop.payments.user(view, &"3".into()).expect("in the batch").credit, Money::whole(30));
    let paid = shop.payments.payments_of(view, &order).expect("not overwritten");
    assert_eq!(paid.charge().expect("charged").txn, txn(1, 1));
    assert_eq!(paid.payments[0].user_incarnation, Incarnation(1));
}

#[test]
fn of_many_charges_the_record_keeps_the_newest() {
    let mut shop = Shop::new();
    let size = |shop: &mut Shop| shop.state.get(&cart_key(&order())).expect("paid").len();
    let mut sizes = Vec::new();
    let mut generation = None;
    for n in 1..50 {
        let key = u128::from(n) * 10;
        assert_eq!(shop.run(&charge(key, txn(1, n), generation)), Outcome::Charged(Money::whole(4)));
        shop.run(&Command::Cancel { key: OpId(key + 1), order: order() });
        generation = Some(txn(1, n));
        sizes.push(size(&mut shop));
    }
    assert!(sizes[48] < sizes[8] + 16, "{sizes:?}");
    // Every idempotency key is still found, although the older ones have moved from the cart's record to the shard's
    // table.
    for n in 1..50_u64 {
        let key = u128::from(n) * 10;
        assert_eq!(shop.run(&Command::Repeat { key: OpId(key), order: order() }), already_paid(), "{n}");
        let cancelled = Answer::Credit { user: user(), credit: Money::whole(10) };
        let again = shop.run(&Command::Cancel { key: OpId(key + 1), order: order() });
        assert_eq!(again, Outcome::Done(cancelled), "{n}");
    }
}

#[test]
fn a_folded_order_goes_on_from_its_lines_and_nobody_is_charged() {
    let fold = |n, generation| {
        let Command::Charge(Charge { receipt, .. }) = charge(0, txn(1, n), generation) else {
            unreachable!()
        };
        Command::Fold { order: order(), receipt }
    };
    let mut shop = Shop::new();
    shop.run(&Command::PayOrder { key: OpId(2), order: order(), amount: Money::whole(4) });
    assert_eq!(shop.run(&fold(1, None)), Outcome::Acknowledged);
    assert_eq!(shop.run(&fold(2, None)), Outcome::Aborted, "its edits are of an earlier generation");
    assert_eq!(shop.credit(), Money::whole(6));
    // `Fold` has compacted the cart's edits and begun a new generation of edits, so a charge of the old generation is
    // aborted. A charge of the new one uses the money that was paid in advance, and debits nothing more.
    assert_eq!(shop.run(&charge(3, txn(1, 3), None)), Outcome::Aborted);
    let charged = shop.run(&charge(3, txn(1, 4), Some(txn(1, 1))));
    assert_eq!(charged, Outcome::Charged(Money::whole(4)));
    assert_eq!(shop.credit(), Money::whole(6));
    assert_eq!(shop.run(&fold(5, Some(txn(1, 1)))), Outcome::Aborted, "it is paid");
}

#[test]
fn an_edit_that_was_charged_is_known_behind_later_charges() {
    let fold = |n, generation, edit| {
        let Command::Charge(Charge { mut receipt, .. }) = charge(0, txn(1, n), generation) else {
            unreachable!()
        };
        receipt.covered.push(OpId(edit));
        Command::Fold { order: order(), receipt }
    };
    let mut shop = Shop::new();
    shop.run(&fold(1, None, 100));
    shop.run(&fold(2, Some(txn(1, 1)), 101));
    let view = &mut shop.state;
    let known = [100, 101, 102].map(|edit| shop.payments.has_edited(view, &order(), OpId(edit)));
    assert_eq!(known, [true, true, false]);
}
