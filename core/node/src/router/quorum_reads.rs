//! Quorum reads: with [`Protocol::Quorum`], a read of an item or a user asks a majority of the replicas instead of the leader.
//!
//! The pod asks all replicas of the shard, including its own. Each answers from its applied state, and names the last unapplied
//! entry that may change the answer. [`judge_among`] decides whether the answers prove a current value. They do not while a write
//! is in progress, or if too few replicas answer. The pod then asks the leader, or the replicas again if there is no leader.
//!
//! The values of a lookup are large. So a pod with a replica of its own reads that one first, and if no write is in progress there,
//! asks the others only for their positions.

use super::ingress::{QuorumRead, ReplicaAnswer};
use super::{Router, RouterEnv};
use crate::config::Protocol;
use crate::io::Stage;
use crate::io::message::{CallId, CallKind, Message, Response, Shown};
use kassa_contract::request::Op;
use kassa_protocols::ids::{Member, Module, PodId, Shard};
use kassa_protocols::paxos::{ReadState, Verdict, judge_among};

impl Router {
    /// Starts or continues a quorum read for the call, if possible. Returns `false` if the call must go to the leader instead.
    pub(super) fn reads_by_quorum(&mut self, pod: &mut RouterEnv, id: CallId, shard: Shard) -> bool {
        let now = pod.now;
        let me = self.config.me;
        let out = &mut *pod.out;
        let protocol = if shard.module == Module::Stock { self.config.stock } else { self.config.payment };
        let Some(open_call) = self.ingress.calls.get_mut(&id) else { return false };
        if !open_call.allows_quorum_read || protocol != Protocol::Quorum {
            return false;
        }
        let CallKind::Op(operation) = &open_call.call.kind else { return false };
        if let Some(quorum_read) = &open_call.quorum_read
            && (now < quorum_read.until
                || self.routes.leader(shard).is_some_and(|leader| out.can_reach(leader)))
        {
            return now < quorum_read.until;
        }
        // This list may be outdated, which is safe: the verdict counts the members that the newest log names.
        let all = self.routes.replicas(shard);
        let replicas: Vec<PodId> = all.iter().copied().filter(|&pod| out.is_up(pod)).collect();
        if replicas.len() <= all.len() / 2 {
            return false;
        }
        out.mark(open_call.call.trace, Stage::SentToReplicas(shard));
        let op = &operation.request.op;
        let has_replica = replicas.contains(&me) && pod.shards.group(shard).is_some();
        // A repeat asks all replicas for their values, since the own one may be what has kept the read from ending.
        let awaits_own = has_replica && matches!(op, Op::Lookup(..)) && open_call.quorum_read.is_none();
        for &replica in replicas.iter().filter(|&&replica| replica == me || !awaits_own) {
            out.send_or_relay(replica, Message::Read { shard, id, op: op.clone() });
        }
        let until = now + self.config.timing.read_patience;
        let answers = Vec::with_capacity(replicas.len());
        open_call.quorum_read = Some(QuorumRead { until, replicas, awaits_own, answers });
        true
    }

    pub fn handle_read_answer(&mut self, pod: &mut RouterEnv, from: PodId, id: CallId, shown: Shown) {
        if from == self.config.me {
            self.ask_other_replicas(pod, id, shown.state);
        }
        self.gather(
            pod,
            id,
            ReplicaAnswer { from, position: (shown.by, shown.state), value: Some(shown.outcome) },
        );
    }

    pub fn handle_position(
        &mut self,
        pod: &mut RouterEnv,
        from: PodId,
        id: CallId,
        position: (Member, ReadState),
    ) {
        self.gather(pod, id, ReplicaAnswer { from, position, value: None });
    }

    /// Continues a read that has waited for this pod's `own` replica.
    fn ask_other_replicas(&mut self, pod: &mut RouterEnv, id: CallId, own: ReadState) {
        let Some(open_call) = self.ingress.calls.get_mut(&id) else { return };
        let CallKind::Op(operation) = &open_call.call.kind else { return };
        let Some(quorum_read) = &mut open_call.quorum_read else { return };
        if !std::mem::take(&mut quorum_read.awaits_own) {
            return;
        }
        for &replica in quorum_read.replicas.iter().filter(|&&replica| replica != self.config.me) {
            let shard = open_call.call.shard;
            let op = operation.request.op.clone();
            let question = if own.is_settled() {
                Message::ReadPosition { id, op }
            } else {
                Message::Read { shard, id, op }
            };
            pod.out.send_or_relay(replica, question);
        }
    }

    /// Adds a replica's answer, and ends the read if the answers prove a current value.
    ///
    /// An answer to an earlier attempt of this call counts too, since every attempt began after the client's request
    /// arrived. Answers to other calls never count: they may be older than a write that the client has seen.
    fn gather(&mut self, pod: &mut RouterEnv, id: CallId, answer: ReplicaAnswer) {
        let Some(open_call) = self.ingress.calls.get_mut(&id) else { return };
        let Some(QuorumRead { until, replicas, answers, .. }) = &mut open_call.quorum_read else { return };
        let now = pod.now;
        let from = answer.from;
        answers.retain(|earlier| earlier.from != from);
        answers.push(answer);
        let positions: Vec<_> = answers.iter().map(|answer| answer.position).collect();
        match judge_among(&positions, |index| answers[index].value.is_some()) {
            Verdict::Return(index) => {
                let response =
                    Response::Outcome(answers[index].value.take().expect("the verdict names a value"));
                self.reads_settled += 1;
                pod.out.mark(open_call.call.trace, Stage::AnsweredBy(from));
                self.advance(pod, |ingress, locator| ingress.handle_response(now, id, response, locator));
            }
            Verdict::Wait => {
                let all_have_answered = answers.len() == replicas.len();
                if all_have_answered && now < *until && self.routes.leader(open_call.call.shard).is_some() {
                    // All replicas have answered without proving a value, so the leader is asked at once.
                    *until = now;
                    self.send_call(pod, id);
                }
            }
        }
    }
}
