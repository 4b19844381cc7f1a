//! Asking a pod how it is.

use crate::http::{Broken, Target};
use kassa_contract::status::{PlanStatus, Status};
use std::collections::BTreeMap;
use std::time::Duration;

/// A pod that says nothing for this long is silent.
const WAIT: Duration = Duration::from_secs(2);
/// One of whom others say the same is waited for less.
const WAIT_OF_MANY: Duration = Duration::from_millis(500);

/// Why there is no status at an address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoStatus {
    /// Nothing answers there.
    #[error("{0}")]
    Silent(Broken),
    /// The pod does not take the token, or the name by which it was called.
    #[error("{0}")]
    Denied(String),
    /// Something answers, but with no status: a pod that starts or hangs, or another server.
    #[error("{0}")]
    Other(String),
}

/// What one pod says of itself.
///
/// # Errors
/// Why it says nothing.
pub async fn of(target: &Target) -> Result<Status, NoStatus> {
    within(target, WAIT).await
}

async fn within(target: &Target, wait: Duration) -> Result<Status, NoStatus> {
    let answer = target.get("/status", wait).await.map_err(NoStatus::Silent)?;
    match answer.status {
        200 => serde_json::from_str(&answer.body)
            .map_err(|error| NoStatus::Other(format!("its /status is not understood: {error}"))),
        404 => Err(NoStatus::Other(
            "this port is not the operators': theirs is 100 above it, if `kassa up` started the pod"
                .to_owned(),
        )),
        _ if answer.is_denied() => Err(NoStatus::Denied(answer.detail())),
        _ => Err(NoStatus::Other(answer.detail())),
    }
}

/// How many pods are wanted and needed, as the pod says that leads the cluster group: the others may be behind. Whatever a
/// pod holds counts as well, since a leader that was deposed may not know it yet.
pub async fn plan(operators: &[Target]) -> Option<PlanStatus> {
    let mut plan = None;
    let mut held = BTreeMap::new();
    for target in operators {
        let Ok(status) = within(target, WAIT_OF_MANY).await else { continue };
        if status.shards.iter().any(|shard| shard.module != "cluster") {
            held.insert(status.pod, 1);
        }
        if status.leads_cluster() {
            plan = Some(status.plan);
        }
    }
    let mut plan = plan?;
    held.into_iter().for_each(|(pod, shards)| *plan.held.entry(pod).or_default() += shards);
    Some(plan)
}
