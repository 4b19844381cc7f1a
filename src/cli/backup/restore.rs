//! `kassa restore`: the data directories of a new cluster, from a backup.

use super::time;
use crate::cli::books::verdict;
use clap::Args;
use kassa_books::audit::audit;
use kassa_books::backup::reader::Moment;
use kassa_books::backup::restore::{self, Plan, Restored};
use kassa_books::shapes;
use kassa_client::progress;
use kassa_contract::fail::{self, Exit, Failure};
use kassa_contract::ledger::{LedgerTime, Origin};
use kassa_contract::{print, text};
use kassa_maintenance::data::layout::Size;
use kassa_maintenance::data::new_cluster::{self, NewCluster};
use kassa_maintenance::data::volume::Volume;
use kassa_maintenance::data::workspace::{Workspace, write_file};
use kassa_maintenance::data::{LAYOUT, RESTORED};
use kassa_maintenance::target::{Place, Use};
use kassa_protocols::ids::PodId;
use kassa_runtime::stores::SHARDS_MAX;
use kassa_server::config::{Config, Setting};
use kassa_shop::restore::Shape;
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::xxh3_128;

/// Records take about so much memory before they are written.
const MEMORY_BYTES: usize = 24 << 20;
/// So many holds are listed. `kassa export orders` has all.
const HOLDS_MAX: usize = 100;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa restore /mnt/backups/shop --into restored                     as of the last backup
  kassa restore s3://shop/kassa --into restored --at \"10m ago\"
  kassa restore s3://shop/kassa --into wide --pods 5 --shards 48

The result is a new cluster, which no pod of the old one can join. The backup is only read, and no cluster has to run.
Exit codes: 0 the books of the result balance; 1 it is there, and they do not; 3 nothing was restored.")]
pub struct RestoreArgs {
    /// The backup: a directory, or s3://BUCKET/PREFIX
    #[arg(value_name = "URL")]
    backup: String,
    /// Where the new directories go, one a pod; it must not be there yet
    #[arg(long, value_name = "DIR")]
    into: PathBuf,
    /// Such as "2026-03-01 14:05", "2026-03-01 14:05:30 UTC" or "10m ago". Without a zone it is this machine's [default: the last time]
    #[arg(long, value_name = "TIME")]
    at: Option<String>,
    /// How many pods form the new cluster [default: as many as formed the old one]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..))]
    pods: Option<u8>,
    /// The number of shards of each module [default: as before]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=i64::from(SHARDS_MAX)))]
    shards: Option<u16>,
    /// Drop all carts of /orders, and give their unused prepayments back. Another number of shards needs this if there are carts
    #[arg(long)]
    without_carts: bool,
    /// Write only this pod, into DIR itself, which may be an empty volume. Each pod runs the same command with its own number
    #[arg(long, value_name = "N", requires = "name")]
    pod: Option<u8>,
    /// With --pod: a word that all pods of this restore have in common, and no other restore has
    #[arg(long, requires = "pod")]
    name: Option<String>,
}

/// # Errors
/// If the backup cannot be read or lacks that time, or the directories cannot be written.
pub fn run(args: &RestoreArgs) -> anyhow::Result<Exit> {
    let place = Place::parse(&args.backup)?;
    if args.pod.is_none() && args.into.symlink_metadata().is_ok() {
        return Err(fail::usage(format!("--into {}: it is there already", args.into.display())).into());
    } else if args.pod.is_some() && args.at.as_deref().is_some_and(time::is_relative) {
        return Err(
            fail::usage("--at: with --pod, all pods need the same time, so give it with its date").into()
        );
    }
    let at = args.at.as_deref().map(|text| time::read("--at", text)).transpose()?;
    kassa_client::runtime()?.block_on(async {
        let store = place.open(Use::Read)?;
        let failure = |error| store.failure(&error);
        let moment = Moment::open(&store, at).await.map_err(failure)?;
        let origin = &moment.manifest.origin;
        let shape = Shape { shards: args.shards.unwrap_or(origin.shards), keeps_carts: !args.without_carts };
        let pods = args.pods.or_else(|| origin.settings.get("cluster.pods")?.parse().ok()).unwrap_or(3);
        let config = config(origin, pods, shape.shards)?;
        if args.pod.is_some_and(|pod| pod >= pods) {
            return Err(fail::usage(format!(
                "--pod: the new cluster has {pods} pods, which are counted from 0"
            ))
            .into());
        }
        // Pods that restore themselves separately get the same cluster id only if they agree on every input that affects their
        // records.
        let agreed = |name| {
            xxh3_128(
                format!("{name} {} {:?} {pods} {shape:?}", moment.scan.index.sha256, moment.time).as_bytes(),
            )
        };
        let seed = args.name.as_ref().map_or_else(rand::random, agreed);

        let volume =
            args.pod.map(|_| Volume::take(&args.into, &new_cluster::id(&config, seed))).transpose()?;
        if volume.as_ref().is_some_and(Volume::is_restored) {
            print::line(&format!("{} has this restore already", args.into.display()));
            return Ok(Exit::Done);
        }
        let workspace =
            volume.as_ref().map_or_else(|| Workspace::beside(&args.into, &[]), Volume::workspace)?;
        let cluster = NewCluster::create(
            &config,
            seed,
            args.pod.map(PodId),
            [&workspace.output(), &workspace.copies()],
        )
        .map_err(|error| unwritten(&error))?;
        let restored = restore::restore(&moment, plan(shape, seed), &cluster, progress::show("restoring"))
            .await
            .map_err(failure)?;
        let verdict =
            audit(&restored, progress::show("auditing")).await.map_err(|error| failure(error.into()))?;
        let told = tell(&restored, moment.time, moment.scan.from, shape);
        cluster.finish(restored).map_err(|error| unwritten(&error))?;
        let next = match volume.zip(args.pod) {
            Some((volume, pod)) => volume
                .fill(&workspace, PodId(pod))
                .map(|()| format!("start pod {pod} with these settings:\n{}", settings(&config))),
            None => put_in_place(&workspace, &args.into, &config),
        }?;
        let (into, id) = (args.into.display(), new_cluster::id(&config, seed));
        print::line(&format!(
            "{told}{}\nrestored into {into} as cluster {id}, with {pods} pods and {} shards",
            verdict::as_text(&verdict),
            shape.shards
        ));
        print::line(&format!("\nNext: {}", next.trim_end()));
        Ok(if verdict.is_clean() { Exit::Done } else { Exit::Wrong })
    })
}

