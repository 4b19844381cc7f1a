//! What the releases stored, sent and offered to programs still works in this build. README.md tells how it was recorded.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking, and these files are nothing else")]

mod cluster;
mod corrected;
mod data;
mod formats;
mod json;
mod ports;
mod purchases;
mod readers;
#[path = "../operators/webhooks/receiver.rs"]
#[allow(dead_code, reason = "here the receiver accepts every event")]
mod receiver;
mod release;
mod surface;
#[path = "../wait/mod.rs"]
mod wait;
