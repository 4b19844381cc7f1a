//! What a shard has to send and to log, in order, until the pod takes it: see [`super::outbox`].

use super::counts::Counts;
use super::disk_read::DiskRead;
use super::message::{Message, Record};
use super::trace::Stage;
use kassa_protocols::ids::{PodId, Shard};

/// Gathered by one shard. Where a message goes is decided when the pod takes it.
#[derive(Debug, Default)]
pub struct Effects {
    pub(super) gathered: Vec<Effect>,
    /// Counted since the replica began. The pod does not take these.
    pub counts: Counts,
}

#[derive(Debug)]
pub(super) enum Effect {
    SendOrRelay(PodId, Message),
    Resend(PodId, Message),
    SendBeforeSync(PodId, Message),
    SendAfterSync(PodId, Message),
    Log(Shard, Record),
    Retain(Shard, Record),
    Mark(u64, Stage),
    Read(Box<DiskRead>),
}

/// See the methods of the same names of [`super::outbox::Outbox`].
impl Effects {
    pub fn send_or_relay(&mut self, to: PodId, message: Message) {
        self.gathered.push(Effect::SendOrRelay(to, message));
    }
    pub fn resend(&mut self, to: PodId, message: Message) {
        self.gathered.push(Effect::Resend(to, message));
    }
    pub fn send_before_sync(&mut self, to: PodId, message: Message) {
        self.gathered.push(Effect::SendBeforeSync(to, message));
    }
    pub fn send_after_sync(&mut self, to: PodId, message: Message) {
        self.gathered.push(Effect::SendAfterSync(to, message));
    }
    pub fn log(&mut self, shard: Shard, record: Record) {
        self.gathered.push(Effect::Log(shard, record));
    }
    pub fn mark(&mut self, subject: u64, stage: Stage) {
        self.gathered.push(Effect::Mark(subject, stage));
    }
    pub fn read(&mut self, read: DiskRead) {
        self.gathered.push(Effect::Read(Box::new(read)));
    }
    pub fn retain(&mut self, shard: Shard, record: Record) {
        self.gathered.push(Effect::Retain(shard, record));
    }
}
