//! Writes the directory of a new pod that starts with existing records.

use super::stopped::STALL_MAX;
use anyhow::Context;
use bytes::Bytes;
use kassa_contract::exit::fail_stop;
use kassa_contract::fail::{self, Failure};
use kassa_fabric::identity::Identity;
use kassa_node::export::POSITION;
use kassa_node::log::{Logged, STORES};
use kassa_node::store_of;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_runtime::stores::{JOURNAL, number};
use kassa_storage::{CommitError, Log, OpenError, Options, Store};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The approximate size of one write to a store.
const BATCH_BYTES: usize = 4 << 20;
/// The most open files of one store. The limit is low, because the stores of all pods may be open at the same time.
const OPEN_FILES_MAX: usize = 16;

pub struct NewPod {
    dir: PathBuf,
    pod: PodId,
    stores: BTreeMap<Module, Store>,
}

impl NewPod {
    /// Makes `pod-N` in `data`, with empty stores.
    ///
    /// # Errors
    /// If the disk fails or is full.
    pub fn create(data: &Path, pod: PodId) -> anyhow::Result<Self> {
        let dir = data.join(format!("pod-{}", pod.0));
        std::fs::create_dir(&dir).with_context(|| format!("{} cannot be made", dir.display()))?;
        let mut stores = BTreeMap::new();
        for module in STORES {
            // A store's memtable size is fixed at creation, so choose the size that a running pod would choose.
            let options = if module == Module::Stock { options(pod).small() } else { options(pod) };
            stores.insert(
                module,
                Store::open(&dir.join(module.name()), options).map_err(|error| unopened(&error))?,
            );
        }
        Ok(Self { dir, pod, stores })
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    pub fn store(&self, shard: Shard) -> &Store {
        &self.stores[&store_of(shard.module)]
    }

    pub fn write(&self, shard: Shard, records: &[(Bytes, Bytes)]) -> Result<(), Failure> {
        self.change(shard, records.iter().map(|(key, value)| (&key[..], Some(&value[..]))))
    }

    /// Sets or deletes records. No key may occur twice.
    pub fn change<'a>(
        &self,
        shard: Shard,
        changes: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
    ) -> Result<(), Failure> {
        let mut changes = changes.peekable();
        while changes.peek().is_some() {
            let mut bytes = 0;
            let batch = std::iter::from_fn(|| {
                let (key, value) = changes.next_if(|_| bytes < BATCH_BYTES)?;
                bytes += key.len() + value.map_or(0, <[u8]>::len);
                Some((number(shard), key, value))
            });
            self.store(shard).commit(batch, true).map_err(|error| unwritten(&error))?;
        }
        Ok(())
    }

    /// Reads all stored records of a shard, in key order.
    pub fn read_back(&self, shard: Shard) -> Result<Vec<(Bytes, Bytes)>, Failure> {
        let records: Result<_, _> = self.store(shard).records(number(shard)).collect();
        records.map_err(|error| fail::disk(format!("{}: {error}", self.dir.display()), false))
    }

    /// Closes the stores, and writes the log and the identity.
    pub fn finish(self, identity: &Identity) -> Result<(), Failure> {
        drop(self.stores);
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
        open_files_max: OPEN_FILES_MAX,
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
