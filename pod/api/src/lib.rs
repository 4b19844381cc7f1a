//! The HTTP API for shops. This crate parses a request into an operation, hands the operation to the pod's event loop, and turns
//! the outcome into a response. The rules of the shop are elsewhere, in `kassa-shop`.
//!
//! # The path of a request
//! 1. [`port`] starts a [`server`], which accepts the connection. [`wire`] and [`malformed`] answer input that is not valid HTTP.
//! 2. [`front`] assigns the idempotency [`key`], checks the head ([`request`], [`hosts`]) and receives the [`body`].
//! 3. A route checks the token ([`access`]) and builds the operation. [`v1`] has the routes under `/v1`. [`contract`] has the old
//!    routes, which take all their [`arguments`] from the path. Both tables also generate the OpenAPI [`mod@document`].
//!    `stray_quantity` guards the edits of a cart, and `test_data` guards `batch_init`.
//! 4. [`shop`] waits for the [`concurrency_limit`], and sends the operation to the event loop.
//! 5. [`outcome`] turns the result into one of the [`answers`], or into a [`problem`]. [`bulk`] combines many results.
//! 6. [`request_metrics`] counts the request, and the [`trace_sampler`] decides whether to keep its [`trace`].
//!
//! # Middleware
//! [`browsers`] uses tower-http for the pages' security headers, for gzip, and against writes from other sites. A program's sale
//! passes through no tower layer, because the usual ones do not fit:
//! - Time-outs: only the event loop knows whether a request that timed out had no effect (503) or may still have one (504).
//! - Concurrency limit: a request that is blocked must pass its slot to the next request.
//! - Body limit: tower would close the connection while the client is still sending, and the client would lose the answer.

pub mod access;
pub mod answers;
pub mod arguments;
pub mod body;
pub mod browsers;
pub mod bulk;
pub mod concurrency_limit;
pub mod contract;
pub mod document;
pub mod front;
pub mod health;
pub mod hosts;
pub mod key;
pub mod level;
mod lookup_limit;
pub mod malformed;
pub mod outcome;
pub mod port;
pub mod problem;
pub mod request;
pub mod request_metrics;
mod search_limit;
pub mod server;
pub mod shop;
mod stray_quantity;
mod test_data;
#[cfg(test)]
pub mod testing;
pub mod trace;
pub mod trace_sampler;
pub mod v1;
pub mod wire;

pub use contract::document;
pub use front::Front;
pub use server::serve;
pub use shop::Shop;

use std::time::Duration;

/// How long the pod waits for an operation's outcome before it answers the client with an error.
pub const REQUEST_WAIT: Duration = Duration::from_secs(10);
/// Replaces [`REQUEST_WAIT`] for the `batch_init` routes, which create up to a million records of test data.
pub const BATCH_WAIT: Duration = Duration::from_secs(60);
/// The longest URI in bytes.
pub const URI_BYTES_MAX: usize = 8 * 1024;
/// The largest total size of a request's headers: names, values, and four bytes for each line's punctuation.
pub const HEADERS_BYTES_MAX: usize = 16 * 1024;
/// The most header lines in a request, not counting those that proxies add or drop.
pub const HEADERS_MAX: usize = 128;
/// The longest body under `/v1`, in bytes.
pub const V1_BODY_BYTES_MAX: u64 = 1024 * 1024;
/// The longest request body outside `/v1`, in bytes. Those routes take all their arguments from the path, and need no body.
pub const BODY_BYTES_MAX: u64 = 64 * 1024;
/// The most bytes of an oversized body that the pod reads and discards before it answers 413. Many clients read the answer only
/// after they have sent the whole body, and would miss the 413 if the pod stopped reading at once.
pub const BODY_READ_AWAY_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// Limits on the resources that clients may use on one port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The most open connections. Requests on further connections get 429. Each connection takes a file descriptor, and a
    /// buffer while its client sends.
    pub connections_max: usize,
    /// The most requests in progress, whether queued or being served. Further requests get 429.
    pub requests_in_flight_max: usize,
    /// The most bytes in the bodies of all unanswered requests. Further requests with a body get 429.
    pub bodies_bytes_max: usize,
    /// The most pages of lists, statements, searches and the feed that are put together at a time, on both of a pod's ports.
    /// Further requests for a page wait for `queue_wait`, and then get 429.
    pub pages_max: usize,
    /// The most requests that are served at a time. The others wait in a queue.
    pub served_max: usize,
    /// How long a request may wait in the queue before it gets 429.
    pub queue_wait: Duration,
    /// How long a connection may take to send the head of its next request. At the connection limit, idle connections are
    /// closed sooner. The default exceeds nginx's idle time-out of 60 s, so nginx never sends a request on a connection that
    /// the pod is closing.
    pub idle_wait: Duration,
    /// How long requests in progress may take to finish when the pod stops.
    pub drain_wait: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections_max: 4_096,
            requests_in_flight_max: 8_192,
            bodies_bytes_max: 32 << 20,
            pages_max: 32,
            served_max: 256,
            queue_wait: Duration::from_millis(600),
            idle_wait: Duration::from_secs(75),
            drain_wait: Duration::from_secs(3),
        }
    }
}
