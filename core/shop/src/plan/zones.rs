//! The zones of the pods, and the rule for them: without any one zone, each shard and the cluster group must still have
//! a majority.
//!
//! A pod without a zone counts as a zone of its own. So a cluster without zones meets the rule wherever its replicas are.

use super::{CLUSTER_VOTERS_MAX, Holding, Plan};
use crate::machine::{decode, encode};
use bytes::Bytes;
use kassa_contract::zone::{Zone, ZoneStatus};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::PodId;
use kassa_protocols::tables::State;
use std::collections::{BTreeMap, BTreeSet};

/// The table of zones in the cluster group's records.
const ZONES: u8 = b'z';

/// The fewest voters that can lose a zone.
const CLUSTER_VOTERS_MIN: usize = 3;

/// The zones that pods have reported.
#[derive(Clone, Debug, Default)]
pub(super) struct Zones {
    /// `None` if the pod has reported that it has no zone.
    reported: BTreeMap<PodId, Option<Zone>>,
    /// The lowest-numbered pod of each pod's zone, by pod number. Planning compares these numbers instead of names.
    first_pods: Vec<PodId>,
}

fn key(pod: PodId) -> Bytes {
    Bytes::copy_from_slice(&[ZONES, pod.0])
}

impl Zones {
    pub fn load(view: &State) -> Self {
        let stored = view.scan(&[ZONES]).into_iter();
        let reported: BTreeMap<PodId, Option<Zone>> =
            stored.map(|(key, zone)| (PodId(key[1]), decode(&zone))).collect_tree();
        let first_pod = |pod: PodId| {
            let zone = reported.get(&pod).filter(|zone| zone.is_some());
            reported.iter().find(|(_, other)| Some(*other) == zone).map_or(pod, |(&first, _)| first)
        };
        let last = reported.keys().next_back().map_or(0, |pod| pod.0);
        Self { first_pods: (0..=last).map(PodId).map(first_pod).collect(), reported }
    }

    fn name(&self, pod: PodId) -> Option<&Zone> {
        self.reported.get(&pod)?.as_ref()
    }
}

impl Plan {
    /// Whether any pod that may hold data has a zone.
    #[must_use]
    pub fn has_zones(&self) -> bool {
        self.zones.reported.iter().any(|(&pod, zone)| zone.is_some() && self.is_wanted(pod))
    }

    /// Whether the two pods fail together.
    #[must_use]
    pub fn share_zone(&self, one: PodId, other: PodId) -> bool {
        self.first_in_zone(one) == self.first_in_zone(other)
    }

    /// The lowest-numbered pod in the zone of `pod`, which stands for that zone.
    #[must_use]
    pub fn first_in_zone(&self, pod: PodId) -> PodId {
        self.zones.first_pods.get(usize::from(pod.0)).copied().unwrap_or(pod)
    }

    /// Whether `pod` leaves a cluster with zones. A zone may be down for longer than such a pod is allowed to run.
    #[must_use]
    pub fn cannot_wait(&self, pod: PodId) -> bool {
        !self.is_wanted(pod) && self.has_zones()
    }

    /// Whether half of the pods that never leave share a zone, and `pod` is in another.
    #[must_use]
    pub fn may_outlive_first_pods(&self, pod: PodId) -> bool {
        let replicas = self.replicas();
        let first_pods = || (0..).take(replicas).map(PodId);
        let has_half =
            |one| 2 * first_pods().filter(|&other| self.share_zone(one, other)).count() >= replicas;
        self.has_zones() && first_pods().any(|first| has_half(first) && !self.share_zone(first, pod))
    }

    /// Whether `pod`, which runs in `zone`, has to report that. In a cluster without zones, no pod reports anything.
    #[must_use]
    pub fn needs_report(&self, pod: PodId, zone: Option<&Zone>) -> bool {
        self.zones.name(pod) != zone || self.awaits_zone(pod)
    }

