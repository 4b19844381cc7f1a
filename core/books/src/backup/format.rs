//! What a backup stores. Every later release has to read it, so a change here needs a new [`FORMAT`]. The exception is a field of
//! the manifest that may be absent: earlier releases ignore it, and drop it when they write.
//!
//! The manifest is JSON, and all other files are postcard. Records and entries are as the pods store them.
//!
//! Format 2 adds compressed files, nested indexes ([`Node`]), and dropped entries ([`History::dropped_below`]). A file's name
//! tells its format, so one backup can have files of both.
//!
//! Format 3 has the files of format 2, with records and entries of cluster level 4. The number makes an older release refuse
//! the backup, which it would otherwise call damaged.

use super::{Error, MANIFEST, Result, levels};
use bytes::Bytes;
use kassa_contract::ledger::{LedgerTime, Origin, Position};
use kassa_contract::level::Level;
use kassa_protocols::ids::{Module, Shard};
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::ops::RangeInclusive;

/// The newest format.
pub const FORMAT: u32 = 3;

/// The top level of the manifest file, which wraps the manifest with a format number and a checksum.
#[derive(Serialize, Deserialize)]
struct Envelope {
    format: u32,
    /// The checksum of the JSON text in `backup`.
    sha256: String,
    backup: Box<RawValue>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    pub origin: Origin,
    /// The number of the only process that may write. A writer takes the next number when it starts, and puts that number into
    /// the names of its files.
    pub writer: u64,
    /// The unbroken ranges of time that the backup covers, oldest first.
    pub histories: Vec<History>,
}

/// A gapless copy of all ledgers over one range of time, with the scans (full copies of all records) taken in that range. A
/// history ends when one of its files is damaged, or when the cluster's ledgers no longer continue the copied ones, as after
/// a recovery. Lists with one element for each shard are indexed by [`place`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    /// When the cluster's ledger began.
    pub began: LedgerTime,
    /// The time from which this history has all entries. The cluster had trimmed the earlier ones before the history began, or
    /// retention has dropped them.
    pub trimmed: LedgerTime,
    /// The time up to which the cluster had trimmed its ledger when the backup was last updated. A trim deletes entries only
    /// in the cluster: the backup keeps those that it had copied.
    pub last_trim: LedgerTime,
    /// For each ledger, a position before which all entries are older than `last_trim`. Empty if that is not known.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trimmed_below: Vec<Position>,
    /// Earlier trims of the cluster's ledger, oldest first. Retention needs them, because it drops entries only up to the
    /// time of a trim.
    ///
    /// For each of `scans`, this keeps the latest trim at or before the scan's `from`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub earlier_trims: Vec<Trim>,
    /// For each ledger, the position before which retention has dropped the entries. A file with only such entries is no part
    /// of the backup, even if an index lists the file. Empty if no entries are dropped.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dropped_below: Vec<Position>,
    /// The time up to which all ledgers are copied, which is the latest time that this history can restore.
    pub until: LedgerTime,
    /// Whether this history has ended, and the cluster's ledgers still continued it when the newest history began. Any other
    /// ended history is *abandoned*: it may have the only copy of orders that the cluster has lost.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_superseded: bool,
    pub ledgers: Vec<Copied>,
    /// The full copies of all records, oldest first. There is at least one.
    pub scans: Vec<Scan>,
    /// The copies of the carts alone, oldest first. Their [`Scan::noted`] is empty, because edits of carts are in no
    /// ledger.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cart_scans: Vec<Scan>,
    /// Index files, oldest first. They list the data files with the entries that are older than `tail`. Each such data file
    /// holds entries of one shard.
    pub sealed: Vec<File>,
    /// The files with the newest entries. Each file has entries of all shards, from one or more backup runs.
    pub tail: Vec<File>,
}

/// A trim: the cluster has deleted its ledger entries from before `time`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trim {
    pub time: LedgerTime,
    /// For each ledger, a position before which all entries are older than `time`.
    pub below: Vec<Position>,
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
    /// The earliest time that can be restored from this scan.
    pub from: LedgerTime,
    /// Where each ledger ended just before the records were copied. A restore applies the entries from these positions on.
    pub noted: Vec<Position>,
    pub index: File,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct File {
    /// Ends in `WRITER-COUNT.kassa` in format 1, and in `WRITER-COUNT.zBYTES.kassa` in format 2, with the uncompressed size.
    pub name: String,
    pub bytes: u64,
    pub sha256: String,
}

/// One element of a format-1 index. It names a data file, which holds records or ledger entries of one shard. An index lists
/// each shard's data files in order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    pub shard: Shard,
    /// The ledger position of the file's last entry. `None` if the file holds records instead of ledger entries.
    pub last: Option<Position>,
    pub file: File,
}

