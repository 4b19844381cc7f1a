//! `kassa status`: whether all is well, what is wrong if it is not, and who leads and holds what.
//!
//! [`verdict`] judges, [`tables`] shows, and [`moves`] tells what is on its way between pods.

mod moves;
mod tables;
mod verdict;

use super::loss;
use super::operate::Cluster;
use crate::runtime::clock::wall_us;
use anyhow::Context;
use clap::Args;
use kassa_contract::fail::{self, Exit};
use kassa_contract::print;
use kassa_contract::status::{ShardStatus, Status};
use kassa_lab::http::Target;
use kassa_lab::status;
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;

const WATCH_EVERY: Duration = Duration::from_secs(1);
/// Empties a terminal, and begins at its top.
const CLEAR: &str = "\x1b[H\x1b[2J\x1b[3J";

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa status --watch             every second, until Ctrl-C
  kassa status --url http://127.0.0.1:8101 --shards

Without --url it asks every pod of the cluster in ./kassa-data. `--json` is for programs.
Next: the log of a pod is kassa-data/pod-N/log; `kassa verify` tests what the cluster holds.
Exit codes: 0 all is well, 1 something is not, 3 no cluster there.")]
pub struct StatusArgs {
    #[command(flatten)]
    cluster: Cluster,
    /// One row for every shard
    #[arg(long)]
    pub shards: bool,
    /// Show it again every second
    #[arg(long, conflicts_with = "json")]
    pub watch: bool,
    /// For programs
    #[arg(long)]
    pub json: bool,
}

/// One pod, or why it says nothing.
#[derive(Debug, Serialize)]
struct Seen {
    url: String,
    /// By module: how many shards it holds and leads.
    holds: BTreeMap<&'static str, Holds>,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<Status>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

/// What one pod has of a module.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
struct Holds {
    shards: usize,
    leads: usize,
}

/// The modules that may lie on some pods and not on others; orders lie where payment does.
const MODULES: [&str; 2] = ["payment", "stock"];

fn holds(status: &Status) -> BTreeMap<&'static str, Holds> {
    let of = |module| {
        let held = status.shards.iter().filter(|shard| shard.module == module);
        let leads = held.clone().filter(|shard| shard.leader == Some(status.pod)).count();
        (module, Holds { shards: held.count(), leads })
    };
    MODULES.map(of).into()
}

/// Asks and shows.
///
/// # Errors
/// Where no pod answers.
pub fn run(args: &StatusArgs) -> anyhow::Result<Exit> {
    let targets = args.cluster.pods()?;
    let runtime = super::runtime()?;
    loop {
        let seen = runtime.block_on(all(&targets))?;
        let problems = verdict::problems(&seen, wall_us() / 1_000_000);
        if args.watch {
            print::line(&format!("{CLEAR}{}", text(&seen, &problems, args.shards)));
            if print::is_closed() {
                return Ok(Exit::Done);
            }
            std::thread::sleep(WATCH_EVERY);
            continue;
        }
        if let [first, ..] = seen.as_slice()
            && seen.iter().all(|pod| pod.status.is_none())
        {
            return Err(fail::impossible(format!(
                "no cluster at {}: {}\nstart one with `kassa up`, or name a pod with --url",
                first.url,
                first.error.as_deref().unwrap_or("no answer")
            ))
            .into());
        }
        print::line(&if args.json {
            serde_json::to_string_pretty(&seen).context("cannot write JSON")?
        } else {
            text(&seen, &problems, args.shards)
        });
        return Ok(if problems.is_empty() { Exit::Done } else { Exit::Wrong });
    }
}

/// Every pod at once.
async fn all(targets: &[Target]) -> anyhow::Result<Vec<Seen>> {
    let asked: Vec<_> = targets.iter().cloned().map(|target| tokio::spawn(ask(target))).collect();
    let mut seen = Vec::new();
    for pod in asked {
        seen.push(pod.await.context("a task of `status` failed")?);
    }
    Ok(seen)
}

fn text(seen: &[Seen], problems: &[String], each_shard: bool) -> String {
    let shards = newest(seen);
    let mut parts = vec![verdict::shown(seen, &shards, problems)];
    parts.extend(copies(&shards).and_then(loss::warning).map(str::to_owned));
    parts.extend(verdict::locks(seen));
    parts.extend(moves::left(seen));
    parts.push(format!("\n{}", tables::pods(seen)));
    parts.push(format!("\n{}", if each_shard { tables::shards(&shards) } else { tables::modules(&shards) }));
    parts.join("\n")
}

async fn ask(target: Target) -> Seen {
    let (status, error) = match status::of(&target).await {
        Ok(status) => (Some(status), None),
        Err(error) => (None, Some(error)),
    };
    let holds = status.as_ref().map(holds).unwrap_or_default();
    Seen { url: target.url(), holds, status, error }
}

/// What is known of one shard over all pods that answered.
#[derive(Clone, Debug)]
struct Shard {
    /// As the pod saw it that knows the most.
    newest: ShardStatus,
    /// How many of its replicas have not caught up with their leader.
    behind: usize,
}

fn newest(seen: &[Seen]) -> BTreeMap<(String, u16), Shard> {
    let mut shards: BTreeMap<(String, u16), Shard> = BTreeMap::new();
    for shard in seen.iter().filter_map(|pod| pod.status.as_ref()).flat_map(|status| &status.shards) {
        let known = shards
            .entry((shard.module.clone(), shard.shard))
            .or_insert_with(|| Shard { newest: shard.clone(), behind: 0 });
        known.behind += usize::from(shard.behind);
        let knows_more = (shard.committed, shard.leader.is_some())
            > (known.newest.committed, known.newest.leader.is_some());
        let open = known.newest.open.max(shard.open);
        if knows_more {
            known.newest = shard.clone();
        }
        known.newest.open = open;
    }
    shards
}

/// How many copies there are of the shard that has the fewest.
fn copies(shards: &BTreeMap<(String, u16), Shard>) -> Option<usize> {
    let of_modules = shards.iter().filter(|((module, _), _)| MODULES.contains(&module.as_str()));
    of_modules.map(|(_, shard)| shard.newest.replicas.len()).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn shard(committed: u64, leader: Option<u8>, behind: bool) -> ShardStatus {
        ShardStatus {
            module: "stock".into(),
            shard: 0,
            replicas: vec![0, 1, 2],
            leader,
            behind,
            ballot: "1.2.0".into(),
            applied: committed,
            committed,
            open: 2,
        }
    }

    pub(super) fn seen(shards: Vec<ShardStatus>) -> Seen {
        let status = Status { shards, ..Status::default() };
        Seen { url: "http://x".into(), holds: holds(&status), status: Some(status), error: None }
    }

    #[test]
    fn a_shard_is_as_the_pod_says_that_knows_the_most() {
        let pods = [seen(vec![shard(9, None, true)]), seen(vec![shard(12, Some(2), false)]), seen(vec![])];
        let shards = newest(&pods);
        let shard = &shards[&("stock".to_owned(), 0)];
        assert_eq!((shard.behind, shard.newest.leader, shard.newest.open), (1, Some(2), 2));
        assert_eq!(copies(&shards), Some(3));
    }
}
