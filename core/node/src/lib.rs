//! One pod of a cluster as a state machine without IO: `(input, time) → effects`.
//!
//! A pod routes its clients' requests to the leaders of shards, holds replicas of some shards, and leads some of those. The rules
//! of the shop are in [`kassa_shop`], and consensus is in [`kassa_protocols`]. [`Node`] connects the two.
//!
//! The same code runs under the real event loop and in the simulator. Both drive a node in *rounds*:
//!
//! 1. wait for input until `next_wakeup`, drain what is there, *then* read the clock;
//! 2. `step` each input (bundles to oneself first), `tick`, then [`Node::end_round`], which gives one [`Round`];
//! 3. hand `early` to the links and `replies` to the clients: they depend on nothing that this pod has yet to sync;
//! 4. begin to write the `commit`, after all earlier ones; if [`Node::must_wait_for_disk`], wait until all are written;
//!    abort the process if a write fails;
//! 5. hand the bundles of [`Node::release`] to the links, now and whenever a write ends; a bundle to oneself is the first
//!    input of the next round.
//!
//! A loop that waits for every commit can use [`Node::flush`] instead.
//!
//! When a pod gets a new disk, its old disk must no longer take part. So after each step, the loop asks [`Node::take_replaced`]
//! for such old disks, and drops all further frames from the processes that run on them.
//!
//! # Layout
//! Each folder has a type that owns its state, and gets the other folders' types as arguments. A folder imports only the folders
//! above it in this table.
//!
//! | folder | type | job |
//! |---|---|---|
//! | `io` | `RoundBuffer`, `Window`, `Routes` | messages, what a round sends and logs, how much a link may carry, and who leads which shard |
//! | `group` | `Group`, `Service` | one replicated shard of any module, and the calls that its leader serves |
//! | `shards` | `Shards` | this pod's replicas of stock, payment, carts and the cluster group |
//! | `router` | `Router` | takes clients' requests to the leaders, and repeats calls until they are answered |
//! | `wal` | `Wal`, `SyncGate`, `RollbackCheck` | the pod's log and checkpoints; holds messages back until the log is synced; notices a disk that was rolled back |
//! | `health` | `FailureDetector`, `Quiescence`, `Readiness`, `Timeouts` | which pods are slow, silent or stopping, and whether this one is idle or has caught up |
//! | `disks` | `DiskRegistry`, `Refills` | which disk each pod has, and how a lost one is replaced |
//! | `placement` | `Reconciler`, `Sending`, `Receiving` | moves replicas where the plan wants them, and sends snapshots |
//! | `pod` | [`Node`] | puts the parts together, and decides which bulk data goes next |

pub mod config;
mod disks;
mod group;
mod health;
mod io;
mod placement;
mod pod;
mod router;
mod shards;
mod wal;

pub use config::Config;
pub use disks::{Replace, Waiting};
pub use group::{META, Meta};
pub use io::{DiskRead, counts, message, trace};
pub use message::{CallId, CallKind, Message, Part};
pub use pod::{Node, inspect::NodeMetrics};
pub use shards::{carts::Meta as OrdersMeta, export, locate};
pub use wal::{log, log::store_of, timelines};

use bytes::Bytes;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::level::Level;
use kassa_contract::request::{Outcome, Request};
use kassa_protocols::ids::{DiskId, Module, PodId, Shard};
use kassa_protocols::tables::Change;
use kassa_protocols::time::Time;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Identifies one request of a client on this pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClientId(pub u64);

