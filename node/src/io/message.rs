//! What pods say to each other. docs/internals/replication.md has the table of who sends what to whom.

use bytes::Bytes;
use kassa_contract::ledger::{DeliveryNo, LedgerTime};
use kassa_contract::money::Money;
use kassa_contract::request::{Op, OrderId, Outcome, Request};
use kassa_contract::status::Refill;
use kassa_contract::v1::Declined;
use kassa_protocols::ids::{Ballot, Incarnation, Member, Module, PodId, Shard, ShardNo, TxnId};
use kassa_protocols::tables::Change;
use kassa_protocols::time::{ShardTime, Span, Time};
use kassa_protocols::timeline::Timelines;
use kassa_protocols::{eventual, paxos};
use kassa_shop::batch::BatchRecord;
use kassa_shop::checkout::Vote;
use kassa_shop::cluster;
use kassa_shop::delivery::Delivery;
use kassa_shop::payment::{self, CartRef};
use kassa_shop::stock::{self, Purpose, Txns, Units};
use serde::{Deserialize, Serialize};

/// Everything that pods say to each other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// Of the sender's replica of that number: another one than its receiver knows has nothing to say yet, or any more.
    Paxos { shard: Shard, replica: u32, message: paxos::Message },
    /// `to` is the number of the receiver's replica, as far as the sender knows: what an earlier one was told or had counts
    /// for nothing.
    Order { shard: ShardNo, replica: u32, to: u32, message: eventual::Message },
    /// A request to a shard's leader, on behalf of a client of the sender.
    Call(Box<Call>),
    /// Its answer.
    Response { id: CallId, stamp: Stamp, response: Response },
    /// Coordinator of a checkout → leader of a stock shard.
    Reserve { shard: ShardNo, txn: TxnId, lines: Units, wait: bool, watermark: TxnId },
    /// Its answer.
    Vote { shard: ShardNo, txn: TxnId, vote: Vote },
    /// Coordinator of checkouts → leader of a stock shard: outcomes, many at a time.
    Resolve { shard: ShardNo, confirm: Txns, release: Txns, watermark: TxnId },
    /// Its answer.
    Resolved { shard: ShardNo, txns: Txns, watermark: TxnId },
    /// The receiver does not lead this stock shard: what was sent to it is to be sent elsewhere.
    NotCoordinator { shard: ShardNo, payment: ShardNo, leader: Option<PodId> },
    /// Leader of a stock shard → a replica of the payment shard: what became of these?
    Doubt { payment: ShardNo, stock: ShardNo, txns: Vec<TxnId>, asked_by: PodId },
    /// Its answer, of the leader, after a round of its own ballot that began after the call.
    Fate { stock: ShardNo, fates: Vec<(TxnId, Fate)> },
    /// To be passed on to `to`, whose link to the sender is down: one hop.
    Relay { to: PodId, from: PodId, message: Box<Message> },
    /// A part of a copy of a shard: its records, or none where there is none any more; a later part
    /// stands above an earlier. With the last, the position that all parts together are of.
    Copy(Part),
    /// Its answer: all parts below this one are here, with the last of them durably taken in; or none:
    /// what came before it is not, so it has to begin anew.
    Copied { shard: Shard, copy: u64, next: Option<u32> },
    /// Any pod → a replica of a shard whose reads ask a majority: this item or user as you know it?
    Read { shard: Shard, id: CallId, op: Op },
    /// Its answer.
    ReadAnswer { id: CallId, shown: Box<Shown> },
    /// Any pod → any pod: say something, behind the fsync of your round; with how long the sender waited for
    /// each pod that it asked before, and whether it is drained or is to stop. `sent` is the sender's time.
    Ping { sent: Time, waits: Vec<(PodId, Span)>, duty: Duty },
    /// Its answer.
    Pong(Time),
    /// Any pod → any pod, first on a link: what the sender knows of all disks.
    Timelines(Box<Timelines>),
    /// Any pod → any pod, with what rests on it: how far the sender's disk has come in its latest run.
    Synced { run: u32, position: u64 },
    /// A pod on a new disk → all: how far it has come.
    Refilling(Box<Refill>),
    /// Coordinator of a blocking commit → itself: this decision is on the disk now.
    Decided(TxnId),
    /// Leader of a payment shard → the pod that coordinated these, which have voted yes: what became of them?
    Inquire { payment: ShardNo, txns: Vec<TxnId> },
    /// Its answer, of what it knows: whether they were committed.
    Outcomes { payment: ShardNo, told: Vec<(TxnId, bool)> },
    /// Between the operators' ports of two pods, in a frame of its own. The node never gets it.
    Operator(Bytes),
    /// Why the sender stops itself, likewise.
    Failed(String),
    /// A leader → the pods without a replica of its shard: ask me.
    Leads(Shard),
    /// Any pod → any pod, first in each frame: the sender's wall clock, and the latest ledger time that it knows. From level 2 on,
    /// like the variants after it.
    Clock { wall: Option<LedgerTime>, latest: LedgerTime },
    /// A `Reserve` that names its cart or order.
    ReserveFor { shard: ShardNo, txn: TxnId, lines: Units, wait: bool, watermark: TxnId, purpose: Purpose },
    /// Leader of a payment shard → leader of a stock shard: what the outbox has for it, oldest first.
    Deliver { shard: ShardNo, payment: ShardNo, deliveries: Vec<Delivery> },
    /// Its answer: all deliveries up to `mark` are applied.
    Delivered { shard: ShardNo, payment: ShardNo, mark: DeliveryNo },
    /// Any pod → any pod: this pod does not answer my ping. Wake your shards until it answers yours.
    Silent(PodId),
}

