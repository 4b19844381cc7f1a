//! Decides what a backup no longer needs, if it has to restore only the times from a *cutoff* on.
//!
//! A restore starts from a *scan*, a full copy of all records. The newest scan that had ended by the cutoff is the *base*.
//! Older scans can go, because no restore to a time from the cutoff on reads them. Older ledger entries are still needed
//! for the restored ledger, unless the cluster has trimmed them.
//!
//! A range of time that the cluster did not continue is [abandoned](Manifest::abandoned), and stays whole unless the operator
//! gives it up. *Forbidden:* the cluster returns to older disks, and the only copy of its lost orders expires.
//!
//! Retention changes only the manifest. The files that the manifest then no longer lists are deleted afterwards.

use super::format::{File, History, Manifest, Scan, Tail, Trim, place};
use super::inventory::{Comparison, Damage, Inventory};
use super::writer::check_origin;
use super::{Error, Result, Target, files, ledgers, reader};
use crate::Cluster;
use kassa_contract::ledger::{LedgerTime, Origin};
use std::collections::BTreeMap;

/// What `kassa backup --keep` asks for.
#[derive(Clone, Copy, Debug)]
pub struct Keep {
    /// How far back the backup has to be restorable.
    pub period_ms: u64,
    /// Whether entries that the cluster has trimmed may be dropped. The backup may have their only copy.
    pub drops_trimmed: bool,
}

/// All options of retention.
#[derive(Clone, Copy, Debug)]
pub struct Policy {
    pub keep: Keep,
    /// Whether [abandoned](Manifest::abandoned) histories expire like any other.
    pub drops_abandoned: bool,
}

impl From<Keep> for Policy {
    fn from(keep: Keep) -> Self {
        Self { keep, drops_abandoned: false }
    }
}

/// What retention has taken out of a backup, or would take out.
#[derive(Clone, Debug)]
pub struct Dropped {
    pub before: Manifest,
    pub after: Manifest,
    /// The damage in those ranges of restorable time that remain in `after`.
    pub damage: Vec<Damage>,
    pub files: u64,
    pub bytes: u64,
}

impl Dropped {
    pub(super) fn between(before: (Manifest, &Comparison), after: (Manifest, &Comparison)) -> Self {
        Self {
            files: before.1.named_files.saturating_sub(after.1.named_files),
            bytes: before.1.named_bytes.saturating_sub(after.1.named_bytes),
            damage: after.1.damage.clone(),
            before: before.0,
            after: after.0,
        }
    }
}

impl Keep {
    /// The earliest time that has to stay restorable. `now` is this machine's time. The period ends at the earlier of `now` and
    /// the backup's end, so nothing is dropped too soon if either this machine's clock or the cluster's is ahead.
    pub(super) fn cutoff(self, manifest: &Manifest, now: LedgerTime) -> LedgerTime {
        let until = manifest.histories.last().map(|history| history.until).unwrap_or_default();
        LedgerTime(until.min(now).0.saturating_sub(self.period_ms))
    }
}

impl Policy {
    /// Whether nothing may be dropped from this history, however old it is.
    fn spares(self, history: &History, manifest: &Manifest) -> bool {
        !self.drops_abandoned && manifest.abandoned().any(|abandoned| abandoned == history)
    }

    /// Whether a whole history (an unbroken range of restorable time) can be dropped. Without `drops_trimmed`, the history
    /// stays if it may have the only copy of entries that the cluster has trimmed.
    fn is_expired(self, history: &History, manifest: &Manifest, cutoff: LedgerTime) -> bool {
        manifest.histories.last().is_some_and(|newest| {
            let is_covered =
                self.keep.drops_trimmed || newest.trimmed.max(history.last_trim) <= history.trimmed;
            history != newest && history.until < cutoff && is_covered && !self.spares(history, manifest)
        })
    }

    /// Returns the newest history if an older one has expired and `drops_trimmed` is off.
    ///
    /// No entry may be lost then, so the newest history's copy of the ledgers must be verified before the older copy is
    /// dropped.
    fn heir(self, manifest: &Manifest, cutoff: LedgerTime) -> Option<&History> {
        let has_expired = manifest.histories.iter().any(|it| self.is_expired(it, manifest, cutoff));
        manifest.histories.last().filter(|_| has_expired && !self.keep.drops_trimmed)
    }

    /// The index files of the records and entries that restores will depend on once the expired copies are gone. The files
    /// that these indexes list must be verified before anything is dropped.
    pub(super) fn replacements(self, manifest: &Manifest, cutoff: LedgerTime) -> Vec<(&History, &File)> {
        let (expired, kept): (Vec<_>, Vec<_>) = manifest
            .histories
            .iter()
            .filter(|it| !self.spares(it, manifest))
            .partition(|it| self.is_expired(it, manifest, cutoff));
        let replacing = kept.into_iter().filter(|it| base(&it.scans, cutoff) > 0 || !expired.is_empty());
        let bases = replacing.filter_map(|it| Some((it, &it.scans.get(base(&it.scans, cutoff))?.index)));
        let heir = self.heir(manifest, cutoff).into_iter();
        bases.chain(heir.flat_map(|it| it.sealed.iter().map(move |index| (it, index)))).collect()
    }

