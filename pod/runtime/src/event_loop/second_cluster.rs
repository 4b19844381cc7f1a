//! Carries out the stop of a cluster that has failed its [probation](crate::split_brain).
//!
//! The pod keeps running, and only turns shops away. So it can tell each peer that connects, also one that was down, and an
//! operator can still export the orders.

use super::EventLoop;
use crate::clock::wall;
use crate::split_brain::{self, Probation};
use kassa_contract::level::Level;
use kassa_node::Message;
use kassa_protocols::ids::PodId;
use tracing::error;

impl EventLoop {
    pub(super) fn judge_foreign_peers(&mut self) {
        let fails = |pod: &PodId| self.probation.is_failed_by(self.links.is_known(*pod), wall().0 / 1_000);
        if let Some(pod) = self.links.foreign_members().into_iter().find(fails) {
            self.fail_probation(pod);
        }
    }

    /// Stops serving, because `by` belongs to an older cluster.
    pub(super) fn fail_probation(&mut self, by: PodId) {
        if matches!(self.probation, Probation::Failed(_) | Probation::Confirmed) {
            return;
        }
        self.probation = Probation::Failed(by);
        self.close_to_shops_if_stopped();
        self.node.peers().into_iter().for_each(|peer| self.tell_of_failed_probation(peer));
        if let Err(error) = self.handle.readiness().wait_for_disk(|| self.probation.write(&self.path)) {
            self.fail(&error.to_string());
        }
    }

    pub(super) fn tell_of_failed_probation(&mut self, peer: PodId) {
        if let Some(by) = self.probation.failed_by().filter(|_| self.identity.level >= Level::SECOND_CLUSTERS)
        {
            self.links.send(peer, &[Message::SecondCluster(by)]);
        }
    }

    /// Turns shops away and says why, if this pod's cluster has stopped.
    pub(super) fn close_to_shops_if_stopped(&self) {
        if let Some(why) = self.failed_probation() {
            error!("{why}");
            self.handle.readiness().close_to_shops(why);
        }
    }

    /// Why this pod serves nobody, if its cluster has stopped.
    pub(super) fn failed_probation(&self) -> Option<String> {
        let cluster = self.identity.formed.as_ref()?.cluster;
        self.probation.failed_by().map(|by| split_brain::reason(by, &cluster.to_string()))
    }
}
