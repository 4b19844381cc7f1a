//! Keeps one backup up to date.
//!
//! New files are written first, then the manifest that names them, and only then are replaced files deleted. So whenever a writer
//! dies or its target fails, the backup is as the last manifest says.
//!
//! A *history* is one unbroken range of time that the backup can restore. A history that has lost a file is not continued.
//! It stays as it is, and the next update of the backup (a *run*) begins another.

use super::files::{self, NewFiles, Serial};
use super::format::{Copied, File, History, Manifest, Scan};
use super::inventory::{Comparison, Damage, Inventory};
use super::scan::{self, Scanned};
use super::{Error, MANIFEST, Result, Scope, Sizes, Target, index, ledgers};
use crate::cut::Cut;
use crate::{Cluster, all_shards, heads};
use futures_util::future::try_join_all;
use kassa_contract::ledger::{LedgerOp, Origin, Position};
use kassa_protocols::ids::Shard;
use std::cell::{Cell, RefCell};

/// S3 takes tens of milliseconds for each deletion.
const DELETIONS_AT_ONCE: usize = 16;
/// How many writer numbers a process tries, while the target stores each without confirming it.
const CLAIMS_MAX: usize = 5;

pub struct Writer<'a, T> {
    pub(super) target: &'a T,
    /// The number that this writer stored in [`Manifest::writer`] when it started. A different number there means that
    /// another process has taken the backup over, and this writer must stop.
    number: u64,
    pub(super) sizes: Sizes,
    /// How many files this writer has started to write. The count makes each file's name unique.
    count: Cell<u64>,
    /// A finished scan, which the next call of [`Self::run`] adds to the manifest.
    scanned: RefCell<Option<Scanned>>,
    is_scanning: Cell<bool>,
    /// The value of `count` when the last scan began.
    count_before_scan: Cell<u64>,
    /// The least time between two old scans (copies of all records) that are kept. The first scan and the newest ones are
    /// kept regardless.
    scan_spacing_ms: Cell<u64>,
    /// Files that no manifest will list again, and that wait to be deleted.
    unlisted: RefCell<Vec<String>>,
    written: Cell<u64>,
    /// An update whose manifest could not be written. The next run retries that write first.
    uncommitted: RefCell<Option<Update>>,
    pub(super) inventory: Inventory,
    /// The result of the last comparison of the manifest with the target's files.
    compared: RefCell<Comparison>,
    /// How many histories (unbroken ranges of restorable time) the manifest has.
    histories: Cell<usize>,
}

/// A new manifest, whose files are all written.
#[derive(Clone)]
struct Update {
    manifest: Manifest,
    /// Files of recent entries, and root indexes, that were rewritten into new files. They are deleted once the manifest is written.
    replaced: Vec<File>,
    /// The index files of old scans (copies of all records) that are no longer kept. They are deleted with the files that
    /// they list, once the manifest is written.
    dropped: Vec<File>,
    added_bytes: u64,
}

/// Clears [`Writer::is_scanning`] when a scan ends, also if the scan is cancelled.
struct Scanning<'a>(&'a Cell<bool>);

impl Drop for Scanning<'_> {
    fn drop(&mut self) {
        self.0.set(false);
    }
}

/// # Errors
/// If the backup is of another cluster.
pub fn check_origin(manifest: &Manifest, origin: &Origin) -> Result<()> {
    let (its, own) = (&manifest.origin.cluster, &origin.cluster);
    if its == own {
        return Ok(());
    }
    Err(Error::Refused(format!(
        "the backup is of cluster {its}, and this is cluster {own}\nname a new place: a restored cluster needs one too"
    )))
}

