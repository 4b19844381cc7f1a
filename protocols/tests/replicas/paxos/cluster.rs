//! A handful of replicas with links and disks between them, and an oracle that watches.

mod disks;

use crate::paxos::oracle::Oracle;
use bytes::Bytes;
use kassa_protocols::ids::{Ballot, Member, Module, PodId, Shard};
use kassa_protocols::members::{Members, Reconfiguration};
use kassa_protocols::paxos::{
    Body, Config, Durable, Effects, Entry, Event, HISTORY_BYTES_MAX, Message, ReadState, Record, Replica,
    Timing, Verdict, judge,
};
use kassa_protocols::time::{Span, Time};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// What a link carries.
pub enum Parcel {
    Message(Message),
    Snapshot(Durable, Vec<Entry>),
}

#[derive(Default)]
struct Link {
    queue: VecDeque<(Time, Parcel)>,
    /// Loses everything, silently.
    cut: bool,
}

/// What a step left to be made durable, and what may leave after that.
struct Pending {
    persist: Vec<Record>,
    send: Vec<(PodId, Message)>,
    /// The tables of a snapshot, replaced in the same batch.
    tables: Option<Vec<Entry>>,
}

#[derive(Default)]
struct Disk {
    checkpoint: Durable,
    /// The state at the checkpoint (or at the last snapshot in the log): simply all entries.
    tables: Vec<Entry>,
    log: Vec<Record>,
}

pub struct Pod {
    config: Config,
    pub replica: Option<Replica>,
    disk: Disk,
    pending: VecDeque<Pending>,
    state: Vec<Entry>,
    /// Between its Leading and its Deposed.
    leading: Option<Ballot>,
    /// Who decided after its last step, as its log had it.
    members: Members,
    /// Barriers not passed, with the index they must see.
    tickets: BTreeMap<u64, u64>,
    pub passed: u64,
    /// Whether its disk is lost, and none has taken its place.
    waits: bool,
}

pub struct Cluster {
    pub now: Time,
    pub pods: BTreeMap<PodId, Pod>,
    links: BTreeMap<(PodId, PodId), Link>,
    pub oracle: Oracle,
    /// The pods that are to decide, and those that only follow.
    pub wanted: Vec<PodId>,
    /// How many plans there were before this one, and pods that know only an older one.
    plan: u32,
    dated: BTreeMap<PodId, (u32, Vec<PodId>)>,
    learners: Vec<PodId>,
    /// Whether messages and records pass through their codec.
    pub encodes: bool,
    pub moves_jointly: bool,
    /// How many disks each pod has lost.
    pub disks: BTreeMap<PodId, u32>,
    /// What happened since it was last taken, for scripts.
    pub trace: Vec<String>,
}

impl Cluster {
    /// `write_all`: an entry is chosen once all voters have accepted it, and not a majority.
    pub fn new(voters: u8, learners: u8, write_all: bool, timing: Timing) -> Self {
        let write_quorum = usize::from(if write_all { voters } else { voters / 2 + 1 });
        let ids = |range: std::ops::RangeInclusive<u8>| range.map(PodId).collect::<Vec<_>>();
        let (voters, learners) = (ids(1..=voters), ids(voters + 1..=voters + learners));
        let members = Members::first(&voters);
        let mut cluster = Self {
            now: Time(1_000_000),
            pods: BTreeMap::new(),
            links: BTreeMap::new(),
            oracle: Oracle::new(members),
            wanted: voters.clone(),
            plan: 0,
            dated: BTreeMap::new(),
            learners: learners.clone(),
            encodes: true,
            moves_jointly: false,
            disks: BTreeMap::new(),
            trace: Vec::new(),
        };
        for me in voters.iter().chain(&learners).copied() {
            let config = Config {
                history_bytes_max: HISTORY_BYTES_MAX,
                shard: Shard::new(Module::Payment, 0),
                me: me.into(),
                members: if voters.contains(&me) { members } else { Members::default() },
                disks: BTreeMap::new(),
                write_quorum,
                timing,
            };
            let pod = Pod {
                members: config.members,
                config,
                replica: None,
                disk: Disk::default(),
                pending: VecDeque::new(),
                state: Vec::new(),
                leading: None,
                tickets: BTreeMap::new(),
                passed: 0,
                waits: false,
            };
            cluster.pods.insert(me, pod);
            for peer in voters.iter().chain(&learners).copied().filter(|peer| *peer != me) {
                cluster.links.insert((me, peer), Link::default());
            }
        }
        cluster
    }

