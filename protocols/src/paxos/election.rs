//! Elections: who stands when, phase 1, and giving up.
//!
//! A voter that lost the leader asks for a *pre-vote* first (Ongaro 2014 §9.6). It stands only if a
//! majority, itself included, hears it and has lost the leader too; a voter that still hears the leader
//! refuses. With leaders that stand down when they hear no majority, that settles chains and one-way
//! cuts (Ng, Haridi and Carbone 2023). All of it is liveness: safety rests on promises alone.

use super::log::last_change;
use super::message::{Entry, Event, Message, PreVoted};
use super::{Replica, Role};
use crate::breaks;
use crate::ids::{Ballot, PodId};
use crate::members::Members;
use crate::time::{Span, Time};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Hash)]
pub(super) struct Candidate {
    /// Unless it gets further before.
    pub gives_up_at: Time,
    pub resend_at: Time,
    /// Each voter's part of phase 1.
    parts: Vec<Part>,
}

#[derive(Clone, Debug, Hash)]
struct Part {
    voter: PodId,
    /// The index from which its log is still to come.
    next: u64,
    /// What it has shown of its log so far, by index, and the ballot that it accepted that in.
    accepted: Ballot,
    tail: BTreeMap<u64, Entry>,
    /// Once all of it is here: up to where the voter knows everything chosen.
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

    /// Who decides as this log has it, if it says so behind `applied`.
    fn members(&self, applied: u64) -> Option<Members> {
        let behind = self.tail.range(applied + 1..).map(|(&index, entry)| (index, entry));
        last_change(behind).map(|(_, members)| members)
    }
}

/// What a voter shows of its log with a promise.
pub(super) struct Shown {
    pub applied: u64,
    pub accepted: Ballot,
    pub first: u64,
    pub tail: Vec<Entry>,
    pub next: Option<u64>,
}

impl Replica {
    /// The leader, or a candidate that was promised, is alive: stand only when it has been silent.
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

    /// A ballot was heard of: the next one to stand with lies above it.
    fn see(&mut self, ballot: Ballot) {
        self.seen = self.seen.max(ballot);
    }

    /// For how long a leader, a majority or phase 1 may be silent.
    pub(super) fn election_timeout(&self, now: Time) -> Span {
        self.patience.wait(now, self.config.timing.election_timeout)
    }

    /// Voters wait a little longer one after the other, so that candidates seldom clash.
    fn stagger(&self) -> Span {
        Span(self.config.timing.stagger.0 * self.rank() as u64)
    }

    /// There is no leader: stand when the voters before this one have had their chance.
    pub(super) fn stand_soon(&mut self, now: Time) {
        self.suspect = true;
        self.stand_at = now + self.stagger();
    }

    fn lost_leader(&self, now: Time) -> bool {
        // Whoever asks has lost it, even though it would wait longer the next time.
        let asking = matches!(self.role, Role::PreVote { .. });
        self.suspect || asking || now.since(self.heard_at) >= self.election_timeout(now)
    }

    /// Gives up leading or standing, if it did. The ballot is never taken up again.
    pub(super) fn step_down(&mut self, now: Time) {
        let led_or_stood = matches!(self.role, Role::Leader(_) | Role::Candidate(_));
        self.role = Role::Follower;
        // Whoever was given a copy here asks the next leader for what it lacks.
        for peer in &mut self.peers {
            peer.wants_from = None;
            peer.sent_max = None;
        }
        if led_or_stood {
            self.stand_at = now + self.election_timeout(now) + self.stagger();
            self.out.events.push(Event::Deposed);
        }
    }

    pub(super) fn pre_vote(&mut self, now: Time) {
        if matches!(self.role, Role::Follower) && !self.suspect {
            self.patience.lose(now, self.config.timing.election_timeout);
        }
        self.leader = None;
        self.stand_at = now + self.config.timing.heartbeat + self.stagger();
        self.reached = None;
        self.role = Role::PreVote { granted: vec![self.config.me.pod] };
        self.poll();
        self.count_grants(now);
    }

    /// Asks all other voters; answers to earlier polls count no more.
    pub(super) fn poll(&mut self) {
        self.polls += 1;
        let message =
            Message::PreVote { ballot: self.promised, poll: self.polls, applied: self.log.applied() };
        for peer in self.peers.iter().filter(|peer| peer.voter) {
            self.out.send_early.push((peer.id, message.clone()));
        }
    }

    pub(super) fn on_pre_vote(&mut self, now: Time, from: PodId, ballot: Ballot, poll: u64, applied: u64) {
        self.see(ballot);
        let leads = matches!(self.role, Role::Leader(_));
        if !leads && from == self.promised.pod() {
            // Whoever asks does not lead, and this voter follows nobody else.
            self.suspect = true;
        }
        let lost = !leads && self.lost_leader(now);
        // A candidate that needs a snapshot would keep the shard waiting for it.
        let granted = lost && applied + 1 >= self.log.first();
        if granted && !self.yielded {
            // Lets it go first. Only once: it may be one that nobody's answers reach.
            self.yielded = true;
            self.stand_at = now + self.config.timing.heartbeat + self.stagger();
        }
        let leader = if lost { None } else { self.leader };
        let (ballot, applied) = (self.promised, self.log.applied());
        self.out
            .send_early
            .push((from, Message::PreVoted(PreVoted { ballot, poll, granted, applied, leader })));
    }