impl<'a, T: Target> Writer<'a, T> {
    /// Takes the backup over from any other writer, or begins a new backup. Then looks for [damage](Self::damage), and deletes
    /// the files of earlier writers that the manifest does not list.
    ///
    /// # Errors
    /// If the target fails, or its manifest is damaged or of another cluster.
    pub async fn open(target: &'a T, origin: &Origin, sizes: Sizes) -> Result<Self> {
        let empty = || Manifest { origin: origin.clone(), writer: 0, histories: Vec::new() };
        let mut manifest = files::find_manifest(target).await?.unwrap_or_else(empty);
        if manifest.histories.is_empty() {
            manifest.origin = origin.clone();
        }
        check_origin(&manifest, origin)?;
        claim_number(target, &mut manifest).await?;

        // `compare_files` normally checks only sizes. But an older history (range of restorable time) may have been
        // abandoned because a file of its newest entries was corrupt at the right size. Have those files' checksums
        // verified, so that such a history is not reported as intact.
        let inventory = Inventory::default();
        let ended = manifest.histories.iter().rev().skip(1);
        ended.flat_map(|history| &history.tail).for_each(|file| inventory.suspect(&file.name));
        let writer = Self {
            target,
            number: manifest.writer,
            sizes,
            count: Cell::new(0),
            scanned: RefCell::new(None),
            is_scanning: Cell::new(false),
            count_before_scan: Cell::new(0),
            scan_spacing_ms: Cell::new(u64::MAX),
            unlisted: RefCell::default(),
            written: Cell::new(0),
            uncommitted: RefCell::new(None),
            inventory,
            compared: RefCell::default(),
            histories: Cell::new(0),
        };
        writer.find_unlisted().await?;
        // A target that refuses deletions must not prevent the backup. The next `delete_unlisted` returns the error.
        let _ = writer.delete_unlisted().await;
        Ok(writer)
    }

    pub(super) fn keep_a_scan_every(&self, spacing_ms: u64) {
        self.scan_spacing_ms.set(spacing_ms);
    }

    /// Calls [`Self::compare_files`], and notes the files that [`Self::delete_unlisted`] can delete.
    pub(super) async fn find_unlisted(&self) -> Result<Comparison> {
        assert!(self.uncommitted.borrow().is_none(), "no run has files that wait for their manifest");
        // A file that the manifest does not list may be deleted only if no future manifest can list it. So spare the files
        // after `last`: those of this writer's pending scan, and those of any process that takes the backup over.
        let is_scan_open = self.is_scanning.get() || self.has_scan();
        let count = if is_scan_open { self.count_before_scan.get() } else { self.count.get() };
        let last = Serial { writer: self.number, count };
        self.compare_files().await?;
        let unnamed = std::mem::take(&mut self.compared.borrow_mut().unnamed).into_keys();
        self.unlisted
            .replace(unnamed.filter(|name| files::serial_of(name).is_some_and(|it| it <= last)).collect());
        Ok(self.compared.borrow().clone())
    }

    /// Deletes the files that retention has dropped, or that earlier writers have left. Runs may go on meanwhile.
    ///
    /// # Errors
    /// If the target fails. The next call tries the remaining files again.
    pub async fn delete_unlisted(&self) -> Result<()> {
        let mut names = self.unlisted.take();
        while !names.is_empty() {
            let rest = names.len().saturating_sub(DELETIONS_AT_ONCE);
            if let Err(error) = try_join_all(names[rest..].iter().map(|name| self.target.delete(name))).await
            {
                self.unlisted.replace(names);
                return Err(error);
            }
            names.truncate(rest);
        }
        Ok(())
    }

    /// Compares the names and sizes of all files with the manifest, and so brings [`Self::damage`] up to date. Do not call
    /// this during [`Self::run`], which adds and deletes files.
    ///
    /// # Errors
    /// If the target fails, the manifest is damaged, or another writer has taken over.
    pub async fn compare_files(&self) -> Result<()> {
        let manifest = self.read_manifest().await?;
        let compared = self.inventory.compare(self.target, &manifest).await?;
        if !compared.damage.is_empty() {
            // Rule out a false alarm. Files also seem lost if another writer has replaced them, or if the volume was
            // unmounted. Reading the manifest again fails in both cases.
            self.read_manifest().await?;
        }
        self.compared.replace(compared);
        self.histories.set(manifest.histories.len());
        Ok(())
    }

