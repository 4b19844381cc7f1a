//! Runs [`kassa_books::backup`] against a real cluster, a real target and real disks.
//!
//! # Layout
//! - This file updates a backup once, and `follow` keeps updating it. Both use a `keeper`.
//! - [`restore`] writes the directories of a new cluster.
//! - [`audit`] verifies a backup's files, and audits a trial restore, which `temporary` makes.

pub mod audit;
mod follow;
mod keeper;
pub mod restore;
pub(crate) mod temporary;

use crate::target::{Location, Use};
use kassa_client::books::Remote;
use kassa_client::operate::Cluster;
use kassa_contract::fail::Exit;
use kassa_contract::print;
use keeper::Keeper;

/// Brings the backup up to date, and prints which times it can restore. `full` asks for a new copy of all records, besides
/// the new ledger entries. With `follows`, continues until a signal arrives.
///
/// # Errors
/// If the cluster or the target fails, or the manifest there is damaged or of another cluster.
pub fn run(cluster: &Cluster, place: Location, follows: bool, full: bool) -> anyhow::Result<Exit> {
    let runtime = kassa_client::runtime()?;
    let exit = runtime.block_on(async {
        if follows {
            follow::follow(cluster, place, full).await
        } else {
            run_once(cluster, place, full).await
        }
    });
    // Shut down without waiting. Simply dropping the runtime would block for as long as a write to the backup's volume
    // hangs.
    runtime.shutdown_background();
    exit
}

async fn run_once(cluster: &Cluster, place: Location, full: bool) -> anyhow::Result<Exit> {
    let remote = Remote::connect(cluster).await?;
    let store = place.open(Use::Write)?;
    let failure = |error| store.failure(&error);
    let keeper = Keeper::open(&store, &remote).await.map_err(failure)?;
    let manifest = keeper.run_and_compare(&remote, full).await.map_err(failure)?;
    print::line(&keeper.summary(&manifest));
    Ok(if keeper.has_ended_a_range() { Exit::Wrong } else { Exit::Done })
}
