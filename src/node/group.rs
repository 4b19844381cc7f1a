//! One replicated shard: a log, a module's transition function, and the records that its commands change.
//!
//! Commands are logged, and run in log order on every replica; their outcome is known when they are applied.
//! `submit` and `read` give an outcome later, or none if the leader is deposed: whoever asked asks the next one.
//!
//! A leader may be unable to commit for hours, as when a write needs all replicas and one is down. Its log then *stalls*, and
//! the service withdraws the queued commands that their senders will repeat. So the queue holds about a second of input.

mod discard;

pub(super) use discard::Chunks;

use super::config::{Protocol, Setup};
use super::effects::Effects;
use super::entry::one_entry;
use super::message::{Message, Record};
use super::replicated::{META, Meta, Replicated};
use super::tail::Tail;
use crate::modules::keys::Expiry;
use crate::modules::machine::{Machine, Saved, decode, decode_each};
use crate::modules::plan::Holding;
use kassa_protocols::breaks;
use kassa_protocols::ids::{Ballot, Member, PodId, Shard};
use kassa_protocols::members::Members;
use kassa_protocols::paxos::{self, Replica};
use kassa_protocols::tables::State;
use kassa_protocols::time::{ShardTime, Span, Time};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// A log has stalled if its leader could propose nothing for so long. Senders have repeated their commands by then.
const STALLED_AFTER: Span = Span::from_millis(1_000);

/// What the service above a group is told.
#[derive(Debug)]
pub enum Output<O, T> {
    Outcome(T, O),
    /// It may serve under this ballot.
    Leading(Ballot),
    /// What was submitted and has no outcome yet will get none here.
    Deposed(Vec<T>),
    /// The log has stalled: call [`Group::withdraw`]. Repeated while commands wait.
    Stalled,
    /// A peer needs a copy of the records.
    Copy(PodId),
}

/// Where a replica is in the log that has no checkpoint, if this is not the pod's first: behind all that there may be of earlier
/// ones.
pub(super) const UNCOVERED: u64 = u64::MAX;

/// Where a replica begins that has no checkpoint.
pub(super) fn begins<T: Default>(replica: u32) -> (u64, T) {
    (if replica > 0 { UNCOVERED } else { 0 }, T::default())
}

/// A replicated shard of module `M`, whose requesters are `T`s.
pub struct Group<M: Machine, T> {
    pub(super) shard: Shard,
    /// Who should hold the shard, and who does: see [`super::members`].
    pub(super) holding: Holding,
    pub(super) replica: Box<Replica>,
    pub state: State,
    pub machine: M,
    pub(super) saved: Saved,
    pub(super) expiry: Expiry,
    /// Commands for the next entry.
    queued: Vec<(M::Command, T)>,
    /// Since when commands have waited and none could be proposed, or when that was last reported.
    blocked_since: Option<Time>,
    /// For each proposed command, in order: the index of its entry, and who waits for it.
    proposed: VecDeque<(u64, T)>,
    /// Reads for the next read-index round, and by ticket.
    reads: Vec<(M::Command, T)>,
    reading: BTreeMap<u64, Vec<(M::Command, T)>>,
    outputs: VecDeque<Output<M::Outcome, T>>,
    /// Up to where in the log this shard's records are covered, and the oldest that is not.
    pub(super) covered: u64,
    pub oldest_needed: Option<u64>,
    /// Of the whole shard, this group's and its service's.
    pub out: Effects,
    /// What the records hold of a snapshot, until the replica applies something.
    pub(super) chunks: Chunks,
    /// Bytes of such records that one step deletes, about.
    discard_bytes_max: usize,
    /// For reads that do not go through the leader.
    pub(super) tail: Tail<M::Command>,
}