impl Message {
    /// The shard that the message may change at its receiver.
    #[must_use]
    pub const fn shard(&self) -> Option<Shard> {
        let (module, no) = match self {
            Self::Paxos { shard, .. } | Self::Copy(Part { shard, .. }) | Self::Copied { shard, .. } => {
                return Some(*shard);
            }
            Self::Call(call) => return Some(call.shard),
            Self::Reserve { shard, .. } | Self::ReserveFor { shard, .. } | Self::Resolve { shard, .. } => {
                (Module::Stock, *shard)
            }
            Self::Delivered { payment, .. } => (Module::Payment, *payment),
            Self::Fate { stock, .. } | Self::Deliver { shard: stock, .. } => (Module::Stock, *stock),
            Self::Vote { txn, .. } | Self::Decided(txn) | Self::Resolved { watermark: txn, .. } => {
                (Module::Payment, txn.shard)
            }
            Self::Order { shard: payment, .. } | Self::Doubt { payment, .. } => (Module::Payment, *payment),
            Self::Inquire { payment, .. } | Self::Outcomes { payment, .. } => (Module::Payment, *payment),
            Self::Response { .. } | Self::NotCoordinator { .. } | Self::Relay { .. } => return None,
            Self::Read { .. } | Self::ReadAnswer { .. } | Self::Leads(_) | Self::Refilling(_) => return None,
            Self::Ping { .. } | Self::Pong(_) | Self::Timelines(_) | Self::Synced { .. } => return None,
            Self::Operator(_) | Self::Failed(_) | Self::Clock { .. } | Self::Silent(_) => return None,
        };
        Some(Shard { module, no })
    }

    /// A call by which a pod reports something to the cluster group. The pod ignores the response.
    #[must_use]
    pub fn report(command: cluster::Command) -> Self {
        let (id, stamp, kind) = (CallId(0), Stamp::default(), CallKind::Cluster(command));
        Self::Call(Box::new(Call { id, shard: Shard::CLUSTER, stamp, remaining_ms: 0, trace: 0, kind }))
    }
}

/// What a pod says of its own will to lead.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Duty {
    #[default]
    Full,
    /// An operator has moved the leaders off it.
    Drained,
    Stopping,
}

/// What a replica tells of an item or a user, as of what it has applied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shown {
    pub by: Member,
    pub state: paxos::ReadState,
    pub outcome: Outcome,
}

/// A call's number, unique on the pod that asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CallId(pub u64);

