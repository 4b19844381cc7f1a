//! Finds the table files that hold *garbage*: records of generations that were cleared, replaced or abandoned.

use super::tree::Tree;
use crate::generations::Durable;
use crate::record::Prefix;
use fjall::{AbstractTree, UserKey};
use lsm_tree::Table;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A purge begins once no generation has changed for this long. Shards often leave or arrive in a series, and a file that they
/// share is then rewritten only once.
const PURGE_AFTER: Duration = Duration::from_secs(if cfg!(debug_assertions) { 1 } else { 15 });
/// A purge begins at the latest this long after the first change of such a series.
const PURGE_AFTER_MAX: Duration = Duration::from_secs(60);

pub struct Garbage {
    generations: Arc<Durable>,
    /// The value of [`Durable::changes`] at the last look.
    changes: u64,
    /// When the first and the last change were seen whose garbage may still be on the disk.
    changed: Option<(Instant, Instant)>,
    /// For each file that has been searched, the key of the first record with each prefix.
    first_keys: BTreeMap<u64, Vec<UserKey>>,
}

/// A table file that holds garbage.
pub struct Found {
    pub level: usize,
    pub bytes: u64,
    /// The key of one of its records that is garbage.
    pub key: UserKey,
    /// How many generations of shards are garbage in it.
    pub garbage_prefixes: usize,
    pub has_live_records: bool,
}

impl Garbage {
    pub const fn new(generations: Arc<Durable>) -> Self {
        Self { generations, changes: 0, changed: None, first_keys: BTreeMap::new() }
    }

    /// Looks whether the generations have changed. Reading them at a start counts as a change, since the last process may have
    /// left garbage.
    pub fn note_changes(&mut self) {
        let changes = self.generations.changes();
        if std::mem::replace(&mut self.changes, changes) != changes {
            let now = Instant::now();
            self.changed = Some((self.changed.map_or(now, |(first, _)| first), now));
        }
    }

    /// Whether there may be garbage, and no more has come for a while.
    pub fn has_settled(&self) -> bool {
        self.changed.is_some_and(|(_, last)| last.elapsed() >= PURGE_AFTER)
    }

    /// Whether there may be garbage that should be purged now.
    pub fn is_due(&self, is_disk_short: bool) -> bool {
        self.has_settled()
            || self.changed.is_some_and(|(first, _)| is_disk_short || first.elapsed() >= PURGE_AFTER_MAX)
    }

    /// Records that the store has no garbage left.
    pub fn forget(&mut self) {
        self.changed = None;
        self.first_keys.clear();
    }

    /// The files that hold garbage, by level. Within a run, they are in key order.
    pub fn find(&mut self, tree: &Tree) -> fjall::Result<Vec<Found>> {
        let (version, generations) = (tree.records.tree.current_version(), self.generations.get());
        let is_garbage = |key: &&UserKey| generations.is_garbage_key(key);
        let (mut searched, mut found) = (std::mem::take(&mut self.first_keys), Vec::new());
        for (level, runs) in version.iter_levels().enumerate() {
            for file in runs.iter().flat_map(|run| run.iter()) {
                let keys = searched.remove(&file.id()).map_or_else(|| first_keys(file), Ok)?;
                found.extend(keys.iter().find(is_garbage).map(|key| Found {
                    level,
                    bytes: file.metadata.file_size,
                    key: key.clone(),
                    garbage_prefixes: keys.iter().filter(is_garbage).count(),
                    has_live_records: !keys.iter().all(|key| is_garbage(&key)),
                }));
                self.first_keys.insert(file.id(), keys);
            }
        }
        Ok(found)
    }

    /// The first and the last prefix of a file that holds only garbage of one shard. Such a file can be deleted unread.
    pub fn whole_file(&self, tree: &Tree) -> Option<(Prefix, Prefix)> {
        let generations = self.generations.get();
        tree.records.tree.current_version().iter_tables().find_map(|file| {
            let keys = &file.metadata.key_range;
            let (first, last) = (Prefix::of(keys.min())?, Prefix::of(keys.max())?);
            (first.shard == last.shard && generations.is_garbage(first, last)).then_some((first, last))
        })
    }
}

/// The key of the file's first record with each prefix. This reads about one block for each prefix.
///
/// Tombstones do not count. fjall shows none to the compaction filter, so they stay until they reach the last level.
fn first_keys(file: &Table) -> fjall::Result<Vec<UserKey>> {
    let range = &file.metadata.key_range;
    let has_one_prefix =
        Prefix::of(range.min()).is_some() && Prefix::of(range.min()) == Prefix::of(range.max());
    if has_one_prefix && file.tombstone_count() == 0 {
        return Ok(vec![range.min().clone()]);
    }
    let (mut keys, mut from) = (Vec::new(), range.min().clone());
    while let Some(record) = file.range(from..).find(|it| !it.as_ref().is_ok_and(|it| it.is_tombstone())) {
        let key = record?.key.user_key;
        // Copy the key, because fjall's slices may keep a whole block in memory.
        keys.push(UserKey::new(&key));
        // The store's own records have no prefix, and come last.
        let Some(prefix) = Prefix::of(&key) else { break };
        from = prefix.next_generation().encode().into();
    }
    Ok(keys)
}
