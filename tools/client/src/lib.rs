//! The client of a running cluster. Commands such as `status`, `scale`, `import` and `backup` send their requests through this crate.
//!
//! A command first finds the cluster's ports with [`place`]. Each port is a [`Target`], which also holds the user's [`Token`]. Any pod
//! takes any request, so most functions take all targets, and turn to the next one when a pod is down.
//!
//! # Layout
//! | module | job |
//! |---|---|
//! | [`place`] | finds a cluster by `--url`, or by the file that `kassa up` writes |
//! | [`http`] | sends one request to one port |
//! | [`repeat`] | repeats a shop's request until its outcome is known |
//! | [`status`], [`operate`] | ask pods for their state, and send the commands of operators |
//! | [`books`] | reads the ledger, for audits, reports and backups |
//! | [`demo`] | the demo in the console of `kassa up`: customers who buy while pods fail |
//! | [`test_data`] | keeps the demo, `bench` and `verify` out of a real shop |
//! | [`csv`], [`progress`] | the columns of exported files, and progress bars |
//! | [`zone`] | the time zone of a time that names none |

pub mod books;
pub mod csv;
pub mod demo;
pub mod http;
pub mod operate;
pub mod place;
pub mod progress;
pub mod repeat;
pub mod status;
mod target;
pub mod test_data;
mod token;
pub mod zone;

pub use target::{CONNECT_WAIT, Target};
pub use token::Token;

use anyhow::Context;

/// A single-threaded runtime, for a command that sends requests and waits for their answers.
///
/// # Errors
/// If the system has no file descriptors left.
pub fn runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot start a runtime")
}
