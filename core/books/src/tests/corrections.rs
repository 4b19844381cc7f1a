//! Continues the story of `commerce` with a settled refund, voids and a late tracking number.

use super::commerce::{EUR, STORY};
use super::forged::{Forged, forge_postings};
use super::orders::at;
use super::*;
use kassa_contract::orders::{Correction, CorrectionRequest, Refund, RefundRequest, Shipment, Void};
use kassa_shop::ledger::{Change, MoveKind, OrderEvent, Posting};
use std::assert_matches;

/// The last refund fits the order's total, its tax and the provider's part only because of the voids.
const CORRECTIONS: [fn(&Shop); 6] = [
    |shop| shop.correct("second", Correction::Track { reference: "1Z9".into() }),
    |shop| shop.correct("returned", Correction::VoidRefund { reason: "failed".into() }),
    |shop| shop.refund_amount("dispute", 2, true),
    |shop| shop.correct("second", Correction::VoidShipment { reason: "still here".into() }),
    |shop| shop.correct("dispute", Correction::VoidRefund { reason: "won".into() }),
    |shop| shop.refund_amount("rest", 16, false),
];

pub fn corrected_story() -> Vec<fn(&Shop)> {
    [&STORY[..], &CORRECTIONS].concat()
}

impl Shop {
    fn correct(&self, id: &str, correction: Correction) {
        let request =
            CorrectionRequest { id: id.into(), correction, if_version: None, actor: Some("packer-2".into()) };
        self.decide(&payment::Command::Correct { order: at(2), request: request.into() });
    }

    fn refund_amount(&self, id: &str, amount: u32, settled: bool) {
        let refund = RefundRequest {
            id: id.into(),
            amount: Some(Money::whole(amount)),
            settled,
            ..Default::default()
        };
        self.decide(&payment::Command::Refund { order: at(2), refund: refund.into() });
    }

    pub(super) fn decide(&self, command: &payment::Command) {
        let outcome = self.payment(command);
        assert_matches!(outcome, payment::Outcome::Decided(_));
    }

    /// The story happens at 1,000 ms, and its corrections at 2,000 ms.
    fn after_corrections() -> Self {
        let shop = Self::after_story();
        shop.advance(2_000);
        shop.play(&CORRECTIONS);
        shop
    }
}

#[test]
fn a_report_counts_voids_at_their_own_time_and_a_settled_refund_as_external() {
    let shop = Shop::after_corrections();
    let report = |from| {
        now(report::report(&shop, LedgerTime(from)..LedgerTime(from + 1_000), None, |_, _| {})).unwrap()
    };
    let ((closed, no_voids), (later, voids)) = (report(1_000), report(2_000));
    assert_eq!((closed.currencies[&EUR].sales.refunded, closed.shipments), (Money::whole(8), 2));
    assert_eq!(no_voids, report::Voids::default());

    let (sums, voided) = (&later.currencies[&EUR], voids.refunds_in(Some(EUR)));
    assert_eq!([sums.sales.refunded, sums.external.refunded, sums.funds_taken], [18, 4, 0].map(Money::whole));
    assert_eq!([voided.amount, voided.external, voided.tax].map(|it| it.to_string()), ["6", "4", "1.5"]);
    assert_eq!(
        (voided.count, voids.shipments, voids.units, later.shipments, later.sales.sales),
        (2, 1, 1, 0, 0)
    );
}

/// The full audit has to name the fault, and an audit of only the corrections' period has to fail too.
fn postings(expected: &str, forge: impl Fn(&mut Posting)) {
    let (forge, period) = (forge_postings(forge), Period { from: Some(LedgerTime(2_000)), to: None });
    let shop = Forged(Shop::after_corrections(), &forge);
    assert_eq!(findings_in(&shop.0, period), [""; 0]);
    let found = findings(&shop);
    assert!(found.iter().any(|it| it.contains(expected)), "{expected:?} is not in {found:#?}");
    assert!(!findings_in(&shop, period).is_empty(), "the period hides {expected:?}");
}

