//! Reads a backup: which times it has, whether its files are whole, and what a restore to one time needs.

mod checksums;
mod entries;
mod latest;

pub use checksums::{verify, verify_histories};
pub(super) use entries::Merged;
pub use latest::latest_restorable;

use super::files;
use super::format::{self, File, History, Manifest, Node, Records, Scan};
use super::index::{self, Walk};
use super::{Error, MANIFEST, Result, Target, ledgers};
use crate::{Cluster, shapes};
use bytes::Bytes;
use entries::TailFile;
use kassa_contract::ledger::{LedgerTime, Position};
use kassa_protocols::ids::{Module, Shard};
use std::cell::Cell;

/// The most attempts to read the files that the manifest names. A running backup may replace those files during a read.
pub(super) const ATTEMPTS_MAX: u32 = 5;

/// # Errors
/// If the target fails, has no backup, or has a manifest that cannot be read.
pub async fn manifest(target: &impl Target) -> Result<Manifest> {
    match files::find_manifest(target).await? {
        Some(manifest) if manifest.histories.is_empty() => {
            Err(Error::Refused("no backup to this place has been finished yet".to_owned()))
        }
        Some(manifest) => Ok(manifest),
        None => Err(Error::Refused(format!("there is no backup: {MANIFEST} is not there"))),
    }
}

/// The times of these histories, as text for the user. They can be restored only if the histories' files are whole.
#[must_use]
pub fn times_of<'a>(histories: impl IntoIterator<Item = &'a History>) -> String {
    let range =
        |it: &History| format!("from {} to {}", shapes::time(*it.times().start()), shapes::time(it.until));
    histories.into_iter().map(range).collect::<Vec<_>>().join(", and ")
}

/// # Errors
/// If the backup lacks an entry older than `before` that the cluster still has.
pub async fn require_entries(manifest: &Manifest, cluster: &impl Cluster, before: LedgerTime) -> Result<()> {
    let lacks = |what: String| Err(Error::Refused(format!("the backup {what}: run `kassa backup` first")));
    match manifest.histories.last() {
        Some(history) if before.0 > history.until.0 + 1 => {
            lacks(format!("ends at {}", shapes::time(history.until)))
        }
        Some(history) if ledgers::is_continued(cluster, &cluster.cut().await?, history).await? => Ok(()),
        Some(_) | None => lacks("is of an earlier history of this cluster".to_owned()),
    }
}

/// A backup, opened for a restore to one point in time.
pub struct Moment<'a, T> {
    target: &'a T,
    pub manifest: Manifest,
    pub history: History,
    /// The newest scan (a full copy of all records) from which `time` can be restored.
    pub scan: Scan,
    pub time: LedgerTime,
    /// A copy of the carts alone that is newer than `scan`, if there is one. The restore then takes its carts from this
    /// copy.
    cart_scan: Option<Scan>,
    /// The files that the top-level indexes of `scan` and `cart_scan` list.
    scanned: Vec<Node>,
    /// The contents of the ledgers' root indexes. A damaged index appears as one error, in place of the files that it lists.
    sealed: Vec<Result<Node>>,
    tail: Vec<Result<TailFile>>,
    /// The uncompressed bytes of the data files that were read so far, for reports of progress.
    read: Cell<u64>,
}

impl<'a, T: Target> Moment<'a, T> {
    /// Opens the backup at the time `at`, by default at its latest time.
    ///
    /// # Errors
    /// If the manifest cannot be read, the backup does not cover that time, or the index of the needed scan is damaged.
    pub async fn open(target: &'a T, at: Option<LedgerTime>) -> Result<Self> {
        let mut attempts = 1;
        loop {
            let found = manifest(target).await?;
            let opened = Self::open_in(target, found.clone(), at).await;
            let is_damaged = match &opened {
                Ok(it) => it.tail.iter().any(Result::is_err) || it.sealed.iter().any(Result::is_err),
                Err(error) => matches!(error, Error::Damaged(..)),
            };
            if !is_damaged || attempts == ATTEMPTS_MAX || manifest(target).await? == found {
                return opened;
            }
            attempts += 1;
        }
    }

    async fn open_in(target: &'a T, manifest: Manifest, at: Option<LedgerTime>) -> Result<Self> {
        let history = manifest.histories.iter().rfind(|it| at.is_none_or(|at| it.times().contains(&at)));
        let Some(history) = history.cloned() else {
            return Err(Error::NoSuchTime {
                time: at.unwrap_or_default(),
                listed: times_of(&manifest.histories),
            });
        };
        let time = at.unwrap_or(history.until);
        let tail = entries::read_tail(target, &history.tail, time).await?;
        let sealed = index::read_all(target, &history.sealed).await?;
        let no_scan = || Error::Damaged(MANIFEST.to_owned(), "names no scan".to_owned());
        let scan = history.scans.iter().rfind(|scan| scan.from <= time).ok_or_else(no_scan)?.clone();
        let cart_scan = history.cart_scans.iter().rfind(|it| scan.from < it.from && it.from <= time).cloned();
        let mut scanned = index::read(target, &scan.index).await?;
        if let Some(carts) = &cart_scan {
            scanned.retain(|node| node.part.shard.module != Module::Order);
            scanned.extend(index::read(target, &carts.index).await?);
        }
        Ok(Self {
            target,
            manifest,
            history,
            scan,
            time,
            cart_scan,
            scanned,
            sealed,
            tail,
            read: Cell::new(0),
        })
    }

