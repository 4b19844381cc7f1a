//! Backs up a cluster while it sells, and restores it to any time. `docs/internals/backup.md` explains why that is consistent.
//!
//! A backup is a scan of all records, and the ledgers around it. Nothing here has IO of its own, so the simulator runs it too.
//!
//! # Layout
//! [`format`] has what is stored, and `files` puts that into a [`Target`]. [`writer`] keeps a backup up to date, with `scan` and
//! `ledgers` and [`levels`], and notices lost files with [`inventory`]. [`reader`] finds what a time needs, and [`restore`] makes the
//! records of a new cluster of that.

mod files;
pub mod format;
pub mod inventory;
mod ledgers;
pub mod levels;
pub mod reader;
pub mod restore;
mod scan;
pub mod writer;

use bytes::Bytes;
use std::collections::BTreeMap;

/// The one file that changes. It names all others, directly or through an index.
pub const MANIFEST: &str = "kassa-backup.json";
/// The folder of the others.
pub const FILES: &str = "files";

/// Where a backup is kept. A write is durable when it returns, and leaves the whole file or none.
#[expect(async_fn_in_trait, reason = "each caller knows its own target, and whether that may change threads")]
pub trait Target {
    /// `None` if there is no such file.
    async fn read(&self, name: &str) -> Result<Option<Bytes>>;

    async fn write(&self, name: &str, bytes: Bytes) -> Result<()>;

    /// Writes [`MANIFEST`], unless somebody else has written it since this target last read or wrote it.
    async fn replace_manifest(&self, bytes: Bytes) -> Result<()>;

    /// The names of all files below [`FILES`].
    async fn list(&self) -> Result<Vec<String>>;

    /// The same names, each with its file's size in bytes. A target whose listing has sizes need not read the files.
    async fn sizes(&self) -> Result<BTreeMap<String, u64>> {
        let mut sizes = BTreeMap::new();
        for name in self.list().await? {
            let stored = self.read(&name).await?;
            sizes.extend(stored.map(|stored| (name, stored.len() as u64)));
        }
        Ok(sizes)
    }

    async fn delete(&self, name: &str) -> Result<()>;
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Cluster(#[from] crate::Error),
    /// The target fails. A later attempt may succeed.
    #[error("{0}")]
    Unavailable(String),
    /// A restore cannot write its result.
    #[error("{0}")]
    Output(String),
    /// The name of a file, and what is wrong with the file.
    #[error("{0} {1}")]
    Damaged(String, String),
    /// No later attempt will succeed.
    #[error("{0}")]
    Refused(String),
    /// The backup is new or damaged, or the cluster's ledgers do not continue it.
    #[error("the cluster's history has changed during the backup: repeat the command")]
    NeedsScan,
}

pub type Result<T> = std::result::Result<T, Error>;

/// How a backup is cut into files. None of this is part of the format.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    /// A part ends with the answer that reaches this size.
    pub part_bytes: usize,
    /// So many records are asked for at a time.
    pub page: u16,
    /// A tail with more files has its small ones merged, and a larger tail is sealed.
    pub tail_files: usize,
    pub tail_bytes: u64,
    /// Besides its first scan, a history keeps so many of the newest.
    pub scans: usize,
}

impl Sizes {
    /// For a cluster with so many shards of each module. A restore holds one part of each ledger in memory.
    #[must_use]
    pub fn of(shards: u16) -> Self {
        let part_bytes = ((24 << 20) / usize::from(shards.max(1))).clamp(64 << 10, 4 << 20);
        Self { part_bytes, page: u16::MAX, tail_files: 32, tail_bytes: 24 << 20, scans: 7 }
    }
}
