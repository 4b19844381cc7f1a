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
    ///
    /// Where leaders are `gathered`, and the lowest pod is to hold all shards, it gets them first. It leads all from then on, and
    /// the other copies go to followers, for which no customer waits.
    #[must_use]
    pub fn next_paced_move(
        &self,
        is_up: impl Fn(PodId) -> bool,
        may_take: impl Fn(PodId) -> bool,
        late: &[Module],
        gathered: bool,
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
        free.iter().find_map(|(&module, pods)| {
            let loads = Loads::new(self, &moving, module, pods);
            let lowest = pods
                .iter()
                .min()
                .filter(|_| gathered && loads.settled().all(|(_, wanted)| wanted.len() == pods.len()));
            let to_lowest = lowest.and_then(|&lowest| loads.next(|pod| pod == lowest && may_take(pod)));
            to_lowest.or_else(|| loads.next(&may_take))
        })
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
mod tests;
