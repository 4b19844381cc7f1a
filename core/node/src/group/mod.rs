//! One replicated shard: a log, a module's transition function, and the records that its commands change.
//!
//! Commands are logged, and run in log order on every replica. Each command is submitted with a *waiter*, a value that says who
//! needs the outcome. The group returns the waiter with the outcome once the command is applied, or without one if this pod loses
//! leadership first. [`Service`] uses a group to serve the calls of pods.
//!
//! A leader may be unable to commit for hours, as when a write needs all replicas and one is down. Its log then *stalls*, and
//! the service withdraws the queued commands that their senders will repeat. So the queue holds about a second of input.

mod admission;
mod entry;
mod replicated;
mod service;
mod snapshot;
mod tail;

pub use replicated::{Coverage, Lag, MoveRules, Replicated, Snapshots};
pub use service::{Requester, Service, Waiter};

use crate::config::{Protocol, Setup};
use crate::io::message::{Message, Record};
use crate::io::{Counts, Effects};
use entry::one_entry;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{Ballot, Member, PodId, Shard};
use kassa_protocols::members::Members;
use kassa_protocols::paxos::{self, Replica};
use kassa_protocols::tables::State;
use kassa_protocols::time::{Span, Time};
use kassa_shop::context::Context;
use kassa_shop::keys::Expiry;
use kassa_shop::machine::{Machine, Saved, decode, decode_each};
use kassa_shop::plan::Holding;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tail::Tail;

/// A log counts as stalled if its leader cannot propose for this long. By then, senders have repeated their commands.
const STALLED_AFTER: Span = Span::from_millis(1_000);

/// The buffer for Paxos events keeps room for this many. Only a replay or a catch-up needs more.
const EVENTS_KEPT: usize = 64;

/// The key of a shard's [`Meta`] record.
pub const META: &[u8] = b"!";

/// What a checkpoint stores beside the records, in the same batch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Meta {
    /// The position in the pod's log at which the checkpoint was taken. A restart skips the shard's earlier log records.
    ///
    /// The Paxos promise and the unapplied entries are still needed, so they are written to the log again at this position.
    pub position: u64,
    /// The replica's number, which tells it from earlier replicas of the same shard on this pod.
    pub replica: u32,
    pub durable: paxos::Durable,
    pub expiry: Expiry,
}

/// An event that a group reports to its service. `T` identifies the waiter of a command or a read.
pub enum Output<M: Machine, T> {
    Outcome(T, M::Outcome),
    /// This pod has lost leadership, and will not learn the outcome.
    Abandoned(T),
    /// The command was taken back before it was proposed, and will never be applied.
    Withdrawn(T),
    /// This pod has become the leader under this ballot, and may serve requests.
    Leading(Ballot),
    /// This pod has lost leadership. Each open command and read has already been reported as `Abandoned`.
    Deposed,
    /// The leader has been unable to propose for a while. The module should call [`Service::withdraw`], so that the queue does
    /// not keep growing. This event repeats while commands wait.
    Stalled,
}

/// A read that waits until a majority confirms that this pod still leads (a read-index round). The fields are its query, if it
/// has one, and who waits for the answer.
type Reading<M, T> = (Option<<M as Machine>::Query>, T);

/// A replicated shard of module `M`.
pub struct Group<M: Machine, T> {
    shard: Shard,
    /// The pods that should hold the shard, and the pods that hold it now.
    holding: Holding,
    replica: Box<Replica>,
    state: State,
    machine: M,
    saved: Saved,
    expiry: Expiry,
    /// Commands for the next entry.
    queued: Vec<(M::Command, T)>,
    /// Since when the leader has been unable to propose the queued commands. Each `Output::Stalled` restarts this timer.
    blocked_since: Option<Time>,
    /// The commands that this leader has proposed, in order, each with the index of its entry and its waiter.
    proposed: VecDeque<(u64, M::Command, T)>,
    /// The reads that wait for the next read-index round, in which a majority confirms that this pod still leads. Once that round
    /// begins, they move to `reading`, under the round's number.
    reads: Vec<Reading<M, T>>,
    reading: BTreeMap<u64, Vec<Reading<M, T>>>,
    outputs: VecDeque<Output<M, T>>,
    /// Peers that are too far behind to catch up from the log.
    snapshots_wanted: Vec<PodId>,
    coverage: Coverage,
    /// The messages and log records that this shard has produced, and that the pod has not collected yet.
    out: Effects,
    /// The accepted but unapplied commands, for reads that do not go through the leader.
    tail: Tail<M::Command>,
}

