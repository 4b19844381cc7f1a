//! `kassa status`: whether all is well, what is wrong if it is not, and who leads and holds what.
//!
//! [`survey`] asks, [`verdict`] judges, [`tables`] shows, and [`moves`] tells what is on its way between pods.

mod moves;
mod survey;
mod tables;
mod verdict;

use anyhow::Context;
use clap::Args;
use kassa_client::operate::Cluster;
use kassa_contract::fail::Exit;
use kassa_contract::print;
use kassa_contract::status::{ShardStatus, Status};
use kassa_runtime::clock::wall_us;
use kassa_server::loss;
use kassa_server::operator::builds::Builds;
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;
use survey::Survey;

const WATCH_EVERY: Duration = Duration::from_secs(1);

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa status --watch             every second, until Ctrl-C
  kassa status --url http://127.0.0.1:8101 --shards

Without --url it asks the cluster in ./kassa-data. One --url is enough: that pod asks the others. `--json` is for programs.
Next: the log of a pod is kassa-data/pod-N/log; `kassa verify` tests what the cluster holds.
Exit codes: 0 all is well, 1 something is not, 3 no cluster there, or no pod tells.")]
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
    let runtime = kassa_client::runtime()?;
    loop {
        let survey = runtime.block_on(Survey::take(&targets));
        let problems = verdict::problems(&survey, wall_us() / 1_000_000);
        if args.watch {
            print::screen(&text(&survey, &problems, args.shards));
            if print::is_closed() {
                return Ok(Exit::Done);
            }
            std::thread::sleep(WATCH_EVERY);
            continue;
        }
        survey.require_answer()?;
        print::line(&if args.json {
            serde_json::to_string_pretty(&survey.entries()).context("cannot write JSON")?
        } else {
            text(&survey, &problems, args.shards)
        });
        return Ok(if problems.is_empty() { Exit::Done } else { Exit::Wrong });
    }
}

fn text(survey: &Survey, problems: &[String], each_shard: bool) -> String {
    let statuses = survey.statuses();
    let shards = newest(&statuses);
    let mut parts = vec![verdict::shown(survey, &shards, problems)];
    parts.extend(copies(&shards).and_then(loss::warning).map(str::to_owned));
    parts.extend(Builds::of(&statuses).lines());
    parts.extend(verdict::locks(&statuses));
    parts.extend(moves::left(&statuses));
    parts.extend(moves::too_wide(&statuses));
    parts.push(format!("\n{}", tables::pods(survey)));
    parts.push(format!("\n{}", if each_shard { tables::shards(&shards) } else { tables::modules(&shards) }));
    parts.join("\n")
}

/// What is known of one shard over all pods that answered.
#[derive(Clone, Debug)]
struct Shard {
    /// As the pod saw it that knows the most.
    newest: ShardStatus,
    /// How many of its replicas have not caught up with their leader.
    behind: usize,
}

fn newest(statuses: &[&Status]) -> BTreeMap<(String, u16), Shard> {
    let mut shards: BTreeMap<(String, u16), Shard> = BTreeMap::new();
    for shard in statuses.iter().flat_map(|status| &status.shards) {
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
    use super::survey::Asked;
    use super::*;
    use kassa_client::http::Broken;
    use kassa_client::status::NoStatus;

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

    pub(super) fn pod(pod: u8, shards: Vec<ShardStatus>) -> Status {
        Status { pod, shards, ..Status::default() }
    }

    /// Of these pods, each at an address of its own, and of one more address if it has a `silent` reason.
    pub(super) fn survey(pods: Vec<Status>, silent: Option<Broken>) -> Survey {
        let answering = pods.into_iter().map(|status| Asked { url: "http://x".into(), answer: Ok(status) });
        let silent = silent.map(|why| Asked { url: "http://y".into(), answer: Err(NoStatus::Silent(why)) });
        Survey { asked: answering.chain(silent).collect(), reports: Vec::new() }
    }

    #[test]
    fn a_shard_is_as_the_pod_says_that_knows_the_most() {
        let pods =
            [pod(0, vec![shard(9, None, true)]), pod(1, vec![shard(12, Some(2), false)]), pod(2, vec![])];
        let shards = newest(&pods.each_ref());
        let shard = &shards[&("stock".to_owned(), 0)];
        assert_eq!((shard.behind, shard.newest.leader, shard.newest.open), (1, Some(2), 2));
        assert_eq!(copies(&shards), Some(3));
    }
}
