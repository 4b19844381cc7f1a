//! Derives from the answers which changes the `/v1` writes made. A repeated write gives only one effect.

use super::{identity, is_decision, is_tracking, order_of};
use crate::shop::{Record, Shop};
use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::Money;
use kassa_contract::orders::{
    CorrectionRequest, Fingerprint, Order, OrderState, PaymentRequest, Purchase, Ref, RefundRequest,
    ShipmentRequest, Terms,
};
use kassa_contract::v1::{Adjusted, Declined, ItemRow, Recount, V1Answer, V1Op};
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug)]
pub enum Effect<'a> {
    /// A purchase is placed. The order from its answer supplies the prices.
    Place(&'a Purchase, &'a Order),
    /// A hold becomes paid, released or expired. A capture may have a reference.
    EndHold(&'a Purchase, OrderState, Option<&'a String>),
    /// An order is released before its purchase.
    Tombstone(Ref),
    Refund(&'a RefundRequest, &'a Order),
    /// A wallet changes by this delta. The ledger entry is `None` for a row of a bulk request, whose answer
    /// omits it.
    AdjustWallet(i128, Option<&'a Adjusted>),
    AdjustStock(Recount, Option<&'a Adjusted>),
    Reprice(Money),
    /// An item's PUT with a field of cluster level 3 or later.
    Relist(&'a ItemRow),
    Ship(&'a ShipmentRequest, &'a Order),
    /// A hold may have been extended. No answer tells for sure: a retry finds the hold as later requests have
    /// left it. So this effect has no return, and the order's versions decide whether it happened.
    Extend(Ref, LedgerTime),
    /// Stock passes a hold's units on to the purchase that replaces the hold, and frees the rest. That is a later
    /// step than the purchase's reservation. For the customer, [`Self::Place`] has both steps.
    Replace {
        hold: &'a Purchase,
        by: &'a Purchase,
    },
    /// A void, a failure or a late tracking number. The shipment may have had that number from its start, so a tracking number has no
    /// return either.
    Correct(&'a CorrectionRequest, &'a Order),
    RecordPayment(&'a PaymentRequest, &'a Order),
}

impl Effect<'_> {
    const fn is_certain(self) -> bool {
        match self {
            Self::Extend(..) => false,
            Self::Correct(asked, _) => !is_tracking(asked),
            _ => true,
        }
    }
}

/// An effect, and the interval in which it happened: from the first call that asked for it to the first
/// answer that reported it.
#[derive(Clone, Copy, Debug)]
pub struct Timed<'a> {
    pub effect: Effect<'a>,
    pub record: &'a Record,
    pub call_us: u64,
    pub ret_us: Option<u64>,
}

#[must_use]
pub fn all(shop: &Shop) -> Vec<Timed<'_>> {
    let mut holds = BTreeMap::new();
    for (record, purchase) in shop.placed().filter(|(_, it)| matches!(it.terms, Terms::Hold { .. })) {
        holds.entry(Ref::of(&purchase.name)).or_insert((record.call_us, purchase));
    }
    let mut effects: BTreeMap<[u8; 16], Timed<'_>> = BTreeMap::new();
    for record in shop.history.iter().filter(|record| record.repeats.is_none()) {
        let hold = record.v1().and_then(hold_of).and_then(|order| holds.get(&order).copied());
        let others = of_record(record, hold.map(|(_, purchase)| purchase));
        for (identity, effect) in decision(shop, record).into_iter().chain(others) {
            // No request causes an expiry, so its interval begins when the hold was requested.
            let is_expiry = matches!(effect, Effect::EndHold(_, OrderState::Expired, _));
            let call_us = hold.filter(|_| is_expiry).map_or(record.call_us, |(placed_us, _)| placed_us);
            let ret_us = record.ret_us.filter(|_| effect.is_certain());
            let known = effects.entry(identity.0).or_insert(Timed { effect, record, call_us, ret_us });
            known.ret_us = known.ret_us.min(ret_us);
        }
    }
    effects.into_values().collect()
}

