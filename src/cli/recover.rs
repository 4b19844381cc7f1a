//! `kassa recover`: a new start for a cluster that has lost the majority of its disks, from the newest replicas in the
//! directories that are left.
//!
//! The new directories are of the same cluster, on new disks: should an old one come back it is refused.

use anyhow::Context;
use clap::Args;
use comfy_table::{Table, presets};
use kassa_books::backup::restore::Tables;
use kassa_books::recovery::{self, Plan, Repairs, Uncovered};
use kassa_books::shapes;
use kassa_contract::fail::{self, Exit};
use kassa_contract::print;
use kassa_contract::text::escape;
use kassa_fabric::formed::Formed;
use kassa_fabric::identity::Identity;
use kassa_maintenance::data::new_cluster::Disks;
use kassa_maintenance::data::new_pod::NewPod;
use kassa_maintenance::data::stopped::StoppedPod;
use kassa_maintenance::data::workspace::{Workspace, write_file};
use kassa_maintenance::data::{self, LAYOUT};
use kassa_protocols::ids::{DiskId, Module, PodId, Replacement, Shard};
use kassa_protocols::timeline::{Conflict, Speaker};
use kassa_runtime::clock;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The records that a recovery changes take so much memory before they are written.
const MEMORY_BYTES: usize = 24 << 20;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa recover kassa-data/pod-0 kassa-data/pod-1 --into recovered
  kassa up --data recovered

Only for a cluster that cannot go on: as long as the majority of its disks is good, `kassa replace` refills the
others and loses nothing. All pods must be stopped. Of each shard the newest copy in the directories is taken; what only
other disks had is lost, and is named as far as anybody knows. The directories that you name are only read.
Stock then carries out what payment has decided. An open hold that stock cannot cover expires, and is named.
Where pods went on from an old copy of a disk there are two histories: name the directories of the one to keep.
On Kubernetes, copy each new directory into the volume of its pod.")]
pub struct RecoverArgs {
    /// Directories of pods, or one that holds several
    #[arg(required = true)]
    pub dir: Vec<PathBuf>,
    /// Where the new directories go, one a pod; it must not be there yet
    #[arg(long, value_name = "DIR")]
    pub into: PathBuf,
}

/// Makes the new directories.
///
/// # Errors
/// If a directory cannot be used, they do not go together, or no copy of a shard is left.
pub fn run(args: &RecoverArgs) -> anyhow::Result<Exit> {
    if args.into.exists() {
        return Err(fail::usage(format!("--into {}: it is there already", args.into.display())).into());
    }
    let dirs = data::all_pods(&args.dir)?;
    let workspace = Workspace::beside(&args.into, &dirs)?;
    let read = dirs.iter().map(|dir| StoppedPod::read_checked(dir, &workspace.copies()));
    let mut left: Vec<StoppedPod> = read.collect::<anyhow::Result<_>>()?;
    check(&left)?;
    // Put the directory with the newest placement first. The others may date from before the cluster was scaled.
    left.sort_by_key(|pod| Reverse(pod.node.shards().newest(Shard::CLUSTER)));
    let sources = sources(&left)?;
    merge_orders(&mut left, &sources);
    let pods = &left[0].node.shards().placement()[&Shard::CLUSTER];
    let repairs = write(&workspace.output(), &left, &sources)?;
    let layout = left[0].dir.parent().map(|parent| parent.join(LAYOUT)).filter(|layout| layout.is_file());
    if let Some(layout) = &layout {
        let text = std::fs::read(layout).with_context(|| layout.display().to_string())?;
        write_file(&workspace.output().join(LAYOUT), &text)?;
    }
    workspace.finish(&args.into)?;
    print::line(&told(&left, &sources, pods));
    describe(&repairs).iter().for_each(|line| print::line(line));
    let into = args.into.display();
    print::line(&match layout {
        Some(_) => format!("\nNext: `kassa up --data {}`", kassa_contract::shell::path(&args.into)),
        None => format!("\nNext: start each pod on its directory in {into}"),
    });
    Ok(Exit::Done)
}

