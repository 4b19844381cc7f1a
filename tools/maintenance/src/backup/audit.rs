//! `kassa audit URL`: checks that no file of a backup is damaged, and that the books balance in a trial restore.

use super::latest;
use super::temporary::TemporaryCopy;
use crate::data::workspace::Workspace;
use crate::target::{Location, Use};
use kassa_books::audit::{Verdict, audit_period};
use kassa_books::backup::Error;
use kassa_books::backup::reader::{self, Moment};
use kassa_books::backup::restore::Extent;
use kassa_books::period::Period;
use kassa_books::shapes::time;
use kassa_books::spill::WithScratch;
use kassa_client::books::temporary_scratch;
use kassa_client::progress;
use kassa_contract::ledger::LedgerTime;
use kassa_terminal::exit::say;
use kassa_terminal::fail;

/// Verifies every file, restores the time `at` into a temporary directory, and audits `period` in the result.
///
/// # Errors
/// If the target or the temporary directory fails, the backup does not have that time, or it ends before `period` begins.
pub fn run(place: Location, at: Option<LedgerTime>, period: Period) -> anyhow::Result<Verdict> {
    kassa_client::runtime()?.block_on(verify_and_audit(place, at, period))
}

async fn verify_and_audit(
    place: Location,
    at: Option<LedgerTime>,
    period: Period,
) -> anyhow::Result<Verdict> {
    let store = place.open(Use::Read)?;
    let damaged = async |problems: &[Error]| {
        say(&latest::describe(&store, at, true).await);
        Verdict { damaged: problems.iter().map(Error::to_string).collect(), ..Verdict::default() }
    };
    // Create the workspace first, so that a bad `TMPDIR` is reported before the long read of the whole backup.
    let workspace = Workspace::temporary("kassa-audit-")?;
    let histories = match reader::verify_histories(&store, progress::show("reading all files")).await {
        Err(error @ Error::Damaged(..)) => return Ok(damaged(&[error]).await),
        histories => histories.map_err(|error| store.failure(&error))?,
    };
    let problems: Vec<Error> = histories.iter().flat_map(|(_, problems)| problems).cloned().collect();
    if !problems.is_empty() {
        let whole = histories.iter().filter(|(_, problems)| problems.is_empty());
        let times = reader::times_of(whole.map(|(history, _)| history));
        if !times.is_empty() {
            say(&format!("{store} has damaged files, but those for the times {times} are whole"));
        }
        return Ok(damaged(&problems).await);
    }
    say(&format!(
        "all files of {store} are whole, and it can be restored to any time {}",
        reader::times_of(histories.iter().map(|(history, _)| history))
    ));

    let moment = Moment::open(&store, at).await.map_err(|error| store.failure(&error))?;
    if let (None, Some(from)) = (at, period.from)
        && moment.time < from
    {
        return Err(fail::impossible(format!(
            "{store}: the backup is too old: it ends at {}, and --from is {}\n\
             check that `kassa backup` still runs for this place, and read its log",
            time(moment.time),
            time(from)
        ))
        .into());
    }
    let copy = TemporaryCopy::restore(&store, moment, LedgerTime(0), Extent::Cluster, workspace).await?;
    let restored = WithScratch(&copy.restored, temporary_scratch());
    Ok(audit_period(&restored, period, progress::show("auditing"))
        .await
        .map_err(|error| store.failure(&error.into()))?)
}