/// What can happen to a pod.
#[derive(Debug)]
pub enum Input {
    /// A client's request. The client waits until `deadline`.
    Request { client: ClientId, request: Request, deadline: Time },
    /// A client has disconnected. Its request may still take effect.
    Gone { client: ClientId },
    /// A bundle of this pod to itself, or all or a part of a peer's bundle, in the order sent.
    Frame { from: PodId, messages: Vec<Message> },
    /// The connection on which this pod sends to `peer` came up or went down. If it went down, the messages queued on it are
    /// lost.
    Link { peer: PodId, up: bool },
    /// The pods with an empty disk that wait to join. The runtime gives this input often, even when no pod waits.
    Waiting(BTreeMap<PodId, Waiting>),
    /// The process will stop soon, so the pod must hand over its leaderships. [`Node::has_handed_over`] says when that is done.
    HandOver,
    /// An operator drains this pod (`true`), so that it hands over its leaderships, or ends the drain (`false`).
    Drain(bool),
    /// An operator wants the cluster raised to `level`. `marked` lists the disks that have already recorded that level, so that
    /// older builds refuse to use them.
    Raise { level: Level, marked: BTreeMap<PodId, DiskId> },
    /// The commit at this log position wrote its table changes in the background, and they are now durable.
    Written(u64),
    /// A reading of the pod's wall clock. To be given before the first round, and then several times a second.
    WallClock(LedgerTime),
    /// A [`DiskRead`] has finished. The node sends its `response` to the pod `to`, which asked for the read.
    Read { to: PodId, response: Box<Message> },
}

/// The table writes of a round, grouped by the module whose store gets them.
pub type Tables = Vec<(Module, Vec<(Shard, Change)>)>;

/// A special change that deletes all records of its shard. Its key is empty, which no real key is. A commit that clears a shard
/// has no other change for that shard. Reads may see the deletion only once it is durable.
pub const CLEAR: Change = (Bytes::new(), None);

/// A special change of a [staged copy](Shard::staged), which makes that copy the shard's records and deletes the old ones. It takes
/// effect together with the other changes of its store, or not at all. Its commit is never written in the background.
///
/// A staged copy lasts only as long as the process that has written it.
pub const SWITCH: Change = (Bytes::new(), Some(Bytes::new()));

/// The disk writes of one round: first a record for the pod's log, then any changes to the tables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commit {
    /// The position of `record` in the pod's log. Positions rise by one with each record.
    pub position: u64,
    pub record: Bytes,
    /// Whether the record must be synced now. If not, it may reach the disk with a later record.
    pub sync: bool,
    /// The changes that checkpoints make to the tables, by store. Each store's changes must be durable before the next store is
    /// written.
    ///
    /// If this list is not empty, the table changes of earlier commits must be durable before any part of this commit is written.
    pub tables: Tables,
    /// If set, the round does not wait for the tables. Reads see the changes at once, and [`Input::Written`] says when they are
    /// durable.
    pub in_background: bool,
    /// The log records below this position may be deleted, because durable checkpoints cover them.
    pub cut_below: Option<u64>,
}

/// What a pod tells one of its own clients. Unlike an [`Outcome`], it is never stored or sent to another pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    pub outcome: Outcome,
    /// Whether the cart in the outcome may come from a replica other than the cart's owner. The owner may know of later edits, or
    /// of a payment.
    pub is_stale: bool,
}

impl From<Outcome> for Reply {
    fn from(outcome: Outcome) -> Self {
        Self { outcome, is_stale: false }
    }
}

/// For each pod, the *bundle* of messages that it gets. A link carries a bundle in order, in one frame or in several.
pub type Bundles = Vec<(PodId, Vec<Message>)>;

/// The effects of one round. The crate's documentation says in which sequence the loop carries them out.
#[derive(Debug, Default)]
pub struct Round {
    pub early: Bundles,
    pub commit: Option<Commit>,
    /// The bundles that may leave once `commit` is written. Only [`Node::flush`] returns any.
    pub late: Bundles,
    pub replies: Vec<(ClientId, Reply)>,
    /// Disk reads, which may run at any time on another thread.
    pub reads: Vec<DiskRead>,
}

/// The digest of one replica's records. All replicas of a shard have the same digest at the same position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Held {
    pub shard: Shard,
    /// The index of the last applied log entry.
    pub position: u64,
    pub digest: u64,
}
