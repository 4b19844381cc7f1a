//! A pod's simulated disk: a log and tables, of which a crash may lose the newest writes.
//!
//! A commit writes a log record, and then the tables of one store after another. Each store is durable before
//! the next begins. A log record with `sync` makes the whole log durable. A power failure may lose any suffix
//! of the unsynced records.
//!
//! A background write to the tables is visible at once, but any crash may undo it, store by store. A store
//! clears shards in a separate write after its records, which is visible only once it is durable.
//!
//! A staged copy is a table like any other, until a switch moves it to its shard or the pod starts again.
//!
//! Each lookup also asserts that the filter of stored keys knows the key that was found.

use crate::filter::Filter;
use bytes::Bytes;
use kassa_node::{CLEAR, Commit, SWITCH};
use kassa_protocols::ids::{Module, Shard};
use kassa_protocols::tables;
use kassa_shop::ledger;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::{Arc, Mutex, MutexGuard};

type Table = BTreeMap<Bytes, Bytes>;
type Changes = Vec<(Shard, tables::Change)>;

/// The log is truncated in multiples of this many records, so a restarting node also finds obsolete records.
const CUT_TOGETHER: u64 = 8;

/// After this many steps of a commit, its log record is written and synced, but no table is written yet.
pub const LOGGED: usize = 2;

/// A shared handle to a disk. The simulator writes through one clone, and the node reads through another.
#[derive(Clone, Default)]
pub struct Disk(Arc<Mutex<Contents>>);

#[derive(Clone, Default)]
struct Contents {
    log: BTreeMap<u64, Bytes>,
    /// How many of the newest log records are not durable yet.
    unsynced: usize,
    tables: BTreeMap<Shard, Table>,
    filter: Filter,
    /// The commit whose tables are not durable yet, and its writes.
    writing: Option<(u64, Vec<Unsynced>)>,
    /// Whether the disk is corrupt, which the pod detects at its next start.
    rotten: bool,
    /// The most bytes that staged copies may take, if the disk is short of room.
    room_bytes: Option<usize>,
    is_merging: bool,
}

/// A write to the tables that is not durable yet. `if_kept` is applied when the write becomes durable, and
/// `if_lost` undoes the write after a crash.
#[derive(Clone)]
struct Unsynced {
    if_kept: Changes,
    if_lost: Changes,
}

/// The writes of a commit to the tables, in order. Each is atomic.
fn writes(commit: &Commit) -> impl Iterator<Item = Changes> {
    let stores = commit.tables.iter().map(|(_, changes)| changes.iter().cloned());
    let parts = stores.map(|changes| changes.partition(|(_, change)| *change != CLEAR));
    parts.flat_map(<[Changes; 2]>::from).filter(|changes| !changes.is_empty())
}

impl Contents {
    fn begin_write(&mut self, changes: Changes) -> Unsynced {
        let tables = self.tables.iter();
        self.filter.renew(tables.flat_map(|(shard, table)| table.keys().map(|key| (*shard, key))));
        if changes[0].1 == CLEAR {
            Unsynced { if_kept: changes, if_lost: Vec::new() }
        } else {
            Unsynced { if_kept: Vec::new(), if_lost: self.change(&changes) }
        }
    }

    /// Makes the first `kept` pending writes durable, and undoes the rest. Returns the position of their
    /// commit.
    fn end_writes(&mut self, kept: usize) -> Option<u64> {
        let (position, writes) = self.writing.take()?;
        for (no, write) in writes.iter().enumerate() {
            self.change(if no < kept { &write.if_kept } else { &write.if_lost });
        }
        Some(position)
    }

    /// Applies `changes`, and returns the changes that undo them. Clearing and switching cannot be undone.
    fn change(&mut self, changes: &[(Shard, tables::Change)]) -> Changes {
        let mut undo = Vec::new();
        for (shard, change) in changes {
            if *change == SWITCH {
                let staged = self.tables.remove(shard).expect("a switch follows records of the staged copy");
                self.tables.insert(shard.unstaged(), staged);
                continue;
            }
            if let (key, Some(_)) = change {
                self.filter.insert(*shard, key);
            }
            let table = self.tables.entry(*shard).or_default();
            let mut note = |key, old| undo.push((*shard, (key, old)));
            match change {
                _ if *change == CLEAR => table.clear(),
                (key, Some(value)) => note(key.clone(), table.insert(key.clone(), value.clone())),
                (key, None) => note(key.clone(), table.remove(key)),
            }
        }
        undo
    }
}

