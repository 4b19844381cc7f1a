//! Drives the coordinator of one payment shard at its leader, for checkouts of carts and for purchases alike.
//!
//! Messages for stock shards are collected and sent to their leaders. A charge is submitted to the shard's own log. A deposed
//! leader must not answer from outdated records. So a success is sent only after its charge is applied, and a refusal that is not
//! logged waits until a majority confirms that this pod still leads (a read-index round).

use super::{PaymentShard, PaymentWait};
use crate::group::{Replicated, Requester};
use crate::io::exchange::{Batched, Batches};
use crate::io::message::{Fate, Message, ReserveRequest, StockRequest};
use crate::io::{Attempt, Routes, Stage};
use crate::shards::carts::HeldReply;
use kassa_contract::request::{Outcome, Refusal};
use kassa_protocols::ids::{Ballot, Module, PodId, Shard, ShardNo, TxnId};
use kassa_protocols::time::Time;
use kassa_shop::checkout::Vote;
use kassa_shop::checkout::coordinator::Coordinator;
use kassa_shop::checkout::outgoing::ToStock;
use kassa_shop::checkout::step::{Checkout, Step, Subject, Then};
use kassa_shop::machine::Sharded;
use kassa_shop::payment::Command;

impl PaymentShard {
    /// Starts a coordinator when this pod becomes leader. The coordinator also finishes the charges that earlier leaders left
    /// open.
    pub(super) fn lead_checkouts(&mut self, now: Time, ballot: Ballot) {
        let unfinished = self.service.machine().unfinished();
        let (mut coordinator, steps) = Coordinator::new(now, self.no, ballot, self.shards, unfinished);
        if let Some(blocking) = &mut self.blocking {
            blocking.lead(self.service.machine().prepared(), &mut coordinator);
        }
        self.coordinator = Some(coordinator);
        self.outgoing.lead(now, self.shards);
        self.run(now, steps);
    }

    /// Drops the coordinator when this pod loses leadership, and tells all requesters to ask the next leader.
    pub(super) fn drop_checkouts(&mut self) {
        for requester in self.coordinator.take().into_iter().flat_map(Coordinator::into_requesters) {
            self.service.ask_again(requester);
        }
        self.drop_locks();
        self.folding.clear();
    }

    /// Starts an attempt to reserve the units of a purchase, or of a cart's current lines.
    fn attempt(&mut self, now: Time, checkout: Checkout<Requester>, in_turn: bool) {
        match checkout.subject {
            Subject::Cart(_) => self.attempt_cart(now, checkout, in_turn),
            Subject::Purchase(_) => self.attempt_purchase(now, checkout, in_turn),
        }
    }

    pub(super) fn mark_attempt(&mut self, requester: Requester) {
        if let Some(txn) = self.coordinator.as_ref().map(Coordinator::upcoming) {
            self.service.out().mark(requester.trace, Stage::Began(Attempt::of(txn)));
        }
    }

    pub(super) fn coordinate(
        &mut self,
        now: Time,
        act: impl FnOnce(&mut Coordinator<Requester>) -> Vec<Step<Requester>>,
    ) {
        if let Some(steps) = self.coordinator.as_mut().map(act) {
            self.run(now, steps);
        }
    }

    fn run(&mut self, now: Time, mut steps: Vec<Step<Requester>>) {
        steps.drain(..).for_each(|step| self.carry_out(now, step));
        if let Some(coordinator) = &mut self.coordinator {
            coordinator.recycle(steps);
        }
    }

    /// Carries out one step of the coordinator.
    fn carry_out(&mut self, now: Time, step: Step<Requester>) {
        match step {
            Step::Reserve { shard, txn, units, wait } => {
                self.outgoing.reserve(shard, txn, units, wait);
            }
            Step::Release { shard, txn } => self.outgoing.release(shard, txn),
            Step::Confirm { shard, txn } => self.outgoing.confirm(now, shard, txn),
            Step::Watermark(shard) => self.outgoing.moved(shard),
            Step::Finished(txn) => self.outgoing.finish(now, txn),
            Step::Begin { checkout, in_turn } => self.attempt(now, checkout, in_turn),
            Step::Granted { txn, order } => self.cart_reserved(now, txn, &order),
            Step::Charge { charge, reserved_in } => {
                self.service.out().counts.reserve.record(reserved_in);
                self.propose_charge(charge);
            }
            Step::Place { place, reserved_in } => {
                self.service.out().counts.reserve.record(reserved_in);
                self.propose_place(now, place);
            }
            Step::Refuse { checkout, refusal } => self.refuse_after_round(checkout, refusal),
            Step::Paid { checkout, total } => self.answer_paid(&checkout, total),
            Step::Respond { checkout, outcome } => self.not_charged(&checkout, outcome),
        }
    }

