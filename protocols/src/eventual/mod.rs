//! Eventually consistent sets of operations. Replicas merge them by union, and accept writes even in a partition.
//!
//! These are state-based replicated sets (Shapiro et al., 2011). Edits spread as in Bayou (Terry et al., 1995), through
//! a journal on each replica and a cursor for each peer. Replicas compare digests as in Dynamo (DeCandia et al., 2007),
//! with a flat table of buckets instead of Merkle trees.
//!
//! An *entity*, such as a cart, is the key of one set, and an *item* is one operation in a set. The implementation of
//! [`Sets`] defines what an operation means, and how two operations with the same id merge.
//!
//! # How it works
//! - An edit is merged, added to the journal, and sent to the peers. It counts as durable once a majority has it on
//!   disk. If no majority is reachable, the local disk is enough.
//! - Each peer acknowledges the prefix of the journal that it holds, and the journal's author resends from there. The
//!   journal stores only entity keys, so a lagging peer gets the current contents of each changed entity.
//! - An entity's digest is a sum over its items, and a bucket's digest is the sum over its entities. A replica compares
//!   bucket digests with each peer periodically, and whenever it needs journal entries that were dropped. It then
//!   fetches the entities that differ. So an edit spreads even if its author is gone.
//!
//! # Owners
//! One replica may *own* the shard. The owner is the Paxos leader of a companion shard with the same members, and acts
//! under that ballot. Two rules pass an owner's acknowledged edits on to every later owner:
//! - Each acknowledgement carries the sender's highest promised ballot ([`Replica::follow`]). If that ballot is above
//!   the edit's, the edit is *fenced*: the old owner must not confirm it to the client.
//! - Before a new owner serves, it merges the sets of a majority, each read after that replica promised the new ballot.
//!
//! The two majorities intersect, so the new owner reads from a replica that acknowledged the edit before its promise.
//! This also holds across membership changes, if each change waits until a majority of the new members has all data
//! ([`Replica::is_spread`]). During a move, each majority is a [joint quorum](crate::members). Edits made at other replicas are durable too, but the owner sees them only once they have
//! spread. An owner that needs those edits merges the sets of all replicas ([`Replica::has_gathered`]).
//!
//! # Deviations
//! There are no version vectors, because union makes order irrelevant. Replicas do not forward each other's journals,
//! because comparisons spread those edits. A checkpoint of the sets with [`Replica::durable`] replaces the whole log.
//!
//! # Layout
//! `types` (messages, records, events), `journal`, `stream` (edits, updates, acknowledgements), `barrier` (reads),
//! `digests`, `compare` (comparisons, takeover), `members` (members and learners).

mod barrier;
mod compare;
mod digests;
mod journal;
mod members;
mod stream;
mod types;

pub use compare::{ASKED_MIN, LARGE_BUCKETS};
pub use journal::JOURNAL_ENTRIES_MAX;
pub use stream::{EDITS_PENDING_MAX, UNACKNOWLEDGED_ENTRIES_MAX};
pub use types::{
    BUCKETS, Compare, Compared, Cursor, Durable, Event, Item, Merged, Message, Record, Sets, bucket_of,
    entity_seed, item_digest,
};

use crate::effects;
use crate::ids::{Ballot, Member, PodId, Shard};
use crate::members::Members;
use crate::time::{Span, Time};
use barrier::Barrier;
use bytes::Bytes;
use compare::Comparison;
use digests::Digests;
use journal::Journal;
use std::collections::{BTreeMap, VecDeque};
use stream::Pending;

pub type Effects = effects::Effects<Record, Message, Event>;

/// Intervals for retries and comparisons. They affect speed, but never correctness.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// How long to wait for an acknowledgement before resending.
    pub resend: Span,
    /// How often digests are compared with each peer.
    pub compare: Span,
    /// How long a new owner waits before it repeats its request to a peer that has not yet promised the owner's ballot.
    /// Also the shortest pause between repeated requests for a peer's digests.
    pub collect: Span,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            resend: Span::from_millis(500),
            compare: Span::from_millis(5_000),
            collect: Span::from_millis(20),
        }
    }
}

#[derive(Clone, Debug)]
pub struct Config {
    pub shard: Shard,
    pub me: Member,
    /// How many disks each pod has lost. A pod without an entry has lost none.
    pub disks: BTreeMap<PodId, u32>,
    pub timing: Timing,
    /// The most journal entries kept for an unreachable peer.
    pub journal_entries_max: usize,
    /// How many entities a replica may request at a time, even if all replicas of its pod fetch at once.
    pub asked_min: usize,
    /// With at least this many non-empty buckets, listing entities is slow. A comparison with a peer then first
    /// exchanges only the buckets' digests, to narrow down what to list. Normally [`LARGE_BUCKETS`].
    pub large_buckets: usize,
    /// The size limit of one message with sets that a peer has requested. The last set may exceed the limit.
    pub answer_bytes_max: usize,
}

