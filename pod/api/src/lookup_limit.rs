//! Limits the lookups of items and customers that are served at a time, so that product pages neither queue behind feeds and
//! statements nor slow sales.
//!
//! A lookup first yields to sales: the more operations the pod is serving, the fewer lookups run beside them. That delays a
//! lookup, and never refuses one. Then the lookup takes a slot for each of its ids. The queues need no bound of their own, since
//! a connection has one request at a time.

use super::concurrency_limit::hold;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

/// Enough to keep a pod busy, although each lookup waits for a round trip between zones.
const SLOTS: usize = 1_024;
/// A lookup takes one of these shares for each operation in progress. So five lookups run beside 64 purchases.
const SHARES: usize = 320;
/// This many lookups run at a time, however busy the pod is.
const SERVED_MIN: usize = 4;
/// A lookup that has waited this long for its shares continues without them.
const YIELD_MAX: Duration = Duration::from_millis(400);
/// A lookup that takes longer waits for a shard without a majority or a leader. It then stops counting, so that the lookups of
/// the other shards continue.
const HELD_MAX: Duration = Duration::from_millis(50);

#[derive(Debug)]
pub struct LookupLimit {
    shares: Semaphore,
    slots: Semaphore,
    queue_wait: Duration,
}

impl LookupLimit {
    pub const fn new(queue_wait: Duration) -> Self {
        Self { shares: Semaphore::const_new(SHARES), slots: Semaphore::const_new(SLOTS), queue_wait }
    }

    /// Runs a lookup of this many `ids` once it has its slots. `operations` counts the other operations that are being served.
    /// Returns `None`, without starting the lookup, if the wait for the slots times out.
    pub async fn serve<F: Future>(
        &self,
        ids: usize,
        operations: usize,
        lookup: impl FnOnce() -> F,
    ) -> Option<F::Output> {
        let shares = take(&self.shares, operations.min(SHARES / SERVED_MIN), YIELD_MAX).await;
        let slots = take(&self.slots, ids.min(SLOTS / SERVED_MIN), self.queue_wait).await?;
        Some(hold(HELD_MAX, lookup(), move || drop((shares, slots))).await)
    }
}

async fn take(semaphore: &Semaphore, count: usize, patience: Duration) -> Option<SemaphorePermit<'_>> {
    let count = u32::try_from(count).ok()?;
    match semaphore.try_acquire_many(count) {
        Ok(permits) => Some(permits),
        // The box keeps the timer out of each request's future.
        Err(_) => Box::pin(timeout(patience, semaphore.acquire_many(count))).await.ok()?.ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::future::join_all;
    use std::cell::Cell;
    use std::future::{pending, ready};
    use tokio::time::{Instant, sleep};

    const QUEUE_WAIT: Duration = Duration::from_millis(600);

    /// The most of 1,000 lookups that run at a time.
    async fn served_at_once(ids: usize, operations: usize) -> usize {
        let (limit, running, most) = (LookupLimit::new(QUEUE_WAIT), Cell::new(0), Cell::new(0));
        let lookup = async || {
            running.set(running.get() + 1);
            most.set(most.get().max(running.get()));
            sleep(Duration::from_millis(1)).await;
            running.set(running.get() - 1);
        };
        let served = join_all((0..1_000).map(|_| limit.serve(ids, operations, &lookup))).await;
        assert!(served.iter().all(Option::is_some), "a lookup was refused");
        most.get()
    }

    #[tokio::test(start_paused = true)]
    async fn the_limit_counts_ids_and_yields_to_sales() {
        assert_eq!(served_at_once(1, 0).await, 1_000);
        assert_eq!(served_at_once(128, 0).await, 8);
        assert_eq!(served_at_once(1, 64).await, 5);
        assert_eq!(served_at_once(128, 256).await, 4);
    }

    #[tokio::test(start_paused = true)]
    async fn sales_delay_lookups_and_never_refuse_one() {
        let (limit, began) = (LookupLimit::new(QUEUE_WAIT), Instant::now());
        let lookup = || sleep(HELD_MAX / 2);
        let served = join_all((0..1_000).map(|_| limit.serve(1, 256, lookup))).await;
        assert!(served.iter().all(Option::is_some), "a lookup was refused");
        assert!((YIELD_MAX..YIELD_MAX + HELD_MAX).contains(&began.elapsed()));
    }

    #[tokio::test(start_paused = true)]
    async fn lookups_of_a_shard_without_a_leader_pass_their_slots_on() {
        let (limit, began) = (LookupLimit::new(QUEUE_WAIT), Instant::now());
        let blocked = join_all((0..8).map(|_| limit.serve(128, 0, pending::<()>)));
        tokio::select! {
            biased;
            _ = blocked => unreachable!("the shard never answers"),
            served = limit.serve(1, 0, || ready(())) => assert_eq!((served, began.elapsed()), (Some(()), HELD_MAX)),
        }
    }
}