    /// When the backup copied the carts that this restore uses. Later edits of unpaid carts are lost.
    #[must_use]
    pub fn carts_as_of(&self) -> LedgerTime {
        self.cart_scan.as_ref().unwrap_or(&self.scan).from
    }

    /// A text that identifies the restore's input: which copies of the records it uses, and when its ledger begins.
    ///
    /// The text goes into the cluster id of pods that are restored separately. Pods with different inputs get different
    /// records, and must not form one cluster.
    #[must_use]
    pub fn sources(&self) -> String {
        let mut sources = vec![self.scan.index.sha256.clone()];
        sources.extend(self.cart_scan.iter().map(|scan| scan.index.sha256.clone()));
        sources.extend((self.horizon().0 > 0).then(|| self.horizon().0.to_string()));
        sources.join(" ")
    }

    /// The number of shards of each module.
    #[must_use]
    pub const fn shards(&self) -> u16 {
        self.manifest.origin.shards
    }

    /// The time at which a restored ledger begins. Entries that the old cluster had trimmed are left out, because the disks may
    /// have no room for them.
    #[must_use]
    pub fn horizon(&self) -> LedgerTime {
        let History { trimmed, last_trim, .. } = self.history;
        if last_trim <= self.time { last_trim } else { trimmed }
    }

    /// Where the shard's ledger ended just before the backup copied the records. The copied records include the effects of
    /// all earlier entries.
    #[must_use]
    pub fn noted(&self, shard: Shard) -> Position {
        self.scan.noted[format::place(shard, self.shards())]
    }

    /// The first position of the shard's ledger that a restore has to read. The old cluster had trimmed the earlier entries,
    /// and the backup's copy of the records already includes their effects.
    pub(super) fn first_used(&self, shard: Shard) -> Position {
        let trimmed_below = self.history.trimmed_below.get(format::place(shard, self.shards()));
        match trimmed_below {
            Some(&position) if self.horizon() > self.history.trimmed => position.min(self.noted(shard)),
            Some(_) | None => Position(0),
        }
    }

    /// How many bytes a restore has read, and how many it reads at the most.
    #[must_use]
    pub fn progress(&self) -> (u64, u64) {
        let sealed = || self.sealed.iter().flatten();
        let once = sealed().filter(|node| node.part.last >= Some(self.first_used(node.part.shard)));
        let twice = sealed().filter(|node| node.part.last >= Some(self.noted(node.part.shard)));
        (self.read.get(), self.scanned.iter().chain(once).chain(twice).map(|node| node.data_bytes).sum())
    }

    /// The files that hold the copy of one shard's records, for [`Self::records`] to read.
    pub(super) fn scanned(&self, shard: Shard) -> Walk<'_> {
        Walk::new(
            &self.history,
            self.scanned.iter().filter(|node| node.part.shard == shard).cloned().collect(),
        )
    }

    /// Reads the next of these files. Returns `None` after the last.
    pub(super) async fn records(&self, scanned: &mut Walk<'_>) -> Result<Option<Records>> {
        let read = async {
            let Some(file) = scanned.next_data(self.target).await? else { return Ok(None) };
            self.read.set(self.read.get() + file.plain_bytes());
            files::read(self.target, &file).await.map(Some)
        };
        match read.await {
            Err(error) => Err(self.explain(error).await),
            records => records,
        }
    }

    async fn read(&self, part: &File) -> Result<Bytes> {
        self.read.set(self.read.get() + part.plain_bytes());
        files::read_plain(self.target, part).await
    }

    /// Checks whether `error` really means damage. A running backup may instead have dropped the file since this reader began.
    async fn explain(&self, error: Error) -> Error {
        let is_unchanged = |now: &History| {
            now.scans.contains(&self.scan)
                && self.cart_scan.iter().all(|scan| now.cart_scans.contains(scan))
                && now.dropped_below == self.history.dropped_below
        };
        if matches!(error, Error::Damaged(..))
            && manifest(self.target).await.is_ok_and(|now| !now.histories.iter().any(is_unchanged))
        {
            return Error::Refused(format!(
                "{error}: `kassa backup` has dropped old files since this command began\nrepeat the command"
            ));
        }
        error
    }
}
