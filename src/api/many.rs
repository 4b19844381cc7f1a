//! Many checkouts in one request. They share the cost of HTTP and nginx, and nothing else: each is a transaction of its own.
//!
//! The answer is 200 only if every order is paid or refused. It cannot say "nothing was done" of a single order, since
//! nginx may have sent the same request to another pod before. Only nginx knows that, and it reads only the status.

use super::answers::CheckedOut;
use super::outcome;
use super::problem::{Problem, ProblemDetails};
use kassa_contract::request::{Answer, OrderId, Outcome};
use serde::Serialize;
use utoipa::ToSchema;

/// Each order of the request is in one of the two lists.
#[derive(Default, Serialize, ToSchema)]
pub struct Checkouts {
    paid: Vec<CheckedOut>,
    pub(super) refused: Vec<RefusedOrder>,
}

/// An order, and the error that its checkout alone would give.
#[derive(Serialize, ToSchema)]
pub struct RefusedOrder {
    order_id: String,
    #[schema(value_type = ProblemDetails)]
    pub(super) problem: Problem,
}

/// Makes one answer of the outcomes of `orders`.
///
/// # Errors
/// If an order is neither paid nor refused: 429 or 503 if nothing was done for any order, else 504.
pub(super) fn tell(orders: &[OrderId], outcomes: Vec<Outcome>) -> Result<Checkouts, Problem> {
    let (mut checkouts, mut not_done) = (Checkouts::default(), None);
    for (order, outcome) in orders.iter().zip(outcomes) {
        match outcome {
            Outcome::Done(Answer::CheckedOut { order, total_cost }) => {
                checkouts.paid.push(CheckedOut::new(order, total_cost));
            }
            Outcome::Refused(refusal) => {
                let problem = outcome::refuse(refusal);
                checkouts.refused.push(RefusedOrder { order_id: order.to_string(), problem });
            }
            Outcome::Overloaded => not_done = not_done.or(Some(outcome::overloaded())),
            // It wins over 429, because nginx then asks another pod.
            Outcome::Unavailable => not_done = Some(outcome::unavailable()),
            Outcome::Unknown | Outcome::Done(_) => return Err(outcome::unknown()),
        }
    }
    match not_done {
        None => Ok(checkouts),
        Some(problem) if checkouts.paid.is_empty() => Err(problem),
        Some(_) => Err(outcome::unknown()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Outcome::{Overloaded, Unavailable, Unknown};
    use kassa_contract::money::Money;
    use kassa_contract::request::Refusal;

    #[test]
    fn the_status_is_true_of_every_order() {
        let paid = || Outcome::Done(Answer::CheckedOut { order: "a".into(), total_cost: Money::ZERO });
        let refused = || Outcome::Refused(Refusal::InsufficientCredit);
        for (one, other, expected) in [
            (paid(), refused(), 200),
            (refused(), refused(), 200),
            (refused(), Overloaded, 429),
            (refused(), Unavailable, 503),
            (Overloaded, Unavailable, 503),
            (paid(), Overloaded, 504),
            (paid(), Unavailable, 504),
            (paid(), Unknown, 504),
            (refused(), Unknown, 504),
            (Unavailable, Unknown, 504),
        ] {
            for outcomes in [vec![one.clone(), other.clone()], vec![other, one]] {
                let told = tell(&["a".into(), "b".into()], outcomes.clone());
                let status = told.map_or_else(|problem| problem.code.status().as_u16(), |_| 200);
                assert_eq!(status, expected, "{outcomes:?}");
            }
        }
    }
}
