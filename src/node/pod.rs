//! The composition: which input goes to which part, and what a round leaves to be done.

use super::cluster::ClusterShard;
use super::config::{Config, Protocol, Setup};
use super::copies::Copies;
use super::disks::Disks;
use super::group::Group;
use super::ingress::Ingress;
use super::log::{Log, Logged, written};
use super::lost::Lost;
use super::message::{Duty, Message, Stamp};
use super::outbox::Outbox;
use super::pace::Pace;
use super::payment::PaymentShard;
use super::replicated::Replicated;
use super::routes::Routes;
use super::shard_map::ShardMap;
use super::stock::StockShard;
use super::timelines::Disks as DiskTimelines;
use super::trail::{Stage, Trail};
use super::{Input, Round};
use crate::modules::cluster::Cluster;
use crate::modules::machine::Machine;
use crate::modules::plan::Schedule;
use kassa_contract::request::{NotScaled, Op, Outcome, Refusal, Request};
use kassa_protocols::ids::{Module, PodId, Shard, ShardNo};
use kassa_protocols::members::Members;
use kassa_protocols::tables::{Disk, State};
use kassa_protocols::time::{Span, Time};
use kassa_protocols::timeline::Timelines;
use kassa_protocols::{breaks, eventual, paxos};
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;
use std::sync::Arc;

/// How often waiting requests are looked over.
const LOOK_OVER_EVERY: Span = Span::from_millis(20);
/// How long a call without a known leader waits before the next replica is tried.
const GUESS_AFTER: Span = Span::from_millis(100);

/// One pod.
pub struct Node {
    pub(super) config: Config,
    pub(super) out: Outbox,
    pub(super) routes: Routes,
    pub(super) cluster: ClusterShard,
    pub(super) stock: ShardMap<StockShard>,
    pub(super) payment: ShardMap<PaymentShard>,
    pub(super) ingress: Ingress,
    /// What was last heard of shards, and when: stamps for calls.
    pub(super) heard: FxHashMap<Shard, (Stamp, Time)>,
    pub(super) copies: Copies,
    pub(super) pace: Pace,
    pub(super) disks: Disks,
    pub(super) lost: Lost,
    pub(super) timelines: DiskTimelines,
    /// Shards that have not caught up since the pod started, or last had to copy one.
    pub(super) behind: BTreeSet<Shard>,
    /// Whether all shards have caught up once since the pod started.
    pub(super) has_caught_up: bool,
    /// When the pod began to take part.
    pub(super) started: Time,
    /// Shards to be checkpointed with this round, whatever the log says.
    pub(super) due: Vec<Shard>,
    pub(super) log: Log,
    /// The newest log record that was read back, but for what was taken from it.
    pub(super) newest: Logged,
    /// Shards whose parts may have something to pass on.
    touched: BTreeSet<Shard>,
    look_over_at: Time,
    pub(super) members_at: Time,
    /// The version of the plan that the last step of this pod was made for, and when.
    pub(super) planned: (u64, Time),
    pub(super) schedule: Schedule,
    /// The version of the plan for which this pod last said what has come or gone, and when.
    pub(super) reported: (u64, Time),
    /// The version of the plan that this pod's shards are of.
    pub(super) followed: u64,
    /// Shards of which the tables may have records, and this pod has no replica.
    pub(super) clearing: BTreeSet<Shard>,
    pub(super) tables: Arc<dyn Disk>,
    /// Reads that a quorum has settled.
    pub(super) reads_settled: u64,
    pub(super) recovering: bool,
}

