//! The events of the feed and of webhooks.

use super::Entry;
use kassa_contract::event::event_type;
use kassa_protocols::ids::Shard;
use kassa_shop::ledger::{self, Body};
use serde::Serialize;
use utoipa::ToSchema;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

/// An entry as a CloudEvent.
#[derive(Debug, Serialize, ToSchema)]
pub struct Event {
    specversion: &'static str,
    /// The event's id, which is the same whenever this event is read.
    id: String,
    source: &'static str,
    /// The entry's kind with the prefix `kassa.`, such as `kassa.stock.sold`.
    pub r#type: String,
    /// The thing that has changed: `items/`, `locations/`, `customers/` or `batches/`, followed by its id. For the event that
    /// marks a restore or a recovery, the subject is `history`.
    subject: String,
    #[schema(format = DateTime)]
    time: String,
    datacontenttype: &'static str,
    /// Names the history in which the event was read. A restore or a recovery begins another history, which may use an account's
    /// versions again.
    history: String,
    data: Entry,
}

impl Event {
    /// Converts a ledger entry to an event. Returns `None` for an internal entry, which only backups need.
    ///
    /// The event's `history` is a hash of the cluster's id and of `last_fork`, the number (epoch) that the ledger got at its last
    /// restore or recovery.
    #[must_use]
    pub fn of(shard: Shard, entry: &ledger::Entry, cluster_id: &str, last_fork: Option<u64>) -> Option<Self> {
        let data = Entry::of(entry)?;
        // The id of an account's event does not depend on the shard, so the id stays the same if the number of shards
        // changes.
        let (subject, unique) = if let Body::Batch(batch) = &entry.body {
            (format!("batches/{}", batch.incarnation.0), shard.to_string())
        } else if let Body::Fork(fork) = &entry.body {
            ("history".to_owned(), format!("{shard} {}", fork.epoch))
        } else {
            let account = data.account.as_ref()?;
            (format!("{}s/{}", account.r#type, account.id), format!("{} {}", data.version?, entry.time.0))
        };
        let history = xxh3_64(format!("{cluster_id} {}", last_fork.unwrap_or_default()).as_bytes());
        Some(Self {
            specversion: "1.0",
            id: format!("{:032x}", xxh3_128(format!("{unique} {subject}").as_bytes())),
            source: "/kassa",
            r#type: event_type(data.kind),
            subject,
            time: data.time.clone(),
            datacontenttype: "application/json",
            history: format!("{history:016x}"),
            data,
        })
    }
}
