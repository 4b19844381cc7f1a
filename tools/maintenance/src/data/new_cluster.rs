//! The stores of the pods that a restore or a recovery writes, behind the trait [`Tables`].

use super::new_pod::NewPod;
use super::workspace::Workspace;
use bytes::Bytes;
use kassa_books::backup::restore::{Restored, Tables};
use kassa_books::backup::{self, Error};
use kassa_books::spill::Scratch;
use kassa_client::books::scratch_in;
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
use kassa_storage::CommitError;
use kassa_terminal::exit::fail_stop;
use kassa_terminal::fail;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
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

/// The stores of new pods. Each shard is built on one of its pods, and copied to the others in the end.
pub struct Disks(Arc<Stores>);

struct Stores {
    /// For each shard, those of `pods` that hold it. The shard is built on the first one.
    placement: BTreeMap<Shard, Vec<PodId>>,
    pods: BTreeMap<PodId, NewPod>,
    /// A temporary pod that stores the shards that none of `pods` holds. Even a restore of a single pod has to build and
    /// read all shards.
    spare: Option<NewPod>,
    scratch: Scratch,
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
        let pods = only.map_or_else(|| formed.disks.keys().copied().collect(), |only| vec![only]);
        let disks = Disks::create(blank.shards().placement(), &pods, workspace)?;
        let (pod, disk) = (config.pod, formed.disks[&config.pod]);
        let identity =
            Identity { pod, disk, fixed: terms::fixed(config), formed: Some(formed), level: Level::LEDGER };
        Ok(Self { blank, identity, disks })
    }

    /// Makes the restored pods ready to start. Writes for each shard the checkpoint from which it starts, and for each pod a
    /// new log and the file `identity`.
    pub fn finish(self, restored: Restored) -> anyhow::Result<()> {
        for &shard in self.disks.0.placement.keys() {
            let (key, checkpoint) = if shard.module == Module::Order {
                first_order_checkpoint(self.disks.0.range(shard, &[], None))
            } else {
                self.blank.shards().first_checkpoint(shard, ShardTime::default(), restored.round)
            };
            self.disks.write(shard, vec![(key, Some(checkpoint))])?;
        }
        let level = restored.level;
        drop(restored);
        for (pod, new) in self.disks.into_pods()? {
            let disk = self.identity.formed.as_ref().map_or(self.identity.disk, |formed| formed.disks[&pod]);
            new.finish(&Identity { pod, disk, level, ..self.identity.clone() })?;
        }
        Ok(())
    }
}

impl Disks {
    /// Makes `pod-N` in the workspace's output for each of `pods`.
    ///
    /// # Errors
    /// If a disk fails or is full.
    pub fn create(
        mut placement: BTreeMap<Shard, Vec<PodId>>,
        pods: &[PodId],
        workspace: &Workspace,
    ) -> anyhow::Result<Self> {
        for holders in placement.values_mut() {
            holders.retain(|pod| pods.contains(pod));
            holders.sort_unstable();
        }
        let building: BTreeSet<_> = placement.values().map(|holders| holders.first()).collect_tree();
        let create = |data: &Path, pod| NewPod::create(data, pod, building.len());
        let spare = building.contains(&None).then(|| create(&workspace.copies(), PodId(0))).transpose()?;
        let pods = pods.iter().map(|&pod| Ok((pod, create(&workspace.output(), pod)?)));
        let pods = pods.collect::<anyhow::Result<_>>()?;
        // Put the temporary files for sorting on the same disk as the new pods, since a container may have no other
        // directory with room.
        let scratch = scratch_in(&workspace.copies(), "make room on that disk, and repeat the command");
        Ok(Self(Arc::new(Stores { placement, pods, spare, scratch })))
    }

    /// Copies each shard to its other pods, and returns all pods.
    ///
    /// # Errors
    /// If a disk fails or is full.
    ///
    /// # Panics
    /// If something still reads the stores.
    pub fn into_pods(self) -> anyhow::Result<BTreeMap<PodId, NewPod>> {
        let stores = Arc::into_inner(self.0).expect("nothing reads the disks any more");
        for (id, pod) in &stores.pods {
            let lacking =
                stores.placement.iter().filter(|(_, holders)| holders.iter().skip(1).any(|it| it == id));
            let copied = pod.copy(lacking.map(|(&shard, _)| (shard, stores.building(shard))));
            copied.map_err(|error| fail::impossible(error.to_string()))?;
        }
        Ok(stores.pods)
    }
}

impl Stores {
    /// The pod on which the shard is built.
    fn building(&self, shard: Shard) -> &NewPod {
        let first = self.placement[&shard].first().map(|pod| &self.pods[pod]);
        first.or(self.spare.as_ref()).expect("a shard without a pod is built on the spare one")
    }

    fn range(
        &self,
        shard: Shard,
        prefix: &[u8],
        after: Option<&[u8]>,
    ) -> impl Iterator<Item = (Bytes, Bytes)> {
        let records = self.building(shard).store(shard).range(number(shard), prefix, after);
        read(shard, records).map(move |record| read(shard, record))
    }
}

/// Ends the process on a read error, because a restore must not continue with missing records.
fn read<T>(shard: Shard, result: Result<T, CommitError>) -> T {
    result.unwrap_or_else(|error| fail_stop(&format!("{shard}: {error}")))
}

impl Disk for Stores {
    fn get(&self, shard: Shard, key: &[u8]) -> Option<Bytes> {
        read(shard, self.building(shard).store(shard).get(number(shard), key))
    }

    fn scan(&self, shard: Shard, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<(Bytes, Bytes)> {
        self.range(shard, prefix, after).take(limit).collect()
    }

    fn scan_page(
        &self,
        shard: Shard,
        prefix: &[u8],
        after: &[u8],
        limit: usize,
        bytes_max: usize,
    ) -> Scanned {
        let (mut records, mut bytes) = (Vec::new(), 0);
        for (key, value) in self.range(shard, prefix, Some(after)) {
            bytes += key.len() + value.len();
            records.push((key, value));
            if records.len() >= limit || bytes >= bytes_max {
                let upto = records.last().map(|(key, _)| key.clone());
                return (records, upto);
            }
        }
        (records, None)
    }
}

impl Tables for Disks {
    fn disk(&self) -> Arc<dyn Disk> {
        self.0.clone()
    }

    fn write(&self, shard: Shard, changes: Vec<Change>) -> backup::Result<()> {
        let written = self.0.building(shard).store(shard).write(number(shard), &changes);
        written.map_err(|error| Error::Output(error.to_string()))
    }

    fn scratch(&self) -> Scratch {
        self.0.scratch.clone()
    }
}
