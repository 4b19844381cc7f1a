//! `kassa import`: items or customers from a CSV file into a running cluster.
//!
//! The import does what the file means, or nothing: a doubt ends in the right value, or in a wrong row whose error names the
//! cause and the way on. What a file does not say changes nothing. A note remains only where kassa errs towards selling less, or
//! has no use for a column.
//!
//! # Layout
//! | module | job |
//! |---|---|
//! | `read` | turns the file into rows, without a cluster |
//! | `plan` | compares the rows with the cluster, and gives changes or errors |
//! | `apply` | sends the changes |
//! | `options`, `row` | the flags, and what a row asks for |
//! | `client`, `write`, `account`, `entry` | the requests, and their answers |
//! | `report`, `advice`, `summary`, `print` | what the user is told |
//! | `currency`, `spelling` | the rules for codes and ids that several stages share |

mod account;
mod advice;
mod apply;
mod client;
mod currency;
mod entry;
mod options;
mod plan;
mod print;
mod read;
mod report;
mod row;
mod spelling;
mod summary;
mod write;

pub use options::Options;
pub use read::{Source, Table};
pub use report::Severity;
pub use row::Row;

use advice::{COUNTED_AT_CONDITION, OVERWRITE};
use clap::Args;
use client::Client;
use jiff::{SignedDuration, Timestamp};
use kassa_client::{place, repeat};
use kassa_contract::v1::check_id;
use kassa_terminal::exit::say;
use kassa_terminal::fail::{self, Exit, Failure};
use plan::{Change, Planner, Purpose};
use report::{Report, counted};
use std::path::PathBuf;
use summary::Summary;

/// How far a file's time may be ahead of this machine's clock, as it is if another machine has written the file.
const FILE_TIME_AHEAD_MAX: SignedDuration = SignedDuration::from_mins(1);

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa import products.csv --dry-run --print
  kassa import products.csv --id opening-stock --currency EUR
  kassa import products.csv --id nightly --currency EUR --column stock=
  kassa import stocktake.csv --id march-count --location berlin --counted-at \"2026-03-01 18:00\"
  kassa import wallets.csv --id old-shop --column customer=Number --column balance=Credit

Items have the columns sku, and price, stock, name or for_sale. Customers have customer and optionally balance. The exports of
Shopify, WooCommerce and kassa are read as they are. Without --counted-at, a count is opening stock: it is set only for an item
that has never had units. An export of Shopify's or WooCommerce's products is the whole catalogue with its statuses, unless --partial is given.
If any row is wrong, nothing is imported, unless --skip-bad-rows is given.
After an interruption, the same command finishes the work and doubles nothing. With tokens, KASSA_TOKEN needs the right `shop`.")]
pub struct ImportArgs {
    /// The CSV file
    file: PathBuf,
    /// The name of this import. Each count and balance takes effect once under one name
    #[arg(long, value_name = "NAME", required_unless_present = "dry_run", value_parser = parse_name)]
    id: Option<String>,
    /// Only check the file. With --url or --data, also compare it with the cluster
    #[arg(long)]
    dry_run: bool,
    /// With --dry-run: print each row as it was understood, and the values that it would replace, as JSON Lines
    #[arg(long, requires = "dry_run")]
    print: bool,
    #[command(flatten)]
    pub options: Options,
    /// Where the cluster is; may be given several times [default: the one in ./kassa-data, else port 8000]
    #[arg(long, value_name = "URL")]
    url: Vec<String>,
    /// Or the data directory of its `kassa up`
    #[arg(long, value_name = "DIR", conflicts_with = "url")]
    data: Option<PathBuf>,
}

/// An import's name is the id of its adjustments.
fn parse_name(name: &str) -> Result<String, String> {
    check_id(name).map(|()| name.to_owned()).map_err(|why| format!("it {why}"))
}

