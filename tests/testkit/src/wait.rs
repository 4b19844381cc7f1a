//! Waiting for what other processes do. They send no event that a test could wait for, so it looks again and again.

use std::time::{Duration, Instant};

/// Longer than anything here takes on a busy machine: what has not happened by then never will.
pub const PATIENCE: Duration = Duration::from_secs(60);
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// Returns once `holds`; says `what` never came if it does not.
#[track_caller]
pub fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    eventually_some(what, || holds().ok_or("it is not so"));
}

/// The first thing that is as wanted; what was instead is said if none ever is.
#[track_caller]
pub fn eventually_some<T, E: std::fmt::Debug>(what: &str, look: impl FnMut() -> Result<T, E>) -> T {
    eventually_within(PATIENCE, what, look)
}

/// Like [`eventually_some`], for what kassa does so seldom that [`PATIENCE`] is too short.
#[track_caller]
pub fn eventually_within<T, E: std::fmt::Debug>(
    patience: Duration,
    what: &str,
    mut look: impl FnMut() -> Result<T, E>,
) -> T {
    let started = Instant::now();
    loop {
        match look() {
            Ok(seen) => return seen,
            Err(instead) => assert!(started.elapsed() < patience, "never: {what}; last: {instead:?}"),
        }
        std::thread::sleep(LOOK_EVERY);
    }
}

/// Checks all cases at once, for cases that mostly wait.
pub fn side_by_side<T: Send>(cases: impl IntoIterator<Item = T>, check: impl Fn(T) + Sync) {
    std::thread::scope(|scope| {
        for case in cases {
            scope.spawn(|| check(case));
        }
    });
}