    pub(super) fn mark(&mut self, txn: TxnId, stage: Stage) {
        self.service.out().mark(Attempt::of(txn).subject(), stage);
    }

    /// Releases a transaction's reservations, after the command that would charge it was dropped from the queue. That happens
    /// when the leader cannot propose for a long time.
    pub(super) fn charge_withdrawn(&mut self, now: Time, txn: TxnId) {
        self.unlock(txn);
        self.coordinate(now, |c| c.release(now, txn, Then::Respond(Outcome::Unknown)));
    }

    /// The charge is applied, so the coordinator begins to confirm the reservations. Returns the checkout, if its client still
    /// needs an answer.
    pub(super) fn charged(&mut self, now: Time, txn: TxnId) -> Option<Checkout<Requester>> {
        let checkout = self.coordinator.as_mut()?.take_charged(txn);
        self.coordinate(now, |c| c.charged(now, txn));
        let (since, counts) = (checkout.as_ref()?.since, &mut self.service.out().counts);
        counts.checkouts.committed += 1;
        counts.charge.record(now.since(since));
        checkout
    }

    /// Counts and answers a checkout that has definitely ended without a charge.
    pub(super) fn not_charged(&mut self, checkout: &Checkout<Requester>, outcome: Outcome) {
        self.service.out().counts.not_charged(&outcome);
        match checkout.subject {
            // The outcome depends on the cart's edits, which a crash could still undo. So hold the answer back until they are
            // durable.
            Subject::Cart(_) => self.carts.hold(checkout.requester, HeldReply::Outcome(outcome)),
            Subject::Purchase(_) => self.answer_purchase(checkout, outcome),
        }
    }

    /// A refusal that did not go through the log is sent only after a new read-index round confirms that this pod still leads.
    pub(super) fn refuse_after_round(&mut self, checkout: Checkout<Requester>, refusal: Refusal) {
        self.after_read_index(PaymentWait::Refuse(Box::new(checkout), refusal));
    }

    /// Sends a refusal, or starts again, now that a majority has confirmed that this pod still leads.
    pub(super) fn refuse_checkout(&mut self, now: Time, checkout: Checkout<Requester>, refusal: Refusal) {
        match checkout.subject {
            Subject::Cart(_) => self.refuse_cart(now, checkout, refusal),
            Subject::Purchase(_) => self.recheck_purchase(now, checkout, Some(refusal)),
        }
    }

    pub fn handle_vote(&mut self, now: Time, shard: ShardNo, txn: TxnId, vote: Vote) {
        self.coordinate(now, |c| c.voted(now, shard, txn, vote));
    }

    pub fn handle_resolved(&mut self, now: Time, shard: ShardNo, txns: &[TxnId], watermark: TxnId) {
        let Some(coordinator) = &self.coordinator else { return };
        // Stock keeps a record of each sale until it gets a higher watermark, the id below which all transactions are over. These
        // acknowledgements may raise the watermark, so schedule sending it.
        if !txns.is_empty() {
            self.outgoing.moved(shard);
        }
        self.outgoing.heard(coordinator, shard, watermark);
        for &txn in txns {
            if let Some(step) = self.coordinator.as_mut().and_then(|c| c.acknowledged(now, shard, txn)) {
                self.carry_out(now, step);
            }
        }
    }

    /// Schedules a retry, after a pod has answered that it does not serve the stock shard and has named no other leader.
    pub fn stock_not_serving(&mut self, now: Time, shard: ShardNo) {
        self.outgoing.not_serving(now, shard);
        self.courier.not_serving(shard);
    }

