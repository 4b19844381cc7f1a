//! Reads the ledger of a running cluster, over the operators' port of any pod that answers.
//!
//! The first pod that answers decides which cluster is read. From then on, each new connection first asks its pod for the
//! cluster's id, so that no result mixes two clusters.

mod pod;

use crate::operate;
use crate::status;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use kassa_books::backup::{self, levels};
use kassa_books::cut::Cut;
use kassa_books::spill::Scratch;
use kassa_books::{Cluster, Error};
use kassa_contract::ledger::{LedgerAnswer, LedgerOp, LedgerTime, Origin};
use kassa_contract::level::Level;
use kassa_protocols::ids::Shard;
use kassa_terminal::fail;
use pod::{Cause, ORIGIN, Pod, PodFailure, silence};
use serde::de::DeserializeOwned;
use std::cell::Cell;
use std::collections::{BTreeSet, VecDeque};
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;

/// Once a pod has sent no byte for this long, the next pod is asked too. The last run of `kassa backup --follow` has only 20 s.
const SILENT_AFTER: Duration = Duration::from_secs(2);
/// The same for [`Remote::reconnect`], which that last run needs twice. Its answer is too small to burden a slow link.
const SILENT_AT_RECONNECT_AFTER: Duration = Duration::from_millis(500);
/// How long a request is retried, across all pods.
const CLUSTER_WAIT: Duration = Duration::from_secs(40);
const PAUSE: Duration = Duration::from_millis(50);
/// The most concurrent requests. A pod's port for operators takes only 64 connections, and monitoring needs some of them.
const CONNECTIONS_MAX: usize = 8;

/// A client of a running cluster, through which the audit, the reports and the backup of [`kassa_books`] read the ledger.
pub struct Remote {
    pods: Vec<Pod>,
    /// The pod that answered last.
    current: Cell<usize>,
    permits: Semaphore,
    /// The cluster's id and settings. `origin.shards` is 0 until a pod has answered.
    pub origin: Origin,
}

impl Remote {
    /// # Errors
    /// If no pod answers, or the cluster has no ledger.
    pub async fn connect(cluster: &operate::Cluster) -> anyhow::Result<Self> {
        let remote = Self::new(cluster, Origin::default())?;
        Ok(Self { origin: remote.post(ORIGIN).await.map_err(failure)?, ..remote })
    }

    /// Connects a running backup anew to the cluster that has this `id`.
    ///
    /// # Errors
    /// [`backup::Error::Refused`] if every pod belongs to another cluster. Otherwise as for [`Self::connect`].
    pub async fn reconnect(cluster: &operate::Cluster, id: &str) -> backup::Result<Self> {
        let remote = Self::new(cluster, Origin { cluster: id.to_owned(), ..Origin::default() })
            .map_err(|error| Error::Unavailable(format!("{error:#}")))?;
        match remote.post_to_any(ORIGIN, SILENT_AT_RECONNECT_AFTER).await {
            Ok(origin) => Ok(Self { origin, ..remote }),
            Err(PodFailure { cause: Cause::OtherCluster, why }) => Err(backup::Error::Refused(format!(
                "{why}\nname a new place: a restored cluster needs one too"
            ))),
            Err(PodFailure { why, .. }) => Err(Error::Unavailable(why).into()),
        }
    }

    fn new(cluster: &operate::Cluster, origin: Origin) -> anyhow::Result<Self> {
        let pods = cluster.pods()?.into_iter().map(Pod::new).collect();
        Ok(Self { pods, current: Cell::new(0), permits: Semaphore::new(CONNECTIONS_MAX), origin })
    }

    /// Tells the cluster that a backup has everything up to this time.
    pub async fn note_backup(&self, time: LedgerTime) -> kassa_books::Result<()> {
        self.post(&format!("/ledger/backed-up/{}", time.0)).await
    }

    /// How far the time of new entries is ahead of the pods' clocks.
    ///
    /// # Errors
    /// If no pod tells.
    pub async fn ledger_ahead_s(&self) -> kassa_books::Result<u64> {
        let (before, rest) = self.pods.split_at(self.current.get());
        for pod in rest.iter().chain(before) {
            let reply = pod.target.get("/report/0", CLUSTER_WAIT).await;
            if let Some(seconds) = reply.ok().and_then(|reply| reply.field("ledger_ahead_s").parse().ok()) {
                return Ok(seconds);
            }
        }
        Err(Error::Unavailable(
            "no pod says whether the ledger's time is right: repeat the command".to_owned(),
        ))
    }

    async fn post<T: DeserializeOwned>(&self, path: &str) -> kassa_books::Result<T> {
        self.post_to_any(path, SILENT_AFTER).await.map_err(|failure| Error::Unavailable(failure.why))
    }

