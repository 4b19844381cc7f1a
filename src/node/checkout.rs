//! Checkouts of one payment shard at its leader: carries out what the coordinator says.
//!
//! What it says to stock shards is gathered and posted to their leaders; a charge is submitted to the shard's own
//! log. Nothing is told on the strength of what only this pod believes: an outcome is an applied charge, or a
//! refusal behind a round of reads that began after it.

use super::config::Commit;
use super::message::{Fate, Message, Response};
use super::orders::Held;
use super::payment::PaymentShard;
use super::routes::Routes;
use super::trail::{Attempt, Stage};
use super::waiter::{Requester, Waiter};
use crate::checkout::Vote;
use crate::checkout::coordinator::Coordinator;
use crate::checkout::outgoing::ToStock;
use crate::checkout::step::{Checkout, Step, Then};
use crate::modules::payment::{self, Charge, Command, OrderRef};
use kassa_contract::money::Money;
use kassa_contract::request::{Answer, OrderId, Outcome, Refusal};
use kassa_protocols::breaks;
use kassa_protocols::ids::{Ballot, Module, PodId, Shard, ShardNo, TxnId};
use kassa_protocols::time::Time;

impl PaymentShard {
    /// `Lead(ballot)` is applied: this pod coordinates, and finishes what its predecessors charged.
    pub(super) fn lead_checkouts(&mut self, now: Time, ballot: Ballot) {
        let (unfinished, prepared) = (self.group.machine.unfinished(), self.group.machine.prepared());
        let (mut coordinator, steps) = Coordinator::new(now, self.no, ballot, self.stock_shards, unfinished);
        for (txn, vote) in prepared {
            coordinator.inherit(*txn, &vote.shards);
        }
        self.blocking.lead(prepared);
        self.coordinator = Some(coordinator);
        self.outgoing.lead(now, self.stock_shards);
        self.run(now, steps);
    }

    /// This pod coordinates no longer: whoever waits asks the next leader.
    pub(super) fn drop_checkouts(&mut self) {
        for requester in self.coordinator.take().into_iter().flat_map(Coordinator::into_requesters) {
            self.ask_again(requester);
        }
        for waiter in self.blocking.leave() {
            self.void(waiter);
        }
        self.folding.clear();
    }

    pub(super) fn checkout(&mut self, now: Time, requester: Requester, order: OrderRef, deadline: Time) {
        let key = requester.key.expect("a checkout is a mutation");
        if self.coordinator.as_ref().is_some_and(|coordinator| coordinator.is_active(&order.order)) {
            return self.ask_again(requester);
        }
        if self.group.look(|payments, view| payments.is_repeat(view, &order, key)) {
            let command = Command::Repeat { key, order: order.clone() };
            return self.submit(command, Waiter::Repeat { order, requester, deadline });
        }
        self.attempt(now, Checkout { order, key, requester, deadline, since: now }, false);
    }

    /// Reserves what the order holds now.
    fn attempt(&mut self, now: Time, checkout: Checkout<Requester>, in_turn: bool) {
        let id = &checkout.order.order;
        let batch = self.group.machine.order_batch(id).cloned();
        if batch.as_ref().is_some_and(|batch| batch.incarnation > checkout.order.incarnation) {
            return self.respond(checkout.requester, Response::Overwritten(batch));
        }
        match self.orders.checkout_lines(id, batch.as_ref()) {
            None => {
                let refusal = Refusal::OrderNotFound(id.clone());
                self.refuse_after_round(checkout, refusal);
            }
            Some(lines) => {
                if let Some(txn) = self.coordinator.as_ref().map(Coordinator::upcoming) {
                    self.group.out.mark(checkout.requester.trace, Stage::Began(Attempt::of(txn)));
                }
                self.coordinate(now, |c| c.begin(now, checkout, lines, in_turn));
            }
        }
    }

    pub(super) fn coordinate<S: IntoIterator<Item = Step<Requester>>>(
        &mut self,
        now: Time,
        act: impl FnOnce(&mut Coordinator<Requester>) -> S,
    ) {
        if let Some(steps) = self.coordinator.as_mut().map(act) {
            self.run(now, steps);
        }
    }

    /// Carries out what the coordinator says.
    fn run(&mut self, now: Time, steps: impl IntoIterator<Item = Step<Requester>>) {
        for step in steps {
            match step {
                Step::Reserve { shard, txn, units, wait } => {
                    self.outgoing.reserve(shard, txn, units, wait);
                }
                Step::Release { shard, txn } => self.outgoing.release(shard, txn),
                Step::Confirm { shard, txn } => self.outgoing.confirm(now, shard, txn),
                Step::Watermark(shard) => self.outgoing.moved(shard),
                Step::Finished(txn) => self.outgoing.finish(now, txn),
                Step::Begin { checkout, in_turn } => self.attempt(now, checkout, in_turn),
                Step::Granted { txn, order } => {
                    let batch = self.group.machine.order_batch(&order).cloned();
                    let lines = self.orders.checkout_lines(&order, batch.as_ref());
                    self.coordinate(now, |c| c.charge(now, txn, lines));
                }
                Step::Charge { charge, reserved_in } => {
                    self.group.out.counts.reserve.record(reserved_in);
                    self.propose(charge);
                }
                Step::Refuse { checkout, refusal } => self.refuse_after_round(checkout, refusal),
                Step::Paid { checkout, total } => self.paid(&checkout, total),
                Step::Respond { checkout, outcome } => self.not_charged(checkout.requester, outcome),
            }
        }
    }

