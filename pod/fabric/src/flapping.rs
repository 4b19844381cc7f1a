//! Notices a link that keeps breaking, although both its pods run and its handshakes succeed. That points to the network, as
//! when a path drops large packets.

use super::handshake::LinkError;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// A link keeps breaking if it has broken this often within [`WITHIN`], and has come back at once each time.
const TIMES: usize = 3;
const WITHIN: Duration = Duration::from_secs(30);

/// The latest breaks of the link to one peer.
#[derive(Debug, Default)]
pub struct Flapping {
    /// The id of the peer's process. The breaks of a peer that keeps restarting say nothing about the network.
    boot: u64,
    latest: VecDeque<(Instant, String)>,
}

impl Flapping {
    /// Records that a link to the process `boot` has come up.
    pub fn note_up(&mut self, boot: u64) {
        if std::mem::replace(&mut self.boot, boot) != boot {
            self.latest.clear();
        }
    }

    /// Records that a dial has failed. The last break was then an outage, or the end of the peer.
    pub fn note_failed_dial(&mut self) {
        self.latest.clear();
    }

    pub fn note_down(&mut self, now: Instant, why: &LinkError) {
        use LinkError::{Closed, Io, OtherHalfBroke, Stalled};
        if matches!(why, Io(_) | Closed | Stalled(_) | OtherHalfBroke) {
            self.latest.truncate(TIMES - 1);
            self.latest.push_front((now, why.to_string()));
        }
    }

    /// Why the link last broke, if it keeps breaking.
    pub fn keeps_breaking(&self, now: Instant) -> Option<String> {
        self.latest.get(TIMES - 1).filter(|(at, _)| now - *at < WITHIN)?;
        self.latest.front().map(|(_, why)| why.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each link is the process that it leads to, and the second in which it breaks.
    fn keeps_breaking(links: &[(u64, u64)], why: &LinkError, now_s: u64) -> bool {
        let (mut flapping, start) = (Flapping::default(), Instant::now());
        for &(boot, at_s) in links {
            flapping.note_up(boot);
            flapping.note_down(start + Duration::from_secs(at_s), why);
        }
        flapping.keeps_breaking(start + Duration::from_secs(now_s)).is_some()
    }

    #[test]
    fn only_repeated_breaks_between_the_same_processes_count() {
        let closed = &LinkError::Closed;
        assert!(keeps_breaking(&[(7, 0), (7, 2), (7, 4)], closed, 29));
        assert!(keeps_breaking(&[(7, 0), (7, 40), (7, 42), (7, 44)], closed, 45));
        assert!(!keeps_breaking(&[(7, 0), (7, 2), (7, 4)], closed, 30), "the network has recovered");
        assert!(!keeps_breaking(&[(7, 0), (7, 2)], closed, 3));
        assert!(!keeps_breaking(&[(7, 0), (8, 2), (9, 4)], closed, 5), "the peer keeps restarting");
        assert!(!keeps_breaking(&[(7, 0), (7, 2), (7, 4)], &LinkError::Overflow(1), 5), "the peer is slow");
    }

    #[test]
    fn outages_do_not_add_up() {
        let (mut flapping, now) = (Flapping::default(), Instant::now());
        for _ in 0..TIMES {
            flapping.note_failed_dial();
            flapping.note_up(7);
            flapping.note_down(now, &LinkError::Closed);
        }
        assert_eq!(flapping.keeps_breaking(now), None);
    }
}
