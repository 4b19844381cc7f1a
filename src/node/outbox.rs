//! What a round gathers: log records, frames, replies. Drained by `flush` into a `Round`.

use super::effects::{Effect, Effects};
use super::log::Logged;
use super::message::{Message, Record};
use super::trail::{Stage, Trail};
use super::{ClientId, Reply, Round};
use kassa_protocols::breaks;
use kassa_protocols::ids::{Module, PodId, Shard};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Gathers the effects of one round.
#[derive(Debug)]
pub struct Outbox {
    me: PodId,
    /// Peers whose outgoing link is up.
    up: BTreeSet<PodId>,
    /// Messages to this pod itself that rest on nothing undurable: handled in the same round.
    local: VecDeque<Message>,
    early: BTreeMap<PodId, Vec<Message>>,
    late: BTreeMap<PodId, Vec<Message>>,
    replies: Vec<(ClientId, Reply)>,
    /// Log records of this round, and those that its checkpoints retain.
    records: Vec<(Shard, Record)>,
    retained: Vec<(Shard, Record)>,
    /// Whether anybody waits for them.
    urgent: bool,
    pub trail: Trail,
}

/// The store that holds a module's shards: the cluster group lives with the payments.
#[must_use]
pub const fn store_of(module: Module) -> Module {
    match module {
        Module::Order => Module::Order,
        Module::Stock => Module::Stock,
        Module::Payment | Module::Cluster => Module::Payment,
    }
}

/// With room for a busy round's messages, so that they are not copied while it grows.
fn new_frame() -> Vec<Message> {
    Vec::with_capacity(32)
}

impl Outbox {
    #[must_use]
    pub fn new(me: PodId) -> Self {
        Self {
            me,
            up: BTreeSet::new(),
            local: VecDeque::new(),
            early: BTreeMap::new(),
            late: BTreeMap::new(),
            replies: Vec::new(),
            records: Vec::new(),
            retained: Vec::new(),
            urgent: false,
            trail: Trail::default(),
        }
    }
    pub fn link(&mut self, peer: PodId, up: bool) {
        if up {
            self.up.insert(peer);
        } else {
            self.up.remove(&peer);
        }
    }
    #[must_use]
    pub fn is_up(&self, peer: PodId) -> bool {
        peer == self.me || self.up.contains(&peer)
    }
    /// Questions, answers and outcomes between services: what they say is chosen or committed already,
    /// so they need not wait for this round's disk. Where the link is down, a pod that may reach the
    /// other end passes it on.
    pub fn post(&mut self, to: PodId, message: Message) {
        if to == self.me {
            self.local.push_back(message);
        } else if self.up.contains(&to) {
            self.send_early(to, message);
        } else {
            self.post_around(to, message);
        }
    }
    /// By way of a third pod.
    pub fn post_around(&mut self, to: PodId, message: Message) {
        let from = self.me;
        if to == from {
            self.local.push_back(message);
        } else if let Some(&by) = self.up.iter().find(|&&peer| peer != to) {
            self.send_early(by, Message::Relay { to, from, message: Box::new(message) });
        }
    }
    /// Again, both ways: the first may have been lost where no end noticed.
    pub fn post_again(&mut self, to: PodId, message: Message) {
        if to != self.me && self.up.contains(&to) {
            self.post_around(to, message.clone());
        }
        self.post(to, message);
    }
    /// Whether `post` would find a way.
    #[must_use]
    pub fn can_reach(&self, to: PodId) -> bool {
        self.is_up(to) || self.up.iter().any(|&peer| peer != to)
    }
    pub fn take_local(&mut self) -> Option<Message> {
        self.local.pop_front()
    }
    /// May leave before this round is durable.
    pub fn send_early(&mut self, to: PodId, message: Message) {
        self.early.entry(to).or_insert_with(new_frame).push(message);
    }
    /// Leaves once this round is durable; to this pod itself: comes back then.
    pub fn send(&mut self, to: PodId, message: Message) {
        if to != self.me && breaks::is("sent-before-persist") {
            return self.send_early(to, message);
        }
        self.late.entry(to).or_insert_with(new_frame).push(message);
    }
    pub fn reply(&mut self, client: ClientId, reply: impl Into<Reply>) {
        self.replies.push((client, reply.into()));
    }
    /// A request has come to a stage.
    pub fn mark(&mut self, subject: u64, stage: Stage) {
        self.trail.mark(subject, stage);
    }
    /// A log record that what leaves after this round may rest on.
    pub fn log(&mut self, shard: Shard, record: Record) {
        self.urgent = true;
        self.records.push((shard, record));
    }
    /// What the checkpoint of a shard does not cover, logged again with it.
    pub fn retain(&mut self, shard: Shard, record: Record) {
        self.retained.push((shard, record));
    }
    /// What this round logged of a shard that is checkpointed now: the checkpoint covers it, and what it
    /// does not cover is logged anew. Whatever waits for the round waits all the same.
    pub fn forget_logs(&mut self, shard: Shard) {
        self.records.retain(|(logged, _)| *logged != shard);
    }
    /// What this round logs, and whether anybody waits for it.
    pub fn take_logged(&mut self) -> (Logged, bool) {
        let records = std::mem::take(&mut self.records);
        let retained = std::mem::take(&mut self.retained);
        (Logged { records, retained, ..Logged::default() }, std::mem::take(&mut self.urgent))
    }
    /// Takes what a shard has gathered. All shards are asked several times a round, and most have nothing.
    #[inline]
    pub fn take(&mut self, effects: &mut Effects) {
        if !effects.gathered.is_empty() {
            self.route(effects);
        }
    }
    fn route(&mut self, effects: &mut Effects) {
        for effect in effects.gathered.drain(..) {
            match effect {
                Effect::Post(to, message) => self.post(to, message),
                Effect::PostAgain(to, message) => self.post_again(to, message),
                Effect::SendEarly(to, message) => self.send_early(to, message),
                Effect::Send(to, message) => self.send(to, message),
                Effect::Mark(subject, stage) => self.mark(subject, stage),
                Effect::Log(shard, record) => self.log(shard, record),
                Effect::Retain(shard, record) => self.retain(shard, record),
            }
        }
    }
    /// Everything but the commit.
    pub fn drain(&mut self) -> Round {
        Round {
            early: std::mem::take(&mut self.early).into_iter().collect(),
            commit: None,
            late: std::mem::take(&mut self.late).into_iter().collect(),
            replies: std::mem::take(&mut self.replies),
        }
    }
}