impl<M: Machine, T> Group<M, T> {
    /// From the shard's checkpoint on disk. Without one it begins with the members with which the shard `formed`: the log has
    /// all that changed since.
    pub fn new(
        Setup { config, tables, now }: Setup<'_>,
        shard: Shard,
        protocol: Protocol,
        holding: Holding,
        formed: Members,
    ) -> Self {
        let replica = holding.held.get(&config.me).copied().unwrap_or_default();
        let meta: Option<Meta> = tables.get(shard, META).map(|stored| decode(&stored));
        let expiry = meta.as_ref().map(|meta| meta.expiry.clone()).unwrap_or_default();
        let (covered, durable) = meta.map_or_else(|| begins(replica), |meta| (meta.position, meta.durable));
        let write_quorum = match protocol {
            Protocol::Paxos => 0,
            Protocol::Quorum => config.write_quorum,
        };
        let usual = paxos::Timing::default();
        let timing = paxos::Timing {
            heartbeat: config.timing.heartbeat,
            election_timeout: config.timing.election,
            // nginx prefers a pod as soon as it answers. Until the leaders follow, each request takes a detour.
            handover: if config.gathered { config.timing.election } else { usual.handover },
            // Pods repeat their reports to the cluster group until they hear that these are chosen.
            untold_max: if shard == Shard::CLUSTER { 0 } else { config.limits.untold_max },
            paces_catch_up: config.gathered,
            ..usual
        };
        let discard_bytes_max = config.limits.copy_part_bytes;
        let config = paxos::Config {
            shard,
            me: Member { pod: config.me, disk: replica },
            members: if replica > 0 { Members::default() } else { formed },
            disks: holding.held.clone(),
            write_quorum,
            timing,
            history_bytes_max: config.limits.history_bytes_max,
        };
        let state = State::new(shard, M::WATCHED, Arc::clone(tables));
        let mut machine = M::default();
        // Where nothing was applied, there is at most the beginning of a copy, which contradicts itself.
        let is_whole = durable.applied > 0 || breaks::is("half-copy-read");
        let saved = if is_whole { Saved::load(&mut machine, &state) } else { Saved::default() };
        let mut replica = Box::new(Replica::new(config, durable, now));
        replica.teach(now, holding.held.keys().copied().collect());
        Self {
            shard,
            holding,
            replica,
            state,
            machine,
            saved,
            expiry,
            queued: Vec::new(),
            blocked_since: None,
            proposed: VecDeque::new(),
            reads: Vec::new(),
            reading: BTreeMap::new(),
            outputs: VecDeque::new(),
            covered,
            oldest_needed: None,
            out: Effects::default(),
            chunks: Chunks::Unknown,
            discard_bytes_max,
            tail: Tail::new(),
        }
    }

    #[must_use]
    pub fn leader(&self) -> Option<PodId> {
        self.replica.leader()
    }
    /// Whether this pod leads and may serve.
    #[must_use]
    pub const fn is_leading(&self) -> bool {
        self.replica.is_leading()
    }
    /// A pod has promised a ballot. Nobody may lead in it, since who stood in it may be gone: then this leader has to stand
    /// above it, or the pod hears nothing of it.
    pub fn heed(&mut self, now: Time, from: PodId, promised: Ballot) {
        let ballot = self.ballot();
        if promised > ballot && self.is_leading() && !breaks::is("promise-unheeded") {
            self.replica.handle(now, from, paxos::Message::Reject { ballot, promised });
            self.drain();
        }
    }
    /// The highest ballot promised; of a leader: its own.
    #[must_use]
    pub const fn ballot(&self) -> Ballot {
        self.replica.ballot()
    }
    #[must_use]
    pub const fn time(&self) -> ShardTime {
        self.replica.time()
    }
    /// Submits a command at the leader; gives the requester back if this pod may not serve.
    pub fn submit(&mut self, command: M::Command, requester: T) -> Result<(), T> {
        if !self.is_leading() {
            return Err(requester);
        }
        self.queued.push((command, requester));
        Ok(())
    }

    /// Submits a command that changes nothing: it is not logged.
    pub fn read(&mut self, command: M::Command, requester: T) -> Result<(), T> {
        if !self.is_leading() {
            return Err(requester);
        }
        self.reads.push((command, requester));
        Ok(())
    }

    /// Takes back the commands of these requesters, as far as they are not proposed yet. They will never be applied.
    ///
    /// A proposed command is never taken back. This forbids: a coordinator releases the units of a charge that a follower has
    /// accepted, and the charge is chosen later.
    pub fn withdraw(&mut self, mut is_withdrawn: impl FnMut(&T) -> bool) -> Vec<T> {
        let withdrawn = self.queued.extract_if(.., |(_, requester)| is_withdrawn(requester));
        withdrawn.map(|(_, requester)| requester).collect()
    }

    /// Commands and reads that have no outcome yet.
    #[must_use]
    pub fn waiting(&self) -> usize {
        let reading: usize = self.reading.values().map(Vec::len).sum();
        self.queued.len() + self.proposed.len() + self.reads.len() + reading
    }

    /// A view of the records, for what a leader looks up before it submits.
    pub fn look<R>(&mut self, look: impl FnOnce(&mut M, &mut State) -> R) -> R {
        self.state.time = self.replica.time();
        look(&mut self.machine, &mut self.state)
    }

    /// Whether a command that was submitted here is not applied yet.
    #[must_use]
    pub fn has_unapplied(&self) -> bool {
        !self.queued.is_empty() || !self.proposed.is_empty()
    }

    /// Whether `poll` has something to say.
    #[must_use]
    pub fn has_output(&self) -> bool {
        !self.outputs.is_empty()
    }
    pub fn poll(&mut self) -> Option<Output<M::Outcome, T>> {
        self.outputs.pop_front()
    }

    pub(super) fn drain(&mut self) {
        if self.replica.out.is_empty() {
            return;
        }
        let (shard, replica) = (self.shard, self.replica.member().disk);
        // Drained and not taken: the replica fills the same buffers again.
        let fx = &mut self.replica.out;
        for record in fx.persist.drain(..) {
            self.out.log(shard, Record::Paxos(record));
        }
        for (to, message) in fx.send_early.drain(..) {
            self.out.send_early(to, Message::Paxos { shard, replica, message });
        }
        for (to, message) in fx.send.drain(..) {
            self.out.send(to, Message::Paxos { shard, replica, message });
        }
        for event in std::mem::take(&mut fx.events) {
            self.follow(event);
        }
    }

