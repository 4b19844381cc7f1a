//! Replicas, links and disks in one place, with books of its own: what was acknowledged, and where.

mod disks;
mod members;

use crate::eventual::text::shown;
use crate::eventual::union::{Union, items_of};
use bytes::Bytes;
use kassa_protocols::eventual::{Config, Durable, Event, Item, Message, Record, Replica, Timing};
use kassa_protocols::ids::{Ballot, Member, Module, OpId, PodId, Shard};
use kassa_protocols::members::{Members, Presence, Reconfiguration};
use kassa_protocols::time::{Span, Time};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Write as _;

struct Pod {
    /// `None` while it is down.
    replica: Option<Replica>,
    sets: Union,
    promised: Ballot,
    /// On disk.
    checkpoint: (Durable, Union),
    log: Vec<Record>,
    on_disk: BTreeSet<OpId>,
    /// What was on the disks that it lost, how many were replaced, and whether the last one was not yet.
    on_lost_disks: BTreeSet<OpId>,
    disk: u32,
    waits: bool,
    /// As far as it was told, how many disks each pod has lost.
    told: BTreeMap<PodId, u32>,
    /// What its log of the other shard says of the members: of which ballot it is, and how many changes it has.
    members: (Ballot, usize, Members),
    /// The newest edit taken here that is.
    stored: u64,
    /// Not yet on disk, and what waits for it.
    unsynced: Vec<Record>,
    held: Vec<(PodId, Message)>,
    /// Edits taken: number → (id, ballot it was taken under).
    edits: BTreeMap<u64, (OpId, Option<Ballot>)>,
    /// What was read and not told yet, by ticket.
    reads: BTreeMap<u64, Vec<Read>>,
}

/// What a reader saw.
struct Read {
    ballot: Option<Ballot>,
    seen: BTreeSet<OpId>,
    /// The newest edit taken here by then. A later one may repeat what was seen as another pod's.
    seq: u64,
}

impl Pod {
    /// What was persisted is on disk.
    fn sync(&mut self) {
        for record in self.unsynced.drain(..) {
            if let Record::Edited { seq, .. } = &record {
                self.stored = *seq;
            }
            match &record {
                Record::Edited { items, .. } | Record::Merged { items, .. } => {
                    self.on_disk.extend(items.iter().map(|item| item.id));
                }
                Record::Whole { set, .. } => {
                    self.on_disk.extend(items_of(set).into_iter().map(|item| item.id));
                }
                Record::Taken { sets, .. } => {
                    self.on_disk.extend(sets.iter().flat_map(|(_, items)| items).map(|item| item.id));
                }
                Record::Started { .. } | Record::Compared { .. } => {}
            }
            self.log.push(record);
        }
    }
}

pub struct World {
    pub now: Time,
    pods: BTreeMap<PodId, Pod>,
    links: BTreeMap<(PodId, PodId), VecDeque<Message>>,
    up: BTreeSet<(PodId, PodId)>,
    /// Whether disks are done at once.
    pub auto_sync: bool,
    pub moves_jointly: bool,
    /// Whether digests are counted anew at every step.
    pub checks_digests: bool,
    /// What owners acknowledged with a majority: in every later owner's union.
    acknowledged: Vec<(Ballot, OpId)>,
    /// The pods that are to be members.
    pub wanted: Vec<PodId>,
    /// A read whose ticket is about to be given.
    reading: Option<Read>,
    pub trace: Option<String>,
    /// Updates delivered, and the items in them.
    pub delivered: (usize, usize),
}

pub fn id(n: u64) -> OpId {
    OpId(u128::from(n))
}

impl World {
    /// The first `members` of `n` pods decide.
    pub fn new(n: u8, members: u8) -> Self {
        let ids: Vec<PodId> = (1..=n).map(PodId).collect();
        let wanted = ids[..usize::from(members)].to_vec();
        let pod = || Pod {
            replica: None,
            sets: Union::default(),
            promised: Ballot::ZERO,
            checkpoint: Default::default(),
            log: Vec::new(),
            on_disk: BTreeSet::new(),
            on_lost_disks: BTreeSet::new(),
            disk: 0,
            waits: false,
            told: BTreeMap::new(),
            members: (Ballot::ZERO, 0, Members::first(&wanted)),
            stored: 0,
            unsynced: Vec::new(),
            held: Vec::new(),
            edits: BTreeMap::new(),
            reads: BTreeMap::new(),
        };
        let mut world = Self {
            now: Time(0),
            pods: ids.iter().map(|&id| (id, pod())).collect(),
            links: BTreeMap::new(),
            up: BTreeSet::new(),
            auto_sync: true,
            moves_jointly: false,
            checks_digests: true,
            acknowledged: Vec::new(),
            wanted: wanted.clone(),
            reading: None,
            trace: None,
            delivered: (0, 0),
        };
        for id in ids {
            world.start(id);
        }
        world
    }

