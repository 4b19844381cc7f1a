//! Calls between pods: how a pod answers those of others, and how its own find a leader.

use super::cluster::ClusterShard;
use super::ingress::{Action, Ingress, Map};
use super::message::{Call, CallId, Message, Response, Stamp};
use super::payment::PaymentShard;
use super::pod::Node;
use super::stock::StockShard;
use super::trail::Stage;
use kassa_protocols::breaks;
use kassa_protocols::ids::{Module, PodId, Shard, ShardNo};
use kassa_protocols::time::{Span, Time};

/// How long what was heard of a shard stamps calls. Keys are kept for longer by far, so that no stamp is
/// ever from before the oldest of them but that of a call that was long on its way.
const HEARD_FOR: Span = Span::from_millis(60_000);
/// How many times longer an order's operation waits for a leader that can be reached.
const PATIENCE_WITH_THE_SLOW: u64 = 3;

impl Node {
    pub(super) fn doubt(
        &mut self,
        from: PodId,
        payment: ShardNo,
        stock: ShardNo,
        txns: Vec<kassa_protocols::ids::TxnId>,
        asked_by: PodId,
    ) {
        let Some(shard) = self.payment.get_mut(&payment) else { return };
        if shard.is_serving() {
            shard.doubt(asked_by, stock, txns);
        } else if from == asked_by
            && let Some(leader) =
                shard.group.leader().filter(|&leader| leader != self.config.me && leader != from)
        {
            // Passed on, one hop: the requester may not reach the leader.
            self.out.send_early(leader, Message::Doubt { payment, stock, txns, asked_by });
        }
    }

    pub(super) fn asked(&mut self, now: Time, from: PodId, call: Call) {
        let no = call.shard.no;
        if from != self.config.me {
            self.out.mark(call.trace, Stage::CalledBy(from));
        }
        match call.shard.module {
            Module::Cluster => self.cluster.asked(from, call, |pod| self.out.is_up(pod)),
            Module::Stock => match self.stock.get_mut(&no) {
                Some(stock) => stock.asked(from, call),
                None => self.not_here(from, &call),
            },
            Module::Payment | Module::Order => match self.payment.get_mut(&no) {
                Some(payment) => {
                    let (id, newest_edit) = (call.id, payment.orders.newest_edit());
                    payment.asked(now, from, call);
                    if from == self.config.me && payment.orders.newest_edit() != newest_edit {
                        self.ingress.edited(id);
                    }
                }
                None => self.not_here(from, &call),
            },
        }
    }

    /// A call of this pod is answered.
    pub(super) fn told(&mut self, now: Time, from: PodId, id: CallId, stamp: Stamp, response: Response) {
        let Some(&Call { shard, trace, .. }) = self.ingress.asked.get(&id).map(|asked| &asked.call) else {
            return;
        };
        let is_put_off = matches!(response, Response::AskAgain(_) | Response::Stale);
        self.out.mark(trace, if is_put_off { Stage::PutOffBy(from) } else { Stage::AnsweredBy(from) });
        self.heard.insert(shard, (stamp, now));
        if let Response::AskAgain(leader) = response {
            self.routes.redirect(now, shard, from, leader);
        }
        let actions = self.with_map(|ingress, map| ingress.told(now, id, response, map));
        self.act(now, actions);
    }

    pub(super) fn not_here(&mut self, from: PodId, call: &Call) {
        let leader = self.routes.leader(call.shard);
        let response = Response::AskAgain(leader);
        self.out.post(from, Message::Response { id: call.id, stamp: Stamp::default(), response });
    }

    pub(super) fn coordinates_not(&mut self, to: PodId, shard: ShardNo, payment: ShardNo) {
        let leader = self.routes.leader(Shard { module: Module::Stock, no: shard });
        self.out.post(to, Message::NotCoordinator { shard, payment, leader });
    }

    /// The pod `from` does not serve a stock shard that a payment shard here has asked it for.
    pub(super) fn not_coordinated(
        &mut self,
        now: Time,
        from: PodId,
        shard: ShardNo,
        payment: ShardNo,
        leader: Option<PodId>,
    ) {
        self.routes.redirect(now, Shard { module: Module::Stock, no: shard }, from, leader);
        // Another pod's name is followed at once, as a change of leader.
        if leader.is_none_or(|leader| leader == from)
            && let Some(payment) = self.payment.get_mut(&payment)
        {
            payment.outgoing.not_serving(now, shard);
        }
    }

