//! Appends records to the pod's log, either on the caller's thread or on the log's own thread.
//!
//! The log's thread takes all waiting records, appends them, and syncs once. Only one thread uses the log at a time, and nothing
//! is appended during a sync. So each record can state exactly which earlier records were already synced. A starting pod needs
//! that to judge an unreadable record: a crash may leave an unsynced record incomplete, but an unreadable synced record means
//! damage.

use crate::failpoint::hit;
use crate::faults::SlowDisk;
use bytes::Bytes;
use crossbeam_channel::{Receiver, Sender, unbounded};
use kassa_storage::{CommitError, Log};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// If syncs take at least this long, the log is synced in the background, while the event loop runs further rounds. A faster sync
/// is not worth waking two threads.
const WORTH_OVERLAPPING: Duration = Duration::from_micros(750);
/// One sync of this duration is enough to move the next one to the background, since the disk may have just become slow.
const SLOW_SYNC: Duration = Duration::from_millis(20);
/// The disk's speed is estimated from the fastest of this many recent syncs. The fastest is used because on a busy machine, most
/// measurements also include a wait for a processor.
const SYNCS_JUDGED: usize = 32;

/// The arguments of [`Log::append`].
pub struct Append {
    pub position: u64,
    pub record: Bytes,
    pub cut_below: Option<u64>,
    pub sync: bool,
}

/// A finished write of one or more records.
pub struct Appended {
    /// The position of the last record.
    pub position: u64,
    /// How long the write took, if it was synced.
    pub synced_in: Option<Duration>,
}

pub struct LogWriter {
    log: Arc<Mutex<Log>>,
    disk: SlowDisk,
    /// Carries records to the log's thread. The channel can be unbounded, since the node limits how many rounds may wait for the
    /// disk.
    queue: Sender<Append>,
    /// The results of the log's thread, in order.
    pub results: Receiver<Result<Appended, CommitError>>,
    thread: JoinHandle<()>,
}

impl LogWriter {
    pub fn start(log: Log, disk: SlowDisk) -> std::io::Result<Self> {
        let log = Arc::new(Mutex::new(log));
        let ((queue, queued), (report, results)) = (unbounded(), unbounded());
        let thread = std::thread::Builder::new().name("kassa-log".to_owned()).spawn({
            let (log, disk, mut batch) = (Arc::clone(&log), disk.clone(), Vec::new());
            move || {
                while let Some(first) = receive(&queued) {
                    batch.push(first);
                    batch.extend(queued.try_iter());
                    let result = append_all(&mut log.lock(), &disk, &batch);
                    // An error means that the writer was dropped.
                    let _ = report.send(result);
                    batch.clear();
                }
            }
        })?;
        Ok(Self { log, disk, queue, results, thread })
    }

    /// Appends a record on the caller's thread. The caller must first wait for the results of all queued records.
    pub fn append(&self, record: Append) -> Result<Appended, CommitError> {
        append_all(&mut self.log.lock(), &self.disk, &[record])
    }

    /// Hands a record to the log's thread.
    pub fn enqueue(&self, record: Append) {
        self.queue.send(record).expect("a panic has ended the process");
    }

    /// Waits for the next result of the log's thread.
    pub fn next_result(&self) -> Result<Appended, CommitError> {
        receive(&self.results).expect("a panic has ended the process")
    }

    pub fn close(self) {
        drop(self.queue);
        self.thread.join().expect("a panic has ended the process");
    }
}

/// Waits for the next item. `Receiver::recv` would yield the processor before it sleeps. On a busy machine, a thread
/// that yields loses its time slice, and a new item cannot wake it early.
fn receive<T>(channel: &Receiver<T>) -> Option<T> {
    let mut select = crossbeam_channel::Select::new();
    select.recv(channel);
    select.select().recv(channel).ok()
}

/// Appends the records, and then syncs them all if any of them needs a sync.
fn append_all(log: &mut Log, disk: &SlowDisk, batch: &[Append]) -> Result<Appended, CommitError> {
    let last = batch.last().expect("a batch has a record").position;
    let sync = batch.iter().any(|record| record.sync);
    hit("log.before");
    let began = Instant::now();
    if sync {
        disk.delay();
    }
    for Append { position, record, cut_below, .. } in batch {
        log.append(*position, record, *cut_below, sync && *position == last)?;
    }
    hit("log.after");
    Ok(Appended { position: last, synced_in: sync.then(|| began.elapsed()) })
}

/// The durations of the log's latest syncs.
#[derive(Default)]
pub struct RecentSyncs(VecDeque<Duration>);

impl RecentSyncs {
    pub fn record(&mut self, took: Duration) {
        if self.0.len() == SYNCS_JUDGED {
            self.0.pop_front();
        }
        self.0.push_back(took);
    }

    pub fn are_worth_overlapping(&self) -> bool {
        self.0.back().is_some_and(|latest| *latest >= SLOW_SYNC)
            || self.0.iter().min().is_some_and(|fastest| *fastest >= WORTH_OVERLAPPING)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_judged_by_its_fastest_recent_sync() {
        let mut recent = RecentSyncs::default();
        let mut after = |count, micros| {
            (0..count).for_each(|_| recent.record(Duration::from_micros(micros)));
            recent.are_worth_overlapping()
        };
        assert!(!after(1, 200));
        assert!(!after(SYNCS_JUDGED - 1, 2_000), "a fast disk on a busy machine");
        assert!(after(1, 2_000));
        assert!(!after(1, 200));
        assert!(after(1, 100_000), "a disk that has just become slow");
        assert!(!after(1, 200));
    }
}