    pub fn ids(&self) -> Vec<PodId> {
        self.pods.keys().copied().collect()
    }
    pub fn pod(&mut self, id: PodId) -> &mut Pod {
        self.pods.get_mut(&id).expect("a pod of the cluster")
    }
    pub fn is_up(&self, id: PodId) -> bool {
        self.pods[&id].replica.is_some()
    }
    pub fn leaders(&self) -> Vec<PodId> {
        let leads = |pod: &Pod| pod.replica.as_ref().is_some_and(Replica::is_leading);
        self.pods.iter().filter(|(_, pod)| leads(pod)).map(|(id, _)| *id).collect()
    }
    fn note(&mut self, line: String) {
        self.trace.push(line);
    }

    // --- Steps -------------------------------------------------------------------------------

    pub fn step<T>(&mut self, id: PodId, step: impl FnOnce(&mut Replica, Time) -> T) -> Option<T> {
        let now = self.now;
        let replica = self.pod(id).replica.as_mut()?;
        let result = step(replica, now);
        replica.send_all_entries(now);
        let fx = std::mem::take(&mut replica.out);
        self.absorb(id, fx, None);
        Some(result)
    }

    fn absorb(&mut self, id: PodId, fx: Effects, tables: Option<Vec<Entry>>) {
        for (to, message) in fx.send_early {
            assert_ne!(to, id, "a message to oneself waits for the fsync");
            self.transmit(id, to, message);
        }
        for event in fx.events {
            self.report(id, event);
        }
        let pod = self.pod(id);
        if !fx.persist.is_empty() || !fx.send.is_empty() || tables.is_some() {
            let (persist, send) = (fx.persist, fx.send);
            pod.pending.push_back(Pending { persist, send, tables });
        }
        let members = pod.replica.as_ref().map_or(pod.members, |replica| *replica.members());
        if std::mem::replace(&mut pod.members, members) != members {
            self.note(format!("{id} has members {members}"));
        }
        let pod = &self.pods[&id];
        let replica = pod.replica.as_ref().expect("it has just taken a step");
        assert_eq!(replica.applied(), pod.state.len() as u64, "{id} reported all that it applied");
        assert_eq!(replica.is_leading(), pod.leading.is_some(), "{id} reported whether it leads");
        assert!(replica.committed() >= replica.applied());
    }

