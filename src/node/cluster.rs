//! The cluster group on this pod: batches are logged here first, and every shard's leader follows.

use super::admission::{Admission, Verdict};
use super::group::{Group, Output};
use super::message::{Call, CallId, CallKind, Message, Response, Stamp};
use crate::modules::batch::Load;
use crate::modules::cluster::{self, Cluster, Command};
use kassa_contract::request::{NotForgotten, NotReplaced, Op, Outcome, Refusal, Request};
use kassa_protocols::ids::{Module, OpId, PodId};

/// Who waits for the outcome of a command.
#[derive(Clone, Debug)]
pub enum Waiter {
    /// With the key of a client's request.
    Requester {
        from: PodId,
        id: CallId,
        key: Option<OpId>,
    },
    /// An earlier attempt of the request was refused so. It is once this pod is known to lead yet.
    Then {
        from: PodId,
        id: CallId,
        refusal: Refusal,
    },
    OrderBatch {
        from: PodId,
        id: CallId,
        index: u64,
    },
}

pub struct ClusterShard {
    pub group: Group<Cluster, Waiter>,
    admission: Admission,
}

impl ClusterShard {
    pub fn new(group: Group<Cluster, Waiter>) -> Self {
        Self { group, admission: Admission::default() }
    }

    #[must_use]
    pub fn stamp(&self) -> Stamp {
        self.admission.stamp(self.group.time())
    }

    pub fn asked(&mut self, from: PodId, call: Call, is_up: impl Fn(PodId) -> bool) {
        let id = call.id;
        let request = match call.kind {
            CallKind::Op(operation) => operation.request,
            CallKind::Cluster(command) => {
                return self.submit(command, Waiter::Requester { from, id, key: None });
            }
            CallKind::OrderBatch(index) => {
                return self.read(Waiter::OrderBatch { from, id, index });
            }
            CallKind::OfOrder { .. } | CallKind::Owner { .. } | CallKind::Anywhere(_) | CallKind::Log(_) => {
                return;
            }
        };
        let key = request.key;
        let Some(command) = command(&request) else { return };
        let waiter = Waiter::Requester { from, id, key: Some(key) };
        if !self.group.is_leading() {
            return self.elsewhere(waiter);
        }
        match self.admission.judge(call.stamp, &request, self.group.time(), (from, id)) {
            Verdict::Repeated => {}
            Verdict::Pending => self.respond(from, id, Response::AskAgain(None)),
            Verdict::Admitted => match self.refusal(&command, is_up) {
                Some(refusal) => self.refuse(from, id, key, refusal),
                None => self.submit(command, waiter),
            },
            Verdict::Refused(refusal) => self.read(Waiter::Then { from, id, refusal }),
            Verdict::Stale => self.respond(from, id, Response::Stale),
            Verdict::Unknown => self.respond(from, id, Response::Outcome(Outcome::Unknown)),
        }
    }

    /// Why a pod may not be given up, or its disk: it is there.
    fn refusal(&self, command: &Command, is_up: impl Fn(PodId) -> bool) -> Option<Refusal> {
        let Cluster { disks, plan, .. } = &self.group.machine;
        if let Command::Replace { pod, new, .. } = *command {
            let is_done = disks.replaced().get(&pod).is_some_and(|done| done.replacement.disk == new);
            (is_up(pod) && !is_done).then_some(Refusal::NotReplaced(NotReplaced::IsUp(pod)))
        } else if let Command::Forget { pod, .. } = *command {
            (is_up(pod) && !plan.is_wanted(pod)).then_some(Refusal::NotForgotten(NotForgotten::IsUp(pod)))
        } else {
            None
        }
    }

    fn refuse(&mut self, to: PodId, id: CallId, key: OpId, refusal: Refusal) {
        self.admission.refuse(key, &refusal);
        self.respond(to, id, Response::Outcome(Outcome::Refused(refusal)));
    }

    fn submit(&mut self, command: Command, waiter: Waiter) {
        self.group.submit(command, waiter).unwrap_or_else(|waiter| self.elsewhere(waiter));
    }

    fn read(&mut self, waiter: Waiter) {
        self.group.read(Command::Nothing, waiter).unwrap_or_else(|waiter| self.elsewhere(waiter));
    }

    fn elsewhere(&mut self, waiter: Waiter) {
        if let Waiter::Requester { key: Some(key), .. } = waiter {
            self.admission.answered(key);
        }
        let (Waiter::Requester { from, id, .. }
        | Waiter::Then { from, id, .. }
        | Waiter::OrderBatch { from, id, .. }) = waiter;
        let leader = self.group.leader().filter(|_| !self.group.is_leading());
        self.respond(from, id, Response::AskAgain(leader));
    }

    fn respond(&mut self, to: PodId, id: CallId, response: Response) {
        self.group.out.post(to, Message::Response { id, stamp: self.stamp(), response });
    }

    /// Passes on what the group has to say. Gives the copies that peers need.
    pub fn poll(&mut self) -> Vec<PodId> {
        let mut copies = Vec::new();
        while let Some(output) = self.group.poll() {
            match output {
                Output::Outcome(Waiter::Requester { from, id, key }, outcome) => {
                    if let (Some(key), cluster::Outcome::Refused(refusal)) = (key, &outcome) {
                        self.admission.refuse(key, refusal);
                    } else if let Some(key) = key {
                        self.admission.answered(key);
                    }
                    let response = match outcome {
                        cluster::Outcome::Logged(batch) => Response::Batch(batch),
                        cluster::Outcome::Done(answer) => Response::Outcome(Outcome::Done(answer)),
                        cluster::Outcome::Refused(refusal) => Response::Outcome(Outcome::Refused(refusal)),
                        cluster::Outcome::Acknowledged => Response::Done,
                    };
                    self.respond(from, id, response);
                }
                Output::Outcome(Waiter::Then { from, id, refusal }, _) => {
                    self.respond(from, id, Response::Outcome(Outcome::Refused(refusal)));
                }
                Output::Outcome(Waiter::OrderBatch { from, id, index }, _) => {
                    let batch = self.group.machine.order_batch(index).cloned();
                    self.respond(from, id, batch.map_or(Response::NoBatch, Response::Batch));
                }
                Output::Leading(ballot) => {
                    self.group.out.counts.elected(Module::Cluster);
                    self.admission.lead(ballot);
                }
                Output::Deposed(waiters) => {
                    for waiter in waiters {
                        self.elsewhere(waiter);
                    }
                }
                Output::Stalled => {
                    self.group.withdraw(|_| true).into_iter().for_each(|it| self.elsewhere(it))
                }
                Output::Copy(peer) => copies.push(peer),
            }
        }
        copies
    }
}

/// What a client's request comes to here.
fn command(request: &Request) -> Option<Command> {
    let key = request.key;
    if let Op::Replace { pod, old, new } = request.op {
        Some(Command::Replace { pod, old, new })
    } else if let Op::Scale(scale) = request.op {
        Some(Command::Scale { key, scale })
    } else if let Op::Forget(pod) = request.op {
        Some(Command::Forget { key, pod })
    } else {
        Load::of(&request.op).map(|load| Command::Load { key, load })
    }
}