/// Runs `kassa import`. `counted_at` is the time that the flag's text means, unless that is `file`. Returns [`Exit::Wrong`] if
/// the file is refused, or if a row is skipped or reported.
///
/// # Errors
/// If the file cannot be opened, `counted_at` cannot be used, or the cluster does not take the rows.
pub fn run(args: &ImportArgs, counted_at: Option<Timestamp>) -> anyhow::Result<Exit> {
    if counted_at > Some(Timestamp::now()) {
        return Err(fail::usage("--counted-at is in the future; check the time and its zone").into());
    }
    let path = args.file.display();
    let source =
        Source::open(&args.file).map_err(|error| fail::usage(format!("{path} cannot be read: {error}")))?;
    let counted_at = match args.options.counted_at.as_deref() {
        Some("file") => Some(time_of_file(&source)?),
        _ => counted_at,
    };
    let mut table = match Table::read(source, &args.options) {
        Ok(table) => table,
        Err(error) => return Ok(refuse(&[error.to_string()], &format!("{path} cannot be used"))),
    };
    if counted_at.is_some() && !table.has_counts() {
        let why = format!("--counted-at needs counts, but no column of stock is read from {path}");
        return Err(fail::usage(why).into());
    }
    if let Some(exit) = refuse_wrong_rows(args, &table.report, table.accounts > 0) {
        return Ok(exit);
    }
    say_all(table.describe());
    if counted_at.is_some() && table.header().is_of_shop() {
        let shop = table.header().format;
        say(&format!("{COUNTED_AT_CONDITION}. If {shop} misses one, this import gives the item wrong units"));
    }
    say_all(table.report.short_listing(Severity::Note));
    say_left_out(&table.report);
    if table.accounts == 0 {
        let kind = table.header().kind;
        return Ok(refuse(&[], &format!("no {kind} with a value to import follows the header of {path}")));
    } else if args.dry_run && args.url.is_empty() && args.data.is_none() {
        return show_rows(args, &table);
    }
    let targets = place::shop(&args.url, args.data.as_deref())?;
    kassa_client::runtime()?.block_on(async {
        repeat::reach(&targets).await?;
        plan_and_apply(args, &mut table, &Client::new(targets), counted_at).await
    })
}

/// The time that `--counted-at file` means.
fn time_of_file(source: &Source) -> Result<Timestamp, Failure> {
    let written_at = source.written_at().ok_or(fail::usage("--counted-at file: a pipe has no time"))?;
    let now = Timestamp::now();
    if written_at.duration_since(now) > FILE_TIME_AHEAD_MAX {
        return Err(fail::usage(format!(
            "--counted-at file: the file's time, {written_at:.0}, is in the future, as after unpacking a ZIP archive from \
             another time zone; give --counted-at with the time of the count. {COUNTED_AT_CONDITION}"
        )));
    }
    // The ledger's times are whole milliseconds.
    Ok(Timestamp::from_millisecond(written_at.min(now).as_millisecond()).expect("the time is valid"))
}

/// A dry run without a cluster.
fn show_rows(args: &ImportArgs, table: &Table) -> anyhow::Result<Exit> {
    let kind = table.header().kind;
    let bad_rows = table.report.rows(Severity::Wrong);
    for rows in table.rows_by_id().take(if args.print { usize::MAX } else { 0 }) {
        rows?.iter().for_each(|row| print::row(kind, row, None));
        if kassa_terminal::print::is_closed() {
            break;
        }
    }
    let faults = if bad_rows == 0 { "no fault".to_owned() } else { counted(bad_rows, "bad row") };
    conclude(args, &format!("the file has {} and {faults}", counted(table.accounts, &kind.to_string())));
    Ok(if bad_rows == 0 { Exit::Done } else { Exit::Wrong })
}

