//! Serves calls at the leader of a shard, the same way for every module.
//!
//! A write passes [`Admission`], is proposed, and is answered when it is applied. The code that applies the write checks the
//! idempotency key, usually with [`kassa_shop::context::Context::once`]. A query is answered after a *read-index round*, in which
//! a majority confirms that this pod still leads. A pod that does not lead, or loses leadership meanwhile, tells the requester to
//! ask again.
//!
//! A module may also submit commands of its own, such as reservations. It gets their outcomes from [`Service::poll`].

use super::admission::{Admission, Verdict};
use super::{Group, Output, Replicated};
use crate::io::message::{Call, CallId, Message, Response, Shown, Stamp};
use crate::io::queue::pop_or_rewind;
use crate::io::{DiskRead, Effects};
use kassa_contract::ledger::LedgerTime;
use kassa_contract::request::{Op, Outcome, Request};
use kassa_protocols::ids::{Incarnation, Member, OpId, PodId, Shard};
use kassa_protocols::paxos::ReadState;
use kassa_protocols::tables::State;
use kassa_protocols::time::{Span, Time};
use kassa_shop::batch::BatchRecord;
use kassa_shop::machine::{Machine, Sharded};
use kassa_shop::operations::Access;

/// While a leader waits for a deadline, such as the expiry of a hold, it reads the cluster clock at least this often. That clock
/// follows the pods' wall clocks, and so may jump.
const CLOCK_READ_EVERY_MS: u64 = 1_000;
/// The shards of a pod take turns to expire holds. A shard with an overdue hold checks this often whether its turn has come.
const TURN_AWAITED: Span = Span::from_millis(100);

/// A pod's call that waits for its response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Requester {
    pub from: PodId,
    pub id: CallId,
    /// The request's id, for `kassa trace`.
    pub trace: u64,
    /// The idempotency key of a write that was admitted.
    pub key: Option<OpId>,
}

impl Requester {
    pub const fn of(from: PodId, call: &Call) -> Self {
        Self { from, id: call.id, trace: call.trace, key: None }
    }
}

/// Who waits for an outcome. `W` is the module's own kind of waiter.
#[derive(Clone, Debug)]
pub enum Waiter<W> {
    Requester(Requester),
    /// The outcome is known. It is sent once a read-index round confirms that this pod still leads.
    Known(Requester, Box<Outcome>),
    /// No client waits: the leader submitted the command because timed work became due, such as the expiry of holds.
    Deadline,
    /// No client waits: the command only advances the ledger's time.
    Clock,
    Module(W),
}

pub struct Service<M: Machine, W> {
    group: Group<M, Waiter<W>>,
    admission: Admission,
    /// When to check next whether timed work is due, such as the expiry of holds. [`Time::NEVER`] while the command for that work
    /// is waiting to be applied.
    deadline_at: Option<Time>,
    /// The newest batch of test data that this leader has submitted on its own, in `follow_batch`.
    batch_followed: Incarnation,
    /// The latest ledger time that this leader has proposed.
    clock_proposed: LedgerTime,
}

impl<M: Machine<Outcome: Into<Response>>, W> Service<M, W> {
    pub fn new(group: Group<M, Waiter<W>>) -> Self {
        Self {
            group,
            admission: Admission::default(),
            deadline_at: None,
            batch_followed: Incarnation(0),
            clock_proposed: LedgerTime(0),
        }
    }

    pub const fn group(&self) -> &Group<M, Waiter<W>> {
        &self.group
    }
    pub const fn group_mut(&mut self) -> &mut Group<M, Waiter<W>> {
        &mut self.group
    }
    pub const fn machine(&self) -> &M {
        &self.group.machine
    }
    pub const fn out(&mut self) -> &mut Effects {
        &mut self.group.out
    }
    pub const fn is_leading(&self) -> bool {
        self.group.replica.is_leading()
    }
    pub fn leader(&self) -> Option<PodId> {
        self.group.replica.leader()
    }
    pub fn look<R>(&mut self, look: impl FnOnce(&M, &mut State) -> R) -> R {
        self.group.look(look)
    }
    fn stamp(&self) -> Stamp {
        self.admission.stamp(self.group.replica.time())
    }

