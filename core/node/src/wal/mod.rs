//! The pod's write-ahead log, which all of its shards share, and the checkpoints that let it be cut.
//!
//! This file replays the log at a start. `checkpoint` decides what each round writes, and `gate` what waits for a sync.

mod checkpoint;
mod delays;
mod gate;
pub mod log;
pub mod timelines;

pub(super) use delays::{SyncDelays, timeout_for};
pub(super) use timelines::RollbackCheck;

use crate::config::Limits;
use crate::group::Coverage;
use crate::io::RoundBuffer;
use crate::shards::Shards;
use gate::SyncGate;
use kassa_protocols::ids::{Module, Shard};
use kassa_protocols::tables::Disk;
use log::{Log, LogError, Logged};
use std::collections::BTreeSet;
use std::sync::Arc;

pub struct Wal {
    limits: Limits,
    tables: Arc<dyn Disk>,
    log: Log,
    gate: SyncGate,
    /// Shards that this round checkpoints in any case, and waits for.
    due: Vec<Shard>,
    /// Shards that have no replica on this pod, and abandoned staged copies, which may still have records in the tables.
    clearing: BTreeSet<Shard>,
    /// The last log record that was replayed. Only its checkpoint positions are kept, to be compared with the tables.
    newest: Logged,
}

/// The shard, preceded by its cart shard if it is a payment shard.
pub fn with_carts(shard: Shard) -> impl Iterator<Item = Shard> {
    let carts = (shard.module == Module::Payment).then_some(Shard { module: Module::Order, ..shard });
    carts.into_iter().chain([shard])
}

impl Wal {
    pub fn new(limits: Limits, tables: &Arc<dyn Disk>) -> Self {
        let (tables, log) = (Arc::clone(tables), Log::new(log::written(tables.as_ref())));
        let (gate, due, clearing, newest) = Default::default();
        Self { limits, tables, log, gate, due, clearing, newest }
    }

    pub const fn gate(&self) -> &SyncGate {
        &self.gate
    }
    pub const fn gate_mut(&mut self) -> &mut SyncGate {
        &mut self.gate
    }

    /// The length of the log that no checkpoint covers yet.
    pub const fn bytes(&self) -> usize {
        self.log.bytes()
    }

    /// Makes this round checkpoint the shard. Messages that wait for the round's sync also wait for that checkpoint.
    pub fn checkpoint_now(&mut self, shard: Shard) {
        self.due.push(shard);
    }

    /// Schedules the deletion of the shard's records, and drops what this round has logged for the shard.
    pub fn clear(&mut self, shard: Shard, out: &mut RoundBuffer) {
        out.forget_logs(shard);
        self.clearing.insert(shard);
    }

    /// Schedules the deletion of what an abandoned snapshot has written to the shard's staged copy.
    pub fn clear_staged(&mut self, shard: Shard) {
        if !self.tables.scan(shard.staged(), &[], None, 1).is_empty() {
            self.clearing.insert(shard.staged());
        }
    }

    pub fn is_clearing(&self, shard: Shard) -> bool {
        self.clearing.contains(&shard)
    }

    /// Records that the table changes of the commit at `position` are durable.
    pub fn handle_written(&mut self, position: u64) {
        self.log.tables_written(position);
    }

    pub fn goes_with(&self, position: u64, packed: &[u8]) -> Result<bool, LogError> {
        Ok(Logged::unpack(position, packed)?.goes_with(self.log.written, position))
    }

    /// Replays one log record. Records must come in order of position.
    pub fn recover(
        &mut self,
        position: u64,
        packed: &[u8],
        shards: &mut Shards,
        rollback: &mut RollbackCheck,
    ) -> Result<(), LogError> {
        self.log.keep(position, self.limits.log_bytes_of(packed));
        let Logged { reached, written, records, relogged } = Logged::unpack(position, packed)?;
        rollback.recover(reached);
        // Replay `records` if the shard's checkpoint is older than this log record. `relogged` has copies of older records, made
        // for a checkpoint in the same round. Replay those only if that checkpoint reached the disk. If it did not, the originals
        // are still earlier in the log.
        for (records, wanted) in [(records, 0..position), (relogged, position..position + 1)] {
            for (shard, record) in records {
                if shards.coverage_mut(shard).is_some_and(|coverage| wanted.contains(&coverage.covered)) {
                    shards.recover(position, shard, record).ok_or(LogError::Undecodable { position })?;
                }
            }
        }
        self.newest = Logged { written, ..Logged::default() };
        Ok(())
    }

    /// Finishes recovery, after the last log record.
    pub fn recovered(&mut self, shards: &Shards, rollback: &mut RollbackCheck) {
        rollback.recovered(&self.newest, self.log.written, self.log.last());
        // Checkpoint each new replica that has no checkpoint yet, before it answers peers. Otherwise the next start would skip
        // its log records, and the replica would forget its promises.
        let uncovered = shards.coverage().filter(|(_, coverage, _)| coverage.covered == Coverage::NONE);
        for (shard, ..) in uncovered {
            let module = if shard.module == Module::Order { Module::Payment } else { shard.module };
            self.due.push(Shard { module, ..shard });
        }
        self.due.extend(shards.list().into_iter().filter(|&shard| shards.is_switching(shard)));
    }
}
