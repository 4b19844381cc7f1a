//! The stores of the pods that a restore or a recovery writes, behind the trait [`Tables`].

use super::new_pod::NewPod;
use super::workspace::Workspace;
use bytes::Bytes;
use kassa_books::backup::restore::{Restored, Tables};
use kassa_books::backup::{self, Error};
use kassa_contract::exit::fail_stop;
use kassa_contract::level::Level;
use kassa_fabric::formed::Formed;
use kassa_fabric::identity::Identity;
use kassa_node::Node;
use kassa_node::export::first_order_checkpoint;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::tables::{Change, Disk, Scanned};
use kassa_protocols::time::{ShardTime, Time};
use kassa_runtime::stores::number;
use kassa_server::config::Config;
use kassa_server::serve::{memory, node_config, terms};
use kassa_storage::ReadError;
use std::collections::BTreeMap;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_128_with_seed;

pub struct NewCluster {
    /// An empty node with the new cluster's configuration. It never runs, and only computes the shards' placement and first
    /// checkpoints.
    blank: Node,
    /// The template for each pod's identity. Only the pod's number and its disk differ.
    identity: Identity,
    pub disks: Disks,
}

/// The stores of new pods. Each shard is written to all its pods, and read from one.
pub struct Disks(Arc<Stores>);

struct Stores {
    placement: BTreeMap<Shard, Vec<PodId>>,
    pods: BTreeMap<PodId, NewPod>,
    /// A temporary pod that stores the shards that none of `pods` holds. Even a restore of a single pod has to build and
    /// read all shards.
    spare: Option<NewPod>,
}

fn formed(config: &Config, seed: u128) -> Formed {
    let disk = |pod: PodId| (pod, Level::LEDGER.tag(xxh3_128_with_seed(&seed.to_be_bytes(), pod.0.into())));
    Formed::new(config.first_pods().into_iter().map(disk).collect_tree())
}

/// A node of this cluster without data, which can say where each shard belongs.
pub(crate) fn blank_node(config: &Config, formed: &Formed) -> anyhow::Result<Node> {
    let no_disk: Arc<dyn Disk> = Arc::new(());
    Ok(Node::new(node_config(config, formed, memory::limits(config)?.node), &no_disk, Time::default()))
}

/// The id of the cluster that [`NewCluster::create`] makes.
pub fn id(config: &Config, seed: u128) -> String {
    formed(config, seed).cluster.to_string()
}

impl NewCluster {
    /// Makes `pod-N` in the workspace's output for each pod, or for `only` one. `seed` decides the ids of the disks.
    ///
    /// # Errors
    /// If a disk fails or is full.
    pub fn create(
        config: &Config,
        seed: u128,
        only: Option<PodId>,
        workspace: &Workspace,
    ) -> anyhow::Result<Self> {
        let formed = formed(config, seed);
        let blank = blank_node(config, &formed)?;
        let placement = blank.shards().placement();
        let output = &workspace.output();
        let pods = formed.disks.keys().filter(|pod| only.is_none_or(|only| only == **pod));
        let pods = pods.map(|&pod| Ok((pod, NewPod::create(output, pod)?))).collect::<anyhow::Result<_>>()?;
        let needs_spare = only.filter(|only| placement.values().any(|holders| !holders.contains(only)));
        let spare = needs_spare.map(|pod| NewPod::create(&workspace.copies(), pod)).transpose()?;
        let (pod, disk) = (config.pod, formed.disks[&config.pod]);
        let identity =
            Identity { pod, disk, fixed: terms::fixed(config), formed: Some(formed), level: Level::LEDGER };
        Ok(Self { blank, identity, disks: Disks(Arc::new(Stores { placement, pods, spare })) })
    }

    /// Makes the restored pods ready to start. Writes for each shard the checkpoint from which it starts, and for each pod a
    /// new log and the file `identity`.
    pub fn finish(self, restored: Restored) -> anyhow::Result<()> {
        for &shard in self.disks.0.placement.keys() {
            let (key, checkpoint) = if shard.module == Module::Order {
                first_order_checkpoint(
                    self.disks.0.reader(shard).records(number(shard)).map(|record| read(shard, record)),
                )
            } else {
                self.blank.shards().first_checkpoint(shard, ShardTime::default(), restored.round)
            };
            self.disks.write(shard, vec![(key, Some(checkpoint))])?;
        }
        let level = restored.level;
        drop(restored);
        for (pod, new) in self.disks.into_pods() {
            let disk = self.identity.formed.as_ref().map_or(self.identity.disk, |formed| formed.disks[&pod]);
            new.finish(&Identity { pod, disk, level, ..self.identity.clone() })?;
        }
        Ok(())
    }
}

impl Disks {
    /// Combines the stores of `pods`, which must include every pod that `placement` names.
    #[must_use]
    pub fn new(placement: BTreeMap<Shard, Vec<PodId>>, pods: BTreeMap<PodId, NewPod>) -> Self {
        Self(Arc::new(Stores { placement, pods, spare: None }))
    }

    /// # Panics
    /// If something still reads the stores.
    #[must_use]
    pub fn into_pods(self) -> BTreeMap<PodId, NewPod> {
        Arc::into_inner(self.0).expect("nothing reads the disks any more").pods
    }
}

impl Stores {
    fn holders(&self, shard: Shard) -> Vec<&NewPod> {
        let own: Vec<&NewPod> = self.placement[&shard].iter().filter_map(|pod| self.pods.get(pod)).collect();
        if own.is_empty() { self.spare.iter().collect() } else { own }
    }

    fn reader(&self, shard: Shard) -> &kassa_storage::Store {
        self.holders(shard)[0].store(shard)
    }
}

/// Ends the process on a read error, because a restore must not continue with missing records.
fn read<T>(shard: Shard, result: Result<T, ReadError>) -> T {
    result.unwrap_or_else(|error| fail_stop(&format!("{shard}: {error}")))
}

impl Disk for Stores {
    fn get(&self, shard: Shard, key: &[u8]) -> Option<Bytes> {
        read(shard, self.reader(shard).get(number(shard), key))
    }

    fn scan(&self, shard: Shard, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<(Bytes, Bytes)> {
        read(shard, self.reader(shard).scan(number(shard), prefix, after, limit))
    }

    fn scan_page(
        &self,
        shard: Shard,
        prefix: &[u8],
        after: &[u8],
        limit: usize,
        bytes_max: usize,
    ) -> Scanned {
        let (records, has_more) =
            read(shard, self.reader(shard).scan_page(number(shard), prefix, after, limit, bytes_max));
        let upto = records.last().filter(|_| has_more).map(|(key, _)| key.clone());
        (records, upto)
    }
}

impl Tables for Disks {
    fn disk(&self) -> Arc<dyn Disk> {
        self.0.clone()
    }

    fn write(&self, shard: Shard, changes: Vec<Change>) -> backup::Result<()> {
        if changes.is_empty() {
            return Ok(());
        }
        let changes = || changes.iter().map(|(key, value)| (&key[..], value.as_deref()));
        std::thread::scope(|scope| {
            let writers: Vec<_> = self
                .0
                .holders(shard)
                .into_iter()
                .map(|pod| scope.spawn(move || pod.change(shard, changes())))
                .collect();
            writers.into_iter().try_for_each(|writer| writer.join().expect("a panic has ended the process"))
        })
        .map_err(|failure| Error::Output(failure.to_string()))
    }
}
