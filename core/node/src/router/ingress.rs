//! The open requests of this pod's clients, from their arrival to their reply.
//!
//! A request becomes one or more *calls*, which are messages to shard leaders. The calls go one after the other, except that a
//! batch of test data and a lookup go to all their shards at once. A call is repeated at the current leader, with the same idempotency key, until
//! it is answered or the client's deadline passes. So a failover is a slow answer, and not an error.

use super::lookups::Lookup;
use super::pauses::Pauses;
use crate::config::Timing;
use crate::io::message::{Call, CallId, CallKind, Operation, Response, Stamp};
use crate::io::queue::pop_or_rewind;
use crate::{ClientId, Reply};
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::request::{Answer, Op, OrderId, Outcome, Refusal, Request, UserId};
use kassa_protocols::ids::{Incarnation, Member, Module, PodId, Shard};
use kassa_protocols::paxos::ReadState;
use kassa_protocols::placement::shard_of;
use kassa_protocols::time::{Span, Time};
use kassa_shop::batch::{BatchRecord, Load};
use kassa_shop::cluster::Command;
use kassa_shop::operations::{Access, CartOp, Typed};
use kassa_shop::order::parse_cart_id;
use kassa_shop::payment::CartRef;
use rustc_hash::FxHashMap;
use std::collections::VecDeque;

#[cfg(test)]
mod tests;

/// After this many attempts, a redirected call waits for the next retry instead of following the redirect at once.
const REDIRECTS_MAX: u32 = 3;

/// What a request is waiting for.
#[derive(PartialEq, Eq)]
enum Phase {
    /// The cluster group has to name the batch of test data that created the cart with this index.
    FindBatch(u64),
    /// Stock has to give the price of the item that the request adds to a cart.
    Price,
    /// The cart's shard has to find the cart. The request then goes to the paying user's shard, which is a different one.
    Owner,
    /// The leader has to carry out the operation itself.
    Main,
    /// The cluster group has to log a new batch of test data.
    LogBatch,
    /// All shards of the module have to log the batch. `left` of them have not done so yet.
    Spread { batch: BatchRecord, left: usize },
    /// The cluster group has to record that all shards have the batch.
    Loaded { n: u64 },
    /// The shards of a lookup's ids have to show their items or customers.
    Lookup(Lookup),
}

/// A client's request that has no reply yet.
struct OpenRequest {
    request: Request,
    typed: Typed,
    /// Until when the request's calls may get a new stamp, which shows the leader that a write is recent. After this time, the
    /// proxy may have timed out and asked another pod. A write that was refused there must not succeed here.
    stamped_until: Time,
    /// When the proxy may have timed out and retried at another pod. From then on, an edit of a cart may go only to the cart's
    /// owner, since no other replica knows whether the retry was refused.
    given_up: Time,
    deadline: Time,
    phase: Phase,
    price: Option<Money>,
    incarnation: Incarnation,
    /// Whether a call was sent that may still take effect.
    sent_on: bool,
    /// Whether replicas other than the cart's owner were allowed to answer. If so, a cart in the reply is marked as stale, since
    /// a response does not say whether it came from the owner.
    is_relaxed: bool,
}

/// A call that waits for its response.
pub(super) struct OpenCall {
    client: ClientId,
    pub(super) call: Call,
    /// Where and when the call was last sent. `None` while it waits to be sent.
    sent: Option<(PodId, Time)>,
    since: Time,
    attempts: u32,
    /// Whether a quorum of replicas may answer the call instead of the leader.
    pub(super) allows_quorum_read: bool,
    pub(super) quorum_read: Option<QuorumRead>,
}

impl OpenCall {
    fn is_write_for_any_replica(&self) -> bool {
        matches!(&self.call.kind, CallKind::Anywhere(operation) if !operation.request.op.is_read())
    }
}

/// A quorum read in progress.
pub(super) struct QuorumRead {
    pub(super) until: Time,
    /// The replicas that take part.
    pub(super) replicas: Vec<PodId>,
    /// Whether the other replicas are asked only once this pod's own has answered.
    pub(super) awaits_own: bool,
    /// At most one answer of each pod.
    pub(super) answers: Vec<ReplicaAnswer>,
}

