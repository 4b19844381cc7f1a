//! What operators are told about a cluster that cannot survive the loss of a pod.

use std::collections::BTreeMap;

/// The warning for a cluster with this many replicas of each shard, or `None` if the cluster survives the loss of a pod.
#[must_use]
pub const fn warning(replicas: usize) -> Option<&'static str> {
    match replicas {
        1 => Some(
            "THIS CLUSTER CANNOT LOSE A POD: each shard has one copy, which is only for trying things out. Growing the cluster \
             adds no copies. If it began with one pod, `kassa restore --pods 3` makes three copies from a backup: see \
             \"Move to a new cluster\" in docs/backup.md.",
        ),
        2 => Some(
            "THIS CLUSTER CANNOT LOSE A POD: each shard has two copies, and neither decides anything without the other. Growing \
             the cluster adds no copies. If it began with two pods, `kassa restore --pods 3` makes three copies from a backup: \
             see \"Move to a new cluster\" in docs/backup.md.",
        ),
        _ => None,
    }
}

/// Why a cluster with these settings should not grow, or `None` if it may.
///
/// A cluster of one or two pods has as many replicas, and keeps that number. With more pods than founders, fewer replicas were
/// the operator's own choice.
#[must_use]
pub fn why_not_larger(settings: &BTreeMap<String, String>) -> Option<String> {
    let replicas = settings.get("cluster.replicas").filter(|&it| Some(it) == settings.get("cluster.pods"))?;
    let copies = match replicas.as_str() {
        "1" => "one copy",
        "2" => "two copies",
        _ => return None,
    };
    Some(format!(
        "Each shard has {copies}, and growing adds none, so more pods could then stop the shop or lose its data. For three \
         copies, move to a new cluster with `kassa restore --pods 3`: see \"Move to a new cluster\" in docs/backup.md. To grow \
         all the same, use `kassa scale --without-more-copies`."
    ))
}
