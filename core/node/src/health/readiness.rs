//! When a pod is ready after a start.
//!
//! A pod is *ready* once each of its replicas has heard from its leader and has caught up. So a rolling restart that waits for
//! readiness never stops a second replica of a shard while the first is behind. The pod then stays ready until it stops or needs
//! a snapshot.
//!
//! A busy replica always lacks a few entries, and still counts as caught up. But a voter may need a snapshot for just as few. So
//! a voter must first apply the entries that were chosen when it started, or when it was offered a snapshot.
//!
//! A pod stays ready when a shard loses its leader. Otherwise all pods would become unready together, and a load balancer would
//! have none left.
//!
//! While a restarted pod applies the log entries that it has missed, its rounds take several times as long. So it turns clients
//! away then, and declines a healthy leader's offer to take over a shard. It also turns clients away just after its start, while
//! it waits to hear how far behind it is.

use super::aside::Aside;
use crate::group::Lag;
use crate::shards::Shards;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::Shard;
use kassa_protocols::time::{Span, Time};
use std::collections::{BTreeMap, BTreeSet};

/// How long a starting pod turns clients away while it waits to hear how far behind it is. A pod that has not heard by then may
/// be cut off from the leaders, so it stops waiting and serves what it can.
const HEARS_WITHIN: Span = Span::from_millis(500);

#[derive(Default)]
pub struct Readiness {
    /// Shards that have not caught up since the pod started, or last needed a snapshot.
    behind: BTreeSet<Shard>,
    /// The shards among those that may need a snapshot, each with the first commit index that its replica has heard since.
    awaited: BTreeMap<Shard, Option<u64>>,
    /// Whether all shards have caught up once since the pod started.
    has_caught_up: bool,
    /// When the pod began to take part.
    started: Time,
    /// Whether the pod turns clients away because it is slow, although it has caught up.
    aside: Aside,
}

impl Readiness {
    pub const fn start(&mut self, now: Time) {
        self.started = now;
    }

    pub const fn aside(&self) -> &Aside {
        &self.aside
    }
    pub const fn aside_mut(&mut self) -> &mut Aside {
        &mut self.aside
    }

    /// Marks all shards as behind, until each has caught up. Called when the pod receives a snapshot.
    pub fn fall_behind(&mut self, shards: &Shards) {
        if self.behind.is_empty() {
            self.behind = shards.list().into_iter().collect_tree();
        }
    }

    /// Marks a shard as behind, until its replica has applied all entries that are chosen by now.
    pub fn await_known_entries(&mut self, shard: Shard) {
        self.behind.insert(shard);
        self.awaited.entry(shard).or_default();
    }

    /// Forgets a shard that has left this pod.
    pub fn forget(&mut self, shard: Shard) {
        self.behind.remove(&shard);
        self.awaited.remove(&shard);
    }

    /// Notes which replicas have caught up.
    pub fn tick(&mut self, shards: &Shards) {
        self.awaited.retain(|&shard, index| {
            let voter = shards.group(shard).map(|group| group.replica()).filter(|it| it.is_member());
            voter.is_some_and(|voter| {
                *index = index.or_else(|| voter.lacks().map(|_| voter.committed()));
                index.is_none_or(|index| voter.applied() < index)
            })
        });
        self.behind.retain(|shard| self.awaited.contains_key(shard) || shards.lag(*shard).is_some());
        self.has_caught_up |= self.behind.is_empty();
    }

    /// The lag of each shard that is behind. The cluster group is left out, since a new pod can serve clients while it catches up
    /// on that group.
    fn lags(&self, shards: &Shards) -> impl Iterator<Item = Lag> {
        self.behind.iter().filter(|shard| **shard != Shard::CLUSTER).filter_map(|shard| shards.lag(*shard))
    }

    /// Whether this pod is still applying entries that it missed before its start. Other pods lead those shards, and can serve
    /// its clients.
    pub fn applies_backlog(&self, shards: &Shards) -> bool {
        !self.has_caught_up && self.lags(shards).any(|lag| matches!(lag, Lag::Entries(_)))
    }

    /// Whether this pod has just started, and has not heard yet how much it has missed.
    pub fn may_have_backlog(&self, now: Time, shards: &Shards) -> bool {
        now.since(self.started) < HEARS_WITHIN && self.lags(shards).any(|lag| matches!(lag, Lag::Unknown))
    }

    /// Whether the pod is not ready because of this shard.
    pub fn is_behind(&self, shard: Shard, shards: &Shards) -> bool {
        self.awaited.contains_key(&shard) || shards.lag(shard).is_some()
    }

    /// Why this pod is not ready, if it has to catch up.
    pub fn why_behind(&self, shards: &Shards) -> Option<String> {
        let (first, behind, all) = (*self.behind.first()?, self.behind.len(), shards.groups().count());
        let lag = shards.lag(first).map_or_else(String::new, |lag| format!(", {first} {lag}"));
        Some(format!("this pod is catching up: {behind} of {all} shards are behind{lag}"))
    }
}
