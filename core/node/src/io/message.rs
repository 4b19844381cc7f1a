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
    /// A Paxos message. Replicas are numbered, since a pod may drop a shard and get it again. `replica` is the sender's number,
    /// and the receiver ignores the message if it expects another one.
    Paxos { shard: Shard, replica: u32, message: paxos::Message },
    /// A message of cart replication. Replicas are numbered, since a pod may drop a shard and get it again. `replica` is the
    /// sender's number, and `to` the receiver's. A message with an outdated number is ignored.
    Order { shard: ShardNo, replica: u32, to: u32, message: eventual::Message },
    /// A request to a shard's leader, on behalf of a client of the sender.
    Call(Box<Call>),
    /// The answer to `Call`.
    Response { id: CallId, stamp: Stamp, response: Response },
    /// Coordinator of a checkout → leader of a stock shard: reserve these units.
    Reserve { shard: ShardNo, txn: TxnId, lines: Units, wait: bool, watermark: TxnId },
    /// The answer to `Reserve` or `ReserveFor`.
    Vote { shard: ShardNo, txn: TxnId, vote: Vote },
    /// Coordinator of checkouts → leader of a stock shard: confirm or release these reservations.
    Resolve { shard: ShardNo, confirm: Txns, release: Txns, watermark: TxnId },
    /// The answer to `Resolve`.
    Resolved { shard: ShardNo, txns: Txns, watermark: TxnId },
    /// The sender does not lead this stock shard, so the coordinator must send its messages to another pod.
    NotCoordinator { shard: ShardNo, payment: ShardNo, leader: Option<PodId> },
    /// Leader of a stock shard → a replica of the payment shard: asks for the outcomes of these transactions.
    Doubt { payment: ShardNo, stock: ShardNo, txns: Vec<TxnId>, asked_by: PodId },
    /// The answer to `Doubt`. The payment leader sends it only after a majority has confirmed, since the question arrived, that
    /// it still leads.
    Fate { stock: ShardNo, fates: Vec<(TxnId, Fate)> },
    /// Asks the receiver to forward a message to `to`, which the sender may not reach directly. A message is relayed only once.
    Relay { to: PodId, from: PodId, message: Box<Message> },
    /// One chunk of a snapshot.
    Copy(Part),
    /// The answer to `Copy`: all chunks below `next` have arrived. After the last chunk, the snapshot is durable. `None` asks the
    /// sender to begin again.
    Copied { shard: Shard, copy: u64, next: Option<u32> },
    /// Any pod → a replica: asks for its state of an item or a user, in a quorum read.
    Read { shard: Shard, id: CallId, op: Op },
    /// The answer to `Read`.
    ReadAnswer { id: CallId, shown: Box<Shown> },
    /// Any pod → any pod: asks for a `Pong` after the receiver's current fsync. Carries the sender's time, the latencies that it
    /// has measured, and whether it is drained or stopping. In a [marker](super::window), `sent` is a position on the link.
    Ping { sent: Time, waits: Vec<(PodId, Span)>, duty: Duty },
    /// The answer to `Ping`, with the ping's `sent`.
    Pong(Time),
    /// Any pod → any pod, when a link comes up: the history of each disk as the sender knows it, to detect a rolled-back disk.
    Timelines(Box<Timelines>),
    /// Any pod → any pod: how far the sender has synced its log in this `run` of its process. The receiver remembers the
    /// position, to notice if the sender's disk is later rolled back.
    Synced { run: u32, position: u64 },
    /// A pod on a new disk → all pods: the progress of its refill.
    Refilling(Box<Refill>),
    /// Coordinator of a blocking commit → itself: this decision is on the disk now.
    Decided(TxnId),
    /// Leader of a payment shard → the coordinator of a blocking commit: asks for the outcomes of these prepared transactions.
    Inquire { payment: ShardNo, txns: Vec<TxnId> },
    /// The answer to `Inquire`: whether each transaction was committed. Undecided ones are left out.
    Outcomes { payment: ShardNo, told: Vec<(TxnId, bool)> },
    /// A message from one pod's HTTP server for operators to another's. It has a frame of its own, and never reaches the node.
    Operator(Bytes),
    /// The failure that makes the sender stop. Like `Operator`, this never reaches the node.
    Failed(String),
    /// A leader → the pods without a replica of its shard: the sender now leads this shard.
    Leads(Shard),
    /// Any pod → any pod, first in each bundle: the sender's wall clock, and the latest ledger time that it knows. It is sent only
    /// from cluster level 2 on.
    Clock { wall: Option<LedgerTime>, latest: LedgerTime },
    /// A `Reserve` that names its cart or order.
    ReserveFor { shard: ShardNo, txn: TxnId, lines: Units, wait: bool, watermark: TxnId, purpose: Purpose },
    /// Leader of a payment shard → leader of a stock shard: the outbox's deliveries for that stock shard, oldest first.
    Deliver { shard: ShardNo, payment: ShardNo, deliveries: Vec<Delivery> },
    /// The answer to `Deliver`: all deliveries up to `mark` are applied.
    Delivered { shard: ShardNo, payment: ShardNo, mark: DeliveryNo },
    /// Any pod → any pod: the named pod does not answer pings. Until it does, the receiver's idle shards keep up their
    /// heartbeats, so that they notice a dead leader.
    Silent(PodId),
    /// Follower → leader: the Paxos `Accepted` messages of several shards.
    Acks(Vec<Ack>),
    /// A pod's coordinators → another pod's stock leaders: the requests of one round, each with its stock shard.
    StockRequests(Vec<(ShardNo, StockRequest)>),
    /// A pod's stock leaders → another pod's coordinators: the answers of one round, each with its stock shard.
    StockAnswers(Vec<(ShardNo, StockAnswer)>),
    /// Like `Read`, from a pod that has the value from its own replica, and asks only whether that value is current. This variant
    /// and all later ones are sent only from cluster level 5 on.
    ReadPosition { id: CallId, op: Op },
    /// The answer to `ReadPosition`.
    Position { id: CallId, position: Box<(Member, paxos::ReadState)> },
    /// This cluster has formed beside an older one, to which the named pod belongs, and must stop serving. Like `Operator`, this
    /// never reaches the node.
    SecondCluster(PodId),
}

