//! Leader election: timeouts, pre-votes, Paxos phase 1, and stepping down.
//!
//! A voter that stops hearing the leader first asks for *pre-votes* (Ongaro 2014 §9.6). It becomes a candidate only if
//! a majority, itself included, has also lost the leader. In addition, a leader that hears no majority steps down.
//! Together these rules cope with partial and one-way partitions (Ng, Haridi and Carbone 2023). They affect only
//! liveness: safety rests on promises alone.

use super::log::last_change;
use super::message::{Entry, Event, Message, PreVoted};
use super::{Replica, Role};
use crate::ids::{Ballot, PodId};
use crate::members::Members;
use crate::time::{Span, Time};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Hash)]
pub(super) struct Candidate {
    /// When the candidacy times out. Any progress postpones this deadline.
    pub gives_up_at: Time,
    pub resend_at: Time,
    /// Each voter's answer to `Prepare`, as far as it has arrived.
    parts: Vec<Part>,
}

#[derive(Clone, Debug, Hash)]
struct Part {
    voter: PodId,
    /// The next log index to request from the voter.
    next: u64,
    /// The ballot in which the voter accepted its log, and the entries received from it so far, by index.
    accepted: Ballot,
    tail: BTreeMap<u64, Entry>,
    /// The end of the voter's chosen prefix. `None` until its answer is complete.
    applied: Option<u64>,
}

impl Part {
    const fn of(voter: PodId, next: u64) -> Self {
        Self { voter, next, accepted: Ballot::ZERO, tail: BTreeMap::new(), applied: None }
    }

    /// Logs are compared by the ballot that they were accepted in, and then by length.
    fn newest(&self) -> (Ballot, u64) {
        let last = self.tail.last_key_value().map_or(0, |(last, _)| *last);
        (self.accepted, last.max(self.applied.unwrap_or(0)))
    }

    /// The last membership that the voter's log sets after index `applied`, if any.
    fn members(&self, applied: u64) -> Option<Members> {
        let behind = self.tail.range(applied + 1..).map(|(&index, entry)| (index, entry));
        last_change(behind).map(|(_, members)| members)
    }
}

/// The part of a voter's log that one `Promise` carries.
pub(super) struct Shown {
    pub applied: u64,
    pub accepted: Ballot,
    pub first: u64,
    pub tail: Vec<Entry>,
    pub next: Option<u64>,
}

impl Replica {
    /// Restarts the election timer, after hearing from the leader or from the candidate that has this replica's
    /// promise.
    pub(super) fn heard(&mut self, now: Time) {
        self.heard_at = now;
        self.suspect = false;
        self.yielded = false;
        self.hint = None;
        self.stand_at = now + self.election_timeout(now) + self.stagger();
        if matches!(self.role, Role::PreVote { .. }) {
            self.role = Role::Follower;
        }
    }

    /// Remembers `ballot`, so that this replica's next candidacy uses a higher one.
    fn see(&mut self, ballot: Ballot) {
        self.seen = self.seen.max(ballot);
    }

    /// How long a follower waits for its leader, a leader for a majority, or a candidate for progress.
    pub(super) fn election_timeout(&self, now: Time) -> Span {
        self.election_timeout.wait(now, self.config.timing.election_timeout)
    }

    /// Sets a lower bound for the election timeout, for as long as disks are slow. The bound also applies to a timer
    /// that is already running, since a pod learns that a sync was slow only when the sync has ended.
    pub fn set_election_timeout_min(&mut self, now: Time, timeout_min: Span) {
        let before = self.election_timeout(now);
        self.election_timeout.wait_min = timeout_min;
        let after = self.election_timeout(now);
        let expires_at = match &mut self.role {
            Role::Follower if !self.suspect => &mut self.stand_at,
            Role::Candidate(candidate) => &mut candidate.gives_up_at,
            Role::Follower | Role::PreVote { .. } | Role::Leader(_) => return,
        };
        *expires_at = *expires_at + after - before;
    }

    /// An extra election delay that grows with this replica's position in the member list, so that candidates rarely
    /// collide.
    fn stagger(&self) -> Span {
        Span(self.config.timing.stagger.0 * self.rank() as u64)
    }

