//! Client requests that this pod holds, from the first byte understood to the answer.
//!
//! A request becomes one or more calls to shard leaders, one after the other (all shards at once for
//! a batch). A call is sent again, under the same key, to the present leader, until it is answered or the
//! client's deadline passes; so a failover is a slow answer, never an error.

use super::pauses::Pauses;
use crate::config::Timing;
use crate::io::message::{Call, CallId, CallKind, Operation, Response, Shown, Stamp};
use crate::{ClientId, Reply};
use kassa_contract::money::Money;
use kassa_contract::request::{Answer, OrderId, Outcome, Refusal, Request, UserId};
use kassa_protocols::breaks;
use kassa_protocols::ids::{Incarnation, Module, PodId, Shard};
use kassa_protocols::placement::shard_of;
use kassa_protocols::time::{Span, Time};
use kassa_shop::batch::{BatchRecord, Load};
use kassa_shop::cluster::Command;
use kassa_shop::operations::{Access, CartOp, Typed};
use kassa_shop::order::parse_cart_id;
use kassa_shop::payment::CartRef;
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;

#[cfg(test)]
mod tests;

/// Times that a call follows a hint at once.
const REDIRECTS_MAX: u32 = 3;

/// What a request is waiting for.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Stage {
    /// The batch of the order with this index is not known here: a read-index round of the cluster group tells.
    FindBatch(u64),
    /// The item's price, to add it to an order.
    Price,
    /// Whose order it is, to pay it.
    Owner,
    /// The operation itself.
    Main,
    /// The batch record from the cluster group.
    LogBatch,
    /// All shards of the module, to log the batch; and how many have yet to.
    Spread { batch: BatchRecord, left: usize },
    /// The cluster group, to note that all have.
    Loaded { n: u64 },
}

struct Pending {
    request: Request,
    typed: Typed,
    /// Until when its calls may be stamped. The proxy then asks another pod. If a change is refused there, it must not be made
    /// here later, though nobody may have told this pod.
    stamped_until: Time,
    /// Another pod may have refused an edit by then: no replica but the order's owner may take it any more.
    given_up: Time,
    deadline: Time,
    stage: Stage,
    price: Option<Money>,
    incarnation: Incarnation,
    /// Whether anything was sent on that may yet take effect.
    sent_on: bool,
    /// Whether any replica was allowed to answer. A response does not say whether it is the owner's.
    is_relaxed: bool,
}

#[derive(Debug)]
pub(super) struct Asked {
    client: ClientId,
    pub(super) call: Call,
    /// The pod it was last sent to and when; `None` while there is nobody to send it to.
    sent: Option<(PodId, Time)>,
    since: Time,
    attempts: u32,
    /// Whether a quorum of replicas may answer the call, and the answers so far.
    pub(super) is_lookup: bool,
    pub(super) gathering: Option<Gathering>,
}

/// The answers to one read of so many replicas, and until when they are waited for.
#[derive(Debug)]
pub(super) struct Gathering {
    pub(super) until: Time,
    pub(super) asked: usize,
    pub(super) answers: BTreeMap<PodId, Shown>,
}

/// What `ingress` wants of the node around it.
#[derive(Debug)]
pub enum Action {
    /// Send it to the shard's leader, then call `sent`.
    Send(CallId),
    Reply(ClientId, Reply),
}

#[derive(Default)]
pub struct Ingress {
    /// This pod chooses the keys of both, so a cheap hash is enough.
    clients: FxHashMap<ClientId, Box<Pending>>,
    pub(super) asked: FxHashMap<CallId, Box<Asked>>,
    next: u64,
    timing: Timing,
    pub(super) pauses: Pauses,
}

/// What the ingress must know of the cluster to route.
pub struct Map<'a> {
    pub shards: u16,
    pub order_batch: &'a dyn Fn(u64) -> Option<BatchRecord>,
}