/// What the asking pod had last heard of the shard when the request came in: fences attempts that wake
/// up late (see `group::admission`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    pub ballot: Ballot,
    /// The refusals that the leader of that ballot had made.
    pub refusals: u64,
    pub time: ShardTime,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    pub id: CallId,
    pub shard: Shard,
    pub stamp: Stamp,
    /// How long the requester will wait yet.
    pub remaining_ms: u32,
    /// The id of its request: see [`super::trace`].
    pub trace: u64,
    pub kind: CallKind,
}

/// A client's operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    pub request: Request,
    /// Of the order that it names, as its pod knows it.
    pub incarnation: Incarnation,
    /// Of the item that it adds, as it was read.
    pub price: Option<Money>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallKind {
    Op(Operation),
    /// `pay`, `cancel` or `status` of an order by a user: the order was found where it lives.
    OfOrder {
        request: Request,
        order: CartRef,
        removed: bool,
    },
    /// Whose order is this?
    Owner {
        order: OrderId,
        incarnation: Incarnation,
    },
    /// An order operation at any replica, since no leader can be reached.
    Anywhere(Operation),
    /// Cluster group: log this.
    Cluster(cluster::Command),
    /// Cluster group: a read-index round, then the newest batch of orders that covers the index.
    OrderBatch(u64),
    /// A shard of a module: log this batch if you have not.
    Log(BatchRecord),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Response {
    Outcome(Outcome),
    /// Ask again: the leader that is named, or later. It is led elsewhere, or too early for this.
    AskAgain(Option<PodId>),
    /// Stamp it anew, if its client is still there.
    Stale,
    /// A newer batch covers the order: look again.
    Overwritten(Option<BatchRecord>),
    Owner {
        order: CartRef,
        removed: bool,
    },
    Batch(BatchRecord),
    NoBatch,
    Done,
}

impl From<stock::Outcome> for Response {
    fn from(outcome: stock::Outcome) -> Self {
        use stock::Outcome::*;
        match outcome {
            Done(answer) => Self::Outcome(Outcome::Done(answer)),
            Refused(refusal) => Self::Outcome(Outcome::Refused(refusal)),
            Acknowledged => Self::Done,
            Granted(_) | Priced(_) | Delivered(_) | Busy | Fenced | Cold(_) => {
                unreachable!("no call is answered with {outcome:?}")
            }
        }
    }
}

impl From<payment::Outcome> for Response {
    fn from(outcome: payment::Outcome) -> Self {
        use payment::Outcome::*;
        match outcome {
            Done(answer) => Self::Outcome(Outcome::Done(answer)),
            Refused(refusal) => Self::Outcome(Outcome::Refused(refusal)),
            Overwritten => Self::Overwritten(None),
            Acknowledged => Self::Done,
            QueueFull(_) => Self::Outcome(Outcome::Refused(Declined::StockBehind.into())),
            Decided(_) | Unchanged(..) | Charged(_) | AlreadyPaid(_) | NotPaid | Prepared | Aborted
            | Cold(_) => {
                unreachable!("no call is answered with {outcome:?}")
            }
        }
    }
}

impl From<cluster::Outcome> for Response {
    fn from(outcome: cluster::Outcome) -> Self {
        match outcome {
            cluster::Outcome::Logged(batch) => Self::Batch(batch),
            cluster::Outcome::Done(answer) => Self::Outcome(Outcome::Done(answer)),
            cluster::Outcome::Refused(refusal) => Self::Outcome(Outcome::Refused(refusal)),
            cluster::Outcome::Acknowledged => Self::Done,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fate {
    /// Charged: confirm.
    Charged,
    InFlight,
    /// Never charged: release.
    Aborted,
}

/// Some records of a copy of a shard, or none where there is none any more; a later part stands above an earlier.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    pub shard: Shard,
    pub copy: u64,
    pub no: u32,
    pub records: Vec<Change>,
    /// With the last, the position that all parts together are of.
    pub position: Option<Box<paxos::Durable>>,
}

/// A log record of one shard, as it lies on disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    Paxos(paxos::Record),
    Order(eventual::Record),
    /// A commit that this pod has decided, alone: of no other replica.
    Decided(TxnId),
}
