//! The console's summary of a cluster, built from the pods' reports. `pod/console/src/types.ts` has the same types.

use super::builds::{self, Builds};
use super::findings::{self, Finding};
use super::report::{
    Disk, HISTORY_S, Report, Sales, is_awaited, is_cut_off, is_heard, last_backup, planner, silent,
};
use super::sizes::Sizes;
use kassa_contract::status::{Move, Status};
use kassa_contract::zone::{Zone, ZoneStatus};
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Debug, Serialize)]
pub struct Overview {
    findings: Vec<Finding>,
    builds: Builds,
    backup: Option<String>,
    pods: Vec<Pod>,
    /// The zone of each pod that has one, including pods that are down.
    zones: BTreeMap<u8, Zone>,
    /// The zones whose loss would stop sales.
    critical_zones: Vec<Zone>,
    /// The number of pods that should hold data.
    wanted: u8,
    /// Why the console refuses to raise that number, if it does.
    why_not_larger: Option<String>,
    #[serde(flatten)]
    sizes: Sizes,
    left_to_move: u16,
    moves: Vec<Move>,
}

#[derive(Debug, Serialize)]
struct Pod {
    pod: u8,
    state: &'static str,
    /// `None` if the pod does not answer.
    figures: Option<PodDetails>,
}

#[derive(Debug, Serialize)]
struct PodDetails {
    /// Each shard's name, and the role of this pod's replica.
    shards: Vec<(String, &'static str)>,
    build: String,
    drained: bool,
    lag: u64,
    disk: Disk,
    memory_bytes: u64,
}

impl Overview {
    pub fn new(reports: &[Report]) -> Self {
        let statuses: Vec<&Status> = reports.iter().map(|report| &report.status).collect();
        let plan = planner(&statuses).map(|status| status.plan.clone()).unwrap_or_default();
        let ZoneStatus { pods: zones, critical: critical_zones, .. } =
            planner(&statuses).map(|status| status.zones.clone()).unwrap_or_default();
        let answering = reports.iter().map(|report @ Report { status, .. }| {
            let state = if is_cut_off(&statuses, report) { "cut off" } else { status.state(&plan) };
            Pod { pod: status.pod, state, figures: Some(PodDetails::new(report)) }
        });
        let silent = silent(&statuses).into_iter().map(|pod| {
            let is_empty =
                statuses.iter().flat_map(|status| &status.waiting).any(|waiting| waiting.pod == pod);
            let state = match is_heard(&statuses, pod) {
                false if is_empty => "empty disk",
                _ if is_awaited(&statuses, pod) => "awaited",
                true => "late",
                false => "down",
            };
            Pod { pod, state, figures: None }
        });
        let mut pods: Vec<Pod> = answering.chain(silent).collect();
        pods.sort_by_key(|it| it.pod);
        let left_to_move = plan.left_to_move.unwrap_or(plan.moving);
        Self {
            findings: findings::of_reports(reports),
            builds: Builds::of(&statuses),
            backup: last_backup(reports),
            pods,
            zones,
            critical_zones,
            wanted: plan.pods,
            why_not_larger: reports.first().and_then(|report| crate::loss::why_not_larger(&report.settings)),
            sizes: Sizes::of(reports),
            left_to_move,
            moves: plan.moves,
        }
    }

    /// The next overview. If no pod answers, only this one knows which pods there are.
    pub fn followed_by(self, reports: &[Report]) -> Self {
        let next = Self::new(reports);
        if !reports.is_empty() {
            return next;
        }
        let pods = self.pods.into_iter().map(|Pod { pod, .. }| Pod { pod, state: "down", figures: None });
        Self { pods: pods.collect(), zones: self.zones, wanted: self.wanted, ..next }
    }
}

impl PodDetails {
    fn new(Report { status, lag, disk, memory, .. }: &Report) -> Self {
        let shards = status.shards.iter().filter(|shard| shard.module != "cluster").map(|shard| {
            let role = match shard.leader {
                Some(leader) if leader == status.pod => "leads",
                _ if !shard.replicas.contains(&status.pod) => "moves",
                Some(_) if !shard.behind => "follows",
                _ => "lags",
            };
            (format!("{}/{}", shard.module, shard.shard), role)
        });
        Self {
            shards: shards.collect(),
            build: builds::name(&status.build),
            drained: status.drained,
            lag: *lag,
            disk: disk.clone(),
            memory_bytes: memory.used,
        }
    }
}

/// One point of the console's charts: the second since 1970, the number of checkouts by outcome, their p50 and p99 latency
/// in microseconds, and whether the counts of a pod that may have sold are missing.
pub type Point = (u64, [u64; 5], [Option<u64>; 2], bool);

/// Sales by second and pod. A pod's sales stay in the history after the pod dies.
#[derive(Debug, Default)]
pub struct History(BTreeMap<(u64, u8), Sales>);

impl History {
    pub fn add(&mut self, now_s: u64, reports: &[Report]) {
        for report in reports {
            self.0.extend(
                report.sales.iter().map(|(&second, sales)| ((second, report.status.pod), sales.clone())),
            );
        }
        self.0 = self.0.split_off(&(now_s.saturating_sub(HISTORY_S), 0));
    }

    /// Returns one chart point for each second from `since_s` on, summed over all pods. Seconds that no pod has told are left out.
    pub fn points(&self, since_s: u64) -> Vec<Point> {
        let mut sums: BTreeMap<u64, Sales> = BTreeMap::new();
        for (&(second, _), sales) in self.0.range((since_s, 0)..) {
            let sum = sums.entry(second).or_default();
            sum.outcomes = std::array::from_fn(|at| sum.outcomes[at] + sales.outcomes[at]);
            sum.took.add(&sales.took);
            sum.coordinators.extend(&sales.coordinators);
        }
        let point = |(second, Sales { outcomes, took, coordinators })| {
            // A pod without payment shards names no coordinators, and cannot tell alone that nothing was sold.
            let lacks_counts = coordinators.is_empty()
                || coordinators.into_iter().any(|pod| !self.0.contains_key(&(second, pod)));
            (second, outcomes, [50, 99].map(|p| took.percentile(p)), lacks_counts)
        };
        sums.into_iter().map(point).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_counts_once_for_each_pod_until_it_is_too_old() {
        let report = |pod, sold| {
            let sales =
                Sales { outcomes: [sold, 0, 0, 0, 0], coordinators: [0, 1].into(), ..Sales::default() };
            let sales = [(10, sales)].into();
            Report { status: Status { pod, ..Status::default() }, sales, ..Report::default() }
        };
        let mut history = History::default();
        history.add(10, &[report(0, 5), report(1, 7)]);
        history.add(11, &[report(0, 5)]);
        assert_eq!(history.points(0), [(10, [12, 0, 0, 0, 0], [None, None], false)]);
        history.add(11 + HISTORY_S, &[]);
        assert_eq!(history.points(0), []);
    }

    #[test]
    fn a_second_lacks_counts_until_each_of_its_coordinators_has_told_it() {
        let report = |pod, second| {
            let sales = [(second, Sales { coordinators: [0].into(), ..Sales::default() })].into();
            Report { status: Status { pod, ..Status::default() }, sales, ..Report::default() }
        };
        let lacks = |history: &History| history.points(0).iter().map(|point| point.3).collect::<Vec<_>>();
        let mut history = History::default();
        // Pod 1 does not tell second 10, but has sold nothing.
        history.add(11, &[report(0, 10), report(1, 11)]);
        assert_eq!(lacks(&history), [false, true]);
        history.add(12, &[report(0, 11)]);
        assert_eq!(lacks(&history), [false, false]);
    }
}
