//! The parameters of a run, which are drawn from the seed before it starts: cluster size, load, delays and
//! limits.

use crate::conditions::Conditions;
use crate::net::Delay;
use crate::setting::commit;
use crate::wall::WrongClocks;
use kassa_contract::level::Level;
use kassa_contract::zone::Zone;
use kassa_histories::workload::Plan;
pub use kassa_node::config::Commit;
use kassa_shop::order::EDITS_MAX;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// The usual number of copies of each shard.
pub const REPLICAS: usize = 3;
/// A limit on an order's edits that most simulated orders exceed, so that their edits are often compacted.
const FEW_EDITS: usize = 2;
/// A log size in bytes that causes constant checkpoints and truncation. With `LONG_LOG`, most shards are
/// never checkpointed.
pub const SHORT_LOG: usize = 8 << 10;
pub const LONG_LOG: usize = 4 << 20;
/// A shard keeps so few bytes of its log that a replica needs a snapshot after one second away.
pub const SHORT_HISTORY: usize = 1_536;
/// Snapshot parts are usually tiny, so that even a small shard is sent in many parts.
const TINY_PART_BYTES: usize = 512;
/// How long a real pod's shard is idle before it stops its heartbeats.
pub const QUIET_AFTER_US: u64 = 500_000;
/// Longer than any run.
pub const NEVER_US: u64 = 1 << 50;
/// The faults of a seed last at least this long.
const FAULTS_END_US_MIN: u64 = 4_000_000;
/// How long the real nginx waits for a pod before it tries another.
pub const NGINX_TIMEOUT_US: u64 = 2_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replication {
    Paxos,
    Quorum,
}

/// How much goes wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// No faults happen, so the strictest checks apply throughout.
    None,
    Some,
    Much,
}

#[derive(Clone, Debug)]
pub struct Scenario {
    pub pods: usize,
    /// The number of pods that found the cluster. The others join when it is scaled up.
    pub formed: usize,
    /// The zone in which each pod starts. Empty for a cluster without zones.
    pub zones: Vec<Option<u8>>,
    pub founding_level: Level,
    /// When an operator begins to give all pods the new build and to raise the level. Until then pods run either build.
    pub upgrade_from_us: Option<u64>,
    /// The number of pods that hold payment shards. `stock_pods` is the same for stock.
    pub payment_pods: usize,
    pub stock_pods: usize,
    /// The number of replicas of each shard. A cluster with fewer pods has one replica on each pod.
    pub copies: usize,
    pub shards: u16,
    pub payment: Replication,
    pub stock: Replication,
    pub commit: Commit,
    /// Whether leaders gather on one pod.
    pub gathered: bool,
    /// Whether an operator resizes the cluster in every seed that has more pods than replicas, instead of in
    /// half of them.
    pub size_changes: bool,
    /// Whether all replicas must accept a write, where a module runs on read and write quorums.
    pub write_all: bool,
    /// Once an order has this many edits, only its owner pod accepts more, and compacts them.
    pub order_edits_max: usize,
    pub trouble: Trouble,
    pub wrong_clocks: WrongClocks,
    /// Whether the feed is followed, and the books are audited, while clients buy.
    pub has_readers: bool,
    /// Whether clients also use `/v1`, once there is a ledger.
    pub uses_v1: bool,
    /// Whether clients that use `/v1` also use the writes from cluster level 3 on, once the cluster has them.
    pub uses_commerce: bool,
    /// Whether all clients send at the same moment to the same pod, instead of independently.
    pub bursts: bool,
    pub clients: usize,
    /// The number of operations in the run, without the final reads.
    pub operations: usize,
    pub users: usize,
    pub items: usize,
    /// The number of users, items or orders in each batch of test data. With 0, no batch is loaded.
    pub batch: u64,
    /// How often a new batch replaces an earlier one during the run.
    pub reloads: u32,
    /// The most units in one addition of stock. One addition of funds is at most this many times an item's
    /// price.
    pub plenty: u64,
    pub delay: Delay,
    /// A synced commit takes between this time and twice as long. An unsynced one takes `write_us`.
    pub fsync_us: u64,
    pub write_us: u64,
    /// Whether pods go on with further rounds while their logs are being synced.
    pub overlaps_syncs: bool,
    /// When nginx gives up on a pod and asks another, in microseconds.
    pub proxy_timeout_us: u64,
    pub think_us: u64,
    /// How long a shard is idle before it stops its heartbeats. With a small value, that happens between any
    /// two requests.
    pub quiet_after_us: u64,
    /// When faults end and all is mended.
    pub faults_end_us: u64,
    /// The size of a pod's log that triggers a checkpoint.
    pub log_bytes_max: usize,
    /// How many bytes of its log a shard keeps for replicas that lag.
    pub history_bytes_max: usize,
    /// The size limit of a snapshot's chunk, and of an answer to a peer that catches up.
    pub copy_part_bytes: usize,
    /// The most bytes that a link may queue before it is reset. `None` means no limit.
    pub backlog_bytes_max: Option<usize>,
    pub conditions: Conditions,
}

