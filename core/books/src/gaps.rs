//! Finds out whether a period may lack sales, although it has ended and none of its entries is trimmed.

use super::{Cluster, Result, all_shards, read, seek};
use kassa_contract::ledger::{LedgerTime, Position};
use kassa_protocols::ids::Shard;
use kassa_shop::ledger::{Body, Entry};
use std::ops::Range;

/// Whether any shard has an entry within `times`.
///
/// A ledger's time never falls. So an entry between a period's end and now shows that the period was over before the ledger's
/// time jumped ahead, and that no sale of the period was stamped with that later time.
///
/// # Errors
/// If a shard does not answer, or its ledger is damaged.
pub async fn has_entry_within(cluster: &impl Cluster, times: Range<LedgerTime>) -> Result<bool> {
    for shard in all_shards(cluster) {
        let ((first, head), mut is_found) = (seek(cluster, shard, times.start).await?, false);
        let look = |_, entry: Entry| {
            is_found = entry.time < times.end;
            false
        };
        read(cluster, shard, first..head.end, look).await?;
        if is_found {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether a restore or a recovery may have lost entries of this shard within `times`.
///
/// The lost entries lay between the shard's last entry before the fork and its first later one. So a fork counts if it is among
/// the period's entries, or next to them.
///
/// # Errors
/// If the shard does not answer, or its ledger is damaged.
pub async fn has_forked_within(
    cluster: &impl Cluster,
    shard: Shard,
    times: Range<LedgerTime>,
) -> Result<bool> {
    let (first, head) = seek(cluster, shard, times.start).await?;
    let (page_before, mut last_before) = (Position::of_page(first.page().saturating_sub(1)), times.start);
    let note = |_, entry: Entry| {
        last_before = entry.time;
        true
    };
    read(cluster, shard, page_before.max(head.floor)..first, note).await?;
    // A restore writes further entries after the fork, with the same time.
    let ((from, _), mut has_forked) = (seek(cluster, shard, last_before).await?, false);
    let look = |_, entry: Entry| {
        has_forked = matches!(entry.body, Body::Fork(_));
        !has_forked && entry.time < times.end
    };
    read(cluster, shard, from..head.end, look).await?;
    Ok(has_forked)
}
