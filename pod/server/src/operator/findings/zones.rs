//! Tells operators where the pods are, and whether the cluster would survive the loss of a zone.

use super::kind::{Finding, Kind};
use crate::operator::report::planner;
use kassa_contract::level::Level;
use kassa_contract::status::Status;
use kassa_contract::zone::{Zone, ZoneStatus};
use std::collections::{BTreeMap, BTreeSet};

/// Up to this size, every pod holds every shard, so zones cannot improve the placement.
const PODS_WITHOUT_CHOICE: u8 = 3;

/// The reasons why the loss of one zone may stop sales. Empty in a cluster without zones.
#[must_use]
pub fn findings(statuses: &[&Status]) -> Vec<Finding> {
    let Some(Status { zones, plan, .. }) = planner(statuses).filter(|it| it.level >= Level::ZONES) else {
        return Vec::new();
    };
    let (with_zone, without_zone): (Vec<&Status>, Vec<&Status>) =
        statuses.iter().filter(|it| it.pod < plan.pods).partition(|it| it.zones.own.is_some());
    if with_zone.is_empty() && zones.pods.is_empty() {
        return Vec::new();
    }
    let missing = list("pod", without_zone.iter().map(|it| it.pod))
        .map(|pods| Kind::ZoneMissing.found(format!("only some pods have a zone: it is not set on {pods}")));
    let unrecorded = with_zone.iter().filter(|it| it.zones.own.as_ref() != zones.pods.get(&it.pod));
    let unrecorded = list("pod", unrecorded.map(|it| it.pod))
        .map(|pods| Kind::ZonesPending.found(format!("the cluster has not yet recorded the zone of {pods}")));
    [critical(zones), missing, unrecorded].into_iter().flatten().collect()
}

fn critical(zones: &ZoneStatus) -> Option<Finding> {
    let any = if zones.critical.len() > 1 { "any of the " } else { "" };
    let what = format!("the loss of {any}{} would stop sales", list("zone", &zones.critical)?);
    Some(if zones.can_spread {
        Kind::ZonesPending.found(format!("{what}, until replicas have moved"))
    } else {
        Kind::ZoneCritical.found(what)
    })
}

/// Whether all of `pods` are in one zone, without which sales go on.
pub(super) fn can_spare(statuses: &[&Status], pods: &BTreeSet<u8>) -> bool {
    let Some(Status { zones, .. }) = planner(statuses) else { return false };
    let Some(zone) = pods.first().and_then(|pod| zones.pods.get(pod)) else { return false };
    !zones.critical.contains(zone) && pods.iter().all(|pod| zones.pods.get(pod) == Some(zone))
}

/// Says that the placement ignores zones, where an operator may expect otherwise. That is no fault of the cluster.
#[must_use]
pub fn hint(statuses: &[&Status]) -> Option<String> {
    let Status { level, plan, .. } = planner(statuses)?;
    if statuses.iter().any(|it| it.zones.own.is_some()) {
        return (*level < Level::ZONES)
            .then(|| format!("`cluster.zone` has no effect yet: it needs cluster level {}", Level::ZONES));
    }
    (plan.pods > PODS_WITHOUT_CHOICE).then(|| {
        "the cluster knows no zones: if several pods can fail together, give them the same `cluster.zone`"
            .to_owned()
    })
}

/// One line that lists each zone with its pods. `None` in a cluster without zones.
#[must_use]
pub fn layout(statuses: &[&Status]) -> Option<String> {
    let mut by_zone: BTreeMap<&Zone, Vec<u8>> = BTreeMap::new();
    for (&pod, zone) in &planner(statuses)?.zones.pods {
        by_zone.entry(zone).or_default().push(pod);
    }
    let zones =
        by_zone.iter().filter_map(|(zone, pods)| Some(format!("zone {zone} has {}", list("pod", pods)?)));
    zones.reduce(|line, zone| format!("{line}; {zone}"))
}

/// Names things of one kind, as in "pod 1" or "pods 1, 4". `None` if there are none.
fn list(noun: &str, names: impl IntoIterator<Item: ToString>) -> Option<String> {
    let names: Vec<String> = names.into_iter().map(|name| name.to_string()).collect();
    match names.as_slice() {
        [] => None,
        [name] => Some(format!("{noun} {name}")),
        [_, _, ..] => Some(format!("{noun}s {}", names.join(", "))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;
    use kassa_contract::status::PlanStatus;
    use kassa_protocols::collect::CollectTree;

    /// Each letter is a zone, and a space stands for none.
    fn zones(letters: &str) -> impl Iterator<Item = Option<Zone>> {
        letters.chars().map(|letter| letter.to_string().parse().ok())
    }

    /// A cluster with one pod for each letter, which has recorded their zones.
    fn cluster(letters: &str) -> Vec<Status> {
        let pods: BTreeMap<u8, Zone> =
            (0..).zip(zones(letters)).filter_map(|(pod, zone)| Some((pod, zone?))).collect_tree();
        let status = |(pod, own)| Status {
            pod,
            level: Level::ZONES,
            plan: PlanStatus { pods: letters.len().try_into().unwrap(), ..PlanStatus::default() },
            zones: ZoneStatus { own, pods: pods.clone(), ..ZoneStatus::default() },
            ..Status::default()
        };
        (0..).zip(zones(letters)).map(status).collect()
    }

    /// The findings and the hint, after `change` has edited the status of the pod that plans.
    fn diagnose(letters: &str, change: fn(&mut Status)) -> String {
        let mut pods = cluster(letters);
        change(&mut pods[0]);
        let statuses: Vec<&Status> = pods.iter().collect();
        let found = findings(&statuses).into_iter().map(|it| format!("{:?}: {}", it.kind, it.what));
        found.chain(hint(&statuses)).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn a_safe_cluster_gets_no_warning() {
        assert_eq!(diagnose("   ", |_| ()), "");
        assert_eq!(diagnose("abca", |_| ()), "");
        assert_eq!(diagnose("abc ", |it| it.plan.pods = 3), "", "the pod without a zone leaves");
    }

    #[test]
    fn each_risk_is_named() {
        let lines = [
            diagnose("aba", |it| it.zones.critical = zones("a").flatten().collect()),
            diagnose("abcabc", |it| {
                (it.zones.critical, it.zones.can_spread) = (zones("ac").flatten().collect(), true)
            }),
            diagnose("a c ", |_| ()),
            diagnose("abc", |it| it.zones.own = "b".parse().ok()),
            diagnose("    ", |_| ()),
            diagnose("ab ", |it| it.level = Level(3)),
        ];
        expect![[r"
            ZoneCritical: the loss of zone a would stop sales
            ZonesPending: the loss of any of the zones a, c would stop sales, until replicas have moved
            ZoneMissing: only some pods have a zone: it is not set on pods 1, 3
            ZonesPending: the cluster has not yet recorded the zone of pod 0
            the cluster knows no zones: if several pods can fail together, give them the same `cluster.zone`
            `cluster.zone` has no effect yet: it needs cluster level 4"]]
        .assert_eq(&lines.join("\n"));
    }

    #[test]
    fn the_layout_includes_pods_that_do_not_answer() {
        assert_eq!(layout(&[&cluster("aba")[0]]).unwrap(), "zone a has pods 0, 2; zone b has pod 1");
        assert_eq!(layout(&[&cluster("   ")[0]]), None);
    }
}
