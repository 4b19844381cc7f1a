//! How long recent rounds have waited for the sync of their log records.

use kassa_protocols::time::{Span, Time};

/// Few syncs are remembered, so that a busy pod forgets a single stall within milliseconds.
const SYNCS_KEPT: usize = 4;
/// A time-out is this many times the measured delay. A round that has waited for one sync may be followed by one that waits for
/// two: the running sync, and its own.
const TIMEOUT_TIMES: u64 = 3;
/// No delay stretches a time-out further. An idle pod also forgets its delays after this time.
const TIMEOUT_MAX: Span = Span::from_millis(5_000);
/// A disk counts as slow if each of its recent syncs has delayed a round this long.
const SLOW_FROM: Span = Span::from_millis(250);

/// How long to wait for a disk whose syncs have lately caused this `delay`.
pub fn timeout_for(delay: Span) -> Span {
    Span(delay.0.saturating_mul(TIMEOUT_TIMES)).min(TIMEOUT_MAX)
}

#[derive(Default)]
pub struct SyncDelays {
    /// A ring buffer, in which `next` is the oldest entry.
    delays: [Span; SYNCS_KEPT],
    next: usize,
    recorded_at: Time,
}

impl SyncDelays {
    /// Records a sync that has just ended. `since` is when the oldest round that waited for it began.
    pub(super) fn record(&mut self, now: Time, since: Time) {
        // Otherwise this sync would make a stall of long ago count as recent.
        if since.since(self.recorded_at) >= TIMEOUT_MAX && now.since(since) < SLOW_FROM {
            *self = Self::default();
        }
        self.delays[self.next] = now.since(since);
        self.next = (self.next + 1) % SYNCS_KEPT;
        self.recorded_at = now;
    }

    pub fn longest(&self, now: Time) -> Span {
        let is_recent = now.since(self.recorded_at) < TIMEOUT_MAX;
        self.delays.into_iter().max().filter(|_| is_recent).unwrap_or_default()
    }

    pub(super) fn is_disk_slow(&self) -> bool {
        self.delays.iter().all(|delay| *delay >= SLOW_FROM)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fast_sync_after_a_rest_does_not_revive_a_stall() {
        let (mut delays, stall, fast) = (SyncDelays::default(), Span::from_millis(2_000), Span(300));
        delays.record(Time(0) + stall, Time(0));
        assert_eq!(delays.longest(Time(0) + stall), stall);
        let rested = Time(0) + stall + TIMEOUT_MAX;
        delays.record(rested + fast, rested);
        assert_eq!(delays.longest(rested + fast), fast);
    }
}
