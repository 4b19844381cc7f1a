//! Carries out the effects of a round: its messages, its replies and its write to the disk.

use super::{EventLoop, hit_if};
use crate::clock::span;
use crate::failpoint;
use crate::metrics::Board;
use kassa_contract::request::{Answer, Outcome};
use kassa_node::{ClientId, Message, Reply, Round};
use kassa_protocols::ids::PodId;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::{mpsc, oneshot};

impl EventLoop {
    /// **Persist before send**: the only place where a round's messages and replies leave the pod.
    ///
    /// The `early` messages and the replies leave before the round's disk write, since they do not depend on it. The `late`
    /// messages leave only once that write is durable.
    pub(super) fn carry_out(&mut self, round: Round) {
        let Round { early, commit, late, replies, reads } = round;
        reads.into_iter().for_each(|read| self.reader.read(read));
        let (leaves_early, leaves_late) = (self.leaves(&early), self.leaves(&late));
        hit_if(leaves_early, "early.before");
        self.send(early, "early.between");
        hit_if(leaves_early, "early.after");
        let answers = !replies.is_empty();
        hit_if(answers, "replies.before");
        self.reply(replies);
        hit_if(answers, "replies.after");
        let copied =
            failpoint::ENABLED && late.iter().flat_map(|(_, messages)| messages).any(acknowledges_chunk);
        hit_if(copied, "copy.before-switch");
        if let Some(commit) = commit
            && let Err(error) = self.writer.persist(commit)
        {
            self.fail(&error.to_string());
        }
        hit_if(copied, "copy.after-switch");
        hit_if(leaves_late, "late.before");
        self.send(late, "late.between");
        hit_if(leaves_late, "late.after");
    }

    /// Whether sending these frames passes a failpoint, at which a test can crash the process. That needs a build with
    /// failpoints, and a frame for another pod.
    fn leaves(&self, frames: &[(PodId, Vec<Message>)]) -> bool {
        failpoint::ENABLED && frames.iter().any(|(to, _)| *to != self.me)
    }

    fn send(&mut self, frames: Vec<(PodId, Vec<Message>)>, between: &str) {
        let mut sent = false;
        for (to, messages) in frames {
            if to == self.me {
                self.own_frames.push_back(messages);
            } else {
                hit_if(sent, between);
                self.links.send(to, &messages);
                sent = true;
            }
        }
    }

    fn reply(&mut self, replies: Vec<(ClientId, Reply)>) {
        let with_sender = |(client, reply)| Some((self.clients.remove(&client)?, reply));
        let batch: Replies = replies.into_iter().filter_map(with_sender).collect();
        if !batch.is_empty() {
            // An error means that the runtime is shutting down, and its clients with it.
            let _ = self.replies.send((Instant::now(), batch));
        }
    }
}

pub(super) type Replies = Vec<(oneshot::Sender<Reply>, Reply)>;

/// Passes each round's replies to their clients. This runs as a tokio task, so that the event loop wakes another thread only once
/// per round, and not once per client.
pub(super) async fn deliver_replies(
    mut batches: mpsc::UnboundedReceiver<(Instant, Replies)>,
    board: Arc<Board>,
) {
    while let Some((known, batch)) = batches.recv().await {
        let is_checkout =
            |(_, reply): &&(_, Reply)| matches!(reply.outcome, Outcome::Done(Answer::CheckedOut { .. }));
        for _ in batch.iter().filter(is_checkout) {
            board.answers.lock().record(span(known.elapsed()));
        }
        for (client, reply) in batch {
            // An error means that the client went away.
            let _ = client.send(reply);
        }
    }
}

/// Whether the message acknowledges a chunk of a snapshot. The round that acknowledges the last chunk installs the snapshot.
const fn acknowledges_chunk(message: &Message) -> bool {
    matches!(message, Message::Copied { next: Some(_), .. })
}
