//! Restores one module: loads the backup's copy of its records, and then replays its ledger entries up to the restored time.
//!
//! A key's shard is its hash modulo the number of shards. So with `n` old shards and `m` new ones, keys move only between shards whose
//! numbers are equal modulo the greatest common divisor of both. Each such *group* is restored by itself: from 24 shards to 48, one old
//! shard and two new ones.

use super::shards::{Replica, states};
use super::{Work, carts};
use crate::backup::reader::Merged;
use crate::backup::{Result, Target};
use kassa_contract::items::stock_shard;
use kassa_contract::level::Level;
use kassa_protocols::ids::{Module, Shard, ShardNo};
use kassa_protocols::placement::shard_of;
use kassa_shop::batch::{BatchRecord, Load};
use kassa_shop::ledger::{Body, Entry, Ledger};
use kassa_shop::machine::decode;
use kassa_shop::restore::Restorable;
use std::collections::BTreeSet;

fn greatest_common_divisor(a: u16, b: u16) -> u16 {
    if b == 0 { a } else { greatest_common_divisor(b, a % b) }
}

/// The Paxos ballot round in the transaction id of the entry's cart checkout, or zero if the entry belongs to none. The
/// restored cluster must start above all such rounds, so that no transaction id is used twice.
fn round(entry: &Entry) -> u64 {
    let of_cart = entry.cart().and_then(|(_, cart)| cart.receipt()).map(|receipt| receipt.txn);
    of_cart.or(entry.sale().map(|(_, sale)| sale.txn)).map_or(0, |txn| txn.ballot.round)
}

impl<T: Target> Work<'_, T> {
    /// Restores one module, and returns its new shards in order.
    pub(super) async fn redo<M: Restorable>(
        &mut self,
        ledger: impl Fn() -> Ledger,
    ) -> Result<Vec<Replica<M>>> {
        let (old, new) = (self.moment.shards(), self.shape.shards);
        let (groups, mut all) = (greatest_common_divisor(old, new), Vec::new());
        for group in 0..groups {
            let members = |shards| (group..shards).step_by(groups.into()).map(|no| Shard::new(M::MODULE, no));
            let replica =
                |shard| Replica { shard, machine: M::with_ledger(ledger()), state: self.memory.state(shard) };
            let mut replicas: Vec<Replica<M>> = members(new).map(replica).collect();
            let place = |no: ShardNo| usize::from(no.0 / groups);
            for shard in members(old) {
                self.import(shard, &mut replicas, place).await?;
            }
            self.replay(members(old), &mut replicas, place).await?;
            for replica in &mut replicas {
                replica.machine.execute(&M::clock_command(self.moment.time), &mut replica.state);
                self.memory.release(replica.shard, &mut replica.state)?;
            }
            all.extend(replicas);
        }
        all.sort_by_key(|replica| replica.shard);
        Ok(all)
    }

    async fn import<M: Restorable>(
        &mut self,
        shard: Shard,
        replicas: &mut [Replica<M>],
        place: impl Fn(ShardNo) -> usize,
    ) -> Result<()> {
        let moment = self.moment;
        let mut scanned = moment.scanned(shard);
        while let Some(records) = moment.records(&mut scanned).await? {
            for (key, stored) in records {
                if key[0] == M::SCANNED[0] {
                    self.import_batch(decode(&stored), replicas)?;
                    continue;
                }
                if self.level < Level::HIGHEST {
                    self.level = self.level.max(M::level_of(&key, &stored));
                }
                let Replica { machine, state, .. } = &mut replicas[place(M::home(&key, self.shape.shards))];
                self.round = self.round.max(machine.import(state, key, stored, self.shape));
                self.memory.step(states(replicas))?;
            }
        }
        Ok(())
    }

    fn import_batch<M: Restorable>(&mut self, batch: BatchRecord, replicas: &mut [Replica<M>]) -> Result<()> {
        let is_of_carts = matches!(batch.load, Load::Orders { .. });
        if is_of_carts {
            carts::check_shard_count(self.moment, self.shape)?;
        }
        if self.shape.keeps_carts || !is_of_carts {
            replicas.iter_mut().for_each(|it| it.machine.import_batch(&mut it.state, &batch));
        }
        self.batches.insert(batch.incarnation, batch);
        Ok(())
    }

    async fn replay<M: Restorable>(
        &mut self,
        shards: impl Iterator<Item = Shard>,
        replicas: &mut [Replica<M>],
        place: impl Fn(ShardNo) -> usize,
    ) -> Result<()> {
        let (moment, shape) = (self.moment, self.shape);
        let starts = shards.map(|shard| (shard, moment.first_used(shard))).collect();
        let mut entries = Merged::open(moment, starts).await?;
        let (mut loaded, mut forks) = (BTreeSet::new(), BTreeSet::new());
        while let Some((shard, at, entry)) = entries.next().await? {
            let is_scanned = at < moment.noted(shard);
            if is_scanned && entry.time < moment.horizon() {
                self.memory.step([])?;
                continue;
            }
            self.round = self.round.max(round(&entry));
            self.level = self.level.max(entry.level());
            if let Some(owner) = entry.owner() {
                let home = if M::MODULE == Module::Stock {
                    stock_shard(owner, shape.shards)
                } else {
                    shard_of(owner.as_bytes(), shape.shards)
                };
                let Replica { machine, state, .. } = &mut replicas[place(home)];
                machine.replay(state, entry, is_scanned, shape);
            } else if let Body::Batch(batch) = &entry.body
                && loaded.insert(batch.incarnation)
            {
                self.import_batch(batch.clone(), replicas)?;
                replicas
                    .iter_mut()
                    .for_each(|it| it.machine.replay(&mut it.state, entry.clone(), is_scanned, shape));
            } else if let Body::Fork(fork) = &entry.body
                && forks.insert(fork.epoch)
            {
                replicas
                    .iter_mut()
                    .for_each(|it| it.machine.replay(&mut it.state, entry.clone(), is_scanned, shape));
            }
            self.memory.step(states(replicas))?;
        }
        Ok(())
    }
}
