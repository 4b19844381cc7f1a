//! The leader: pipelined phase 2, heartbeats, and the commit rule. `stream` sends the entries to the peers.
//!
//! Replicas accept entries without gaps, so acknowledgements are cumulative. The commit index is the highest index that
//! a write quorum has acknowledged.

use super::handover::{Growth, Handover};
use super::message::{Body, Entry, Event, Message, Record};
use super::reads::Reads;
use super::{PROPOSALS_IN_FLIGHT_MAX, Replica, Role};
use crate::ids::{Ballot, PodId};
use crate::members::Members;
use crate::time::{ShardClock, Span, Time};
use bytes::Bytes;

#[derive(Clone, Debug, Hash)]
pub(super) struct Leader {
    /// The last index proposed.
    pub last: u64,
    /// The index of the `Lead` entry, which begins this leader's term and follows all entries of earlier leaders.
    pub lead_at: u64,
    /// The index of this leader's last membership entry, or else `lead_at`.
    pub members_at: u64,
    /// Whether this leader's `Lead` entry is applied, which allows it to serve requests.
    pub serving: bool,
    /// The last index that is durable on the leader's disk. It advances when the leader's `Accepted` to itself arrives.
    pub own: u64,
    pub clock: ShardClock,
    pub heartbeat_at: Time,
    /// The commit index at the last heartbeat, from which the catch-up rate is computed.
    pub paced_from: u64,
    pub reads: Reads,
    pub handover: Handover,
    pub growth: Growth,
}

impl Replica {
    /// Becomes leader after phase 1. Proposes the adopted `tail` followed by a new `Lead` entry, and persists both as
    /// one record.
    ///
    /// The adopted entries may or may not be chosen already, so they are proposed again unchanged. The leader serves
    /// only once `Lead` is applied: until then, its state may lack entries that earlier leaders have reported to
    /// clients.
    pub(super) fn begin_to_lead(&mut self, now: Time, tail: Vec<Entry>) {
        let applied = self.log.applied();
        debug_assert!(matches!(self.role, Role::Candidate(_)), "only a candidate becomes leader");
        let stamp = tail.last().map_or(self.time, |entry| entry.time);
        let lead_at = applied + 1 + tail.len() as u64;
        self.role = Role::Leader(Leader {
            last: lead_at,
            lead_at,
            members_at: lead_at,
            serving: false,
            own: applied,
            clock: ShardClock::start(stamp, now),
            heartbeat_at: now + self.config.timing.heartbeat,
            paced_from: applied,
            reads: Reads::default(),
            handover: Handover::default(),
            growth: Growth::default(),
        });
        self.leader = Some(self.config.me.pod);
        self.committed = applied;
        for peer in &mut self.peers {
            // Assuming these votes chooses nothing, since the entries up to `applied` are chosen already.
            peer.acked = applied;
            peer.sent = applied;
            peer.told = applied;
            peer.read = 0;
            peer.resends = 0;
            peer.heard_at = now;
            peer.has_said = false;
            peer.is_quiet = false;
        }
        self.stir(now);
        let ballot = self.promised;
        assert_eq!(ballot.by, self.config.me, "proposes only in a ballot of its own");
        let mut entries = tail;
        entries.push(Entry { time: stamp, body: Body::Lead(ballot) });
        self.adopt(ballot, entries);
        self.follow_members(now);
        self.keep_for_all_members(now);
        self.vote_for_own_log();
    }

