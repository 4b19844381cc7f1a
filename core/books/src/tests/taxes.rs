//! Tests the audit of an order with rates.

use super::commerce::EUR;
use super::forged::{Forged, forge_postings};
use super::orders::{HOLD, at, name};
use super::*;
use kassa_contract::orders::{Correction, CorrectionRequest, Purchase, PurchaseLine, Refund, RefundRequest};
use kassa_contract::taxes::TaxRate;
use kassa_shop::ledger::{Change, OrderEvent, Posting};

fn rate(percent: &str) -> TaxRate {
    TaxRate::parse(percent).unwrap()
}

/// A hold of 150 with 50 of tax at 50 %, and of 150 at 0 %, is captured. Half is refunded, and after a void, 280.
fn shop() -> Shop {
    let (shop, prices) = (Shop::new(), [100, 150].map(Money::whole).to_vec());
    let line = |percent| PurchaseLine {
        sku: "fee".into(),
        quantity: 1,
        tax_rate: Some(rate(percent)),
        ..Default::default()
    };
    let purchase = Purchase {
        name: name(1),
        lines: ["50", "0"].map(line).into(),
        terms: HOLD,
        currency: Some(EUR),
        decimals: 2,
        tax_region: Some("FR".into()),
        ..Default::default()
    };
    let (purchase, now) = (purchase.into(), LedgerTime(1_000));
    let place =
        payment::ReservedPurchase { purchase, txn: txn(1), shards: Vec::new(), stock_shards: 1, prices, now };
    shop.payment(&payment::Command::Place(place));
    shop.payment(&payment::Command::Capture { order: at(1), reference: None });
    let refund = |id: &str, amount| {
        let refund =
            RefundRequest { id: id.into(), amount: Some(Money::whole(amount)), ..Default::default() };
        shop.payment(&payment::Command::RefundTaxedByLines { order: at(1), refund: refund.into() });
    };
    refund("half", 150);
    let correction = Correction::VoidRefund { reason: "failed".into() };
    let request = CorrectionRequest { id: "half".into(), correction, if_version: None, actor: None };
    shop.payment(&payment::Command::Correct { order: at(1), request: request.into() });
    refund("most", 280);
    shop
}

#[track_caller]
fn postings(expected: &str, forge: impl Fn(&mut Posting)) {
    let found = findings(&Forged(shop(), &forge_postings(forge)));
    assert!(found.iter().any(|it| it.contains(expected)), "{expected:?} is not in {found:#?}");
}

#[test]
fn an_order_with_rates_passes_the_audit_also_after_a_trim() {
    let shop = shop();
    assert_eq!(shop.findings(), [""; 0]);
    shop.advance(100_000);
    let trimmed = now(Settled::as_if_trimmed(&shop, LedgerTime(2_000))).unwrap();
    assert!(now(audit::audit_cut(&shop, trimmed, &mut |_, _| {})).unwrap().is_clean());
}

#[test]
fn a_forged_rate_or_tax_of_a_sale_is_named() {
    let purchases = |expected, forge: fn(&mut Order)| {
        postings(expected, |posting| {
            let Change::Placed(order) = &mut posting.change else { return };
            forge(order);
        });
    };
    purchases("does not follow from their rates", |it| it.lines[0].tax_rate = Some(rate("49")));
    purchases("only some of its lines have a rate", |it| it.lines[1].tax_rate = None);
    purchases("a tax region and no rates", |it| it.lines.iter_mut().for_each(|line| line.tax_rate = None));
    postings("its entry of version 2 does not continue", |posting| {
        let Change::Decided(decision) = &mut posting.change else { return };
        decision.taxes.reverse();
    });
}

#[test]
fn a_forged_part_of_a_refund_is_named() {
    let refund = |expected, forge: fn(&mut Refund)| {
        postings(expected, |posting| {
            if let Change::Decided(decision) = &mut posting.change
                && let OrderEvent::Refunded(refund) = &mut decision.event
                && refund.id == "most"
            {
                forge(refund);
            }
        });
    };
    refund("the `taxes` of refund most do not fit", |it| it.taxes.clear());
    refund("the `taxes` of refund most do not fit", |it| it.taxes.reverse());
    refund("the `taxes` of refund most do not fit", |it| it.taxes[0].rate = rate("19"));
    refund("its refunds at 0 % exceed", |it| {
        (it.taxes[0].amount, it.taxes[1].amount) = (Money::whole(129), Money::whole(151));
    });
    refund("it keeps 50 of tax at 50 %, and only 10 of money", |it| {
        (it.tax, it.taxes[0].tax) = (Money::ZERO, Money::ZERO);
    });
}
