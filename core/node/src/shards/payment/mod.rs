//! A payment shard on this pod, with the cart shard of the same number. Their leader owns the carts and coordinates their
//! checkouts.
//!
//! This file takes calls and passes outcomes on. `carts` has the operations on carts, `checkout` their checkouts, and `purchases`
//! the orders of `/v1`. `coordination` drives the coordinator for both. `expiry` says when each shard of the pod may
//! expire its holds, and `backfill` when it may index older orders.

mod backfill;
mod blocking;
mod carts;
mod checkout;
mod coordination;
mod expiry;
mod folds;
mod members;
mod overwritten;
mod purchases;

pub use backfill::BackfillPacer;
pub use expiry::ExpiryPacer;

use super::carts::{CartShard, HeldReply};
use super::clock::ClusterTime;
use crate::config::{Commit, Config};
use crate::group::{Group, Output, Replicated, Requester, Service, Waiter};
use crate::io::exchange::Batches;
use crate::io::message::{Call, CallKind, Message, Operation, Response, StockRequest};
use crate::io::{RoundBuffer, Routes};
use blocking::{Blocking, Decision};
use bytes::Bytes;
use kassa_contract::ledger::LedgerOp;
use kassa_contract::level::Level;
use kassa_contract::request::{Answer, OrderId, Outcome, Refusal};
use kassa_protocols::eventual;
use kassa_protocols::ids::{Ballot, PodId, ShardNo, TxnId};
use kassa_protocols::time::{Span, Time};
use kassa_shop::batch::BatchRecord;
use kassa_shop::checkout::coordinator::Coordinator;
use kassa_shop::checkout::courier::Courier;
use kassa_shop::checkout::outgoing::{Outgoing, Timing};
use kassa_shop::checkout::step::Checkout;
use kassa_shop::operations::{Access, CartOp, Typed};
use kassa_shop::payment::{self, CartRef, Command, Payments};
use overwritten::Overwritten;
use std::collections::BTreeSet;

/// What waits for the outcome of a command, or for a read-index round.
#[derive(Clone)]
pub enum PaymentWait {
    /// The `Charge` command of a cart's checkout, or its `Prepare` command in the blocking two-phase commit.
    Charge(TxnId),
    /// The `Commit` or `Abort` command that ends a transaction of the blocking two-phase commit.
    Concluded(TxnId, Decision),
    /// A checkout of a cart that seems to be paid already. The `Time` is the client's deadline.
    Repeat(Requester, Box<CartRef>, Time),
    Finished(Vec<TxnId>),
    Fold(OrderId),
    Place(TxnId),
    /// A change of an order, such as a capture or a refund. The `Time` is the client's deadline.
    Decision(Requester, Time),
    /// A command that starts the shard's indexes of orders (`Upgrade`), or adds older orders to them (`Backfill`).
    Indexing,
    /// Nothing waits for the outcome. The command loads a batch of test data, or records that stock has acknowledged deliveries.
    Unattended,
    // The variants from here on log no command. They wait until a majority confirms that this pod still leads (a read-index
    // round).
    Find(Requester, CartRef),
    /// A backup's request for a page of carts: the key after which the page starts, and its size.
    Scan(Requester, Bytes, u16),
    /// A call that asks which user a cart belongs to. The flag says whether the cart is removed.
    Owner(Requester, CartRef, bool),
    /// An edit of a cart that is about to be refused.
    Judged(Requester, Box<Refusal>),
    /// A checkout that is about to be refused. If the cart was paid meanwhile, the client is told of the payment instead.
    Refuse(Box<Checkout<Requester>>, Refusal),
    /// A purchase that seems to need no reservation, because it is a repeat or will be refused.
    Recheck(Box<Checkout<Requester>>),
    /// The question of a stock shard's leader about its reservations.
    Doubt(PodId, ShardNo, Vec<TxnId>),
}

pub struct PaymentShard {
    no: ShardNo,
    /// The number of shards of each module.
    shards: u16,
    pub service: Service<Payments, PaymentWait>,
    pub carts: CartShard,
    /// Runs the shard's checkouts and purchases. `None` unless this pod leads the shard.
    coordinator: Option<Coordinator<Requester>>,
    outgoing: Outgoing,
    courier: Courier<(Requester, Outcome)>,
    /// The cluster time as of the last tick. The duration of a new hold starts from it.
    pub cluster_time: Option<ClusterTime>,
    /// The cluster level as of the last tick.
    pub level: Level,
    /// Whether this leader has submitted an `Upgrade` or a `Backfill` command that is not applied yet.
    is_indexing: bool,
    /// The locks and decisions of the blocking two-phase commit. `None` unless the cluster is configured to use that protocol.
    blocking: Option<Box<Blocking>>,
    /// The carts whose edits are being replaced with the resulting lines, by a `Fold` command that is not applied yet.
    folding: BTreeSet<OrderId>,
    /// Since when this replica, if it is new, has waited for its peers' carts without fetching any.
    carts_awaited_since: Option<Time>,
    overwritten: Overwritten,
}

