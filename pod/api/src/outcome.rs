//! Converts the outcome of an operation to a response or a problem.

use super::answers;
use super::problem::{Code, Problem};
use axum::response::Response;
use kassa_contract::currency::CURRENCIES_MAX;
use kassa_contract::items::{LOCATIONS_MAX, split_account};
use kassa_contract::money::SignedMoney;
use kassa_contract::orders::{
    OrderState, PAYMENTS_MAX, REFUNDED_LINES_MAX, REFUNDS_MAX, SHIPMENTS_MAX, SHIPPED_LINES_MAX,
};
use kassa_contract::request::{ItemId, NotReplaced, Outcome, Refusal};
use kassa_contract::v1::Declined;
use kassa_runtime::handle::Handle;
use kassa_shop::order::ITEMS_MAX;

/// Also the message of `amount_needed` for such units.
pub(crate) const TAXES_NEEDED: &str = "an earlier refund has no lines, or has paid more than their value, and these units have \
    several rates: send `taxes`, with the part of their value at each rate that earlier refunds have not covered";

/// Converts a successful outcome to its response. `pod` is the pod that was asked.
///
/// # Errors
/// The problem that describes any other outcome.
pub fn tell(outcome: Outcome, pod: &Handle) -> Result<Response, Problem> {
    match outcome {
        Outcome::Done(answer) => Ok(answers::response(answer)),
        Outcome::Refused(refusal) => Err(refuse(refusal)),
        Outcome::Overloaded => Err(overloaded()),
        Outcome::Unavailable => Err(unavailable(pod)),
        Outcome::Unknown => Err(unknown()),
    }
}

/// The 503 error. A pod that is not ready, as while it catches up, gives its own reason, since the other pods may sell as usual.
pub(super) fn unavailable(pod: &Handle) -> Problem {
    let why = match pod.ready() {
        Ok(()) => "no majority of the replicas could be reached in time".to_owned(),
        Err(reasons) => reasons.join("; "),
    };
    Problem::new(Code::Unavailable, format!("{why}; nothing was done: try again soon"))
}

pub(super) fn cluster_stopped() -> Problem {
    Problem::new(
        Code::Unavailable,
        "this cluster has stopped, because it has met a pod of an older cluster; nothing was done: an operator must decide which \
         cluster stays, and `kassa status` says how",
    )
}

pub(super) fn unknown() -> Problem {
    Problem::new(
        Code::OutcomeUnknown,
        "the outcome was not known in time, and the request may yet take effect: \
         repeat it with the header `Idempotency-Key` of this answer to learn how it ended",
    )
}

/// The 429 error for a request that an overloaded pod rejected before the request had any effect.
#[must_use]
pub fn overloaded() -> Problem {
    Problem::new(
        Code::Overloaded,
        "this pod has as much to do as it may take on; nothing was done: try again soon",
    )
}

pub(super) fn refuse(refusal: Refusal) -> Problem {
    match refusal {
        Refusal::BadAmount(what) => Problem::new(Code::BadAmount, what),
        Refusal::OrderNotFound(order) => {
            Problem::new(Code::OrderNotFound, format!("there is no order \"{order}\""))
        }
        Refusal::ItemNotFound(item) => {
            Problem::new(Code::ItemNotFound, format!("there is no item \"{item}\" here"))
        }
        Refusal::UserNotFound(user) => {
            Problem::new(Code::UserNotFound, format!("there is no user \"{user}\""))
        }
        Refusal::PaymentNotFound => {
            Problem::new(Code::PaymentNotFound, "there is no payment of this order by this user to refund")
        }
        Refusal::OutOfStock(item) => out_of_stock(&item),
        Refusal::V1(why) => decline(*why),
        Refusal::InsufficientCredit => {
            Problem::new(Code::InsufficientCredit, "the user's credit does not cover the amount")
        }
        Refusal::OrderPaid(order) => Problem::new(
            Code::OrderPaid,
            format!("order \"{order}\" is paid, and so closed: cancel its payment to change it"),
        ),
        Refusal::OrderFull(order) => Problem::new(
            Code::OrderFull,
            format!("order \"{order}\" holds {ITEMS_MAX} different items, and takes no more: start another"),
        ),
        Refusal::PaymentMismatch => Problem::new(
            Code::PaymentMismatch,
            "this order was paid for with another amount: cancel that payment first",
        ),
        Refusal::NotForgotten(why) => Problem::new(Code::NotForgotten, why.to_string()),
        Refusal::NotScaled(why) => Problem::new(Code::NotScaled, why.to_string()),
        Refusal::NotReplaced(why @ NotReplaced::Unconfirmed(_)) => {
            Problem::new(Code::Unavailable, why.to_string())
        }
        Refusal::NotReplaced(why) => {
            let is_unknown = matches!(why, NotReplaced::UnknownPod(_));
            let code = if is_unknown { Code::PodNotFound } else { Code::NotReplaced };
            Problem::new(code, why.to_string())
        }
    }
}

