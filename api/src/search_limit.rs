//! Keeps searches and reports from slowing sales.
//!
//! A search asks every shard, so even one client that never pauses would take much of each event loop's time. While the pod has other
//! operations in progress, each search therefore delays the next ones.

use super::concurrency_limit::ConcurrencyLimit;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const SERVED_MAX: usize = 2;
/// The most searches in progress, including queued ones.
const ROOM: usize = 64;
/// The pause after a search is so many times as long as the search took, up to `PAUSE_MAX`.
const PAUSE_TIMES: u32 = 9;
const PAUSE_MAX: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub struct SearchLimit {
    limit: ConcurrencyLimit,
    paused_until: Mutex<Option<Instant>>,
}

impl SearchLimit {
    pub const fn new(queue_wait: Duration) -> Self {
        Self { limit: ConcurrencyLimit::new(ROOM, SERVED_MAX, queue_wait), paused_until: Mutex::new(None) }
    }

    /// Like [`ConcurrencyLimit::serve`]. `is_busy` says whether other operations are in progress.
    pub async fn serve<F: Future>(&self, is_busy: impl Fn() -> bool, search: F) -> Option<F::Output> {
        let paced = async {
            let paused_until = *self.paused_until.lock();
            if let Some(until) = paused_until.filter(|until| *until > Instant::now()) {
                sleep_until(until).await;
            }
            let (began, was_busy) = (Instant::now(), is_busy());
            let output = search.await;
            if was_busy || is_busy() {
                *self.paused_until.lock() =
                    Some(Instant::now() + PAUSE_MAX.min(began.elapsed() * PAUSE_TIMES));
            }
            output
        };
        self.limit.serve(|| paced).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn searches_pause_only_while_the_pod_is_busy() {
        for (is_busy, total_ms) in [(false, 10), (true, 55)] {
            let (limit, began) = (SearchLimit::new(Duration::ZERO), Instant::now());
            for _ in 0..2 {
                let search = async { tokio::time::sleep(Duration::from_millis(5)).await };
                limit.serve(|| is_busy, search).await.unwrap();
            }
            assert_eq!(began.elapsed().as_millis(), total_ms);
        }
    }
}
