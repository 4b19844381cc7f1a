//! Writes the data directories of a new cluster from a backup, and audits them. [`kassa_books::backup::restore`] builds the records.

use super::latest::failure_of_restore;
use crate::data::layout::Size;
use crate::data::new_cluster::{self, NewCluster};
use crate::data::volume::Volume;
use crate::data::workspace::{Workspace, write_file};
use crate::data::{LAYOUT, MEMORY_BYTES, RESTORED};
use crate::target::{Location, Use};
use kassa_books::audit::{Verdict, audit};
use kassa_books::backup::reader::Moment;
use kassa_books::backup::restore::{self, Plan, Restored};
use kassa_client::progress;
use kassa_contract::ledger::{LedgerTime, Origin};
use kassa_contract::orders::Order;
use kassa_protocols::ids::PodId;
use kassa_server::config::{Config, Setting};
use kassa_shop::restore::Shape;
use kassa_terminal::fail::{self, Failure};
use std::path::Path;
use xxhash_rust::xxh3::xxh3_128;

pub struct Options<'a> {
    pub into: &'a Path,
    /// The time to restore. The default is the backup's latest time.
    pub at: Option<LedgerTime>,
    /// The number of pods in the new cluster. The default is the old cluster's number.
    pub pods: Option<u8>,
    /// The number of shards of each module. The default is the old cluster's number.
    pub shards: Option<u16>,
    pub keeps_carts: bool,
    /// If set, only this pod is restored, directly into `into`. The separate restores of a cluster's pods must all get the
    /// same `name`, because they derive the cluster's id from it.
    pub pod: Option<u8>,
    pub name: Option<&'a str>,
}

/// The result of a restore, for the report to the user.
pub struct Summary {
    pub cluster_id: String,
    pub config: Config,
    pub verdict: Verdict,
    /// The time that the restored unpaid carts date from, if that is earlier than the restored time. Edits of carts are in
    /// no ledger, so such carts come from the backup's last copy of all records before that time.
    pub carts_as_of: Option<LedgerTime>,
    /// How many stock entries the restore made for decisions that payment had made, but stock had not yet carried out.
    pub completed: u64,
    /// How many prepayments (money paid for a cart before its checkout) were refunded, because their carts were not
    /// restored.
    pub returned: u64,
    /// The first orders that wait for a payment, in the order of their deadlines.
    pub holds: Vec<Order>,
    /// The number of all orders that wait for a payment.
    pub hold_count: usize,
}

/// Restores the backup. Returns `None` if `options.pod` is set, and an earlier run has already finished the same restore in
/// that directory.
///
/// # Errors
/// If the backup cannot be read or lacks that time, or the directories cannot be written.
pub fn run(place: Location, options: &Options) -> anyhow::Result<Option<Summary>> {
    let &Options { into, at, pods, shards, keeps_carts, pod, name } = options;
    kassa_client::runtime()?.block_on(async {
        let store = place.open(Use::Read)?;
        let failure = async |error| failure_of_restore(&store, &error, at, keeps_carts).await;
        let moment = match Moment::open(&store, at).await {
            Ok(moment) => moment,
            Err(error) => return Err(failure(error).await.into()),
        };
        let origin = &moment.manifest.origin;
        let shape = Shape { shards: shards.unwrap_or(origin.shards), keeps_carts };
        let pods = pods.or_else(|| origin.settings.get("cluster.pods")?.parse().ok()).unwrap_or(3);
        let config = config(origin, pods, shape.shards)?;
        if pod.is_some_and(|pod| pod >= pods) {
            return Err(fail::usage(format!(
                "--pod: the new cluster has {pods} pods, which are counted from 0"
            ))
            .into());
        }
        // With a `name`, the cluster id is derived from every input that affects the records. So pods that are restored
        // separately form one cluster only if their data agrees.
        let agreed = |name| {
            xxh3_128(format!("{name} {} {:?} {pods} {shape:?}", moment.sources(), moment.time).as_bytes())
        };
        let seed = name.map_or_else(rand::random, agreed);
        let cluster_id = new_cluster::id(&config, seed);

        let volume = pod.map(|_| Volume::take(into, &cluster_id)).transpose()?;
        if volume.as_ref().is_some_and(Volume::is_restored) {
            return Ok(None);
        }
        let workspace = volume.as_ref().map_or_else(|| Workspace::beside(into, &[]), Volume::workspace)?;
        let cluster = NewCluster::create(&config, seed, pod.map(PodId), &workspace)
            .map_err(|error| unwritten(&error))?;
        let restored =
            restore::restore(&moment, plan(shape, seed), &cluster.disks, progress::show("restoring")).await;
        let carts_as_of = Some(moment.carts_as_of()).filter(|scanned| keeps_carts && moment.time > *scanned);
        // `moment` keeps the backup's newest entries in memory. Free them to make room for the next step.
        drop(moment);
        let mut restored = match restored {
            Ok(restored) => restored,
            Err(error) => return Err(failure(error).await.into()),
        };
        let verdict = audit(&restored, progress::show("auditing"))
            .await
            .map_err(|error| store.failure(&error.into()))?;
        let Restored { completed, returned, hold_count, .. } = restored;
        let holds = std::mem::take(&mut restored.holds);
        cluster.finish(restored).map_err(|error| unwritten(&error))?;
        match volume.zip(pod) {
            Some((volume, pod)) => volume.fill(&workspace, PodId(pod))?,
            None => put_in_place(&workspace, into, &config)?,
        }
        Ok(Some(Summary { cluster_id, config, verdict, carts_as_of, completed, returned, holds, hold_count }))
    })
}

