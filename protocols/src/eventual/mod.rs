//! Replication of sets of operations by union: always writable, also in a partition.
//!
//! State-based replicated sets (Shapiro et al., 2011), spread as in Bayou (Terry et al., 1995) by
//! each replica's journal and a cursor per peer, and compared by digests as in Dynamo (DeCandia et
//! al., 2007; a flat table of buckets serves here for its trees). What an operation means, and how two
//! with one id merge, is the keeper's of the sets ([`Sets`]).
//!
//! # How it works
//! - An edit is merged, journalled and sent to the peers; it is durable once a majority's disks have it, or,
//!   if no majority can be reached, once its own has.
//! - A peer holds a prefix of each journal; it acknowledges how far, and asks for nothing: who
//!   made the edits sends them again from there. A journal holds no contents: to one that is behind, a run
//!   of entries is sent as one message with each of its entities once, as it is now.
//! - An entity's digest is a sum over its items; that of a bucket the sum over its entities. Now and then,
//!   and where a journal has been cut, a replica compares its buckets with a peer's, lists those that
//!   differ and fetches the entities that do. What came from elsewhere than its maker spreads so.
//!
//! # Owners
//! One replica may *own* the shard: the leader of some other shard with the same members, under its
//! ballot. Its edits are in the hands of every later owner:
//! - a replica counts for an owner's edit only under the newest ballot it has promised ([`Replica::follow`]), which is told with every acknowledgement, and one above the edit's ballot fences it;
//! - a new owner takes, by comparison, the union of a majority, each at or after its promise of
//!   the new ballot, before it serves.
//!
//! So some replica that acknowledged the edit did so before its promise, and is part of the union. That holds across
//! changes of members as well, if each waits until a majority of the new ones has all ([`Replica::is_spread`]).
//! Edits taken by no owner are durable all the same, and part of the union once they have spread.
//! An owner that needs them too takes the union of all replicas ([`Replica::has_gathered`]).
//!
//! # Deviations
//! No version vectors: union makes order irrelevant. Journals are not forwarded; comparison does that.
//! Nothing is logged twice: a checkpoint of the sets and [`Replica::durable`] covers the whole log.
//!
//! # Layout
//! `types` (words and messages), `journal`, `stream` (edits, updates, acknowledgements), `barrier` (reads),
//! `digests`, `compare` (comparisons, takeover), `members` (who decides, and who learns).

mod barrier;
mod compare;
mod digests;
mod journal;
mod members;
mod stream;
mod types;

pub use compare::{ASKED_MIN, LARGE_BUCKETS};
pub use journal::JOURNAL_ENTRIES_MAX;
pub use stream::{EDITS_PENDING_MAX, WINDOW_ENTRIES};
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

/// When to ask and retry. Nothing is wrong, only slow, if these are badly chosen.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// What was sent and not acknowledged for so long is sent again.
    pub resend: Span,
    /// How often digests are compared with each peer.
    pub compare: Span,
    /// How long a new owner waits before it asks a peer again that has not promised yet.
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
    /// How many disks each pod has lost; none, if it is not named.
    pub disks: BTreeMap<PodId, u32>,
    pub timing: Timing,
    /// Entries of the journal kept for a peer that is away.
    pub journal_entries_max: usize,
    /// Entities asked for at a time, where all replicas of a pod ask at once.
    pub asked_min: usize,
    /// Comparisons probe before they list if so many buckets hold entities: [`LARGE_BUCKETS`].
    pub large_buckets: usize,
    /// Item bytes in one answer, beyond the entity that reaches them.
    pub answer_bytes_max: usize,
}

/// The place of a start in the numbers of edits and rounds: what a crash takes back is never used anew.
const START_SHIFT: u32 = 40;

/// One shard's replica on one pod.
#[derive(Debug)]
pub struct Replica {
    config: Config,
    /// Who decides about the shard.
    members: Members,
    start: u64,
    /// Whether the number of this start is on disk, so that numbers may leave before their record.
    started: bool,
    /// The newest edit taken here.
    seq: u64,
    /// The newest edit that is on this pod's disk.
    stored: u64,
    round: u64,
    journal: Journal,
    digests: Digests,
    peers: BTreeMap<PodId, Peer>,
    pending: VecDeque<Pending>,
    /// Merges of others' edits since the start; how many of them are on disk, and were asked about.
    merged: u64,
    merged_stored: u64,
    merged_asked: u64,
    barriers: VecDeque<Barrier>,
    tickets: u64,
    /// The newest ballot promised in the shard whose leader owns this one.
    promised: Ballot,
    owner: Owner,
    /// Whether all that some owner held, in this life of the replica, is here; and the newest one of whom that is true.
    caught_up: bool,
    has: Ballot,
    /// Whether many items that each replica derives by itself are still to come here.
    pub lags: bool,
    /// The newest edit when the members last changed, or this owner took over.
    changed_at: u64,
    /// How many entities it may ask for at a time.
    asked_max: usize,
    /// Where the last checkpoint stood with others.
    cursors: Vec<Cursor>,
    /// What steps have asked for: the caller takes it before the next one.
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
    /// Up to where its journal is held here.
    received: u64,
    /// Up to where it holds this replica's journal; and up to where that was sent on this link.
    acked: u64,
    sent: u64,
    /// The newest ballot that it is known to have promised.
    under: Ballot,
    /// The newest owner all of whose sets it has; and when it was last asked to catch up with them.
    has: Ballot,
    asked_at: Option<Time>,
    /// When it last acknowledged something new, or something was sent after nothing was due.
    progress_at: Time,
    comparison: Option<Comparison>,
    compare_at: Time,
    /// It has given what it had at or after its promise of the ballot being taken.
    collected: bool,
    /// It has given this owner what it had when it held this replica's journal up to here.
    gathered: u64,
}

