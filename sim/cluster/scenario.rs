//! What a seed decides once, before anything happens: the size and the character of its run.

use crate::net::Delay;
use crate::setting::commit;
use crate::wall::WrongClocks;
use kassa_contract::level::Level;
use kassa_histories::workload::Plan;
pub use kassa_node::config::Commit;
use kassa_shop::order::EDITS_MAX;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// The usual number of copies of each shard.
pub const REPLICAS: usize = 3;
/// Most orders that clients fill have more.
const FEW_EDITS: usize = 2;
/// Log bytes with which checkpoints and cuts happen all the time, and such with which most shards have none.
pub const SHORT_LOG: usize = 8 << 10;
pub const LONG_LOG: usize = 4 << 20;
/// A replica that was away for a second needs a copy.
const SHORT_HISTORY: usize = 1_536;
/// As in a real pod.
const QUIET_AFTER_US: u64 = 500_000;
/// nginx gives a pod up after that.
pub const NGINX_TIMEOUT_US: u64 = 2_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replication {
    Paxos,
    Quorum,
}

/// How much goes wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// Nothing: the strictest checks hold throughout.
    None,
    Some,
    Much,
}

#[derive(Clone, Debug)]
pub struct Scenario {
    pub pods: usize,
    /// So many of them form the cluster; the others come when they are wanted.
    pub formed: usize,
    pub founding_level: Level,
    /// When an operator begins to give all pods the new build and to raise the level. Until then pods run either build.
    pub upgrade_from_us: Option<u64>,
    /// So many of them hold each module.
    pub payment_pods: usize,
    pub stock_pods: usize,
    /// Copies of each shard, if there are as many pods.
    pub copies: usize,
    pub shards: u16,
    pub payment: Replication,
    pub stock: Replication,
    pub commit: Commit,
    /// Whether leaders gather on one pod.
    pub gathered: bool,
    /// An operator changes the number of pods for certain, if there are pods to spare.
    pub size_changes: bool,
    /// Whether all replicas must accept a write, where a module runs on read and write quorums.
    pub write_all: bool,
    /// Edits of an order after which only its owner takes more, and folds them.
    pub order_edits_max: usize,
    pub trouble: Trouble,
    pub wrong_clocks: WrongClocks,
    /// Whether the feed is followed, and the books are audited, while clients buy.
    pub has_readers: bool,
    /// Whether clients also use `/v1`, once there is a ledger.
    pub uses_v1: bool,
    /// Clients send all at once, to one pod, and not each in its own time.
    pub bursts: bool,
    pub clients: usize,
    /// Operations of the whole run, the last reads not counted.
    pub operations: usize,
    pub users: usize,
    pub items: usize,
    /// Entities of each batch; 0 for none.
    pub batch: u64,
    /// Batches loaded over the first ones in the middle of the run.
    pub reloads: u32,
    /// Users get this many items' worth of credit at a time, and items that many units.
    pub plenty: u64,
    pub delay: Delay,
    /// What a commit takes, with and without an fsync, in microseconds.
    pub fsync_us: u64,
    pub write_us: u64,
    /// When nginx gives up on a pod and asks another, in microseconds.
    pub proxy_timeout_us: u64,
    pub think_us: u64,
    /// How long a shard is idle before it goes quiet. Where that is short, shards go quiet and wake between any two requests.
    pub quiet_after_us: u64,
    /// When faults end and all is mended.
    pub faults_end_us: u64,
    /// How long a pod's log gets before a shard is checkpointed: where it is long, few ever are.
    pub log_bytes_max: usize,
    /// What a shard keeps of its log for replicas that lag.
    pub history_bytes_max: usize,
    /// Bytes that a link may have queued, if they are counted: one that is owed more is reset.
    pub backlog_bytes_max: Option<usize>,
}

impl Scenario {
    /// Whether a disk may be gone for good: in the blocking commit its pod's decisions would be gone with it, and
    /// what waits for them would wait for ever; and where there are fewer than three copies nobody has it all.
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

    /// Whether all goes on once a pod is gone for good, and nobody replaces it.
    pub fn bears_a_loss(&self) -> bool {
        self.may_lose_disks() && !self.write_all
    }

    /// Three pods with plenty to sell and steady load, and nothing drawn: runs of one purpose say where they differ.
    pub fn steady(payment: Replication, stock: Replication) -> Self {
        Self {
            pods: 3,
            formed: 3,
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
            proxy_timeout_us: NGINX_TIMEOUT_US,
            think_us: 5_000,
            quiet_after_us: QUIET_AFTER_US,
            faults_end_us: 12_000_000,
            log_bytes_max: SHORT_LOG,
            history_bytes_max: SHORT_HISTORY,
            backlog_bytes_max: None,
        }
    }

    pub fn of(rng: &mut ChaCha8Rng) -> Self {
        let pods = if rng.random_ratio(1, 5) { 5 } else { 3 };
        let pick = |rng: &mut ChaCha8Rng, usual, other| if rng.random_ratio(1, 6) { other } else { usual };
        let delay = match rng.random_range(0..6) {
            0 => Delay { base_us: 5_000, jitter_us: 20_000 },
            1 => Delay { base_us: 100, jitter_us: 20_000 },
            _ => Delay { base_us: 50, jitter_us: 400 },
        };
        let batch = if rng.random_bool(0.5) { rng.random_range(2..8) } else { 0 };
        // Drawn apart, so that all else is as it would be without.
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
            proxy_timeout_us: rng.random_range(1_000_000..3_000_000),
            think_us: rng.random_range(0..150_000),
            quiet_after_us: QUIET_AFTER_US,
            faults_end_us: rng.random_range(4_000_000..10_000_000),
            log_bytes_max: SHORT_LOG,
            history_bytes_max: SHORT_HISTORY,
            backlog_bytes_max: None,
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
        drawn.maybe_at_level_2(&mut apart)
    }

    /// Half of the clusters that do not form at level 1 form at level 2.
    fn maybe_at_level_2(mut self, rng: &mut ChaCha8Rng) -> Self {
        if self.founding_level == Level::HIGHEST && rng.random_bool(0.5) {
            self.founding_level = Level::LEDGER;
            self.upgrade_from_us = Some(rng.random_range(0..self.faults_end_us));
        }
        self
    }
}