/// Reports a storage error as a failed restore. The error's own exit code is dropped, since that code means that a running
/// pod's disk has failed.
pub(super) fn unwritten(error: &anyhow::Error) -> Failure {
    fail::impossible(format!("{error:#}\nnothing is restored"))
}

pub(super) const fn plan(shape: Shape, seed: u128) -> Plan {
    // The epoch is a number that tells the new ledgers from all others, so that old cursors are refused. A ledger that was
    // not restored uses a time in milliseconds as its epoch. Such times exceed 2^40, so a smaller epoch cannot collide with
    // them.
    Plan { shape, epoch: (seed % (1 << 40)) as u64 | 1, memory_bytes: MEMORY_BYTES }
}

/// The new cluster's configuration. It keeps those settings of the old cluster that still fit the new number of pods.
pub(super) fn config(origin: &Origin, pods: u8, shards: u16) -> Result<Config, Failure> {
    let number =
        |key: &str| origin.settings.get(key).and_then(|text| text.parse::<u8>().ok()).unwrap_or_default();
    let (old_pods, old_replicas) = (number("cluster.pods"), number("cluster.replicas"));
    // If the old cluster had as many replicas as pods, it may have had too few pods for the usual three. So aim for at least
    // three replicas, as far as the new pods allow.
    let replicas = pods.min(if old_replicas == old_pods { old_replicas.max(3) } else { old_replicas });
    let is_kept = |key: &str| match key {
        "payment.pods" | "stock.pods" => pods == old_pods,
        "stock.write_quorum" => replicas == old_replicas,
        _ => key.contains('.'),
    };
    let peers: Vec<String> = (0..pods).map(|pod| format!("{pod}=127.0.0.1:1")).collect();
    let own = [
        ("pod", "0".to_owned()),
        ("peers", peers.join(",")),
        ("data", ".".to_owned()),
        ("cluster.pods", pods.to_string()),
        ("cluster.shards", shards.to_string()),
        ("cluster.replicas", replicas.to_string()),
    ];
    let old =
        origin.settings.iter().filter(|(key, _)| is_kept(key)).map(|(key, text)| (&**key, text.clone()));
    Config::read(old.chain(own).map(|(key, text)| Setting::new("the backup", key, text)))
}

/// The settings that the new pods have to be started with, as a file for `--config`.
pub fn settings(config: &Config) -> String {
    let Config {
        pods,
        shards,
        replicas,
        payment_protocol,
        payment_pods,
        stock_protocol,
        stock_pods,
        write_quorum,
        ..
    } = config;
    format!(
        "cluster = {{ pods = {pods}, shards = {shards}, replicas = {replicas} }}\n\
         payment = {{ protocol = \"{payment_protocol}\", pods = {payment_pods} }}\n\
         stock = {{ protocol = \"{stock_protocol}\", pods = {stock_pods}, write_quorum = {write_quorum} }}\n"
    )
}

/// Adds the files that `kassa up` needs, and renames the result to `into`.
fn put_in_place(workspace: &Workspace, into: &Path, config: &Config) -> anyhow::Result<()> {
    write_file(&workspace.output().join(LAYOUT), Size::of_config(config).marker()?.as_bytes())?;
    write_file(&workspace.output().join(RESTORED), settings(config).as_bytes())?;
    workspace.finish(into)
}
