//! Sends the operations of shops to the event loop, within the concurrency limit.

use super::access::Gate;
use super::bulk::{self, Checkouts};
use super::concurrency_limit::ConcurrencyLimit;
use super::key::Key;
use super::lookup_limit::LookupLimit;
use super::problem::{Code, Problem};
use super::request_metrics::{CHECKOUT, OTHER, Rejected, RequestMetrics};
use super::search_limit::SearchLimit;
use super::trace_sampler::TraceSampler;
use super::{BATCH_WAIT, Limits, REQUEST_WAIT, answers, outcome};
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use kassa_contract::request::{Answer, Op, OrderId, Outcome, Refusal, Request};
use kassa_node::Reply;
use kassa_runtime::Handle;
use kassa_runtime::failpoint;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// The most requests that read the ledger at a time.
const READERS_SERVED_MAX: usize = 4;
/// The most reads of the ledger in progress, including queued ones.
const READERS_MAX: usize = 256;

/// What a read costs a pod. Each kind has a concurrency limit of its own.
pub(crate) enum Cost {
    /// Reads this many items or customers by their ids.
    Lookup { ids: usize },
    /// Reads a page of a list, a statement or the feed.
    Page,
    /// Makes work for every shard of a module, even if it finds little.
    Search,
}

/// The state that all requests on the shops' port share.
#[derive(Debug)]
pub struct Shop {
    pub(super) handle: Handle,
    pub gate: Gate,
    trace_sampler: TraceSampler,
    limit: ConcurrencyLimit,
    /// A separate, small concurrency limit for reads of the ledger, so that sales never queue behind such reads.
    pub(super) readers: ConcurrencyLimit,
    /// A separate limit for searches and reports, so that neither sales nor reads of the ledger queue behind them.
    searches: SearchLimit,
    /// A separate limit for lookups of items and customers, which a shop makes far more often than any other request.
    lookups: LookupLimit,
    /// The memory budget for pages, with one permit per page. A page that waits for a shard passes its slot in `readers` or
    /// `searches` on, but keeps its memory, and so its permit.
    pages: Semaphore,
    queue_wait: Duration,
    /// The memory budget for request bodies, with one permit per byte.
    pub(super) bodies: Arc<Semaphore>,
    metrics: RequestMetrics,
    pub(super) allows_test_data: bool,
}

impl Shop {
    #[must_use]
    pub fn new(handle: Handle, limits: &Limits, gate: Gate) -> Self {
        let limit =
            ConcurrencyLimit::new(limits.requests_in_flight_max, limits.served_max, limits.queue_wait);
        Self {
            handle,
            gate,
            trace_sampler: TraceSampler::default(),
            limit,
            readers: ConcurrencyLimit::new(READERS_MAX, READERS_SERVED_MAX, limits.queue_wait),
            searches: SearchLimit::new(limits.queue_wait),
            lookups: LookupLimit::new(limits.queue_wait),
            pages: Semaphore::new(limits.pages_max),
            queue_wait: limits.queue_wait,
            bodies: Arc::new(Semaphore::new(limits.bodies_bytes_max)),
            metrics: RequestMetrics::default(),
            allows_test_data: false,
        }
    }

    /// Sets whether `batch_init` runs even in a cluster that may be a real shop.
    #[must_use]
    pub fn allowing_test_data(self, allows_test_data: bool) -> Self {
        Self { allows_test_data, ..self }
    }

    #[must_use]
    pub const fn request_metrics(&self) -> &RequestMetrics {
        &self.metrics
    }

    #[must_use]
    pub const fn trace_sampler(&self) -> &TraceSampler {
        &self.trace_sampler
    }

    /// Returns the number of operations in progress, and how many of them are still queued.
    #[must_use]
    pub fn occupancy(&self) -> (usize, usize) {
        self.limit.occupancy()
    }

