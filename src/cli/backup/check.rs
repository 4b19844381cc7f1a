//! `kassa audit URL`: proves that a backup is whole, and that what it restores balances.

use super::restore::{config, plan, unwritten};
use super::time;
use kassa_books::audit::{Verdict, audit};
use kassa_books::backup::reader::{self, Moment};
use kassa_books::backup::{Error, Result, restore};
use kassa_client::progress;
use kassa_contract::exit::say;
use kassa_maintenance::data::new_cluster::NewCluster;
use kassa_maintenance::data::workspace::Workspace;
use kassa_maintenance::target::{Place, Use};
use kassa_shop::restore::Shape;

/// # Errors
/// If the target or the temporary directory fails, or the backup does not have that time.
pub async fn audit_backup(url: &str, at: Option<&str>) -> anyhow::Result<Verdict> {
    let (place, at) = (Place::parse(url)?, at.map(|text| time::read("--at", text)).transpose()?);
    let store = place.open(Use::Read)?;
    let damaged = |problems: &[Error]| Verdict {
        damaged: problems.iter().map(Error::to_string).collect(),
        ..Verdict::default()
    };
    // Made first, so that a bad `TMPDIR` is reported before the long read of the whole backup.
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
    // Only the backup still has the entries that the cluster has trimmed, so restore and audit those too.
    moment.history.last_trim = moment.history.trimmed;
    say(&format!(
        "all files of {store} are whole, and it can be restored to any time {}",
        reader::times(&moment.manifest)
    ));

    let shape = Shape { shards: moment.shards(), keeps_carts: true };
    let cluster = NewCluster::create(
        &config(&moment.manifest.origin, 1, shape.shards)?,
        0,
        None,
        [&workspace.output(), &workspace.copies()],
    )
    .map_err(|error| unwritten(&error))?;
    let verdict: Result<Verdict> = async {
        let restored =
            restore::restore(&moment, plan(shape, 0), &cluster, progress::show("restoring")).await?;
        Ok(audit(&restored, progress::show("auditing")).await?)
    }
    .await;
    Ok(verdict.map_err(|error| store.failure(&error))?)
}
