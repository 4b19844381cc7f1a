//! A pod's storage: a write-ahead log of rounds, and tables written lazily behind it.
//!
//! A [`Store`] is one fjall database with one keyspace, whose records have a shard, a key and a value. The tables of each
//! module are one. The [`Log`] is one file, with a record for each round.
//!
//! # What a caller may rely on
//!
//! - [`Store::commit`] is atomic. With `sync` the batch, and every batch before
//!   it, is on the disk when it returns. Without, the batch becomes durable with the next one that
//!   syncs. After a crash the store holds a prefix of the batches committed, never less than up to
//!   the last one that was synced.
//! - After an error of `commit`, or a fault reported by the watchdog, **abort the process at once**.
//!   Nothing may be retried: after a failed fsync the kernel may call pages clean that never reached
//!   the disk. Dropping the database would even run another fsync, which may then "succeed".
//! - [`Store::open`] reads the disk before fjall does, and refuses a store that is not whole. fjall
//!   by itself takes a byte that rotted in a journal for the torn end of it, and silently drops what
//!   follows. How damage is told from a torn tail is described in `preflight`.
//!
//! # Layout
//!
//! `log` is the log. `store` opens and reads, `filter` knows absent keys, `commit` is the one place where a pod writes, `watchdog` reports commits that
//! hang, `record` is the form of records, `marker` the store's own small file, `preflight` the reading
//! of journals, manifests and table files before fjall is let near them, `scrub` the reading of a large store's older
//! table files after the start, `compaction` their merging, `generations` the clearing of shards,
//! `check` what `kassa check` says, `copy` the private copies that such commands open, [`litter`] the files of other programs;
//! `builder` fills a new store in bulk, and [`failpoint`] crashes the process where a test wants it to.

mod background;
pub mod breaks;
mod builder;
mod check;
mod commit;
mod compaction;
mod copy;
mod error;
pub mod failpoint;
mod filter;
mod generations;
pub mod litter;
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
pub use copy::{COPY_PREFIX, PrivateCopy, copies_in_use, places_for_copies};
pub use error::{CommitError, Damage, OpenError, ReadError, lacks_room};
pub use filter::Filters;
pub use log::{InspectedLog, Log};
pub use marker::check_format;
pub use report::{Report, ShardReport};
pub use store::{Inspected, Options, Store};
pub use watchdog::{Fault, OnFault};