    /// Returns a manifest with only the files that restores from `cutoff` on need. A damaged history is dropped whole
    /// or not at all.
    pub(super) async fn apply(
        self,
        target: &impl Target,
        manifest: &Manifest,
        damage: &[Damage],
        cutoff: LedgerTime,
    ) -> Result<Manifest> {
        // Before an older copy of the ledgers is dropped, verify the files with the newest entries. `Upkeep::prepare`
        // verifies the other files in advance, but any update of the backup may rewrite these.
        for file in self.heir(manifest, cutoff).map_or(&[][..], |it| &it.tail) {
            files::read_checked(target, file).await?;
        }
        let mut histories = Vec::new();
        for (place, history) in manifest.histories.iter().enumerate() {
            if self.is_expired(history, manifest, cutoff) {
                continue;
            }
            let mut history = history.clone();
            if damage.iter().all(|it| it.history != place) && !self.spares(&history, manifest) {
                drop_scans(&mut history, cutoff);
                if self.keep.drops_trimmed {
                    drop_entries(target, &mut history, manifest.origin.shards, cutoff).await?;
                }
            }
            histories.push(history);
        }
        Ok(Manifest { origin: manifest.origin.clone(), writer: manifest.writer, histories })
    }

    /// Finds what a run at the time `now` would drop. Writes nothing, so a writer may run meanwhile.
    ///
    /// # Errors
    /// If the cluster or the target fails, or the backup's newest history cannot be continued.
    pub async fn preview(
        self,
        target: &impl Target,
        cluster: &impl Cluster,
        origin: &Origin,
        now: LedgerTime,
    ) -> Result<Dropped> {
        // Listing the files is slow, so do it first, or the manifest would be stale by the end. The manifest may then name
        // a few files that the list lacks. The comparison checks those by reading them.
        let (sizes, inventory, mut attempts) = (target.sizes().await?, Inventory::default(), 1);
        loop {
            let manifest = reader::manifest(target).await?;
            check_origin(&manifest, origin)?;
            let found = self.preview_once(target, cluster, (&inventory, &sizes), manifest.clone(), now).await;
            // A running writer may have replaced the file that seems to be lost.
            let may_differ = matches!(found, Err(Error::Damaged(..))) && attempts < reader::ATTEMPTS_MAX;
            if !may_differ || reader::manifest(target).await? == manifest {
                return found;
            }
            attempts += 1;
        }
    }

    async fn preview_once(
        self,
        target: &impl Target,
        cluster: &impl Cluster,
        (inventory, sizes): (&Inventory, &BTreeMap<String, u64>),
        mut manifest: Manifest,
        now: LedgerTime,
    ) -> Result<Dropped> {
        // A real run first brings the backup up to date, and so learns of the latest trim.
        let (cut, newest) = (cluster.cut().await?, manifest.histories.len() - 1);
        let history = &mut manifest.histories[newest];
        if !ledgers::is_continued(cluster, &cut, history).await? {
            let why = "the backup is of an earlier history of this cluster: run `kassa backup` without --keep first";
            return Err(Error::Refused(why.to_owned()));
        }
        ledgers::note_cut(cluster, &cut, history).await?;

        let before = inventory.compare_with(target, &manifest, sizes.clone()).await?;
        if let Some(damage) = before.damage.iter().find(|it| it.history == newest) {
            return Err(damage.problem.clone());
        }
        let kept = self.apply(target, &manifest, &before.damage, self.keep.cutoff(&manifest, now)).await?;
        let after = inventory.compare_with(target, &kept, sizes.clone()).await?;
        Ok(Dropped::between((manifest, &before), (kept, &after)))
    }
}

/// The index of the newest scan that had ended by `cutoff`, or else of the first scan.
fn base(scans: &[Scan], cutoff: LedgerTime) -> usize {
    scans.iter().rposition(|scan| scan.from <= cutoff).unwrap_or(0)
}

fn drop_scans(History { scans, cart_scans, .. }: &mut History, cutoff: LedgerTime) {
    scans.drain(..base(scans, cutoff));
    cart_scans.drain(..base(cart_scans, cutoff));
    cart_scans.retain(|carts| scans.first().is_some_and(|base| base.from < carts.from));
}

/// Drops from the backup the entries that the cluster has trimmed, if they are also older than the history's first copy of
/// all records.
///
/// The backup's ledger then begins at a time up to which the cluster was once trimmed. Beginning at another time could part
/// a stock entry from its payment decision, and make an audit fail. `kassa trim` checks its own time for that.
async fn drop_entries(
    target: &impl Target,
    history: &mut History,
    shards: u16,
    cutoff: LedgerTime,
) -> Result<()> {
    let trim = history.trims().rfind(|trim| trim.time <= cutoff);
    let Some((Trim { time, mut below }, base)) = trim.zip(history.scans.first()) else { return Ok(()) };
    for (place, position) in below.iter_mut().enumerate() {
        *position = base.noted[place].min(*position);
        *position = history.dropped_below.get(place).copied().unwrap_or_default().max(*position);
    }
    if below == history.dropped_below {
        return Ok(());
    }
    while let Some(oldest) = history.tail.first() {
        let tail: Tail = files::read(target, oldest).await?;
        if tail
            .iter()
            .any(|(shard, entries)| entries.last().is_some_and(|it| it.0 >= below[place(*shard, shards)]))
        {
            break;
        }
        history.tail.remove(0);
    }
    (history.trimmed, history.dropped_below) = (history.trimmed.max(time), below);
    Ok(())
}
