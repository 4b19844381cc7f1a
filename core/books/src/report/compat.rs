//! Items of earlier releases that kassa itself no longer uses.

use super::{Report, report_with_voids};
use crate::{Cluster, Result};
use kassa_contract::ledger::LedgerTime;
use std::ops::Range;

/// [`report_with_voids`] without the voids.
///
/// # Errors
/// If a shard does not answer, or its ledger is damaged.
pub async fn report(
    cluster: &impl Cluster,
    times: Range<LedgerTime>,
    progress: impl FnMut(u64, u64),
) -> Result<Report> {
    Ok(report_with_voids(cluster, times, progress).await?.0)
}