/// The order that `op` expects to be a hold.
fn hold_of(op: &V1Op) -> Option<Ref> {
    if let V1Op::Purchase(purchase) = op { purchase.replaced().as_ref().map(Ref::of) } else { order_of(op) }
}

/// The refund, shipment, payment or correction that a request has made or repeated.
fn decision<'a>(shop: &'a Shop, record: &'a Record) -> Option<(Fingerprint, Effect<'a>)> {
    let op = record.v1().filter(|op| is_decision(op) && record.may_have_effect())?;
    // A refusal shows no order, but the answer to the shipment's void does.
    let order = record.order().or_else(|| {
        let (at, shown) = (order_of(op)?, shop.history.iter().filter_map(Record::order));
        shown.filter(|it| !it.shipments.is_empty() && Ref::of(&it.name) == at).max_by_key(|it| it.version)
    })?;
    let effect = match op {
        V1Op::Refund(_, asked) => Effect::Refund(asked, order),
        V1Op::Ship(_, asked) => Effect::Ship(asked, order),
        V1Op::Correct(_, asked) => Effect::Correct(asked, order),
        V1Op::RecordPayment(_, asked) => Effect::RecordPayment(asked, order),
        _ => return None,
    };
    Some((identity(op), effect))
}

/// The other effects that one answer reports. Each has a fingerprint, which is equal in all reports of that effect.
fn of_record<'a>(record: &'a Record, hold: Option<&'a Purchase>) -> Vec<(Fingerprint, Effect<'a>)> {
    let Some(op) = record.v1() else { return Vec::new() };
    let end = |state, reference| -> Vec<_> {
        let identity = Fingerprint::of(&("end", hold_of(op), state, reference));
        hold.map(|hold| (identity, Effect::EndHold(hold, state, reference))).into_iter().collect()
    };
    let extension = match op {
        V1Op::Extend(at, until) => {
            vec![(Fingerprint::of(&("extend", at.to_ref(), until)), Effect::Extend(at.to_ref(), *until))]
        }
        _ => Vec::new(),
    };
    let Some(answer) = record.v1_answer() else {
        return match record.declined() {
            Some(Declined::OrderIs(OrderState::Expired)) => {
                [extension, end(OrderState::Expired, None)].concat()
            }
            Some(Declined::OrderIs(_) | Declined::OrderReplaced(_)) => extension,
            _ => Vec::new(),
        };
    };
    let entry = if let V1Answer::Adjusted(entry) = answer { Some(entry) } else { None };
    let one = |identity, effect| vec![(identity, effect)];
    match (op, answer) {
        (V1Op::Purchase(it), V1Answer::Order(order)) => {
            let replaced =
                hold.map(|hold| (Fingerprint::of(&("replace", op)), Effect::Replace { hold, by: it }));
            replaced.into_iter().chain([(Fingerprint::of(op), Effect::Place(it, order))]).collect()
        }
        (V1Op::Extend(..), _) => extension,
        (V1Op::Capture(_, reference), _) => end(OrderState::Paid, reference.as_ref()),
        (V1Op::Release(at), V1Answer::Order(Order { payment: None, .. })) => {
            one(Fingerprint::of(&("tombstone", at.to_ref())), Effect::Tombstone(at.to_ref()))
        }
        (V1Op::Release(_), _) => end(OrderState::Released, None),
        (V1Op::AdjustWallet(user, it) | V1Op::PutCustomer(user, Some(it)), _) => {
            one(Fingerprint::of(&("wallet", user, it)), Effect::AdjustWallet(it.delta, entry))
        }
        (V1Op::AdjustStock(item, it), _) => {
            one(Fingerprint::of(&("stock", item, it)), Effect::AdjustStock(it.units, entry))
        }
        (V1Op::PutItem(row), _) => {
            let adjusted = row
                .adjustment
                .iter()
                .map(|it| (Fingerprint::of(&("stock", &row.sku, it)), Effect::AdjustStock(it.units, None)));
            let change = if row.is_extended() { Effect::Relist(row) } else { Effect::Reprice(row.price) };
            adjusted.chain([(Fingerprint::of(&("price", record.key)), change)]).collect()
        }
        _ => Vec::new(),
    }
}