/// Checks that the directories belong to one cluster and one history, and that no pod appears twice.
fn check(left: &[StoppedPod]) -> anyhow::Result<()> {
    for (n, one) in left.iter().enumerate() {
        for other in &left[n + 1..] {
            let (a, b) = (one.dir.display(), other.dir.display());
            let cluster = |left: &StoppedPod| left.identity.formed.as_ref().map(|formed| formed.cluster);
            if cluster(one) != cluster(other) {
                return Err(fail::usage(format!("{a} and {b} are of different clusters")).into());
            }
            let (pod, its) = (one.identity.pod, other.identity.pod);
            if pod == its {
                return Err(fail::usage(format!("{a} and {b} are both of {pod}\nname the newer one")).into());
            }
            let stopped = |pod| Speaker { pod, takes_part: false };
            let conflict = one.node.timelines().conflict(stopped(pod), other.node.timelines(), stopped(its));
            if let Some(Conflict::Forked(disk)) = conflict {
                return Err(fail::usage(format!(
                    "{a} and {b} are of two histories: one of them went on from an older copy of the disk of {disk}\n\
                     name the directories of the history that is to be kept"
                ))
                .into());
            }
        }
    }
    Ok(())
}

/// For each shard, the index of the directory that has the newest copy.
fn sources(left: &[StoppedPod]) -> anyhow::Result<BTreeMap<Shard, usize>> {
    let mut sources = BTreeMap::new();
    for (shard, pods) in left[0].node.shards().placement() {
        let newest = (0..left.len()).filter_map(|at| Some((left[at].node.shards().newest(shard)?, at))).max();
        let Some((_, at)) = newest else {
            let pods: Vec<String> = pods.iter().map(PodId::to_string).collect();
            return Err(fail::impossible(format!(
                "no copy of {shard} is left: it was on {}\nname the directory of one of them too",
                pods.join(", ")
            ))
            .into());
        };
        sources.insert(shard, at);
    }
    Ok(sources)
}

/// Merges the carts of all directories into each shard's source, because an edit of a cart may have reached only one disk.
fn merge_orders(left: &mut [StoppedPod], sources: &BTreeMap<Shard, usize>) {
    for (shard, &source) in sources.iter().filter(|(shard, _)| shard.module == Module::Order) {
        for other in (0..left.len()).filter(|other| *other != source) {
            let sets = left[other].node.shards_mut().orders(shard.no);
            left[source].node.shards_mut().merge_orders(shard.no, sets);
        }
    }
}

/// Every pod that the cluster ever had gets a new disk, whether its old one is good or not.
fn new_disks(left: &[StoppedPod]) -> BTreeMap<PodId, Replacement> {
    let known = |pod: PodId| {
        left.iter().filter_map(move |left| left.node.replaced_disks().get(&pod)).map(|known| known.count)
    };
    let came = left.iter().flat_map(|left| left.node.replaced_disks().keys());
    let pods = left[0].config.peers.keys().chain(came);
    let new = |&pod: &PodId| {
        let count = known(pod).max().unwrap_or_default() + 1;
        (pod, Replacement { disk: DiskId(rand::random()), count })
    };
    pods.map(new).collect()
}

