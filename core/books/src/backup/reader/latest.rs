//! Finds the latest time that a damaged backup can still restore.
//!
//! The search reads what a restore to one time would read, with the same readers, and builds nothing. A damaged file fails a
//! whole stretch of times, so the next try is the time just before that stretch.

use super::{Moment, entries, manifest};
use crate::backup::format::Manifest;
use crate::backup::{Error, Result, Target};
use kassa_contract::ledger::LedgerTime;
use kassa_protocols::ids::{Module, Shard};

/// The latest time up to `limit` whose restore needs no damaged file, or `None` if there is no such time. `keeps_carts` says
/// whether that restore reads the carts. `progress` gets the shards that the current try has read, and their total.
///
/// # Errors
/// If the target fails or has no backup, or a running backup drops files meanwhile.
pub async fn latest_restorable(
    target: &impl Target,
    mut limit: LedgerTime,
    keeps_carts: bool,
    mut progress: impl FnMut(u64, u64),
) -> Result<Option<LedgerTime>> {
    let manifest = match manifest(target).await {
        Err(Error::Damaged(..)) => return Ok(None),
        manifest => manifest?,
    };
    while let Some(time) = latest_listed(&manifest, limit) {
        let fails_from = match Moment::open(target, Some(time)).await {
            Ok(moment) => first_failing_time(&moment, keeps_carts, &mut progress).await?,
            Err(error) => Some(start_of_damaged_scan(&manifest, &error).ok_or(error)?),
        };
        let Some(fails_from) = fails_from else { return Ok(Some(time)) };
        let stretch_start = fails_from.clamp(last_change_of_history(&manifest, time), time);
        let Some(before) = stretch_start.0.checked_sub(1) else { break };
        limit = LedgerTime(before);
    }
    Ok(None)
}

/// The latest time up to `limit` that lies in one of the manifest's ranges.
fn latest_listed(manifest: &Manifest, limit: LedgerTime) -> Option<LedgerTime> {
    let latest_of_each = manifest.histories.iter().map(|history| (history, history.until.min(limit)));
    latest_of_each.filter(|(history, time)| history.times().contains(time)).map(|(_, time)| time).max()
}

/// The latest start or end of a history up to `time`. Earlier times may be restored from another history, with other files.
fn last_change_of_history(manifest: &Manifest, time: LedgerTime) -> LedgerTime {
    let changes = manifest.histories.iter().flat_map(|it| [*it.times().start(), LedgerTime(it.until.0 + 1)]);
    changes.filter(|change| *change <= time).max().unwrap_or_default()
}

/// If `error` is about the index of a scan, the first time that is restored from that scan.
fn start_of_damaged_scan(manifest: &Manifest, error: &Error) -> Option<LedgerTime> {
    let Error::Damaged(name, _) = error else { return None };
    let mut scans = manifest.histories.iter().flat_map(|it| it.scans.iter().chain(&it.cart_scans));
    scans.find(|scan| scan.index.name == *name).map(|scan| scan.from)
}

/// Returns `None` if `moment` can be restored. Otherwise returns a time from which on all restores up to `moment` fail.
async fn first_failing_time(
    moment: &Moment<'_, impl Target>,
    keeps_carts: bool,
    progress: &mut impl FnMut(u64, u64),
) -> Result<Option<LedgerTime>> {
    let shards_of = |module| (0..moment.shards()).map(move |no| Shard::new(module, no));
    let with_ledgers: Vec<_> = shards_of(Module::Stock).chain(shards_of(Module::Payment)).collect();
    let with_carts = shards_of(Module::Order).filter(|_| keeps_carts);
    let with_records: Vec<_> = with_ledgers.iter().copied().chain(with_carts).collect();
    let (mut done, total) = (0, (with_ledgers.len() + with_records.len()) as u64);
    let mut count_shard = || {
        done += 1;
        progress(done, total);
    };

    let mut gaps = Vec::new();
    for shard in with_ledgers {
        gaps.extend(entries::find_gap(moment, shard).await?);
        count_shard();
    }
    if !gaps.is_empty() {
        return Ok(gaps.into_iter().min());
    }
    for shard in with_records {
        match read_records(moment, shard).await {
            Ok(()) => count_shard(),
            Err(Error::Damaged(..)) if shard.module == Module::Order => {
                return Ok(Some(moment.carts_as_of()));
            }
            Err(Error::Damaged(..)) => return Ok(Some(moment.scan.from)),
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}

async fn read_records(moment: &Moment<'_, impl Target>, shard: Shard) -> Result<()> {
    let mut scanned = moment.scanned(shard);
    while moment.records(&mut scanned).await?.is_some() {}
    Ok(())
}
