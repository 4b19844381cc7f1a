//! Replaces lost disks automatically, without `kassa replace`.
//!
//! A pod that starts with an empty disk waits until the cluster agrees to replace the pod's old disk. If `replace_lost_after` is
//! set, the leader of the cluster group proposes the replacement after that time. The delay lets an operator step in, since the
//! pod may just have been started with the wrong directory. These rules can delay the replacement further:
//!
//! - The empty pod must have waited without a break, and no pod may have been connected to the old disk meanwhile.
//! - The leader must have led for two seconds. It may have been cut off before, and needs that time to hear which pods its peers
//!   are connected to.
//! - Every shard must have a majority of connected, complete replicas without the pod. Otherwise the old disk may be needed to
//!   bring the shard back. Both the plan and the shard's [own log](super::survey) must show that.
//! - Disks are replaced one at a time. The next replacement waits until the previous disk has been refilled. Only the disks
//!   of one zone are refilled together.
//!
//! Time only decides when a replacement is proposed. The cluster group's log decides the result, as for `kassa replace`.

use super::DiskRegistry;
use crate::health::FailureDetector;
use crate::io::RoundBuffer;
use crate::shards::Shards;
use kassa_contract::request::NotReplaced;
use kassa_contract::status::WaitingStatus;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{DiskId, PodId};
use kassa_protocols::time::{Span, Time};
use kassa_shop::cluster::Command;
use kassa_shop::disks::Disks;
use kassa_shop::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

/// A pod with an empty disk that has contacted this pod, and waits to join the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Waiting {
    pub disk: DiskId,
    /// For how long the empty pod has kept contacting this pod, without a break.
    pub waited: Span,
}

/// How long it takes until the links show reliably which pods are up. Before that, a dead pod may still seem connected, or other
/// pods may still be starting.
///
/// A new leader waits this long before it replaces a disk. An empty pod must also have waited this long before its status says
/// what blocks its refill.
const SETTLED_AFTER: Span = Span::from_millis(2_000);

/// The state of the cluster that decides whether a waiting pod may be refilled.
struct Facts<'a> {
    /// Whether this pod leads the cluster group.
    leads: bool,
    /// This pod, and all pods that have a link with this pod or with one of its peers.
    connected: BTreeSet<PodId>,
    /// The cluster group's members. While pods are lost, they may be unable to become those that the plan wants.
    voters: Vec<PodId>,
    disks: &'a Disks,
    plan: &'a Plan,
    /// What the shards' own logs say about giving up a pod's disk.
    by_members: &'a dyn Fn(PodId) -> Result<(), NotReplaced>,
}

/// Counts down to the automatic refill of each empty pod.
#[derive(Debug, Default)]
pub struct LostDisks {
    /// How long an empty pod has to wait. `None` if automatic refills are off.
    after: Option<Span>,
    leads_since: Option<Time>,
    /// When each pod was last seen running on its registered disk, as opposed to an empty one.
    connected_at: BTreeMap<PodId, Time>,
    waiting: Vec<WaitingStatus>,
}

impl DiskRegistry {
    pub fn waiting(&self) -> Vec<WaitingStatus> {
        self.lost.waiting.clone()
    }