    /// The histories (ranges of restorable time) in which [`Self::compare_files`] last found a damaged file, oldest first.
    #[must_use]
    pub fn damage(&self) -> Vec<Damage> {
        self.compared.borrow().damage.clone()
    }

    /// The damage in the backup's newest history (range of restorable time), if any. A damaged history is not continued, so
    /// [`Self::scan`] must then copy all records again to begin a new one.
    #[must_use]
    pub fn newest_damage(&self) -> Option<Damage> {
        self.damage().pop().filter(|damage| damage.history + 1 == self.histories.get())
    }

    /// How many files the backup's storage held at the last call of [`Self::compare_files`].
    #[must_use]
    pub fn files(&self) -> usize {
        self.compared.borrow().files
    }

    /// The bytes that this writer has added.
    #[must_use]
    pub const fn written(&self) -> u64 {
        self.written.get()
    }

    /// Whether a scan has finished that [`Self::run`] has yet to add to the manifest.
    #[must_use]
    pub fn has_scan(&self) -> bool {
        self.scanned.borrow().is_some()
    }

    /// Copies all of the cluster's records to the backup, unless such a copy is under way or still waits to be added to the
    /// manifest. [`Self::run`] may go on copying the ledgers meanwhile.
    ///
    /// # Errors
    /// If the cluster or the target fails.
    pub async fn scan(&self, cluster: &impl Cluster, progress: impl FnMut(u64, u64)) -> Result<()> {
        self.scan_only(cluster, Scope::All, progress).await
    }

    /// Like [`Self::scan`], for the records in `scope`. A scan of all records replaces a waiting scan of carts.
    ///
    /// # Errors
    /// If the cluster or the target fails.
    pub async fn scan_only(
        &self,
        cluster: &impl Cluster,
        scope: Scope,
        mut progress: impl FnMut(u64, u64),
    ) -> Result<()> {
        let files = NewFiles::new(self.target, self.number, &self.count);
        let is_waiting =
            self.scanned.borrow().as_ref().is_some_and(|it| [Scope::All, scope].contains(&it.scope));
        if is_waiting || self.is_scanning.replace(true) {
            return Ok(());
        }
        let _scanning = Scanning(&self.is_scanning);
        self.scanned.take();
        self.count_before_scan.set(self.count.get());
        let scanned =
            files.unless_failed(scan::scan(cluster, &files, scope, self.sizes, &mut progress).await).await;
        self.scanned.replace(Some(scanned?));
        self.written.set(self.written.get() + files.bytes());
        Ok(())
    }

    /// Updates the backup once: takes a cut at the present time, and copies the ledgers up to it. Returns the new manifest.
    ///
    /// # Errors
    /// [`Error::NeedsScan`] if the caller has to run [`Self::scan`] first. Also fails if the cluster or the target fails, or
    /// another writer has taken over.
    pub async fn run(
        &self,
        cluster: &impl Cluster,
        origin: &Origin,
        mut progress: impl FnMut(u64, u64),
    ) -> Result<Manifest> {
        let mut manifest = self.current_manifest().await?;
        check_origin(&manifest, origin)?;
        // Look for a finished scan (a copy of all records) before taking the cut. A scan can restore only times after its
        // end, so one that ends after the cut has to wait for the next run.
        let scanned = self.scanned.borrow().clone();
        let (cut, ends) = close(cluster).await?;
        let until = manifest.histories.last().map(|last| last.until).unwrap_or_default();
        super::levels::record(&mut manifest.origin, until, cluster.level().await?);
        let mut history = self.continue_or_end(cluster, &cut, &mut manifest.histories).await?;
        if let Some(Scanned { scope, scan, before }) = &scanned
            && ledgers::are_continued(cluster, &cut, before).await?
        {
            match scope {
                Scope::All => history.get_or_insert_with(|| begin(&cut)).scans.push(scan.clone()),
                Scope::Carts => history.iter_mut().for_each(|it| it.cart_scans.push(scan.clone())),
            }
        }
        let Some(mut history) = history else {
            self.scanned.take();
            return Err(Error::NeedsScan);
        };

        let files = NewFiles::new(self.target, self.number, &self.count);
        let extended = self.extend(cluster, &files, &mut history, (&cut, &ends), &mut progress).await;
        let replaced = match files.unless_failed(extended).await {
            Err(Error::Damaged(name, problem)) => {
                self.inventory.suspect(&name);
                self.compare_files().await?;
                return Err(self.newest_damage().map_or(Error::Damaged(name, problem), |_| Error::NeedsScan));
            }
            replaced => replaced?,
        };
        let dropped = self.thin_out_scans(&mut history);
        manifest.histories.push(history);
        self.scanned.borrow_mut().take_if(|waiting| scanned.is_some_and(|it| it.scan == waiting.scan));
        self.commit(Update { manifest, replaced, dropped, added_bytes: files.bytes() }).await
    }

