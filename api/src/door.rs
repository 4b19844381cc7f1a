//! Limits how many requests are served at a time; the others wait in line.
//!
//! More concurrency than a pod can use only makes every request wait longer. A request that waits here has done nothing
//! yet, so after a time-out it is refused, and its client can safely try again. A request that is being served may have to
//! wait for units or for a leader. It costs memory then, not time, so after a moment the next one gets its place.

use futures_util::future::join_all;
use std::future::Future;
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

/// A request that takes longer waits for something: several times what one takes at a busy pod.
const PLACE_KEPT: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub struct Door {
    /// Room for all that wait for a place or an outcome.
    room: Semaphore,
    places: Semaphore,
    patience: Duration,
    room_max: usize,
    places_max: usize,
    waiting: AtomicUsize,
}

/// Counts operations while they wait for their turn.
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

impl Door {
    #[must_use]
    pub const fn new(room: usize, places: usize, patience: Duration) -> Self {
        Self {
            room: Semaphore::const_new(room),
            places: Semaphore::const_new(places),
            patience,
            room_max: room,
            places_max: places,
            waiting: AtomicUsize::new(0),
        }
    }

    /// How many are in, or wait for their turn; and how many wait.
    #[must_use]
    pub fn crowd(&self) -> (usize, usize) {
        (self.room_max - self.room.available_permits(), self.waiting.load(Ordering::Relaxed))
    }

    /// Begins `work` when there is a place for it. `None` if there is no room, or no place in time: then it never began.
    pub async fn serve<F: Future>(&self, work: impl FnOnce() -> F) -> Option<F::Output> {
        let (room, place) = self.enter(1).await?;
        Some(hold(room, Some(place), work()).await)
    }

    /// Begins all of `works` or none. Each gives its place back when it ends, so a slow one holds only its own.
    pub async fn serve_all<F: Future>(
        &self,
        works: impl ExactSizeIterator<Item = F>,
    ) -> Option<Vec<F::Output>> {
        let (mut room, mut places) = self.enter(works.len()).await?;
        let all = join_all(
            works.map(|work| hold(room.split(1).expect("there is room for each"), places.split(1), work)),
        );
        Some(all.await)
    }

    /// Room and places for `count` operations. More operations than there are places share all places.
    async fn enter(&self, count: usize) -> Option<(SemaphorePermit<'_>, SemaphorePermit<'_>)> {
        let room = self.room.try_acquire_many(count.try_into().ok()?).ok()?;
        let permits = count.min(self.places_max.max(1)).try_into().ok()?;
        if let Ok(places) = self.places.try_acquire_many(permits) {
            return Some((room, places));
        }
        let _waiting = Waiting::new(&self.waiting, count);
        Some((room, Box::pin(timeout(self.patience, self.places.acquire_many(permits))).await.ok()?.ok()?))
    }
}

async fn hold<F: Future>(
    _room: SemaphorePermit<'_>,
    place: Option<SemaphorePermit<'_>>,
    work: F,
) -> F::Output {
    let mut work = pin!(work);
    if let Ok(output) = timeout(PLACE_KEPT, &mut work).await {
        return output;
    }
    drop(place);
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
        let door = Door::new(1, 1, PATIENCE);
        let mut inside = pin!(door.serve(pending::<()>));
        assert!(timeout(Duration::from_millis(1), &mut inside).await.is_err());
        let at = Instant::now();
        assert_eq!(door.serve(|| ready(1)).await, None);
        assert_eq!(at.elapsed(), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn operations_enter_together_and_leave_one_by_one() {
        let door = Door::new(8, 4, PATIENCE);
        let after = |ms| timeout(Duration::from_millis(ms), pending::<()>());
        let mut inside = pin!(door.serve_all([10, 10, 5_000].into_iter().map(after)));
        assert!(timeout(Duration::from_millis(1), &mut inside).await.is_err());
        let mut next = pin!(door.serve_all((0..3).map(ready)));
        assert!(timeout(Duration::from_millis(1), &mut next).await.is_err());
        assert_eq!(door.crowd(), (6, 3));
        assert!(timeout(Duration::from_millis(20), &mut inside).await.is_err());
        assert_eq!((next.await, door.crowd()), (Some(vec![0, 1, 2]), (1, 0)));
    }

    #[tokio::test(start_paused = true)]
    async fn what_takes_long_gives_its_place_to_the_next() {
        let door = Door::new(8, 1, PATIENCE);
        let mut inside = pin!(door.serve(pending::<()>));
        assert!(timeout(Duration::from_millis(1), &mut inside).await.is_err());
        let mut next = pin!(door.serve(|| ready(1)));
        assert_eq!(door.crowd(), (1, 0));
        assert!(timeout(Duration::from_millis(100), &mut next).await.is_err());
        assert_eq!(door.crowd(), (2, 1));
        // The first is looked at again once its place is due.
        let (_, got) = tokio::join!(timeout(PLACE_KEPT, &mut inside), next);
        assert_eq!(got, Some(1));
        assert_eq!(door.crowd(), (1, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_without_a_place_in_time_has_begun_nothing() {
        let door = Door::new(8, 0, PATIENCE);
        let begun = Cell::new(false);
        let at = Instant::now();
        let got = door.serve(|| {
            begun.set(true);
            ready(1)
        });
        assert_eq!(got.await, None);
        assert_eq!((at.elapsed(), begun.get()), (PATIENCE, false));
    }

    #[tokio::test(start_paused = true)]
    async fn places_are_given_in_order_of_arrival() {
        let door = Door::new(8, 1, PATIENCE);
        let served = std::cell::RefCell::new(Vec::new());
        let take = |n: u32| {
            let served = &served;
            door.serve(move || async move {
                tokio::time::sleep(Duration::from_millis(10)).await;
                served.borrow_mut().push(n);
            })
        };
        tokio::join!(take(0), take(1), take(2), take(3));
        assert_eq!(*served.borrow(), [0, 1, 2, 3]);
    }
}
