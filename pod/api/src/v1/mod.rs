//! The routes under `/v1`.
//!
//! # Layout
//! - `routes` has all writes, and the reads of one order or adjustment. A route builds an operation from `path_ids` and one of
//!   the `bodies`, whose `fields`, `containers` and `currencies` validate themselves while `json` parses them.
//!   `answers` converts the result to JSON.
//! - [`lists`] reads accounts, statements and the feed, with the parameters in `query`. It reaches the shards through [`Pod`].
//!   The operators' port serves these routes too, for the console. Three kinds have files of their own: `lookups`, `search`
//!   and `sales_report`.

mod answers;
mod bodies;
mod containers;
mod currencies;
mod fields;
mod json;
pub mod lists;
mod lookups;
mod path_ids;
mod pod;
mod query;
mod routes;
mod sales_report;
mod search;

pub use pod::{Pod, check_ledger, encode_answer};
pub use routes::Routes;
