//! A payment shard on this pod and the order shard of the same number: their leader is the owner of the
//! orders and the coordinator of their checkouts.
//!
//! This file takes calls in and passes outcomes on; `checkout` follows the checkouts.

use super::admission::{Admission, Verdict};
use super::config::{Commit, Config};
use super::group::{Group, Output};
use super::message::{Call, CallKind, Message, Operation, Response, Stamp};
use super::orders::{Held, OrderShard};
use super::outbox::Outbox;
use super::routes::Routes;
use super::waiter::{Requester, Waiter};
use crate::checkout::blocking::Blocking;
use crate::checkout::coordinator::Coordinator;
use crate::checkout::outgoing::{Outgoing, Timing};
use crate::modules::batch::BatchRecord;
use crate::modules::order::mint_id;
use crate::modules::payment::{self, Command, OrderRef, Payments};
use bytes::Bytes;
use kassa_contract::request::{Answer, Op, OrderId, Outcome, Refusal};
use kassa_protocols::breaks;
use kassa_protocols::ids::{Incarnation, Module, PodId, ShardNo};
use kassa_protocols::time::Time;
use std::collections::BTreeSet;

/// How far payment records of replaced orders have left the tables: see [`super::overwritten`].
#[derive(Debug, Default)]
pub(super) struct Overwritten {
    /// The newest batch that a whole pass knew.
    pub(super) done: Incarnation,
    /// A pass under way: what it knows, and where it is.
    pub(super) pass: Option<(Vec<BatchRecord>, Option<Bytes>)>,
}

/// One payment shard with its order shard.
pub struct PaymentShard {
    pub no: ShardNo,
    pub group: Group<Payments, Waiter>,
    pub orders: OrderShard,
    /// While this pod leads.
    pub coordinator: Option<Coordinator<Requester>>,
    pub(super) outgoing: Outgoing,
    pub blocking: Blocking<Waiter>,
    /// Orders whose edits are being folded.
    pub(super) folding: BTreeSet<OrderId>,
    /// Since when a new replica has waited for orders and fetched none.
    pub(super) orders_awaited_since: Option<Time>,
    pub(super) commit: Commit,
    pub(super) stock_shards: u16,
    pub(super) me: PodId,
    pub(super) overwritten: Overwritten,
    pub(super) admission: Admission,
    /// The newest batch submitted unasked in this term.
    following: Incarnation,
}

impl PaymentShard {
    #[must_use]
    pub fn new(no: ShardNo, group: Group<Payments, Waiter>, orders: OrderShard, config: &Config) -> Self {
        let confirm_after = match config.commit {
            Commit::Reserve => Some(config.timing.confirm_after),
            Commit::Blocking => None,
        };
        let timing = Timing {
            confirm_after,
            finish_after: config.timing.finish_after,
            watermark_every: config.timing.watermark_every,
            confirm_batch_max: config.limits.confirm_batch_max,
        };
        let me = group.replica.member();
        Self {
            no,
            group,
            orders,
            coordinator: None,
            outgoing: Outgoing::new(timing),
            blocking: Blocking::new(me),
            folding: BTreeSet::new(),
            orders_awaited_since: None,
            commit: config.commit,
            stock_shards: config.shards,
            me: config.me,
            overwritten: Overwritten::default(),
            admission: Admission::default(),
            following: Incarnation(0),
        }
    }

    #[must_use]
    pub fn stamp(&self) -> Stamp {
        self.admission.stamp(self.group.time())
    }

    /// Whether this pod leads the payments and has gathered the orders.
    #[must_use]
    pub fn is_serving(&self) -> bool {
        self.group.is_leading() && self.orders.is_owned(self.group.ballot())
    }

    /// Whether this pod takes itself for the owner, and has no links to a majority. The others may have a new owner, so this
    /// pod shows no order until it has stepped down. Then it answers as any replica does, and the answer is marked as stale.
    fn is_cut_off_owner(&self) -> bool {
        self.is_serving() && !self.orders.replica.reaches_majority() && !breaks::is("cut-off-owner-answers")
    }

    /// The orders are replicated among the members of the payments.
    pub fn surround(&mut self, now: Time, out: &Outbox) {
        self.orders.surround(now, self.group.replica.members(), self.group.replica.learners(), out);
    }

    /// Gives the pod what this shard and its orders have to say and to write.
    pub fn pass_on(&mut self, out: &mut Outbox) {
        out.take(&mut self.orders.out);
        out.take(&mut self.group.out);
    }

    pub fn tell(&mut self, requester: Requester, outcome: Outcome) {
        if let (Outcome::Refused(refusal), Some(key)) = (&outcome, requester.key) {
            self.admission.refuse(key, refusal);
        }
        self.respond(requester, Response::Outcome(outcome));
    }

