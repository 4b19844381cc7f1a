//! Backs up a cluster while it sells, and restores it to any time. `docs/internals/backup.md` explains why that is consistent.
//!
//! A backup consists of *scans*, which copy all records, and a copy of the ledgers. Each *run* appends the entries that are new
//! since the last run. The *manifest* lists all files. Nothing here does IO itself, so the simulator runs this code too.
//!
//! # Layout
//! - [`mod@format`] defines what is stored, and `files` reads and writes it through a [`Target`]. `index` has the files that list other
//!   files.
//! - [`writer`] keeps a backup up to date: `scan` copies records, `ledgers` copies entries, and [`levels`] records the cluster
//!   level.
//! - [`upkeep`] decides when to scan, and drops what [`retention`] finds expired.
//! - [`inventory`] notices lost files.
//! - [`reader`] finds the files for one point in time, and [`restore`] turns them into the records of a new cluster.

mod files;
pub mod format;
mod index;
pub mod inventory;
mod ledgers;
pub mod levels;
pub mod reader;
pub mod restore;
pub mod retention;
mod scan;
pub mod upkeep;
pub mod writer;

use crate::shapes;
use bytes::Bytes;
use kassa_contract::ledger::LedgerTime;
use std::collections::BTreeMap;

/// The only file that is ever overwritten. It lists all other files, directly or through an index.
pub const MANIFEST: &str = "kassa-backup.json";
/// The largest manifest that is read. No other file lists its size, and each range of times takes some tens of kilobytes.
pub const MANIFEST_BYTES_MAX: u64 = 64 << 20;
/// The folder for all files except the manifest.
pub const FILES: &str = "files";

/// Where a backup is kept. A write is durable when it returns, and leaves the whole file or none.
#[expect(async_fn_in_trait, reason = "each caller knows its own target, and whether that may change threads")]
pub trait Target {
    /// Reads a file, unless it has more than `bytes_max` bytes. Returns `None` if there is no such file.
    async fn read(&self, name: &str, bytes_max: u64) -> Result<Option<Content>>;

    async fn write(&self, name: &str, bytes: Bytes) -> Result<()>;

    /// Writes [`MANIFEST`], unless somebody else has written it since this target last read or wrote it.
    async fn replace_manifest(&self, bytes: Bytes) -> Result<()>;

    /// Like [`Self::replace_manifest`], for bytes that another writer may send too. Returns `false` if the target has these
    /// bytes now, but has not confirmed that this call wrote them.
    async fn claim_manifest(&self, bytes: Bytes) -> Result<bool> {
        self.replace_manifest(bytes).await.map(|()| true)
    }

    /// The names of all files below [`FILES`].
    async fn list(&self) -> Result<Vec<String>>;

    /// The size in bytes of each file below [`FILES`]. The default asks for each file, so override it if a listing has the sizes.
    async fn sizes(&self) -> Result<BTreeMap<String, u64>> {
        let mut sizes = BTreeMap::new();
        for name in self.list().await? {
            let content = self.read(&name, 0).await?;
            sizes.extend(content.map(|content| (name, content.size())));
        }
        Ok(sizes)
    }

    async fn delete(&self, name: &str) -> Result<()>;
}

/// What [`Target::read`] has found in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    Whole(Bytes),
    /// The file was not read, because it is longer than the caller allows. A damaged file may be larger than the memory.
    TooLong {
        bytes: u64,
    },
}

impl Content {
    /// The file's size in bytes.
    #[must_use]
    pub const fn size(&self) -> u64 {
        match self {
            Self::Whole(stored) => stored.len() as u64,
            Self::TooLong { bytes } => *bytes,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Cluster(#[from] crate::Error),
    /// The backup's storage cannot be read or written. A later attempt may succeed.
    #[error("{0}")]
    Unavailable(String),
    /// A restore cannot write its result.
    #[error("{0}")]
    Output(String),
    /// The name of a file, and what is wrong with the file.
    #[error("{0} {1}")]
    Damaged(String, String),
    /// The time that was asked for lies in none of the backup's ranges. Those ranges are not checked for damage.
    #[error("the backup does not have {}\nits manifest lists the times {listed}", shapes::time(*time))]
    NoSuchTime { time: LedgerTime, listed: String },
    /// The operation is refused, for a reason that no retry can fix.
    #[error("{0}")]
    Refused(String),
    /// A new scan of all records is needed: the backup is new or damaged, or the cluster's ledgers do not continue the
    /// copied ones.
    #[error("the cluster's history has changed during the backup: repeat the command")]
    NeedsScan,
}

pub type Result<T> = std::result::Result<T, Error>;

/// Which records a scan copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    All,
    Carts,
}

/// Limits on the size and number of a backup's files. They count uncompressed bytes, and can change without making existing
/// backups unreadable.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    /// The size at which a file of records or entries is closed, and the next file is begun.
    pub part_bytes: usize,
    /// The most records that one request of a scan asks for.
    pub page: u16,
    /// The files with the most recent entries are the backup's *tail*. Once the tail has this many files, small ones are
    /// merged.
    pub tail_files: usize,
    /// The tail's largest size. Beyond it the tail is *sealed*: its entries move into separate files for each shard.
    pub tail_bytes: u64,
    /// How many recent scans (full copies of all records) are kept for each unbroken range of time, in addition to the
    /// range's first scan. As many recent scans of carts are kept, and one for each of as many days.
    pub scans: usize,
}

impl Sizes {
    /// The sizes for a cluster with `shards` shards per module. More shards get smaller files, because a restore holds one
    /// file of each shard's ledger in memory.
    #[must_use]
    pub fn of(shards: u16) -> Self {
        let part_bytes = ((24 << 20) / usize::from(shards.max(1))).clamp(64 << 10, 4 << 20);
        Self { part_bytes, page: u16::MAX, tail_files: 32, tail_bytes: 24 << 20, scans: 7 }
    }

    /// The fan-out of the tree of index files: how many data files, or indexes of equal height, go into one further index.
    fn index_nodes(self) -> usize {
        self.tail_files.max(2)
    }
}
