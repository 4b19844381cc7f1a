//! Reads a stopped pod's state from private copies of its stores.

use kassa_contract::status::PlanStatus;
use kassa_fabric::formed::Formed;
use kassa_fabric::hello::Terms;
use kassa_fabric::identity::Identity;
use kassa_node::Node;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{PodId, Shard};
use kassa_protocols::tables::Disk;
use kassa_runtime::clock::Clock;
use kassa_runtime::recovered::{RecoverError, Recovered};
use kassa_runtime::stores::{JOURNAL, Stores, Tables};
use kassa_server::config::{Config, Setting};
use kassa_server::release;
use kassa_server::serve::{memory, node_config};
use kassa_storage::{OpenError, PrivateCopy, SalvagedLog, places_for_copies};
use kassa_terminal::fail::{self, Failure};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// How long a disk operation may take before the disk counts as failed. The limit is generous, because no client waits for a
/// command that works on stopped pods.
pub const STALL_MAX: Duration = Duration::from_secs(600);

const HOW_TO_SALVAGE: &str = "if too few other directories are whole, keep this one: `kassa recover --truncate-logs` reads its log up to the damage";

/// A stopped pod's state, rebuilt from its directory. Every log entry that the pod had accepted is applied as if committed,
/// since no other replica can be asked.
pub struct StoppedPod {
    pub dir: PathBuf,
    pub identity: Identity,
    pub config: Config,
    pub node: Node,
    /// The temporary copies of the stores. `node` reads them, so this field comes last and is dropped last.
    _copies: Vec<PrivateCopy>,
}

impl StoppedPod {
    /// Reads the pod in `dir`, and verifies the checksums of all its files. Working copies of the stores go into the
    /// directory `copies`.
    ///
    /// # Errors
    /// If the directory is in use, is damaged, is of another release, or was never part of a cluster.
    pub fn read_checked(dir: &Path, copies: &Path) -> anyhow::Result<Self> {
        Self::read_with(dir, &[copies.to_owned()], u64::MAX)
    }

    /// Reads the pod in `dir` from a temporary copy. Verifies the checksums of only the newest table files.
    ///
    /// # Errors
    /// If the directory is in use, is damaged, is of another release, or was never part of a cluster.
    pub fn read(dir: &Path) -> anyhow::Result<Self> {
        Self::read_with(dir, &places_for_copies(dir), 0)
    }

    /// Like [`Self::read_checked`], but replays the log only up to its first broken record. Also returns the log's remains.
    ///
    /// A shard's checkpoint may then be newer than the log's end. That shard stays as its checkpoint has it, so the pod's
    /// shards may be from different moments, like shards from different disks.
    pub(crate) fn salvage(dir: &Path, copies: &Path) -> anyhow::Result<(Self, SalvagedLog)> {
        let shown = dir.display();
        let (identity, config, node_config) = read_settings(dir)?;
        release::require_current_with_log(dir).map_err(|other| fail::impossible(other.to_string()))?;
        let (tables, copies) = Tables::open_copies(dir, &[copies.to_owned()], STALL_MAX)
            .map_err(|error| unreadable(dir, &error))?;
        let (tables, clock): (Arc<dyn Disk>, _) = (Arc::new(tables), Clock::start());
        let mut node = Node::new(node_config, &tables, clock.now());
        // With the highest position, only tables that are too old for the record fail the check.
        let log =
            SalvagedLog::read(&dir.join(JOURNAL), |record| node.goes_with(u64::MAX, record) == Ok(true));
        let log = log.map_err(|error| unreadable(dir, &error))?.ok_or_else(|| {
            fail::impossible(format!(
                "{shown}: the log has no whole record that fits the tables\nleave {shown} out"
            ))
        })?;
        for (position, record) in &log.records {
            node.recover(*position, record).map_err(|error| fail::impossible(format!("{shown}: {error}")))?;
        }
        node.recovered(clock.now());
        node.force(clock.now());
        Ok((Self { dir: dir.to_owned(), identity, config, node, _copies: copies.into() }, log))
    }