impl Disk {
    fn stores(&self) -> MutexGuard<'_, Contents> {
        self.0.lock().expect("no panic under it")
    }

    /// An independent copy of this disk.
    pub fn copy(&self) -> Self {
        Self(Arc::new(Mutex::new(self.stores().clone())))
    }

    /// Replaces this disk's log with the log of `older`, and keeps the tables.
    pub fn take_log_of(&self, older: &Self) {
        self.stores().log = older.stores().log.clone();
    }

    pub fn handle(&self) -> Arc<dyn tables::Disk> {
        Arc::new(self.clone())
    }

    /// Writes one commit, durably if it asks for that.
    pub fn apply(&self, commit: &Commit) {
        self.apply_partly(commit, usize::MAX);
    }

    /// The number of steps in which `commit` is written. A crash may come between any two steps.
    pub fn steps(commit: &Commit) -> usize {
        LOGGED + writes(commit).count()
    }

    /// Carries out only the first `steps` steps of a commit, as if a crash had interrupted it.
    pub fn apply_partly(&self, commit: &Commit, steps: usize) {
        let mut stores = self.stores();
        if steps > 0 {
            let switches = commit.tables.iter().flat_map(|(_, changes)| changes).any(|(_, it)| *it == SWITCH);
            assert!(!(switches && commit.in_background), "a switch is written in the background");
            if !commit.tables.is_empty() {
                stores.end_writes(usize::MAX);
            }
            let last = stores.log.last_key_value().map(|(last, _)| *last);
            assert!(
                last.is_none_or(|last| last < commit.position),
                "the log goes back to {}",
                commit.position
            );
            stores.log.insert(commit.position, commit.record.clone());
            stores.unsynced += 1;
            if let Some(below) = commit.cut_below {
                stores.log = stores.log.split_off(&(below - below % CUT_TOGETHER));
            }
        }
        if steps >= LOGGED && commit.sync {
            stores.unsynced = 0;
        }
        let writes = writes(commit).take(steps.saturating_sub(LOGGED));
        let writes: Vec<_> = writes.map(|changes| stores.begin_write(changes)).collect();
        if !writes.is_empty() {
            stores.writing = Some((commit.position, writes));
            if !commit.in_background {
                stores.end_writes(usize::MAX);
            }
        }
    }

    /// Makes the tables durable that are being written. Gives the position of their commit.
    pub fn finish_tables(&self) -> Option<u64> {
        self.stores().end_writes(usize::MAX)
    }

    /// Simulates a process crash: only a random prefix of the pending table writes survives.
    pub fn interrupt_tables(&self, rng: &mut ChaCha8Rng) {
        let mut stores = self.stores();
        let writes = stores.writing.as_ref().map_or(0, |(_, writes)| writes.len());
        stores.end_writes(rng.random_range(0..=writes));
    }

    /// Simulates a process crash that loses all pending table writes.
    pub fn lose_tables(&self) {
        self.stores().end_writes(0);
    }

    /// Writes records of a shard's table.
    pub fn write(&self, shard: Shard, changes: Vec<tables::Change>) {
        self.stores().change(&changes.into_iter().map(|change| (shard, change)).collect::<Vec<_>>());
    }

    /// Power fails: of the log records that are not durable, some prefix survives.
    pub fn crash(&self, rng: &mut ChaCha8Rng) {
        let mut stores = self.stores();
        let kept = rng.random_range(0..=stores.unsynced);
        for _ in kept..stores.unsynced {
            stores.log.pop_last();
        }
        stores.unsynced = 0;
    }

    /// Makes everything on the disk durable, as a starting pod does when it syncs the files that it reads.
    pub fn sync(&self) {
        self.stores().unsynced = 0;
        self.finish_tables();
    }

    /// Drops the staged copies, which last only as long as the process that has written them.
    pub fn forget_staged(&self) {
        self.stores().tables.retain(|shard, _| !shard.is_staged());
    }

    /// Limits the room for staged copies.
    pub fn set_room(&self, bytes: Option<usize>) {
        self.stores().room_bytes = bytes;
    }

    pub fn set_merging(&self, is_merging: bool) {
        self.stores().is_merging = is_merging;
    }

    pub fn staged_bytes(&self) -> usize {
        let stores = self.stores();
        let staged = stores.tables.iter().filter(|(shard, _)| shard.is_staged()).flat_map(|(_, table)| table);
        staged.map(|(key, value)| key.len() + value.len()).sum()
    }

    pub fn rot(&self) {
        self.stores().rotten = true;
    }

    /// Whether the disk passes the check for corruption at a pod's start.
    pub fn is_whole(&self) -> bool {
        !self.stores().rotten
    }

    /// The log records, oldest first, as a start feeds them back.
    pub fn records(&self) -> impl Iterator<Item = (u64, Bytes)> {
        self.stores().log.clone().into_iter()
    }

    /// The size of the log and all tables. The ledger is left out, because it is meant to grow.
    pub fn bytes(&self) -> usize {
        let stores = self.stores();
        let records = stores
            .tables
            .values()
            .flatten()
            .filter(|(key, _)| key[0] != ledger::PAGES)
            .map(|(key, value)| key.len() + value.len());
        stores.log.values().map(Bytes::len).sum::<usize>() + records.sum::<usize>()
    }
}

impl tables::Disk for Disk {
    fn get(&self, shard: Shard, key: &[u8]) -> Option<Bytes> {
        let value = self.stores().tables.get(&shard)?.get(key).cloned()?;
        let is_known = self.stores().filter.may_contain(shard, key);
        assert!(is_known, "the filter has forgotten a key of {shard}");
        Some(value)
    }