    pub fn ids(&self) -> Vec<PodId> {
        self.pods.keys().copied().collect()
    }
    fn members(&self, pod: PodId) -> &Members {
        &self.pods[&pod].members.2
    }
    fn member(&self, pod: PodId) -> Member {
        Member { pod, disk: self.pods[&pod].disk }
    }
    pub fn runs(&self, pod: PodId) -> bool {
        self.pods[&pod].replica.is_some()
    }
    pub fn owns(&self, pod: PodId) -> bool {
        self.pods[&pod].replica.as_ref().is_some_and(|replica| replica.owning().is_some())
    }
    pub fn replica(&self, pod: PodId) -> &Replica {
        self.pods[&pod].replica.as_ref().expect("the script names a pod that runs")
    }
    pub fn sets(&self, pod: PodId) -> &Union {
        &self.pods[&pod].sets
    }
    pub fn promised(&self, pod: PodId) -> Ballot {
        self.pods[&pod].promised
    }

    fn note(&mut self, text: impl FnOnce() -> String) {
        if let Some(trace) = &mut self.trace {
            writeln!(trace, "{}", text()).expect("a string takes all");
        }
    }

    fn step(
        &mut self,
        pod: PodId,
        input: impl FnOnce(&mut Replica, Time, &mut Union) -> Option<u64>,
    ) -> Option<u64> {
        let now = self.now;
        let state = self.pods.get_mut(&pod).expect("a pod of the world");
        let replica = state.replica.as_mut()?;
        replica.follow(state.promised);
        let seq = input(replica, now, &mut state.sets);
        for peer in replica.unsent().collect::<Vec<_>>() {
            replica.send_batch(now, peer, usize::MAX, &mut state.sets);
        }
        let mut fx = std::mem::take(&mut replica.out);
        if let (Some(read), Some(ticket)) = (self.reading.take(), seq) {
            state.reads.entry(ticket).or_default().push(read);
        }
        if self.checks_digests {
            let counted = replica.digests().to_vec();
            assert_eq!(counted, state.sets.buckets(), "{pod}: digests are those of the sets");
        }
        state.unsynced.append(&mut fx.persist);
        state.held.append(&mut fx.send);
        for (to, message) in fx.send_early {
            self.put(pod, to, message);
        }
        for event in fx.events {
            self.observe(pod, event);
        }
        if self.auto_sync {
            self.sync(pod);
        }
        seq
    }

    /// What was persisted is on disk: what waited for it leaves.
    pub fn sync(&mut self, pod: PodId) {
        let state = self.pods.get_mut(&pod).expect("a pod of the world");
        state.sync();
        for (to, message) in std::mem::take(&mut state.held) {
            if to == pod {
                self.step(pod, |replica, now, sets| {
                    replica.handle(now, pod, message, sets);
                    None
                });
            } else {
                self.put(pod, to, message);
            }
        }
    }

    fn put(&mut self, from: PodId, to: PodId, message: Message) {
        if self.up.contains(&(from, to)) {
            self.links.entry((from, to)).or_default().push_back(message);
        }
    }

