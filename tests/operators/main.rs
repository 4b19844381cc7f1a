//! What operators are told by commands, logs and exported traces is true, and is only text.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking, and these files are nothing else")]

mod backup;
mod bench;
mod books;
mod certificates;
mod collector;
mod import;
mod import_files;
#[expect(dead_code, reason = "these tests need only a part of it")]
#[path = "../faults/pods.rs"]
mod pods;
mod recover;
mod scale;
mod status;
mod text;
mod tokens;
#[path = "../wait/mod.rs"]
mod wait;
mod webhooks;

/// Nothing here depends on their number, and few move quickly.
const FEW_SHARDS: &str = "--set=cluster.shards=4";