impl Node {
    /// A pod as its checkpoints left it. Feed back its log with [`Self::recover`], then call
    /// [`Self::recovered`].
    #[must_use]
    pub fn new(config: Config, tables: &Arc<dyn Disk>, now: Time) -> Self {
        let me = config.me;
        let mut pods = config.pods.clone();
        pods.sort_unstable();
        let routes = Routes::new(&config);
        let disks = Disks::new(&config, tables, now);
        let timelines = DiskTimelines::new(me, disks.of(me), tables.as_ref());
        let setup = Setup { config: &config, tables, now };
        let view = State::new(Shard::CLUSTER, None, Arc::clone(tables));
        let mut machine = Cluster::default();
        machine.plan.begin(&pods, routes.holdings());
        machine.plan.spread(config.payment_pods, config.stock_pods);
        let formed = Members::first(&machine.plan.cluster_voters());
        // What was replaced since is no part of it: the log, which may be read from its beginning, says when.
        machine.rebuild(&view);
        let holding = disks.cluster_holding(&machine.plan);
        let mut cluster = Group::new(setup, Shard::CLUSTER, Protocol::Paxos, holding, formed);
        cluster.machine = machine;
        let mut node = Self {
            out: Outbox::new(me),
            routes,
            cluster: ClusterShard::new(cluster),
            stock: ShardMap::new(),
            payment: ShardMap::new(),
            ingress: Ingress::new(config.seed, config.timing),
            heard: FxHashMap::default(),
            copies: Copies::new(config.seed),
            pace: Pace::new(me, &pods, config.timing.heartbeat, config.gathered, now),
            disks,
            lost: Lost::default(),
            timelines,
            behind: BTreeSet::new(),
            has_caught_up: false,
            started: now,
            due: Vec::new(),
            log: Log::new(written(tables.as_ref())),
            newest: Logged::default(),
            touched: BTreeSet::new(),
            look_over_at: now,
            members_at: now,
            planned: (0, now),
            schedule: Schedule::default(),
            reported: (0, now),
            followed: 0,
            clearing: BTreeSet::new(),
            tables: Arc::clone(tables),
            reads_settled: 0,
            recovering: true,
            config,
        };
        node.begin_with_plan(now);
        node.fall_behind();
        node
    }

    #[must_use]
    pub const fn trail(&self) -> &Trail {
        &self.out.trail
    }

    /// Takes one input.
    pub fn step(&mut self, now: Time, input: Input) {
        if self.is_replaced() {
            return;
        }
        self.ingress.standstill.runs(now);
        self.out.trail.now = now;
        match input {
            Input::Request { client, request: Request { op: Op::Scale(scale), .. }, .. }
                if scale.pods > self.config.pods_max =>
            {
                let why = NotScaled::TooMany { pods: scale.pods, known: self.config.pods_max };
                self.out.reply(client, Outcome::Refused(Refusal::NotScaled(why)));
            }
            Input::Request { client, request, deadline } => {
                if self.ingress.len() >= self.config.limits.requests_max {
                    self.out.reply(client, Outcome::Overloaded);
                    return;
                }
                self.out.mark(request.id.0, Stage::Received);
                let actions =
                    self.with_map(|ingress, map| ingress.begin(now, client, request, deadline, map));
                self.act(now, actions);
            }
            Input::Gone { client } => self.ingress.gone(client),
            Input::Frame { from, messages } => {
                for message in messages {
                    self.message(now, from, message);
                }
            }
            Input::Link { peer, up } => self.link(now, peer, up),
            Input::Waiting(waiting) => self.heard_waiting(now, waiting),
            Input::Raise { level, marked } => self.raise_level(level, &marked),
            Input::Written(position) => self.log.tables_written(position),
            Input::HandOver if breaks::is("stop-keeps-leading") => {}
            Input::HandOver => self.pace.announce(now, Duty::Stopping),
            Input::Drain(drained) => {
                self.pace.announce(now, if drained { Duty::Drained } else { Duty::Full })
            }
        }
        self.local(now);
    }

    fn link(&mut self, now: Time, peer: PodId, up: bool) {
        self.out.link(peer, up);
        if !up {
            self.routes.forget_hints_of(peer);
        }
        self.copies_lost(now, peer, up);
        self.pace.link(now, peer);
        self.touch_all();
        self.groups_mut().for_each(|group| group.step(&mut |replica| replica.link(now, peer, up)));
        for payment in self.payment.values_mut() {
            payment.orders.follow(payment.group.ballot());
            payment.orders.link(now, peer, up);
        }
        self.take_effects();
        self.settle(now);
        if up {
            self.timelines.link(peer, &mut self.out);
            // What was queued on the old link is lost: whatever its other end owes an answer to goes again.
            let led: Vec<ShardNo> = (0..self.config.shards).map(ShardNo).collect();
            for no in led {
                if self.routes.leader(Shard { module: Module::Stock, no }) == Some(peer) {
                    self.stock_leader_changed(now, no);
                }
            }
            self.inquire_of(now, peer);
            self.shards().into_iter().for_each(|shard| self.announce(shard, &[peer]));
        }
        self.call_again(now, peer);
    }

    /// The first message has come on the link from `peer`. What it answered before that link was up is lost.
    fn linked_by(&mut self, now: Time, peer: PodId, timelines: &Timelines) {
        self.heard_timelines(peer, timelines);
        self.call_again(now, peer);
    }

    /// Messages to this pod itself that rest on nothing undurable.
    fn local(&mut self, now: Time) {
        loop {
            self.settle(now);
            while let Some(message) = self.out.take_local() {
                self.message(now, self.config.me, message);
            }
            if self.touched.is_empty() {
                break;
            }
        }
    }

