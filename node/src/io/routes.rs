//! Who leads which shard, as far as this pod knows.
//!
//! A pod that holds a replica of a shard knows the leader from its protocol. For other shards it keeps hints: a new leader
//! announces itself, and a pod that is asked in vain names the leader. Without a hint it guesses. A wrong hint costs a hop.

use crate::config::Config;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::placement::place_two;
use kassa_protocols::time::{Span, Time};
use kassa_shop::plan::Holding;
use rustc_hash::FxHashMap;
use std::collections::{BTreeMap, BTreeSet};

/// How long one replica is guessed to lead before the next one is.
const GUESS_TURN: Span = Span::from_millis(250);
/// How long a hint at a pod whose link is down is followed: by way of a third pod it may be right, but a
/// pod that is gone for good never denies it.
const HINT_AT_ONE_DOWN: Span = Span::from_millis(500);

#[derive(Debug)]
pub struct Routes {
    me: PodId,
    payment: Vec<Vec<PodId>>,
    stock: Vec<Vec<PodId>>,
    cluster: Vec<PodId>,
    leaders: FxHashMap<Shard, PodId>,
    /// Each with when it was first given.
    hints: BTreeMap<Shard, (PodId, Time)>,
    /// Shards whose members change. A new replica here may not hear their leader.
    moving: BTreeSet<Shard>,
    /// Shards whose leader changed since the last call of `take_changed`.
    changed: Vec<Shard>,
}

impl Routes {
    pub fn new(config: &Config) -> Self {
        let Config { shards, replicas, payment_pods, stock_pods, .. } = *config;
        let (payment, stock) = place_two(&config.pods, shards, replicas, payment_pods, stock_pods);
        Self {
            me: config.me,
            payment,
            stock,
            cluster: config.pods.clone(),
            leaders: FxHashMap::default(),
            hints: BTreeMap::new(),
            moving: BTreeSet::new(),
            changed: Vec::new(),
        }
    }

    pub const fn me(&self) -> PodId {
        self.me
    }

    /// The shards as the cluster formed.
    pub fn holdings(&self) -> BTreeMap<Shard, Holding> {
        let of = |module, sets: &[Vec<PodId>]| {
            let holdings = sets.iter().cloned().map(Holding::first);
            (0..).map(move |no| Shard::new(module, no)).zip(holdings).collect::<Vec<_>>()
        };
        let stock = of(Module::Stock, &self.stock);
        of(Module::Payment, &self.payment).into_iter().chain(stock).collect()
    }

    /// Who should hold a shard, and who does.
    pub fn hold(&mut self, shard: Shard, holding: &Holding) {
        let others = holding.held.keys().filter(|pod| !holding.wanted.contains(pod));
        let pods = holding.wanted.iter().chain(others).copied().collect();
        let of_module = match shard.module {
            Module::Stock => &mut self.stock,
            Module::Payment | Module::Order => &mut self.payment,
            Module::Cluster => return,
        };
        of_module[usize::from(shard.no.0)] = pods;
        if holding.is_placed {
            self.moving.remove(&shard);
        } else {
            self.moving.insert(shard);
        }
    }

    /// The pods that hold the shard, the one that prefers to lead first. Order and payment shards of one
    /// number have the same replica set.
    pub fn replicas(&self, shard: Shard) -> Vec<PodId> {
        match shard.module {
            Module::Cluster => self.cluster.clone(),
            Module::Order | Module::Payment => self.payment[usize::from(shard.no.0)].clone(),
            Module::Stock => self.stock[usize::from(shard.no.0)].clone(),
        }
    }

    /// What the shard's own replica here says.
    pub fn observe(&mut self, shard: Shard, leader: Option<PodId>) {
        let known = self.leaders.get(&shard).copied();
        if known == leader {
            return;
        }
        match leader {
            Some(leader) => {
                self.leaders.insert(shard, leader);
                // Older than this. Kept, it could lead in a circle once this pod holds the shard no more.
                self.hints.remove(&shard);
                self.changed.push(shard);
            }
            None => {
                self.leaders.remove(&shard);
            }
        }
    }

    /// This pod holds the shard no more: what its replica knew last is a hint, unless it has a newer one.
    pub fn leave(&mut self, now: Time, shard: Shard) {
        if let Some(leader) = self.leaders.remove(&shard).filter(|leader| *leader != self.me) {
            self.hints.entry(shard).or_insert((leader, now));
        }
        self.changed.push(shard);
    }

    /// What another pod said of a shard that this pod holds no replica of.
    pub fn hint(&mut self, now: Time, shard: Shard, leader: PodId) {
        if self.hints.get(&shard).is_none_or(|(known, _)| *known != leader) {
            self.hints.insert(shard, (leader, now));
            self.changed.push(shard);
        }
    }

    /// The pod `by` does not serve the shard, and may name the `leader`. If it names itself, it is not ready yet.
    pub fn redirect(&mut self, now: Time, shard: Shard, by: PodId, leader: Option<PodId>) {
        // This pod has heard of another leader since it asked.
        if self.leader(shard).is_some_and(|known| known != by) {
            return;
        }
        // Pods that the shard has left may name each other in a circle.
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

    /// The leader. If no replica here is sure to learn it: one replica after the other, as time goes on.
    pub fn leader_or_guess(&self, shard: Shard, now: Time) -> Option<PodId> {
        let turn = u32::try_from(now.0 / GUESS_TURN.0 % 64).unwrap_or(0);
        let will_learn = || self.replicas(shard).contains(&self.me) && !self.moving.contains(&shard);
        let guess = || self.guess(shard, turn, |_| true).filter(|_| !will_learn());
        self.leader(shard).or_else(guess)
    }

    /// The pod is gone.
    pub fn forget_hints_of(&mut self, pod: PodId) {
        self.hints.retain(|_, (leader, _)| *leader != pod);
    }
    /// Forgets hints at pods whose links are down that have been followed for long enough.
    pub fn expire_hints(&mut self, now: Time, is_up: impl Fn(PodId) -> bool) {
        self.hints.retain(|_, (leader, since)| is_up(*leader) || now.since(*since) < HINT_AT_ONE_DOWN);
    }

    /// Where to ask when the leader is not known: the `attempt`-th replica, round and round. Those that are up come first.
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

    /// Pod 0, for a shard on pods 1 to 3.
    fn routes() -> Routes {
        let (stock, cluster, leaders, hints, moving, changed) = Default::default();
        let payment = vec![[1, 2, 3].map(PodId).to_vec()];
        Routes { me: PodId(0), payment, stock, cluster, leaders, hints, moving, changed }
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
