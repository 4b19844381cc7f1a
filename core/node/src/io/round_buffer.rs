//! Collects the log records, messages and replies of the current round, until `Node::end_round` turns them into a [`Round`].

use super::bundles::BundleBuffer;
use super::disk_read::DiskRead;
use super::effects::{Effect, Effects};
use super::exchange::Batches;
use super::message::{Ack, Message, Record, StockAnswer, StockRequest};
use super::queue::pop_or_rewind;
use super::trace::{Stage, Trace};
use super::window::Window;
use crate::{ClientId, Reply, Round};
use kassa_protocols::ids::{PodId, Shard};
use kassa_protocols::time::Time;
use std::collections::{BTreeMap, VecDeque};
use std::mem::take;

type Records = Vec<(Shard, Record)>;

/// Gathers the effects of one round.
#[derive(Debug, Default)]
pub struct RoundBuffer {
    me: PodId,
    /// The peers that this pod can send to, each with the window of its link. Two pods have one connection for each direction,
    /// and only the outgoing one counts here.
    up: BTreeMap<PodId, Window>,
    /// Messages to this pod itself that need no sync. They are handled in the same round.
    local: VecDeque<Message>,
    early: BundleBuffer<32>,
    late: BundleBuffer<6>,
    replies: Vec<(ClientId, Reply)>,
    reads: Vec<DiskRead>,
    /// The new log records of this round. `relogged` has copies of older records, such as Paxos promises, which must survive when
    /// a checkpoint lets the old part of the log be deleted.
    records: Records,
    relogged: Records,
    /// Whether this round's log records must be synced, because a message may depend on them.
    needs_sync: bool,
    trace: Trace,
    stock_requests: Batches<StockRequest>,
    stock_answers: Batches<StockAnswer>,
}

impl RoundBuffer {
    pub fn new(me: PodId) -> Self {
        Self { me, stock_requests: Batches::new(me), stock_answers: Batches::new(me), ..Self::default() }
    }
    pub const fn stock_requests(&mut self) -> &mut Batches<StockRequest> {
        &mut self.stock_requests
    }
    pub const fn stock_answers(&mut self) -> &mut Batches<StockAnswer> {
        &mut self.stock_answers
    }
    pub const fn trace(&self) -> &Trace {
        &self.trace
    }
    /// Sets the timestamp for the stages that [`Self::mark`] records from now on, for `kassa trace`.
    pub const fn set_time(&mut self, now: Time) {
        self.trace.now = now;
    }
    /// Records that the link to `peer` came up with this window, or went down.
    pub fn link(&mut self, peer: PodId, window: Option<Window>) {
        self.up.remove(&peer);
        self.up.extend(window.map(|window| (peer, window)));
    }
    /// The window of the link to `peer`. `None` while that link is down.
    pub fn window(&mut self, peer: PodId) -> Option<&mut Window> {
        self.up.get_mut(&peer)
    }
    pub const fn windows(&self) -> &BTreeMap<PodId, Window> {
        &self.up
    }
    /// Counts a message's data against the window of its link.
    fn count(&mut self, to: PodId, message: &Message) {
        let (_, bytes) = message.data();
        if bytes > 0
            && let Some(window) = self.up.get_mut(&to)
        {
            window.count(bytes);
        }
    }
    pub fn is_up(&self, peer: PodId) -> bool {
        peer == self.me || self.up.contains_key(&peer)
    }
    /// Sends a message that depends only on committed state, and so need not wait for this round's sync. If the link is down, a
    /// third pod relays the message.
    pub fn send_or_relay(&mut self, to: PodId, message: Message) {
        if to == self.me {
            self.local.push_back(message);
        } else if self.up.contains_key(&to) {
            self.send_before_sync(to, message);
        } else {
            self.relay(to, message);
        }
    }
    /// Sends a message for another pod by way of a third pod.
    fn relay(&mut self, to: PodId, message: Message) {
        if let Some(&by) = self.up.keys().find(|&&peer| peer != to) {
            self.send_before_sync(by, Message::Relay { to, from: self.me, message: Box::new(message) });
        }
    }
    /// Sends an unanswered message again, both directly and through a third pod. The direct link may be losing messages although
    /// it seems to be up.
    pub fn resend(&mut self, to: PodId, message: Message) {
        if to != self.me && self.up.contains_key(&to) {
            self.relay(to, message.clone());
        }
        self.send_or_relay(to, message);
    }
    /// Sends the requests to stock shards, and the answers of stock shards, that this round has collected. Several of them for
    /// the same pod are combined into one message.
    pub fn send_batches(&mut self) {
        let (mut requests, mut answers) = (take(&mut self.stock_requests), take(&mut self.stock_answers));
        requests.send(|to, message| self.send_or_relay(to, message));
        answers.send(|to, message| self.send_or_relay(to, message));
        (self.stock_requests, self.stock_answers) = (requests, answers);
    }
    /// Whether a message can be sent to the pod, either directly or by way of another connected pod.
    pub fn can_reach(&self, to: PodId) -> bool {
        self.is_up(to) || self.up.keys().any(|&peer| peer != to)
    }
    pub fn take_local(&mut self) -> Option<Message> {
        pop_or_rewind(&mut self.local)
    }
    /// Sends a message that may leave before this round is durable.
    pub fn send_before_sync(&mut self, to: PodId, message: Message) {
        self.count(to, &message);
        self.early.to(to).push(message);
    }
    /// Sends a message once this round is durable. A message to this pod itself arrives in the first round after that.
    pub fn send_after_sync(&mut self, to: PodId, message: Message) {
        self.count(to, &message);
        match Ack::of(&message) {
            Some(ack) => self.late.push_ack(to, ack),
            None => self.late.to(to).push(message),
        }
    }
    pub fn reply(&mut self, client: ClientId, reply: impl Into<Reply>) {
        self.replies.push((client, reply.into()));
    }
    /// Records for `kassa trace` that a request has reached a stage.
    pub fn mark(&mut self, subject: u64, stage: Stage) {
        self.trace.mark(subject, stage);
    }

