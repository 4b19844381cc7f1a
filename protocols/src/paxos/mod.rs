//! Multi-Paxos: one agreed log per shard (Lamport 2001, "Paxos Made Simple"; van Renesse and
//! Altinbuken 2015, "Paxos Made Moderately Complex"), as a pure step machine.
//!
//! # How it works
//! A leader runs phase 1 once for all indexes: a majority promises its ballot and shows its logs. The leader
//! adopts the log that was accepted in the highest ballot, and of these the longest, writes `Lead(ballot)` behind
//! it, and serves once that is applied. In phase 2 it sends an entry to all while it fsyncs its own copy;
//! replicas answer after their fsync; what W of them hold in the same ballot is chosen, where W is a majority or
//! all (Howard, Malkhi and Spiegelman 2016, "Flexible Paxos"). The commit index rides on the next message.
//!
//! A replica's log belongs to one ballot as a whole: it is the beginning of the log that this ballot's leader had.
//! A replica that follows a new leader takes over that leader's log up to its `Lead` at once, in one record with
//! one fsync, and drops the rest of its own; until all of that has come it keeps its old log and ballot. So
//! whatever a deposed leader had proposed and nobody chose is gone once its successor leads, and cannot appear later.
//!
//! | message | from → to | says |
//! |---|---|---|
//! | PreVote, PreVoted | voter → voters → | have you lost the leader as well? |
//! | Prepare, Promise | candidate → voters → | phase 1, the log in chunks |
//! | Accept, Accepted, Missing | leader → all → | phase 2, cumulative answers |
//! | Heartbeat | leader → all | commit index; answered by Accepted |
//! | Quiet, Quieted | leader → all → | the shard is idle: expect no heartbeats |
//! | Read, ReadOk | leader → voters → | a read-index round |
//! | CatchUp, Chosen | any → any → | chosen entries from a peer's log |
//! | Compacted | any → any | these chosen entries have left my log; look in yours |
//! | Reject | voter → leader, candidate | your ballot is too low |
//! | Offer, Ready, Handover | leader → preferred leader → | lead in my place; stand now |
//!
//! # Deviations
//! - A replica accepts without gaps (as Raft and OmniPaxos do): answers are cumulative.
//! - Learners receive and log everything, and count for nothing.
//! - No lease: reads take a round (see [`Replica::barrier`]), or ask a majority of the replicas (see [`judge`]).
//!
//! # Members
//! The log says who decides about it, and [`crate::members`] how that changes. A pod that comes back with an empty disk has forgotten
//! what it promised. So a member is a pod with one of its disks, and the pod becomes one anew.
//!
//! # Invariants
//! - At most one value is chosen per index. `Chosen` events come in order, once each, and are the same on all replicas.
//! - The promise and the accepted ballot never fall, restarts included, and the promise is never below the other.
//! - Who has accepted in a ballot has all that was ever chosen in lower ones.

mod acceptor;
mod election;
mod force;
mod handover;
mod history;
mod leader;
mod learner;
mod log;
mod message;
mod peers;
mod quiet;
mod quorum_reads;
mod reads;

use crate::breaks;
pub use log::HISTORY_BYTES_MAX;
pub use message::{Body, Durable, Effects, Entry, Event, Message, PreVoted, Prefix, Record};
pub use quorum_reads::{ReadState, Verdict, judge};

use crate::ids::{Ballot, Member, PodId, Shard};
use crate::members::Members;
use crate::patience::Patience;
use crate::time::{ShardTime, Span, Time};
use acceptor::{Arriving, Proposal};
use election::{Candidate, Shown};
use leader::Leader;
use log::Log;
use peers::Peer;
use quiet::Quiet;
use std::collections::BTreeMap;

/// Own entries in flight. A round of the loop makes one entry, and a round trip lasts a few rounds; past
/// that, larger entries serve better than more.
pub const PROPOSALS_IN_FLIGHT_MAX: u64 = 64;
/// A message's entries take about this much at most, and at least one goes: larger ones would keep a
/// link busy for longer than a heartbeat.
const MESSAGE_BYTES_MAX: usize = 128 << 10;

/// Who takes part in a shard's log.
#[derive(Clone, Debug, Hash)]
pub struct Config {
    pub shard: Shard,
    pub me: Member,
    /// Who decides when the shard begins; nobody, for a replica that is to become a member of a running one.
    pub members: Members,
    /// How many disks each pod has lost; none, if it is not named.
    pub disks: BTreeMap<PodId, u32>,
    /// W: so many members must accept an entry, if that is a majority. Elections and reads need a majority.
    pub write_quorum: usize,
    pub timing: Timing,
    /// Chosen entries kept in memory for peers that lag, in bytes: [`HISTORY_BYTES_MAX`].
    pub history_bytes_max: usize,
}

