//! Opens a pod's directory: takes its lock, reads the identity file (which says whose disk this is), and opens the stores.
//! Opening the stores writes to them. So all possible checks come first, and leave the stores unchanged if they fail.

use super::{advice, terms};
use crate::config::Config;
use crate::release;
use kassa_fabric::identity::Identity;
use kassa_node::log::Logged;
use kassa_runtime::stores::{Stores, directories};
use kassa_storage::{OpenError, junk_files};
use kassa_terminal::fail;
use std::fs::{File, TryLockError};
use std::io::ErrorKind;
use std::time::Duration;

/// If a commit to the disk takes longer than this, the disk counts as failed, and the pod stops itself.
const COMMIT_STALL: Duration = Duration::from_secs(10);

/// A pod's directory after it has been locked, checked and opened.
pub struct OpenDirectory {
    pub identity: Identity,
    pub stores: Stores,
    pub lock: File,
}

impl OpenDirectory {
    pub fn open(config: &Config) -> anyhow::Result<Self> {
        let data = &config.data;
        let shown = data.display();
        let io = |error: std::io::Error| advice::of_io(data, &error);
        kassa_storage::durable::create_private_dir(data).map_err(io)?;
        let lock = File::open(data).map_err(io)?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => {
                fail::impossible(format!("{shown} is in use by another process: stop that one first"))
            }
            TryLockError::Error(error) => io(error),
        })?;
        // `Identity::load` would take a store that cannot be listed for an empty one.
        for store in directories(data) {
            if let Err(error) = junk_files::entries(&store)
                && error.kind() != ErrorKind::NotFound
            {
                return Err(advice::of_io(&store, &error).into());
            }
        }
        release::require_current(data).map_err(|other| fail::refused(other.to_string()))?;
        let identity = Identity::load(data, config.pod, &directories(data), &terms::fixed(config))
            .map_err(|error| advice::of_identity(config, error))?;
        if let Some(formed) = &identity.formed
            && !formed.disks.keys().eq(&config.first_pods())
        {
            return Err(fail::usage(format!(
                "`peers` and `cluster.pods` name the pods {}, but the cluster of {shown} formed with {}",
                terms::numbers(&config.first_pods()),
                terms::numbers(formed.disks.keys())
            ))
            .into());
        }
        let opening = |error: OpenError| advice::of_store(config, &error);
        let stores =
            Stores::inspect(data, config.pod, identity.formed.is_some(), COMMIT_STALL).map_err(opening)?;
        let records = stores.log.records();
        for (position, record) in records {
            Logged::check_version(*position, record)
                .map_err(|error| fail::refused(format!("{shown}: {error}")))?;
        }
        if identity.formed.is_none() && !records.is_empty() {
            let what = format!(
                "{shown}: the stores hold data, but the identity says that the pod never joined a cluster: \
                 put the right identity back, if you have it"
            );
            return Err(advice::damaged(config, what).into());
        }
        let stores = stores.open().map_err(opening)?;
        std::fs::write(data.join("pid"), format!("{}\n", std::process::id())).map_err(io)?;
        Ok(Self { identity, stores, lock })
    }
}
