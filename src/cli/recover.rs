//! `kassa recover`: a new start for a cluster that has lost the majority of its disks, from the newest replicas in the
//! directories that are left.

use clap::Args;
use comfy_table::{Table, presets};
use kassa_books::recovery::{Repairs, Uncovered};
use kassa_books::shapes;
use kassa_contract::fail::{self, Exit};
use kassa_contract::items::split_account;
use kassa_contract::money::Money;
use kassa_contract::orders::{OrderName, UnitsByAccount};
use kassa_contract::print;
use kassa_contract::request::ItemId;
use kassa_contract::text::escape;
use kassa_maintenance::data;
use kassa_maintenance::recover::{self, Summary};
use kassa_protocols::ids::{Module, PodId};
use std::collections::BTreeMap;
use std::path::PathBuf;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa recover kassa-data/pod-0 kassa-data/pod-1 --into recovered
  kassa up --data recovered

Only for a cluster that cannot go on: as long as the majority of its disks is good, `kassa replace` refills the
others and loses nothing. All pods must be stopped. Of each shard the newest copy in the directories is taken; what only
other disks had is lost, and is named as far as anybody knows. The directories that you name are only read.
Stock then carries out what payment has decided. An open hold that stock cannot cover expires, and is named.
Where pods went on from an old copy of a disk there are two histories: name the directories of the one to keep.
On Kubernetes, copy each new directory into the volume of its pod.")]
pub struct RecoverArgs {
    /// Directories of pods, or one that holds several
    #[arg(required = true)]
    pub dir: Vec<PathBuf>,
    /// Where the new directories go, one a pod; it must not be there yet
    #[arg(long, value_name = "DIR")]
    pub into: PathBuf,
}

/// Makes the new directories.
///
/// # Errors
/// If a directory cannot be used, they do not go together, or no copy of a shard is left.
pub fn run(args: &RecoverArgs) -> anyhow::Result<Exit> {
    if args.into.exists() {
        return Err(fail::usage(format!("--into {}: it is there already", args.into.display())).into());
    }
    let summary = recover::run(&args.dir, &args.into)?;
    print::line(&describe_sources(&summary));
    describe(&summary.repairs).iter().for_each(|line| print::line(line));
    print::line(&data::next_step(&args.into));
    Ok(Exit::Done)
}

/// How many shards came from each directory, and what may be lost.
fn describe_sources(Summary { dirs, sources, missing, .. }: &Summary) -> String {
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
    let missing: Vec<String> = missing.iter().map(PodId::to_string).collect();
    let lost = if missing.is_empty() {
        "Nothing is missing but what none of the directories holds.".to_owned()
    } else {
        format!(
            "What may be missing: whatever only {} had, such as the last sales before the pods above were stopped, and all \
             that was done while they were.",
            missing.join(" and ")
        )
    };
    format!("{table}\n\n{lost}")
}

/// What the recovery has changed in the books, as lines. There are none if stock and payment agreed.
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
        "The committed units of these items differed from their open orders, so a payment, a shipment or a cancellation is lost. \
         A surplus is written off. Check these items' orders before you ship, and count the items:",
        changes("committed", committed),
    );
    list(
        "These orders have lost a shipment or a cancellation, and show its units as open. Record it again, and do not ship twice:",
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
    format!("  order \"{}\" of customer \"{}\"", escape(&id.0), escape(&customer.0))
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
        (sku, "") => format!("item \"{}\"", escape(sku)),
        (sku, location) => format!("item \"{}\" at \"{}\"", escape(sku), escape(location)),
    }
}
