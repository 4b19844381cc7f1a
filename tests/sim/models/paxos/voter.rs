//! One pod of the Paxos model: the product's replica, its disk, and the state that a node keeps beside the
//! replica.

use super::Bounds;
use crate::world::{Out, Pod, is_idle};
use bytes::Bytes;
use kassa_protocols::breaks;
use kassa_protocols::ids::{Ballot, Member, Module, PodId, Shard};
use kassa_protocols::members::{Members, Presence, Reconfiguration};
use kassa_protocols::paxos::{
    Body, Config, Durable, Effects, Entry, Event, HISTORY_BYTES_MAX, Message, PreVoted, Prefix, Record,
    Replica, Timing,
};
use kassa_protocols::time::{ShardTime, Span, Time};
use std::collections::BTreeMap;
use std::fmt;

/// The initial number of members.
const REPLICAS: u8 = 3;

/// Time stands still, so that states do not differ only by their time. Time-outs are modelled as inputs.
const NOW: Time = Time(0);
/// A time at which the replica's timers have expired.
const LATER: Time = Time(1);
const TIMING: Timing = Timing {
    heartbeat: Span(1),
    election_timeout: Span(0),
    stagger: Span(0),
    retry: Span(0),
    handover: Span(u64::MAX),
    untold_max: 0,
    paces_catch_up: false,
    quiet_after: Span(0),
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Input {
    Start,
    /// The pod's election timer fires, and its peers grant the pre-vote.
    Stand,
    /// A peer that has promised this higher ballot rejects one of the pod's messages.
    Rejected(Ballot),
    Propose(u8),
    /// The leader adds the fourth pod as a member or, if it is one already, removes another member.
    Change,
    /// The leader takes the product's next step towards these pods.
    Follow(&'static [u8]),
    /// The pod loses its disk, and starts on a new one.
    LoseDisk,
    /// The pod learns that this other pod has a new disk.
    HearOfDisk(u8),
    /// A read that must see all up to this index.
    Read(u8),
    Sync,
    /// The pod crashes, and restarts from its disk.
    Crash,
}

#[derive(Clone)]
pub enum Note {
    /// A client may have seen all up to this index.
    Shown(u8),
    /// Text that is printed in the path to a violation.
    Said(String),
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Shown(index) => write!(f, "clients may have seen {index} entries"),
            Self::Said(text) => f.write_str(text),
        }
    }
}

#[derive(Clone, Hash)]
pub struct Voter {
    pub me: PodId,
    bounds: Bounds,
    pub replica: Replica,
    pub disk: Vec<Record>,
    /// The pod's first disk, once it is lost. Its votes still count towards what was chosen.
    pub lost_disk: Option<Vec<Record>>,
    /// The records that are not synced yet. `late` has the messages that wait for their sync.
    records: Vec<Record>,
    late: Vec<(PodId, Message)>,
    batches: u8,
    pub applied: Vec<Entry>,
    pub leading: Option<Ballot>,
    /// Reads that wait for a quorum to confirm the leader, each with the log index that it must see.
    tickets: BTreeMap<u64, u8>,
    /// The highest promise that this pod has sent to a peer. Its ballot must never fall below this, even
    /// after a crash.
    told: Ballot,
    pub started: bool,
    /// Set during the liveness check. The pod then sends all messages unchanged, including those that the
    /// search leaves out.
    is_calm: bool,
}

pub fn first_members() -> Members {
    Members::of((0..REPLICAS).map(|pod| PodId(pod).into()))
}

fn config(me: Member) -> Config {
    Config {
        shard: Shard::new(Module::Payment, 0),
        me,
        members: if me.disk == 0 { first_members() } else { Members::default() },
        disks: BTreeMap::new(),
        write_quorum: 0,
        timing: TIMING,
        history_bytes_max: HISTORY_BYTES_MAX,
    }
}

