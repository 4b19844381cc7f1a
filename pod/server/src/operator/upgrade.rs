//! Raises the cluster level.
//!
//! The steps travel between pods as JSON, in the same way as requests for reports and traces. That is safe with mixed builds,
//! because a pod ignores a JSON request that it does not know.
//!
//! 1. Every pod reports the highest level that it supports. A pod that does not answer blocks the upgrade.
//! 2. Every pod marks its disk with the new level. An older build neither opens a marked disk nor connects to a marked pod.
//! 3. The leader of the cluster group appends the level to its log, unless a pod with an unmarked disk has joined meanwhile.
//!
//! Each step can be repeated, so an upgrade that was interrupted is finished by asking again.

use super::cluster::Cluster;
use super::report::{Report, silent};
use kassa_api::problem::{Code, Problem};
use kassa_api::v1::Pod;
use kassa_books::Cluster as _;
use kassa_contract::level::Level;
use kassa_contract::status::Status;
use kassa_protocols::ids::PodId;
use kassa_runtime::failpoint;
use std::fmt;
use std::time::{Duration, Instant};

/// How long to wait for all pods to learn the new level. Meanwhile the request to raise the level is repeated every
/// `RAISE_AGAIN_AFTER`.
const RAISED_WITHIN: Duration = Duration::from_secs(5);
const RAISE_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// The statuses of all pods that answered, for deciding whether the cluster's level can be raised.
#[derive(Debug)]
pub struct Survey<'a> {
    statuses: Vec<&'a Status>,
}

/// Why the cluster cannot go to a level yet.
#[derive(Debug, PartialEq, Eq)]
pub struct NotReady {
    level: Level,
    /// One sentence for each pod that blocks the upgrade.
    pods: Vec<String>,
    /// Whether an earlier attempt has already recorded the new level on some pod's disk.
    has_begun: bool,
}

impl<'a> Survey<'a> {
    #[must_use]
    pub fn of(reports: &'a [Report]) -> Self {
        Self { statuses: reports.iter().map(|report| &report.status).collect() }
    }

    /// The cluster's level.
    #[must_use]
    pub fn level(&self) -> Level {
        self.statuses.iter().map(|status| status.level).max().unwrap_or_default()
    }

    /// The level to raise the cluster to: the highest that all pods support. If the cluster is already there, returns the
    /// highest level that any pod or this program supports, so that `check` can name the pods that are too old. Returns `None`
    /// if there is no higher level.
    #[must_use]
    pub fn next(&self) -> Option<Level> {
        let supported = || self.statuses.iter().map(|status| status.build.level_max);
        let candidates = [supported().min(), supported().chain([Level::HIGHEST]).max()];
        candidates.into_iter().flatten().find(|level| *level > self.level())
    }

    /// Checks that every pod is ready for the cluster to be raised to `level`.
    ///
    /// # Errors
    /// If a pod is silent, or runs a build that does not support `level`.
    pub fn check(&self, level: Level) -> Result<(), NotReady> {
        let old = self.statuses.iter().filter(|status| status.build.level_max < level);
        let old = old.map(|status| format!("pod {} runs kassa {}", status.pod, status.build));
        let silent = silent(&self.statuses).into_iter().map(|pod| format!("pod {pod} does not answer"));
        let pods: Vec<String> = old.chain(silent).collect();
        let has_begun = self.statuses.iter().any(|status| status.disk_level >= level);
        if pods.is_empty() { Ok(()) } else { Err(NotReady { level, pods, has_begun }) }
    }
}

impl fmt::Display for NotReady {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "not every pod is ready for level {}: {}", self.level, self.pods.join("; "))?;
        f.write_str(if self.has_begun {
            "an upgrade has begun, so no pod can go back: start every pod with the new build, and repeat `kassa upgrade`"
        } else {
            "nothing was changed: start every pod with the new build, and repeat `kassa upgrade`"
        })
    }
}

