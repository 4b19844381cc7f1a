//! Many checkouts in one request. This saves only HTTP overhead: each checkout is still a separate transaction.
//!
//! The answer is 200 only if every order is paid or refused. Otherwise the whole request gets an error status. The bulk routes of
//! `/v1` follow the same rule.
//!
//! A 200 body could not safely say "this order was not attempted": nginx may first have sent the request to another pod, which
//! paid that order and then died. Only nginx knows of that first attempt, so only nginx can change "nothing was done" to "outcome
//! unknown". To do so it needs an error status, since it does not read the body.

use super::answers::CheckedOut;
use super::outcome;
use super::problem::{Problem, ProblemDetails};
use kassa_contract::request::{Answer, OrderId, Outcome, Refusal};
use kassa_runtime::handle::Handle;
use serde::Serialize;
use utoipa::ToSchema;

/// The answer to a bulk checkout. Each order of the request is in either `paid` or `refused`.
#[derive(Default, Serialize, ToSchema)]
pub struct Checkouts {
    paid: Vec<CheckedOut>,
    pub(super) refused: Vec<RefusedOrder>,
}

/// A refused order of a bulk checkout, with the error that the order would get if it were checked out alone.
#[derive(Serialize, ToSchema)]
pub struct RefusedOrder {
    order_id: String,
    #[schema(value_type = ProblemDetails)]
    pub(super) problem: Problem,
}

impl Checkouts {
    pub(super) fn of(orders: &[OrderId], results: Vec<Result<Answer, Refusal>>) -> Result<Self, Problem> {
        let mut checkouts = Self::default();
        for (order, result) in orders.iter().zip(results) {
            match result.map_err(outcome::refuse) {
                Ok(Answer::CheckedOut { order, total_cost }) => {
                    checkouts.paid.push(CheckedOut::new(order, total_cost))
                }
                Ok(_) => return Err(outcome::unknown()),
                Err(problem) => checkouts.refused.push(RefusedOrder { order_id: order.to_string(), problem }),
            }
        }
        Ok(checkouts)
    }
}

/// Returns one result for each operation of a request, provided that every operation was done or refused.
///
/// # Errors
/// 504 if an outcome is unknown, or if one operation was done while another could not run. 429 or 503 if an operation could not
/// run and none was done.
pub(super) fn settle(outcomes: Vec<Outcome>, pod: &Handle) -> Result<Vec<Result<Answer, Refusal>>, Problem> {
    let (mut results, mut not_done) = (Vec::with_capacity(outcomes.len()), None);
    for outcome in outcomes {
        match outcome {
            Outcome::Done(answer) => results.push(Ok(answer)),
            Outcome::Refused(refusal) => results.push(Err(refusal)),
            Outcome::Overloaded => not_done = not_done.or(Some(outcome::overloaded())),
            // If some operations are unavailable (503) and others overloaded (429), answer 503, which makes nginx try another
            // pod.
            Outcome::Unavailable => not_done = Some(outcome::unavailable(pod)),
            Outcome::Unknown => return Err(outcome::unknown()),
        }
    }
    match not_done {
        None => Ok(results),
        Some(problem) if results.iter().all(Result::is_err) => Err(problem),
        Some(_) => Err(outcome::unknown()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Outcome::{Overloaded, Unavailable, Unknown};
    use kassa_contract::money::Money;
    use kassa_runtime::clock::Clock;

    #[test]
    fn the_status_is_true_of_every_order() {
        let (pod, _events) = Handle::channel(1, Clock::start());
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
                let told = settle(outcomes.clone(), &pod);
                let status = told.map_or_else(|problem| problem.code.status().as_u16(), |_| 200);
                assert_eq!(status, expected, "{outcomes:?}");
            }
        }
    }
}