impl Map<'_> {
    pub fn user(&self, user: &str) -> Shard {
        Shard { module: Module::Payment, no: shard_of(user.as_bytes(), self.shards) }
    }
    /// The shard that an order lives in and its incarnation; `Err(index)` if no batch is known for it.
    pub fn order(&self, order: &OrderId) -> Option<Result<(Shard, Incarnation), u64>> {
        if let Some(index) = order.index() {
            let Some(batch) = (self.order_batch)(index) else { return Some(Err(index)) };
            let (user, _) = batch.order(index)?;
            return Some(Ok((self.user(UserId::of_index(user).as_str()), batch.incarnation)));
        }
        let no = parse_cart_id(order.as_str()).filter(|no| no.0 < self.shards)?;
        Some(Ok((Shard { module: Module::Payment, no }, Incarnation(0))))
    }
}

impl Ingress {
    /// Numbers its calls from a place of its own in each life of the pod: an answer to what an earlier
    /// life asked, late on a slow way, must not pass for one to a call of this life.
    pub fn new(seed: u64, timing: Timing) -> Self {
        Self { next: (seed << 20) >> 1, timing, ..Self::default() }
    }
    pub fn len(&self) -> usize {
        self.clients.len()
    }

    pub fn begin(
        &mut self,
        now: Time,
        client: ClientId,
        (request, typed): (Request, Typed),
        deadline: Time,
        map: &Map<'_>,
    ) -> Vec<Action> {
        let stage = if request.op.is_load() { Stage::LogBatch } else { first_stage(&typed, None) };
        let sent = self.pauses.sent(now);
        let pending = Pending {
            request,
            typed,
            stamped_until: sent + self.timing.stamp_within,
            given_up: sent + self.timing.given_up_after,
            deadline,
            stage,
            price: None,
            incarnation: Incarnation(0),
            sent_on: false,
            is_relaxed: false,
        };
        self.clients.insert(client, Box::new(pending));
        self.advance(now, client, map)
    }

    /// The client's wait ends; what it began does not. A batch has several steps, and only this pod takes them.
    pub fn gone(&mut self, client: ClientId) {
        if self.clients.get(&client).is_some_and(|pending| !pending.request.op.is_load()) {
            self.clients.remove(&client);
            self.asked.retain(|_, asked| asked.client != client);
        }
    }

    /// Makes the call that the request's stage needs. The request has no other call at this time.
    fn advance(&mut self, now: Time, client: ClientId, map: &Map<'_>) -> Vec<Action> {
        let Some(pending) = self.clients.get_mut(&client) else { return Vec::new() };
        let mut request = pending.request.clone();
        let mut shard = match &pending.typed {
            Typed::Order(order, op) => match map.order(order) {
                None => {
                    let refusal = Refusal::OrderNotFound(order.clone());
                    return self.reply(client, Outcome::Refused(refusal));
                }
                Some(Err(index)) => return self.find_batch(now, client, index),
                Some(Ok((shard, incarnation))) => {
                    pending.incarnation = incarnation;
                    if matches!(op, CartOp::OfPayer(user, _) if map.user(user.as_str()) != shard) {
                        pending.stage = Stage::Owner;
                        let kind = CallKind::Owner { order: order.clone(), incarnation };
                        return vec![self.ask(now, client, shard, kind)];
                    }
                    shard
                }
            },
            Typed::CreateOrder(user) => map.user(user.as_str()),
            Typed::Stock(..) | Typed::Payment(..) | Typed::Purchase(..) | Typed::Cluster(_) => {
                fixed_shard(&pending.typed)
            }
        };
        let mut is_lookup = is_lookup(&pending.typed);
        if pending.stage == Stage::Price {
            request.op = pending.typed.price_query().expect("only such a request has this stage");
            (shard, is_lookup) = (fixed_shard(&Typed::of(&request.op, request.key, map.shards)), true);
        }
        let kind =
            CallKind::Op(Operation { request, incarnation: pending.incarnation, price: pending.price });
        let action = self.ask(now, client, shard, kind);
        self.asked.entry(CallId(self.next)).and_modify(|asked| asked.is_lookup = is_lookup);
        vec![action]
    }

