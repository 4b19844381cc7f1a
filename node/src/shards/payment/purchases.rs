//! Serves the orders of `/v1` at their shard's leader. A purchase runs through the coordinator, as a checkout does. A capture, a
//! release or a refund is a single command, and is answered once the courier has delivered its effects to stock.

use super::{PaymentShard, PaymentWait};
use crate::group::{Requester, Waiter};
use crate::io::message::Message;
use crate::io::{Routes, Stage};
use kassa_contract::ledger::DeliveryNo;
use kassa_contract::money::Money;
use kassa_contract::orders::Purchase;
use kassa_contract::request::{Outcome, Refusal};
use kassa_protocols::ids::{Module, Shard, ShardNo, TxnId};
use kassa_protocols::time::Time;
use kassa_shop::checkout::step::{Checkout, Subject, Then};
use kassa_shop::payment::{self, Command, Query, ReservedPurchase, placed_before};
use std::sync::Arc;

impl PaymentShard {
    pub(super) fn purchase(
        &mut self,
        now: Time,
        requester: Requester,
        purchase: Arc<Purchase>,
        deadline: Time,
    ) {
        if self.service.look(|_, view| placed_before(view, &purchase)).is_some() {
            self.service.read(Some(Query::Placed(purchase)), Waiter::Requester(requester));
        } else if self.cluster_time.is_none() {
            self.service.ask_again(requester);
        } else {
            let key = requester.key.expect("a purchase is a write");
            self.attempt(
                now,
                Checkout { subject: Subject::Purchase(purchase), key, requester, deadline, since: now },
                false,
            );
        }
    }

    /// Proposes the `Place` command that decides a purchase, once all of its units are reserved.
    pub(super) fn propose_place(&mut self, now: Time, place: ReservedPurchase) {
        let time = self.cluster_time.expect("a purchase begins only once the pod has a cluster clock");
        let place = ReservedPurchase { now: time.latest(now), ..place };
        let pending = PaymentWait::Place(place.txn);
        self.mark(place.txn, Stage::ChargeProposed);
        self.submit(Command::Place(place), pending);
    }

    pub(super) fn place_applied(&mut self, now: Time, txn: TxnId, outcome: payment::Outcome) {
        self.mark(txn, Stage::ChargeApplied);
        let sold = outcome.sold();
        let outcome = if let payment::Outcome::Decided(order) = outcome {
            if let Some(checkout) = self.charged(now, txn) {
                self.count_sold(sold);
                self.service.reply(checkout.requester, Outcome::Done((*order).into()));
            }
            return;
        } else if let payment::Outcome::Refused(refusal) = outcome {
            Outcome::Refused(refusal)
        } else if let payment::Outcome::Done(placed_before) = outcome {
            Outcome::Done(placed_before)
        } else {
            unreachable!("a purchase is placed, refused or a repeat, and not {outcome:?}")
        };
        self.coordinate(now, |c| c.release(now, txn, Then::Respond(outcome)));
    }

    /// Passes stock's refusal of a purchase to the client, now that a majority has confirmed that this pod still leads. If an
    /// order with the same id was placed meanwhile, the request is answered as a repeat of that order instead.
    pub(super) fn refuse_purchase(&mut self, requester: Requester, purchase: &Purchase, refusal: Refusal) {
        let result = self.service.look(|_, view| placed_before(view, purchase)).unwrap_or(Err(refusal));
        let outcome = result.map_or_else(Outcome::Refused, Outcome::Done);
        self.service.out().counts.not_charged(&outcome);
        self.service.reply(requester, outcome);
    }

    fn count_sold(&mut self, sold: Money) {
        let counts = &mut self.service.out().counts;
        counts.sold = counts.sold.saturating_add(sold);
    }

    /// Answers a capture, a release or a refund once stock has applied its deliveries. A repeated or declined request waits
    /// for stock too, since its answer also reveals how the hold has ended.
    pub(super) fn decision_applied(
        &mut self,
        requester: Requester,
        deadline: Time,
        outcome: payment::Outcome,
    ) {
        let sold = outcome.sold();
        let (order, declined) = if let payment::Outcome::Decided(order) = outcome {
            self.count_sold(sold);
            (order, None)
        } else if let payment::Outcome::Unchanged(order, declined) = outcome {
            (order, declined)
        } else {
            return self.service.respond(requester, outcome.into());
        };
        let name = order.name.clone();
        let outcome =
            declined.map_or_else(|| Outcome::Done((*order).into()), |why| Outcome::Refused(why.into()));
        let queues = self.service.machine().outbox();
        if let Some((requester, outcome)) = self.courier.hold(queues, &name, (requester, outcome), deadline) {
            self.service.reply(requester, outcome);
        }
    }

    pub(super) fn handle_delivered(&mut self, shard: ShardNo, mark: DeliveryNo) {
        let is_leading = self.coordinator.is_some();
        let Some(answers) = is_leading.then(|| self.courier.acknowledged(shard, mark)).flatten() else {
            return;
        };
        answers.into_iter().for_each(|(requester, outcome)| self.service.reply(requester, outcome));
        self.submit(Command::Delivered { shard, mark }, PaymentWait::Unattended);
    }

    pub(super) fn send_deliveries(&mut self, now: Time, routes: &Routes) {
        if self.coordinator.is_none() {
            return;
        }
        for (requester, _) in self.courier.take_overdue(now) {
            self.service.reply(requester, Outcome::Unknown);
        }
        for (shard, deliveries, is_repeat) in self.courier.take_due(now, self.service.machine().outbox()) {
            let Some(leader) = routes.leader_or_guess(Shard { module: Module::Stock, no: shard }, now) else {
                continue;
            };
            let (out, message) =
                (self.service.out(), Message::Deliver { shard, payment: self.no, deliveries });
            if is_repeat { out.resend(leader, message) } else { out.send_or_relay(leader, message) }
        }
    }

    /// Called when the pod loses leadership. The waiting clients ask the next leader, which sends the deliveries again.
    pub(super) fn drop_deliveries(&mut self) {
        for (requester, _) in self.courier.reset() {
            self.service.ask_again(requester);
        }
    }

    /// The number of answers that wait for stock.
    pub const fn held_answers(&self) -> usize {
        self.courier.held()
    }
}
