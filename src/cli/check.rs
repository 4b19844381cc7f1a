//! `kassa check`: looks for damage in the data directories of stopped pods, and lists their stores. Changes no file there.

use clap::Args;
use comfy_table::{Table, presets};
use kassa_fabric::formed::ClusterId;
use kassa_fabric::identity::Identity;
use kassa_maintenance::data::stopped::StoppedPod;
use kassa_maintenance::data::{self, IDENTITY, LAYOUT};
use kassa_node::log::{POSITION, STORES, Written, position_of};
use kassa_node::timelines;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::timeline::{Conflict, Speaker, Timelines};
use kassa_runtime::stores::{JOURNAL, NAMES, number};
use kassa_server::release::{self, OtherRelease};
use kassa_storage::{Log, Report};
use kassa_terminal::exit::say;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa check kassa-data/pod-1
  kassa check kassa-data/pod-0 backup/pod-1 backup/pod-2      could these pods run together?

A whole data directory of `kassa up` works too: all of its pods are checked. The pods must not be
running. With several pods, the command also finds a directory that is an outdated copy. With a whole cluster's
directory, it checks that each shard has a copy there. The exit code is 1 if something is damaged, outdated or missing.
The directories may be read-only: working copies go to TMPDIR, or else to /dev/shm.
Next: `kassa up` starts the cluster again. A damaged pod refuses to start, and the others keep selling.")]
pub struct CheckArgs {
    /// The data directories of pods, or a directory that holds several of them
    #[arg(required = true)]
    pub dir: Vec<PathBuf>,
}

/// Checks every store of the given pods, and prints a table of the results.
///
/// # Errors
/// If a directory holds no pod or is in use, or if its files cannot be read.
pub fn run(args: &CheckArgs) -> anyhow::Result<Exit> {
    let mut exit = Exit::Done;
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(["store", "state", "shards", "records", "bytes", "journals", "table files"]);
    let (mut faults, mut known) = (Vec::new(), Vec::new());
    let mut clusters: BTreeMap<ClusterId, Vec<PathBuf>> = BTreeMap::new();
    let pods = data::all_pods(&args.dir)?;
    for pod in &pods {
        if let Err(old @ OtherRelease::E732328(_)) = release::require_current(pod) {
            return Err(fail::impossible(old.to_string()).into());
        }
    }
    for pod in pods {
        let identity = match identity(&pod) {
            Ok((identity, line)) => {
                print::line(&line);
                Some(identity)
            }
            Err(fault) => {
                faults.push(fault);
                None
            }
        };
        let reports = stores(&pod, &mut table, &mut faults)?;
        if let Some(identity) = identity.filter(|_| reports.len() == NAMES.len()) {
            if let Some(formed) = &identity.formed {
                clusters.entry(formed.cluster).or_default().push(pod.clone());
            }
            match past(&identity, reports) {
                Ok(past) => known.push((pod, identity.pod, past)),
                Err(fault) => faults.push(format!("{}: {fault}", pod.display())),
            }
        }
    }
    for (n, one) in known.iter().enumerate() {
        faults.extend(known[n + 1..].iter().filter_map(|other| conflict(one, other)));
    }
    print::line(&table.to_string());
    if faults.is_empty() && args.dir.iter().any(|dir| is_whole_cluster(dir)) {
        for pods in clusters.values() {
            faults.extend(missing_shards(pods)?);
        }
    }
    for fault in &faults {
        say(fault);
        exit = Exit::Wrong;
    }
    Ok(exit)
}

/// Checks the stores of a pod, and adds a row to `table` for each. Returns the reports of the undamaged stores.
fn stores(
    pod: &Path,
    table: &mut Table,
    faults: &mut Vec<String>,
) -> anyhow::Result<Vec<(&'static str, Report)>> {
    let mut reports = Vec::new();
    for name in NAMES {
        let dir = pod.join(name);
        let checked = if name == JOURNAL {
            Log::check(&dir)
        } else {
            kassa_storage::check_and_read(&dir, number(timelines::SHARD), &[POSITION, timelines::KEY])
        };
        match checked {
            Ok(report) => {
                table.add_row(row(&dir, &report));
                reports.push((name, report));
            }
            Err(error) if error.is_damage() => {
                table.add_row([dir.display().to_string(), "DAMAGED".to_owned()]);
                faults.push(error.to_string());
            }
            Err(error) => return Err(fail::impossible(error.to_string()).into()),
        }
    }
    Ok(reports)
}

/// Whether the directory is that of a cluster, and not of one of its pods.
fn is_whole_cluster(dir: &Path) -> bool {
    !data::is_pod(dir) && (dir.join(LAYOUT).exists() || data::pods_in(dir).is_ok_and(|pods| pods.len() > 1))
}

