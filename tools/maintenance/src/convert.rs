//! `kassa convert`: converts the data directories of kassa's first release (commit e732328) to the current format.
//!
//! The crate `kassa_e732328` replays the old logs and settles open checkouts. [`translate`] turns each shard into records of
//! the current format, which are written to the pods that hold the shard. [`compare`] then checks that both releases give
//! the same answers. The conversion works shard by shard, so only one shard of each module is in memory.
//!
//! The result is a new cluster of the same pods and settings, at cluster level 1.

pub mod compare;
mod progress;
mod sources;
pub mod translate;

pub use sources::Sources;

use crate::data::layout::Size;
use crate::data::new_cluster::blank_node;
use crate::data::new_pod::NewPod;
use crate::data::workspace::{Workspace, write_file};
use crate::data::{self, CONVERTED, LAYOUT};
use bytes::Bytes;
use clap::Args;
use compare::{Comparison, Totals};
use kassa_contract::level::Level;
use kassa_e732328::cluster::Part;
use kassa_e732328::shard::Replayed;
use kassa_fabric::formed::Formed;
use kassa_fabric::identity::Identity;
use kassa_node::Node;
use kassa_node::export::first_order_checkpoint;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::tables::State;
use kassa_runtime::failpoint;
use kassa_server::serve::terms;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use progress::Progress;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa convert kassa-data --into converted
  kassa convert old/pod-0 old/pod-1 old/pod-2 --into converted

All pods must be stopped. Name the directories of all of them; a majority of each shard's copies is enough where one is
lost. They are only read. Every user, item and order is compared before the new directory appears, and a run that was
interrupted can be repeated. The new pods have the numbers and settings of the old ones: start each on its directory
in the new one. `kassa up` converts its own data directory without this command.")]
pub struct ConvertArgs {
    /// Directories of pods, or one that holds several
    #[arg(required = true)]
    pub dir: Vec<PathBuf>,
    /// The directory in which each pod gets its new directory; it must not be there yet
    #[arg(long, value_name = "DIR")]
    pub into: PathBuf,
}

/// Runs `kassa convert`, which writes the converted pod directories into `args.into`.
///
/// # Errors
/// If the sources cannot be used, or the result cannot be written or differs from them.
pub fn run(args: &ConvertArgs) -> anyhow::Result<Exit> {
    let dirs = data::all_pods(&args.dir)?;
    let sources = Sources::inspect(&dirs)?;
    let into = args.into.display();
    if args.into.symlink_metadata().is_err() {
        let workspace = Workspace::beside(&args.into, &dirs)?;
        let totals = write(&sources, &workspace)?;
        workspace.finish(&args.into)?;
        failpoint::hit("convert.renamed");
        print::line(&format!("Converted into {into}. {totals}"));
    } else if is_made_from(&args.into, &sources) {
        // The result already exists. Open and drop the workspace, to delete anything that a killed run has left there.
        drop(Workspace::beside(&args.into, &dirs)?);
        print::line(&format!("{into} was converted from these directories already."));
    } else {
        return Err(fail::usage(format!("--into {into}: it is there already")).into());
    }
    print::line(&data::next_step(&args.into));
    Ok(Exit::Done)
}

/// Whether each pod in `data` was converted from the sources as they are now.
fn is_made_from(data: &Path, sources: &Sources) -> bool {
    let note = |pod: &PodId| std::fs::read_to_string(data.join(format!("pod-{}", pod.0)).join(CONVERTED));
    sources.config.first_pods().iter().all(|pod| note(pod).is_ok_and(|note| note == sources.note))
}

