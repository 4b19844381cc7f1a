//! Which shard moves next, and where: a pure function of the plan.

mod loads;

use super::{Holding, Plan};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{Module, PodId, Shard};
use loads::{Loads, swap};
use std::collections::BTreeMap;

/// The most shards that move at a time. Without zones, that includes moves that wait for a pod that is down.
const MOVES_MAX: usize = 4;
/// Limits how fast a module catches up when a resize of the cluster is behind schedule: the number of its shards that
/// move at once is at most the number of pods divided by this value.
const PODS_PER_MOVE: usize = 3;

impl Plan {
    /// The shards in which a replica has yet to join or leave.
    pub(super) fn moving(&self, is_up: impl Fn(PodId) -> bool) -> impl Iterator<Item = (Shard, &Holding)> {
        let shards = self.shards.iter().map(|(&shard, holding)| (shard, holding));
        shards.filter(move |(_, holding)| holding.is_moving(&is_up))
    }

    /// The moving shards that count towards the limits on moves. With zones, a move that waits for a pod does not count,
    /// since a lost zone could otherwise hold up all other moves.
    fn under_way(&self, is_up: impl Fn(PodId) -> bool) -> BTreeMap<Shard, &Holding> {
        let goes_on = |it: &Holding| {
            let staying = it.wanted.iter().copied().filter(|&pod| Some(pod) != it.newest());
            let leaving: Vec<PodId> = it.spare().collect();
            it.newest().is_some_and(&is_up) && self.can_replace(staying, &leaving, &is_up)
        };
        let counts = |it: &Holding| !self.avoids_waiting() || it.is_placed || goes_on(it);
        self.moving(&is_up).filter(|(_, holding)| counts(holding)).collect_tree()
    }

    /// Whether a shard's leader can replace one member now, by the rules of [`kassa_protocols::members::Reconfiguration`].
    /// The pods in `leaving` count as that one member.
    fn can_replace(
        &self,
        staying: impl Iterator<Item = PodId>,
        leaving: &[PodId],
        is_up: impl Fn(PodId) -> bool,
    ) -> bool {
        let is_leaver_up = leaving.iter().all(|&pod| is_up(pod));
        let members = staying.map(is_up).chain([is_leaver_up]);
        let (up, all) = members.fold((0, 0), |(up, all), is_up| (up + usize::from(is_up), all + 1));
        // Unless the leaver is down or cannot wait, the majority must not depend on the successor's vote.
        let can_wait = is_leaver_up && !leaving.iter().any(|&pod| self.cannot_wait(pod));
        let has_majority = 2 * up > all + usize::from(can_wait);
        up == all || has_majority
    }

    /// Whether the plan works around pods that are down. It does with zones, where many pods may be gone at once.
    fn avoids_waiting(&self) -> bool {
        self.has_zones()
    }

    /// Whether any shard moves.
    pub fn is_moving(&self, is_up: impl Fn(PodId) -> bool) -> bool {
        self.moving(is_up).next().is_some()
    }

    /// The number of remaining moves, including those in progress. Each pod that the cluster's new size calls for, but
    /// that has not joined or reported its zone yet, counts as one move.
    pub fn left_to_move(&self, is_up: impl Fn(PodId) -> bool) -> u16 {
        let here = &self.pods_by_module();
        let newest = self.wanted_pods().last().map_or(0, |pod| pod.0 + 1);
        let mut left = usize::from(self.size.pods - newest) + self.moving(&is_up).count();
        left += self.wanted_pods().into_iter().filter(|&pod| self.awaits_zone(pod)).count();
        let moving = self.moving(&is_up).collect_tree();
        let then = |shard: Shard, it: &Holding| {
            let other = self.redirected(here, &moving, shard, it, &is_up);
            Holding::first(other.unwrap_or_else(|| it.wanted.clone()))
        };
        let shards = self.shards.iter().map(|(&shard, it)| (shard, then(shard, it)));
        let (shards, pods) = (shards.collect_tree(), self.pods.clone());
        let mut ahead = Self { shards, pods, size: self.size, zones: self.zones.clone(), ..Self::default() };
        while let Some((shard, wanted)) = ahead.next_move(|_| true) {
            left += 1;
            ahead.shards.insert(shard, Holding::first(wanted));
        }
        u16::try_from(left).unwrap_or(u16::MAX)
    }

    /// An estimate of how many replicas each module still has to move. Moves in progress count as done.
    pub(super) fn surplus(&self) -> BTreeMap<Module, usize> {
        let none = BTreeMap::new();
        let surplus = |(module, pods): (Module, Vec<PodId>)| {
            let loads = Loads::new(self, &none, module, &pods);
            (module, if self.has_zones() { loads.possible_moves() } else { loads.above_even_share() })
        };
        self.pods_by_module().into_iter().map(surplus).filter(|(_, surplus)| *surplus > 0).collect_tree()
    }

