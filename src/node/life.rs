//! The ends of a pod's life: when it is ready after a start, and when it may stop.
//!
//! A pod is *ready* once each of its replicas has caught up with its leader, as heard from that leader since
//! the start. So whoever restarts pods one after the other, and waits for each, never stops a second replica
//! of a shard while the first is behind. It stays ready from then on until it is to stop, or was away for so long
//! that it has to copy a shard. A shard without a leader makes no pod unready: the others know no more, and a
//! load balancer that left out all of them would serve nobody. Nor does a slow disk: such a pod refuses clients
//! itself (`pace`), and nginx asks another one.
//!
//! While a pod applies what it has missed, its rounds take several times as long. So it refuses clients then, and takes
//! no leadership that is offered. It also refuses clients until it has heard what it has missed.
//!
//! A pod that is to stop tells the others, who then lead its shards (`pace`). It may end once they do.

use super::payment::PaymentShard;
use super::pod::Node;
use super::replicated::Replicated;
use kassa_protocols::breaks;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::time::{Span, Time};
use std::collections::BTreeSet;
use std::fmt;

/// A replica that lacks no more than so many entries has them within a round trip.
const LACKS_MAX: u64 = 64;
/// A pod that starts hears within this time how much it has missed. If it does not, it may be cut off, and serves what it can.
const HEARS_WITHIN: Span = Span::from_millis(500);

/// What a replica has to get before it has caught up.
pub(super) enum Lacks {
    /// Nobody has told it how far the shard is.
    Word,
    Entries(u64),
    /// It is on a new disk.
    Records,
    /// Orders, whose owner it has not been compared with.
    Orders,
}

impl fmt::Display for Lacks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Word => f.write_str("has not heard from its leader"),
            Self::Entries(entries) => write!(f, "lacks {entries} entries"),
            Self::Records => f.write_str("is being refilled"),
            Self::Orders => f.write_str("has not compared its orders with their owner's"),
        }
    }
}

impl Node {
    /// Why no clients should be sent here, one reason a line.
    pub(super) fn not_ready(&self) -> Vec<String> {
        let mut why = Vec::new();
        if self.pace.is_stopping() {
            why.push("this pod is stopping".to_owned());
        }
        if let Some(pod) = self.peers().into_iter().find(|pod| pod.0 >= self.config.pods_max) {
            why.push(format!(
                "pod {} belongs to the cluster, and this pod has no address of it: add it to `peers`",
                pod.0
            ));
        }
        if let Some(shard) = self.copies.too_large {
            why.push(format!(
                "a copy of {shard} for this pod takes more memory than it may: give it more, see `limits.memory_mb`"
            ));
        }
        if let Some(refill) = self.refill().filter(|refill| self.is_refilled() && !refill.is_whole()) {
            let (whole, all) = refill.shards();
            why.push(format!("this pod is being refilled: {whole} of {all} shards are whole"));
        } else if let Some(&first) = self.behind.first() {
            let (behind, all) = (self.behind.len(), self.shards().len());
            let lacks = self.lacks(first).map_or_else(String::new, |lacks| format!(", {first} {lacks}"));
            why.push(format!("this pod is catching up: {behind} of {all} shards are behind{lacks}"));
        }
        why
    }

    /// Notes which replicas have caught up since the last time.
    pub(super) fn catch_up(&mut self) {
        if !self.behind.is_empty() {
            let mut behind = std::mem::take(&mut self.behind);
            behind.retain(|&shard| self.lacks(shard).is_some());
            self.behind = behind;
        }
        self.has_caught_up |= self.behind.is_empty();
    }

    /// Whether this pod still applies what others have chosen before its start. They lead, so they can serve its clients.
    pub(super) fn applies_backlog(&self) -> bool {
        // A new pod learns the cluster's own records, and serves meanwhile.
        let lacks_entries =
            |&shard: &Shard| shard != Shard::CLUSTER && matches!(self.lacks(shard), Some(Lacks::Entries(_)));
        !self.has_caught_up && self.behind.iter().any(lacks_entries)
    }

    /// Whether other pods would answer clients much sooner.
    #[must_use]
    pub fn refuses_clients(&self, now: Time) -> bool {
        let is_unknown =
            |&shard: &Shard| shard != Shard::CLUSTER && matches!(self.lacks(shard), Some(Lacks::Word));
        let may_have_backlog = now.since(self.started) < HEARS_WITHIN && self.behind.iter().any(is_unknown);
        self.pace.lagging().contains(&self.config.me) || may_have_backlog || self.applies_backlog()
    }

    /// This pod has just started, or was away for longer than the logs of others reach: each replica has to show
    /// that it has caught up.
    pub(super) fn fall_behind(&mut self) {
        if self.behind.is_empty() && !breaks::is("ready-while-behind") {
            self.behind = self.shards().into_iter().collect();
        }
    }

    /// Whether the replica here has not caught up with its leader, of whom it knows.
    pub(super) fn is_behind(&self, shard: Shard) -> bool {
        self.routes.leader(shard).is_some() && self.lacks(shard).is_some()
    }

    fn lacks(&self, shard: Shard) -> Option<Lacks> {
        // A replica that comes while another one is yet to go is not missed.
        let comes = |group: &dyn Replicated| is_learning(group) && group.holding().spare().next().is_some();
        if self.group(shard).is_some_and(comes) {
            return None;
        }
        let orders =
            |payment: &PaymentShard| (!payment.orders.replica.has_caught_up()).then_some(Lacks::Orders);
        let orders =
            || self.payment.get(&shard.no).filter(|_| shard.module == Module::Payment).and_then(orders);
        self.group(shard).and_then(lacks).or_else(orders)
    }

    /// The other pods that are stopping, or have stopped in good order and are not back.
    pub(super) fn told_to_stop(&self) -> BTreeSet<PodId> {
        let said = self.pace.said_stopping().iter().copied();
        said.filter(|&pod| self.pace.stops(pod) || !self.out.is_up(pod)).collect()
    }

    /// Whether this pod, which is to stop, leaves no shard without a leader that could have one: others lead
    /// them, or there is nobody who might.
    #[must_use]
    pub fn has_handed_over(&self) -> bool {
        self.groups().all(|group| {
            let another = |leader: PodId| leader != self.config.me;
            group.replica().leader().is_some_and(another)
                || !self.pace.successors(&group.holding().wanted).any(|pod| self.out.is_up(pod))
        })
    }
}

/// Whether this pod is to decide about the shard and does not yet.
pub(super) fn is_learning(group: &dyn Replicated) -> bool {
    let replica = group.replica();
    !replica.is_member() && group.holding().wanted.contains(&replica.member().pod)
}

pub(super) fn lacks(group: &dyn Replicated) -> Option<Lacks> {
    if is_learning(group) {
        return Some(Lacks::Records);
    }
    match group.replica().lacks() {
        None => Some(Lacks::Word),
        Some(entries) if entries > LACKS_MAX => Some(Lacks::Entries(entries)),
        Some(_) => None,
    }
}
