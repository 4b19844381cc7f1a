//! Decides whether a lagging pod *stands aside*, that is, turns clients away.
//!
//! A pod lags if its peers wait long for its answers, whatever the cause. That is reason enough to lead nothing. But a pod that is
//! only far from the others is the nearest pod for some clients, and no other pod would answer them sooner.
//!
//! So a lagging pod also pings itself. That ping waits for the event loop and for the disk like any other, and crosses no link.
//! The pod stands aside if this wait is long too, or if it is farther from its peers than kassa supports.

use super::failure_detector::{
    ANSWERS, FailureDetector, LAGS_AFTER, OwnWait, WELL_AFTER, median, recovers_below,
};
use crate::io::RoundBuffer;
use crate::io::message::Message;
use kassa_protocols::ids::PodId;
use kassa_protocols::time::{Span, Time};
use std::collections::VecDeque;

/// The longest supported round trip is 300 ms. This leaves room for a link's queue and a sync.
const TOO_FAR_FROM: Span = Span::from_millis(450);

#[derive(Default)]
pub struct Aside {
    /// When the next beat is due. A ping counts from then, so that it includes the time in which the pod could not run.
    beat_at: Time,
    /// When the unanswered ping was due.
    asked: Option<Time>,
    answers: VecDeque<Span>,
    /// Whether the pod stands aside. `None` unless it lags.
    verdict: Option<bool>,
    /// Since when the measurements have contradicted the verdict.
    contradicted_since: Option<Time>,
}

impl Aside {
    pub fn stands_aside(&self) -> bool {
        self.verdict == Some(true)
    }

    /// Called on each beat, after the detector has judged which pods lag.
    pub fn beat(&mut self, now: Time, me: PodId, detector: &FailureDetector, out: &mut RoundBuffer) {
        let due = std::mem::replace(&mut self.beat_at, detector.next_wakeup()).min(now);
        let Some(OwnWait { wait, others }) = detector.own_wait() else {
            *self = Self { beat_at: self.beat_at, ..Self::default() };
            return;
        };
        let asked = *self.asked.get_or_insert_with(|| {
            out.send_after_sync(me, Message::Pong(due));
            due
        });
        let without_link = median(self.answers.iter().copied()).unwrap_or_default().max(now.since(asked));
        if detector.lagging().contains(&me) {
            self.judge(now, without_link >= recovers_below(others) || wait >= TOO_FAR_FROM);
        }
    }

    pub fn handle_pong(&mut self, now: Time, asked: Time) {
        if self.asked.take_if(|at| *at == asked).is_some() {
            if self.answers.len() == ANSWERS {
                self.answers.pop_front();
            }
            self.answers.push_back(now.since(asked));
        }
    }

    /// The first verdict holds at once, since a pod lags only after it has been slow for a while. A later change must last.
    fn judge(&mut self, now: Time, is_slow: bool) {
        let after = if is_slow { LAGS_AFTER } else { WELL_AFTER };
        if self.verdict != Some(!is_slow) || now.since(*self.contradicted_since.get_or_insert(now)) >= after {
            (self.verdict, self.contradicted_since) = (Some(is_slow), None);
        }
    }
}
