//! Which shard moves next, and where: a pure function of the plan.

use super::{Holding, Plan};
use kassa_protocols::breaks;
use kassa_protocols::ids::{Module, PodId, Shard};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Shards that move at a time, where some wait for a pod that is away.
const MOVES_MAX: usize = 4;
/// A module that is late moves one shard at a time for each so many pods.
const PODS_A_MOVE: usize = 3;

impl Plan {
    /// The shards of which somebody is yet to come or to go.
    pub(super) fn moving(&self, is_up: impl Fn(PodId) -> bool) -> impl Iterator<Item = (Shard, &Holding)> {
        let shards = self.shards.iter().map(|(&shard, holding)| (shard, holding));
        shards.filter(move |(_, holding)| holding.is_moving(&is_up))
    }

    /// Whether any shard moves.
    pub fn is_moving(&self, is_up: impl Fn(PodId) -> bool) -> bool {
        self.moving(is_up).next().is_some()
    }

    /// How many moves there are yet, those under way included, if each pod is there that is to come.
    pub fn left_to_move(&self, is_up: impl Fn(PodId) -> bool) -> u16 {
        let here = &self.pods_by_module();
        let newest = self.wanted_pods().last().map_or(0, |pod| pod.0 + 1);
        let mut left = usize::from(self.size.pods - newest) + self.moving(&is_up).count();
        let moving = self.moving(&is_up).collect();
        let then = |shard: Shard, it: &Holding| {
            let other = self.without_gone(here, &moving, shard, it, &is_up);
            Holding::first(other.unwrap_or_else(|| it.wanted.clone()))
        };
        let shards = self.shards.iter().map(|(&shard, it)| (shard, then(shard, it)));
        let (shards, pods) = (shards.collect(), self.pods.clone());
        let mut ahead = Self { shards, pods, size: self.size, ..Self::default() };
        while let Some((shard, wanted)) = ahead.next_move(|_| true) {
            left += 1;
            ahead.shards.insert(shard, Holding::first(wanted));
        }
        u16::try_from(left).unwrap_or(u16::MAX)
    }

    /// For each module that is to move replicas: about how many. Moves under way count as done.
    pub(super) fn surplus(&self) -> BTreeMap<Module, usize> {
        let none = BTreeMap::new();
        let surplus = |(module, pods): (Module, Vec<PodId>)| {
            let held = Loads::new(self, &none, module, &pods).held;
            let share = held.values().sum::<usize>().div_ceil(pods.len().max(1));
            let kept = |pod| if pods.contains(pod) { share } else { 0 };
            (module, held.iter().map(|(pod, held)| held.saturating_sub(kept(pod))).sum())
        };
        self.pods_by_module().into_iter().map(surplus).filter(|(_, surplus)| *surplus > 0).collect()
    }

    /// The next shard that should move, and who should hold it then; `is_up` says who can be sent anything.
    ///
    /// First come moves that may never end, since they wait for a pod that is not wanted any more and may be gone for good. Then
    /// shards go away from pods that leave. The highest of these is emptied first, so that it can stop early. Then shards go from
    /// the fullest pod to the emptiest, and last leaders are spread, which moves no data.
    #[must_use]
    pub fn next_move(&self, is_up: impl Fn(PodId) -> bool) -> Option<(Shard, Vec<PodId>)> {
        if let Some(stuck) = self.stuck_move(&is_up) {
            return Some(stuck);
        }
        let here = &self.pods_by_module();
        let moving: BTreeMap<Shard, &Holding> = self.moving(&is_up).collect();
        if moving.len() >= MOVES_MAX {
            return None;
        }
        here.iter().find_map(|(&module, pods)| Loads::new(self, &moving, module, pods).next(&is_up))
    }

