//! The format of the pod's log, and the accounting of its size. A round writes one record for all shards together.

pub use crate::io::message::Record;

use bytes::Bytes;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::tables::Disk;
use kassa_protocols::{encoding, paxos};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// The format version of a log record. A record of another version is refused without being decoded.
const LOG_VERSION: u8 = 10;
/// A generous estimate for sizing the buffer of a log record. It is counted once for the record's header, and once for each
/// shard's record in it, on top of the size of the commands.
const OVERHEAD_BYTES: usize = 64;

/// The modules with a store of their own, in the order in which a round writes them.
///
/// Carts must come before payment. A restart marks carts as paid by replaying payment's log records, but skips those that a
/// payment checkpoint covers. If payment were written first, a crash between the two writes would leave paid carts unpaid.
pub const STORES: [Module; 3] = [Module::Order, Module::Payment, Module::Stock];

/// The store that holds a module's shards: the cluster group lives with the payments.
#[must_use]
pub const fn store_of(module: Module) -> Module {
    match module {
        Module::Order => Module::Order,
        Module::Stock => Module::Stock,
        Module::Payment | Module::Cluster => Module::Payment,
    }
}

/// A pseudo-shard for the records that belong to a store as a whole. No real shard has its number.
#[must_use]
pub const fn beside(store: Module) -> Shard {
    Shard::new(store, u16::MAX - 2)
}
/// The key under which a store keeps the log position of its newest checkpoint.
pub const POSITION: &[u8] = b"position";

/// For each of [`STORES`] the log position of its newest checkpoint.
pub type Written = [u64; STORES.len()];

/// Reads the log position of each store's newest checkpoint.
#[must_use]
pub fn written(tables: &dyn Disk) -> Written {
    STORES.map(|store| position_of(tables.get(beside(store), POSITION)))
}
/// Decodes the value stored under [`POSITION`]. A store without that value is at position 0.
#[must_use]
pub fn position_of(stored: Option<Bytes>) -> u64 {
    stored.and_then(|stored| Some(u64::from_be_bytes(*stored.first_chunk()?))).unwrap_or_default()
}

/// The log record of one round.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Logged {
    /// For each pod: the number of its latest known run (one life of its process), and the log position synced in that run.
    pub reached: Vec<(PodId, u32, u64)>,
    /// The checkpoint positions of this pod's stores before the round.
    pub written: Written,
    pub records: Vec<(Shard, Record)>,
    /// Copies of older records that this round's checkpoints do not replace, such as Paxos promises. A restart uses a copy only
    /// if its shard's checkpoint reached the disk. Otherwise the original is still in the log.
    #[serde(rename = "retained")]
    pub relogged: Vec<(Shard, Record)>,
}

/// Why a log record cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LogError {
    #[error(
        "log record {position} has format version {found}, and this kassa knows {LOG_VERSION}: \
         start the pod with the kassa that wrote it{}",
        if *found > LOG_VERSION { ", a newer release" } else { "" }
    )]
    Version { position: u64, found: u8 },
    #[error("log record {position} does not decode")]
    Undecodable { position: u64 },
}

impl Logged {
    /// # Panics
    /// Never: log records serialize.
    #[must_use]
    pub fn pack(&self) -> Bytes {
        // Encode into a buffer of about the right size, so that the commands are copied only once.
        let expected = self.records.iter().map(|(_, record)| OVERHEAD_BYTES + command_bytes(record));
        let mut packed = Vec::with_capacity(OVERHEAD_BYTES + expected.sum::<usize>());
        packed.push(LOG_VERSION);
        encoding::append(self, &mut packed);
        packed.into()
    }

    /// Checks a record's format version, without decoding the record.
    ///
    /// # Errors
    /// [`LogError::Version`], if the record has another version.
    pub fn check_version(position: u64, packed: &[u8]) -> Result<(), LogError> {
        match packed.first() {
            Some(&found) if found != LOG_VERSION => Err(LogError::Version { position, found }),
            Some(_) | None => Ok(()),
        }
    }

    /// Decodes a record that [`Self::pack`] has encoded.
    ///
    /// # Errors
    /// If the record is of another version, or does not decode.
    pub fn unpack(position: u64, packed: &[u8]) -> Result<Self, LogError> {
        Self::check_version(position, packed)?;
        let logged = packed.get(1..).and_then(|body| postcard::from_bytes(body).ok());
        logged.ok_or(LogError::Undecodable { position })
    }

    /// Whether tables at the positions `written` match a log that ends with this record, at position `last`. They may not if log
    /// and tables were copied separately while the pod ran.
    #[must_use]
    pub fn goes_with(&self, written: Written, last: u64) -> bool {
        self.written.iter().zip(written).all(|(known, found)| (*known..=last).contains(&found))
    }
}

