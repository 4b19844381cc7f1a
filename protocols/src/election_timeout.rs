//! An adaptive election timeout, which grows when leaders time out repeatedly.
//!
//! If the timeout is shorter than a replication round, every leader is deposed before it can answer. No fixed value
//! suits both a 1 ms disk and a 200 ms disk. So a replica doubles its timeout after repeated expiries, and halves it
//! again after each calm period. Growing timeouts let an election finish whenever delays have *some* bound, even an
//! unknown one (Dwork, Lynch and Stockmeyer 1988, §4; Chandra and Toueg 1996, figure 10).
//!
//! Each expiry costs a leader. So a pod that knows of slow disks also sets a minimum, which applies before any expiry.
//!
//! A leader whose link goes down is still suspected at once. Safety does not depend on any timeout.

use crate::time::{Span, Time};
use std::hash::{Hash, Hasher};

/// The timeout grows to at most eight times the configured value. So by default a hung pod is noticed within 2 s.
const DOUBLINGS_MAX: u64 = 3;
/// After this many configured timeouts without an expiry (10 s by default), a grown timeout is halved. It is not reset
/// at once, because a permanently slow disk would then lose several leaders in a row again.
const CALM_TIMES: u64 = 40;

/// A replica's recent election timeouts, which determine the length of the next one.
#[derive(Clone, Copy, Debug, Default)]
pub struct ElectionTimeout {
    /// When the timeout last expired.
    expired_at: Time,
    /// The number of doublings at `expired_at`, plus one. 0 if the timeout has never expired.
    expiries: u64,
    /// The shortest timeout that suits the disks' current speed.
    pub(crate) wait_min: Span,
}

impl ElectionTimeout {
    /// Records that the timeout expired on a follower, candidate or leader. `timeout` is the configured value.
    pub fn note_expiry(&mut self, now: Time, timeout: Span) {
        self.expiries = (self.remembered(now, timeout) + 1).min(DOUBLINGS_MAX + 1);
        self.expired_at = now;
    }

    /// The current timeout, given the configured `timeout`.
    #[must_use]
    pub fn wait(&self, now: Time, timeout: Span) -> Span {
        Span(timeout.0 << self.remembered(now, timeout).saturating_sub(1)).max(self.wait_min)
    }

    fn remembered(&self, now: Time, timeout: Span) -> u64 {
        let calms = now.since(self.expired_at).0.checked_div(timeout.0 * CALM_TIMES).unwrap_or(0);
        self.expiries.saturating_sub(calms)
    }
}

/// Hashes nothing. The model checker fires timers at every possible moment, so replicas that differ only in their
/// timeouts are the same state.
impl Hash for ElectionTimeout {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Span = Span::from_millis(250);

    fn at(ms: u64) -> Time {
        Time(ms * 1_000)
    }

    #[test]
    fn one_expiry_changes_nothing() {
        let mut timeout = ElectionTimeout::default();
        assert_eq!(timeout.wait(at(0), TIMEOUT), TIMEOUT);
        timeout.note_expiry(at(100), TIMEOUT);
        assert_eq!(timeout.wait(at(100), TIMEOUT), TIMEOUT);
    }

    #[test]
    fn expiries_in_a_row_double_it_up_to_a_bound() {
        let mut timeout = ElectionTimeout::default();
        let waits: Vec<u64> = (0..6)
            .map(|n| {
                timeout.note_expiry(at(n * 1_000), TIMEOUT);
                timeout.wait(at(n * 1_000), TIMEOUT).0 / TIMEOUT.0
            })
            .collect();
        assert_eq!(waits, [1, 2, 4, 8, 8, 8]);
    }

    #[test]
    fn each_calm_takes_one_doubling_back() {
        let mut timeout = ElectionTimeout::default();
        for ms in [0, 1_000, 2_000] {
            timeout.note_expiry(at(ms), TIMEOUT);
        }
        let times = |timeout: &ElectionTimeout, ms| timeout.wait(at(ms), TIMEOUT).0 / TIMEOUT.0;
        let waits = [2_000, 11_999, 12_000, 21_999, 22_000, 90_000].map(|ms| times(&timeout, ms));
        assert_eq!(waits, [4, 4, 2, 2, 1, 1]);
        timeout.note_expiry(at(12_500), TIMEOUT);
        assert_eq!(times(&timeout, 12_500), 4, "what was long enough before is so again at once");
        timeout.note_expiry(at(90_000), TIMEOUT);
        assert_eq!(times(&timeout, 90_000), 1, "one expiry by itself changes nothing");
    }
}
