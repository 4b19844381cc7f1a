//! Items of earlier releases that kassa itself no longer uses.

use crate::source::Source;
use kassa_books::report::Report;
use kassa_contract::ledger::LedgerTime;
use std::ops::Range;

impl Source<'_> {
    /// [`Self::report_with_voids`] without the voids.
    ///
    /// # Errors
    /// If the source cannot be read.
    pub fn report(self, times: Range<LedgerTime>) -> anyhow::Result<Report> {
        Ok(self.report_with_voids(times)?.0)
    }
}