impl Message {
    /// The shard that the message may change at its receiver. `None` also for a message to several shards.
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
            Self::StockRequests(_) | Self::StockAnswers(_) => return None,
            Self::Response { .. } | Self::NotCoordinator { .. } | Self::Relay { .. } => return None,
            Self::Read { .. } | Self::ReadAnswer { .. } | Self::Leads(_) | Self::Refilling(_) => return None,
            Self::Ping { .. } | Self::Pong(_) | Self::Timelines(_) | Self::Synced { .. } => return None,
            Self::Acks(_) | Self::ReadPosition { .. } | Self::Position { .. } => return None,
            Self::SecondCluster(_) => return None,
            Self::Operator(_) | Self::Failed(_) | Self::Clock { .. } | Self::Silent(_) => return None,
        };
        Some(Shard { module, no })
    }

    /// How many records, log entries or cart edits the message carries, and their approximate size.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the other messages carry no replicated data")]
    #[must_use]
    pub fn data(&self) -> (usize, usize) {
        let change = |(key, value): &Change| key.len() + value.as_ref().map_or(0, Bytes::len);
        match self {
            Self::Copy(Part { records, .. }) => (records.len(), records.iter().map(change).sum()),
            Self::Paxos { message: paxos::Message::Accept { entry, .. }, .. } => (1, entry.weight_bytes()),
            Self::Paxos {
                message:
                    paxos::Message::Chosen { entries, .. } | paxos::Message::Promise { tail: entries, .. },
                ..
            } => (entries.len(), entries.iter().map(paxos::Entry::weight_bytes).sum()),
            Self::Order { message: eventual::Message::Contents { sets, .. }, .. } => {
                (sets.len(), sets.iter().map(|(entity, set)| entity.len() + set.len()).sum())
            }
            Self::Order { message: eventual::Message::Update { sets, .. }, .. } => {
                let items = sets.iter().flat_map(|(_, items)| items);
                items.fold((0, 0), |(count, bytes), item| {
                    (count + 1, bytes + size_of_val(item) + item.body.len())
                })
            }
            Self::Order { message: eventual::Message::Compared(compared), .. } => {
                (0, compared.entities.iter().map(|(entity, digest)| entity.len() + size_of_val(digest)).sum())
            }
            _ => (0, 0),
        }
    }

    /// If the message asks for bulk data: its shard, and a number that all repeats of the request share.
    ///
    /// A new owner's comparison of carts does not count, since requests wait for it. Nor does a probe, whose answer is small.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the other messages get small answers")]
    #[must_use]
    pub const fn bulk_request(&self) -> Option<(Shard, u64)> {
        use eventual::Message::{Compare, Page, Want};
        match self {
            Self::Paxos { shard, message: paxos::Message::CatchUp { from, .. }, .. } => Some((*shard, *from)),
            Self::Order {
                shard,
                message:
                    Want { round, .. }
                    | Page { round, .. }
                    | Compare(eventual::Compare { round, ballot: None, is_probe: false, .. }),
                ..
            } => Some((Shard { module: Module::Order, no: *shard }, *round)),
            _ => None,
        }
    }

    /// A call by which a pod reports something to the cluster group. The pod ignores the response.
    #[must_use]
    pub fn report(command: cluster::Command) -> Self {
        let (id, stamp, kind) = (CallId(0), Stamp::default(), CallKind::Cluster(command));
        Self::Call(Box::new(Call { id, shard: Shard::CLUSTER, stamp, remaining_ms: 0, trace: 0, kind }))
    }
}

/// One shard's part of [`Message::Acks`]. It stands for a [`Message::Paxos`] with a [`paxos::Message::Accepted`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ack {
    pub shard: Shard,
    pub replica: u32,
    pub ballot: Ballot,
    pub accepted: u64,
    /// How many of the accepted entries are not applied yet. It is sent instead of the last applied index, since a small number
    /// takes fewer bytes.
    pub unapplied: u64,
}