/// Copies each shard to its new pods in `data`, settles the books there, and gives the pods their identities.
fn write(data: &Path, left: &[StoppedPod], sources: &BTreeMap<Shard, usize>) -> anyhow::Result<Repairs> {
    let (placement, replaced) = (left[0].node.shards().placement(), new_disks(left));
    let pods = placement[&Shard::CLUSTER].iter().map(|&pod| Ok((pod, NewPod::create(data, pod)?)));
    let disks = Disks::new(placement.clone(), pods.collect::<anyhow::Result<_>>()?);
    let failed = |error| fail::impossible(format!("{error}\nnothing is recovered"));
    for (&shard, pods) in &placement {
        for page in left[sources[&shard]].node.shards().export(shard, pods, &replaced) {
            let changes = page.into_iter().map(|(key, value)| (key, Some(value))).collect();
            disks.write(shard, changes).map_err(failed)?;
        }
    }
    let plan = Plan {
        shards: u16::try_from(placement.keys().filter(|shard| shard.module == Module::Stock).count())?,
        level: left.iter().map(|left| left.node.level()).max().unwrap_or_default(),
        now: clock::wall(),
        memory_bytes: MEMORY_BYTES,
    };
    let repairs = recovery::settle(&disks, plan).map_err(failed)?;

    let identity = &left[0].identity;
    let level = left.iter().map(|left| left.identity.level).max().unwrap_or_default();
    let formed =
        identity.formed.as_ref().map(|formed| Formed { replaced: replaced.clone(), ..formed.clone() });
    for (pod, new) in disks.into_pods() {
        let (disk, fixed, formed) = (replaced[&pod].disk, identity.fixed.clone(), formed.clone());
        new.finish(&Identity { pod, disk, fixed, formed, level })?;
    }
    Ok(repairs)
}

/// Where what came from, and what nobody has any more.
fn told(left: &[StoppedPod], sources: &BTreeMap<Shard, usize>, pods: &[PodId]) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(["directory", "pod", "payment and order shards", "stock shards"]);
    for (at, left) in left.iter().enumerate() {
        let of = |module| {
            sources.iter().filter(|(shard, source)| shard.module == module && **source == at).count()
        };
        let (payment, stock) = (of(Module::Payment), of(Module::Stock));
        table.add_row([
            left.dir.display().to_string(),
            left.identity.pod.0.to_string(),
            payment.to_string(),
            stock.to_string(),
        ]);
    }
    let missing = pods.iter().filter(|pod| left.iter().all(|left| left.identity.pod != **pod));
    let missing: Vec<String> = missing.map(PodId::to_string).collect();
    let lost = if missing.is_empty() {
        "Nothing is missing but what none of the directories holds.".to_owned()
    } else {
        format!(
            "What may be missing: whatever only {} had, such as the last sales before the pods above were stopped, and all \
             that was done while they were.",
            missing.join(" and ")
        )
    };
    format!("{table}\n\n{lost}")
}

/// What the recovery has changed in the books, as lines. There are none if stock and payment agreed.
fn describe(repairs: &Repairs) -> Vec<String> {
    let Repairs { completed, oversold, uncovered, held, trimmed } = repairs;
    let mut lines = Vec::new();
    if *completed > 0 {
        lines.push(format!("\nStock has made {completed} entries for decisions of payment that it lacked."));
    }
    if let Some(time) = trimmed {
        lines.push(format!(
            "\nA copy of stock is older than {}, and payment's entries before that time are trimmed. So stock may lack sales, \
             and offer their units again: count all items before you sell.",
            shapes::time(*time)
        ));
    }
    let mut list = |title: &str, rows: Vec<String>| {
        lines.extend((!rows.is_empty()).then(|| format!("\n{title}")));
        lines.extend(rows);
    };
    list(
        "These units were paid for, and stock does not have them. Count these items:",
        oversold.iter().map(|(item, units)| format!("  item \"{}\": {units}", escape(&item.0))).collect(),
    );
    let hold = |Uncovered { order, item }: &Uncovered| {
        let [customer, id, item] = [&order.customer.0, &order.id.0, &item.0].map(|id| escape(id));
        format!("  order \"{id}\" of customer \"{customer}\": too few units of item \"{item}\"")
    };
    list(
        "Stock cannot cover these holds, so they have expired. Your provider may have taken their money:",
        uncovered.iter().map(hold).collect(),
    );
    list(
        "The held units of these items differed from their open holds. An order that is lost may have been paid for:",
        held.iter()
            .map(|(item, (before, after))| {
                format!("  item \"{}\": {before} were held, and {after} are now", escape(&item.0))
            })
            .collect(),
    );
    if !lines.is_empty() {
        lines.push(
            "\nOnce the cluster runs, `kassa audit` names the items whose entries differ from payment's."
                .to_owned(),
        );
    }
    lines
}
