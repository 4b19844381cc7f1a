//! Decides when a backup gets a new *scan* (a copy of the records), and carries out its [retention](super::retention).
//! A *run* is one update of the backup, which copies the new ledger entries.
//!
//! Retention takes three steps, so that the slow ones do not hold up the copying of the ledgers:
//!
//! 1. [`Upkeep::prepare`] reads the files that will replace older ones. Runs may go on meanwhile.
//! 2. [`Upkeep::drop_expired`] writes a manifest that lists fewer files, between two runs.
//! 3. [`Writer::delete_unlisted`] deletes those files. Runs may go on meanwhile.

use super::format::{File, History, Manifest, Scan};
use super::index::{self, Walk};
use super::retention::{Dropped, Policy};
use super::writer::Writer;
use super::{Error, FILES, Result, Scope, Target, files};
use kassa_contract::ledger::LedgerTime;
use std::cell::{Cell, RefCell};

const HOUR_MS: u64 = 60 * 60 * 1_000;
/// How often the carts are copied. Edits of carts are in no ledger, so a restore loses those made since the last copy.
const SCAN_CARTS_EVERY_MS: u64 = 24 * HOUR_MS;
/// A ledger is stored in pages, and a full page has at least this size. It serves to estimate how much a ledger has grown.
const PAGE_BYTES: u64 = 4 << 10;

pub struct Upkeep {
    policy: Option<Policy>,
    /// A cache: the index file of the newest copy of all records, and that copy's uncompressed size.
    measured: RefCell<Option<(File, u64)>>,
    /// The earliest time that has to stay restorable, as [`Self::prepare`] last computed it.
    cutoff: Cell<Option<LedgerTime>>,
    /// Whether [`Self::drop_expired`] has yet to act on `cutoff`.
    is_prepared: Cell<bool>,
    /// The indexes whose files [`Self::prepare`] has found whole.
    verified: RefCell<Vec<File>>,
}

impl Upkeep {
    /// Call this before the writer's first run.
    pub fn new(writer: &Writer<'_, impl Target>, policy: Option<Policy>) -> Self {
        if let Some(Policy { keep, .. }) = policy {
            // By default, the writer keeps only the first scan (copy of all records) and the newest few. But the first can
            // be dropped only once another scan is older than the retention period. So keep some scans in between.
            writer.keep_a_scan_every(keep.period_ms / 4);
        }
        Self {
            policy,
            measured: RefCell::new(None),
            cutoff: Cell::new(None),
            is_prepared: Cell::new(false),
            verified: RefCell::default(),
        }
    }

    /// Whether the backup needs a new scan (a copy of records) now, and whether of all records or only of the carts.
    ///
    /// A full scan is due once the ledger entries written since the last scan take half as many bytes as that scan. So the
    /// cost of scans is proportional to the new entries, however old the shop is. With `--drop-trimmed`, a full scan is
    /// also due twice in each retention period, because only entries older than a scan can be dropped.
    ///
    /// # Errors
    /// If the index of the last scan cannot be read.
    pub async fn due_scan(
        &self,
        writer: &Writer<'_, impl Target>,
        history: &History,
    ) -> Result<Option<Scope>> {
        let Some(last) = history.scans.last().filter(|_| !writer.has_scan()) else { return Ok(None) };
        let age_ms = |scan: &Scan| history.until.0.saturating_sub(scan.from.0);
        let since = || last.noted.iter().zip(&history.ledgers).map(|(noted, copied)| (*noted, copied.end));
        let new_bytes =
            PAGE_BYTES * since().map(|(from, to)| to.page().saturating_sub(from.page())).sum::<u64>();
        let is_outgrown = new_bytes >= writer.sizes.part_bytes as u64
            && 2 * new_bytes >= self.size_of(writer.target, last).await?;
        let is_old = self
            .policy
            .is_some_and(|Policy { keep, .. }| keep.drops_trimmed && age_ms(last) >= keep.period_ms / 2);
        if is_outgrown || is_old && since().any(|(from, to)| from < to) {
            return Ok(Some(Scope::All));
        }
        let is_due = history.cart_scans.iter().chain([last]).all(|scan| age_ms(scan) >= SCAN_CARTS_EVERY_MS);
        Ok(is_due.then_some(Scope::Carts))
    }