    /// Schedules an election without waiting for the timeout. Voters earlier in the member list go first.
    pub(super) fn stand_soon(&mut self, now: Time) {
        self.suspect = true;
        self.stand_at = now + self.stagger();
    }

    fn lost_leader(&self, now: Time) -> bool {
        // A replica that asks for pre-votes has lost the leader, even if its timeout has grown since.
        let asking = matches!(self.role, Role::PreVote { .. });
        self.suspect || asking || now.since(self.heard_at) >= self.election_timeout(now)
    }

    /// Becomes a follower. A former leader or candidate never uses its ballot again.
    pub(super) fn step_down(&mut self, now: Time) {
        let led_or_stood = matches!(self.role, Role::Leader(_) | Role::Candidate(_));
        self.role = Role::Follower;
        self.release_for_connected();
        self.peers.iter_mut().for_each(|peer| peer.sent_max = None);
        if led_or_stood {
            self.stand_at = now + self.election_timeout(now) + self.stagger();
            self.out.events.push(Event::Deposed);
        }
    }

    /// Asks the voters whether they have lost the leader too. No ballot is raised yet, so a replica that is merely cut
    /// off cannot depose a working leader when it returns.
    pub(super) fn pre_vote(&mut self, now: Time) {
        debug_assert!(self.is_member(), "only a member starts an election");
        if matches!(self.role, Role::Follower) && !self.suspect {
            self.election_timeout.note_expiry(now, self.config.timing.election_timeout);
        }
        self.leader = None;
        self.stand_at = now + self.config.timing.heartbeat + self.stagger();
        self.reached = None;
        let first_poll =
            if let Role::PreVote { first_poll, .. } = self.role { first_poll } else { self.polls + 1 };
        self.role = Role::PreVote { first_poll, granted: vec![self.config.me.pod] };
        self.poll();
        self.count_grants(now);
    }

    /// Sends `PreVote` to all other voters.
    pub(super) fn poll(&mut self) {
        self.polls += 1;
        let message =
            Message::PreVote { ballot: self.promised, poll: self.polls, applied: self.log.applied() };
        for peer in self.peers.iter().filter(|peer| peer.voter) {
            self.out.send_early.push((peer.id, message.clone()));
        }
    }

    /// Grants a pre-vote if this replica has lost the leader too. A grant promises nothing, so the answer need not wait
    /// for the disk, and several replicas may get one.
    pub(super) fn on_pre_vote(&mut self, now: Time, from: PodId, ballot: Ballot, poll: u64, applied: u64) {
        self.see(ballot);
        let leads = matches!(self.role, Role::Leader(_));
        if !leads && from == self.promised.pod() {
            // This replica's own leader is asking for pre-votes, so it no longer leads.
            self.suspect = true;
        }
        let lost = !leads && self.lost_leader(now);
        // Refuse a candidate that would need a snapshot, because the shard would be unavailable during the transfer.
        let granted = lost && applied + 1 >= self.log.first();
        if granted && !self.yielded {
            // Postpone this replica's candidacy, so that it does not collide with the requester's. Do so only once,
            // because a requester that cannot receive answers would otherwise block the election for ever.
            self.yielded = true;
            self.stand_at = now + self.config.timing.heartbeat + self.stagger();
        }
        let leader = if lost { None } else { self.leader };
        let answer = PreVoted { ballot: self.promised, poll, granted, applied: self.log.applied(), leader };
        self.out.send_early.push((from, Message::PreVoted(answer)));
    }

    /// Whether an answer of `from` to this poll is as fresh as that peer's answers can be. A poll is repeated after each
    /// heartbeat interval, so a distant peer has always been asked again by the time that its answer arrives.
    fn is_recent(&self, from: PodId, poll: u64) -> bool {
        let polls_under_way = 2 * self.round_trip(from).0 / self.config.timing.heartbeat.0;
        poll <= self.polls && self.polls - poll <= polls_under_way
    }

