//! Buffers the messages and log records of one shard, in order, until the pod moves them to its [`super::round_buffer`].

use super::counts::Counts;
use super::disk_read::DiskRead;
use super::message::{Message, Record};
use super::trace::Stage;
use kassa_protocols::ids::{PodId, Shard};

/// The messages, log records and disk reads that one shard has produced. Whether a message goes directly or through a third pod
/// is decided later, when the pod collects them.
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
    Relog(Shard, Record),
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
    /// Writes an older record, such as a Paxos promise, to the log again. The shard's checkpoint does not replace that record,
    /// and the part of the log that has the original is about to be deleted.
    pub fn relog(&mut self, shard: Shard, record: Record) {
        self.gathered.push(Effect::Relog(shard, record));
    }
}