    /// The same, in a module that moves no shard, or that is `late` and moves few. `may_take` says which
    /// pods may be given a shard. None begins while another is stuck: [`Self::next_move`] is asked only after a pause.
    #[must_use]
    pub fn next_paced_move(
        &self,
        is_up: impl Fn(PodId) -> bool,
        may_take: impl Fn(PodId) -> bool,
        late: &[Module],
    ) -> Option<(Shard, Vec<PodId>)> {
        if self.stuck_move(&may_take).is_some() {
            return None;
        }
        let moving: BTreeMap<Shard, &Holding> = self.moving(is_up).collect();
        let moves_max =
            |module| if late.contains(&module) { (self.pods().len() / PODS_A_MOVE).max(1) } else { 1 };
        let mut free = self.pods_by_module();
        free.retain(|module, _| {
            moving.keys().filter(|shard| shard.module == *module).count() < moves_max(*module)
        });
        free.iter().find_map(|(&module, pods)| Loads::new(self, &moving, module, pods).next(&may_take))
    }

    /// A move that may never end, and who should hold its shard instead.
    fn stuck_move(&self, is_up: impl Fn(PodId) -> bool) -> Option<(Shard, Vec<PodId>)> {
        let (here, moving) = (&self.pods_by_module(), &self.moving(&is_up).collect());
        let instead =
            |(shard, holding)| Some((shard, self.without_gone(here, moving, shard, holding, &is_up)?));
        self.moving(&is_up).find_map(instead).filter(|_| !breaks::is("stuck-move-kept"))
    }

    /// Who should hold a shard that moves instead of a pod that may not have it any more, if the move waits for that pod: it is
    /// the one that is to come, or it is away. Whoever held the shard until now still does, and comes first.
    fn without_gone(
        &self,
        here: &BTreeMap<Module, Vec<PodId>>,
        moving: &BTreeMap<Shard, &Holding>,
        shard: Shard,
        holding: &Holding,
        is_up: impl Fn(PodId) -> bool,
    ) -> Option<Vec<PodId>> {
        let pods = here.get(&shard.module)?;
        let newest = holding.held.iter().max_by_key(|(_, replica)| **replica).map(|(&pod, _)| pod);
        // A shard that has lost a member does not wait for an absent successor, whose own disk may have to be replaced.
        let is_urgent =
            |pod| !self.degraded.contains(&(pod, shard)) && self.degraded.iter().any(|it| it.1 == shard);
        let is_gone = |pod: PodId| {
            if pods.contains(&pod) {
                Some(pod) == newest && !is_up(pod) && is_urgent(pod)
            } else {
                Some(pod) == newest || !is_up(pod)
            }
        };
        let gone = holding.wanted.iter().copied().find(|&pod| !holding.is_placed && is_gone(pod))?;
        let spare = holding.spare().filter(|pod| is_up(*pod)).min_by_key(|pod| (!pods.contains(pod), *pod));
        let of_module = || Loads::new(self, moving, shard.module, pods);
        let instead = spare.or_else(|| of_module().emptiest(&holding.wanted, is_up))?;
        Some(swap(&holding.wanted, gone, instead))
    }
}

/// The same pods, with one in the place of another.
fn swap(wanted: &[PodId], from: PodId, to: PodId) -> Vec<PodId> {
    wanted.iter().map(|&pod| if pod == from { to } else { pod }).collect()
}

/// The shards of one module and the pods that may hold them.
struct Loads<'a> {
    plan: &'a Plan,
    moving: &'a BTreeMap<Shard, &'a Holding>,
    module: Module,
    pods: &'a [PodId],
    /// How many of them each pod is to hold, and to lead.
    held: BTreeMap<PodId, usize>,
    led: BTreeMap<PodId, usize>,
}

impl<'a> Loads<'a> {
    fn new(
        plan: &'a Plan,
        moving: &'a BTreeMap<Shard, &'a Holding>,
        module: Module,
        pods: &'a [PodId],
    ) -> Self {
        let (mut held, mut led) = (BTreeMap::new(), BTreeMap::new());
        for (_, Holding { wanted, .. }) in plan.shards.iter().filter(|(shard, _)| shard.module == module) {
            wanted.iter().for_each(|&pod| *held.entry(pod).or_default() += 1);
            wanted.first().into_iter().for_each(|&pod| *led.entry(pod).or_default() += 1);
        }
        Self { plan, moving, module, pods, held, led }
    }

