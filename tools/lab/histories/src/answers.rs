//! Checks each answer without a model: the answer must fit its request, and an order may show only the units
//! that clients put into it.

use super::shop::{Record, Shop, Target};
use super::{lookups, v1};
use kassa_contract::request::{Answer, Op, Outcome, Refusal};
use kassa_contract::v1::Declined;
use std::collections::BTreeMap;

/// Checks the outcome of one request.
///
/// # Errors
/// Returns the reason why the outcome cannot be right.
pub fn check(shop: &Shop, record: &Record) -> Result<(), &'static str> {
    if let (Op::Lookup(module, ids), Some(Outcome::Done(_) | Outcome::Refused(_))) =
        (&record.op, &record.outcome)
    {
        return lookups::check(shop, record, *module, ids);
    }
    match &record.outcome {
        None => Err("has no end"),
        Some(Outcome::Unknown) => Err("an unknown end is asked about again"),
        Some(Outcome::Overloaded | Outcome::Unavailable) if record.last => {
            Err("unavailable when all is mended")
        }
        Some(Outcome::Overloaded | Outcome::Unavailable) => Ok(()),
        Some(Outcome::Done(answer)) => match record.repeats {
            Some(first) => repeated(&shop.history[first], answer),
            None => record
                .v1()
                .map_or_else(|| done(shop, record, answer), |op| v1::answers::check(shop, record, op)),
        },
        Some(Outcome::Refused(_)) if record.repeats.is_some() && !edits(&record.op) => {
            Err("a repeat of what took effect is refused")
        }
        Some(Outcome::Refused(refusal)) => record
            .v1()
            .map_or_else(|| refused(shop, record, refusal), |op| v1::answers::check(shop, record, op)),
    }
}

/// Whether `op` changes the lines of an order.
#[must_use]
pub const fn edits(op: &Op) -> bool {
    matches!(op, Op::AddItem { .. } | Op::RemoveItem { .. })
}

/// Whether the request names a user, item or order that never existed.
fn is_about_nothing(record: &Record) -> bool {
    record.target == Target::default() && !matches!(record.op, Op::CreateUser | Op::CreateItem(_))
}

/// Checks that a repeated request got the first answer again. An edit answers with the order's current lines,
/// so only the order's id is compared.
fn repeated(first: &Record, answer: &Answer) -> Result<(), &'static str> {
    let is_same = match (&first.outcome, answer) {
        (Some(Outcome::Done(Answer::Order(before))), Answer::Order(now)) => before.order == now.order,
        (Some(Outcome::Done(before)), now) => before == now,
        _ => false,
    };
    if is_same { Ok(()) } else { Err("a repeat got another answer than the first") }
}

fn done(shop: &Shop, record: &Record, answer: &Answer) -> Result<(), &'static str> {
    let fits = match (&record.op, answer) {
        (Op::CreateOrder(_), Answer::OrderCreated(order)) => {
            shop.orders.iter().filter(|other| other.id == *order).count() == 1
        }
        (Op::CreateItem(_), Answer::ItemCreated(item)) => {
            shop.items.iter().filter(|other| other.id == *item).count() == 1
        }
        (Op::CreateUser, Answer::UserCreated(user)) => {
            shop.users.iter().filter(|other| *other == user).count() == 1
        }
        (Op::RemoveOrder(order), Answer::OrderRemoved(told))
        | (Op::Checkout(order), Answer::CheckedOut { order: told, .. }) => order == told,
        (
            Op::FindOrder(order) | Op::AddItem { order, .. } | Op::RemoveItem { order, .. },
            Answer::Order(view),
        ) => *order == view.order,
        (Op::FindItem(item), Answer::Item { item: told, price, .. }) => {
            item == told
                && record
                    .target
                    .item
                    .map(|no| &shop.items[no])
                    .is_none_or(|it| it.is_repriced || it.price == *price)
        }
        (Op::AddStock { item, .. } | Op::SubtractStock { item, .. }, Answer::Stock { item: told, .. }) => {
            item == told
        }
        (Op::FindUser(user), Answer::User { user: told, .. })
        | (Op::AddFunds { user, .. }, Answer::Funds { user: told, .. })
        | (
            Op::Pay { user, .. } | Op::PayOrder { user, .. } | Op::CancelPayment { user, .. },
            Answer::Credit { user: told, .. },
        ) => user == told,
        (Op::PaymentStatus { .. }, Answer::PaymentStatus(_)) => true,
        (
            Op::LoadUsers { n, .. } | Op::LoadItems { n, .. } | Op::LoadOrders { n, .. },
            Answer::Loaded(told),
        ) => n == told,
        _ => false,
    };
    let was_removed = |removal: &Record| {
        matches!(removal.outcome, Some(Outcome::Done(_))) && removal.ret_us < Some(record.call_us)
    };
    if !fits || is_about_nothing(record) {
        Err("the answer does not fit the question")
    } else if matches!(record.op, Op::PayOrder { .. } | Op::PaymentStatus { .. })
        && !shop.is_by_owner(record)
        && has_removal(shop, record, was_removed)
    {
        Err("another user's payment for an order that was removed before")
    } else {
        lines(shop, record, answer)
    }
}

