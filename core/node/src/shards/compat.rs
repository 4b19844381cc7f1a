//! Items of earlier releases that kassa itself no longer uses.

use super::Shards;
use bytes::Bytes;
use kassa_contract::ledger::LedgerTime;
use kassa_protocols::ids::{Module, PodId, Replacement, Shard};
use kassa_shop::ledger::{self, Ledger};
use std::collections::BTreeMap;

impl Shards {
    /// Collects all of [`Self::export_pages`], and starts a new ledger epoch at `now`.
    #[doc(hidden)]
    #[must_use]
    pub fn export(
        &self,
        shard: Shard,
        pods: &[PodId],
        replaced: &BTreeMap<PodId, Replacement>,
        now: LedgerTime,
    ) -> Vec<(Bytes, Bytes)> {
        let mut records: Vec<_> = self.export_pages(shard, pods, replaced).flatten().collect();
        let has_ledger = matches!(shard.module, Module::Stock | Module::Payment);
        for (_, head) in records.iter_mut().filter(|(key, _)| has_ledger && key[..] == [ledger::HEAD]) {
            *head = Ledger::with_new_epoch(head, now);
        }
        records
    }
}
