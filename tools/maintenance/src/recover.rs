//! Forced recovery: restarts a cluster that has lost most of its disks, from the newest replica of each shard that survives.
//!
//! The new directories belong to the same cluster, but have new disk ids. So an old disk that comes back is refused.
//! [`kassa_books::recovery`] makes stock agree with payment.

use crate::data::new_cluster::Disks;
use crate::data::stopped::StoppedPod;
use crate::data::workspace::{Workspace, write_file};
use crate::data::{self, LAYOUT, MEMORY_BYTES, RESTORED};
use anyhow::Context;
use kassa_books::backup::restore::Tables;
use kassa_books::recovery::{self, Plan, Repairs};
use kassa_fabric::formed::Formed;
use kassa_fabric::identity::Identity;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{DiskId, Module, PodId, Replacement, Shard};
use kassa_protocols::timeline::{Conflict, Speaker};
use kassa_runtime::clock;
use kassa_terminal::fail;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The directories that a recovery has used, and the repairs that it has made.
pub struct Summary {
    /// The directories that were read, each with its pod.
    pub dirs: Vec<(PathBuf, PodId)>,
    /// For each shard, the index in `dirs` of the copy that was taken.
    pub sources: BTreeMap<Shard, usize>,
    /// The cluster's pods whose directories were not given.
    pub missing: Vec<PodId>,
    pub repairs: Repairs,
}

/// A log whose last records a recovery has ignored.
pub struct TruncatedLog {
    /// The pod's directory.
    pub dir: PathBuf,
    pub replayed_records: usize,
    /// The records from the first broken one on. More may be lost without a trace.
    pub dropped_records: u64,
}

/// Reads the pods in `dirs`, and writes a new directory for each pod of the cluster below `into`.
///
/// # Errors
/// If a directory cannot be used, the directories do not belong together, or no copy of a shard is left.
pub fn run(dirs: &[PathBuf], into: &Path) -> anyhow::Result<Summary> {
    recover(dirs, into, StoppedPod::read_checked)
}

/// Like [`run`], but ends each log before its first broken record, where [`run`] would refuse the directory.
///
/// # Errors
/// As for [`run`].
pub fn run_truncating_logs(dirs: &[PathBuf], into: &Path) -> anyhow::Result<(Summary, Vec<TruncatedLog>)> {
    let mut truncated = Vec::new();
    let summary = recover(dirs, into, |dir, copies| {
        let (pod, log) = StoppedPod::salvage(dir, copies)?;
        if log.dropped > 0 {
            truncated.push(TruncatedLog {
                dir: dir.to_owned(),
                replayed_records: log.records.len(),
                dropped_records: log.dropped,
            });
        }
        Ok(pod)
    })?;
    Ok((summary, truncated))
}

fn recover(
    dirs: &[PathBuf],
    into: &Path,
    mut read_pod: impl FnMut(&Path, &Path) -> anyhow::Result<StoppedPod>,
) -> anyhow::Result<Summary> {
    let dirs = data::all_pods(dirs)?;
    let workspace = Workspace::beside(into, &dirs)?;
    let read = dirs.iter().map(|dir| read_pod(dir, &workspace.copies()));
    let mut left: Vec<StoppedPod> = read.collect::<anyhow::Result<_>>()?;
    check(&left)?;
    // Put the directory with the newest placement first. The others may date from before the cluster was scaled.
    left.sort_by_key(|pod| Reverse(pod.node.shards().newest(Shard::CLUSTER)));
    let sources = sources(&left)?;
    merge_carts(&mut left, &sources);
    let pods = &left[0].node.shards().placement()[&Shard::CLUSTER];
    let repairs = write(&workspace, &left, &sources)?;
    copy_files_of_up(&left, &workspace)?;
    workspace.finish(into)?;
    let dirs: Vec<_> = left.iter().map(|left| (left.dir.clone(), left.identity.pod)).collect();
    let missing = pods.iter().copied().filter(|pod| dirs.iter().all(|(_, given)| given != pod)).collect();
    Ok(Summary { dirs, sources, missing, repairs })
}

/// If the pods are of `kassa up`, copies the files in which that command finds the cluster's size and settings.
fn copy_files_of_up(left: &[StoppedPod], workspace: &Workspace) -> anyhow::Result<()> {
    let mut parents = left.iter().filter_map(|pod| pod.dir.parent());
    let Some(data) = parents.find(|parent| parent.join(LAYOUT).is_file()) else { return Ok(()) };
    for name in [LAYOUT, RESTORED] {
        let file = data.join(name);
        if file.exists() {
            let text = std::fs::read(&file).with_context(|| file.display().to_string())?;
            write_file(&workspace.output().join(name), &text)?;
        }
    }
    Ok(())
}

/// Checks that the directories belong to one cluster, and that no pod appears twice. Also refuses directories whose data has
/// diverged because a pod once ran on an old copy of its disk.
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

/// For each cart shard, merges the carts of all other directories into the copy that `sources` has chosen. An edit of a cart
/// may have reached only one disk.
fn merge_carts(left: &mut [StoppedPod], sources: &BTreeMap<Shard, usize>) {
    for (shard, &source) in sources.iter().filter(|(shard, _)| shard.module == Module::Order) {
        for other in (0..left.len()).filter(|other| *other != source) {
            let sets = left[other].node.shards_mut().orders(shard.no);
            left[source].node.shards_mut().merge_orders(shard.no, sets);
        }
    }
}

/// Draws a new disk id for every pod that the cluster ever had, even if the pod's old disk has survived.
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
    pods.map(new).collect_tree()
}

/// Copies each shard to its new pods in the workspace, repairs stock there so that it agrees with payment, and writes each pod's
/// file `identity`.
fn write(
    workspace: &Workspace,
    left: &[StoppedPod],
    sources: &BTreeMap<Shard, usize>,
) -> anyhow::Result<Repairs> {
    let (placement, replaced) = (left[0].node.shards().placement(), new_disks(left));
    let disks = Disks::create(placement.clone(), &placement[&Shard::CLUSTER], workspace)?;
    let failed = |error| fail::impossible(format!("{error}\nnothing is recovered"));
    for (&shard, pods) in &placement {
        for page in left[sources[&shard]].node.shards().export_pages(shard, pods, &replaced) {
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
    for (pod, new) in disks.into_pods()? {
        let (disk, fixed, formed) = (replaced[&pod].disk, identity.fixed.clone(), formed.clone());
        new.finish(&Identity { pod, disk, fixed, formed, level })?;
    }
    Ok(repairs)
}