    fn report(&mut self, id: PodId, event: Event) {
        let line = match &event {
            Event::Chosen { index, entry } => format!("{id} applies {index} {}", show(entry)),
            Event::Leading { ballot } => format!("{id} leads {ballot}"),
            Event::Deposed => format!("{id} deposed"),
            Event::Passed { ticket } => format!("{id} passes ticket {ticket}"),
            Event::SnapshotWanted { peer } => format!("{id} wants a snapshot sent to {peer}"),
        };
        self.note(line);
        match event {
            Event::Chosen { index, entry } => {
                self.oracle.applied(id, index, &entry);
                let pod = self.pod(id);
                assert_eq!(index, pod.state.len() as u64 + 1, "{id}: in order, once, without gaps");
                pod.state.push(entry);
            }
            Event::Leading { ballot } => {
                let pod = self.pod(id);
                assert_eq!(ballot.pod(), id);
                let lead = Body::Lead(ballot);
                assert!(pod.state.iter().any(|entry| entry.body == lead), "{id} serves before its Lead");
                assert_eq!(pod.leading.replace(ballot), None, "{id} leads twice");
            }
            Event::Deposed => {
                let pod = self.pod(id);
                pod.leading = None;
                pod.tickets.clear();
            }
            Event::Passed { ticket } => {
                let pod = self.pod(id);
                pod.passed += 1;
                let needs = pod.tickets.remove(&ticket).expect("a ticket passes once, before a fall");
                let seen = pod.state.len() as u64;
                assert!(seen >= needs, "{id}: ticket {ticket} passed at {seen}, must see {needs}");
            }
            Event::SnapshotWanted { peer } => {
                let pod = self.pod(id);
                let replica = pod.replica.as_mut().expect("it asks");
                replica.snapshot_taken(peer);
                let durable = replica.durable();
                let parcel = Parcel::Snapshot(durable, pod.state.clone());
                self.post(id, peer, parcel);
                let now = self.now;
                let _ = self.step(id, |replica, _| replica.snapshot_sent(now, peer));
            }
        }
    }

    // --- Links -------------------------------------------------------------------------------

    fn transmit(&mut self, from: PodId, to: PodId, message: Message) {
        self.oracle.sent(from, &message);
        if !self.know_each_other(from, to) {
            return;
        }
        let message = if self.encodes { through_codec(&message) } else { message };
        self.post(from, to, Parcel::Message(message));
    }

    fn post(&mut self, from: PodId, to: PodId, parcel: Parcel) {
        let now = self.now;
        let up = self.is_up(to);
        let link = self.links.get_mut(&(from, to)).expect("a link between any two");
        if up && !link.cut {
            link.queue.push_back((now, parcel));
        }
    }

    /// Delays what is queued on a link last.
    pub fn delay_last(&mut self, from: PodId, to: PodId, delay: Span) {
        if let Some((at, _)) = self.links.get_mut(&(from, to)).and_then(|link| link.queue.back_mut()) {
            *at = *at + delay;
        }
    }
    pub fn lose_first(&mut self, from: PodId, to: PodId) {
        self.links.get_mut(&(from, to)).expect("a link").queue.pop_front();
    }
    pub fn queued(&self) -> Vec<(PodId, PodId)> {
        self.links.iter().filter(|(_, link)| !link.queue.is_empty()).map(|(ends, _)| *ends).collect()
    }
    /// Hands over the first message of a link, if it has arrived by now.
    pub fn deliver(&mut self, from: PodId, to: PodId) -> bool {
        let now = self.now;
        let queue = &mut self.links.get_mut(&(from, to)).expect("a link").queue;
        if queue.front().is_none_or(|(at, _)| *at > now) {
            return false;
        }
        let Some((_, parcel)) = queue.pop_front() else { return false };
        match parcel {
            Parcel::Message(message) => {
                let _ = self.step(to, |replica, now| replica.handle(now, from, message));
            }
            Parcel::Snapshot(durable, state) => self.install(to, durable, state),
        }
        true
    }
    fn install(&mut self, id: PodId, durable: Durable, state: Vec<Entry>) {
        let now = self.now;
        let Some(replica) = self.pod(id).replica.as_mut() else { return };
        replica.snapshot_begun(now);
        if replica.install(now, durable) {
            replica.send_all_entries(now);
            let fx = std::mem::take(&mut replica.out);
            self.note(format!("{id} installs a snapshot at {}", durable.applied));
            self.pod(id).state.clone_from(&state);
            self.absorb(id, fx, Some(state));
        }
    }
    pub fn cut(&mut self, from: PodId, to: PodId, cut: bool) {
        self.links.get_mut(&(from, to)).expect("a link").cut = cut;
    }
    /// A new link takes the place of the old one: what was queued is lost, and the sender is told.
    pub fn reset_link(&mut self, from: PodId, to: PodId) {
        self.links.get_mut(&(from, to)).expect("a link").queue.clear();
        let _ = self.step(from, |replica, now| replica.link(now, to, false));
        let _ = self.step(from, |replica, now| replica.link(now, to, true));
    }
    /// Whether the two hear each other.
    pub fn joined(&self, one: PodId, other: PodId) -> bool {
        !self.links[&(one, other)].cut && !self.links[&(other, one)].cut
    }
    /// Ends all faults: new links everywhere, all pods up, lost disks replaced.
    pub fn heal(&mut self) {
        for id in self.ids() {
            if self.waits(id) {
                self.replace(id);
            }
        }
        for id in self.ids() {
            if self.is_up(id) {
                self.tell(id);
            } else {
                self.start(id);
            }
        }
        let ends: Vec<_> = self.links.keys().copied().collect();
        for (from, to) in ends {
            self.cut(from, to, false);
            self.reset_link(from, to);
        }
    }