    pub fn respond(&mut self, requester: Requester, response: Response) {
        if let Some(key) = requester.key {
            self.admission.answered(key);
        }
        self.group
            .out
            .post(requester.from, Message::Response { id: requester.id, stamp: self.stamp(), response });
    }

    /// The requester is to repeat its call at the leader, which may be this pod.
    pub(super) fn ask_again(&mut self, requester: Requester) {
        self.respond(requester, Response::AskAgain(self.group.leader()));
    }

    /// A call of a pod, for a client of its own.
    pub fn asked(&mut self, now: Time, from: PodId, mut call: Call) {
        let mut requester = Requester { from, id: call.id, trace: call.trace, key: None };
        if !self.group.replica.is_member() {
            // What is not here yet must not be taken for what never was.
            return self.ask_again(requester);
        }
        if let CallKind::Anywhere(operation) = call.kind {
            if !self.is_serving() {
                let stamp = call.stamp.time;
                return self.anywhere(now, requester, &operation, stamp);
            }
            call.kind = CallKind::Op(operation);
        }
        if !self.is_serving() {
            return self.ask_again(requester);
        }
        let deadline = now + kassa_protocols::time::Span::from_millis(u64::from(call.remaining_ms));
        let request = match &call.kind {
            CallKind::Op(Operation { request, .. }) | CallKind::OfOrder { request, .. } => request,
            CallKind::Owner { order, incarnation } => {
                if let Some(order) = self.order_even_removed(requester, order, *incarnation) {
                    let removed = self.is_removed(&order);
                    self.read(Command::Nothing, Waiter::Owner { order, removed, requester });
                }
                return;
            }
            CallKind::Log(batch) => {
                if self.group.machine.has_batch(batch) {
                    return self.read(Command::Nothing, Waiter::Requester(requester));
                }
                self.admission.fence();
                return self.submit(Command::Load(batch.clone()), Waiter::Requester(requester));
            }
            CallKind::Cluster(_) | CallKind::OrderBatch(_) => return,
            CallKind::Anywhere(_) => unreachable!("handled above"),
        };
        if !request.op.is_read() {
            let (key, time) = (request.key, self.group.time());
            match self.admission.judge(call.stamp, request, time, (from, call.id)) {
                Verdict::Admitted => requester.key = Some(key),
                Verdict::Repeated => return,
                Verdict::Pending => return self.ask_again(requester),
                Verdict::Refused(refusal) => return self.then(requester, Outcome::Refused(refusal)),
                Verdict::Stale => return self.respond(requester, Response::Stale),
                Verdict::Unknown => return self.tell(requester, Outcome::Unknown),
            }
        }
        match call.kind {
            CallKind::OfOrder { request, order, removed } => {
                self.of_order(requester, &request, order, removed);
            }
            CallKind::Op(operation) => self.operation(now, requester, &operation, deadline),
            CallKind::Owner { .. } | CallKind::Anywhere(_) | CallKind::Log(_) => {}
            CallKind::Cluster(_) | CallKind::OrderBatch(_) => {}
        }
    }

    fn operation(&mut self, now: Time, requester: Requester, operation: &Operation, deadline: Time) {
        let Operation { request, incarnation, .. } = operation;
        let (key, incarnation) = (request.key, *incarnation);
        let command = match &request.op {
            Op::CreateUser => Command::CreateUser { user: mint_id(key).into() },
            Op::AddFunds { user, amount } => Command::AddFunds { key, user: user.clone(), amount: *amount },
            Op::Pay { user, amount } => Command::Pay { key, user: user.clone(), amount: *amount },
            Op::FindUser(user) => {
                return self.read(Command::Find(user.clone()), Waiter::Requester(requester));
            }
            Op::CreateItem(_) | Op::FindItem(_) | Op::AddStock { .. } | Op::SubtractStock { .. } => {
                return;
            }
            Op::LoadOrders { .. } | Op::LoadItems { .. } | Op::LoadUsers { .. } => return,
            Op::Replace { .. } | Op::Scale(_) | Op::Forget(_) => return,
            Op::RemoveOrder(order) => {
                // A removed order is found nowhere, but the key of its removal is.
                let Some(order) = self.order_even_removed(requester, order, incarnation) else { return };
                Command::Close { key, order }
            }
            Op::CreateOrder(user) => return self.create_order(now, requester, key, user),
            Op::FindOrder(order) => {
                let Some(order) = self.find_order(requester, order, incarnation) else { return };
                return self.read(Command::Nothing, Waiter::Find { order, requester });
            }
            Op::AddItem { order, .. } | Op::RemoveItem { order, .. } => {
                let Some(order) = self.find_order(requester, order, incarnation) else { return };
                if self.is_settling(&order.order) || self.is_cut_off_owner() {
                    return self.ask_again(requester);
                }
                return self.edit(now, requester, &order, operation);
            }
            Op::Checkout(order) => {
                let Some(order) = self.order_even_removed(requester, order, incarnation) else { return };
                if self.blocking.is_in_doubt(&order.order) {
                    return self.ask_again(requester);
                }
                return self.checkout(now, requester, order, deadline);
            }
            Op::PayOrder { user, order, .. }
            | Op::CancelPayment { user, order }
            | Op::PaymentStatus { user, order } => {
                let Some(order) = self.order_even_removed(requester, order, incarnation) else { return };
                let removed = self.is_removed(&order);
                let order = OrderRef { user: user.clone(), ..order };
                return self.of_order(requester, request, order, removed);
            }
        };
        self.submit(command, Waiter::Requester(requester));
    }