    /// Whether this replica leads, its `Lead` is applied, not too much is in flight, and no handover is under way.
    #[must_use]
    pub fn may_propose(&self) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        let full = leader.last - self.committed >= PROPOSALS_IN_FLIGHT_MAX;
        leader.serving && !full && !leader.handover.is_under_way()
    }

    /// Proposes commands as one entry, and gives its index. `None` unless [`Self::may_propose`].
    pub fn propose(&mut self, now: Time, commands: Bytes) -> Option<u64> {
        self.may_propose().then(|| self.append_own(now, Body::Commands(commands)))
    }

    /// Proposes the next membership. Returns `false` if no change may be proposed yet: see [`crate::members`].
    ///
    /// # Panics
    /// If `members` excludes this replica, or has a quorum that misses a quorum of the current members.
    pub fn change(&mut self, now: Time, members: Members) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        // Only the quorums of consecutive memberships are sure to intersect. So the previous change must be chosen
        // first, and so must this leader's `Lead`, which rules out any change of an earlier leader that is not in this
        // log.
        let changing = self.log.change_at().is_some();
        if changing || !leader.serving || leader.handover.is_under_way() {
            return false;
        }
        assert!(members.contains(self.config.me), "a leader does not remove itself");
        assert!(members.quorums_intersect(self.log.members()), "quorums before and after intersect");
        self.append_own(now, Body::Members(Box::new(members)));
        true
    }

    /// Appends an entry to the leader's log, and returns its index.
    fn append_own(&mut self, now: Time, body: Body) -> u64 {
        self.stir(now);
        let ballot = self.promised;
        let Role::Leader(leader) = &mut self.role else { unreachable!("only a leader proposes") };
        debug_assert!(leader.serving, "a leader proposes only once it serves");
        debug_assert!(leader.last == self.log.last(), "a leader's log ends with its last proposal");
        let time = leader.clock.stamp(now);
        let index = leader.last + 1;
        leader.last = index;
        let changes_members = matches!(body, Body::Members(_));
        if changes_members {
            leader.members_at = index;
        }
        let entry = Entry { time, body };
        self.log.append(entry.clone());
        self.out.persist.push(Record::Accepted { ballot, index, applied: self.log.applied(), entry });
        if changes_members {
            self.follow_members(now);
        }
        self.vote_for_own_log();
        index
    }

    /// Casts the leader's own vote, which follows the local fsync. The peers may get the entries during that fsync.
    ///
    /// A crash may lose an entry here that the peers already have. That is safe, because a restarted replica never
    /// proposes in its old ballot, and so cannot give that index another entry in the same ballot.
    fn vote_for_own_log(&mut self) {
        let Role::Leader(leader) = &self.role else { return };
        let ballot = self.promised;
        let vote = Message::Accepted { ballot, accepted: leader.last, applied: self.log.applied() };
        self.out.send.push((self.config.me.pod, vote));
    }

    /// Counts a vote for the log up to `accepted`. Votes are cumulative, so a lost, repeated or late one does no harm.
    /// A vote in another ballot is about another log, and is ignored.
    pub(super) fn on_accepted(
        &mut self,
        now: Time,
        from: PodId,
        ballot: Ballot,
        accepted: u64,
        applied: u64,
    ) {
        let Role::Leader(leader) = &mut self.role else { return };
        if ballot != self.promised {
            return;
        }
        let accepted = accepted.min(leader.last);
        if from == self.config.me.pod {
            leader.own = leader.own.max(accepted);
        } else if let Some(i) = self.peers.iter().position(|peer| peer.id == from) {
            let peer = &mut self.peers[i];
            peer.heard_at = now;
            self.peer_holds(now, i, accepted, applied);
        }
        self.commit(now);
    }

    /// Advances the commit index, and applies the newly chosen entries.
    ///
    /// Invariant: an entry is chosen only once a write quorum has it on disk in this ballot. A `Lead` or a membership
    /// change needs only a quorum, and commits all earlier entries with it. Otherwise a dead member could never be
    /// replaced when the write quorum is all members.
    fn commit(&mut self, now: Time) {
        let Role::Leader(leader) = &self.role else { return };
        debug_assert_eq!(self.accepted, self.promised, "the votes are for this leader's own log");
        let lead_at = leader.lead_at;
        let held = |member| self.of_voter(member, leader.own, |peer| peer.acked);
        let members = self.log.members();
        let mut chosen = members.reached(self.committed, self.config.write_quorum, held);
        for at in [Some(lead_at), self.log.change_at()].into_iter().flatten() {
            if at > chosen && members.is_quorum(|member| held(member) >= at) {
                chosen = at;
            }
        }
        debug_assert!(
            (self.committed..=leader.last).contains(&chosen),
            "the commit index rises, within the log"
        );
        self.committed = chosen;
        while self.log.applied() < self.committed
            && let Some(entry) = self.log.choose_accepted()
        {
            self.apply(entry);
            if self.log.applied() == lead_at {
                self.serve(now);
            }
        }
        if let Role::Leader(leader) = &mut self.role
            && leader.handover.is_under_way()
            && leader.last == self.committed
        {
            leader.heartbeat_at = now;
        }
    }

    /// Begins to serve requests. `Lead` follows every entry of the earlier leaders, so the state now reflects all that
    /// they have chosen, and none of their other proposals can be chosen any more.
    fn serve(&mut self, now: Time) {
        let ballot = self.promised;
        let Role::Leader(leader) = &mut self.role else { return };
        assert_eq!(self.lead, ballot, "a leader's own Lead is the highest of the log");
        leader.serving = true;
        // Send a heartbeat now, so that followers learn the commit index and apply the earlier leaders' entries. In a
        // payment shard, this pod also takes over the carts, and that takeover waits for the followers.
        leader.heartbeat_at = now;
        leader.clock = ShardClock::start(self.time, now);
        self.out.events.push(Event::Leading { ballot });
    }

    pub(super) fn tick_leader(&mut self, now: Time) {
        self.begin_reads(now);
        let (next_heartbeat_at, heartbeat_after) = self.heartbeat_schedule(now);
        let Role::Leader(leader) = &mut self.role else { return };
        if now < leader.heartbeat_at {
            return;
        }
        leader.heartbeat_at = next_heartbeat_at;
        let timeout = self.election_timeout(now);
        let is_heard = |member| self.of_voter(member, true, |peer| now.since(peer.heard_at) < timeout);
        if !self.log.members().is_quorum(is_heard) {
            // No quorum answers. Step down, or heartbeats that still get through would prevent a new election.
            self.election_timeout.note_expiry(now, self.config.timing.election_timeout);
            self.step_down(now);
            self.leader = None;
            self.stand_soon(now);
            return;
        }
        self.pace_catch_up();
        self.send_heartbeats(now, heartbeat_after);
        self.hand_over(now);
        self.go_quiet(now);
    }

    /// Sends a heartbeat to each peer that has got nothing for `heartbeat_after`, or should learn the commit index.
    fn send_heartbeats(&mut self, now: Time, heartbeat_after: Span) {
        let Role::Leader(leader) = &self.role else { return };
        let timing = self.config.timing;
        // Busy followers normally get the commit index late, in batches. Up to `told_min` they get it at once: that is
        // this leader's first own entry, or its last entry during a handover.
        let told_min = if leader.handover.is_under_way() { leader.last } else { leader.lead_at };
        let ballot = self.promised;
        let committed = self.committed;
        let heartbeat = if self.is_idle(now) {
            Message::Quiet { ballot, committed }
        } else {
            Message::Heartbeat { ballot, committed }
        };
        for peer in &mut self.peers {
            let is_busy = now.since(peer.sent_at) < Span(timing.heartbeat.0 / 4);
            let may_wait = is_busy && peer.told >= told_min && committed < peer.told + timing.untold_max;
            if peer.told < committed && !may_wait || now.since(peer.sent_at) >= heartbeat_after {
                peer.told = committed;
                peer.sent_at = now;
                self.out.send_early.push((peer.id, heartbeat.clone()));
            }
        }
    }

    /// When the next heartbeats are due, and how long after its last message a peer needs one.
    ///
    /// While all pods answer, a pod sends all its heartbeats and pings at the same moments, so that they share one
    /// frame. A peer then needs a heartbeat after only half an interval. Otherwise a heartbeat that was sent late would
    /// suppress the next one.
    fn heartbeat_schedule(&self, now: Time) -> (Time, Span) {
        let interval = self.config.timing.heartbeat;
        if self.quiet.is_allowed {
            (now.next_beat(interval), Span(interval.0 / 2))
        } else {
            (now + interval, interval)
        }
    }

    /// Called when the link to peer `i` comes up. Resends the heartbeat and the pending read round.
    pub(super) fn greet(&mut self, i: usize) {
        let Role::Leader(leader) = &self.role else { return };
        let ballot = self.promised;
        let committed = self.committed;
        let read = leader.reads.unanswered().filter(|_| self.peers[i].voter);
        self.out.send_early.push((self.peers[i].id, Message::Heartbeat { ballot, committed }));
        if let Some(round) = read {
            self.out.send_early.push((self.peers[i].id, Message::Read { ballot, round }));
        }
    }
}
