//! How a pod starts: from its checkpoints, then its log, and then what its peers know of its disk.

use super::{
    DiskRegistry, FailureDetector, Node, Quiescence, Readiness, Receiving, Reconciler, Refills,
    RollbackCheck, RoundBuffer, Router, Sending, Shards, Timeouts, Wal,
};
use crate::config::{Config, Setup};
use crate::wal::log::LogError;
use kassa_contract::zone::Zone;
use kassa_protocols::paxos::Replica;
use kassa_protocols::tables::Disk;
use kassa_protocols::time::Time;
use kassa_protocols::timeline::Timelines;
use std::sync::Arc;

impl Node {
    /// Loads a pod from its checkpoints. Replay its log with [`Self::recover`], then call [`Self::recovered`].
    #[must_use]
    pub fn new(config: Config, tables: &Arc<dyn Disk>, now: Time) -> Self {
        let (me, router, disks) = (config.me, Router::new(&config, now), DiskRegistry::new(&config, tables));
        let setup = Setup { config: &config, tables, now };
        let mut node = Self {
            out: RoundBuffer::new(me),
            shards: Shards::new(setup, router.routes(), |plan| disks.cluster_holding(plan)),
            router,
            wal: Wal::new(config.limits, tables),
            rollback: RollbackCheck::new(me, disks.of(me), tables.as_ref()),
            detector: FailureDetector::new(me, &config.pods, config.timing.heartbeat, config.gathered, now),
            quiescence: Quiescence::new(config.timing.quiet_after, now),
            timeouts: Timeouts::default(),
            readiness: Readiness::default(),
            refills: Refills::new(&disks, now),
            disks,
            reconciler: Reconciler::new(config.limits.resize_aim, now),
            sending: Sending::new(config.seed, config.limits),
            receiving: Receiving::default(),
            config,
        };
        node.place(|_, replicas, _| replicas.open(now));
        node.detector.follow_modules(&node.shards.plan().pods_by_module());
        node.readiness.start(now);
        node.shards.list().into_iter().for_each(|shard| node.readiness.await_known_entries(shard));
        node
    }

    /// Sets the zone in which this pod runs. Call this before the first round.
    pub fn set_zone(&mut self, zone: Option<Zone>) {
        self.reconciler.set_zone(zone);
    }

    /// Whether the tables match a log that ends with this record. They may not if log and tables were copied at different times.
    ///
    /// # Errors
    /// If the record is of another version or does not decode.
    pub fn goes_with(&self, position: u64, packed: &[u8]) -> Result<bool, LogError> {
        self.wal.goes_with(position, packed)
    }

    /// Replays one log record. Records must come in order of position.
    ///
    /// # Errors
    /// If the record is of another version or does not decode. The pod must not take part then.
    pub fn recover(&mut self, position: u64, packed: &[u8]) -> Result<(), LogError> {
        self.wal.recover(position, packed, &mut self.shards, &mut self.rollback)
    }

    /// Finishes recovery, after the last log record.
    pub fn recovered(&mut self, now: Time) {
        self.wal.recovered(&self.shards, &mut self.rollback);
        self.shards.recovered(now);
        self.settle_all(now);
    }

    /// Records this start of the pod in its disk's history, and merges the disk histories `heard` from the peers. Call this once,
    /// after the peers have accepted this disk and before the first round.
    pub fn take_part(&mut self, now: Time, heard: &Timelines) {
        // Start watching for pauses of the process now, since one may come even before the first round.
        self.router.runs(now);
        self.readiness.start(now);
        self.rollback.learn(heard, |pod| self.disks.of(pod));
        self.rollback.begin_run(self.config.seed);
    }

    /// Treats every entry that this pod has accepted as chosen. This is for a forced recovery, when no majority is left to
    /// decide.
    pub fn force(&mut self, now: Time) {
        self.shards.groups_mut().for_each(|group| group.step(&Replica::force));
        self.settle_all(now);
        self.shards.groups_mut().for_each(|group| group.save_deferred());
    }

    fn settle_all(&mut self, now: Time) {
        self.shards.take_effects(&mut self.out);
        self.shards.touch_all();
        self.settle(now);
    }

    /// The shards of a stopped pod, for the methods in [`crate::export`].
    #[must_use]
    pub const fn shards(&self) -> &Shards {
        &self.shards
    }
    pub const fn shards_mut(&mut self) -> &mut Shards {
        &mut self.shards
    }
}
