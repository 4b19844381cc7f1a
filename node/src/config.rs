//! A node's configuration: its identity, its peers, how each module is replicated, and its time-outs and limits.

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
    /// The number of pods with a configured address. The cluster cannot grow beyond it.
    pub pods_max: u8,
    /// The disks that the cluster formed with.
    pub disks: BTreeMap<PodId, DiskId>,
    /// If this pod's disk replaced a lost one: all replacements up to and including that one. Pods learn all other replacements
    /// from the cluster group.
    pub replaced: BTreeMap<PodId, Replacement>,
    pub shards: u16,
    pub replicas: usize,
    /// How many pods hold payment and carts, counted from the first pod.
    pub payment_pods: usize,
    /// How many pods hold stock, counted from the last pod.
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

/// Intervals for retries and for detecting failures. Correctness depends only on `stamp_within` and `given_up_after`.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    pub heartbeat: Span,
    pub election: Span,
    /// How long a shard is idle before it goes quiet, and a pod before it rests.
    pub quiet_after: Span,
    /// How long a call waits for its response before it is sent again.
    pub ask_again: Span,
    /// How long a majority of replicas is waited for before a read is asked of the leader.
    pub read_patience: Span,
    /// How long a cart's operation waits for a leader before any replica takes it.
    pub anywhere_after: Span,
    /// For how long after a write arrives its calls may get a new stamp. This time plus the time in the HTTP queue must be
    /// shorter than the proxy's time-out.
    pub stamp_within: Span,
    /// The age of a request at which the proxy may have timed out and asked another pod.
    pub given_up_after: Span,
    /// How often the collected confirmations are sent to stock.
    pub confirm_after: Span,
    /// How often the finished charges are logged.
    pub finish_after: Span,
    /// How often a changed watermark is sent to a stock shard that hears nothing else.
    pub watermark_every: Span,
    /// How long an empty pod waits before it is refilled without `kassa replace`. `None` turns automatic refills off.
    pub replace_lost_after: Option<Span>,
}

/// Limits on memory and work. Anything beyond a limit is rejected or deferred.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The most open requests on one pod. Further requests get status 429.
    pub requests_max: usize,
    /// The size limit of the pod's log. From half of this size on, the shard that needs the oldest record is checkpointed.
    pub log_bytes_max: usize,
    /// A shard is checkpointed when it has more records than this in memory.
    pub dirty_max: usize,
    /// When the records of all shards take more memory than this, the shard that takes the most is checkpointed.
    pub records_bytes_max: usize,
    /// A payment shard sends its confirmations early once it has collected this many.
    pub confirm_batch_max: usize,
    /// A message of the outbox ends with the delivery that reaches this size.
    pub delivery_message_bytes: usize,
    /// More holds expire once the outboxes of the shards that this pod leads have come down to this size.
    pub expiry_backlog_bytes: usize,
    /// Chosen entries of a busy shard that its followers have not heard of: see [`paxos::Timing::untold_max`].
    pub untold_max: u64,
    /// When a cart has this many edits, its owner folds them into lines.
    pub order_edits_max: usize,
    /// The bytes of its log that a shard keeps in memory for lagging replicas. A replica that lags further gets a snapshot.
    pub history_bytes_max: usize,
    /// Edits of a cart shard that are remembered for a replica that is away.
    pub journal_entries_max: usize,
    /// How many carts a replica fetches at a time when all replicas of its pod are fetching.
    pub orders_asked_min: usize,
    /// Up to this many carts that are fetched together are logged. A larger batch is written only to the tables.
    pub orders_logged_max: usize,
    /// A cart shard with this many non-empty buckets probes for differences before it lists its carts.
    pub orders_large_buckets: usize,
    /// The memory limit for the incoming snapshots of all shards. A snapshot that exceeds it is abandoned.
    pub copies_bytes_max: usize,
    /// The approximate size of one chunk of a snapshot.
    pub copy_part_bytes: usize,
    /// The most unacknowledged chunks of a snapshot.
    pub copy_window: u32,
    /// The target duration of a resize. While a resize is on schedule, it moves one shard per module at a time, with pauses.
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
            // Several round trips and fsyncs. A healthy replica answers sooner.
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
            // Several times what all shards take with `dirty_max` records of the usual size.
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
            // The window is 2 MiB. That keeps a link of 1 Gbit/s busy for a round trip, delays other messages by at most 20 ms,
            // and is far below the limit of a link's queue.
            copy_part_bytes: 256 << 10,
            copy_window: 8,
            // With the time in which pods start, that is less than a minute.
            resize_aim: Span::from_millis(52_000),
        }
    }
}
