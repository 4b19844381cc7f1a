//! Builds the shards' checkpoints, and replays their log records at a start. The `wal` module decides when.

use super::Shards;
use crate::group::{Coverage, Replicated};
use crate::io::RoundBuffer;
use crate::io::message::Record;
use kassa_protocols::ids::{Module, Shard};
use kassa_protocols::tables::{Change, State};
use kassa_protocols::time::Time;

impl Shards {
    /// Lists each shard on this pod, including cart shards and staged copies, as
    /// `(shard, how much of the pod's log its checkpoint covers, records)`.
    pub fn coverage(&self) -> impl Iterator<Item = (Shard, Coverage, &State)> {
        let carts = self.payment.values().map(|it| (it.carts.shard(), it.carts.coverage, &it.carts.state));
        let staged = self.staged.values().map(|state| (state.stored_as(), Coverage::at(0), state));
        carts.chain(self.groups().map(|group| (group.shard(), group.coverage(), group.state()))).chain(staged)
    }

    pub fn coverage_mut(&mut self, shard: Shard) -> Option<&mut Coverage> {
        Some(match shard.module {
            Module::Cluster => self.cluster.service.group_mut().coverage_mut(),
            Module::Stock => self.stock.get_mut_parked(shard.no)?.service.group_mut().coverage_mut(),
            Module::Payment => self.payment.get_mut_parked(shard.no)?.service.group_mut().coverage_mut(),
            Module::Order => &mut self.payment.get_mut_parked(shard.no)?.carts.coverage,
        })
    }

    /// The cart shards that this round must checkpoint, because they have carts from peers that were not written to the pod's
    /// log.
    pub fn due_orders(&self) -> impl Iterator<Item = Shard> {
        self.payment.values().filter(|payment| payment.carts.is_due).map(|payment| payment.carts.shard())
    }

    /// The table changes for a checkpoint of the shard, and the shard or staged copy that they are for. They are written after
    /// the log record at `position`.
    pub fn checkpoint(&mut self, shard: Shard, position: u64, out: &mut RoundBuffer) -> (Shard, Vec<Change>) {
        if shard.module == Module::Order {
            return (
                shard,
                self.payment.get_mut(shard.no).map_or_else(Vec::new, |it| it.carts.checkpoint(position)),
            );
        }
        if shard.is_staged() {
            return (shard, self.staged.get_mut(&shard.unstaged()).map_or_else(Vec::new, State::checkpoint));
        }
        let stored_as = self.group(shard).map_or(shard, |group| group.state().stored_as());
        let mut overwritten = Vec::new();
        if let Some(payment) = self.payment_of(shard) {
            payment.retain_decisions();
            overwritten = payment.drop_overwritten();
        }
        let mut changes = self.group_mut(shard).map(|group| group.checkpoint(position)).unwrap_or_default();
        changes.splice(..0, overwritten);
        self.take_effects_of(shard, out);
        (stored_as, changes)
    }

    /// Replays a log record. `None` if the shard is not on this pod, or cannot have this kind of record.
    pub fn recover(&mut self, position: u64, shard: Shard, record: Record) -> Option<()> {
        self.coverage_mut(shard)?.need(position);
        match record {
            Record::Paxos(record) => self.group_mut(shard)?.replica_mut().recover(record),
            Record::Decided(txn) => self.payment_of(shard)?.recover_decision(txn),
            Record::Order(_) if shard.module != Module::Order => return None,
            Record::Order(record) => self.payment.get_mut(shard.no)?.carts.recover(record),
        }
        Some(())
    }

    /// Tells all replicas that the log has been replayed, so that they start taking part.
    pub fn recovered(&mut self, now: Time) {
        self.payment.values_mut().for_each(|payment| payment.carts.step(|replica, _| replica.recovered()));
        self.groups_mut().for_each(|group| group.step(&|replica| replica.recovered(now)));
    }
}