#[derive(Clone, Copy, Debug, Hash)]
pub struct Timing {
    pub heartbeat: Span,
    /// A leader that was silent for so long is lost; one that heard no majority for so long stands down.
    pub election_timeout: Span,
    /// The k-th voter waits k times as long before it stands.
    pub stagger: Span,
    /// After so long without progress something is sent or asked again.
    pub retry: Span,
    /// For so long must the preferred leader have kept up before it gets the leadership back.
    pub handover: Span,
    /// A busy leader tells a peer what is chosen only once it is so many entries. The peer applies them in a quarter
    /// less time than one by one, since the shard is in the processor's cache then. Else the next heartbeat tells it.
    pub untold_max: u64,
    /// Whether a member that is far behind catches up slowly, because it takes its processor time from the others.
    pub paces_catch_up: bool,
    /// A shard that was idle for so long goes quiet, where that is allowed: see [`Replica::allow_quiet`].
    pub quiet_after: Span,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat: Span::from_millis(50),
            election_timeout: Span::from_millis(250),
            stagger: Span::from_millis(10),
            retry: Span::from_millis(200),
            handover: Span::from_millis(2_000),
            untold_max: 0,
            paces_catch_up: false,
            quiet_after: Span::from_millis(500),
        }
    }
}

/// One pod's replica of one shard's log.
#[derive(Clone, Debug, Hash)]
pub struct Replica {
    config: Config,
    /// They get all entries and count for nothing.
    learners: Vec<PodId>,
    /// Who is to lead, and whether at once: see [`Self::prefer`].
    preferred: Vec<PodId>,
    urgent: bool,

    // Acceptor
    promised: Ballot,
    /// The log is the beginning of the log that this ballot's leader had.
    accepted: Ballot,
    log: Log,
    /// The beginning of a new leader's log, until all up to its `Lead` has come.
    arriving: Option<Arriving>,

    // Learner
    time: ShardTime,
    lead: Ballot,
    committed: u64,
    /// The checkpoint that this replica started from.
    compacted: Prefix,
    /// The ballot whose leader last said, in this life of the replica, how far the log is chosen.
    told: Ballot,
    /// Not before these may it ask again for chosen entries, or report that proposals are missing.
    catch_up_at: Time,
    missing_at: Time,
    /// Events of the replay, until it is over.
    replayed: Vec<Event>,

    // Elections and leading
    role: Role,
    peers: Vec<Peer>,
    leader: Option<PodId>,
    /// The leader as a peer hears it, while this replica does not.
    hint: Option<PodId>,
    heard_at: Time,
    /// The leader's link went down, or it was heard to be none any more.
    suspect: bool,
    /// Another candidate was let go first since the leader was lost.
    yielded: bool,
    stand_at: Time,
    /// The highest ballot heard of: the next one to stand with lies above.
    seen: Ballot,
    polls: u64,
    /// Who has answered the poll before leadership is offered.
    reached: Option<Vec<PodId>>,
    tickets: u64,
    patience: Patience,
    quiet: Quiet,
    /// What steps have asked for: the caller takes it before the next one.
    pub out: Effects,
}

#[derive(Clone, Debug, Hash)]
enum Role {
    Follower,
    PreVote { granted: Vec<PodId> },
    Candidate(Candidate),
    Leader(Leader),
}

impl Replica {
    /// A replica at a checkpoint; [`Durable::default`] for an empty one. Feed it the log with
    /// [`Self::recover`], then call [`Self::recovered`].
    #[must_use]
    pub fn new(config: Config, durable: Durable, now: Time) -> Self {
        let members = if durable.members.is_empty() { config.members } else { durable.members };
        let mut replica = Self {
            learners: Vec::new(),
            preferred: members.iter().take(1).map(|member| member.pod).collect(),
            urgent: false,
            promised: durable.promised,
            accepted: durable.accepted,
            log: Log::new(durable.applied, members, config.history_bytes_max),
            arriving: None,
            time: durable.time,
            lead: durable.lead,
            committed: durable.applied,
            compacted: Prefix { lead: durable.lead, applied: durable.applied },
            told: Ballot::ZERO,
            catch_up_at: now,
            missing_at: now,
            replayed: Vec::new(),
            role: Role::Follower,
            peers: Vec::new(),
            leader: None,
            hint: None,
            heard_at: now,
            suspect: false,
            yielded: false,
            stand_at: now,
            seen: Ballot::ZERO,
            polls: 0,
            reached: None,
            tickets: 0,
            patience: Patience::default(),
            quiet: Quiet::default(),
            out: Effects::new(),
            config,
        };
        replica.follow_members(now);
        replica
    }