    async fn size_of(&self, target: &impl Target, scan: &Scan) -> Result<u64> {
        if let Some((_, bytes)) = self.measured.borrow().as_ref().filter(|(index, _)| *index == scan.index) {
            return Ok(*bytes);
        }
        let bytes = index::read(target, &scan.index).await?.iter().map(|node| node.data_bytes).sum();
        self.measured.replace(Some((scan.index.clone(), bytes)));
        Ok(bytes)
    }

    /// Verifies the files that restores will depend on after [`Self::drop_expired`].
    ///
    /// Does so only once an hour, or ten times in each retention period if that is more often. `manifest` is from the
    /// backup's last update, and `now` is this machine's time.
    ///
    /// # Errors
    /// If the target fails, or refuses to delete files.
    pub async fn prepare(
        &self,
        writer: &Writer<'_, impl Target>,
        manifest: &Manifest,
        now: LedgerTime,
    ) -> Result<()> {
        let Some(policy @ Policy { keep, .. }) = self.policy else { return Ok(()) };
        let cutoff = keep.cutoff(manifest, now);
        if self.cutoff.get().is_some_and(|last| last.0.abs_diff(cutoff.0) < HOUR_MS.min(keep.period_ms / 10))
        {
            return Ok(());
        }
        // Test that the target allows deletions. If it does not, retention would give up restorable times and free no
        // space.
        writer.target.delete(&format!("{FILES}/no-such-file")).await?;
        let mut verified = Vec::new();
        for (history, index) in policy.replacements(manifest, cutoff) {
            let is_known = self.verified.borrow().contains(index);
            let found = if is_known { Ok(()) } else { verify(writer.target, history, index).await };
            match found {
                Ok(()) => verified.push(index.clone()),
                Err(Error::Damaged(name, _)) => writer.inventory.suspect(&name),
                Err(error) => return Err(error),
            }
        }
        self.verified.replace(verified);
        self.cutoff.set(Some(cutoff));
        self.is_prepared.set(true);
        Ok(())
    }

    /// Takes everything out of the manifest that has expired. Does nothing, and returns `None`, unless [`Self::prepare`] has
    /// come first and the newest history is whole. Do not call this during [`Writer::run`].
    ///
    /// # Errors
    /// If the target fails, or another writer has taken over.
    pub async fn drop_expired(&self, writer: &Writer<'_, impl Target>) -> Result<Option<Dropped>> {
        let prepared = self.policy.zip(self.cutoff.get()).filter(|_| self.is_prepared.take());
        let Some((policy, cutoff)) = prepared else { return Ok(None) };
        let manifest = writer.current_manifest().await?;
        let before = writer.find_unlisted().await?;
        // The backup may have been updated since `prepare`, so check that the files which restores will depend on are still
        // the verified ones. A damaged history needs no check, because none of its scans is dropped.
        let is_verified = |(history, index): (&History, &File)| {
            self.verified.borrow().contains(index)
                || before.damage.iter().any(|it| it.times == history.times())
        };
        if writer.newest_damage().is_some()
            || !policy.replacements(&manifest, cutoff).into_iter().all(is_verified)
        {
            return Ok(None);
        }
        let kept = match policy.apply(writer.target, &manifest, &before.damage, cutoff).await {
            Err(Error::Damaged(name, _)) => {
                writer.inventory.suspect(&name);
                return writer.compare_files().await.map(|()| None);
            }
            kept => kept?,
        };
        if kept == manifest {
            return Ok(Some(Dropped::between((manifest, &before), (kept, &before))));
        }
        writer.target.replace_manifest(kept.encode()).await?;
        let after = writer.find_unlisted().await?;
        Ok(Some(Dropped::between((manifest, &before), (kept, &after))))
    }
}

async fn verify(target: &impl Target, history: &History, root: &File) -> Result<()> {
    let mut walk = Walk::new(history, index::read(target, root).await?);
    while let Some(file) = walk.next_data(target).await? {
        files::read_checked(target, &file).await?;
    }
    Ok(())
}
