//! The settings that pods compare in their handshake, and that a pod compares with those stored on its disk.

use crate::config::Config;
use kassa_fabric::hello::Terms;
use kassa_protocols::ids::PodId;
use kassa_protocols::placement::HASH_VERSION;
use std::collections::BTreeMap;

/// The settings that cannot change once a cluster has formed.
pub fn fixed(config: &Config) -> Terms {
    let fixed = [
        ("hash version", HASH_VERSION.to_string()),
        ("cluster.pods", config.pods.to_string()),
        ("cluster.shards", config.shards.to_string()),
        ("cluster.replicas", config.replicas.to_string()),
        ("payment.protocol", config.payment_protocol.clone()),
        ("payment.pods", config.payment_pods.to_string()),
        ("stock.protocol", config.stock_protocol.clone()),
        ("stock.pods", config.stock_pods.to_string()),
        // The write quorum cannot change. A new leader reads from just enough replicas to overlap every write quorum. If the
        // quorum grew, a leader would read from fewer replicas, and could miss writes made under the old quorum.
        ("stock.write_quorum", config.write_quorum.to_string()),
        ("checkout.commit", config.commit.clone()),
    ];
    Terms::new(fixed.map(|(name, value)| (name.to_owned(), value)).into())
}

/// The settings that must be equal on all pods. From the list `peers`, only the pods that founded the cluster are compared. An
/// operator can thus add pods to that list and restart the pods one at a time.
pub fn of(config: &Config) -> Terms {
    let fixed = fixed(config);
    let fixed = fixed.iter().map(|(name, value)| (name.to_owned(), value.to_owned()));
    Terms::new(fixed.chain([("peers".to_owned(), numbers(&config.first_pods()))]).collect())
}

pub(super) fn numbers<'a>(pods: impl IntoIterator<Item = &'a PodId>) -> String {
    pods.into_iter().map(|pod| pod.0.to_string()).collect::<Vec<_>>().join(" ")
}

/// The settings that should be equal on all pods, although pods still work together if they differ. `kassa doctor` compares them.
pub fn advised(config: &Config) -> BTreeMap<String, String> {
    let or_unset = |value: Option<String>| value.unwrap_or_else(|| "not set".to_owned());
    let advised = [
        ("version", env!("CARGO_PKG_VERSION").to_owned()),
        ("peers", numbers(config.peers.keys())),
        ("stop_delay_s", config.stop_delay.as_secs().to_string()),
        ("api.open", config.open.to_string()),
        ("cluster.leaders", if config.gathered { "gathered" } else { "spread" }.to_owned()),
        ("cluster.statefulset", or_unset(config.statefulset.clone())),
        ("cluster.replace_lost_after_s", config.replace_lost_after.as_secs().to_string()),
        ("limits.memory_mb", config.memory_mib.to_string()),
        ("limits.log_bytes_max", config.log_bytes_max.to_string()),
        ("timing.election_ms", config.election.as_millis().to_string()),
        ("timing.dial_max_ms", config.dial_max.as_millis().to_string()),
        ("timing.handshake_ms", config.handshake.as_millis().to_string()),
        // Compare only whether a trace collector is set, because each machine may have its own.
        ("trace.otlp", or_unset(config.otlp.as_ref().map(|_| "set".to_owned()))),
    ];
    // The fixed settings are equal on all pods, but may be mistakes.
    let fixed = fixed(config);
    let fixed = fixed.iter().map(|(name, value)| (name, value.to_owned()));
    advised.into_iter().chain(fixed).map(|(name, value)| (name.to_owned(), value)).collect()
}

#[cfg(test)]
mod tests {
    use super::super::tests::config;
    use super::*;
    use expect_test::expect;

    #[test]
    fn the_pods_compare_what_must_be_the_same() {
        let ours = of(&config(&[]));
        for different in [
            ("stock.write_quorum", "3"),
            ("stock.protocol", "paxos"),
            ("cluster.shards", "12"),
            ("checkout.commit", "blocking"),
            ("peers", "0=h:1,1=h:2,3=h:3"),
        ] {
            assert!(ours.check(&of(&config(&[different]))).is_err(), "{different:?}");
        }
        let few = of(&config(&[("cluster.replicas", "2")]));
        for different in ["stock.pods", "payment.pods"] {
            let other = config(&[("cluster.replicas", "2"), (different, "2")]);
            assert!(few.check(&of(&other)).is_err(), "{different}");
        }
        // With three replicas, the write quorums `3` and `all` are equal.
        let all = of(&config(&[("stock.write_quorum", "all")]));
        assert_eq!(all, of(&config(&[("stock.write_quorum", "3")])));
        assert_eq!(ours, of(&config(&[("http", "127.0.0.1:1"), ("timing.election_ms", "900")])));
    }

    /// The handshake must not compare builds, because two builds run side by side in a rolling update. Each frame between pods
    /// names its own format instead.
    #[test]
    fn nothing_of_the_build_is_compared() {
        let names: Vec<String> = of(&config(&[])).iter().map(|(name, _)| name.to_owned()).collect();
        expect!["checkout.commit cluster.pods cluster.replicas cluster.shards hash version payment.pods payment.protocol peers stock.pods stock.protocol stock.write_quorum"]
            .assert_eq(&names.join(" "));
    }
}
