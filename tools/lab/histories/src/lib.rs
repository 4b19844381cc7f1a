//! Generates requests for a shop under test, and checks that a correct shop could have given the answers.
//!
//! The crate does no IO. Its caller takes each request from the workload, sends it, and records the outcome.
//! After the faults, the caller reads all data back (the *final reads*) and calls [`books::check`]. The
//! simulator does this on virtual time, and `kassa torture` with real processes.
//!
//! The main check is linearizability. The *history* of a user or an item is all requests that touched it,
//! with the times of their calls and returns. Some sequential order of these requests must explain every
//! answer, with each request taking effect between its call and its return.
//!
//! # Layout
//! - [`workload`] chooses the requests. It uses few users, items and orders, so that requests race.
//! - [`shop`] records those users, items and orders, and every request with its outcome.
//! - [`books`] runs the checks, and reports its [`findings`].
//! - [`answers`] checks that each answer fits its request.
//! - [`linear`] searches for a sequential order that the [`models`] of a user and an item allow.
//! - `lookups` checks the ids and the versions that lookups of items and customers show.
//! - `sums` checks that no money and no units appeared or vanished.
//! - [`feed`] checks that the ledger's events agree with the answers.
//! - [`v1`] extends the checks to purchases, holds, shipments, refunds, payments and corrections. Elsewhere, an "order" is mostly a
//!   cart of the older routes.

#![allow(clippy::wildcard_enum_match_arm, reason = "the books look for a few of many operations and answers")]

pub mod answers;
pub mod books;
pub mod feed;
pub mod findings;
pub mod linear;
mod lookups;
pub mod models;
pub mod shop;
mod sums;
pub mod v1;
pub mod workload;
