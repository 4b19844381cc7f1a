//! Runs a [`kassa_node::Node`] on a real disk, network and clock.
//!
//! The node does no IO. One thread, the event loop, gives the node its inputs and carries out the effects. Each pass of the loop
//! is a *round*: it takes all waiting inputs, writes at most one log record, and sends the resulting messages. A message that
//! depends on the log record leaves only after the record is synced. Further rounds may run during that sync.
//!
//! # Layout
//! - [`handle`]: how HTTP handlers and links send events to the loop. `hung_disk` decides when a blocked loop gets no requests.
//! - [`recovered`]: replays the log at a start.
//! - [`event_loop`]: the loop itself.
//! - [`stores`] opens and reads the log and the tables, [`persist`] writes them, and `reader` reads old ledger pages.
//! - [`split_brain`]: stops a cluster that has formed beside an older one.
//! - [`clock`]: the monotonic clock and the wall clock.
//! - [`metrics`], `event_log` and [`version`]: what operators see.
//! - [`mail`]: what pods ask each other on behalf of operators.
//! - [`faults`] and [`failpoint`]: faults and crashes that tests inject.

pub mod clock;
mod event_log;
pub mod event_loop;
pub mod failpoint;
pub mod faults;
pub mod handle;
mod hung_disk;
pub mod mail;
pub mod metrics;
pub mod persist;
mod reader;
pub mod recovered;
pub mod split_brain;
pub mod stores;
pub mod version;

pub use handle::Handle;
