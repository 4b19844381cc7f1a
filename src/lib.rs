//! kassa: the order, stock and payment back end of a web shop.
//!
//! This crate is the command line ([`cli`]). It parses arguments, calls the crate that does the work, and prints the result. It also
//! holds `kassa up`, which runs a whole cluster on one machine. `ARCHITECTURE.md` describes the other crates.

pub mod cli;
pub mod version;

// Re-exports that keep the module paths of release 0.2.0 working. In that release, all of these were modules of this crate.
#[doc(hidden)]
pub use {
    kassa_api as api, kassa_books as books, kassa_books::backup, kassa_fabric as fabric, kassa_net as net,
    kassa_node as node, kassa_runtime as runtime, kassa_runtime::failpoint, kassa_server::operator,
    kassa_shop as modules, kassa_shop::checkout,
};
