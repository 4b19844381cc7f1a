//! `kassa bench`: how many checkouts are committed a second, and how long each takes.
//!
//! Only a 200 for an order that is used once counts, and only if the books agree in the end: stock and
//! credit must have fallen by exactly what clients were told. An answer that is an error and a connection
//! that breaks are errors; no client retries.
//!
//! # Layout
//! The [`load`] says what is done. A [`shop`] is loaded, the [`engine`] has [`client`]s buy from it, in a closed loop or
//! in an [`open_loop`], choosing by [`chance`]. They check out carts, or make [`purchases`] of `/v1`, and may [`merge`] their checkouts. The [`tally`] counts, and the shop's books are read back. What came of it is the
//! [`report`], also as a [`page`] and as [`hgrm`]; a [`comparison`] sets the samples of two runs beside each other.
//! `compare` does all of that with clusters of its own.

mod chance;
mod client;
pub mod comparison;
pub mod cost;
pub mod engine;
mod hgrm;
pub mod load;
mod merge;
mod open_loop;
pub mod page;
mod purchases;
pub mod report;
pub mod shop;
pub mod tally;

use crate::http::Target;
use crate::page::number::{grouped, short};
use crate::{crowd, place};
use anyhow::Context;
use clap::Args;
use cost::Meter;
use indicatif::{ProgressBar, ProgressStyle};
use kassa_terminal::exit::say;
use kassa_terminal::fail::{self, Exit, Failure};
use kassa_terminal::print;
use load::{Kind, Load, Source};
use report::Report;
use shop::Shop;
use std::fmt::Display;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use tally::Tally;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Without --rate it is a closed loop: each client sends when it has its answer, so while the server stalls nobody
asks, and a stall of a second that would have kept thousands waiting counts as one slow answer a client. With --rate
requests come when they come, at random, and each is timed from when it was due, so that a stall shows in the percentiles.

Example:
  kassa bench --orders purchases --clients 256                 whole purchases of /v1, one a request
  kassa bench --orders purchases --clients 256 --merge 128     the same in bulk
  kassa bench --orders holds                                   holds, each with its capture
  kassa bench --url http://127.0.0.1:7900 --clients 256 --seconds 30
  kassa bench --rate 2000 --warm-up 5 --report bench.html      open loop: what would 2,000 customers a second see
  kassa bench --mix checkout=8,edit=1,read=1 --skew zipf:0.99  a few items that many want, and window-shoppers
  kassa bench --orders live --seconds 600                      customers who fill a cart and check it out
  kassa bench --clients 256 --merge 128                        a shop that sends many checkouts in one request
  kassa bench --hot                                            one item that everybody wants
  kassa bench --seconds 60 --json > before.json                then change something, and
  kassa bench --seconds 60 --compare before.json               faster, slower, or nothing that can be told

A comparison knows the noise within both runs, not what changed between them, such as another load on the machine or a
store that has grown: run old and new in turns, more than once, before you believe a small difference.

It refuses a cluster that has items or customers of a shop, unless KASSA_ALLOW_TEST_DATA=true.
A batch (the default) makes the orders, items and users 0, 1, 2, … If there are any already, `bench` warns and goes on as
`--orders http`, which makes orders of its own; --overwrite replaces them. Exit code 1 if the books disagree, or with --fail-if-slower. TERM ends the load early, with a report.

A cluster is slower while it deletes the orders that a run has replaced. So for many runs, load one large batch:
  kassa bench --count 1000000
  kassa bench --overwrite --from-order 500000                  with the same --items and --users")]
pub struct BenchArgs {
    /// Where the cluster is; clients are spread over all that are given [default: the one in ./kassa-data]
    #[arg(long, value_name = "URL")]
    pub url: Vec<String>,
    /// Or the data directory of its `kassa up`
    #[arg(long, value_name = "DIR", conflicts_with = "url")]
    pub data: Option<PathBuf>,
    #[command(flatten)]
    pub load: Load,
    /// Replace the orders, items and users 0, 1, 2, … if there are any
    #[arg(long)]
    pub overwrite: bool,
    /// Every buyer wants the same item: as --skew one
    #[arg(long, conflicts_with = "skew")]
    pub hot: bool,
    /// Write a page with the results over time, for a browser
    #[arg(long, value_name = "FILE.html")]
    pub report: Option<PathBuf>,
    /// Write the percentiles as HdrHistogram's plotters read them, in ms
    #[arg(long, value_name = "FILE.hgrm")]
    pub hdr: Option<PathBuf>,
    /// Set it beside what an earlier `--json` printed, and say whether it is faster or slower than both runs' noise
    #[arg(long, value_name = "OLD.json")]
    pub compare: Option<PathBuf>,
    /// Exit code 1 if anything compared is slower than before
    #[arg(long, requires = "compare")]
    pub fail_if_slower: bool,
    /// For programs. Without --url it has the cost of a checkout: CPU by pod and thread, messages, syncs, lookups
    #[arg(long)]
    pub json: bool,
}

