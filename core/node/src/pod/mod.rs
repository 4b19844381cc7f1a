//! Puts the parts of a pod together: which input goes to which part, and in which order the parts run.

mod bulk;
pub mod inspect;
mod start;

use crate::config::Config;
use crate::disks::{DiskRegistry, Refills, Survey};
use crate::health::handover::prefer_leaders;
use crate::health::{FailureDetector, Quiescence, Readiness, Timeouts};
use crate::io::RoundBuffer;
use crate::io::message::{Duty, Message, Part};
use crate::io::window::{Window, is_marker};
use crate::placement::{Receiver, Receiving, Reconciler, Replicas, Sending};
use crate::router::{Router, RouterEnv};
use crate::shards::Shards;
use crate::wal::{RollbackCheck, Wal};
use crate::{Bundles, Input, Round};
use bulk::{Senders, Turns};
use kassa_contract::ledger::LedgerTime;
use kassa_contract::level::Level;
use kassa_protocols::ids::{DiskId, Module, PodId, Replacement, Shard, ShardNo};
use kassa_protocols::paxos;
use kassa_protocols::time::Time;
use kassa_shop::cluster::Command;
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// One pod.
pub struct Node {
    config: Config,
    out: RoundBuffer,
    shards: Shards,
    router: Router,
    wal: Wal,
    rollback: RollbackCheck,
    detector: FailureDetector,
    quiescence: Quiescence,
    timeouts: Timeouts,
    readiness: Readiness,
    disks: DiskRegistry,
    refills: Refills,
    reconciler: Reconciler,
    sending: Sending,
    receiving: Receiving,
}

impl Node {
    /// Takes one input.
    pub fn step(&mut self, now: Time, input: Input) {
        if !self.wake(now) {
            return;
        }
        self.quiescence.note_input(now, &input, &mut self.detector);
        match input {
            Input::Request { client, request, deadline } => {
                self.route(now, |router, pod| router.handle_request(pod, client, request, deadline));
            }
            Input::Gone { client } => self.router.handle_gone(client),
            Input::Frame { from, messages } => {
                for message in messages {
                    if let Some(message) = bulk::hold_request(from, message, &mut self.out) {
                        self.handle_message(now, from, message);
                    }
                }
            }
            Input::Link { peer, up } => self.handle_link(now, peer, up),
            Input::Waiting(waiting) => {
                self.disks.handle_waiting(now, waiting, &mut self.shards, &self.detector, &mut self.out)
            }
            Input::Raise { level, marked } => self.raise_level(level, &marked),
            Input::Written(position) => self.wal.handle_written(position),
            Input::WallClock(wall) => {
                self.shards.handle_clock(now, self.config.me, Some(wall), LedgerTime(0))
            }
            Input::Read { to, response } => self.out.send_or_relay(to, *response),
            Input::HandOver => self.detector.announce(now, Duty::Stopping),
            Input::Drain(true) => self.detector.announce(now, Duty::Drained),
            Input::Drain(false) => self.detector.announce(now, Duty::Full),
        }
        self.run_to_rest(now);
    }

    /// Runs the timers that are due.
    pub fn tick(&mut self, now: Time) {
        if !self.wake(now) {
            return;
        }
        let has_clients = self.router.waiting().0 > 0;
        if has_clients {
            self.quiescence.note_client(now, &mut self.detector);
        }
        let is_beat = now >= self.detector.next_wakeup();
        if is_beat {
            let peers = |shards: &Shards, out: &RoundBuffer| self.disks.peers(shards.plan(), out);
            self.quiescence.judge(now, &mut self.detector, &mut self.shards, &mut self.out, peers);
        }
        if self.detector.tick(now, self.quiescence.watch(has_clients), &mut self.out) {
            prefer_leaders(&self.detector, &mut self.shards);
        }
        if is_beat {
            self.readiness.aside_mut().beat(now, self.config.me, &self.detector, &mut self.out);
        }
        if self.quiescence.is_asleep(now) {
            return;
        }
        self.shards.tick(now, self.router.routes(), &mut self.out);
        self.sending.tick(now, &mut self.shards, &self.out);
        for (from, chunk) in self.receive(|receiving, pod| receiving.tick(now, pod)) {
            self.handle_chunk(now, from, chunk);
        }
        self.readiness.tick(&self.shards);
        self.place(|reconciler, replicas, detector| reconciler.tick(now, replicas, detector));
        self.refills.tick(now, &self.shards, &self.disks, self.router.routes(), &mut self.out);
        self.run_to_rest(now);
        self.route(now, Router::tick);
        self.run_to_rest(now);
    }