    /// The leader of a stock shard, on pod `asked_by`, asks what became of its reservations. That pod may not reach this shard's
    /// leader, so a follower passes the question on, for one hop.
    pub(super) fn handle_doubt(&mut self, from: PodId, asked_by: PodId, stock: ShardNo, txns: Vec<TxnId>) {
        let me = self.service.group().replica().member().pod;
        if self.is_serving() {
            self.after_read_index(PaymentWait::Doubt(asked_by, stock, txns));
        } else if let Some(leader) =
            self.service.leader().filter(|&it| from == asked_by && it != me && it != from)
        {
            self.service
                .out()
                .send_before_sync(leader, Message::Doubt { payment: self.no, stock, txns, asked_by });
        }
    }

    pub(super) fn send_fates(&mut self, to: PodId, stock: ShardNo, txns: Vec<TxnId>) {
        let (ballot, unfinished) = (self.ballot(), self.service.machine().unfinished());
        let coordinator = self.coordinator.as_ref();
        let fate = |txn: TxnId| {
            // Check `in_flight` first, since a charge that is proposed but not applied may still succeed or fail.
            if coordinator.is_some_and(|c| c.in_flight(txn)) {
                Fate::InFlight
            } else if coordinator.is_some_and(|c| c.is_confirming(txn)) || unfinished.contains_key(&txn) {
                Fate::Charged
            } else {
                Fate::Aborted
            }
        };
        let fates = txns.into_iter().filter(|txn| txn.ballot <= ballot).map(|txn| (txn, fate(txn))).collect();
        self.service.out().send_or_relay(to, Message::Fate { stock, fates });
    }

    /// Resends all unanswered messages to a stock shard, because its leader or the link to that leader is new.
    pub fn stock_leader_changed(&mut self, now: Time, shard: ShardNo) {
        self.coordinate(now, |c| c.resend(now, Some(shard), true));
        self.courier.resend(shard);
    }

    pub fn tick_checkouts(&mut self, now: Time) {
        if self.coordinator.is_none() {
            return;
        }
        let Some(stock_shards) = self.outgoing.look_over(now) else { return };
        for shard in stock_shards {
            self.coordinate(now, |c| c.resend(now, Some(shard), true));
        }
        self.tick_blocking(now);
        let before = self.outgoing.reserves();
        self.coordinate(now, |c| c.resend(now, None, false));
        self.outgoing.repeated(before);
        let Some(coordinator) = &mut self.coordinator else { return };
        let steps =
            coordinator.expire(now, |txn| self.blocking.as_mut().is_some_and(|it| it.withdraw_vote(txn)));
        self.run(now, steps);
    }

    pub fn next_checkout_wakeup(&self) -> Time {
        let checkouts = self.coordinator.as_ref().map(|coordinator| self.outgoing.next_wakeup(coordinator));
        self.service.next_wakeup().min(checkouts.unwrap_or(Time::NEVER)).min(self.courier.next_wakeup())
    }

    /// Sends the collected messages of checkouts to the stock shards, and logs which charges are fully confirmed.
    pub(super) fn send_to_stock(&mut self, now: Time, routes: &Routes, requests: &mut Batches<StockRequest>) {
        let Some(coordinator) = self.coordinator.as_ref().filter(|_| self.outgoing.is_due(now)) else {
            return;
        };
        // Once there is a ledger, each reservation names its cart or order, which stock needs for the sale's ledger entry.
        let names_cart = self.service.machine().ledger().has_begun();
        let out = self.service.out();
        for (shard, watermark, message) in self.outgoing.take(now, coordinator) {
            let stock = Shard { module: Module::Stock, no: shard };
            let Some(leader) = routes.leader_or_guess(stock, now) else { continue };
            match message {
                ToStock::Resolve { confirm, release } => {
                    requests.push(leader, shard, StockRequest::Resolve { confirm, release, watermark });
                }
                ToStock::Reserve { txn, units: lines, wait, again } => {
                    let purpose = coordinator.subject_of(txn).filter(|_| names_cart).map(Subject::purpose);
                    let request =
                        StockRequest::Reserve(ReserveRequest { txn, lines, wait, watermark, purpose });
                    if again {
                        out.resend(leader, request.alone(shard))
                    } else {
                        requests.push(leader, shard, request)
                    }
                }
            }
        }
        let txns = self.outgoing.take_finished(now);
        if !txns.is_empty() {
            self.submit(Command::Finished(txns.clone()), PaymentWait::Finished(txns));
        }
    }
}
