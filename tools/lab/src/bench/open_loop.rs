//! When requests of an open loop are due.

use anyhow::Context;
use rand::distr::Distribution;
use rand_distr::Exp;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::{self, Receiver};

/// Requests that are due and not taken yet wait here, and then in the schedule: their moments do not change.
const WAITING_MAX: usize = 1024;
/// Longer than any load. At a tiny rate a gap might else not fit a `Duration`.
const GAP_S_MAX: f64 = 86_400.0;

/// The moments at which requests are due, each told when it has come: a Poisson process, so that they come as customers
/// do who know nothing of each other, sometimes several at once. Evenly spaced ones would never meet, and spare a server
/// the queues that it has in life.
///
/// A thread of its own waits for them, since the system wakes it within some 60 µs. The runtime's own timers wake to the
/// millisecond, which would be taken for latency.
///
/// # Errors
/// Where the system gives no thread.
pub fn arrivals(per_second: f64, from: Instant, until: Instant) -> anyhow::Result<Receiver<Instant>> {
    let gaps_s = Exp::new(per_second).context("a rate above 0")?;
    let (sender, receiver) = mpsc::channel(WAITING_MAX);
    let tell = move || {
        let mut due = from;
        loop {
            due += Duration::from_secs_f64(GAP_S_MAX.min(gaps_s.sample(&mut rand::rng())));
            std::thread::sleep(due.min(until).saturating_duration_since(Instant::now()));
            if due >= until || sender.blocking_send(due).is_err() {
                return;
            }
        }
    };
    std::thread::Builder::new().name("arrivals".to_owned()).spawn(tell).context("cannot start a thread")?;
    Ok(receiver)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn arrivals_come_at_their_rate_and_at_random() {
        // What is past is due at once.
        let until = Instant::now();
        let from = until.checked_sub(Duration::from_secs(100)).expect("the machine runs for longer");
        let mut arrivals = arrivals(1000.0, from, until).expect("a thread");
        let mut times = Vec::new();
        while let Some(due) = arrivals.recv().await {
            times.push(due);
        }
        // Six standard deviations of a Poisson count, so that chance never fails it.
        assert!((98_103..=101_897).contains(&times.len()), "{}", times.len());
        let long = times.windows(2).filter(|two| two[1] - two[0] > Duration::from_millis(1)).count();
        // e^-1 of the gaps are longer than the mean one.
        let share = f64::from(u32::try_from(long).expect("few")) / 100_000.0;
        assert!((share - 0.3679).abs() < 0.01, "{share}");
    }

    #[tokio::test]
    async fn none_is_told_too_early_and_the_end_is_on_time() {
        let from = Instant::now();
        let until = from + Duration::from_millis(50);
        let mut arrivals = arrivals(1000.0, from, until).expect("a thread");
        while let Some(due) = arrivals.recv().await {
            assert!(due <= Instant::now() && due < until);
        }
        assert!(Instant::now() >= until);
    }
}
