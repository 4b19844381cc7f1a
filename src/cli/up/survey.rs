//! What the running pods of `kassa up` report, and what their reports prove.

use futures_util::future::join_all;
use kassa_client::{Target, Token, status};
use kassa_contract::status::{PlanStatus, Status};
use std::collections::BTreeMap;
use std::time::Duration;

/// A pod that does not answer within this time counts as silent. The wait is short, because Ctrl-C waits for it too.
const WAIT: Duration = Duration::from_millis(500);

pub struct Survey {
    /// The status of each pod that has answered. A pod has a status only once it has opened its data.
    statuses: BTreeMap<u8, Status>,
    /// The pod that leads the cluster group, and so has the newest plan.
    pub leader: u8,
}

impl Survey {
    /// Asks `pods`, whose operators' ports count from `first_port`. Gives `None` if no leader answers.
    pub async fn take(
        pods: impl Iterator<Item = u8>,
        first_port: u16,
        token: Option<&Token>,
    ) -> Option<Self> {
        let ask = async |pod: u8| {
            let target = Target::local(first_port + u16::from(pod)).with_token(token);
            Some((pod, tokio::time::timeout(WAIT, status::of(&target)).await.ok()?.ok()?))
        };
        Self::of(join_all(pods.map(ask)).await.into_iter().flatten().collect())
    }

    fn of(mut statuses: BTreeMap<u8, Status>) -> Option<Self> {
        // A pod of another cluster on this machine may have taken the port.
        statuses.retain(|pod, status| status.pod == *pod);
        let leader = statuses.values().rfind(|status| status.leads_cluster())?.pod;
        Some(Self { statuses, leader })
    }

    pub fn plan(&self) -> &PlanStatus {
        &self.statuses[&self.leader].plan
    }

    /// Whether the plan gives `pod` a shard or a vote.
    pub fn has_duties(&self, pod: u8) -> bool {
        let plan = self.plan();
        plan.held.get(&pod).is_some_and(|shards| *shards > 0) || plan.deciding.contains(&pod)
    }

    pub fn is_heard(&self, pod: u8) -> bool {
        self.statuses[&self.leader].hears(pod)
    }

    /// Whether `pod` is proved to have left: neither the leader's plan nor the pod's own needs it, and it holds no shard.
    ///
    /// The leader's plan alone is no proof. *Forbidden:* pod 0 has the disk of another cluster, of one pod. Pods 1 and 2 have
    /// the only copies of the shop's shards, and are silent because they wait for their own pod 0. The other plan has them deleted.
    pub fn has_left(&self, pod: u8) -> bool {
        // Every pod follows the cluster group, also without a vote.
        let is_empty = |own: &Status| own.shards.iter().all(|shard| shard.module == "cluster");
        !self.plan().is_needed(pod)
            && self.statuses.get(&pod).is_some_and(|own| !own.plan.is_needed(pod) && is_empty(own))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::status::ShardStatus;

    /// The status of a pod whose cluster has three pods, and is led by pod 0.
    fn status(pod: u8, modules: &[&str]) -> Status {
        let shard =
            |module: &&str| ShardStatus { module: (*module).into(), leader: Some(0), ..Default::default() };
        let plan = PlanStatus { pods: 3, deciding: vec![0, 1, 2], ..PlanStatus::default() };
        Status { pod, plan, shards: modules.iter().map(shard).collect(), ..Status::default() }
    }

    #[test]
    fn a_pod_has_left_only_if_both_the_leader_and_the_pod_say_so() {
        let has_left = |leader, own| Survey::of([(0, leader), (3, own)].into()).unwrap().has_left(3);
        let (leader, own) = (status(0, &["cluster"]), status(3, &["cluster"]));
        assert!(has_left(leader.clone(), own.clone()));
        assert!(!has_left(leader.clone(), status(3, &["cluster", "stock"])), "it holds a shard");
        assert!(!has_left(leader.clone(), status(4, &["cluster"])), "another pod has its port");
        assert!(!Survey::of([(0, leader.clone())].into()).unwrap().has_left(3), "it is silent");
        let needs: [fn(&mut PlanStatus); 3] =
            [|plan| plan.pods = 4, |plan| plan.deciding.push(3), |plan| plan.held = [(3, 1)].into()];
        for need in needs {
            let needing = |mut status: Status| {
                need(&mut status.plan);
                status
            };
            assert!(!has_left(needing(leader.clone()), own.clone()));
            assert!(!has_left(leader.clone(), needing(own.clone())));
        }
    }

    #[test]
    fn the_leader_of_a_cluster_on_higher_ports_gives_no_plan() {
        assert!(Survey::of([(2, status(0, &["cluster"]))].into()).is_none());
    }
}
