//! What the pod's log needs of the shards: their checkpoints, and their records read back at a start. `wal` says when.

use super::Shards;
use super::orders::CartShard;
use crate::group::Coverage;
use crate::io::Outbox;
use crate::io::message::Record;
use kassa_protocols::ids::{Module, Shard};
use kassa_protocols::tables::{Change, State};
use kassa_protocols::time::Time;

impl Shards {
    /// All shards here, those of orders too, with what their checkpoints cover and their records.
    pub fn coverage(&self) -> impl Iterator<Item = (Shard, Coverage, &State)> {
        let orders =
            self.payment.values().map(|it| (it.orders.shard(), it.orders.coverage, &it.orders.state));
        orders.chain(self.groups().map(|group| (group.shard(), group.coverage(), group.state())))
    }

    pub fn coverage_mut(&mut self, shard: Shard) -> Option<&mut Coverage> {
        if shard.module == Module::Order {
            return Some(&mut self.payment.get_mut(shard.no)?.orders.coverage);
        }
        Some(self.group_mut(shard)?.coverage_mut())
    }

    /// The order shards that have fetched orders without logging them, and now have to write them.
    pub fn due_orders(&self) -> impl Iterator<Item = Shard> {
        self.payment
            .values()
            .map(|payment| &payment.orders)
            .filter(|orders| orders.is_due)
            .map(CartShard::shard)
    }

    /// The changes that bring the shard's tables up to date, behind the log record at `position`.
    pub fn checkpoint(&mut self, shard: Shard, position: u64, out: &mut Outbox) -> Vec<Change> {
        if shard.module == Module::Order {
            return self
                .payment
                .get_mut(shard.no)
                .map(|it| it.orders.checkpoint(position))
                .unwrap_or_default();
        }
        let mut changes = Vec::new();
        if let Some(payment) = self.payment_of(shard) {
            payment.retain_decisions();
            changes = payment.drop_overwritten();
        }
        changes.extend(self.group_mut(shard).map(|group| group.checkpoint(position)).unwrap_or_default());
        self.take_effects_of(shard, out);
        changes
    }

    /// Takes back a log record. `None` if the shard is not here, or has no such records.
    pub fn recover(&mut self, position: u64, shard: Shard, record: Record) -> Option<()> {
        self.coverage_mut(shard)?.need(position);
        match record {
            Record::Paxos(record) => self.group_mut(shard)?.replica_mut().recover(record),
            Record::Decided(txn) => self.payment_of(shard)?.recover_decision(txn),
            Record::Order(record) => {
                self.payment
                    .get_mut(shard.no)
                    .filter(|_| shard.module == Module::Order)?
                    .orders
                    .recover(record);
            }
        }
        Some(())
    }

    /// The log is read, and the replicas take part from here on.
    pub fn recovered(&mut self, now: Time) {
        self.payment.values_mut().for_each(|payment| payment.orders.step(|replica, _| replica.recovered()));
        self.groups_mut().for_each(|group| group.step(&|replica| replica.recovered(now)));
    }
}