/// A pod's initial disk, which is empty if `cut_off_with` is 0. Otherwise all pods have pod 0's `Lead` entry,
/// and pod 0 alone has that many commands after it.
fn first_disk(me: PodId, cut_off_with: u8) -> Vec<Record> {
    if cut_off_with == 0 {
        return Vec::new();
    }
    let ballot = Ballot::new(1, PodId(0));
    let entry = |body| Entry { time: ShardTime::default(), body };
    let alone = if me == ballot.pod() { 0..cut_off_with } else { 0..0 };
    let entries = std::iter::once(Body::Lead(ballot)).chain(alone.map(|c| command(c, ballot))).map(entry);
    vec![Record::Adopted { ballot, applied: 0, entries: entries.collect() }]
}

/// A command that says in which ballot it was proposed.
fn command(command: u8, ballot: Ballot) -> Body {
    let round = u8::try_from(ballot.round).expect("few ballots");
    Body::Commands(Bytes::copy_from_slice(&[command, round, ballot.pod().0]))
}

impl Voter {
    pub fn new(me: PodId, bounds: Bounds) -> Self {
        Self::on_disk(me, bounds, None)
    }

    fn on_disk(me: PodId, bounds: Bounds, lost_disk: Option<Vec<Record>>) -> Self {
        let member = Member { pod: me, disk: lost_disk.is_some().into() };
        let mut replica = Replica::new(config(member), Durable::default(), NOW);
        let first_learner = if bounds.moving.is_some() { 0 } else { REPLICAS };
        replica.teach(NOW, (first_learner..bounds.pods()).map(PodId).collect());
        Self {
            me,
            bounds,
            replica,
            disk: first_disk(me, bounds.cut_off_with),
            lost_disk,
            records: Vec::new(),
            late: Vec::new(),
            batches: 0,
            applied: Vec::new(),
            leading: None,
            tickets: BTreeMap::new(),
            told: Ballot::ZERO,
            started: false,
            is_calm: false,
        }
    }

    /// Recovers the replica from the disk, and asserts that no promise was forgotten.
    fn start(&mut self, out: &mut Out<Self>) {
        self.started = true;
        for record in self.disk.clone() {
            self.replica.recover(record);
        }
        self.step(out, Replica::recovered);
        let ballot = self.replica.ballot();
        assert!(ballot >= self.told, "promised {} and came back with {ballot}", self.told);
    }

    fn step(&mut self, out: &mut Out<Self>, step: impl FnOnce(&mut Replica, Time)) {
        self.step_at(NOW, out, step);
    }

    fn step_at(&mut self, now: Time, out: &mut Out<Self>, step: impl FnOnce(&mut Replica, Time)) {
        step(&mut self.replica, now);
        self.replica.send_all_entries(now);
        let fx = std::mem::take(&mut self.replica.out);
        self.follow(fx, out);
    }

    fn follow(&mut self, fx: Effects, out: &mut Out<Self>) {
        for event in fx.events {
            self.report(event, out);
        }
        assert_eq!(self.replica.applied(), self.applied.len() as u64, "reports all that it applies");
        assert_eq!(self.replica.is_leading(), self.leading.is_some(), "reports whether it leads");
        let early = !fx.send_early.is_empty();
        for (to, message) in fx.send_early {
            assert_ne!(to, self.me, "a message to oneself waits for the fsync");
            self.send(to, message, out);
        }
        if fx.persist.is_empty() && fx.send.is_empty() {
            return;
        }
        let persists = !fx.persist.is_empty();
        self.batches += u8::from(persists);
        self.records.extend(fx.persist);
        // Queue each message only once, since the model's network can deliver it any number of times.
        for late in fx.send {
            if !self.late.contains(&late) {
                self.late.push(late);
            }
        }
        let may_wait = match self.bounds.unsynced {
            0 => false,
            1 => early || !persists,
            most => self.batches <= most,
        };
        if self.batches == 0 || !may_wait {
            self.sync(out);
        }
    }

