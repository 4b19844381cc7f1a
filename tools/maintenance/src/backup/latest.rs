//! Tells the user the latest time that a backup can restore, after a restore or an audit has failed.

use crate::target::Store;
use kassa_books::backup::reader::latest_restorable;
use kassa_books::backup::{Error, Result};
use kassa_books::shapes;
use kassa_client::progress;
use kassa_contract::ledger::LedgerTime;
use kassa_terminal::exit::say;
use kassa_terminal::fail::{self, Failure};

/// Turns the error of a restore to `at` into a message for the user. If a restore to another time may succeed, the message
/// names that time.
pub async fn failure_of_restore(
    store: &Store,
    error: &Error,
    at: Option<LedgerTime>,
    keeps_carts: bool,
) -> Failure {
    let failure = store.failure(error);
    if !matches!(error, Error::Damaged(..) | Error::NoSuchTime { .. }) {
        return failure;
    }
    // Say the cause first, because the search may take long.
    say(&failure.to_string());
    fail::impossible(format!("nothing is restored\n{}", describe(store, at, keeps_carts).await))
}

/// Names the latest time that can be restored, or says that there is none.
pub async fn describe(store: &Store, at: Option<LedgerTime>, keeps_carts: bool) -> String {
    search(store, at, keeps_carts).await.unwrap_or_else(|error| {
        format!("the search for the latest time that can be restored has failed: {}", store.failure(&error))
    })
}

async fn search(store: &Store, at: Option<LedgerTime>, keeps_carts: bool) -> Result<String> {
    let latest_up_to = |limit| {
        latest_restorable(
            store,
            limit,
            keeps_carts,
            progress::show("looking for a time that can be restored"),
        )
    };
    let Some(latest) = latest_up_to(LedgerTime(u64::MAX)).await? else {
        return Ok("no time can be restored from this backup".to_owned());
    };
    let overall = format!("the latest time that can be restored is {}", shapes::time(latest));
    // A user who asks for an earlier time wants to undo what came after it, which `latest` would bring back.
    let Some(at) = at.filter(|at| *at < latest) else {
        return Ok(format!("{overall}: give that time to `kassa restore` with --at"));
    };
    Ok(match latest_up_to(at).await? {
        Some(earlier) => {
            format!("{overall}\nup to the time of --at, the latest is {}", shapes::time(earlier))
        }
        None => format!("{overall}\nup to the time of --at, there is none"),
    })
}
