//! The routes under `/v1`.
//!
//! # Layout
//! - `routes` has all writes, and the reads of one order or adjustment. A route builds an operation from `path_ids` and one of
//!   the `bodies`, whose `fields`, `containers` and `currencies` validate themselves while `json` parses them.
//!   Some writes then pass `checks`, which read the item or the order first. `answers` converts the result to JSON, after
//!   `large_orders` has fetched what a shard has left out.
//! - [`lists`] reads accounts, statements and the feed, with the parameters in `query`. It reaches the shards through [`Pod`].
//!   The operators' port serves these routes too, for the console. Three kinds have files of their own: `lookups`, `search`
//!   and `sales_report`.

mod answers;
mod bodies;
mod checks;
mod containers;
mod currencies;
mod fields;
mod json;
mod large_orders;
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