/// Edit and request numbers carry the replica's start count above this bit, so a number lost in a crash is never
/// reused.
const START_SHIFT: u32 = 40;

/// One shard's replica on one pod.
#[derive(Debug)]
pub struct Replica {
    config: Config,
    /// The shard's voting members.
    members: Members,
    start: u64,
    /// Whether `start`, the count of this replica's starts, is on disk. From then on, an edit may be sent before it is
    /// synced: edit numbers contain that count, so a crash cannot cause a number to be reused.
    started: bool,
    /// The sequence number of the latest local edit.
    seq: u64,
    /// The sequence number of the latest local edit that is on this pod's disk.
    stored: u64,
    round: u64,
    journal: Journal,
    digests: Digests,
    peers: BTreeMap<PodId, Peer>,
    pending: VecDeque<Pending>,
    /// How many merges of peers' data have changed the sets since the start, how many of those are on disk, and for how
    /// many a confirmation of the disk write (`Message::Stored`) was requested. Reads wait for that write.
    merged: u64,
    merged_stored: u64,
    merged_asked: u64,
    barriers: VecDeque<Barrier>,
    tickets: u64,
    /// The highest ballot promised in the companion Paxos shard, whose leader owns this shard.
    promised: Ballot,
    owner: Owner,
    /// Whether this replica has, since it started, fetched all sets from the shard's owner or become the owner itself.
    /// `has` is the ballot of the latest such owner.
    caught_up: bool,
    has: Ballot,
    /// Set by the caller while this pod is far behind in the companion Paxos log. Each replica adds items to its sets
    /// from that log, so the digests differ from the peers' anyway, and routine checks for equal digests pause.
    pub lags: bool,
    /// The number of the latest local edit when the members last changed, or this replica became owner. A member counts
    /// as having all data only once it has acknowledged this edit.
    changed_at: u64,
    /// How many entities this replica may request at a time.
    asked_max: usize,
    /// The peers' journal positions, as recovered from disk.
    cursors: Vec<Cursor>,
    /// The output of the last step. The caller drains it before the next step.
    pub out: Effects,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Owner {
    Other,
    Taking(Ballot),
    Owning(Ballot),
}

#[derive(Debug, Default)]
struct Peer {
    up: bool,
    /// How long the peer takes to answer. Zero for a near peer, whose answers the configured intervals allow for.
    round_trip: Span,
    /// This replica has all of the peer's edits up to this sequence number.
    received: u64,
    /// How far the peer has acknowledged this replica's journal, and how far the journal was sent on the current link.
    acked: u64,
    sent: u64,
    /// The highest ballot that the peer is known to have promised.
    under: Ballot,
    /// The ballot of the latest owner that the peer has caught up with, and when the peer was last asked to catch up.
    has: Ballot,
    asked_at: Option<Time>,
    /// The start of the resend timer: the peer's last new acknowledgement, or the first send after an idle period.
    progress_at: Time,
    /// How often the unacknowledged edits were sent again since the peer's last progress.
    resends: u8,
    /// Whether the peer's next edits wait for room on the link.
    awaits_batch: bool,
    comparison: Option<Comparison>,
    compare_at: Time,
    /// Whether this replica, on its way to becoming owner, has merged the peer's sets. The sets count only if the peer
    /// had already promised the new ballot.
    collected: bool,
    /// The last local edit that the peer had acknowledged when this replica, as owner, last fetched the peer's sets.
    /// The fetch thus included everything that the peer had done before it received that edit.
    gathered: u64,
}

impl Replica {
    /// Creates a replica from its last checkpoint. Replay later log records with `recover`, and then call `recovered`.
    /// [`Self::surround`] sets the peers.
    #[must_use]
    pub fn new(config: Config, durable: Durable) -> Self {
        Self {
            members: Members::default(),
            peers: BTreeMap::new(),
            cursors: durable.cursors,
            start: durable.start,
            started: false,
            seq: durable.seq,
            stored: durable.seq,
            round: 0,
            journal: Journal::new(durable.journal_floor, durable.journal, config.journal_entries_max),
            digests: Digests::new(&durable.digests),
            pending: VecDeque::new(),
            merged: 0,
            merged_stored: 0,
            merged_asked: 0,
            barriers: VecDeque::new(),
            tickets: 0,
            promised: Ballot::ZERO,
            owner: Owner::Other,
            caught_up: false,
            has: Ballot::ZERO,
            lags: false,
            changed_at: 0,
            asked_max: config.asked_min,
            out: Effects::new(),
            config,
        }
    }