    fn mark(&mut self, txn: TxnId, stage: Stage) {
        self.group.out.mark(Attempt::of(txn).subject(), stage);
    }

    /// Proposes the charge or, in the blocking commit, asks for the last vote.
    fn propose(&mut self, charge: Charge) {
        self.mark(charge.receipt.txn, Stage::ChargeProposed);
        let waiter = Waiter::Charge(charge.receipt.txn);
        let command = match self.commit {
            Commit::Reserve => Command::Charge(charge),
            Commit::Blocking => Command::Prepare(charge),
        };
        self.submit(command, waiter);
    }

    /// The decision is made; or the last vote is in, and it is to be made.
    pub(super) fn charge_applied(&mut self, now: Time, txn: TxnId, outcome: payment::Outcome) {
        self.mark(txn, Stage::ChargeApplied);
        if outcome == payment::Outcome::Prepared {
            return self.voted_yes(txn);
        }
        self.unlock(txn);
        let then = match outcome {
            payment::Outcome::Charged(total) => return self.charged(now, txn, total),
            payment::Outcome::AlreadyPaid(total) => Then::Paid(total),
            payment::Outcome::Refused(refusal) => Then::Respond(Outcome::Refused(refusal)),
            payment::Outcome::Aborted | payment::Outcome::Overwritten => Then::Again,
            payment::Outcome::Prepared
            | payment::Outcome::Done(_)
            | payment::Outcome::NotPaid
            | payment::Outcome::Acknowledged => unreachable!("a charge has an outcome of its own"),
        };
        self.coordinate(now, |c| c.release(now, txn, then));
    }

    /// The charge or the vote was taken back before it was proposed, so it will never be applied.
    pub(super) fn charge_withdrawn(&mut self, now: Time, txn: TxnId) {
        self.unlock(txn);
        self.coordinate(now, |c| c.release(now, txn, Then::Respond(Outcome::Unknown)));
    }

    /// The charge is applied: its client is told, and in time all stock shards.
    pub(super) fn charged(&mut self, now: Time, txn: TxnId, total: Money) {
        let checkout = self.coordinator.as_mut().and_then(|c| c.take_charged(txn));
        self.coordinate(now, |c| c.charged(now, txn));
        if let Some(checkout) = checkout {
            let counts = &mut self.group.out.counts;
            counts.checkouts.committed += 1;
            counts.charge.record(now.since(checkout.since));
            self.paid(&checkout, total);
        }
    }

    fn paid(&mut self, checkout: &Checkout<Requester>, total_cost: Money) {
        let answer = Answer::CheckedOut { order: checkout.order.order.clone(), total_cost };
        self.tell(checkout.requester, Outcome::Done(answer));
    }

    /// It has ended without a charge, behind nothing that may still change that.
    fn not_charged(&mut self, requester: Requester, outcome: Outcome) {
        self.group.out.counts.not_charged(&outcome);
        // It rests on the order's lines, and nothing else records them.
        self.orders.hold(requester, Held::Outcome(outcome));
    }

    /// A refusal that is no outcome of a charge waits for a round that begins now.
    fn refuse_after_round(&mut self, checkout: Checkout<Requester>, refusal: Refusal) {
        self.read(Command::Nothing, Waiter::Refuse(Box::new(checkout), refusal));
    }

    /// The round has passed. If the order was charged, removed or overwritten by now, it is checked out anew.
    pub(super) fn refuse_checkout(&mut self, now: Time, checkout: Checkout<Requester>, refusal: Refusal) {
        let overtaken = self.group.look(|payments, view| {
            let payments = payments.order(view, &checkout.order);
            payments.map_or(true, |payments| payments.charge().is_some() || payments.closed)
        });
        // This one says nothing of what else may have happened to the order.
        if !overtaken || matches!(refusal, Refusal::OrderNotFound(_)) {
            return self.not_charged(checkout.requester, Outcome::Refused(refusal));
        }
        self.checkout(now, checkout.requester, checkout.order, checkout.deadline);
    }

