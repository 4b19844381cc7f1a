//! All places at which a test can have the process crash; see [`kassa_storage::failpoint`].
//!
//! There is a site between any two effects that a crash may separate: disk writes, messages to peers, and replies to clients.

pub use kassa_storage::failpoint::{ENABLED, hit, hit_in};

/// The sites that the tables of each module have.
pub const OF_EACH_STORE: [&str; 2] = ["before-checkpoint", "after-checkpoint"];

/// The other sites of a running pod, in the order in which the pod passes them.
pub const SITES: [&str; 36] = [
    // A start: the identity is drawn, or read; stores are made, or opened; the cluster forms; logs are read.
    "identity.before",
    "identity.written",
    "identity.renamed",
    "identity.after",
    "store.made",
    "tail.before-cut",
    "tail.after-cut",
    "marker.before",
    "marker.written",
    "marker.renamed",
    "marker.after",
    "start.opened",
    "start.formed",
    "start.recovered",
    "link.up",
    // A round: early frames, replies, the commit, late frames.
    "early.before",
    "early.between",
    "early.after",
    "replies.before",
    "replies.after",
    "log.before",
    "log.after",
    "copy.before-switch",
    "copy.after-switch",
    "late.before",
    "late.between",
    "late.after",
    // Outside of the rounds.
    "answer.before",
    "answer.after",
    "journal.before-noted",
    "journal.after-noted",
    // An upgrade. Between the first two sites, each pod passes those of the identity.
    "upgrade.surveyed",
    "upgrade.marked",
    "upgrade.raised",
    // An orderly end.
    "close.before",
    "close.after",
];

/// The sites of a conversion. Every conversion passes the first three, `kassa convert` the fourth, and `kassa up` the rest.
pub const OF_CONVERT: [&str; 9] = [
    "convert.begun",
    "convert.shard-written",
    "convert.pods-written",
    "convert.renamed",
    "convert.committed",
    "convert.old-pod-moved",
    "convert.old-kept",
    "convert.new-pod-moved",
    "convert.new-placed",
];

/// The sites of `kassa backup`.
pub const OF_BACKUP: [&str; 4] =
    ["backup.file-written", "backup.before-manifest", "backup.after-manifest", "backup.file-deleted"];

/// The site of `kassa restore --pod`, after each part of the pod has been moved into its directory.
pub const OF_RESTORE: &str = "restore.moved";

/// The site that the environment names, if no such site exists.
#[must_use]
pub fn unknown() -> Option<&'static str> {
    let of_a_store = |site: &str| {
        ["order.", "stock.", "payment."]
            .iter()
            .any(|store| site.strip_prefix(store).is_some_and(|site| OF_EACH_STORE.contains(&site)))
    };
    let known = [&SITES[..], &OF_CONVERT, &OF_BACKUP, &[OF_RESTORE]].concat();
    kassa_storage::failpoint::site().filter(|site| !known.contains(site) && !of_a_store(site))
}
