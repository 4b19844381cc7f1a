//! `kassa trim`: drops old entries of the ledger, once a backup has them.

use super::target::{Place, Use};
use super::time;
use crate::backup::Error;
use crate::backup::reader;
use crate::backup::writer::check_origin;
use crate::books::{Cluster as _, shapes, trim};
use crate::cli::books::{Remote, failure, progress, verdict};
use crate::cli::operate::Cluster;
use clap::{ArgGroup, Args};
use indicatif::HumanBytes;
use kassa_contract::fail::{self, Exit};
use kassa_contract::ledger::LedgerTime;
use kassa_contract::print;

#[derive(Args, Clone, Debug)]
#[command(group = ArgGroup::new("safety").required(true), after_help = "\
Example:
  kassa trim --before \"90d ago\" --backup s3://shop/kassa

Statements, the feed and reports then begin at that time. Accounts, orders and adjustments stay, and so does the backup.
The command first reads the whole backup, and audits the cluster. The cluster sells meanwhile.
With tokens, KASSA_TOKEN needs the right `operate`.")]
pub struct TrimArgs {
    /// Such as 2026-03-01 or "90d ago". Without a zone it is this machine's
    #[arg(long, value_name = "TIME")]
    before: String,
    /// The backup that must have these entries
    #[arg(long, value_name = "URL", group = "safety")]
    backup: Option<String>,
    /// Drop the entries for good, whether a backup has them or not
    #[arg(long, group = "safety")]
    without_backup: bool,
    #[command(flatten)]
    cluster: Cluster,
}

/// # Errors
/// If the time is in the future, the backup lacks the entries, or the cluster does not answer.
pub fn run(args: &TrimArgs) -> anyhow::Result<Exit> {
    let place = args.backup.as_deref().map(Place::parse).transpose()?;
    let before = time::read("--before", &args.before)?;
    crate::cli::runtime()?.block_on(async {
        let remote = Remote::connect(&args.cluster).await?;
        let (now, shown) = (remote.cut().await.map_err(failure)?.time, shapes::time(before));
        if before > now {
            return Err(fail::usage(format!("--before {shown} is in the future: the ledger is at {}", shapes::time(now))).into());
        }
        if let Some(place) = place {
            let store = place.open(Use::Read)?;
            check_backup(&store, &remote, before).await.map_err(|error| fail::impossible(format!("{}\nnothing is trimmed", store.failure(&error))))?;
        }
        let harm = trim::harm(&remote, before, progress::show("auditing")).await.map_err(failure)?;
        if !harm.is_clean() {
            let found = verdict::as_text(&harm);
            return Err(fail::impossible(format!(
                "{found}\nnothing is trimmed: an audit would find this after a trim at {shown}, since stock was far behind payment then. \
                 Choose another time"
            ))
            .into());
        }
        let bytes = trim::trim(&remote, before, progress::show("trimming")).await.map_err(failure)?;
        print::line(&format!("trimmed the entries before {shown}: each copy of the ledger has {} less", HumanBytes(bytes)));
        Ok(Exit::Done)
    })
}

async fn check_backup(
    store: &super::Store,
    remote: &Remote,
    before: LedgerTime,
) -> crate::backup::Result<()> {
    let manifest = reader::manifest(store).await?;
    check_origin(&manifest, &remote.origin)?;
    reader::require_entries(&manifest, remote, before).await?;
    // The newest history has all entries that the cluster has. Earlier ones may be damaged for good.
    let newest = reader::verify_histories(store, progress::show("reading the backup")).await?.pop();
    newest.into_iter().flat_map(|(_, problems)| problems).next().map_or(Ok(()), Err::<(), Error>)
}