    /// Answers a request that reaches no route with `problem`, and counts the request in the metrics.
    pub(super) fn refuse(&self, problem: Problem) -> Response {
        self.metrics.begin(OTHER).answered(problem.code.status());
        problem.into_response()
    }

    /// Runs one operation. This future is dropped if the client disconnects. That is safe, because the operation is handed over
    /// in one step: it either never starts, or finishes without the client.
    pub(super) async fn ask(&self, op: Op, Key(key, id): Key) -> Result<Response, Problem> {
        let wait = if op.is_load() { BATCH_WAIT } else { REQUEST_WAIT };
        let is_read = op.is_read();
        let served = self.limit.serve(|| self.handle.ask_for_reply(Request { op, key, id }, wait)).await;
        self.before_answer(served.as_ref().map(|reply| &reply.outcome));
        match served.unwrap_or_else(|| Outcome::Overloaded.into()) {
            // A read changes nothing, so a time-out is reported as 503 ("nothing was done") instead of 504 ("outcome unknown").
            Reply { outcome: Outcome::Unknown, .. } if is_read => Err(outcome::unavailable(&self.handle)),
            Reply { outcome: Outcome::Done(Answer::Order(view)), is_stale } => {
                Ok(answers::order(view, is_stale))
            }
            Reply { outcome, .. } => outcome::tell(outcome, &self.handle),
        }
    }

    /// Runs independent operations concurrently. They pass the concurrency limit together, or none starts.
    pub(super) fn ask_all(
        &self,
        requests: Vec<Request>,
    ) -> impl Future<Output = Result<Vec<Result<Answer, Refusal>>, Problem>> {
        self.ask_all_within(requests, || REQUEST_WAIT)
    }

    /// Like [`Self::ask_all`]. `wait` gives the time-out, once the operations have passed the concurrency limit.
    pub(super) async fn ask_all_within(
        &self,
        requests: Vec<Request>,
        wait: impl Fn() -> Duration,
    ) -> Result<Vec<Result<Answer, Refusal>>, Problem> {
        let (count, is_read) = (requests.len(), requests.iter().all(|request| request.op.is_read()));
        let served =
            self.limit.serve_all(requests.into_iter().map(|request| self.handle.ask(request, wait()))).await;
        (0..count).for_each(|n| self.before_answer(served.as_ref().map(|outcomes| &outcomes[n])));
        // A read changes nothing, so a time-out is reported as 503 ("nothing was done") instead of 504 ("outcome unknown").
        let of_read = |problem: Problem| {
            if is_read && problem.code == Code::OutcomeUnknown {
                outcome::unavailable(&self.handle)
            } else {
                problem
            }
        };
        bulk::settle(served.ok_or_else(outcome::overloaded)?, &self.handle).map_err(of_read)
    }

    /// Runs a read of `/v1` within the limit for its cost.
    pub(super) async fn read<F>(&self, cost: Cost, read: impl FnOnce() -> F) -> Result<Response, Problem>
    where
        F: Future<Output = Result<Response, Problem>>,
    {
        let served = match cost {
            Cost::Lookup { ids } => self.lookups.serve(ids, self.limit.served(), read).await,
            Cost::Page => self.readers.serve(|| self.within_page_budget(read())).await,
            Cost::Search => {
                self.searches.serve(|| self.occupancy().0 > 0, self.within_page_budget(read())).await
            }
        };
        served.unwrap_or_else(|| Err(outcome::overloaded()))
    }

    pub(crate) async fn within_page_budget(
        &self,
        page: impl Future<Output = Result<Response, Problem>>,
    ) -> Result<Response, Problem> {
        let _permit =
            timeout(self.queue_wait, self.pages.acquire()).await.map_err(|_| outcome::overloaded())?;
        page.await
    }

