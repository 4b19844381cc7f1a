//! Builds the initial records for the disks of a new cluster. `kassa recover` takes them from the newest surviving replicas of a
//! cluster that has lost its majority. `kassa convert` takes them from data of release e732328, and `kassa restore` from a
//! backup.

use super::Shards;
use super::carts::{CartShard, meta};
use crate::group::{META, Meta, Replicated};
use bytes::Bytes;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::eventual::{self, Sets};
use kassa_protocols::ids::{Ballot, Member, Module, PodId, Replacement, Shard, ShardNo};
use kassa_protocols::members::Members;
use kassa_protocols::paxos::{self, Replica};
use kassa_protocols::tables::State;
use kassa_protocols::time::ShardTime;
use kassa_shop::disks::Disks;
use kassa_shop::keys::Expiry;
use kassa_shop::machine::encode;
use kassa_shop::order::CartSet;
use std::collections::BTreeMap;
use std::iter;

/// The log position of the checkpoints with which a new disk begins.
pub const POSITION: u64 = 1;
/// Each `kassa recover` numbers its replicas from a new multiple of `1 << REPLICAS_BITS`. No cluster creates that many replicas,
/// so the new numbers never collide with those on old disks.
const REPLICAS_BITS: u32 = 20;
/// The most records, and the most bytes, in an exported page. Pages are large because each costs a sync of the new disks.
const PAGE_RECORDS_MAX: usize = 1 << 16;
const PAGE_BYTES_MAX: usize = 4 << 20;

impl Shards {
    /// All edits of carts that this pod holds in a shard.
    pub fn orders(&mut self, no: ShardNo) -> Vec<(Bytes, Bytes)> {
        self.payment.get_mut(no).map(|payment| payment.carts.sets()).unwrap_or_default()
    }

    /// Merges another pod's edits of carts into this pod's. Each cart becomes the union of both sets of edits.
    pub fn merge_orders(&mut self, no: ShardNo, sets: Vec<(Bytes, Bytes)>) {
        let Some(payment) = self.payment.get_mut(no) else { return };
        for (entity, set) in sets {
            payment.carts.recover(eventual::Record::Whole { entity, set });
        }
    }

    /// Every shard of the cluster, and the pods that should hold it. All pods hold the cluster group.
    #[must_use]
    pub fn placement(&self) -> BTreeMap<Shard, Vec<PodId>> {
        let plan = self.plan();
        let mut placement = BTreeMap::from([(Shard::CLUSTER, plan.pods())]);
        for (&shard, holding) in plan.shards() {
            placement.insert(shard, holding.wanted.clone());
            if shard.module == Module::Payment {
                placement.insert(Shard { module: Module::Order, no: shard.no }, holding.wanted.clone());
            }
        }
        placement
    }

    /// The ballot and index of this replica's newest entry, for choosing the newest replica. `None` if the pod has no complete
    /// replica.
    #[must_use]
    pub fn newest(&self, shard: Shard) -> Option<(Ballot, u64)> {
        let module = if shard.module == Module::Order { Module::Payment } else { shard.module };
        let replica = self.group(Shard { module, ..shard }).map(Replicated::replica);
        // A replica without a vote may have only part of a snapshot, and does not count. The cluster group never stores a partial
        // snapshot, so its replicas count once they have applied anything.
        let is_whole = |it: &&Replica| it.is_member() || shard == Shard::CLUSTER && it.applied() > 0;
        replica.filter(is_whole).map(Replica::newest)
    }

