//! This pod's replica of the cluster group. A batch of test data is logged in this group first, and then in the shards that it
//! fills.

use crate::group::{Output, Replicated, Requester, Service, Waiter};
use crate::io::message::{Call, CallKind, Operation, Response};
use kassa_contract::request::{NotForgotten, NotReplaced, Outcome, Refusal};
use kassa_protocols::ids::PodId;
use kassa_shop::cluster::{Cluster, Command};
use kassa_shop::operations::Typed;

/// What waits for the outcome of a command, or for a read-index round.
pub enum ClusterWait {
    /// A call that asks for the newest batch of test data that contains the cart with this index.
    OrderBatch(Requester, u64),
    /// Nothing waits for the outcome. If the command has no effect, the pod submits it again later.
    Unattended,
}

pub struct ClusterShard {
    pub service: Service<Cluster, ClusterWait>,
}

impl ClusterShard {
    /// Serves a call to the cluster group, or redirects it if this pod does not lead. `shards` is the number of shards of each
    /// module.
    pub fn handle_call(
        &mut self,
        requester: Requester,
        call: Call,
        shards: u16,
        is_up: impl Fn(PodId) -> bool,
    ) {
        if !self.service.is_leading() {
            return self.service.ask_again(requester);
        }
        if let CallKind::Cluster(command) = call.kind {
            self.service.submit(command, Waiter::Requester(requester));
        } else if let CallKind::OrderBatch(index) = call.kind {
            self.service.read(None, Waiter::Module(ClusterWait::OrderBatch(requester, index)));
        } else if let CallKind::Op(Operation { request, .. }) = call.kind
            && let Typed::Cluster(command) = Typed::of(&request.op, request.key, shards)
            && let Some(requester) = self.service.admit(requester, call.stamp, &request)
        {
            match self.refusal(&command, is_up) {
                Some(refusal) => self.service.reply(requester, Outcome::Refused(refusal)),
                None => drop(self.service.submit(command, Waiter::Requester(requester))),
            }
        }
    }

    /// Refuses an operator's command that treats a pod as lost (`Forget` or `Replace`) while that pod is connected. Each replica
    /// sees different links, so the leader checks this before it logs the command.
    fn refusal(&self, command: &Command, is_up: impl Fn(PodId) -> bool) -> Option<Refusal> {
        let Cluster { disks, plan, .. } = self.service.machine();
        if let Command::Replace { pod, new, .. } = *command {
            let is_done = disks.replaced().get(&pod).is_some_and(|done| done.replacement.disk == new);
            (is_up(pod) && !is_done).then_some(Refusal::NotReplaced(NotReplaced::IsUp(pod)))
        } else if let Command::Forget { pod, .. } = *command {
            let why = if is_up(pod) { Some(NotForgotten::IsUp(pod)) } else { self.needs_vote(pod) };
            why.filter(|_| !plan.is_wanted(pod)).map(Refusal::NotForgotten)
        } else {
            None
        }
    }

    /// With zones, a leaving pod may be one of only three voters. The cluster group then counts as a shard that has yet to move.
    fn needs_vote(&self, pod: PodId) -> Option<NotForgotten> {
        let plan = &self.service.machine().plan;
        let votes = self.service.group().replica().members().has_pod(pod);
        let shards = 1 + plan.shards().values().filter(|holding| holding.wanted.contains(&pod)).count();
        (votes && plan.has_zones()).then_some(NotForgotten::IsNeeded { pod, shards })
    }

    pub fn poll(&mut self) {
        while let Some(output) = self.service.poll() {
            match output {
                Output::Outcome(ClusterWait::OrderBatch(requester, index), _) => {
                    let batch = self.service.machine().order_batch(index).cloned();
                    self.service.respond(requester, batch.map_or(Response::NoBatch, Response::Batch));
                }
                Output::Abandoned(ClusterWait::OrderBatch(requester, _)) => self.service.ask_again(requester),
                Output::Stalled => self.service.withdraw(|_| true),
                Output::Outcome(..) | Output::Abandoned(_) | Output::Withdrawn(_) => {}
                Output::Leading(_) | Output::Deposed => {}
            }
        }
    }
}
