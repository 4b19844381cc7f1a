//! Gives the turns that wait in each link's [window](crate::io::window) to the parts of the pod that have the data.

use crate::config::Limits;
use crate::health::FailureDetector;
use crate::io::RoundBuffer;
use crate::io::message::Message;
use crate::io::window::Turn;
use crate::placement::Sending;
use crate::shards::Shards;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::time::Time;

/// The parts of a pod that send bulk data.
pub struct Senders<'a> {
    pub shards: &'a mut Shards,
    pub sending: &'a mut Sending,
    pub detector: &'a FailureDetector,
    pub out: &'a mut RoundBuffer,
}

/// The turns of one link in one round.
pub struct Turns {
    peer: PodId,
    chunk_bytes_max: usize,
    /// Reading a chunk blocks the event loop, so a round reads only a few.
    chunks_left: u32,
    /// The request that the caller is handling, and the link's position before the answer.
    answering: Option<((Shard, u64), u64)>,
}

/// Keeps a request for bulk data until the link has room for the answer. Returns any other message.
pub fn hold_request(from: PodId, message: Message, out: &mut RoundBuffer) -> Option<Message> {
    let Some(request) = message.bulk_request() else { return Some(message) };
    out.window(from)?.hold_request(request, message);
    None
}

impl Turns {
    pub const fn new(peer: PodId, limits: &Limits) -> Self {
        Self {
            peer,
            chunk_bytes_max: limits.copy_part_bytes,
            chunks_left: limits.chunks_in_flight_max,
            answering: None,
        }
    }

    /// Sends the data that has waited for room, as far as the link has room now. Stops early at the turn of a request, and
    /// returns that request. The caller then handles it like any message, and calls this again.
    pub fn take(&mut self, now: Time, pod: &mut Senders) -> Option<Message> {
        self.end_answer(now, pod);
        loop {
            let window = pod.out.window(self.peer)?;
            if self.chunks_left > 0 && pod.sending.has_chunk(self.peer, window) {
                window.wait(Turn::Chunk);
            }
            let Some(turn) = window.next_turn() else { break };
            let bytes_max = window.turn_bytes(turn).min(self.chunk_bytes_max);
            if let Some(request) = self.take_one(now, turn, bytes_max, pod) {
                return Some(request);
            }
            self.mark(now, true, pod);
        }
        self.mark(now, false, pod);
        pod.out.window(self.peer)?.end_round();
        None
    }

    fn take_one(&mut self, now: Time, turn: Turn, bytes_max: usize, pod: &mut Senders) -> Option<Message> {
        let peer = self.peer;
        match turn {
            Turn::Proposals(shard) | Turn::Entries(shard) => {
                pod.shards.group_mut(shard)?.take_turn(now, peer, bytes_max, pod.out);
            }
            Turn::Edits(shard) => {
                let payment = pod.shards.payment_of(shard)?;
                payment.carts.step(|replica, store| replica.send_batch(now, peer, bytes_max, store));
                payment.pass_on(pod.out);
            }
            Turn::Answer(shard) => return self.begin_answer(shard, bytes_max, pod),
            Turn::Chunk => {
                self.chunks_left -= 1;
                // The snapshot for which the turn was queued may have ended since.
                if pod.sending.has_chunk(peer, pod.out.window(peer)?) {
                    pod.sending.send_chunk(now, peer, bytes_max, pod.shards, pod.out);
                }
            }
        }
        None
    }

    fn begin_answer(&mut self, shard: Shard, bytes_max: usize, pod: &mut Senders) -> Option<Message> {
        let window = pod.out.window(self.peer)?;
        let request = window.take_request(shard)?;
        self.answering = Some((request.bulk_request()?, window.position()));
        if let Some(group) = pod.shards.group_mut(shard) {
            group.replica_mut().limit_answers(bytes_max);
        } else if let Some(payment) = pod.shards.payment_of(Shard { module: Module::Payment, ..shard }) {
            payment.carts.step(|replica, _| replica.limit_answers(bytes_max));
        }
        Some(request)
    }

    fn end_answer(&mut self, now: Time, pod: &mut Senders) {
        let Some((request, before)) = self.answering.take() else { return };
        if let Some(window) = pod.out.window(self.peer).filter(|it| it.position() > before) {
            window.answered(request);
        }
        self.mark(now, true, pod);
    }

    fn mark(&self, now: Time, follows_turn: bool, pod: &mut Senders) {
        if let Some(marker) = pod.out.window(self.peer).and_then(|window| window.mark(now, follows_turn)) {
            pod.out.send_before_sync(self.peer, pod.detector.ping(marker));
        }
    }
}
