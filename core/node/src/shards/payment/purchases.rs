//! Serves the orders of `/v1` at their shard's leader. A purchase runs through the coordinator, as a checkout does. Each later
//! change of an order is a single command, and is answered once the courier has delivered its effects to stock.

use super::{PaymentShard, PaymentWait};
use crate::group::{Requester, Waiter};
use crate::io::message::Message;
use crate::io::{Routes, Stage};
use kassa_contract::currency::Currency;
use kassa_contract::ledger::DeliveryNo;
use kassa_contract::money::Money;
use kassa_contract::orders::{OrderName, Purchase};
use kassa_contract::request::{Outcome, Refusal};
use kassa_protocols::ids::{Module, Shard, ShardNo, TxnId};
use kassa_protocols::time::Time;
use kassa_shop::checkout::step::{Checkout, Subject, Then};
use kassa_shop::payment::{
    self, Command, OrderOutcome, Query, ReservedPurchase, placed_before, units_to_reserve,
};
use std::sync::Arc;

impl PaymentShard {
    pub(super) fn purchase(
        &mut self,
        now: Time,
        requester: Requester,
        purchase: Arc<Purchase>,
        deadline: Time,
    ) {
        let is_placed = self.service.look(|_, view| placed_before(view, &purchase)).is_some();
        if is_placed && purchase.replaces.is_none() {
            self.service.read(Some(Query::Placed(purchase)), Waiter::Requester(requester));
        } else if self.cluster_time.is_none() {
            self.service.ask_again(requester);
        } else {
            let key = requester.key.expect("a purchase is a write");
            let checkout =
                Checkout { subject: Subject::Purchase(purchase), key, requester, deadline, since: now };
            if is_placed {
                self.after_read_index(PaymentWait::Recheck(Box::new(checkout)));
            } else {
                self.attempt_purchase(now, checkout, false);
            }
        }
    }

    /// Starts an attempt to reserve the purchase's units.
    pub(super) fn attempt_purchase(&mut self, now: Time, checkout: Checkout<Requester>, in_turn: bool) {
        let Ok(units) = self.service.look(|_, view| units_to_reserve(view, purchase_of(&checkout))) else {
            return self.after_read_index(PaymentWait::Recheck(Box::new(checkout)));
        };
        self.mark_attempt(checkout.requester);
        self.coordinate(now, |c| c.begin_purchase_of(now, checkout, units, in_turn));
    }

    /// Proposes the `Place` command that decides a purchase, once all of its units are reserved.
    pub(super) fn propose_place(&mut self, now: Time, place: ReservedPurchase) {
        let time = self.cluster_time.expect("a purchase begins only once the pod has a cluster clock");
        let place = ReservedPurchase { now: time.latest(now), ..place };
        let pending = PaymentWait::Place(place.txn);
        self.mark(place.txn, Stage::ChargeProposed);
        self.propose_upgrade();
        self.submit(Command::Place(place), pending);
    }

    pub(super) fn place_applied(&mut self, now: Time, txn: TxnId, outcome: payment::Outcome) {
        self.mark(txn, Stage::ChargeApplied);
        match OrderOutcome::of(outcome) {
            OrderOutcome::Decided { order, sale } => {
                if let Some(checkout) = &self.charged(now, txn) {
                    self.count_sale(sale);
                    self.answer_purchase(checkout, Outcome::Done((*order).into()));
                }
            }
            OrderOutcome::DecidedBefore { reply, .. } | OrderOutcome::Answered(reply) => {
                self.coordinate(now, |c| c.release(now, txn, Then::Respond(reply)));
            }
        }
    }

    /// Checks a purchase again, now that a majority has confirmed that this pod still leads.
    ///
    /// If the order exists already, the request is answered as a repeat. Otherwise the purchase is refused if it breaks a rule of
    /// the payment shard, such as a limit, or if `of_stock` has a stock shard's refusal. If nothing refuses it, the purchase
    /// begins to reserve its units.
    pub(super) fn recheck_purchase(
        &mut self,
        now: Time,
        checkout: Checkout<Requester>,
        of_stock: Option<Refusal>,
    ) {
        let purchase = purchase_of(&checkout);
        let result = self.service.look(|_, view| {
            placed_before(view, purchase)
                .or_else(|| units_to_reserve(view, purchase).err().or(of_stock).map(Err))
        });
        let Some(result) = result else { return self.attempt_purchase(now, checkout, false) };
        let outcome = result.map_or_else(Outcome::Refused, Outcome::Done);
        self.service.out().counts.not_charged(&outcome);
        self.answer_purchase(&checkout, outcome);
    }

    /// Answers a purchase.
    ///
    /// If the purchase replaces an earlier hold, the answer may tell the client that the hold has ended. So the answer waits
    /// until stock has applied that end, or the client could still find the units held.
    pub(super) fn answer_purchase(&mut self, checkout: &Checkout<Requester>, outcome: Outcome) {
        if let Subject::Purchase(purchase) = &checkout.subject
            && let Some(hold) = purchase.replaced()
        {
            self.answer_after_deliveries(&hold, checkout.requester, outcome, checkout.deadline);
        } else {
            self.service.reply(checkout.requester, outcome);
        }
    }

    fn count_sale(&mut self, sale: Option<(Option<Currency>, Money)>) {
        let (counts, Some((currency, total))) = (&mut self.service.out().counts, sale) else { return };
        let sold = currency
            .map_or(&mut counts.sold, |currency| counts.sold_by_currency.entry(currency).or_default());
        *sold = sold.saturating_add(total);
    }

    /// Proposes a command that changes an existing order.
    pub(super) fn propose_decision(
        &mut self,
        now: Time,
        requester: Requester,
        mut command: Command,
        deadline: Time,
    ) {
        self.propose_upgrade();
        if let Command::Extend { now: time, .. } = &mut command {
            let Some(cluster_time) = self.cluster_time else { return self.service.ask_again(requester) };
            *time = cluster_time.latest(now);
        }
        self.submit(command.at_level(self.level), PaymentWait::Decision(requester, deadline));
    }

    /// Answers a change of an order, such as a capture or a refund, once the stock shards have moved the order's units.
    ///
    /// A repeated or declined request waits too. Its answer reveals an earlier change, such as the end of a hold, which the
    /// client must then find in stock as well.
    pub(super) fn decision_applied(
        &mut self,
        requester: Requester,
        deadline: Time,
        outcome: payment::Outcome,
    ) {
        let (order, reply) = match OrderOutcome::of(outcome) {
            OrderOutcome::Decided { order, sale } => {
                self.count_sale(sale);
                (order.name.clone(), Outcome::Done((*order).into()))
            }
            OrderOutcome::DecidedBefore { order, reply } => (order, reply),
            OrderOutcome::Answered(reply) => return self.service.reply(requester, reply),
        };
        self.answer_after_deliveries(&order, requester, reply, deadline);
    }

    fn answer_after_deliveries(
        &mut self,
        order: &OrderName,
        requester: Requester,
        outcome: Outcome,
        deadline: Time,
    ) {
        let queues = self.service.machine().outbox();
        if let Some((requester, outcome)) = self.courier.hold(queues, order, (requester, outcome), deadline) {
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

fn purchase_of(checkout: &Checkout<Requester>) -> &Purchase {
    let Subject::Purchase(purchase) = &checkout.subject else { unreachable!("a cart is no purchase") };
    purchase
}
