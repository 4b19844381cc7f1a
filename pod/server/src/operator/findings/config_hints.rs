//! Finds settings that are valid, but almost surely not what the operator meant. Since they may be on purpose, `kassa doctor`
//! shows them as hints, which do not change its exit code.

use crate::operator::report::Report;
use kassa_contract::text::escape;
use kassa_contract::zone::Zone;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

/// Nobody notices a pod with the wrong directory, and stops it, in less time than this.
const REPLACE_LOST_AFTER_MIN_S: usize = 10;

#[must_use]
pub fn of_reports(reports: &[Report]) -> Vec<String> {
    let zones: BTreeSet<&Zone> = reports.iter().filter_map(|it| it.status.zones.own.as_ref()).collect();
    let values = |key: &'static str| reports.iter().filter_map(move |it| it.settings.get(key));
    let number = |key| values(key).filter_map(|value| value.parse::<usize>().ok()).max();
    let is_set = |key, wanted: &str| values(key).any(|value| value == wanted);
    let mut hints = similar_names(&zones);
    if let Some(replicas) = number("cluster.replicas") {
        if replicas >= 4 && replicas % 2 == 0 {
            let fewer = replicas - 1;
            hints.push(format!(
                "{replicas} replicas survive no more failures than {fewer}, and a move can depend on one zone"
            ));
        }
        let has_quorums = is_set("stock.protocol", "quorum") || is_set("payment.protocol", "quorum");
        if let Some(quorum) = number("stock.write_quorum").filter(|&it| it > replicas / 2 + 1)
            && has_quorums
            && zones.len() > 1
        {
            hints.push(format!(
                "`stock.write_quorum` is {quorum} of {replicas}, so sales can stop with the loss of one zone"
            ));
        }
    }
    if is_set("cluster.leaders", "gathered") && zones.len() > 1 && !reports.iter().all(is_on_loopback) {
        hints.push(
            "`cluster.leaders` is gathered, which is for pods on one machine, but these pods have zones"
                .to_owned(),
        );
    }
    let waits = values("cluster.replace_lost_after_s").filter_map(|value| value.parse::<usize>().ok());
    if let Some(seconds) = waits.filter(|it| (1..REPLACE_LOST_AFTER_MIN_S).contains(it)).min() {
        hints.push(format!("`cluster.replace_lost_after_s` is {seconds}: a disk that is not mounted is given up before anyone notices"));
    }
    hints
}

/// Zones whose names differ only in case or punctuation. kassa takes them for two zones, and may put a majority into both.
fn similar_names(zones: &BTreeSet<&Zone>) -> Vec<String> {
    let mut by_letters: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for zone in zones {
        let letters = zone.as_str().to_lowercase().replace(|it: char| !it.is_alphanumeric(), "");
        by_letters.entry(letters).or_default().push(zone.as_str());
    }
    let similar = by_letters.into_values().filter(|names| names.len() > 1).map(|names| names.join(" and "));
    similar
        .map(|names| {
            format!("the zones {} count as different zones: if they are one, spell it alike", escape(&names))
        })
        .collect()
}

fn is_on_loopback(report: &Report) -> bool {
    let address = report.contact.as_ref().and_then(|it| it.address.parse::<SocketAddr>().ok());
    address.is_some_and(|it| it.ip().is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operator::report::Contact;
    use expect_test::expect;

    fn hints(zones: [&str; 3], host: &str, settings: &[(&str, &str)]) -> Vec<String> {
        let usual = [("cluster.replicas", "3"), ("stock.protocol", "quorum"), ("stock.write_quorum", "2")];
        of_reports(&zones.map(|zone| {
            let mut report = Report::default();
            report.status.zones.own = zone.parse().ok();
            report.contact = Some(Contact { address: format!("{host}:8100"), process: 0 });
            report
                .settings
                .extend(usual.iter().chain(settings).map(|&(key, value)| (key.into(), value.into())));
            report
        }))
    }

    #[test]
    fn deliberate_settings_get_no_hint() {
        let (zones, none) = (["eu-1a", "eu-1b", "eu-1c"], [""; 3]);
        let (all, gathered) = (("stock.write_quorum", "3"), ("cluster.leaders", "gathered"));
        assert_eq!(hints(zones, "10.0.0.1", &[("cluster.replace_lost_after_s", "0")]), [""; 0]);
        assert_eq!(hints(zones, "127.0.0.1", &[gathered, all, ("stock.protocol", "paxos")]), [""; 0]);
        assert_eq!(
            hints(none, "10.0.0.1", &[gathered, all, ("cluster.replace_lost_after_s", "60")]),
            [""; 0]
        );
    }

    #[test]
    fn each_slip_is_named() {
        let of = |setting| hints(["a", "b", "c"], "10.0.0.1", &[setting]);
        let lines = [
            hints(["eu-west-1a", "EU_West_1a", "eu-west-1b"], "10.0.0.1", &[]),
            of(("cluster.replicas", "4")),
            of(("stock.write_quorum", "3")),
            of(("cluster.leaders", "gathered")),
            of(("cluster.replace_lost_after_s", "1")),
        ];
        expect![[r"
            the zones EU_West_1a and eu-west-1a count as different zones: if they are one, spell it alike
            4 replicas survive no more failures than 3, and a move can depend on one zone
            `stock.write_quorum` is 3 of 3, so sales can stop with the loss of one zone
            `cluster.leaders` is gathered, which is for pods on one machine, but these pods have zones
            `cluster.replace_lost_after_s` is 1: a disk that is not mounted is given up before anyone notices"]]
        .assert_eq(&lines.concat().join("\n"));
    }
}
