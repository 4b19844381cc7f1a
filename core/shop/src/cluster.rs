//! The state machine of the cluster group, whose log orders all that concerns the whole cluster: batches of test data,
//! the placement of shards ([`super::plan`]), replaced disks ([`super::disks`]), the cluster level and the time of the
//! last backup.
//!
//! A `batch_init` is logged here first, and gets its incarnation. A retry finds the batch by its idempotency key. A
//! batch is dropped once every shard has logged a newer batch that overwrites all of it. The dropped batch's key
//! expires like any other key.

use super::batch::{BATCHES, BatchRecord, Load, batch_key};
use super::context::{Context, View};
use super::disks::Disks;
use super::keys;
use super::machine::{Machine, decode, encode};
use super::plan::Plan;
use bytes::Bytes;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::level::Level;
use kassa_contract::request::{Answer, Refusal, Scale};
use kassa_contract::zone::Zone;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{DiskId, Incarnation, Member, OpId, PodId, Shard};
use kassa_protocols::members::Members;
use kassa_protocols::tables::State;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most test-data batches of one kind that are in force at a time. A batch stays in force until a newer one of at
/// least its size overwrites it. The number is limited because each read of an item, a user or a cart searches all
/// these batches.
const BATCHES_MAX: usize = 1_024;
const COUNTER: &[u8] = b"n";
const LEVEL: &[u8] = b"l";
const BACKUP: &[u8] = b"t";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    Load {
        key: OpId,
        load: Load,
    },
    /// Every shard has logged the batch of test data.
    Loaded(Incarnation),
    /// Never logged. Removing it would change the encoding of the later variants.
    Nothing,
    /// Replaces a pod's lost disk with a new one.
    Replace {
        pod: PodId,
        old: DiskId,
        new: DiskId,
    },
    /// A pod that lost its disk has finished copying all of its shards to the new disk.
    Whole {
        pod: PodId,
        disk: DiskId,
    },
    /// Sets the number of pods that hold data.
    Scale {
        key: OpId,
        scale: Scale,
    },
    /// These pods should hold a shard.
    Place {
        shard: Shard,
        wanted: Vec<PodId>,
    },
    /// A shard's leader reports the shard's current voting members.
    Placed {
        shard: Shard,
        members: Members,
    },
    /// An operator gives up the replicas of a leaving pod that will not return.
    Forget {
        key: OpId,
        pod: PodId,
    },
    /// A leaving replica reports that the shard no longer needs it. `plan` is the version of the shard's plan on which
    /// the report is based.
    Left {
        shard: Shard,
        member: Member,
        plan: u32,
    },
    /// Raises the cluster level. The command is logged once every pod supports the new level and has recorded that
    /// level on its disk. The command exists from level 2 on.
    Level(Level),
    /// Records that a backup has all data up to this time. Only monitoring reads the time.
    BackedUp(LedgerTime),
    /// A pod reports its zone, or that it has none. The command exists from level 4 on.
    Zone {
        pod: PodId,
        zone: Option<Zone>,
    },
}

/// The result of a command or query within the pod. The node turns it into a client's [`kassa_contract::request::Outcome`],
/// or into the next step of a protocol.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Logged(BatchRecord),
    /// The answer to a client. A retried `batch_init` also gets this variant if a newer batch has replaced its test
    /// data, and only the answer under its idempotency key remains.
    Done(Answer),
    #[default]
    Acknowledged,
    Refused(Refusal),
}