    pub fn stamp_if_leading(&self) -> Option<Stamp> {
        self.is_leading().then(|| self.stamp())
    }
    /// Writes that are admitted and not answered yet.
    pub fn admitted(&self) -> usize {
        self.admission.pending()
    }

    /// Begins to serve a request. A query is queued, and answered later. For a write, returns the command and its waiter, which
    /// the caller must submit.
    pub fn accept(&mut self, requester: Requester, access: Access<M>) -> Option<(M::Command, Waiter<W>)> {
        match access {
            Access::Write(command) => return Some((command, Waiter::Requester(requester))),
            Access::Query(query) | Access::Lookup(query) => {
                self.read(Some(query), Waiter::Requester(requester))
            }
        };
        None
    }

    /// Checks that a write is neither a delayed nor a concurrent attempt of a request. Reads always pass. Returns the requester
    /// if the caller should carry the request out. After `None`, the caller need not respond.
    pub fn admit(&mut self, requester: Requester, stamp: Stamp, request: &Request) -> Option<Requester> {
        if request.op.is_read() {
            return Some(requester);
        }
        match self.admission.judge(stamp, request, self.group.replica.time(), (requester.from, requester.id))
        {
            Verdict::Admitted => return Some(Requester { key: Some(request.key), ..requester }),
            Verdict::Repeated => {}
            Verdict::Pending => self.ask_again(requester),
            Verdict::Refused(refusal) => self.reply_after_read_index(requester, Outcome::Refused(refusal)),
            Verdict::Stale => self.respond(requester, Response::Stale),
            Verdict::Unknown => self.reply(requester, Outcome::Unknown),
        }
        None
    }

    /// Queues a command for the next log entry. If this pod does not lead, the command is dropped: a waiting requester is told to
    /// ask again, and the value in a `Waiter::Module` is returned for the caller to clean up.
    pub fn submit(&mut self, command: M::Command, waiter: Waiter<W>) -> Option<W> {
        if !self.is_leading() {
            return self.abandon(waiter);
        }
        self.group.queued.push((command, waiter));
        None
    }

    /// Queues a read, which is answered once a majority confirms that this pod still leads (a read-index round). Without a
    /// `query`, the waiter only waits for that confirmation. If this pod does not lead, the waiter goes to [`Self::abandon`].
    pub fn read(&mut self, query: Option<M::Query>, waiter: Waiter<W>) -> Option<W> {
        if !self.is_leading() {
            return self.abandon(waiter);
        }
        self.group.reads.push((query, waiter));
        None
    }

    /// Gives up on a waiter whose outcome this pod will not learn. A requester is told to ask again. A module's waiter is
    /// returned to the caller.
    pub fn abandon(&mut self, waiter: Waiter<W>) -> Option<W> {
        match waiter {
            Waiter::Requester(requester) | Waiter::Known(requester, _) => self.ask_again(requester),
            Waiter::Deadline => self.deadline_at = None,
            Waiter::Clock => {}
            Waiter::Module(waiter) => return Some(waiter),
        }
        None
    }

    /// Drops queued commands, when the leader has been unable to propose them for a while. A command with a `Waiter::Module` is
    /// dropped only if `is_withdrawn` returns `true` for it. All other queued commands are dropped.
    pub fn withdraw(&mut self, is_withdrawn: impl Fn(&W) -> bool) {
        self.group.withdraw(|waiter| !matches!(waiter, Waiter::Module(waiter) if !is_withdrawn(waiter)));
    }

    pub fn respond(&mut self, requester: Requester, response: Response) {
        match (requester.key, &response) {
            (Some(key), Response::Outcome(Outcome::Refused(refusal))) => self.admission.refuse(key, refusal),
            (Some(key), _) => self.admission.answered(key),
            (None, _) => {}
        }
        let stamp = self.stamp();
        self.group.out.send_or_relay(requester.from, Message::Response { id: requester.id, stamp, response });
    }

