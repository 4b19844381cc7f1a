//! Builds a round's commit: its log record, the checkpoints that are due, and the old log records to delete.
//!
//! Changes go to the log first, and to the tables only at a checkpoint. So a record that changes a thousand times between two
//! checkpoints is written to the tables once. When the log grows long, the shard that needs the oldest log record is checkpointed
//! in the background. Taking one shard at a time spreads the work.

use super::Wal;
use super::gate::may_overlap;
use super::log::{Logged, POSITION, STORES, Writing, beside, store_of};
use super::timelines::{self, RollbackCheck};
use crate::config::Limits;
use crate::io::RoundBuffer;
use crate::shards::Shards;
use crate::{CLEAR, Commit, Tables};
use bytes::Bytes;
use kassa_protocols::ids::{Module, Shard};
use kassa_protocols::tables::Change;
use kassa_protocols::time::Time;

/// A snapshot may arrive faster than the tables are written. The round waits for the disk once a shard has this many times
/// `dirty_max` records in memory.
const DIRTY_TIMES_MAX: usize = 2;

/// The number and the size of a shard's records in memory.
struct Footprint {
    records: usize,
    bytes: usize,
}

impl Wal {
    /// Builds this round's commit. `None` if there is nothing to write.
    pub fn commit(
        &mut self,
        now: Time,
        shards: &mut Shards,
        rollback: &mut RollbackCheck,
        out: &mut RoundBuffer,
    ) -> Option<Commit> {
        let mut due = std::mem::take(&mut self.due);
        due.extend(shards.due_orders());
        // The round waits for the checkpoints in `due`, since its messages depend on them. For example, the round may acknowledge
        // an installed snapshot, which is not in the log.
        let in_background = due.is_empty() && !rollback.is_dirty();
        due.extend(self.due_for_room(shards));
        let cleared = self.shards_to_clear(&due);
        // A restart marks carts as paid by replaying payment's log records, and a payment checkpoint lets those records be
        // deleted. So the cart shard must be checkpointed too.
        let paid = due.iter().filter(|shard| shard.module == Module::Payment);
        let carts: Vec<Shard> = paid.map(|shard| Shard { module: Module::Order, no: shard.no }).collect();
        due.extend(carts);
        due.sort_unstable();
        due.dedup();
        if !in_background {
            due.iter().for_each(|shard| out.forget_logs(*shard));
        }
        let position = self.log.next;
        let tables = checkpoints(&due, &cleared, position, shards, rollback, out);
        let (records, relogged, needs_sync) = out.take_logged();
        if records.is_empty() && tables.is_empty() && !rollback.is_overdue(now) {
            return None;
        }
        for (shard, _) in records.iter().chain(&relogged) {
            shards.coverage_mut(*shard).into_iter().for_each(|coverage| coverage.need(position));
        }
        // Decide whether the next round must wait until this log record is synced. It must after a checkpoint, which drops
        // records from memory: the tables get them only after the sync, so an earlier read would find old values. `may_overlap`
        // has the other cases.
        let has_checkpoint = !tables.is_empty();
        if has_checkpoint || !records.iter().all(|(shard, record)| may_overlap(*shard, record, shards)) {
            self.gate.wait_for(position);
        }
        if !tables.is_empty() {
            self.log.tables_written(position - 1);
        }
        let (mut written, cut_below) = (self.log.written, self.log.covered.take());
        let record = Logged { reached: rollback.reached(), written, records, relogged }.pack();
        self.log.keep(position, self.limits.log_bytes_of(&record));
        if !tables.is_empty() {
            for (store, at) in STORES.into_iter().zip(&mut written) {
                if tables.iter().any(|(module, _)| *module == store) {
                    *at = position;
                }
            }
            // Work out which log records these checkpoints make obsolete. They are deleted only after the tables are durable.
            let needed = shards.coverage().filter_map(|(_, coverage, _)| coverage.oldest_needed);
            let covered = self.log.cut(needed.fold(position, u64::min));
            self.log.writing = Some(Writing { position, written, covered });
            if !in_background {
                self.log.tables_written(position);
            }
        }
        // Sync the log before any table is written, so that a crash never leaves the tables ahead of the log.
        let sync = needs_sync || !tables.is_empty();
        Some(Commit { position, record, sync, tables, in_background, cut_below })
    }

    /// The shards whose checkpoints would shorten the log or free memory.
    ///
    /// While an earlier checkpoint is being written, a new one would block the round. So the list is empty then, unless the log
    /// or the memory is over its limit. In that case blocking is intended: it slows the pod down to the speed of its disk.
    fn due_for_room(&mut self, shards: &Shards) -> Vec<Shard> {
        let limits = self.limits;
        let held = || shards.coverage().map(|(.., state)| state.held_bytes()).sum::<usize>();
        if self.log.writing.is_some()
            && self.log.bytes() <= limits.log_bytes_max
            && held() <= limits.records_bytes_max
            && shards.coverage().all(|(.., state)| state.dirty() <= DIRTY_TIMES_MAX * limits.dirty_max)
        {
            return Vec::new();
        }
        let is_log_long = self.log.take_turn(limits.log_bytes_max, shards.groups().count());
        let sizes = shards.coverage().map(|(shard, coverage, state)| {
            (shard, coverage.oldest_needed, Footprint { records: state.held(), bytes: state.held_bytes() })
        });
        let mut due = worth_a_checkpoint(&limits, is_log_long, sizes);
        // The pod stands still while a checkpoint's log record is synced. On a slow disk, all shards share one such wait.
        if is_log_long && self.gate.delays().is_disk_slow() {
            let in_log = shards.coverage().filter(|(_, coverage, _)| coverage.oldest_needed.is_some());
            due.extend(in_log.map(|(shard, ..)| shard));
        }
        due
    }

