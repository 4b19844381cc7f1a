//! The pod's log, read back at its start.

use super::group::UNCOVERED;
use super::log::{LogError, Logged};
use super::message::Record;
use super::pod::Node;
use kassa_protocols::breaks;
use kassa_protocols::ids::{Module, Shard};
use kassa_protocols::time::Time;

impl Node {
    /// Whether the tables are of the same moment as a log that ends with this record.
    ///
    /// # Errors
    /// If it is of another version or does not decode.
    pub fn goes_with(&self, position: u64, packed: &[u8]) -> Result<bool, LogError> {
        Ok(Logged::unpack(position, packed)?.goes_with(self.log.written, position))
    }

    /// Takes back a record of the log, in order of position.
    ///
    /// # Errors
    /// If it is of another version or does not decode: the pod must not take part.
    pub fn recover(&mut self, position: u64, packed: &[u8]) -> Result<(), LogError> {
        self.log.keep(position, self.config.limits.log_bytes_of(packed));
        let mut logged = Logged::unpack(position, packed)?;
        self.timelines.recover(std::mem::take(&mut logged.reached));
        for (shard, record) in std::mem::take(&mut logged.records) {
            if self.covered(shard).is_some_and(|covered| covered < position) {
                self.recover_record(position, shard, record)?;
            }
        }
        // Without its checkpoint the shard is as the records before this one left it.
        for (shard, record) in std::mem::take(&mut logged.retained) {
            if self.covered(shard) == Some(position) {
                self.recover_record(position, shard, record)?;
            }
        }
        self.newest = logged;
        Ok(())
    }

    /// The log position of a shard's checkpoint, if the shard is here.
    fn covered(&self, shard: Shard) -> Option<u64> {
        if shard.module == Module::Order {
            return self.payment.get(&shard.no).map(|payment| payment.orders.covered);
        }
        self.group(shard).map(|group| group.covered())
    }

    fn recover_record(&mut self, position: u64, shard: Shard, record: Record) -> Result<(), LogError> {
        match (shard.module, record) {
            (Module::Order, Record::Order(record)) => {
                if let Some(payment) = self.payment.get_mut(&shard.no) {
                    payment.orders.recover(position, record);
                }
            }
            (Module::Payment, Record::Decided(txn)) => {
                if let Some(payment) = self.payment.get_mut(&shard.no) {
                    payment.recover_decision(position, txn);
                }
            }
            (Module::Stock | Module::Payment | Module::Cluster, Record::Paxos(record)) => {
                if let Some(group) = self.group_mut(shard) {
                    group.recover(position, record);
                }
            }
            (Module::Order, Record::Paxos(_))
            | (Module::Order | Module::Stock | Module::Cluster, Record::Decided(_))
            | (Module::Stock | Module::Payment | Module::Cluster, Record::Order(_)) => {
                return Err(LogError::Undecodable { position });
            }
        }
        Ok(())
    }

    /// The log is read: the pod takes part from here on.
    pub fn recovered(&mut self, now: Time) {
        self.recovering = false;
        self.timelines.recovered(&self.newest, self.log.written, self.log.last());
        for payment in self.payment.values_mut() {
            payment.orders.recovered();
        }
        self.groups_mut().for_each(|group| group.recovered(now));
        // A replica without a checkpoint takes nothing in the log for its own: it has one before it says anything.
        let payment = self.payment.values().filter(|payment| payment.orders.covered == UNCOVERED);
        let payment = payment.map(|payment| payment.group.shard);
        let groups = self.groups().filter(|group| group.covered() == UNCOVERED).map(|group| group.shard());
        self.due.extend(
            payment.chain(groups).filter(|_| !breaks::is("speaks-before-checkpoint")).collect::<Vec<_>>(),
        );
        self.take_effects();
        self.touch_all();
        self.settle(now);
    }
}
