//! Says why a report or an export may lack sales, although its period has ended and nothing of it is trimmed.

use kassa_books::gaps::{has_entry_within, has_forked_within};
use kassa_books::shapes::time;
use kassa_books::{Cluster, Result};
use kassa_contract::ledger::{LEDGER_AHEAD_MAX_S, LedgerTime};
use kassa_protocols::ids::Shard;
use std::ops::Range;

/// The notice for a period that a restore or a recovery has touched.
pub const FORKED: &str = "the history forked: a restore or a recovery may have lost entries of this period";

#[derive(Debug, Default)]
pub struct Gaps {
    /// Set if the period's sales may have a later time, because the ledger is ahead of the clocks.
    pub ledger_ahead: Option<String>,
    pub has_forked: bool,
}

/// What a cluster or a backup knows about all its ledgers.
pub(crate) struct Past {
    /// The time that the ledgers have reached, and how far that is ahead of the clocks.
    pub as_of: LedgerTime,
    pub ahead_ms: u64,
    pub has_ever_forked: bool,
}

impl Gaps {
    /// Examines the period `times` of these shards.
    pub(crate) async fn find(
        books: &impl Cluster,
        shards: &[Shard],
        times: Range<LedgerTime>,
        Past { as_of, ahead_ms, has_ever_forked }: Past,
    ) -> Result<Self> {
        let mut gaps = Self::default();
        // A period without an end has all entries, whatever their times.
        if ahead_ms > 1_000 * LEDGER_AHEAD_MAX_S && times.end != LedgerTime(u64::MAX) {
            let now = LedgerTime(as_of.0.saturating_sub(ahead_ms));
            gaps.ledger_ahead = (!has_entry_within(books, times.end..now).await?).then(|| {
                format!(
                    "the ledger's time is ahead of the clocks, so sales up to now may count at {}",
                    time(as_of)
                )
            });
        }
        for &shard in shards.iter().filter(|_| has_ever_forked) {
            gaps.has_forked = gaps.has_forked || has_forked_within(books, shard, times.clone()).await?;
        }
        Ok(gaps)
    }
}
