//! Whom a starting pod must hear in its roll call, before it may trust that its disk is no old copy.
//!
//! A pod cannot insist on hearing all peers, since some may have left the cluster for good. But with N replicas per
//! shard, the N lowest-numbered pods never leave, so a majority of those is enough.
//!
//! If those pods share a zone, the pods of other zones name the cluster group's voters, whose majority will do as well.
//! An old copy of a disk may name voters that have long left. So a running peer must name the voters, or all pods of
//! the majority must name the same ones.

use crate::ids::PodId;
use std::collections::{BTreeMap, BTreeSet};

/// The pods that a starting pod has heard.
#[derive(Clone, Debug)]
pub struct StartupQuorum {
    /// The other pods, according to this pod's disk.
    peers: Vec<PodId>,
    /// The pods with numbers below this value never leave the cluster.
    stay: usize,
    /// The answers so far, including this pod's own.
    answers: BTreeMap<PodId, Answer>,
}

#[derive(Clone, Debug)]
struct Answer {
    /// The cluster group's voters, if the pod names any.
    voters: BTreeSet<PodId>,
    /// Whether the pod has passed its own roll call.
    is_running: bool,
}

impl StartupQuorum {
    /// Begins the roll call of the pod `me`, whose disk names these `voters` and `peers`.
    #[must_use]
    pub fn new(me: PodId, voters: BTreeSet<PodId>, peers: Vec<PodId>, stay: usize) -> Self {
        Self { peers, stay, answers: [(me, Answer { voters, is_running: false })].into() }
    }

    /// Notes that `pod` has accepted this pod's disk, and has named these `voters`.
    pub fn hear(&mut self, pod: PodId, voters: BTreeSet<PodId>, is_running: bool) {
        self.answers.insert(pod, Answer { voters, is_running });
    }

    /// The peers that have not been heard.
    pub fn missing(&self) -> impl Iterator<Item = PodId> {
        self.peers.iter().copied().filter(|pod| !self.answers.contains_key(pod))
    }

    /// Whether the pod may start without the missing peers.
    #[must_use]
    pub fn has_majority(&self) -> bool {
        let stays = |pod: &PodId| usize::from(pod.0) < self.stay;
        let has_first_pods =
            self.missing().filter(stays).count() <= self.peers.iter().copied().filter(stays).count() / 2;
        has_first_pods || self.answers.values().any(|it| self.has_voters_of(it))
    }

    fn has_voters_of(&self, Answer { voters, is_running }: &Answer) -> bool {
        let heard = voters.iter().filter_map(|pod| self.answers.get(pod));
        heard.filter(|theirs| *is_running || theirs.voters == *voters).count() > voters.len() / 2
    }
}