impl From<Result<Answer, Refusal>> for Outcome {
    fn from(result: Result<Answer, Refusal>) -> Self {
        result.map_or_else(Self::Refused, Self::Done)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggedBatch {
    batch: BatchRecord,
    /// Whether every shard has logged the batch of test data.
    loaded: bool,
}

/// The state machine of the cluster group.
#[derive(Debug, Default)]
pub struct Cluster {
    batches: BTreeMap<Incarnation, LoggedBatch>,
    pub disks: Disks,
    pub plan: Plan,
    /// The highest cluster level that a `Level` command has set. The actual level may be higher, since the level at
    /// which the cluster first started is not logged.
    pub level: Level,
    pub backup: Option<LedgerTime>,
}

impl Cluster {
    /// The newest batch of test carts that covers `index`.
    #[must_use]
    pub fn order_batch(&self, index: u64) -> Option<&BatchRecord> {
        let mut newest_first = self.batches.values().rev().map(|entry| &entry.batch);
        newest_first.find(|batch| matches!(batch.load, Load::Orders { .. }) && batch.covers(index))
    }

    /// Batches of test data that some shard may not have logged yet.
    pub fn loading(&self) -> impl Iterator<Item = &BatchRecord> {
        self.batches.values().filter(|entry| !entry.loaded).map(|entry| &entry.batch)
    }

    /// Stores a test-data batch of a converted or restored cluster. Batches must be imported oldest first.
    pub fn import(&mut self, view: &mut State, batch: BatchRecord, loaded: bool) {
        Self::count_from(view, batch.incarnation);
        self.save(view, LoggedBatch { batch, loaded });
    }

    /// Sets the test-data batch counter, so that the next batch gets the incarnation after `last`.
    pub fn count_from(view: &mut State, last: Incarnation) {
        view.set(Bytes::from_static(COUNTER), encode(&last.0));
    }

    fn load(&mut self, view: &mut State, key: OpId, load: &Load) -> Outcome {
        if let Some(entry) = self.batches.values().find(|entry| entry.batch.key == key) {
            return Outcome::Logged(entry.batch.clone());
        }
        if let Some(answer) = keys::find(view, key, Incarnation(0)) {
            return Outcome::Done(answer);
        }
        let same_kind = |older: &Load| std::mem::discriminant(older) == std::mem::discriminant(load);
        let standing = self.batches.values().map(|entry| &entry.batch.load);
        if standing.filter(|older| same_kind(older) && older.n() > load.n()).count() >= BATCHES_MAX {
            let text = format!("{BATCHES_MAX} larger batches stand already: load a large one first");
            return Outcome::Refused(Refusal::BadAmount(text));
        }
        let last: u64 = view.get(COUNTER).map_or(0, |stored| decode(&stored));
        let incarnation = Incarnation(last + 1);
        #[allow(clippy::cast_possible_truncation, reason = "any 64 bits of the key's hash make a seed")]
        let batch = BatchRecord { incarnation, key, seed: key.0 as u64, load: load.clone() };
        Self::count_from(view, incarnation);
        keys::remember(view, key, Incarnation(0), &Answer::Loaded(batch.load.n()));
        self.save(view, LoggedBatch { batch: batch.clone(), loaded: false });
        Outcome::Logged(batch)
    }

    fn forget(&mut self, view: &mut State, pod: PodId) -> Result<Answer, Refusal> {
        let shards = self.plan.forget(view, pod).map_err(Refusal::NotForgotten)?;
        // The operator has given this pod up for good. If its new disk was still being refilled, mark the refill as
        // done.
        if let Some(disk) = self.disks.replaced().get(&pod).map(|known| known.replacement.disk) {
            self.disks.whole(view, pod, disk);
        }
        Ok(Answer::Forgotten(shards))
    }

    fn save(&mut self, view: &mut State, entry: LoggedBatch) {
        view.set(batch_key(entry.batch.incarnation), encode(&entry));
        self.batches.insert(entry.batch.incarnation, entry);
    }

    fn loaded(&mut self, view: &mut State, incarnation: Incarnation) {
        let Some(entry) = self.batches.get(&incarnation).filter(|entry| !entry.loaded).cloned() else {
            return;
        };
        let batch = entry.batch.clone();
        self.save(view, LoggedBatch { loaded: true, ..entry });
        for (older, _) in self.batches.extract_if(..incarnation, |_, older| batch.stands_for(&older.batch)) {
            view.delete(batch_key(older));
        }
    }
}

impl Machine for Cluster {
    type Command = Command;
    type Query = !;
    type Outcome = Outcome;

    fn apply(&mut self, cx: &mut Context, command: &Command) -> Outcome {
        let (version, view) = (self.plan.version, &mut *cx.records);
        let outcome = match command {
            Command::Load { key, load } => self.load(view, *key, load),
            Command::Loaded(incarnation) => {
                self.loaded(view, *incarnation);
                Outcome::Acknowledged
            }
            Command::Nothing => Outcome::Acknowledged,
            Command::Replace { pod, old, new } => {
                let known = self.disks.replaced().get(pod).map(|known| known.replacement);
                let result = self.disks.replace(view, &self.plan, *pod, *old, *new);
                if result.as_ref().is_ok_and(|replacement| known != Some(*replacement)) {
                    self.plan.lost(view, *pod);
                    self.plan.admit(*pod);
                }
                result.map(Answer::Replaced).map_err(Refusal::NotReplaced).into()
            }
            Command::Whole { pod, disk } => {
                self.disks.whole(view, *pod, *disk);
                Outcome::Acknowledged
            }
            // The idempotency key keeps a delayed duplicate from undoing a later change of size.
            Command::Scale { key, scale } => Outcome::from(cx.once(*key, Incarnation(0), |cx| {
                self.plan.scale(cx.records, *scale).map_err(Refusal::NotScaled)?;
                Ok(Answer::Scaled(scale.pods))
            })),
            Command::Place { shard, wanted } => {
                self.plan.place(view, *shard, wanted.clone());
                Outcome::Acknowledged
            }
            Command::Placed { shard, members } => {
                self.plan.placed(view, *shard, members);
                Outcome::Acknowledged
            }
            Command::Forget { key, pod } => {
                cx.once(*key, Incarnation(0), |cx| self.forget(cx.records, *pod)).into()
            }
            Command::Left { shard, member, plan } => {
                self.plan.left(view, *shard, *member, *plan);
                Outcome::Acknowledged
            }
            Command::Level(level) => {
                self.level = self.level.max(*level);
                view.set(Bytes::from_static(LEVEL), encode(&self.level));
                Outcome::Acknowledged
            }
            Command::BackedUp(time) => {
                self.backup = Some(*time);
                view.set(Bytes::from_static(BACKUP), encode(time));
                Outcome::Done(Answer::BackupNoted)
            }
            Command::Zone { pod, zone } => {
                self.plan.set_zone(view, *pod, zone.as_ref());
                Outcome::Acknowledged
            }
        };
        if self.plan.version != version {
            self.disks.end_refills(cx.records, &self.plan);
        }
        outcome
    }

    fn query(&self, _: &mut impl View, query: &!) -> Outcome {
        match *query {}
    }

    fn rebuild(&mut self, view: &State) {
        self.batches = view
            .scan(&[BATCHES])
            .into_iter()
            .map(|(_, stored)| decode::<LoggedBatch>(&stored))
            .map(|entry| (entry.batch.incarnation, entry))
            .collect_tree();
        self.level = view.scan(LEVEL).first().map(|(_, stored)| decode(stored)).unwrap_or_default();
        self.backup = view.scan(BACKUP).first().map(|(_, stored)| decode(stored));
        self.disks.rebuild(view);
        self.plan.rebuild(view);
        self.disks.replaced().keys().for_each(|pod| self.plan.admit(*pod));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::money::Money;
    use kassa_protocols::tables::State;
    use std::assert_matches;
    use std::sync::Arc;

    #[test]
    fn a_late_copy_of_a_size_changes_nothing() {
        let mut state = State::new(Shard::CLUSTER, None, Arc::new(()));
        let mut cluster = Cluster::default();
        let mut scale = |key: u128, pods: u8| {
            let outcome = cluster.execute(&Command::Scale { key: OpId(key), scale: pods.into() }, &mut state);
            assert_eq!(outcome, Outcome::Done(Answer::Scaled(pods)));
            cluster.plan.status().pods
        };
        assert_eq!(scale(1, 5), 5);
        assert_eq!(scale(2, 3), 3);
        assert_eq!(scale(1, 5), 3);
    }

    #[test]
    fn ever_smaller_batches_are_refused_until_a_large_one_covers_them() {
        let mut state = State::new(Shard::CLUSTER, None, Arc::new(()));
        let mut cluster = Cluster::default();
        let mut load = |n: u64, key: u128| {
            let load = Load::Users { n, credit: Money::ZERO };
            let view = &mut state;
            let outcome = cluster.execute(&Command::Load { key: OpId(key), load }, view);
            if let Outcome::Logged(BatchRecord { incarnation, .. }) = outcome {
                cluster.loaded(view, incarnation);
            }
            outcome
        };
        let most = BATCHES_MAX as u64;
        for n in 0..most {
            assert_matches!(load(2 * most - n, u128::from(n)), Outcome::Logged(_));
        }
        assert_matches!(load(1, 1 << 64), Outcome::Refused(Refusal::BadAmount(_)));
        assert_matches!(load(2 * most, 2 << 64), Outcome::Logged(_));
        assert!(matches!(load(1, 1 << 64), Outcome::Logged(_)), "the large one covers the others");
    }
}