    fn sync(&mut self, out: &mut Out<Self>) {
        self.batches = 0;
        self.disk.append(&mut self.records);
        for (to, message) in std::mem::take(&mut self.late) {
            if to == self.me {
                self.step(out, |replica, now| replica.handle(now, to, message));
            } else {
                self.send(to, message, out);
            }
        }
    }

    /// Prepares the pod for the liveness check: syncs its disk, and reconnects all its links.
    pub fn calm(&mut self, out: &mut Out<Self>) {
        (self.is_calm, self.bounds.learning, self.bounds.unsynced) = (true, true, 0);
        self.sync(out);
        let me = self.me;
        for peer in (0..self.bounds.pods()).map(PodId).filter(|peer| *peer != me) {
            self.step(out, |replica, now| replica.link(now, peer, true));
        }
    }

    /// Ends what [`Self::calm`] has begun.
    pub const fn roughen(&mut self, bounds: Bounds) {
        (self.is_calm, self.bounds) = (false, bounds);
    }

    fn send(&mut self, to: PodId, mut message: Message, out: &mut Out<Self>) {
        match &mut message {
            _ if self.is_calm => {}
            // Omit these to keep the search small. `Reject` is modelled as an input, and `says` offers the
            // answer to a `CatchUp`. `Missing` asks for a resend, but here the original message can still be
            // delivered.
            Message::Reject { .. } | Message::CatchUp { .. } | Message::Missing { .. } => return,
            Message::Accepted { applied, .. } => *applied = 0,
            Message::Accept { committed, .. } => *committed = 0,
            _ => {}
        }
        if let Message::Promise { ballot, .. } | Message::Accepted { ballot, .. } = &message {
            assert!(*ballot >= self.told, "a promise of {} was taken back: {message:?}", self.told);
            self.told = *ballot;
        }
        out.send.push((to.0, (self.replica.member().disk, message)));
    }

    fn report(&mut self, event: Event, out: &mut Out<Self>) {
        match event {
            Event::Chosen { index, entry } => {
                self.applied.push(entry.clone());
                assert_eq!(index, self.applied.len() as u64, "in order, once, without gaps");
                out.notes.push(Note::Said(format!("applies {index}: {:?}", entry.body)));
                if self.leading.is_some() {
                    out.notes.push(Note::Shown(self.end()));
                }
            }
            Event::Leading { ballot } => {
                let lead = Body::Lead(ballot);
                assert!(self.applied.iter().any(|entry| entry.body == lead), "serves before its Lead");
                self.leading = Some(ballot);
                out.notes.extend([Note::Said(format!("leads {ballot}")), Note::Shown(self.end())]);
            }
            Event::Deposed => {
                self.leading = None;
                self.tickets.clear();
                out.notes.push(Note::Said("deposed".to_owned()));
            }
            Event::Passed { ticket } => {
                let needs = self.tickets.remove(&ticket).expect("a ticket passes once, before a fall");
                assert!(self.end() >= needs, "a read is shown {} entries and not {needs}", self.end());
                out.notes.push(Note::Said(format!("passes ticket {ticket}")));
            }
            Event::SnapshotWanted { .. } => panic!("nothing is ever forgotten here"),
        }
    }

    /// Whether something waits for the disk.
    pub const fn is_unsynced(&self) -> bool {
        !self.records.is_empty() || !self.late.is_empty()
    }

    /// Whether the pod has as many unsynced steps as the bounds allow, and must sync before its next step.
    fn is_busy(&self) -> bool {
        self.batches > 0 && self.batches >= self.bounds.unsynced
    }

    fn end(&self) -> u8 {
        u8::try_from(self.applied.len()).expect("a short log")
    }

