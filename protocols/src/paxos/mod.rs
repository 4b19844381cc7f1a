//! Multi-Paxos: one agreed log per shard (Lamport 2001, "Paxos Made Simple"; van Renesse and
//! Altinbuken 2015, "Paxos Made Moderately Complex"), as a pure step machine.
//!
//! # How it works
//! A candidate runs phase 1 once for all indexes: a majority promises its ballot, and each voter sends its log. The new
//! leader adopts the longest of the logs accepted in the highest ballot. It appends a `Lead(ballot)` entry, and serves
//! requests once that entry is applied.
//!
//! In phase 2, the leader sends each entry to all replicas while it syncs its own copy. A replica answers after its
//! fsync. An entry is *chosen* once a write quorum holds it in the same ballot. The write quorum is a majority or all
//! members (Howard, Malkhi and Spiegelman 2016, "Flexible Paxos"). Later messages carry the commit index.
//!
//! A replica's whole log belongs to one ballot: it is a prefix of the log of that ballot's leader. A follower keeps its
//! old log and ballot until it has received a new leader's log up to the `Lead` entry. It then switches atomically,
//! with one record and one fsync. So a deposed leader's proposal is either chosen before its successor's `Lead`, or
//! never.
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
//! | Compacted | any → any | I have dropped these chosen entries; use your own copies if you have them |
//! | Reject | voter → leader, candidate | your ballot is too low |
//! | Offer, Ready, Handover | leader → preferred leader → | lead in my place; stand now |
//!
//! # Deviations
//! - A replica accepts without gaps (as Raft and OmniPaxos do): answers are cumulative.
//! - Learners receive and log all entries, but do not vote.
//! - There are no leases. A read uses a read-index round ([`Replica::barrier`]), or asks a majority of the replicas
//!   ([`judge`]).
//!
//! # Members
//! The log itself records the voting members, and [`crate::members`] explains how they change. During a move, each
//! "majority" in this module is a majority of both the old and the new members.
//!
//! A pod that returns with an empty disk has forgotten its promises. So a member is a pod together with one disk, and
//! such a pod must join as a new member.
//!
//! # Invariants
//! - At most one value is chosen per index. `Chosen` events come in order, once each, and are the same on all replicas.
//! - The promised and the accepted ballot never decrease, even across restarts, and `promised >= accepted`.
//! - A replica that has accepted in a ballot holds every entry that was ever chosen in lower ballots.

mod acceptor;
mod election;
mod force;
mod handover;
mod history;
mod kept;
mod leader;
mod learner;
mod log;
mod message;
mod peers;
mod quiet;
mod quorum_reads;
mod reads;
mod stream;

pub use log::HISTORY_BYTES_MAX;
pub use message::{Body, Durable, Effects, Entry, Event, Message, PreVoted, Prefix, Record};
pub use quorum_reads::{ReadState, Verdict, judge, judge_among};
pub use stream::Unsent;

use crate::election_timeout::ElectionTimeout;
use crate::ids::{Ballot, Member, PodId, Shard};
use crate::members::Members;
use crate::time::{ShardTime, Span, Time};
use acceptor::{Arriving, Proposal};
use election::{Candidate, Shown};
use leader::Leader;
use log::Log;
use peers::Peer;
use quiet::Quiet;
use std::collections::BTreeMap;

/// The most entries that a leader may have proposed but not yet committed. Each turn of the event loop makes one entry,
/// and a round trip lasts a few turns. Beyond that, larger entries are more efficient than more entries.
pub const PROPOSALS_IN_FLIGHT_MAX: u64 = 64;
/// The approximate size limit for the entries in one message, which may always hold one entry. Larger messages would
/// block even a fast link for longer than a heartbeat interval.
pub const MESSAGE_BYTES_MAX: usize = 128 << 10;

/// The settings of one replica.
#[derive(Clone, Debug, Hash)]
pub struct Config {
    pub shard: Shard,
    pub me: Member,
    /// The shard's initial members. Empty for a replica that joins a running shard.
    pub members: Members,
    /// How many disks each pod has lost. A pod without an entry has lost none.
    pub disks: BTreeMap<PodId, u32>,
    /// An entry needs a quorum of at least this many members, or all if there are fewer. Elections and reads need only a
    /// quorum.
    pub write_quorum: usize,
    pub timing: Timing,
    /// The memory limit for chosen entries that are kept so that a lagging peer can catch up without a snapshot.
    pub history_bytes_max: usize,
}

#[derive(Clone, Copy, Debug, Hash)]
pub struct Timing {
    pub heartbeat: Span,
    /// A follower suspects a leader that is silent for this long. A leader steps down if it hears no majority for this
    /// long.
    pub election_timeout: Span,
    /// The k-th voter delays its candidacy by k times this span, so that candidates rarely collide.
    pub stagger: Span,
    /// How long to wait without progress before resending a message to a near peer.
    pub retry: Span,
    /// How long the preferred leader must stay up to date before it is offered the leadership.
    pub handover: Span,
    /// A busy leader sends a peer a new commit index only once the index has advanced by this many entries. Applying
    /// entries in batches takes a quarter less time, thanks to the processor's cache. When traffic pauses, a heartbeat
    /// carries the index.
    pub untold_max: u64,
    /// Whether to throttle the catch-up of a member that is far behind, to leave processor time for other work.
    pub paces_catch_up: bool,
    /// How long a shard must be idle before it stops its heartbeats, if [`Replica::allow_quiet`] permits that.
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
    /// Pods that receive all entries, but do not vote.
    learners: Vec<PodId>,
    /// The preferred leaders, and whether to hand over to one without delay: see [`Self::prefer`].
    preferred: Vec<PodId>,
    urgent: bool,

