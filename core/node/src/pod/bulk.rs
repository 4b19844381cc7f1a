//! Gives the turns that wait in each link's [window](crate::io::window) to the parts of the pod that have the data.

use super::Node;
use crate::io::message::Message;
use crate::io::window::Turn;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::time::Time;
use smallvec::SmallVec;

impl Node {
    /// Sends each peer the data that has waited for room, as far as its link has room now. Called at the end of a round.
    pub(super) fn send_bulk(&mut self, now: Time) {
        let peers: SmallVec<PodId, 8> = self.out.windows().keys().copied().collect();
        for peer in peers {
            // Reading a chunk blocks the event loop, so a round reads only a few.
            let mut chunks_left = self.config.limits.copy_window;
            while let Some(window) = self.out.window(peer) {
                if chunks_left > 0 && self.sending.has_chunk(peer, window) {
                    window.wait(Turn::Chunk);
                }
                let bytes_max = window.turn_bytes().min(self.config.limits.copy_part_bytes);
                let Some(turn) = window.next_turn() else { break };
                chunks_left -= u32::from(turn == Turn::Chunk);
                self.take_turn(now, peer, turn, bytes_max);
                self.mark(now, peer, true);
            }
            self.mark(now, peer, false);
            self.out.window(peer).into_iter().for_each(|window| window.end_round());
        }
    }

    fn take_turn(&mut self, now: Time, peer: PodId, turn: Turn, bytes_max: usize) {
        match turn {
            Turn::Proposals(shard) | Turn::Entries(shard) => {
                if let Some(group) = self.shards.group_mut(shard) {
                    group.take_turn(now, peer, bytes_max, &mut self.out);
                }
            }
            Turn::Edits(shard) => {
                if let Some(payment) = self.shards.payment_of(shard) {
                    payment.carts.step(|replica, store| replica.send_batch(now, peer, bytes_max, store));
                    payment.pass_on(&mut self.out);
                }
            }
            Turn::Answer(shard) => self.answer_request(now, peer, shard, bytes_max),
            // The snapshot for which the turn was queued may have ended since.
            Turn::Chunk if self.out.window(peer).is_some_and(|it| self.sending.has_chunk(peer, it)) => {
                self.sending.send_chunk(now, peer, bytes_max, &mut self.shards, &mut self.out);
            }
            Turn::Chunk => {}
        }
    }

    /// Keeps a request for bulk data until the link has room for the answer. Returns any other message.
    pub(super) fn hold_bulk_request(&mut self, from: PodId, message: Message) -> Option<Message> {
        let Some(request) = message.bulk_request() else { return Some(message) };
        self.out.window(from)?.hold_request(request, message);
        None
    }

    fn answer_request(&mut self, now: Time, peer: PodId, shard: Shard, bytes_max: usize) {
        let Some(window) = self.out.window(peer) else { return };
        let Some(message) = window.take_request(shard) else { return };
        let (request, before) = (message.bulk_request(), window.position());
        if let Some(group) = self.shards.group_mut(shard) {
            group.replica_mut().limit_answers(bytes_max);
        } else if let Some(payment) = self.shards.payment_of(Shard { module: Module::Payment, ..shard }) {
            payment.carts.step(|replica, _| replica.limit_answers(bytes_max));
        }
        self.handle_message(now, peer, message);
        self.run_to_rest(now);
        if let Some((window, request)) =
            self.out.window(peer).filter(|it| it.position() > before).zip(request)
        {
            window.answered(request);
        }
    }

    fn mark(&mut self, now: Time, peer: PodId, follows_turn: bool) {
        if let Some(marker) = self.out.window(peer).and_then(|window| window.mark(now, follows_turn)) {
            self.out.send_before_sync(peer, self.detector.ping(marker));
        }
    }
}
