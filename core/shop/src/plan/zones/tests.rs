//! Properties of the plan, for 3 to 24 pods in up to five zones of any sizes.

use super::*;
use kassa_protocols::ids::{Member, Module, Shard};
use kassa_protocols::placement::place_two;
use proptest::prelude::*;
use std::collections::VecDeque;
use std::sync::Arc;

const ZONES_MAX: u8 = 5;

#[derive(Clone, Debug)]
struct Layout {
    /// The zone of each pod.
    zones: Vec<Option<u8>>,
    shards: u16,
    replicas: usize,
    payment_pods: usize,
    stock_pods: usize,
    /// Whether several shards of a module move at once.
    is_late: bool,
    gathered: bool,
}

prop_compose! {
    /// Zones are drawn from a list with repeats, so that their sizes differ widely.
    fn layouts()
        (pods in 3..=24_usize, choices in prop::collection::vec(prop::option::weighted(0.95, 0..ZONES_MAX), 1..12))
        (
            zones in prop::collection::vec(prop::sample::select(choices), pods),
            shards in 1..=cases(6, 24_u16),
            modules in prop::option::of((3..=pods, 3..=pods)),
            [has_five, is_late, gathered] in any::<[bool; 3]>(),
        )
    -> Layout {
        let (payment_pods, stock_pods) = modules.unwrap_or((zones.len(), zones.len()));
        let replicas = if has_five && payment_pods.min(stock_pods) >= 5 { 5 } else { 3 };
        Layout { zones, shards, replicas, payment_pods, stock_pods, is_late, gathered }
    }
}

fn name(zone: u8) -> Zone {
    zone.to_string().parse().unwrap()
}

impl Layout {
    fn of(zones: &[u8]) -> Self {
        let (pods, zones) = (zones.len(), zones.iter().copied().map(Some).collect());
        Self {
            zones,
            shards: 24,
            replicas: 3,
            payment_pods: pods,
            stock_pods: pods,
            is_late: true,
            gathered: false,
        }
    }

    fn pods(&self) -> Vec<PodId> {
        (0..).take(self.zones.len()).map(PodId).collect()
    }

    fn zone(&self, pod: PodId) -> Option<u8> {
        self.zones[usize::from(pod.0)]
    }

    fn survive(&self, members: &[PodId], lost: u8) -> bool {
        2 * members.iter().filter(|&&pod| self.zone(pod) != Some(lost)).count() > members.len()
    }

    fn meet_rule(&self, members: &[PodId]) -> bool {
        (0..ZONES_MAX).all(|lost| self.survive(members, lost))
    }

    /// Whether `chosen` and any `count` more of `pods` meet the rule. Unlike the plan, this tries every subset.
    fn is_possible(&self, chosen: &[PodId], pods: &[PodId], count: usize) -> bool {
        let with =
            |at: usize| self.is_possible(&[chosen, &pods[at..=at]].concat(), &pods[at + 1..], count - 1);
        if count == 0 { self.meet_rule(chosen) } else { (0..pods.len()).any(with) }
    }
}

/// A plan whose moves are carried out.
struct Cluster {
    layout: Layout,
    plan: Plan,
    view: State,
    /// The zone whose pods are down.
    lost: Option<u8>,
    /// The moves in progress, the oldest first.
    moving: VecDeque<Shard>,
}

impl Cluster {
    /// A new cluster, whose pods have not reported their zones yet.
    fn formed(layout: &Layout) -> Self {
        let Layout { shards, replicas, payment_pods, stock_pods, .. } = *layout;
        let (payment, stock) = place_two(&layout.pods(), shards, replicas, payment_pods, stock_pods);
        let of = |module, sets: Vec<_>| {
            (0..).map(move |no| Shard::new(module, no)).zip(sets.into_iter().map(Holding::first))
        };
        let mut plan = Plan::default();
        plan.begin(&layout.pods(), of(Module::Payment, payment).chain(of(Module::Stock, stock)).collect());
        plan.spread(payment_pods, stock_pods);
        let view = State::new(Shard::CLUSTER, None, Arc::new(()));
        Self { layout: layout.clone(), plan, view, lost: None, moving: VecDeque::new() }
    }

