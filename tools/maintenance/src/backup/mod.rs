//! Runs [`kassa_books::backup`] against a real cluster, a real target and real disks.
//!
//! # Layout
//! - This file updates a backup once, and `follow` keeps updating it. Both use a `keeper`.
//! - [`keep`] says what retention drops.
//! - [`restore`] writes the directories of a new cluster.
//! - [`audit`] verifies a backup's files, and audits a trial restore, which `temporary` makes.
//! - `latest` names the latest time that a damaged backup can restore.

pub mod audit;
mod follow;
pub mod keep;
mod keeper;
mod latest;
pub mod restore;
pub(crate) mod temporary;

use crate::target::{Location, Use};
use kassa_books::backup::Scope;
use kassa_books::backup::format::Manifest;
use kassa_books::backup::retention::Policy;
use kassa_client::books::Remote;
use kassa_client::operate::Cluster;
use kassa_terminal::exit::say;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use keeper::Keeper;

/// Brings the backup up to date, and prints which times it can restore. `full` asks for a new copy of all records, besides
/// the new ledger entries and the carts. With `follows`, continues until a signal arrives. With a `policy`, drops what has expired.
///
/// # Errors
/// If the cluster or the target fails, or the manifest there is damaged or of another cluster.
pub fn run(
    cluster: &Cluster,
    place: Location,
    follows: bool,
    full: bool,
    policy: Option<Policy>,
) -> anyhow::Result<Exit> {
    let runtime = kassa_client::runtime()?;
    let exit = runtime.block_on(async {
        if follows {
            follow::follow(cluster, place, full, policy).await
        } else {
            run_once(cluster, place, full, policy).await
        }
    });
    // Shut down without waiting. Simply dropping the runtime would block for as long as a write to the backup's volume
    // hangs.
    runtime.shutdown_background();
    exit
}

async fn run_once(
    cluster: &Cluster,
    place: Location,
    full: bool,
    policy: Option<Policy>,
) -> anyhow::Result<Exit> {
    let remote = Remote::connect(cluster).await?;
    let store = place.open(Use::Write)?;
    let failure = |error| store.failure(&error);
    let keeper = Keeper::open(&store, &remote, policy).await.map_err(failure)?;
    let mut manifest = keeper.run_and_compare(&remote, full).await.map_err(failure)?;
    // Retention comes before the carts, which may need the room. Its failure does not keep them out of the backup.
    let mut retained = Ok(());
    if policy.is_some() {
        retained = apply_retention(&keeper, &remote, &manifest).await.map(|kept| manifest = kept);
    } else if let Err(error) = keeper.writer.delete_unlisted().await {
        say(&format!("warning: files that the backup no longer needs cannot be deleted: {}", failure(error)));
    }
    if !keeper.has_scanned() {
        manifest = keeper.copy_carts(&remote).await.map_err(|error| {
            fail::impossible(format!("the ledger is copied, but the carts are not: {}", failure(error)))
        })?;
    }
    retained.map_err(|error| {
        fail::impossible(format!("the backup is up to date, but --keep has not finished: {}", failure(error)))
    })?;
    print::line(&keeper.summary(&manifest));
    Ok(if keeper.has_ended_a_range() { Exit::Wrong } else { Exit::Done })
}

/// Deletes the expired files, and then makes a new copy of all records if one is due. Without new copies, the old ones
/// could never expire.
async fn apply_retention(
    keeper: &Keeper<'_>,
    remote: &Remote,
    manifest: &Manifest,
) -> kassa_books::backup::Result<Manifest> {
    let Keeper { writer, upkeep, .. } = keeper;
    upkeep.prepare(writer, manifest, keep::now()).await?;
    let Some(dropped) = keeper.drop_expired(remote).await? else {
        say("--keep drops nothing this time, because it has found a damaged file");
        return keeper.run_and_compare(remote, false).await;
    };
    writer.delete_unlisted().await?;
    keeper.report_dropped(&dropped);
    match dropped.after.histories.last() {
        Some(newest) if upkeep.due_scan(writer, newest).await? == Some(Scope::All) => {
            keeper.run_and_compare(remote, true).await
        }
        Some(_) | None => Ok(dropped.after),
    }
}
