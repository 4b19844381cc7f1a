//! How a checkout commits. Pure: the node carries out what the machines here say.
//!
//! The *reserving commit* is two-phase commit (Gray 1978) with reservations instead of locks, whose decision
//! is one command in the coordinator's own replicated log (the last-agent optimisation). Departures from the
//! textbook: the vote of the coordinator's side *is* the decision, so there is no coordinator log and no
//! blocking window; a participant in doubt asks the payment shard, which any leader of it can answer;
//! participants learn in bulk what can no longer be decided (watermarks) instead of one message for each outcome.
//!
//! The textbook's *blocking commit* is there beside it for comparison. It has the same coordinator and
//! participants. But what is set aside is locked until the outcome, and the outcome is a decision of the
//! coordinator's pod alone.
//!
//! # Layout
//! [`coordinator`] follows the checkouts of one payment shard, each with its `legs`, and answers with [`step`]s, [`outgoing`] gathers what they say to stock shards,
//! and [`participant`] has the queue and the doubts of one stock shard. A purchase of `/v1` is such a checkout too, and the [`courier`]
//! tells stock what is decided about its order later.
//! What the blocking commit needs besides is in `node/src/shards/payment/blocking`.

pub mod coordinator;
pub mod courier;
mod legs;
pub mod outgoing;
pub mod participant;
pub mod step;
#[cfg(test)]
mod tests;

pub use crate::stock::Units;

use crate::stock::{Prices, Reserved};
use kassa_contract::request::Refusal;
use serde::{Deserialize, Serialize};

/// What a stock shard says of a request to reserve.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Vote {
    Granted(Reserved),
    /// Not now, but maybe once units come back.
    Busy,
    Refused(Refusal),
    /// Below a newer leader's watermark: this coordinator is deposed.
    Fenced,
    /// `Granted`, for a purchase. From level 2 on.
    Priced(Prices),
}