    /// The log is replayed. What it knew to be chosen is reported; a restarted leader starts as a
    /// follower. The preferred leader of a shard that never had one stands at once.
    pub fn recovered(&mut self, now: Time) {
        self.out.events.append(&mut self.replayed);
        self.heard(now);
        self.follow_members(now);
        let first = self.is_member() && self.rank() == 0;
        if first && (self.log.members().len() == 1 || self.promised.round == 0) {
            self.stand(now);
        } else if first {
            self.stand_at = now;
        }
    }

    /// Takes one message, of the disk that the pod has now.
    pub fn handle(&mut self, now: Time, from: PodId, message: Message) {
        let members = *self.log.members();
        if !matches!(message, Message::Quiet { .. } | Message::Quieted { .. }) {
            self.wake(now);
        }
        match message {
            Message::PreVote { ballot, poll, applied } => {
                self.on_pre_vote(now, from, ballot, poll, applied);
            }
            Message::PreVoted(answer) => self.on_pre_voted(now, from, answer),
            Message::Prepare { ballot, from: index } => self.on_prepare(now, from, ballot, index),
            Message::Promise { ballot, applied, accepted, first, tail, next } => {
                let shown = Shown { applied, accepted, first, tail, next };
                self.on_promise(now, from, ballot, shown);
            }
            Message::Reject { ballot, promised } => self.on_reject(now, ballot, promised),
            Message::Accept { ballot, lead, index, committed, entry } => {
                self.on_accept(now, from, ballot, Proposal { lead, index, committed, entry });
            }
            Message::Accepted { ballot, accepted, applied } => {
                self.on_accepted(now, from, ballot, accepted, applied);
            }
            Message::Missing { ballot, accepted } => self.on_missing(now, from, ballot, accepted),
            Message::Heartbeat { ballot, committed } => {
                self.on_heartbeat(now, from, ballot, committed);
            }
            Message::Read { ballot, round } => self.on_read(now, from, ballot, round),
            Message::ReadOk { ballot, round } => self.on_read_ok(now, from, ballot, round),
            Message::CatchUp { ballot: _, from: index } => self.on_catch_up(now, from, index),
            Message::Chosen { ballot: _, from: first, entries, applied } => {
                self.on_chosen(now, from, first, entries, applied);
            }
            Message::Compacted(prefix) => self.on_compacted(now, from, prefix),
            Message::Offer(ballot) => self.on_offer(now, from, ballot),
            Message::Ready(ballot) => self.on_ready(now, from, ballot),
            Message::Handover { ballot, committed } => self.on_handover(now, from, ballot, committed),
            Message::Quiet { ballot, committed } => self.on_quiet(now, from, ballot, committed),
            Message::Quieted { ballot, applied } => self.on_quieted(now, from, ballot, applied),
        }
        if members != *self.log.members() {
            self.follow_members(now);
        }
    }

    /// Time has passed. Call it when [`Self::next_wakeup`] is due, after the inputs of the round.
    pub fn tick(&mut self, now: Time) {
        if self.quiet.until.is_some_and(|until| now < until) {
            return;
        }
        self.wake(now);
        match &self.role {
            Role::Follower | Role::PreVote { .. } => {
                if now >= self.stand_at {
                    if self.is_member() { self.pre_vote(now) } else { self.ask_another(now) }
                }
                if self.log.applied() < self.committed
                    && let Some(peer) = self.leader
                {
                    self.ask(now, peer);
                }
            }
            Role::Candidate(_) => self.tick_candidate(now),
            Role::Leader(_) => self.tick_leader(now),
        }
    }

    /// When `tick` has something to do; at once (zero) if barriers wait for their round.
    #[must_use]
    #[inline]
    pub fn next_wakeup(&self) -> Time {
        if let Some(until) = self.quiet.until {
            return until;
        }
        match &self.role {
            Role::Follower | Role::PreVote { .. } => {
                let behind = self.log.applied() < self.committed && self.leader.is_some();
                if behind { self.stand_at.min(self.catch_up_at) } else { self.stand_at }
            }
            Role::Candidate(candidate) => candidate.resend_at.min(candidate.gives_up_at),
            Role::Leader(leader) if leader.reads.are_due() => Time::default(),
            Role::Leader(leader) => leader.heartbeat_at,
        }
    }

