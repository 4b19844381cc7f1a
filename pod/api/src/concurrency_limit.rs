//! Limits how many requests are served at a time. A request needs one of a fixed number of slots, and waits in a queue while
//! none is free.
//!
//! More concurrency than a pod can use only makes every request slower. A queued request has had no effect yet, so after a
//! time-out it is refused, and its client can safely retry. A request with a slot may block, waiting for stock or for a leader.
//! It then uses no processor time, so after a moment its slot goes to the next request.

use futures_util::future::join_all;
use parking_lot::Mutex;
use std::future::Future;
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

/// After this time, a running request passes its slot to the next queued request, and continues without one. Even a busy pod
/// answers several times faster. So a request that takes this long is blocked, as on a missing leader, and uses no processor.
const SLOT_HELD_MAX: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub struct ConcurrencyLimit {
    /// One permit for each operation in progress, whether queued or running.
    room: Semaphore,
    slots: Semaphore,
    queue_wait: Duration,
    room_max: usize,
    slots_max: usize,
    waiting: AtomicUsize,
}

/// Adds a number of operations to the count of queued operations, and subtracts them again when dropped.
struct Waiting<'a>(&'a AtomicUsize, usize);

impl<'a> Waiting<'a> {
    fn new(all: &'a AtomicUsize, count: usize) -> Self {
        all.fetch_add(count, Ordering::Relaxed);
        Self(all, count)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(self.1, Ordering::Relaxed);
    }
}

impl ConcurrencyLimit {
    #[must_use]
    pub const fn new(room: usize, slots: usize, queue_wait: Duration) -> Self {
        Self {
            room: Semaphore::const_new(room),
            slots: Semaphore::const_new(slots),
            queue_wait,
            room_max: room,
            slots_max: slots,
            waiting: AtomicUsize::new(0),
        }
    }

    /// Returns the number of operations in progress, and how many of them are still queued.
    #[must_use]
    pub fn occupancy(&self) -> (usize, usize) {
        (self.room_max - self.room.available_permits(), self.waiting.load(Ordering::Relaxed))
    }

    /// The number of operations that have a slot. An operation that is blocked has passed its slot on.
    pub(crate) fn served(&self) -> usize {
        self.slots_max - self.slots.available_permits()
    }

    /// Runs `work` once a slot is free. Returns `None`, without starting the work, if the queue is full or the wait times out.
    pub async fn serve<F: Future>(&self, work: impl FnOnce() -> F) -> Option<F::Output> {
        let (_room, slot) = self.enter(1).await?;
        Some(hold(SLOT_HELD_MAX, work(), move || drop(slot)).await)
    }

    /// Runs all `works` concurrently. Returns `None`, without starting any, if the queue is full or the wait times out. Each
    /// future frees its slot when it ends, without waiting for the others.
    pub async fn serve_all<F: Future>(
        &self,
        works: impl ExactSizeIterator<Item = F>,
    ) -> Option<Vec<F::Output>> {
        let (mut room, slots) = self.enter(works.len()).await?;
        // Slots that are still held after `SLOT_HELD_MAX` are freed by one timer for all the operations. A timer for each
        // operation would be slower, because starting a timer can cost a system call.
        let slots = &Mutex::new(Some(slots));
        let all = join_all(works.enumerate().map(|(index, work)| {
            let room = room.split(1).expect("there is room for each");
            async move {
                let output = work.await;
                if index < self.slots_max {
                    drop(slots.lock().as_mut().and_then(|slots| slots.split(1)));
                }
                drop(room);
                output
            }
        }));
        Some(hold(SLOT_HELD_MAX, all, || drop(slots.lock().take())).await)
    }

    /// Admits `count` operations. Takes their permits from `room`, which limits queued and running operations together, and then
    /// waits for permits from `slots`, which limits running operations. If `count` exceeds the total number of slots, takes all
    /// slots. Returns `None` if there is no room, or the wait times out.
    async fn enter(&self, count: usize) -> Option<(SemaphorePermit<'_>, SemaphorePermit<'_>)> {
        let room = self.room.try_acquire_many(count.try_into().ok()?).ok()?;
        let permits = count.min(self.slots_max.max(1)).try_into().ok()?;
        if let Ok(slots) = self.slots.try_acquire_many(permits) {
            return Some((room, slots));
        }
        let _waiting = Waiting::new(&self.waiting, count);
        Some((room, Box::pin(timeout(self.queue_wait, self.slots.acquire_many(permits))).await.ok()?.ok()?))
    }
}

