//! The types in the response of a pod's `/status` route.

use crate::level::{Build, Level};
use crate::zone::ZoneStatus;
use kassa_protocols::ids::PodId;
use kassa_protocols::members::Members;
use serde::{Deserialize, Serialize};
use std::fmt;

/// How a pod refuses an operator's command while it starts, or waits with an empty disk.
pub const ASK_ANOTHER_POD: &str = "this pod has not joined its cluster yet, so nothing was done: ask another pod, or see /readyz \
                                   for what this one waits for";

/// A pod's view of itself and the cluster, used by `kassa status` and by readiness checks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    pub pod: u8,
    /// Whether this pod turns clients away to other pods, as it does while it is too slow to keep up. Its `/readyz` then refuses.
    pub aside: bool,
    /// The pods that answer much later than the others, because they are slow or far away. They hand over their leaderships.
    pub lagging: Vec<u8>,
    /// An operator has moved the leaders off this pod.
    pub drained: bool,
    /// The reasons why this pod should get no clients. Empty once the pod has caught up, until it begins to stop.
    pub not_ready: Vec<String>,
    pub peers: Vec<PeerStatus>,
    /// Peers that have been silent for seconds, even if their links are still up. The event loop sets this field.
    pub unheard: Vec<u8>,
    /// For each peer whose name was last looked up slowly or in vain, what is wrong. The event loop sets this field.
    #[serde(default)]
    pub lookup_problems: std::collections::BTreeMap<u8, String>,
    pub shards: Vec<ShardStatus>,
    /// The number of client requests in progress on this pod.
    pub requests: u64,
    /// Checkouts in flight that this pod coordinates, and charges not yet finished.
    pub checkouts: u64,
    pub unfinished: u64,
    /// Checkouts committed by this pod as coordinator since it started.
    pub committed: u64,
    /// Locks held by the optional blocking two-phase commit. All zero if that protocol is not in use.
    pub locks: Locks,
    /// The number of quorum reads that this pod has completed since it started.
    pub reads_settled: u64,
    /// Messages, syncs and bytes so far. The event loop counts them; the node leaves them at 0.
    pub cost: Cost,
    /// Pods whose disks were replaced.
    pub disks: Vec<DiskStatus>,
    /// Pods with an empty disk that are waiting to be refilled.
    pub waiting: Vec<WaitingStatus>,
    /// Pods that this pod permanently refuses to talk to. This field is set outside the node's state machine.
    pub refused: Vec<RefusedStatus>,
    /// The cluster's target size, and the shard moves that remain to reach it.
    pub plan: PlanStatus,
    /// The TLS certificate that identifies this pod to its peers. This field is set outside the node's state machine.
    pub certificate: Option<Certificate>,
    /// The program that the pod runs. The event loop fills it in.
    pub build: Build,
    /// The cluster's level, as far as this pod knows.
    pub level: Level,
    /// The level that a build must support to open this pod's disk. `kassa upgrade` raises it before the cluster's.
    pub disk_level: Level,
    /// The time that the last backup has reached, in milliseconds since 1970.
    pub backup_ms: Option<u64>,
    pub zones: ZoneStatus,
    /// The shards that can never get a leader again, unless a lost disk returns.
    #[serde(default)]
    pub without_quorum: Vec<String>,
    /// The configured peers that belong to another cluster. This field is set outside the node's state machine.
    #[serde(default)]
    pub foreign: Vec<u8>,
    /// A shard whose snapshot waits for room on this pod's disk. If the shard only moves here, the pod is ready all the same.
    #[serde(default)]
    pub waits_for_room: Option<String>,
}

/// Says of a pod that its disk lacks the room for a snapshot of `shard`.
#[must_use]
pub fn waits_for_room(shard: &str) -> String {
    format!("waits for room on its disk, to take a copy of {shard}: free some space, or enlarge the disk")
}

/// What a pod knows of the cluster's size.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanStatus {
    /// The target number of pods. The pods `0..pods` hold data.
    pub pods: u8,
    /// How many pods hold payment and carts, counted from the first pod.
    pub payment_pods: u8,
    /// How many pods hold stock, counted from the last pod.
    pub stock_pods: u8,
    /// The number of shards that a pod has yet to join or leave.
    pub moving: u16,
    /// How many shards each pod holds or is about to.
    pub held: std::collections::BTreeMap<u8, u16>,
    /// The replicas that are on their way to another pod now.
    pub moves: Vec<Move>,
    /// The voting pods of the cluster group, which is the shard that stores this plan.
    pub deciding: Vec<u8>,
    /// How many replica moves are not finished yet. Only the leader of the cluster group reports this.
    pub left_to_move: Option<u16>,
    /// The shards of each module.
    pub shards: u16,
}

impl PlanStatus {
    /// How many replicas each shard has, or `None` if the plan names no shards. A replica on a lost disk still counts, so the number
    /// is never too low. A moving replica counts twice, so the number is too high while there are as many moves as shards.
    #[must_use]
    pub fn replicas(&self) -> Option<usize> {
        let held: usize = self.held.values().copied().map(usize::from).sum();
        // `held` counts the shards of payment and those of stock.
        held.checked_div(2 * usize::from(self.shards))
    }

