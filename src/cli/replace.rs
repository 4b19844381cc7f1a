//! `kassa replace`: the operator's word that a pod's disk is lost.
//!
//! Any pod that lives takes it. The pod with the empty directory has to wait already: its log, and its
//! `/readyz`, say that it does. The command then follows the refill until the cluster has noted that the pod is
//! whole; that goes on without it.

use anyhow::Context;
use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use kassa_client::http::{Target, json_field};
use kassa_client::operate::{self, Cluster, LOOK_EVERY};
use kassa_contract::fail::{self, Exit};
use kassa_contract::print;
use kassa_contract::status::{DiskStatus, Refill};
use serde::Serialize;
use std::time::{Duration, Instant};

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa replace --pod 2 --url http://127.0.0.1:8100

First start pod 2 with an empty data directory; its log says when it waits (`kassa up` starts it by itself).
Without --url the pods of the cluster in ./kassa-data are asked. Next: `kassa status`, `kassa verify`.
Exit codes: 0 refilled, 2 no such pod, 3 refused, no cluster there, or not refilled in time.")]
pub struct ReplaceArgs {
    /// The pod whose disk is lost
    #[arg(long, value_name = "N")]
    pub pod: u8,
    #[command(flatten)]
    cluster: Cluster,
    /// Give up watching after so long; the refill goes on
    #[arg(long, value_name = "SECONDS", default_value_t = 3600)]
    pub seconds: u64,
    /// For programs
    #[arg(long)]
    pub json: bool,
}

/// What programs are told.
#[derive(Debug, Serialize)]
struct Told<'a> {
    pod: u8,
    disk: &'a str,
    replaced: u32,
    whole: bool,
    refill: Option<Refill>,
    seconds: f64,
}

/// Says the word, and watches.
///
/// # Errors
/// Where it is refused, where there is no cluster, or where the pod is not whole in time.
pub fn run(args: &ReplaceArgs) -> anyhow::Result<Exit> {
    let targets = args.cluster.pods()?;
    let runtime = kassa_client::runtime()?;
    runtime.block_on(async {
        let began = Instant::now();
        let answer = operate::tell(&targets, &format!("/replace/{}", args.pod)).await?;
        let disk = json_field(&answer, "disk").context("the answer names no disk")?;
        let whole = watch(args, &targets, &disk, began).await?;
        let seconds = began.elapsed().as_secs_f64();
        if args.json {
            let DiskStatus { pod, disk, replaced, whole, refill } = whole;
            let told = Told { pod, disk: &disk, replaced, whole, refill, seconds };
            print::line(&serde_json::to_string(&told).context("cannot write JSON")?);
        } else {
            let got = whole.refill.map_or_else(String::new, |refill| format!(": {}", received(&refill)));
            print::line(&format!("pod {} is whole again after {seconds:.1} s{got}", args.pod));
        }
        Ok(Exit::Done)
    })
}

/// Follows the refill until the cluster calls the disk whole.
async fn watch(
    args: &ReplaceArgs,
    targets: &[Target],
    disk: &str,
    began: Instant,
) -> anyhow::Result<DiskStatus> {
    let bar = if args.json { ProgressBar::hidden() } else { bar(args.pod) };
    while began.elapsed() < Duration::from_secs(args.seconds) {
        for target in targets {
            let Some(known) = seen(target, args.pod).await else { continue };
            if known.disk != disk {
                // Not every pod may have heard of it yet; one that has heard of more says that it is over.
                continue;
            }
            if let Some(refill) = &known.refill {
                let (whole, all) = refill.shards();
                bar.set_length(u64::from(all));
                bar.set_position(u64::from(whole));
                bar.set_message(format!("{}; {}", modules(refill), received(refill)));
            }
            if known.whole {
                bar.finish_and_clear();
                return Ok(known);
            }
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    bar.abandon();
    Err(fail::impossible(format!(
        "pod {} is not whole after {} s; its refill goes on\nlook at `kassa status` and at the pod's log",
        args.pod, args.seconds
    ))
    .into())
}

async fn seen(target: &Target, pod: u8) -> Option<DiskStatus> {
    let disks = operate::status(target).await.ok()??.disks;
    disks.into_iter().find(|disk| disk.pod == pod)
}

/// Shown on a terminal only.
fn bar(pod: u8) -> ProgressBar {
    let bar = ProgressBar::new(0).with_prefix(format!("refilling pod {pod}"));
    if let Ok(style) = ProgressStyle::with_template("{prefix} {bar:24} {pos}/{len} shards {elapsed} {msg}") {
        bar.set_style(style);
    }
    bar
}

/// Shards whole of all, by module.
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
