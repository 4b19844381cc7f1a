//! kassa: the order, stock and payment back end of a web shop.
//!
//! This crate is the command line ([`cli`]). It parses arguments, calls the crate that does the work, and prints the result. It also
//! holds `kassa up`, which runs a whole cluster on one machine. `ARCHITECTURE.md` describes the other crates.

pub mod cli;
pub mod version;
