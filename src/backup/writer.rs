//! Keeps one backup up to date.
//!
//! New files are written first, then the manifest that names them, and only then are replaced files deleted. So whenever a writer
//! dies or its target fails, the backup is as the last manifest says.

use super::files::{self, NewFiles};
use super::format::{Copied, File, History, Manifest};
use super::scan::{self, Scanned};
use super::{Error, MANIFEST, Result, Sizes, Target, ledgers};
use crate::books::cut::Cut;
use crate::books::{Cluster, all_shards, heads, shards_of};
use kassa_contract::ledger::{LedgerOp, Origin, Position};
use kassa_protocols::breaks;
use kassa_protocols::ids::{Module, Shard};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

pub struct Writer<'a, T> {
    target: &'a T,
    /// See [`Manifest::writer`].
    number: u64,
    sizes: Sizes,
    /// How many files this writer has begun.
    count: Cell<u64>,
    /// The next run adds this scan to the manifest.
    scanned: RefCell<Option<Scanned>>,
    is_scanning: Cell<bool>,
    written: Cell<u64>,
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
    /// Takes the backup over from any other writer, or begins one. Then deletes the files that earlier writers have left unnamed.
    ///
    /// # Errors
    /// If the target fails, or its backup is damaged or of another cluster.
    pub async fn open(target: &'a T, origin: &Origin, sizes: Sizes) -> Result<Self> {
        let mut manifest = match files::read_manifest(target).await? {
            Some(manifest) => manifest,
            None if target.list().await?.iter().any(|name| files::writer_of(name).is_some()) => {
                return Err(files::missing(MANIFEST));
            }
            None => Manifest { origin: origin.clone(), writer: 0, histories: Vec::new() },
        };
        if manifest.histories.is_empty() {
            manifest.origin = origin.clone();
        }
        check_origin(&manifest, origin)?;
        manifest.writer += 1;
        target.replace_manifest(manifest.encode()).await?;

        // No earlier writer can name a file from here on, and later ones have higher numbers.
        let mut unnamed: BTreeSet<String> = target.list().await?.into_iter().collect();
        for history in &manifest.histories {
            let parts = files::read_indexes(target, history.indexes()).await?;
            for file in history.indexes().chain(&history.tail).chain(parts.iter().map(|part| &part.file)) {
                if !unnamed.remove(&file.name) {
                    return Err(files::missing(&file.name));
                }
            }
        }
        for name in
            unnamed.iter().filter(|name| files::writer_of(name).is_some_and(|it| it < manifest.writer))
        {
            target.delete(name).await?;
        }
        let (count, written) = (Cell::new(0), Cell::new(0));
        Ok(Self {
            target,
            number: manifest.writer,
            sizes,
            count,
            scanned: RefCell::new(None),
            is_scanning: Cell::new(false),
            written,
        })
    }

    /// The bytes that this writer has added.
    #[must_use]
    pub const fn written(&self) -> u64 {
        self.written.get()
    }

    /// Whether a scan has ended, and waits for the next run.
    #[must_use]
    pub fn has_scan(&self) -> bool {
        self.scanned.borrow().is_some()
    }

    /// Scans all records, unless a scan is under way or waits. Runs may go on meanwhile.
    ///
    /// # Errors
    /// If the cluster or the target fails.
    pub async fn scan(&self, cluster: &impl Cluster, progress: impl FnMut(u64, u64)) -> Result<()> {
        if self.has_scan() || self.is_scanning.replace(true) {
            return Ok(());
        }
        let files = NewFiles::new(self.target, self.number, &self.count);
        let scanned = files.unless_failed(scan::scan(cluster, &files, self.sizes, progress).await).await;
        self.is_scanning.set(false);
        self.scanned.replace(Some(scanned?));
        self.written.set(self.written.get() + files.bytes());
        Ok(())
    }

    /// Closes a cut, and copies the ledgers up to it. Gives the new manifest.
    ///
    /// # Errors
    /// [`Error::NeedsScan`]; or if the cluster or the target fails, or another writer has taken over.
    pub async fn run(
        &self,
        cluster: &impl Cluster,
        origin: &Origin,
        progress: impl FnMut(u64, u64),
    ) -> Result<Manifest> {
        let mut manifest =
            files::read_manifest(self.target).await?.ok_or_else(|| files::missing(MANIFEST))?;
        if manifest.writer != self.number {
            return Err(Error::Refused("another `kassa backup` has taken this backup over".to_owned()));
        }
        check_origin(&manifest, origin)?;
        // Only a scan that has ended before the cut is restorable at the cut.
        let scanned = self.scanned.borrow().clone();
        let (cut, ends) = close(cluster).await?;
        let until = manifest.histories.last().map(|last| last.until).unwrap_or_default();
        super::levels::record(&mut manifest.origin, until, cluster.level().await?);
        let mut history = match manifest.histories.last() {
            Some(last) if ledgers::are_continued(cluster, &cut, &last.ledgers).await? => {
                manifest.histories.pop()
            }
            Some(_) | None => None,
        };
        if let Some(Scanned { scan, before }) = &scanned
            && ledgers::are_continued(cluster, &cut, before).await?
        {
            // The write of the manifest may have taken effect, though it failed.
            let scans = &mut history.get_or_insert_with(|| begin(&cut)).scans;
            scans.extend((scans.last() != Some(scan)).then(|| scan.clone()));
        }
        let Some(mut history) = history else {
            self.scanned.take();
            return Err(Error::NeedsScan);
        };

        let files = NewFiles::new(self.target, self.number, &self.count);
        let extend = async {
            let replaced =
                ledgers::extend(cluster, &files, (&mut history, &ends), self.sizes, progress).await?;
            let now = heads(cluster, &all_shards(cluster), &LedgerOp::Head).await?;
            if now.iter().map(|(head, _)| head.epoch).eq(cut.shards.values().map(|it| it.head.epoch)) {
                Ok(replaced)
            } else {
                Err(Error::NeedsScan)
            }
        };
        let replaced = files.unless_failed(extend.await).await?;
        (history.until, history.last_trim) = (cut.time, cut.trimmed());
        // The first scan and the ledgers can restore every time, so a scan in between only makes a restore faster.
        let kept_from = history.scans.len().saturating_sub(self.sizes.scans).max(1);
        let dropped: Vec<File> = history.scans.drain(1..kept_from).map(|scan| scan.index).collect();
        manifest.histories.push(history);
        self.target.replace_manifest(manifest.encode()).await?;
        self.written.set(self.written.get() + files.bytes());
        if scanned.is_some() {
            self.scanned.take();
        }
        // What stays is deleted by the next writer.
        let _ = self.delete(replaced, dropped).await;
        Ok(manifest)
    }

    async fn delete(&self, files: Vec<File>, indexes: Vec<File>) -> Result<()> {
        let parts = files::read_indexes(self.target, &indexes).await?;
        for file in parts.into_iter().map(|part| part.file).chain(indexes).chain(files) {
            self.target.delete(&file.name).await?;
        }
        Ok(())
    }
}