/// Loads, measures, reads back and reports.
///
/// # Errors
/// Wrong use, or where the cluster cannot be loaded or read.
pub fn run(args: &BenchArgs) -> anyhow::Result<Exit> {
    let targets = place::shop(&args.url, args.data.as_deref())?;
    let mut load = Load { ends_on_term: true, ..args.load.clone() };
    if args.hot || load.skew.is_infinite() {
        (load.items, load.skew) = (1, 0.0);
    }
    // Whatever can be found wrong before the load is.
    if load.skew > 0.0 && load.source().is_batch() {
        return Err(fail::usage(
            "--skew zipf: the orders of a batch want all items alike; leave out `--orders`, and they are made one by one",
        )
        .into());
    }
    if load.skew > 0.0 && load.from_order.is_some() {
        return Err(fail::usage(
            "--from-order: the orders of a batch want all items alike; leave out --skew",
        )
        .into());
    }
    if load.source().is_endless() && load.count.is_some() {
        return Err(fail::usage("--count: live orders never run out; end the load with --seconds").into());
    }
    if load.source().is_v1() && load.mix.keys().any(|kind| *kind != Kind::Checkout) {
        return Err(fail::usage(
            "--mix: edits and reads are of carts, which /v1 has none of; use `--orders live`",
        )
        .into());
    }
    if load.source() == Source::Holds && load.merge.is_some() {
        return Err(
            fail::usage("--merge: each capture is a request of its own; use `--orders purchases`").into()
        );
    }
    let before = args.compare.as_deref().map(earlier).transpose()?;
    let page = args.report.as_deref().map(|path| create("--report", path)).transpose()?;
    let hdr = args.hdr.as_deref().map(|path| create("--hdr", path)).transpose()?;
    let runtime = kassa_client::runtime()?;
    let mut report = runtime.block_on(measure(&targets, &meter(args), &load, args.overwrite))?;
    if let (Some(path), Some(before)) = (&args.compare, &before) {
        report.compare(path.display().to_string(), before);
    }
    if let Some(mut file) = page {
        file.write_all(page::page(&report, before.as_ref()).as_bytes()).context("cannot write the report")?;
    }
    if let Some(mut file) = hdr {
        file.write_all(report.hgrm.as_bytes()).context("cannot write the percentiles")?;
    }
    print::line(&if args.json { serde_json::to_string_pretty(&report)? } else { report.text() });
    let good = report.is_good() && !(args.fail_if_slower && report.is_slower());
    Ok(if good { Exit::Done } else { Exit::Wrong })
}

/// The cost is known only of a cluster that `kassa up` runs.
fn meter(args: &BenchArgs) -> Meter {
    let data = args.data.clone().unwrap_or_else(|| place::DATA_DEFAULT.into());
    let operators = place::operators(&[], Some(&data)).ok().filter(|_| args.url.is_empty());
    Meter { operators: operators.unwrap_or_default(), data: Some(data) }
}

/// Loads a shop, has it bought from, and reads it back.
async fn measure(targets: &[Target], meter: &Meter, load: &Load, overwrite: bool) -> anyhow::Result<Report> {
    crowd::reach_test_cluster(targets).await?;
    let load = &if overwrite { load.clone() } else { sparing(&targets[0], load).await? };
    let shop = Rc::new(Shop::load(targets, load).await?);
    if overwrite && load.source().is_batch() {
        shop.check_replaced().await?;
    }
    let style = ProgressStyle::with_template("{bar:20} {pos} of {len} s  {msg}")?;
    let bar = ProgressBar::new(load.whole().as_secs()).with_style(style);
    let mut is_told = false;
    let watch = |tally: &Tally| {
        let Some(last) = tally.samples.last() else { return };
        // Where there is no terminal, one line tells scripts that the load runs.
        if bar.is_hidden() && !std::mem::replace(&mut is_told, true) {
            say("the load runs");
        }
        let ms = |time: Option<f64>| short(time.unwrap_or(f64::NAN));
        let (rate, errors) = (short(last.per_second), grouped(tally.errors.values().sum()));
        let (p50, p99) = (ms(last.p50_ms), ms(last.p99_ms));
        bar.set_message(format!("{rate}/s  p50 {p50} ms  p99 {p99} ms  {errors} errors"));
        bar.set_position(load.warm_up + tally.from.elapsed().as_secs());
    };
    let before = meter.read().await;
    let tally = engine::run(&shop, load, watch).await;
    bar.finish_and_clear();
    let tally = tally?;
    let cost = meter.read().await.since(&before, tally.committed + tally.committed_outside);
    let books = shop.read_back(&tally).await?;
    Ok(Report { cost, ..Report::new(&shop, load, tally, books) })
}

/// The load that neither replaces nor uses anything that is in the shop.
async fn sparing(target: &Target, load: &Load) -> anyhow::Result<Load> {
    if !load.source().is_batch() {
        return Ok(load.clone());
    }
    let why = if let Some(what) = shop::replaced_by_batch(target).await? {
        format!("{what} 0 exists, and a batch would replace it and those after it")
    } else if let Some(account) = shop::account_in_batch(target, load).await? {
        format!("{account} exists, and the orders of a batch would use it")
    } else {
        return Ok(load.clone());
    };
    // These two mean nothing without a batch.
    if load.source() == Source::Changed || load.from_order.is_some() {
        let advice = "add --overwrite if they are worth nothing, or --orders http to make new ones";
        return Err(fail::usage(format!("{why}\n{advice}")).into());
    }
    say(&format!("{why}: going on as with `--orders http`; add --overwrite if they are worth nothing"));
    Ok(Load { orders: Some(Source::Http), ..load.clone() })
}

/// Reads the report of an earlier run.
fn earlier(path: &Path) -> Result<Report, Failure> {
    let bad = |why: &dyn Display| {
        let path = path.display();
        fail::usage(format!("--compare {path}: {why}; it takes what `kassa bench --json` printed"))
    };
    let text = std::fs::read_to_string(path).map_err(|error| bad(&error))?;
    serde_json::from_str(&text).map_err(|error| bad(&error))
}

fn create(flag: &str, path: &Path) -> Result<File, Failure> {
    File::create(path).map_err(|error| {
        let path = path.display();
        fail::usage(format!(
            "{flag} {path}: cannot write there ({error}); name a file in a directory that exists"
        ))
    })
}