impl<M: Machine, T> Group<M, T> {
    /// Loads the group from the shard's checkpoint. Without a checkpoint, the group begins with the members that `formed` the
    /// shard, and learns later changes from the log.
    pub fn new(
        Setup { config, tables, now }: Setup<'_>,
        shard: Shard,
        protocol: Protocol,
        holding: Holding,
        formed: Members,
        mut machine: M,
    ) -> Self {
        let replica = holding.held.get(&config.me).copied().unwrap_or_default();
        let meta: Option<Meta> = tables.get(shard, META).map(|stored| decode(&stored));
        let expiry = meta.as_ref().map(|meta| meta.expiry.clone()).unwrap_or_default();
        let coverage = Coverage::new(replica, meta.as_ref().map(|meta| meta.position));
        let durable = meta.map(|meta| meta.durable).unwrap_or_default();
        let write_quorum = match protocol {
            Protocol::Paxos => 0,
            Protocol::Quorum => config.write_quorum,
        };
        let usual = paxos::Timing::default();
        let timing = paxos::Timing {
            heartbeat: config.timing.heartbeat,
            election_timeout: config.timing.election,
            // If one pod is configured to lead all shards (`gathered`), give them back to that pod soon after it recovers. nginx
            // returns to that pod as soon as it answers, and each request takes an extra hop until the pod leads again.
            handover: if config.gathered { config.timing.election } else { usual.handover },
            // The cluster group tells its followers of each chosen entry at once. A pod that reports something to this group,
            // such as a finished move of a shard, repeats the report until it sees the entry.
            untold_max: if shard == Shard::CLUSTER { 0 } else { config.limits.untold_max },
            paces_catch_up: config.gathered,
            quiet_after: config.timing.quiet_after,
            ..usual
        };
        let config = paxos::Config {
            shard,
            me: Member { pod: config.me, disk: replica },
            members: if replica > 0 { Members::default() } else { formed },
            // Leave out the pods whose replica number is 0, since a missing pod counts as 0. The map is then usually empty, which
            // speeds up the lookup of each message's sender.
            disks: holding.held.clone().into_iter().filter(|(_, disk)| *disk > 0).collect_tree(),
            write_quorum,
            timing,
            history_bytes_max: config.limits.history_bytes_max,
        };
        let mut state = State::new(shard, M::WATCHED, Arc::clone(tables));
        // Releases up to 0.10.0 wrote a snapshot straight into a replica that had applied nothing. Such a replica may hold a
        // partial snapshot, so it switches to an empty copy.
        let is_whole = durable.applied > 0;
        if !is_whole && !tables.scan(shard, &[], Some(META), 1).is_empty() {
            state.replace(state.staged());
        }
        // For the cluster group, the caller has already loaded `machine` from the tables, to learn which pods hold the group.
        let must_rebuild = is_whole && shard != Shard::CLUSTER;
        let saved = if must_rebuild { Saved::load(&mut machine, &state) } else { Saved::default() };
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
            snapshots_wanted: Vec::new(),
            coverage,
            out: Effects::default(),
            tail: Tail::new(),
        }
    }

    pub const fn machine(&self) -> &M {
        &self.machine
    }

    /// Removes the queued commands whose waiters match `is_withdrawn`. These commands will never be applied.
    ///
    /// A command that is already proposed stays, since it may still be chosen. If a proposed charge were withdrawn, its
    /// coordinator would release units that the customer may yet pay for.
    fn withdraw(&mut self, mut is_withdrawn: impl FnMut(&T) -> bool) {
        let withdrawn: Vec<_> = self.queued.extract_if(.., |(_, waiter)| is_withdrawn(waiter)).collect();
        for (_, waiter) in withdrawn.into_iter().rev() {
            self.outputs.push_front(Output::Withdrawn(waiter));
        }
    }

    /// Commands and reads that have no outcome yet.
    pub fn waiting(&self) -> usize {
        let reading: usize = self.reading.values().map(Vec::len).sum();
        self.queued.len() + self.proposed.len() + self.reads.len() + reading
    }

    /// Runs `look` on the machine and its records as applied so far. A leader uses this before it submits a command.
    pub fn look<R>(&mut self, look: impl FnOnce(&M, &mut State) -> R) -> R {
        self.state.time = self.replica.time();
        look(&self.machine, &mut self.state)
    }

    /// Whether commands wait for the next entry.
    pub const fn has_queued(&self) -> bool {
        !self.queued.is_empty()
    }

    /// Whether a command that was submitted here is not applied yet.
    pub fn has_unapplied(&self) -> bool {
        !self.queued.is_empty() || !self.proposed.is_empty()
    }

    pub fn has_output(&self) -> bool {
        !self.outputs.is_empty() || !self.snapshots_wanted.is_empty()
    }

    fn handle_event(&mut self, event: paxos::Event) {
        match event {
            paxos::Event::Leading { ballot } => self.outputs.push_back(Output::Leading(ballot)),
            paxos::Event::Deposed => self.abandon_waiters(),
            paxos::Event::Chosen { index, entry } => self.apply(index, &entry),
            paxos::Event::Passed { ticket } => {
                for (query, waiter) in self.reading.remove(&ticket).unwrap_or_default() {
                    let outcome = query.map(|query| self.look(|machine, state| machine.query(state, &query)));
                    self.outputs.push_back(Output::Outcome(waiter, outcome.unwrap_or_default()));
                }
            }
            paxos::Event::SnapshotWanted { peer } => self.snapshots_wanted.push(peer),
        }
    }

    fn apply(&mut self, index: u64, entry: &paxos::Entry) {
        let paxos::Body::Commands(commands) = &entry.body else { return };
        self.state.time = entry.time;
        let mut execute = |command: &M::Command, waiter: Option<T>| {
            let outcome = self.machine.apply(&mut Context::new(&mut self.state), command);
            if let Some(waiter) = waiter {
                self.outputs.push_back(Output::Outcome(waiter, outcome));
            }
        };
        // A leader still has the commands of its own entries, and need not decode them. A deposed leader has none left.
        debug_assert!(self.proposed.front().is_none_or(|(at, ..)| *at >= index), "no waiter is passed over");
        let own = self.proposed.iter().take_while(|(at, ..)| *at == index).count();
        if own == 0 {
            decode_each(commands).for_each(|command| execute(&command, None));
        } else {
            debug_assert!(
                self.proposed
                    .range(..own)
                    .map(|(_, command, _)| command)
                    .eq(&decode::<Vec<M::Command>>(commands)),
                "followers decode the same commands that the leader applies"
            );
            self.proposed.drain(..own).for_each(|(_, command, waiter)| execute(&command, Some(waiter)));
        }
    }

    fn abandon_waiters(&mut self) {
        let queued = self.queued.drain(..).map(|(_, waiter)| waiter);
        let reads = self.reads.drain(..).map(|(_, waiter)| waiter);
        let proposed = self.proposed.drain(..).map(|(.., waiter)| waiter);
        let reading = std::mem::take(&mut self.reading).into_values().flatten().map(|(_, waiter)| waiter);
        self.outputs.extend(queued.chain(reads).chain(proposed).chain(reading).map(Output::Abandoned));
        self.outputs.push_back(Output::Deposed);
    }
}

