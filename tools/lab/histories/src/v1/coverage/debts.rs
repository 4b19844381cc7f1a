//! The kinds of writes, repeats and refusals of cluster level 7.

use super::Kinds;
use crate::shop::{Record, Shop};
use crate::v1::effects::{Effect, Timed};
use crate::v1::{identity, is_failure};
use kassa_contract::money::Money;
use kassa_contract::orders::{Correction, Purchase, Terms, Via};
use kassa_contract::request::{Outcome, Refusal};
use kassa_contract::v1::{Declined, V1Op};
use std::collections::BTreeSet;

pub fn kinds(shop: &Shop, effects: &[Timed<'_>]) -> Kinds {
    let of_effects =
        effects.iter().flat_map(|it| [invoices(it.effect), payments(it.effect), refunds(it.effect)]);
    of_effects.chain(shop.history.iter().map(refusals)).chain([repeats(shop)]).flatten().collect()
}

fn invoices(effect: Effect<'_>) -> Kinds {
    let invoice = match effect {
        Effect::Place(purchase @ Purchase { terms: Terms::Invoice { .. }, .. }, _) => Some(purchase),
        _ => None,
    };
    vec![
        ("invoice", invoice.is_some()),
        ("invoice_replacing_hold", invoice.is_some_and(|it| it.replaces.is_some())),
        ("invoice_with_wallet_amount", invoice.is_some_and(|it| it.wallet_part > Money::ZERO)),
    ]
}

fn payments(effect: Effect<'_>) -> Kinds {
    let payment = if let Effect::RecordPayment(asked, _) = effect { Some(asked) } else { None };
    let is = |via, sign| payment.is_some_and(|it| it.via == via && it.amount.0.signum() == sign);
    vec![
        ("payment_if_version", payment.is_some_and(|it| it.if_version.is_some())),
        ("payment_in_via_other", is(Via::Other, 1)),
        ("payment_in_via_provider", is(Via::Provider, 1)),
        ("payment_in_via_wallet", is(Via::Wallet, 1)),
        ("payment_out_via_other", is(Via::Other, -1)),
        ("payment_out_via_provider", is(Via::Provider, -1)),
        ("payment_out_via_wallet", is(Via::Wallet, -1)),
    ]
}

fn refunds(effect: Effect<'_>) -> Kinds {
    let (mut made, mut voided) = (None, None);
    match effect {
        Effect::Refund(asked, order) => made = order.refunds.iter().find(|it| it.id == asked.id),
        Effect::Correct(asked, order) if matches!(asked.correction, Correction::VoidRefund { .. }) => {
            voided = order.refunds.iter().find(|it| it.id == asked.id);
        }
        _ => {}
    }
    vec![
        ("failure", matches!(effect, Effect::Correct(asked, _) if is_failure(asked))),
        ("refund_with_offset", made.is_some_and(|it| it.offset > Money::ZERO)),
        ("void_of_failed_refund", voided.is_some_and(|it| it.failed.is_some())),
    ]
}

fn repeats(shop: &Shop) -> Kinds {
    let (mut seen, mut kinds) = (BTreeSet::new(), Vec::new());
    for op in shop.history.iter().filter(|record| record.order().is_some()).filter_map(Record::v1) {
        let is_repeat = !seen.insert(identity(op).0);
        kinds.push(("repeat_of_failure", is_repeat && matches!(op, V1Op::Correct(_, it) if is_failure(it))));
        kinds.push(("repeat_of_payment", is_repeat && matches!(op, V1Op::RecordPayment(..))));
    }
    kinds
}

fn refusals(record: &Record) -> Kinds {
    use Declined::*;
    let Some(Outcome::Refused(refusal)) = &record.outcome else { return Vec::new() };
    let (is_payment, why) = (matches!(record.v1(), Some(V1Op::RecordPayment(..))), record.declined());
    vec![
        ("refused_nothing_to_fail", matches!(why, Some(NothingToFail))),
        ("refused_payment_exceeds_order", matches!(why, Some(PaymentExceedsOrder(_)))),
        ("refused_payment_without_credit", is_payment && *refusal == Refusal::InsufficientCredit),
        ("refused_reference_used", matches!(why, Some(ReferenceUsed(_)))),
        ("refused_stale_payment", is_payment && matches!(why, Some(VersionMismatch(_)))),
    ]
}
