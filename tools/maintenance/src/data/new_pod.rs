//! Writes the directory of a new pod that starts with existing records.

use super::stopped::STALL_MAX;
use anyhow::Context;
use bytes::Bytes;
use kassa_fabric::identity::Identity;
use kassa_node::export::POSITION;
use kassa_node::log::{Logged, STORES};
use kassa_node::store_of;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_runtime::stores::{JOURNAL, number};
use kassa_storage::{Builder, CommitError, Log, OpenError, Options, durable};
use kassa_terminal::exit::fail_stop;
use kassa_terminal::fail::{self, Failure};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The approximate size of one write when a shard is copied.
const BATCH_BYTES: usize = 2 << 20;
/// The memory and the open files for the stores of one module. Pods that are written at the same time share them.
const MODULE_MEMORY_BYTES: usize = 16 << 20;
const MODULE_OPEN_FILES: usize = 48;
/// fjall needs some open files for each store, however many pods there are.
const OPEN_FILES_MIN: usize = 16;

pub struct NewPod {
    dir: PathBuf,
    pod: PodId,
    stores: BTreeMap<Module, Builder>,
}

impl NewPod {
    /// Makes `pod-N` in `data`, with empty stores. `pods_at_once` says how many pods are written at the same time.
    ///
    /// # Errors
    /// If the disk fails or is full.
    pub fn create(data: &Path, pod: PodId, pods_at_once: usize) -> anyhow::Result<Self> {
        let dir = data.join(format!("pod-{}", pod.0));
        durable::create_private_dir(&dir).with_context(|| format!("{} cannot be made", dir.display()))?;
        let mut stores = BTreeMap::new();
        for module in STORES {
            // A store's memtable size is fixed at creation, so choose the size that a running pod would choose.
            let options = if module == Module::Stock { options(pod).small() } else { options(pod) };
            let open_files_max = OPEN_FILES_MIN.max(MODULE_OPEN_FILES / pods_at_once);
            let options = Options { open_files_max, ..options };
            let store =
                Builder::create(&dir.join(module.name()), options, MODULE_MEMORY_BYTES / pods_at_once);
            stores.insert(module, store.map_err(|error| unopened(&error))?);
        }
        Ok(Self { dir, pod, stores })
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    pub fn store(&self, shard: Shard) -> &Builder {
        &self.stores[&store_of(shard.module)]
    }

    pub fn write(&self, shard: Shard, records: &[(Bytes, Bytes)]) -> Result<(), Failure> {
        self.write_all(shard, records.iter().cloned().map(Ok)).map_err(|error| unwritten(&error))
    }

    /// Copies these shards, each from another new pod. No records stay in memory afterwards.
    pub fn copy<'a>(&self, shards: impl Iterator<Item = (Shard, &'a Self)>) -> Result<(), CommitError> {
        for (shard, source) in shards {
            self.write_all(shard, source.store(shard).range(number(shard), &[], None)?)?;
        }
        self.stores.values().try_for_each(Builder::flush)
    }

    fn write_all(
        &self,
        shard: Shard,
        records: impl Iterator<Item = Result<(Bytes, Bytes), CommitError>>,
    ) -> Result<(), CommitError> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for record in records {
            let (key, value) = record?;
            bytes += key.len() + value.len();
            batch.push((key, Some(value)));
            if bytes >= BATCH_BYTES {
                self.store(shard).write(number(shard), &batch)?;
                batch.clear();
                bytes = 0;
            }
        }
        self.store(shard).write(number(shard), &batch)
    }

    /// Reads all stored records of a shard, in key order.
    pub fn read_back(&self, shard: Shard) -> Result<Vec<(Bytes, Bytes)>, Failure> {
        let records = self.store(shard).range(number(shard), &[], None);
        records.and_then(Iterator::collect).map_err(|error| unwritten(&error))
    }

    /// Closes the stores, and writes the log and the identity.
    pub fn finish(self, identity: &Identity) -> Result<(), Failure> {
        self.stores.into_values().try_for_each(Builder::finish).map_err(|error| unwritten(&error))?;
        let log = Log::inspect(&self.dir.join(JOURNAL), options(self.pod)).and_then(|log| log.open());
        let (mut log, _) = log.map_err(|error| unopened(&error))?;
        log.append(POSITION, &Logged::default().pack(), None, true).map_err(|error| unwritten(&error))?;
        identity.persist(&self.dir).map_err(|error| fail::disk(error.to_string(), false))
    }
}

fn options(pod: PodId) -> Options {
    Options {
        pod: pod.0,
        stall_max: STALL_MAX,
        on_fault: Arc::new(|fault| fail_stop(&fault.to_string())),
        ..Options::default()
    }
}

fn unopened(error: &OpenError) -> Failure {
    fail::disk(error.to_string(), error.lacks_room())
}

fn unwritten(error: &CommitError) -> Failure {
    fail::disk(error.to_string(), false)
}
