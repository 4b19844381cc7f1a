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
    /// Stock reserves the units, and an entry in the payment shard's log decides the checkout.
    Reserve,
    /// The textbook's two-phase commit, for comparison: it locks, and waits for its coordinator.
    Blocking,
}

#[derive(Clone, Debug)]
pub struct Config {
    pub me: PodId,
    /// The pods that formed the cluster. Pods that joined later are recorded in the cluster group.
    pub pods: Vec<PodId>,
    /// The number of pods with a configured address. The cluster cannot grow beyond it.
    pub pods_max: u8,
    /// The disks that the cluster formed with.
    pub disks: BTreeMap<PodId, DiskId>,
    /// The disk replacements that this pod was told of when its disk replaced a lost one, including that replacement itself. The
    /// pod learns all other replacements from the cluster group.
    pub replaced: BTreeMap<PodId, Replacement>,
    pub shards: u16,
    pub replicas: usize,
    /// How many pods hold payment and carts, counted from the first pod.
    pub payment_pods: usize,
    /// How many pods hold stock, counted from the last pod.
    pub stock_pods: usize,
    pub payment: Protocol,
    pub stock: Protocol,
    /// How many replicas must accept a write in a module that uses [`Protocol::Quorum`].
    pub write_quorum: usize,
    pub commit: Commit,
    /// Whether leaders are gathered on one pod: the lowest-numbered healthy pod then leads all shards that it holds. Otherwise
    /// leaders are spread over the pods.
    pub gathered: bool,
    pub timing: Timing,
    pub limits: Limits,
    /// Makes the pod's own choices (jitter, keys of internal requests) differ between pods and runs.
    pub seed: u64,
}

/// The arguments that the constructor of every shard needs.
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
    /// How long a shard must be idle before it stops its heartbeats, and a pod before it slows its pings.
    pub quiet_after: Span,
    /// How long a call waits for its response before it is sent again.
    pub ask_again: Span,
    /// How long a quorum read waits for the replicas before it asks the leader instead.
    pub read_patience: Span,
    /// How long a cart's operation waits for a leader before any replica takes it.
    pub anywhere_after: Span,
    /// For how long after a write arrives this pod may renew the write's stamp, which shows the leader that the write is not a
    /// delayed copy of a refused one.
    ///
    /// This time plus the time in the HTTP queue must be shorter than the proxy's time-out. After that time-out the proxy asks
    /// another pod, and a write that is refused there must not succeed here.
    pub stamp_within: Span,
    /// The age of a request at which the proxy may have timed out and asked another pod.
    pub given_up_after: Span,
    /// How long a payment shard collects the confirmations of reservations, before it sends them to stock together.
    ///
    /// A stock shard may then delay them for as long again, to log them together with other commands.
    pub confirm_after: Span,
    /// How often a payment shard logs which charges are finished, that is, acknowledged by all of their stock shards.
    pub finish_after: Span,
    /// How often a payment shard sends a changed watermark to a stock shard, if no other message carries it. The watermark is the
    /// transaction id below which nothing can be charged any more.
    pub watermark_every: Span,
    /// How long an empty pod waits before it is refilled without `kassa replace`. `None` turns automatic refills off.
    pub replace_lost_after: Option<Span>,
}