/// Draws `other` in one seed of six.
fn draw_delay(rng: &mut ChaCha8Rng) -> Delay {
    match rng.random_range(0..6) {
        0 => Delay { base_us: 5_000, jitter_us: 20_000 },
        1 => Delay { base_us: 100, jitter_us: 20_000 },
        _ => Delay { base_us: 50, jitter_us: 400 },
    }
}

fn pick(rng: &mut ChaCha8Rng, usual: Replication, other: Replication) -> Replication {
    if rng.random_ratio(1, 6) { other } else { usual }
}

impl Scenario {
    /// Whether the cluster survives a lost disk. That needs at least three replicas. It also rules out the
    /// blocking commit, whose participants would wait for ever for the decisions on the lost disk.
    pub fn may_lose_disks(&self) -> bool {
        self.commit == Commit::Reserve && self.replicas() >= REPLICAS
    }

    pub const fn plan(&self) -> Plan {
        Plan {
            clients: self.clients,
            operations: self.operations,
            users: self.users,
            items: self.items,
            batch: self.batch,
            reloads: self.reloads,
            plenty: self.plenty,
            uses_v1: self.uses_v1,
        }
    }

    pub fn replicas(&self) -> usize {
        self.copies.min(self.pods)
    }

    pub fn zone(&self, pod: usize) -> Option<Zone> {
        self.zones.get(pod)?.map(|zone| format!("z{zone}").parse().expect("a name"))
    }

    /// Whether two pods fail together.
    pub fn share_zone(&self, one: usize, other: usize) -> bool {
        one == other || self.zones[one].is_some() && self.zones[one] == self.zones[other]
    }

    /// Whether the cluster keeps working if a pod is gone for good and is never replaced.
    pub fn bears_a_loss(&self) -> bool {
        self.may_lose_disks() && !self.write_all
    }

    /// A fixed scenario with three pods, ample stock, steady load and no faults. Tests override the fields
    /// that they need.
    pub fn steady(payment: Replication, stock: Replication) -> Self {
        Self {
            pods: 3,
            formed: 3,
            zones: Vec::new(),
            founding_level: Level::HIGHEST,
            upgrade_from_us: None,
            payment_pods: 3,
            stock_pods: 3,
            copies: REPLICAS,
            shards: 2,
            payment,
            stock,
            commit: commit(),
            write_all: false,
            order_edits_max: FEW_EDITS,
            trouble: Trouble::None,
            wrong_clocks: WrongClocks::None,
            has_readers: false,
            uses_v1: false,
            uses_commerce: false,
            bursts: false,
            gathered: false,
            size_changes: false,
            clients: 6,
            operations: 100,
            users: 10,
            items: 10,
            batch: 0,
            reloads: 0,
            plenty: 1_000,
            delay: Delay { base_us: 500, jitter_us: 500 },
            fsync_us: 500,
            write_us: 20,
            overlaps_syncs: false,
            proxy_timeout_us: NGINX_TIMEOUT_US,
            think_us: 5_000,
            quiet_after_us: QUIET_AFTER_US,
            faults_end_us: 12_000_000,
            log_bytes_max: SHORT_LOG,
            history_bytes_max: SHORT_HISTORY,
            copy_part_bytes: TINY_PART_BYTES,
            backlog_bytes_max: None,
            conditions: Conditions::default(),
        }
    }

