//! What a backup stores. Every later release has to read it, so a change here needs a new [`FORMAT`]. The exception is a field of
//! the manifest that may be absent: earlier releases ignore it, and drop it when they write.
//!
//! The manifest is JSON, and all other files are postcard. Records and entries are as the pods store them.

use super::{Error, MANIFEST, Result};
use bytes::Bytes;
use kassa_contract::ledger::{LedgerTime, Origin, Position};
use kassa_protocols::ids::{Module, Shard};
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::ops::RangeInclusive;

pub const FORMAT: u32 = 1;

/// The manifest's file.
#[derive(Serialize, Deserialize)]
struct Envelope {
    format: u32,
    /// Of the text of `backup`.
    sha256: String,
    backup: Box<RawValue>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    pub origin: Origin,
    /// The number of the process that may write. Each takes the next one when it starts, and puts it into the names of its files.
    pub writer: u64,
    /// Oldest first.
    pub histories: Vec<History>,
}

/// Ledgers without a gap, and the scans that were taken meanwhile. Its lists have the shards of stock first: see [`place`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    /// When the cluster's ledger began, and up to when it was trimmed before the first copy.
    pub began: LedgerTime,
    pub trimmed: LedgerTime,
    /// Up to when the cluster's ledger is trimmed by now. The copies have those entries.
    pub last_trim: LedgerTime,
    /// For each ledger, a position before which all entries are older than `last_trim`. Empty if that is not known.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trimmed_below: Vec<Position>,
    /// The time of the last cut.
    pub until: LedgerTime,
    pub ledgers: Vec<Copied>,
    /// Oldest first. There is at least one.
    pub scans: Vec<Scan>,
    /// Indexes of the ledgers' parts, oldest first.
    pub sealed: Vec<File>,
    /// The newest entries. Each file has those of all shards from one run or more.
    pub tail: Vec<File>,
}

/// How far one shard's ledger is copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Copied {
    pub epoch: u64,
    pub end: Position,
    /// The position and a hash of the last entry.
    pub last: Option<(Position, u64)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scan {
    /// The earliest time that can be restored from it.
    pub from: LedgerTime,
    /// The end of each ledger before the scan.
    pub noted: Vec<Position>,
    pub index: File,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct File {
    pub name: String,
    pub bytes: u64,
    pub sha256: String,
}

/// One line of an index. The parts of a shard are in order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    pub shard: Shard,
    /// Of a ledger: the position of the part's last entry.
    pub last: Option<Position>,
    pub file: File,
}

/// A part of a scan: keys and values.
pub type Records = Vec<(Bytes, Bytes)>;
/// A part of a ledger.
pub type Entries = Vec<(Position, Bytes)>;
/// A file of the tail. A merged one may list a shard twice, the older entries first.
pub type Tail = Vec<(Shard, Entries)>;

/// Where a shard is in a list of all ledgers.
#[must_use]
pub fn place(shard: Shard, shards: u16) -> usize {
    usize::from(shard.no.0) + if shard.module == Module::Stock { 0 } else { shards.into() }
}

#[must_use]
pub fn sha256(bytes: &[u8]) -> String {
    hex::encode(digest(&SHA256, bytes))
}

impl History {
    /// The times that can be restored.
    #[must_use]
    pub fn times(&self) -> RangeInclusive<LedgerTime> {
        self.scans.first().map_or(self.until, |scan| scan.from)..=self.until
    }

    pub fn indexes(&self) -> impl Iterator<Item = &File> {
        self.scans.iter().map(|scan| &scan.index).chain(&self.sealed)
    }
}

impl Manifest {
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let backup = serde_json::value::to_raw_value(self).expect("a manifest is JSON");
        let envelope = Envelope { format: FORMAT, sha256: sha256(backup.get().as_bytes()), backup };
        serde_json::to_vec(&envelope).expect("a manifest is JSON").into()
    }

    /// # Errors
    /// If the file is damaged, or of a later release.
    pub fn decode(stored: &[u8]) -> Result<Self> {
        let damaged =
            |why: &dyn std::fmt::Display| Error::Damaged(MANIFEST.to_owned(), format!("is damaged: {why}"));
        let json: serde_json::Value = serde_json::from_slice(stored).map_err(|why| damaged(&why))?;
        if let Some(format) = json["format"].as_u64().filter(|format| *format > FORMAT.into()) {
            return Err(Error::Refused(format!(
                "{MANIFEST} has format {format}, and this kassa reads up to {FORMAT}: use the release that wrote the backup"
            )));
        }
        let Envelope { format, sha256: sum, backup } =
            serde_json::from_slice(stored).map_err(|why| damaged(&why))?;
        if format != FORMAT || sum != sha256(backup.get().as_bytes()) {
            return Err(damaged(&"its SHA-256 sum differs"));
        }
        serde_json::from_str(backup.get()).map_err(|why| damaged(&why))
    }
}
