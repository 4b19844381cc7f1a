//! Paces the expiry of holds for the whole pod.
//!
//! One `Expire` command ends up to 256 holds, and may queue many deliveries for every stock shard. So the payment shards that
//! this pod leads take turns, and a turn lasts until stock has taken most of the deliveries. Otherwise all shards would expire
//! their holds at once after an outage, and the deliveries would fill the pod's memory and delay purchases.

use super::PaymentShard;
use crate::shards::shard_map::ShardMap;
use kassa_contract::ledger::LedgerTime;
use kassa_protocols::ids::ShardNo;
use kassa_protocols::time::{Span, Time};

/// A shard's turn to expire holds ends if stock has taken no deliveries from the outboxes for this long. So a stock shard that is
/// down slows the expiry of other holds, but cannot stop it.
const PROGRESS_AWAITED: Span = Span::from_millis(2_000);

pub struct ExpiryPacer {
    /// A turn ends once the outboxes of the shards that this pod leads have shrunk to this total size.
    backlog_bytes_max: usize,
    turn: Option<Turn>,
}

/// One shard's turn to expire holds. It covers one `Expire` command, and the sending of the resulting deliveries.
struct Turn {
    shard: ShardNo,
    /// The smallest total size of the outboxes since the command was applied. That size was reached at `progress_at`.
    least_bytes: usize,
    progress_at: Time,
}

impl ExpiryPacer {
    pub const fn new(backlog_bytes_max: usize) -> Self {
        Self { backlog_bytes_max, turn: None }
    }

    /// Gives the next turn to the shard with the most overdue hold. `time` is the cluster clock's time.
    pub fn tick(&mut self, now: Time, time: Option<LedgerTime>, shards: &mut ShardMap<PaymentShard>) {
        self.turn.take_if(|turn| turn.is_over(now, shards, self.backlog_bytes_max));
        let mut next = None;
        if self.turn.is_none() {
            let due = shards.values().filter_map(|shard| Some((shard.service.due_since(time?)?, shard.no)));
            next = due.min().map(|(_, shard)| shard);
            self.turn = next.map(|shard| Turn { shard, least_bytes: usize::MAX, progress_at: now });
        }
        if let Some(shard) = next.and_then(|no| shards.get_mut(no)) {
            shard.service.tick(now, time, true);
        }
        shards.active(now).for_each(|shard| shard.service.tick(now, time, false));
    }
}

impl Turn {
    fn is_over(&mut self, now: Time, shards: &ShardMap<PaymentShard>, backlog_bytes_max: usize) -> bool {
        if shards.get(self.shard).is_none_or(|shard| !shard.service.is_meeting_deadline()) {
            let led = shards.values().filter(|shard| shard.service.is_leading());
            let bytes = led.map(|shard| shard.service.machine().outbox().bytes()).sum();
            if bytes < self.least_bytes {
                (self.least_bytes, self.progress_at) = (bytes, now);
            }
        }
        self.least_bytes <= backlog_bytes_max || now.since(self.progress_at) >= PROGRESS_AWAITED
    }
}
