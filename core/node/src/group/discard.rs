//! Deletes the chunks of an interrupted snapshot.
//!
//! A replica that has applied nothing writes the chunks of a snapshot as they come (see `placement`). If the transfer is
//! interrupted, those chunks must be deleted before another snapshot begins, and before the log's first entry is applied. They
//! may be larger than memory, so each round deletes one page. Meanwhile the replica rejects snapshots and ignores log entries,
//! which its peers send again later.
//!
//! Clearing the shard with one write would be quicker, but would also delete the replica's Paxos promise.

use super::{Group, META, Snapshots};
use bytes::Bytes;
use kassa_protocols::paxos::Message;
use kassa_protocols::time::{Span, Time};
use kassa_shop::machine::{Machine, Saved};

/// The most records that one step deletes. They take the event loop a millisecond or two.
const PAGE_RECORDS_MAX: usize = 512;
/// How long a replica waits after deleting an interrupted snapshot, before it asks its peers for the shard's data again.
const ASK_AFTER: Span = Span::from_millis(20);

/// Which snapshot chunks are stored in a replica that has applied nothing yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Chunks {
    /// An earlier run of the pod may have left chunks behind.
    Unknown,
    /// The latest snapshot is arriving, and all of its chunks so far are stored.
    Arriving,
    /// Old chunks are being deleted. The records up to this key are gone.
    Discarding {
        after: Bytes,
    },
    None,
}

impl<M: Machine, T> Group<M, T> {
    pub(super) const fn is_discarding(&self) -> bool {
        matches!(self.chunks, Chunks::Discarding { .. })
    }

    /// Deletes the next page of an interrupted snapshot's records. Returns `true` once none are left. Until then, each round
    /// deletes another page.
    pub(super) fn discard_chunks(&mut self) -> bool {
        let after = match &self.chunks {
            Chunks::None => return true,
            Chunks::Unknown | Chunks::Arriving => Bytes::new(),
            Chunks::Discarding { after } => after.clone(),
        };
        let (page, after) = self.state.page(&[], &after, PAGE_RECORDS_MAX, self.discard_bytes_max);
        for (key, _) in page.records.into_iter().filter(|(key, _)| key != META) {
            self.state.install(key, None);
        }
        if page.at_end {
            self.saved = Saved::load(&mut self.machine, &self.state);
        }
        self.chunks = if page.at_end { Chunks::None } else { Chunks::Discarding { after } };
        page.at_end
    }

    pub(super) fn tick_discard(&mut self, now: Time) {
        if self.is_discarding() {
            self.discard_chunks();
            self.replica.ask_after(now + ASK_AFTER);
        }
    }

    /// Whether the message must be ignored, because it brings log entries while the chunks of an interrupted snapshot are being
    /// deleted. A message with the log's first entry starts that deletion, since that entry must be applied to an empty shard.
    ///
    /// A replica may also have accepted the first entry before the snapshot began, so that no message starts the deletion. Such a
    /// replica deletes all chunks in one round, when it applies that entry.
    pub(super) fn must_discard_before(&mut self, message: &Message) -> bool {
        let (Message::Accept { index, .. } | Message::Chosen { from: index, .. }) = message else {
            return false;
        };
        if *index == 1 && self.takes_chunks() {
            self.discard_chunks();
        }
        self.is_discarding()
    }
}