/// Awaits `work`, and calls `free_slots` if the work is still running after `held_max`.
pub(crate) async fn hold<F: Future>(held_max: Duration, work: F, free_slots: impl FnOnce()) -> F::Output {
    let mut work = pin!(work);
    if let Ok(output) = timeout(held_max, &mut work).await {
        return output;
    }
    free_slots();
    work.await
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;
    use std::future::{pending, ready};
    use tokio::time::Instant;

    const PATIENCE: Duration = Duration::from_millis(600);

    #[tokio::test(start_paused = true)]
    async fn without_room_a_request_is_refused_at_once() {
        let limit = ConcurrencyLimit::new(1, 1, PATIENCE);
        let mut inside = pin!(limit.serve(pending::<()>));
        assert!(timeout(Duration::from_millis(1), &mut inside).await.is_err());
        let at = Instant::now();
        assert_eq!(limit.serve(|| ready(1)).await, None);
        assert_eq!(at.elapsed(), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn operations_enter_together_and_leave_one_by_one() {
        let limit = ConcurrencyLimit::new(8, 4, PATIENCE);
        let after = |ms| timeout(Duration::from_millis(ms), pending::<()>());
        let mut inside = pin!(limit.serve_all([10, 10, 5_000].into_iter().map(after)));
        assert!(timeout(Duration::from_millis(1), &mut inside).await.is_err());
        let mut next = pin!(limit.serve_all((0..3).map(ready)));
        assert!(timeout(Duration::from_millis(1), &mut next).await.is_err());
        assert_eq!(limit.occupancy(), (6, 3));
        assert!(timeout(Duration::from_millis(20), &mut inside).await.is_err());
        assert_eq!((next.await, limit.occupancy()), (Some(vec![0, 1, 2]), (1, 0)));
    }

    #[tokio::test(start_paused = true)]
    async fn what_takes_long_gives_its_place_to_the_next() {
        let limit = ConcurrencyLimit::new(8, 1, PATIENCE);
        let mut inside = pin!(limit.serve(pending::<()>));
        assert!(timeout(Duration::from_millis(1), &mut inside).await.is_err());
        let mut next = pin!(limit.serve(|| ready(1)));
        assert_eq!(limit.occupancy(), (1, 0));
        assert!(timeout(Duration::from_millis(100), &mut next).await.is_err());
        assert_eq!(limit.occupancy(), (2, 1));
        // The first request (`inside`) frees its slot after `SLOT_HELD_MAX`, but only if it is polled. So poll both requests.
        let (_, got) = tokio::join!(timeout(SLOT_HELD_MAX, &mut inside), next);
        assert_eq!(got, Some(1));
        assert_eq!(limit.occupancy(), (1, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn slow_operations_free_their_slots_and_keep_their_room() {
        let limit = ConcurrencyLimit::new(8, 2, PATIENCE);
        let after = |ms| timeout(Duration::from_millis(ms), pending::<()>());
        let state = || (limit.slots.available_permits(), limit.occupancy().0);
        // The third operation has no slot to free.
        let mut inside = pin!(limit.serve_all([10, 5_000, 10].into_iter().map(after)));
        assert!(timeout(Duration::from_millis(20), &mut inside).await.is_err());
        assert_eq!(state(), (1, 1));
        assert!(timeout(SLOT_HELD_MAX, &mut inside).await.is_err());
        assert_eq!(state(), (2, 1));
        assert!(inside.await.is_some());
        assert_eq!(state(), (2, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_without_a_place_in_time_has_begun_nothing() {
        let limit = ConcurrencyLimit::new(8, 0, PATIENCE);
        let begun = Cell::new(false);
        let at = Instant::now();
        let got = limit.serve(|| {
            begun.set(true);
            ready(1)
        });
        assert_eq!(got.await, None);
        assert_eq!((at.elapsed(), begun.get()), (PATIENCE, false));
    }

    #[tokio::test(start_paused = true)]
    async fn places_are_given_in_order_of_arrival() {
        let limit = ConcurrencyLimit::new(8, 1, PATIENCE);
        let served = std::cell::RefCell::new(Vec::new());
        let take = |n: u32| {
            let served = &served;
            limit.serve(move || async move {
                tokio::time::sleep(Duration::from_millis(10)).await;
                served.borrow_mut().push(n);
            })
        };
        tokio::join!(take(0), take(1), take(2), take(3));
        assert_eq!(*served.borrow(), [0, 1, 2, 3]);
    }
}