/// The size of the commands in a newly accepted entry. Zero for any other record.
const fn command_bytes(record: &Record) -> usize {
    if let Record::Paxos(paxos::Record::Accepted { entry, .. }) = record
        && let paxos::Body::Commands(commands) = &entry.body
    {
        commands.len()
    } else {
        0
    }
}

/// Tracks which records the log holds, and how many bytes no checkpoint covers yet.
#[derive(Debug, Default)]
pub struct Log {
    /// The position of the next record.
    pub next: u64,
    /// The position and the size of each log record that is still needed, oldest first.
    kept: VecDeque<(u64, usize)>,
    bytes: usize,
    /// Bytes logged since a shard was last checkpointed to shorten the log.
    grown_bytes: usize,
    pub written: Written,
    /// Durable checkpoints cover all records below this position. The next commit cuts them from the log.
    pub covered: Option<u64>,
    pub writing: Option<Writing>,
}

/// A checkpoint that is being written: its commit's position, and the values that [`Log`] takes once the checkpoint is durable.
#[derive(Clone, Copy, Debug)]
pub struct Writing {
    pub position: u64,
    pub written: Written,
    pub covered: Option<u64>,
}

impl Log {
    /// An empty log, whose positions continue after the newest checkpoint.
    #[must_use]
    pub fn new(written: Written) -> Self {
        let newest = written.into_iter().max().unwrap_or_default();
        Self { next: newest + 1, written, ..Self::default() }
    }
    /// Records that the table changes of all commits up to `position` are durable.
    pub fn tables_written(&mut self, position: u64) {
        if let Some(writing) = self.writing.take_if(|writing| writing.position <= position) {
            (self.written, self.covered) = (writing.written, self.covered.max(writing.covered));
        }
    }
    /// Counts a record that was found on disk, or is about to be written.
    pub fn keep(&mut self, position: u64, size: usize) {
        self.next = self.next.max(position + 1);
        self.kept.push_back((position, size));
        self.bytes += size;
        self.grown_bytes += size;
    }
    /// The position of the newest record; 0 without any.
    #[must_use]
    pub fn last(&self) -> u64 {
        self.kept.back().map_or(0, |(position, _)| *position)
    }
    #[must_use]
    pub const fn bytes(&self) -> usize {
        self.bytes
    }
    /// Whether to checkpoint the shard that needs the oldest log record now. Under load, all shards would become due at about the
    /// same time, and so many checkpoints in a row would stall the pod. So the checkpoints are spread evenly over the time in
    /// which the log grows from half of `bytes_max` to `bytes_max`.
    pub fn take_turn(&mut self, bytes_max: usize, shards: usize) -> bool {
        let half = bytes_max / 2;
        let is_due = self.bytes > bytes_max || self.bytes > half && self.grown_bytes > half / shards;
        if is_due {
            self.grown_bytes = 0;
        }
        is_due
    }
    /// Forgets the records below `position`, and returns where the log may be cut. `None` if there are no such records.
    pub fn cut(&mut self, position: u64) -> Option<u64> {
        let mut cut = None;
        while let Some(&(first, size)) = self.kept.front()
            && first < position
        {
            self.kept.pop_front();
            self.bytes -= size;
            cut = Some(position);
        }
        cut
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_protocols::ids::{Ballot, ShardNo, TxnId};
    use kassa_shop::machine::encode_as;

    #[test]
    fn what_another_kassa_logged_is_refused() {
        let decided = Record::Decided(TxnId { shard: ShardNo(3), ballot: Ballot::ZERO, n: 1 });
        let records = vec![(Shard::new(Module::Payment, 3), decided)];
        let logged = Logged { reached: vec![(PodId(1), 2, 3)], records, ..Logged::default() };
        assert_eq!(Logged::unpack(7, &logged.pack()), Ok(logged.clone()));
        for found in [LOG_VERSION - 1, LOG_VERSION + 1] {
            let refused = LogError::Version { position: 7, found };
            assert_eq!(Logged::unpack(7, &encode_as(found, &logged)), Err(refused));
        }
    }

    #[test]
    fn checkpoints_take_turns_until_the_log_is_full() {
        let mut log = Log::new(Written::default());
        let turns = (1..=23).filter(|&position| {
            log.keep(position, 10);
            log.take_turn(200, 4)
        });
        assert_eq!(turns.collect::<Vec<u64>>(), [11, 14, 17, 20, 21, 22, 23]);
    }

    #[test]
    fn log_and_tables_of_different_moments_are_told_apart() {
        let newest = Logged { written: [5, 0, 7], ..Logged::default() };
        assert!(newest.goes_with([5, 0, 7], 9));
        assert!(newest.goes_with([9, 9, 7], 9), "the last round wrote some of its tables");
        assert!(!newest.goes_with([5, 0, 6], 9), "the tables of one store are older");
        assert!(!newest.goes_with([5, 10, 7], 9), "the log is older than the tables");
    }
}
