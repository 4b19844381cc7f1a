//! The interface through which a module is restored from a backup. A restore imports a *scan*, which is a copy of the
//! module's tables, and then replays the ledger.

use super::batch::BatchRecord;
use super::ledger::{ColdRead, Entry, Ledger};
use super::machine::Sharded;
use bytes::Bytes;
use kassa_contract::ledger::{LedgerAnswer, LedgerOp};
use kassa_contract::level::Level;
use kassa_protocols::ids::{Module, ShardNo};
use kassa_protocols::tables::State;

/// How the restored cluster differs from the one that was backed up.
#[derive(Clone, Copy, Debug)]
pub struct Shape {
    /// The number of shards of each module.
    pub shards: u16,
    pub keeps_carts: bool,
}

pub trait Restorable: Sharded {
    const MODULE: Module;
    /// The tables that a backup copies, in this order. The table of batches of test data comes first. Open transactions
    /// and the table of idempotency keys are not copied.
    const SCANNED: &[u8];

    fn with_ledger(ledger: Ledger) -> Self;

    /// The shard in which a backed-up record belongs. Do not call this for a batch of test data, since every shard
    /// stores all batches.
    fn home(key: &[u8], shards: u16) -> ShardNo;

    /// Whether a backed-up record has fields of cluster level 3 or above.
    #[must_use]
    fn is_extended(key: &[u8], stored: &[u8]) -> bool {
        Self::level_of(key, stored) > Level::LEDGER
    }

    /// The lowest cluster level at which all pods can read a backed-up record.
    #[must_use]
    fn level_of(_key: &[u8], _stored: &[u8]) -> Level {
        Level::LEDGER
    }

    /// Stores one record from the backup's copy of the tables. Batches of test data go to [`Self::import_batch`]
    /// instead. Returns the highest Paxos ballot round in the record's transaction ids, or 0. The restored cluster must
    /// start above that round, so that new transaction ids sort after the old ones.
    fn import(&mut self, state: &mut State, key: Bytes, stored: Bytes, shape: Shape) -> u64;

    /// Stores a batch without appending a ledger entry.
    fn import_batch(&mut self, state: &mut State, batch: &BatchRecord);

    /// Appends a backed-up entry to the ledger, and updates the records that the entry changed. `is_scanned` says that
    /// the entry is older than the backup's copy of the tables, which therefore has the change already.
    fn replay(&mut self, state: &mut State, entry: Entry, is_scanned: bool, shape: Shape);

    /// Answers a request to the ledger directly from `state`, for tools that work on a shard while no pod runs.
    ///
    /// # Errors
    /// If the answer needs ledger pages from the disk. The caller then runs the returned read.
    fn answer_offline(&mut self, state: &mut State, op: LedgerOp) -> Result<LedgerAnswer, Box<ColdRead>>;
}
