//! An idle shard goes quiet: its leader sends no heartbeats, and its followers expect none. CockroachDB calls this quiescence,
//! and TiKV hibernation.
//!
//! A leader that has had nothing to do for a while sends `Quiet` in place of its heartbeats. A follower that has applied the
//! whole log answers `Quieted`, and stops its election timer. Once all have answered so, the leader stops too.
//!
//! Any other message wakes a replica, and so do a proposal, a read and a change of a link. A follower that wakes tells its
//! leader, which wakes the rest. The pod watches its peers for all shards together, and forbids quiet while one of them is
//! silent ([`Replica::allow_quiet`]).
//!
//! Only liveness depends on this, since no read trusts a timer. As a safeguard, a quiet replica also wakes
//! periodically. Otherwise a follower that somehow missed an election could send requests to the old leader for ever.

use super::handover::Handover;
use super::message::Message;
use super::{Peer, Replica, Role};
use crate::ids::{Ballot, PodId};
use crate::time::{Span, Time};

/// A quiet leader repeats `Quiet` at multiples of this interval, so that all shards of a pod send it in the same
/// frames.
const RENEW_EVERY: Span = Span::from_millis(5_000);
/// A quiet follower wakes after this many renewal intervals without a message. The margin allows for clock drift.
const FOLLOWER_TIMES: u64 = 5;
/// The pod needs up to this many heartbeat intervals to notice a silent peer and wake its quiet shards. A waking
/// follower deducts that time from its election timeout, so that a dead leader is replaced as soon as usual.
const BEATS_TO_SUSPECT: u64 = 2;

#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct Quiet {
    pub is_allowed: bool,
    /// When the leader last had work.
    busy_at: Time,
    /// While the replica is quiet (idle, without heartbeats): the time at which it restarts its timers by itself.
    pub until: Option<Time>,
}

impl Replica {
    /// Allows or forbids going quiet. Allow it only while all pods support the `Quiet` message and respond. It is
    /// initially forbidden.
    pub fn allow_quiet(&mut self, now: Time, is_allowed: bool) {
        if std::mem::replace(&mut self.quiet.is_allowed, is_allowed) != is_allowed {
            self.stir(now);
        }
    }

    #[must_use]
    pub const fn is_quiet(&self) -> bool {
        self.quiet.until.is_some()
    }

    /// Records activity: wakes the replica, and restarts the idle period.
    pub(super) fn stir(&mut self, now: Time) {
        self.quiet.busy_at = now;
        self.wake(now);
    }

    /// Makes the next tick wake a quiet replica. For callers that do not know the current time.
    pub(super) fn wake_soon(&mut self) {
        self.quiet.until = self.quiet.until.map(|_| Time::default());
    }

    /// Restarts the timers of a quiet replica. Quiet peers count as recently heard, because the pod has kept pinging
    /// them.
    pub(super) fn wake(&mut self, now: Time) {
        if self.quiet.until.take().is_none() {
            return;
        }
        if let Role::Leader(leader) = &mut self.role {
            leader.heartbeat_at = now;
            for peer in self.peers.iter_mut().filter(|peer| peer.is_quiet) {
                peer.is_quiet = false;
                peer.heard_at = now;
            }
            return;
        }
        let timing = self.config.timing;
        // A leader that is still quiet sends its first heartbeat only when this follower's message has reached it.
        let round_trip = self.leader.map(|leader| self.round_trip(leader)).unwrap_or_default();
        let unnoticed = Span((BEATS_TO_SUSPECT * timing.heartbeat.0).min(timing.election_timeout.0 / 2));
        self.heard(now + round_trip - unnoticed);
        if let Some(leader) = self.leader {
            self.acknowledge(leader, self.promised);
        }
    }

    /// How long this leader has not heard from `peer`. Zero while both are quiet.
    pub(super) const fn silence(&self, now: Time, peer: &Peer) -> Span {
        if self.is_quiet() && peer.is_quiet { Span(0) } else { now.since(peer.heard_at) }
    }

    /// Whether this leader has nothing to do, and has had nothing for a while.
    pub(super) fn is_idle(&self, now: Time) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        self.quiet.is_allowed
            && now.since(self.quiet.busy_at) >= self.config.timing.quiet_after
            && leader.serving
            && leader.last == self.committed
            && leader.reads.is_empty()
            && matches!(leader.handover, Handover::Nobody)
    }

    /// Handles an idle leader's request to go quiet. A follower that lacks entries, or may not go quiet, treats it as a
    /// heartbeat.
    pub(super) fn on_quiet(&mut self, now: Time, from: PodId, ballot: Ballot, committed: u64) {
        if (self.leader, self.promised, self.log.applied()) != (Some(from), ballot, committed) {
            self.wake(now);
        }
        if !self.follow(now, from, ballot) {
            return;
        }
        self.learn(now, from, ballot, committed);
        let has_all = self.accepted == ballot && self.log.applied() == committed;
        if self.quiet.is_allowed && has_all {
            self.quiet.until = Some(now + Span(FOLLOWER_TIMES * RENEW_EVERY.0));
            self.out.send.push((from, Message::Quieted { ballot, applied: committed }));
        } else {
            self.acknowledge(from, ballot);
        }
    }

    /// Counts a follower's agreement to go quiet. The agreement is also a vote, and holds only if nothing has been
    /// chosen since.
    pub(super) fn on_quieted(&mut self, now: Time, from: PodId, ballot: Ballot, applied: u64) {
        self.on_accepted(now, from, ballot, applied, applied);
        let is_current = ballot == self.promised && applied == self.committed;
        if let Some(peer) = self.peers.iter_mut().find(|peer| peer.id == from) {
            peer.is_quiet = is_current;
        }
        self.go_quiet(now);
    }

    /// Stops an idle leader's heartbeats once all peers are quiet. Silent learners are ignored, because their pods may
    /// have left.
    pub(super) fn go_quiet(&mut self, now: Time) {
        let timeout = self.election_timeout(now);
        let mut awaited = self.peers.iter().filter(|peer| peer.voter || now.since(peer.heard_at) < timeout);
        if self.is_idle(now) && awaited.all(|peer| peer.is_quiet) {
            self.quiet.until = Some(now.next_beat(RENEW_EVERY));
        }
    }
}
