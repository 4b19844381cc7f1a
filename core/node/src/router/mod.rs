//! Takes clients' requests to the leaders of their shards.
//!
//! `ingress` turns a request into calls, and their responses into its reply. This file finds the pod for each call, and repeats
//! the call until it is answered.

mod ingress;
mod lookups;
mod pauses;
mod quorum_reads;

use crate::ClientId;
use crate::config::Config;
use crate::io::message::{Call, CallId, Message, Response, Stamp};
use crate::io::{RoundBuffer, Routes, Stage};
use crate::shards::Shards;
use crate::shards::locate::Entity;
use ingress::{Action, Ingress, Locator};
use kassa_contract::request::{NotScaled, Outcome, Refusal, Request};
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::placement::shard_of;
use kassa_protocols::time::{Span, Time};
use kassa_shop::cluster::Command;
use kassa_shop::operations::Typed;
use rustc_hash::FxHashMap;

/// How long the stamp from a leader's response is reused for new calls.
///
/// The leader judges a call's age by its stamp. If a write seems so old that its idempotency key may have expired, the leader
/// answers that the outcome is unknown. So this time must be far shorter than the life of a key.
const STAMP_KEPT: Span = Span::from_millis(60_000);
/// A cart operation waits `anywhere_after` for the leader before any replica may serve it. If the leader is connected, that wait
/// is multiplied by this factor.
const PATIENCE_WITH_THE_SLOW: u64 = 3;
/// How often waiting requests are checked.
const CHECK_EVERY: Span = Span::from_millis(20);
/// How long a call without a known leader waits before a replica is tried.
const GUESS_AFTER: Span = Span::from_millis(100);

pub struct Router {
    config: Config,
    routes: Routes,
    ingress: Ingress,
    /// For each shard, the stamp in its last response, and when that came. New calls carry the stamp, to show the leader that
    /// they are recent.
    stamps: FxHashMap<Shard, (Stamp, Time)>,
    check_at: Time,
    /// How many reads a quorum of replicas has answered, without a call to the leader.
    reads_settled: u64,
}

/// What the router needs of the pod, for one step.
pub struct RouterEnv<'a> {
    pub now: Time,
    pub shards: &'a Shards,
    pub out: &'a mut RoundBuffer,
}

impl Router {
    pub fn new(config: &Config, now: Time) -> Self {
        Self {
            config: config.clone(),
            routes: Routes::new(config),
            ingress: Ingress::new(config.seed, config.timing),
            stamps: FxHashMap::default(),
            check_at: now,
            reads_settled: 0,
        }
    }

    pub const fn routes(&self) -> &Routes {
        &self.routes
    }
    pub const fn routes_mut(&mut self) -> &mut Routes {
        &mut self.routes
    }
    /// How many requests of clients wait, and how many calls.
    pub fn waiting(&self) -> (usize, usize) {
        (self.ingress.len(), self.ingress.calls.len())
    }
    pub const fn reads_settled(&self) -> u64 {
        self.reads_settled
    }
    /// Records that the process is running now. A long gap between two calls shows that the process was frozen.
    pub fn runs(&mut self, now: Time) {
        self.ingress.pauses.runs(now);
    }
    pub fn handle_gone(&mut self, client: ClientId) {
        self.ingress.gone(client);
    }
    /// Records that this pod's replica has accepted the cart edit in call `id`. The edit may now take effect, so after a time-out
    /// the client is told that the outcome is unknown.
    pub fn edited(&mut self, id: CallId) {
        self.ingress.edited(id);
    }

