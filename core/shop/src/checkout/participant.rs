//! The in-memory state of a stock shard's leader: the requests that wait for units, and the reservations whose outcome
//! stock has not heard yet.
//!
//! Each shard serves waiting requests first come, first served. Coordinators that wait visit the shards one by one in
//! shard order, so they cannot deadlock. Obsolete requests do not block the queue: a release or a watermark removes
//! them, and a request that can no longer be satisfied is refused without waiting for its turn.

use super::Units;
use crate::stock::Purpose;
use kassa_contract::request::ItemId;
use kassa_protocols::ids::{PodId, TxnId};
use kassa_protocols::time::{Span, Time};
use std::collections::{BTreeSet, VecDeque};

/// The age at which stock asks payment about an unconfirmed reservation, if another request waits for its items.
pub const DOUBT_WANTED: Span = Span::from_millis(200);
/// The age at which stock asks payment about any other unconfirmed reservation.
pub const DOUBT: Span = Span::from_millis(2_000);
/// How long stock waits for payment's answer about a reservation before asking again.
pub const ASK_AGAIN: Span = Span::from_millis(300);
/// The most requests that wait at one shard. Further requests are answered with `Busy`.
pub const QUEUE_MAX: usize = 16_384;

/// When an item can supply the requested units.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cover {
    Now,
    /// The item has enough units only if other reservations are released.
    Later,
    /// The item has too few units even if all its reservations are released.
    Never,
}

/// A request to reserve that waits in the queue.
#[derive(Clone, Debug)]
pub struct Waiting {
    pub txn: TxnId,
    pub lines: Units,
    pub purpose: Option<Purpose>,
    pub answer_to: PodId,
    /// Whether the leader has begun another attempt to reserve this request's units, and awaits the result.
    trying: bool,
}

/// The waiting requests and the unconfirmed reservations that a stock shard's leader tracks.
#[derive(Debug, Default)]
pub struct Participant {
    queue: VecDeque<Waiting>,
    /// Each unconfirmed reservation, sorted by id, with when it was first seen and when payment was last asked about it.
    held: Vec<(TxnId, Time, Option<Time>)>,
}

impl Participant {
    /// Whether a queued request wants one of these items. If so, a new request has to queue behind it.
    #[must_use]
    #[inline]
    pub fn is_wanted(&self, lines: &[(ItemId, u64)]) -> bool {
        !self.queue.is_empty() && self.queue.iter().any(|waiting| shares(&waiting.lines, lines))
    }

    /// Appends a request to the queue, or returns `false` if the queue is full. A resent request keeps its place, and
    /// its answer goes to the latest sender.
    pub fn enqueue(&mut self, txn: TxnId, lines: Units, purpose: Option<Purpose>, answer_to: PodId) -> bool {
        if let Some(waiting) = self.queue.iter_mut().find(|waiting| waiting.txn == txn) {
            waiting.answer_to = answer_to;
            return true;
        }
        if self.queue.len() >= QUEUE_MAX {
            return false;
        }
        self.queue.push_back(Waiting { txn, lines, purpose, answer_to, trying: false });
        true
    }

    /// Removes a request from the queue, after it was answered or its transaction was released.
    pub fn remove(&mut self, txn: TxnId) -> Option<Waiting> {
        let at = self.queue.iter().position(|waiting| waiting.txn == txn)?;
        self.queue.remove(at)
    }

    /// Drops a payment shard's queued requests whose transaction ids are below `watermark`. Payment has ended those
    /// transactions, so they need no units any more.
    pub fn raise(&mut self, watermark: TxnId) {
        self.queue.retain(|waiting| waiting.txn.shard != watermark.shard || waiting.txn >= watermark);
    }

    /// The requests to try now: those whose units are available and not wanted by an earlier request, and those that
    /// can never be satisfied. A request is not returned again until [`Self::still_busy`] is called for it.
    pub fn turns(&mut self, mut cover: impl FnMut(&ItemId, u64) -> Cover) -> Vec<Waiting> {
        let mut ahead: BTreeSet<ItemId> = BTreeSet::new();
        let mut turns = Vec::new();
        for waiting in &mut self.queue {
            let covers = waiting.lines.iter().map(|(item, units)| cover(item, *units)).max();
            let blocked = waiting.lines.iter().any(|(item, _)| ahead.contains(item));
            let due = match covers {
                Some(Cover::Never) => true,
                Some(Cover::Now) | None => !blocked,
                Some(Cover::Later) => false,
            };
            if due && !waiting.trying {
                waiting.trying = true;
                turns.push(waiting.clone());
            }
            if covers != Some(Cover::Never) {
                ahead.extend(waiting.lines.iter().map(|(item, _)| item.clone()));
            }
        }
        turns
    }

    /// Notes that a queued request was tried, and its units are still unavailable. The request keeps its place, and may
    /// be tried again. Does nothing if the request has left the queue.
    pub fn still_busy(&mut self, txn: TxnId) {
        if let Some(waiting) = self.queue.iter_mut().find(|waiting| waiting.txn == txn) {
            waiting.trying = false;
        }
    }

    #[must_use]
    pub fn waiting(&self) -> usize {
        self.queue.len()
    }

    /// The reservations whose outcome stock should now ask payment for. `held` lists all unconfirmed reservations, each
    /// with whether a request waits for one of its items.
    ///
    /// Stock never gives a reservation up just because it is old. Only payment knows whether the transaction was
    /// charged.
    pub fn doubts(&mut self, now: Time, held: impl Iterator<Item = (TxnId, bool)>) -> Vec<TxnId> {
        let known = std::mem::replace(&mut self.held, Vec::with_capacity(held.size_hint().0));
        let mut doubts = Vec::new();
        for (txn, wanted) in held {
            let (_, since, asked) =
                known.binary_search_by_key(&txn, |(txn, ..)| *txn).map_or((txn, now, None), |at| known[at]);
            let patience = if wanted { DOUBT_WANTED } else { DOUBT };
            let due = now.since(since) >= patience && asked.is_none_or(|asked| now.since(asked) >= ASK_AGAIN);
            if due {
                doubts.push(txn);
            }
            let at = self.held.partition_point(|(other, ..)| *other < txn);
            self.held.insert(at, (txn, since, if due { Some(now) } else { asked }));
        }
        doubts
    }

    /// The number of unconfirmed reservations, and when the oldest was first seen, as of the last call of
    /// [`Self::doubts`].
    #[must_use]
    pub fn held(&self) -> (usize, Option<Time>) {
        (self.held.len(), self.held.iter().map(|(_, since, _)| *since).min())
    }

    /// Whether somebody waits for `item`.
    #[must_use]
    pub fn wants(&self, item: &ItemId) -> bool {
        self.queue.iter().any(|waiting| waiting.lines.iter().any(|(wanted, _)| wanted == item))
    }

    /// Clears all state when the pod loses leadership. Returns the waiting requests, so that their senders can be told.
    pub fn drain(&mut self) -> Vec<Waiting> {
        self.held.clear();
        self.queue.drain(..).collect()
    }
}

fn shares(a: &[(ItemId, u64)], b: &[(ItemId, u64)]) -> bool {
    a.iter().any(|(item, _)| b.iter().any(|(other, _)| other == item))
}