async fn plan_and_apply(
    args: &ImportArgs,
    table: &mut Table<'_>,
    client: &Client,
    counted_at: Option<Timestamp>,
) -> anyhow::Result<Exit> {
    let stopped = |error| fail::impossible(format!("{error}\nnothing was imported"));
    if let Some(time) = counted_at
        && client.is_trimmed(time).await.map_err(stopped)?
    {
        let why = "--counted-at is in trimmed history, so the later changes are unknown; count again";
        return Err(fail::usage(why).into());
    }
    plan::link_labels(table, client).await.map_err(stopped)?;
    say_all(table.describe_links());
    let name = args.id.as_deref().unwrap_or_default();
    let planner = Planner::new(table, client, name, counted_at).await.map_err(stopped)?;
    let ((mut summary, has_outdated_values), unlisted) =
        tokio::try_join!(check(args, &planner), planner.unlisted_items()).map_err(stopped)?;
    let unread = table.report.rows(Severity::Wrong);
    if let Some(exit) = refuse_wrong_rows(args, &summary.report, summary.has_imported_any()) {
        return Ok(exit);
    }
    let notes = summary.report.short_listing(Severity::Note);
    let sets_unedited = args.options.overwrite || (args.options.force_counts && table.has_counts());
    if has_outdated_values && !table.has_edits && unread == 0 && !sets_unedited {
        let why = format!(
            "the export has no edit, but differs from the shop; export again and edit that file, or edit on_hand and give \
             --counted-at. {COUNTED_AT_CONDITION}. {OVERWRITE}. --force-counts sets all counts, which undoes the sales since. \
             No import changes a balance"
        );
        return Ok(refuse(&notes, &why));
    }
    say_all(notes);
    say_all(unlisted.note_stranded_units(summary.creates_or_puts_on_sale()));
    let mut applied = Ok(());
    if !args.dry_run {
        summary = Summary::default();
        applied = apply::run(&planner, &mut summary).await;
    }
    say_all(summary.changes(planner.kind()));
    say_left_out(&summary.report);
    say_all(unlisted.lines());
    say_all(unlisted.advice(table));
    let unlisted_items = unlisted.lines().len() as u64;
    applied?;
    conclude(args, &summary.line(planner.kind(), unread, unlisted_items));
    let left_out = unread + summary.report.rows(Severity::Wrong) + summary.report.rows(Severity::Reported);
    Ok(if left_out + unlisted_items == 0 { Exit::Done } else { Exit::Wrong })
}

/// Plans the whole file without writing. Also returns whether an unedited value of an export differs from the shop's.
async fn check(args: &ImportArgs, planner: &Planner<'_>) -> anyhow::Result<(Summary, bool)> {
    let purpose = if args.dry_run { Purpose::Predict } else { Purpose::Check };
    let mut summary = Summary::default();
    let mut has_outdated_values = false;
    let mut progress = kassa_client::progress::show("comparing");
    let add = |changes: Vec<Change>| {
        for change in changes {
            if args.print {
                change.rows.iter().for_each(|row| print::row(planner.kind(), row, Some(&change)));
            }
            has_outdated_values |= change.writes.has_outdated_values;
            summary.add(change.into_outcome());
        }
        progress(summary.seen, planner.run.table.accounts);
    };
    planner.each_batch(purpose, async |changes| Ok(changes), add).await?;
    Ok((summary, has_outdated_values))
}

/// Ends the import if a row is wrong, unless `--skip-bad-rows` can import others.
fn refuse_wrong_rows(args: &ImportArgs, report: &Report, has_right_rows: bool) -> Option<Exit> {
    let wrong = report.rows(Severity::Wrong);
    let advice = if has_right_rows { "; --skip-bad-rows imports the other rows" } else { "" };
    let why = format!("{} has {}{advice}", args.file.display(), counted(wrong, "bad row"));
    (wrong > 0 && !(args.options.skip_bad_rows && has_right_rows))
        .then(|| refuse(&report.short_listing(Severity::Wrong), &why))
}

fn refuse(lines: &[String], why: &str) -> Exit {
    lines.iter().for_each(|line| say(line));
    say(&format!("nothing was imported: {why}"));
    Exit::Wrong
}

fn say_left_out(report: &Report) {
    say_all(report.full_listing(Severity::Wrong).iter().map(|line| format!("skipped {line}")));
    say_all(report.full_listing(Severity::Reported));
}

fn say_all(lines: impl IntoIterator<Item = impl AsRef<str>>) {
    lines.into_iter().for_each(|line| say(line.as_ref()));
}

/// Prints the last line. With `--print`, standard output is only for the rows.
fn conclude(args: &ImportArgs, summary: &str) {
    let line = format!("{summary}{}", if args.dry_run { "; nothing was imported" } else { "" });
    if args.print { say(&line) } else { kassa_terminal::print::line(&line) }
}
