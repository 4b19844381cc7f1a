//! What a node is told: who it is, who the others are, how each module is replicated.

use kassa_protocols::ids::{DiskId, PodId, Replacement};
use kassa_protocols::tables::Disk;
use kassa_protocols::time::{Span, Time};
use kassa_protocols::{eventual, paxos};
use kassa_shop::order;
use std::collections::BTreeMap;
use std::sync::Arc;

/// How a module's log is replicated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::EnumString)]
#[strum(serialize_all = "lowercase")]
pub enum Protocol {
    /// A majority accepts what is written, and the leader is asked for reads.
    Paxos,
    /// A write quorum accepts what is written, and any majority of the replicas is asked for reads of items and users.
    Quorum,
}

/// How checkouts commit; the same on all pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::EnumString)]
#[strum(serialize_all = "lowercase")]
pub enum Commit {
    /// By reservations, with the decision in the payment shard's log.
    Reserve,
    /// The textbook's two-phase commit, for comparison: it locks, and waits for its coordinator.
    Blocking,
}

#[derive(Clone, Debug)]
pub struct Config {
    pub me: PodId,
    /// The pods that formed the cluster. The cluster group says who has come since.
    pub pods: Vec<PodId>,
    /// As many have addresses: no more can come.
    pub pods_max: u8,
    /// The disks that the cluster formed with.
    pub disks: BTreeMap<PodId, DiskId>,
    /// Of a pod whose disk took the place of a lost one: what was replaced by then, itself included. The
    /// cluster group says what was replaced since, and to all others.
    pub replaced: BTreeMap<PodId, Replacement>,
    pub shards: u16,
    pub replicas: usize,
    /// So many of the pods hold payment and orders: the first ones ...
    pub payment_pods: usize,
    /// ... and so many hold stock: the last ones.
    pub stock_pods: usize,
    pub payment: Protocol,
    pub stock: Protocol,
    /// Replicas that must accept a write where a module is on [`Protocol::Quorum`].
    pub write_quorum: usize,
    pub commit: Commit,
    /// Whether the lowest pod that is fit leads all shards that it holds. Else leaders are spread as the plan says.
    pub gathered: bool,
    pub timing: Timing,
    pub limits: Limits,
    /// Makes the pod's own choices (jitter, keys of internal requests) differ between pods and runs.
    pub seed: u64,
}

/// What each of a pod's shards begins with.
#[derive(Clone, Copy)]
pub struct Setup<'a> {
    pub config: &'a Config,
    pub tables: &'a Arc<dyn Disk>,
    pub now: Time,
}

/// Intervals. They decide when to ask, retry or suspect. Only `stamp_within` and `given_up_after` guard a promise.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    pub heartbeat: Span,
    pub election: Span,
    /// How long a shard is idle before it goes quiet, and a pod before it rests.
    pub quiet_after: Span,
    /// How long a question waits for an answer before it is asked again.
    pub ask_again: Span,
    /// How long a majority of replicas is waited for before a read is asked of the leader.
    pub read_patience: Span,
    /// How long an order's operation waits for a leader before any replica takes it.
    pub anywhere_after: Span,
    /// How long after a change was asked for its calls may be stamped. With the time that a request may wait for its turn, it must be
    /// shorter than the proxy's time-out.
    pub stamp_within: Span,
    /// When the proxy may have given this pod up, and asked another one.
    pub given_up_after: Span,
    /// The beat on which the confirmations gathered by then are sent.
    pub confirm_after: Span,
    /// The beat on which the charges finished by then are logged.
    pub finish_after: Span,
    /// How often a changed watermark is sent to a stock shard that hears nothing else.
    pub watermark_every: Span,
    /// How long an empty pod has waited when it is refilled without `kassa replace`; never if none.
    pub replace_lost_after: Option<Span>,
}