    /// Returns, in pages, the records that `kassa recover` writes for a shard to the new disks of `pods`. `replaced` names each
    /// pod's new disk. Call [`crate::Node::force`] first, so that all accepted entries are applied.
    pub fn export_pages<'a>(
        &'a self,
        shard: Shard,
        pods: &[PodId],
        replaced: &BTreeMap<PodId, Replacement>,
    ) -> Box<dyn Iterator<Item = Vec<(Bytes, Bytes)>> + 'a> {
        let replica = new_replica_number(replaced);
        match (shard.module, self.group(shard)) {
            (Module::Order, _) => {
                Box::new(self.payment.get(shard.no).map(|payment| payment.carts.export(replica)).into_iter())
            }
            (_, None) => Box::new(iter::empty()),
            (Module::Cluster, Some(group)) => Box::new(iter::once(self.export_cluster(group, replaced))),
            (Module::Stock | Module::Payment, Some(group)) => {
                let members = Members::of(pods.iter().map(|&pod| Member { pod, disk: replica }));
                Box::new(pages(group.state()).chain([vec![new_checkpoint(group, replica, members)]]))
            }
        }
    }

    fn export_cluster(
        &self,
        group: &dyn Replicated,
        replaced: &BTreeMap<PodId, Replacement>,
    ) -> Vec<(Bytes, Bytes)> {
        let members = group
            .holding()
            .wanted
            .iter()
            .map(|&pod| Member { pod, disk: replaced.get(&pod).map_or(0, |it| it.count) });
        let checkpoint = new_checkpoint(group, 0, Members::of(members));
        let mut records: Vec<_> = pages(group.state()).flatten().chain([checkpoint]).collect();
        let plan = self.plan().anew(new_replica_number(replaced));
        let new: BTreeMap<Bytes, Bytes> = Disks::anew(replaced).chain(plan).collect_tree();
        records.retain(|(key, _)| !new.contains_key(key));
        records.extend(new);
        records
    }

    /// The first checkpoint record of a payment, stock or cluster shard, for a new cluster that begins with data.
    ///
    /// The shard's Paxos ballots start at the counter `round`. A transaction's id contains its leader's ballot, so `round` must
    /// be above that of every transaction in the data. Otherwise ids could be used twice.
    #[must_use]
    pub fn first_checkpoint(&self, shard: Shard, time: ShardTime, round: u64) -> (Bytes, Bytes) {
        let plan = self.plan();
        let members =
            if shard == Shard::CLUSTER { Members::first(&plan.cluster_voters()) } else { plan.formed(shard) };
        let ballot = Ballot { round, ..Ballot::ZERO };
        // Pretend that the first log entry is applied and gone. A replica that is added later then needs a snapshot. If it could
        // replay the log from the start instead, it would miss the initial data, which is in no entry.
        let durable =
            paxos::Durable { promised: ballot, accepted: ballot, applied: 1, time, lead: ballot, members };
        let meta = Meta { position: POSITION, replica: 0, durable, expiry: Expiry::default() };
        (Bytes::from_static(META), encode(&meta))
    }
}

/// The checkpoint of a cart shard of a new cluster, which begins with these records of carts.
#[must_use]
pub fn first_order_checkpoint(records: impl IntoIterator<Item = (Bytes, Bytes)>) -> (Bytes, Bytes) {
    let mut digests = vec![0_u64; eventual::BUCKETS.into()];
    for (key, record) in records {
        // A key is one byte for the table, one byte for the cart's hash bucket, and the cart's id. Each bucket has its own
        // digest.
        let digest = &mut digests[usize::from(key[1])];
        *digest = digest.wrapping_add(CartSet::record_digest(&record));
    }
    meta(POSITION, 0, eventual::Durable { digests, ..eventual::Durable::default() })
}

impl CartShard {
    fn sets(&mut self) -> Vec<(Bytes, Bytes)> {
        let (_, mut store) = self.parts();
        let entities: Vec<Bytes> =
            (0..eventual::BUCKETS).flat_map(|bucket| store.list(bucket)).map(|(entity, _)| entity).collect();
        entities.into_iter().filter_map(|entity| Some((entity.clone(), store.whole(&entity)?))).collect()
    }

    fn export(&self, replica: u32) -> Vec<(Bytes, Bytes)> {
        let mut records = self.state.scan(&[]);
        records.retain(|(key, _)| key != META);
        let digests = self.replica.durable().digests;
        // All replicas begin with the same carts, so none has edits to send to another.
        let durable = eventual::Durable { digests, ..eventual::Durable::default() };
        records.push(meta(POSITION, replica, durable));
        records
    }
}

/// The replica number that all shards get in a recovery. It is above every number that any disk of the old cluster knows.
fn new_replica_number(replaced: &BTreeMap<PodId, Replacement>) -> u32 {
    replaced.values().map(|known| known.count).max().unwrap_or_default() << REPLICAS_BITS
}

/// The shard's records in pages, in key order. The `META` record is left out, since the new disks get their own.
fn pages(state: &State) -> impl Iterator<Item = Vec<(Bytes, Bytes)>> {
    let mut after = Some(Bytes::new());
    iter::from_fn(move || {
        let (mut page, last) = state.page(&[], &after.take()?, PAGE_RECORDS_MAX, PAGE_BYTES_MAX);
        after = (!page.at_end).then_some(last);
        page.records.retain(|(key, _)| key != META);
        Some(page.records)
    })
}

fn new_checkpoint(group: &dyn Replicated, replica: u32, members: Members) -> (Bytes, Bytes) {
    let durable = group.replica().anew(members);
    let meta = Meta { position: POSITION, replica, durable, expiry: Expiry::default() };
    (Bytes::from_static(META), encode(&meta))
}
