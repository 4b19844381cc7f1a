//! Tests the audit and the export with an invoice, a dispute and a failed refund.

use super::commerce::check_every_trim_and_cut;
use super::forged::{Forged, forge_postings};
use super::orders::at;
use super::*;
use kassa_contract::money::SignedMoney;
use kassa_contract::orders::{
    Correction, CorrectionRequest, Payment, PaymentRequest, RecordedPayment, Refund, RefundRequest, Terms,
    Via,
};
use kassa_shop::ledger::{Change, OrderEvent, Posting};

/// Both orders cost 6. Order 1 is an invoice, and order 2 was paid by card.
const STORY: [fn(&Shop); 9] = [
    |shop| shop.buy(1, Terms::Invoice { reference: None, due_at: Some(LedgerTime(9_000)) }),
    |shop| shop.pay(1, "transfer", 4, Via::Other),
    |shop| shop.refund_money(1, 3),
    |shop| shop.pay(1, "credit", -1, Via::Wallet),
    |shop| shop.buy(2, Terms::External { reference: None }),
    |shop| shop.pay(2, "dispute", -1, Via::Provider),
    |shop| shop.refund_money(2, 3),
    |shop| shop.correct_refund(Correction::FailRefund { reason: String::new() }),
    |shop| shop.correct_refund(Correction::VoidRefund { reason: String::new() }),
];

fn signed(amount: i32) -> SignedMoney {
    SignedMoney(Money::whole(1).to_units() * i128::from(amount))
}

impl Shop {
    fn pay(&self, n: u64, id: &str, amount: i32, via: Via) {
        let (id, amount, reason) = (id.into(), signed(amount), String::new());
        let payment =
            PaymentRequest { id, amount, via, reason, reference: None, if_version: None, actor: None };
        self.decide(&payment::Command::RecordPayment { order: at(n), payment: payment.into() });
    }

    fn refund_money(&self, n: u64, amount: u32) {
        let refund =
            RefundRequest { id: "r".into(), amount: Some(Money::whole(amount)), ..Default::default() };
        self.decide(&payment::Command::Refund { order: at(n), refund: refund.into() });
    }

    fn correct_refund(&self, correction: Correction) {
        let request = CorrectionRequest { id: "r".into(), correction, if_version: None, actor: None };
        self.decide(&payment::Command::Correct { order: at(2), request: request.into() });
    }
}

#[test]
fn debts_are_audited_and_exported_alike_wherever_the_trim_is_and_whatever_follows() {
    check_every_trim_and_cut(&STORY, false);
}

fn postings(expected: &str, forge: impl Fn(&mut Posting)) {
    let (shop, forge) = (Shop::new(), forge_postings(forge));
    shop.play(&STORY);
    let found = findings(&Forged(shop, &forge));
    assert!(found.iter().any(|it| it.contains(expected)), "{expected:?} is not in {found:#?}");
}

fn events(expected: &str, forge: impl Fn(&mut OrderEvent)) {
    postings(expected, |posting| {
        let Change::Decided(decision) = &mut posting.change else { return };
        forge(&mut decision.event);
    });
}

#[test]
fn a_forged_payment_is_named() {
    let payment = |expected, id: &str, forge: fn(&mut RecordedPayment)| {
        events(expected, |event| {
            if let OrderEvent::PaymentRecorded(payment) = event
                && payment.id == id
            {
                forge(payment);
            }
        });
    };
    payment("its entry of version 2 does not continue", "transfer", |it| it.version = 3);
    payment("a payment is recorded twice", "credit", |it| it.id = "transfer".into());
    payment("a payment has the wrong place", "credit", |it| it.refunds_before = 0);
    payment("7 is outstanding, and only 6 is unrefunded", "transfer", |it| it.amount = signed(-1));
    payment("the provider pays back 1 more than it has taken", "dispute", |it| it.amount = signed(-7));
    payment("a payment exceeds its bounds", "dispute", |it| it.amount = signed(1));
    payment("a payment exceeds its bounds", "transfer", |it| it.via = Via::Provider);
}

#[test]
fn a_forged_invoice_or_offset_is_named() {
    postings("it is due at a time, and is no invoice", |posting| {
        let Change::Placed(order) = &mut posting.change else { return };
        order.payment = Some(Payment::External);
    });
    events("a refund's parts do not follow from what is owed", |event| {
        let OrderEvent::Refunded(refund) = event else { return };
        refund.offset = refund.amount;
    });
}

#[test]
fn a_forged_failure_is_named() {
    let failure = |expected, forge: fn(&mut Refund)| {
        events(expected, |event| {
            let OrderEvent::RefundFailed(refund) = event else { return };
            forge(refund);
        });
    };
    failure("its entry of version 4 does not continue", |it| it.failed = None);
    failure("an unknown refund fails", |it| it.id = "other".into());
    failure("a failure differs from its refund", |it| it.offset = Money::ZERO);
    failure("a failure has the wrong place", |it| it.failed.iter_mut().for_each(|it| it.refunds_before = 0));
}
