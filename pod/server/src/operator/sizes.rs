//! Which numbers of pods a cluster can have. The console refuses any other before it asks for a confirmation.

use super::report::Report;
use kassa_contract::level::Level;
use kassa_contract::status::Status;
use serde::Serialize;

pub const NEEDS_HIGHER_LEVEL: &str =
    "at cluster level 1, shards with 6 or more replicas cannot move: run `kassa upgrade` first";

#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub struct Sizes {
    /// The number of copies of each shard.
    pods_min: Option<u8>,
    /// The number of pods whose addresses every pod has.
    pods_max: Option<u8>,
    /// Why the console cannot change the number at all, if so.
    why_not_scaled: Option<String>,
}

impl Sizes {
    pub fn of(reports: &[Report]) -> Self {
        let values = |key| reports.iter().filter_map(move |report| report.settings.get(key));
        // `peers` lists the pods' numbers in order.
        let addresses = |peers: &String| peers.rsplit(' ').next()?.parse::<u8>().ok()?.checked_add(1);
        let statefulset = values("cluster.statefulset").find(|name| *name != "not set");
        let is_stuck = reports.iter().any(|report| cannot_move_shards(&report.status));
        Self {
            pods_min: values("cluster.replicas").find_map(|replicas| replicas.parse().ok()),
            pods_max: values("peers").filter_map(addresses).min(),
            why_not_scaled: statefulset
                .map(|name| use_kubectl(name, "N"))
                .or_else(|| is_stuck.then(|| NEEDS_HIGHER_LEVEL.to_owned())),
        }
    }
}

pub fn use_kubectl(statefulset: &str, pods: &str) -> String {
    format!("`kubectl scale statefulset {statefulset} --replicas={pods}` changes the number of pods here")
}

/// Whether no shard can move until the cluster is upgraded from level 1. Builds of level 1 cannot decode a list of more than six
/// replicas. A shard has one extra replica while it moves, so at that level a shard with six or more cannot move.
pub fn cannot_move_shards(status: &Status) -> bool {
    const MEMBERS_MAX_OF_LEVEL_1: usize = 6;
    let of_modules = status.shards.iter().filter(|shard| shard.module != "cluster");
    let replicas = of_modules.map(|shard| shard.replicas.len()).min();
    status.level == Level::FIRST && replicas >= Some(MEMBERS_MAX_OF_LEVEL_1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(peers: &str, statefulset: &str) -> Report {
        let settings = [("cluster.replicas", "3"), ("peers", peers), ("cluster.statefulset", statefulset)];
        Report {
            settings: settings.map(|(key, value)| (key.into(), value.into())).into(),
            ..Report::default()
        }
    }

    #[test]
    fn a_cluster_grows_only_to_pods_that_all_others_can_reach() {
        let sizes = Sizes::of(&[report("0 1 2 3 4", "not set"), report("0 1 2 3", "not set")]);
        assert_eq!(sizes, Sizes { pods_min: Some(3), pods_max: Some(4), why_not_scaled: None });
    }

    #[test]
    fn a_statefulset_is_scaled_with_kubectl() {
        let why = Sizes::of(&[report("0 1 2", "shop")]).why_not_scaled.unwrap();
        assert!(why.starts_with("`kubectl scale statefulset shop "), "{why}");
    }
}