    // Acceptor
    promised: Ballot,
    /// The ballot in which the log was accepted. The log is a prefix of the log of that ballot's leader.
    accepted: Ballot,
    log: Log,
    /// Entries from a new leader. They are buffered until the `Lead` entry that begins the leader's term has arrived,
    /// and then replace the unchosen part of `log` in one step.
    arriving: Option<Arriving>,

    // Learner
    time: ShardTime,
    lead: Ballot,
    committed: u64,
    /// The checkpoint that this replica started from.
    compacted: Prefix,
    /// The ballot of the last leader that sent its commit index since this replica started. Unless that is the current
    /// leader, this replica cannot tell how far behind it is.
    told: Ballot,
    /// Rate limits: the earliest times at which this replica may again ask for chosen entries (`CatchUp`), and report a
    /// gap in the leader's proposals (`Missing`).
    catch_up_at: Time,
    missing_at: Time,
    /// The approximate size limit of an answer to `CatchUp`.
    answer_bytes_max: usize,
    /// Events from the log replay, held back until the replay ends.
    replayed: Vec<Event>,

    // Elections and leading
    role: Role,
    peers: Vec<Peer>,
    leader: Option<PodId>,
    /// The leader that a peer has reported, while this replica hears no leader itself.
    hint: Option<PodId>,
    heard_at: Time,
    /// Whether the leader is presumed gone, for example because its link went down.
    suspect: bool,
    /// Whether this replica has postponed its own candidacy to let a peer stand for election first. It does so only
    /// once after losing a leader, because that peer may be unable to win.
    yielded: bool,
    stand_at: Time,
    /// The highest ballot seen in elections. This replica's next ballot must exceed it.
    seen: Ballot,
    polls: u64,
    /// After the leader has offered this replica the leadership: the voters that this replica has reached since. It
    /// accepts the offer once they are a majority.
    reached: Option<Vec<PodId>>,
    tickets: u64,
    election_timeout: ElectionTimeout,
    quiet: Quiet,
    /// The output of the last step. The caller drains it before the next step.
    pub out: Effects,
}

#[derive(Clone, Debug, Hash)]
enum Role {
    Follower,
    /// `first_poll` is the number of the first poll since this replica lost its leader.
    PreVote {
        first_poll: u64,
        granted: Vec<PodId>,
    },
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
            answer_bytes_max: MESSAGE_BYTES_MAX,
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
            election_timeout: ElectionTimeout::default(),
            quiet: Quiet::default(),
            out: Effects::new(),
            config,
        };
        replica.follow_members(now);
        replica
    }

    /// Ends the log replay, and reports the entries known to be chosen. A restarted leader starts as a follower. In a
    /// new shard, the preferred leader starts an election at once.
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

    /// Handles one message. The caller must drop messages that `from` sent before it replaced its disk.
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
            Message::CatchUp { ballot, from: index } => self.on_catch_up(now, from, ballot, index),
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
        debug_assert!(self.promised >= self.accepted, "a replica has promised the ballot of its log");
        debug_assert!(self.log.applied() <= self.committed, "only chosen entries are applied");
    }

    /// Runs the timers. Call this when [`Self::next_wakeup`] is due, after handling the pending inputs.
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

    /// When `tick` is next due. Zero, which means now, if reads are waiting for a read-index round to start.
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

    /// Reports that the link to `peer` came up or went down. If the leader's link is down, this replica suspects the
    /// leader without waiting for the timeout. Link state affects only timing, and never safety.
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
            self.greet(i);
            self.prepare(now, Some(peer));
        }
        self.keep_by_link(now, i);
        if !up && peer == self.promised.pod() && self.promised.round > 0 {
            self.suspect = true;
            let soon = now + Span(self.config.timing.stagger.0 * self.rank() as u64);
            self.stand_at = self.stand_at.min(soon);
        }
    }

    /// Sets the preferred leaders. A leader hands over to the first of `pods` that is an up-to-date peer. With
    /// `urgent`, it does not wait for that peer to stay up to date for a while. A handover to a pod outside `pods` is
    /// cancelled.
    pub fn prefer(&mut self, pods: Vec<PodId>, urgent: bool) {
        if pods != self.preferred {
            self.wake_soon();
        }
        self.preferred = pods;
        self.urgent = urgent;
        self.keep_leadership_from_others();
    }

    /// The leader as far as this replica knows, to send requests to.
    #[must_use]
    pub fn leader(&self) -> Option<PodId> {
        if self.suspect { self.hint } else { self.leader.or(self.hint) }
    }
    /// The latest membership in this replica's log, which may not be chosen yet.
    #[must_use]
    pub const fn members(&self) -> &Members {
        self.log.members()
    }
    /// This replica's identity: its pod and disk.
    #[must_use]
    pub const fn member(&self) -> Member {
        self.config.me
    }
    /// Whether this replica is a voting member.
    #[must_use]
    pub fn is_member(&self) -> bool {
        self.log.members().contains(self.config.me)
    }
    /// This replica's position in the member list.
    fn rank(&self) -> usize {
        self.log.members().iter().take_while(|member| *member != self.config.me).count()
    }
    /// The highest ballot promised.
    #[must_use]
    pub const fn ballot(&self) -> Ballot {
        self.promised
    }
    /// Whether this replica is the leader and may serve: it has applied the `Lead` entry that begins its term.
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
    /// How many chosen entries this replica has yet to apply. `None` until a follower has heard the current leader's
    /// commit index, or a leader has applied its own `Lead`.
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
    /// The ballot of the last applied `Lead` entry, with which each leader begins its term.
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
        Durable {
            promised: self.promised,
            accepted: self.accepted,
            applied: self.log.applied(),
            time: self.time,
            lead: self.lead,
            members: *self.log.settled_members(),
        }
    }
}