/// Takes the cluster to `level`, and waits until all pods know.
///
/// # Errors
/// If a pod is not ready, or a step has no answer in time.
pub async fn raise(cluster: &Cluster, level: Level) -> Result<(), Problem> {
    let reports = cluster.reports(0).await;
    let survey = Survey::of(&reports);
    if survey.level() >= level {
        return if level < Level::LEDGER {
            Ok(())
        } else {
            begin_ledgers(cluster, Instant::now() + RAISED_WITHIN).await
        };
    }
    if reports.is_empty() {
        return Err(Problem::new(Code::Unavailable, "no pod has reported its build in time"));
    }
    survey.check(level).map_err(|why| Problem::new(Code::NotUpgraded, why.to_string()))?;
    failpoint::hit("upgrade.surveyed");

    let pods: Vec<PodId> = reports.iter().map(|report| PodId(report.status.pod)).collect();
    let marked = cluster.mark(&pods, level).await;
    if let Some(pod) = pods.iter().find(|pod| !marked.contains_key(pod)) {
        return Err(unfinished(&format!("pod {} has not confirmed that its disk is marked", pod.0)));
    }
    failpoint::hit("upgrade.marked");

    let until = Instant::now() + RAISED_WITHIN;
    while !cluster.raise(level, &marked).await {
        if Instant::now() >= until {
            return Err(unfinished(&format!("not every pod has learned of level {level} in time")));
        }
        tokio::time::sleep(RAISE_AGAIN_AFTER).await;
    }
    begin_ledgers(cluster, until).await
}

/// Makes every shard start its ledger right after the upgrade, since a cluster at level 1 keeps none. A shard would otherwise
/// start its ledger only with its next change. Asking for a cut (the state of all ledgers at one time) starts them all, and the
/// cut itself is discarded.
async fn begin_ledgers(cluster: &Cluster, until: Instant) -> Result<(), Problem> {
    loop {
        match Pod::new(&cluster.sources.handle, RAISED_WITHIN) {
            Ok(pod) => return pod.cut().await.map(drop).map_err(|why| unfinished(&why.to_string())),
            Err(problem) if problem.code == Code::NotSupported => return Ok(()),
            Err(_) if Instant::now() >= until => {
                return Err(unfinished("this pod has not learned the level in time"));
            }
            Err(_) => tokio::time::sleep(RAISE_AGAIN_AFTER).await,
        }
    }
}

fn unfinished(why: &str) -> Problem {
    Problem::new(Code::OutcomeUnknown, format!("{why}: repeat `kassa upgrade`, which finishes the work"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;
    use kassa_contract::level::Build;
    use kassa_contract::status::PlanStatus;

    /// Builds the reports of a three-pod cluster at `level`. `supported[n]` is the highest level that pod n supports. Pods
    /// without an entry do not answer.
    fn reports(level: u8, supported: &[u8]) -> Vec<Report> {
        let report = |(pod, &level_max)| {
            let build =
                Build { version: "1.2.3".to_owned(), commit: "abc".to_owned(), level_max: Level(level_max) };
            let plan = PlanStatus { pods: 3, ..PlanStatus::default() };
            let status = Status { pod, build, plan, level: Level(level), ..Status::default() };
            Report { status, ..Report::default() }
        };
        (0..).zip(supported).map(report).collect()
    }

    #[test]
    fn the_next_level_is_the_highest_that_all_pods_support() {
        let next = |level, supported: &[u8]| Survey::of(&reports(level, supported)).next().map(|it| it.0);
        assert_eq!(next(1, &[2, 9, 2]), Some(2));
        assert_eq!(next(1, &[1, 1, 1]), Some(Level::HIGHEST.0));
        assert_eq!(next(8, &[8, 9, 8]), Some(9));
        assert_eq!(next(9, &[9, 9, 9]), None);
    }

    #[test]
    fn old_and_silent_pods_are_named() {
        assert_eq!(Survey::of(&reports(1, &[2, 2, 2])).check(Level(2)), Ok(()));
        expect![[r"
            not every pod is ready for level 2: pod 1 runs kassa 1.2.3 (commit abc, highest cluster level 1); pod 2 does not answer
            nothing was changed: start every pod with the new build, and repeat `kassa upgrade`"]]
        .assert_eq(&Survey::of(&reports(1, &[2, 1])).check(Level(2)).unwrap_err().to_string());
    }
}