    pub(super) fn on_pre_voted(&mut self, now: Time, from: PodId, answer: PreVoted) {
        let PreVoted { ballot, poll, granted, applied, leader } = answer;
        self.see(ballot);
        if poll != self.polls {
            return;
        }
        self.count_reached(from);
        let Role::PreVote { granted: by } = &mut self.role else { return };
        if granted && !by.contains(&from) {
            by.push(from);
        }
        if leader.is_some() {
            self.hint = leader;
        }
        if applied > self.log.applied() {
            // Cut off from the leader, it still follows the log through a peer that is not.
            self.committed = self.committed.max(applied);
            self.ask(now, from);
        }
        self.count_grants(now);
    }

    fn count_grants(&mut self, now: Time) {
        if let Role::PreVote { granted } = &self.role
            && granted.len() >= self.log.members().majority()
        {
            self.stand(now);
        }
    }

    /// Phase 1 in a fresh ballot. Even the Prepare waits for the fsync: after a crash the same ballot
    /// could otherwise be used again, for other values.
    pub(super) fn stand(&mut self, now: Time) {
        if !self.is_member() {
            return;
        }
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
        // The own promise counts once it is durable. This replica need not show itself its own log.
        let (applied, accepted, tail) = (self.log.applied(), Ballot::ZERO, Vec::new());
        let promise = Message::Promise { ballot, applied, accepted, first: next, tail, next: None };
        self.out.send.push((self.config.me.pod, promise));
        self.prepare(now, None);
    }

    /// Sends Prepare to the voters (or the one given) that have not answered in full.
    pub(super) fn prepare(&mut self, now: Time, only: Option<PodId>) {
        let Role::Candidate(candidate) = &mut self.role else { return };
        if only.is_none() {
            candidate.resend_at = now + self.config.timing.retry;
        }
        for part in &candidate.parts {
            let wanted = only.is_none_or(|only| only == part.voter);
            if wanted && part.voter != self.config.me.pod && part.applied.is_none() {
                self.out.send.push((part.voter, Message::Prepare { ballot: self.promised, from: part.next }));
            }
        }
    }

    pub(super) fn on_promise(&mut self, now: Time, from: PodId, ballot: Ballot, shown: Shown) {
        let gives_up_at = now + self.election_timeout(now);
        let Role::Candidate(candidate) = &mut self.role else { return };
        if ballot != self.promised {
            return;
        }
        let Some(part) = candidate.parts.iter_mut().find(|part| part.voter == from) else { return };
        candidate.gives_up_at = gives_up_at;
        if part.accepted != shown.accepted {
            // The first of it; or the voter has learnt of a higher ballot since, and dropped what it showed before.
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

    /// The chosen prefix grew: a candidate may have waited for that.
    pub(super) fn caught_up(&mut self, now: Time) {
        let gives_up_at = now + self.election_timeout(now);
        if let Role::Candidate(candidate) = &mut self.role {
            candidate.gives_up_at = gives_up_at;
            self.conclude(now);
        }
    }

    /// Leads, once a majority has promised and this replica has what they know to be chosen.
    ///
    /// Invariant: the newest log of a majority is adopted, as a whole. What was chosen in a ballot was accepted in it
    /// by W members, one of which is among any majority, and every log of a higher ballot has it as well. It is a
    /// majority of those whom that newest log names: see [`crate::members`].
    fn conclude(&mut self, now: Time) {
        let Role::Candidate(candidate) = &self.role else { return };
        let applied = self.log.applied();
        let promised = || candidate.parts.iter().filter(|part| part.applied.is_some());
        if let Some((ahead, voter)) = promised().map(|part| (part.applied, part.voter)).max()
            && ahead > Some(applied)
        {
            self.ask(now, voter);
            return;
        }
        let own = (self.accepted, self.log.last());
        let wins = |part: &&Part| {
            if breaks::is("oldest-log-wins") { part.newest() < own } else { part.newest() > own }
        };
        let newest = promised().filter(wins).max_by_key(|part| part.newest());
        let members = match newest {
            Some(part) if !breaks::is("own-members-elect") => {
                part.members(applied).unwrap_or(*self.log.settled_members())
            }
            Some(_) | None => *self.log.members(),
        };
        let count = promised().filter(|part| members.contains(self.member_of(part.voter))).count();
        if count < if breaks::is("lead-before-promises") { 1 } else { members.majority() } {
            self.ask_promises_of(now, &members);
        } else if members.contains(self.config.me) {
            let tail = match newest {
                Some(newest) => newest.tail.range(applied + 1..).map(|(_, entry)| entry.clone()).collect(),
                None => self.log.tail().iter().cloned().collect(),
            };
            self.begin_to_lead(now, tail);
        } else {
            // It has gone, and the others lead.
            self.step_down(now);
        }
    }

    /// Asks those members for promises whom this replica did not know when it stood.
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

    /// Of what a lost disk had promised nothing counts.
    pub(super) fn forget_promise_of(&mut self, pod: PodId) {
        let next = self.log.applied() + 1;
        if let Role::Candidate(candidate) = &mut self.role {
            let of_pod = candidate.parts.iter_mut().filter(|part| part.voter == pod);
            of_pod.for_each(|part| *part = Part::of(pod, next));
        }
    }

    pub(super) fn tick_candidate(&mut self, now: Time) {
        let Role::Candidate(candidate) = &self.role else { return };
        if now >= candidate.gives_up_at {
            self.patience.lose(now, self.config.timing.election_timeout);
            self.step_down(now);
            self.stand_soon(now);
        } else if now >= candidate.resend_at {
            self.prepare(now, None);
            self.conclude(now);
        }
    }

    /// A voter has promised more than this replica's ballot, which can never reach it: a higher one is
    /// needed, and whoever was promised goes first.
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
