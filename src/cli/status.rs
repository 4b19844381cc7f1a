//! `kassa status`: lists the cluster's problems, and shows which pods hold and lead the shards.
//!
//! [`survey`] asks the pods, [`verdict`] finds problems, [`tables`] formats the answers, and [`moves`] describes moving shards.
//! [`stall`] shows the problems to commands that wait.

mod moves;
pub mod stall;
mod survey;
mod tables;
mod verdict;

use anyhow::Context;
use clap::Args;
use kassa_client::operate::Cluster;
use kassa_contract::status::{ShardStatus, Status};
use kassa_runtime::clock::wall_us;
use kassa_server::loss;
use kassa_server::operator::builds::Builds;
use kassa_server::operator::findings::{of_lookups, zones};
use kassa_server::operator::report::{planner, shards_down};
use kassa_terminal::fail::Exit;
use kassa_terminal::print;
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
Next: the log of a pod is kassa-data/pod-N/log; `kassa audit` checks the books.
Exit codes: 0 all is well, 1 something is not, 3 no cluster there, or no pod gives its status.")]
pub struct StatusArgs {
    #[command(flatten)]
    cluster: Cluster,
    /// Show a row for each shard, instead of each module
    #[arg(long)]
    pub shards: bool,
    /// Refresh the status every second
    #[arg(long, conflicts_with = "json")]
    pub watch: bool,
    /// Print the status as JSON
    #[arg(long)]
    pub json: bool,
}

/// How many shards of one module a pod holds, and how many of them it leads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
struct Holds {
    shards: usize,
    leads: usize,
}

/// The modules that can be limited to some of the pods. Carts are not listed, since they are on the same pods as payment.
const MODULES: [&str; 2] = ["payment", "stock"];

fn holds(status: &Status) -> BTreeMap<&'static str, Holds> {
    let of = |module| {
        let held = status.shards.iter().filter(|shard| shard.module == module);
        let leads = held.clone().filter(|shard| shard.leader == Some(status.pod)).count();
        (module, Holds { shards: held.count(), leads })
    };
    MODULES.map(of).into()
}

/// Asks the pods for their status, and prints it.
///
/// # Errors
/// If no pod answers.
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
    // A shard's own list of replicas lacks those on a lost disk, which a refill brings back.
    let replicas = planner(&statuses).and_then(|planner| planner.plan.replicas());
    parts.extend(replicas.and_then(loss::warning).map(str::to_owned));
    let warnings = of_lookups(&statuses).into_iter().chain(zones::findings(&statuses));
    let warnings = warnings.map(|finding| finding.what).chain(survey.ledger_ahead.clone());
    parts.extend(warnings.map(|what| format!("warning: {what}")));
    parts.extend(Builds::of(&statuses).lines());
    parts.extend(zones::layout(&statuses));
    parts.extend(verdict::locks(&statuses));
    parts.extend(moves::left(&statuses));
    parts.extend(moves::too_wide(&statuses));
    parts.push(format!("\n{}", tables::pods(survey)));
    parts.push(format!(
        "\n{}",
        if each_shard { tables::shards(&shards) } else { tables::modules(&shards, &shards_down(&statuses)) }
    ));
    parts.join("\n")
}

/// The state of one shard, merged from the answers of all pods.
#[derive(Clone, Debug)]
struct Shard {
    /// The shard's status at the pod that has committed the most log entries.
    newest: ShardStatus,
    /// How many of the shard's replicas have not caught up with the leader.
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

#[cfg(test)]
mod tests {
    use super::survey::Asked;
    use super::*;
    use kassa_client::http::Broken;
    use kassa_client::status::NoStatus;
    use kassa_contract::level::Build;

    pub(super) fn shard(committed: u64, leader: Option<u8>, behind: bool) -> ShardStatus {
        ShardStatus {
            module: "stock".into(),
            shard: 0,
            replicas: vec![0, 1, 2],
            joint: None,
            leader,
            behind,
            ballot: "1.2.0".into(),
            applied: committed,
            committed,
            open: 2,
        }
    }

    pub(super) fn pod(pod: u8, shards: Vec<ShardStatus>) -> Status {
        let build = Build { version: "1.2.3".to_owned(), commit: "abc".to_owned(), ..Build::default() };
        Status { pod, shards, build, ..Status::default() }
    }

    /// A survey in which all `pods` have answered. With `silent`, one more address has failed with that error.
    pub(super) fn survey(pods: Vec<Status>, silent: Option<Broken>) -> Survey {
        let answering = pods.into_iter().map(|status| Asked { url: "http://x".into(), answer: Ok(status) });
        let silent = silent.map(|why| Asked { url: "http://y".into(), answer: Err(NoStatus::Silent(why)) });
        Survey { asked: answering.chain(silent).collect(), reports: Vec::new(), ledger_ahead: None }
    }

    #[test]
    fn a_shard_is_as_the_pod_says_that_knows_the_most() {
        let pods =
            [pod(0, vec![shard(9, None, true)]), pod(1, vec![shard(12, Some(2), false)]), pod(2, vec![])];
        let shards = newest(&pods.each_ref());
        let shard = &shards[&("stock".to_owned(), 0)];
        assert_eq!((shard.behind, shard.newest.leader, shard.newest.open), (1, Some(2), 2));
    }
}
