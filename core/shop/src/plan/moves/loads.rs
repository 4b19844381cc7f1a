//! Spreads the replicas of one module over zones and pods.
//!
//! A replica's *neighbours* are the shard's other replicas in the same zone. Once the leaving pods are empty, each move
//! either leaves a replica with fewer neighbours, or with as many on an emptier pod. So the moves come to an end.

use super::{Holding, Plan};
use kassa_protocols::ids::{Module, PodId, Shard};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Why a replica moves. The move with the least reason, in the derived order, comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    /// The replica's pod may no longer hold the module.
    Leaves {
        can_wait: bool,
        pod: Reverse<PodId>,
        destination_load: usize,
        /// The load of the pods that keep the shard. A pod cannot take a second replica, so a shard that is already on
        /// the emptiest pods has few good destinations. Such a shard moves first.
        staying_load: usize,
    },
    /// The replica will have fewer neighbours.
    Spreads { neighbours: Reverse<usize>, load: Reverse<usize> },
    /// The destination has at least two shards fewer than the replica's pod.
    Evens { difference: Reverse<usize> },
}

/// The move of one replica.
struct Move {
    reason: Reason,
    from: PodId,
    to: PodId,
}

/// A pod that can be given a shard.
struct Destination {
    pod: PodId,
    /// Whether a move to the pod may start now.
    is_free: bool,
}

/// Returns `wanted` with `from` replaced by `to`.
pub fn swap(wanted: &[PodId], from: PodId, to: PodId) -> Vec<PodId> {
    wanted.iter().map(|&pod| if pod == from { to } else { pod }).collect()
}

/// The shards of one module and the pods that may hold them.
pub struct Loads<'a> {
    plan: &'a Plan,
    moving: &'a BTreeMap<Shard, &'a Holding>,
    module: Module,
    pods: &'a [PodId],
    /// The number of the module's shards that each pod is to hold, and to lead.
    held: BTreeMap<PodId, usize>,
    led: BTreeMap<PodId, usize>,
}