    /// When `tick` has something to do.
    #[must_use]
    pub fn next_wakeup(&self) -> Time {
        let shards =
            self.quiescence.asleep_until().unwrap_or_else(|| shards_wakeup(&self.shards, &self.refills));
        shards.min(self.detector.next_wakeup()).min(self.router.next_wakeup())
    }

    /// Ends the round, and returns its effects. The node keeps the messages that depend on the disk until [`Self::release`].
    pub fn end_round(&mut self, now: Time) -> Round {
        let mut round =
            if self.quiescence.is_asleep(now) { self.out.drain() } else { self.flush_shards(now) };
        self.wal.gate_mut().hold(now, round.commit.as_ref(), std::mem::take(&mut round.late));
        self.complete_bundles(now, &mut round.early);
        round
    }

    /// Whether the event loop must finish all of its pending disk writes before it gives the node another input.
    #[must_use]
    pub fn must_wait_for_disk(&self, now: Time) -> bool {
        self.wal.gate().must_wait(now)
    }

    /// Returns the bundles that were waiting for the disk and may now be sent. `written` is the log position up to which all
    /// commits are written.
    ///
    /// A commit counts as written once its record is in the log. If the commit has `sync` set, the record must also be synced.
    /// Unless it has `in_background` set, its table changes must also be durable.
    pub fn release(&mut self, now: Time, written: u64) -> Bundles {
        let mut bundles = self.wal.gate_mut().release(now, written);
        if self.is_replaced() {
            bundles.clear();
        }
        self.complete_bundles(now, &mut bundles);
        bundles
    }

    /// Combines [`Self::end_round`] and [`Self::release`], for an event loop that waits for each disk write.
    ///
    /// The caller must write the round's `commit` before it sends the bundles in `late`, and before it gives the node another
    /// input.
    pub fn flush(&mut self, now: Time) -> Round {
        let round = self.end_round(now);
        Round { late: self.release(now, u64::MAX), ..round }
    }

    /// Adds this pod's synced log position and its clock to bundles that are about to leave.
    fn complete_bundles(&mut self, now: Time, bundles: &mut Bundles) {
        self.rollback.tell(self.wal.gate().synced(), bundles);
        self.shards.tell_clock(now, bundles);
    }

    fn flush_shards(&mut self, now: Time) -> Round {
        self.shards.flush(now, &mut self.out);
        self.run_to_rest(now);
        if self.is_replaced() {
            // This disk was replaced, so peers would mistake its messages for those of the new disk.
            return Round::default();
        }
        self.send_bulk(now);
        self.out.send_batches();
        let commit = self.wal.commit(now, &mut self.shards, &mut self.rollback, &mut self.out);
        self.quiescence
            .fall_asleep(now, &self.shards, &self.out, || shards_wakeup(&self.shards, &self.refills));
        Round { commit, ..self.out.drain() }
    }

    /// The disks that were replaced since the last call. Call this after every step, since frames of the old disks must be
    /// dropped from then on.
    pub fn take_replaced(&mut self) -> Vec<(PodId, Replacement)> {
        self.disks.take_replaced()
    }

    /// Records the current time. Returns `false` if this pod's disk was replaced, in which case the pod must do nothing.
    fn wake(&mut self, now: Time) -> bool {
        self.router.runs(now);
        self.out.set_time(now);
        if self.timeouts.are_due(now) {
            self.timeouts.adjust(
                now,
                &self.config.timing,
                self.wal.gate().delays(),
                &self.detector,
                &mut self.shards,
            );
        }
        !self.is_replaced()
    }

    fn route(&mut self, now: Time, step: impl FnOnce(&mut Router, &mut RouterEnv)) {
        step(&mut self.router, &mut RouterEnv { now, shards: &self.shards, out: &mut self.out });
    }