/// Writes the converted cluster into the workspace's output.
///
/// # Errors
/// If the sources cannot be read, or the result cannot be written or differs from them.
pub fn write(sources: &Sources, workspace: &Workspace) -> anyhow::Result<Totals> {
    failpoint::hit("convert.begun");
    let (config, output) = (&sources.config, workspace.output());
    let formed = Formed::new(
        config.first_pods().into_iter().map(|pod| (pod, Level::FIRST.tag(rand::random()))).collect_tree(),
    );
    let blank = blank_node(config, &formed)?;
    let pods = formed.disks.keys().map(|&pod| Ok((pod, NewPod::create(&output, pod, formed.disks.len())?)));
    let cluster = ConvertedCluster {
        placement: blank.shards().placement(),
        blank,
        pods: pods.collect::<anyhow::Result<_>>()?,
    };

    let mut comparison = Comparison::new(config.shards);
    let mut progress = Progress::new(1 + 2 * u64::from(config.shards));
    sources.read(&workspace.copies(), |part| {
        cluster.convert(part, &mut comparison)?;
        failpoint::hit("convert.shard-written");
        progress.advance();
        Ok(())
    })?;

    for (pod, new) in cluster.pods {
        write_file(&new.dir().join(CONVERTED), sources.note.as_bytes())?;
        let (disk, formed) = (formed.disks[&pod], Some(formed.clone()));
        new.finish(&Identity { pod, disk, fixed: terms::fixed(config), formed, level: Level::FIRST })?;
    }
    if sources.are_of_up {
        write_file(&output.join(LAYOUT), Size::of_config(config).marker()?.as_bytes())?;
    }
    failpoint::hit("convert.pods-written");
    Ok(comparison.totals)
}

/// The pods that are being written.
struct ConvertedCluster {
    /// An empty node with the new cluster's configuration. It never runs, and only computes the shards' placement and first
    /// checkpoints.
    blank: Node,
    placement: BTreeMap<Shard, Vec<PodId>>,
    pods: BTreeMap<PodId, NewPod>,
}

impl ConvertedCluster {
    fn convert(&self, part: Part, comparison: &mut Comparison) -> anyhow::Result<()> {
        match part {
            Part::Cluster(old) => {
                let mut new = self.store_group(Shard::CLUSTER, &old, &translate::cluster(&old))?;
                comparison.cluster(&old, &mut new)?;
            }
            Part::Payment(no, mut old, mut old_orders) => {
                let batches = comparison.order_batches(&old);
                let (orders, void_edits) = translate::orders(&mut old_orders, &batches);
                let mut records = orders.scan(&[]);
                drop(orders);
                records.push(first_order_checkpoint(records.iter().cloned()));
                let mut orders = self.store(Shard::new(Module::Order, no.0), records)?;
                let shard = Shard::new(Module::Payment, no.0);
                let mut new = self.store_group(shard, &old, &translate::payment(&old, &void_edits))?;
                let payments = comparison.payment(shard.no, &mut old, &mut new)?;
                comparison.orders(shard.no, (&mut old_orders, &batches), (&mut orders, &payments))?;
            }
            Part::Stock(no, mut old) => {
                let shard = Shard::new(Module::Stock, no.0);
                let mut new = self.store_group(shard, &old, &translate::stock(&old))?;
                comparison.stock(shard.no, &mut old, &mut new)?;
            }
        }
        Ok(())
    }

    /// Stores a shard that has a replicated log. Besides the records, writes the checkpoint from which the new log starts.
    /// Its Paxos ballot is above any of the old shard, so that new transaction ids, which contain the ballot, differ from
    /// old ones.
    fn store_group<M>(&self, shard: Shard, old: &Replayed<M>, new: &State) -> anyhow::Result<State> {
        let mut records = new.scan(&[]);
        records.push(self.blank.shards().first_checkpoint(
            shard,
            new.time,
            translate::round(old.promised) + 1,
        ));
        let mut stored = self.store(shard, records)?;
        stored.time = new.time;
        Ok(stored)
    }

    /// Writes a shard to each of its pods, checks that it reads back unchanged, and returns the stored state.
    fn store(&self, shard: Shard, mut records: Vec<(Bytes, Bytes)>) -> anyhow::Result<State> {
        records.sort_unstable();
        for pod in self.placement[&shard].iter().map(|pod| &self.pods[pod]) {
            pod.write(shard, &records)?;
            if pod.read_back(shard)? != records {
                let why = format!("{}: {shard} does not read back as it was written", pod.dir().display());
                return Err(fail::disk(why, false).into());
            }
        }
        let mut stored = translate::empty(shard);
        records.into_iter().for_each(|(key, value)| stored.set(key, value));
        Ok(stored)
    }
}
