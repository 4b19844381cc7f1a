//! One log line an event, also when the event repeats a hundred times a second.

use parking_lot::Mutex;
use std::fmt::Display;
use std::time::{Duration, Instant};
use tracing::warn;

/// A repeated line is left out for this long: long enough to keep a log readable over a night with a
/// pod down, short enough to show that it still is.
const REPEAT_AFTER: Duration = Duration::from_secs(30);
/// Different lines within that time, after which they are left out too: strangers can vary theirs.
const LINES_MAX: usize = 16;

/// Remembers what was said lately, and when.
#[derive(Debug, Default)]
pub struct Quiet(Mutex<Vec<(String, Instant)>>);

impl Quiet {
    /// Says `line`, unless one of its kind was said lately.
    pub fn warn(&self, kind: &str, line: impl Display) {
        if self.allows(kind, Instant::now()) {
            warn!(target: "kassa_fabric", "{line}");
        }
    }

    /// Whether a line of this kind should be said now.
    pub fn allows(&self, kind: &str, now: Instant) -> bool {
        let mut said = self.0.lock();
        said.retain(|(_, at)| now.saturating_duration_since(*at) < REPEAT_AFTER);
        let is_new = said.len() < LINES_MAX && said.iter().all(|(known, _)| known != kind);
        if is_new {
            said.push((kind.to_owned(), now));
        }
        is_new
    }

    /// What was said before is worth saying again: something has changed since.
    pub fn forget(&self) {
        self.0.lock().clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_said_once_per_interval() {
        let (quiet, start) = (Quiet::default(), Instant::now());
        assert!(quiet.allows("refused", start));
        assert!(!quiet.allows("refused", start + REPEAT_AFTER / 2));
        assert!(quiet.allows("silent", start + REPEAT_AFTER / 2));
        assert!(quiet.allows("refused", start + REPEAT_AFTER));
        quiet.forget();
        assert!(quiet.allows("refused", start + REPEAT_AFTER));
    }

    #[test]
    fn varied_lines_are_bounded_too() {
        let (quiet, start) = (Quiet::default(), Instant::now());
        let said = (0..100).filter(|i| quiet.allows(&i.to_string(), start)).count();
        assert_eq!(said, LINES_MAX);
    }
}