    fn settled(&self) -> impl Iterator<Item = (Shard, &Vec<PodId>)> {
        let of_module = self.plan.shards.iter().filter(|(shard, _)| shard.module == self.module);
        of_module
            .filter(|(shard, _)| !self.moving.contains_key(shard))
            .map(|(shard, holding)| (*shard, &holding.wanted))
    }
    fn held(&self, pod: PodId) -> usize {
        self.held.get(&pod).copied().unwrap_or_default()
    }
    fn led(&self, pod: PodId) -> usize {
        self.led.get(&pod).copied().unwrap_or_default()
    }

    /// The pod with the fewest shards that may have this one as well.
    fn emptiest(&self, wanted: &[PodId], is_free: impl Fn(PodId) -> bool) -> Option<PodId> {
        let others = self.pods.iter().copied().filter(|pod| !wanted.contains(pod) && is_free(*pod));
        others.min_by_key(|&pod| (if breaks::is("lowest-pod-takes") { 0 } else { self.held(pod) }, pod))
    }

    /// Whether a shard of the module is on its way to the pod.
    fn receives(&self, pod: PodId) -> bool {
        let is_newest = |it: &Holding| it.held.values().max() == it.held.get(&pod);
        self.moving
            .iter()
            .any(|(shard, it)| shard.module == self.module && it.wanted.contains(&pod) && is_newest(it))
    }

    /// A pod is sent one shard of a module at a time.
    fn next(&self, may_take: impl Fn(PodId) -> bool) -> Option<(Shard, Vec<PodId>)> {
        let emptiest = |wanted: &[PodId]| self.emptiest(wanted, |pod| may_take(pod) && !self.receives(pod));
        let away = self.settled().filter_map(|(shard, wanted)| {
            let leaves = wanted.iter().copied().filter(|pod| !self.pods.contains(pod)).max()?;
            let to = emptiest(wanted)?;
            // A shard that is on empty pods already has few good places to go, so it goes while they have room.
            let beside = wanted.iter().filter(|pod| self.pods.contains(pod)).map(|&pod| self.held(pod));
            Some(((Reverse(leaves), self.held(to), beside.sum::<usize>()), shard, swap(wanted, leaves, to)))
        });
        if let Some((_, shard, wanted)) = away.min() {
            return Some((shard, wanted));
        }
        if self.settled().any(|(_, wanted)| wanted.iter().any(|pod| !self.pods.contains(pod))) {
            return None;
        }
        let moves = self.settled().filter_map(|(shard, wanted)| {
            let fullest = wanted.iter().copied().max_by_key(|&pod| (self.held(pod), self.led(pod)))?;
            let to = emptiest(wanted)?;
            let evens = self.held(fullest).checked_sub(self.held(to) + 2)?;
            Some((Reverse(evens), shard, swap(wanted, fullest, to)))
        });
        if let Some((_, shard, wanted)) = moves.min() {
            return Some((shard, wanted));
        }
        self.spread_leaders()
    }

