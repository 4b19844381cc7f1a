//! What a shard has to say and to write, in order, until the pod takes it: see [`super::outbox`].

use super::counts::Counts;
use super::message::{Message, Record};
use super::trail::Stage;
use kassa_protocols::ids::{PodId, Shard};

/// Gathered by one shard. Where a message goes is decided when the pod takes it.
#[derive(Debug, Default)]
pub struct Effects {
    pub(super) gathered: Vec<Effect>,
    /// Since the pod started; nobody takes it.
    pub counts: Counts,
}

#[derive(Debug)]
pub(super) enum Effect {
    Post(PodId, Message),
    PostAgain(PodId, Message),
    SendEarly(PodId, Message),
    Send(PodId, Message),
    Log(Shard, Record),
    Retain(Shard, Record),
    Mark(u64, Stage),
}

/// Each does what the method of the same name does of [`super::outbox::Outbox`].
impl Effects {
    pub fn post(&mut self, to: PodId, message: Message) {
        self.gathered.push(Effect::Post(to, message));
    }
    pub fn post_again(&mut self, to: PodId, message: Message) {
        self.gathered.push(Effect::PostAgain(to, message));
    }
    pub fn send_early(&mut self, to: PodId, message: Message) {
        self.gathered.push(Effect::SendEarly(to, message));
    }
    pub fn send(&mut self, to: PodId, message: Message) {
        self.gathered.push(Effect::Send(to, message));
    }
    pub fn log(&mut self, shard: Shard, record: Record) {
        self.gathered.push(Effect::Log(shard, record));
    }
    pub fn mark(&mut self, subject: u64, stage: Stage) {
        self.gathered.push(Effect::Mark(subject, stage));
    }
    pub fn retain(&mut self, shard: Shard, record: Record) {
        self.gathered.push(Effect::Retain(shard, record));
    }
}
