//! Recent pauses of this pod's process: it was stopped, or its machine had no time for it.
//!
//! A request that the pod reads after a pause may have been sent long before. A proxy may have given this pod up meanwhile, and
//! asked another one. So such a request counts as older by the length of the pause.

use kassa_protocols::breaks;
use kassa_protocols::time::{Span, Time};
use std::collections::VecDeque;

/// A pod runs on every beat, and much oftener under load.
const GAP_MIN: Span = Span::from_millis(100);
/// For so long after it goes on a pod takes in what came before. A request may wait for its turn, and then for a round that is
/// slow. A round that takes longer still counts by itself.
const CATCHES_UP_FOR: Span = Span::from_millis(2_000);

#[derive(Debug, Default)]
pub struct Pauses {
    /// `None` until it runs.
    ran: Option<Time>,
    /// When it went on of late, and for how long it had stood still.
    stops: VecDeque<(Time, Span)>,
}

impl Pauses {
    /// The pod runs.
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

    /// When a request may have been sent that comes in now.
    ///
    /// It may have missed one turn between two stops. Not all of them count: where every sync is slow, each round is one.
    pub fn sent(&self, now: Time) -> Time {
        let (mut longest, mut second) = (0, 0);
        for (_, stop) in &self.stops {
            (longest, second) = (longest.max(stop.0), second.max(stop.0.min(longest)));
        }
        let still = if breaks::is("standstill-ignored") { 0 } else { longest + second };
        Time(now.0.saturating_sub(still))
    }
}