impl PaymentShard {
    pub fn new(
        no: ShardNo,
        group: Group<Payments, Waiter<PaymentWait>>,
        carts: CartShard,
        config: &Config,
    ) -> Self {
        let blocking =
            (config.commit == Commit::Blocking).then(|| Blocking::new(group.replica().member()).into());
        let timing = Timing {
            confirm_after: blocking.is_none().then_some(config.timing.confirm_after),
            finish_after: config.timing.finish_after,
            watermark_every: config.timing.watermark_every,
            confirm_batch_max: config.limits.confirm_batch_max,
        };
        Self {
            no,
            shards: config.shards,
            service: Service::new(group),
            carts,
            coordinator: None,
            outgoing: Outgoing::new(timing),
            courier: Courier::new(config.limits.delivery_message_bytes),
            cluster_time: None,
            level: Level::FIRST,
            is_indexing: false,
            blocking,
            folding: BTreeSet::new(),
            carts_awaited_since: None,
            overwritten: Overwritten::default(),
        }
    }

    pub const fn coordinator(&self) -> Option<&Coordinator<Requester>> {
        self.coordinator.as_ref()
    }

    /// The highest ballot that this replica has promised. On a leader, that is the leader's own ballot.
    fn ballot(&self) -> Ballot {
        self.service.group().replica().ballot()
    }

    /// Whether this pod leads the payment shard, and has collected the other replicas' edits of carts.
    fn is_serving(&self) -> bool {
        self.service.is_leading() && self.carts.is_owned(self.ballot())
    }

    /// Whether this pod acts as the carts' owner but cannot reach a majority. The other replicas may have a new owner, so this
    /// pod shows no cart until it has stepped down. After that it answers like any other replica, with answers marked as stale.
    fn is_cut_off_owner(&self) -> bool {
        self.is_serving() && !self.carts.replica.reaches_majority()
    }

    /// The newest batch of test data in this shard's log that contains the cart.
    fn batch_of(&self, order: &OrderId) -> Option<BatchRecord> {
        self.service.machine().order_batch(order).cloned()
    }

    /// Moves the messages and log records of this shard and of its carts into the current round.
    pub fn pass_on(&mut self, out: &mut RoundBuffer) {
        out.take(&mut self.carts.out);
        out.take(self.service.out());
    }