    /// Whether the cluster has zones, and `pod` has yet to say whether it has one. Such a pod is given no shard.
    pub(super) fn awaits_zone(&self, pod: PodId) -> bool {
        !self.zones.reported.contains_key(&pod) && self.has_zones()
    }

    /// Records the zone that a pod has reported.
    pub fn set_zone(&mut self, view: &mut State, pod: PodId, zone: Option<&Zone>) {
        if self.zones.reported.get(&pod).map(Option::as_ref) != Some(zone) {
            view.set(key(pod), encode(&zone));
            self.zones = Zones::load(view);
            self.version += 1;
        }
    }

    /// Forgets the zone of a pod that joins again, perhaps in another zone.
    pub(super) fn clear_zone(&mut self, view: &mut State, pod: PodId) {
        if self.zones.reported.contains_key(&pod) {
            view.delete(key(pod));
            self.zones = Zones::load(view);
            self.version += 1;
        }
    }

    /// The voters of a cluster with zones: five pods that meet the rule, or else three. If no pods meet the rule, the
    /// lowest-numbered ones vote.
    pub(super) fn voters_by_zone(&self) -> Vec<PodId> {
        let mut pods = self.wanted_pods();
        pods.retain(|&pod| usize::from(pod.0) < self.replicas() || !self.awaits_zone(pod) || self.holds(pod));
        // Three voters would survive fewer lost pods than shards with five replicas do.
        let fewest =
            if self.replicas() < CLUSTER_VOTERS_MAX { CLUSTER_VOTERS_MIN } else { CLUSTER_VOTERS_MAX };
        let most = if pods.len() < CLUSTER_VOTERS_MAX { CLUSTER_VOTERS_MIN } else { CLUSTER_VOTERS_MAX };
        let voters = self.choose(&pods, most).or_else(|| self.choose(&pods, fewest));
        voters.unwrap_or_else(|| pods.into_iter().take(most).collect())
    }

    /// The first `count` of `pods` that keep a majority without any one zone, if there are such pods.
    fn choose(&self, pods: &[PodId], count: usize) -> Option<Vec<PodId>> {
        let minority = count.saturating_sub(1) / 2;
        let mut chosen: Vec<PodId> = Vec::new();
        for &pod in pods {
            if chosen.iter().filter(|&&other| self.share_zone(pod, other)).count() < minority {
                chosen.push(pod);
            }
        }
        chosen.get(..count).map(<[PodId]>::to_vec)
    }

    /// The status of the zones for a pod in the zone `own`. `voters` are the cluster group's members.
    #[must_use]
    pub fn zone_status(&self, own: Option<Zone>, voters: &[PodId]) -> ZoneStatus {
        if !self.has_zones() {
            return ZoneStatus { own, ..ZoneStatus::default() };
        }
        let mut groups: Vec<_> = self.shards.values().map(|it| (it.complete(), it.wanted.len())).collect();
        groups.push((voters.to_vec(), voters.len()));
        let is_critical = |zone: &&Zone| {
            groups.iter().any(|(pods, size)| {
                let left = pods.iter().filter(|&&pod| self.zones.name(pod) != Some(zone)).count();
                left < pods.len() && left <= size / 2
            })
        };
        let named = self.pods().into_iter().filter_map(|pod| Some((pod.0, self.zones.name(pod)?.clone())));
        let pods: BTreeMap<u8, Zone> = named.collect_tree();
        let zones: BTreeSet<&Zone> = pods.values().collect_tree();
        let critical = zones.into_iter().filter(is_critical).cloned().collect();
        let can_spread =
            self.pods_by_module().values().all(|pods| self.choose(pods, self.replicas()).is_some());
        ZoneStatus { own, pods, critical, can_spread }
    }
}

impl Holding {
    /// The pods that have the shard's data. A replica that is on its way is left out.
    fn complete(&self) -> Vec<PodId> {
        if self.is_placed {
            return self.wanted.clone();
        }
        self.held.keys().copied().filter(|&pod| Some(pod) != self.newest()).collect()
    }
}

#[cfg(test)]
mod tests;
