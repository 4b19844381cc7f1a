//! Round after round, in each every configuration on a fresh cluster.

use super::CompareArgs;
use super::death::{self, Death, VICTIM};
use super::plan::Configuration;
use crate::bench::cost::Meter;
use crate::bench::engine;
use crate::bench::load::Load;
use crate::bench::report::Report;
use crate::bench::shop::Shop;
use crate::torture::cluster::Cluster;
use crate::verify::{self, VerifyArgs};
use anyhow::Context;
use indicatif::{ProgressBar, ProgressStyle};
use kassa_supervisor::prepared::{Prepare, Wanted};
use kassa_terminal::fail;
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

/// A cluster on one machine starts within that, and is whole again after a death.
const READY_WITHIN: Duration = Duration::from_secs(30);
/// Orders that `verify` makes each time.
const VERIFY_ORDERS: u32 = 500;
/// The name of the run in which a pod dies.
pub const DEATH: &str = "a pod dies under load";

/// What was found of one configuration.
#[derive(Debug, Serialize)]
pub struct Measured {
    pub configuration: &'static Configuration,
    /// By the name of the load, one a round.
    pub runs: BTreeMap<&'static str, Vec<Run>>,
    /// What does not agree, and what could not be measured.
    pub wrong: Vec<String>,
}

impl Measured {
    /// The runs under one load.
    #[must_use]
    pub fn of(&self, load: &str) -> &[Run] {
        self.runs.get(load).map_or(&[], Vec::as_slice)
    }
}

/// One load in one round.
#[derive(Debug, Serialize)]
pub struct Run {
    pub report: Report,
    /// Counted by the pods, over all of them, for each checkout.
    pub messages: Option<f64>,
    pub fsyncs: Option<f64>,
    pub death: Option<Death>,
}

/// # Errors
/// Where a cluster cannot be started or stopped.
pub async fn run(args: &CompareArgs, prepare: Prepare) -> anyhow::Result<Vec<Measured>> {
    let plan = args.plan();
    let new = |configuration| Measured { configuration, runs: BTreeMap::new(), wrong: Vec::new() };
    let mut all: Vec<Measured> = args.configurations().map(new).collect();
    let style = ProgressStyle::with_template("{bar:20} {eta} left  {msg}")?;
    let bar = ProgressBar::new(plan.rounds * all.len() as u64).with_style(style);
    let mut data = args.out.join("cluster");
    for round in 1..=plan.rounds {
        for measured in &mut all {
            let name = measured.configuration.name;
            let cluster = start(args, prepare, measured.configuration, data).await?;
            // The cluster has another directory than was asked for, if that one may hold a shop.
            data = cluster.data.clone();
            let death = (DEATH, death::load(plan.away));
            for (load_name, load) in plan.loads().into_iter().chain([death]) {
                bar.set_message(format!("round {round} of {}: {name}, {load_name}", plan.rounds));
                let away = (load_name == DEATH).then_some(plan.away);
                match one(&cluster, &load, away).await {
                    Ok(run) if run.report.is_good() => measured.runs.entry(load_name).or_default().push(run),
                    Ok(run) => measured.wrong.push(format!("{load_name}: {}", run.report.text())),
                    Err(error) => measured.wrong.push(format!("{load_name}: {error:#}")),
                }
            }
            match inconsistencies(&cluster).await {
                Ok(found) => measured.wrong.extend(found),
                Err(error) => measured.wrong.push(format!("verify: {error:#}")),
            }
            measured.wrong.extend(cluster.ends.borrow_mut().drain(..));
            cluster.stop().await.map_err(fail::impossible)?;
            bar.inc(1);
        }
    }
    bar.finish_and_clear();
    // Nobody asks for the last cluster's data any more. If it cannot be removed the next run empties it.
    let _ = std::fs::remove_dir_all(data);
    Ok(all)
}

async fn start(
    args: &CompareArgs,
    prepare: Prepare,
    configuration: &Configuration,
    data: PathBuf,
) -> anyhow::Result<Cluster> {
    let config = args.out.join(format!("compare-{}.toml", configuration.name));
    std::fs::write(&config, configuration.toml)
        .with_context(|| format!("cannot write {}", config.display()))?;
    let wanted = Wanted {
        pods: VICTIM + 1,
        room: VICTIM + 1,
        http_port: args.http_port,
        nginx: args.nginx,
        data,
        config: Some(config),
        tls: false,
    };
    let cluster = Cluster::start(prepare(wanted).await?);
    cluster.ready(READY_WITHIN).await.map_err(|why| {
        let ends = cluster.ends.borrow().join("\n");
        fail::impossible(format!("{}: {why}\n{ends}", configuration.name))
    })?;
    Ok(cluster)
}

/// As `kassa bench` does it, but that a pod may die meanwhile, and be away for so long.
async fn one(cluster: &Cluster, load: &Load, away: Option<Duration>) -> anyhow::Result<Run> {
    // Without an nginx, nobody asks the pod that is to die.
    let alive = &cluster.pods[..usize::from(VICTIM)];
    let targets = if away.is_some() && !cluster.has_nginx() { alive } else { &cluster.fronts };
    let mut shop = Shop::load(targets, load).await?;
    let tried = if away.is_some() { death::prepare(&mut shop).await? } else { Vec::new() };
    let shop = Rc::new(shop);
    let meter = Meter { operators: cluster.operators.clone(), data: None };
    let before = meter.read().await;
    let breaking = async {
        match away {
            Some(away) => Some(death::death(cluster, &shop, &tried, away).await),
            None => None,
        }
    };
    let (tally, death) = tokio::join!(engine::run(&shop, load, |_| {}), breaking);
    let after = meter.read().await;
    let mut tally = tally?;
    // As many orders of items were tried, and may be paid.
    tally.open.extend_from_slice(&shop.orders[shop.orders.len() - tried.len()..]);
    let books = shop.read_back(&tally).await?;
    cluster.ready(READY_WITHIN).await.map_err(fail::impossible)?;
    let sold = tally.committed + tally.committed_outside;
    let cost = after.since(&before, sold).filter(|_| death.is_none());
    let [messages, fsyncs] = ["messages", "fsyncs"].map(|name| cost.as_ref()?.counts.get(name).copied());
    Ok(Run { report: Report::new(&shop, load, tally, books), messages, fsyncs, death })
}

/// What `kassa verify` finds.
async fn inconsistencies(cluster: &Cluster) -> anyhow::Result<Vec<String>> {
    let args = VerifyArgs {
        url: Vec::new(),
        data: None,
        orders: VERIFY_ORDERS,
        clients: 64,
        seed: None,
        partitions: false,
        long_prices: true,
    };
    let report = verify::verify(cluster.fronts.clone(), &args).await?;
    let found = report.lines().into_iter().filter(|(_, count)| *count > 0);
    Ok(found.map(|(what, count)| format!("verify: {what}: {count}")).collect())
}
