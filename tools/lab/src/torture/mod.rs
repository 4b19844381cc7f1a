//! `kassa torture`: a real cluster, under load, broken on purpose, and its books checked.
//!
//! # Layout
//! A [`run`] leads from start to end. The [`schedule`] draws what is broken when from the seed; it is done to the
//! processes and [`disk`]s of the [`cluster`], while the clients of the [`load`] play one scene after the other through
//! nginx, and a reader follows the [`ledger`]. [`fault_periods`] says what was broken when. The [`report`] and its [`timeline`] tell the rest. `kassa compare`
//! kills pods of the same [`cluster`].

pub mod cluster;
mod disk;
mod fault_periods;
mod ledger;
mod load;
mod report;
mod run;
pub mod schedule;
mod timeline;

use anyhow::Context;
use clap::Args;
use kassa_supervisor::prepared::Prepare;
use kassa_terminal::fail::Exit;
use kassa_terminal::print;
use schedule::Kind;
use std::path::PathBuf;
use tokio::task::LocalSet;

/// As many as the checks, nginx and three pods leave room for on a machine of two cores.
const CLIENTS: u16 = 24;
/// The books are checked one after the other, so that the pods have the other cores.
const JUDGES: usize = 1;
const MINUTES_MAX: f64 = 600.0;
/// Shorter runs have no room for a fault.
const MINUTES_MIN: f64 = 0.1;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa torture --minutes 3 --faults kill,stop,partition

It starts a cluster of its own, on an emptied directory, lets clients loose on it through nginx, and breaks
pods, links, disks, clocks and nginx, as the seed says: the same seed, the same faults at the same times. Every
request and answer is kept. While it runs and when it is over it checks that no answer can have been untrue,
that nothing was lost, that all pods agree, and that all is well again soon after the last fault.

Exit code 0 if all holds; 1 if anything is off: the evidence is then in a file under the data directory.
Next: open kassa-torture/torture.html to see it; `kassa verify` does less, to a cluster that is in use.")]
pub struct TortureArgs {
    /// How long faults go on; the checks at the end take a minute, and longer after a long run
    #[arg(long, default_value_t = 5.0, value_parser = minutes)]
    pub minutes: f64,
    /// Decides what is broken when [default: another each time]
    #[arg(long)]
    pub seed: Option<u64>,
    /// What may be broken [default: everything]
    #[arg(long, value_enum, value_delimiter = ',', value_name = "KIND,…")]
    pub faults: Vec<Kind>,
    /// How many clients at once
    #[arg(long, default_value_t = CLIENTS, value_parser = clap::value_parser!(u16).range(1..=256))]
    pub clients: u16,
    /// How many pods
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(3..=7))]
    pub pods: u16,
    /// Where everything is kept; emptied first, if an earlier run was the last to use it. If DIR may hold a shop, the run uses
    /// DIR.test instead
    #[arg(long, default_value = "kassa-torture", value_name = "DIR")]
    pub data: PathBuf,
    /// Pod n listens on this port + n
    #[arg(long, default_value_t = 8300, value_name = "PORT")]
    pub http_port: u16,
    /// The port of the nginx in front [default: http-port − 100, if there is an nginx]
    #[arg(long, value_name = "PORT")]
    pub nginx: Option<u16>,
    /// Configuration that all pods share, as in `up`
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Encrypt the links between pods, as in `up`
    #[arg(long)]
    pub tls: bool,
    /// Go on to the end even if something was found
    #[arg(long)]
    pub keep_going: bool,
    /// For programs
    #[arg(long)]
    pub json: bool,
}

fn minutes(text: &str) -> Result<f64, String> {
    let minutes: f64 = text.parse().map_err(|_| "it is no number of minutes".to_owned())?;
    if (MINUTES_MIN..=MINUTES_MAX).contains(&minutes) {
        Ok(minutes)
    } else {
        Err(format!("from {MINUTES_MIN} to {MINUTES_MAX} minutes"))
    }
}

impl TortureArgs {
    /// What to type to have the same faults again.
    fn again(&self, seed: u64) -> String {
        let typed = kassa_terminal::shell::line(std::env::args_os().skip(1));
        let seed = if self.seed.is_none() { format!(" --seed {seed}") } else { String::new() };
        format!("kassa {typed}{seed}")
    }
}

/// Tortures a cluster and tells how it bore it.
///
/// # Errors
/// Wrong use, or a cluster that cannot be started.
pub fn run(args: &TortureArgs, prepare: Prepare) -> anyhow::Result<Exit> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(JUDGES)
        .build()
        .context("cannot start a runtime")?;
    // All on this thread: the ends of the cluster's processes are tied to it.
    let report = LocalSet::new().block_on(&runtime, run::run(args, prepare))?;
    print::line(&if args.json { report.json()? } else { report.text() });
    Ok(if report.good { Exit::Done } else { Exit::Wrong })
}
