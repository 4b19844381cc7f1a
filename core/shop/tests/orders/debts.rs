//! Compares random histories of invoices, payments, refunds, failures and voids with a [`model`]. A failure names its seed.

mod model;

use crate::commands::play;
use crate::shop::Shop;
use kassa_contract::ledger::{LedgerAnswer, LedgerOp, LedgerTime};
use kassa_contract::level::Level;
use kassa_contract::money::{Money, SignedMoney};
use kassa_contract::orders::{Order, PAYMENTS_MAX, Ref, Via};
use kassa_contract::search::{Awaited, OrderIndex, SortKey};
use kassa_shop::ledger::Change;
use model::{Books, Step};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;

const SEEDS: u64 = 500;
const STEPS: u64 = 16;
const DAY_SECONDS: u64 = 86_400;

#[test]
fn random_histories_agree_with_the_model() {
    let mut seen = BTreeSet::new();
    for seed in 0..SEEDS {
        println!("seed {seed}");
        play_history(&mut ChaCha8Rng::seed_from_u64(seed), &mut seen);
    }
    let kinds = ["fail", "pay", "refund", "settle", "void"];
    let expected = kinds.iter().flat_map(|kind| [(*kind, false), (*kind, true)]);
    assert_eq!(seen, expected.collect(), "each kind of step is both taken and refused");
}

/// `seen` gains each kind of step, and whether it was taken.
fn play_history(rng: &mut ChaCha8Rng, seen: &mut BTreeSet<(&str, bool)>) {
    let (mut shop, mut gift, total) = (Shop::new(), rng.random_range(20..40), rng.random_range(1..=20));
    let (from_wallet, currency) =
        (rng.random_range(0..=total) * rng.random_range(0..2), pick(&["", "currency=JPY"], rng));
    let (terms, from_wallet, by_card) = match rng.random_range(0..5) {
        0 => ("wallet".to_owned(), total, 0),
        1 | 2 => (format!("invoice wallet_amount={from_wallet}"), from_wallet, 0),
        _ => (format!("wallet_amount={from_wallet}"), from_wallet, total - from_wallet),
    };
    play(
        &mut shop,
        &format!("(deposit {gift} {currency})\n(buy a '1 fee price={total} no_stock' {terms} {currency})"),
    );
    let mut books =
        Books { price: total, balance: gift - from_wallet, from_wallet, by_card, ..Books::default() };
    for number in 0..STEPS {
        if rng.random_bool(0.1) {
            play(&mut shop, &format!("(wait_until {})", number * DAY_SECONDS / 4));
        }
        // The customer spends the wallet's money elsewhere, so that a payment or a void may lack it.
        if rng.random_bool(0.1) {
            play(
                &mut shop,
                &format!("(buy b{number} '1 fee price={} no_stock' wallet {currency})", books.balance),
            );
            gift -= std::mem::take(&mut books.balance);
        }
        let step = draw_step(&books, rng);
        let (kind, command) = command_of(step, books.refunds.len());
        let (is_taken, expected) = (!play(&mut shop, &command).contains("refused"), books.after(step));
        assert_eq!(is_taken, expected.is_some(), "{step:?} after {books:?}");
        seen.insert((kind, is_taken));
        books = expected.unwrap_or(books);
        compare(&mut shop, &books, gift);
    }
    if books.outstanding() != 0 {
        let last = Step::Pay { amount: books.outstanding(), via: Via::Other, reference: 0 };
        play(&mut shop, &format!("({})", command_of(last, 0).1));
        compare(&mut shop, &books.after(last).expect("one payment settles any order"), gift);
    }
    check_restored_sums(&mut shop);
}

fn pick<T: Copy>(choices: &[T], rng: &mut ChaCha8Rng) -> T {
    *choices.choose(rng).expect("there is a choice")
}

/// Many amounts are at a bound, or just beyond one.
fn draw_step(books: &Books, rng: &mut ChaCha8Rng) -> Step {
    let held = books.price - books.outstanding();
    let bounds = [books.outstanding(), books.price, books.by_card, books.withdrawn, books.credited, held];
    let near_bound = pick(&bounds, rng).abs() + pick(&[0, 0, 1], rng);
    let amount = if rng.random_bool(0.5) { near_bound.max(1) } else { rng.random_range(1..8) };
    let reference = rng.random_range(0..3);
    match rng.random_range(0..10) {
        0 | 1 if !books.refunds.is_empty() => Step::Fail(rng.random_range(0..books.refunds.len())),
        2 if !books.refunds.is_empty() => Step::Void(rng.random_range(0..books.refunds.len())),
        0..5 => Step::Refund { amount, to_wallet: rng.random_bool(0.25) },
        5 => Step::Settle { amount, reference },
        _ => {
            let via = pick(&[Via::Provider, Via::Wallet, Via::Other], rng);
            Step::Pay { amount: amount * pick(&[1, -1], rng), via, reference }
        }
    }
}