    pub fn handle_request(
        &mut self,
        pod: &mut RouterEnv,
        client: ClientId,
        request: Request,
        deadline: Time,
    ) {
        // Until the cluster has the level that the operation needs, some pod may run a release that does not know the operation.
        let Some(op) = request.op.at_level(pod.shards.level()) else {
            return pod.out.reply(client, Outcome::Unavailable);
        };
        let request = Request { op, ..request };
        let typed = Typed::of(&request.op, request.key, self.config.shards);
        let known = self.config.pods_max;
        if let Typed::Cluster(Command::Scale { scale, .. }) = typed
            && scale.pods > known
        {
            let why = NotScaled::TooMany { pods: scale.pods, known };
            return pod.out.reply(client, Outcome::Refused(Refusal::NotScaled(why)));
        }
        if self.ingress.len() >= self.config.limits.requests_max {
            return pod.out.reply(client, Outcome::Overloaded);
        }
        pod.out.mark(request.id.0, Stage::Received);
        let now = pod.now;
        self.advance(pod, |ingress, locator| ingress.begin(now, client, (request, typed), deadline, locator));
    }

    pub fn handle_response(
        &mut self,
        pod: &mut RouterEnv,
        from: PodId,
        id: CallId,
        stamp: Stamp,
        response: Response,
    ) {
        let Some(&Call { shard, trace, .. }) = self.ingress.calls.get(&id).map(|open_call| &open_call.call)
        else {
            return;
        };
        let now = pod.now;
        let is_put_off = matches!(response, Response::AskAgain(_) | Response::Stale);
        pod.out.mark(trace, if is_put_off { Stage::PutOffBy(from) } else { Stage::AnsweredBy(from) });
        self.stamps.insert(shard, (stamp, now));
        if let Response::AskAgain(leader) = response {
            self.routes.redirect(now, shard, from, leader);
        }
        self.advance(pod, |ingress, locator| ingress.handle_response(now, id, response, locator));
    }

    /// Runs `step` on the open requests, and sends the calls and replies that result.
    fn advance(&mut self, pod: &mut RouterEnv, step: impl FnOnce(&mut Ingress, &Locator)) {
        let order_batch = |index| pod.shards.cluster().order_batch(index).cloned();
        let locator =
            Locator { shards: self.config.shards, level: pod.shards.level(), order_batch: &order_batch };
        step(&mut self.ingress, &locator);
        while let Some(action) = self.ingress.next_action() {
            match action {
                Action::Send(id) => self.send_call(pod, id),
                Action::Reply(client, reply) => pod.out.reply(client, reply),
            }
        }
    }

    /// The shard of a cart, a user or an item. `None` for a cart id that belongs to no known shard.
    pub fn shard_of(&self, entity: &Entity, shards: &Shards) -> Option<Shard> {
        let order_batch = |index| shards.cluster().order_batch(index).cloned();
        let locator =
            Locator { shards: self.config.shards, level: shards.level(), order_batch: &order_batch };
        Some(match entity {
            Entity::Order(order) => locator.order(order)?.ok()?.0,
            Entity::User(user) => locator.user(user.as_str()),
            Entity::Item(item) => {
                Shard { module: Module::Stock, no: shard_of(item.0.as_bytes(), locator.shards) }
            }
        })
    }

    /// Repeats the calls that `peer` has not answered.
    ///
    /// The peer may have carried them out already. A repeat has the same idempotency key, so it takes effect only once.
    pub fn repeat_calls_to(&mut self, pod: &mut RouterEnv, peer: PodId) {
        let lost = self.ingress.due(pod.now, Span(u64::MAX), &|_, to| to == Some(peer));
        lost.into_iter().for_each(|id| self.send_call(pod, id));
    }

    /// Sends the calls of these shards to their new leaders.
    pub fn follow_leaders(&mut self, pod: &mut RouterEnv, changed: &[Shard]) {
        let is_lost = |shard, to| changed.contains(&shard) && to != self.routes.leader(shard);
        let lost = self.ingress.due(pod.now, Span(u64::MAX), &is_lost);
        lost.into_iter().for_each(|id| self.send_call(pod, id));
    }

