//! Drops the entries before a time. Accounts, orders and adjustments stay.

use super::audit::{Verdict, audit, audit_cut};
use super::cut::Settled;
use super::{Cluster, Result, Stretches, all_shards, head, seek};
use futures_util::future::try_join_all;
use kassa_contract::ledger::{LedgerOp, LedgerTime};
use kassa_protocols::ids::Shard;

/// The number of shards that are trimmed at once. Each command keeps the event loops of its replicas busy for some milliseconds.
const SHARDS_AT_ONCE: usize = 4;

/// Returns the new problems that an audit would find if the entries older than `before` were trimmed.
///
/// A trim can drop a decision of payment, and keep the later stock entries that the decision caused. The audit accepts such
/// unmatched entries only within a minute of the trim's time ([`super::audit::LATE_MS_MAX`]). So if stock was down for an
/// hour, a trim up to a time in that hour would make every later audit fail.
///
/// # Errors
/// If a shard does not answer.
pub async fn harm(
    cluster: &impl Cluster,
    before: LedgerTime,
    mut progress: impl FnMut(u64, u64),
) -> Result<Verdict> {
    let mut after = audit_cut(cluster, Settled::as_if_trimmed(cluster, before).await?, &mut progress).await?;
    if !after.is_clean() {
        let now = audit(cluster, progress).await?;
        after.wrong.retain(|account, _| !now.wrong.contains_key(account));
    }
    Ok(after)
}

/// The number and the size of the entries that a trim would drop.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Preview {
    pub entries: u64,
    /// Roughly the bytes that each replica would drop. A ledger is stored in pages of several entries, and only whole pages
    /// are dropped.
    pub bytes: u64,
    /// The bytes that each replica has now.
    pub all_bytes: u64,
}

/// Counts what a trim would drop, and changes nothing. `progress` gets the shards done and their total.
///
/// # Errors
/// If a shard does not answer, or is trimmed meanwhile.
pub async fn preview(
    cluster: &impl Cluster,
    before: LedgerTime,
    mut progress: impl FnMut(u64, u64),
) -> Result<Preview> {
    let (shards, mut preview) = (all_shards(cluster), Preview::default());
    for (done, &shard) in (1..).zip(&shards) {
        let (end, head) = seek(cluster, shard, before).await?;
        // A trim drops only whole pages, so some entries that were already trimmed may still be stored. Do not count those
        // entries again.
        let counts_from = seek(cluster, shard, head.trimmed).await?.0;
        let mut stretches = Stretches::new(shard, head.floor..end);
        while let Some(entries) = stretches.next(cluster).await? {
            for (at, stored) in entries {
                preview.entries += u64::from(at >= counts_from);
                preview.bytes += if at.page() < end.page() { stored.len() as u64 + 1 } else { 0 };
            }
        }
        preview.all_bytes += head.bytes;
        progress(done, shards.len() as u64);
    }
    Ok(preview)
}

/// Deletes the ledger entries older than `before`, as far as they fill whole stored pages. Returns the bytes that each
/// replica has dropped. `progress` gets the shards done and their total.
///
/// # Errors
/// If a shard does not answer. The trim can then be repeated.
pub async fn trim(
    cluster: &impl Cluster,
    before: LedgerTime,
    mut progress: impl FnMut(u64, u64),
) -> Result<u64> {
    let (shards, mut done, mut bytes) = (all_shards(cluster), 0, 0);
    for some in shards.chunks(SHARDS_AT_ONCE) {
        bytes += try_join_all(some.iter().map(|&shard| trim_shard(cluster, shard, before)))
            .await?
            .iter()
            .sum::<u64>();
        done += some.len() as u64;
        progress(done, shards.len() as u64);
    }
    Ok(bytes)
}

async fn trim_shard(cluster: &impl Cluster, shard: Shard, before: LedgerTime) -> Result<u64> {
    let (mut last, mut bytes) = (head(cluster, shard, LedgerOp::Head).await?.0, 0);
    loop {
        let next = head(cluster, shard, LedgerOp::Trim(before)).await?.0;
        if next.floor == last.floor {
            return Ok(bytes);
        }
        bytes += last.bytes.saturating_sub(next.bytes);
        last = next;
    }
}