    /// Records which pods with an empty disk wait to join. If this pod leads the cluster group and one of them is due, proposes
    /// to accept that pod's disk.
    pub fn handle_waiting(
        &mut self,
        now: Time,
        mut waiting: BTreeMap<PodId, Waiting>,
        shards: &mut Shards,
        detector: &FailureDetector,
        out: &mut RoundBuffer,
    ) {
        // Skip pods whose disk was just accepted: the runtime still reports them as waiting for a while.
        waiting.retain(|&pod, it| self.of(pod) != Some(it.disk));
        let plan = shards.plan();
        // A pod that holds no shards has no data to lose, so it joins without waiting.
        let is_new = |pod| plan.is_wanted(pod) && !plan.holds(pod) && !out.is_up(pod);
        let newcomer = waiting.iter().find(|(pod, _)| is_new(**pod)).map(|(&pod, it)| (pod, it.disk));
        waiting.retain(|&pod, _| plan.holds(pod));
        let linked = plan.pods().into_iter().filter(|&pod| out.is_up(pod));
        let connected: BTreeSet<PodId> = linked.chain(detector.linked_to_others(now)).collect_tree();
        let empty = waiting.keys().copied().filter(|pod| !connected.contains(pod)).collect_tree();
        self.survey.ask(now, empty, shards, out);
        let by_members = &|pod| self.survey.judge(pod, shards);
        let (leads, voters) = (shards.leads_cluster(), shards.voters());
        let facts = Facts { leads, connected, voters, disks: &shards.cluster().disks, plan, by_members };
        if let Some((pod, new)) = self.lost.judge(now, &waiting, &facts).or(newcomer) {
            let old = self.of(pod).unwrap_or(DiskId::NONE);
            shards.submit_to_cluster(Command::Replace { pod, old, new });
        }
    }
}

impl LostDisks {
    pub fn new(after: Option<Span>) -> Self {
        Self { after, ..Self::default() }
    }

    /// Updates the countdowns. Returns the pod whose disk should be replaced now, if there is one.
    fn judge(
        &mut self,
        now: Time,
        waiting: &BTreeMap<PodId, Waiting>,
        facts: &Facts<'_>,
    ) -> Option<(PodId, DiskId)> {
        self.leads_since = facts.leads.then(|| self.leads_since.unwrap_or(now));
        self.connected_at.extend(facts.connected.iter().map(|&pod| (pod, now)));
        self.waiting.clear();
        let mut due = None;
        for (&pod, it) in waiting {
            let held_up = held_up(pod, facts);
            let left = self.after.zip(self.leads_since).map(|(after, leads_since)| {
                let apart = self.connected_at.get(&pod).map_or(it.waited, |at| now.since(*at));
                let left = after.0.saturating_sub(it.waited.min(apart).0);
                Span(left.max(SETTLED_AFTER.0.saturating_sub(now.since(leads_since).0)))
            });
            if due.is_none() && held_up.is_none() && left == Some(Span(0)) {
                due = Some((pod, it.disk));
            }
            self.waiting.push(WaitingStatus {
                pod: pod.0,
                waited_s: it.waited.as_millis() / 1_000,
                refilled_in_s: left.map(|left| left.as_millis().div_ceil(1_000)),
                held_up: held_up.filter(|_| it.waited >= SETTLED_AFTER),
            });
        }
        due
    }
}

