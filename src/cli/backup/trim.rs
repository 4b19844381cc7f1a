//! `kassa trim`: drops old entries of the ledger, once a backup has them.

use super::time;
use crate::cli::books::verdict;
use clap::{ArgGroup, Args};
use indicatif::{HumanBytes, HumanDuration};
use kassa_books::audit::audit;
use kassa_books::backup::Error;
use kassa_books::backup::reader;
use kassa_books::backup::writer::check_origin;
use kassa_books::trim::{self, Preview};
use kassa_books::{Cluster as _, shapes};
use kassa_client::books::{Remote, failure};
use kassa_client::operate::Cluster;
use kassa_client::progress;
use kassa_contract::exit::say;
use kassa_contract::fail::{self, Exit, Failure};
use kassa_contract::ledger::LedgerTime;
use kassa_contract::print;
use kassa_maintenance::target::{Place, Use};
use std::time::Duration;

#[derive(Args, Clone, Debug)]
#[command(group = ArgGroup::new("safety").required(true), after_help = "\
Example:
  kassa trim --before \"90d ago\" --backup s3://shop/kassa --dry-run
  kassa trim --before \"90d ago\" --backup s3://shop/kassa

Statements, the feed and reports then begin at that time. Accounts, orders and adjustments stay, and so does the backup.
The command first reads the whole backup, and audits the cluster. It refuses books that do not balance. The cluster sells meanwhile.
With tokens, KASSA_TOKEN needs the right `operate`.")]
pub struct TrimArgs {
    /// Such as 2026-03-01 or "90d ago"; "3mo ago" is months, and "3m ago" minutes. Without a zone it is this machine's
    #[arg(long, value_name = "TIME")]
    before: String,
    /// The backup that must have these entries
    #[arg(long, value_name = "URL", group = "safety")]
    backup: Option<String>,
    /// Drop the entries for good, whether a backup has them or not
    #[arg(long, group = "safety")]
    without_backup: bool,
    /// Trim books that fail the audit. Later audits no longer find what only the dropped entries show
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
    let place = args.backup.as_deref().map(Place::parse).transpose()?;
    let before = time::read("--before", &args.before)?;
    kassa_client::runtime()?.block_on(async {
        let remote = Remote::connect(&args.cluster).await?;
        let (now, shown) = (remote.cut().await.map_err(failure)?.time, shapes::time(before));
        if before > now {
            return Err(fail::usage(format!(
                "--before {shown} is in the future: the ledger is at {}",
                shapes::time(now)
            ))
            .into());
        }
        if args.dry_run {
            let Preview { entries, bytes, all_bytes } =
                trim::preview(&remote, before, progress::show("counting")).await.map_err(failure)?;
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
            let store = place.open(Use::Read)?;
            check_backup(&store, &remote, before).await.map_err(|error| {
                fail::impossible(format!("{}\nnothing is trimmed", store.failure(&error)))
            })?;
        }
        check_books(&remote, before, args.despite_audit).await?;
        if args.dry_run {
            print::line("all checks pass; nothing is trimmed, because this is a dry run");
            return Ok(Exit::Done);
        }
        let bytes = trim::trim(&remote, before, progress::show("trimming")).await.map_err(failure)?;
        print::line(&format!(
            "trimmed the entries before {shown}: each copy of the ledger has {} less",
            HumanBytes(bytes)
        ));
        Ok(Exit::Done)
    })
}

/// A trim must neither hide what the audit finds, nor make a later audit fail.
async fn check_books(remote: &Remote, before: LedgerTime, despite_audit: bool) -> Result<(), Failure> {
    let now = audit(remote, progress::show("auditing")).await.map_err(failure)?;
    if !now.is_clean() {
        say(&verdict::as_text(&now));
        if !despite_audit {
            return Err(fail::impossible(
                "nothing is trimmed: the books do not balance, and a trim would drop the entries that show why\n\
                 look into these accounts first; --despite-audit then trims all the same",
            ));
        }
    }
    let harm = trim::harm(remote, before, progress::show("auditing as if trimmed")).await.map_err(failure)?;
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

async fn check_backup(
    store: &super::Store,
    remote: &Remote,
    before: LedgerTime,
) -> kassa_books::backup::Result<()> {
    let manifest = reader::manifest(store).await?;
    check_origin(&manifest, &remote.origin)?;
    reader::require_entries(&manifest, remote, before).await?;
    // The newest history has all entries that the cluster has. Earlier ones may be damaged for good.
    let newest = reader::verify_histories(store, progress::show("reading the backup")).await?.pop();
    newest.into_iter().flat_map(|(_, problems)| problems).next().map_or(Ok(()), Err::<(), Error>)
}
