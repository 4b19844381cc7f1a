//! The log and the stores on a real file system: whole, cut, torn and damaged.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod every_byte;
mod faults;
mod image;
mod large;
mod log;
mod sealed;
mod store;
mod torn;

/// A sweep over a file tries every seventh byte, and every byte with `LONG` set, as in `.ci/long`.
fn stride() -> usize {
    if std::env::var_os("LONG").is_some() { 1 } else { 7 }
}