    /// Submits a command whose user is not locked, or locked for it.
    pub(super) fn submit_unlocked(&mut self, command: Command, waiter: Waiter) {
        self.group.submit(command, waiter).unwrap_or_else(|waiter| self.void(waiter));
    }
    pub fn read(&mut self, command: Command, waiter: Waiter) {
        self.group.read(command, waiter).unwrap_or_else(|waiter| self.void(waiter));
    }

    /// A waiter whose outcome will not be known here.
    pub(super) fn void(&mut self, waiter: Waiter) {
        match waiter {
            Waiter::Requester(requester)
            | Waiter::Then(requester, _)
            | Waiter::Repeat { requester, .. }
            | Waiter::Find { requester, .. }
            | Waiter::Owner { requester, .. } => self.ask_again(requester),
            Waiter::Refuse(checkout, _) => self.ask_again(checkout.requester),
            // Its requesters are those of its checkout, which is void as well.
            Waiter::Charge(_) => {}
            Waiter::Fold(order) => drop(self.folding.remove(&order)),
            Waiter::Doubt { .. } | Waiter::Finished(_) | Waiter::Batch | Waiter::Concluded(..) => {}
        }
    }

    /// Logs a batch that the cluster group holds, if this shard has not.
    pub fn follow(&mut self, batch: &crate::modules::batch::BatchRecord) {
        if self.group.is_leading()
            && !self.group.machine.has_batch(batch)
            && self.following < batch.incarnation
        {
            self.following = batch.incarnation;
            self.admission.fence();
            self.submit(Command::Load(batch.clone()), Waiter::Batch);
        }
    }

    /// Passes on what the group and the orders have to say. Gives the copies that peers need.
    pub fn poll(&mut self, now: Time, routes: &Routes) -> Vec<PodId> {
        let mut copies = Vec::new();
        self.orders.follow(self.group.ballot());
        self.forget_settled();
        loop {
            self.derive_receipts();
            let Some(output) = self.group.poll() else { break };
            match output {
                Output::Outcome(waiter, outcome) => self.outcome(now, waiter, outcome),
                Output::Leading(ballot) => {
                    self.group.out.counts.elected(Module::Payment);
                    self.admission.lead(ballot);
                    self.following = Incarnation(0);
                    self.orders.own(now, ballot);
                    self.lead_checkouts(now, ballot);
                }
                Output::Deposed(waiters) => {
                    self.orders.disown();
                    for waiter in waiters {
                        self.void(waiter);
                    }
                    self.drop_checkouts();
                }
                Output::Stalled => self.shed_queue(now),
                Output::Copy(peer) => copies.push(peer),
            }
        }
        for (requester, held) in self.orders.take_passed() {
            match held {
                Held::Outcome(Outcome::Done(Answer::Order(_))) if self.is_cut_off_owner() => {
                    self.ask_again(requester);
                }
                Held::Outcome(outcome) => self.tell(requester, outcome),
                Held::Judged(refusal) => self.then(requester, Outcome::Refused(refusal)),
            }
        }
        for requester in self.orders.take_void() {
            self.ask_again(requester);
        }
        self.post_checkouts(now, routes);
        copies
    }

