//! Carries out the effects of a round: its messages, its replies and its write to the disk.

use super::{EventLoop, hit_if};
use crate::clock::span;
use crate::failpoint;
use crate::metrics::Board;
use kassa_contract::request::{Answer, Outcome};
use kassa_node::{Bundles, ClientId, Commit, Message, Reply, Round};
use kassa_protocols::time::Time;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::{mpsc, oneshot};

impl EventLoop {
    /// Sends the round's replies and its `early` messages, none of which have to wait for this pod's disk.
    ///
    /// Then writes the round's changes (`commit`). The node holds all other messages back until [`Self::send_released`].
    pub(super) fn carry_out(&mut self, now: Time, round: Round) {
        let Round { early, commit, replies, reads, .. } = round;
        reads.into_iter().for_each(|read| self.reader.read(read));
        let leaves_early = self.leaves(&early);
        hit_if(leaves_early, "early.before");
        self.send(early, "early.between");
        hit_if(leaves_early, "early.after");
        let answers = !replies.is_empty();
        hit_if(answers, "replies.before");
        self.reply(replies);
        hit_if(answers, "replies.after");
        if self.writer.is_logging() {
            // The background sync of an earlier round may have finished by now. Send the messages that were held back for that
            // sync, so that they do not also wait for this round's write.
            self.send_released();
        }
        let copied = failpoint::ENABLED && self.node.held_messages().any(acknowledges_chunk);
        hit_if(copied, "copy.before-switch");
        let waits = !self.writer.is_worth_overlapping(commit.as_ref()) || self.node.must_wait_for_disk(now);
        self.write(commit, waits);
        hit_if(copied, "copy.after-switch");
        self.send_released();
    }

    /// Starts writing a round's changes (`commit`) to the disk. If `waits` is true, returns only when this commit and all earlier
    /// ones are written.
    pub(super) fn write(&mut self, commit: Option<Commit>, waits: bool) {
        let written = match (commit, waits) {
            (Some(commit), true) => self.handle.readiness().wait_for_disk(|| self.writer.persist(commit)),
            (None, true) => self.handle.readiness().wait_for_disk(|| self.writer.wait_for_log()),
            (Some(commit), false) => return self.writer.begin(commit),
            (None, false) => return,
        };
        written.unwrap_or_else(|error| self.fail(&error.to_string()));
    }

    /// Tells the node how far the log is written, and sends the messages that were waiting for those writes.
    pub(super) fn send_released(&mut self) {
        let written = self.writer.poll_log().unwrap_or_else(|error| self.fail(&error.to_string()));
        let late = self.node.release(self.clock.now(), written);
        let leaves_late = self.leaves(&late);
        hit_if(leaves_late, "late.before");
        self.send(late, "late.between");
        hit_if(leaves_late, "late.after");
    }

    /// Whether any of `bundles` goes to another pod. The result only decides whether a test may crash the process around the send,
    /// so it is always `false` in a build without such crash sites (failpoints).
    fn leaves(&self, bundles: &Bundles) -> bool {
        failpoint::ENABLED && bundles.iter().any(|(to, _)| *to != self.me)
    }

    fn send(&mut self, bundles: Bundles, between: &str) {
        let mut sent = false;
        for (to, messages) in bundles {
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
