//! Tests that each kind of new format is found, also inside older ones.

use super::*;
use kassa_contract::items::Listing;
use kassa_contract::ledger::{Balance, Chain, LedgerOp, LedgerTime};
use kassa_contract::money::Money;
use kassa_contract::orders::{
    Locator, Order, OrderName, Payment, Purchase, PurchaseLine, Refund, Shipment, Terms, Via,
};
use kassa_contract::request::{Op, Outcome};
use kassa_contract::search::{Awaited, OrderIndex};
use kassa_contract::v1::{Declined, V1Op};
use kassa_node::CallKind;
use kassa_protocols::ids::{Incarnation, PodId};
use kassa_shop::ledger::{Body, Change, Decision, Move, MoveKind, OrderEvent, Posting};
use kassa_shop::machine::encode;

fn first_level(reads: impl Fn(&Formats) -> bool) -> u8 {
    RELEASED.iter().find(|formats| reads(formats)).map_or(Level::HIGHEST.0, |formats| formats.level)
}

fn level_of(value: &impl Serialize) -> u8 {
    first_level(|formats| formats.has(value))
}

#[test]
fn requests_and_refusals_have_their_levels() {
    let of_purchase = |purchase: Purchase| level_of(&Op::from(V1Op::Purchase(purchase.into())));
    let lines = vec![PurchaseLine { limit: Some(1), ..PurchaseLine::default() }];
    assert_eq!(of_purchase(Purchase::default()), 2);
    assert_eq!(of_purchase(Purchase { ship: true, ..Purchase::default() }), 3);
    assert_eq!(of_purchase(Purchase { lines, ..Purchase::default() }), 3);

    let ship = Op::from(V1Op::Ship(Locator::Name(OrderName::default()), Default::default()));
    assert_eq!(level_of(&ship), 3);
    assert_eq!(level_of(&ship.with_actor(&"packer-2".into())), 4);
    assert_eq!(level_of(&Op::Ledger(Shard::CLUSTER, LedgerOp::Voids(Vec::new()))), 4);
    assert_eq!(level_of(&CallKind::Cluster(cluster::Command::Zone { pod: PodId(0), zone: None })), 4);
    assert_eq!(level_of(&Op::Lookup(Module::Stock, [].into())), 5);
    assert_eq!(of_purchase(Purchase { tax_region: Some("FR".into()), ..Purchase::default() }), 6);
    let terms = Terms::Invoice { reference: None, due_at: None };
    assert_eq!(of_purchase(Purchase { terms, ..Purchase::default() }), 7);
    assert_eq!(level_of(&crate::holds::payment("a", 1, Via::Other)), 7);
    assert_eq!([Awaited::Shipment, Awaited::Money].map(|it| level_of(&OrderIndex::Open(it))), [3, 7]);

    let refusals = [Declined::StockBehind, Declined::TooManyLocations, Declined::RefundNotFound];
    assert_eq!(refusals.map(|why| level_of(&Outcome::Refused(why.into()))), [2, 3, 4]);
}

#[test]
fn entries_in_a_page_have_their_levels() {
    let of_change = |change| {
        let balance = Balance::Wallet { incarnation: Incarnation(0), credit: Money::ZERO, kept: true };
        let body = Body::Posting(Posting::after(&"a".into(), Chain::default(), balance, change));
        let entry = postcard::to_vec(&ledger::Entry { time: LedgerTime(1), body }).unwrap();
        first_level(|formats| formats.has_stored(Module::Payment, PAGES, &encode(&entry)))
    };
    let of_move = |kind| of_change(Change::Moved { cause: Move::recovery(kind), units: 1, left: 0 });
    assert_eq!([MoveKind::Sell, MoveKind::Commit, MoveKind::Unship("s".into())].map(of_move), [2, 3, 4]);

    let of_event = |event| of_change(Change::Decided(Decision::about(&Order::default(), event).into()));
    assert_eq!(of_event(OrderEvent::Refunded(Refund::default())), 2);
    assert_eq!(of_event(OrderEvent::Extended(LedgerTime(2))), 3);
    assert_eq!(of_event(OrderEvent::Refunded(Refund { settled: true, ..Refund::default() })), 4);
    assert_eq!(of_event(OrderEvent::ShipmentVoided(Shipment::default())), 4);
    assert_eq!(
        of_event(OrderEvent::Refunded(Refund { taxes: vec![Default::default()], ..Refund::default() })),
        6
    );
    assert_eq!(of_event(OrderEvent::Refunded(Refund { offset: Money::whole(1), ..Refund::default() })), 7);
    assert_eq!(of_event(OrderEvent::RefundFailed(Refund::default())), 7);
    assert_eq!(
        of_change(Change::Placed(Order { payment: Some(Payment::Invoice), ..Order::default() }.into())),
        7
    );

    assert_eq!(of_change(Change::Placed(Order { ship: true, ..Order::default() }.into())), 3);
    assert_eq!(of_change(Change::Listed(Box::default())), 3);
    assert_eq!(of_change(Change::Listed(Listing { name: "Mug".to_owned(), ..Listing::default() }.into())), 4);
}