    /// Asks one pod after the other, and begins again while the failures may be temporary.
    ///
    /// A silent pod holds up no other. Its request stays open while the others are asked, and the first good answer counts.
    /// Each request of the ledger's routes may be carried out twice.
    ///
    /// A pod is not silent while any of its answers is arriving. On a slow link, a second request would only take the first
    /// one's bandwidth.
    async fn post_to_any<T: DeserializeOwned>(
        &self,
        path: &str,
        silent_after: Duration,
    ) -> Result<T, PodFailure> {
        let (_permit, until) = (self.permits.acquire().await, Instant::now() + CLUSTER_WAIT);
        let cluster = Some(self.origin.cluster.as_str()).filter(|id| !id.is_empty());
        let mut to_ask: VecDeque<_> = (0..self.pods.len()).collect();
        to_ask.rotate_left(self.current.get());
        let (mut answers, mut awaited) = (FuturesUnordered::new(), BTreeSet::new());
        let mut failures = Vec::<(usize, PodFailure)>::new();
        loop {
            if let Some(at) = to_ask.pop_front() {
                awaited.insert(at);
                answers.push(async move { (at, self.pods[at].post(path, cluster).await) });
            } else if let Some(worst) = failures.iter().map(|(_, failure)| failure).max_by_key(|it| it.cause)
            {
                if self.may_pass(worst.cause) && Instant::now() < until {
                    tokio::time::sleep(PAUSE).await;
                    to_ask.extend(failures.drain(..).map(|(at, _)| at));
                    continue;
                } else if awaited.is_empty() {
                    return Err(self.explain(worst, &failures).await);
                }
            }
            let since = Instant::now();
            let heard_at = || awaited.iter().map(|&at| self.pods[at].heard_at()).fold(since, Instant::max);
            let (at, answer) = tokio::select! {
                answer = answers.next() => answer.expect("there is a pod, and its request is open or has failed"),
                () = silence(silent_after, heard_at) => continue,
            };
            awaited.remove(&at);
            match answer {
                Ok(answer) => {
                    self.current.set(at);
                    return Ok(answer);
                }
                Err(failure) => failures.push((at, failure)),
            }
        }
    }

    /// Whether a failure may be temporary. A pod that has never answered may just as well have a wrong URL.
    const fn may_pass(&self, cause: Cause) -> bool {
        match cause {
            Cause::Transient(_) => true,
            Cause::NoAnswer => self.origin.shards > 0,
            Cause::OtherCluster | Cause::Final(_) => false,
        }
    }

    /// Adds to the `worst` of all `failures` what the pods wait for, and which of them belong to another cluster.
    async fn explain(&self, worst: &PodFailure, failures: &[(usize, PodFailure)]) -> PodFailure {
        let transient = failures.iter().filter(|(_, failure)| matches!(failure.cause, Cause::Transient(_)));
        let waiting: Vec<_> = transient.map(|(at, _)| self.pods[*at].target.clone()).collect();
        let mut lines = vec![status::why_none_is_ready(&waiting).await.unwrap_or_else(|| worst.why.clone())];
        let others = failures.iter().map(|(_, failure)| failure).filter(|failure| *failure != worst);
        lines.extend(others.filter(|it| it.cause == Cause::OtherCluster).map(|it| it.why.clone()));
        PodFailure { cause: worst.cause, why: lines.join("\n") }
    }
}

impl Cluster for Remote {
    fn shards(&self) -> u16 {
        self.origin.shards
    }

    async fn ask(&self, shard: Shard, op: LedgerOp) -> kassa_books::Result<LedgerAnswer> {
        let question = postcard::to_vec(&(shard, op)).expect("a question serializes");
        self.post(&format!("/ledger/ask/{}", hex::encode(question))).await
    }

    async fn pause(&self) {
        tokio::time::sleep(PAUSE).await;
    }

    async fn cut(&self) -> kassa_books::Result<Cut> {
        self.post("/ledger/cut").await
    }

    async fn level(&self) -> kassa_books::Result<Level> {
        Ok(levels::level_at(&self.post(ORIGIN).await?, LedgerTime(0)))
    }

    fn scratch(&self) -> Scratch {
        temporary_scratch()
    }
}

/// Temporary disk space in `TMPDIR`, for sorting more data than fits in memory.
#[must_use]
pub fn temporary_scratch() -> Scratch {
    scratch_in(&std::env::temp_dir(), "set TMPDIR to a writable directory on a disk with more room")
}

/// Temporary disk space in `dir`, for sorting more data than fits in memory.
///
/// The files have no names, so they vanish even if the process is killed. `advice` is appended to the message of any IO
/// error.
#[must_use]
pub fn scratch_in(dir: &Path, advice: &'static str) -> Scratch {
    let (dir, shown) = (dir.to_owned(), dir.display().to_string());
    Scratch::new(
        move || tempfile::tempfile_in(&dir),
        move |error| format!("cannot use a temporary file in {shown}: {error}\n{advice}"),
    )
}

pub fn failure(error: Error) -> fail::Failure {
    fail::impossible(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_books::spill::Sorter;

    #[test]
    fn temporary_files_have_no_names_and_a_bad_directory_is_named() {
        let dir = tempfile::tempdir().unwrap();
        let sort = |dir: &Path| {
            let mut sorter = Sorter::new(&scratch_in(dir, "choose another").with_buffer(0));
            [2_u8, 1].iter().for_each(|n| sorter.push(n, n));
            sorter.finish()
        };
        let sorted = sort(dir.path()).unwrap();
        assert_eq!(dir.path().read_dir().unwrap().count(), 0);
        assert!(sorted.eq([Ok(1), Ok(2)]));
        let error = sort(&dir.path().join("missing")).err().unwrap().to_string();
        assert!(error.contains("missing: No such file") && error.ends_with("choose another"), "{error}");
    }
}
