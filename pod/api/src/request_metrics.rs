//! Counts and times the requests of shops since the pod started, for monitoring.

use hyper::StatusCode;
use kassa_node::counts::Histogram;
use kassa_runtime::clock::span;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Instant;

/// The route label of every checkout, including each checkout of a bulk request.
pub const CHECKOUT: &str = "/orders/checkout";
/// The route label of requests that reach no route.
pub const OTHER: &str = "other";
/// The status that is counted when a client disconnects before the answer. nginx logs the same number.
const CLIENT_GONE: u16 = 499;

/// The route label for `path`: the part before the first parameter.
#[must_use]
pub fn route(path: &'static str) -> &'static str {
    path.split("/{").next().unwrap_or(path)
}

/// Why a request was rejected without any effect.
#[derive(Clone, Copy, Debug)]
pub enum Rejected {
    /// There were too many connections.
    Connections,
    /// The queue of the concurrency limit was full, or the wait timed out.
    Queue,
    /// The event loop was overloaded.
    EventLoop,
    /// This pod cannot serve now, or no majority could be reached.
    Unavailable,
}

#[derive(Debug, Default)]
pub struct RequestMetrics(Mutex<Counts>);

#[derive(Clone, Debug)]
pub struct Counts {
    /// The number of requests, by route and status.
    pub requests: BTreeMap<(&'static str, u16), u64>,
    /// Latencies, by route.
    pub durations: BTreeMap<&'static str, Histogram>,
    /// The number of rejected requests for each reason, in the order of [`Rejected`].
    pub rejected: [(&'static str, u64); 4],
    /// The number of checkout and purchase requests, by status. These cannot be derived from `requests`, where a purchase (PUT)
    /// and a read of the order (GET) share one route label.
    pub sales: BTreeMap<u16, u64>,
    pub sale_durations: Histogram,
}

impl Default for Counts {
    fn default() -> Self {
        let rejected = ["connections", "queue", "event_loop", "unavailable"].map(|why| (why, 0));
        Self {
            requests: BTreeMap::new(),
            durations: BTreeMap::new(),
            rejected,
            sales: BTreeMap::new(),
            sale_durations: Histogram::default(),
        }
    }
}

impl RequestMetrics {
    /// Starts to time a request.
    #[must_use]
    pub fn begin(&self, route: &'static str) -> RequestTimer<'_> {
        RequestTimer {
            metrics: self,
            route,
            is_sale: route == CHECKOUT,
            status: CLIENT_GONE,
            began: Instant::now(),
        }
    }

    /// Starts to time a request for one or many purchases of `/v1`.
    #[must_use]
    pub fn begin_purchase(&self, route: &'static str) -> RequestTimer<'_> {
        let mut timer = self.begin(route);
        timer.is_sale = true;
        timer
    }

    pub fn rejected(&self, why: Rejected) {
        self.0.lock().rejected[why as usize].1 += 1;
    }

    #[must_use]
    pub fn read(&self) -> Counts {
        self.0.lock().clone()
    }
}

/// Times a request, and counts it when dropped: after the answer, or when the client disconnects.
#[derive(Debug)]
pub struct RequestTimer<'a> {
    metrics: &'a RequestMetrics,
    route: &'static str,
    is_sale: bool,
    status: u16,
    began: Instant,
}

impl RequestTimer<'_> {
    pub fn answered(mut self, status: StatusCode) {
        self.status = status.as_u16();
    }
}

impl Drop for RequestTimer<'_> {
    fn drop(&mut self) {
        let took = span(self.began.elapsed());
        let mut counts = self.metrics.0.lock();
        *counts.requests.entry((self.route, self.status)).or_default() += 1;
        // Requests that were refused for their token are answered at once, and would make the latencies look too good.
        if !matches!(self.status, 401 | 403) {
            counts.durations.entry(self.route).or_default().record(took);
            if self.is_sale {
                *counts.sales.entry(self.status).or_default() += 1;
                counts.sale_durations.record(took);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_counted_under_its_beginning() {
        assert_eq!(route("/payment/pay/{user_id}/{amount}"), "/payment/pay");
        assert_eq!(route("/payment/create_user"), "/payment/create_user");
    }

    #[test]
    fn what_was_asked_is_told_by_path_and_status() {
        let metrics = RequestMetrics::default();
        let checkout = || metrics.begin("/orders/checkout");
        checkout().answered(StatusCode::OK);
        checkout().answered(StatusCode::OK);
        drop(checkout());
        checkout().answered(StatusCode::UNAUTHORIZED);
        metrics.begin(OTHER).answered(StatusCode::NOT_FOUND);
        metrics.rejected(Rejected::Queue);
        let counts = metrics.read();
        let checkout = "/orders/checkout";
        let requests =
            [((checkout, 200), 2), ((checkout, 401), 1), ((checkout, CLIENT_GONE), 1), ((OTHER, 404), 1)];
        assert_eq!(counts.requests, requests.into());
        assert_eq!(counts.durations[checkout].count(), 3);
        assert_eq!(counts.rejected[Rejected::Queue as usize], ("queue", 1));
    }
}