    pub fn reply(&mut self, requester: Requester, outcome: Outcome) {
        self.respond(requester, Response::Outcome(outcome));
    }

    /// Replies once a read-index round confirms that this pod still leads.
    pub fn reply_after_read_index(&mut self, requester: Requester, outcome: Outcome) {
        self.read(None, Waiter::Known(requester, Box::new(outcome)));
    }

    /// Tells the requester to repeat its call at the leader, which may be this pod.
    pub fn ask_again(&mut self, requester: Requester) {
        // The response normally names the leader. The cluster group's leader leaves its own name out, since every pod learns that
        // leader from its own replica of the group.
        let leader = self.leader().filter(|_| self.group.shard != Shard::CLUSTER || !self.is_leading());
        self.respond(requester, Response::AskAgain(leader));
    }

    /// Answers requesters, and gives the next output that concerns the module.
    pub fn poll(&mut self) -> Option<Output<M, W>> {
        loop {
            let output = match pop_or_rewind(&mut self.group.outputs)? {
                // `finish` would return the same value. This is the most common output, so handling it here saves many copies.
                Output::Outcome(Waiter::Module(waiter), outcome) => {
                    return Some(Output::Outcome(waiter, outcome));
                }
                Output::Outcome(waiter, outcome) => self.finish(waiter, outcome),
                Output::Abandoned(waiter) => self.abandon(waiter).map(Output::Abandoned),
                Output::Withdrawn(waiter) => self.abandon(waiter).map(Output::Withdrawn),
                Output::Leading(ballot) => {
                    self.group.out.counts.elected(self.group.shard.module);
                    self.admission.lead(ballot);
                    (self.batch_followed, self.clock_proposed) = Default::default();
                    Some(Output::Leading(ballot))
                }
                Output::Deposed => Some(Output::Deposed),
                Output::Stalled => Some(Output::Stalled),
            };
            if output.is_some() {
                return output;
            }
        }
    }

    fn finish(&mut self, waiter: Waiter<W>, outcome: M::Outcome) -> Option<Output<M, W>> {
        match waiter {
            Waiter::Requester(requester) => match M::cold_read(&outcome) {
                Some(read) => {
                    let call = (requester.from, requester.id, self.stamp());
                    self.group.out.read(DiskRead { shard: self.group.shard, read: read.clone(), call });
                }
                None => self.respond(requester, outcome.into()),
            },
            Waiter::Clock => {}
            Waiter::Known(requester, outcome) => self.reply(requester, *outcome),
            Waiter::Deadline => self.deadline_at = None,
            Waiter::Module(waiter) => return Some(Output::Outcome(waiter, outcome)),
        }
        None
    }

    /// Whether a command that was submitted for a deadline, such as the expiry of holds, is still waiting to be applied.
    pub fn is_meeting_deadline(&self) -> bool {
        self.deadline_at == Some(Time::NEVER)
    }

    /// When the shard's timed work, such as the expiry of a hold, became due. `None` if nothing is due at `time`, or if this pod
    /// cannot propose the command for it now.
    pub fn due_since(&self, time: LedgerTime) -> Option<LedgerTime> {
        let is_ready = self.is_leading() && self.group.replica.may_propose() && !self.is_meeting_deadline();
        let (due, _) = is_ready.then(|| self.machine().next_deadline(time))??;
        (due <= time).then_some(due)
    }

