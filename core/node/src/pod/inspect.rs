//! What a pod shows of itself: to its runtime, to operators and to tests.

use super::Node;
use crate::Held;
use crate::config::Commit;
use crate::disks::Replace;
use crate::health::handover;
use crate::io::message::{Duty, Message};
use crate::io::{Counts, Trace};
use crate::shards::locate::{Entity, Located};
use kassa_contract::level::Level;
use kassa_contract::request::NotReplaced;
use kassa_contract::status::{PeerStatus, PlanStatus, Status, waits_for_room};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{DiskId, Module, PodId, Replacement, Shard};
use kassa_protocols::time::{Span, Time};
use kassa_protocols::timeline::Timelines;
use std::collections::{BTreeMap, BTreeSet};

/// The metrics of a node that are not part of its [`Status`].
#[derive(Clone, Debug, Default)]
pub struct NodeMetrics {
    pub counts: Counts,
    /// The number of shards of each module in the whole cluster.
    pub shards: u16,
    /// How many checkouts have reserved units in the shards that this pod leads.
    pub reservations: u64,
    /// The age of the oldest of those reservations. Only the time in which this pod has led the shard counts.
    pub oldest_reservation: Span,
    /// Checkouts that wait for units that others have set aside.
    pub waiting: u64,
    /// For each module, the most entries that a replica on this pod is known to lack.
    pub lag: BTreeMap<Module, u64>,
    /// The size of the log records that no checkpoint covers yet.
    pub log_bytes: u64,
    /// Whether the cluster's commit protocol supports a ledger. The blocking commit does not.
    pub may_keep_ledger: bool,
    /// The size of the ledgers of all replicas here.
    pub ledger_bytes: u64,
    /// How far the timestamps of new ledger entries are ahead of the pods' wall clocks. Timestamps never fall, so they stay ahead
    /// after the clocks are set back.
    pub ledger_lead: Span,
    /// Whether this pod leads shards although it knows of no majority of pods whose wall clocks agree.
    pub lacks_agreed_time: bool,
    /// How long each other pod takes to answer.
    pub round_trips: BTreeMap<PodId, Span>,
    /// The other pods that are stopping, or have stopped in good order and are not back.
    pub told_to_stop: BTreeSet<PodId>,
}

impl Node {
    /// The highest level whose formats this pod may use.
    ///
    /// Check this before proposing, sending or storing anything that needs a certain level. Never check it while applying a
    /// command: replicas learn the level at different moments, and would diverge.
    #[must_use]
    pub fn level(&self) -> Level {
        self.shards.level()
    }

    /// The other pods that hold shards or are meant to, and removed pods that are still connected.
    #[must_use]
    pub fn peers(&self) -> Vec<PodId> {
        self.disks.peers(self.shards.plan(), &self.out)
    }

    /// The cluster group's members, which this pod names in roll calls. Empty unless the loss of another zone would leave too few
    /// of the first pods, since a list that may be outdated is weaker evidence than those pods.
    #[must_use]
    pub fn named_voters(&self) -> Vec<PodId> {
        let is_needed = self.shards.plan().may_outlive_first_pods(self.config.me);
        if is_needed { self.shards.voters() } else { Vec::new() }
    }

    #[must_use]
    pub const fn replaced_disks(&self) -> &BTreeMap<PodId, Replacement> {
        self.disks.replaced()
    }

    /// Whether another disk has taken the place of this pod's. The pod then takes part in nothing any more.
    #[must_use]
    pub fn is_replaced(&self) -> bool {
        self.disks.is_replaced()
    }

    /// The operation that replaces the disk of `pod` with `waiting`, the disk of an empty pod.
    ///
    /// # Errors
    /// If there is nothing to replace, or nothing to replace it with, or if a shard may need the old disk.
    pub fn replace(&self, pod: PodId, waiting: Option<DiskId>) -> Result<Replace, NotReplaced> {
        self.disks.replace(pod, waiting, &self.shards, &self.out)
    }

    /// How far each pod's disk got in each run of its process, as far as this pod knows. Pods compare these histories to detect a
    /// disk that was copied or rolled back.
    #[must_use]
    pub const fn timelines(&self) -> &Timelines {
        self.rollback.known()
    }

    /// The pod whose disk has two diverging histories, as after a copy or a rollback. If this pod has found one, it must stop.
    #[must_use]
    pub const fn forked(&self) -> Option<PodId> {
        self.rollback.forked()
    }

    /// Whether this pod's log and tables match each other. They may not if they were copied one by one while the pod ran.
    #[must_use]
    pub const fn is_of_one_moment(&self) -> bool {
        self.rollback.is_of_one_moment()
    }

    /// The messages that wait for the disk.
    pub fn held_messages(&self) -> impl Iterator<Item = &Message> {
        self.wal.gate().messages()
    }

    /// Whether this pod, which is to stop, has given away all shards that another pod can lead.
    #[must_use]
    pub fn has_handed_over(&self) -> bool {
        handover::is_done(&self.detector, &self.shards, &self.out)
    }

    /// How long a stopping pod should wait for [`Self::has_handed_over`].
    #[must_use]
    pub fn hand_over_within(&self) -> Span {
        handover::time_needed(&self.detector)
    }

    /// Whether this pod should turn clients away, because other pods would answer much sooner.
    #[must_use]
    pub fn refuses_clients(&self, now: Time) -> bool {
        self.readiness.aside().stands_aside()
            || self.readiness.may_have_backlog(now, &self.shards)
            || self.readiness.applies_backlog(&self.shards)
    }

