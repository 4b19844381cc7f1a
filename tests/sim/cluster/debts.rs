//! Tests that only a cluster of level 7 takes the requests about debts. The seeds' clients wait for that level.

use crate::adapter::Outcome;
use crate::holds::{payment, purchase, scenario};
use crate::scenario::Scenario;
use crate::steps::Steps;
use crate::wall;
use kassa_contract::ledger::{LedgerOp, LedgerTime};
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::orders::{Correction, CorrectionRequest, Locator, OrderName, RefundRequest, Terms, Via};
use kassa_contract::request::{ItemId, Op};
use kassa_contract::search::{Awaited, OrderIndex, SortKey};
use kassa_contract::v1::V1Op;
use kassa_protocols::ids::{Module, Shard};

/// Sends each new request to a cluster of this level, which has an order with a refund.
fn outcomes_at(founding_level: Level) -> [Outcome; 6] {
    let (mut steps, items) = (Steps::of(&Scenario { founding_level, ..scenario(3) }), [ItemId::from("mug")]);
    let [by_card, invoiced] = ["1", "2"].map(|id| OrderName { customer: "ann".into(), id: id.into() });
    let buy = |name, terms| Op::from(V1Op::Purchase(purchase(name, &items, terms).into()));
    let at = || Locator::Name(by_card.clone());
    let refund = RefundRequest { id: "all".into(), amount: Some(Money::whole(1)), ..Default::default() };
    steps.put_item(&items[0]);
    steps.done(0, buy(&by_card, Terms::External { reference: None }));
    steps.done(0, V1Op::Refund(at(), refund).into());

    let correction = Correction::FailRefund { reason: String::new() };
    let failure = CorrectionRequest { id: "all".into(), correction, if_version: None, actor: None };
    let (read, index) =
        (|op| Op::Ledger(Shard::new(Module::Payment, 0), op), OrderIndex::Open(Awaited::Money));
    let requests = [
        buy(&invoiced, Terms::Invoice { reference: None, due_at: None }),
        V1Op::Correct(at(), failure).into(),
        V1Op::RecordPayment(at(), payment("cash", 1, Via::Other)).into(),
        read(LedgerOp::Days(vec![wall::time_at(0), LedgerTime(wall::time_at(0).0 + 86_400_000)])),
        read(LedgerOp::Index { index: index.clone(), after: SortKey::MIN, limit: 1 }),
        read(LedgerOp::IndexBefore { index, before: SortKey::MAX, limit: 1 }),
    ];
    requests.map(|op| {
        let client = steps.ask(0, op);
        steps.outcome(client)
    })
}

#[test]
fn nothing_about_debts_passes_at_level_6() {
    for outcome in outcomes_at(Level::TAX_RATES) {
        assert_eq!(outcome, Outcome::Unavailable, "a request of level 7 passes at level 6");
    }
    for outcome in outcomes_at(Level::DEBTS) {
        assert!(matches!(outcome, Outcome::Done(_)), "{outcome:?}");
    }
}
