//! `kassa audit URL`: checks that no file of a backup is damaged, and that the books balance in a trial restore.

use super::restore::{config, plan, unwritten};
use crate::data::new_cluster::NewCluster;
use crate::data::workspace::Workspace;
use crate::target::{Location, Use};
use kassa_books::audit::{Verdict, audit};
use kassa_books::backup::reader::{self, Moment};
use kassa_books::backup::{Error, restore};
use kassa_client::progress;
use kassa_contract::exit::say;
use kassa_contract::ledger::LedgerTime;
use kassa_shop::restore::Shape;

/// Verifies every file, restores the time `at` into a temporary directory, and audits the result.
///
/// # Errors
/// If the target or the temporary directory fails, or the backup does not have that time.
pub fn run(place: Location, at: Option<LedgerTime>) -> anyhow::Result<Verdict> {
    kassa_client::runtime()?.block_on(verify_and_audit(place, at))
}

async fn verify_and_audit(place: Location, at: Option<LedgerTime>) -> anyhow::Result<Verdict> {
    let store = place.open(Use::Read)?;
    let damaged = |problems: &[Error]| Verdict {
        damaged: problems.iter().map(Error::to_string).collect(),
        ..Verdict::default()
    };
    // Create the workspace first, so that a bad `TMPDIR` is reported before the long read of the whole backup.
    let workspace = Workspace::temporary("kassa-audit-")?;
    let histories = match reader::verify_histories(&store, progress::show("reading all files")).await {
        Err(error @ Error::Damaged(..)) => return Ok(damaged(&[error])),
        histories => histories.map_err(|error| store.failure(&error))?,
    };
    let problems: Vec<Error> = histories.iter().flat_map(|(_, problems)| problems).cloned().collect();
    if !problems.is_empty() {
        let whole = histories.iter().filter(|(_, problems)| problems.is_empty());
        let times = reader::times_of(whole.map(|(history, _)| history));
        if !times.is_empty() {
            say(&format!("{store} has damaged files, but those for the times {times} are whole"));
        }
        return Ok(damaged(&problems));
    }
    let mut moment = Moment::open(&store, at).await.map_err(|error| store.failure(&error))?;
    // A restore normally leaves out the entries that the cluster has trimmed since the backup began. Ignore those trims, so
    // that the entries that only the backup still has are audited too.
    moment.history.last_trim = moment.history.trimmed;
    say(&format!(
        "all files of {store} are whole, and it can be restored to any time {}",
        reader::times(&moment.manifest)
    ));

    let shape = Shape { shards: moment.shards(), keeps_carts: true };
    let cluster = NewCluster::create(&config(&moment.manifest.origin, 1, shape.shards)?, 0, None, &workspace)
        .map_err(|error| unwritten(&error))?;
    let restored =
        restore::restore(&moment, plan(shape, 0), &cluster.disks, progress::show("restoring")).await;
    let restored = restored.map_err(|error| store.failure(&error))?;
    Ok(audit(&restored, progress::show("auditing")).await.map_err(|error| store.failure(&error.into()))?)
}