    /// Whether the pod is idle: its shards have stopped their heartbeats, and it has had no recent requests.
    #[must_use]
    pub const fn is_resting(&self) -> bool {
        self.quiescence.is_resting()
    }

    #[must_use]
    pub const fn trace(&self) -> &Trace {
        self.out.trace()
    }

    /// The shard and the recent history of a cart, a user or an item. `None` for a cart id that belongs to no known shard.
    pub fn locate(&mut self, entity: &Entity) -> Option<Located> {
        let shard = self.router.shard_of(entity, &self.shards)?;
        Some(self.shards.locate(entity, shard, self.router.routes()))
    }

    /// The digests of this pod's replicas, to be compared with other pods. Call this only between rounds. During a round, a
    /// checkpoint may have taken records out of memory that are not on the disk yet.
    #[must_use]
    pub fn held(&self) -> Vec<Held> {
        self.shards.held()
    }

    /// The sizes of the collections in which work waits for other pods, by name. None may grow with the length of an outage.
    #[must_use]
    pub fn backlog(&self) -> Vec<(&'static str, usize)> {
        let (requests, calls) = self.router.waiting();
        [vec![("requests of clients", requests), ("calls", calls)], self.shards.backlog()].concat()
    }

    /// The memory that this pod takes for peers that catch up: for retained log entries, and for the snapshots that it sends.
    #[must_use]
    pub fn catch_up_bytes(&self) -> (usize, usize) {
        (self.shards.retained_bytes(), self.sending.walks_bytes(&self.shards))
    }

    #[must_use]
    pub fn status(&self) -> Status {
        let (me, plan, is_up) = (self.config.me, self.shards.plan(), |pod| self.out.is_up(pod));
        let left_to_move = self.shards.leads_cluster().then(|| plan.left_to_move(is_up));
        let members = self.shards.group(Shard::CLUSTER).map(|group| group.replica().durable().members);
        let deciding = members.unwrap_or_default().iter().map(|member| member.pod.0).collect();
        Status {
            pod: me.0,
            aside: self.readiness.aside().stands_aside(),
            lagging: self.detector.lagging().iter().map(|pod| pod.0).collect(),
            drained: self.detector.duty(me) == Duty::Drained,
            not_ready: self.not_ready(),
            waits_for_room: self.receiving.waiting_for_room().next().map(|shard| shard.to_string()),
            peers: self.peers().into_iter().map(|pod| PeerStatus { pod: pod.0, up: is_up(pod) }).collect(),
            requests: self.router.waiting().0 as u64,
            reads_settled: self.router.reads_settled(),
            disks: self.refills.status(&self.disks, &self.shards),
            waiting: self.disks.waiting(),
            without_quorum: self.disks.survey().without_quorum(&self.shards),
            plan: PlanStatus { left_to_move, deciding, shards: self.config.shards, ..plan.status() },
            level: self.level(),
            backup_ms: self.shards.cluster().backup.map(|time| time.0),
            zones: plan.zone_status(self.reconciler.zone().cloned(), &self.shards.voters()),
            ..self.shards.status(self.router.routes())
        }
    }

    /// Why no clients should be sent here, one reason a line.
    fn not_ready(&self) -> Vec<String> {
        let stopping = self.detector.is_stopping().then(|| "this pod is stopping".to_owned());
        let unknown = self.peers().into_iter().find(|pod| pod.0 >= self.config.pods_max).map(|PodId(pod)| {
            format!("pod {pod} belongs to the cluster, and this pod has no address of it: add it to `peers`")
        });
        // A shard that only moves here has all its replicas elsewhere, so its lack of room leaves the pod ready.
        let mut without_room = self.receiving.waiting_for_room();
        let no_room = without_room.find(|&shard| self.readiness.is_behind(shard, &self.shards));
        let no_room = no_room.map(|shard| format!("this pod {}", waits_for_room(&shard.to_string())));
        let refill = self
            .refills
            .progress(&self.shards)
            .filter(|it| self.refills.is_refilling(&self.shards) && !it.is_whole());
        let refill = refill
            .map(|it| it.shards())
            .map(|(whole, all)| format!("this pod is being refilled: {whole} of {all} shards are whole"));
        let behind = refill.or_else(|| self.readiness.why_behind(&self.shards));
        [stopping, unknown, no_room, behind].into_iter().flatten().collect()
    }

    #[must_use]
    pub fn figures(&self, now: Time) -> NodeMetrics {
        let participants = || self.shards.stock().map(|stock| stock.participant());
        let mut lag = BTreeMap::new();
        for group in self.shards.groups() {
            let most: &mut u64 = lag.entry(group.shard().module).or_default();
            *most = group.replica().lacks().unwrap_or_default().max(*most);
        }
        NodeMetrics {
            counts: self.shards.counts(),
            shards: self.config.shards,
            reservations: participants().map(|it| it.held().0 as u64).sum(),
            oldest_reservation: now.since(participants().filter_map(|it| it.held().1).fold(now, Time::min)),
            waiting: participants().map(|it| it.waiting() as u64).sum(),
            lag,
            round_trips: self.detector.round_trips().collect_tree(),
            told_to_stop: self.detector.told_to_stop(&self.out),
            may_keep_ledger: self.config.commit == Commit::Reserve,
            ledger_bytes: self.shards.ledger_bytes(),
            ledger_lead: self.shards.ledger_lead(now),
            lacks_agreed_time: self.shards.lacks_agreed_time(),
            log_bytes: self.wal.bytes() as u64,
        }
    }
}
