//! `kassa replace`: tells the cluster that a pod's disk is lost, so that the other pods refill a new one.
//!
//! The pod must already be running with an empty directory. Its log and its `/readyz` then say that it is waiting. Any other pod
//! accepts the command, which shows the progress of the refill. The refill continues if the command is interrupted.

use super::status::stall::{self, Stall};
use anyhow::Context;
use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use kassa_client::Target;
use kassa_client::operate::{self, Cluster, LOOK_EVERY};
use kassa_contract::request::NotReplaced;
use kassa_contract::status::{Refill, Status};
use kassa_protocols::ids::PodId;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa replace --pod 2 --url http://127.0.0.1:8100

First start pod 2 with an empty data directory; its log says when it waits (`kassa up` starts it by itself).
--url names another pod than that one. Without --url the pods of the cluster in ./kassa-data are asked.
Next: `kassa status`, `kassa audit`.
Exit codes: 0 refilled, 2 no such pod, 3 refused, no cluster there, or not refilled in time.")]
pub struct ReplaceArgs {
    /// The pod whose disk is lost
    #[arg(long, value_name = "N")]
    pub pod: u8,
    #[command(flatten)]
    cluster: Cluster,
    /// Stop waiting after this many seconds; the refill continues
    #[arg(long, value_name = "SECONDS", default_value_t = 3600)]
    pub seconds: u64,
    /// Print the result as JSON
    #[arg(long)]
    pub json: bool,
}

/// The output of `--json`.
#[derive(Debug, Serialize)]
struct Told<'a> {
    pod: u8,
    disk: &'a str,
    replaced: u32,
    whole: bool,
    refill: Option<Refill>,
    seconds: f64,
}