    /// The shards that have left this pod, and the abandoned staged copies, whose records this round deletes.
    ///
    /// Any write to the tables must wait for a checkpoint that is still being written. To spare the round that wait, the deletion
    /// is postponed, unless the round has checkpoints `due` and waits anyway.
    ///
    /// The deletion also waits until the plan that takes the shard from this pod is on the disk. Otherwise the pod could delete a
    /// shard's carts and crash. It would restart with the old plan, and mistake the remaining payments for a complete replica.
    fn shards_to_clear(&mut self, due: &[Shard]) -> Vec<Shard> {
        let writes_plan = due.contains(&Shard::CLUSTER);
        if writes_plan || due.is_empty() && self.log.writing.is_some() {
            return Vec::new();
        }
        self.clearing.retain(|&shard| !self.tables.scan(shard, &[], None, 1).is_empty());
        self.clearing.iter().copied().collect()
    }
}

/// The changes that a round writes to the tables, after its log record at `position`.
fn checkpoints(
    due: &[Shard],
    cleared: &[Shard],
    position: u64,
    shards: &mut Shards,
    rollback: &mut RollbackCheck,
    out: &mut RoundBuffer,
) -> Tables {
    let mut tables = Vec::new();
    for store in STORES {
        let mut changes: Vec<(Shard, Change)> = Vec::new();
        let is_here = |shard: &&Shard| store_of(shard.module) == store;
        for &shard in due.iter().filter(is_here) {
            let (stored_as, of_shard) = shards.checkpoint(shard, position, out);
            changes.extend(of_shard.into_iter().map(|change| (stored_as, change)));
        }
        changes.extend(cleared.iter().filter(is_here).map(|&shard| (shard, CLEAR)));
        if store == timelines::SHARD.module {
            changes.extend(rollback.take_change().map(|change| (timelines::SHARD, change)));
        }
        if !changes.is_empty() {
            let newest = Bytes::copy_from_slice(&position.to_be_bytes());
            changes.push((beside(store), (Bytes::from_static(POSITION), Some(newest))));
            tables.push((store, changes));
        }
    }
    tables
}

/// The shards whose checkpoints are due: those with too many records in memory, the one with the most bytes
/// if all together have too many, and the one that needs the oldest log record if the log is too long.
fn worth_a_checkpoint(
    limits: &Limits,
    is_log_long: bool,
    shards: impl Iterator<Item = (Shard, Option<u64>, Footprint)>,
) -> Vec<Shard> {
    let mut due = Vec::new();
    let (mut bytes, mut largest, mut oldest) = (0, None, None);
    // This runs in every round. `for_each` is faster than a loop over these chained iterators.
    shards.for_each(|(shard, needed, held)| {
        if held.records > limits.dirty_max {
            due.push(shard);
        }
        bytes += held.bytes;
        if largest.is_none_or(|largest| (held.bytes, shard) > largest) {
            largest = Some((held.bytes, shard));
        }
        if is_log_long {
            oldest = oldest.into_iter().chain(needed.zip(Some(shard))).min();
        }
    });
    due.extend(largest.filter(|_| bytes > limits.records_bytes_max).map(|(_, shard)| shard));
    due.extend(oldest.map(|(_, shard)| shard));
    due
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_protocols::ids::ShardNo;

    #[test]
    fn what_is_checkpointed_is_what_takes_the_most() {
        let limits = Limits { dirty_max: 10, records_bytes_max: 1_000, ..Limits::default() };
        let due = |is_log_long, shards: [(Option<u64>, usize, usize); 3]| {
            let shards = (0..).map(ShardNo).zip(shards).map(|(no, (needed, records, bytes))| {
                (Shard { module: Module::Stock, no }, needed, Footprint { records, bytes })
            });
            let due = worth_a_checkpoint(&limits, is_log_long, shards);
            due.into_iter().map(|shard| shard.no.0).collect::<Vec<_>>()
        };
        assert_eq!(due(false, [(Some(7), 10, 300), (Some(5), 1, 400), (None, 1, 300)]), [0; 0]);
        assert_eq!(due(false, [(Some(7), 11, 300), (Some(5), 1, 300), (None, 12, 300)]), [0, 2], "too many");
        assert_eq!(due(false, [(Some(7), 1, 300), (Some(5), 1, 300), (None, 1, 500)]), [2], "few large ones");
        assert_eq!(due(true, [(Some(7), 1, 300), (Some(5), 1, 300), (None, 1, 300)]), [1], "a long log");
    }
}
