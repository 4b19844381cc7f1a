//! Reads a backup: which times it has, whether its files are whole, and what a restore to one time needs.

mod entries;

pub(super) use entries::Merged;

use super::files;
use super::format::{self, File, History, Manifest, Part, Records, Scan};
use super::{Error, MANIFEST, Result, Target, ledgers};
use crate::{Cluster, shapes};
use bytes::Bytes;
use entries::TailFile;
use kassa_contract::ledger::{LedgerTime, Position};
use kassa_protocols::breaks;
use kassa_protocols::ids::Shard;
use std::cell::Cell;

/// The most attempts to read the files with the newest entries. A running backup may replace those files during a read.
const ATTEMPTS_MAX: u32 = 5;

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

/// The times that can be restored, as text for the user.
#[must_use]
pub fn times(manifest: &Manifest) -> String {
    times_of(&manifest.histories)
}

/// The times that these histories can restore, as text for the user.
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
        Some(history) if before.0 > history.until.0 + 1 && !breaks::is("trim-passes-backup") => {
            lacks(format!("ends at {}", shapes::time(history.until)))
        }
        Some(history) if ledgers::are_continued(cluster, &cluster.cut().await?, &history.ledgers).await? => {
            Ok(())
        }
        Some(_) | None => lacks("is of an earlier history of this cluster".to_owned()),
    }
}

/// Reads every file, and returns an error for each damaged file. `progress` gets the files read and their total.
///
/// # Errors
/// If the target fails, has no backup, or has a manifest that cannot be read.
pub async fn verify(target: &impl Target, progress: impl FnMut(u64, u64)) -> Result<Vec<Error>> {
    Ok(verify_histories(target, progress).await?.into_iter().flat_map(|(_, problems)| problems).collect())
}

/// Reads every file. Returns each history, oldest first, with an error for each of its damaged files.
///
/// # Errors
/// If the target fails, has no backup, or has a manifest that cannot be read.
pub async fn verify_histories(
    target: &impl Target,
    mut progress: impl FnMut(u64, u64),
) -> Result<Vec<(History, Vec<Error>)>> {
    // `all` pairs each data file with the name by which the manifest refers to it. The manifest names the files with the
    // newest entries (the tail) directly, and all others through an index file. Tail files are read first, because a running
    // backup soon replaces them.
    let (first, mut problems) = (manifest(target).await?, Vec::new());
    let mut all: Vec<_> =
        first.histories.iter().flat_map(|it| &it.tail).map(|file| (file.clone(), &file.name)).collect();
    for index in first.histories.iter().flat_map(History::indexes) {
        match files::read_indexes(target, [index]).await {
            Ok(parts) => all.extend(parts.into_iter().map(|part| (part.file, &index.name))),
            Err(error @ Error::Damaged(..)) => problems.push((error, &index.name)),
            Err(error) => return Err(error),
        }
    }
    for (done, (file, root)) in (1..).zip(&all) {
        match files::read_checked(target, file).await {
            Ok(_) => progress(done, all.len() as u64),
            Err(error @ Error::Damaged(..)) => problems.push((error, root)),
            Err(error) => return Err(error),
        }
    }
    // A running backup may have deleted files meanwhile. So report only the files that the current manifest still needs.
    let now = manifest(target).await?;
    let problems_of = |history: &History| {
        let is_named = |root: &str| history.indexes().chain(&history.tail).any(|file| file.name == root);
        problems.iter().filter(|(_, root)| is_named(root)).map(|(error, _)| error.clone()).collect()
    };
    Ok(first.histories.iter().cloned().zip(now.histories.iter().map(problems_of)).collect())
}

/// A backup, opened for a restore to one point in time.
pub struct Moment<'a, T> {
    target: &'a T,
    pub manifest: Manifest,
    pub history: History,
    /// The newest scan (a full copy of all records) from which `time` can be restored.
    pub scan: Scan,
    pub time: LedgerTime,
    scanned: Vec<Part>,
    /// The files with the older entries of all ledgers. A damaged index appears as one error, in place of the files that it
    /// lists.
    sealed: Vec<Result<Part>>,
    tail: Vec<TailFile>,
    /// The bytes of the data files that were read so far, for reports of progress.
    read: Cell<u64>,
}

impl<'a, T: Target> Moment<'a, T> {
    /// Opens the backup at the time `at`, by default at its latest time.
    ///
    /// # Errors
    /// If the manifest cannot be read, the backup does not cover that time, or the index of the needed scan is damaged.
    pub async fn open(target: &'a T, at: Option<LedgerTime>) -> Result<Self> {
        let (mut found, mut attempts) = (manifest(target).await?, 1);
        let (history, time, tail) = loop {
            let history =
                found.histories.iter().rfind(|it| at.is_none_or(|at| it.times().contains(&at))).cloned();
            let Some(history) = history else {
                let (at, times) = (shapes::time(at.unwrap_or_default()), times(&found));
                return Err(Error::Refused(format!(
                    "the backup does not have {at}\nit can be restored to any time {times}"
                )));
            };
            let time = at.unwrap_or(history.until);
            let tail = entries::read_tail(target, &history.tail, time).await?;
            if tail.iter().any(Result::is_err) && attempts < ATTEMPTS_MAX {
                let now = manifest(target).await?;
                if now != found {
                    (found, attempts) = (now, attempts + 1);
                    continue;
                }
            }
            break (history, time, tail);
        };
        let no_scan = || Error::Damaged(MANIFEST.to_owned(), "names no scan".to_owned());
        let scan = history.scans.iter().rfind(|scan| scan.from <= time).ok_or_else(no_scan)?.clone();
        let scanned = files::read_indexes(target, [&scan.index]).await?;
        let mut sealed = Vec::new();
        for index in &history.sealed {
            match files::read_indexes(target, [index]).await {
                Ok(parts) => sealed.extend(parts.into_iter().map(Ok)),
                Err(error @ Error::Damaged(..)) => sealed.push(Err(error)),
                Err(error) => return Err(error),
            }
        }
        Ok(Self { target, manifest: found, history, scan, time, scanned, sealed, tail, read: Cell::new(0) })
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
        let once = sealed().filter(|part| part.last >= Some(self.first_used(part.shard)));
        let twice = sealed().filter(|part| part.last >= Some(self.noted(part.shard)));
        (self.read.get(), self.scanned.iter().chain(once).chain(twice).map(|part| part.file.bytes).sum())
    }

    /// The files that hold the copy of one shard's records.
    pub(super) fn scanned(&self, shard: Shard) -> impl Iterator<Item = &File> {
        self.scanned.iter().filter(move |part| part.shard == shard).map(|part| &part.file)
    }

    async fn read(&self, part: &File) -> Result<Bytes> {
        self.read.set(self.read.get() + part.bytes);
        files::read_checked(self.target, part).await
    }

    pub(super) async fn records(&self, part: &File) -> Result<Records> {
        self.read.set(self.read.get() + part.bytes);
        files::read(self.target, part).await
    }
}
