//! Restores a backup into `TMPDIR`, where the audit, reports and exports read it like a cluster.

use super::restore::{config, plan, unwritten};
use crate::data::new_cluster::NewCluster;
use crate::data::workspace::Workspace;
use crate::target::{Location, Store, Use};
use kassa_books::backup::reader::{self, Moment};
use kassa_books::backup::restore::{Extent, Restored, restore_up_to};
use kassa_books::shapes::time;
use kassa_client::progress;
use kassa_contract::ledger::LedgerTime;
use kassa_shop::restore::Shape;
use kassa_terminal::exit::say;

/// One copy of a backup's data, which is deleted when this value is dropped.
pub struct TemporaryCopy {
    pub restored: Restored,
    /// Whether the backup's cluster was ever restored or recovered. The copy's own ledgers do not tell.
    pub has_forked: bool,
    /// This field is last, so that the stores are closed before their directory is deleted.
    _workspace: Workspace,
}

impl TemporaryCopy {
    /// Restores the books as of `at`, with at least the entries from the time `from` on.
    pub async fn of_books(place: Location, at: Option<LedgerTime>, from: LedgerTime) -> anyhow::Result<Self> {
        let (store, workspace) = (place.open(Use::Read)?, Workspace::temporary("kassa-books-")?);
        let moment = Moment::open(&store, at).await.map_err(|error| store.failure(&error))?;
        for other in moment.manifest.histories.iter().filter(|it| **it != moment.history) {
            say(&format!(
                "{store} has another range of times, {}, which is not read. For entries that only that range has, give --at {}",
                reader::times_of([other]),
                time(other.until)
            ));
        }
        // A fork before a period can have lost entries of that period.
        let from = if has_forked(&moment) { LedgerTime::default() } else { from };
        Self::restore(&store, moment, from, Extent::Books, workspace).await
    }

    /// Restores `moment` with all entries from the time `from` on that the backup has, even those that the cluster has trimmed.
    pub async fn restore(
        store: &Store,
        mut moment: Moment<'_, Store>,
        from: LedgerTime,
        extent: Extent,
        workspace: Workspace,
    ) -> anyhow::Result<Self> {
        // A restore leaves out the entries before `last_trim`, up to which the cluster has deleted its own. To get the
        // entries from `from` on instead, pretend that the cluster was trimmed up to `from`.
        let from = from.min(moment.time).max(moment.history.trimmed);
        if from < moment.history.last_trim {
            moment.history.trimmed_below.clear();
        }
        moment.history.last_trim = from;

        let shape = Shape { shards: moment.shards(), keeps_carts: true };
        let cluster =
            NewCluster::create(&config(&moment.manifest.origin, 1, shape.shards)?, 0, None, &workspace)
                .map_err(|error| unwritten(&error))?;
        let restored =
            restore_up_to(extent, &moment, plan(shape, 0), &cluster.disks, progress::show("restoring")).await;
        let restored = restored.map_err(|error| store.failure(&error))?;
        Ok(Self { restored, has_forked: has_forked(&moment), _workspace: workspace })
    }
}

/// A ledger's epoch is the time at which it began, until a restore or a recovery changes it.
fn has_forked(moment: &Moment<'_, Store>) -> bool {
    moment.history.ledgers.iter().any(|ledger| ledger.epoch != moment.history.began.0)
}