    /// Starts an election whose pre-vote the peers grant. A leader or candidate needs one more tick, to step
    /// down first.
    fn stand(&mut self, out: &mut Out<Self>) {
        for _ in 0..2 {
            self.replica.tick(LATER);
            self.replica.send_all_entries(LATER);
            let mut fx = std::mem::take(&mut self.replica.out);
            let asked = fx.send_early.iter().filter_map(|(to, message)| match message {
                Message::PreVote { poll, .. } => Some((*to, *poll)),
                _ => None,
            });
            let asked: Vec<(PodId, u64)> = asked.collect();
            fx.send_early.clear();
            self.follow(fx, out);
            let before = self.replica.ballot();
            for (peer, poll) in &asked {
                if self.replica.ballot() > before {
                    break;
                }
                let granted = Message::PreVoted(PreVoted {
                    ballot: Ballot::ZERO,
                    poll: *poll,
                    granted: true,
                    applied: 0,
                    leader: None,
                });
                self.step_at(LATER, out, |replica, now| replica.handle(now, *peer, granted));
            }
            if !asked.is_empty() {
                return;
            }
        }
    }

    fn crash(&mut self, out: &mut Out<Self>) {
        let (told, disk) = (self.told, std::mem::take(&mut self.disk));
        *self = Self { told, disk, ..Self::on_disk(self.me, self.bounds, self.lost_disk.take()) };
        self.start(out);
    }

    fn follow_plan(&mut self, pods: &[u8], out: &mut Out<Self>) {
        let reconfiguration = Reconfiguration {
            wanted: Members::of(pods.iter().map(|&pod| self.replica.member_of(PodId(pod)))),
            leader: self.replica.member(),
            // The leader may be wrong about anybody.
            presence: &|_| Presence::KeepsUp,
            has_caught_up: &|_| true,
            is_urgent: false,
            may_begin_joint: true,
        };
        if let Some(next) = reconfiguration.next(self.replica.members()) {
            self.step(out, |replica, now| _ = replica.change(now, next));
        }
    }
}

/// The ballot that the message speaks of.
const fn ballot_of(message: &Message) -> Ballot {
    match message {
        Message::PreVote { ballot, .. }
        | Message::PreVoted(PreVoted { ballot, .. })
        | Message::Prepare { ballot, .. }
        | Message::Promise { ballot, .. }
        | Message::Reject { ballot, .. }
        | Message::Accept { ballot, .. }
        | Message::Accepted { ballot, .. }
        | Message::Missing { ballot, .. }
        | Message::Heartbeat { ballot, .. }
        | Message::Quiet { ballot, .. }
        | Message::Quieted { ballot, .. }
        | Message::Read { ballot, .. }
        | Message::ReadOk { ballot, .. }
        | Message::CatchUp { ballot, .. }
        | Message::Chosen { ballot, .. }
        | Message::Compacted(Prefix { lead: ballot, .. })
        | Message::Offer(ballot)
        | Message::Ready(ballot)
        | Message::Handover { ballot, .. } => *ballot,
    }
}

impl Pod for Voter {
    /// A message names the disk of its sender.
    type Message = (u32, Message);
    type Input = Input;
    type Note = Note;

    fn deliver(&mut self, from: u8, (disk, message): &(u32, Message), out: &mut Out<Self>) {
        if self.replica.member_of(PodId(from)).disk != *disk {
            return;
        }
        let learns =
            self.bounds.learning || (self.replica.ballot().pod() == self.me && self.leading.is_none());
        let deaf = matches!(message, Message::Heartbeat { .. } | Message::Chosen { .. }) && !learns;
        if self.started && !deaf && !self.is_busy() {
            let message = message.clone();
            self.step(out, |replica, now| replica.handle(now, PodId(from), message));
        }
    }