    /// If this pod leads the shard, it tells those `peers` that may have no replica. Else they might wait for a dead pod.
    pub(super) fn announce(&mut self, shard: Shard, peers: &[PodId]) {
        let Some(group) = self.group(shard).filter(|_| shard != Shard::CLUSTER) else { return };
        if group.replica().leader() != Some(self.config.me) || breaks::is("leader-not-announced") {
            return;
        }
        let members = group.replica().members().iter().map(|member| member.pod);
        let staying: Vec<PodId> = members.filter(|pod| group.holding().wanted.contains(pod)).collect();
        for &peer in peers.iter().filter(|peer| !staying.contains(peer)) {
            self.out.post(peer, Message::Leads(shard));
        }
    }

    pub(super) fn with_map<R>(&mut self, f: impl FnOnce(&mut Ingress, &Map<'_>) -> R) -> R {
        let cluster = &self.cluster;
        let order_batch = |index: u64| cluster.group.machine.order_batch(index).cloned();
        let map = Map { shards: self.config.shards, order_batch: &order_batch };
        f(&mut self.ingress, &map)
    }

    pub(super) fn act(&mut self, now: Time, actions: Vec<Action>) {
        for action in actions {
            match action {
                Action::Send(id) => self.send_calls(now, [id]),
                Action::Reply(client, reply) => self.out.reply(client, reply),
            }
        }
    }

    /// Repeats the calls that `peer` has not answered.
    pub(super) fn call_again(&mut self, now: Time, peer: PodId) {
        let lost = self.ingress.due(now, Span(u64::MAX), |_, to| to == Some(peer));
        self.send_calls(now, lost);
    }

    /// Sends calls to the leaders of their shards. Without an answer they are sent again, and to other pods.
    pub(super) fn send_calls(&mut self, now: Time, ids: impl IntoIterator<Item = CallId>) {
        for id in ids {
            let Some(shard) = self.ingress.shard_of(id) else { continue };
            if self.reads_by_quorum(now, id, shard) {
                continue;
            }
            self.ingress.stamp(now, id, self.stamp(now, shard));
            let (attempts, waited) = self.ingress.attempts(now, id);
            let guess = || self.routes.guess(shard, attempts, |pod| self.out.is_up(pod));
            let mut to = self.routes.leader(shard);
            // A leader that seems to be there is slow rather than out of reach.
            let slow = to.is_some_and(|leader| self.out.is_up(leader));
            let patience =
                self.config.timing.anywhere_after.0 * if slow { PATIENCE_WITH_THE_SLOW } else { 1 };
            if waited.0 >= patience && self.ingress.relax(now, id) {
                let here = self.payment.contains_key(&shard.no);
                to = if here { Some(self.config.me) } else { guess() };
            }
            let to = match to {
                Some(to) => to,
                None if self.holds(shard) && waited < self.config.timing.ask_again => continue,
                None => match guess() {
                    Some(to) => to,
                    None => continue,
                },
            };
            if !self.out.can_reach(to) {
                continue;
            }
            let Some(call) = self.ingress.call(now, id) else { continue };
            self.ingress.sent(now, id, to, self.config.me);
            self.out.mark(call.trace, Stage::Sent(shard, to));
            let message = Message::Call(Box::new(call));
            if attempts > 1 {
                self.out.post_again(to, message);
            } else {
                self.out.post(to, message);
            }
        }
    }

    /// What this pod has last heard of the shard; nothing if that is too long ago to mean anything: then the
    /// call comes back with what there is to be heard now.
    pub(super) fn stamp(&self, now: Time, shard: Shard) -> Stamp {
        let own = match shard.module {
            Module::Cluster => Some(&self.cluster).filter(|c| c.group.is_leading()).map(ClusterShard::stamp),
            Module::Stock => {
                self.stock.get(&shard.no).filter(|s| s.group.is_leading()).map(StockShard::stamp)
            }
            Module::Order | Module::Payment => {
                self.payment.get(&shard.no).filter(|p| p.group.is_leading()).map(PaymentShard::stamp)
            }
        };
        let heard = || self.heard.get(&shard).filter(|(_, at)| now.since(*at) < HEARD_FOR);
        own.or_else(|| heard().map(|(stamp, _)| *stamp)).unwrap_or_default()
    }
}