    /// Ends the requests whose deadline has passed, and repeats calls that are overdue.
    pub fn tick(&mut self, pod: &mut RouterEnv) {
        let now = pod.now;
        if now < self.check_at {
            return;
        }
        self.check_at = now + CHECK_EVERY;
        self.routes.expire_hints(now, |peer| pod.out.is_up(peer));
        self.advance(pod, |ingress, _| ingress.expire(now));
        let has_leader = |shard| self.routes.leader(shard).is_some();
        let has_found_leader = |shard, to: Option<PodId>| to.is_none() && has_leader(shard);
        let mut due = self.ingress.due(now, self.config.timing.ask_again, &has_found_leader);
        due.retain(|&id| {
            let (attempts, waited) = self.ingress.attempts(now, id);
            attempts > 0 || waited >= GUESS_AFTER || self.ingress.shard_of(id).is_some_and(has_leader)
        });
        due.into_iter().for_each(|id| self.send_call(pod, id));
    }

    pub fn next_wakeup(&self) -> Time {
        if self.ingress.len() == 0 { Time::NEVER } else { self.check_at }
    }

    /// The stamp for a call to this shard. A write needs a recent one, to show that it is not a delayed copy. If this pod has none,
    /// it sends the default. The leader then answers `Stale`, with a fresh stamp for the retry.
    fn stamp(&self, pod: &RouterEnv, shard: Shard) -> Stamp {
        if let Some(own) = pod.shards.stamp(shard) {
            return own;
        }
        let Some(&(last, _)) = self.stamps.get(&shard).filter(|(_, at)| pod.now.since(*at) < STAMP_KEPT)
        else {
            return Stamp::default();
        };
        let Some(replica) = pod.shards.group(shard).map(|group| group.replica()) else { return last };
        // A replica accepts a log only from a leader that a majority has elected. No earlier leader can refuse anything from
        // then on, and this one counts its refusals from zero. A ballot that is merely promised proves neither.
        let (elected, _) = replica.newest();
        if elected > last.ballot {
            Stamp { ballot: elected, refusals: 0, time: last.time.max(replica.time()) }
        } else {
            last
        }
    }

    /// Sends a call to the leader of its shard. Without a known leader the call waits, or goes to one replica after the other.
    ///
    /// A wrong guess costs only time: a pod that may not serve the call answers `AskAgain`.
    fn send_call(&mut self, pod: &mut RouterEnv, id: CallId) {
        let Some(shard) = self.ingress.shard_of(id) else { return };
        let now = pod.now;
        let me = self.config.me;
        let timing = self.config.timing;
        if self.reads_by_quorum(pod, id, shard) {
            return;
        }
        let id = self.ingress.stamp(now, id, self.stamp(pod, shard));
        let (attempts, waited) = self.ingress.attempts(now, id);
        let guess = || self.routes.guess(shard, attempts, |peer| pod.out.is_up(peer));
        let mut to = self.routes.leader(shard);
        let is_here = || pod.shards.group(shard).is_some();
        // A connected leader is probably slow rather than unreachable, so wait longer for it.
        let patience =
            if to.is_some_and(|leader| pod.out.is_up(leader)) { PATIENCE_WITH_THE_SLOW } else { 1 };
        if waited.0 >= patience * timing.anywhere_after.0 && self.ingress.relax(now, id) {
            to = if is_here() { Some(me) } else { guess() };
        }
        // If the leader is unknown, guess one. A pod with its own replica waits a while first, since that replica will soon learn
        // the leader.
        let to = to.or_else(|| guess().filter(|_| !is_here() || waited >= timing.ask_again));
        let Some(to) = to.filter(|to| pod.out.can_reach(*to)) else { return };
        let Some(call) = self.ingress.call(now, id) else { return };
        self.ingress.sent(now, id, to, me);
        pod.out.mark(call.trace, Stage::Sent(shard, to));
        let message = Message::Call(Box::new(call));
        if attempts > 1 { pod.out.resend(to, message) } else { pod.out.send_or_relay(to, message) }
    }
}