    fn place<R>(&mut self, step: impl FnOnce(&mut Reconciler, &mut Replicas, &FailureDetector) -> R) -> R {
        let Self { shards, disks, router, wal, out, reconciler, detector, .. } = self;
        step(reconciler, &mut Replicas { shards, disks, routes: router.routes_mut(), wal, out }, detector)
    }

    /// Sends each peer the data that has waited for room on its link.
    fn send_bulk(&mut self, now: Time) {
        let peers: SmallVec<PodId, 8> = self.out.windows().keys().copied().collect();
        for peer in peers {
            let mut turns = Turns::new(peer, &self.config.limits);
            while let Some(request) = turns.take(now, &mut self.senders()) {
                self.handle_message(now, peer, request);
                self.run_to_rest(now);
            }
        }
    }

    const fn senders(&mut self) -> Senders<'_> {
        let Self { shards, sending, detector, out, .. } = self;
        Senders { shards, sending, detector, out }
    }

    fn receive<R>(&mut self, step: impl FnOnce(&mut Receiving, &mut Receiver) -> R) -> R {
        let Self { shards, wal, out, receiving, .. } = self;
        step(receiving, &mut Receiver { shards, wal, out })
    }

    /// Proposes `level`, if this pod leads the cluster group and the disk of every pod is among the `marked` ones. A disk is
    /// marked once it has recorded the new level, which keeps older builds from using it.
    ///
    /// The check catches a pod with an old build that joined while the operator was marking the others. That pod would store the
    /// new level's entry, and crash whenever it tried to apply it. No old build can join after the check, since pods with a
    /// marked disk refuse its handshake.
    fn raise_level(&mut self, level: Level, marked: &BTreeMap<PodId, DiskId>) {
        let is_marked = |pod| marked.get(&pod).copied() == self.disks.of(pod);
        let are_all_marked = self.peers().into_iter().chain([self.config.me]).all(is_marked);
        if level > self.level() && are_all_marked {
            self.shards.submit_to_cluster(Command::Level(level));
        }
    }

    fn handle_link(&mut self, now: Time, peer: PodId, up: bool) {
        self.out.link(peer, up.then(|| Window::new(now, &self.config.limits)));
        if !up {
            self.router.routes_mut().forget_hints_of(peer);
        }
        self.sending.forget(now, peer, &mut self.shards);
        self.receive(|receiving, pod| receiving.link(peer, up, pod));
        self.detector.link(now, peer);
        self.shards.link(now, peer, up, &mut self.out);
        self.settle(now);
        if up {
            self.rollback.link(peer, &mut self.out);
            // What was queued on the old link is lost, so all that the peer has not answered is sent again.
            for no in (0..self.config.shards).map(ShardNo) {
                if self.router.routes().leader(Shard { module: Module::Stock, no }) == Some(peer) {
                    self.shards.stock_leader_changed(now, no, &mut self.out);
                }
            }
            self.shards.inquire_of(now, peer, &mut self.out);
            for shard in self.shards.list() {
                self.shards.announce(shard, &[peer], &mut self.out);
            }
        }
        self.route(now, |router, pod| router.repeat_calls_to(pod, peer));
    }

    fn handle_message(&mut self, now: Time, from: PodId, message: Message) {
        use Message::*;
        let touched = message.shard();
        self.refills.count(&message, &self.shards);
        let (me, shards, router, out) = (self.config.me, &mut self.shards, &mut self.router, &mut self.out);
        match message {
            Paxos { shard, replica, message } => {
                return self.handle_paxos(now, from, shard, replica, message);
            }
            Acks(acks) => acks
                .iter()
                .for_each(|ack| self.handle_paxos(now, from, ack.shard, ack.replica, ack.to_paxos())),
            Reserve { .. }
            | ReserveFor { .. }
            | Resolve { .. }
            | StockRequests(_)
            | StockAnswers(_)
            | Deliver { .. }
            | Delivered { .. }
            | Fate { .. }
            | NotCoordinator { .. }
            | Order { .. } => {
                shards.handle_message(now, from, message, router.routes_mut(), out);
            }
            Vote { .. } | Resolved { .. } | Doubt { .. } | Decided(_) | Inquire { .. } | Outcomes { .. } => {
                shards.handle_message(now, from, message, router.routes_mut(), out);
            }
            Call(call) => {
                let id = call.id;
                if shards.handle_call(now, from, *call, router.routes(), out) && from == me {
                    router.edited(id);
                }
            }
            Response { id, stamp, response } => {
                self.route(now, |router, pod| router.handle_response(pod, from, id, stamp, response));
            }
            Read { id, op, .. } => shards.handle_read(from, id, &op, out),
            ReadAnswer { id, shown } if Survey::has_asked(id) => {
                self.disks.survey_mut().record(now, id, &shown)
            }
            ReadAnswer { id, shown } => {
                self.route(now, |it, pod| it.handle_read_answer(pod, from, id, *shown))
            }
            ReadPosition { id, op } => shards.handle_read_position(from, id, &op, out),
            Position { id, position } => {
                self.route(now, |it, pod| it.handle_position(pod, from, id, *position))
            }
            Leads(shard) => router.routes_mut().hint(now, shard, from),
            Copy(chunk) => self.handle_chunk(now, from, chunk),
            Copied { shard, copy, next } => self.sending.handle_ack(now, from, (shard, copy, next), shards),
            Refilling(refill) => self.refills.note(from, Some(*refill)),
            Relay { to, from: origin, message } if to == me => self.handle_message(now, origin, *message),
            Relay { to, from: origin, .. } if from != origin || !out.is_up(to) => {}
            Relay { to, .. } => out.send_before_sync(to, message),
            Ping { sent, waits, duty } => {
                self.detector.handle_ping(now, from, waits, duty);
                answer_ping(from, sent, out);
            }
            Pong(sent) if is_marker(sent) => {
                out.window(from).into_iter().for_each(|it| it.handle_answer(now, sent))
            }
            Pong(sent) if from == me => self.readiness.aside_mut().handle_pong(now, sent),
            Pong(sent) => self.detector.handle_pong(now, from, sent),
            // A peer reports that `pod` does not answer pings. Idle shards here must then resume their heartbeats, in case `pod`
            // was their leader. Ignore the report if `pod` is not connected: the heartbeats run anyway then, and this pod could
            // not ping `pod` to learn that it answers again.
            Silent(pod) if !out.is_up(pod) => {}
            Silent(pod) => self.detector.handle_silent(now, pod),
            Timelines(theirs) => {
                self.rollback.compare(from, &theirs);
                self.rollback.learn(&theirs, |pod| self.disks.of(pod));
                // A peer sends `Timelines` whenever it connects to this pod. Responses on its previous connection may be lost, so
                // repeat the calls that it has not answered.
                self.route(now, |router, pod| router.repeat_calls_to(pod, from));
            }
            Synced { run, position } => self.rollback.handle_synced(from, run, position),
            Clock { wall, latest } => shards.handle_clock(now, from, wall, latest),
            Operator(_) | Failed(_) | SecondCluster(_) => {}
        }
        if let Some(shard) = touched {
            self.shards.touch(shard, &mut self.out);
        }
    }

    fn handle_chunk(&mut self, now: Time, from: PodId, chunk: Part) {
        let shard = chunk.shard;
        if self.receive(|receiving, pod| receiving.handle_chunk(now, from, chunk, pod)) {
            self.readiness.fall_behind(&self.shards);
        }
        let is_voter = self.shards.group(shard).is_some_and(|it| it.replica().is_member());
        if is_voter && self.receiving.needs(shard) {
            self.readiness.await_known_entries(shard);
        }
    }

    /// Passes a Paxos message to its shard. `replica` tells the sender's replica from earlier ones on the same pod. The message
    /// is dropped if this pod expects another number.
    fn handle_paxos(&mut self, now: Time, from: PodId, shard: Shard, replica: u32, message: paxos::Message) {
        // Decline a healthy leader's offer of leadership if this pod would keep clients waiting. The leader knows only that this
        // pod has caught up on this shard's log. But the pod may still be busy catching up on other shards. Or it may lack some
        // of this shard's carts, and as leader would answer nothing until it had fetched them. On slow disks the election
        // itself keeps clients waiting, which is worth it only if the shard must leave the leader's pod.
        let may_stay = || self.shards.group(shard).is_some_and(|it| it.holding().wanted.contains(&from));
        let would_hold_up = || {
            self.shards.lacks_orders(shard)
                || self.readiness.applies_backlog(&self.shards)
                || self.timeouts.are_elections_slow() && may_stay()
        };
        if matches!(message, paxos::Message::Offer(_))
            && self.detector.unfitness(from) == 0
            && would_hold_up()
        {
            return;
        }
        if let Some(group) =
            self.shards.group_mut(shard).filter(|it| it.replica().member_of(from).disk == replica)
        {
            if group.handle(now, from, message) {
                self.shards.touch(shard, &mut self.out);
            } else {
                self.out.take(group.out());
            }
        }
    }

    /// Runs the shards, and this pod's messages to itself, until nothing is left to do.
    fn run_to_rest(&mut self, now: Time) {
        loop {
            self.settle(now);
            while let Some(message) = self.out.take_local() {
                self.handle_message(now, self.config.me, message);
            }
            self.shards.exchange_locally(now, self.router.routes(), &mut self.out);
            if !self.shards.is_touched() {
                return;
            }
        }
    }

    /// Polls each shard that may have new outputs. Then redirects calls and checkouts to any leaders that have changed.
    fn settle(&mut self, now: Time) {
        while let Some(shard) = self.shards.poll(now, self.router.routes(), &mut self.out) {
            let Some(group) = self.shards.group_mut(shard) else { continue };
            self.router.routes_mut().observe(shard, group.replica().leader());
            for peer in group.take_snapshots_wanted() {
                self.sending.enqueue(shard, peer);
            }
            if shard == Shard::CLUSTER {
                self.follow_disks(now);
                self.follow_plan(now);
            }
        }
        let changed = self.router.routes_mut().take_changed();
        if changed.is_empty() {
            return;
        }
        let peers = self.peers();
        for shard in &changed {
            self.shards.announce(*shard, &peers, &mut self.out);
            if shard.module == Module::Stock {
                self.shards.stock_leader_changed(now, shard.no, &mut self.out);
            }
        }
        self.route(now, |router, pod| router.follow_leaders(pod, &changed));
    }

    /// Acts on the disks that the cluster group has replaced.
    fn follow_disks(&mut self, now: Time) {
        let replaced = self.disks.follow(&self.shards.cluster().disks);
        if replaced.is_empty() || self.is_replaced() {
            return;
        }
        self.wal.checkpoint_now(Shard::CLUSTER);
        self.detector.follow(now, &self.peers(), false);
        for pod in replaced {
            self.refills.note(pod, None);
            self.rollback.forget(pod);
            self.router.routes_mut().forget_hints_of(pod);
        }
        self.shards.hold(now, Shard::CLUSTER, self.disks.cluster_holding(self.shards.plan()));
        self.shards.take_effects(&mut self.out);
        self.shards.touch_all();
    }

    /// Acts on a new plan of who holds which shard.
    fn follow_plan(&mut self, now: Time) {
        if self.is_replaced() || !self.reconciler.follow(now, self.shards.plan()) {
            return;
        }
        for shard in self.place(|_, replicas, _| replicas.follow_plan(now)) {
            self.receive(|receiving, pod| receiving.abandon(shard, pod));
            self.readiness.forget(shard);
        }
        self.detector.follow(now, &self.peers(), self.shards.plan().is_moving(|pod| self.out.is_up(pod)));
        self.detector.follow_modules(&self.shards.plan().pods_by_module());
        prefer_leaders(&self.detector, &mut self.shards);
        self.shards.touch_all();
    }
}

fn shards_wakeup(shards: &Shards, refills: &Refills) -> Time {
    shards.next_wakeup().min(refills.next_wakeup(shards))
}

/// A marker measures the link alone. Any other ping measures the disk too.
fn answer_ping(from: PodId, sent: Time, out: &mut RoundBuffer) {
    if is_marker(sent) {
        out.send_before_sync(from, Message::Pong(sent));
    } else {
        out.send_after_sync(from, Message::Pong(sent));
    }
}