    fn observe(&mut self, pod: PodId, event: Event) {
        match event {
            Event::Durable { seq } => {
                let (op, ballot) = self.pods[&pod].edits[&seq];
                let with_majority = self.replica(pod).reaches_majority();
                assert!(
                    self.pods[&pod].on_disk.contains(&op),
                    "{pod} acknowledged what is not on its own disk"
                );
                if with_majority {
                    assert!(self.is_on_quorum(pod, op), "{pod} acknowledged what no majority has on disk");
                    self.acknowledged.extend(ballot.map(|ballot| (ballot, op)));
                    for (other, state) in &self.pods {
                        let owning = state.replica.as_ref().and_then(Replica::owning);
                        let held = owning <= ballot || ballot.is_none() || state.sets.has(op);
                        assert!(held, "{pod} acknowledged, as owner, what the newer owner {other} lacks");
                    }
                }
                let how = if with_majority { "" } else { ", alone" };
                self.note(|| format!("{pod} acknowledges {}{how}", op.0));
            }
            Event::Fenced { seq } => {
                let (op, _) = self.pods[&pod].edits[&seq];
                self.note(|| format!("{pod} is fenced with {}", op.0));
            }
            Event::Passed { ticket } => {
                let state = self.pods.get_mut(&pod).expect("a pod of the world");
                for read in state.reads.remove(&ticket).unwrap_or_default() {
                    self.shown(pod, read);
                }
            }
            Event::Void { ticket } => {
                self.pods.get_mut(&pod).expect("a pod of the world").reads.remove(&ticket);
                self.note(|| format!("{pod} may not tell what it read"));
            }
            // This world logs all sets that a comparison fetches.
            Event::Compared => {}
            Event::Owning { ballot } => {
                for (older, op) in &self.acknowledged {
                    let held = *older > ballot || self.pods[&pod].sets.has(*op);
                    assert!(held, "{pod} owns without {} that was acknowledged under {older}", op.0);
                }
                self.note(|| format!("{pod} owns under {ballot}"));
            }
        }
    }

    /// Whether the disks of a quorum hold an edit; lost ones count for a pod that has not been told that they are.
    fn is_on_quorum(&self, pod: PodId, op: OpId) -> bool {
        let told = |member: Member| self.pods[&pod].told.get(&member.pod).copied().unwrap_or_default();
        let holds = |member: Member| {
            let state = &self.pods[&member.pod];
            if member.disk == state.disk && !state.waits {
                state.on_disk.contains(&op)
            } else {
                told(member) == member.disk && state.on_lost_disks.contains(&op)
            }
        };
        crate::are_quorum(self.members(pod), holds)
    }

    /// A reader is told what it saw.
    fn shown(&mut self, pod: PodId, Read { ballot, seen, seq }: Read) {
        let state = &self.pods[&pod];
        assert!(seen.is_subset(&state.on_disk), "{pod} tells what is not on its own disk");
        let own = state.edits.range(..=seq).map(|(_, (op, _))| *op).filter(|op| seen.contains(op));
        let own: Vec<OpId> = own.collect();
        if self.replica(pod).reaches_majority() {
            for op in own {
                assert!(self.is_on_quorum(pod, op), "{pod} tells what no majority has on disk");
                // No owner after this one may lack it.
                self.acknowledged.extend(ballot.map(|ballot| (ballot, op)));
            }
        }
        self.note(|| format!("{pod} tells {:?}", seen.iter().map(|op| op.0).collect::<Vec<_>>()));
    }

    /// Reads all sets, to be told once that is durable.
    pub fn read(&mut self, pod: PodId) {
        let Some(replica) = &self.pods[&pod].replica else { return };
        let ballot = replica.owning();
        let seen = self.sets(pod).0.values().flat_map(|items| items.keys().copied()).collect();
        self.reading = Some(Read { ballot, seen, seq: replica.positions().0 });
        self.step(pod, |replica, _, _| Some(replica.barrier()));
    }

    /// Whether an owner has what all others took before they held its newest edit; else it asks them.
    pub fn gather(&mut self, pod: PodId) {
        let mut gathered = false;
        self.step(pod, |replica, now, _| {
            gathered = replica.has_gathered(now, replica.positions().0);
            None
        });
        self.note(|| format!("{pod} has {}gathered all", if gathered { "" } else { "not " }));
    }

    pub fn edit(&mut self, pod: PodId, entity: &str, n: u64, body: &str) {
        let items = vec![Item { id: id(n), body: Bytes::copy_from_slice(body.as_bytes()) }];
        let entity = Bytes::copy_from_slice(entity.as_bytes());
        let Some(replica) = &self.pods[&pod].replica else { return };
        let ballot = replica.owning();
        // The number is needed before its event, which a single replica gives in the same breath.
        let auto = std::mem::replace(&mut self.auto_sync, false);
        let seq = self.step(pod, |replica, now, sets| replica.edit(now, entity, items, sets));
        if let Some(seq) = seq {
            let state = self.pods.get_mut(&pod).expect("a pod of the world");
            state.edits.insert(seq, (id(n), ballot));
        }
        self.auto_sync = auto;
        if auto {
            self.sync(pod);
        }
    }

