//! Decides whether a shard would lose its majority if this pod stopped now.
//!
//! Kubernetes' disruption budgets do not prevent that loss, since they delay only evictions. A rollout, a deletion or a person
//! may stop a second pod of a shard while the first is down, so the second pod must check for itself. A pod announces its stop
//! before it checks. Pods that are stopped together therefore know of each other, and the one with the highest number goes
//! first.
//!
//! A pod does not wait if all other pods are stopping or down, since the whole cluster is then stopping. Nor does a pod wait
//! for a shard that has already lost its majority, or that has too few replicas to survive any loss.

use crate::operator::Cluster;
use futures_util::future::join_all;
use kassa_contract::status::ShardStatus;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::PodId;
use kassa_runtime::metrics::PodMetrics;
use kassa_runtime::{Handle, split_brain};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// If this pod's event loop has published no metrics for this long, the loop is hung. The pod then no longer votes in any shard,
/// and so may stop at once.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// How long to wait for fresh metrics from the event loop.
const FIGURES_WAIT: Duration = Duration::from_millis(500);
const FIGURES_POLL: Duration = Duration::from_millis(10);

/// Whether another pod that got a stop signal is expected to return. If so, this pod may delay its own stop until then, so that
/// the shards on both pods keep a majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stopped {
    /// Kubernetes will restart the other pod, so this pod waits for it.
    ComesBack,
    /// An operator is stopping the pods one by one. The other pod will not return, so this pod does not wait.
    OnPurpose,
}

/// Another pod, as this one sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Peer {
    Ready,
    /// The pod is linked, but is catching up or does not answer.
    NotReady,
    Stopping,
    Stopped,
    Down,
}

/// Checks whether a shard would lose its majority of replicas if this pod stopped now. Returns an explanation for the log, or
/// `None` if the pod may stop.
pub async fn depends_on_this_pod(handle: &Handle, cluster: &Cluster, stopped: Stopped) -> Option<String> {
    // Wait for fresh metrics from the event loop. Older metrics may not show that another pod has just connected or stopped.
    let began = Instant::now();
    while handle.board().newest().is_some_and(|(at, _)| at < began) && began.elapsed() < FIGURES_WAIT {
        tokio::time::sleep(FIGURES_POLL).await;
    }
    let (_, figures) = handle.board().newest().filter(|(at, _)| at.elapsed() < SILENCE_MAX)?;
    let status = &figures.status;
    let look = async |pod, up| (pod, look_at(PodId(pod), up, &figures, cluster).await);
    let peers = join_all(status.peers.iter().map(|peer| look(peer.pod, peer.up))).await;
    reason(status.pod, &status.shards, &peers.into_iter().collect_tree(), stopped)
}

async fn look_at(pod: PodId, up: bool, figures: &PodMetrics, cluster: &Cluster) -> Peer {
    match (up, figures.node.told_to_stop.contains(&pod)) {
        (true, true) => Peer::Stopping,
        (false, true) => Peer::Stopped,
        (false, false) => Peer::Down,
        // Ask the other pod, because only that pod knows whether all its replicas have caught up. The pods of a
        // stopped cluster are never ready, though their replicas work.
        (true, false) => match cluster.report(pod).await {
            Some(report) if report.status.not_ready.iter().all(|why| split_brain::is_reason(why)) => {
                Peer::Ready
            }
            Some(_) | None => Peer::NotReady,
        },
    }
}

