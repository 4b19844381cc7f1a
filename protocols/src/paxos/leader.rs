//! The leader: pipelined phase 2 with a cursor for each peer, heartbeats, and the commit rule.
//!
//! Replicas accept entries without gaps, so acknowledgements are cumulative. The commit index is the highest index that
//! a write quorum has acknowledged.

use super::handover::Handover;
use super::message::{Body, Entry, Event, Message, Record};
use super::reads::Reads;
use super::{MESSAGE_BYTES_MAX, PROPOSALS_IN_FLIGHT_MAX, Peer, Replica, Role};
use crate::ids::{Ballot, PodId};
use crate::members::Members;
use crate::time::{ShardClock, Span, Time};
use bytes::Bytes;

/// The most unacknowledged entries sent to one peer. This bounds the queue for a peer that hangs.
const PEER_IN_FLIGHT_MAX: u64 = 128;
/// A peer gets the new commit index at the latest after `history_bytes_max / UNTOLD_PART` bytes of entries. Replicas
/// keep twice as much after a checkpoint, so the peer can still fetch those entries if the leader dies.
const UNTOLD_PART: usize = 8;
/// The leader throttles the catch-up of a member that is far behind. In each heartbeat interval, the member may receive
/// `CATCH_UP_TIMES` entries for each newly chosen one, and at least `CATCH_UP_MIN`.
const CATCH_UP_TIMES: u64 = 3;
const CATCH_UP_MIN: u64 = 16;
/// A throttled member may always receive `1 / CATCH_UP_PART` of its backlog per heartbeat, so that a large backlog also
/// drains under light load.
const CATCH_UP_PART: u64 = 100;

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
}