    /// A warning if a module is spread over more pods than it has shards. Three pods never cause a warning, because
    /// three are needed to survive a failure.
    #[must_use]
    pub fn too_wide(&self) -> Option<String> {
        let (pods, shards) = (self.payment_pods.max(self.stock_pods), self.shards);
        (shards > 0 && u16::from(pods) > shards.max(3)).then(|| {
            format!(
                "{pods} pods are more than the {shards} shards can keep busy: some pods lead nothing. For more shards, take a \
                 backup and restore it with `kassa restore --shards N`"
            )
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    pub shard: String,
    pub from: u8,
    pub to: u8,
}

impl fmt::Display for Move {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} from pod {} to {}", self.shard, self.from, self.to)
    }
}

impl Status {
    /// A short label for the pod's state, such as "ready" or "leaving", given the latest `plan`.
    #[must_use]
    pub fn state(&self, plan: &PlanStatus) -> &'static str {
        let share = plan.held.values().sum::<u16>().checked_div(u16::from(plan.pods));
        let here = plan.held.get(&self.pod).copied().unwrap_or_default();
        // While a cluster shrinks, the pods that stay are below their share too, but not below the pods that leave.
        let leaving = plan.held.range(plan.pods..).map(|(_, held)| *held).max().filter(|held| *held > 0);
        match share.map(|share| leaving.map_or(share, |held| held.min(share))) {
            _ if !self.not_ready.is_empty() => "not ready",
            Some(_) if !plan.is_needed(self.pod) => "not needed",
            Some(_) if self.pod >= plan.pods => "leaving",
            Some(share) if plan.left_to_move.is_some_and(|left| left > 0) && here + 2 < share => "joining",
            _ if self.drained => "drained",
            _ if self.aside => "slow",
            _ => "ready",
        }
    }

    /// Whether the link to `pod` is up, and `pod` has sent something recently.
    #[must_use]
    pub fn hears(&self, pod: u8) -> bool {
        self.peers.iter().any(|peer| peer.pod == pod && peer.up) && !self.unheard.contains(&pod)
    }

    /// Tells an operator that waiting is in vain, if some shard can never get a leader again.
    #[must_use]
    pub fn why_without_quorum(&self) -> Option<String> {
        let (first, others) = self.without_quorum.split_first()?;
        let others = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
        Some(format!(
            "without the lost disks, the shard {first}{others} can never get a leader again: give a pod its disk back, restore a \
             backup, or see `kassa recover --help`"
        ))
    }

    /// Whether this pod leads the cluster group, so that it knows the newest plan.
    #[must_use]
    pub fn leads_cluster(&self) -> bool {
        self.shards.iter().any(|it| it.module == "cluster" && it.leader == Some(self.pod))
    }
}

impl PlanStatus {
    /// Whether the cluster still needs the pod: it is within the target size, still holds shards, or votes in the
    /// cluster group.
    #[must_use]
    pub fn is_needed(&self, pod: u8) -> bool {
        let holds = self.held.get(&pod).is_some_and(|held| *held > 0);
        pod < self.pods || holds || self.deciding.contains(&pod)
    }

    /// Whether the cluster grows to include the pod, but the pod has neither a shard nor a vote yet.
    #[must_use]
    pub fn awaits(&self, pod: u8) -> bool {
        let is_empty = self.held.get(&pod).is_none_or(|held| *held == 0) && !self.deciding.contains(&pod);
        pod < self.pods && is_empty && !self.held.is_empty()
    }
}

/// The state of a pod's incoming and outgoing links with one peer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkStatus {
    pub pod: u8,
    /// The time since the peer's last frame or handshake.
    pub heard_ms_ago: Option<u64>,
    /// Why the link to the peer is down.
    pub error: Option<String>,
    /// The round-trip time to the peer, including one fsync on the peer.
    pub round_trip_ms: Option<u64>,
    /// The reason that the peer gave when it stopped itself. Cleared when the peer returns.
    pub failure: Option<String>,
    /// Why the link to the peer last broke, if it keeps breaking while both pods run.
    #[serde(default)]
    pub keeps_breaking: Option<String>,
}

impl LinkStatus {
    /// The longest silence of a live peer. A connected pod sends several times a second, and a disconnected one redials
    /// within 2.5 s.
    const HEARD_WITHIN_MS: u64 = 3_500;

    /// Whether something has come from the pod lately; `None` if nothing ever has.
    #[must_use]
    pub fn is_heard(&self) -> Option<bool> {
        self.heard_ms_ago.map(|ago| ago < Self::HEARD_WITHIN_MS)
    }
}

/// A pod whose disk may not be used.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusedStatus {
    pub pod: u8,
    pub why: String,
}

/// The status of a pod's TLS certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// When the certificate in use expires, in seconds since 1970.
    pub expires_at_s: u64,
    /// Why newer certificate files could not be loaded, if so.
    pub problem: Option<String>,
}

