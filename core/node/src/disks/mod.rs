//! Which disk each pod has, as this pod knows it.
//!
//! The cluster group agrees on which disks were replaced ([`kassa_shop::disks`]). A pod that applies a replacement forgets what
//! the lost disk had acknowledged, and the runtime cuts the links to that disk before the next input. The leaders of the affected
//! shards then remove the lost disk from their members, and add the new one (`placement`).
//!
//! A round that applies a replacement also checkpoints the cluster group, so the replacement is durable before any message that
//! depends on it is sent. A pod that learns that its own disk was replaced stops taking part, since peers would count its votes
//! as those of the new disk.

mod lost;
mod refill;
mod survey;

pub use {lost::Waiting, refill::Refills, survey::Survey};

use crate::config::Config;
use crate::io::RoundBuffer;
use crate::shards::Shards;
use kassa_contract::request::{NotReplaced, Op};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{DiskId, PodId, Replacement, Shard};
use kassa_protocols::tables::{Disk, State};
use kassa_shop::disks::Disks;
use kassa_shop::plan::{Holding, Plan};
use lost::LostDisks;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

type Replaced = BTreeMap<PodId, Replacement>;

/// What to do about a disk that is to be replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Replace {
    Ask(Op),
    /// The disk is replaced already, and is being refilled.
    Done(Replacement),
}

pub struct DiskRegistry {
    me: PodId,
    /// The disks that the cluster formed with.
    first: BTreeMap<PodId, DiskId>,
    /// The replacement by which this pod's disk joined the cluster. `None` if the cluster formed with this disk.
    joined_as: Option<Replacement>,
    replaced: Replaced,
    /// The disk replacements that the event loop has yet to fetch with `take_replaced`, to cut its links to the old disks.
    untaken: Vec<(PodId, Replacement)>,
    lost: LostDisks,
    survey: Survey,
}

impl DiskRegistry {
    pub fn new(config: &Config, tables: &Arc<dyn Disk>) -> Self {
        let mut stored = Disks::default();
        stored.rebuild(&State::new(Shard::CLUSTER, None, Arc::clone(tables)));
        let (me, replaced) = (config.me, config.replaced.clone());
        let (joined_as, lost) =
            (replaced.get(&me).copied(), LostDisks::new(config.timing.replace_lost_after));
        let (first, survey) = (config.disks.clone(), Survey::new(config.shards));
        let mut registry = Self { me, first, joined_as, replaced, untaken: Vec::new(), lost, survey };
        registry.follow(&stored);
        registry.untaken.clear();
        registry
    }

    pub const fn replaced(&self) -> &Replaced {
        &self.replaced
    }

    pub fn take_replaced(&mut self) -> Vec<(PodId, Replacement)> {
        std::mem::take(&mut self.untaken)
    }

    /// How many disks the pod has lost.
    fn count(&self, pod: PodId) -> u32 {
        self.replaced.get(&pod).map_or(0, |known| known.count)
    }

    /// The disk that is currently registered for `pod`.
    pub fn of(&self, pod: PodId) -> Option<DiskId> {
        self.replaced.get(&pod).map(|known| known.disk).or_else(|| self.first.get(&pod).copied())
    }

    /// Whether this pod's own disk is no longer the one that the cluster knows.
    pub fn is_replaced(&self) -> bool {
        self.count(self.me) > self.joined_as.map_or(0, |own| own.count)
    }

    /// Whether this pod's disk needs no refill, by what the cluster group has `agreed` on.
    pub fn is_whole(&self, agreed: &Disks) -> bool {
        let known = agreed.replaced().get(&self.me);
        self.joined_as.is_none_or(|own| known.is_some_and(|disk| disk.replacement == own && disk.whole))
    }

    /// Records the replacements that the cluster group has `agreed` on. Returns the pods that have a new disk.
    pub fn follow(&mut self, agreed: &Disks) -> Vec<PodId> {
        let agreed = agreed.replaced().iter().map(|(&pod, agreed)| (pod, agreed.replacement));
        let untaken: Vec<_> =
            agreed.filter(|(pod, replacement)| replacement.count > self.count(*pod)).collect();
        self.replaced.extend(untaken.iter().copied());
        self.untaken.extend(&untaken);
        untaken.into_iter().map(|(pod, _)| pod).collect()
    }

    /// All current and former pods that this pod knows of.
    fn pods(&self, plan: &Plan) -> BTreeSet<PodId> {
        plan.known().chain(self.replaced.keys().copied()).chain([self.me]).collect_tree()
    }

    /// The other pods that hold shards or are meant to, and removed pods that are still connected. A removed pod stays a peer so
    /// that it can learn that it may stop.
    pub fn peers(&self, plan: &Plan, out: &RoundBuffer) -> Vec<PodId> {
        let is_here = |pod| plan.is_wanted(pod) || plan.holds(pod) || out.is_up(pod);
        self.pods(plan).into_iter().filter(|&pod| pod != self.me && is_here(pod)).collect()
    }

    /// The pods that hold the cluster group. The plan names the voters, and all other pods are learners. That includes removed
    /// pods, which learn from the group's log that they may stop.
    pub fn cluster_holding(&self, plan: &Plan) -> Holding {
        let held = self.pods(plan).into_iter().map(|pod| (pod, self.count(pod))).collect_tree();
        Holding { wanted: plan.cluster_voters(), held, is_placed: true, plan: 0 }
    }

    /// What the shards' replicas say about doing without the lost disks.
    pub const fn survey(&self) -> &Survey {
        &self.survey
    }

    pub const fn survey_mut(&mut self) -> &mut Survey {
        &mut self.survey
    }

    /// The number of the replica that `holding` assigns to this pod, if any.
    ///
    /// A pod on a new disk replays the cluster group's log, whose old entries assign replicas to the pod's lost disk. The new
    /// disk must not pose as those replicas. So this returns `None` until the replay has added the new disk to `agreed`.
    pub fn own_replica(&self, agreed: &Disks, holding: &Holding) -> Option<u32> {
        let known = agreed.replaced().get(&self.me).map_or(0, |disk| disk.replacement.count);
        let is_own = known >= self.joined_as.map_or(0, |own| own.count);
        holding.held.get(&self.me).copied().filter(|_| is_own)
    }

    /// Decides how to serve an operator's request to replace the disk of `pod` with the empty disk that is `waiting`.
    pub fn replace(
        &self,
        pod: PodId,
        waiting: Option<DiskId>,
        shards: &Shards,
        out: &RoundBuffer,
    ) -> Result<Replace, NotReplaced> {
        let old = self.of(pod).ok_or(NotReplaced::UnknownPod(pod))?;
        match (waiting.filter(|waiting| *waiting != old), shards.cluster().disks.replaced().get(&pod)) {
            (None, Some(known)) if !known.whole => Ok(Replace::Done(known.replacement)),
            (_, _) if out.is_up(pod) => Err(NotReplaced::IsUp(pod)),
            (None, _) => Err(NotReplaced::NobodyWaits(pod)),
            (Some(new), _) => {
                self.survey.judge(pod, shards).map(|()| Replace::Ask(Op::Replace { pod, old, new }))
            }
        }
    }
}
