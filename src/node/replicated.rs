//! What every replicated shard can do, whichever module it is of.

use crate::modules::keys::Expiry;
use crate::modules::plan::Holding;
use bytes::Bytes;
use kassa_protocols::ids::{PodId, Shard};
use kassa_protocols::paxos::{self, Replica};
use kassa_protocols::tables::{Change, Difference, Page, State};
use kassa_protocols::time::Time;
use serde::{Deserialize, Serialize};

/// A group of any module, as the pod sees it.
pub(super) trait Replicated: Copying {
    fn shard(&self) -> Shard;
    /// Who should hold it, and who does.
    fn holding(&self) -> &Holding;
    /// Takes note of who should hold it, and who does.
    fn hold(&mut self, now: Time, holding: Holding);
    fn replica(&self) -> &Replica;
    fn state(&self) -> &State;
    /// The log position of its checkpoint.
    fn covered(&self) -> u64;
    /// The oldest log record that no checkpoint covers.
    fn oldest_needed(&self) -> Option<u64>;
    /// It has a log record at this position.
    fn needs(&mut self, position: u64);

    /// A record of the pod's log, in order of position.
    fn recover(&mut self, position: u64, record: paxos::Record);
    /// The log is read: the replica takes part from here on.
    fn recovered(&mut self, now: Time);

    fn handle(&mut self, now: Time, from: PodId, message: paxos::Message);
    /// When [`Self::tick`] has something to do.
    fn next_wakeup(&self) -> Time;
    fn tick(&mut self, now: Time);
    /// Any other step of the replica.
    fn step(&mut self, step: &mut dyn FnMut(&mut Replica));
    /// The round is drained: what it submitted leaves as one entry.
    fn flush(&mut self, now: Time);
}

/// A shard of any module, as far as copies of it and checkpoints go.
pub(super) trait Copying {
    /// Gives the state the records that only the machine has so far.
    fn save_deferred(&mut self);

    /// All records in key order, deferred ones included.
    fn records(&self) -> Vec<(Bytes, Bytes)>;

    /// Begins to read the records of this shard for a copy.
    fn begin_copy(&mut self, copy: u64);

    /// Some more records for a copy; `None` if it has to be given up.
    fn copy_page(&mut self, copy: u64, bytes_max: usize) -> Option<Page>;

    /// Ends a copy whose pages are all read: what has changed since they were, and the position that they
    /// are of together. The log is kept for the peer from here on.
    fn end_copy(&mut self, copy: u64, peer: PodId) -> Option<(Vec<Change>, paxos::Durable)>;

    /// A copy for `peer` has arrived there whole, or never will.
    fn copy_is_over(&mut self, now: Time, copy: u64, peer: PodId, whole: bool);

    /// A copy for this pod is on its way: there is no need to ask for another.
    fn copy_arrives(&mut self, now: Time);

    /// Takes records of a copy at once, as [`Self::takes_parts`] allows. The `first` ones end what has come of an
    /// earlier copy. `false` if the copy has to begin again later: see [`super::group::Chunks`].
    fn take_part(&mut self, first: bool, records: Vec<Change>) -> bool;

    /// Takes a whole copy, if it is ahead of what is here. Its records and its position are written as
    /// one batch by the checkpoint that the caller makes at once. `None` if the records are here, part by part.
    fn install(&mut self, now: Time, difference: Option<Difference>, position: paxos::Durable) -> bool;

    /// Whether nothing was ever applied here, so that nobody goes by the records: they are at most the beginning of a
    /// copy.
    fn takes_parts(&self) -> bool;

    /// The shard's state as of now, behind the log record at `position`.
    fn checkpoint(&mut self, position: u64) -> Vec<Change>;
}

/// Where a shard's checkpoint stands, in its own record.
pub const META: &[u8] = b"!";

/// What a checkpoint stores beside the records, in the same batch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Meta {
    /// Log records of this shard up to this position are covered, but for what was retained there.
    pub(super) position: u64,
    /// The number of the replica.
    pub(super) replica: u32,
    pub(super) durable: paxos::Durable,
    pub(super) expiry: Expiry,
}

/// What a shard has of records in memory.
#[derive(Clone, Copy, Debug)]
pub(super) struct Held {
    pub(super) records: usize,
    pub(super) bytes: usize,
}

impl Held {
    pub fn of(state: &State) -> Self {
        Self { records: state.held(), bytes: state.held_bytes() }
    }
}