pub(super) struct ReplicaAnswer {
    pub(super) from: PodId,
    pub(super) position: (Member, ReadState),
    /// `None` if the replica was asked only for its position.
    pub(super) value: Option<Outcome>,
}

/// A call or a reply that is ready, and that the router must send.
#[derive(Debug)]
pub enum Action {
    /// Send the call to its shard's leader, and then call [`Ingress::sent`].
    Send(CallId),
    Reply(ClientId, Reply),
}

#[derive(Default)]
pub struct Ingress {
    /// The open requests. This pod chooses the keys of this map and of `calls`, so no client can force collisions, and a cheap
    /// hash function is safe.
    requests: FxHashMap<ClientId, Box<OpenRequest>>,
    pub(super) calls: FxHashMap<CallId, Box<OpenCall>>,
    actions: VecDeque<Action>,
    next: u64,
    timing: Timing,
    pub(super) pauses: Pauses,
}

/// Finds the shard of a user or a cart.
pub struct Locator<'a> {
    pub shards: u16,
    pub level: Level,
    pub order_batch: &'a dyn Fn(u64) -> Option<BatchRecord>,
}

impl Locator<'_> {
    pub fn user(&self, user: &str) -> Shard {
        Shard { module: Module::Payment, no: shard_of(user.as_bytes(), self.shards) }
    }
    /// The shard and the incarnation of a cart, or `None` if the id is invalid. A cart with a numeric id is test data, and its
    /// shard depends on the batch that created it. `Err(index)` means that this pod knows no such batch.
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
    /// Call ids start at a random number in each run of the pod. Otherwise a delayed response to an earlier run could be mistaken
    /// for the response to a new call.
    pub fn new(seed: u64, timing: Timing) -> Self {
        Self { next: (seed << 20) >> 1, timing, ..Self::default() }
    }
    pub fn len(&self) -> usize {
        self.requests.len()
    }

    /// The next call or reply to send. The router takes all of them after each input.
    pub fn next_action(&mut self) -> Option<Action> {
        pop_or_rewind(&mut self.actions)
    }

    pub fn begin(
        &mut self,
        now: Time,
        client: ClientId,
        (request, typed): (Request, Typed),
        deadline: Time,
        locator: &Locator<'_>,
    ) {
        let phase = if request.op.is_load() { Phase::LogBatch } else { first_phase(&typed, None) };
        let sent = self.pauses.sent(now);
        let open_request = OpenRequest {
            request,
            typed,
            stamped_until: sent + self.timing.stamp_within,
            given_up: sent + self.timing.given_up_after,
            deadline,
            phase,
            price: None,
            incarnation: Incarnation(0),
            sent_on: false,
            is_relaxed: false,
        };
        self.requests.insert(client, Box::new(open_request));
        self.advance(now, client, locator);
    }

    /// Forgets the request of a client that has disconnected. A request that loads a batch of test data continues, since no other
    /// pod would finish it.
    pub fn gone(&mut self, client: ClientId) {
        if self.requests.get(&client).is_some_and(|open_request| !open_request.request.op.is_load()) {
            self.requests.remove(&client);
            self.calls.retain(|_, open_call| open_call.client != client);
        }
    }

    /// Makes the call that the request's phase needs. The request has no other call at this time.
    fn advance(&mut self, now: Time, client: ClientId, locator: &Locator<'_>) {
        let Some(open_request) = self.requests.get_mut(&client) else { return };
        let mut request = open_request.request.clone();
        if let Op::Lookup(module, ids) = &request.op {
            let (lookup, calls) = Lookup::split(*module, ids, locator.shards, locator.level);
            open_request.phase = Phase::Lookup(lookup);
            for (shard, op) in calls {
                let allows_quorum_read = matches!(op, Op::Lookup(..));
                let operation = Operation {
                    request: Request { op, ..request },
                    incarnation: Incarnation(0),
                    price: None,
                };
                self.ask(now, client, shard, CallKind::Op(operation)).allows_quorum_read = allows_quorum_read;
            }
            return self.finish_lookup(client);
        }
        let mut shard = match &open_request.typed {
            Typed::Order(order, op) => match locator.order(order) {
                None => {
                    let refusal = Refusal::OrderNotFound(order.clone());
                    return self.reply(client, Outcome::Refused(refusal));
                }
                Some(Err(index)) => return self.find_batch(now, client, index),
                Some(Ok((shard, incarnation))) => {
                    open_request.incarnation = incarnation;
                    if matches!(op, CartOp::OfPayer(user, _) if locator.user(user.as_str()) != shard) {
                        open_request.phase = Phase::Owner;
                        let kind = CallKind::Owner { order: order.clone(), incarnation };
                        self.ask(now, client, shard, kind);
                        return;
                    }
                    shard
                }
            },
            Typed::CreateOrder(user) => locator.user(user.as_str()),
            Typed::Stock(..) | Typed::Payment(..) | Typed::Purchase(..) | Typed::Cluster(_) => {
                fixed_shard(&open_request.typed)
            }
        };
        let mut allows_quorum_read = allows_quorum_read(&open_request.typed);
        if open_request.phase == Phase::Price {
            request.op = open_request.typed.price_query().expect("only such a request has this phase");
            shard = fixed_shard(&Typed::of(&request.op, request.key, locator.shards));
            allows_quorum_read = true;
        }
        let kind = CallKind::Op(Operation {
            request,
            incarnation: open_request.incarnation,
            price: open_request.price,
        });
        self.ask(now, client, shard, kind).allows_quorum_read = allows_quorum_read;
    }

    /// Replies to a lookup, if all its calls are answered.
    fn finish_lookup(&mut self, client: ClientId) {
        let Some(open_request) = self.requests.get_mut(&client) else { return };
        if let Phase::Lookup(lookup) = &mut open_request.phase
            && let Some(answer) = lookup.take_answer()
        {
            self.reply(client, Outcome::Done(answer));
        }
    }

    fn ask(&mut self, now: Time, client: ClientId, shard: Shard, kind: CallKind) -> &mut OpenCall {
        self.next += 1;
        let id = CallId(self.next);
        let trace = self.requests.get(&client).map_or(0, |open_request| open_request.request.id.0);
        let call = Call { id, shard, stamp: Stamp::default(), remaining_ms: 0, trace, kind };
        let open_call = OpenCall {
            client,
            call,
            sent: None,
            since: now,
            attempts: 0,
            allows_quorum_read: false,
            quorum_read: None,
        };
        self.actions.push_back(Action::Send(id));
        self.calls.entry(id).insert_entry(Box::new(open_call)).into_mut()
    }

    /// Puts `stamp`, the leader's state as this pod last heard it, on a call that has none yet, or on a write that has one of an
    /// earlier leader. The leader admits only writes with a recent stamp. An old write gets none, since the proxy may have
    /// retried it at another pod. Returns the id under which the call goes on.
    pub fn stamp(&mut self, now: Time, id: CallId, stamp: Stamp) -> CallId {
        let Some(open_call) = self.calls.get_mut(&id) else { return id };
        if !may_be_stamped(&self.requests, now, open_call.client) {
            return id;
        }
        let is_write = || self.requests.get(&open_call.client).is_some_and(|it| !it.request.op.is_read());
        if open_call.call.stamp == Stamp::default() {
            open_call.call.stamp = stamp;
        } else if open_call.call.stamp.ballot < stamp.ballot && is_write() {
            return self.restamp(id, stamp);
        }
        id
    }

    /// Gives a call another stamp, and returns its new id. A refusal of the old call may still arrive. With the same id it would
    /// reach the client, although the new call may succeed.
    fn restamp(&mut self, id: CallId, stamp: Stamp) -> CallId {
        self.next += 1;
        let again = CallId(self.next);
        if let Some(mut open_call) = self.calls.remove(&id) {
            (open_call.call.id, open_call.call.stamp) = (again, stamp);
            self.calls.insert(again, open_call);
        }
        again
    }

    /// The call to send, with the time left until its client's deadline filled in. `None` if the client has gone.
    pub fn call(&mut self, now: Time, id: CallId) -> Option<Call> {
        let open_call = self.calls.get_mut(&id)?;
        let open_request = self.requests.get(&open_call.client)?;
        open_call.call.remaining_ms =
            u32::try_from(open_request.deadline.since(now).as_millis()).unwrap_or(u32::MAX);
        Some(open_call.call.clone())
    }

    pub fn shard_of(&self, id: CallId) -> Option<Shard> {
        self.calls.get(&id).map(|open_call| open_call.call.shard)
    }

    /// How often the call was sent, and how long it has waited.
    pub fn attempts(&self, now: Time, id: CallId) -> (u32, Span) {
        self.calls.get(&id).map_or((0, Span(0)), |open_call| (open_call.attempts, now.since(open_call.since)))
    }

    /// Records that the call was sent to the pod `to`. `me` is this pod.
    pub fn sent(&mut self, now: Time, id: CallId, to: PodId, me: PodId) {
        let Some(open_call) = self.calls.get_mut(&id) else { return };
        open_call.sent = Some((to, now));
        open_call.attempts += 1;
        let Some(open_request) = self.requests.get_mut(&open_call.client) else { return };
        let op = &open_request.request.op;
        let only_reads =
            op.is_read() || matches!(open_request.phase, Phase::FindBatch(_) | Phase::Price | Phase::Owner);
        // Record whether the request may now take effect, in which case a time-out must report an unknown outcome. That holds for
        // any write that is sent, except a cart edit sent to this pod itself: `edited` records that one, if the local replica
        // accepts it.
        open_request.sent_on |= !(only_reads || op.is_edit() && to == me);
    }

    /// Records that the local replica has accepted the call's cart edit. A time-out must then report an unknown outcome.
    pub fn edited(&mut self, id: CallId) {
        let Some(open_call) = self.calls.get(&id) else { return };
        let Some(open_request) = self.requests.get_mut(&open_call.client) else { return };
        open_request.sent_on = true;
    }

    /// Lets any replica serve a cart's operation that has waited too long for a leader. Returns `false` if the call needs the
    /// leader.
    ///
    /// Edits merge in any order, so any replica can take one. But once the proxy may have asked another pod, only the
    /// owner knows whether the edit was refused there.
    pub fn relax(&mut self, now: Time, id: CallId) -> bool {
        let Some(open_call) = self.calls.get_mut(&id) else { return false };
        let (CallKind::Op(operation) | CallKind::Anywhere(operation)) = &open_call.call.kind else {
            return false;
        };
        let Some(open_request) = self.requests.get_mut(&open_call.client) else { return false };
        let is_waited_for = now < open_request.given_up;
        let anywhere = matches!(open_request.typed, Typed::CreateOrder(_) | Typed::Order(_, CartOp::Find))
            || operation.request.op.is_edit() && is_waited_for;
        open_request.is_relaxed |= anywhere;
        let operation = operation.clone();
        open_call.call.kind = if anywhere { CallKind::Anywhere(operation) } else { CallKind::Op(operation) };
        anywhere
    }

    /// The calls to send now: those that are unsent, have had no answer for `patience`, or for which `lost` returns `true`.
    /// `lost` gets the call's shard, and the pod to which the call was last sent.
    pub fn due(&self, now: Time, patience: Span, lost: &dyn Fn(Shard, Option<PodId>) -> bool) -> Vec<CallId> {
        let is_due = |open_call: &OpenCall| {
            let late = open_call.sent.is_none_or(|(_, at)| now.since(at) >= patience);
            late || lost(open_call.call.shard, open_call.sent.map(|(to, _)| to))
        };
        let mut due: Vec<_> = self.calls.values().filter(|it| is_due(it)).map(|it| it.call.id).collect();
        due.sort_unstable();
        due
    }

    /// Ends the requests whose deadline has passed. The outcome is `Unknown` if a call may still take effect, and otherwise
    /// `Unavailable`.
    pub fn expire(&mut self, now: Time) {
        let mut late: Vec<ClientId> =
            self.requests.iter().filter(|(_, it)| it.deadline <= now).map(|(&client, _)| client).collect();
        late.sort_unstable();
        // Free the room that an earlier burst of time-outs needed.
        self.actions.shrink_to(late.len().max(1));
        for client in late {
            let sent_on = self.requests.get(&client).is_some_and(|open_request| open_request.sent_on);
            let outcome = if sent_on { Outcome::Unknown } else { Outcome::Unavailable };
            self.end(client, outcome);
        }
    }

    fn end(&mut self, client: ClientId, outcome: Outcome) {
        self.calls.retain(|_, open_call| open_call.client != client);
        self.reply(client, outcome);
    }

    /// Ends a request that has no call left.
    fn reply(&mut self, client: ClientId, outcome: Outcome) {
        let Some(open_request) = self.requests.remove(&client) else { return };
        let is_stale = open_request.is_relaxed && matches!(outcome, Outcome::Done(Answer::Order(_)));
        self.actions.push_back(Action::Reply(client, Reply { outcome, is_stale }));
    }

    /// Handles the response to a call. A late or repeated response is ignored.
    pub fn handle_response(&mut self, now: Time, id: CallId, response: Response, locator: &Locator<'_>) {
        let Some(open_call) = self.calls.get_mut(&id) else { return };
        let client = open_call.client;
        let shard = open_call.call.shard;
        match response {
            Response::AskAgain(leader) => {
                // Retry at once only if another leader is named. Otherwise wait for the next check, or the call would spin
                // between two pods that name each other, or at a leader that is not ready.
                let asked_pod = open_call.sent.take().map(|(to, _)| to);
                let is_redirected =
                    leader.is_some() && leader != asked_pod && open_call.attempts < REDIRECTS_MAX;
                if is_redirected {
                    self.actions.push_back(Action::Send(id));
                }
                return;
            }
            // The proxy may have asked another pod by now. If the request was refused there, it must not succeed here.
            Response::Stale if !may_be_stamped(&self.requests, now, client) => {
                return self.end(client, Outcome::Unknown);
            }
            // The call gets a fresh stamp when it is sent again.
            Response::Stale => {
                let again = self.restamp(id, Stamp::default());
                return self.actions.push_back(Action::Send(again));
            }
            // A newer batch of test data has replaced the cart, which may now be in another shard.
            Response::Overwritten(_) => {
                self.calls.remove(&id);
                let index = self.requests.get(&client).and_then(|it| it.request.op.order()?.index());
                return match index {
                    Some(index) => self.find_batch(now, client, index),
                    None => self.end(client, Outcome::Unknown),
                };
            }
            // Retry later instead of passing `Overloaded` on. That outcome tells the client that nothing happened, but an earlier
            // copy of the call may have been accepted.
            Response::Outcome(Outcome::Overloaded) if open_call.attempts > 1 => {
                open_call.sent = None;
                return;
            }
            // Retry instead of passing the refusal on, since another replica may have accepted an earlier copy of the edit.
            Response::Outcome(Outcome::Refused(_)) if open_call.is_write_for_any_replica() => {
                open_call.sent = None;
                return;
            }
            Response::Outcome(_)
            | Response::Owner { .. }
            | Response::Batch(_)
            | Response::NoBatch
            | Response::Done => {}
        }
        self.calls.remove(&id);
        self.answered(now, client, (shard, response), locator);
    }

    /// Handles the response that ends a request's current phase, and begins the next phase.
    fn answered(
        &mut self,
        now: Time,
        client: ClientId,
        (shard, response): (Shard, Response),
        locator: &Locator<'_>,
    ) {
        let Some(open_request) = self.requests.get_mut(&client) else { return };
        match (&mut open_request.phase, response) {
            (Phase::FindBatch(_), Response::Batch(batch)) => {
                // The cart's shard depends on the batch of test data that created it. Use the batch in the response, since this
                // pod's replica of the cluster group may not have it yet.
                open_request.phase = first_phase(&open_request.typed, open_request.price);
                let known = locator.order_batch;
                let order_batch = |index: u64| {
                    known(index).filter(|b| b.incarnation >= batch.incarnation).or(Some(batch.clone()))
                };
                let locator = Locator { order_batch: &order_batch, ..*locator };
                self.advance(now, client, &locator);
            }
            (&mut Phase::FindBatch(index), Response::NoBatch) => {
                self.end(client, Outcome::Refused(Refusal::OrderNotFound(OrderId::of_index(index))))
            }
            (Phase::Price, Response::Outcome(Outcome::Done(Answer::Item { price, .. }))) => {
                open_request.price = Some(price);
                open_request.phase = Phase::Main;
                self.advance(now, client, locator);
            }
            (Phase::Owner, Response::Owner { order, removed }) => {
                open_request.phase = Phase::Main;
                let Typed::Order(_, CartOp::OfPayer(user, _)) = &open_request.typed else {
                    unreachable!("only a payer asks")
                };
                let request = open_request.request.clone();
                let shard = locator.user(user.as_str());
                let order = CartRef { user: user.clone(), ..order };
                self.ask(now, client, shard, CallKind::OfOrder { request, order, removed });
            }
            (Phase::LogBatch, Response::Batch(batch)) => {
                let module =
                    if matches!(batch.load, Load::Items { .. }) { Module::Stock } else { Module::Payment };
                open_request.phase =
                    Phase::Spread { batch: batch.clone(), left: usize::from(locator.shards) };
                for no in 0..locator.shards {
                    self.ask(now, client, Shard::new(module, no), CallKind::Log(batch.clone()));
                }
            }
            (Phase::Spread { batch, left }, Response::Done) => {
                *left -= 1;
                if *left > 0 {
                    return;
                }
                let n = batch.load.n();
                let incarnation = batch.incarnation;
                open_request.phase = Phase::Loaded { n };
                let kind = CallKind::Cluster(Command::Loaded(incarnation));
                self.ask(now, client, Shard::CLUSTER, kind);
            }
            (&mut Phase::Loaded { n }, Response::Done) => self.end(client, Outcome::Done(Answer::Loaded(n))),
            (Phase::Lookup(lookup), Response::Outcome(Outcome::Done(answer))) => {
                lookup.add(shard, answer);
                self.finish_lookup(client);
            }
            (Phase::Main, Response::Outcome(outcome)) => self.reply(client, outcome),
            (_, Response::Outcome(outcome)) => self.end(client, outcome),
            (_, _) => self.end(client, Outcome::Unknown),
        }
    }

    fn find_batch(&mut self, now: Time, client: ClientId, index: u64) {
        self.requests.entry(client).and_modify(|open_request| open_request.phase = Phase::FindBatch(index));
        self.ask(now, client, Shard::CLUSTER, CallKind::OrderBatch(index));
    }
}

fn may_be_stamped(requests: &FxHashMap<ClientId, Box<OpenRequest>>, now: Time, client: ClientId) -> bool {
    requests
        .get(&client)
        .is_some_and(|open_request| open_request.request.op.is_read() || now < open_request.stamped_until)
}

fn first_phase(typed: &Typed, price: Option<Money>) -> Phase {
    if price.is_none() && typed.price_query().is_some() { Phase::Price } else { Phase::Main }
}

const fn allows_quorum_read(typed: &Typed) -> bool {
    matches!(typed, Typed::Stock(_, Access::Lookup(_)) | Typed::Payment(_, Access::Lookup(_)))
}

/// The shard of an operation that does not concern a cart.
const fn fixed_shard(typed: &Typed) -> Shard {
    match *typed {
        Typed::Stock(no, _) => Shard { module: Module::Stock, no },
        Typed::Payment(no, _) | Typed::Purchase(no, _) => Shard { module: Module::Payment, no },
        Typed::Cluster(_) | Typed::CreateOrder(_) | Typed::Order(..) => Shard::CLUSTER,
    }
}