    /// Submits the command for the shard's timed work, such as the expiry of holds, if that work is due at `time`. The caller can
    /// postpone the command by passing `false` for `has_turn`.
    pub fn tick(&mut self, now: Time, time: Option<LedgerTime>, has_turn: bool) {
        if self.is_meeting_deadline() {
            return;
        }
        let time = time.filter(|_| self.is_leading());
        let deadline = time.and_then(|time| Some((time, self.machine().next_deadline(time)?)));
        let Some((time, (due, command))) = deadline else { return self.deadline_at = None };
        if time < due {
            self.deadline_at = Some(now + Span::from_millis((due.0 - time.0).min(CLOCK_READ_EVERY_MS)));
        } else if has_turn {
            self.deadline_at = Some(Time::NEVER);
            self.submit(command, Waiter::Deadline);
        } else {
            self.deadline_at = Some(now + TURN_AWAITED);
        }
    }

    pub fn next_wakeup(&self) -> Time {
        self.deadline_at.unwrap_or(Time::NEVER)
    }
}

impl<M: Sharded<Outcome: Into<Response>>, W> Service<M, W> {
    /// Ends a round by proposing the queued commands. A clock command goes before them, which advances the ledger's time to
    /// `time`. An idle shard logs nothing.
    ///
    /// The first clock command also starts the shard's ledger, at the same log position on every replica. Starting the ledger as
    /// soon as the cluster level allows one would be wrong: replicas learn the level at different log positions, and would number
    /// their ledger entries differently.
    pub fn flush(&mut self, now: Time, time: LedgerTime) {
        if !self.group.queued.is_empty() && time > self.clock_proposed && self.group.replica.may_propose() {
            self.clock_proposed = time;
            self.group.queued.insert(0, (M::clock_command(time), Waiter::Clock));
        }
        self.group.flush(now);
    }

    /// Like [`Self::admit`], but a write of `/v1` needs a ledger. If the ledger has not begun, this begins it and tells the
    /// requester to retry.
    pub fn admit_with_ledger(
        &mut self,
        requester: Requester,
        stamp: Stamp,
        request: &Request,
    ) -> Option<Requester> {
        if matches!(&request.op, Op::V1(op) if !op.is_read()) && !self.machine().ledger().has_begun() {
            self.submit(M::clock_command(LedgerTime(0)), Waiter::Clock);
            self.ask_again(requester);
            return None;
        }
        self.admit(requester, stamp, request)
    }

    /// Answers a query from this replica's own records, for a pod that reads from a majority of the replicas instead of the
    /// leader. `None` if only the leader may answer `access`.
    pub fn show(&mut self, access: Access<M>) -> Option<Shown> {
        let (by, state) = self.position(&access)?;
        let Access::Lookup(query) = access else { return None };
        let Response::Outcome(outcome) = self.look(|machine, view| machine.query(view, &query)).into() else {
            return None;
        };
        Some(Shown { by, state, outcome })
    }

    /// The part of [`Self::show`] that needs no record: which member this replica is, and where its log stands.
    pub fn position(&mut self, access: &Access<M>) -> Option<(Member, ReadState)> {
        let Access::Lookup(query) = access else { return None };
        Some((self.group.replica.member(), self.group.read_state(query)))
    }

    /// Logs a batch of test data, unless this shard has it already, and then responds.
    pub fn log_batch(&mut self, requester: Requester, batch: &BatchRecord) {
        if let Some(command) = self.machine().load_command(batch) {
            self.admission.fence();
            self.submit(command, Waiter::Requester(requester));
        } else {
            self.read(None, Waiter::Requester(requester));
        }
    }

    /// Logs a batch of test data that the cluster group is still loading. The pod that took the request normally asks each shard
    /// to do so, but that pod may have died.
    pub fn follow_batch(&mut self, batch: &BatchRecord, waiter: W) {
        let is_news = self.is_leading() && self.batch_followed < batch.incarnation;
        if let Some(command) = is_news.then(|| self.machine().load_command(batch)).flatten() {
            self.batch_followed = batch.incarnation;
            self.admission.fence();
            self.submit(command, Waiter::Module(waiter));
        }
    }

    /// Makes [`Self::follow_batch`] submit its batch again. Call this when its command may have been withdrawn.
    pub const fn forget_followed_batch(&mut self) {
        self.batch_followed = Incarnation(0);
    }
}

#[cfg(test)]
mod tests;
