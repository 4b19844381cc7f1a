//! The REST contract over HTTP/1.1: parse, ask the runtime, answer. The only place that knows HTTP.
//!
//! # Layout
//! In the order in which a request meets them: [`server`] accepts its connection; [`wire`] and [`malformed`] answer what is
//! no HTTP request at all. The [`front`] gives each request a key and has [`request`] check what all of them have in common.
//! [`contract`] is the table of paths, which checks [`access`] and makes an operation of the path's [`arguments`]. The [`shop`] has it
//! carried out when the [`limit`] says. [`outcome`] turns its end into one of the [`answers`] or a [`problem`], and the [`tally`] counts it for
//! monitoring. A slow one is [`noted`] for `kassa trace`. The same table makes the OpenAPI [`document`].
//! One path takes [`many`] checkouts at once. The paths under [`v1`] have a table of their own, and a [`body`].
//!
//! # Why not from tower
//! - Time-outs: only the event loop knows whether a request that ends in time had an effect (503) or not (504).
//! - Concurrency limit and load shedding: a request that waits for something has to give its place to the next (`limit`).
//! - Body limit: it would end the connection while a plain client still sends, and so lose the answer.

pub mod access;
pub mod answers;
pub mod arguments;
pub mod body;
pub mod bulk;
pub mod concurrency_limit;
pub mod contract;
pub mod document;
pub mod front;
pub mod health;
pub mod key;
pub mod level;
pub mod malformed;
pub mod outcome;
pub mod port;
pub mod problem;
pub mod request;
pub mod request_metrics;
pub mod server;
pub mod shop;
#[cfg(test)]
pub mod testing;
pub mod trace_sampler;
pub mod v1;
pub mod wire;

pub use contract::document;
pub use front::Front;
pub use server::serve;
pub use shop::Shop;

// The names that these modules have in release 0.2.0.
#[doc(hidden)]
pub use {bulk as many, concurrency_limit as door, request_metrics as tally, trace_sampler as noted};

use std::time::Duration;

/// How long a client waits for the outcome of a request.
pub const REQUEST_WAIT: Duration = Duration::from_secs(10);
/// The same for a `batch_init`.
pub const BATCH_WAIT: Duration = Duration::from_secs(60);
/// The longest URI in bytes.
pub const URI_BYTES_MAX: usize = 8 * 1024;
/// The most headers of a request in bytes: names, values, and four for each line's punctuation.
pub const HEADERS_BYTES_MAX: usize = 16 * 1024;
/// The most lines of headers, without those that proxies add or drop.
pub const HEADERS_MAX: usize = 128;
/// The longest body in bytes: of `/v1`, and of the other routes, which need none.
pub const V1_BODY_BYTES_MAX: u64 = 1024 * 1024;
pub const BODY_BYTES_MAX: u64 = 64 * 1024;
/// How much of a longer body is read away, so that a client that sends before it reads gets to read
/// the answer.
pub const BODY_READ_AWAY_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// What clients may take of a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Connections beyond this are told to come back later. Each takes a file descriptor and, while
    /// it sends, a buffer of up to 32 KiB.
    pub connections_max: usize,
    /// Requests beyond this that wait for their outcome are shed.
    pub requests_in_flight_max: usize,
    /// Bytes of bodies beyond this, of all requests that are not answered yet, are shed.
    pub bodies_bytes_max: usize,
    /// Requests that are served at a time; those beyond wait for their turn ...
    pub served_max: usize,
    /// ... and are shed if it has not come after this.
    pub queue_wait: Duration,
    /// For the next request on a connection, up to the end of its head; less where connections run short. Above nginx's 60 s for idle upstream connections, so that
    /// it is nginx that closes, and never sends a request into a connection that closes.
    pub idle_wait: Duration,
    /// For the requests in flight when the pod stops.
    pub drain_wait: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections_max: 4_096,
            requests_in_flight_max: 8_192,
            bodies_bytes_max: 32 << 20,
            served_max: 256,
            queue_wait: Duration::from_millis(600),
            idle_wait: Duration::from_secs(75),
            drain_wait: Duration::from_secs(3),
        }
    }
}
