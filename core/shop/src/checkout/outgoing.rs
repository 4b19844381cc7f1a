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

/// A stock shard that needs a newer watermark, the id below which all transactions have ended.
#[derive(Debug, Default)]
struct Behind {
    /// The watermark that the shard has last acknowledged.
    acknowledged: Option<TxnId>,
    /// The shard is sent watermarks until it acknowledges this one or a higher one. `None` until the shard's next
    /// acknowledgement, which sets the goal to the coordinator's next transaction id.
    goal: Option<TxnId>,
}

#[derive(Debug, Default)]
pub struct Outgoing {
    timing: Timing,
    reserves: Vec<(ShardNo, ToStock)>,
    /// The `Resolve` messages that [`Self::take`] is about to return.
    resolves: Vec<(ShardNo, ToStock)>,
    releases: Vec<(ShardNo, TxnId)>,
    confirms: Vec<(ShardNo, TxnId)>,
    confirm_at: Option<Time>,
    finished: Vec<TxnId>,
    finish_at: Option<Time>,
    behind: BTreeMap<ShardNo, Behind>,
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
        self.behind = (0..stock_shards).map(|no| (ShardNo(no), Behind::default())).collect_tree();
        self.watermark_at = now;
        self.confirm_at = Some(now);
    }

    #[inline]
    pub fn reserve(&mut self, shard: ShardNo, txn: TxnId, units: Units, wait: bool) {
        self.reserves.push((shard, ToStock::Reserve { txn, units, wait, again: false }));
    }
    pub fn release(&mut self, shard: ShardNo, txn: TxnId) {
        self.releases.push((shard, txn));
    }
    /// Queues a confirmation for the next batch. The delay is safe, because the watermark stays at or below the
    /// transaction until stock has acknowledged.
    #[inline]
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
        self.behind.entry(shard).or_default().goal = None;
    }

    /// Notes that a stock shard has logged `watermark`. The shard needs no further update once it has reached its
    /// `goal`.
    ///
    /// The goal is set to the coordinator's next transaction id, and stays there until [`Self::moved`] clears it. Even
    /// a refused checkout uses up an id. So if the goal followed the ids, a stream of refusals would keep stock logging
    /// new watermarks.
    pub fn heard<R>(&mut self, coordinator: &Coordinator<R>, shard: ShardNo, watermark: TxnId) {
        let Some(behind) = self.behind.get_mut(&shard) else { return };
        behind.acknowledged = Some(watermark);
        if watermark >= *behind.goal.get_or_insert(coordinator.upcoming()) {
            self.behind.remove(&shard);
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
    #[inline]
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

    /// Whether [`Self::take`] or [`Self::take_finished`] may return something.
    #[must_use]
    #[inline]
    pub fn is_due(&self, now: Time) -> bool {
        let is_full =
            self.confirms.len() >= self.timing.confirm_batch_max || self.finished.len() >= FINISH_BATCH_MAX;
        !self.reserves.is_empty() || !self.releases.is_empty() || is_full || self.next_batch() <= now
    }

    /// When confirmations, watermarks or a `Finished` command are due next.
    #[inline]
    fn next_batch(&self) -> Time {
        let gathered = self.confirm_at.unwrap_or(Time::NEVER).min(self.finish_at.unwrap_or(Time::NEVER));
        gathered.min(if self.behind.is_empty() { Time::NEVER } else { self.watermark_at })
    }

    /// Takes the messages that are due, each with its stock shard and that shard's watermark.
    pub fn take<R>(
        &mut self,
        now: Time,
        coordinator: &Coordinator<R>,
    ) -> impl Iterator<Item = (ShardNo, TxnId, ToStock)> {
        self.queue_resolves(now, coordinator);
        let all = self.resolves.drain(..).chain(self.reserves.drain(..));
        all.map(|(shard, message)| (shard, coordinator.watermark(shard), message))
    }

    /// Queues the releases and confirmations that are due. A shard that only needs a newer watermark gets an empty
    /// message, since every message carries the watermark.
    fn queue_resolves<R>(&mut self, now: Time, coordinator: &Coordinator<R>) {
        let mut queue =
            |shard, confirm, release| self.resolves.push((shard, ToStock::Resolve { confirm, release }));
        if !self.releases.is_empty() {
            drain_by_shard(&mut self.releases, |shard, txns| queue(shard, Txns::new(), txns));
        }
        if self.confirms.len() >= self.timing.confirm_batch_max || self.confirm_at.is_some_and(|at| at <= now)
        {
            self.confirm_at = None;
            drain_by_shard(&mut self.confirms, |shard, txns| queue(shard, txns, Txns::new()));
        }
        if self.watermark_at <= now && !self.behind.is_empty() {
            // All shards of a pod send at the same moments, so that their watermarks share messages and commands.
            self.watermark_at = now.next_beat(self.timing.watermark_every);
            for (&shard, behind) in &self.behind {
                let is_told = self.resolves.iter().any(|(to, _)| *to == shard);
                if !is_told && behind.acknowledged != Some(coordinator.watermark(shard)) {
                    self.resolves
                        .push((shard, ToStock::Resolve { confirm: Txns::new(), release: Txns::new() }));
                }
            }
        }
    }

    /// Takes the charges that all their stock shards have acknowledged, if it is time to log them in a `Finished`
    /// command.
    #[inline]
    pub fn take_finished(&mut self, now: Time) -> Vec<TxnId> {
        if self.finished.len() < FINISH_BATCH_MAX && self.finish_at.is_none_or(|at| now < at) {
            return Vec::new();
        }
        self.finish_at = None;
        std::mem::take(&mut self.finished)
    }

    #[must_use]
    pub fn next_wakeup<R>(&self, coordinator: &Coordinator<R>) -> Time {
        let resend = if coordinator.is_empty() { Time::NEVER } else { self.resend_at };
        self.next_batch().min(resend)
    }
}

/// Empties `txns`, and calls `visit` once for each stock shard with its transactions.
fn drain_by_shard(txns: &mut Vec<(ShardNo, TxnId)>, mut visit: impl FnMut(ShardNo, Txns)) {
    txns.sort_by_key(|(shard, _)| *shard);
    for of_shard in txns.chunk_by(|a, b| a.0 == b.0) {
        visit(of_shard[0].0, of_shard.iter().map(|(_, txn)| *txn).collect());
    }
    txns.clear();
}