/// Returns a message if some shard has no copy in `dirs`, which are pods of one cluster. Prints a warning if some shard has only a
/// minority of its copies there.
fn missing_shards(dirs: &[PathBuf]) -> anyhow::Result<Option<String>> {
    // Read the pods one after the other, so that only one is in memory at a time.
    let (mut copies, mut plans) = (BTreeMap::<Shard, usize>::new(), Vec::new());
    for dir in dirs {
        let StoppedPod { node, .. } = &StoppedPod::read(dir)?;
        let placement = node.shards().placement();
        for shard in placement.keys().filter(|shard| node.shards().newest(**shard).is_some()) {
            *copies.entry(*shard).or_default() += 1;
        }
        plans.push((Reverse(node.shards().newest(Shard::CLUSTER)), placement));
    }
    let Some((_, mut placement)) = plans.into_iter().min() else { return Ok(None) };
    // Count only payment and stock: carts are on the same pods as payment, and every pod has the cluster group.
    placement.retain(|shard, _| matches!(shard.module, Module::Payment | Module::Stock));
    let copies = |shard: &Shard| copies.get(shard).copied().unwrap_or_default();
    let (all, missing): (usize, Vec<_>) =
        (placement.len(), placement.iter().filter(|(it, _)| copies(it) == 0).collect());
    if let Some((shard, pods)) = missing.first() {
        let pods: Vec<String> = pods.iter().map(PodId::to_string).collect();
        return Ok(Some(format!(
            "{} of {all} shards have no copy here, such as {shard}, which was on {}: put the directory of one of these pods back",
            missing.len(),
            pods.join(", ")
        )));
    }
    let stuck = placement.iter().filter(|(shard, pods)| copies(shard) <= pods.len() / 2).count();
    if stuck > 0 {
        print::line(&format!(
            "{stuck} of {all} shards have no majority of their copies here: without the other pods, only `kassa recover` starts the cluster"
        ));
    }
    Ok(None)
}

/// Reads this pod's record of how far each pod's disk has been written. Fails if the pod's stores do not match each other.
fn past(identity: &Identity, reports: Vec<(&str, Report)>) -> Result<Timelines, String> {
    let (mut stored, mut newest, mut written) = (None, None, Written::default());
    for (name, Report { last, wanted, .. }) in reports {
        let Some(place) = STORES.iter().position(|store| store.name() == name) else {
            newest = last;
            continue;
        };
        let [position, timelines] = wanted.try_into().expect("as many as were asked for");
        written[place] = position_of(position);
        stored = stored.or(timelines);
    }
    match timelines::of_disk(identity.pod, identity.disk, stored, newest, written) {
        Ok((known, true)) => Ok(known),
        Ok((_, false)) => {
            Err("its stores are of different moments, as if they had been copied while the pod ran".into())
        }
        Err(error) => Err(error.to_string()),
    }
}

/// The reason why pods with these two directories would refuse to connect to each other, if there is one.
fn conflict(one: &(PathBuf, PodId, Timelines), other: &(PathBuf, PodId, Timelines)) -> Option<String> {
    let (a, b) = (one.0.display(), other.0.display());
    let stopped = |pod| Speaker { pod, takes_part: false };
    Some(match one.2.conflict(stopped(one.1), &other.2, stopped(other.1))? {
        Conflict::Older(pod) if pod == one.1 => {
            format!("{a} is older than {b} knows it to be: its pod would be refused")
        }
        Conflict::Older(_) => format!("{b} is older than {a} knows it to be: its pod would be refused"),
        Conflict::Superseded(pod) | Conflict::Forked(pod) => format!(
            "{a} and {b} are of two histories: one of them went on from an older copy of the disk of {pod}"
        ),
    })
}

/// Reads the directory's identity file. Returns the identity, and a line for the user that names the pod, disk and cluster.
fn identity(pod: &Path) -> Result<(Identity, String), String> {
    let identity = Identity::read(pod).map_err(|error| error.to_string())?;
    let identity = identity.ok_or_else(|| format!("{} is missing", pod.join(IDENTITY).display()))?;
    let cluster = identity.formed.as_ref().map_or_else(
        || "of a cluster that has not formed yet".to_owned(),
        |formed| format!("cluster {}", formed.cluster),
    );
    let line = format!("{}: pod {}, disk {}, {cluster}", pod.display(), identity.pod.0, identity.disk);
    Ok((identity, line))
}

fn row(dir: &Path, report: &Report) -> Vec<String> {
    let state = match report.torn_bytes {
        0 => "whole".to_owned(),
        torn => format!("whole, {torn} torn bytes at the end to be cut"),
    };
    let records: u64 = report.shards.values().map(|shard| shard.records).sum();
    let bytes: u64 = report.shards.values().map(|shard| shard.bytes).sum();
    vec![
        dir.display().to_string(),
        state,
        report.shards.len().to_string(),
        records.to_string(),
        bytes.to_string(),
        report.journals.to_string(),
        format!("{} ({} bytes)", report.table_files, report.table_file_bytes),
    ]
}
