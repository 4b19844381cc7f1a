//! Who waits for the outcomes of a payment shard.

use super::message::CallId;
use crate::checkout::blocking::Decision;
use crate::checkout::step::Checkout;
use crate::modules::payment::OrderRef;
use kassa_contract::request::{OrderId, Outcome, Refusal};
use kassa_protocols::ids::{OpId, PodId, ShardNo, TxnId};
use kassa_protocols::time::Time;

/// Somebody who waits for an answer: a call of a pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Requester {
    pub from: PodId,
    pub id: CallId,
    /// See [`super::trail`].
    pub trace: u64,
    /// Of a mutation: a refusal is remembered under it.
    pub key: Option<OpId>,
}

/// Who waits for the outcome of a command.
#[derive(Clone, Debug)]
pub enum Waiter {
    Requester(Requester),
    /// An answer that is known, but for whether this pod still leads: told when a round has passed.
    Then(Requester, Box<Outcome>),
    /// Of the charge or, in the blocking commit, of the vote.
    Charge(TxnId),
    /// The decision of the blocking commit is applied.
    Concluded(TxnId, Decision),
    Repeat {
        order: OrderRef,
        requester: Requester,
        deadline: Time,
    },
    /// The order as it stands once a round has passed.
    Find {
        order: OrderRef,
        requester: Requester,
    },
    Owner {
        order: OrderRef,
        removed: bool,
        requester: Requester,
    },
    /// A doubt: answered after a round.
    Doubt {
        from: PodId,
        stock: ShardNo,
        txns: Vec<TxnId>,
    },
    Finished(Vec<TxnId>),
    /// The edits of an order are folded.
    Fold(OrderId),
    /// A checkout was refused before anything was reserved; if it was paid meanwhile, that is the answer.
    Refuse(Box<Checkout<Requester>>, Refusal),
    /// A batch that the cluster group holds.
    Batch,
}
