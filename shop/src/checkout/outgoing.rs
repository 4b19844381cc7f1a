//! Batches the messages from a payment shard to stock shards. Reservations and releases are sent at once. Confirmations
//! and watermarks are sent periodically.

use super::Units;
use super::coordinator::Coordinator;
use crate::stock::Txns;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{ShardNo, TxnId};
use kassa_protocols::time::{Span, Time};
use std::collections::{BTreeMap, BTreeSet};

/// Charges that all their stock shards have acknowledged are collected, and logged together in one `Finished` command.
/// Once this many are collected, the command is logged without waiting for its timer.
const FINISH_BATCH_MAX: usize = 1_024;
/// How often to check for unanswered messages.
const RESEND_EVERY: Span = Span::from_millis(100);
/// The wait before a message is resent to a newly elected stock leader that was not ready for requests. The wait is
/// short, since such a leader becomes ready within a few round trips.
pub(super) const SERVES_WITHIN: Span = Span::from_millis(10);

/// The intervals and limits of batching.
#[derive(Clone, Copy, Debug, Default)]
pub struct Timing {
    /// The interval at which confirmations are sent. All shards of a pod send at the same moments, so that a stock
    /// shard logs their confirmations in one write. `None` sends at once. The blocking two-phase commit needs that,
    /// because its items stay locked until they are confirmed.
    pub confirm_after: Option<Span>,
    pub finish_after: Span,
    pub watermark_every: Span,
    pub confirm_batch_max: usize,
}

/// A message to the leader of a stock shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ToStock {
    /// Asks to reserve units. `again` marks a resend of an unanswered request.
    Reserve {
        txn: TxnId,
        units: Units,
        wait: bool,
        again: bool,
    },
    Resolve {
        confirm: Txns,
        release: Txns,
    },
}

#[derive(Debug, Default)]
pub struct Outgoing {
    timing: Timing,
    reserves: Vec<(ShardNo, ToStock)>,
    releases: Vec<(ShardNo, TxnId)>,
    confirms: Vec<(ShardNo, TxnId)>,
    confirm_at: Option<Time>,
    finished: Vec<TxnId>,
    finish_at: Option<Time>,
    /// The stock shards that may need to be sent a newer watermark, the id below which all transactions have ended.
    moved: BTreeSet<ShardNo>,
    /// The watermark that each stock shard has acknowledged.
    acknowledged: BTreeMap<ShardNo, TxnId>,
    watermark_at: Time,
    resend_at: Time,
    /// Stock shards whose new leader has replied that it is not ready for requests yet.
    not_serving: BTreeSet<ShardNo>,
}

impl Outgoing {
    #[must_use]
    pub fn new(timing: Timing) -> Self {
        Self { timing, ..Self::default() }
    }

    /// Resets the state when this pod becomes the payment shard's leader. Every stock shard will be sent a watermark,
    /// the id below which all transactions have ended. Stock then releases the reservations that earlier leaders never
    /// charged.
    pub fn lead(&mut self, now: Time, stock_shards: u16) {
        *self = Self::new(self.timing);
        self.moved = (0..stock_shards).map(ShardNo).collect_tree();
        (self.watermark_at, self.confirm_at) = (now, Some(now));
    }

    pub fn reserve(&mut self, shard: ShardNo, txn: TxnId, units: Units, wait: bool) {
        self.reserves.push((shard, ToStock::Reserve { txn, units, wait, again: false }));
    }
    pub fn release(&mut self, shard: ShardNo, txn: TxnId) {
        self.releases.push((shard, txn));
    }
    pub fn confirm(&mut self, now: Time, shard: ShardNo, txn: TxnId) {
        self.confirms.push((shard, txn));
        let at = self.timing.confirm_after.map_or(now, |after| now.next_beat(after));
        self.confirm_at.get_or_insert(at);
    }
    pub fn finish(&mut self, now: Time, txn: TxnId) {
        self.finished.push(txn);
        self.finish_at.get_or_insert(now.next_beat(self.timing.finish_after));
    }

    /// Notes that the stock shard's watermark may have advanced, so that the shard is sent the new one.
    pub fn moved(&mut self, shard: ShardNo) {
        self.moved.insert(shard);
    }