/// Limits on memory and work. Anything beyond a limit is rejected or deferred.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The most open requests on one pod. Further requests get status 429.
    pub requests_max: usize,
    /// The size limit of the pod's log. From half of this size on, the shard that needs the oldest log record is written to the
    /// tables (checkpointed), so that the log can be shortened.
    pub log_bytes_max: usize,
    /// A shard is checkpointed when it has more records than this in memory.
    pub dirty_max: usize,
    /// When the records of all shards take more memory than this, the shard that takes the most is checkpointed.
    pub records_bytes_max: usize,
    /// A payment shard collects the confirmations of reservations for stock. Once it has this many, it sends them at once.
    pub confirm_batch_max: usize,
    /// The approximate size of a `Deliver` message. Deliveries are added to the message until it reaches this size.
    pub delivery_message_bytes: usize,
    /// The expiry of holds pauses while the outboxes of the shards that this pod leads are larger than this in total.
    pub expiry_backlog_bytes: usize,
    /// How many orders from before cluster level 3 one command indexes. Sales wait while a replica applies the command.
    pub backfill_step_orders: u16,
    /// A busy leader tells a follower about chosen entries in batches of this size: see [`paxos::Timing::untold_max`].
    pub untold_max: u64,
    /// When a cart has this many edits, its owner folds the cart: it replaces the edits with the lines that they add up to.
    pub order_edits_max: usize,
    /// The bytes of its log that a shard keeps in memory for lagging replicas. A replica that lags further gets a snapshot.
    pub history_bytes_max: usize,
    /// The most edits that a cart shard keeps in memory, to send them later to a replica that is unreachable.
    pub journal_entries_max: usize,
    /// A replica that is catching up fetches carts from a peer in batches. The batches shrink as more of the pod's cart shards
    /// catch up at once, but never below this many carts.
    pub orders_asked_min: usize,
    /// If a replica fetches up to this many carts from a peer at once, it writes them to the pod's log. If it fetches more, they
    /// skip the log and are written only to the tables.
    pub orders_logged_max: usize,
    /// A cart shard counts as large if this many of its hash buckets hold carts. To compare itself with a peer, a large shard
    /// probes for differences before it lists its carts.
    pub orders_large_buckets: usize,
    /// The memory for log entries that the shards together keep beyond their history, for peers that are absent or catching up.
    pub retained_bytes_max: usize,
    /// The memory for all snapshots that this pod is sending, beside the chunks on the links.
    pub walks_bytes_max: usize,
    /// The approximate size limit of one chunk of a snapshot, and of one answer with carts.
    pub copy_part_bytes: usize,
    /// The most unacknowledged chunks of a snapshot for a near peer. A distant peer may get more.
    pub chunks_in_flight_max: u32,
    /// The bounds of the window that limits the replicated data in flight to each peer. The upper bound must leave room in the
    /// link's queue for the largest message.
    pub in_flight_bytes_min: usize,
    pub in_flight_bytes_max: usize,
    /// The target duration of a resize. While a resize is on schedule, it moves one shard per module at a time, with pauses.
    pub resize_aim: Span,
}

impl Limits {
    /// The size with which a record counts towards `log_bytes_max`. Small records are rounded up, since each takes a whole sector
    /// on the disk.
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
            // This covers several round trips and fsyncs, so a healthy replica answers in time.
            read_patience: Span::from_millis(20),
            anywhere_after: Span::from_millis(1_500),
            // nginx times out after 2 s, and a request may spend 0.6 s of that in the HTTP queue.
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
            // This is several times the memory that all shards use when each holds `dirty_max` records of the usual size.
            records_bytes_max: 384 << 20,
            confirm_batch_max: 512,
            // This holds a few hundred typical deliveries. A link's queue has room for 24 × 24 such messages, one from each
            // payment shard to each stock shard.
            delivery_message_bytes: 8 << 10,
            // A purchase may have to wait until stock has applied this many bytes of deliveries, which takes tens of
            // milliseconds.
            expiry_backlog_bytes: 128 << 10,
            backfill_step_orders: 64,
            untold_max: 128,
            order_edits_max: order::EDITS_MAX,
            // With 24 shards, this holds about 100,000 checkouts.
            history_bytes_max: 2 * paxos::HISTORY_BYTES_MAX,
            journal_entries_max: eventual::JOURNAL_ENTRIES_MAX,
            orders_asked_min: eventual::ASKED_MIN,
            orders_logged_max: 128,
            orders_large_buckets: eventual::LARGE_BUCKETS,
            retained_bytes_max: 256 << 20,
            walks_bytes_max: 64 << 20,
            // Eight chunks of 256 KiB put 2 MiB of a snapshot in flight. That keeps a link of 1 Gbit/s busy for a round trip of
            // 10 ms, and gives neither pod much work in one round.
            copy_part_bytes: 256 << 10,
            chunks_in_flight_max: 8,
            // A link of 2 Mbit/s carries the smallest window in 33 ms. The largest carries 400 Mbit/s at a round trip of 300 ms.
            in_flight_bytes_min: 8 << 10,
            in_flight_bytes_max: 16 << 20,
            // A resize then takes less than a minute, including the time to start the new pods.
            resize_aim: Span::from_millis(52_000),
        }
    }
}