/// Why the disk of `pod` cannot be replaced now, as text for operators.
fn held_up(pod: PodId, facts: &Facts<'_>) -> Option<String> {
    if facts.connected.contains(&pod) {
        return Some("that one is connected: two pods were started with this number".to_owned());
    }
    let by_members = (facts.by_members)(pod);
    if matches!(by_members, Err(NotReplaced::NoQuorum { .. })) {
        return Some("some of its shards have lost their quorum: see `kassa recover --help`".to_owned());
    }
    let is_refilled =
        |other| other != pod && facts.disks.replaced().get(&other).is_some_and(|disk| !disk.whole);
    let may_overlap =
        |other| facts.plan.share_zone(pod, other) && facts.plan.lacks(pod, |it| !is_refilled(it)).is_none();
    if let Some(other) =
        facts.disks.replaced().keys().find(|&&other| is_refilled(other) && !may_overlap(other))
    {
        return Some(format!("pod {} is refilled first", other.0));
    }
    let counts = |other| facts.connected.contains(&other) && !is_refilled(other);
    let Some(away) = facts.plan.lacks_with_voters(pod, &facts.voters, counts) else {
        return by_members.err().map(|_| "too few replicas of its shards answer".to_owned());
    };
    let away: Vec<String> = away.iter().map(|pod| pod.0.to_string()).collect();
    Some(match away.as_slice() {
        [] => "there are too few replicas for a majority without it".to_owned(),
        [one] => format!("no majority is left without it while pod {one} is away"),
        [..] => format!("no majority is left without it while pods {} are away", away.join(" and ")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::{Expect, expect};
    use kassa_protocols::ids::{Module, Shard};
    use kassa_protocols::tables::State;
    use kassa_shop::plan::Holding;
    use std::sync::Arc;

    const SECOND: Span = Span::from_millis(1_000);

    /// Simulates the cluster group's leader in a cluster of five pods, one second at a time.
    struct Watch {
        lost: LostDisks,
        now: Time,
        leads: bool,
        connected: BTreeSet<PodId>,
        disks: Disks,
        plan: Plan,
        waiting: BTreeMap<PodId, Waiting>,
    }

    /// A plan with one shard for each set of pods.
    fn plan(sets: Vec<Vec<PodId>>) -> Plan {
        let mut plan = Plan::default();
        let pods: Vec<PodId> = sets.iter().flatten().copied().collect();
        let shards = (0..).map(|no| Shard::new(Module::Stock, no)).zip(sets.into_iter().map(Holding::first));
        plan.begin(&pods, shards.collect());
        plan
    }

    fn five() -> Watch {
        let pods = |pods: &[u8]| pods.iter().copied().map(PodId).collect::<Vec<_>>();
        let disks = Disks::default();
        let plan = plan(vec![pods(&[0, 1, 2]), pods(&[2, 3, 4]), pods(&[0, 1, 2, 3, 4])]);
        Watch {
            lost: LostDisks::new(Some(Span(60 * SECOND.0))),
            now: Time(1),
            leads: true,
            connected: pods(&[0, 1, 2, 3, 4]).into_iter().collect(),
            disks,
            plan,
            waiting: BTreeMap::new(),
        }
    }

    impl Watch {
        /// The pod loses its disk, and restarts with an empty one.
        fn lose(&mut self, pod: u8) {
            self.connected.remove(&PodId(pod));
            self.waiting.insert(PodId(pod), Waiting { disk: DiskId(100 + u128::from(pod)), waited: Span(0) });
        }

        fn next(&mut self) -> Option<PodId> {
            self.now = self.now + SECOND;
            for it in self.waiting.values_mut() {
                it.waited = Span(it.waited.0 + SECOND.0);
            }
            let (leads, connected) = (self.leads, self.connected.clone());
            let voters = self.plan.cluster_voters();
            let (disks, plan) = (&self.disks, &self.plan);
            let facts = Facts { leads, connected, voters, disks, plan, by_members: &|_| Ok(()) };
            self.lost.judge(self.now, &self.waiting, &facts).map(|(pod, _)| pod)
        }

        /// Advances time until a refill is due. Returns the seconds that have passed, and the pod to refill.
        fn refills(&mut self) -> Option<(u64, u8)> {
            (1..200).find_map(|seconds| Some((seconds, self.next()?.0)))
        }

        fn with_disks(&mut self, act: impl FnOnce(&mut Disks, &Plan, &mut State)) {
            let mut state = State::new(Shard::CLUSTER, None, Arc::new(()));
            act(&mut self.disks, &self.plan, &mut state);
        }

        fn says(&self, expected: &Expect) {
            let lines: Vec<String> = self.lost.waiting.iter().map(ToString::to_string).collect();
            expected.assert_eq(&lines.join("\n"));
        }
    }

    #[test]
    fn a_pod_is_refilled_once_it_has_waited_for_so_long() {
        let mut watch = five();
        assert_eq!(watch.refills(), None);
        watch.lose(3);
        assert_eq!(watch.next(), None);
        watch.says(&expect![[r#"pod 3 waits with an empty disk, and the cluster knows another disk of it: it is refilled in 59 s, and the known disk is void then; if that one is not lost, stop the pod before and give it its disk back"#]]);
        assert_eq!(watch.refills(), Some((59, 3)));
    }

    #[test]
    fn whatever_breaks_the_wait_has_it_begin_anew() {
        let mut watch = five();
        assert_eq!(watch.next(), None);
        watch.lose(3);
        let half = |watch: &mut Watch| (0..40).for_each(|_| assert_eq!(watch.next(), None));
        half(&mut watch);
        // The known disk is back for a moment.
        watch.connected.insert(PodId(3));
        assert_eq!(watch.next(), None);
        watch.says(&expect![[r#"pod 3 waits with an empty disk, and the cluster knows another disk of it: it cannot be refilled yet, because that one is connected: two pods were started with this number"#]]);
        watch.connected.remove(&PodId(3));
        half(&mut watch);
        // The empty pod starts again.
        watch.lose(3);
        assert_eq!(watch.refills(), Some((60, 3)));
    }

    #[test]
    fn a_new_leader_counts_on_once_it_has_heard_from_the_others() {
        let mut watch = five();
        watch.leads = false;
        assert_eq!(watch.next(), None);
        watch.lose(3);
        assert_eq!(watch.refills(), None);
        watch.says(&expect![[r#"pod 3 waits with an empty disk, and the cluster knows another disk of it: if that one is lost, `kassa replace --pod 3` refills the pod"#]]);
        watch.leads = true;
        assert_eq!(watch.refills(), Some((3, 3)));
    }

    #[test]
    fn a_second_disk_waits_until_the_first_is_whole() {
        let mut watch = five();
        assert_eq!(watch.next(), None);
        watch.lose(4);
        watch.lose(1);
        assert_eq!(watch.refills(), Some((60, 1)));
        watch.with_disks(|disks, plan, view| {
            disks.replace(view, plan, PodId(1), DiskId(1), DiskId(101)).expect("lost");
        });
        watch.waiting.remove(&PodId(1));
        watch.connected.insert(PodId(1));
        assert_eq!(watch.refills(), None);
        watch.says(&expect![[r#"pod 4 waits with an empty disk, and the cluster knows another disk of it: it cannot be refilled yet, because pod 1 is refilled first"#]]);
        watch.with_disks(|disks, _, view| disks.whole(view, PodId(1), DiskId(101)));
        assert_eq!(watch.refills(), Some((1, 4)));
    }

    #[test]
    fn the_disks_of_one_zone_are_refilled_together_if_majorities_remain() {
        let refill_beside_pod_1 = |pod: u8| {
            let mut watch = five();
            let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
            for pod in [1, pod] {
                watch.plan.set_zone(&mut view, PodId(pod), Some(&"a".parse().unwrap()));
            }
            watch.disks.replace(&mut view, &watch.plan, PodId(1), DiskId(1), DiskId(101)).expect("lost");
            watch.lose(pod);
            watch.refills()
        };
        assert_eq!(refill_beside_pod_1(4), Some((60, 4)));
        assert_eq!(refill_beside_pod_1(0), None, "pods 0 and 1 have two of a shard's three replicas");
    }

    #[test]
    fn where_no_majority_is_left_nothing_is_replaced() {
        let mut watch = five();
        assert_eq!(watch.next(), None);
        watch.lose(3);
        watch.lose(4);
        assert_eq!(watch.refills(), None);
        watch.says(&expect![[r#"pod 3 waits with an empty disk, and the cluster knows another disk of it: it cannot be refilled yet, because no majority is left without it while pod 4 is away
pod 4 waits with an empty disk, and the cluster knows another disk of it: it cannot be refilled yet, because no majority is left without it while pod 3 is away"#]]);
        // Pod 4 comes back with its old disk.
        watch.waiting.remove(&PodId(4));
        watch.connected.insert(PodId(4));
        assert_eq!(watch.refills(), Some((1, 3)));
        // With only two replicas, the remaining one is no majority, so the lost disk is not replaced.
        watch.plan = plan(vec![vec![PodId(0), PodId(3)]]);
        assert_eq!(watch.refills(), None);
        watch.says(&expect![[r#"pod 3 waits with an empty disk, and the cluster knows another disk of it: it cannot be refilled yet, because there are too few replicas for a majority without it"#]]);
    }
}
