//! Checks whom the ledger's entries name. Each attempt of a request has a token of its own, whose name tells the request. So
//! every retry and every repeat comes with a renewed token.

use kassa_contract::orders::{Actor, Correction};
use kassa_contract::request::{Op, Outcome};
use kassa_contract::v1::{ItemRow, V1Op};
use kassa_histories::shop::{Record, Shop};
use kassa_protocols::ids::Shard;
use kassa_shop::ledger::{Change, Entry, OrderEvent, Posting};
use std::collections::BTreeSet;

/// The name of the token with which the latest attempt of request `no` is sent.
pub fn of_attempt(no: usize, record: &Record) -> Actor {
    format!("{no}-{}", record.attempts).into()
}

fn request_of<'a>(shop: &'a Shop, actor: &str) -> Option<&'a Record> {
    shop.history.get(actor.split_once('-')?.0.parse::<usize>().ok()?)
}

/// Checks that an entry names only the request that made it. Each correction and each payment needs an actor. So does each other change by
/// the staff, unless the cluster `was_upgraded` and may have had no actors yet.
pub fn check(shop: &Shop, events: &[(Shard, Entry)], was_upgraded: bool) -> Result<(), String> {
    let is_right = |Posting { actor, change, .. }: &Posting| match actor {
        Some(actor) => request_of(shop, actor).is_some_and(|record| makes(&record.op, change)),
        None => !is_newer_than_actors(change) && (was_upgraded || !is_by_staff(change)),
    };
    let wrong = events.iter().filter_map(|(_, entry)| entry.posting()).find(|posting| !is_right(posting));
    wrong.map_or(Ok(()), |posting| Err(format!("an entry has the wrong actor: {posting:?}")))
}

/// Counts the cases that only the ledger shows, as clients know neither actors nor the time of an upgrade.
pub fn count(shop: &Shop, events: &[(Shard, Entry)]) -> [(&'static str, u64); 3] {
    let (mut named, mut repeated, mut of_older, mut older) = (0, 0, 0, BTreeSet::new());
    for posting in events.iter().filter_map(|(_, entry)| entry.posting()) {
        if let Some(first) = posting.actor.as_ref().and_then(|actor| request_of(shop, actor)) {
            let has_id = matches!(posting.change, Change::Decided(_) | Change::Adjusted(_));
            let same = shop
                .history
                .iter()
                .filter(|it| it.op == first.op && matches!(it.outcome, Some(Outcome::Done(_))));
            named += 1;
            repeated += u64::from(has_id && same.count() > 1);
        }
        let Change::Decided(decision) = &posting.change else { continue };
        let request = match &decision.event {
            OrderEvent::Refunded(it) | OrderEvent::RefundVoided(it) | OrderEvent::RefundFailed(it) => {
                it.request
            }
            OrderEvent::Shipped(it) | OrderEvent::ShipmentVoided(it) | OrderEvent::ShipmentTracked(it) => {
                it.request
            }
            _ => continue,
        };
        of_older += u64::from(older.contains(&(&decision.order, request.0)));
        older.extend(posting.actor.is_none().then_some((&decision.order, request.0)));
    }
    [
        ("entry_with_actor", named),
        ("repeat_by_other_actor", repeated),
        ("correction_across_upgrade", of_older),
    ]
}

/// Whether only a cluster that records actors can make the change.
fn is_newer_than_actors(change: &Change) -> bool {
    use OrderEvent::*;
    let Change::Decided(it) = change else { return false };
    matches!(
        it.event,
        RefundVoided(_) | RefundFailed(_) | ShipmentVoided(_) | ShipmentTracked(_) | PaymentRecorded(_)
    )
}

fn is_by_staff(change: &Change) -> bool {
    use Change::*;
    match change {
        Decided(it) => matches!(it.event, OrderEvent::Refunded(_) | OrderEvent::Shipped(_)),
        UnitsAdded(_) | UnitsTaken(_) | FundsAdded(_) | FundsTaken(_) => true,
        Adjusted(_) | Transferred(_) | Repriced | Listed(_) => true,
        Opened { .. } | Sold(_) | Cart(..) | Placed(_) | Moved { .. } => false,
    }
}

fn makes(op: &Op, change: &Change) -> bool {
    use Change::*;
    match (op, change) {
        (_, Opened { .. }) => true,
        (Op::AddStock { units, .. }, UnitsAdded(it)) | (Op::SubtractStock { units, .. }, UnitsTaken(it)) => {
            units == it
        }
        (Op::AddFunds { amount, .. }, FundsAdded(it)) | (Op::Pay { amount, .. }, FundsTaken(it)) => {
            amount == it
        }
        (Op::V1(op), Repriced | Listed(_)) => matches!(**op, V1Op::PutItem(_)),
        (Op::V1(op), Adjusted(it) | Transferred(it)) => match &**op {
            V1Op::AdjustStock(_, asked) | V1Op::PutItem(ItemRow { adjustment: Some(asked), .. }) => {
                asked.id == it.id
            }
            V1Op::AdjustWallet(_, asked) | V1Op::PutCustomer(_, Some(asked)) => asked.id == it.id,
            _ => false,
        },
        (Op::V1(op), Decided(it)) => decides(op, &it.event),
        _ => false,
    }
}

fn decides(op: &V1Op, event: &OrderEvent) -> bool {
    match (op, event) {
        (V1Op::Refund(_, asked), OrderEvent::Refunded(it)) => asked.id == it.id,
        (V1Op::Ship(_, asked), OrderEvent::Shipped(it)) => asked.id == it.id,
        (V1Op::RecordPayment(_, asked), OrderEvent::PaymentRecorded(it)) => asked.id == it.id,
        (V1Op::Correct(_, asked), _) => match (&asked.correction, event) {
            (Correction::VoidRefund { .. }, OrderEvent::RefundVoided(it))
            | (Correction::FailRefund { .. }, OrderEvent::RefundFailed(it)) => asked.id == it.id,
            (Correction::VoidShipment { .. }, OrderEvent::ShipmentVoided(it))
            | (Correction::Track { .. }, OrderEvent::ShipmentTracked(it)) => asked.id == it.id,
            _ => false,
        },
        _ => false,
    }
}
