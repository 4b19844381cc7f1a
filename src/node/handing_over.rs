//! A pod that cannot keep up, or is to stop, gives away what it leads: see [`super::pace`].

use super::group::Group;
use super::pace::Pace;
use super::pod::Node;
use crate::modules::machine::Machine;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::time::Time;

impl Node {
    /// Sees to it that who cannot keep up, or is to stop, leads nothing for long.
    pub(super) fn tick_pace(&mut self, now: Time) {
        if self.pace.tick(now, &mut self.out) {
            self.prefer_leaders();
        }
    }

    /// Whether this pod would keep a shard's clients waiting if it took over from a leader that is fit. The leader sees only
    /// that this shard's log keeps up. Other shards may be far behind, and the new owner of orders answers nothing before
    /// it has fetched all of them.
    pub(super) fn would_hold_up(&self, shard: Shard, leader: PodId) -> bool {
        let payment = self.payment.get(&shard.no).filter(|_| shard.module == Module::Payment);
        let orders = payment.map(|payment| &payment.orders.replica);
        let lacks_orders = orders.is_some_and(|orders| !orders.has_caught_up() || orders.fetches());
        (lacks_orders || self.applies_backlog()) && self.pace.unfitness(leader) == 0
    }

    /// Says of each shard who is to lead it.
    pub(super) fn prefer_leaders(&mut self) {
        self.cluster.group.prefer_by(&self.pace);
        for stock in self.stock.values_mut() {
            stock.group.prefer_by(&self.pace);
        }
        for payment in self.payment.values_mut() {
            payment.group.prefer_by(&self.pace);
        }
    }
}

impl<M: Machine, T> Group<M, T> {
    /// The first of the shard's pods that is fit is to lead it, or the lowest where leaders gather, once it has been well for a while. A pod that is
    /// itself less fit than others, or should not hold the shard, gives it to any of them at once.
    fn prefer_by(&mut self, pace: &Pace) {
        let replicas = &self.holding.wanted;
        let leaves = !replicas.contains(&self.replica.member().pod);
        let mut pods: Vec<PodId> =
            if leaves { replicas.to_vec() } else { pace.successors(replicas).collect() };
        let urgent = !pods.is_empty();
        if !urgent || pace.gathered && !leaves {
            pods = pace.preferred(replicas);
        }
        self.replica.prefer(pods, urgent);
    }
}
