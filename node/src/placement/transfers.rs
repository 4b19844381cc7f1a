//! Transfers a snapshot to a replica that is too far behind to catch up from the log. In messages, a snapshot is called `Copy`,
//! and a chunk `Part`.
//!
//! A shard may be many times larger than what a link may have queued, and a pod that was away for long needs dozens of snapshots.
//! So a pod sends a peer one snapshot at a time, and the other shards wait in a queue. A few chunks are under way, and each
//! acknowledgement lets the next one go. The records are read only then.
//!
//! A snapshot still shows one committed state, that of its end (see the walks of `kassa_protocols::tables`). Records are read in key
//! order while the shard goes on. Once all are read, those that changed behind the reader are taken at one moment, with the position
//! of that moment, and follow as the last chunks. The receiver goes on from there by the log, which the sender keeps for it. A
//! snapshot of the beginning would take the shard's size in memory, and a log that spans the whole transfer.
//!
//! # When a transfer is interrupted
//! Both sides end it: if a link goes down ([`Sending::forget`], [`Receiving::link`]), a chunk lacks its predecessor, the receiver has gone on by the log, or
//! the receiver is silent ([`Sending::tick`]). It also ends if the difference takes too much memory, or if the shard
//! leaves the sender or changes faster than it is read. What had arrived counts for nothing, and the receiver's replica asks for a new snapshot.
//!
//! A replica that has a state keeps it until the last chunk, and then installs the difference as one batch. A replica that never
//! applied anything writes each chunk as it comes, so that a shard may be larger than memory. It deletes such chunks before the next
//! snapshot begins (`group/discard.rs`).

mod receiving;
mod sending;

pub use receiving::Receiving;
pub use sending::Sending;
