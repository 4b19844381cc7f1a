//! Reads of items and users that ask a majority of the replicas instead of the leader: where a module is on
//! [`Protocol::Quorum`].
//!
//! The pod asks all replicas of the shard, itself included if it is one. Each answers with what it has applied, and
//! says up to where its log may change that; `paxos::judge` says when the answers settle it. If they do not, since a
//! change is on its way or too few replicas answer, the leader is asked as for everything else: it answers as soon
//! as the change is applied. Without a leader the replicas are asked again.

use super::config::Protocol;
use super::group::Group;
use super::ingress::{Gathering, Ingress};
use super::message::{CallId, CallKind, Message, Operation, Response, Shown};
use super::pod::Node;
use super::trail::Stage;
use crate::modules::machine::Readable;
use kassa_contract::request::Op;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::paxos::{Verdict, judge};
use kassa_protocols::time::Time;
use std::collections::BTreeMap;

impl Ingress {
    /// What a call asks for, if that is a single item or user.
    fn single_read(&self, id: CallId) -> Option<&Op> {
        let CallKind::Op(Operation { request, .. }) = &self.asked.get(&id)?.call.kind else { return None };
        matches!(request.op, Op::FindItem(_) | Op::FindUser(_)).then_some(&request.op)
    }
}

impl Node {
    /// Whether the call is a read whose replicas are still to be heard; asks them if it is time.
    pub(super) fn reads_by_quorum(&mut self, now: Time, id: CallId, shard: Shard) -> bool {
        let protocol = if shard.module == Module::Stock { self.config.stock } else { self.config.payment };
        if protocol != Protocol::Quorum {
            return false;
        }
        let Some(op) = self.ingress.single_read(id).cloned() else { return false };
        if let Some(gathering) = self.ingress.asked.get(&id).and_then(|asked| asked.gathering.as_ref()) {
            let led = self.routes.leader(shard).is_some_and(|leader| self.out.can_reach(leader));
            if now < gathering.until || led {
                return now < gathering.until;
            }
        }
        let replicas = self.routes.replicas(shard);
        let near: Vec<PodId> = replicas.iter().copied().filter(|&pod| self.out.is_up(pod)).collect();
        if near.len() <= replicas.len() / 2 {
            return false;
        }
        let (until, asked) = (now + self.config.timing.read_patience, near.len());
        if let Some(call) = self.ingress.asked.get_mut(&id) {
            self.out.mark(call.call.trace, Stage::SentToReplicas(shard));
            call.gathering = Some(Gathering { until, asked, answers: BTreeMap::new() });
        }
        for pod in near {
            self.out.post(pod, Message::Read { shard, id, op: op.clone() });
        }
        true
    }

    /// A pod asks for an item or a user as this replica knows it.
    pub(super) fn read(&mut self, from: PodId, shard: Shard, id: CallId, op: &Op) {
        let shown = match shard.module {
            Module::Stock => self.stock.get_mut(&shard.no).and_then(|stock| stock.group.show(op)),
            Module::Payment => self.payment.get_mut(&shard.no).and_then(|payment| payment.group.show(op)),
            Module::Order | Module::Cluster => None,
        };
        if let Some(shown) = shown {
            self.out.post(from, Message::ReadAnswer { id, shown: Box::new(shown) });
        }
    }

    /// A replica has answered.
    pub(super) fn read_answer(&mut self, now: Time, from: PodId, id: CallId, shown: Shown) {
        let Some(shard) = self.ingress.shard_of(id) else { return };
        let Some(asked) = self.ingress.asked.get_mut(&id) else { return };
        let Some(gathering) = &mut asked.gathering else { return };
        gathering.answers.insert(from, shown);
        let states = gathering.answers.values().map(|shown| (shown.by, shown.state));
        match judge(&states.collect::<Vec<_>>()) {
            Verdict::Return(answer) => {
                let Some(shown) = gathering.answers.values().nth(answer) else { return };
                let response = Response::Outcome(shown.outcome.clone());
                self.reads_settled += 1;
                self.out.mark(asked.call.trace, Stage::AnsweredBy(from));
                let actions = self.with_map(|ingress, map| ingress.told(now, id, response, map));
                self.act(now, actions);
            }
            Verdict::Wait => {
                let all_have_answered = gathering.answers.len() == gathering.asked;
                if all_have_answered && now < gathering.until && self.routes.leader(shard).is_some() {
                    gathering.until = now;
                    self.send_calls(now, [id]);
                }
            }
        }
    }
}

impl<M: Readable, T> Group<M, T> {
    /// What is asked for as this replica has applied it.
    fn show(&mut self, op: &Op) -> Option<Shown> {
        let read = M::read_of(op)?;
        self.tail.follow(&self.replica);
        let state = self.replica.read_state(self.tail.last_change(&self.machine, &read));
        Some(Shown { by: self.replica.member(), state, outcome: M::answer(self.execute(&read)) })
    }
}