    fn ask(&mut self, now: Time, client: ClientId, shard: Shard, kind: CallKind) -> Action {
        self.next += 1;
        let id = CallId(self.next);
        let trace = self.clients.get(&client).map_or(0, |pending| pending.request.id.0);
        let call = Call { id, shard, stamp: Stamp::default(), remaining_ms: 0, trace, kind };
        let asked =
            Asked { client, call, sent: None, since: now, attempts: 0, is_lookup: false, gathering: None };
        self.asked.insert(id, Box::new(asked));
        Action::Send(id)
    }

    /// Stamps a call that has no stamp yet with what was last heard of its shard.
    pub fn stamp(&mut self, now: Time, id: CallId, stamp: Stamp) {
        if let Some(asked) = self.asked.get_mut(&id)
            && asked.call.stamp == Stamp::default()
            && may_be_stamped(&self.clients, now, asked.client)
        {
            asked.call.stamp = stamp;
        }
    }

    /// A call as it is sent, with the time that its client still waits. `None` if the client has gone.
    pub fn call(&mut self, now: Time, id: CallId) -> Option<Call> {
        let asked = self.asked.get_mut(&id)?;
        let pending = self.clients.get(&asked.client)?;
        asked.call.remaining_ms = u32::try_from(pending.deadline.since(now).as_millis()).unwrap_or(u32::MAX);
        Some(asked.call.clone())
    }

    pub fn shard_of(&self, id: CallId) -> Option<Shard> {
        self.asked.get(&id).map(|asked| asked.call.shard)
    }

    /// How often it was sent, to try other ways; and how long it has waited.
    pub fn attempts(&self, now: Time, id: CallId) -> (u32, Span) {
        self.asked.get(&id).map_or((0, Span(0)), |asked| (asked.attempts, now.since(asked.since)))
    }

    /// The call was sent to the pod `to`, which may be this pod, `me`.
    pub fn sent(&mut self, now: Time, id: CallId, to: PodId, me: PodId) {
        let Some(asked) = self.asked.get_mut(&id) else { return };
        asked.sent = Some((to, now));
        asked.attempts += 1;
        let Some(pending) = self.clients.get_mut(&asked.client) else { return };
        let op = &pending.request.op;
        let only_reads =
            op.is_read() || matches!(pending.stage, Stage::FindBatch(_) | Stage::Price | Stage::Owner);
        // This pod sees whether its own replica takes an edit, and then calls `edited`.
        pending.sent_on |= !(only_reads || op.is_edit() && to == me);
    }

    /// This pod's own replica has taken the edit of a call.
    pub fn edited(&mut self, id: CallId) {
        if let Some(pending) = self.asked.get(&id).and_then(|asked| self.clients.get_mut(&asked.client)) {
            pending.sent_on = true;
        }
    }

    /// Whether this may be asked of any replica: an operation of an order, which has waited long enough for a leader.
    pub fn relax(&mut self, now: Time, id: CallId) -> bool {
        let Some(asked) = self.asked.get_mut(&id) else { return false };
        let (CallKind::Op(operation) | CallKind::Anywhere(operation)) = &asked.call.kind else {
            return false;
        };
        let Some(pending) = self.clients.get_mut(&asked.client) else { return false };
        let is_waited_for = now < pending.given_up;
        let anywhere = matches!(pending.typed, Typed::CreateOrder(_) | Typed::Order(_, CartOp::Find))
            || operation.request.op.is_edit() && (is_waited_for || breaks::is("edited-late"));
        pending.is_relaxed |= anywhere;
        let operation = operation.clone();
        asked.call.kind = if anywhere { CallKind::Anywhere(operation) } else { CallKind::Op(operation) };
        anywhere
    }

    /// Questions to send (again): to a pod that was lost, of a shard whose leader changed, or unanswered
    /// for `patience`.
    pub fn due(&self, now: Time, patience: Span, lost: impl Fn(Shard, Option<PodId>) -> bool) -> Vec<CallId> {
        let mut due: Vec<CallId> = self
            .asked
            .iter()
            .filter(|(_, asked)| {
                let late = asked.sent.is_none_or(|(_, at)| now.since(at) >= patience);
                late || lost(asked.call.shard, asked.sent.map(|(to, _)| to))
            })
            .map(|(&id, _)| id)
            .collect();
        due.sort_unstable();
        due
    }

