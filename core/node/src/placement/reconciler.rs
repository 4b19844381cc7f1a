//! Moves replicas until each shard is on exactly the pods that the plan names.
//!
//! The cluster group holds the plan ([`kassa_shop::plan`]). A pod that should hold a shard begins an empty replica as a
//! *learner*. It gets the shard's log, and a snapshot if the log is too short. Once the learner has caught up, the leader makes
//! it a member in place of an unwanted one ([`kassa_protocols::members`]).
//!
//! A removed pod keeps its replica until it has learned of its removal, and until a majority of the members has its edits of
//! carts. Then it reports that it has left, and clears its tables. A new disk gets its shards in the same way.

use crate::disks::DiskRegistry;
use crate::group::Replicated;
use crate::health::FailureDetector;
use crate::io::message::Message;
use crate::io::{RoundBuffer, Routes};
use crate::shards::Shards;
use crate::wal::{Wal, with_carts};
use kassa_contract::level::Level;
use kassa_contract::zone::Zone;
use kassa_protocols::ids::Shard;
use kassa_protocols::time::{Span, Time};
use kassa_shop::cluster::Command;
use kassa_shop::plan::{Holding, Plan, Schedule};

/// How often the shards' members are compared with the plan. `EVERY_MOVING` applies while a shard moves, and is shorter because a
/// move takes a dozen steps.
const EVERY: Span = Span::from_millis(50);
const EVERY_MOVING: Span = Span::from_millis(10);
/// How long the cluster group's leader waits before it looks for a shard to move again, if its last try left the plan unchanged.
const PLAN_AGAIN: Span = Span::from_millis(1_000);
/// After this time the next move begins even if the last is unfinished, so that one absent pod cannot block all moves.
const MOVE_ALONE: Span = Span::from_millis(4_000);

#[derive(Default)]
pub struct Reconciler {
    /// The target duration of a resize of the cluster.
    resize_aim: Span,
    next_at: Time,
    schedule: Schedule,
    /// The version of the plan for which this pod last planned a move, and when.
    planned: (u64, Time),
    /// The version of the plan for which this pod last reported replicas that have come or gone, and when.
    reported: (u64, Time),
    /// The version of the plan that this pod's shards follow.
    followed: u64,
    /// The zone in this pod's configuration.
    zone: Option<Zone>,
    /// Whether the cluster has zones, and a shard that this pod leads has a member to remove. The shard may not survive the loss
    /// of a zone until then, so the removal is tried in every round.
    hurries: bool,
}

/// The parts of a pod that change when replicas come and go.
pub struct Replicas<'a> {
    pub shards: &'a mut Shards,
    pub disks: &'a DiskRegistry,
    pub routes: &'a mut Routes,
    pub wal: &'a mut Wal,
    pub out: &'a mut RoundBuffer,
}

impl Reconciler {
    pub fn new(resize_aim: Span, now: Time) -> Self {
        Self { resize_aim, next_at: now, planned: (0, now), reported: (0, now), ..Self::default() }
    }

    pub const fn zone(&self) -> Option<&Zone> {
        self.zone.as_ref()
    }

    pub fn set_zone(&mut self, zone: Option<Zone>) {
        self.zone = zone;
    }

    /// Records the version of the plan, which says which pods hold which shard. Returns whether the plan has changed since the
    /// last call.
    pub fn follow(&mut self, now: Time, plan: &Plan) -> bool {
        let is_new = std::mem::replace(&mut self.followed, plan.version) != plan.version;
        if is_new {
            self.schedule.follow(now, plan);
        }
        is_new
    }

    pub fn tick(&mut self, now: Time, pod: &mut Replicas, detector: &FailureDetector) {
        if now < self.next_at && !self.hurries {
            return;
        }
        self.next_at = now + if pod.shards.plan().is_moving(|_| true) { EVERY_MOVING } else { EVERY };
        if let Some(command) = self.plan_move(now, pod.shards, detector, pod.out) {
            pod.shards.submit_to_cluster(command);
        }
        pod.begin_missing(now);
        pod.shards.change_members(now, pod.disks.survey().empty(), pod.out);
        self.hurries = pod.shards.plan().has_zones() && pod.shards.groups().any(Replicated::has_extra_member);
        self.report(now, pod);
        pod.shards.take_effects(pod.out);
    }

    /// The command that starts the next move of a shard, if this pod leads the cluster group and a move is due. Only a few shards
    /// move at a time, so that customers notice little.
    fn plan_move(
        &mut self,
        now: Time,
        shards: &Shards,
        detector: &FailureDetector,
        out: &RoundBuffer,
    ) -> Option<Command> {
        let (plan, (version, at)) = (shards.plan(), self.planned);
        let is_up = |pod| out.is_up(pod);
        let has_waited = now.since(at) >= if plan.is_moving(is_up) { MOVE_ALONE } else { PLAN_AGAIN };
        // Wait until the previous command is applied. The plan does not show it before, so the same shard would be moved twice.
        let must_wait = shards.is_changing_cluster() || version == plan.version && !has_waited;
        if !shards.leads_cluster() || must_wait || self.schedule.pauses(now, self.resize_aim) {
            return None;
        }
        // Move no shard to a stopping pod, whose disk may be deleted with it.
        let stays = |pod| is_up(pod) && !detector.stops(pod);
        let late = self.schedule.late(now, self.resize_aim);
        let next = if has_waited {
            plan.next_move(stays)
        } else {
            plan.next_paced_move(is_up, stays, &late, detector.is_gathered())
        };
        self.planned = (plan.version, if has_waited || next.is_some() { now } else { at });
        next.map(|(shard, wanted)| Command::Place { shard, wanted })
    }