    fn settled(layout: &Layout) -> Self {
        let mut cluster = Self::formed(layout);
        cluster.report();
        cluster.settle();
        cluster
    }

    fn report(&mut self) {
        for pod in self.layout.pods() {
            self.plan.set_zone(&mut self.view, pod, self.layout.zone(pod).map(name).as_ref());
        }
    }

    fn scale(&mut self, pods: usize) {
        self.plan.scale(&mut self.view, u8::try_from(pods).unwrap()).unwrap();
    }

    fn is_up(&self, pod: PodId) -> bool {
        self.lost.is_none() || self.layout.zone(pod) != self.lost
    }

    /// Begins a move, if one is due. While all pods run, no move may give up the rule without need.
    fn begin_move(&mut self) -> bool {
        let (plan, layout, is_up) = (&self.plan, &self.layout, |pod| self.is_up(pod));
        let late: &[Module] = if layout.is_late { &[Module::Payment, Module::Stock] } else { &[] };
        let unpaced = || self.moving.is_empty().then(|| plan.next_move(is_up))?;
        let Some((shard, wanted)) =
            plan.next_paced_move(is_up, is_up, late, layout.gathered).or_else(unpaced)
        else {
            return false;
        };
        if self.lost.is_none() && layout.meet_rule(&plan.shards[&shard].wanted) && !layout.meet_rule(&wanted)
        {
            let pods = &plan.pods_by_module()[&shard.module];
            assert!(!layout.is_possible(&[], pods, layout.replicas), "{shard} gives up the rule");
        }
        self.plan.place(&mut self.view, shard, wanted);
        self.moving.push_back(shard);
        true
    }

    /// Ends the oldest move, unless it waits for a pod that is down.
    fn end_move(&mut self) -> bool {
        let Some(shard) = self.moving.pop_front() else { return false };
        let holding = self.plan.shards[&shard].clone();
        let is_urgent = holding.spare().any(|pod| self.is_up(pod) && self.plan.cannot_wait(pod));
        if holding.wanted.iter().all(|&pod| self.is_up(pod) || is_urgent && Some(pod) != holding.newest()) {
            self.plan.placed(&mut self.view, shard, &holding.members());
        }
        for pod in holding.spare() {
            if self.is_up(pod) {
                self.plan.left(&mut self.view, shard, Member { pod, disk: holding.held[&pod] }, holding.plan);
            }
        }
        true
    }

    /// Carries out moves until none is left, and returns how many replicas have moved.
    fn settle(&mut self) -> u32 {
        let before = self.plan.size.replicas;
        let steps_max = 8 * self.plan.shards.len() * self.layout.replicas;
        assert!((0..steps_max).any(|_| !self.begin_move() && !self.end_move()), "the moves do not end");
        self.plan.size.replicas - before
    }

    fn assert_critical_zones_are_named(&self) {
        let voters = self.plan.cluster_voters();
        let groups = || self.plan.shards.values().map(|it| &it.wanted).chain([&voters]);
        let critical = (0..ZONES_MAX).filter(|&zone| !groups().all(|pods| self.layout.survive(pods, zone)));
        assert_eq!(self.plan.zone_status(None, &voters).critical, critical.map(name).collect::<Vec<_>>());
    }

    fn assert_is_spread(&self) {
        let Self { plan, layout, .. } = self;
        let mut can_spread = plan.has_zones();
        for (module, pods) in plan.pods_by_module() {
            let is_possible = layout.is_possible(&[], &pods, layout.replicas);
            let mut held: BTreeMap<PodId, usize> = pods.iter().map(|&pod| (pod, 0)).collect();
            for (shard, Holding { wanted, .. }) in
                plan.shards.iter().filter(|(shard, _)| shard.module == module)
            {
                assert_eq!(layout.meet_rule(wanted), is_possible, "{shard} is on {wanted:?}");
                wanted.iter().for_each(|pod| *held.get_mut(pod).expect("a pod of the module") += 1);
            }
            for &pod in &pods {
                let mut alike = pods.iter().filter(|&&other| layout.zone(other) == layout.zone(pod));
                assert!(
                    alike.all(|other| held[other] <= held[&pod] + 1),
                    "a zone's load is uneven: {held:?}"
                );
            }
            can_spread &= is_possible;
        }
        let voters = plan.cluster_voters();
        let is_possible = layout.is_possible(&[], &plan.wanted_pods(), layout.replicas);
        assert_eq!(layout.meet_rule(&voters), is_possible, "the voters are {voters:?}");
        assert!([layout.replicas, 5].contains(&voters.len()) || !plan.has_zones());
        assert_eq!(plan.zone_status(None, &voters).can_spread, can_spread);
        assert_eq!((plan.left_to_move(|_| true), plan.surplus()), (0, [].into()), "no move is left to pace");
        self.assert_critical_zones_are_named();
    }
}

