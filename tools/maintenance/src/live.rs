//! Audits and trims the books of a running cluster.
//!
//! The functions of [`kassa_books`] are generic and async, so they are compiled in the crate that calls them. The command
//! line's crate is not optimized, and would run their loops over all entries slowly. So it calls the blocking wrappers in
//! this file instead.

use crate::target::{Location, Use};
use kassa_books::Cluster as _;
use kassa_books::audit::{Verdict, audit_period};
use kassa_books::backup::writer::check_origin;
use kassa_books::backup::{Error, reader};
use kassa_books::period::Period;
use kassa_books::trim::{self, Preview};
use kassa_client::books::{Remote, failure};
use kassa_client::operate::Cluster;
use kassa_client::progress;
use kassa_contract::ledger::LedgerTime;
use kassa_terminal::fail::{self, Failure};
use tokio::runtime::Runtime;

/// A connection to a cluster's books. Each method blocks, and fails if the cluster does not answer. The slow ones show progress.
pub struct LiveBooks {
    remote: Remote,
    runtime: Runtime,
}

impl LiveBooks {
    pub fn connect(cluster: &Cluster) -> anyhow::Result<Self> {
        let runtime = kassa_client::runtime()?;
        Ok(Self { remote: runtime.block_on(Remote::connect(cluster))?, runtime })
    }

    /// The ledger's present time.
    pub fn now(&self) -> Result<LedgerTime, Failure> {
        Ok(self.wait(self.remote.cut())?.time)
    }

    pub fn audit(&self, period: Period) -> Result<Verdict, Failure> {
        self.wait(audit_period(&self.remote, period, progress::show("auditing")))
    }

    pub fn preview_trim(&self, before: LedgerTime) -> Result<Preview, Failure> {
        self.wait(trim::preview(&self.remote, before, progress::show("counting")))
    }

    /// Returns the new problems that an audit would find if the ledger entries older than `before` were deleted.
    pub fn harm_of_trim(&self, before: LedgerTime) -> Result<Verdict, Failure> {
        self.wait(trim::harm(&self.remote, before, progress::show("auditing as if trimmed")))
    }

    /// Drops the ledger entries older than `before`. Returns the bytes that each replica has dropped.
    pub fn trim(&self, before: LedgerTime) -> Result<u64, Failure> {
        self.wait(trim::trim(&self.remote, before, progress::show("trimming")))
    }

    /// Checks that the backup has an undamaged copy of every ledger entry that a trim up to `before` would delete.
    pub fn check_backup(&self, backup: Location, before: LedgerTime) -> Result<(), Failure> {
        let store = &self.runtime.block_on(async { backup.open(Use::Read) })?;
        let checked = self.runtime.block_on(async {
            let manifest = reader::manifest(store).await?;
            check_origin(&manifest, &self.remote.origin)?;
            reader::require_entries(&manifest, &self.remote, before).await?;
            // A backup may cover several separate ranges of time (histories). Only damage in the newest one prevents the
            // trim, since that one has all entries that the cluster still has.
            let newest = reader::verify_histories(store, progress::show("reading the backup")).await?.pop();
            newest.into_iter().flat_map(|(_, problems)| problems).next().map_or(Ok(()), Err::<(), Error>)
        });
        checked.map_err(|error| fail::impossible(format!("{}\nnothing is trimmed", store.failure(&error))))
    }

    fn wait<T>(&self, work: impl Future<Output = kassa_books::Result<T>>) -> Result<T, Failure> {
        self.runtime.block_on(work).map_err(failure)
    }
}
