//! The time with which this pod's leaders stamp ledger entries: a hybrid logical clock (Kulkarni and others, 2014).
//!
//! Its physical part is the [`cluster`] clock. Its logical part is the latest time that any ledger on this pod has applied, or that a
//! peer has named. Each bundle begins with the pod's wall clock and that latest time. So an effect is never stamped before its cause,
//! whichever messages lay between them.
//!
//! A ledger time in a bundle also tells the receiver that the cluster has begun to keep ledgers. So a stock shard starts its own
//! ledger before it confirms a sale that is in payment's ledger. Otherwise stock would record no entry for the sale, and after a
//! restore the units would be sold again.

mod cluster;

pub use cluster::ClusterTime;

use crate::Bundles;
use crate::io::message::Message;
use cluster::ClusterClock;
use kassa_contract::ledger::LedgerTime;
use kassa_protocols::ids::PodId;
use kassa_protocols::time::Time;
use kassa_shop::plan::Plan;

pub struct Clock {
    me: PodId,
    cluster: ClusterClock,
    latest: LedgerTime,
    /// The version of the plan from which the cluster clock last got its list of pods.
    plan_version: Option<u64>,
}

impl Clock {
    pub fn new(me: PodId) -> Self {
        Self { me, cluster: ClusterClock::new(me), latest: LedgerTime(0), plan_version: None }
    }

    pub fn note_wall(&mut self, now: Time, pod: PodId, wall: LedgerTime) {
        self.cluster.note_wall(now, pod, wall);
    }

    /// Records that some ledger has reached this time.
    pub fn observe(&mut self, time: LedgerTime) {
        self.latest = self.latest.max(time);
    }

    /// Whether any shard is known to have started its ledger. Ledgers need cluster level 2, so this also shows that the cluster
    /// has reached that level.
    pub const fn has_ledger(&self) -> bool {
        self.latest.0 > 0
    }

    /// Recomputes the cluster's time from the pods' wall clocks, once in each round. `commits_alone` says that this pod is the
    /// only member of some shard. Such a pod can work without peers, and so waits only briefly for their clocks.
    pub fn tick(&mut self, now: Time, plan: &Plan, commits_alone: bool) {
        if self.plan_version.replace(plan.version) != Some(plan.version) {
            self.cluster
                .set_pods(plan.pods().into_iter().map(|pod| (pod, plan.first_in_zone(pod))).collect());
        }
        self.cluster.tick(now, self.has_ledger().then_some(self.latest), commits_alone);
    }

    /// The cluster clock's time. `None` until this pod has heard a peer's clock, or has stopped waiting for one.
    pub const fn cluster_time(&self) -> Option<ClusterTime> {
        self.cluster.time()
    }

    /// The timestamp for ledger entries that are proposed now. Zero if this pod knows no time yet.
    pub fn stamp(&self, now: Time) -> LedgerTime {
        self.cluster_time().map(|time| time.earliest(now)).unwrap_or_default().max(self.latest)
    }

    /// Puts a `Clock` message at the start of each bundle for another pod.
    pub fn tell(&self, now: Time, bundles: &mut Bundles) {
        let (wall, latest) = (self.cluster.own_wall(now), self.latest);
        for (_, messages) in
            bundles.iter_mut().filter(|(to, _)| *to != self.me && (wall.is_some() || self.has_ledger()))
        {
            messages.insert(0, Message::Clock { wall, latest });
        }
    }
}