    /// A leadership that goes on its way to a pod that has the fewest, perhaps by way of others. The search begins at all
    /// such pods, since there may be no way to some of them.
    fn spread_leaders(&self) -> Option<(Shard, Vec<PodId>)> {
        let least = self.pods.iter().map(|&pod| self.led(pod)).min()?;
        let mut reached: Vec<PodId> =
            self.pods.iter().copied().filter(|&pod| self.led(pod) == least).collect();
        let mut next = 0;
        while let Some(&to) = reached.get(next) {
            next += 1;
            for (shard, wanted) in self.settled().filter(|(_, wanted)| wanted.contains(&to)) {
                let from = wanted[0];
                if self.led(from) > least + 1 {
                    let others = wanted.iter().copied().filter(|pod| *pod != to);
                    return Some((shard, std::iter::once(to).chain(others).collect()));
                }
                if !reached.contains(&from) {
                    reached.push(from);
                }
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::request::{NotScaled, Scale};
    use kassa_protocols::ids::Member;
    use kassa_protocols::placement::place;
    use kassa_protocols::tables::State;
    use std::collections::{BTreeSet, VecDeque};
    use std::sync::Arc;

    fn pods(pods: impl IntoIterator<Item = u8>) -> Vec<PodId> {
        pods.into_iter().map(PodId).collect()
    }

    /// Ends the move of a shard.
    fn finish(plan: &mut Plan, view: &mut State, shard: Shard) {
        let holding = plan.shards()[&shard].clone();
        plan.placed(view, shard, &holding.members());
        for pod in holding.spare() {
            plan.left(view, shard, Member { pod, disk: holding.held[&pod] }, holding.plan);
        }
    }

    /// Has the plan changed and plays all moves until none is left. Gives how many replicas came to another pod.
    fn settle(plan: &mut Plan, view: &mut State, to: impl Into<Scale>) -> usize {
        plan.scale(view, to).expect("enough for three copies");
        let mut moved = 0;
        while let Some((shard, wanted)) = plan.next_move(|_| true) {
            moved += wanted.iter().filter(|pod| !plan.shards()[&shard].wanted.contains(pod)).count();
            plan.place(view, shard, wanted);
            finish(plan, view, shard);
            assert!(moved < 1_000, "it goes round");
        }
        moved
    }

    /// Whether these pods hold and lead as many shards of the module, and others none.
    fn is_even(plan: &Plan, module: Module, here: &[PodId]) -> bool {
        let moving = BTreeMap::new();
        let of_module = Loads::new(plan, &moving, module, here);
        let spread = |of: &dyn Fn(PodId) -> usize| {
            let counts = here.iter().map(|&pod| of(pod));
            counts.clone().max().unwrap() - counts.min().unwrap()
        };
        let mut others = plan.known().filter(|pod| !here.contains(pod));
        spread(&|pod| of_module.held(pod)) <= 1
            && spread(&|pod| of_module.led(pod)) <= 1
            && others.all(|pod| of_module.held(pod) == 0)
    }

    #[test]
    fn few_replicas_move_and_all_pods_have_as_many() {
        let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
        let mut plan = Plan::default();
        let first = place(&pods(0..3), 24, 3).into_iter().map(Holding::first);
        let shards: BTreeMap<_, _> = (0..).map(|no| Shard::new(Module::Payment, no)).zip(first).collect();
        plan.begin(&pods(0..6), shards.clone());
        let mut moved = Vec::new();
        for to in [5, 3, 4, 5, 6, 3] {
            moved.push(settle(&mut plan, &mut view, to));
            assert!(is_even(&plan, Module::Payment, &pods(0..to)), "{to} pods");
        }
        assert_eq!(moved, [28, 28, 18, 14, 12, 36]);
        let mut again = Plan::default();
        again.begin(&pods(0..6), shards);
        again.rebuild(&view);
        assert_eq!((again.shards, again.size.replicas), (plan.shards, plan.size.replicas));
    }

    #[test]
    fn pods_leave_one_after_the_other() {
        let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
        let mut plan = Plan::default();
        let first = place(&pods(0..6), 24, 3).into_iter().map(Holding::first);
        plan.begin(&pods(0..6), (0..).map(|no| Shard::new(Module::Payment, no)).zip(first).collect());
        plan.scale(&mut view, 3).expect("enough for three copies");
        let mut left = Vec::new();
        while let Some((shard, wanted)) = plan.next_move(|_| true) {
            plan.place(&mut view, shard, wanted);
            left.extend(plan.shards()[&shard].spare());
            finish(&mut plan, &mut view, shard);
        }
        left.dedup();
        assert_eq!(left, pods([5, 4, 3]));
    }

    #[test]
    fn each_module_can_be_on_some_of_the_pods() {
        let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
        let mut plan = Plan::default();
        let sets = place(&pods(0..5), 24, 3);
        let of = |module| (0..).map(move |no| Shard::new(module, no));
        let first = || sets.iter().cloned().map(Holding::first);
        let shards = of(Module::Payment).zip(first()).chain(of(Module::Stock).zip(first()));
        plan.begin(&pods(0..6), shards.collect());
        let on = |pods, payment, stock| Scale { pods, payment, stock };
        for (to, payment, stock) in [
            (on(5, Some(3), None), 0..3, 0..5),
            (on(6, None, Some(4)), 0..3, 2..6),
            (on(6, Some(6), None), 0..6, 2..6),
            (on(5, None, Some(5)), 0..5, 0..5),
            (on(6, None, None), 0..6, 0..6),
        ] {
            settle(&mut plan, &mut view, to);
            assert!(is_even(&plan, Module::Payment, &pods(payment)), "payment, {to:?}");
            assert!(is_even(&plan, Module::Stock, &pods(stock)), "stock, {to:?}");
        }
        let refused = |plan: &mut Plan, view: &mut State, to| plan.scale(view, to).expect_err("impossible");
        let few = refused(&mut plan, &mut view, on(5, Some(2), None));
        assert_eq!(few, NotScaled::TooFew { pods: 2, replicas: 3 });
        let many = refused(&mut plan, &mut view, on(5, None, Some(6)));
        assert_eq!(many, NotScaled::MoreThanAll { some: 6, pods: 5 });
    }

    #[test]
    fn a_module_that_is_late_moves_one_shard_for_every_three_pods_and_another_only_one() {
        for (to, at_once) in [(4, 1), (5, 1), (6, 2), (9, 3)] {
            let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
            let mut plan = Plan::default();
            let of = |module| (0..24).map(move |no| (Shard::new(module, no), Holding::first(pods(0..3))));
            plan.begin(&pods(0..to), of(Module::Payment).chain(of(Module::Stock)).collect());
            let mut receivers = BTreeSet::new();
            while let Some((shard, wanted)) = plan.next_paced_move(|_| true, |_| true, &[Module::Stock]) {
                let receiver = *wanted.iter().max().unwrap();
                assert!(receivers.insert((shard.module, receiver)), "a pod is sent one shard at a time");
                plan.place(&mut view, shard, wanted);
            }
            let of_stock = receivers.iter().filter(|(module, _)| *module == Module::Stock).count();
            assert_eq!((of_stock, receivers.len()), (at_once, at_once + 1), "{to} pods");
        }
    }

    #[test]
    fn moves_side_by_side_move_no_more_replicas() {
        let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
        let mut plan = Plan::default();
        let first = place(&pods(0..3), 24, 3).into_iter().map(Holding::first);
        plan.begin(&pods(0..9), (0..).map(|no| Shard::new(Module::Payment, no)).zip(first).collect());
        let mut counts = Vec::new();
        for to in [6, 3, 9, 8, 3] {
            plan.scale(&mut view, to).expect("enough for three copies");
            let (before, mut moving) = (plan.size.replicas, VecDeque::new());
            loop {
                if let Some((shard, wanted)) = plan.next_paced_move(|_| true, |_| true, &[Module::Payment]) {
                    plan.place(&mut view, shard, wanted);
                    moving.push_back(shard);
                } else if let Some(shard) = moving.pop_front() {
                    finish(&mut plan, &mut view, shard);
                } else {
                    break;
                }
            }
            assert!(is_even(&plan, Module::Payment, &pods(0..to)), "{to} pods");
            counts.push(plan.size.replicas - before);
        }
        assert_eq!(counts, [36, 36, 48, 8, 45]);
    }

    #[test]
    fn leaders_are_spread_where_groups_of_pods_share_no_shard() {
        let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
        let mut plan = Plan::default();
        // Pods 0, 1, 3 and 4 lead one shard each, and pod 5 leads three.
        let first = [[0, 1, 2], [1, 0, 2], [2, 0, 1], [2, 0, 1], [3, 4, 5], [4, 3, 5]];
        let holdings = first.into_iter().chain([[5, 3, 4]; 3]).map(|wanted| Holding::first(pods(wanted)));
        plan.begin(&pods(0..6), (0..).map(|no| Shard::new(Module::Payment, no)).zip(holdings).collect());
        assert_eq!(settle(&mut plan, &mut view, 6), 0, "no data moves");
        assert!(is_even(&plan, Module::Payment, &pods(0..6)));
    }

    #[test]
    fn no_move_begins_beside_one_that_is_stuck() {
        let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
        let mut plan = Plan::default();
        let payment = |no| Shard::new(Module::Payment, no);
        plan.begin(&pods(0..7), (0..24).map(|no| (payment(no), Holding::first(pods(0..3)))).collect());
        plan.place(&mut view, payment(0), pods([0, 1, 6]));
        assert!(plan.next_paced_move(|_| true, |_| true, &[Module::Payment]).is_some());
        plan.scale(&mut view, 6).expect("enough for three copies");
        assert_eq!(plan.next_paced_move(|_| true, |_| true, &[Module::Payment]), None);
        assert_eq!(plan.next_move(|_| true), Some((payment(0), pods(0..3))));
    }

    #[test]
    fn a_move_to_a_pod_that_never_came_is_taken_back() {
        let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
        let mut plan = Plan::default();
        let shard = Shard::new(Module::Payment, 0);
        plan.begin(&pods(0..4), [(shard, Holding::first(pods(0..3)))].into());
        plan.place(&mut view, shard, pods([0, 1, 3]));
        let is_up = |pod: PodId| pod.0 < 3;
        assert_eq!(plan.next_move(is_up), None, "it may yet come");
        plan.scale(&mut view, 3).expect("enough for three copies");
        assert_eq!(plan.left_to_move(is_up), 1);
        assert_eq!(plan.next_move(is_up), Some((shard, pods(0..3))));
        plan.place(&mut view, shard, pods(0..3));
        assert_eq!(plan.next_move(is_up), None);
        let members = plan.shards()[&shard].members();
        plan.placed(&mut view, shard, &members);
        assert!(!plan.is_moving(is_up));
        assert_eq!(plan.forget(&mut view, PodId(3)), Ok(1));
    }

    #[test]
    fn a_pod_that_is_gone_for_good_while_its_shards_move_holds_up_nothing() {
        let payment = |no| Shard::new(Module::Payment, no);
        let is_up = |pod: PodId| pod.0 < 4;
        let next = |disk_lost: bool| {
            let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
            let mut plan = Plan::default();
            let shards = (0..6).map(|no| (payment(no), Holding::first(pods([0, 1, 4])))).collect();
            plan.begin(&pods(0..5), shards);
            if disk_lost {
                plan.lost(&mut view, PodId(4));
            } else {
                plan.place(&mut view, payment(0), pods([0, 3, 4]));
            }
            plan.scale(&mut view, 4).expect("enough for three copies");
            assert!(plan.left_to_move(is_up) > 0);
            plan.next_move(is_up)
        };
        assert_eq!(next(true), Some((payment(0), pods([0, 1, 2]))), "nobody refills its new disk");
        assert_eq!(next(false), Some((payment(0), pods([0, 3, 1]))), "p3 may not come while p4 is away");
    }

    #[test]
    fn a_pod_that_dies_while_it_leaves_holds_up_nothing() {
        let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
        let mut plan = Plan::default();
        let first = place(&pods(0..4), 24, 3).into_iter().map(Holding::first);
        let shards = (0..).map(|no| Shard::new(Module::Payment, no)).zip(first).collect();
        plan.begin(&pods(0..4), shards);
        plan.scale(&mut view, 3).expect("enough for three copies");
        let is_up = |pod: PodId| pod.0 < 3;
        while let Some((shard, wanted)) = plan.next_move(is_up) {
            plan.place(&mut view, shard, wanted);
            let members = plan.shards()[&shard].members();
            plan.placed(&mut view, shard, &members);
        }
        assert!(plan.shards().values().all(|it| !it.wanted.contains(&PodId(3)) && it.is_placed));
        assert_eq!((plan.is_moving(is_up), plan.left_to_move(is_up)), (false, 0));
        assert_eq!(plan.forget(&mut view, PodId(3)), Ok(18));
    }
}