/// Chooses how much a test tries: `few` in a plain `cargo test`, and `all` with `LONG` set.
fn cases<T>(few: T, all: T) -> T {
    if std::env::var_os("LONG").is_some() { all } else { few }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(cases(64, 512)))]

    #[test]
    fn the_plan_ends_and_meets_the_rule_wherever_that_is_possible(layout in layouts(), fewer in 0..12_usize) {
        let mut cluster = Cluster::formed(&layout);
        cluster.report();
        cluster.assert_critical_zones_are_named();
        let all = layout.zones.len();
        for pods in [all, all.saturating_sub(fewer).max(layout.replicas), all] {
            cluster.scale(pods);
            cluster.settle();
            cluster.assert_is_spread();
        }
    }

    #[test]
    fn nothing_moves_in_a_cluster_without_zones(layout in layouts()) {
        let mut cluster = Cluster::formed(&Layout { zones: vec![None; layout.zones.len()], ..layout });
        cluster.settle();
        let pods = cluster.layout.pods();
        prop_assert!(pods.iter().all(|&pod| !cluster.plan.needs_report(pod, None)));
        cluster.report();
        prop_assert_eq!(cluster.plan.next_move(|_| true), None);
        prop_assert_eq!(cluster.plan.cluster_voters(), &pods[..pods.len().min(5)]);
    }

    /// The zone is lost in the middle of a scale-down.
    #[test]
    fn forget_does_not_wait_for_a_lost_zone(
        more in prop::collection::vec(0..3_u8, 1..12),
        staying in 5..10_usize,
        lost in 0..3_u8,
        moves in 0..16,
    ) {
        let layout = Layout { shards: cases(6, 24), ..Layout::of(&[&[0, 1, 2, 0, 1], &more[..]].concat()) };
        let mut cluster = Cluster::settled(&layout);
        cluster.scale(staying.min(layout.zones.len()));
        (0..moves).for_each(|_| _ = cluster.begin_move() || cluster.end_move());
        cluster.lost = Some(lost);
        cluster.settle();
        for pod in layout.pods().into_iter().skip(staying).filter(|&pod| layout.zone(pod) == Some(lost)) {
            prop_assert_eq!(cluster.plan.forget(&mut cluster.view, pod).err(), None);
        }
    }
}

#[test]
fn a_pod_that_joins_gets_no_shard_and_no_vote_until_it_reports_its_zone() {
    let mut cluster = Cluster::settled(&Layout::of(&[0, 1, 2, 0, 1]));
    cluster.scale(3);
    cluster.settle();
    cluster.scale(5);
    for pod in [3, 4] {
        cluster.plan.lost(&mut cluster.view, PodId(pod));
    }
    cluster.plan.rebuild(&cluster.view);
    assert!(cluster.plan.needs_report(PodId(4), None), "a pod without a zone says so");
    assert_eq!((cluster.settle(), cluster.plan.cluster_voters().len()), (0, 3));
    assert_eq!(cluster.plan.left_to_move(|_| true), 2);

    cluster.layout = Layout::of(&[0, 1, 2, 1, 2]);
    cluster.report();
    assert_eq!(cluster.plan.surplus().values().sum::<usize>(), 48);
    assert_eq!((cluster.settle(), cluster.plan.cluster_voters().len()), (48, 5));
    cluster.assert_is_spread();
}
