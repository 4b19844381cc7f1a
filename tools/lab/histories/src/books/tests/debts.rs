//! Histories of one order with one unit, on which the customer or the shop owes money.

use super::*;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::SignedMoney;
use kassa_contract::orders::{
    Correction, CorrectionRequest, Failure, Fingerprint, Line, Locator, Order, OrderName, PaymentRequest,
    Purchase, PurchaseLine, RecordedPayment, Refund, RefundRequest, Terms, Via,
};
use kassa_contract::v1::V1Answer;

const CARD: Terms = Terms::External { reference: None };
const INVOICE: Terms = Terms::Invoice { reference: None, due_at: None };

/// Requests that follow each other, and the order that the last answer has shown.
#[derive(Clone)]
struct History {
    asked: Vec<Asked>,
    order: Order,
}

impl History {
    fn bought(terms: Terms) -> Self {
        let name = OrderName { customer: "owner".into(), id: "1".into() };
        let line =
            Line { sku: "item".into(), quantity: 1, unit_price: PRICE, stock: true, ..Line::default() };
        let (state, payment, lines) = (OrderState::Paid, Some(terms.payment()), vec![line]);
        let order = Order { name: name.clone(), state, payment, lines, total: PRICE, ..Order::default() };
        let lines = vec![PurchaseLine { sku: "item".into(), quantity: 1, stock: true, ..Default::default() }];
        let purchase = Purchase { name, lines, terms, ..Default::default() };
        Self { asked: Vec::new(), order }.granted(V1Op::Purchase(purchase.into()))
    }

    fn at(&self) -> Locator {
        Locator::Name(self.order.name.clone())
    }

    fn granted(mut self, op: V1Op) -> Self {
        self.order.version += 1;
        let call = 1 + 2 * self.order.version;
        self.asked.push((
            call,
            call + 1,
            op.into(),
            Outcome::Done(V1Answer::Order(self.order.clone()).into()),
        ));
        self
    }

    fn paid(mut self, id: &str, whole: i128, via: Via) -> Self {
        let amount = SignedMoney(whole * Money::whole(1).to_units());
        self.order.payments.push(RecordedPayment {
            id: id.into(),
            amount,
            via,
            reason: String::new(),
            reference: None,
            time: LedgerTime(0),
            version: 0,
            refunds_before: self.order.refunds.len(),
            request: Fingerprint::default(),
        });
        let (id, reason) = (id.into(), String::new());
        let asked =
            PaymentRequest { id, amount, via, reason, reference: None, if_version: None, actor: None };
        let op = V1Op::RecordPayment(self.at(), asked);
        self.granted(op)
    }

    /// A refund of 3, whose answer shows these parts.
    fn refunded(mut self, offset: u32, wallet: u32) -> Self {
        let [amount, offset, wallet_part] = [3, offset, wallet].map(Money::whole);
        self.order.refunds.push(Refund { amount, offset, wallet_part, ..Refund::default() });
        let op = V1Op::Refund(self.at(), RefundRequest { amount: Some(amount), ..Default::default() });
        self.granted(op)
    }

    fn failed(mut self) -> Self {
        let failure = Failure { time: LedgerTime(0), version: 0, refunds_before: 1, reason: String::new() };
        self.order.refunds[0].failed = Some(failure);
        let correction = Correction::FailRefund { reason: String::new() };
        let asked = CorrectionRequest { id: "".into(), correction, if_version: None, actor: None };
        let op = V1Op::Correct(self.at(), asked);
        self.granted(op)
    }

    fn is_right(&self) -> bool {
        wrongs(&self.asked) == 0
    }
}

#[test]
fn a_refund_offsets_what_is_owed_and_gives_the_wallet_its_money_back() {
    let half_paid = History::bought(INVOICE).paid("a", 2, Via::Wallet);
    let is_right = |(offset, wallet)| half_paid.clone().refunded(offset, wallet).is_right();
    assert_eq!([(2, 1), (3, 0), (2, 0), (1, 2)].map(is_right), [true, false, false, false]);
}

#[test]
fn a_payment_counts_once_and_moves_the_wallet() {
    let paid = History::bought(INVOICE).paid("a", 2, Via::Wallet);
    let with_credit = |credit| wrongs(&[paid.asked.clone(), vec![has_credit(LAST, credit)]].concat());
    assert_eq!([8, 10].map(with_credit), [0, 1]);
    assert_eq!(["b", "a"].map(|id| paid.clone().paid(id, 2, Via::Wallet).is_right()), [true, false]);
}

#[test]
fn a_payment_keeps_to_the_bound_of_its_way() {
    let disputed = History::bought(CARD).paid("a", -3, Via::Provider);
    let bounds =
        [(3, Via::Provider), (-1, Via::Provider), (3, Via::Wallet), (-1, Via::Wallet), (-1, Via::Other)];
    for (bound, via) in bounds {
        let is_right = |whole| disputed.clone().paid("b", whole, via).is_right();
        assert_eq!(
            [bound, bound + if bound > 0 { 1 } else { -1 }].map(is_right),
            [true, false],
            "{bound} via {via:?}"
        );
    }
}

#[test]
fn only_the_providers_part_of_a_refund_fails() {
    let by_card = History::bought(CARD).refunded(0, 0);
    assert!(by_card.clone().failed().paid("a", -4, Via::Provider).is_right());
    assert!(!by_card.paid("a", -4, Via::Provider).is_right());
    let written_off = History::bought(INVOICE).refunded(3, 0);
    assert!(written_off.is_right() && !written_off.failed().is_right());
}
