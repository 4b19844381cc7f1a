//! Keeps searches and reports from slowing sales.
//!
//! A search asks every shard, so even one client that never pauses would take much of each event loop's time. While the pod has other
//! operations in progress, each search therefore adds a pause to a shared debt. Searches wait while that debt is large.

use super::concurrency_limit::ConcurrencyLimit;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const SERVED_MAX: usize = 2;
/// The most searches in progress, including queued ones.
const ROOM: usize = 64;
/// The pause after a search is so many times as long as the search took, up to `PAUSE_MAX`.
const PAUSE_TIMES: u32 = 30;
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// A search waits only for the debt above this amount, so the few searches of one web page are answered at once.
const FREE_DEBT: Duration = Duration::from_millis(600);

#[derive(Debug)]
pub struct SearchLimit {
    limit: ConcurrencyLimit,
    /// The time at which all pauses will have passed.
    debt_until: Mutex<Option<Instant>>,
}

impl SearchLimit {
    pub const fn new(queue_wait: Duration) -> Self {
        Self { limit: ConcurrencyLimit::new(ROOM, SERVED_MAX, queue_wait), debt_until: Mutex::new(None) }
    }

    /// Like [`ConcurrencyLimit::serve`]. `is_busy` says whether other operations are in progress.
    pub async fn serve<F: Future>(&self, is_busy: impl Fn() -> bool, search: F) -> Option<F::Output> {
        let paced = async {
            let debt = self.debt_until.lock().map_or(Duration::ZERO, |until| until - Instant::now());
            if debt > FREE_DEBT {
                sleep(debt - FREE_DEBT).await;
            }
            let (began, was_busy) = (Instant::now(), is_busy());
            let output = search.await;
            if was_busy || is_busy() {
                let (mut until, now) = (self.debt_until.lock(), Instant::now());
                *until = Some(until.unwrap_or(now).max(now) + PAUSE_MAX.min((now - began) * PAUSE_TIMES));
            }
            output
        };
        self.limit.serve(|| paced).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The milliseconds until two clients have each made `count` searches of 5 ms.
    async fn time_of_searches(count: u32, is_busy: bool) -> u128 {
        let (limit, began) = (SearchLimit::new(Duration::ZERO), Instant::now());
        let client = async || {
            for _ in 0..count {
                limit.serve(|| is_busy, async { sleep(Duration::from_millis(5)).await }).await.unwrap();
            }
        };
        tokio::join!(client(), client());
        began.elapsed().as_millis()
    }

    #[tokio::test(start_paused = true)]
    async fn only_many_searches_at_a_busy_pod_pause() {
        assert_eq!(time_of_searches(100, false).await, 500);
        assert_eq!(time_of_searches(2, true).await, 10);
        // The pauses of both clients add up to 200 times 150 ms.
        assert!((29_000..30_000).contains(&time_of_searches(100, true).await));
    }
}
