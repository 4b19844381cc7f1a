//! `kassa backup --keep`: tells the user what retention drops, also in a dry run.

use crate::target::{Location, Use};
use indicatif::HumanBytes;
use kassa_books::backup::format::{History, Manifest};
use kassa_books::backup::inventory::Damage;
use kassa_books::backup::reader;
use kassa_books::backup::retention::{Dropped, Policy};
use kassa_books::shapes;
use kassa_client::books::Remote;
use kassa_client::operate::Cluster;
use kassa_contract::ledger::LedgerTime;
use kassa_terminal::fail::Exit;
use kassa_terminal::print;
use std::time::UNIX_EPOCH;

/// Prints what `policy` would drop now. Takes no lock, and writes nothing.
///
/// # Errors
/// If the cluster or the target fails, or the backup cannot be continued.
pub fn dry_run(cluster: &Cluster, place: Location, policy: Policy) -> anyhow::Result<Exit> {
    kassa_client::runtime()?.block_on(async {
        let remote = Remote::connect(cluster).await?;
        let store = place.open(Use::Read)?;
        let found = policy.preview(&store, &remote, &remote.origin, now()).await;
        let found = found.map_err(|error| store.failure(&error))?;
        print::line(&format!(
            "--keep would drop {}\nthe backup could then be restored to any time {}\nnothing is changed, because this is a dry run",
            describe(&found, policy),
            whole_times(&found.after, &found.damage)
        ));
        Ok(Exit::Done)
    })
}

/// This machine's time.
pub(super) fn now() -> LedgerTime {
    LedgerTime(UNIX_EPOCH.elapsed().ok().and_then(|it| it.as_millis().try_into().ok()).unwrap_or(0))
}

/// The backup's ranges of restorable time that have no damaged file, as text for the user.
pub(super) fn whole_times(manifest: &Manifest, damage: &[Damage]) -> String {
    let is_whole = |place: &usize| damage.iter().all(|damage| damage.history != *place);
    reader::times_of((0..manifest.histories.len()).filter(is_whole).map(|place| &manifest.histories[place]))
}

/// Describes what retention removes from the backup. The text completes the message "--keep has dropped" or
/// "--keep would drop".
pub(super) fn describe(Dropped { before, after, files, bytes, .. }: &Dropped, policy: Policy) -> String {
    let dropped = |count: fn(&History) -> usize| {
        let [before, after] = [before, after].map(|it| it.histories.iter().map(count).sum::<usize>());
        before - after
    };
    let counts = [
        (dropped(|_| 1), "earlier ranges of times"),
        (dropped(|it| it.cart_scans.len()), "copies of the carts"),
        (dropped(|it| it.scans.len()), "scans"),
    ];
    let mut kinds: Vec<_> =
        counts.iter().filter(|it| it.0 > 0).map(|(count, kind)| format!("{count} {kind}")).collect();
    let shortened = after.histories.iter().rfind(|history| {
        !history.dropped_below.is_empty()
            && before.histories.iter().all(|it| it.dropped_below != history.dropped_below)
    });
    kinds.extend(shortened.map(|it| format!("the trimmed entries before {}", shapes::time(it.trimmed))));
    let mut text = if kinds.is_empty() {
        "nothing".to_owned()
    } else {
        format!("{files} files with {}: {}", HumanBytes(*bytes), kinds.join(", "))
    };
    let last_trim = after.histories.last().map(|it| it.last_trim).unwrap_or_default();
    if !policy.keep.drops_trimmed && after.histories.iter().any(|it| it.trimmed < last_trim) {
        text +=
            "\nthe entries that the cluster has trimmed stay in the backup, unless you add --drop-trimmed";
    }
    if !policy.drops_abandoned && after.abandoned().next().is_some() {
        text += &format!(
            "\nthe times {} stay in the backup, because they may have orders that the cluster has lost\n\
             look at them with `kassa export orders URL --at TIME`; then --drop-abandoned lets them expire",
            reader::times_of(after.abandoned())
        );
    }
    text
}
