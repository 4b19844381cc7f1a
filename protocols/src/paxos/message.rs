//! The words of the protocol: what is agreed on, what is logged, what is said, what is reported.

use crate::effects;
use crate::ids::{Ballot, PodId};
use crate::members::Members;
use crate::time::ShardTime;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// What a step of a [`super::Replica`] asks for.
pub type Effects = effects::Effects<Record, Message, Event>;

/// One value of the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Entry {
    /// The shard's time at this entry, as its proposer stamped it.
    pub time: ShardTime,
    pub body: Body,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Body {
    /// A leader's first entry of its own. Everything that it adopted lies before it.
    Lead(Ballot),
    /// These decide from here on.
    Members(Box<Members>),
    /// What the layer above proposed.
    Commands(Bytes),
}

/// A replica's position, stored with a checkpoint and handed on with a snapshot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Durable {
    /// Nothing below it is promised or accepted any more.
    pub promised: Ballot,
    /// The log is the beginning of the log that this ballot's leader had.
    pub accepted: Ballot,
    /// The index of the last entry that the tables reflect.
    pub applied: u64,
    /// The shard's time at `applied`.
    pub time: ShardTime,
    /// The highest `Lead` at or below `applied`.
    pub lead: Ballot,
    /// Who decides as of `applied`.
    pub members: Members,
}

/// What goes into the pod's log, and comes back by `recover`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Record {
    Promised(Ballot),
    /// The log of this ballot's leader takes the place of everything behind `applied`: one record, so that a crash
    /// leaves the old log or the new one, and never a part of each.
    Adopted {
        ballot: Ballot,
        applied: u64,
        entries: Vec<Entry>,
    },
    /// The next entry of the log of the same ballot. `applied` is what this replica had applied by then: it lets a
    /// restart apply at once, and costs no record of its own.
    Accepted {
        ballot: Ballot,
        index: u64,
        applied: u64,
        entry: Entry,
    },
    /// An entry learnt as chosen from a peer's log; all before it was applied by then.
    Chosen {
        index: u64,
        entry: Entry,
    },
    /// A snapshot at this position replaced the tables; logged in the same batch as the last of it.
    Installed(Box<Durable>),
}

/// What replicas of one shard say to each other.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// A voter that lost the leader asks whether the others have, too. `ballot`: its highest promise.
    PreVote {
        ballot: Ballot,
        poll: u64,
        applied: u64,
    },
    PreVoted(PreVoted),
    /// Phase 1: promise `ballot`, and show your log from index `from` on.
    Prepare {
        ballot: Ballot,
        from: u64,
    },
    /// All up to `applied` is chosen. `tail` is the log behind that, from index `first` on, which is at or behind the
    /// index asked for; the rest begins at `next`, if it did not fit one message. All of it was accepted in `accepted`.
    Promise {
        ballot: Ballot,
        applied: u64,
        accepted: Ballot,
        first: u64,
        tail: Vec<Entry>,
        next: Option<u64>,
    },
    /// A message of `ballot` was refused.
    Reject {
        ballot: Ballot,
        promised: Ballot,
    },
    /// Phase 2. `lead` is the index of the leader's own `Lead`: a replica takes over the leader's log only when it has
    /// all of it up to there. Also a heartbeat.
    Accept {
        ballot: Ballot,
        lead: u64,
        index: u64,
        committed: u64,
        entry: Entry,
    },
    /// The log of `ballot` up to `accepted` is on this replica's disk. Also answers a heartbeat.
    Accepted {
        ballot: Ballot,
        accepted: u64,
        applied: u64,
    },
    /// An `Accept` came that does not follow on `accepted`: something was lost on the way.
    Missing {
        ballot: Ballot,
        accepted: u64,
    },
    Heartbeat {
        ballot: Ballot,
        committed: u64,
    },
    /// A read-index round: is `ballot` still the highest that you have promised?
    Read {
        ballot: Ballot,
        round: u64,
    },
    /// Yes, for this round and all before it.
    ReadOk {
        ballot: Ballot,
        round: u64,
    },
    /// Send the chosen entries from index `from` on.
    CatchUp {
        ballot: Ballot,
        from: u64,
    },
    /// Chosen entries from index `from` on, as many as fit; the sender has applied up to `applied`.
    Chosen {
        ballot: Ballot,
        from: u64,
        entries: Vec<Entry>,
        applied: u64,
    },
    /// The leader of `ballot` would give its leadership to the receiver, which is preferred.
    Offer(Ballot),
    /// The preferred leader reaches a majority and would take it.
    Ready(Ballot),
    /// The leader of `ballot` steps down for the receiver, which should stand at once.
    Handover {
        ballot: Ballot,
        committed: u64,
    },
    /// Answers a `CatchUp` for entries that the sender has only in its tables.
    Compacted(Prefix),
    /// A heartbeat of a leader that is idle, and whose log ends at `committed`. From cluster level 2 on, like its answer.
    Quiet {
        ballot: Ballot,
        committed: u64,
    },
    /// This follower has applied the whole log, and expects no more heartbeats. Its next `Accepted` takes that back.
    Quieted {
        ballot: Ballot,
        applied: u64,
    },
}

/// Names chosen entries: the log that the leader of `lead` had, up to `applied`. The last `Lead` among them is that leader's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Prefix {
    pub lead: Ballot,
    pub applied: u64,
}

/// The answer to a pre-vote.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PreVoted {
    /// The answering voter's highest promise.
    pub ballot: Ballot,
    pub poll: u64,
    pub granted: bool,
    pub applied: u64,
    /// Whom it hears, if it refuses.
    pub leader: Option<PodId>,
}

/// For the layer above, in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Event {
    /// The `Lead` of this ballot is applied: this replica serves from now on.
    Leading { ballot: Ballot },
    /// No longer leads or stands: what it had queued, proposed or asked is void or in doubt. Once a fall.
    Deposed,
    /// Apply it. In order, exactly once and without gaps since the checkpoint or the last snapshot.
    Chosen { index: u64, entry: Entry },
    /// The read-index round of this ticket is done, and everything it must see has been reported.
    Passed { ticket: u64 },
    /// `peer` is behind what this replica still has of the log: send it a snapshot.
    SnapshotWanted { peer: PodId },
}

impl Entry {
    /// What it takes in memory and in a message, about.
    #[must_use]
    pub const fn weight_bytes(&self) -> usize {
        match &self.body {
            Body::Lead(_) | Body::Members(_) => ENTRY_OVERHEAD_BYTES,
            Body::Commands(commands) => ENTRY_OVERHEAD_BYTES + commands.len(),
        }
    }
}

const ENTRY_OVERHEAD_BYTES: usize = 96;
