//! A refund has a default amount only if that amount is certain: see [`needs_amount`].
//!
//! The refund is sent with the version that the check has read, and is checked again if the order has changed. A refund's
//! fingerprint leaves that version out, so its repeats are still recognized.

#[cfg(test)]
mod tests;

use super::{Attempt, Decision, declined};
use crate::level::check_level;
use crate::outcome::TAXES_NEEDED;
use crate::problem::{Code, Problem};
use crate::v1::large_orders;
use kassa_contract::level::Level;
use kassa_contract::orders::{Locator, Order, OrderState, Refund, RefundRequest};
use kassa_contract::request::{Answer, Request, RequestId};
use kassa_contract::v1::{Declined, V1Answer, V1Op};
use kassa_shop::payment::refunded_lines;

/// The version of an order that does not exist. A shard refuses every new refund that asks for it.
const NO_VERSION: u64 = 0;

const AFTER_EXCESS: &str = "an earlier refund has no lines, or has paid more than their value, and that money may have been \
    for these units: send an `amount`, the part of their value that earlier refunds have not covered";
const WITH_DISCOUNT: &str = "the order has a discount and no currency, so these units have no exact share of its total: \
    send an `amount`, their part of the total, as far as earlier refunds have not covered it";

pub(super) async fn send(
    attempt: &Attempt<'_>,
    request: &Request,
    locator: &Locator,
    asked: &RefundRequest,
) -> Result<Decision, Problem> {
    let mut id = request.id;
    loop {
        let order = read_order(attempt, locator).await?;
        let recorded = order.iter().flat_map(|order| &order.refunds).find(|it| it.id == asked.id);
        let refund =
            if recorded.is_some() { asked.clone() } else { checked(attempt, order.as_ref(), asked)? };
        let op = V1Op::Refund(locator.clone(), refund).into();
        let decision = attempt.write(vec![Request { op, key: request.key, id }]).await?.remove(0);
        match declined(&decision) {
            Some(why) if needs_another_read(why, asked, recorded) => {}
            Some(Declined::BadAmount { pointer, .. }) if pointer == "/reference" => {
                return Err(amount_needed(order.as_ref(), asked));
            }
            Some(_) | None => return Ok(decision),
        }
        // Under the same request id, the leader would repeat its refusal. All attempts go through the same ids.
        id = RequestId(id.0.wrapping_add(1));
    }
}

async fn read_order(attempt: &Attempt<'_>, locator: &Locator) -> Result<Option<Order>, Problem> {
    let Ok(mut answer) = attempt.read(V1Op::FindOrder(locator.clone()).into()).await? else {
        return Ok(None);
    };
    large_orders::fetch(attempt.shop, &mut answer).await?;
    let Answer::V1(answer) = answer else { unreachable!("`/v1` has answers of its own") };
    let V1Answer::Order(order) = *answer else { unreachable!("an order was asked for") };
    Ok(Some(order))
}

/// What to send for a refund whose id the order does not have yet.
fn checked(
    attempt: &Attempt<'_>,
    order: Option<&Order>,
    asked: &RefundRequest,
) -> Result<RefundRequest, Problem> {
    let is_amount_needed = order.is_some_and(|order| needs_amount(order, asked));
    if check_level(&attempt.shop.handle, Level::CORRECTIONS).is_err() {
        // Below this level a refund has neither `reference` nor `if_version`, so the read alone decides.
        return if is_amount_needed { Err(amount_needed(order, asked)) } else { Ok(asked.clone()) };
    }
    if is_amount_needed {
        // A shard refuses a `reference` without `settled`, after all its other checks. No client can get that refusal, since
        // the body's check comes first.
        return Ok(RefundRequest { reference: Some(String::new()), ..asked.clone() });
    }
    // The client's own version stands only if it was checked. The order could still reach a higher one.
    let version =
        order.map(|order| order.version).filter(|read| asked.if_version.is_none_or(|it| it == *read));
    Ok(RefundRequest { if_version: Some(version.unwrap_or(NO_VERSION)), ..asked.clone() })
}

/// Whether a refusal is due to what this file has added to the refund, now or in an earlier attempt. `recorded` is the refund
/// that had this id at the read.
fn needs_another_read(why: &Declined, asked: &RefundRequest, recorded: Option<&Refund>) -> bool {
    let is_repeat = recorded.is_some_and(|it| it.request == asked.fingerprint());
    is_repeat
        || matches!(why, Declined::VersionMismatch(_) if asked.if_version.is_none())
        || matches!(why, Declined::IdReused if recorded.is_none())
}

/// Whether the units' default amount is uncertain.
///
/// If the order is [in doubt](Order::is_in_doubt), the default is certain only if it is all that is left of the total, and none of
/// that is for other units: neither for units that the customer keeps, nor for those of an earlier refund that has paid less than their value.
fn needs_amount(order: &Order, asked: &RefundRequest) -> bool {
    if order.state != OrderState::Paid || !order.is_in_doubt() {
        return false;
    }
    // The shard has a refusal of its own for wrong lines.
    let Ok(lines) = refunded_lines(order, asked) else { return false };
    let mut refunded = order.refunded_units();
    lines.iter().for_each(|(index, it)| refunded[*index] += it.quantity);
    let leaves_units = order.lines.iter().zip(refunded).any(|(line, refunded)| refunded < line.quantity);
    leaves_units || order.has_short_refund()
}

fn amount_needed(order: Option<&Order>, asked: &RefundRequest) -> Problem {
    let why = match order {
        Some(order) if !order.has_excess_refund() => WITH_DISCOUNT,
        Some(order) if has_several_rates(order, asked) => TAXES_NEEDED,
        Some(_) | None => AFTER_EXCESS,
    };
    Problem::new(Code::AmountNeeded, why)
}

fn has_several_rates(order: &Order, asked: &RefundRequest) -> bool {
    let lines = refunded_lines(order, asked).unwrap_or_default();
    let rate = |(index, _): &(usize, _)| order.lines[*index].tax_rate;
    lines.windows(2).any(|pair| rate(&pair[0]) != rate(&pair[1]))
}
