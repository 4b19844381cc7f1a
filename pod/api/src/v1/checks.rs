//! Writes that this pod checks against a read before it sends them: [`refunds`] without an amount, and changes of [`items`]
//! that must not create one.
//!
//! The replicated rules accept these writes, and cannot refuse them without a new cluster level. So the pod decides, from a
//! linearizable read. Three rules keep its refusals as true as those of a shard:
//! - Whatever is sent has the idempotency key of the client's own request, so all attempts of that request meet at the leader.
//! - A write that fails its check is sent too, in a form that the shard must refuse. The leader first awaits an earlier attempt
//!   that is still in progress, and gives later attempts the same refusal.
//! - The time of the read counts towards the age of the request: see [`Attempt::write`].

mod items;
mod refunds;
#[cfg(test)]
mod tests;

use crate::REQUEST_WAIT;
use crate::problem::{Code, Problem};
use crate::shop::Shop;
use kassa_contract::request::{Answer, Op, Refusal, Request};
use kassa_contract::v1::{Declined, V1Op};
use kassa_node::config::Timing;
use kassa_protocols::ids::OpId;
use std::time::Duration;
use tokio::time::Instant;

/// What a shard has made of an operation.
type Decision = Result<Answer, Refusal>;

/// Whether the operation needs a check.
pub fn applies_to(op: &V1Op) -> bool {
    matches!(op, V1Op::Refund(_, asked) if asked.amount.is_none())
        || matches!(op, V1Op::PutItem(row) if items::needs_item(row))
}

/// Like [`Shop::ask_all`], for a refund or for rows of items to which a check [applies](applies_to).
pub async fn ask_all(shop: &Shop, requests: Vec<Request>) -> Result<Vec<Decision>, Problem> {
    let attempt = Attempt { shop, began: Instant::now() };
    if let Op::V1(op) = &requests[0].op
        && let V1Op::Refund(order, asked) = &**op
    {
        Ok(vec![refunds::send(&attempt, &requests[0], order, asked).await?])
    } else {
        items::send(&attempt, &requests).await
    }
}

/// This pod's attempt at a client's request.
struct Attempt<'a> {
    shop: &'a Shop,
    began: Instant,
}

impl Attempt<'_> {
    async fn read(&self, op: Op) -> Result<Decision, Problem> {
        Ok(self.shop.ask_all(vec![Request::new(op, OpId(rand::random()))]).await?.remove(0))
    }

    /// Sends the writes, unless the reads have taken too long.
    ///
    /// The node counts a write's age from now, and may renew its stamp for [`Timing::stamp_within`]. That must end before the
    /// proxy asks another pod, or the write could succeed at a new leader after the client was told of a refusal.
    async fn write(&self, requests: Vec<Request>) -> Result<Vec<Decision>, Problem> {
        let Timing { stamp_within, given_up_after, .. } = Timing::default();
        let [stamp_within, given_up_after] =
            [stamp_within, given_up_after].map(|span| Duration::from_millis(span.as_millis()));
        if self.began.elapsed() > stamp_within {
            let why = "the item or the order could not be checked in time; nothing was done: try again soon";
            return Err(Problem::new(Code::Unavailable, why));
        }
        let wait = || {
            let age = self.began.elapsed();
            let deadline = if age + stamp_within <= given_up_after { REQUEST_WAIT } else { given_up_after };
            deadline.saturating_sub(age)
        };
        self.shop.ask_all_within(requests, wait).await
    }
}

fn declined(decision: &Decision) -> Option<&Declined> {
    if let Err(Refusal::V1(why)) = decision { Some(why) } else { None }
}
