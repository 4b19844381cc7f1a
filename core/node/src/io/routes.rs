//! Who leads which shard, as far as this pod knows.
//!
//! A pod that holds a replica of a shard learns the leader from Paxos. For other shards the pod keeps hints. A hint comes from a
//! new leader's announcement, or from a pod that redirects a call. Without a hint the pod guesses. A wrong hint costs one extra
//! hop.

use crate::config::Config;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::placement::place_two;
use kassa_protocols::time::{Span, Time};
use kassa_shop::plan::Holding;
use rustc_hash::FxHashMap;
use std::collections::{BTreeMap, BTreeSet};

/// While a shard's leader is unknown, each replica is tried for this long before the next one.
const GUESS_TURN: Span = Span::from_millis(250);
/// How long a hint about a shard's leader stays valid if the link to that leader is down.
///
/// The leader may still be reachable through a third pod, so the hint is not dropped at once. But it must expire, since a dead
/// leader would never redirect calls to its successor.
const HINT_AT_ONE_DOWN: Span = Span::from_millis(500);

#[derive(Debug, Default)]
pub struct Routes {
    me: PodId,
    payment: Vec<Vec<PodId>>,
    stock: Vec<Vec<PodId>>,
    cluster: Vec<PodId>,
    leaders: FxHashMap<Shard, PodId>,
    /// The leaders that other pods have named, and when each hint first came.
    hints: BTreeMap<Shard, (PodId, Time)>,
    /// Shards whose membership is changing. This pod's replica of such a shard may be new, and not hear from the leader yet.
    moving: BTreeSet<Shard>,
    /// Shards whose leader changed since the last call of `take_changed`.
    changed: Vec<Shard>,
}

impl Routes {
    pub fn new(config: &Config) -> Self {
        let Config { shards, replicas, payment_pods, stock_pods, .. } = *config;
        let (payment, stock) = place_two(&config.pods, shards, replicas, payment_pods, stock_pods);
        Self { me: config.me, payment, stock, cluster: config.pods.clone(), ..Self::default() }
    }

    pub const fn me(&self) -> PodId {
        self.me
    }

    /// The holders of all shards. Before the first [`Self::hold`], these are the holders with which the cluster formed.
    pub fn holdings(&self) -> BTreeMap<Shard, Holding> {
        let of = |module, sets: &[Vec<PodId>]| {
            let holdings = sets.iter().cloned().map(Holding::first);
            (0..).map(move |no| Shard::new(module, no)).zip(holdings).collect::<Vec<_>>()
        };
        let stock = of(Module::Stock, &self.stock);
        of(Module::Payment, &self.payment).into_iter().chain(stock).collect_tree()
    }

    /// Records which pods should hold a shard, and which do.
    pub fn hold(&mut self, shard: Shard, holding: &Holding) {
        let others = holding.held.keys().filter(|pod| !holding.wanted.contains(pod));
        let pods = holding.wanted.iter().chain(others).copied().collect();
        let of_module = match shard.module {
            Module::Stock => &mut self.stock,
            Module::Payment | Module::Order => &mut self.payment,
            Module::Cluster => return self.cluster.clone_from(&holding.wanted),
        };
        of_module[usize::from(shard.no.0)] = pods;
        if holding.is_placed {
            self.moving.remove(&shard);
        } else {
            self.moving.insert(shard);
        }
    }

    /// The pods that hold the shard, with the preferred leader first. A cart shard is on the same pods as the payment shard of
    /// the same number.
    pub fn replicas(&self, shard: Shard) -> Vec<PodId> {
        match shard.module {
            Module::Cluster => self.cluster.clone(),
            Module::Order | Module::Payment => self.payment[usize::from(shard.no.0)].clone(),
            Module::Stock => self.stock[usize::from(shard.no.0)].clone(),
        }
    }

    /// Records the leader that this pod's replica of the shard knows.
    pub fn observe(&mut self, shard: Shard, leader: Option<PodId>) {
        if self.leaders.get(&shard).copied() == leader {
            return;
        }
        if let Some(leader) = leader {
            self.leaders.insert(shard, leader);
            // Forget the leader that other pods have named. If this pod later dropped its replica, it would fall back on that
            // outdated hint, and calls could go in a circle.
            self.hints.remove(&shard);
            self.changed.push(shard);
        } else {
            self.leaders.remove(&shard);
        }
    }

    /// Called when this pod drops its replica of the shard. Calls keep going to the leader that the replica last knew, unless
    /// another pod has named a leader since.
    pub fn leave(&mut self, now: Time, shard: Shard) {
        if let Some(leader) = self.leaders.remove(&shard).filter(|leader| *leader != self.me) {
            self.hints.entry(shard).or_insert((leader, now));
        }
        self.changed.push(shard);
    }

    /// Records a leader that another pod has named.
    pub fn hint(&mut self, now: Time, shard: Shard, leader: PodId) {
        if self.hints.get(&shard).is_none_or(|(known, _)| *known != leader) {
            self.hints.insert(shard, (leader, now));
            self.changed.push(shard);
        }
    }