    /// Drops the commands that a stalled log has not proposed, if somebody repeats them or nobody waits for them.
    fn shed_queue(&mut self, now: Time) {
        let coordinator = self.coordinator.as_ref();
        let is_withdrawn = |waiter: &Waiter| match waiter {
            Waiter::Charge(txn) => coordinator.is_some_and(|c| c.is_overdue(now, *txn)),
            Waiter::Requester(_) | Waiter::Repeat { .. } | Waiter::Fold(_) => true,
            // Nobody would submit these again, and a stalled log leads to no more of them.
            Waiter::Finished(_) | Waiter::Concluded(..) | Waiter::Batch => false,
            // These wait for reads, which need no log.
            Waiter::Then(..) | Waiter::Find { .. } | Waiter::Owner { .. } => false,
            Waiter::Doubt { .. } | Waiter::Refuse(..) => false,
        };
        for waiter in self.group.withdraw(is_withdrawn) {
            if let Waiter::Charge(txn) = waiter {
                self.charge_withdrawn(now, txn);
            } else {
                self.void(waiter);
            }
        }
    }

    /// Receipts follow the money: what payment has committed is written to the order, on every replica.
    fn derive_receipts(&mut self) {
        for key in self.group.state.take_changed() {
            let Some(payments) = self.group.state.read(&key, payment::order_payments) else {
                continue;
            };
            let Some((_, order)) = payment::order_of_key(&key) else { continue };
            if breaks::is("receipt-on-leader-only") && !self.group.is_leading() {
                continue;
            }
            if breaks::is("cancel-gives-back") && self.coordinator.is_some() {
                let refunded = payments.payments.iter().filter(|payment| payment.refunded);
                for receipt in refunded.filter_map(|payment| payment.receipt.as_ref()) {
                    for line in &receipt.lines {
                        self.outgoing.release(line.stock_shard, receipt.txn);
                    }
                }
            }
            self.orders.receipts(&order, &payments);
        }
        if self.group.replica.applied() > 0 {
            self.orders.fetched = None;
        }
    }

    fn outcome(&mut self, now: Time, waiter: Waiter, outcome: payment::Outcome) {
        match waiter {
            Waiter::Requester(requester) => match outcome {
                payment::Outcome::Done(answer) => self.tell(requester, Outcome::Done(answer)),
                payment::Outcome::Refused(refusal) => self.tell(requester, Outcome::Refused(refusal)),
                payment::Outcome::Overwritten => self.respond(requester, Response::Overwritten(None)),
                payment::Outcome::Acknowledged => self.respond(requester, Response::Done),
                payment::Outcome::Charged(_)
                | payment::Outcome::AlreadyPaid(_)
                | payment::Outcome::NotPaid
                | payment::Outcome::Prepared
                | payment::Outcome::Aborted => unreachable!("outcomes of checkouts only"),
            },
            Waiter::Then(requester, outcome) => {
                // Cancelled since it was judged, if only by what is not committed yet: told now, the refusal would be of
                // a time that an earlier attempt may come behind (`OrderPayments::may_edit`).
                // What an earlier attempt of the same request was told stays as it is.
                if let Outcome::Refused(Refusal::OrderPaid(order)) = outcome.as_ref()
                    && requester.key.is_some()
                    && !self.is_paid(order)
                {
                    self.ask_again(requester);
                } else {
                    self.tell(requester, *outcome);
                }
            }
            Waiter::Charge(txn) => self.charge_applied(now, txn, outcome),
            Waiter::Concluded(txn, decision) => self.concluded(now, txn, decision, outcome),
            Waiter::Repeat { order, requester, deadline } => match outcome {
                payment::Outcome::AlreadyPaid(total) => {
                    let answer = Answer::CheckedOut { order: order.order, total_cost: total };
                    self.tell(requester, Outcome::Done(answer));
                }
                payment::Outcome::Overwritten => self.respond(requester, Response::Overwritten(None)),
                payment::Outcome::NotPaid => self.checkout(now, requester, order, deadline),
                payment::Outcome::Done(_)
                | payment::Outcome::Refused(_)
                | payment::Outcome::Charged(_)
                | payment::Outcome::Aborted
                | payment::Outcome::Prepared
                | payment::Outcome::Acknowledged => unreachable!("a repeat finds the charge, or none"),
            },
            Waiter::Find { order, requester } => {
                // The round may have brought a batch over it.
                let found = self.find_order(requester, &order.order, order.incarnation);
                if let Some(order) = found {
                    let outcome = self.view(&order);
                    self.orders.hold(requester, Held::Outcome(outcome));
                }
            }
            Waiter::Owner { order, removed, requester } => {
                self.respond(requester, Response::Owner { order, removed });
            }
            Waiter::Doubt { from, stock, txns } => self.fates(from, stock, txns),
            Waiter::Finished(txns) => self.finished_applied(&txns),
            Waiter::Fold(order) if outcome == payment::Outcome::Acknowledged => {
                self.folded(&order);
            }
            Waiter::Fold(order) => drop(self.folding.remove(&order)),
            Waiter::Refuse(checkout, refusal) => self.refuse_checkout(now, *checkout, refusal),
            Waiter::Batch => {}
        }
    }
}