    /// The next shard to move, and the pods that should then hold it. Only a pod that `is_up` is given a shard.
    ///
    /// In order of priority:
    /// 1. Redirect a stuck move, which waits for a pod that may be gone for good.
    /// 2. Empty the leaving pods, the highest-numbered first, so that it can stop early. With zones, those that are down
    ///    come first.
    /// 3. Move a replica to a zone that has fewer of the shard's other replicas.
    /// 4. Move shards from the fullest pod to the emptiest, but to no zone that has more of the shard's other replicas.
    /// 5. Balance the leaders, which moves no data.
    #[must_use]
    pub fn next_move(&self, is_up: impl Fn(PodId) -> bool) -> Option<(Shard, Vec<PodId>)> {
        if let Some(stuck) = self.stuck_move(&is_up) {
            return Some(stuck);
        }
        let here = &self.pods_by_module();
        let moving = self.under_way(&is_up);
        if moving.len() >= MOVES_MAX {
            return None;
        }
        here.iter().find_map(|(&module, pods)| Loads::new(self, &moving, module, pods).next(&is_up, |_| true))
    }

    /// The next move that may start while other moves are in progress. A module moves one shard at a time, or several
    /// if it is listed in `late` as behind schedule. `may_take` says which pods may receive a shard. Returns `None`
    /// while a move is stuck, so that the caller falls back on [`Self::next_move`], which redirects that move.
    ///
    /// `gathered` means that leadership is concentrated on the lowest-numbered pod: that pod leads every shard that it
    /// holds. If that pod is to hold all shards, it receives its replicas first. The remaining moves then only burden
    /// pods that lead nothing, so customers do not wait for them.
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
        let moving = self.under_way(is_up);
        let moves_max =
            |module| if late.contains(&module) { (self.pods().len() / PODS_PER_MOVE).max(1) } else { 1 };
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
            let to_lowest = lowest.and_then(|&lowest| loads.next(&may_take, |pod| pod == lowest));
            to_lowest.or_else(|| loads.next(&may_take, |_| true))
        })
    }

    /// A shard whose move may never end, and the pods that should hold the shard instead.
    fn stuck_move(&self, is_up: impl Fn(PodId) -> bool) -> Option<(Shard, Vec<PodId>)> {
        let (here, moving) = (&self.pods_by_module(), &self.moving(&is_up).collect_tree());
        let instead =
            |(shard, holding)| Some((shard, self.redirected(here, moving, shard, holding, &is_up)?));
        self.moving(&is_up).find_map(instead)
    }

    /// Returns another list of pods to hold a shard whose move is stuck, or `None` if the move can go on or no
    /// substitute is up. A move is stuck if its list includes a pod that a later resize has excluded from the module,
    /// and that pod is either the move's destination or down. The preferred substitute is a pod that still has a
    /// replica of the shard.
    fn redirected(
        &self,
        here: &BTreeMap<Module, Vec<PodId>>,
        moving: &BTreeMap<Shard, &Holding>,
        shard: Shard,
        holding: &Holding,
        is_up: impl Fn(PodId) -> bool,
    ) -> Option<Vec<PodId>> {
        let pods = here.get(&shard.module)?;
        let newest = holding.newest();
        // Normally a move waits for a destination that is down. Choose another destination if the shard also lacks a
        // replica because a different pod has lost its disk. The destination may have lost its disk too. It could then
        // rejoin only once the shard is repaired, while the repair waits for the destination.
        let is_degraded = self.degraded.iter().any(|it| it.1 == shard);
        // The same goes for a shard that moves away from a leaving pod that is down. Both pods may be in a lost zone.
        let holds_up_forget =
            self.avoids_waiting() && holding.spare().any(|pod| !self.is_wanted(pod) && !is_up(pod));
        let is_urgent = |pod| !self.degraded.contains(&(pod, shard)) && (is_degraded || holds_up_forget);
        let destinations = [newest, self.destination_before_loss(shard, holding)];
        let is_gone = |pod: PodId| {
            if pods.contains(&pod) {
                destinations.contains(&Some(pod)) && !is_up(pod) && is_urgent(pod)
            } else {
                Some(pod) == newest || !is_up(pod)
            }
        };
        let gone = holding.wanted.iter().copied().find(|&pod| !holding.is_placed && is_gone(pod))?;
        let spare = holding.spare().filter(|pod| is_up(*pod)).min_by_key(|pod| (!pods.contains(pod), *pod));
        let of_module = || Loads::new(self, moving, shard.module, pods);
        let instead = spare.or_else(|| of_module().successor(&holding.wanted, gone, is_up))?;
        Some(swap(&holding.wanted, gone, instead))
    }

    /// The pod that a shard was moving to when another of its pods lost a disk. The replica on the new disk is then the
    /// newest, so [`Holding::newest`] no longer names the destination.
    ///
    /// If the lost disk was the destination's own, the plan looks the same, and this may name the destination of a finished
    /// move. The shard then keeps its source instead of a member that is down, which costs one more move and no data.
    fn destination_before_loss(&self, shard: Shard, holding: &Holding) -> Option<PodId> {
        let intact = holding.held.iter().filter(|(pod, _)| !self.degraded.contains(&(**pod, shard)));
        let (&pod, &replica) = intact.max_by_key(|(_, replica)| **replica)?;
        holding.spare().any(|source| holding.held[&source] < replica).then_some(pod)
    }
}

#[cfg(test)]
mod tests;