    pub fn of(rng: &mut ChaCha8Rng) -> Self {
        let pods = if rng.random_ratio(1, 5) { 5 } else { 3 };
        let delay = draw_delay(rng);
        let batch = if rng.random_bool(0.5) { rng.random_range(2..8) } else { 0 };
        // `apart` is a separate random stream, so that its draws do not shift those of `rng`.
        let mut apart = rng.clone();
        apart.set_stream(2);
        let mut some = || if apart.random_bool(0.5) { pods } else { apart.random_range(REPLICAS..=pods) };
        let (mut payment_pods, mut stock_pods) = (some(), some());
        let all = payment_pods.min(stock_pods);
        let formed = if pods == 5 && apart.random_bool(0.5) { REPLICAS } else { pods };
        if formed < pods {
            (payment_pods, stock_pods) = (formed, formed);
        }
        let mut drawn = Self {
            pods,
            formed,
            zones: Vec::new(),
            founding_level: Level::HIGHEST,
            upgrade_from_us: None,
            payment_pods,
            stock_pods,
            copies: if all.min(formed) == 5 && apart.random_bool(0.7) { all } else { REPLICAS },
            shards: rng.random_range(1..5),
            payment: pick(rng, Replication::Paxos, Replication::Quorum),
            stock: pick(rng, Replication::Quorum, Replication::Paxos),
            commit: Commit::Reserve,
            write_all: apart.random_ratio(1, 12),
            order_edits_max: if apart.random_bool(0.5) { FEW_EDITS } else { EDITS_MAX },
            trouble: match rng.random_range(0..10) {
                0 => Trouble::None,
                1..=6 => Trouble::Some,
                _ => Trouble::Much,
            },
            wrong_clocks: WrongClocks::None,
            has_readers: true,
            uses_v1: false,
            uses_commerce: false,
            bursts: false,
            gathered: false,
            size_changes: false,
            clients: rng.random_range(3..9),
            operations: rng.random_range(150..400),
            users: rng.random_range(1..6),
            items: rng.random_range(1..6),
            batch,
            reloads: if batch > 0 { rng.random_range(0..4) } else { 0 },
            plenty: rng.random_range(3..30),
            delay,
            fsync_us: rng.random_range(50..2_000),
            write_us: rng.random_range(5..50),
            overlaps_syncs: false,
            proxy_timeout_us: rng.random_range(1_000_000..3_000_000),
            think_us: rng.random_range(0..150_000),
            quiet_after_us: QUIET_AFTER_US,
            faults_end_us: rng.random_range(FAULTS_END_US_MIN..10_000_000),
            log_bytes_max: SHORT_LOG,
            history_bytes_max: SHORT_HISTORY,
            copy_part_bytes: TINY_PART_BYTES,
            backlog_bytes_max: None,
            conditions: Conditions::default(),
        };
        if apart.random_ratio(1, 8) {
            drawn.bursts = true;
            drawn.clients *= 3;
        }
        if apart.random_ratio(1, 4) {
            drawn.log_bytes_max = LONG_LOG;
        }
        if apart.random_bool(0.5) {
            drawn.founding_level = Level::FIRST;
            drawn.upgrade_from_us = Some(apart.random_range(0..drawn.faults_end_us / 2));
        }
        drawn.wrong_clocks =
            [WrongClocks::None, WrongClocks::One, WrongClocks::All][apart.random_range(0..3)];
        drawn.uses_v1 = apart.random_ratio(2, 3);
        if apart.random_bool(0.5) {
            drawn.quiet_after_us = apart.random_range(0..50_000);
        }
        drawn.with_later_features(&mut apart)
    }

    /// A new choice goes last, so that each seed keeps its earlier choices.
    fn with_later_features(self, rng: &mut ChaCha8Rng) -> Self {
        self.maybe_formed_at(Level::LEDGER, rng)
            .maybe_with_commerce(rng)
            .maybe_overlapping(rng)
            .maybe_formed_at(Level::COMMERCE, rng)
            .maybe_formed_at(Level::CORRECTIONS, rng)
            .maybe_formed_at(Level::LOOKUPS, rng)
            .maybe_formed_at(Level::TAX_RATES, rng)
    }

    /// In half of the seeds, rounds overlap syncs. Those seeds get slower disks, because a real pod overlaps only on a slow disk.
    fn maybe_overlapping(self, rng: &mut ChaCha8Rng) -> Self {
        if rng.random_bool(0.5) {
            Self { overlaps_syncs: true, fsync_us: self.fsync_us + 750, ..self }
        } else {
            self
        }
    }

    fn maybe_with_commerce(self, rng: &mut ChaCha8Rng) -> Self {
        Self { uses_commerce: self.uses_v1 && rng.random_ratio(3, 4), ..self }
    }

    /// The writes of level 3 cost more than the older requests, so a run with them is made shorter.
    pub fn fit_to_commerce(&mut self) {
        if self.uses_commerce {
            self.operations -= self.operations / 4;
            self.faults_end_us = self.faults_end_us.midpoint(FAULTS_END_US_MIN);
            self.upgrade_from_us = self.upgrade_from_us.map(|from_us| from_us / self.upgrade_speed());
        }
    }

    /// By what factor the operator hurries an upgrade, so that the writes of the new level meet faults too.
    pub const fn upgrade_speed(&self) -> u64 {
        if self.uses_commerce { 4 } else { 1 }
    }

    /// Half of the clusters that would form at the highest level form at `level` instead, and are upgraded later.
    fn maybe_formed_at(mut self, level: Level, rng: &mut ChaCha8Rng) -> Self {
        if self.founding_level == Level::HIGHEST && rng.random_bool(0.5) {
            self.founding_level = level;
            self.upgrade_from_us = Some(rng.random_range(0..self.faults_end_us));
        }
        self
    }
}
