//! `kassa trim`: drops old entries of the ledger, once a backup has them.

use crate::cli::books::verdict;
use crate::cli::time;
use clap::{ArgGroup, Args};
use indicatif::{HumanBytes, HumanDuration};
use kassa_books::period::Period;
use kassa_books::shapes;
use kassa_books::trim::Preview;
use kassa_client::operate::Cluster;
use kassa_contract::ledger::LedgerTime;
use kassa_maintenance::live::LiveBooks;
use kassa_maintenance::target::Location;
use kassa_terminal::exit::say;
use kassa_terminal::fail::{self, Exit, Failure};
use kassa_terminal::print;
use std::time::Duration;

#[derive(Args, Clone, Debug)]
#[command(group = ArgGroup::new("safety").required(true), after_help = "\
Example:
  kassa trim --before \"90d ago\" --backup s3://shop/kassa --dry-run
  kassa trim --before \"90d ago\" --backup s3://shop/kassa

Statements, the feed and reports then begin at that time. Accounts, orders and adjustments stay, and so does the backup.
The command first reads the whole backup, and audits the cluster. It refuses books that do not balance. The cluster keeps selling.
The audit of a large shop needs disk space in TMPDIR.
With tokens, KASSA_TOKEN needs the right `operate`.")]
pub struct TrimArgs {
    /// Drop the entries before this time, such as 2026-03-01, "90d ago" or "3mo ago". Local time, unless it names a zone
    #[arg(long, value_name = "TIME")]
    before: String,
    /// The backup that must have these entries
    #[arg(long, value_name = "URL", group = "safety")]
    backup: Option<String>,
    /// Drop the entries for good, whether a backup has them or not
    #[arg(long, group = "safety")]
    without_backup: bool,
    /// Trim books that fail the audit. Later audits cannot find the errors in the dropped entries
    #[arg(long)]
    despite_audit: bool,
    /// Say what would be dropped, make all checks, and drop nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    cluster: Cluster,
}

/// # Errors
/// If the time is in the future, the backup lacks the entries, the books do not balance, or the cluster does not answer.
pub fn run(args: &TrimArgs) -> anyhow::Result<Exit> {
    let place = args.backup.as_deref().map(Location::parse).transpose()?;
    let before = time::read_for_deletion("--before", &args.before)?;
    let books = LiveBooks::connect(&args.cluster)?;
    let (now, shown) = (books.now()?, shapes::time(before));
    if before > now {
        return Err(fail::usage(format!(
            "--before {shown} is in the future: the ledger is at {}",
            shapes::time(now)
        ))
        .into());
    }
    if args.dry_run {
        let Preview { entries, bytes, all_bytes } = books.preview_trim(before)?;
        let age = HumanDuration(Duration::from_millis(now.0 - before.0));
        print::line(&format!(
            "a trim would drop the {entries} entries before {shown}, and keep the last {age}"
        ));
        print::line(&format!(
            "each copy of the ledger has {}, and would have about {} less",
            HumanBytes(all_bytes),
            HumanBytes(bytes)
        ));
    }
    if let Some(place) = place {
        books.check_backup(place, before)?;
    }
    check_books(&books, before, args.despite_audit)?;
    if args.dry_run {
        print::line("all checks pass; nothing is trimmed, because this is a dry run");
        return Ok(Exit::Done);
    }
    let bytes = books.trim(before)?;
    print::line(&format!(
        "trimmed the entries before {shown}: each copy of the ledger has {} less",
        HumanBytes(bytes)
    ));
    Ok(Exit::Done)
}

/// Refuses the trim if the books fail the audit now, since the trim would drop the entries that show why.
/// `despite_audit` overrides that refusal. Also refuses a trim that would itself make later audits fail.
fn check_books(books: &LiveBooks, before: LedgerTime, despite_audit: bool) -> Result<(), Failure> {
    let now = books.audit(Period::ALL)?;
    if !now.is_clean() {
        say(&verdict::as_text(&now));
        if !despite_audit {
            return Err(fail::impossible(
                "nothing is trimmed: the books do not balance, and a trim would drop the entries that show why\n\
                 look into these accounts first; --despite-audit then trims all the same",
            ));
        }
    }
    drop(now);
    let harm = books.harm_of_trim(before)?;
    if !harm.is_clean() {
        return Err(fail::impossible(format!(
            "{}\nnothing is trimmed: an audit would find this after a trim at {}, since stock was far behind payment then. \
             Choose another time",
            verdict::as_text(&harm),
            shapes::time(before)
        )));
    }
    Ok(())
}
