//! The life of an order, played on the real state machines of payment and stock.
//!
//! Begin with `scripts/`. Each script states rules in prose, and shows commands with their results.
//! `UPDATE_GOLDENFILES=1` rewrites the results, but cannot approve a loss: money and units are counted after every command.
//!
//! # Layout
//! - [`commands`] is the language of the scripts, and [`show`] prints their results.
//! - [`shop`] connects one payment shard to one stock shard, and [`conservation`] has the checks.
//! - [`properties`] plays random scripts, and [`refund_tax`] plays the cases that the office shares.
//! - [`rates`] compares random orders with rates, and their refunds, with a model in exact fractions.
//! - [`debts`] compares random invoices, payments and failed refunds with a model of running balances.
//! - [`corrections`] and [`staff`] check what scripts do not show: sums, indexes, actors and levels.

mod commands;
mod conservation;
mod corrections;
mod debts;
mod properties;
mod rates;
mod refund_tax;
mod shop;
mod show;
mod staff;

use commands::play;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::orders::{OrderName, Purchase, PurchaseLine};
use kassa_shop::machine::{Effect, Sharded};
use kassa_shop::payment::{Command, Query};
use shop::{CUSTOMER, Shop};

macro_rules! scripts {
    ($($name:ident),*) => {$(
        #[test]
        fn $name() -> std::io::Result<()> {
            goldenscript::run(&mut Shop::new(), concat!("tests/orders/scripts/", stringify!($name)))
        }
    )*};
}

scripts!(
    basket_to_door,
    currencies,
    discounts_and_tax,
    tax_rates,
    gift_cards,
    refund_rates,
    shipping,
    extending,
    replacing,
    wallet_part,
    flash_sale,
    locations,
    bounds,
    chargebacks,
    voids,
    invoices,
    disputes
);

#[test]
fn an_order_with_4096_shipped_or_refunded_lines_still_gives_up_its_other_units() {
    for (command, refusal) in [("ship a", "TooManyShipments"), ("refund a unshipped", "TooManyRefunds")] {
        let mut shop = Shop::new();
        play(&mut shop, "(item mug price=1)\n(add mug 5000)\n(buy a '5000 mug' ship)");
        play(&mut shop, &format!("({command}{} times=2)", " '1 mug'".repeat(2_048)));
        assert!(play(&mut shop, &format!("{command} '1 mug'")).contains(refusal));
        play(&mut shop, command);
        assert_eq!(shop.stock_accounts()[0].committed, 0);
    }
}

#[test]
fn each_command_of_a_purchase_reads_its_records_once() {
    let mut shop = Shop::new();
    play(&mut shop, "(item mug price=1)\n(add mug 1)\n(item tea price=1)\n(add tea 1)\n(deposit 2)");
    let line =
        |sku: &str| PurchaseLine { sku: sku.into(), quantity: 1, stock: true, ..PurchaseLine::default() };
    let name = OrderName { customer: CUSTOMER.into(), id: "a".into() };
    let purchase = Purchase { name, lines: vec![line("mug"), line("tea")], ..Purchase::default() };
    let stock_reads = shop.stock.reads();
    let reserved = shop.reserve(purchase).unwrap().unwrap();
    let payment_reads = shop.payment.reads();
    shop.decide(reserved).unwrap();
    shop.settle();
    assert_eq!(shop.stock.reads() - stock_reads, 4, "both items, to reserve and to confirm");
    assert_eq!(shop.payment.reads() - payment_reads, 2, "the order and the customer");
}

#[test]
fn a_quorum_read_of_a_wallet_waits_for_an_expiry() {
    let mut shop = Shop::new();
    play(&mut shop, "(deposit 5)\n(buy a '1 fee price=9 no_stock' wallet_amount=5 hold=60)");
    let effect =
        shop.payment.machine.effect(&Command::Expire(LedgerTime(60_000)), &Query::User(CUSTOMER.into()));
    assert!(play(&mut shop, "wait_until 60").contains("wallet: 5"));
    assert_eq!(effect, Effect::Changes);
}
