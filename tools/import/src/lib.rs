//! `kassa import`: items or customers from a CSV file into a running cluster.
//!
//! The file is read several times: to check all of it, to compare it with the cluster, and to send it. Only hashes of ids stay
//! in memory. With `--skip-bad-rows`, an extra pass lists the bad rows, since some faults are known only after the whole file
//! is read.
//!
//! # Layout
//! `source` opens the file, `encoding` turns its bytes into text, and `records` splits the text into cells. `header` finds the
//! `column`s, with `inventory` for Shopify's inventory export. `rows` reads each row, with `id`, `handles`, `name`, `spelling`, `number`, `currency` and
//! `scope` for its cells, and `shop` for the further columns of Shopify and WooCommerce. `quotes` finds the rows whose values a stray quote has moved. `repeats` compares and groups the rows of one
//! id. `fault` and `notes` collect what the user is told. `file` puts these steps together, and needs no cluster.
//! `legacy` decides whether currencies and locations are ignored, as in release 0.2.0.
//! `preflight` refuses rows that would duplicate something in the cluster, of which `catalog` has a summary.
//! `edits` names the edits in an export of kassa that are not imported.
//! `send` hands each `batch` of rows to `items` or `customers`, which write them through `client`.

mod batch;
mod catalog;
mod client;
mod column;
mod currency;
mod customers;
mod edits;
mod encoding;
mod fault;
mod file;
mod handles;
mod header;
mod id;
mod inventory;
mod items;
mod legacy;
mod name;
mod notes;
mod number;
mod options;
mod preflight;
mod quotes;
mod records;
mod repeats;
mod row;
mod rows;
mod scope;
mod send;
mod shop;
mod source;
mod spelling;

pub use fault::{Fault, Faults};
pub use file::read;
pub use header::Kind;
pub use options::Options;
pub use row::Row;

use clap::Args;
use fault::counted;
use file::{Checked, Rejection};
use kassa_client::{place, repeat};
use kassa_contract::v1::check_id;
use kassa_terminal::exit::say;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use serde_json::json;
use source::Source;
use std::path::PathBuf;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa import products.csv --dry-run --print
  kassa import products.csv --id opening-stock --currency EUR --column name=Title
  kassa import stocktake.csv --id march-count --location berlin
  kassa import wallets.csv --id old-shop --column customer=Email --column balance=Credit

Items have the columns sku, and price or stock or both. Customers have customer and optionally balance. The exports of
Shopify, WooCommerce and kassa are read as they are. If any row is wrong, nothing is imported, unless --skip-bad-rows is given.
After an interruption, the same command finishes the work and doubles nothing. With tokens, KASSA_TOKEN needs the right `shop`.")]
pub struct ImportArgs {
    /// The CSV file
    file: PathBuf,
    /// The name of this import. Each count and balance takes effect once under one name
    #[arg(long, value_name = "NAME", required_unless_present = "dry_run", value_parser = parse_name)]
    id: Option<String>,
    /// Only check the file. This needs no cluster
    #[arg(long)]
    dry_run: bool,
    /// With --dry-run: print each row as it was understood, as JSON Lines
    #[arg(long, requires = "dry_run")]
    print: bool,
    #[command(flatten)]
    options: Options,
    /// Where the cluster is; may be given several times [default: the one in ./kassa-data, else port 8000]
    #[arg(long, value_name = "URL")]
    url: Vec<String>,
    /// Or the data directory of its `kassa up`
    #[arg(long, value_name = "DIR", conflicts_with = "url")]
    data: Option<PathBuf>,
}

/// Checks that an import's name (`--id`) is a valid id. Each row's stock or balance is sent as an adjustment with this
/// name as its id.
fn parse_name(name: &str) -> Result<String, String> {
    check_id(name).map(|()| name.to_owned()).map_err(|why| format!("it {why}"))
}