/// A history that has copied nothing yet.
fn begin(cut: &Cut) -> History {
    let ledgers =
        cut.shards.values().map(|it| Copied { epoch: it.head.epoch, end: it.head.floor, last: None });
    History {
        began: cut.began(),
        trimmed: cut.trimmed(),
        last_trim: cut.trimmed(),
        until: cut.time,
        ledgers: ledgers.collect(),
        scans: Vec::new(),
        sealed: Vec::new(),
        tail: Vec::new(),
    }
}

/// A cut, and for each shard a position beyond its entries.
async fn close(cluster: &impl Cluster) -> Result<(Cut, Vec<(Shard, Position)>)> {
    let mut cut = cluster.cut().await?;
    // Two simpler cuts: the ends of one module's ledgers, and then those of the other's.
    let simpler = [
        (breaks::is("cut-payment-first"), [Module::Payment, Module::Stock]),
        (breaks::is("cut-stock-first"), [Module::Stock, Module::Payment]),
    ];
    for module in simpler.into_iter().filter(|(is_broken, _)| *is_broken).flat_map(|(_, modules)| modules) {
        let shards: Vec<_> = shards_of(cluster, module).collect();
        for (shard, (head, _)) in shards.iter().zip(heads(cluster, &shards, &LedgerOp::Head).await?) {
            cut.time = cut.time.max(head.time);
            cut.shards.entry(*shard).and_modify(|closed| closed.head = head);
        }
    }
    let ends = cut.shards.iter().map(|(shard, closed)| (*shard, closed.head.end)).collect();
    Ok((cut, ends))
}
