//! The warning for a cluster that cannot survive the loss of a pod.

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
