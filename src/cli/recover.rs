//! `kassa recover`: restarts a cluster that has lost the majority of its disks, from the newest replicas in the
//! directories that are left.

use clap::Args;
use comfy_table::{Table, presets};
use kassa_books::recovery::{Repairs, Uncovered};
use kassa_books::shapes;
use kassa_contract::items::split_account;
use kassa_contract::money::Money;
use kassa_contract::orders::{OrderName, UnitsByAccount};
use kassa_contract::request::ItemId;
use kassa_contract::text::quote;
use kassa_maintenance::data;
use kassa_maintenance::recover::{self, Summary, TruncatedLog};
use kassa_protocols::ids::{Module, PodId};
use kassa_terminal::fail::Exit;
use kassa_terminal::print;
use std::collections::BTreeMap;
use std::path::PathBuf;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa recover kassa-data/pod-0 kassa-data/pod-1 --into recovered
  kassa up --data recovered

Use this only if most disks are lost or damaged. While a majority is intact, `kassa replace` refills the others and loses nothing.
Stop all pods first. The command takes the newest copy of each shard from the directories, and does not change them.
Changes that only other disks had are lost. The command names the orders and items that it knows to be affected.
Stock is then corrected to match payment. An open hold expires if stock lacks its units.
If some pods have run on an old copy of a disk, the data has two histories: name only the directories of the one to keep.
On Kubernetes, copy each new directory into the volume of its pod.")]
pub struct RecoverArgs {
    /// The pods' directories, or their parent directory
    #[arg(required = true)]
    pub dir: Vec<PathBuf>,
    /// A new directory, which gets one subdirectory for each pod
    #[arg(long, value_name = "DIR")]
    pub into: PathBuf,
    /// Read each log only up to its first broken record, as after a disk has lost its write cache. Acknowledged changes may be lost
    #[arg(long)]
    pub truncate_logs: bool,
}

/// Makes the new directories.
///
/// # Errors
/// If a directory cannot be used, the directories do not belong together, or no copy of a shard is left.
pub fn run(args: &RecoverArgs) -> anyhow::Result<Exit> {
    data::workspace::require_new(&args.into)?;
    let (summary, truncated) = if args.truncate_logs {
        recover::run_truncating_logs(&args.dir, &args.into).map(|(summary, logs)| (summary, Some(logs)))?
    } else {
        (recover::run(&args.dir, &args.into)?, None)
    };
    print::line(&describe_sources(&summary));
    print::line(&describe_losses(&summary.missing, truncated.as_deref()));
    describe(&summary.repairs).iter().for_each(|line| print::prose(line));
    print::line(&data::next_step(&args.into));
    Ok(Exit::Done)
}

/// How many shards came from each directory.
fn describe_sources(Summary { dirs, sources, .. }: &Summary) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(["directory", "pod", "payment and order shards", "stock shards"]);
    for (at, (dir, pod)) in dirs.iter().enumerate() {
        let of = |module| {
            sources.iter().filter(|(shard, source)| shard.module == module && **source == at).count()
        };
        let (payment, stock) = (of(Module::Payment), of(Module::Stock));
        table.add_row([dir.display().to_string(), pod.0.to_string(), payment.to_string(), stock.to_string()]);
    }
    format!("{table}\n")
}

/// Says which changes the new cluster may lack. `truncated` is `None` without `--truncate-logs`.
fn describe_losses(missing: &[PodId], truncated: Option<&[TruncatedLog]>) -> String {
    let mut lines = Vec::new();
    if !missing.is_empty() {
        let missing: Vec<String> = missing.iter().map(PodId::to_string).collect();
        lines.push(format!(
            "What may be missing: whatever only {} had, such as the last sales before the pods above were stopped, and all \
             that was done while they were.",
            missing.join(" and ")
        ));
    }
    if let Some(logs) = truncated {
        lines.extend(logs.iter().map(|TruncatedLog { dir, replayed_records, dropped_records }| {
            format!("{}: the log is truncated after {replayed_records} records, which drops at least {dropped_records}", dir.display())
        }));
        lines.push(
            "What may be lost: purchases, captures, refunds, shipments and other changes from the first broken record on, even if \
             they were acknowledged.\nBefore you sell, compare the newest rows of `kassa export entries` with your payment \
             provider and your parcels. Keep the old directories until then."
                .to_owned(),
        );
    }
    if lines.is_empty() {
        return "Nothing is missing but what none of the directories holds.".to_owned();
    }
    lines.join("\n")
}