fn events(expected: &str, forge: impl Fn(&mut OrderEvent)) {
    postings(expected, |posting| {
        let Change::Decided(decision) = &mut posting.change else { return };
        forge(&mut decision.event);
    });
}

fn void(version: u64) -> Option<Void> {
    Some(Void { time: LedgerTime(2_000), version, reason: String::new() })
}

#[test]
fn a_forged_settled_refund_is_named() {
    let refund = |expected, id: &str, forge: fn(&mut Refund)| {
        events(expected, |event| {
            if let OrderEvent::Refunded(refund) = event
                && refund.id == id
            {
                forge(refund);
            }
        });
    };
    refund("the provider pays back 1 more than it has taken", "dispute", |it| it.amount = Money::whole(3));
    refund("a new refund is already voided", "dispute", |it| it.voided = void(1));
    refund("a settled refund pays the wallet", "rest", |it| it.settled = true);
}

#[test]
fn a_forged_void_of_a_refund_is_named() {
    let voids = |expected, forge: fn(&mut Refund)| {
        events(expected, |event| {
            let OrderEvent::RefundVoided(refund) = event else { return };
            forge(refund);
        });
    };
    voids("its entry of version 9 does not continue", |it| it.voided = None);
    voids("its entry of version 9 does not continue", |it| it.voided = void(8));
    voids("an unknown refund is voided", |it| it.id = "other".into());
    voids("a refund is voided twice", |it| it.id = "returned".into());
    voids("a void differs from its refund", |it| it.amount = Money::whole(5));
    voids("a void differs from its refund", |it| it.tax = Money::ZERO);
    voids("a void differs from its refund", |it| it.settled = false);
    postings("changes 38 EUR by -2, and shows 38", |it| {
        if it.actor.is_some() {
            it.currency_balance = Money::whole(38);
        }
    });
}

#[test]
fn a_forged_void_of_a_shipment_is_named() {
    let voids = |expected, forge: fn(&mut Shipment)| {
        events(expected, |event| {
            let OrderEvent::ShipmentVoided(shipment) = event else { return };
            forge(shipment);
        });
    };
    voids("its entry of version 11 does not continue", |it| it.voided = void(12));
    voids("an unknown shipment is corrected", |it| it.id = "other".into());
    voids("a correction differs from its shipment", |it| it.lines[0].1 = 2);
    // One of the two shipped pens is returned, so only one shipment can be voided.
    let order =
        Payments::find_order(&mut Shop::after_story().payment.borrow_mut().1, &orders::name(2)).unwrap();
    for (shipment, expected) in
        order.shipments.iter().zip(["are returned than were shipped", "a voided shipment is corrected"])
    {
        events(expected, |event| {
            if matches!(event, OrderEvent::ShipmentTracked(_)) {
                *event = OrderEvent::ShipmentVoided(Shipment { voided: void(8), ..shipment.clone() });
            } else if let OrderEvent::ShipmentVoided(second) = event {
                second.tracking = None;
            }
        });
    }
    postings("location pen/north: its entries are of other checkouts or orders", |it| {
        if let Change::Moved { cause, .. } = &mut it.change
            && let MoveKind::Unship(id) = &mut cause.kind
        {
            *id = "first".into();
        }
    });
}

#[test]
fn a_forged_tracking_number_is_named() {
    let trackings = |expected, forge: fn(&mut Shipment)| {
        events(expected, |event| {
            let OrderEvent::ShipmentTracked(shipment) = event else { return };
            forge(shipment);
        });
    };
    trackings("its entry of version 8 does not continue", |it| it.tracking = None);
    trackings("a shipment gets a second tracking number", |it| it.reference = Some("1Z8".into()));
    trackings("a correction differs from its shipment", |it| it.id = "first".into());
}
