//! Buffers the messages and log records of one shard, in order, until the pod moves them to its [`super::round_buffer`].

use super::counts::Counts;
use super::disk_read::DiskRead;
use super::message::{Message, Record};
use super::trace::Stage;
use kassa_protocols::ids::{PodId, Shard};

/// The effects of one shard. A message's route is chosen only when the pod takes the effects.
#[derive(Debug, Default)]
pub struct Effects {
    pub(super) gathered: Vec<Effect>,
    /// Counters since the replica began. Taking the effects does not reset them.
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

/// Each sending method queues a call of the [`super::RoundBuffer`] method of the same name.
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
    /// Logs a record. It is synced before this round's `send_after_sync` messages leave.
    pub fn log(&mut self, shard: Shard, record: Record) {
        self.gathered.push(Effect::Log(shard, record));
    }
    pub fn mark(&mut self, subject: u64, stage: Stage) {
        self.gathered.push(Effect::Mark(subject, stage));
    }
    pub fn read(&mut self, read: DiskRead) {
        self.gathered.push(Effect::Read(Box::new(read)));
    }
    /// Logs a record again, because the shard's checkpoint does not cover it.
    pub fn retain(&mut self, shard: Shard, record: Record) {
        self.gathered.push(Effect::Retain(shard, record));
    }
}
