//! What a stock shard's leader has submitted for payment shards, and has not applied yet.
//!
//! Payment repeats each message until it is answered. A repeat of work in progress is dropped, since the first outcome answers
//! both. Otherwise a slow stock shard would log every repeat, become slower still, and get even more repeats.

use super::{StockWait, Wanted};
use kassa_protocols::breaks;
use kassa_protocols::ids::{PodId, ShardNo, TxnId};
use std::collections::BTreeSet;

/// A request of a payment shard. It includes the pod that gets the answer, since a new payment leader needs its own answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    Reserve(PodId, TxnId),
    /// A confirmation or a release.
    Resolve(PodId, TxnId),
    Watermark(PodId, TxnId),
    /// Any deliveries of this payment shard.
    Deliver(PodId, ShardNo),
    /// A confirmation or release that follows from stock's own question about an old reservation. No pod waits for an answer.
    Fate(TxnId),
}

#[derive(Default)]
pub struct UnderWay(BTreeSet<Work>);

impl UnderWay {
    pub fn has(&self, work: Work) -> bool {
        self.0.contains(&work) && !breaks::is("copies-logged")
    }

    /// Records the work of a command that has just been submitted.
    pub fn begin(&mut self, pending: &StockWait) {
        for_each_work(pending, |work| _ = self.0.insert(work));
    }

    /// Forgets the work of a command that was applied, withdrawn or abandoned.
    pub fn end(&mut self, pending: &StockWait) {
        for_each_work(pending, |work| _ = self.0.remove(&work));
    }

    pub fn count(&self) -> usize {
        self.0.len()
    }
}

fn for_each_work(pending: &StockWait, mut visit: impl FnMut(Work)) {
    match pending {
        StockWait::Reserve(Wanted { from, txn, .. }) => visit(Work::Reserve(*from, *txn)),
        StockWait::Resolve { from, txns, watermark } if txns.is_empty() => {
            visit(Work::Watermark(*from, *watermark));
        }
        StockWait::Resolve { from, txns, .. } => {
            txns.iter().for_each(|txn| visit(Work::Resolve(*from, *txn)))
        }
        StockWait::Deliver(from, payment) => visit(Work::Deliver(*from, *payment)),
        StockWait::Fate(txn) => visit(Work::Fate(*txn)),
        StockWait::Count(_) | StockWait::Unattended => {}
    }
}