    /// Notes that a stock shard has logged `watermark`. The shard needs no further update if that watermark is current
    /// and the shard has no open transactions.
    pub fn heard<R>(&mut self, coordinator: &Coordinator<R>, shard: ShardNo, watermark: TxnId) {
        self.acknowledged.insert(shard, watermark);
        if coordinator.has_open(shard) || coordinator.watermark(shard) != watermark {
            self.moved.insert(shard);
        } else {
            self.moved.remove(&shard);
        }
    }

    /// Schedules an early resend, because the pod that was taken for the stock shard's leader is not ready for
    /// requests.
    pub fn not_serving(&mut self, now: Time, shard: ShardNo) {
        self.not_serving.insert(shard);
        self.resend_at = self.resend_at.min(now + SERVES_WITHIN);
    }

    /// Returns `Some` when it is time to check for unanswered messages. The set has the stock shards whose leaders were
    /// not ready for requests, and should be tried again.
    pub fn look_over(&mut self, now: Time) -> Option<BTreeSet<ShardNo>> {
        (self.resend_at <= now).then(|| {
            self.resend_at = now + RESEND_EVERY;
            std::mem::take(&mut self.not_serving)
        })
    }

    /// Marks the queued requests to reserve as resends, from index `first` on.
    pub fn repeated(&mut self, first: usize) {
        for (_, reserve) in &mut self.reserves[first..] {
            if let ToStock::Reserve { again, .. } = reserve {
                *again = true;
            }
        }
    }
    #[must_use]
    pub fn reserves(&self) -> usize {
        self.reserves.len()
    }

    /// Takes the messages that are due, each with its stock shard and that shard's watermark.
    pub fn take<R>(
        &mut self,
        now: Time,
        coordinator: &Coordinator<R>,
    ) -> impl Iterator<Item = (ShardNo, TxnId, ToStock)> {
        let resolve = |(shard, (confirm, release))| (shard, ToStock::Resolve { confirm, release });
        let all =
            self.take_resolves(now, coordinator).into_iter().map(resolve).chain(self.reserves.drain(..));
        all.map(|(shard, message)| (shard, coordinator.watermark(shard), message))
    }

    /// Takes the transactions that each stock shard is now to confirm and to release. A shard gets two empty lists if
    /// it only needs a newer watermark (the id below which all transactions have ended), since every message carries
    /// the watermark.
    fn take_resolves<R>(
        &mut self,
        now: Time,
        coordinator: &Coordinator<R>,
    ) -> BTreeMap<ShardNo, (Txns, Txns)> {
        let mut due: BTreeMap<ShardNo, (Txns, Txns)> = BTreeMap::new();
        for (shard, txn) in self.releases.drain(..) {
            due.entry(shard).or_default().1.push(txn);
        }
        if self.confirms.len() >= self.timing.confirm_batch_max || self.confirm_at.is_some_and(|at| at <= now)
        {
            self.confirm_at = None;
            for (shard, txn) in self.confirms.drain(..) {
                due.entry(shard).or_default().0.push(txn);
            }
        }
        if self.watermark_at <= now && !self.moved.is_empty() {
            self.watermark_at = now + self.timing.watermark_every;
            let is_behind =
                |shard: &&ShardNo| self.acknowledged.get(shard) != Some(&coordinator.watermark(**shard));
            for &shard in self.moved.iter().filter(is_behind) {
                due.entry(shard).or_default();
            }
        }
        due
    }

    /// Takes the charges that all their stock shards have acknowledged, if it is time to log them in a `Finished`
    /// command.
    pub fn take_finished(&mut self, now: Time) -> Vec<TxnId> {
        if self.finished.len() < FINISH_BATCH_MAX && self.finish_at.is_none_or(|at| now < at) {
            return Vec::new();
        }
        self.finish_at = None;
        std::mem::take(&mut self.finished)
    }

    #[must_use]
    pub fn next_wakeup<R>(&self, coordinator: &Coordinator<R>) -> Time {
        let gathered = self.confirm_at.unwrap_or(Time::NEVER).min(self.finish_at.unwrap_or(Time::NEVER));
        let watermark = if self.moved.is_empty() { Time::NEVER } else { self.watermark_at };
        let resend = if coordinator.is_empty() { Time::NEVER } else { self.resend_at };
        gathered.min(watermark).min(resend)
    }
}