    pub(super) fn touch_all(&mut self) {
        self.touched = self.shards().into_iter().collect();
    }

    fn message(&mut self, now: Time, from: PodId, message: Message) {
        let touched = Self::touched_by(&message);
        self.touched.extend(touched);
        self.count_refill(&message);
        match message {
            Message::Paxos { shard, message: paxos::Message::Offer(_), .. }
                if self.would_hold_up(shard, from) => {}
            Message::Paxos { shard, replica, message } => {
                if let Some(group) = self.group_mut(shard)
                    && group.replica().member_of(from).disk == replica
                {
                    group.handle(now, from, message);
                }
            }
            Message::Order { shard, replica, to, message } => {
                if let Some(payment) = self.payment.get_mut(&shard)
                    && payment.orders.replica.member_of(from).disk == replica
                    && payment.orders.replica.member().disk == to
                {
                    if let eventual::Message::Ack { under, .. } = message {
                        // No answer of the owner of orders counts below it.
                        payment.group.heed(now, from, under);
                    }
                    payment.orders.follow(payment.group.ballot());
                    payment.orders.handle(now, from, message);
                }
            }
            Message::Call(call) => self.asked(now, from, *call),
            Message::Response { id, stamp, response } => self.told(now, from, id, stamp, response),
            Message::Reserve { shard, txn, lines, wait, watermark } => match self.stock.get_mut(&shard) {
                Some(stock) => stock.reserve(from, txn, lines, wait, watermark),
                None => self.coordinates_not(from, shard, txn.shard),
            },
            Message::Resolve { shard, confirm, release, watermark } => match self.stock.get_mut(&shard) {
                Some(stock) => stock.resolve(from, confirm, release, watermark),
                None => self.coordinates_not(from, shard, watermark.shard),
            },
            Message::Vote { .. }
            | Message::Resolved { .. }
            | Message::Decided(_)
            | Message::Inquire { .. }
            | Message::Outcomes { .. } => {
                if let Some(payment) = touched.and_then(|shard| self.payment.get_mut(&shard.no)) {
                    payment.heard(now, from, message);
                }
            }
            Message::NotCoordinator { shard, payment, leader } => {
                self.not_coordinated(now, from, shard, payment, leader);
            }
            Message::Leads(shard) => self.routes.hint(now, shard, from),
            Message::Doubt { payment, stock, txns, asked_by } => {
                self.doubt(from, payment, stock, txns, asked_by)
            }
            Message::Fate { stock, fates } => {
                if let Some(stock) = self.stock.get_mut(&stock) {
                    stock.fates(fates);
                }
            }
            Message::Relay { to, from: origin, message } if to == self.config.me => {
                self.message(now, origin, *message);
            }
            Message::Relay { to, from: origin, .. } if from != origin || !self.out.is_up(to) => {}
            Message::Relay { to, .. } => self.out.send_early(to, message),
            Message::Copy(part) => self.part_arrived(now, from, part),
            Message::Copied { shard, copy, next } => self.copied(now, from, shard, copy, next),
            Message::Read { shard, id, op } => self.read(from, shard, id, &op),
            Message::ReadAnswer { id, shown } => self.read_answer(now, from, id, *shown),
            Message::Ping { sent, waits, duty } => {
                self.pace.asked(now, from, waits, duty);
                self.out.send(from, Message::Pong(sent));
            }
            Message::Operator(_) | Message::Failed(_) => {}
            Message::Pong(sent) => self.pace.answered(now, from, sent),
            Message::Refilling(refill) => self.heard_refill(from, *refill),
            Message::Timelines(theirs) => self.linked_by(now, from, &theirs),
            Message::Synced { run, position } => self.timelines.heard(from, run, position),
        }
        if let Some(shard) = touched {
            self.take_effects_of(shard);
        }
    }

    fn stock_leader_changed(&mut self, now: Time, no: ShardNo) {
        for payment in self.payment.values_mut() {
            payment.stock_leader_changed(now, no);
            payment.pass_on(&mut self.out);
        }
        self.touched.extend(self.payment.keys().map(|no| Shard { module: Module::Payment, no }));
    }