    fn scan(&self, shard: Shard, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<(Bytes, Bytes)> {
        let stores = self.stores();
        let Some(table) = stores.tables.get(&shard) else {
            return Vec::new();
        };
        let start = match after {
            Some(after) if after >= prefix => Bound::Excluded(after),
            Some(_) | None => Bound::Included(prefix),
        };
        table
            .range::<[u8], _>((start, Bound::Unbounded))
            .take_while(|(key, _)| key.starts_with(prefix))
            .take(limit)
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    }

    fn spare_bytes(&self, _shard: Shard) -> u64 {
        let room_bytes = self.stores().room_bytes;
        room_bytes.map_or(u64::MAX, |room| room.saturating_sub(self.staged_bytes()) as u64)
    }

    fn is_merging(&self, _shard: Shard) -> bool {
        self.stores().is_merging
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_protocols::tables::Disk as _;
    use rand::SeedableRng;
    use std::collections::BTreeSet;

    const ITEM: Shard = Shard::new(Module::Stock, 1);

    fn put(position: u64, sync: bool) -> Commit {
        Commit {
            position,
            record: Bytes::from_static(b"r"),
            sync,
            tables: Vec::new(),
            in_background: false,
            cut_below: None,
        }
    }

    fn write(position: u64, key: &'static str, value: &'static str) -> Commit {
        let tables = vec![(Module::Stock, vec![(ITEM, (key.into(), Some(value.into())))])];
        Commit { tables, ..put(position, true) }
    }

    fn log(disk: &Disk) -> Vec<u64> {
        disk.records().map(|(position, _)| position).collect()
    }

    #[test]
    fn a_crash_keeps_what_is_durable_and_a_prefix_of_the_rest() {
        let mut seen = [false; 4];
        for seed in 0..64 {
            let disk = Disk::default();
            disk.apply(&put(1, true));
            (2..5).for_each(|position| disk.apply(&put(position, false)));
            disk.crash(&mut ChaCha8Rng::seed_from_u64(seed));
            let newest = log(&disk).len();
            assert_eq!(log(&disk), (1..=newest as u64).collect::<Vec<_>>());
            seen[newest - 1] = true;
            disk.apply(&put(newest as u64 + 1, true));
        }
        assert_eq!(seen, [true; 4], "some prefix never happened");
    }

    #[test]
    fn a_commit_is_left_step_by_step() {
        let disk = Disk::default();
        (1..20).for_each(|position| disk.apply(&put(position, true)));
        let commit = write(20, "a", "1");
        disk.copy().apply_partly(&commit, 0);
        disk.apply_partly(&commit, LOGGED);
        assert_eq!(disk.get(ITEM, b"a"), None);
        assert_eq!(log(&disk).len(), 20);
        disk.apply(&Commit { position: 21, cut_below: Some(20), ..commit });
        assert_eq!(disk.get(ITEM, b"a").as_deref(), Some(&b"1"[..]));
        assert_eq!(log(&disk), (16..=21).collect::<Vec<_>>());
    }

    #[test]
    fn a_shard_is_cleared_after_the_records_of_its_store() {
        let other = Shard::new(Module::Stock, 2);
        let changes = vec![(ITEM, CLEAR), (other, ("a".into(), Some("2".into())))];
        let commit = Commit { tables: vec![(Module::Stock, changes)], in_background: true, ..put(2, true) };
        let crashed = (0..64).map(|seed| {
            let disk = Disk::default();
            let found = || [ITEM, other].map(|shard| disk.get(shard, b"a").is_some());
            disk.apply(&write(1, "a", "1"));
            disk.apply(&commit);
            assert_eq!(found(), [true, true]);
            disk.interrupt_tables(&mut ChaCha8Rng::seed_from_u64(seed));
            found()
        });
        assert_eq!(crashed.collect::<BTreeSet<_>>(), [[true, false], [true, true], [false, true]].into());
    }

    #[test]
    #[should_panic(expected = "goes back to 1")]
    fn a_log_that_goes_back_is_noticed() {
        let disk = Disk::default();
        disk.apply(&put(1, true));
        disk.apply(&put(1, true));
    }

    #[test]
    fn scans_a_prefix_in_order() {
        let disk = Disk::default();
        for (position, key) in (1..).zip(["b1", "a", "b3", "b2", "c"]) {
            disk.apply(&write(position, key, "v"));
        }
        let keys = |after: Option<&[u8]>, limit| -> Vec<Bytes> {
            disk.scan(ITEM, b"b", after, limit).into_iter().map(|(key, _)| key).collect()
        };
        assert_eq!(keys(None, 9), ["b1", "b2", "b3"]);
        assert_eq!(keys(Some(b"b1"), 1), ["b2"]);
        assert_eq!(keys(Some(b"a"), 9), ["b1", "b2", "b3"]);
        assert!(keys(Some(b"b3"), 9).is_empty());
    }
}