    /// Counts an answer to a recent poll. Earlier answers do not count, since their senders may have found a leader
    /// again.
    pub(super) fn on_pre_voted(&mut self, now: Time, from: PodId, answer: PreVoted) {
        let PreVoted { ballot, poll, granted, applied, leader } = answer;
        self.see(ballot);
        if !self.is_recent(from, poll) {
            return;
        }
        self.count_reached(from);
        let Role::PreVote { first_poll, granted: by } = &mut self.role else { return };
        if poll < *first_poll {
            return;
        }
        if granted && !by.contains(&from) {
            by.push(from);
        }
        if leader.is_some() {
            self.hint = leader;
        }
        if applied > self.log.applied() {
            // A replica that is cut off from the leader can still catch up from this peer.
            self.committed = self.committed.max(applied);
            self.ask(now, from);
        }
        self.count_grants(now);
    }

    fn count_grants(&mut self, now: Time) {
        if let Role::PreVote { granted, .. } = &self.role
            && self.log.members().is_quorum(|member| granted.contains(&member.pod))
        {
            self.stand(now);
        }
    }

    /// Becomes a candidate, and starts phase 1 with a new ballot. `Prepare` waits for the fsync, because a crash could
    /// otherwise let the ballot be reused for different values.
    pub(super) fn stand(&mut self, now: Time) {
        if !self.is_member() {
            return;
        }
        // A ballot names its member, so two candidates never have the same one.
        let ballot = self.promised.max(self.seen).next(self.config.me);
        self.promise(ballot);
        self.heard(now);
        self.leader = None;
        let next = self.log.applied() + 1;
        self.role = Role::Candidate(Candidate {
            gives_up_at: now + self.election_timeout(now),
            resend_at: now,
            parts: self.log.members().iter().map(|member| Part::of(member.pod, next)).collect(),
        });
        // The candidate's own promise counts once it is durable. The message omits the log, which is available locally.
        let promise = Message::Promise {
            ballot,
            applied: self.log.applied(),
            accepted: Ballot::ZERO,
            first: next,
            tail: Vec::new(),
            next: None,
        };
        self.out.send.push((self.config.me.pod, promise));
        self.prepare(now, None);
    }

    /// Sends Prepare to the voters (or the one given) that have not answered in full.
    pub(super) fn prepare(&mut self, now: Time, only: Option<PodId>) {
        let retry =
            self.log.members().iter().map(|member| self.retry_after(member.pod)).max().unwrap_or_default();
        let Role::Candidate(candidate) = &mut self.role else { return };
        if only.is_none() {
            candidate.resend_at = now + retry;
        }
        for part in &candidate.parts {
            let wanted = only.is_none_or(|only| only == part.voter);
            if wanted && part.voter != self.config.me.pod && part.applied.is_none() {
                self.out.send.push((part.voter, Message::Prepare { ballot: self.promised, from: part.next }));
            }
        }
    }

    /// Collects one chunk of a voter's answer to `Prepare`. The promise counts only once the last chunk has arrived.
    /// Otherwise the newest log could look shorter than it is, and chosen entries at its end could be lost.
    pub(super) fn on_promise(&mut self, now: Time, from: PodId, ballot: Ballot, shown: Shown) {
        let gives_up_at = now + self.election_timeout(now);
        let Role::Candidate(candidate) = &mut self.role else { return };
        if ballot != self.promised {
            return;
        }
        let Some(part) = candidate.parts.iter_mut().find(|part| part.voter == from) else { return };
        candidate.gives_up_at = gives_up_at;
        if part.accepted != shown.accepted {
            // Either this is the first chunk, or the voter has since replaced its log with that of a higher ballot.
            part.tail.clear();
            part.accepted = shown.accepted;
        }
        part.tail.extend((shown.first..).zip(shown.tail));
        match shown.next {
            Some(next) if next > part.next => {
                part.next = next;
                self.prepare(now, Some(from));
            }
            Some(_) => {}
            None => {
                part.applied = Some(shown.applied);
                self.conclude(now);
            }
        }
    }

    /// Called when the chosen prefix has grown, which may allow a candidate to finish phase 1.
    pub(super) fn caught_up(&mut self, now: Time) {
        let gives_up_at = now + self.election_timeout(now);
        if let Role::Candidate(candidate) = &mut self.role {
            candidate.gives_up_at = gives_up_at;
            self.conclude(now);
        }
    }

