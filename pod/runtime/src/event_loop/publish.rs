//! Publishes the pod's readiness, status and metrics, so that their readers never wait for the event loop.

use super::{ALLOCATIONS, EventLoop};
use crate::metrics::PodMetrics;
use crate::{split_brain, version};
use kassa_contract::ledger::Origin;
use kassa_contract::status::{Cost, LinkStatus, RefusedStatus, Status};
use kassa_fabric::identity::Identity;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::PodId;
use kassa_protocols::time::{Span, Time};
use std::time::Duration;

/// How often the loop publishes the pod's readiness and metrics.
const PUBLISH_EVERY: Span = Span::from_millis(50);
/// How often an idle pod publishes its readiness and metrics. This needs no timer of its own, since the heartbeat timer wakes the
/// loop far more often.
const PUBLISH_AT_REST_EVERY: Span = Span::from_millis(450);
/// A peer whose disk fails reports the reason and exits. This pod's status shows the reason for at least this long. By then the
/// failed process is gone, so a peer that answers must have restarted.
const FAILURE_KEPT_MIN: Duration = Duration::from_secs(3);

impl EventLoop {
    pub(super) fn publish_at(&self) -> Time {
        let every = if self.node.is_resting() { PUBLISH_AT_REST_EVERY } else { PUBLISH_EVERY };
        self.published_at.map_or(Time(0), |at| at + every)
    }

    /// Publishes the pod's readiness and metrics. Also passes the node's knowledge of peers and their disks to the links, and
    /// records the cluster level on the disk.
    pub(super) fn publish(&mut self, now: Time) {
        self.published_at = Some(now);
        self.links.remember(self.node.timelines().clone());
        self.links.expect(&self.node.peers());
        self.links.name_voters(&self.node.named_voters());
        // Record the cluster level on this disk, if it is not there yet. `kassa upgrade` normally does that, but skips pods that
        // have left the cluster and still run.
        self.mark(self.node.level());
        self.judge_foreign_peers();
        let status = self.status();
        self.links.say_left(split_brain::has_left(&status));
        self.event_log.log_changes(&status);
        if self.event_log.readiness_changed(&status) {
            self.handle.readiness().publish(status.not_ready.clone());
        }
        let (node, syncs) = (self.node.figures(now), self.writer.syncs.clone());
        // Forget an old failure once the peer answers pings again, since the peer has then restarted with a working disk.
        self.failures
            .retain(|peer, (at, _)| at.elapsed() < FAILURE_KEPT_MIN || !node.round_trips.contains_key(peer));
        let link = |peer| LinkStatus {
            round_trip_ms: node.round_trips.get(&peer).map(|wait| wait.as_millis()),
            failure: self.failures.get(&peer).map(|(_, why)| why.clone()),
            ..self.links.status(peer)
        };
        let links: Vec<LinkStatus> = self.node.peers().into_iter().map(link).collect();
        let unheard = links.iter().filter(|link| link.is_heard() == Some(false)).map(|link| link.pod);
        let lookup_problem =
            |link: &LinkStatus| Some((link.pod, self.links.lookup_problem(PodId(link.pod))?));
        let lookup_problems = links.iter().filter_map(lookup_problem).collect_tree();
        let status = Status { unheard: unheard.collect(), lookup_problems, ..status };
        let Identity { formed, fixed, .. } = &self.identity;
        let origin = Origin {
            cluster: formed.as_ref().map(|formed| formed.cluster.to_string()).unwrap_or_default(),
            shards: node.shards,
            settings: fixed.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect_tree(),
        };
        let metrics = PodMetrics { node, status, origin, links, syncs, busy: self.busy };
        self.handle.board().publish(metrics);
    }

    /// The node's status, completed with what only the runtime knows: costs, certificate, refused peers and build.
    fn status(&self) -> Status {
        let (sent, mut status) = (self.links.sent(), self.node.status());
        status.not_ready.splice(..0, self.failed_probation());
        status.foreign = self.links.foreign().into_iter().map(|pod| pod.0).collect();
        let cost = Cost {
            frames: sent.frames,
            messages: sent.messages,
            sent_bytes: sent.bytes,
            rounds: self.rounds,
            record_reads: status.cost.record_reads,
            record_writes: status.cost.record_writes,
            allocations: ALLOCATIONS.get().map(|count| count()),
            ..self.writer.cost()
        };
        let certificate = self.links.certificate();
        let refused = self.links.refused().into_iter().map(|(pod, why)| RefusedStatus { pod: pod.0, why });
        let (build, disk_level) = (version::build(), self.identity.level);
        Status { cost, certificate, refused: refused.collect(), build, disk_level, ..status }
    }
}
