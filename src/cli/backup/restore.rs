//! `kassa restore`: builds the data directories of a new cluster from a backup.

use crate::cli::books::verdict;
use crate::cli::time;
use clap::Args;
use kassa_books::shapes;
use kassa_contract::text;
use kassa_maintenance::backup::restore::{self, Options, Summary};
use kassa_maintenance::data::{RESTORED, workspace};
use kassa_maintenance::target::Location;
use kassa_runtime::stores::SHARDS_MAX;
use kassa_server::config::Config;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use std::path::PathBuf;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa restore /mnt/backups/shop --into restored                     as of the last backup
  kassa restore s3://shop/kassa --into restored --at \"10m ago\"
  kassa restore s3://shop/kassa --into wide --pods 5 --shards 48

The result is a new cluster, which no pod of the old one can join. The backup is only read, and no cluster has to run.
Exit codes: 0 restored, and the books balance; 1 restored, but the books do not balance; 3 nothing was restored.")]
pub struct RestoreArgs {
    /// The backup: a directory, or s3://BUCKET/PREFIX
    #[arg(value_name = "URL")]
    backup: String,
    /// A new directory, which gets one subdirectory for each pod
    #[arg(long, value_name = "DIR")]
    into: PathBuf,
    /// The time to restore, such as "2026-03-01 14:05", "2026-03-01 14:05:30 UTC" or "10m ago". Local time, unless it names a zone [default: the backup's latest time]
    #[arg(long, value_name = "TIME")]
    at: Option<String>,
    /// How many pods form the new cluster [default: as many as formed the old one]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..))]
    pods: Option<u8>,
    /// The number of shards of each module [default: as before]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=i64::from(SHARDS_MAX)))]
    shards: Option<u16>,
    /// Drop all carts of /orders, and give their unused prepayments back. Needed to change --shards if the backup has carts
    #[arg(long)]
    without_carts: bool,
    /// Write only this pod, into DIR itself, which may be an empty volume. Each pod runs the same command with its own number
    #[arg(long, value_name = "N", requires = "name")]
    pod: Option<u8>,
    /// With --pod: a name for this restore. Give all its pods the same name, and never reuse the name
    #[arg(long, requires = "pod")]
    name: Option<String>,
}

/// # Errors
/// If the backup cannot be read or lacks that time, or the directories cannot be written.
pub fn run(args: &RestoreArgs) -> anyhow::Result<Exit> {
    let place = Location::parse(&args.backup)?;
    if args.pod.is_none() {
        workspace::require_new(&args.into)?;
    } else if args.at.as_deref().is_some_and(time::is_relative) {
        return Err(
            fail::usage("--at: with --pod, all pods need the same time, so give it with its date").into()
        );
    }
    let at = args.at.as_deref().map(|text| time::read("--at", text)).transpose()?;
    let &RestoreArgs { ref into, pods, shards, pod, .. } = args;
    let (keeps_carts, name) = (!args.without_carts, args.name.as_deref());
    let options = Options { into, at, pods, shards, keeps_carts, pod, name };
    let Some(summary) = restore::run(place, &options)? else {
        print::line(&format!("{} has this restore already", into.display()));
        return Ok(Exit::Done);
    };
    let Summary { cluster_id, config: config @ Config { pods, shards, .. }, verdict, .. } = &summary;
    print::prose(&(describe(&summary) + &verdict::as_text(verdict)));
    let shown = into.display();
    print::line(&format!(
        "restored into {shown} as cluster {cluster_id}, with {pods} pods and {shards} shards"
    ));
    let next = match pod {
        Some(pod) => format!("start pod {pod} with these settings:\n{}", restore::settings(config)),
        None => format!(
            "`kassa up --data {}`, or start each pod on its directory, with the settings in {}",
            kassa_terminal::shell::path(into),
            into.join(RESTORED).display()
        ),
    };
    print::line(&format!("\nNext: {}", next.trim_end()));
    Ok(if verdict.is_clean() { Exit::Done } else { Exit::Wrong })
}

/// Describes the restore's repairs, and the holds that are still open. Each line ends with a line break.
fn describe(Summary { completed, returned, holds, hold_count, carts_as_of, .. }: &Summary) -> String {
    let mut lines = Vec::new();
    if *completed > 0 {
        lines.push(format!("made {completed} entries of stock, for decisions that had not reached it"));
    }
    if let Some(scanned) = *carts_as_of {
        lines.push(format!("any unpaid carts of /orders are as they were at {}", shapes::time(scanned)));
    }
    if *returned > 0 {
        lines.push(format!("gave {returned} prepayments back, whose carts are gone"));
    }
    if !holds.is_empty() {
        lines.push(format!(
            "{hold_count} orders are held, and expire at their old times: ask your payment provider about them"
        ));
    }
    lines.extend(holds.iter().map(|order| {
        let (customer, id) = (text::quote(order.name.customer.as_str()), text::quote(order.name.id.as_str()));
        format!(
            "  order {id} of {customer}: {}{}, until {}",
            order.total,
            order.currency.map(|currency| format!(" {currency}")).unwrap_or_default(),
            shapes::time(order.expires_at.unwrap_or_default())
        )
    }));
    if *hold_count > holds.len() {
        lines.push(format!("  and {} more, which `kassa export orders` has", hold_count - holds.len()));
    }
    lines.into_iter().map(|line| line + "\n").collect()
}