impl<'a> Loads<'a> {
    pub fn new(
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

    pub fn settled(&self) -> impl Iterator<Item = (Shard, &Vec<PodId>)> {
        let of_module = self.plan.shards.iter().filter(|(shard, _)| shard.module == self.module);
        of_module
            .filter(|(shard, holding)| holding.is_placed && !self.moving.contains_key(shard))
            .map(|(shard, holding)| (*shard, &holding.wanted))
    }
    pub fn held(&self, pod: PodId) -> usize {
        self.held.get(&pod).copied().unwrap_or_default()
    }
    pub fn led(&self, pod: PodId) -> usize {
        self.led.get(&pod).copied().unwrap_or_default()
    }

    /// How many replicas are on leaving pods, or exceed their pod's even share.
    pub fn above_even_share(&self) -> usize {
        let share = self.held.values().sum::<usize>().div_ceil(self.pods.len().max(1));
        let kept = |pod| if self.pods.contains(pod) { share } else { 0 };
        self.held.iter().map(|(pod, held)| held.saturating_sub(kept(pod))).sum()
    }

    /// Estimates the remaining moves where zones may rule out even shares. The shards take their moves in turn, which is
    /// far cheaper than finding the best shard for each move.
    pub fn possible_moves(mut self) -> usize {
        let (plan, module, mut count) = (self.plan, self.module, 0);
        for (_, holding) in plan.shards.iter().filter(|(shard, _)| shard.module == module) {
            let mut wanted = holding.wanted.clone();
            while let Some(Move { from, to, .. }) =
                self.best_move(&wanted, &self.destinations(|_| true, |_| true), &|_| true)
            {
                wanted = swap(&wanted, from, to);
                *self.held.entry(from).or_default() -= 1;
                *self.held.entry(to).or_default() += 1;
                count += 1;
            }
        }
        count
    }

    /// The module's running pods, the emptiest first.
    fn destinations(
        &self,
        is_up: impl Fn(PodId) -> bool,
        is_free: impl Fn(PodId) -> bool,
    ) -> Vec<Destination> {
        let pods = self.pods.iter().copied().filter(|&pod| is_up(pod) && !self.plan.awaits_zone(pod));
        let mut destinations: Vec<_> = pods.map(|pod| Destination { pod, is_free: is_free(pod) }).collect();
        destinations.sort_by_key(|it| (self.held(it.pod), it.pod));
        destinations
    }

    /// The neighbours that the replica of `from` would have on the pod `on`.
    fn neighbours(&self, wanted: &[PodId], from: PodId, on: PodId) -> usize {
        wanted.iter().filter(|&&other| other != from && self.plan.share_zone(other, on)).count()
    }

    /// The emptiest free pod among those on which the replica of `from` has the fewest neighbours. If all of those are
    /// busy, the replica waits rather than go to a worse zone.
    fn destination(&self, wanted: &[PodId], from: PodId, destinations: &[Destination]) -> Option<PodId> {
        let others = destinations.iter().filter(|it| !wanted.contains(&it.pod));
        let best = others.min_by_key(|it| (self.neighbours(wanted, from, it.pod), !it.is_free))?;
        best.is_free.then_some(best.pod)
    }

    /// The running pod that should take over the replica of `from`.
    pub fn successor(&self, wanted: &[PodId], from: PodId, is_up: impl Fn(PodId) -> bool) -> Option<PodId> {
        self.destination(wanted, from, &self.destinations(is_up, |_| true))
    }

    /// Whether a shard of the module is on its way to the pod.
    fn receives(&self, pod: PodId) -> bool {
        let is_newest = |it: &Holding| it.held.values().max() == it.held.get(&pod);
        self.moving
            .iter()
            .any(|(shard, it)| shard.module == self.module && it.wanted.contains(&pod) && is_newest(it))
    }

    /// The module's next move to a pod that `is_up` and `may_receive`. A pod receives only one shard of a module at a time.
    pub fn next(
        &self,
        is_up: impl Fn(PodId) -> bool,
        may_receive: impl Fn(PodId) -> bool,
    ) -> Option<(Shard, Vec<PodId>)> {
        let destinations = self.destinations(&is_up, |pod| may_receive(pod) && !self.receives(pod));
        let avoids_waiting = self.plan.avoids_waiting();
        let counts_as_up = |pod| !avoids_waiting || is_up(pod);
        let pods_leave = self.settled().any(|(_, wanted)| wanted.iter().any(|pod| !self.pods.contains(pod)));
        let moves = self.settled().filter_map(|(shard, wanted)| {
            let Move { reason, from, to } = self.best_move(wanted, &destinations, &counts_as_up)?;
            (!pods_leave || matches!(reason, Reason::Leaves { .. }))
                .then(|| (reason, shard, swap(wanted, from, to)))
        });
        match moves.min() {
            Some((_, shard, wanted)) => Some((shard, wanted)),
            None if pods_leave => None,
            None => self.spread_leaders(),
        }
    }

    /// The most urgent move of the shard on the pods `wanted`, among the moves that wait for no member.
    fn best_move(
        &self,
        wanted: &[PodId],
        destinations: &[Destination],
        is_up: &dyn Fn(PodId) -> bool,
    ) -> Option<Move> {
        let can_go = |&from: &PodId| {
            let staying = wanted.iter().copied().filter(|&pod| pod != from);
            self.plan.can_replace(staying, &[from], is_up)
        };
        // In a tie, the preferred leader stays.
        let moves = wanted.iter().copied().rev().filter(can_go).filter_map(|from| {
            let to = self.destination(wanted, from, destinations)?;
            Some(Move { reason: self.reason(wanted, from, to, is_up(from))?, from, to })
        });
        moves.min_by_key(|it| (it.reason, Reverse(self.led(it.from))))
    }

    /// Why the replica of `from` should move to `to`, if it should.
    fn reason(&self, wanted: &[PodId], from: PodId, to: PodId, can_wait: bool) -> Option<Reason> {
        if !self.pods.contains(&from) {
            let staying = wanted.iter().filter(|pod| self.pods.contains(pod));
            let (destination_load, staying_load) = (self.held(to), staying.map(|&pod| self.held(pod)).sum());
            return Some(Reason::Leaves { can_wait, pod: Reverse(from), destination_load, staying_load });
        }
        let [before, after] = [from, to].map(|pod| self.neighbours(wanted, from, pod));
        if after < before {
            return Some(Reason::Spreads { neighbours: Reverse(before), load: Reverse(self.held(from)) });
        }
        let difference = self.held(from).saturating_sub(self.held(to));
        let evens = difference >= 2 && after <= before;
        evens.then_some(Reason::Evens { difference: Reverse(difference) })
    }

    /// The next change of a shard's preferred leader that helps to spread leaders evenly. A breadth-first search finds
    /// a chain of handovers from a busy pod to a pod that leads the fewest shards. It starts from all the least busy
    /// pods at once, since some of them may have no chain to a busy pod.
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