    /// Takes the newest history out of `histories` if new entries can be appended to it. Otherwise that history ends, and
    /// records whether the cluster still has its entries.
    async fn continue_or_end(
        &self,
        cluster: &impl Cluster,
        cut: &Cut,
        histories: &mut Vec<History>,
    ) -> Result<Option<History>> {
        let Some(newest) = histories.last_mut() else { return Ok(None) };
        if !ledgers::is_continued(cluster, cut, newest).await? {
            // The cluster may have gone back beyond the ends of older histories too.
            histories.iter_mut().for_each(|history| history.is_superseded = false);
            Ok(None)
        } else if self.newest_damage().is_some() {
            newest.is_superseded = true;
            Ok(None)
        } else {
            Ok(histories.pop())
        }
    }

    /// Removes surplus scans (copies of the records) from the history, and returns their index files.
    ///
    /// No restorable time is lost, because the first scan and the ledgers can restore every time. Later scans only make a
    /// restore faster, and give it newer carts.
    fn thin_out_scans(&self, History { scans, cart_scans, .. }: &mut History) -> Vec<File> {
        let (mut kept, recent) = (scans[0].from, scans.len().saturating_sub(self.sizes.scans).max(1));
        let surplus = scans.extract_if(1..recent, |scan| {
            let is_close = scan.from.0.saturating_sub(kept.0) < self.scan_spacing_ms.get();
            kept = if is_close { kept } else { scan.from };
            is_close
        });
        surplus.chain(self.thin_out_cart_scans(cart_scans)).map(|scan| scan.index).collect()
    }

    /// Keeps the newest [`Sizes::scans`] scans of carts, and one for each of as many days. Otherwise a few restarts of
    /// `--follow`, which each add a scan, would push out the daily scans. Returns the others.
    fn thin_out_cart_scans(&self, scans: &mut Vec<Scan>) -> Vec<Scan> {
        let day = |scan: &Scan| scan.from.day();
        let (today, mut kept_day) = (scans.last().map_or(0, day), None);
        let older = scans.len().saturating_sub(self.sizes.scans);
        let is_surplus = |scan: &mut Scan| {
            day(scan) + self.sizes.scans as u64 <= today || kept_day.replace(day(scan)) == Some(day(scan))
        };
        scans.extract_if(..older, is_surplus).collect()
    }

    /// Returns the manifest on which the next change builds. If the last update failed to write its manifest, retries that
    /// write first.
    pub(super) async fn current_manifest(&self) -> Result<Manifest> {
        let manifest = self.read_manifest().await?;
        if manifest.histories.len() < self.histories.get() {
            // Retention has removed a history, by a write of the manifest that reported an error but took effect. The known
            // damage refers to histories by their indexes, which have now shifted. So look for the damage again.
            self.compare_files().await?;
        }
        let uncommitted = self.uncommitted.borrow().clone();
        match uncommitted {
            Some(update) => self.commit(update).await,
            None => Ok(manifest),
        }
    }

    /// Reads the manifest. Fails if another writer has taken the backup over.
    async fn read_manifest(&self) -> Result<Manifest> {
        let manifest = files::read_manifest(self.target).await?.ok_or_else(|| files::missing(MANIFEST))?;
        if manifest.writer != self.number {
            return Err(Error::Refused("another `kassa backup` has taken this backup over".to_owned()));
        }
        Ok(manifest)
    }