/// The locks that the blocking two-phase commit holds in the shards that a pod leads.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Locks {
    /// The numbers of locked items and users, which no other checkout can use.
    pub items: u64,
    pub users: u64,
    /// How many transactions hold locks while only another pod knows their outcome, and which pods they wait for.
    pub in_doubt: u64,
    pub waits_for: Vec<u8>,
    /// Commit decisions that only this pod's disk holds, and that participants may still ask for.
    pub decisions: u64,
}

/// Counters of a pod's network and disk work since it started. Messages to itself are not counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cost {
    /// Frames sent. A frame carries the messages for one peer from one turn of the event loop.
    pub frames: u64,
    pub messages: u64,
    pub sent_bytes: u64,
    /// Commits that were forced to the disk, each by one fsync of one store.
    pub fsyncs: u64,
    /// Bytes of log records, keys and values passed to storage, without the storage engine's overhead.
    pub written_bytes: u64,
    /// Turns of the event loop.
    pub rounds: u64,
    /// Records that commands read and wrote, in the shards that the pod holds now.
    pub record_reads: u64,
    pub record_writes: u64,
    /// Records that checkpoints wrote or deleted.
    pub table_writes: u64,
    /// Cache misses: those that the Bloom filter ruled out, those that searched the tables, and the searches that found
    /// nothing.
    pub filtered_lookups: u64,
    pub table_lookups: u64,
    pub empty_table_lookups: u64,
    /// The number of memory allocations. Present only in builds with the feature `count-allocations`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub allocations: Option<u64>,
}

/// A pod whose disk took the place of a lost one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskStatus {
    pub pod: u8,
    pub disk: String,
    /// How many times the pod's disk has been replaced.
    pub replaced: u32,
    /// Whether the pod holds all of its shards again.
    pub whole: bool,
    /// The refill progress that the pod last reported.
    pub refill: Option<Refill>,
}

/// A pod that has started with an empty disk, and waits for the cluster to accept that disk in place of its old one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitingStatus {
    pub pod: u8,
    /// How long the reporting pod has seen this pod waiting.
    pub waited_s: u64,
    /// Seconds until the pod is refilled automatically. Reported only by the leader of the cluster group, and only if
    /// `cluster.replace_lost_after_s` is set.
    pub refilled_in_s: Option<u64>,
    /// Why the pod cannot be refilled yet.
    pub held_up: Option<String>,
}

impl fmt::Display for WaitingStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pod = self.pod;
        write!(f, "pod {pod} waits with an empty disk, and the cluster knows another disk of it: ")?;
        match (&self.held_up, self.refilled_in_s) {
            (Some(why), _) => write!(f, "it cannot be refilled yet, because {why}"),
            (None, Some(left)) => write!(
                f,
                "it is refilled in {left} s, and the known disk is void then; if that one is not lost, stop \
                 the pod before and give it its disk back"
            ),
            (None, None) => write!(f, "if that one is lost, `kassa replace --pod {pod}` refills the pod"),
        }
    }
}

/// The progress of refilling a new disk: `(complete, total)` shards for each module, and the data received.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refill {
    pub order: (u16, u16),
    pub stock: (u16, u16),
    pub payment: (u16, u16),
    pub cluster: (u16, u16),
    pub records: u64,
    pub bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerStatus {
    pub pod: u8,
    pub up: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardStatus {
    pub module: String,
    pub shard: u16,
    pub replicas: Vec<u8>,
    /// During a move, the old and the new voters among `replicas`. A quorum then needs a majority of both.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub joint: Option<(Vec<u8>, Vec<u8>)>,
    pub leader: Option<u8>,
    /// Whether the replica here has not caught up with its leader.
    pub behind: bool,
    pub ballot: String,
    /// The position applied here, and the newest this pod knows to be committed.
    pub applied: u64,
    pub committed: u64,
    /// Reservations held (stock) or charges unfinished (payment).
    pub open: u64,
}

impl ShardStatus {
    /// Whether the pods for which `counts` returns true are a quorum of the shard.
    #[must_use]
    pub fn is_quorum(&self, counts: impl Fn(u8) -> bool) -> bool {
        let members = |pods: &[u8]| Members::of(pods.iter().map(|&pod| PodId(pod).into()));
        let joint = self.joint.as_ref().map(|(old, new)| members(old).joint_with(&members(new)));
        joint.unwrap_or_else(|| members(&self.replicas)).is_quorum(|member| counts(member.pod.0))
    }
}

impl Refill {
    /// The number of complete shards, and the total number.
    #[must_use]
    pub fn shards(&self) -> (u16, u16) {
        [self.order, self.stock, self.payment, self.cluster]
            .iter()
            .fold((0, 0), |(whole, all), part| (whole + part.0, all + part.1))
    }
    #[must_use]
    pub fn is_whole(&self) -> bool {
        let (whole, all) = self.shards();
        whole == all
    }
}
