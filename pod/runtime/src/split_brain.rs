//! Stops a cluster that has formed beside an older one.
//!
//! Empty founders cannot tell a stopped cluster from none, so they may form a second one. When the older cluster returns, the two
//! would sell the same units. So a cluster is *on probation* for an hour after it has formed from empty disks. If it then meets a
//! pod of another cluster whose number it has never admitted, it serves nobody until an operator confirms it.
//!
//! The older cluster has admitted the numbers of all founders, and so goes on. Otherwise both would stop. The probation ends, or a
//! forgotten pod of some old cluster could boot a year later and stop the shop. A pod that [has left](has_left) its cluster stops
//! nothing either: it has nothing to sell, and its volume often outlives that cluster.
//!
//! The state is kept in the pod's file `probation`. A restored, recovered or converted directory has no such file.

use kassa_contract::status::Status;
use kassa_protocols::ids::PodId;
use kassa_storage::durable;
use std::io::{self, ErrorKind};
use std::path::Path;

const LASTS_S: u64 = 3_600;
/// How [`reason`] begins, in every release.
const SERVES_NOBODY: &str = "this cluster serves nobody";
pub const FILE: &str = "probation";
pub const FILE_TEMPORARY: &str = "probation.new";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probation {
    /// This pod did not found its cluster from an empty disk. It stops only if another pod says so.
    None,
    /// The cluster formed at this time, in seconds since 1970.
    Since(u64),
    /// The cluster has met this pod of an older cluster.
    Failed(PodId),
    /// An operator has decided that this cluster is the right one.
    Confirmed,
}

impl Probation {
    /// # Errors
    /// If the file cannot be read, or is damaged.
    pub fn read(directory: &Path) -> io::Result<Self> {
        let path = directory.join(FILE);
        let text = match std::fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Self::None),
            text => text?,
        };
        let parsed = match text.split_whitespace().collect::<Vec<_>>()[..] {
            ["since", seconds] => seconds.parse().ok().map(Self::Since),
            ["failed", pod] => pod.parse().ok().map(|pod| Self::Failed(PodId(pod))),
            ["confirmed"] => Some(Self::Confirmed),
            ["none"] => Some(Self::None),
            _ => None,
        };
        let damaged =
            || format!("{} is damaged: delete it, since the other pods know what it said", path.display());
        parsed.ok_or_else(|| io::Error::new(ErrorKind::InvalidData, damaged()))
    }

    /// # Errors
    /// If the file cannot be made durable.
    pub fn write(self, directory: &Path) -> io::Result<()> {
        let text = match self {
            Self::None => "none\n".to_owned(),
            Self::Since(seconds) => format!("since {seconds}\n"),
            Self::Failed(pod) => format!("failed {}\n", pod.0),
            Self::Confirmed => "confirmed\n".to_owned(),
        };
        durable::replace(
            &directory.join(FILE),
            &directory.join(FILE_TEMPORARY),
            text.as_bytes(),
            durable::DEFAULT_MODE,
        )
    }

    /// Whether this cluster must stop at `now_s`, having met a pod of another cluster. `is_admitted` says whether this cluster has
    /// ever had a pod of that number.
    pub(crate) fn is_failed_by(self, is_admitted: bool, now_s: u64) -> bool {
        let Self::Since(formed_s) = self else { return false };
        let is_new = now_s.abs_diff(formed_s) < LASTS_S;
        is_new && !is_admitted
    }

    /// The pod of the older cluster, if this cluster has stopped.
    pub(crate) const fn failed_by(self) -> Option<PodId> {
        if let Self::Failed(pod) = self { Some(pod) } else { None }
    }
}

/// Tells an operator why the cluster with the id `cluster` has stopped.
pub(crate) fn reason(by: PodId, cluster: &str) -> String {
    format!(
        "{SERVES_NOBODY}. First find out whether it has the shop's orders: `kassa export orders` still lists all of its orders. It \
         formed from empty disks beside an older cluster, which has pod {}. If no order of the shop is missing, stop the older \
         cluster's pods, and restart each pod of this one with `cluster.confirm = \"{cluster}\"`. If the shop's earlier orders are \
         missing, keep the export, move the data of this cluster's pods away, and start them again without `cluster.join_only = false`",
        by.0
    )
}

/// Whether a line of a pod's [`Status::not_ready`] says that its cluster has stopped. That says nothing against the pod's replicas.
#[must_use]
pub fn is_reason(line: &str) -> bool {
    line.starts_with(SERVES_NOBODY)
}

/// Whether a pod has left its cluster: a scale-down has removed the pod, and its last shard has moved away.
pub(crate) fn has_left(status: &Status) -> bool {
    status.pod >= status.plan.pods && status.shards.iter().all(|shard| shard.module == "cluster")
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::status::{PlanStatus, ShardStatus};

    #[test]
    fn only_a_new_cluster_stops_and_only_for_a_number_that_it_has_never_had() {
        let formed = Probation::Since(10_000);
        assert!(formed.is_failed_by(false, 10_000 + LASTS_S - 1));
        assert!(!formed.is_failed_by(true, 10_001), "the older cluster knows the founders' numbers");
        assert!(!formed.is_failed_by(false, 10_000 + LASTS_S), "a forgotten pod boots later");
        assert!(!Probation::None.is_failed_by(false, 0) && !Probation::Confirmed.is_failed_by(false, 0));
    }

    #[test]
    fn a_pod_has_left_only_once_it_is_unwanted_and_without_shards() {
        let has_left = |pods, modules: &[&str]| {
            let shard =
                |module: &&str| ShardStatus { module: (*module).to_owned(), ..ShardStatus::default() };
            let plan = PlanStatus { pods, ..PlanStatus::default() };
            has_left(&Status {
                pod: 3,
                plan,
                shards: modules.iter().map(shard).collect(),
                ..Status::default()
            })
        };
        assert!(has_left(3, &["cluster"]));
        assert!(!has_left(3, &["cluster", "stock"]), "the pod is still leaving");
        assert!(!has_left(4, &["cluster"]), "the pod has just joined");
    }

    #[test]
    fn each_state_outlasts_a_restart() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(Probation::read(directory.path()).unwrap(), Probation::None);
        for state in [Probation::Since(7), Probation::Failed(PodId(3)), Probation::Confirmed, Probation::None]
        {
            state.write(directory.path()).unwrap();
            assert_eq!(Probation::read(directory.path()).unwrap(), state);
        }
        std::fs::write(directory.path().join(FILE), "failed three").unwrap();
        assert!(Probation::read(directory.path()).unwrap_err().to_string().contains("probation is damaged"));
    }
}