    fn follow(&mut self, event: paxos::Event) {
        match event {
            paxos::Event::Leading { ballot } => self.outputs.push_back(Output::Leading(ballot)),
            paxos::Event::Deposed => self.deposed(),
            paxos::Event::Chosen { index, entry } => self.apply(index, &entry),
            paxos::Event::Passed { ticket } => {
                for (command, requester) in self.reading.remove(&ticket).unwrap_or_default() {
                    let outcome = self.execute(&command);
                    self.outputs.push_back(Output::Outcome(requester, outcome));
                }
            }
            paxos::Event::SnapshotWanted { peer } => self.outputs.push_back(Output::Copy(peer)),
        }
    }

    /// Runs a command that changes nothing.
    pub(super) fn execute(&mut self, read: &M::Command) -> M::Outcome {
        self.look(|machine, state| machine.execute(read, state))
    }

    fn apply(&mut self, index: u64, entry: &paxos::Entry) {
        if index == 1 && !breaks::is("log-upon-parts") {
            // The log has it all: a copy that was under way is not needed.
            while !self.discard_chunks() {}
        }
        let paxos::Body::Commands(commands) = &entry.body else { return };
        self.state.time = entry.time;
        for command in decode_each(commands) {
            let outcome = self.machine.execute(&command, &mut self.state);
            if let Some((_, requester)) = self.proposed.pop_front_if(|(at, _)| *at == index) {
                self.outputs.push_back(Output::Outcome(requester, outcome));
            }
        }
    }

    /// Everything that waits here is void: its requesters ask the next leader.
    fn deposed(&mut self) {
        let queued = self.queued.drain(..).chain(self.reads.drain(..)).map(|(_, requester)| requester);
        let mut requesters: Vec<T> = queued.collect();
        requesters.extend(self.proposed.drain(..).map(|(_, requester)| requester));
        requesters.extend(
            std::mem::take(&mut self.reading).into_values().flatten().map(|(_, requester)| requester),
        );
        self.outputs.push_back(Output::Deposed(requesters));
    }
}

impl<M: Machine, T> Replicated for Group<M, T> {
    fn shard(&self) -> Shard {
        self.shard
    }
    fn holding(&self) -> &Holding {
        &self.holding
    }
    fn hold(&mut self, now: Time, holding: Holding) {
        for (&pod, &replica) in &holding.held {
            self.replica.replaced(now, pod, replica);
        }
        self.replica.teach(now, holding.held.keys().copied().collect());
        self.holding = holding;
    }
    fn replica(&self) -> &Replica {
        &self.replica
    }
    fn state(&self) -> &State {
        &self.state
    }
    fn covered(&self) -> u64 {
        self.covered
    }
    fn oldest_needed(&self) -> Option<u64> {
        self.oldest_needed
    }
    fn needs(&mut self, position: u64) {
        self.oldest_needed.get_or_insert(position);
    }

    fn recover(&mut self, position: u64, record: paxos::Record) {
        self.oldest_needed.get_or_insert(position);
        self.replica.recover(record);
    }

    fn recovered(&mut self, now: Time) {
        self.replica.recovered(now);
        self.drain();
    }

    fn handle(&mut self, now: Time, from: PodId, message: paxos::Message) {
        if let paxos::Message::CatchUp { ballot, .. } = message
            && self.holding.wanted.contains(&from)
        {
            // One that is no member yet does not reject a lower ballot, and never becomes one.
            self.heed(now, from, ballot);
        }
        if self.must_discard_before(&message) {
            return;
        }
        self.replica.handle(now, from, message);
        self.drain();
    }
    fn next_wakeup(&self) -> Time {
        if self.is_discarding() { Time(0) } else { self.replica.next_wakeup() }
    }
    fn tick(&mut self, now: Time) {
        self.tick_discard(now);
        self.replica.tick(now);
        self.drain();
    }
    fn step(&mut self, step: &mut dyn FnMut(&mut Replica)) {
        step(&mut self.replica);
        self.drain();
    }

    fn flush(&mut self, now: Time) {
        while !self.queued.is_empty() && self.replica.may_propose() {
            let (count, commands) = one_entry(&self.queued);
            let index = self.replica.propose(now, commands).expect("the replica may propose");
            self.proposed.extend(self.queued.drain(..count).map(|(_, requester)| (index, requester)));
            self.blocked_since = None;
        }
        if self.queued.is_empty() {
            self.blocked_since = None;
        } else if now.since(*self.blocked_since.get_or_insert(now)) >= STALLED_AFTER
            && !breaks::is("stalled-queue-kept")
        {
            self.blocked_since = Some(now);
            self.outputs.push_back(Output::Stalled);
        }
        if !self.reads.is_empty()
            && let Some(ticket) = self.replica.barrier()
        {
            self.reading.entry(ticket).or_default().append(&mut self.reads);
        }
        self.drain();
    }
}