impl<M: Machine, T> Replicated for Group<M, T> {
    fn shard(&self) -> Shard {
        self.shard
    }
    fn holding(&self) -> &Holding {
        &self.holding
    }
    fn replica(&self) -> &Replica {
        &self.replica
    }
    fn replica_mut(&mut self) -> &mut Replica {
        &mut self.replica
    }
    fn state(&self) -> &State {
        &self.state
    }
    fn state_mut(&mut self) -> &mut State {
        &mut self.state
    }
    fn coverage(&self) -> Coverage {
        self.coverage
    }
    fn coverage_mut(&mut self) -> &mut Coverage {
        &mut self.coverage
    }
    fn counts(&self) -> &Counts {
        &self.out.counts
    }
    fn out(&mut self) -> &mut Effects {
        &mut self.out
    }
    fn take_snapshots_wanted(&mut self) -> Vec<PodId> {
        std::mem::take(&mut self.snapshots_wanted)
    }

    fn hold(&mut self, now: Time, holding: Holding) {
        holding.held.iter().for_each(|(&pod, &replica)| self.replica.replaced(now, pod, replica));
        self.replica.teach(now, holding.held.keys().copied().collect());
        self.holding = holding;
    }

    fn drain(&mut self) {
        if self.replica.out.is_empty() {
            return;
        }
        let (shard, replica) = (self.shard, self.replica.member().disk);
        // Drain the buffers instead of taking them, so that the replica reuses their memory.
        let fx = &mut self.replica.out;
        for record in fx.persist.drain(..) {
            self.out.log(shard, Record::Paxos(record));
        }
        for (to, message) in fx.send_early.drain(..) {
            self.out.send_before_sync(to, Message::Paxos { shard, replica, message });
        }
        for (to, message) in fx.send.drain(..) {
            self.out.send_after_sync(to, Message::Paxos { shard, replica, message });
        }
        if !fx.events.is_empty() {
            let mut events = std::mem::take(&mut fx.events);
            events.drain(..).for_each(|event| self.handle_event(event));
            events.shrink_to(EVENTS_KEPT);
            self.replica.out.events = events;
        }
    }