    // --- Disks -------------------------------------------------------------------------------

    /// Makes durable what is pending at a pod, then lets go of what waited for it.
    pub fn sync(&mut self, id: PodId) {
        let pending = std::mem::take(&mut self.pod(id).pending);
        let mut own = Vec::new();
        let mut others = Vec::new();
        for batch in pending {
            self.write(id, batch.persist, batch.tables);
            for (to, message) in batch.send {
                if to == id { own.push(message) } else { others.push((to, message)) }
            }
        }
        for (to, message) in others {
            self.transmit(id, to, message);
        }
        for message in own {
            let _ = self.step(id, |replica, now| replica.handle(now, id, message));
        }
    }
    fn write(&mut self, id: PodId, records: Vec<Record>, tables: Option<Vec<Entry>>) {
        let member = self.pods[&id].config.me;
        for record in &records {
            self.oracle.persisted(member, record);
            if self.encodes {
                assert_eq!(through_codec(record), *record);
            }
        }
        let disk = &mut self.pod(id).disk;
        disk.log.extend(records);
        if let Some(tables) = tables {
            disk.tables = tables;
        }
    }
    pub fn has_pending(&self, id: PodId) -> bool {
        !self.pods[&id].pending.is_empty()
    }

    // --- Service -----------------------------------------------------------------------------

    pub fn tick(&mut self, id: PodId) {
        let now = self.now;
        if self.pods[&id].replica.as_ref().is_some_and(|replica| replica.next_wakeup() <= now) {
            let _ = self.step(id, Replica::tick);
        }
        self.manage(id);
    }

    /// These are to decide from now on. The pods that are `dated` do not hear of it.
    pub fn want(&mut self, pods: Vec<PodId>, dated: &[PodId]) {
        self.dated = dated.iter().map(|&pod| (pod, (self.plan, self.wanted.clone()))).collect();
        self.plan += 1;
        self.wanted = pods;
    }