/// Explains why pod `me` must keep running, or returns `None` if it may stop. `shards` are those that `me` holds.
fn reason(me: u8, shards: &[ShardStatus], peers: &BTreeMap<u8, Peer>, stopped: Stopped) -> Option<String> {
    if !peers.values().any(|peer| matches!(peer, Peer::Ready | Peer::NotReady)) {
        return None;
    }
    let peer = |pod: u8| peers.get(&pod).copied().unwrap_or(Peer::Down);
    let awaited_because = |pod: u8| match peer(pod) {
        Peer::Ready => None,
        Peer::Stopping | Peer::Stopped if stopped == Stopped::OnPurpose => None,
        Peer::Stopping => (pod > me).then_some("stops first"),
        Peer::NotReady => Some("is not ready"),
        Peer::Stopped | Peer::Down => Some("is down"),
    };
    let (mut depending, mut awaited) = (0, BTreeMap::new());
    for shard in shards {
        let has_quorum = shard.is_quorum(|pod| pod == me || !matches!(peer(pod), Peer::Stopped | Peer::Down));
        let has_quorum_without = shard.is_quorum(|pod| pod != me && awaited_because(pod).is_none());
        let survives_a_loss = shard.is_quorum(|pod| pod != me);
        if shard.replicas.contains(&me) && survives_a_loss && has_quorum && !has_quorum_without {
            let others = shard.replicas.iter().copied().filter(|&pod| pod != me);
            depending += 1;
            awaited.extend(others.filter_map(|pod| Some((pod, awaited_because(pod)?))));
        }
    }
    let awaited: Vec<String> = awaited.iter().map(|(pod, why)| format!("pod {pod} {why}")).collect();
    (depending > 0).then(|| format!("{depending} shards have no majority without it: {}", awaited.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::Peer::{Down, NotReady, Ready, Stopping};
    use super::*;

    /// Returns the pods that pod 1 waits for, and why, given one shard on the pods `members`. `others` has the states of the
    /// pods 0, 2, 3, …
    fn awaited(members: &[u8], others: &[Peer], stopped: Stopped) -> Option<String> {
        awaited_in(ShardStatus { replicas: members.to_vec(), ..ShardStatus::default() }, others, stopped)
    }

    fn awaited_in(shard: ShardStatus, others: &[Peer], stopped: Stopped) -> Option<String> {
        let peers = (0..).filter(|&pod| pod != 1).zip(others.iter().copied()).collect();
        Some(reason(1, &[shard], &peers, stopped)?.split_once(": ").unwrap().1.to_owned())
    }

    #[test]
    fn a_moving_shard_needs_the_members_that_stay_while_a_zone_is_down() {
        let joint = Some((vec![0, 1, 2], vec![0, 1, 3]));
        let moving = ShardStatus { replicas: vec![0, 1, 2, 3], joint, ..ShardStatus::default() };
        let awaited = awaited_in(moving, &[Ready, Down, Down], Stopped::ComesBack);
        assert_eq!(awaited.as_deref(), Some("pod 2 is down, pod 3 is down"));
    }

    #[test]
    fn a_pod_waits_only_where_that_keeps_a_majority() {
        let cases: [(&[u8], &[Peer], Option<&str>); 12] = [
            (&[0, 1, 2], &[Ready, Ready], None),
            (&[0, 1, 2], &[Down, Ready], Some("pod 0 is down")),
            (&[0, 1, 2], &[Peer::Stopped, Ready], Some("pod 0 is down")),
            (&[0, 1, 2], &[Ready, NotReady], Some("pod 2 is not ready")),
            (&[0, 1, 2], &[Ready, Stopping], Some("pod 2 stops first")),
            (&[0, 1, 2], &[Stopping, Ready], None),
            (&[0, 1, 2], &[Down, Stopping], None),
            (&[0, 1, 2], &[Down, Down, Ready], None),
            (&[0, 2, 3], &[Down, Ready, Ready], None),
            (&[0, 1], &[NotReady], None),
            (&[0, 1, 2, 3, 4], &[Down, Ready, Ready, Ready], None),
            (&[0, 1, 2, 3, 4], &[Down, Down, Ready, Ready], Some("pod 0 is down, pod 2 is down")),
        ];
        for (members, others, expected) in cases {
            let found = awaited(members, others, Stopped::ComesBack);
            assert_eq!(found.as_deref(), expected, "{members:?} with {others:?}");
        }
    }

    #[test]
    fn a_pod_that_was_stopped_on_purpose_is_not_waited_for() {
        let awaited = |others| awaited(&[0, 1, 2], others, Stopped::OnPurpose);
        assert_eq!(awaited(&[Peer::Stopped, Ready]), None);
        assert_eq!(awaited(&[Ready, Stopping]), None);
        assert_eq!(awaited(&[Down, Ready]).as_deref(), Some("pod 0 is down"));
    }
}