    /// Replays one log record. Records must come in order, and `sets` must start from the same checkpoint as the
    /// replica.
    pub fn recover(&mut self, record: Record, sets: &mut dyn Sets) {
        match record {
            Record::Started { start } => self.start = self.start.max(start),
            Record::Edited { seq, entity, items } => {
                self.merge(&entity, &items, sets);
                if seq > self.seq {
                    self.seq = seq;
                    self.journal.push(seq, entity);
                }
            }
            Record::Taken { from, seq, sets: taken } => {
                for (entity, items) in &taken {
                    self.merge(entity, items, sets);
                }
                self.recover_cursor(from, seq);
            }
            Record::Merged { entity, items } => {
                self.merge(&entity, &items, sets);
            }
            Record::Whole { entity, set } => {
                self.merge_whole(&entity, &set, sets);
            }
            Record::Compared { from, seq } => self.recover_cursor(from, seq),
        }
    }

    fn recover_cursor(&mut self, from: Member, seq: u64) {
        match self.cursors.iter_mut().find(|cursor| cursor.peer == from) {
            Some(cursor) => cursor.received = cursor.received.max(seq),
            None => self.cursors.push(Cursor { peer: from, received: seq, acked: 0 }),
        }
    }

    /// Ends the log replay. The replica takes part in the protocol from now on.
    pub fn recovered(&mut self) {
        self.stored = self.seq;
        self.start += 1;
        self.out.persist.push(Record::Started { start: self.start });
        self.round = self.start << START_SHIFT;
        self.out.send.push((self.config.me.pod, Message::Stored { seq: self.seq, merged: self.merged }));
    }

    /// Sets the highest ballot that this pod has promised in the companion Paxos shard. Call this first in each step.
    pub const fn follow(&mut self, promised: Ballot) {
        self.promised = promised;
    }

    #[must_use]
    pub const fn promised(&self) -> Ballot {
        self.promised
    }

    /// Handles one message.
    pub fn handle(&mut self, now: Time, from: PodId, message: Message, sets: &mut dyn Sets) {
        if let Message::Stored { seq, merged } = message {
            if from == self.config.me.pod {
                self.on_stored(seq, merged);
            }
            return;
        }
        if !self.peers.contains_key(&from) {
            return;
        }
        match message {
            Message::Update { seq, prev, sets: contents } => {
                self.on_update(from, seq, prev, contents, sets);
            }
            Message::Ack { seq, under, has } => self.on_ack(now, from, (seq, under, has)),
            Message::Behind { seq } => self.on_behind(now, from, seq),
            Message::Compare(compare) => self.on_compare(from, compare, sets),
            Message::Compared(compared) => self.on_compared(now, from, compared, sets),
            Message::Owning { asks } => self.on_owning(now, from, asks),
            Message::NotUnder { round, promised: theirs } => self.on_not_under(now, from, round, theirs),
            Message::Want { round, entities } => self.on_want(from, round, entities, sets),
            Message::Page { round, bucket, after, count } => {
                self.on_page(from, round, (bucket, after), count, sets);
            }
            Message::Contents { round, sets: contents } => {
                self.on_contents(now, from, round, contents, sets);
            }
            Message::Stored { .. } => unreachable!("taken above"),
        }
    }

    /// Runs the timers: resends unacknowledged edits, and starts or retries comparisons.
    pub fn tick(&mut self, now: Time) {
        let pods: Vec<PodId> = self.due(now).collect();
        for pod in pods {
            self.resend(now, pod);
            self.tick_comparison(now, pod);
        }
    }

    /// When `tick` has something to do.
    #[must_use]
    pub fn next_wakeup(&self) -> Time {
        let wakeups = self.peers.values().filter_map(|peer| self.wakeup_of(peer));
        wakeups.min().unwrap_or(Time(u64::MAX))
    }

    fn wakeup_of(&self, peer: &Peer) -> Option<Time> {
        if !peer.up {
            return None;
        }
        let compare = peer.comparison.as_ref().map_or(peer.compare_at, |c| c.again_at);
        Some(self.resend_at(peer).map_or(compare, |resend| resend.min(compare)))
    }

    /// Tells this replica how long each peer takes to answer. It then waits that much longer for the peer.
    pub fn set_round_trips(&mut self, round_trip: impl Fn(PodId) -> Span) {
        self.peers.iter_mut().for_each(|(&pod, peer)| peer.round_trip = round_trip(pod));
    }

    /// Limits the size of the next answers with sets, so that they suit the link to the peer that asks.
    pub const fn limit_answers(&mut self, bytes_max: usize) {
        self.config.answer_bytes_max = bytes_max;
    }