fn out_of_stock(account: &ItemId) -> Problem {
    let (sku, location) = split_account(&account.0);
    let place = if location.is_empty() { String::new() } else { format!(" at \"{location}\"") };
    about(account, Code::OutOfStock, format!("there are not enough units of item \"{sku}\"{place}"))
}

/// Builds a problem about stock. The id `account` holds a SKU and perhaps a location, which become separate fields of
/// the problem.
fn about(account: &ItemId, code: Code, detail: String) -> Problem {
    let (sku, location) = split_account(&account.0);
    Problem {
        item: Some(sku.into()),
        location: (!location.is_empty()).then(|| location.into()),
        ..Problem::new(code, detail)
    }
}

fn decline(why: Declined) -> Problem {
    let (code, detail) = match why {
        Declined::OutOfStock { item, held } => return Problem { held: Some(held), ..out_of_stock(&item) },
        Declined::OrderNotFound => (Code::OrderNotFound, "there is no such order".to_owned()),
        Declined::AdjustmentNotFound => (Code::AdjustmentNotFound, "the account has no adjustment with this id".to_owned()),
        Declined::IdReused => (Code::IdReused, "this id was used for a request with another body: repeat that body, or choose a new id".to_owned()),
        Declined::VersionMismatch(version) => (Code::VersionMismatch, format!("the version is {version}, and not `if_version`: read the item or the order again")),
        Declined::TotalMismatch(total) => (Code::TotalMismatch, format!("the total is {total}, and not what was expected: a price may have changed")),
        Declined::OrderIs(OrderState::Released) => (Code::OrderReleased, "the order is released, and will never be paid: buy under a new id".to_owned()),
        Declined::OrderIs(OrderState::Expired) => (Code::OrderExpired, "the hold has expired, and the order will never be paid: buy under a new id".to_owned()),
        Declined::OrderIs(OrderState::Paid | OrderState::Held) => {
            (Code::OrderPaid, "another request has paid the order: read the order to see its payment, which only a refund undoes".to_owned())
        }
        Declined::NotPaid(state) => (Code::OrderNotPaid, format!("the order is {}: only a paid order takes refunds, shipments and payments", <&str>::from(state))),
        Declined::BadLine(what) => (Code::BadLine, what),
        Declined::RefundExceedsOrder(what) => (Code::RefundExceedsOrder, what),
        Declined::TooManyRefunds => (Code::OrderFull, format!("an order takes {REFUNDS_MAX} refunds, with {REFUNDED_LINES_MAX} lines together")),
        Declined::CountBelowHeld(held) => {
            let detail = format!(
                "{held} units are held or committed for orders, so a lower count is not recorded, and missing units can still be sold: \
                 to stop the sale at once, set the item's `for_sale` to false. Then release or cancel the orders that cannot be \
                 filled, count again, and put the item back on sale"
            );
            (Code::CountBelowHeld, detail)
        }
        Declined::StockBehind => (Code::Overloaded, "a stock shard of this order is down or far behind; nothing was done: try again soon".to_owned()),
        Declined::ItemBusy => (Code::ItemBusy, "units of the item are being sold just now: count again soon, or send a `delta`".to_owned()),
        Declined::BadAmount { pointer, why } => {
            let code = if pointer.ends_with("/tax_region") { Code::BadBody } else { Code::BadAmount };
            return Problem::at(code, pointer, why);
        }
        Declined::HoldTooLong => {
            return Problem::at(Code::BadBody, "/expires_at".to_owned(), "the time is more than a week from now: send an earlier one");
        }
        Declined::NoPrice(sku, currency) => {
            let price = currency.map_or_else(|| "`price` for sales without a currency".to_owned(), |it| format!("price in {it}"));
            return about(&sku, Code::NoPrice, format!("item \"{sku}\" has no {price}: give the item one"));
        }
        Declined::NotForSale(sku) => return about(&sku, Code::NotForSale, format!("item \"{sku}\" is not for sale")),
        Declined::LimitExceeded { sku, limit, has } => {
            let detail = format!("the order exceeds the limit of {limit} for item \"{sku}\": the customer has {has} in other orders");
            return about(&sku, Code::LimitExceeded, detail);
        }
        Declined::LocationNotFound(sku, location) => {
            let detail = format!("item \"{sku}\" has no location \"{location}\": check the id, or add it to the item's `locations`");
            return about(&sku.at(&location), Code::LocationNotFound, detail);
        }
        Declined::OrderReplaced(by) => {
            let detail = format!("order \"{by}\" has replaced this hold: go on with that order");
            return Problem { replaced_by: Some(by.as_str().into()), ..Problem::new(Code::OrderReplaced, detail) };
        }
        Declined::NothingToShip(what) => (Code::NothingToShip, what),
        Declined::AlreadyShipped(what) => (Code::AlreadyShipped, what),
        Declined::NotShipped(what) => (Code::NotShipped, what),
        Declined::TooManyShipments => {
            let limit = format!("an order takes {SHIPMENTS_MAX} shipments, with {SHIPPED_LINES_MAX} lines together");
            (Code::OrderFull, limit + ": leave `lines` out to ship all that remains")
        }
        Declined::TooManyCurrencies => (Code::TooManyCurrencies, format!("the wallet has {CURRENCIES_MAX} currencies, and takes no other")),
        Declined::TooManyLocations => {
            (Code::TooManyLocations, format!("an item takes {LOCATIONS_MAX} locations, including those that it has already"))
        }
        Declined::RefundNotFound => (Code::RefundNotFound, "the order has no refund with this id".to_owned()),
        Declined::ShipmentNotFound => (Code::ShipmentNotFound, "the order has no shipment with this id".to_owned()),
        Declined::ShipmentVoided => (Code::ShipmentVoided, "this shipment is voided: keep the parcel, or ship it under a new id".to_owned()),
        Declined::AlreadyReturned(what) => (Code::AlreadyReturned, what),
        Declined::ShipmentBeyondLimits => {
            (Code::OrderFull, format!("a shipment beyond the order's {SHIPMENTS_MAX} shipments or {SHIPPED_LINES_MAX} shipped lines cannot be voided"))
        }
        Declined::PaymentExceedsOrder(what) => (Code::PaymentExceedsOrder, what),
        Declined::TooManyPayments(outstanding) => (Code::OrderFull, too_many_payments(outstanding)),
        Declined::ReferenceUsed(what) => (Code::ReferenceUsed, what),
        Declined::TaxesNeeded => (Code::TaxesNeeded, TAXES_NEEDED.to_owned()),
        Declined::NothingToFail => (Code::NothingToFail, "the refund's `external_amount` is 0, so the provider has nothing to pay".to_owned()),
    };
    Problem::new(code, detail)
}