    /// The link to `peer` came up or went down. Down: if it was the leader's, this replica suspects it
    /// without waiting for the time-out. Only a hint: nothing but the moment of asking rests on it.
    pub fn link(&mut self, now: Time, peer: PodId, up: bool) {
        let Some(i) = self.peers.iter().position(|p| p.id == peer) else { return };
        self.stir(now);
        self.peers[i].up = up;
        self.catch_up_at = now;
        self.missing_at = now;
        if up {
            // What was queued on the old link is lost.
            self.peers[i].sent = self.peers[i].acked;
            self.peers[i].snapshot_at = now;
            self.greet(now, i);
            self.prepare(now, Some(peer));
        } else {
            self.snapshot_given_up(now, peer);
        }
        if !up && peer == self.promised.pod() && self.promised.round > 0 {
            self.suspect = true;
            let soon = now + Span(self.config.timing.stagger.0 * self.rank() as u64);
            self.stand_at = self.stand_at.min(soon);
        }
    }

    /// The first of `pods` that keeps up is to lead, if none of them leads; `urgent` if it need not have kept up
    /// for a while before. Only ever a reason to hand over, or no longer to: nothing goes to those who were
    /// preferred until now.
    pub fn prefer(&mut self, pods: Vec<PodId>, urgent: bool) {
        if pods != self.preferred {
            self.wake_soon();
        }
        self.preferred = pods;
        self.urgent = urgent;
        if !breaks::is("handover-unended") {
            self.keep_leadership_from_others();
        }
    }

    /// The leader as far as this replica knows, to send requests to.
    #[must_use]
    pub fn leader(&self) -> Option<PodId> {
        if self.suspect { self.hint } else { self.leader.or(self.hint) }
    }
    /// Who decides, as this replica's log has it: the last change may not be chosen yet.
    #[must_use]
    pub const fn members(&self) -> &Members {
        self.log.members()
    }
    /// This pod with its disk.
    #[must_use]
    pub const fn member(&self) -> Member {
        self.config.me
    }
    /// Whether this replica is one of them.
    #[must_use]
    pub fn is_member(&self) -> bool {
        self.log.members().contains(self.config.me)
    }
    /// This replica's place among the members.
    fn rank(&self) -> usize {
        self.log.members().iter().take_while(|member| *member != self.config.me).count()
    }
    /// The highest ballot promised.
    #[must_use]
    pub const fn ballot(&self) -> Ballot {
        self.promised
    }
    /// Whether it leads and its `Lead` is applied.
    #[must_use]
    pub const fn is_leading(&self) -> bool {
        match &self.role {
            Role::Leader(leader) => leader.serving,
            Role::Follower | Role::PreVote { .. } | Role::Candidate(_) => false,
        }
    }
    #[must_use]
    pub fn applied(&self) -> u64 {
        self.log.applied()
    }
    /// The highest index known to be chosen, here or elsewhere.
    #[must_use]
    pub const fn committed(&self) -> u64 {
        self.committed
    }
    /// How many entries this replica lacks of those that its leader knows to be chosen; `None` until it has heard
    /// that of the leader itself, or has applied its own `Lead`.
    #[must_use]
    pub fn lacks(&self) -> Option<u64> {
        let heard = match &self.role {
            Role::Leader(leader) => leader.serving,
            Role::Follower => self.leader.is_some() && self.told == self.promised,
            Role::PreVote { .. } | Role::Candidate(_) => false,
        };
        heard.then(|| self.committed - self.log.applied())
    }
    /// The shard's time at the applied index.
    #[must_use]
    pub const fn time(&self) -> ShardTime {
        self.time
    }
    /// The highest `Lead` applied.
    #[must_use]
    pub const fn lead(&self) -> Ballot {
        self.lead
    }
    #[must_use]
    pub const fn shard(&self) -> Shard {
        self.config.shard
    }
    /// The position at the applied index, for a checkpoint or a snapshot.
    #[must_use]
    pub fn durable(&self) -> Durable {
        let (promised, accepted, applied) = (self.promised, self.accepted, self.log.applied());
        let members = *self.log.settled_members();
        Durable { promised, accepted, applied, time: self.time, lead: self.lead, members }
    }
}
