//! What a store that is whole holds.

use bytes::Bytes;
use std::collections::BTreeMap;

/// The contents of a store that is whole.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// Batches committed in the store's life.
    pub commits: u64,
    pub shards: BTreeMap<u16, ShardReport>,
    pub journals: u64,
    pub table_files: u64,
    pub table_file_bytes: u64,
    /// Bytes that a crash tore at the end of the newest journal; the next start cuts them off.
    pub torn_bytes: u64,
    /// Of a log: its newest record, with its position.
    pub last: Option<(u64, Bytes)>,
    /// The records that were asked for.
    pub wanted: Vec<Option<Bytes>>,
}

/// The records of one shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShardReport {
    pub records: u64,
    /// Of keys and values.
    pub bytes: u64,
}