/// The cluster's answer: the pod's new disk, and how many disks the pod has lost.
#[derive(Deserialize)]
struct NewDisk {
    disk: String,
    replaced: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ended {
    Whole(Option<Refill>),
    /// A scale-down has removed the pod, before or during the refill.
    HasLeft,
}

/// Asks the cluster to replace the pod's disk, and waits until the new disk is refilled.
///
/// # Errors
/// If the cluster refuses, no cluster answers, or the refill does not finish in time.
pub fn run(args: &ReplaceArgs) -> anyhow::Result<Exit> {
    let targets = args.cluster.pods()?;
    let runtime = kassa_client::runtime()?;
    runtime.block_on(async {
        let began = Instant::now();
        let answer = operate::tell(&targets, &format!("/replace/{}", args.pod)).await?;
        let new: NewDisk = serde_json::from_str(&answer).context("the answer names no disk")?;
        let ended = watch(args, &targets, &new, began).await?;
        let (pod, seconds) = (args.pod, began.elapsed().as_secs_f64());
        let refill = match ended {
            Ended::Whole(refill) => refill,
            Ended::HasLeft => None,
        };
        print::line(&if args.json {
            let told = Told { pod, disk: &new.disk, replaced: new.replaced, whole: true, refill, seconds };
            serde_json::to_string(&told).context("cannot write JSON")?
        } else if ended == Ended::HasLeft {
            format!("pod {pod} has left the cluster, and needs no refill")
        } else {
            let got = refill.map_or_else(String::new, |refill| format!(": {}", received(&refill)));
            format!("pod {pod} is whole again after {seconds:.1} s{got}")
        });
        Ok(Exit::Done)
    })
}

/// Shows the progress of the refill, until it has ended or can never end.
async fn watch(
    args: &ReplaceArgs,
    targets: &[Target],
    new: &NewDisk,
    began: Instant,
) -> anyhow::Result<Ended> {
    let (pod, bar) = (args.pod, if args.json { ProgressBar::hidden() } else { bar(args.pod) });
    let mut stall = Stall::new(Instant::now());
    while began.elapsed() < Duration::from_secs(args.seconds) {
        if let Ok(Some(status)) = operate::planner(targets).await {
            if let Some(refill) = status.disks.iter().find(|it| it.disk == new.disk).and_then(|it| it.refill)
            {
                let (whole, all) = refill.shards();
                bar.set_length(u64::from(all));
                bar.set_position(u64::from(whole));
                bar.set_message(format!("{}; {}", modules(&refill), received(&refill)));
            }
            if let Some(ended) = outcome(&status, pod, new) {
                bar.finish_and_clear();
                return Ok(ended.map_err(fail::impossible)?);
            }
        }
        stall.explain(&bar, targets).await;
        tokio::time::sleep(LOOK_EVERY).await;
    }
    bar.abandon();
    let why = stall::problems(targets).await.unwrap_or_else(|| "look at the pod's log".to_owned());
    Err(fail::impossible(format!(
        "pod {pod} is not whole after {} s; its refill goes on\n{why}",
        args.seconds
    ))
    .into())
}

/// How the refill has ended, or why it never will. `None` while it goes on, or if `status` does not know of it yet.
fn outcome(status: &Status, pod: u8, new: &NewDisk) -> Option<Result<Ended, String>> {
    match status.disks.iter().find(|known| known.pod == pod) {
        Some(known) if known.disk == new.disk && known.whole => Some(Ok(Ended::Whole(known.refill))),
        Some(known) if known.replaced > new.replaced => Some(Err(NotReplaced::Raced(PodId(pod)).to_string())),
        // Only the leader's plan is sure to be current.
        None if status.leads_cluster() && !status.plan.is_needed(pod) => Some(Ok(Ended::HasLeft)),
        Some(_) | None => status.why_without_quorum().map(Err),
    }
}

/// A progress bar, which is visible only on a terminal.
fn bar(pod: u8) -> ProgressBar {
    let bar = ProgressBar::new(0).with_prefix(format!("refilling pod {pod}"));
    if let Ok(style) = ProgressStyle::with_template("{prefix} {bar:24} {pos}/{len} shards {elapsed} {msg}") {
        bar.set_style(style);
    }
    bar
}

/// For each module, the number of refilled shards and of all shards, such as `stock 3/24`.
fn modules(refill: &Refill) -> String {
    let Refill { order, stock, payment, .. } = refill;
    let part = |name: &str, (whole, all): (u16, u16)| format!("{name} {whole}/{all}");
    [part("order", *order), part("stock", *stock), part("payment", *payment)].join(" ")
}

fn received(refill: &Refill) -> String {
    #[expect(clippy::cast_precision_loss, reason = "shown with one digit behind the point")]
    let megabytes = refill.bytes as f64 / 1e6;
    format!("{} records, {megabytes:.1} MB", refill.records)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::status::{DiskStatus, ShardStatus};

    #[test]
    fn the_wait_ends_when_the_refill_has_ended_or_never_will() {
        let new = NewDisk { disk: "b".to_owned(), replaced: 2 };
        let with_disk = |disk: &str, replaced, whole| {
            let disks = vec![DiskStatus { pod: 3, disk: disk.to_owned(), replaced, whole, refill: None }];
            Status { disks, ..Status::default() }
        };
        let outcome = |status: Status| outcome(&status, 3, &new);
        assert_eq!([outcome(with_disk("a", 1, true)), outcome(with_disk("b", 2, false))], [None, None]);
        assert_eq!(outcome(with_disk("b", 2, true)), Some(Ok(Ended::Whole(None))));
        assert!(outcome(with_disk("c", 3, false)).unwrap().unwrap_err().contains("another disk meanwhile"));
        let stuck = Status { without_quorum: vec!["stock/1".to_owned()], ..with_disk("b", 2, false) };
        assert!(outcome(stuck).unwrap().unwrap_err().contains("kassa recover"));
        assert_eq!(outcome(Status::default()), None, "a follower may not know that the pod has joined");
        let leads = ShardStatus { module: "cluster".to_owned(), leader: Some(0), ..ShardStatus::default() };
        assert_eq!(outcome(Status { shards: vec![leads], ..Status::default() }), Some(Ok(Ended::HasLeft)));
    }

    #[test]
    fn progress_is_told_by_module() {
        let refill = Refill {
            order: (1, 24),
            stock: (24, 24),
            payment: (7, 24),
            cluster: (1, 1),
            records: 12_345,
            bytes: 6_780_000,
        };
        assert_eq!(modules(&refill), "order 1/24 stock 24/24 payment 7/24");
        assert_eq!(received(&refill), "12345 records, 6.8 MB");
        assert_eq!(refill.shards(), (33, 73));
        assert!(!refill.is_whole());
    }
}