impl Peer {
    /// Whether this peer is so far behind that the leader throttles its catch-up.
    pub fn is_paced(&self, committed: u64) -> bool {
        self.sent_max.is_some() && self.sent + PEER_IN_FLIGHT_MAX < committed
    }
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
        });
        self.leader = Some(self.config.me.pod);
        self.committed = applied;
        for peer in &mut self.peers {
            // Assuming these votes chooses nothing, since the entries up to `applied` are chosen already.
            peer.acked = applied;
            peer.sent = applied;
            peer.told = applied;
            peer.read = 0;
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
        self.send_proposals(now);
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

    /// Appends an entry to the leader's log, proposes it to the peers, and returns its index.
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
        self.send_proposals(now);
        index
    }

    /// Sends new entries to the peers in parallel with the local fsync. The leader's own vote follows that fsync.
    ///
    /// A crash may lose an entry here that the peers already have. That is safe, because a restarted replica never
    /// proposes in its old ballot, and so cannot give that index another entry in the same ballot.
    fn send_proposals(&mut self, now: Time) {
        let Role::Leader(leader) = &self.role else { return };
        let ballot = self.promised;
        let vote = Message::Accepted { ballot, accepted: leader.last, applied: self.log.applied() };
        self.out.send.push((self.config.me.pod, vote));
        for i in 0..self.peers.len() {
            self.pump(now, i);
        }
    }

    /// Sends peer `i` its next entries, as far as the flow-control window allows.
    pub(super) fn pump(&mut self, now: Time, i: usize) {
        let Role::Leader(leader) = &self.role else { return };
        let peer: &mut Peer = &mut self.peers[i];
        debug_assert!(peer.acked <= peer.sent, "sending resumes after the acknowledged entries");
        if !peer.up {
            return;
        }
        let mut bytes = 0;
        // Entries up to this leader's first own entry (`lead_at`) are exempt from `PEER_IN_FLIGHT_MAX`, because the
        // peer accepts none of them until it has them all.
        while bytes < MESSAGE_BYTES_MAX
            && (peer.sent < leader.lead_at
                || peer.sent < leader.last && peer.sent - peer.acked < PEER_IN_FLIGHT_MAX)
        {
            let index = peer.sent + 1;
            if peer.is_paced(self.committed) && peer.sent_max < Some(index) {
                return;
            }
            // The entry is no longer in memory. The peer will ask to catch up, and get a snapshot.
            let Some(entry) = self.log.get(index) else { return };
            bytes += entry.weight_bytes();
            if peer.sent == peer.acked || index <= leader.lead_at {
                peer.progress_at = now;
            }
            peer.sent = index;
            peer.sent_at = now;
            // Do not let the peer's commit index lag too far. If this leader dies, the peer must fetch the entries
            // after that index from another replica's bounded history.
            peer.untold_bytes += entry.weight_bytes();
            if peer.told + self.config.timing.untold_max <= self.committed
                || peer.untold_bytes > self.config.history_bytes_max / UNTOLD_PART
            {
                peer.told = self.committed;
                peer.untold_bytes = 0;
            }
            self.out.send_early.push((
                peer.id,
                Message::Accept {
                    ballot: self.promised,
                    lead: leader.lead_at,
                    index,
                    committed: peer.told,
                    entry,
                },
            ));
        }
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

    /// Records the progress that peer `i` has reported, and sends it more entries.
    pub(super) fn peer_holds(&mut self, now: Time, i: usize, accepted: u64, applied: u64) {
        let peer = &mut self.peers[i];
        let id = peer.id;
        peer.applied = peer.applied.max(applied);
        peer.has_said = true;
        peer.is_quiet = false;
        if accepted > peer.acked {
            peer.acked = accepted;
            peer.sent = peer.sent.max(accepted);
            peer.progress_at = now;
        }
        self.pump(now, i);
        self.peer_applied(id, applied);
    }

    /// Handles a peer's report of a gap, by resending the entries after `accepted`.
    pub(super) fn on_missing(&mut self, now: Time, from: PodId, ballot: Ballot, accepted: u64) {
        let Role::Leader(leader) = &self.role else { return };
        if ballot != self.promised {
            return;
        }
        let Some(i) = self.peers.iter().position(|peer| peer.id == from) else { return };
        let peer = &mut self.peers[i];
        peer.heard_at = now;
        // `acked` may decrease here, because a new leader starts by assuming that each peer has the chosen prefix.
        peer.acked = accepted.min(leader.last);
        peer.sent = peer.acked;
        self.pump(now, i);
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
        let timing = self.config.timing;
        leader.heartbeat_at = next_heartbeat_at;
        // Busy followers normally get the commit index late, in batches. Up to `told_min` they get it at once: that is
        // this leader's first own entry, or its last entry during a handover.
        let told_min = if leader.handover.is_under_way() { leader.last } else { leader.lead_at };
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
        let ballot = self.promised;
        let committed = self.committed;
        let is_idle = self.is_idle(now);
        let heartbeat = if is_idle {
            Message::Quiet { ballot, committed }
        } else {
            Message::Heartbeat { ballot, committed }
        };
        for i in 0..self.peers.len() {
            let peer = &mut self.peers[i];
            if peer.sent > peer.acked && now.since(peer.progress_at) >= timing.retry {
                peer.sent = peer.acked;
            }
            self.pump(now, i);
            let peer = &mut self.peers[i];
            let is_busy = now.since(peer.sent_at) < Span(timing.heartbeat.0 / 4);
            let may_wait = is_busy && peer.told >= told_min && self.committed < peer.told + timing.untold_max;
            if peer.told < self.committed && !may_wait || now.since(peer.sent_at) >= heartbeat_after {
                peer.told = self.committed;
                peer.sent_at = now;
                self.out.send_early.push((peer.id, heartbeat.clone()));
            }
        }
        self.hand_over(now);
        self.go_quiet(now);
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

    /// Sets how many entries lagging members may receive until the next heartbeat. There is no limit if nothing was
    /// chosen since the last heartbeat: the shard is then idle, or is waiting for that member.
    fn pace_catch_up(&mut self) {
        let Role::Leader(leader) = &mut self.role else { return };
        if !self.config.timing.paces_catch_up {
            return;
        }
        let chosen = self.committed - std::mem::replace(&mut leader.paced_from, self.committed);
        for peer in &mut self.peers {
            let part = self.committed.saturating_sub(peer.sent) / CATCH_UP_PART;
            let allowed = (CATCH_UP_TIMES * chosen).max(CATCH_UP_MIN).max(part);
            // Do not throttle a member before it has the `Lead` entry, because it can apply nothing until then.
            let may_wait = peer.voter && peer.acked >= leader.lead_at && chosen > 0;
            peer.sent_max = may_wait.then_some(peer.sent + allowed);
        }
    }

    /// Called when the link to peer `i` comes up. Resends the heartbeat, the pending read round and unacknowledged
    /// entries.
    pub(super) fn greet(&mut self, now: Time, i: usize) {
        let Role::Leader(leader) = &self.role else { return };
        let ballot = self.promised;
        let committed = self.committed;
        let read = leader.reads.unanswered().filter(|_| self.peers[i].voter);
        self.out.send_early.push((self.peers[i].id, Message::Heartbeat { ballot, committed }));
        if let Some(round) = read {
            self.out.send_early.push((self.peers[i].id, Message::Read { ballot, round }));
        }
        self.pump(now, i);
    }
}
