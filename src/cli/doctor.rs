//! `kassa doctor`: finds problems of this machine or of the cluster, explains each one, and suggests a remedy.

use clap::Args;
use comfy_table::{CellAlignment, Table, presets};
use futures_util::future::join_all;
use indicatif::{HumanBytes, ProgressBar};
use kassa_client::Target;
use kassa_client::operate::{self, Cluster};
use kassa_client::status;
use kassa_runtime::faults::SlowDisk;
use kassa_server::operator::builds::{self, Builds};
use kassa_server::operator::findings::{self, Finding, Kind, config_hints, zones};
use kassa_server::operator::report::{self, Report, Usage};
use kassa_server::operator::vitals::probe;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use rustix::process::{Resource, getrlimit};
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How many times each pod is asked for a report. Each request makes the pod time its disk, and one timing is unreliable.
const LOOKS: u64 = 3;
const LOOK_EVERY: Duration = Duration::from_secs(1);

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa doctor                                 the cluster in ./kassa-data
  kassa doctor --url http://10.0.0.1:8100      one pod is enough: it asks the others
  kassa doctor --machine /var/lib/kassa        before the first start: would a pod run well here?

It checks the sync time and free space of each disk, file descriptors, memory, clocks, certificates, tokens, zones, settings that
differ between pods or look like mistakes, lookups of names, and links that are cut, slow, keep breaking or work only one way.
It takes a few seconds, and changes nothing.
Exit codes: 0 nothing found, 1 something found, 3 the pods refuse the request.")]
pub struct DoctorArgs {
    #[command(flatten)]
    cluster: Cluster,
    /// Check only this machine, with the disk that holds DIR
    #[arg(long, value_name = "DIR", conflicts_with_all = ["url", "data"])]
    machine: Option<PathBuf>,
    /// Print the findings as JSON
    #[arg(long)]
    json: bool,
}

/// # Errors
/// If the pods refuse the request, for example because a token is missing.
pub fn run(args: &DoctorArgs) -> anyhow::Result<Exit> {
    let (mut found, reports) = match &args.machine {
        Some(dir) if !dir.is_dir() => {
            return Err(fail::usage(format!("--machine {}: no such directory", dir.display())).into());
        }
        Some(dir) => (of_directory(dir), Vec::new()),
        None => {
            let pods = args.cluster.pods()?;
            let runtime = kassa_client::runtime()?;
            let reports = runtime.block_on(look(&pods))?;
            let mut found = findings::of_reports(&reports);
            for finding in found.iter_mut().filter(|finding| finding.kind == Kind::NoCluster) {
                *finding = Kind::NoCluster.found(runtime.block_on(why_no_pod_reports(&pods)));
            }
            // A pod may be down because of its disk, and cannot report that. So check its directory from here.
            let is_down = |pod: &u8| reports.iter().all(|report| report.status.pod != *pod);
            let dirs = (0..u8::MAX)
                .filter(is_down)
                .filter_map(|pod| Some(args.cluster.data()?.join(format!("pod-{pod}"))));
            found.extend(dirs.filter(|dir| dir.is_dir()).flat_map(|dir| of_directory(&dir)));
            (found, reports)
        }
    };
    found.sort();
    let statuses: Vec<_> = reports.iter().map(|report| &report.status).collect();
    let mut builds = Builds::of(&statuses);
    builds.hints.extend(zones::hint(&statuses).into_iter().chain(config_hints::of_reports(&reports)));
    print::line(&if args.json {
        format!(
            "{:#}",
            json!({"findings": found, "pods": reports, "level": builds.level, "hints": builds.hints})
        )
    } else {
        text(&found, &reports, &builds)
    });
    Ok(if found.is_empty() { Exit::Done } else { Exit::Wrong })
}

fn of_directory(dir: &Path) -> Vec<Finding> {
    let disk = (0..LOOKS).map(|_| probe(dir, &SlowDisk::default())).min_by_key(|disk| disk.sync_us);
    let files = Usage { used: 0, limit: getrlimit(Resource::Nofile).maximum.unwrap_or(u64::MAX) };
    findings::of_machine(&dir.display().to_string(), &disk.unwrap_or_default(), files)
}

/// Collects the report of every pod that can be reached through one of `pods`.
async fn look(pods: &[Target]) -> anyhow::Result<Vec<Report>> {
    let (bar, mut every) = (ProgressBar::new(LOOKS), tokio::time::interval(LOOK_EVERY));
    let mut answers = Vec::new();
    for _ in bar.wrap_iter(0..LOOKS) {
        every.tick().await;
        answers = join_all(pods.iter().map(|pod| operate::get::<Vec<Report>>(pod, "/reports"))).await;
    }
    bar.finish_and_clear();
    let reports = report::merge(answers.iter().flatten().flatten().flatten().cloned());
    match answers.into_iter().find_map(Result::err) {
        Some(refusal) if reports.is_empty() => Err(refusal),
        _ => Ok(reports),
    }
}

/// A pod has no report until it runs, but says what it waits for.
async fn why_no_pod_reports(pods: &[Target]) -> String {
    status::why_none_is_ready(pods).await.unwrap_or_else(|| {
        format!("no pod answers at {}", pods.iter().map(Target::url).collect::<Vec<_>>().join(", "))
    })
}

fn text(found: &[Finding], reports: &[Report], builds: &Builds) -> String {
    let verdict = match found.len() {
        0 => "nothing is wrong".to_owned(),
        1 => "1 finding".to_owned(),
        count => format!("{count} findings, the worst first"),
    };
    let told = found.iter().map(|it| format!("{}\n  means  {}\n  do     {}", it.what, it.means, it.advice));
    let statuses: Vec<_> = reports.iter().map(|report| &report.status).collect();
    let measured = (!reports.is_empty()).then(|| {
        builds
            .lines()
            .chain(zones::layout(&statuses))
            .chain(report::last_backup(reports))
            .chain([table(reports)])
            .collect::<Vec<_>>()
            .join("\n")
    });
    [verdict].into_iter().chain(told).chain(measured).collect::<Vec<_>>().join("\n\n")
}

fn table(reports: &[Report]) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header([
        "pod",
        "build",
        "sync",
        "data",
        "free",
        "memory",
        "open files",
        "slowest link",
        "certificate",
    ]);
    for Report { status, disk, memory, files, links, now_s, .. } in reports {
        let days = status.certificate.as_ref().map(|it| it.expires_at_s.saturating_sub(*now_s) / 86_400);
        let cells = [
            Some(status.pod.to_string()),
            Some(builds::name(&status.build)),
            disk.sync_us.map(|us| format!("{}.{} ms", us / 1_000, us % 1_000 / 100)),
            Some(HumanBytes(disk.data_bytes).to_string()),
            disk.free_bytes.map(|free| HumanBytes(free).to_string()),
            Some(HumanBytes(memory.used).to_string()),
            Some(format!("{} of {}", files.used, files.limit)),
            links.iter().filter_map(|link| link.round_trip_ms).max().map(|ms| format!("{ms} ms")),
            days.map(|days| format!("{days} days")),
        ];
        table.add_row(cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned())));
    }
    table.column_iter_mut().for_each(|column| column.set_cell_alignment(CellAlignment::Right));
    table.trim_fmt()
}