    pub fn promise(&mut self, pod: PodId, ballot: Ballot) {
        let state = self.pods.get_mut(&pod).expect("a pod of the world");
        state.promised = state.promised.max(ballot);
    }

    /// A former owner learns that it is none.
    pub fn depose(&mut self, pod: PodId) {
        self.step(pod, |replica, _, _| {
            replica.disown();
            None
        });
    }

    pub fn tick(&mut self, pod: PodId) {
        self.step(pod, |replica, now, _| {
            replica.tick(now);
            None
        });
    }

    pub fn link(&mut self, from: PodId, to: PodId, up: bool) {
        let knows = |one: PodId, other: PodId| {
            self.pods[&one].told.get(&other).copied().unwrap_or_default() == self.pods[&other].disk
        };
        let up = up && self.runs(from) && self.runs(to) && knows(from, to) && knows(to, from);
        if up == self.up.contains(&(from, to)) {
            return;
        }
        if up {
            self.up.insert((from, to));
        } else {
            self.up.remove(&(from, to));
            self.links.remove(&(from, to));
        }
        self.step(from, |replica, now, _| {
            replica.link(now, to, up);
            None
        });
    }

    /// Writes the sets, with all that is on its way to the disk.
    pub fn checkpoint(&mut self, pod: PodId) {
        self.sync(pod);
        let state = self.pods.get_mut(&pod).expect("a pod of the world");
        // Syncing handles what this pod told itself, which may have persisted more.
        state.sync();
        if let Some(replica) = &state.replica {
            state.checkpoint = (replica.durable(), state.sets.clone());
            state.log.clear();
        }
    }

    /// Hands over the first message of a link; whether there was one.
    pub fn deliver(&mut self, from: PodId, to: PodId) -> bool {
        let Some(message) = self.links.get_mut(&(from, to)).and_then(VecDeque::pop_front) else {
            return false;
        };
        if let Message::Update { sets, .. } = &message {
            self.delivered.0 += 1;
            self.delivered.1 += sets.iter().map(|(_, items)| items.len()).sum::<usize>();
        }
        self.note(|| format!("{from} → {to}: {}", shown(&message)));
        self.step(to, |replica, now, sets| {
            replica.handle(now, from, message, sets);
            None
        });
        true
    }

    /// Loses, doubles or delays the first message of a link.
    pub fn lose(&mut self, from: PodId, to: PodId) {
        self.links.entry((from, to)).or_default().pop_front();
    }
    pub fn double(&mut self, from: PodId, to: PodId) {
        let link = self.links.entry((from, to)).or_default();
        link.extend(link.front().cloned());
    }
    pub fn delay(&mut self, from: PodId, to: PodId) {
        let link = self.links.entry((from, to)).or_default();
        let first = link.pop_front();
        link.extend(first);
    }

    /// Time passes, and all links work.
    pub fn run(&mut self, span: Span) {
        let end = self.now + span;
        for rounds in 0.. {
            assert!(rounds < 100_000, "a pod asks to be woken and does nothing then");
            self.settle();
            let running: Vec<PodId> = self.ids().into_iter().filter(|&pod| self.runs(pod)).collect();
            let next = running.iter().map(|&pod| self.replica(pod).next_wakeup()).min();
            let Some(next) = next.filter(|next| *next <= end) else { break };
            self.now = self.now.max(next);
            for pod in running {
                self.tick(pod);
            }
        }
        self.now = self.now.max(end);
    }

    pub fn settle(&mut self) {
        let pods = self.ids();
        loop {
            let mut moved = false;
            for &from in &pods {
                for &to in &pods {
                    while self.deliver(from, to) {
                        moved = true;
                    }
                }
                self.sync(from);
            }
            if !moved && self.links.values().all(VecDeque::is_empty) {
                break;
            }
        }
    }

    pub fn state_of(&self, pod: PodId) -> String {
        let Some(replica) = &self.pods[&pod].replica else { return format!("{pod} down") };
        let mut text = pod.to_string();
        for (entity, items) in &self.sets(pod).0 {
            let ids: Vec<String> = items.keys().map(|id| id.0.to_string()).collect();
            let _ = write!(text, " {}={{{}}}", String::from_utf8_lossy(entity), ids.join(","));
        }
        let durable = replica.durable();
        let _ = write!(text, ", journal of {}, {} waiting", durable.journal.len(), replica.positions().1);
        text
    }
}