    fn read_with(dir: &Path, places: &[PathBuf], checked_bytes: u64) -> anyhow::Result<Self> {
        let shown = dir.display();
        let (identity, config, node_config) = read_settings(dir)?;
        let (stores, copies) = Stores::open_copies(dir, places, checked_bytes, STALL_MAX)
            .map_err(|error| unreadable(dir, &error))?;
        let clock = Clock::start();
        let recovered = Recovered::read(node_config, stores, &clock).map_err(|error| match error {
            RecoverError::Mixed => fail::impossible(format!("{shown}: {error}\n{HOW_TO_SALVAGE}")),
            RecoverError::Log(_) => fail::impossible(format!("{shown}: {error}")),
        })?;
        let mut node = recovered.into_node();
        node.force(clock.now());
        Ok(Self { dir: dir.to_owned(), identity, config, node, _copies: copies.into() })
    }
}

fn read_settings(dir: &Path) -> anyhow::Result<(Identity, Config, kassa_node::Config)> {
    let shown = dir.display();
    release::require_current(dir).map_err(|other| fail::impossible(other.to_string()))?;
    let identity = Identity::read(dir).map_err(|error| fail::impossible(error.to_string()))?;
    let identity = identity.ok_or_else(|| fail::usage(format!("{shown} is no directory of a pod")))?;
    let formed = identity.formed.as_ref().ok_or_else(|| {
        fail::usage(format!("{shown} has never been part of a cluster: there is nothing in it"))
    })?;
    let config = config(dir, identity.pod, &identity.fixed, formed)?;
    let node_config = node_config(&config, formed, memory::limits(&config)?.node);
    Ok((identity, config, node_config))
}

/// Says why the stores of the pod in `dir` do not open, and what the user can do.
fn unreadable(dir: &Path, error: &OpenError) -> Failure {
    let shown = dir.display();
    if let OpenError::Damaged(damage) = error
        && damage.file.starts_with(dir.join(JOURNAL))
    {
        fail::impossible(format!("{damage}\nleave {shown} out; or, {HOW_TO_SALVAGE}"))
    } else if error.is_damage() {
        fail::impossible(format!("{error}\nkeep {shown}, but leave it out"))
    } else if error.system_error().is_some() {
        fail::impossible(format!(
            "{error}\nleave {shown} out only if that fails, since it may have the newest data"
        ))
    } else {
        fail::impossible(error.to_string())
    }
}

/// The newest placement plan that is stored in these pod directories. `None` if none of them can be read.
pub fn newest_plan(pods: &[PathBuf]) -> Option<PlanStatus> {
    let read = pods.iter().filter_map(|dir| StoppedPod::read(dir).ok());
    let plans = read.map(|pod| (pod.node.shards().newest(Shard::CLUSTER), pod.node.status().plan));
    plans.max_by_key(|(newest, _)| *newest).map(|(_, plan)| plan)
}

/// Rebuilds the configuration of the pod in `dir` from its identity, which has every setting that the stored state depends on.
///
/// # Errors
/// If this build accepts no such configuration.
pub fn config(dir: &Path, pod: PodId, fixed: &Terms, formed: &Formed) -> anyhow::Result<Config> {
    let peers: BTreeSet<&PodId> = formed.disks.keys().chain(formed.replaced.keys()).collect_tree();
    let peers: Vec<String> = peers.into_iter().map(|pod| format!("{}=127.0.0.1:1", pod.0)).collect();
    let (pod, peers, data) = (pod.0.to_string(), peers.join(","), dir.display().to_string());
    let own = [("pod", &*pod), ("peers", &*peers), ("data", &*data)];
    let fixed = fixed.iter().filter(|(name, _)| name.contains('.'));
    let settings = fixed.chain(own).map(|(key, text)| Setting::new(data.clone(), key, text));
    Ok(Config::read(settings).map_err(|error| fail::impossible(error.to_string()))?)
}
