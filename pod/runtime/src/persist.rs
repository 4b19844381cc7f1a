//! Writes a *commit* to the disk: the log record of one round of the event loop, and any changes to the tables. A running pod
//! writes its stores only here.
//!
//! The event loop writes a small log record to a fast disk itself. In all other cases, a background thread (the log's thread)
//! writes the record while the loop goes on. A second background thread writes the tables, one store after the other.

mod log;

use super::clock::span;
use super::faults::SlowDisk;
use super::stores::{JOURNAL, Stores, Tables, number};
use crate::failpoint::hit_in;
use crossbeam_channel::{Receiver, Select, Sender, bounded};
use kassa_contract::status::Cost;
use kassa_node::counts::Histogram;
use kassa_node::log::STORES;
use kassa_node::{CLEAR, Commit, SWITCH};
use kassa_storage::CommitError;
use log::{Append, Appended, LogWriter, RecentSyncs};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// A log record of this size is synced in the background even on a fast disk. A round that logs so much takes a millisecond or
/// more, so waking two threads adds little to its cost.
const LARGE_RECORD_BYTES: usize = 4 << 10;

/// How long the write to each store took.
type Written = Result<Vec<(&'static str, Duration)>, CommitError>;

/// What has ended [`Writer::sleep`].
pub(crate) enum Woken<T> {
    Deadline,
    Log,
    /// An event has arrived in the inbox. `None` if the inbox was closed instead.
    Inbox(Option<T>),
}

pub struct Writer {
    log: LogWriter,
    /// `queued` is the position of the newest log record that was handed to the background thread. `logged` is the position of
    /// the newest record that is known to be written.
    queued: u64,
    logged: u64,
    recent_syncs: RecentSyncs,
    tables: Arc<Tables>,
    /// The log position of the commit whose changes are being written to the tables, if any.
    writing: Option<u64>,
    begin: Sender<()>,
    ended: Receiver<Written>,
    thread: JoinHandle<()>,
    written: Cost,
    /// The durations of synced writes, by store.
    pub syncs: BTreeMap<&'static str, Histogram>,
}

impl Writer {
    /// # Errors
    /// If a thread cannot be started.
    pub fn start(Stores { log, tables, .. }: Stores, disk: SlowDisk) -> std::io::Result<Self> {
        let ((begin, begun), (end, ended)) = (bounded(1), bounded(1));
        let thread = std::thread::Builder::new().name("kassa-tables".to_owned()).spawn({
            let (tables, disk) = (Arc::clone(&tables), disk.clone());
            move || while begun.recv().is_ok() && end.send(write_pending(&tables, &disk)).is_ok() {}
        })?;
        let log = LogWriter::start(log, disk)?;
        let (queued, logged, recent_syncs, written, syncs) = Default::default();
        Ok(Self {
            log,
            queued,
            logged,
            recent_syncs,
            tables,
            writing: None,
            begin,
            ended,
            thread,
            written,
            syncs,
        })
    }

    /// Writes a round's changes, and waits until its log record and all earlier ones are written. Also waits for its changes to
    /// the tables, unless `commit.in_background` is set.
    ///
    /// # Errors
    /// If the disk fails. The caller stops the process at once.
    pub fn persist(&mut self, commit: Commit) -> Result<(), CommitError> {
        self.count(&commit);
        let Commit { position, record, sync, mut tables, in_background, cut_below } = commit;
        if !tables.is_empty() {
            self.wait()?;
        }
        let record = Append { position, record, cut_below, sync };
        if self.is_logging() {
            self.enqueue(record);
            self.wait_for_log()?;
        } else {
            self.note(self.log.append(record)?);
        }
        if !tables.is_empty() {
            for (_, changes) in &mut tables {
                changes.sort();
                // Keep one change for each key. A key appears twice if one commit both expires an idempotency key and installs it
                // from a snapshot. The deletion sorts first and wins.
                changes.dedup_by(|(shard, (key, _)), (of, (before, _))| shard == of && key == before);
            }
            *self.tables.pending.write() = tables;
            self.writing = Some(position);
            self.begin.send(()).expect("a panic has ended the process");
            if !in_background {
                self.wait()?;
            }
        }
        Ok(())
    }

    /// Whether the round's log record should be synced in the background ([`Self::begin`]) instead of blocking the event loop
    /// ([`Self::persist`]).
    ///
    /// While the log's thread is busy, small records go there too. Otherwise the loop would wait for the earlier sync after all.
    pub(crate) fn is_worth_overlapping(&self, commit: Option<&Commit>) -> bool {
        let is_large = commit.is_some_and(|commit| commit.record.len() >= LARGE_RECORD_BYTES);
        is_large || self.is_logging() || self.has_slow_syncs()
    }

    pub(crate) fn has_slow_syncs(&self) -> bool {
        self.recent_syncs.are_worth_overlapping()
    }

    /// Starts writing the commit's log record in the background. The commit must have no changes to the tables.
    /// [`Self::poll_log`] says when the record is written.
    pub(crate) fn begin(&mut self, commit: Commit) {
        self.count(&commit);
        let Commit { position, record, sync, tables, cut_below, .. } = commit;
        assert!(tables.is_empty(), "the loop waits for the log record of a checkpoint");
        self.enqueue(Append { position, record, cut_below, sync });
    }

    fn enqueue(&mut self, record: Append) {
        self.queued = record.position;
        self.log.enqueue(record);
    }

    /// Whether any log record was handed to the background thread, and is not yet known to be written.
    pub(crate) const fn is_logging(&self) -> bool {
        self.queued > self.logged
    }

    /// Returns the position up to which all commits are written, without waiting.
    pub(crate) fn poll_log(&mut self) -> Result<u64, CommitError> {
        while self.is_logging()
            && let Ok(result) = self.log.results.try_recv()
        {
            self.note(result?);
        }
        Ok(self.logged)
    }

    /// Waits until the log's thread has written all its records.
    pub(crate) fn wait_for_log(&mut self) -> Result<(), CommitError> {
        while self.is_logging() {
            self.note(self.log.next_result()?);
        }
        Ok(())
    }

    /// Sleeps until the log's thread ends a write, `inbox` has an event, or the `deadline` comes.
    pub(crate) fn sleep<T>(
        &mut self,
        inbox: Option<&Receiver<T>>,
        deadline: Instant,
    ) -> Result<Woken<T>, CommitError> {
        // Use `Select`, because `recv_deadline` yields the processor before it sleeps. On a busy machine, a thread that yields
        // loses its time slice, and a new event cannot wake it early.
        let mut select = Select::new();
        let inbox = inbox.map(|inbox| (select.recv(inbox), inbox));
        if self.is_logging() {
            select.recv(&self.log.results);
        }
        let Ok(ready) = select.select_deadline(deadline) else { return Ok(Woken::Deadline) };
        if let Some((_, inbox)) = inbox.filter(|(index, _)| *index == ready.index()) {
            return Ok(Woken::Inbox(ready.recv(inbox).ok()));
        }
        let appended = ready.recv(&self.log.results).expect("a panic has ended the process")?;
        self.note(appended);
        Ok(Woken::Log)
    }

    fn note(&mut self, Appended { position, synced_in }: Appended) {
        self.logged = position;
        if let Some(took) = synced_in {
            self.written.fsyncs += 1;
            self.syncs.entry(JOURNAL).or_default().record(span(took));
            self.recent_syncs.record(took);
        }
    }

    /// Checks, without waiting, whether a background write to the tables has finished. If so, returns the log position of the
    /// commit that it wrote.
    ///
    /// # Errors
    /// If the disk has failed. The caller stops the process at once.
    pub fn poll(&mut self) -> Result<Option<u64>, CommitError> {
        if self.ended.is_empty() { Ok(None) } else { self.wait() }
    }

    fn wait(&mut self) -> Result<Option<u64>, CommitError> {
        if self.writing.is_some() {
            for (store, took) in self.ended.recv().expect("a panic has ended the process")? {
                self.syncs.entry(store).or_default().record(span(took));
            }
            self.tables.pending.write().clear();
        }
        Ok(self.writing.take())
    }

    /// Waits for the log records and the tables that are being written.
    pub fn close(mut self) {
        if let Err(error) = self.wait_for_log().and_then(|()| self.wait()) {
            kassa_terminal::exit::fail_stop(&error.to_string());
        }
        self.log.close();
        drop(self.begin);
        self.thread.join().expect("a panic has ended the process");
    }

    fn count(&mut self, commit: &Commit) {
        self.written.fsyncs += commit.tables.len() as u64;
        self.written.written_bytes += commit.record.len() as u64;
        for (_, (key, value)) in commit.tables.iter().flat_map(|(_, changes)| changes) {
            self.written.table_writes += 1;
            self.written.written_bytes += (key.len() + value.as_ref().map_or(0, |value| value.len())) as u64;
        }
    }

    /// What the stores have written and read since the pod started.
    #[must_use]
    pub fn cost(&self) -> Cost {
        let mut cost = self.written;
        for lookups in STORES.map(|module| &self.tables.of(module).lookups) {
            cost.filtered_lookups += lookups.filtered.load(Relaxed);
            cost.table_lookups += lookups.found.load(Relaxed) + lookups.not_found.load(Relaxed);
            cost.empty_table_lookups += lookups.not_found.load(Relaxed);
        }
        cost
    }
}

fn write_pending(tables: &Tables, disk: &SlowDisk) -> Written {
    let mut times = Vec::new();
    for (module, changes) in tables.pending.read().iter() {
        hit_in(module, "before-checkpoint");
        let began = Instant::now();
        disk.delay();
        let store = tables.of(*module);
        let with =
            |special| changes.iter().filter(move |(_, change)| *change == special).map(|(shard, _)| *shard);
        let cleared: Vec<u16> = with(CLEAR).map(number).collect();
        let switched: Vec<u16> = with(SWITCH).map(|staged| number(staged.unstaged())).collect();
        for of_shard in changes.chunk_by(|(one, _), (other, _)| one == other) {
            if let [(shard, change), ..] = of_shard
                && shard.is_staged()
                && *change != CLEAR
            {
                store.stage(number(shard.unstaged()))?;
            }
        }
        let changes = changes.iter().filter(|(_, (key, _))| !key.is_empty());
        let changes = changes.map(|(shard, (key, value))| (number(*shard), &key[..], value.as_deref()));
        if switched.is_empty() {
            store.commit(changes, true)?
        } else {
            store.commit_and_switch(changes, &switched)?
        }
        // Delete the `cleared` shards only now, after the write above has recorded a newer log position in the store. Somebody
        // may later combine a copy of this store with an older log that still needs those shards. The newer position then lets
        // the starting pod detect the mismatch.
        if !cleared.is_empty() {
            store.clear(&cleared)?;
        }
        times.push((module.name(), began.elapsed()));
        hit_in(module, "after-checkpoint");
    }
    Ok(times)
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use kassa_protocols::ids::{Module, PodId, Shard};
    use kassa_protocols::tables::Disk;
    use std::assert_matches;
    use std::path::Path;

    const USERS: Shard = Shard::new(Module::Payment, 3);

    fn open(directory: &Path) -> Stores {
        Stores::open(directory, PodId(0), false, Duration::from_secs(60)).unwrap()
    }

    fn changes(shard: Shard, changes: &[(&'static str, Option<&'static str>)]) -> kassa_node::Tables {
        let changes = changes.iter().map(|(key, value)| (shard, (Bytes::from(*key), value.map(Bytes::from))));
        vec![(kassa_node::store_of(shard.module), changes.collect())]
    }

    fn commit(position: u64, tables: kassa_node::Tables, in_background: bool) -> Commit {
        Commit {
            position,
            record: "record".into(),
            sync: true,
            tables,
            in_background,
            cut_below: Some(position - 1),
        }
    }

    #[test]
    fn a_commit_reaches_the_log_and_its_stores() {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = Writer::start(open(directory.path()), SlowDisk::default()).unwrap();
        let shards = [Shard::new(Module::Order, 3), USERS, Shard::CLUSTER];
        for (position, shard) in (1..).zip(shards) {
            let tables = changes(shard, &[("key", Some(shard.module.name())), ("a", None)]);
            writer.persist(commit(position, tables, position != 2)).unwrap();
            assert_eq!(writer.writing.is_some(), position != 2);
            assert_eq!(writer.tables.get(shard, b"key").unwrap(), shard.module.name());
        }
        writer.close();
        let Stores { records, tables, .. } = open(directory.path());
        assert!(records.iter().map(|(position, _)| *position).eq([2, 3]));
        for shard in shards {
            assert_eq!(tables.get(shard, b"key").unwrap(), shard.module.name());
        }
    }

    #[test]
    fn commits_of_both_threads_reach_the_log_in_order() {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = Writer::start(open(directory.path()), SlowDisk::default()).unwrap();
        for position in 1..=29 {
            let commit =
                Commit { cut_below: None, sync: position % 3 > 0, ..commit(position, Vec::new(), true) };
            if position % 10 < 2 {
                writer.persist(commit).unwrap();
                assert_eq!(writer.poll_log().unwrap(), position);
            } else {
                writer.begin(commit);
            }
        }
        writer.close();
        assert!(open(directory.path()).records.iter().map(|(position, _)| *position).eq(1..=29));
    }

    #[test]
    fn a_fast_disk_overlaps_a_large_record_and_the_rounds_during_its_sync() {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = Writer::start(open(directory.path()), SlowDisk::default()).unwrap();
        let small = commit(2, Vec::new(), true);
        let large = Commit { record: vec![0; LARGE_RECORD_BYTES].into(), ..commit(1, Vec::new(), true) };
        assert!(!writer.is_worth_overlapping(Some(&small)) && !writer.is_worth_overlapping(None));
        assert!(writer.is_worth_overlapping(Some(&large)));
        writer.begin(large);
        assert!(writer.is_worth_overlapping(Some(&small)) && writer.is_worth_overlapping(None));
        writer.close();
    }

    #[test]
    fn a_failure_on_the_thread_of_the_log_keeps_the_tables_unwritten() {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = Writer::start(open(directory.path()), SlowDisk::default()).unwrap();
        writer.begin(commit(7, Vec::new(), true));
        let failed = writer.persist(commit(8, changes(USERS, &[("key", Some(""))]), false));
        assert_matches!(failed, Err(CommitError::Position { got: 7, .. }));
        assert_eq!((writer.logged, writer.tables.get(USERS, b"key")), (0, None));
    }

    #[test]
    fn a_cleared_shard_has_only_later_records() {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = Writer::start(open(directory.path()), SlowDisk::default()).unwrap();
        let commits = [
            changes(Shard::CLUSTER, &[("other", Some(""))]),
            changes(USERS, &[("old", Some(""))]),
            vec![(Module::Payment, vec![(USERS, CLEAR)])],
            changes(USERS, &[("new", Some(""))]),
        ];
        for (position, tables) in (1..).zip(commits) {
            writer.persist(commit(position, tables, true)).unwrap();
        }
        writer.close();
        let tables = open(directory.path()).tables;
        assert_eq!(tables.scan(USERS, &[], None, 9), [("new".into(), Bytes::new())]);
        assert!(tables.get(Shard::CLUSTER, b"other").is_some());
    }

    #[test]
    fn a_staged_copy_replaces_its_shard_only_with_the_switch() {
        for shard in [USERS, Shard::CLUSTER] {
            let directory = tempfile::tempdir().unwrap();
            let write = |first_position, commits: Vec<kassa_node::Tables>| {
                let mut writer = Writer::start(open(directory.path()), SlowDisk::default()).unwrap();
                for (position, tables) in (first_position..).zip(commits) {
                    writer.persist(commit(position, tables, false)).unwrap();
                }
                writer.close();
                let records = open(directory.path()).tables.scan(shard, &[], None, 9);
                records.into_iter().map(|(key, _)| key).collect::<Vec<_>>()
            };
            let put = |shard, key| changes(shard, &[(key, Some(""))]);
            assert_eq!(write(1, vec![put(shard, "old"), put(shard.staged(), "interrupted")]), ["old"]);
            let (store, staged) = (kassa_node::store_of(shard.module), shard.staged());
            let mut last = put(staged, "last");
            last[0].1.push((staged, SWITCH));
            let commits = vec![
                put(staged, "abandoned"),
                vec![(store, vec![(staged, CLEAR)])],
                put(staged, "first"),
                last,
            ];
            assert_eq!(write(3, commits), ["first", "last"]);
        }
    }

    #[test]
    fn reads_see_what_is_being_written() {
        let directory = tempfile::tempdir().unwrap();
        let tables = open(directory.path()).tables;
        *tables.pending.write() =
            changes(USERS, &["b1", "b2", "b3", "b4", "c"].map(|key| (key, Some("old"))));
        write_pending(&tables, &SlowDisk::default()).unwrap();
        let new = Some("new");
        *tables.pending.write() =
            changes(USERS, &[("a", new), ("b1", None), ("b2", new), ("b5", new), ("d", new)]);
        let read = || {
            let scans = [None, Some(&b"a"[..]), Some(b"b2")]
                .map(|after| [1, 2, 9].map(|n| tables.scan(USERS, b"b", after, n)));
            (scans, [b"b1", b"b2", b"b3"].map(|key| tables.get(USERS, key)), tables.get(Shard::CLUSTER, b"a"))
        };
        let before = read();
        write_pending(&tables, &SlowDisk::default()).unwrap();
        tables.pending.write().clear();
        assert_eq!(before, read());
    }
}