/// Whether the history has a request that removes the order of `record` and satisfies `is_such`.
fn has_removal(shop: &Shop, record: &Record, is_such: impl Fn(&Record) -> bool) -> bool {
    let removes = |other: &&Record| matches!(other.op, Op::RemoveOrder(_));
    let removals = shop.history.iter().filter(removes);
    removals.filter(|other| other.target.order == record.target.order).any(is_such)
}

/// Rejects a refusal that is false in whatever order concurrent requests took effect.
fn refused(shop: &Shop, record: &Record, refusal: &Refusal) -> Result<(), &'static str> {
    let ends_us = record.ret_us.unwrap_or(u64::MAX);
    let (may_be, otherwise) = match refusal {
        Refusal::OrderNotFound(_) | Refusal::UserNotFound(_) | Refusal::ItemNotFound(_)
            if is_about_nothing(record) =>
        {
            return Ok(());
        }
        _ if is_about_nothing(record) => (false, "another refusal than that it does not exist"),
        // These refusals depend on the account's state, so the linearizability check judges them. It also
        // judges an `OrderNotFound` that the order's own user gets.
        Refusal::OutOfStock(_)
        | Refusal::InsufficientCredit
        | Refusal::PaymentMismatch
        | Refusal::PaymentNotFound => return Ok(()),
        Refusal::OrderNotFound(_) => {
            let was_asked = |removal: &Record| removal.call_us <= ends_us;
            let may_be = record.target.order.is_some_and(|order| {
                shop.is_by_owner(record) || !shop.orders[order].sure || has_removal(shop, record, was_asked)
            });
            (may_be, "an order that nobody removed is not found")
        }
        Refusal::OrderPaid(_) => {
            let has_paid = shop.history.iter().any(|other| {
                let pays = matches!(other.op, Op::Checkout(_) | Op::PayOrder { .. });
                let is_same = other.target.order == record.target.order && shop.is_by_owner(other);
                pays && is_same && other.call_us <= ends_us
            });
            (has_paid, "refused as paid, and nobody ever paid")
        }
        // A client may try to remove an item that the order lacks, or more units than it has.
        Refusal::ItemNotFound(_) | Refusal::BadAmount(_) if matches!(record.op, Op::RemoveItem { .. }) => {
            return Ok(());
        }
        Refusal::ItemNotFound(item) => (shop.item_named(item).is_none(), "an item that exists is not found"),
        Refusal::BadAmount(_) => (false, "a lawful amount is refused"),
        Refusal::UserNotFound(_) => (false, "a user that exists is not found"),
        Refusal::NotReplaced(_) | Refusal::NotScaled(_) | Refusal::NotForgotten(_) => {
            (false, "a client is no operator")
        }
        Refusal::OrderFull(_) => (false, "a small order is full"),
        Refusal::V1(why) => {
            let is_judged_by_item = match (&record.op, &**why) {
                (Op::FindItem(item), Declined::NoPrice(sku, _)) => item == sku,
                (Op::Checkout(_), Declined::NotForSale(sku)) => {
                    let line = record.target.order.zip(shop.item_named(sku));
                    line.is_some_and(|(order, item)| shop.most_units(order, item) > 0)
                }
                _ => false,
            };
            (is_judged_by_item, "an old route is refused as a write of /v1 is")
        }
    };
    if may_be { Ok(()) } else { Err(otherwise) }
}