    fn due(&self, now: Time) -> impl Iterator<Item = PodId> {
        let due = move |peer: &Peer| self.wakeup_of(peer).is_some_and(|at| at <= now);
        self.peers.iter().filter(move |(_, peer)| due(peer)).map(|(&pod, _)| pod)
    }

    /// The outgoing link to `peer` came up or went down; what was queued on one that went down is lost.
    pub fn link(&mut self, now: Time, peer: PodId, up: bool) {
        let Some(state) = self.peers.get_mut(&peer) else { return };
        state.up = up;
        state.comparison = None;
        state.resends = 0;
        if up {
            self.acknowledge(peer);
            self.rewind(now, peer);
            self.stream(peer);
            self.collect_from(now, peer);
            if self.owning().is_some() {
                self.out.send.push((peer, Message::Owning { asks: false }));
            }
        }
        self.settle();
    }

    /// Starts a takeover, because this pod now leads the companion Paxos shard under `ballot`. The replica may serve as
    /// owner after [`Event::Owning`].
    pub fn own(&mut self, now: Time, ballot: Ballot) {
        self.disown();
        self.owner = Owner::Taking(ballot);
        let pods: Vec<PodId> = self.peers.keys().copied().collect();
        for &pod in &pods {
            let peer = self.peers.get_mut(&pod).expect("just listed");
            peer.collected = false;
            peer.gathered = 0;
        }
        for pod in pods {
            self.collect_from(now, pod);
        }
        self.settle_takeover();
    }

    /// Gives up ownership, because this pod no longer leads the companion Paxos shard. The owner's pending edits are
    /// reported as [`Event::Fenced`].
    pub fn disown(&mut self) {
        self.owner = Owner::Other;
        for peer in self.peers.values_mut() {
            if peer.comparison.as_ref().is_some_and(|c| c.ballot.is_some()) {
                peer.comparison = None;
            }
        }
        self.fence_all();
    }

    /// The ballot under which this replica serves as owner.
    #[must_use]
    pub const fn owning(&self) -> Option<Ballot> {
        match self.owner {
            Owner::Owning(ballot) => Some(ballot),
            Owner::Taking(_) | Owner::Other => None,
        }
    }

    /// Whether this replica has obtained all of an owner's sets since it started, and thus all edits acknowledged
    /// before.
    #[must_use]
    pub fn has_caught_up(&self) -> bool {
        self.caught_up
    }

    /// The replication state to store with a checkpoint of the current sets.
    #[must_use]
    pub fn durable(&self) -> Durable {
        let cursor = |(&pod, peer): (&PodId, &Peer)| Cursor {
            peer: self.member_of(pod),
            received: peer.received,
            acked: peer.acked,
        };
        Durable {
            start: self.start,
            seq: self.seq,
            journal_floor: self.journal.floor(),
            journal: self.journal.entries().cloned().collect(),
            cursors: self.peers.iter().map(cursor).collect(),
            digests: self.digests.current.to_vec(),
        }
    }

    /// The sequence number of the latest local edit, and the number of unanswered edits.
    #[must_use]
    pub fn positions(&self) -> (u64, usize) {
        (self.seq, self.pending.len())
    }

    /// The digest of each bucket. Replicas with equal sets have equal digests.
    #[must_use]
    pub const fn digests(&self) -> &[u64; BUCKETS as usize] {
        &self.digests.current
    }

    /// Updates the digests after the caller has merged an item that each replica computes for itself, such as a cart's
    /// payment from the Paxos log. Such an item is not journalled, logged or sent, so the caller is responsible for its
    /// durability.
    pub fn derived(&mut self, entity: &[u8], merged: Merged) {
        self.digests.change(bucket_of(entity), merged);
    }

    /// The queue for messages that need not wait for the fsync. They may mention an edit that a crash then loses. That
    /// is safe once the start count is durable, because the edit's number is never reused.
    const fn early(&mut self) -> &mut Vec<(PodId, Message)> {
        if self.started { &mut self.out.send_early } else { &mut self.out.send }
    }

    fn merge(&mut self, entity: &[u8], items: &[Item], sets: &mut dyn Sets) -> bool {
        let merged = sets.merge(entity, items);
        self.derived(entity, merged);
        merged.changed
    }

    fn merge_whole(&mut self, entity: &[u8], set: &Bytes, sets: &mut dyn Sets) -> bool {
        let merged = sets.merge_whole(entity, set);
        self.derived(entity, merged);
        merged.changed
    }

    /// Records that this replica holds the peer's journal up to `seq`. Returns whether the position advanced.
    fn advance(&mut self, from: PodId, seq: u64) -> bool {
        let Some(peer) = self.peers.get_mut(&from) else { return false };
        let further = seq > peer.received;
        peer.received = peer.received.max(seq);
        further
    }
}