impl Ack {
    /// The acknowledgement in `message`, if the message is one.
    #[must_use]
    pub fn of(message: &Message) -> Option<Self> {
        let &Message::Paxos {
            shard,
            replica,
            message: paxos::Message::Accepted { ballot, accepted, applied },
        } = message
        else {
            return None;
        };
        Some(Self { shard, replica, ballot, accepted, unapplied: accepted.checked_sub(applied)? })
    }

    #[must_use]
    pub const fn to_paxos(self) -> paxos::Message {
        let Self { ballot, accepted, unapplied, .. } = self;
        paxos::Message::Accepted { ballot, accepted, applied: accepted.saturating_sub(unapplied) }
    }
}

/// What a coordinator asks of a stock shard's leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StockRequest {
    Reserve(ReserveRequest),
    Resolve { confirm: Txns, release: Txns, watermark: TxnId },
}

/// A checkout's request for units.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReserveRequest {
    pub txn: TxnId,
    pub lines: Units,
    /// Whether the checkout waits in the stock shard's queue if other checkouts have reserved the units that it needs.
    pub wait: bool,
    pub watermark: TxnId,
    /// The cart or order that the units are for, which stock names in its ledger. `None` if the payment shard has no ledger.
    pub purpose: Option<Purpose>,
}

/// The answer to a [`StockRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StockAnswer {
    Vote { txn: TxnId, vote: Vote },
    Resolved { txns: Txns, watermark: TxnId },
}

/// Whether a pod is willing to lead shards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Duty {
    #[default]
    Full,
    /// An operator wants the pod to lead no shards.
    Drained,
    Stopping,
}

/// One replica's answer in a quorum read, from the state that it has applied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shown {
    pub by: Member,
    pub state: paxos::ReadState,
    pub outcome: Outcome,
}

/// A call's number, unique on the pod that asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CallId(pub u64);

/// The state of a shard's leader, as the calling pod last heard it. Each call carries a stamp, which shows the leader how old the
/// call is. So a delayed copy of a refused request cannot succeed: see `group::admission`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    pub ballot: Ballot,
    /// How many requests the leader of that ballot had refused.
    pub refusals: u64,
    pub time: ShardTime,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    pub id: CallId,
    pub shard: Shard,
    pub stamp: Stamp,
    /// How much longer the client will wait.
    pub remaining_ms: u32,
    /// The id of the client's request, for `kassa trace`.
    pub trace: u64,
    pub kind: CallKind,
}

/// A client's operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    pub request: Request,
    /// The incarnation of the request's cart, as the calling pod knows it.
    pub incarnation: Incarnation,
    /// The price that the calling pod has read, if the request adds an item to a cart.
    pub price: Option<Money>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallKind {
    Op(Operation),
    /// A `pay`, `cancel` or `status` request whose cart lies in another shard than its user. It goes to the user's shard, with
    /// the cart that an `Owner` call has looked up.
    OfOrder {
        request: Request,
        order: CartRef,
        removed: bool,
    },
    /// Asks which user a cart belongs to.
    Owner {
        order: OrderId,
        incarnation: Incarnation,
    },
    /// A cart operation that any replica may serve, because the calling pod has waited too long for the leader.
    Anywhere(Operation),
    /// Asks the cluster group to log this command.
    Cluster(cluster::Command),
    /// Asks the cluster group for the newest batch of test data that contains the cart with this index. The leader answers once a
    /// majority has confirmed that it still leads.
    OrderBatch(u64),
    /// Asks a shard to log this batch of test data, unless it has done so already.
    Log(BatchRecord),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Response {
    Outcome(Outcome),
    /// The pod does not lead the shard, or is not ready. Retry at the named leader, or later.
    AskAgain(Option<PodId>),
    /// The call's stamp is outdated, so the call may be a delayed copy of a refused request. The caller retries with the stamp of
    /// this response, if its client is still connected.
    Stale,
    /// A newer batch of test data has replaced the cart. The new cart may be in another shard, so the caller must locate it
    /// again.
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
            Granted(_) | Priced(_) | Quoted(_) | Delivered(_) | Busy | Fenced | Cold(_) => {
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
            Decided(..) | Unchanged(..) | Charged(_) | AlreadyPaid(_) | NotPaid | Prepared | Aborted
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
    /// The transaction was charged, so stock confirms the reservation.
    Charged,
    InFlight,
    /// The transaction will never be charged, so stock releases the reservation.
    Aborted,
}

/// One chunk of a snapshot. A record without a value is a deletion, and a later chunk overrides an earlier one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    pub shard: Shard,
    pub copy: u64,
    pub no: u32,
    pub records: Vec<Change>,
    /// Set in the last chunk: the log position whose state the whole snapshot shows.
    pub position: Option<Box<paxos::Durable>>,
}

/// A log record of one shard, as it lies on disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    Paxos(paxos::Record),
    Order(eventual::Record),
    /// The decision of a blocking commit that this pod has coordinated. The record is not replicated.
    Decided(TxnId),
}