    /// Ends the waits whose deadline has passed.
    pub fn expire(&mut self, now: Time) -> Vec<Action> {
        let mut late: Vec<ClientId> =
            self.clients.iter().filter(|(_, p)| p.deadline <= now).map(|(&client, _)| client).collect();
        late.sort_unstable();
        let mut actions = Vec::new();
        for client in late {
            let sent_on = self.clients.get(&client).is_some_and(|pending| pending.sent_on);
            let outcome = if sent_on { Outcome::Unknown } else { Outcome::Unavailable };
            actions.extend(self.end(client, outcome));
        }
        actions
    }

    fn end(&mut self, client: ClientId, outcome: Outcome) -> Vec<Action> {
        self.asked.retain(|_, asked| asked.client != client);
        self.reply(client, outcome)
    }

    /// Ends a request that has no call left.
    fn reply(&mut self, client: ClientId, outcome: Outcome) -> Vec<Action> {
        let Some(pending) = self.clients.remove(&client) else { return Vec::new() };
        let is_stale = pending.is_relaxed && matches!(outcome, Outcome::Done(Answer::Order(_)));
        vec![Action::Reply(client, Reply { outcome, is_stale })]
    }

    /// An answer has come. Late or repeated ones find nothing and do nothing.
    pub fn handle_response(
        &mut self,
        now: Time,
        id: CallId,
        response: Response,
        map: &Map<'_>,
    ) -> Vec<Action> {
        let Some(asked) = self.asked.get_mut(&id) else { return Vec::new() };
        let client = asked.client;
        match response {
            Response::AskAgain(leader) => {
                // At once if it is news, else when it is looked over: two pods that point at each other, or a
                // leader that is not ready yet, must not be asked in a circle.
                let asked_pod = asked.sent.take().map(|(to, _)| to);
                let news = leader.is_some() && leader != asked_pod && asked.attempts < REDIRECTS_MAX;
                return if news { vec![Action::Send(id)] } else { Vec::new() };
            }
            Response::Stale if !may_be_stamped(&self.clients, now, client) => {
                return self.end(client, Outcome::Unknown);
            }
            // Under a new number: a late refusal of the old one must not end what may be done now.
            Response::Stale => {
                self.next += 1;
                let again = CallId(self.next);
                let asked = self.asked.remove(&id).map(|mut asked| {
                    (asked.call.id, asked.call.stamp) = (again, Stamp::default());
                    asked
                });
                self.asked.extend(asked.map(|asked| (again, asked)));
                return vec![Action::Send(again)];
            }
            Response::Overwritten(_) => {
                self.asked.remove(&id);
                return match self.clients.get(&client).and_then(|pending| pending.request.op.order()?.index())
                {
                    Some(index) => self.find_batch(now, client, index),
                    None => self.end(client, Outcome::Unknown),
                };
            }
            // An earlier copy may have been taken: this is no word on the request.
            Response::Outcome(Outcome::Overloaded) if asked.attempts > 1 => {
                asked.sent = None;
                return Vec::new();
            }
            // Another replica may have taken the edit meanwhile, on its own copy.
            Response::Outcome(Outcome::Refused(_)) if matches!(&asked.call.kind, CallKind::Anywhere(operation) if !operation.request.op.is_read()) =>
            {
                asked.sent = None;
                return Vec::new();
            }
            Response::Outcome(_)
            | Response::Owner { .. }
            | Response::Batch(_)
            | Response::NoBatch
            | Response::Done => {}
        }
        self.asked.remove(&id);
        self.answered(now, client, response, map)
    }

