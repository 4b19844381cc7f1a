//! The kinds of writes, repeats and refusals of cluster level 4.

use super::Kinds;
use crate::shop::{Record, Shop};
use crate::v1::effects::{Effect, Timed};
use crate::v1::{identity, is_decision, is_void, with_version};
use kassa_contract::orders::Correction;
use kassa_contract::request::{Outcome, Refusal};
use kassa_contract::v1::{Declined, V1Op};
use std::collections::BTreeMap;

pub fn kinds(shop: &Shop, effects: &[Timed<'_>]) -> Kinds {
    let of_effects = effects.iter().flat_map(|it| [writes(it.effect), corrections(it.effect, effects)]);
    of_effects.chain(shop.history.iter().map(refusals)).chain([repeats(shop)]).flatten().collect()
}

fn writes(effect: Effect<'_>) -> Kinds {
    use Effect::{Correct, Refund, Relist, Ship};
    vec![
        ("item_name", matches!(effect, Relist(row) if row.name.is_some())),
        (
            "refund_after_void",
            matches!(effect, Refund(_, order) if order.refunds.iter().any(|it| it.voided.is_some())),
        ),
        ("refund_if_version", matches!(effect, Refund(it, _) if it.if_version.is_some())),
        ("refund_settled", matches!(effect, Refund(it, _) if it.settled)),
        (
            "shipment_after_void",
            matches!(effect, Ship(_, order) if order.shipments.iter().any(|it| it.voided.is_some())),
        ),
        ("shipment_if_version", matches!(effect, Ship(it, _) if it.if_version.is_some())),
        ("void_if_version", matches!(effect, Correct(it, _) if is_void(it) && it.if_version.is_some())),
    ]
}

fn corrections(effect: Effect<'_>, all: &[Timed<'_>]) -> Kinds {
    use Correction::{Track, VoidRefund, VoidShipment};
    use Effect::{Correct, Refund, Ship};
    let (mut refund, mut unshipped, mut is_tracked) = (None, None, false);
    if let Correct(asked, order) = effect {
        let is_tracked_now =
            order.shipments.iter().any(|it| it.id == asked.id && it.current_reference().is_some());
        for original in all {
            match (&asked.correction, original.effect) {
                (_, Refund(_, other) | Ship(_, other)) if other.name != order.name => {}
                (VoidRefund { .. }, Refund(it, _)) if it.id == asked.id => refund = Some(it),
                (VoidShipment { .. }, Ship(it, _)) if it.id == asked.id => unshipped = Some(order),
                (Track { .. }, Ship(it, _)) if it.id == asked.id => {
                    is_tracked = is_tracked_now && it.reference.is_none()
                }
                _ => {}
            }
        }
    }
    vec![
        ("tracking_number", is_tracked),
        (
            "void_of_only_shipment",
            unshipped.is_some_and(|order| order.shipments.len() == 1 && order.refunds.is_empty()),
        ),
        ("void_of_refund", refund.is_some()),
        ("void_of_refund_to_wallet", refund.is_some_and(|it| it.to_wallet)),
        ("void_of_refund_with_units", refund.is_some_and(|it| !it.lines.is_empty())),
        ("void_of_settled_refund", refund.is_some_and(|it| it.settled)),
        ("void_of_shipment", unshipped.is_some()),
    ]
}

fn repeats(shop: &Shop) -> Kinds {
    let (mut latest, mut kinds) = (BTreeMap::new(), Vec::new());
    let granted = shop.history.iter().filter(|record| record.order().is_some());
    for op in granted.filter_map(Record::v1).filter(|op| is_decision(op)) {
        let before = latest.insert(identity(op).0, op);
        kinds.push(("repeat_of_void", before.is_some() && matches!(op, V1Op::Correct(_, it) if is_void(it))));
        kinds.push(("repeat_if_version", before.is_some() && *op != with_version(op, None)));
    }
    kinds
}

fn refusals(record: &Record) -> Kinds {
    use Declined::*;
    use V1Op::{Correct, Refund, Ship};
    let (Some(op), Some(Outcome::Refused(refusal))) = (record.v1(), &record.outcome) else {
        return Vec::new();
    };
    let case = (op, record.declined());
    vec![
        ("refused_already_returned", matches!(case, (_, Some(AlreadyReturned(_))))),
        ("refused_late_copy", matches!(case, (Ship(..), Some(ShipmentVoided)))),
        ("refused_other_tracking_number", matches!(case, (Correct(..), Some(IdReused)))),
        ("refused_refund_not_found", matches!(case, (_, Some(RefundNotFound)))),
        ("refused_settlement", matches!(case, (Refund(_, it), Some(RefundExceedsOrder(_))) if it.settled)),
        ("refused_shipment_not_found", matches!(case, (_, Some(ShipmentNotFound)))),
        ("refused_stale_refund", matches!(case, (Refund(..), Some(VersionMismatch(_))))),
        ("refused_stale_shipment", matches!(case, (Ship(..), Some(VersionMismatch(_))))),
        ("refused_stale_void", matches!(case, (Correct(_, it), Some(VersionMismatch(_))) if is_void(it))),
        ("refused_tracking_of_voided", matches!(case, (Correct(..), Some(ShipmentVoided)))),
        ("refused_void_without_credit", matches!((op, refusal), (Correct(..), Refusal::InsufficientCredit))),
    ]
}