    /// Copies the ledgers into `history` up to the cut. Returns the old files that were rewritten into new files.
    async fn extend(
        &self,
        cluster: &impl Cluster,
        files: &NewFiles<'_, T>,
        history: &mut History,
        (cut, ends): (&Cut, &[(Shard, Position)]),
        progress: &mut dyn FnMut(u64, u64),
    ) -> Result<Vec<File>> {
        let mut replaced = ledgers::extend(cluster, files, (history, ends), self.sizes, progress).await?;
        replaced.extend(index::fold(files, history, self.sizes).await?);
        ledgers::note_cut(cluster, cut, history).await?;
        let now = heads(cluster, &all_shards(cluster), &LedgerOp::Head).await?;
        if !now.iter().map(|(head, _)| head.epoch).eq(cut.shards.values().map(|it| it.head.epoch)) {
            return Err(Error::NeedsScan);
        }
        Ok(replaced)
    }

    /// Writes the manifest, and then deletes what it no longer names.
    ///
    /// After a failed write, the next run commits the same update before it copies anything, so failing runs do not fill the
    /// target. The update's files are never deleted, because a write that seemed to fail may still take effect.
    async fn commit(&self, update: Update) -> Result<Manifest> {
        self.uncommitted.replace(Some(update.clone()));
        let Update { manifest, replaced, dropped, added_bytes } = update;
        self.target.replace_manifest(manifest.encode()).await?;
        self.uncommitted.take();
        self.histories.set(manifest.histories.len());
        self.written.set(self.written.get() + added_bytes);
        // An error is ignored: the next backup process deletes all files that the manifest does not list when it starts.
        let _ = self.delete(replaced, dropped).await;
        Ok(manifest)
    }

    async fn delete(&self, mut files: Vec<File>, mut indexes: Vec<File>) -> Result<()> {
        while let Some(index) = indexes.pop() {
            for node in index::read(self.target, &index).await? {
                let list = if node.is_index() { &mut indexes } else { &mut files };
                list.push(node.part.file);
            }
            files.push(index);
        }
        for file in files {
            self.target.delete(&file.name).await?;
        }
        Ok(())
    }
}

/// Stores the manifest with a writer number that no other process has.
///
/// Two processes that start at once send the same bytes, so finding those bytes in the target does not show whose number it is.
/// A number that the target has not confirmed is therefore skipped.
async fn claim_number(target: &impl Target, manifest: &mut Manifest) -> Result<()> {
    for _ in 0..CLAIMS_MAX {
        manifest.writer += 1;
        if target.claim_manifest(manifest.encode()).await? {
            return Ok(());
        }
    }
    Err(Error::Unavailable(format!(
        "the server has stored {MANIFEST} {CLAIMS_MAX} times, and has confirmed none of these writes: try again later"
    )))
}

/// Starts a new history (an unbroken range of restorable time), which will copy each ledger from its oldest stored entry.
fn begin(cut: &Cut) -> History {
    let ledgers =
        cut.shards.values().map(|it| Copied { epoch: it.head.epoch, end: it.head.floor, last: None });
    History {
        began: cut.began(),
        trimmed: cut.trimmed(),
        last_trim: cut.trimmed(),
        trimmed_below: Vec::new(),
        earlier_trims: Vec::new(),
        dropped_below: Vec::new(),
        until: cut.time,
        is_superseded: false,
        ledgers: ledgers.collect(),
        scans: Vec::new(),
        cart_scans: Vec::new(),
        sealed: Vec::new(),
        tail: Vec::new(),
    }
}

/// Closes a cut, and returns it with the position up to which each shard has to be copied.
async fn close(cluster: &impl Cluster) -> Result<(Cut, Vec<(Shard, Position)>)> {
    let cut = cluster.cut().await?;
    let ends = cut.shards.iter().map(|(shard, closed)| (*shard, closed.head.end)).collect();
    Ok((cut, ends))
}
