//! Derives the addresses of pods that `peers` does not list. The host names in a Kubernetes StatefulSet differ only in the
//! pod's number, so the listed addresses show the pattern for all.

use super::parsers::PODS_MAX;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::PodId;
use std::collections::BTreeMap;

/// Returns the addresses of all possible pods after the `listed` ones. The result is empty unless every listed address is
/// `STATEFULSET-NUMBER`, followed by the same domain and port.
pub fn further_peers(statefulset: &str, listed: &BTreeMap<PodId, String>) -> BTreeMap<PodId, String> {
    let host = |pod: PodId| format!("{statefulset}-{}", pod.0);
    let Some((&last, address)) = listed.last_key_value() else { return BTreeMap::new() };
    let rest = address.strip_prefix(&host(last)).filter(|rest| rest.starts_with(['.', ':']));
    let pattern = rest.filter(|rest| listed.iter().all(|(&pod, address)| *address == host(pod) + rest));
    (last.0 + 1..PODS_MAX).map(PodId).filter_map(|pod| Some((pod, host(pod) + pattern?))).collect_tree()
}

#[cfg(test)]
mod tests {
    use crate::config::{Config, Setting};

    const LISTED: &str = "0=shop-0.fabric:8200,1=shop-1.fabric:8200,2=shop-2.fabric:8200";

    fn last_address(pod: &str, statefulset: Option<&str>, peers: &str) -> Result<String, String> {
        let settings = [("pod", pod), ("data", "/data"), ("peers", peers)];
        let settings = settings.into_iter().chain(statefulset.map(|name| ("cluster.statefulset", name)));
        let config = Config::read(settings.map(|(key, text)| Setting::new("a flag", key, text)));
        let config = config.map_err(|failure| failure.to_string())?;
        assert_eq!(config.first_pods().len(), 3, "only the listed pods form the cluster");
        Ok(config.addresses().last().unwrap().1.clone())
    }

    #[test]
    fn the_pods_of_a_statefulset_need_not_be_listed() {
        assert_eq!(last_address("11", Some("shop"), LISTED).unwrap(), "shop-63.fabric:8200");
    }

    #[test]
    fn any_other_list_is_taken_as_it_is() {
        let other_port = LISTED.replacen("8200", "8201", 1);
        let longer_numbers = LISTED.replace(".fabric", "0.fabric");
        for (statefulset, peers) in [
            (None, LISTED),
            (Some("kassa"), LISTED),
            (Some("shop"), &other_port),
            (Some("shop"), &longer_numbers),
        ] {
            assert!(peers.ends_with(&last_address("0", statefulset, peers).unwrap()), "{peers}");
            assert!(
                last_address("3", statefulset, peers).unwrap_err().contains("must be among them"),
                "{peers}"
            );
        }
    }
}