    /// Returns the cart shard, after telling it the highest Paxos ballot that this pod has promised in the payment shard.
    ///
    /// Carts have no election of their own: the payment leader owns them. The ballot lets the cart shard recognize a deposed
    /// owner, which must not get the acknowledgements that it needs to answer clients.
    pub fn carts_under_ballot(&mut self) -> &mut CartShard {
        self.carts.replica.follow(self.ballot());
        &mut self.carts
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the other messages are for other parts of the pod")]
    pub fn handle_message(&mut self, now: Time, from: PodId, message: Message) {
        let carts = &self.carts.replica;
        match message {
            // A pod that drops a shard and gets it again has a new replica number. Ignore a message unless both the sender's and
            // the receiver's number are current.
            Message::Order { replica, to, message, .. }
                if (replica, to) == (carts.member_of(from).disk, carts.member().disk) =>
            {
                if let eventual::Message::Ack { under, .. } = message {
                    // `under` is the ballot that the peer has promised. If this pod leads with a lower one, the peer no longer
                    // accepts it as the carts' owner. This pod must then be elected again, with a higher ballot.
                    self.service.group_mut().handle_promise(now, from, under);
                }
                self.carts_under_ballot().step(|it, store| it.handle(now, from, message, store));
            }
            Message::Delivered { shard, mark, .. } => self.handle_delivered(shard, mark),
            Message::Doubt { stock, txns, asked_by, .. } => self.handle_doubt(from, asked_by, stock, txns),
            Message::Decided(txn) => self.handle_decided(now, txn),
            Message::Inquire { txns, .. } => self.handle_inquire(from, &txns),
            Message::Outcomes { told, .. } => self.handle_outcomes(now, from, told),
            _ => {}
        }
    }

    pub fn handle_call(&mut self, now: Time, requester: Requester, call: &Call) {
        // Only members serve calls. A learner may still lack a cart, and would wrongly answer that the cart does not exist.
        let is_member = self.service.group().replica().is_member();
        match &call.kind {
            CallKind::Anywhere(operation) if is_member && !self.is_serving() => {
                self.serve_without_owner(now, requester, operation, call.stamp.time);
            }
            _ if !is_member || !self.is_serving() => self.service.ask_again(requester),
            CallKind::Op(operation) | CallKind::Anywhere(operation) => {
                if let Some(requester) =
                    self.service.admit_with_ledger(requester, call.stamp, &operation.request)
                {
                    self.serve(now, requester, operation, now + Span::from_millis(call.remaining_ms.into()));
                }
            }
            CallKind::OfOrder { request, order, removed } => {
                if let Typed::Order(_, CartOp::OfPayer(_, op)) =
                    Typed::of(&request.op, request.key, self.shards)
                    && let Some(requester) = self.service.admit(requester, call.stamp, request)
                {
                    self.serve_payer(requester, request.key, op, order.clone(), *removed);
                }
            }
            CallKind::Owner { order, incarnation } => {
                if let Some(order) = self.cart_even_removed(requester, order, *incarnation) {
                    let removed = self.is_removed(&order);
                    self.after_read_index(PaymentWait::Owner(requester, order, removed));
                }
            }
            CallKind::Log(batch) => self.service.log_batch(requester, batch),
            CallKind::Cluster(_) | CallKind::OrderBatch(_) => {}
        }
    }

    fn serve(&mut self, now: Time, requester: Requester, operation: &Operation, deadline: Time) {
        let request = &operation.request;
        match Typed::of(&request.op, request.key, self.shards) {
            Typed::Purchase(_, purchase) => self.purchase(now, requester, purchase, deadline),
            Typed::Payment(_, Access::Write(command)) if command.order().is_some() => {
                self.propose_decision(now, requester, command, deadline)
            }
            Typed::Payment(_, Access::Query(payment::Query::Ledger(LedgerOp::Carts { after, limit }))) => {
                self.after_read_index(PaymentWait::Scan(requester, after, limit))
            }
            Typed::Payment(_, access) => self.serve_access(requester, access),
            Typed::CreateOrder(user) => self.create_cart(now, requester, request.key, &user),
            Typed::Order(id, op) => self.serve_cart(now, requester, (&id, op), operation, deadline),
            Typed::Stock(..) | Typed::Cluster(_) => {}
        }
    }

    fn serve_access(&mut self, requester: Requester, access: Access<Payments>) {
        if let Some((command, waiter)) = self.service.accept(requester, access) {
            self.submit_for(command, waiter);
        }
    }

    fn submit(&mut self, command: Command, pending: PaymentWait) {
        self.submit_for(command, Waiter::Module(pending));
    }

    fn submit_for(&mut self, command: Command, waiter: Waiter<PaymentWait>) {
        if self.blocking.is_some() {
            self.submit_when_unlocked(command, waiter);
        } else if let Some(pending) = self.service.submit(command, waiter) {
            self.abandon(pending);
        }
    }

    fn after_read_index(&mut self, pending: PaymentWait) {
        if let Some(pending) = self.service.read(None, Waiter::Module(pending)) {
            self.abandon(pending);
        }
    }

    /// Gives up on a command or read whose outcome this pod will not learn. Its requester, if any, is told to ask again.
    fn abandon(&mut self, pending: PaymentWait) {
        match pending {
            PaymentWait::Repeat(requester, ..)
            | PaymentWait::Find(requester, _)
            | PaymentWait::Decision(requester, _)
            | PaymentWait::Owner(requester, ..)
            | PaymentWait::Judged(requester, _)
            | PaymentWait::Scan(requester, ..) => self.service.ask_again(requester),
            PaymentWait::Refuse(checkout, _) | PaymentWait::Recheck(checkout) => {
                self.service.ask_again(checkout.requester)
            }
            PaymentWait::Indexing => self.is_indexing = false,
            PaymentWait::Fold(order) => drop(self.folding.remove(&order)),
            // The coordinator holds the requesters of these commands, and `drop_checkouts` tells them to ask again.
            PaymentWait::Charge(_)
            | PaymentWait::Place(_)
            | PaymentWait::Concluded(..)
            | PaymentWait::Finished(_) => {}
            PaymentWait::Doubt(..) | PaymentWait::Unattended => {}
        }
    }

    pub fn follow_batch(&mut self, batch: &BatchRecord) {
        self.service.follow_batch(batch, PaymentWait::Unattended);
    }

    /// Handles the payment shard's applied commands and changes of leadership. Then sends the answers whose cart edits have
    /// become durable, and the messages for stock.
    pub fn poll(&mut self, now: Time, routes: &Routes, requests: &mut Batches<StockRequest>) {
        self.carts_under_ballot();
        self.forget_settled_decisions();
        self.derive_receipts();
        while let Some(output) = self.service.poll() {
            match output {
                Output::Outcome(pending, outcome) => self.finish(now, pending, outcome),
                Output::Withdrawn(PaymentWait::Charge(txn) | PaymentWait::Place(txn)) => {
                    self.charge_withdrawn(now, txn)
                }
                Output::Abandoned(pending) | Output::Withdrawn(pending) => self.abandon(pending),
                Output::Leading(ballot) => {
                    self.carts.step(|replica, _| replica.own(now, ballot));
                    self.lead_checkouts(now, ballot);
                }
                Output::Deposed => {
                    self.carts.step(|replica, _| replica.disown());
                    self.drop_checkouts();
                    self.drop_deliveries();
                }
                // The leader has been unable to propose for a while. Drop the queued commands that requesters will repeat, and
                // overdue charges. The rest stay queued: nothing would resubmit them, and they do not pile up.
                Output::Stalled => self.service.withdraw(|pending| {
                    let is_overdue = |txn| self.coordinator.as_ref().is_some_and(|c| c.is_overdue(now, txn));
                    matches!(pending, PaymentWait::Repeat(..) | PaymentWait::Fold(_) | PaymentWait::Decision(..))
                        || matches!(pending, PaymentWait::Charge(txn) | PaymentWait::Place(txn) if is_overdue(*txn))
                }),
            }
        }
        for (requester, held) in self.carts.take_passed() {
            match held {
                HeldReply::Outcome(Outcome::Done(Answer::Order(_))) if self.is_cut_off_owner() => {
                    self.service.ask_again(requester)
                }
                HeldReply::Outcome(outcome) => self.service.reply(requester, outcome),
                HeldReply::Judged(refusal) => {
                    self.after_read_index(PaymentWait::Judged(requester, Box::new(refusal)))
                }
            }
        }
        for requester in self.carts.take_void() {
            self.service.ask_again(requester);
        }
        self.send_to_stock(now, routes, requests);
        self.send_deliveries(now, routes);
    }

    /// Copies each checkout, refund and removal that the payment shard has applied into its cart. Every replica does this by
    /// itself.
    fn derive_receipts(&mut self) {
        let group = self.service.group_mut();
        self.carts.derive_receipts(group.state_mut());
        if group.replica().applied() > 0 {
            self.carts.fetched = None;
        }
    }

    fn finish(&mut self, now: Time, pending: PaymentWait, outcome: payment::Outcome) {
        match pending {
            PaymentWait::Charge(txn) => self.charge_applied(now, txn, outcome),
            PaymentWait::Place(txn) => self.place_applied(now, txn, outcome),
            PaymentWait::Decision(requester, deadline) => self.decision_applied(requester, deadline, outcome),
            PaymentWait::Concluded(txn, decision) => self.concluded(now, txn, decision, &outcome),
            PaymentWait::Repeat(requester, order, deadline) => {
                if let payment::Outcome::AlreadyPaid(total_cost) = outcome {
                    let answer = Answer::CheckedOut { order: order.order, total_cost };
                    self.service.reply(requester, Outcome::Done(answer));
                } else if outcome == payment::Outcome::NotPaid {
                    self.checkout(now, requester, *order, deadline);
                } else {
                    self.service.respond(requester, outcome.into());
                }
            }
            PaymentWait::Finished(txns) => {
                self.coordinator.iter_mut().for_each(|c| txns.iter().for_each(|&txn| c.finished(txn)))
            }
            PaymentWait::Indexing => self.is_indexing = false,
            PaymentWait::Fold(order) => self.fold_applied(&order, &outcome),
            PaymentWait::Unattended => {}
            PaymentWait::Find(requester, order) => self.show_cart(requester, &order),
            PaymentWait::Scan(requester, after, limit) => {
                let page = self.carts.scan(&after, limit);
                self.carts.hold(requester, HeldReply::Outcome(Outcome::Done(page)));
            }
            PaymentWait::Owner(requester, order, removed) => {
                self.service.respond(requester, Response::Owner { order, removed })
            }
            PaymentWait::Judged(requester, refusal) => self.refuse_edit(requester, *refusal),
            PaymentWait::Refuse(checkout, refusal) => self.refuse_checkout(now, *checkout, refusal),
            PaymentWait::Recheck(checkout) => self.recheck_purchase(now, *checkout, None),
            PaymentWait::Doubt(from, stock, txns) => self.send_fates(from, stock, txns),
        }
    }
}