/// Bounds; each sheds or defers what is beyond it.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Client requests that one pod holds at a time: past it, 429.
    pub requests_max: usize,
    /// Log bytes at the most. From half of it on, the shard that needs the oldest record is checkpointed.
    pub log_bytes_max: usize,
    /// Records of a shard in memory beyond which it is checkpointed.
    pub dirty_max: usize,
    /// What the records of all shards may take of memory, about, beyond which the shard that has the most is
    /// checkpointed.
    pub records_bytes_max: usize,
    /// So many confirmations of a payment shard are sent without waiting for their beat.
    pub confirm_batch_max: usize,
    /// A message of the outbox ends with the delivery that reaches this size.
    pub delivery_message_bytes: usize,
    /// More holds expire once the outboxes of the shards that this pod leads have come down to this size.
    pub expiry_backlog_bytes: usize,
    /// Chosen entries of a busy shard that its followers have not heard of: see [`paxos::Timing::untold_max`].
    pub untold_max: u64,
    /// Edits of an order beyond which its owner folds them into lines.
    pub order_edits_max: usize,
    /// What a shard keeps in memory of its log for replicas that lag: those that lag further get a snapshot.
    pub history_bytes_max: usize,
    /// Edits of an order shard that are remembered for a replica that is away.
    pub journal_entries_max: usize,
    /// Orders that a replica asks another one for at a time, where all replicas of a pod ask at once.
    pub orders_asked_min: usize,
    /// So many orders that a replica fetches at once are logged. More go to its tables alone.
    pub orders_logged_max: usize,
    /// An order shard with orders in so many buckets probes before it lists them.
    pub orders_large_buckets: usize,
    /// Record bytes of snapshots that this pod takes in, all shards together: beyond it a snapshot is given up.
    pub copies_bytes_max: usize,
    /// Record bytes in one chunk of a snapshot, about.
    pub copy_part_bytes: usize,
    /// Chunks of a snapshot sent and not acknowledged.
    pub copy_window: u32,
    /// A change of size moves one shard of a module at a time and pauses, as long as it will end within this time.
    pub resize_aim: Span,
}

impl Limits {
    /// What a record counts towards `log_bytes_max`. On the disk even the smallest one takes a sector.
    #[must_use]
    pub fn log_bytes_of(&self, record: &[u8]) -> usize {
        const RECORDS_MAX: usize = 16_384;
        record.len().max(self.log_bytes_max / RECORDS_MAX)
    }
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat: Span::from_millis(50),
            election: Span::from_millis(250),
            quiet_after: Span::from_millis(500),
            ask_again: Span::from_millis(500),
            // Some round trips and fsyncs: a replica that takes longer is ill.
            read_patience: Span::from_millis(20),
            anywhere_after: Span::from_millis(1_500),
            // nginx gives a pod up after 2 s, of which a request may wait 0.6 s for its turn.
            stamp_within: Span::from_millis(1_300),
            given_up_after: Span::from_millis(1_900),
            confirm_after: Span::from_millis(25),
            finish_after: Span::from_millis(50),
            watermark_every: Span::from_millis(500),
            replace_lost_after: None,
        }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            requests_max: 8_192,
            log_bytes_max: 8 << 20,
            dirty_max: 6_144,
            // Several times what as many records of the usual size take.
            records_bytes_max: 384 << 20,
            confirm_batch_max: 512,
            // Some hundred usual deliveries. One such message for each pair of 24 shards fits into the queue of a link.
            delivery_message_bytes: 8 << 10,
            // Stock applies so much within some tens of milliseconds, which is how long a purchase may wait behind it.
            expiry_backlog_bytes: 128 << 10,
            untold_max: 32,
            order_edits_max: order::EDITS_MAX,
            // Some 100,000 checkouts of 24 shards, so that a pod which restarts needs no copy.
            history_bytes_max: 2 * paxos::HISTORY_BYTES_MAX,
            journal_entries_max: eventual::JOURNAL_ENTRIES_MAX,
            orders_asked_min: eventual::ASKED_MIN,
            orders_logged_max: 128,
            orders_large_buckets: eventual::LARGE_BUCKETS,
            copies_bytes_max: 1 << 30,
            // Together 2 MiB: far below what a link may have queued, and nothing beside it waits for
            // more than 20 ms on a link of 1 Gbit/s; enough to keep one busy over a round trip.
            copy_part_bytes: 256 << 10,
            copy_window: 8,
            // With the time in which pods start, that is less than a minute.
            resize_aim: Span::from_millis(52_000),
        }
    }
}
