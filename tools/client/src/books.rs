//! Reads the ledger of a running cluster, over the operators' port of any pod that answers.

use crate::Target;
use crate::http::{Connection, Reply, Request, is_transient};
use crate::operate;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use kassa_books::backup::levels;
use kassa_books::cut::Cut;
use kassa_books::spill::Scratch;
use kassa_books::{Cluster, Error};
use kassa_contract::ledger::{LedgerAnswer, LedgerOp, LedgerTime, Origin};
use kassa_contract::level::Level;
use kassa_protocols::ids::Shard;
use kassa_terminal::fail;
use serde::de::DeserializeOwned;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;

/// The time-out of one request to one pod.
const POD_WAIT: Duration = Duration::from_secs(25);
/// After this time without an answer, the next pod is asked too. The last run of `kassa backup --follow` has only 20 s.
const SLOW_AFTER: Duration = Duration::from_secs(2);
/// The same for the first request, which a pod answers from memory. `--follow` makes it anew for each run.
const SLOW_TO_CONNECT_AFTER: Duration = Duration::from_millis(500);
/// How long a request is retried, across all pods.
const CLUSTER_WAIT: Duration = Duration::from_secs(40);
const PAUSE: Duration = Duration::from_millis(50);
/// The most concurrent requests. A pod's port for operators takes only 64 connections, and monitoring needs some of them.
const CONNECTIONS_MAX: usize = 8;

/// The HTTP status, if the pod has answered, and the message.
type PodFailure = (Option<u16>, String);

/// A client of a running cluster, through which the audit, the reports and the backup of [`kassa_books`] read the ledger.
pub struct Remote {
    pods: Vec<Target>,
    /// The pod that answered last.
    current: Cell<usize>,
    idle: RefCell<Vec<(usize, Connection)>>,
    permits: Semaphore,
    /// The cluster's id and settings. `origin.shards` is 0 until a pod has answered.
    pub origin: Origin,
}

impl Remote {
    /// # Errors
    /// If no pod answers, or the cluster has no ledger.
    pub async fn connect(cluster: &operate::Cluster) -> anyhow::Result<Self> {
        let (pods, permits) = (cluster.pods()?, Semaphore::new(CONNECTIONS_MAX));
        let remote = Self {
            pods,
            current: Cell::new(0),
            idle: RefCell::default(),
            permits,
            origin: Origin::default(),
        };
        Ok(Self { origin: remote.post("/ledger/origin").await.map_err(failure)?, ..remote })
    }

    /// Tells the cluster that a backup has everything up to this time.
    pub async fn note_backup(&self, time: LedgerTime) -> kassa_books::Result<()> {
        self.post(&format!("/ledger/backed-up/{}", time.0)).await
    }

    /// Asks one pod after the other, and begins again while the failures may be temporary.
    ///
    /// A slow pod holds up no other. Its request stays open while the others are asked, and the first good answer counts.
    /// Each request of the ledger's routes may be carried out twice.
    async fn post<T: DeserializeOwned>(&self, path: &str) -> kassa_books::Result<T> {
        let (_permit, until) = (self.permits.acquire().await, Instant::now() + CLUSTER_WAIT);
        let is_connected = self.origin.shards > 0;
        let slow_after = if is_connected { SLOW_AFTER } else { SLOW_TO_CONNECT_AFTER };
        let mut to_ask: VecDeque<_> = (0..self.pods.len()).collect();
        to_ask.rotate_left(self.current.get());
        let (mut open, mut failures) = (FuturesUnordered::new(), Vec::<(usize, PodFailure)>::new());
        loop {
            // An error that a pod has sent is more informative than a failed connection.
            let worst =
                failures.iter().max_by_key(|(_, (status, _))| (status.is_some_and(is_transient), *status));
            if let Some(at) = to_ask.pop_front() {
                open.push(async move { (at, self.post_to(at, path).await) });
            } else if let Some((_, (status, why))) = worst {
                if status.map_or(is_connected, is_transient) && Instant::now() < until {
                    tokio::time::sleep(PAUSE).await;
                    to_ask.extend(failures.drain(..).map(|(at, _)| at));
                    continue;
                } else if open.is_empty() {
                    return Err(Error::Unavailable(why.clone()));
                }
            }
            match tokio::time::timeout(slow_after, open.next()).await {
                Ok(Some((_, Ok(answer)))) => return Ok(answer),
                Ok(Some((at, Err(failure)))) => failures.push((at, failure)),
                Ok(None) => unreachable!("there is a pod, and its request is open or has failed"),
                Err(_slow) => {}
            }
        }
    }

    /// Asks one pod once.
    async fn post_to<T: DeserializeOwned>(&self, at: usize, path: &str) -> Result<T, PodFailure> {
        let (pod, idle) = (&self.pods[at], self.idle.borrow_mut().pop_if(|(of, _)| *of == at));
        let mut connection = idle.map_or_else(|| Connection::new(pod), |(_, connection)| connection);
        let answer = connection.send(&Request::new("POST", path), POD_WAIT).await;
        let (status, body) =
            answer.map_err(|why| (None, why.explain(&pod.url(), "name a pod that runs with --url")))?;
        let failed = |why: &str| (Some(status), format!("{}: {why}", pod.url()));
        let value = match status {
            200 => postcard::from_bytes(&body)
                .map_err(|_| failed("its answer is not understood: use a kassa of its release")),
            404 => Err(failed(
                "it has no ledger: name the operators' port of a pod, and upgrade pods that are older than this kassa",
            )),
            _ => Err(failed(&Reply::new(status, &body).detail())),
        }?;
        self.current.set(at);
        self.idle.borrow_mut().retain(|(of, _)| *of == at);
        self.idle.borrow_mut().push((at, connection));
        Ok(value)
    }
}

impl Cluster for Remote {
    fn shards(&self) -> u16 {
        self.origin.shards
    }

    async fn ask(&self, shard: Shard, op: LedgerOp) -> kassa_books::Result<LedgerAnswer> {
        let question = postcard::to_allocvec(&(shard, op)).expect("a question serializes");
        self.post(&format!("/ledger/ask/{}", hex::encode(question))).await
    }

    async fn pause(&self) {
        tokio::time::sleep(PAUSE).await;
    }

    async fn cut(&self) -> kassa_books::Result<Cut> {
        self.post("/ledger/cut").await
    }

    async fn level(&self) -> kassa_books::Result<Level> {
        Ok(levels::level_at(&self.post("/ledger/origin").await?, LedgerTime(0)))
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