    /// Lets the parts that were touched pass on what they have to say.
    pub(super) fn settle(&mut self, now: Time) {
        if self.recovering {
            return;
        }
        while let Some(shard) = self.touched.pop_first() {
            let no = shard.no;
            let (copies, leader) = match shard.module {
                Module::Cluster => (self.cluster.poll(), self.cluster.group.leader()),
                Module::Stock => match self.stock.get_mut(&no) {
                    Some(stock) => (stock.poll(), stock.group.leader()),
                    None => continue,
                },
                Module::Payment | Module::Order => match self.payment.get_mut(&no) {
                    Some(payment) => {
                        payment.surround(now, &self.out);
                        (payment.poll(now, &self.routes), payment.group.leader())
                    }
                    None => continue,
                },
            };
            self.take_effects_of(shard);
            for peer in copies {
                self.copy_wanted(now, shard, peer);
            }
            self.routes.observe(shard, leader);
            if shard == Shard::CLUSTER {
                self.follow_disks(now);
                self.follow_plan(now);
            }
        }
        let changed = self.routes.take_changed();
        if changed.is_empty() {
            return;
        }
        // What waited for a leader goes on.
        let peers = self.peers();
        for shard in &changed {
            self.announce(*shard, &peers);
            if shard.module == Module::Stock {
                self.stock_leader_changed(now, shard.no);
            }
        }
        let lost = self.ingress.due(now, Span(u64::MAX), |shard, to| {
            changed.contains(&shard) && to != self.routes.leader(shard)
        });
        self.send_calls(now, lost);
    }

    /// Lets time pass.
    pub fn tick(&mut self, now: Time) {
        if self.is_replaced() {
            return;
        }
        self.ingress.standstill.runs(now);
        self.out.trail.now = now;
        self.tick_pace(now);
        let mut woken = Vec::new();
        for group in self.groups_mut().filter(|group| group.next_wakeup() <= now) {
            group.tick(now);
            woken.push(group.shard());
        }
        self.touched.extend(woken);
        self.stock.values_mut().for_each(|stock| stock.tick(now, &self.routes));
        for (no, payment) in self.payment.iter_mut() {
            let shard = Shard { module: Module::Payment, no };
            if payment.orders.replica.next_wakeup() <= now {
                payment.orders.tick(now);
                self.touched.insert(shard);
            }
            if payment.next_checkout_wakeup() <= now {
                self.touched.insert(shard);
            }
            payment.tick_checkouts(now);
        }
        self.take_effects();
        self.follow_batches();
        self.tick_copies(now);
        self.catch_up();
        self.tick_members(now);
        self.tick_refill(now);
        self.local(now);
        if self.look_over_at <= now {
            self.look_over_at = now + LOOK_OVER_EVERY;
            self.routes.expire_hints(now, |pod| self.out.is_up(pod));
            let expired = self.ingress.expire(now);
            self.act(now, expired);
            let unknown =
                |shard: Shard, to: Option<PodId>| to.is_none() && self.routes.leader(shard).is_some();
            let mut due = self.ingress.due(now, self.config.timing.ask_again, unknown);
            due.retain(|&id| {
                let (attempts, waited) = self.ingress.attempts(now, id);
                attempts > 0
                    || waited >= GUESS_AFTER
                    || self.ingress.shard_of(id).is_some_and(|s| self.routes.leader(s).is_some())
            });
            self.send_calls(now, due);
            self.local(now);
        }
    }

    /// When `tick` has something to do.
    #[must_use]
    pub fn next_wakeup(&self) -> Time {
        let groups = self.groups().map(Replicated::next_wakeup);
        let stock = self.stock.values().map(StockShard::next_wakeup);
        let payment = self.payment.values();
        let payment = payment.flat_map(|p| [p.orders.replica.next_wakeup(), p.next_checkout_wakeup()]);
        let pod = self.pace.next_wakeup().min(self.refill_wakeup());
        let mut at = groups.chain(stock).chain(payment).fold(pod, Time::min);
        if !self.ingress.is_empty() {
            at = at.min(self.look_over_at);
        }
        at
    }

    /// Ends the round: what its inputs led to.
    pub fn flush(&mut self, now: Time) -> Round {
        for (no, stock) in self.stock.iter_mut() {
            stock.turns();
            stock.group.flush(now);
            self.out.take(&mut stock.group.out);
            if stock.group.has_output() {
                self.touched.insert(Shard { module: Module::Stock, no });
            }
        }
        for (no, payment) in self.payment.iter_mut() {
            payment.group.flush(now);
            payment.pass_on(&mut self.out);
            if payment.group.has_output() {
                self.touched.insert(Shard { module: Module::Payment, no });
            }
        }
        self.cluster.group.flush(now);
        self.out.take(&mut self.cluster.group.out);
        self.touched.insert(Shard::CLUSTER);
        self.local(now);
        if self.is_replaced() {
            // Whatever this round holds would be said in the name of another disk.
            return Round::default();
        }
        let commit = self.commit(now);
        let mut round = self.out.drain();
        round.commit = commit;
        self.timelines.tell(&mut round);
        round
    }
}
