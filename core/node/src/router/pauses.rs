//! Recent pauses of this pod's process: it was stopped, or its machine had no time for it.
//!
//! A request that the pod reads after a pause may have been sent long before. A proxy may have given this pod up meanwhile, and
//! asked another one. So such a request counts as older by the length of the pause.

use kassa_protocols::time::{Span, Time};
use std::collections::VecDeque;

/// A longer gap between two rounds counts as a pause. Even an idle pod has a round on every heartbeat.
const GAP_MIN: Span = Span::from_millis(100);
/// How long a pause of the process is remembered. A request that was sent before the pause may reach the node this much later,
/// since it waits in the HTTP queue and then for a round to end.
const CATCHES_UP_FOR: Span = Span::from_millis(2_000);

#[derive(Debug, Default)]
pub struct Pauses {
    /// When the pod last ran. `None` before its first round.
    ran: Option<Time>,
    /// The end and the length of each recent pause.
    stops: VecDeque<(Time, Span)>,
}

impl Pauses {
    /// Records that the pod is running, and notes a pause if it has not run for a while.
    pub fn runs(&mut self, now: Time) {
        while self.stops.front().is_some_and(|(ended, _)| now.since(*ended) >= CATCHES_UP_FOR) {
            self.stops.pop_front();
        }
        let gap = self.ran.map_or(Span(0), |ran| now.since(ran));
        if gap > GAP_MIN {
            self.stops.push_back((now, gap));
        }
        self.ran = Some(now);
    }

    /// The earliest time at which a request that arrives now may have been sent.
    ///
    /// This subtracts the two longest recent pauses, since a request may have waited through two in a row. Subtracting all pauses
    /// would be too strict: on a disk with slow syncs, every round counts as a pause.
    pub fn sent(&self, now: Time) -> Time {
        let (mut longest, mut second) = (0, 0);
        for (_, stop) in &self.stops {
            (longest, second) = (longest.max(stop.0), second.max(stop.0.min(longest)));
        }
        Time(now.0.saturating_sub(longest + second))
    }
}