/// One element of a format-2 index. It names a data file, or a further index of one shard's files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    pub part: Part,
    /// The node's height in the tree of indexes: zero for a data file, and for an index more than that of any node it
    /// lists.
    pub height: u8,
    /// The number of data files at or below this node.
    pub data_files: u64,
    /// The uncompressed size of those files.
    pub data_bytes: u64,
}

/// The contents of one file of a scan: the keys and values of records.
pub type Records = Vec<(Bytes, Bytes)>;
/// The contents of one file of a copied ledger: encoded entries with their positions.
pub type Entries = Vec<(Position, Bytes)>;
/// The contents of one file of [`History::tail`]: recent entries by shard. A file that was merged from several may list a
/// shard twice, the older entries first.
pub type Tail = Vec<(Shard, Entries)>;

/// A shard's index in a list of all ledgers: the stock shards first, then the payment shards.
#[must_use]
pub fn place(shard: Shard, shards: u16) -> usize {
    usize::from(shard.no.0) + if shard.module == Module::Stock { 0 } else { shards.into() }
}

#[must_use]
pub fn sha256(bytes: &[u8]) -> String {
    hex::encode(digest(&SHA256, bytes))
}

impl File {
    #[must_use]
    pub fn is_compressed(&self) -> bool {
        self.size_in_name().is_some()
    }

    /// The file's uncompressed size.
    #[must_use]
    pub fn plain_bytes(&self) -> u64 {
        self.size_in_name().unwrap_or(self.bytes)
    }

    fn size_in_name(&self) -> Option<u64> {
        self.name.strip_suffix(".kassa")?.rsplit_once('.')?.1.strip_prefix('z')?.parse().ok()
    }
}

impl Node {
    pub(super) fn of_data(part: Part) -> Self {
        Self { height: 0, data_files: 1, data_bytes: part.file.plain_bytes(), part }
    }

    pub(super) const fn is_index(&self) -> bool {
        self.height > 0
    }
}

impl History {
    /// The times that can be restored.
    #[must_use]
    pub fn times(&self) -> RangeInclusive<LedgerTime> {
        let scanned = self.scans.first().map_or(self.until, |scan| scan.from);
        let first = if self.dropped_below.is_empty() { scanned } else { scanned.max(self.trimmed) };
        first..=self.until
    }

    /// The root indexes: those that the manifest names.
    pub fn indexes(&self) -> impl Iterator<Item = &File> {
        self.scans.iter().chain(&self.cart_scans).map(|scan| &scan.index).chain(&self.sealed)
    }

    /// The cluster's trims (deletions of old entries) for which the backup has recorded the ledger positions, oldest first.
    pub(super) fn trims(&self) -> impl DoubleEndedIterator<Item = Trim> {
        let last = Trim { time: self.last_trim, below: self.trimmed_below.clone() };
        self.earlier_trims.iter().cloned().chain([last]).filter(|trim| !trim.below.is_empty())
    }

    /// The position in the shard's ledger before which retention has dropped the entries.
    pub(super) fn floor(&self, shard: Shard) -> Position {
        let shards = u16::try_from(self.ledgers.len() / 2).unwrap_or(u16::MAX);
        self.dropped_below.get(place(shard, shards)).copied().unwrap_or_default()
    }

    /// Whether a file that one of this history's indexes lists is still a part of the backup.
    pub(super) fn keeps(&self, part: &Part) -> bool {
        part.last.is_none_or(|last| last >= self.floor(part.shard))
    }
}

impl Manifest {
    /// The ended histories that the cluster is not known to have continued. See [`History::is_superseded`].
    pub fn abandoned(&self) -> impl Iterator<Item = &History> {
        let ended = self.histories.len().saturating_sub(1);
        self.histories[..ended].iter().filter(|history| !history.is_superseded)
    }

    /// The format that this manifest is written with. The files that it lists may be of older formats.
    #[must_use]
    pub fn format(&self) -> u32 {
        if levels::highest(&self.origin) >= Level::CORRECTIONS { 3 } else { 2 }
    }

    #[must_use]
    pub fn encode(&self) -> Bytes {
        let backup = serde_json::value::to_raw_value(self).expect("a manifest is JSON");
        let envelope = Envelope { format: self.format(), sha256: sha256(backup.get().as_bytes()), backup };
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
        if format == 0 || sum != sha256(backup.get().as_bytes()) {
            return Err(damaged(&"its SHA-256 sum differs"));
        }
        serde_json::from_str(backup.get()).map_err(|why| damaged(&why))
    }
}