    fn handle(&mut self, now: Time, from: PodId, message: paxos::Message) -> bool {
        let is_routine = matches!(
            message,
            paxos::Message::Accepted { .. }
                | paxos::Message::Accept { entry: paxos::Entry { body: paxos::Body::Commands(_), .. }, .. }
        );
        let standing = |it: &Replica| (it.ballot(), it.newest().0, it.leader(), it.applied());
        let before = standing(&self.replica);
        if let paxos::Message::CatchUp { ballot, .. } = message
            && self.holding.wanted.contains(&from)
        {
            // The peer that asks to catch up may have promised a higher ballot than this leader's. If the peer is a learner (a
            // replica without a vote), it then silently ignores the leader. The leader must raise its ballot, or the peer would
            // never become a member.
            self.handle_promise(now, from, ballot);
        }
        self.replica.handle(now, from, message);
        self.drain();
        !is_routine || self.has_output() || standing(&self.replica) != before
    }

    fn next_wakeup(&self) -> Time {
        self.replica.next_wakeup()
    }

    fn tick(&mut self, now: Time) {
        self.replica.tick(now);
        self.drain();
    }

    fn flush(&mut self, now: Time) {
        while !self.queued.is_empty() && self.replica.may_propose() {
            let (count, commands) = one_entry(&self.queued);
            let index = self.replica.propose(now, commands).expect("the replica may propose");
            self.proposed
                .extend(self.queued.drain(..count).map(|(command, waiter)| (index, command, waiter)));
            self.blocked_since = None;
        }
        if self.queued.is_empty() {
            self.blocked_since = None;
        } else if now.since(*self.blocked_since.get_or_insert(now)) >= STALLED_AFTER {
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