    /// Becomes leader once a quorum has promised, and this replica has every entry that those voters know to be
    /// chosen.
    ///
    /// Invariant: the leader adopts the whole of the newest log among a quorum. That log has every chosen entry,
    /// because the write quorum that accepted the entry intersects any quorum, and logs of higher ballots keep the
    /// entry. The quorum is counted among the members that the newest log names: see [`crate::members`].
    fn conclude(&mut self, now: Time) {
        let Role::Candidate(candidate) = &self.role else { return };
        let applied = self.log.applied();
        let promised = || candidate.parts.iter().filter(|part| part.applied.is_some());
        // Promises leave out chosen entries, so the logs can be compared only once this replica has those.
        if let Some((ahead, voter)) = promised().map(|part| (part.applied, part.voter)).max()
            && ahead > Some(applied)
        {
            self.ask(now, voter);
            return;
        }
        let own = (self.accepted, self.log.last());
        let newest = promised().filter(|part| part.newest() > own).max_by_key(|part| part.newest());
        let members = match newest {
            Some(part) => part.members(applied).unwrap_or(*self.log.settled_members()),
            None => *self.log.members(),
        };
        let has_promised = |member| promised().any(|part| self.member_of(part.voter) == member);
        if !members.is_quorum(has_promised) {
            self.ask_promises_of(now, &members);
        } else if members.contains(self.config.me) {
            let tail = match newest {
                Some(newest) => newest.tail.range(applied + 1..).map(|(_, entry)| entry.clone()).collect(),
                None => self.log.tail().iter().cloned().collect(),
            };
            self.begin_to_lead(now, tail);
        } else {
            // The newest log has removed this replica from the members, so it must not lead.
            self.step_down(now);
        }
    }

    /// Sends `Prepare` to members that this candidate has only learned of during the election.
    fn ask_promises_of(&mut self, now: Time, members: &Members) {
        members.iter().for_each(|member| self.replaced(now, member.pod, member.disk));
        let next = self.log.applied() + 1;
        let Role::Candidate(candidate) = &mut self.role else { return };
        let known: Vec<PodId> = candidate.parts.iter().map(|part| part.voter).collect();
        let new: Vec<PodId> =
            members.iter().map(|member| member.pod).filter(|pod| !known.contains(pod)).collect();
        candidate.parts.extend(new.iter().map(|&pod| Part::of(pod, next)));
        for pod in new {
            self.prepare(now, Some(pod));
        }
    }

    /// Discards the promise of a pod that has lost its disk.
    pub(super) fn forget_promise_of(&mut self, pod: PodId) {
        let next = self.log.applied() + 1;
        if let Role::Candidate(candidate) = &mut self.role {
            let of_pod = candidate.parts.iter_mut().filter(|part| part.voter == pod);
            of_pod.for_each(|part| *part = Part::of(pod, next));
        }
    }

    /// Repeats unanswered `Prepare` messages, or gives up a candidacy that makes no progress. Giving up is always safe,
    /// since a candidate has proposed nothing.
    pub(super) fn tick_candidate(&mut self, now: Time) {
        let Role::Candidate(candidate) = &self.role else { return };
        if now >= candidate.gives_up_at {
            self.election_timeout.note_expiry(now, self.config.timing.election_timeout);
            self.step_down(now);
            self.stand_soon(now);
        } else if now >= candidate.resend_at {
            self.prepare(now, None);
            self.conclude(now);
        }
    }

    /// Handles a voter's rejection of `ballot`. If that is this replica's current ballot, it steps down, and gives the
    /// holder of the higher ballot a head start in the next election.
    pub(super) fn on_reject(&mut self, now: Time, ballot: Ballot, promised: Ballot) {
        self.see(promised);
        let mine = matches!(self.role, Role::Leader(_) | Role::Candidate(_)) && ballot == self.promised;
        if mine {
            self.step_down(now);
            self.leader = None;
            self.stand_soon(now + self.config.timing.heartbeat);
        }
    }
}
