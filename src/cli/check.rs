//! `kassa check`: whether a pod's data directory is whole, and what is in it. Changes nothing there.

use crate::fabric::identity::Identity;
use crate::node::log::{POSITION, STORES, Written, position_of};
use crate::node::timelines;
use crate::runtime::stores::{JOURNAL, NAMES, number};
use clap::Args;
use comfy_table::{Table, presets};
use kassa_contract::exit::say;
use kassa_contract::fail::{self, Exit};
use kassa_contract::print;
use kassa_protocols::ids::PodId;
use kassa_protocols::timeline::{Conflict, Speaker, Timelines};
use kassa_storage::{Log, OpenError, Report};
use std::path::{Path, PathBuf};

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa check kassa-data/pod-1
  kassa check kassa-data/pod-0 backup/pod-1 backup/pod-2      would these go together?

A whole data directory of `kassa up` works too: all of its pods are checked. The pods must not be
running. Of several pods it says as well whose directory is older than the others know it to be. Exit code 1 if
something is damaged or old, and the message says what.
Next: `kassa up` starts the cluster again; a pod that is damaged refuses, and the others sell on.")]
pub struct CheckArgs {
    /// Directories of pods, or one that holds several
    #[arg(required = true)]
    pub dir: Vec<PathBuf>,
}

/// Checks and shows every store.
///
/// # Errors
/// Where there is no pod, it is in use, or its files cannot be read.
pub fn run(args: &CheckArgs) -> anyhow::Result<Exit> {
    let mut exit = Exit::Done;
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(["store", "state", "shards", "records", "bytes", "journals", "table files"]);
    let (mut faults, mut known) = (Vec::new(), Vec::new());
    let dirs: Vec<Vec<PathBuf>> = args.dir.iter().map(|dir| pods(dir)).collect::<anyhow::Result<_>>()?;
    for pod in dirs.into_iter().flatten() {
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
                Err(error) => {
                    if !is_damage(&error) {
                        return Err(fail::impossible(error.to_string()).into());
                    }
                    table.add_row([dir.display().to_string(), "DAMAGED".to_owned()]);
                    faults.push(error.to_string());
                }
            }
        }
        if let Some(identity) = identity.filter(|_| reports.len() == NAMES.len()) {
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
    for fault in &faults {
        say(fault);
        exit = Exit::Wrong;
    }
    Ok(exit)
}

const IDENTITY: &str = "identity";

/// What a disk knows of all disks.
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

/// Why two pods with these directories would not talk.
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

/// Which pod of which cluster the directory is, or what is wrong with that.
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

/// The directory itself if it is a pod's, else the pods in it.
///
/// # Errors
/// Where there is no pod.
pub fn pods(dir: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let is_pod = |dir: &Path| dir.join(IDENTITY).exists() || NAMES.iter().any(|name| dir.join(name).exists());
    if is_pod(dir) {
        return Ok(vec![dir.to_owned()]);
    }
    let entries = std::fs::read_dir(dir)
        .map_err(|error| fail::impossible(format!("{} cannot be read: {error}", dir.display())))?;
    let mut pods: Vec<PathBuf> =
        entries.flatten().map(|entry| entry.path()).filter(|path| is_pod(path)).collect();
    pods.sort();
    if pods.is_empty() {
        return Err(fail::impossible(format!(
            "{} holds no pod\nname a directory such as kassa-data/pod-0",
            dir.display()
        ))
        .into());
    }
    Ok(pods)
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

/// Whether the data is to blame, and not the way in which it was asked for.
const fn is_damage(error: &OpenError) -> bool {
    matches!(error, OpenError::Damaged(_) | OpenError::Missing { .. })
        || matches!(error, OpenError::Database { .. } | OpenError::Read { .. })
}