    /// Checks all `orders` out at once. Monitoring counts each as a request for one checkout.
    pub(super) async fn check_out(&self, orders: &[OrderId], keys: Vec<Key>) -> Result<Checkouts, Problem> {
        let counted: Vec<_> = orders.iter().map(|_| self.metrics.begin(CHECKOUT)).collect();
        let request = |(order, Key(key, id)): (OrderId, Key)| Request { op: Op::Checkout(order), key, id };
        let results = self.ask_all(orders.iter().cloned().zip(keys).map(request).collect()).await;
        let told = results.and_then(|results| Checkouts::of(orders, results));
        for (n, counted) in counted.into_iter().enumerate() {
            let problem = match &told {
                Ok(checkouts) => checkouts.refused.get(n).map(|refused| &refused.problem),
                Err(problem) => Some(problem),
            };
            counted.answered(problem.map_or(StatusCode::OK, |problem| problem.code.status()));
        }
        told
    }

    /// Updates the metric of rejected requests, if overload or unavailability kept an operation from running. `served` is the
    /// operation's outcome, or `None` if the concurrency limit did not admit the operation.
    fn before_answer(&self, served: Option<&Outcome>) {
        failpoint::hit("answer.before");
        match served {
            None => self.metrics.rejected(Rejected::Queue),
            Some(Outcome::Overloaded) => self.metrics.rejected(Rejected::EventLoop),
            Some(Outcome::Unavailable) => self.metrics.rejected(Rejected::Unavailable),
            Some(Outcome::Done(_) | Outcome::Refused(_) | Outcome::Unknown) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::money::Money;
    use kassa_contract::request::RequestId;
    use kassa_protocols::ids::OpId;
    use kassa_runtime::clock::Clock;
    use kassa_runtime::handle::Event;

    #[tokio::test(start_paused = true)]
    async fn pages_that_wait_for_shards_keep_their_memory() {
        let (handle, _events) = Handle::channel(16, Clock::start());
        let shop = Shop::new(handle, &Limits { pages_max: 2, ..Limits::default() }, Gate::OPEN);
        let status = async |cost, ms| {
            let work = async || {
                tokio::time::sleep(Duration::from_millis(ms)).await;
                Ok(StatusCode::OK.into_response())
            };
            shop.read(cost, work).await.into_response().status().as_u16()
        };
        for (first_ms, others) in [(100, 200), (1_200, 429)] {
            let statuses = tokio::join!(
                biased;
                status(Cost::Page, first_ms),
                status(Cost::Search, first_ms),
                status(Cost::Page, 0),
                status(Cost::Search, 0),
                status(Cost::Lookup { ids: 1 }, 0)
            );
            assert_eq!(statuses, (200, 200, others, others, 200));
        }
    }

    #[tokio::test]
    async fn many_checkouts_are_shed_together_and_counted_one_by_one() {
        let (handle, events) = Handle::channel(16, Clock::start());
        handle.readiness().open();
        let shop = Shop::new(handle, &Limits { requests_in_flight_max: 5, ..Limits::default() }, Gate::OPEN);
        let orders = ["a", "b", "c"].map(OrderId::from);
        let check_out = || shop.check_out(&orders, (0..3).map(|n| Key(OpId(n), RequestId(0))).collect());
        let event_loop = async {
            assert_eq!(events.len(), 3, "the second request has begun nothing");
            let paid = Outcome::Done(Answer::CheckedOut { order: "a".into(), total_cost: Money::ZERO });
            for outcome in [paid.clone(), Outcome::Refused(Refusal::InsufficientCredit), paid] {
                let Ok(Event::Ask { reply, .. }) = events.try_recv() else { panic!("a checkout waits") };
                reply.send(outcome.into()).unwrap();
            }
        };
        let (first, second, ()) = tokio::join!(biased; check_out(), check_out(), event_loop);
        assert!(first.is_ok() && second.is_err());
        let counts = shop.metrics.read();
        assert_eq!(
            counts.requests,
            [((CHECKOUT, 200), 2), ((CHECKOUT, 409), 1), ((CHECKOUT, 429), 3)].into()
        );
        assert_eq!(counts.rejected[Rejected::Queue as usize].1, 3);
    }
}
