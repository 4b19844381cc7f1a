//! Tells a link's queue from its distance and its jitter, by the round trips of a window's markers.
//!
//! As in LEDBAT (RFC 6817), the *distance* is the shortest round trip, and the current delay is filtered: a queue delays every
//! answer, and jitter only some. So a link counts as queued only if the shortest round trip of the last second is long.
//!
//! Unlike in LEDBAT, the filter does not decide about growth. A window may double in each round trip, and within that second it
//! would build a queue of another second on a thin link. So a window grows only on an answer that is itself timely.

use kassa_protocols::time::{Span, Time};
use std::collections::VecDeque;

/// A window doubles while answers are delayed by less than this, and grows slowly up to `QUEUED_MAX`.
const DOUBLES_BELOW: Span = Span::from_millis(33);
/// How long data may wait in a link's queue. This is well below the election time-out, and above a busy peer's round.
const QUEUED_MAX: Span = Span::from_millis(100);
/// The current delay is the shortest round trip within this time.
const FILTER: Span = Span::from_millis(1_000);
/// If even the smallest window was queued, and stays small for this long without a prompt answer, the link's round trip must have
/// grown. Small is up to `SMALL_TIMES` the smallest, since a few answers may still be timely enough to let it grow a little.
const REMEASURE_AFTER: Span = Span::from_millis(2_000);
const SMALL_TIMES: usize = 4;
/// No longer round trip counts as distance. Otherwise senders that share a link could take each other's queues for distance,
/// and lengthen them without end.
const DISTANCE_MAX: Span = Span::from_millis(400);
/// A shorter distance gets no allowance for jitter.
const NEAR_BELOW: Span = Span::from_millis(100);
/// The longest supported round trip, plus a peer's round.
const ROUND_TRIP_MAX: Span = Span::from_millis(320);

/// What an answer shows about the link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Load {
    /// Nothing was queued.
    Light,
    /// The data has waited a little.
    Moderate,
    /// The answer is late, but another one of the last second was not.
    Unclear,
    /// All answers of the last second were late. This one has waited for `queued` of its `round_trip`.
    Queued { queued: Span, round_trip: Span },
}

#[derive(Debug, Default)]
pub struct Delay {
    distance: Option<Span>,
    /// The round trips of the last second that no later one has undercut, each with its end. So the first is the shortest.
    recent: VecDeque<(Time, Span)>,
    /// Since when the window has stayed small because answers are late. With it, the shortest round trip since then.
    stuck: Option<(Time, Span)>,
}

impl Delay {
    /// The link's round trip without any queue, as far as it is known.
    pub fn distance(&self) -> Span {
        self.distance.unwrap_or_default()
    }

    /// Records the round trip of an answer that has just arrived. The window is `times_min` as large as the smallest one.
    pub fn measure(&mut self, now: Time, round_trip: Span, times_min: usize) -> Load {
        let distance = self.distance.unwrap_or(DISTANCE_MAX).min(round_trip);
        self.distance = Some(distance);
        let usual = distance.0 + jitter_allowed(distance).0;
        let excess = |round_trip: Span| Span(round_trip.0.saturating_sub(usual));
        let load = if excess(self.filter(now, round_trip)) >= QUEUED_MAX {
            Load::Queued { queued: Span(round_trip.0 - distance.0), round_trip }
        } else if excess(round_trip) < DOUBLES_BELOW {
            Load::Light
        } else if excess(round_trip) < QUEUED_MAX {
            Load::Moderate
        } else {
            Load::Unclear
        };
        if load == Load::Light || times_min > SMALL_TIMES {
            self.stuck = None;
        } else if self.stuck.is_some() || times_min == 1 && matches!(load, Load::Queued { .. }) {
            self.remeasure(now, round_trip);
        }
        load
    }

    /// Returns the shortest round trip of the last second, including this one.
    fn filter(&mut self, now: Time, round_trip: Span) -> Span {
        while self.recent.pop_front_if(|(at, _)| now.since(*at) > FILTER).is_some() {}
        while self.recent.pop_back_if(|(_, earlier)| *earlier >= round_trip).is_some() {}
        self.recent.push_back((now, round_trip));
        self.recent[0].1
    }

    fn remeasure(&mut self, now: Time, round_trip: Span) {
        let (since, shortest) =
            self.stuck.map_or((now, round_trip), |(since, it)| (since, it.min(round_trip)));
        self.stuck = Some((since, shortest));
        if now.since(since) >= REMEASURE_AFTER {
            (self.distance, self.stuck) = (Some(shortest.min(DISTANCE_MAX)), None);
        }
    }
}

/// The delay beyond `distance` that never counts as a queue. A long link may vary so much that most answers are late, and on a busy
/// link all of them, since each frame waits for the slowest one before it. A near link gets no allowance, because its
/// time-outs are short.
fn jitter_allowed(distance: Span) -> Span {
    let beyond_near = 2 * distance.0.saturating_sub(NEAR_BELOW.0);
    Span(beyond_near.min(ROUND_TRIP_MAX.0.saturating_sub(distance.0 + DOUBLES_BELOW.0)))
}
