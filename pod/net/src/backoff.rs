//! Exponential back-off with jitter.

use std::time::Duration;

/// The pauses between attempts. Each is twice as long as the last, up to a limit.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    first: Duration,
    next: Duration,
    max: Duration,
}

impl Backoff {
    pub fn new(first: Duration, max: Duration) -> Self {
        let first = first.min(max);
        Self { first, next: first, max }
    }

    /// The next pause, shortened at random by up to half, so that callers who failed together do not all try again at once.
    pub fn next_pause(&mut self) -> Duration {
        self.next_whole_pause().mul_f64(rand::random_range(0.5..=1.0))
    }

    /// The next pause, without jitter.
    pub fn next_whole_pause(&mut self) -> Duration {
        let doubled = (self.next * 2).min(self.max);
        std::mem::replace(&mut self.next, doubled)
    }

    pub const fn reset(&mut self) {
        self.next = self.first;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_cap_until_a_reset() {
        let seconds = Duration::from_secs;
        let mut backoff = Backoff::new(seconds(2), seconds(20));
        for longest in [2, 4, 8, 16, 20, 20, 20].map(seconds) {
            let pause = backoff.next_pause();
            assert!((longest / 2..=longest).contains(&pause), "{pause:?} of {longest:?}");
        }
        backoff.reset();
        assert_eq!([(); 2].map(|()| backoff.next_whole_pause()), [2, 4].map(seconds));
    }
}
