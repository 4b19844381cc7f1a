//! What a stock shard's leader has begun for payment shards, and has not finished yet.
//!
//! Payment repeats each message until it is answered. A repeat of work in progress is dropped, since the first outcome answers
//! both. Otherwise a slow stock shard would log every repeat, become slower still, and get even more repeats.

use super::StockWait;
use kassa_protocols::ids::{PodId, ShardNo, TxnId};
use kassa_shop::stock::Txns;
use rustc_hash::FxHashSet;

/// Identifies a payment shard's request, so that a repeat is recognized. The `PodId` is the sender: the same request from a new
/// payment leader is no repeat, since that pod needs its own answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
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

/// A list of reservations that one coordinator wants either all confirmed or all released. `watermark` is the id below which all
/// of that coordinator's transactions are over.
pub struct Resolution {
    /// The coordinator's pod, which gets the acknowledgement.
    pub from: PodId,
    pub txns: Txns,
    pub watermark: TxnId,
}

#[derive(Default)]
pub struct UnderWay(FxHashSet<Work>);

impl UnderWay {
    pub fn has(&self, work: Work) -> bool {
        self.0.contains(&work)
    }

    /// Records the work of a command that has just been submitted.
    pub fn begin(&mut self, pending: &StockWait) {
        for_each_work(pending, |work| _ = self.0.insert(work));
    }

    /// Records confirmations as in progress while they wait to be submitted together with others.
    pub fn begin_resolution(&mut self, resolution: &Resolution) {
        for_each_resolved(resolution, |work| _ = self.0.insert(work));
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
        StockWait::Reserve(reserving) => visit(Work::Reserve(reserving.from, reserving.txn)),
        StockWait::Refuse(from, request) => visit(Work::Reserve(*from, request.txn)),
        StockWait::Resolve(resolution) => for_each_resolved(resolution, visit),
        StockWait::ConfirmAll(all) => all.iter().for_each(|it| for_each_resolved(it, &mut visit)),
        StockWait::Deliver(from, payment) => visit(Work::Deliver(*from, *payment)),
        StockWait::Fate(txn) => visit(Work::Fate(*txn)),
        StockWait::Count(_) | StockWait::Unattended => {}
    }
}

fn for_each_resolved(Resolution { from, txns, watermark }: &Resolution, mut visit: impl FnMut(Work)) {
    if txns.is_empty() {
        visit(Work::Watermark(*from, *watermark));
    }
    txns.iter().for_each(|txn| visit(Work::Resolve(*from, *txn)));
}
