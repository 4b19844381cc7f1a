//! `kassa compare`: what each way to commit and to replicate costs, and what it bears, measured side by side.
//!
//! It is `bench` in a loop: each configuration on fresh clusters of real processes, in alternating [`rounds`], so that a
//! machine that is slower for a while is so for all of them. The [`plan`] says under which loads, and for how long. The
//! last is one under which a pod dies: its [`death`]. The [`report`] sets the configurations beside each other with the
//! statistics and the plots of `bench`.

mod death;
mod plan;
mod report;
mod rounds;

use anyhow::Context;
use clap::Args;
use clap::builder::PossibleValuesParser;
use kassa_supervisor::prepared::Prepare;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use plan::{CONFIGURATIONS, Configuration, Plan};
use std::path::PathBuf;
use tokio::task::LocalSet;

const ROUNDS_MAX: u64 = 100;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
It starts and ends clusters of three pods on this machine, one after the other, each on an emptied directory, and
changes one thing at a time against the default: how checkouts commit (by reservations, or by the textbook's two-phase
commit that locks), how payment is replicated, and how stock is. In each round every configuration is measured once:
checkouts a second and how long they take, under even, skewed (Zipf 0.99) and single-item demand; messages and fsyncs for
each checkout; reads alone; what sells while a pod is dead, and how many items and users nobody can buy with. Then `verify`.

Example:
  kassa compare --quick                                 about 4 minutes, with a wide spread
  kassa compare --out /tmp/compare                      up to 20 minutes, with a tight one
  kassa compare --only default,blocking --rounds 6      fewer things, more often

It writes DIR/compare.html, a page with everything for a browser, and DIR/compare.json for programs.
Use a release build on a quiet machine. Exit code 1 if anything does not verify, or could not be measured.")]
pub struct CompareArgs {
    /// Shorter and fewer rounds: at most 4 minutes
    #[arg(long)]
    pub quick: bool,
    /// Only as long as it takes to see that all of it works; says little of speed
    #[arg(long, conflicts_with = "quick")]
    pub glance: bool,
    /// Where the report is written, and the clusters' data kept meanwhile
    #[arg(long, default_value = "kassa-compare", value_name = "DIR")]
    pub out: PathBuf,
    /// What is compared [default: everything]
    #[arg(long, value_delimiter = ',', value_name = "NAME,…", value_parser = PossibleValuesParser::new(&CONFIGURATIONS))]
    pub only: Vec<String>,
    /// How often each is measured; pods die in each of these rounds [default: 4, with --quick 2]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=ROUNDS_MAX))]
    pub rounds: Option<u64>,
    /// Pod n listens on this port + n
    #[arg(long, default_value_t = 8700, value_name = "PORT")]
    pub http_port: u16,
    /// The port of the nginx in front [default: http-port − 100, if there is an nginx]
    #[arg(long, value_name = "PORT")]
    pub nginx: Option<u16>,
    /// Print the JSON instead of the tables
    #[arg(long)]
    pub json: bool,
}

impl CompareArgs {
    fn plan(&self) -> Plan {
        let plan = match (self.glance, self.quick) {
            (true, _) => Plan::GLANCE,
            (false, true) => Plan::QUICK,
            (false, false) => Plan::FULL,
        };
        Plan { rounds: self.rounds.unwrap_or(plan.rounds), ..plan }
    }

    /// Each once, in the order in which they are always shown.
    fn configurations(&self) -> impl Iterator<Item = &'static Configuration> {
        let is_wanted = |name: &str| self.only.is_empty() || self.only.iter().any(|only| only == name);
        CONFIGURATIONS.iter().filter(move |configuration| is_wanted(configuration.name))
    }
}

/// Measures all of it and reports.
///
/// # Errors
/// Wrong use, a cluster that cannot be started, or a report that cannot be written.
pub fn run(args: &CompareArgs, prepare: Prepare) -> anyhow::Result<Exit> {
    let out = &args.out;
    std::fs::create_dir_all(out)
        .map_err(|error| fail::usage(format!("--out {}: it cannot be made ({error})", out.display())))?;
    let runtime = kassa_client::runtime()?;
    if !args.json {
        let (count, plan) = (args.configurations().count() as u64, args.plan());
        print::line(&format!(
            "compare - {count} configurations, {} rounds, about {} min; report in {}",
            plan.rounds,
            plan.minutes(count),
            out.display()
        ));
    }
    // All on this thread: the ends of the clusters' processes are tied to it.
    let all = LocalSet::new().block_on(&runtime, rounds::run(args, prepare))?;
    let json = serde_json::to_string_pretty(&all).context("cannot write the figures as JSON")?;
    for (name, text) in [("compare.json", &json), ("compare.html", &report::page(&all))] {
        let file = out.join(name);
        std::fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))?;
    }
    let page = out.join("compare.html");
    let text = || format!("{}\n\nreport: {}", report::text(&all), page.display());
    print::line(&if args.json { json } else { text() });
    let good = all.iter().all(|measured| measured.wrong.is_empty());
    Ok(if good { Exit::Done } else { Exit::Wrong })
}