    /// Updates the hint after the pod `by` has answered that it does not serve the shard. `leader` is the pod that it suggests. A
    /// pod that suggests itself is elected, but not ready yet.
    pub fn redirect(&mut self, now: Time, shard: Shard, by: PodId, leader: Option<PodId>) {
        // Ignore a late redirect: this pod has learned of another leader since it asked.
        if self.leader(shard).is_some_and(|known| known != by) {
            return;
        }
        // Follow the redirect only if `by` or the suggested leader holds the shard. Pods that no longer hold it have outdated
        // hints, and may redirect to each other for ever.
        let replicas = self.replicas(shard);
        match leader.filter(|leader| replicas.contains(leader) || replicas.contains(&by)) {
            leader if leader == self.leader(shard) => {}
            Some(leader) => self.hint(now, shard, leader),
            None => drop(self.hints.remove(&shard)),
        }
    }

    pub fn leader(&self, shard: Shard) -> Option<PodId> {
        self.leaders.get(&shard).or_else(|| self.hints.get(&shard).map(|(leader, _)| leader)).copied()
    }

    /// The shard's leader. If none is known and no local replica will learn it, guesses each replica in turn.
    pub fn leader_or_guess(&self, shard: Shard, now: Time) -> Option<PodId> {
        let turn = u32::try_from(now.0 / GUESS_TURN.0 % 64).unwrap_or(0);
        let will_learn = || self.replicas(shard).contains(&self.me) && !self.moving.contains(&shard);
        let guess = || self.guess(shard, turn, |_| true).filter(|_| !will_learn());
        self.leader(shard).or_else(guess)
    }

    /// Drops the hints that name a pod which is gone.
    pub fn forget_hints_of(&mut self, pod: PodId) {
        self.hints.retain(|_, (leader, _)| *leader != pod);
    }
    /// Drops old hints that name a pod whose link is down.
    pub fn expire_hints(&mut self, now: Time, is_up: impl Fn(PodId) -> bool) {
        self.hints.retain(|_, (leader, since)| is_up(*leader) || now.since(*since) < HINT_AT_ONE_DOWN);
    }

    /// The replica to try on this `attempt` when the leader is unknown. Attempts cycle through all replicas, connected ones
    /// first.
    pub fn guess(&self, shard: Shard, attempt: u32, is_up: impl Fn(PodId) -> bool) -> Option<PodId> {
        let mut replicas = self.replicas(shard);
        replicas.sort_by_key(|&pod| !is_up(pod));
        replicas.get(attempt as usize % replicas.len().max(1)).copied()
    }

    pub fn take_changed(&mut self) -> Vec<Shard> {
        std::mem::take(&mut self.changed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARD: Shard = Shard::new(Module::Payment, 0);
    const NOW: Time = Time(0);

    /// The routes of pod 0, with one shard that lies on pods 1 to 3.
    fn routes() -> Routes {
        let payment = vec![[1, 2, 3].map(PodId).to_vec()];
        Routes { me: PodId(0), payment, ..Routes::default() }
    }

    #[test]
    fn only_the_pod_that_is_taken_for_the_leader_corrects_a_hint() {
        let after = |hint, by, named: Option<u8>| {
            let mut routes = routes();
            routes.hint(NOW, SHARD, PodId(hint));
            routes.redirect(NOW, SHARD, PodId(by), named.map(PodId));
            routes.leader(SHARD).map(|pod| pod.0)
        };
        assert_eq!(after(1, 1, Some(2)), Some(2));
        assert_eq!(after(1, 1, Some(1)), Some(1), "it will serve in a moment");
        assert_eq!([after(1, 2, Some(3)), after(1, 2, None)], [Some(1); 2], "late answers");
        assert_eq!(after(1, 1, None), None, "it is deposed, and cut off");
        assert_eq!(after(1, 1, Some(4)), Some(4), "it has a newer plan");
        assert_eq!([after(4, 4, Some(5)), after(0, 0, Some(0))], [None; 2], "the shard has left them");
    }

    #[test]
    fn a_new_replica_guesses_and_a_member_waits_for_the_election() {
        let (mut routes, placed) = (routes(), Holding::first([1, 2, 0].map(PodId).to_vec()));
        routes.hold(SHARD, &Holding { is_placed: false, ..placed.clone() });
        assert_eq!(routes.leader_or_guess(SHARD, NOW), Some(PodId(1)));
        routes.hold(SHARD, &placed);
        assert_eq!(routes.leader_or_guess(SHARD, NOW), None);
    }

    #[test]
    fn a_replica_that_is_down_is_guessed_last() {
        let guesses = [0, 1, 2].map(|attempt| routes().guess(SHARD, attempt, |pod| pod != PodId(1)));
        assert_eq!(guesses, [2, 3, 1].map(|pod| Some(PodId(pod))));
    }
}