/// Checks the lines that a checkout charged, or that an order shows.
///
/// No line may have units that nobody added. An edit that was acknowledged without faults must be in every
/// later checkout, and in every later read without faults. If the order was never cancelled, such an edit
/// must be in all of its checkouts, because a charged order accepts no edit. An edit that was still in flight
/// may or may not be included.
fn lines(shop: &Shop, record: &Record, answer: &Answer) -> Result<(), &'static str> {
    let Some(order) = record.target.order else { return Ok(()) };
    let (lines, is_charged) = match answer {
        Answer::CheckedOut { total_cost, .. } => (shop.lines(order, *total_cost), true),
        Answer::Order(view) => {
            let shown = view.items.iter().map(|(id, units)| Some((shop.item_named(id)?, *units)));
            let shown: Option<BTreeMap<usize, u64>> = shown.collect();
            (shop.lines(order, view.total_cost).filter(|lines| Some(lines) == shown.as_ref()), false)
        }
        _ => return Ok(()),
    };
    let lines = lines.ok_or("the total of an order is not that of its lines")?;
    for item in 0..shop.items.len() {
        let units = lines.get(&item).copied().unwrap_or(0);
        if units > shop.most_units(order, item) {
            return Err("has units that nobody added");
        }
        if !shop.orders[order].is_of_batch() && (is_charged || record.calm) {
            let (least, most) = bounds(shop, order, item, record, is_charged);
            if units < least {
                return Err("is without units that were acknowledged before");
            }
            if units > most {
                return Err("has units that were removed, or were not added, before");
            }
        }
    }
    Ok(())
}

/// The fewest and the most units of `item` that the answer in `record` may charge or show for the order.
fn bounds(shop: &Shop, order: usize, item: usize, record: &Record, is_charged: bool) -> (u64, u64) {
    let told_us = record.ret_us.unwrap_or(u64::MAX);
    let cancels =
        |other: &Record| other.target.order == Some(order) && matches!(other.op, Op::CancelPayment { .. });
    let charged_once = is_charged && !shop.history.iter().any(cancels);
    // Units that were surely or perhaps added, and surely or perhaps removed.
    let (mut sure, mut maybe, mut surely_gone, mut gone) = (0_u64, 0_u64, 0_u64, 0_u64);
    for edit in shop.history.iter().filter(|edit| edit.repeats.is_none()) {
        let is_of_item = edit.target.order == Some(order) && edit.target.item == Some(item);
        let took_effect = match &edit.outcome {
            Some(Outcome::Done(_)) => true,
            // During faults, a first attempt of the edit may have taken effect although its retry was
            // refused, because the order was removed in between.
            Some(Outcome::Refused(Refusal::OrderNotFound(_))) => !edit.calm,
            _ => false,
        };
        if !is_of_item || !took_effect || edit.call_us > told_us && !charged_once {
            continue;
        }
        let is_before = charged_once || edit.ret_us < Some(record.call_us);
        let is_sure = is_before && edit.calm && shop.orders[order].sure;
        match edit.op {
            Op::AddItem { units, .. } => {
                maybe += units;
                sure += if is_sure { units } else { 0 };
            }
            Op::RemoveItem { units, .. } => {
                gone += units;
                surely_gone += if is_sure { units } else { 0 };
            }
            _ => {}
        }
    }
    (sure.saturating_sub(gone), maybe.saturating_sub(surely_gone))
}