/// Describes the corrections to the books. Returns no lines if stock and payment agreed.
fn describe(repairs: &Repairs) -> Vec<String> {
    let Repairs {
        completed,
        oversold,
        uncovered,
        held,
        committed,
        outdated,
        unshippable,
        withdrawn,
        reopened,
        trimmed,
    } = repairs;
    let mut lines = Vec::new();
    if *completed > 0 {
        lines.push(format!("\nStock has made {completed} entries for decisions of payment that it lacked."));
    }
    if let Some(time) = trimmed {
        lines.push(format!(
            "\nA copy of stock is older than {}, and payment's entries before that time are trimmed. So stock may lack sales, \
             and offer their units again: count all items before you sell.",
            shapes::time(*time)
        ));
    }
    let mut list = |title: &str, rows: Vec<String>| {
        lines.extend((!rows.is_empty()).then(|| format!("\n{title}")));
        lines.extend(rows);
    };
    let units = |units: &UnitsByAccount| {
        units.iter().map(|(id, units)| format!("  {}: {units}", account(id))).collect()
    };
    let changes = |pool: &str, changes: &BTreeMap<ItemId, (u64, u64)>| {
        let row = |(id, (before, after)): (_, &(u64, u64))| {
            format!("  {}: {before} were {pool}, and {after} are now", account(id))
        };
        changes.iter().map(row).collect()
    };
    list(
        "Orders name these items and locations, which stock lacked and has opened again. Check their prices, and count them:",
        reopened.iter().map(|id| format!("  {}", account(id))).collect(),
    );
    list("These units were paid for, and stock does not have them. Count these items:", units(oversold));
    list(
        "Orders wait for these units, which stock did not have and now counts as committed. If they are not on the shelf, record \
         the shipment that took them, or cancel them with \"restock\": false:",
        units(unshippable),
    );
    list(
        "These units are taken off sale, since a lost transfer may have moved them to a location above. Count all locations:",
        units(withdrawn),
    );
    list(
        "The committed units of these items differed from their open orders, so a payment, a shipment, a void or a cancellation \
         is lost. A surplus is written off. Check these items' orders before you ship, and count the items:",
        changes("committed", committed),
    );
    list(
        "These orders have lost a shipment, its void or a cancellation. Compare them with your parcels, record again what is \
         missing, and do not ship twice:",
        outdated.iter().map(describe_order).collect(),
    );
    list(
        "Stock cannot cover these holds, so they have expired. Your provider may have taken their money:",
        uncovered.iter().map(describe_hold).collect(),
    );
    list(
        "The held units of these items differed from their open holds. An order that is lost may have been paid for:",
        changes("held", held),
    );
    if !lines.is_empty() {
        lines.push(
            "\nOnce the cluster runs, `kassa audit` names the items whose entries differ from payment's."
                .to_owned(),
        );
    }
    lines
}

fn describe_order(OrderName { customer, id }: &OrderName) -> String {
    format!("  order {} of customer {}", quote(&id.0), quote(&customer.0))
}

fn describe_hold(Uncovered { order, item, wallet_part, currency }: &Uncovered) -> String {
    let row = format!("{}: too few units of {}", describe_order(order), account(item));
    match currency {
        _ if *wallet_part == Money::ZERO => row,
        Some(currency) => format!("{row}; {wallet_part} {currency} went back to the wallet"),
        None => format!("{row}; {wallet_part} went back to the wallet"),
    }
}

fn account(id: &ItemId) -> String {
    match split_account(&id.0) {
        (sku, "") => format!("item {}", quote(sku)),
        (sku, location) => format!("item {} at {}", quote(sku), quote(location)),
    }
}