/// The step's kind, and its command in the language of the scripts. A new refund gets the id `refunds`.
fn command_of(step: Step, refunds: usize) -> (&'static str, String) {
    match step {
        Step::Refund { amount, to_wallet } => (
            "refund",
            format!("refund a amount={amount} id={refunds} {}", if to_wallet { "to_wallet" } else { "" }),
        ),
        Step::Settle { amount, reference } => {
            ("settle", format!("refund a amount={amount} id={refunds} settled reference={reference}"))
        }
        Step::Pay { amount, via, reference } => {
            ("pay", format!("pay a '{amount}' {} reference={reference}", <&str>::from(via)))
        }
        Step::Fail(id) => ("fail", format!("fail a {id}")),
        Step::Void(id) => ("void", format!("void_refund a {id}")),
    }
}

fn whole(amount: impl Into<SignedMoney>) -> i64 {
    amount.into().to_string().parse().expect("the amount is whole")
}

fn order(shop: &mut Shop) -> Order {
    shop.orders().into_iter().find(|order| order.name.id.as_str() == "a").expect("the order exists")
}

/// `gift` is what the wallet would have without this order.
fn compare(shop: &mut Shop, books: &Books, gift: i64) {
    let order = order(shop);
    let balance = whole(shop.wallet().balance(order.currency));
    assert_eq!((whole(order.outstanding()), balance), (books.outstanding(), books.balance));
    assert_eq!(order.refunds.len(), books.refunds.len());
    for (refund, it) in order.refunds.iter().zip(&books.refunds) {
        let parts = refund.parts(order.payment);
        assert_eq!(
            [parts.wallet, parts.external, parts.settled, parts.unpaid].map(whole),
            [it.wallet, it.external, it.settled, it.offset]
        );
        assert_eq!((refund.failed.is_some(), refund.voided.is_some()), (it.has_failed, it.is_voided));
    }
    assert_eq!(order.paid_at(), Some(order.created_at));

    // What the customer has parted with, by the real wallet and by what the shop was told to move.
    let by_card = order.standing_refunds().map(|it| whole(it.parts(order.payment).through_provider()));
    let recorded = order.payments.iter().filter(|it| it.via != Via::Wallet).map(|it| whole(it.amount));
    let paid = gift - balance + whole(order.external_amount()) - by_card.sum::<i64>() + recorded.sum::<i64>();
    assert_eq!(paid + whole(order.outstanding()), whole(order.total) - whole(order.refunded()));

    let postings = shop.payment.postings();
    let deltas = postings.iter().map(|posting| {
        if let Change::Placed(order) = &posting.change {
            order.outstanding()
        } else if let Change::Decided(decision) = &posting.change {
            decision.outstanding_delta()
        } else {
            SignedMoney::ZERO
        }
    });
    assert_eq!(deltas.sum::<SignedMoney>(), order.outstanding(), "the entries explain what is outstanding");
    assert_eq!(listed(shop), Vec::from_iter((books.outstanding() != 0).then(|| Ref::of(&order.name))));
}

fn listed(shop: &mut Shop) -> Vec<Ref> {
    let index = OrderIndex::Open(Awaited::Money);
    let answer = shop.read_payment(LedgerOp::Index { index, after: SortKey::MIN, limit: 9 });
    let LedgerAnswer::Index { keys, .. } = answer else { panic!("unexpected {answer:?}") };
    keys.iter().map(SortKey::order).collect()
}

/// A restore has only the orders' last records, and must give each day the sums that it had.
fn check_restored_sums(shop: &mut Shop) {
    let mut restored = Shop::new();
    for order in shop.orders() {
        restored.payment.machine.index_restored(&mut restored.payment.state, Ref::of(&order.name), &order);
    }
    let days = LedgerOp::Days((0..=STEPS / 4).map(|day| LedgerTime(day * DAY_SECONDS * 1_000)).collect());
    assert_eq!(restored.read_payment(days.clone()), shop.read_payment(days));
}

#[test]
fn an_order_with_all_its_payments_can_still_be_settled() {
    let mut shop = Shop::new();
    play(
        &mut shop,
        &format!("(buy a '1 fee price=100 no_stock' invoice)\n(pay a 1 other times={PAYMENTS_MAX})"),
    );
    assert!(play(&mut shop, "pay a 35 other").contains("TooManyPayments"));
    play(&mut shop, "(pay a 36 other)");
    assert!(play(&mut shop, "pay a 1 other").contains("TooManyPayments"));
    play(&mut shop, "(refund a amount=10)\n(pay a '-10' wallet)");
    assert_eq!((order(&mut shop).outstanding(), shop.wallet().credit), (SignedMoney::ZERO, Money::whole(10)));
}

#[test]
fn only_an_order_that_has_had_a_debt_needs_level_7() {
    for (purchase, step, level) in [
        ("wallet_amount=2", "refund a amount=9 id=r", 3),
        ("", "refund a amount=9 settled id=r", 4),
        ("invoice", "refund a amount=0 id=r", 7),
        ("", "refund a amount=9 id=r)\n(fail a r", 7),
        ("wallet", "pay a 1 other", 7),
    ] {
        let mut shop = Shop::new();
        play(&mut shop, &format!("(deposit 9)\n(buy a '1 fee price=9 no_stock' {purchase})\n({step})"));
        assert_eq!(order(&mut shop).level(), Level(level), "{purchase}, {step}");
    }
}