    /// As a node does for each of its shards: a replica that is to become a member follows, and the leader takes the next step
    /// to the members that are wanted.
    fn manage(&mut self, id: PodId) {
        let Some(replica) = &self.pods[&id].replica else { return };
        let config = &self.pods[&id].config;
        let member = |pod: PodId| Member { pod, disk: config.disks.get(&pod).copied().unwrap_or_default() };
        let (plan, pods) = self.dated.get(&id).cloned().unwrap_or_else(|| (self.plan, self.wanted.clone()));
        let wanted = Members::of(pods.into_iter().map(member)).by_plan(plan);
        let (now, members) = (self.now, *replica.members());
        let reconfiguration = Reconfiguration {
            wanted,
            leader: config.me,
            presence: &|member| replica.presence(now, member.pod),
            has_caught_up: &|member| replica.keeps_up(now, member.pod) && replica.knows_members(member.pod),
            is_urgent: false,
            may_begin_joint: self.moves_jointly,
        };
        let next = reconfiguration.next(&members);
        let learners = wanted.iter().map(|member| member.pod).chain(self.learners.iter().copied()).collect();
        let _ = self.step(id, |replica, now| replica.teach(now, learners));
        if let Some(next) = next.filter(|_| self.pods[&id].leading.is_some()) {
            let now = self.now;
            let replica = self.pod(id).replica.as_mut().expect("it leads");
            if replica.change(now, next) {
                let (ballot, index) = replica.newest();
                self.oracle.changed(ballot, index, next);
            }
            let _ = self.step(id, |_, _| ());
        }
    }
    pub fn propose(&mut self, id: PodId, commands: Bytes) -> Option<u64> {
        let index = self.step(id, |replica, now| replica.propose(now, commands)).flatten();
        assert!(index.is_none() || self.pods[&id].leading.is_some(), "{id} took commands before its Lead");
        index
    }
    pub fn barrier(&mut self, id: PodId) -> Option<u64> {
        let needs = self.oracle.newest;
        let ticket = self.step(id, |replica, _| replica.barrier()).flatten()?;
        assert!(self.pods[&id].leading.is_some(), "{id} reads before its Lead");
        self.pod(id).tickets.insert(ticket, needs);
        Some(ticket)
    }

    /// Reads something that every entry may change, from these pods: sees all that anybody has applied, or waits.
    pub fn read_from(&self, ids: &[PodId]) {
        let pods = ids.iter().map(|id| &self.pods[id]);
        let answer = |pod: &Pod| {
            let replica = pod.replica.as_ref()?;
            Some((pod.config.me, replica.read_state(Some(replica.newest().1))))
        };
        let answers: Vec<(Member, ReadState)> = pods.filter_map(answer).collect();
        if let Verdict::Return(answer) = judge(&answers) {
            let (seen, newest) = (answers[answer].1.applied, self.oracle.newest);
            assert!(seen >= newest, "a majority shows {seen} entries, and {newest} are applied");
        }
    }

    // --- Running -----------------------------------------------------------------------------

    /// Lets everything happen without delay until nothing is left to do at this moment.
    pub fn settle(&mut self) {
        for _ in 0..10_000 {
            let mut busy = false;
            for (from, to) in self.queued() {
                busy |= self.deliver(from, to);
            }
            for id in self.ids() {
                self.tick(id);
                if self.has_pending(id) {
                    self.sync(id);
                    busy = true;
                }
            }
            if !busy && self.queued().is_empty() {
                return;
            }
        }
        panic!("it never comes to rest");
    }
    /// Time passes, in steps of a millisecond, without delays and losses but those of cut links.
    pub fn run(&mut self, span: Span) {
        let end = self.now + span;
        self.settle();
        while self.now < end {
            self.now = self.now + Span::from_millis(1);
            self.settle();
        }
    }
    /// Whether all running pods that are to follow have applied the same, and all that is chosen.
    pub fn agrees(&self) -> bool {
        let follow =
            self.pods.iter().filter(|(id, _)| self.wanted.contains(id) || self.learners.contains(id));
        let applied: BTreeSet<u64> =
            follow.filter_map(|(_, pod)| pod.replica.as_ref().map(Replica::applied)).collect();
        applied.len() == 1 && applied.contains(&self.oracle.newest)
    }
}

fn through_codec<T: Serialize + DeserializeOwned>(value: &T) -> T {
    let bytes = postcard::to_vec(value).expect("it encodes");
    postcard::from_bytes(&bytes).expect("and decodes")
}

pub fn show(entry: &Entry) -> String {
    match &entry.body {
        Body::Lead(ballot) => format!("Lead({ballot})"),
        Body::Members(members) => format!("Members({members})"),
        Body::Commands(commands) => {
            String::from_utf8_lossy(&commands[..commands.len().min(16)]).trim_end_matches('.').to_owned()
        }
    }
}
