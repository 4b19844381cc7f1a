//! Transfers a snapshot to a replica that is too far behind to catch up from the log. In messages, a snapshot is called `Copy`,
//! and a chunk `Part`.
//!
//! A shard may be many times larger than what a link may have queued, and a pod that was away for long needs dozens of snapshots.
//! So a pod sends a peer one snapshot at a time, and the other shards wait in a queue. A chunk is read only when the link's window
//! has room for it.
//!
//! A snapshot shows the committed state at the *end* of the read. The sender reads the records in key order while the shard keeps
//! changing, and reads changed records again (a *walk* of `kassa_protocols::tables`). Once few are left, it takes those and the
//! current log position in one step. They form the last chunks. The receiver catches up from that position by the log, which the
//! sender keeps for it. Sending the state at the *start* would need a log that spans the whole transfer.
//!
//! The receiver writes the chunks to a staged copy of the shard (`shards/staging.rs`). Its own records, promise and accepted
//! entries stay in force until one write switches to that copy.
//!
//! # When a transfer is interrupted
//! A transfer is abandoned if a link goes down ([`Sending::forget`], [`Receiving::link`]), a chunk is missing, the receiver has
//! applied log entries meanwhile or lacks room on its disk, or the receiver is silent ([`Sending::tick`]). It is also abandoned if
//! the shard leaves the sender, or changes faster than the link carries it. A transfer is never resumed: the receiver deletes
//! the staged copy, and asks for a new snapshot.

mod receiving;
mod sending;

pub use receiving::{Receiver, Receiving};
pub use sending::Sending;