    /// Takes an answer to the call of a client's stage, and goes on to the next.
    fn answered(&mut self, now: Time, client: ClientId, response: Response, map: &Map<'_>) -> Vec<Action> {
        let Some(pending) = self.clients.get_mut(&client) else { return Vec::new() };
        match (&mut pending.stage, response) {
            (Stage::FindBatch(_), Response::Batch(batch)) => {
                // The record just read routes it, even if this pod has not applied it yet.
                pending.stage = first_stage(&pending.typed, pending.price);
                let known = map.order_batch;
                let order_batch = |index: u64| {
                    known(index).filter(|b| b.incarnation >= batch.incarnation).or(Some(batch.clone()))
                };
                let map = Map { shards: map.shards, order_batch: &order_batch };
                self.advance(now, client, &map)
            }
            (&mut Stage::FindBatch(index), Response::NoBatch) => {
                self.end(client, Outcome::Refused(Refusal::OrderNotFound(OrderId::of_index(index))))
            }
            (Stage::Price, Response::Outcome(Outcome::Done(Answer::Item { price, .. }))) => {
                pending.price = Some(price);
                pending.stage = Stage::Main;
                self.advance(now, client, map)
            }
            (Stage::Owner, Response::Owner { order, removed }) => {
                pending.stage = Stage::Main;
                let Typed::Order(_, CartOp::OfPayer(user, _)) = &pending.typed else {
                    unreachable!("only a payer asks")
                };
                let (request, shard) = (pending.request.clone(), map.user(user.as_str()));
                let order = CartRef { user: user.clone(), ..order };
                vec![self.ask(now, client, shard, CallKind::OfOrder { request, order, removed })]
            }
            (Stage::LogBatch, Response::Batch(batch)) => {
                let module =
                    if matches!(batch.load, Load::Items { .. }) { Module::Stock } else { Module::Payment };
                pending.stage = Stage::Spread { batch: batch.clone(), left: usize::from(map.shards) };
                (0..map.shards)
                    .map(|no| self.ask(now, client, Shard::new(module, no), CallKind::Log(batch.clone())))
                    .collect()
            }
            (Stage::Spread { batch, left }, Response::Done) => {
                *left -= 1;
                if *left > 0 && !breaks::is("batch-answered-early") {
                    return Vec::new();
                }
                let (n, incarnation) = (batch.load.n(), batch.incarnation);
                pending.stage = Stage::Loaded { n };
                let kind = CallKind::Cluster(Command::Loaded(incarnation));
                vec![self.ask(now, client, Shard::CLUSTER, kind)]
            }
            (Stage::Loaded { n }, Response::Done) => {
                let n = *n;
                self.end(client, Outcome::Done(Answer::Loaded(n)))
            }
            (Stage::Main, Response::Outcome(outcome)) => self.reply(client, outcome),
            (_, Response::Outcome(outcome)) => self.end(client, outcome),
            (_, _) => self.end(client, Outcome::Unknown),
        }
    }

    fn find_batch(&mut self, now: Time, client: ClientId, index: u64) -> Vec<Action> {
        self.clients.entry(client).and_modify(|pending| pending.stage = Stage::FindBatch(index));
        vec![self.ask(now, client, Shard::CLUSTER, CallKind::OrderBatch(index))]
    }
}

fn may_be_stamped(clients: &FxHashMap<ClientId, Box<Pending>>, now: Time, client: ClientId) -> bool {
    clients.get(&client).is_some_and(|pending| pending.request.op.is_read() || now < pending.stamped_until)
        || breaks::is("stamped-late")
}

fn first_stage(typed: &Typed, price: Option<Money>) -> Stage {
    if price.is_none() && typed.price_query().is_some() { Stage::Price } else { Stage::Main }
}

const fn is_lookup(typed: &Typed) -> bool {
    matches!(typed, Typed::Stock(_, Access::Lookup(_)) | Typed::Payment(_, Access::Lookup(_)))
}

/// The shard of an operation that is about no order.
const fn fixed_shard(typed: &Typed) -> Shard {
    match *typed {
        Typed::Stock(no, _) => Shard { module: Module::Stock, no },
        Typed::Payment(no, _) | Typed::Purchase(no, _) => Shard { module: Module::Payment, no },
        Typed::Cluster(_) | Typed::CreateOrder(_) | Typed::Order(..) => Shard::CLUSTER,
    }
}
