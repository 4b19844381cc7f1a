//! Turns the events of the inbox into inputs of the node.

use super::{EventLoop, hit_if};
use crate::failpoint::hit;
use crate::handle::{Event, Inspection};
use kassa_contract::request::{Answer, Outcome, Refusal, Request};
use kassa_fabric::Admitted;
use kassa_node::{Input, Message, Replace};
use kassa_protocols::ids::OpId;
use kassa_protocols::time::Time;
use std::time::Instant;

impl EventLoop {
    /// Passes a round's inputs to the node. Returns `false` if the event loop has been told to stop.
    pub(super) fn handle_events(&mut self, now: Time, events: impl Iterator<Item = Event>) -> bool {
        // Tell the node about disconnected clients first, so that the other inputs do not make it retry those clients' requests.
        for client in self.handle.take_gone() {
            if self.clients.remove(&client).is_some() {
                self.node.step(now, Input::Gone { client });
            }
        }
        while let Some(messages) = self.own_frames.pop_front() {
            self.step(now, Input::Frame { from: self.me, messages });
        }
        for event in events {
            let input = match event {
                Event::Ask { client, request, deadline, reply } => {
                    // The client disconnected while its request was queued.
                    if reply.is_closed() {
                        continue;
                    }
                    self.clients.insert(client, reply);
                    Input::Request { client, request, deadline }
                }
                Event::Fabric(event) => match self.admit(event) {
                    Some(input) => input,
                    None => continue,
                },
                Event::Replace { pod, client, deadline, reply } => {
                    let waiting = self.links.waiting().get(&pod).map(|(disk, _)| *disk);
                    match self.node.replace(pod, waiting) {
                        Ok(Replace::Ask(op)) => {
                            self.clients.insert(client, reply);
                            // Any idempotency key will do: the command names the old and the new disk, so a repeat has no further
                            // effect.
                            let request = Request::new(op, OpId(u128::from(client.0)));
                            Input::Request { client, request, deadline }
                        }
                        Ok(Replace::Done(replacement)) => {
                            let _ = reply.send(Outcome::Done(Answer::Replaced(replacement)).into());
                            continue;
                        }
                        Err(why) => {
                            let _ = reply.send(Outcome::Refused(Refusal::NotReplaced(why)).into());
                            continue;
                        }
                    }
                }
                Event::HandOver { done } => {
                    self.leaving = Some((now + self.node.hand_over_within(), done));
                    Input::HandOver
                }
                Event::Read(input) => input,
                Event::Drain(drained) => Input::Drain(drained),
                Event::Mark { level, reply } => {
                    self.mark(level);
                    let _ = reply.send(self.identity.disk);
                    continue;
                }
                Event::Raise { level, marked, reply } => {
                    hit_if(self.node.level() >= level, "upgrade.raised");
                    let _ = reply.send(self.node.level());
                    Input::Raise { level, marked }
                }
                Event::Inspect(Inspection(inspect)) => {
                    inspect(&mut self.node, now);
                    continue;
                }
                Event::Mail { to, body } => {
                    self.links.send(to, &[Message::Operator(body)]);
                    continue;
                }
                Event::Stop => return false,
            };
            self.step(now, input);
        }
        true
    }

    /// Turns an event of the links into an input, unless the event does not concern the node.
    fn admit(&mut self, event: kassa_fabric::Event<Message>) -> Option<Input> {
        match self.links.admit(event)? {
            Admitted::Frame { from, messages } => {
                match &messages[..] {
                    [Message::Operator(body)] => self.handle.board().deliver_mail(from, body.clone()),
                    [Message::Failed(why)] => drop(self.failures.insert(from, (Instant::now(), why.clone()))),
                    [Message::SecondCluster(by)] => self.fail_probation(*by),
                    _ => return Some(Input::Frame { from, messages }),
                }
                None
            }
            Admitted::Link { peer, up } => {
                if up {
                    hit("link.up");
                    self.tell_of_failed_probation(peer);
                } else {
                    // Tell the links how far each pod is known to have synced its log. If the peer reconnects, the handshake uses
                    // that to check that its disk has lost nothing that it acknowledged.
                    self.links.remember(self.node.timelines().clone());
                }
                Some(Input::Link { peer, up })
            }
            // A handshake has shown that this process must stop, for example because its disk was replaced. Stop at once, or
            // peers could mistake its messages for those of the process that rightly has this pod's number.
            Admitted::Refused(ended) => self.end(&ended.why, ended.known),
        }
    }
}