    /// Tells the cluster group which shards have the members that they should have, which replicas here are no longer needed, and
    /// in which zone this pod is.
    fn report(&mut self, now: Time, pod: &mut Replicas) {
        let (version, at) = self.reported;
        let is_due = version != self.followed || now.since(at) >= EVERY;
        let Some(leader) = pod.routes.leader(Shard::CLUSTER).filter(|_| is_due) else { return };
        let moving = pod.shards.groups().filter(|group| !group.holding().is_placed && group.is_leading());
        let placed = moving.filter_map(|group| {
            let (shard, members) = (group.shard(), group.replica().durable().members);
            group.holding().members().are(&members).then_some(Command::Placed { shard, members })
        });
        let left = pod.shards.left().map(|group| Command::Left {
            shard: group.shard(),
            member: group.replica().member(),
            plan: group.holding().plan,
        });
        for command in placed.chain(left).chain(self.zone_report(pod)) {
            self.reported = (self.followed, now);
            pod.out.send_or_relay(leader, Message::report(command));
        }
    }

    /// The report of this pod's zone, if the cluster group needs one.
    ///
    /// A pod that is being refilled keeps the zone of its lost disk for now. Its new zone could make it a voter beside a pod that
    /// is still lost, and each of the two would then wait for the other's refill.
    fn zone_report(&self, pod: &Replicas) -> Option<Command> {
        let (me, cluster) = (pod.routes.me(), pod.shards.cluster());
        let is_due = cluster.plan.needs_report(me, self.zone())
            && pod.shards.level() >= Level::ZONES
            && pod.disks.is_whole(&cluster.disks);
        is_due.then(|| Command::Zone { pod: me, zone: self.zone.clone() })
    }
}

impl Replicas<'_> {
    /// All shards of the plan, each with its holders and the number that identifies this pod's replica. The number is `None` if
    /// this pod should have no replica of the shard.
    fn wanted(&self) -> impl Iterator<Item = (Shard, &Holding, Option<u32>)> {
        let own = |holding| self.disks.own_replica(&self.shards.cluster().disks, holding);
        self.shards.plan().shards().iter().map(move |(&shard, holding)| (shard, holding, own(holding)))
    }

    fn copy_of_plan(&self) -> Vec<(Shard, Holding, Option<u32>)> {
        self.wanted().map(|(shard, holding, own)| (shard, holding.clone(), own)).collect()
    }

    /// Opens the replicas that the plan assigns to this pod, at a start and before the log is replayed. Schedules the deletion of
    /// records that are left over from replicas which the pod no longer has.
    pub fn open(&mut self, now: Time) {
        for (shard, holding, own) in self.copy_of_plan() {
            self.routes.hold(shard, &holding);
            let foreign: Vec<Shard> =
                with_carts(shard).filter(|it| self.shards.has_foreign_records(*it, own)).collect();
            if foreign.is_empty() && own.is_some() {
                self.shards.open(now, shard, holding);
            }
            foreign.into_iter().for_each(|shard| self.wal.clear(shard, self.out));
        }
    }

    /// Passes a new plan to this pod's replicas, and drops the replicas that the plan no longer lists. Returns the dropped
    /// shards.
    pub fn follow_plan(&mut self, now: Time) -> Vec<Shard> {
        let mut dropped = Vec::new();
        for (shard, holding, own) in self.copy_of_plan() {
            self.routes.hold(shard, &holding);
            let here = self.shards.group(shard).map(|group| group.replica().member().disk);
            if here == own {
                self.shards.hold(now, shard, holding);
                continue;
            }
            // Checkpoint the plan now: after a restart, the pod must know which shards it holds before it replays its log.
            self.wal.checkpoint_now(Shard::CLUSTER);
            if here.is_some() {
                self.shards.remove(shard);
                self.routes.leave(now, shard);
                with_carts(shard).for_each(|shard| self.wal.clear(shard, self.out));
                dropped.push(shard);
            }
        }
        let cluster = self.disks.cluster_holding(self.shards.plan());
        self.routes.hold(Shard::CLUSTER, &cluster);
        self.shards.hold(now, Shard::CLUSTER, cluster);
        self.begin_missing(now);
        dropped
    }

    /// Creates the replicas that the plan assigns to this pod and that are missing. Each waits until the records of an earlier
    /// replica of its shard are deleted.
    fn begin_missing(&mut self, now: Time) {
        let is_free = |shard| {
            self.shards.group(shard).is_none() && !with_carts(shard).any(|it| self.wal.is_clearing(it))
        };
        let missing = self.wanted().filter(|(shard, _, own)| own.is_some() && is_free(*shard));
        for (shard, holding) in
            missing.map(|(shard, holding, _)| (shard, holding.clone())).collect::<Vec<_>>()
        {
            self.shards.begin(now, shard, holding, self.out);
            // The pod's log may still have records from an earlier replica of this shard. The checkpoint marks where the new
            // replica's records begin, so that a restart replays only those.
            self.wal.checkpoint_now(shard);
        }
    }
}