impl Replica {
    /// A replica as its last checkpoint left it; `recover` the log after it, then `recovered`. It talks to those whom
    /// [`Self::surround`] names.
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

    /// Feeds back one log record, in order, into sets as the same checkpoint left them.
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

    /// The log has been read: takes part from here on.
    pub fn recovered(&mut self) {
        self.stored = self.seq;
        self.start += 1;
        self.out.persist.push(Record::Started { start: self.start });
        self.round = self.start << START_SHIFT;
        self.out.send.push((self.config.me.pod, Message::Stored { seq: self.seq, merged: self.merged }));
    }

    /// Takes the newest ballot that this pod has promised in the shard whose leader owns this one: to be called before
    /// anything else of a step.
    pub const fn follow(&mut self, promised: Ballot) {
        self.promised = promised;
    }

    #[must_use]
    pub const fn promised(&self) -> Ballot {
        self.promised
    }

    /// Takes one message.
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
            Message::Ack { seq, under, has } => self.on_ack(now, from, (seq, under, has), sets),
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

    /// Lets time pass: sends again what was not acknowledged, compares, asks again.
    pub fn tick(&mut self, now: Time, sets: &mut dyn Sets) {
        let pods: Vec<PodId> = self.due(now).collect();
        for pod in pods {
            self.resend(now, pod, sets);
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
        let resend = (peer.acked < self.seq).then_some(peer.progress_at + self.config.timing.resend);
        Some(resend.map_or(compare, |resend| resend.min(compare)))
    }

    fn due(&self, now: Time) -> impl Iterator<Item = PodId> {
        let due = move |peer: &Peer| self.wakeup_of(peer).is_some_and(|at| at <= now);
        self.peers.iter().filter(move |(_, peer)| due(peer)).map(|(&pod, _)| pod)
    }

    /// The outgoing link to `peer` came up or went down; what was queued on one that went down is lost.
    pub fn link(&mut self, now: Time, peer: PodId, up: bool, sets: &mut dyn Sets) {
        let Some(state) = self.peers.get_mut(&peer) else { return };
        state.up = up;
        state.comparison = None;
        if up {
            self.acknowledge(peer);
            self.rewind(now, peer);
            self.stream(peer, sets);
            self.collect_from(now, peer);
            if self.owning().is_some() {
                self.out.send.push((peer, Message::Owning { asks: false }));
            }
        }
        self.settle();
    }

    /// This pod leads the other shard under `ballot`, which a majority has promised: it serves here once
    /// `Owning` says so.
    pub fn own(&mut self, now: Time, ballot: Ballot) {
        self.disown();
        self.owner = Owner::Taking(ballot);
        let pods: Vec<PodId> = self.peers.keys().copied().collect();
        for &pod in &pods {
            let peer = self.peers.get_mut(&pod).expect("just listed");
            (peer.collected, peer.gathered) = (false, 0);
        }
        for pod in pods {
            self.collect_from(now, pod);
        }
        self.settle_takeover();
    }

    /// This pod no longer leads the other shard: its unanswered edits are fenced.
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

    /// Whether it has heard all that an owner held since it started, and so all that was acknowledged before.
    #[must_use]
    pub fn has_caught_up(&self) -> bool {
        self.caught_up
    }

    /// What a checkpoint of the sets, as they are now, stores with them.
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

    /// The newest edit taken here, and the edits whose answers wait.
    #[must_use]
    pub fn positions(&self) -> (u64, usize) {
        (self.seq, self.pending.len())
    }

    /// The digest of each bucket. Replicas with the same sets have the same.
    #[must_use]
    pub const fn digests(&self) -> &[u64; BUCKETS as usize] {
        &self.digests.current
    }

    /// The keeper merged something that every replica derives by itself: it is not journalled, logged or
    /// sent, only counted. Its keeper answers for its durability.
    pub fn derived(&mut self, entity: &[u8], merged: Merged) {
        self.digests.change(bucket_of(entity), merged);
    }

    /// Messages that need not wait for this round's records: one may tell of what a crash takes back, but its numbers
    /// are used once.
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

    /// The peer's journal up to `seq` is held here.
    fn advance(&mut self, from: PodId, seq: u64) -> bool {
        let Some(peer) = self.peers.get_mut(&from) else { return false };
        let further = seq > peer.received;
        peer.received = peer.received.max(seq);
        further
    }
}
