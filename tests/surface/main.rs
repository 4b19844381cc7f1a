//! What people and programs rely on from the outside: keys, flags, ports, logs and documents. `cargo test --test surface`.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking, and these files are nothing else")]

mod bench;
mod containers;
mod files;
mod first_minutes;
mod moved;
mod openapi;
#[path = "../faults/pods.rs"]
#[allow(dead_code, reason = "shared with tests/faults, which needs more of it")]
mod pods;
mod ranges;
mod retired;
mod shop;
mod up;
#[path = "../wait/mod.rs"]
mod wait;