fn too_many_payments(outstanding: SignedMoney) -> String {
    let limit =
        format!("an order takes {PAYMENTS_MAX} payments, and then only one of all that is outstanding");
    if outstanding == SignedMoney::ZERO {
        format!("{limit}: nothing is, so book this money outside kassa")
    } else {
        format!("{limit}: once {outstanding} has been paid in all, record that as one payment")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_runtime::clock::Clock;

    #[test]
    fn only_a_ready_pod_blames_the_majority() {
        let (pod, _events) = Handle::channel(1, Clock::start());
        let detail = |reasons: &[&str]| {
            pod.readiness().publish(reasons.iter().map(ToString::to_string).collect());
            tell(Outcome::Unavailable, &pod).unwrap_err().detail
        };
        assert_eq!(
            detail(&["this pod is catching up"]),
            "this pod is catching up; nothing was done: try again soon"
        );
        assert!(detail(&[]).starts_with("no majority"));
        pod.readiness().stand_aside(true);
        assert!(detail(&[]).starts_with("this pod is much slower"));
    }

    #[test]
    fn each_outcome_has_its_status_and_code() {
        let (pod, _events) = Handle::channel(1, Clock::start());
        for (outcome, status, code) in [
            (Outcome::Refused(Refusal::BadAmount("x".into())), 400, "bad_amount"),
            (Outcome::Refused(Refusal::OrderNotFound("o".into())), 404, "order_not_found"),
            (Outcome::Refused(Refusal::ItemNotFound("i".into())), 404, "item_not_found"),
            (Outcome::Refused(Refusal::UserNotFound("u".into())), 404, "user_not_found"),
            (Outcome::Refused(Refusal::PaymentNotFound), 404, "payment_not_found"),
            (Outcome::Refused(Refusal::OutOfStock("i".into())), 409, "out_of_stock"),
            (Outcome::Refused(Refusal::InsufficientCredit), 409, "insufficient_credit"),
            (Outcome::Refused(Refusal::OrderPaid("o".into())), 409, "order_paid"),
            (Outcome::Refused(Refusal::PaymentMismatch), 409, "payment_mismatch"),
            (Outcome::Refused(Refusal::OrderFull("o".into())), 409, "order_full"),
            (Outcome::Overloaded, 429, "overloaded"),
            (Outcome::Unavailable, 503, "unavailable"),
            (Outcome::Unknown, 504, "outcome_unknown"),
        ] {
            let problem = tell(outcome, &pod).expect_err(code);
            assert_eq!((problem.code.status().as_u16(), problem.code.word()), (status, code));
            assert_eq!(problem.code.is_passing(), matches!(status, 429 | 503), "{code}");
        }
    }
}
