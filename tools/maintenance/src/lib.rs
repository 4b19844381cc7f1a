//! The work of the commands that copy, rebuild or examine a shop's data: backup, restore, recovery, conversion, audit and export.
//!
//! This code runs in the command's own process, never in a pod. [`kassa_books`] has the algorithms, and this crate gives them disks,
//! buckets and a connection to the cluster. New data directories are built in a [workspace](data::workspace), and the old ones are
//! only read, so an interrupted restore, recovery or conversion can simply be repeated.
//!
//! # Layout
//! - [`backup`] writes, restores and audits backups. A backup's [`target`] is a directory or an `s3` bucket.
//! - [`live`] audits and trims the books of a running cluster.
//! - A [`source`] is a cluster or a backup. Its books are summed for a report, or written out by [`export`].
//! - [`recover`] rebuilds a cluster that has lost most of its disks.
//! - [`convert`] converts the data directories of the first release.
//! - [`data`] finds, reads, writes and deletes the directories of stopped pods.
//! - [`certificates`] makes the certificates for TLS between pods.

pub mod backup;
pub mod certificates;
pub mod convert;
pub mod data;
pub mod export;
pub mod gaps;
pub mod live;
pub mod recover;
mod s3;
pub mod source;
pub mod target;
