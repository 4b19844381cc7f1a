//! The harness for tests that run kassa as real processes.
//!
//! A test makes a directory with [`scratch`], and starts a cluster in it: pod by pod with a [`Plan`], or as a whole with [`Up`].
//! It sends requests with [`good`] and [`ask`], runs commands with [`run`], and waits with [`eventually`]. A [`Process`] ends
//! when it is dropped, and shows the end of its log if the test has failed.
//!
//! Several tests run at once in one program, so each test follows three rules:
//! - It starts processes only through this crate. [`without_spawns`] tells why.
//! - Its processes listen only on [`ports()`] and [`ports_of_up`].
//! - It takes a [`heavy_turn`] if it keeps a core busy, and a [`quiet_turn`] if it measures time.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod command;
mod files;
pub mod http;
mod machine;
mod plan;
mod ports;
mod process;
pub mod receiver;
pub mod released;
mod up;
mod wait;

pub use command::{
    Ended, KILLED, expect, kassa, output, printed, program, run, spawn, spawning, told, without_spawns,
};
pub use files::{files, project, read, scratch};
pub use http::{ask, exchange, field, good, put, send};
pub use machine::{Turn, find_program, has_ipv6, heavy_turn, is_long_run, quiet_turn, report_skip};
pub use plan::Plan;
pub use ports::{keep_ports, ports, ports_of_up};
pub use process::{Process, kill, limit_files};
pub use up::Up;
pub use wait::{PATIENCE, eventually, eventually_some, eventually_within, side_by_side};