    /// Drops this round's log records of a shard. They are not needed, because the round writes the shard's state to the tables
    /// or deletes the shard. `needs_sync` stays as it is.
    pub fn forget_logs(&mut self, shard: Shard) {
        self.records.retain(|(logged, _)| *logged != shard);
    }
    /// Removes and returns what this round must write to the pod's log, as `(new records, relogged records, needs a sync)`.
    /// Relogged records are copies of older ones, such as Paxos promises and unapplied entries. A checkpoint does not contain
    /// them, so they must be logged again before the old part of the log is deleted.
    pub fn take_logged(&mut self) -> (Records, Records, bool) {
        (take_with_room(&mut self.records), take(&mut self.relogged), take(&mut self.needs_sync))
    }
    /// Moves a shard's messages, log records and reads into this round. This runs several times a round for each shard, so the
    /// test for an empty list is inlined.
    #[inline]
    pub fn take(&mut self, effects: &mut Effects) {
        if !effects.gathered.is_empty() {
            self.route(effects);
        }
    }
    fn route(&mut self, effects: &mut Effects) {
        for effect in effects.gathered.drain(..) {
            match effect {
                Effect::SendOrRelay(to, message) => self.send_or_relay(to, message),
                Effect::Resend(to, message) => self.resend(to, message),
                Effect::SendBeforeSync(to, message) => self.send_before_sync(to, message),
                Effect::SendAfterSync(to, message) => self.send_after_sync(to, message),
                Effect::Mark(subject, stage) => self.mark(subject, stage),
                Effect::Read(read) => self.reads.push(*read),
                Effect::Log(shard, record) => {
                    self.needs_sync = true;
                    self.records.push((shard, record));
                }
                Effect::Relog(shard, record) => self.relogged.push((shard, record)),
            }
        }
    }
    /// Removes and returns the round's messages, replies and disk reads. The caller fills in `commit`, the round's write to the
    /// disk.
    pub fn drain(&mut self) -> Round {
        Round {
            early: self.early.take(),
            commit: None,
            late: self.late.take(),
            replies: take_with_room(&mut self.replies),
            reads: take(&mut self.reads),
        }
    }
}

/// Takes a list's items, and leaves room for as many in the next round.
fn take_with_room<T>(list: &mut Vec<T>) -> Vec<T> {
    if list.is_empty() {
        return Vec::new();
    }
    std::mem::replace(list, Vec::with_capacity(list.len().next_power_of_two()))
}
