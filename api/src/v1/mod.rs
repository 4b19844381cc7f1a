//! The routes under `/v1`.
//!
//! # Layout
//! [`lists`] reads accounts, statements and the feed, by way of this [`Pod`] and with the parameters of a `query`. The operators'
//! port has those routes too, for the console. `routes` is the table of all others. It makes operations of the `names` in a path and
//! of the `bodies`, whose `fields` check themselves, and gives the `answers`.

mod answers;
mod bodies;
mod fields;
pub mod lists;
mod path_ids;
mod pod;
mod query;
mod routes;

pub use pod::{Pod, check_ledger, encode_answer};
pub use routes::Routes;
