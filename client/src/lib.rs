//! What commands need to talk to a running cluster.

pub mod csv;
pub mod progress;

use anyhow::Context;

/// A single-threaded runtime, for a command that sends requests and waits for their answers.
///
/// # Errors
/// If the system has no file descriptors left.
pub fn runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot start a runtime")
}
