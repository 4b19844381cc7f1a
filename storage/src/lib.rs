//! A pod's storage: a write-ahead log, and key-value tables that checkpoints update later.
//!
//! A [`Store`] is a fjall database (an LSM tree) with one keyspace, whose records have a shard, a key and a value. Each
//! module has its own store. The [`Log`] is one file, with at most one record for each *round*, or turn of the pod's
//! event loop.
//!
//! # What a caller may rely on
//!
//! - [`Store::commit`] is atomic. With `sync`, the batch and all earlier ones are durable when it returns. Otherwise
//!   the batch becomes durable with the next sync. After a crash, the store holds a prefix of the committed batches
//!   that includes every synced one.
//! - After an error of `commit`, or a fault reported by the watchdog, **abort the process at once**.
//!   Nothing may be retried: after a failed fsync the kernel may call pages clean that never reached
//!   the disk. Dropping the database would even run another fsync, which may then "succeed".
//! - [`Store::open`] verifies the files before fjall opens them, and refuses a damaged store. fjall itself would
//!   mistake a corrupt byte in a journal for a torn write, and silently drop all later batches. `preflight` explains
//!   how the two cases are told apart.
//!
//! # Layout
//!
//! `log` is the log. `store` opens and reads, `filter` knows absent keys, `commit` is the one place where a pod writes, `watchdog` reports commits that
//! hang, `record` is the form of records, `marker` the store's own small file, `preflight` the reading
//! of journals, manifests and table files before fjall is let near them, `scrub` the reading of a large store's older
//! table files after the start, `compaction` their merging, `generations` the clearing and replacing of shards,
//! `check` what `kassa check` says, `copy` the private copies that such commands open, [`junk_files`] the files of other programs;
//! `builder` fills a new store in bulk, and [`failpoint`] crashes the process where a test wants it to.

mod background;
pub mod breaks;
mod builder;
mod check;
mod commit;
mod compaction;
mod copy;
pub mod durable;
mod error;
pub mod failpoint;
mod filter;
mod generations;
pub mod junk_files;
mod log;
mod marker;
mod preflight;
mod record;
mod report;
mod scrub;
mod store;
mod watchdog;

pub use builder::Builder;
pub use check::{check, check_and_read};
pub use commit::Change;
pub use compaction::Room;
pub use copy::{COPY_PREFIX, PrivateCopy, copies_in_use, places_for_copies};
pub use error::{CommitError, Damage, OpenError, ReadError, lacks_room};
pub use filter::Filters;
pub use generations::staged;
pub use log::{InspectedLog, Log, SalvagedLog};
pub use marker::check_format;
pub use report::{Report, ShardReport};
pub use store::{Inspected, Options, Store};
pub use watchdog::{Fault, OnFault};