/// Runs `kassa import`. Returns [`Exit::Wrong`] if the file has a fault, or if a row or its stock count was not
/// imported.
///
/// # Errors
/// If the file cannot be opened, or the cluster does not take the rows.
pub fn run(args: &ImportArgs) -> anyhow::Result<Exit> {
    let path = args.file.display();
    let mut source =
        Source::open(&args.file).map_err(|error| fail::usage(format!("{path} cannot be read: {error}")))?;
    let options = legacy::settle_options(args, &mut source)?;
    let mut file = match Checked::new(source, &options, |fault| say(&format!("skipped {fault}"))) {
        Ok(file) => file,
        Err(rejection) => return Ok(reject(args, &rejection)),
    };
    file.notes.iter().for_each(|note| say(note));
    match &args.id {
        Some(name) if !args.dry_run => import(args, name, &options, &mut file),
        _ => dry_run(args, &mut file),
    }
}

fn reject(args: &ImportArgs, Rejection { faults, has_good_rows }: &Rejection) -> Exit {
    faults.first().iter().for_each(|fault| say(&fault.to_string()));
    let (path, shown) = (args.file.display(), faults.first().len() as u64);
    let rest = if faults.count() > shown { format!(", of which {shown} are shown") } else { String::new() };
    let advice = if *has_good_rows { "; --skip-bad-rows imports the other rows" } else { "" };
    say(&format!("nothing was imported: {path} has {}{rest}{advice}", counted(faults.count(), "fault")));
    Exit::Wrong
}

/// The failure of an import that stops before its first write.
fn stopped(error: impl std::fmt::Display) -> fail::Failure {
    fail::impossible(format!("{error}\nnothing was imported"))
}

fn dry_run(args: &ImportArgs, file: &mut Checked<Source>) -> anyhow::Result<Exit> {
    file.dry_run_notes.iter().for_each(|note| say(note));
    let kind = file.kind();
    let (bad_rows, exit) = match file.bad_rows {
        0 => ("no fault".to_owned(), Exit::Done),
        count => (counted(count, "bad row"), Exit::Wrong),
    };
    let summary =
        format!("the file has {} and {bad_rows}; nothing was imported", counted(file.count, kind.noun()));
    if !args.print {
        print::line(&summary);
        return Ok(exit);
    }
    for row in file.rows()?.take_while(|_| !print::is_closed()) {
        let Row { id, amount, currency, stock, location, name, .. } = row?;
        let name = name.map(|it| format!(r#","name":{}"#, json!(it))).unwrap_or_default();
        let currency = currency.map(|it| format!(r#","currency":"{it}""#)).unwrap_or_default();
        let location = location.map(|it| format!(r#","location":{}"#, json!(it))).unwrap_or_default();
        let (id, amount, stock) = (json!(id), json!(amount.map(|it| it.to_string())), json!(stock));
        print::line(&match kind {
            Kind::Items => {
                format!(r#"{{"sku":{id},"price":{amount}{currency},"stock":{stock}{location}{name}}}"#)
            }
            Kind::Customers => format!(r#"{{"customer":{id},"balance":{amount}{currency}}}"#),
        });
    }
    say(&summary);
    Ok(exit)
}

fn import(
    args: &ImportArgs,
    name: &str,
    options: &Options,
    file: &mut Checked<Source>,
) -> anyhow::Result<Exit> {
    let targets = place::shop(&args.url, args.data.as_deref())?;
    let (import, count) = (batch::Import { kind: file.kind(), name: name.to_owned() }, file.count);
    let runtime = kassa_client::runtime()?;
    runtime.block_on(repeat::reach(&targets))?;
    if let Some(rejection) =
        runtime.block_on(preflight::check(&import, options, &targets, file)).map_err(stopped)?
    {
        return Ok(reject(args, &rejection));
    }
    let unused_edits = runtime.block_on(edits::find_unused(options, &targets, file)).map_err(stopped)?;
    unused_edits.iter().for_each(|line| say(line));
    let tally = runtime.block_on(import.send(&targets, file.groups()?, count))?;
    print::line(&tally.summary(import.kind, file.bad_rows));
    Ok(if tally.is_complete() && file.bad_rows == 0 { Exit::Done } else { Exit::Wrong })
}