/// Changes the exit code of a store's error. The original code means that a running pod's disk has failed, and no pod runs here.
pub(super) fn unwritten(error: &anyhow::Error) -> Failure {
    fail::impossible(format!("{error:#}\nnothing is restored"))
}

pub(super) const fn plan(shape: Shape, seed: u128) -> Plan {
    // Other ledgers use a time in milliseconds as their epoch, which is above 2^40. So this epoch cannot equal theirs.
    Plan { shape, epoch: (seed % (1 << 40)) as u64 | 1, memory_bytes: MEMORY_BYTES }
}

/// The new cluster's configuration. It keeps those settings of the old cluster that still fit the new number of pods.
pub(super) fn config(origin: &Origin, pods: u8, shards: u16) -> Result<Config, Failure> {
    let number =
        |key: &str| origin.settings.get(key).and_then(|text| text.parse::<u8>().ok()).unwrap_or_default();
    let (old_pods, old_replicas) = (number("cluster.pods"), number("cluster.replicas"));
    // A cluster of one or two pods could not have three replicas. A larger restored cluster gets three.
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
fn settings(config: &Config) -> String {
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

/// Gives what to do next.
fn put_in_place(workspace: &Workspace, into: &Path, config: &Config) -> anyhow::Result<String> {
    write_file(&workspace.output().join(LAYOUT), Size::of_config(config).marker()?.as_bytes())?;
    write_file(&workspace.output().join(RESTORED), settings(config).as_bytes())?;
    workspace.finish(into)?;
    let (file, into) = (into.join(RESTORED), kassa_contract::shell::path(into));
    Ok(format!(
        "`kassa up --data {into}`, or start each pod on its directory, with the settings in {}",
        file.display()
    ))
}

/// What the restore has done beyond copying. Each line ends with a line break.
fn tell(
    Restored { completed, returned, holds, .. }: &Restored,
    time: LedgerTime,
    scanned: LedgerTime,
    shape: Shape,
) -> String {
    let mut lines = Vec::new();
    if *completed > 0 {
        lines.push(format!("made {completed} entries of stock, for decisions that had not reached it"));
    }
    if shape.keeps_carts && time > scanned {
        lines.push(format!("any unpaid carts of /orders are as they were at {}", shapes::time(scanned)));
    }
    if *returned > 0 {
        lines.push(format!("gave {returned} prepayments back, whose carts are gone"));
    }
    if !holds.is_empty() {
        lines.push(format!(
            "{} orders are held, and expire at their old times: ask your payment provider about them",
            holds.len()
        ));
    }
    lines.extend(holds.iter().take(HOLDS_MAX).map(|order| {
        let (customer, id) =
            (text::escape(order.name.customer.as_str()), text::escape(order.name.id.as_str()));
        format!(
            "  order \"{id}\" of \"{customer}\": {}, until {}",
            order.total,
            shapes::time(order.expires_at.unwrap_or_default())
        )
    }));
    if holds.len() > HOLDS_MAX {
        lines.push(format!("  and {} more, which `kassa export orders` has", holds.len() - HOLDS_MAX));
    }
    lines.into_iter().map(|line| line + "\n").collect()
}
