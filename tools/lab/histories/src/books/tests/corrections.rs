//! Histories of one order with one unit, which is bought, shipped and corrected.

use super::*;
use kassa_contract::currency::Currency;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::orders::{
    Correction, CorrectionRequest, Line, Locator, Order, OrderName, Payment, Purchase, PurchaseLine, Refund,
    RefundRequest, Shipment, ShipmentRequest, Void,
};
use kassa_contract::v1::V1Answer;

fn name() -> OrderName {
    OrderName { customer: "owner".into(), id: "1".into() }
}

fn order(version: u64, shipments: Vec<Shipment>, refunds: Vec<Refund>) -> Outcome {
    let lines =
        vec![Line { sku: "item".into(), quantity: 1, unit_price: PRICE, stock: true, ..Line::default() }];
    let (state, payment) = (OrderState::Paid, Some(Payment::Wallet));
    let placed = Order { name: name(), state, payment, lines, total: PRICE, ship: true, ..Order::default() };
    Outcome::Done(V1Answer::Order(Order { version, shipments, refunds, ..placed }).into())
}

/// Version 2 of the order has a shipment or a refund, which later versions have voided.
fn void_at(version: u64) -> Option<Void> {
    (version > 2).then(|| Void { time: LedgerTime(0), version, reason: String::new() })
}

fn shipped(version: u64) -> Outcome {
    order(
        version,
        vec![Shipment { lines: vec![(0, 1)], voided: void_at(version), ..Default::default() }],
        vec![],
    )
}

fn refunded(version: u64) -> Outcome {
    order(version, vec![], vec![Refund { amount: PRICE, voided: void_at(version), ..Default::default() }])
}

fn refused(why: Declined) -> Outcome {
    Outcome::Refused(why.into())
}

fn bought() -> Asked {
    let lines = vec![PurchaseLine { sku: "item".into(), quantity: 1, stock: true, ..Default::default() }];
    let purchase = Purchase { name: name(), lines, ship: true, ..Default::default() };
    (3, 4, V1Op::Purchase(purchase.into()).into(), order(1, vec![], vec![]))
}

fn ship(call: u64, ret: u64, if_version: Option<u64>, told: Outcome) -> Asked {
    let asked = ShipmentRequest { if_version, ..Default::default() };
    (call, ret, V1Op::Ship(Locator::Name(name()), asked).into(), told)
}

fn correct(call: u64, correction: Correction, told: Outcome) -> Asked {
    let asked = CorrectionRequest { id: "".into(), correction, if_version: None, actor: None };
    (call, call + 1, V1Op::Correct(Locator::Name(name()), asked).into(), told)
}

fn void_shipment(call: u64, version: u64) -> Asked {
    correct(call, Correction::VoidShipment { reason: String::new() }, shipped(version))
}

#[test]
fn an_invalid_amount_may_be_refused_although_the_order_id_is_taken() {
    let second_purchase = |discount, why| {
        let purchase = Purchase {
            name: name(),
            lines: vec![PurchaseLine { sku: "item".into(), quantity: 1, ..Default::default() }],
            currency: Currency::parse("EUR"),
            decimals: 2,
            discount: Money::parse(discount).unwrap(),
            ..Default::default()
        };
        wrongs(&[bought(), (5, 6, V1Op::Purchase(purchase.into()).into(), refused(why))])
    };
    let bad_amount = || Declined::BadAmount { pointer: "/discount".into(), why: String::new() };
    assert_eq!(second_purchase("0.005", bad_amount()), 0);
    assert_eq!(second_purchase("0.005", Declined::IdReused), 0);
    assert_eq!(second_purchase("0.05", bad_amount()), 1, "five cents are a valid amount");
}

#[test]
fn a_shipment_is_voided_once_and_its_late_copy_is_refused() {
    let then = |last| wrongs(&[bought(), ship(5, 6, None, shipped(2)), void_shipment(7, 3), last]);
    assert_eq!(then(ship(9, 10, None, refused(Declined::ShipmentVoided))), 0);
    assert_eq!([2, 3].map(|version| then(ship(9, 10, None, shipped(version)))), [1, 1]);
    assert_eq!([3, 4].map(|version| then(void_shipment(9, version))), [0, 1]);
    assert_eq!([4, 5].map(|stock| then(has_stock(LAST, stock))), [0, 1], "the unit is not for sale");
}

#[test]
fn a_shipment_may_be_voided_before_its_client_has_an_answer() {
    let asked = |ret| [bought(), ship(5, ret, None, refused(Declined::ShipmentVoided)), void_shipment(7, 3)];
    assert_eq!((wrongs(&asked(9)), wrongs(&asked(6))), (0, 1));
}

#[test]
fn only_a_repeat_ignores_its_version() {
    let stale = |told| ship(5, 8, Some(7), told);
    assert_eq!(wrongs(&[bought(), stale(refused(Declined::VersionMismatch(1)))]), 0);
    assert_eq!(wrongs(&[bought(), stale(shipped(2))]), 1);
    let with_fitting = |call| wrongs(&[bought(), stale(shipped(2)), ship(call, 10, Some(1), shipped(2))]);
    assert_eq!((with_fitting(6), with_fitting(9)), (0, 1));
}

#[test]
fn a_void_takes_a_refund_out_of_the_wallet() {
    let asked = RefundRequest { amount: Some(PRICE), ..Default::default() };
    let refund: Asked = (5, 6, V1Op::Refund(Locator::Name(name()), asked).into(), refunded(2));
    let void = |told| correct(7, Correction::VoidRefund { reason: String::new() }, told);
    let with = |told, credit| wrongs(&[bought(), refund.clone(), void(told), has_credit(LAST, credit)]);
    assert_eq!((with(refunded(3), 6), with(refunded(3), 10)), (0, 1));
    assert_eq!(with(Outcome::Refused(Refusal::InsufficientCredit), 10), 1);
}
