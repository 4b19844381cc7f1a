//! What a founder does for `kassa init`: one attempt to form the cluster, which ends at a deadline.
//!
//! Each attempt is a meeting of its own. So it counts only the pods that are heard after the call, and leaves no permission
//! behind. The other founders need no permission, since they adopt a list of disks that has their own.

use super::formation::Forming;
use super::formed::Formed;
use super::hello::{Hello, Refusal};
use super::meeting::Meeting;
use kassa_protocols::ids::PodId;
use std::time::Instant;

/// Why an attempt has formed no cluster.
#[derive(Debug, PartialEq, Eq)]
pub enum NotFormed {
    /// A peer belongs to a cluster that knows another disk for this pod.
    Exists,
    /// Names the pods that were not heard.
    Missing(String),
}

#[derive(Debug)]
pub struct Attempt {
    forming: Forming,
    deadline: Instant,
}

impl Attempt {
    /// `forming` must have heard no peer yet. `peers` are all pods that may belong to an existing cluster.
    #[must_use]
    pub fn new(forming: Forming, peers: impl Iterator<Item = PodId>, deadline: Instant) -> Self {
        Self { forming: forming.after_asking(peers), deadline }
    }
}

impl Meeting for Attempt {
    type Found = Result<Formed, NotFormed>;

    fn hello(&self) -> &Hello {
        self.forming.hello()
    }
    fn asks(&self, pod: PodId) -> bool {
        self.forming.asks(pod)
    }
    fn probes(&self, pod: PodId) -> bool {
        self.forming.probes(pod)
    }
    fn vacant(&mut self, pod: PodId) {
        self.forming.vacant(pod);
    }
    fn learn(&mut self, theirs: &Hello) -> Result<(), Refusal> {
        self.forming.learn(theirs)
    }
    fn waits_for(&self) -> String {
        self.forming.waits_for()
    }

    fn found(&self) -> Option<Self::Found> {
        if self.forming.has_met_cluster() {
            return Some(Err(NotFormed::Exists));
        }
        let missing =
            || (Instant::now() >= self.deadline).then(|| NotFormed::Missing(self.forming.missing()));
        self.forming.found().map(Ok).or_else(|| missing().map(Err))
    }
}