    fn input(&mut self, input: Input, out: &mut Out<Self>) {
        match input {
            Input::Sync => self.sync(out),
            Input::Start => self.start(out),
            Input::Crash => self.crash(out),
            Input::LoseDisk => {
                *self = Self::on_disk(self.me, self.bounds, Some(std::mem::take(&mut self.disk)));
                self.start(out);
            }
            _ if !self.started || self.is_busy() => {}
            Input::HearOfDisk(pod) => self.step(out, |replica, now| replica.replaced(now, PodId(pod), 1)),
            Input::Follow(pods) => self.follow_plan(pods, out),
            Input::Stand => self.stand(out),
            Input::Rejected(promised) => {
                let ballot = self.replica.ballot();
                let rejected = Message::Reject { ballot, promised };
                self.step(out, |replica, now| replica.handle(now, promised.pod(), rejected));
            }
            Input::Propose(c) => {
                let Body::Commands(commands) = command(c, self.replica.ballot()) else { return };
                self.step(out, |replica, now| {
                    replica.propose(now, commands);
                });
            }
            Input::Change => {
                let members = *self.replica.members();
                // A leader cannot remove itself, so pod 0 removes pod 1, and any other leader removes pod 0.
                let (comes, goes) = (PodId(REPLICAS).into(), PodId(u8::from(self.me.0 == 0)).into());
                let next = if members.contains(comes) { members.without(goes) } else { members.with(comes) };
                let next = if breaks::is("two-at-once") { next.without(goes) } else { next };
                self.step(out, |replica, now| {
                    replica.change(now, next);
                });
            }
            Input::Read(needs) => {
                let mut ticket = None;
                self.step(out, |replica, _| ticket = replica.barrier());
                if let Some(ticket) = ticket {
                    self.tickets.insert(ticket, needs);
                    self.step(out, Replica::tick);
                }
            }
        }
    }

    fn says(&self) -> Vec<(u8, (u32, Message))> {
        let me = self.me;
        let ballot = Ballot::ZERO;
        let mut replica = self.replica.clone();
        let pods = self.bounds.pods();
        let peer = PodId((me.0 + 1) % pods);
        replica.handle(NOW, peer, Message::CatchUp { ballot, from: 1 });
        replica.link(NOW, peer, true);
        let said = replica.out.send_early.into_iter().filter_map(|(_, message)| match message {
            // Chosen entries are the same in every ballot, so use one fixed ballot to save states.
            Message::Chosen { from, entries, applied, .. } => {
                Some(Message::Chosen { ballot, from, entries, applied })
            }
            Message::Heartbeat { committed, .. } if committed > 0 => Some(message),
            _ => None,
        });
        let said: Vec<_> = said.map(|message| (self.replica.member().disk, message)).collect();
        let peers = (0..pods).filter(|peer| *peer != me.0);
        peers.flat_map(|peer| said.iter().map(move |message| (peer, message.clone()))).collect()
    }

    fn is_over(&self, from: u8, _sender: &Self, (disk, message): &(u32, Message)) -> bool {
        let known_disk = self.replica.member_of(PodId(from)).disk;
        if *disk != known_disk {
            return *disk < known_disk;
        }
        let promised = self.replica.ballot();
        if ballot_of(message) < promised {
            // A message of a lower ballot is either rejected, which `Input::Rejected` models, or is an
            // obsolete reply.
            return true;
        }
        let applied = self.replica.applied();
        let follows = ballot_of(message) == promised && self.replica.leader() == Some(PodId(from));
        match message {
            Message::Prepare { .. } => follows,
            Message::Accept { ballot, index, committed, .. } => {
                let (accepted_in, last) = self.replica.newest();
                let accepted = accepted_in == *ballot && last >= *index;
                follows && applied >= *committed && (applied >= *index || accepted)
            }
            Message::Accepted { .. } | Message::ReadOk { .. } | Message::Missing { .. } => {
                is_idle(&self.replica, |replica| {
                    replica.handle(NOW, PodId(from), message.clone());
                    std::mem::take(&mut replica.out).is_empty()
                })
            }
            _ => false,
        }
    }
}
