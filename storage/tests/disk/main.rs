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