    /// Stock shards answer; and pods talk about decisions of the blocking commit.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these concern the checkouts of a payment shard")]
    pub fn heard(&mut self, now: Time, from: PodId, message: Message) {
        match message {
            Message::Vote { shard, txn, vote } => {
                self.mark(txn, Stage::Voted { shard, granted: matches!(vote, Vote::Granted(_)) });
                self.coordinate(now, |c| c.voted(now, shard, txn, vote));
            }
            Message::Resolved { shard, txns, watermark } => self.resolved(now, shard, &txns, watermark),
            Message::Decided(txn) => self.decided(now, txn),
            Message::Inquire { txns, .. } => self.inquired(from, &txns),
            Message::Outcomes { told, .. } => self.outcomes(now, from, told),
            _ => {}
        }
    }

    fn resolved(&mut self, now: Time, shard: ShardNo, txns: &[TxnId], watermark: TxnId) {
        let Some(coordinator) = &self.coordinator else { return };
        // Before the acknowledgements count, so that the watermark which they move is sent too.
        self.outgoing.heard(coordinator, shard, watermark);
        for &txn in txns {
            self.coordinate(now, |c| c.acknowledged(now, shard, txn));
        }
    }

    /// A stock shard asks what became of its reservations.
    pub fn doubt(&mut self, from: PodId, stock: ShardNo, txns: Vec<TxnId>) {
        if self.is_serving() {
            self.read(Command::Nothing, Waiter::Doubt { from, stock, txns });
        }
    }

    pub(super) fn fates(&mut self, from: PodId, stock: ShardNo, txns: Vec<TxnId>) {
        let (ballot, unfinished) = (self.group.ballot(), self.group.machine.unfinished());
        let coordinator = self.coordinator.as_ref();
        let fate = |txn: TxnId| {
            // In flight first: a charge that is proposed and not applied yet has decided nothing.
            if coordinator.is_some_and(|c| c.in_flight(txn)) {
                Fate::InFlight
            } else if coordinator.is_some_and(|c| c.is_confirming(txn)) || unfinished.contains_key(&txn) {
                Fate::Charged
            } else {
                Fate::Aborted
            }
        };
        let fates = txns.into_iter().filter(|txn| txn.ballot <= ballot).map(|txn| (txn, fate(txn))).collect();
        self.group.out.post(from, Message::Fate { stock, fates });
    }

    pub(super) fn finished_applied(&mut self, txns: &[TxnId]) {
        let Some(coordinator) = &mut self.coordinator else { return };
        txns.iter().for_each(|&txn| coordinator.finished(txn));
    }

    /// A stock shard has a new leader, or the link to it is new: what it owes an answer to is sent again.
    pub fn stock_leader_changed(&mut self, now: Time, shard: ShardNo) {
        self.coordinate(now, |c| c.resend(now, Some(shard), true));
    }

    pub fn tick_checkouts(&mut self, now: Time) {
        if self.coordinator.is_none() {
            return;
        }
        let Some(stock_shards) = self.outgoing.look_over(now) else { return };
        for shard in stock_shards {
            self.stock_leader_changed(now, shard);
        }
        self.tick_votes(now);
        let before = self.outgoing.reserves();
        self.coordinate(now, |c| c.resend(now, None, false));
        self.outgoing.repeated(before);
        let Some(coordinator) = &mut self.coordinator else { return };
        let steps = coordinator.expire(now, |txn| self.blocking.locks.withdraw(txn));
        self.run(now, steps);
    }

    #[must_use]
    pub fn next_checkout_wakeup(&self) -> Time {
        self.coordinator.as_ref().map_or(Time(u64::MAX), |coordinator| self.outgoing.next_wakeup(coordinator))
    }

    /// Posts what this round's checkouts have for the stock shards, and logs what is finished.
    pub(super) fn post_checkouts(&mut self, now: Time, routes: &Routes) {
        if breaks::is("watermark-before-lead")
            && self.coordinator.is_none()
            && !self.group.is_leading()
            && self.group.leader() == Some(routes.me())
        {
            self.lead_checkouts(now, self.group.ballot());
        }
        let Some(coordinator) = &self.coordinator else { return };
        let out = &mut self.group.out;
        for (shard, watermark, message) in self.outgoing.take(now, coordinator) {
            let stock = Shard { module: Module::Stock, no: shard };
            let Some(leader) = routes.leader_or_guess(stock, now) else { continue };
            match message {
                ToStock::Resolve { confirm, release } => {
                    out.post(leader, Message::Resolve { shard, confirm, release, watermark });
                }
                ToStock::Reserve { txn, units: lines, wait, again } => {
                    let message = Message::Reserve { shard, txn, lines, wait, watermark };
                    if again { out.post_again(leader, message) } else { out.post(leader, message) }
                }
            }
        }
        let txns = self.outgoing.take_finished(now);
        if !txns.is_empty() {
            self.submit(Command::Finished(txns.clone()), Waiter::Finished(txns));
        }
    }

    /// Whether the order's charge is proposed and not applied: its edits are to come later.
    pub(super) fn is_charging(&self, order: &OrderId) -> bool {
        self.coordinator.as_ref().is_some_and(|coordinator| coordinator.is_charging(order))
    }
}
