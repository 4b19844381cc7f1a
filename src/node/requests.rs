//! What clients ask of orders at their owner, and of any replica when no owner can be reached.

use super::message::{Operation, Response};
use super::orders::{Held, NotTaken};
use super::payment::PaymentShard;
use super::waiter::{Requester, Waiter};
use crate::modules::payment::{Command, OrderRef};
use kassa_contract::request::{Answer, Op, OrderId, Outcome, Refusal, Request, UserId};
use kassa_protocols::breaks;
use kassa_protocols::ids::{Incarnation, OpId};
use kassa_protocols::time::{ShardTime, Time};

impl PaymentShard {
    /// `pay`, `cancel` and `status` of an order that is known to exist, or to have existed. What another user had
    /// paid for one that was removed can be cancelled; else only what took effect before is told again.
    pub(super) fn of_order(
        &mut self,
        requester: Requester,
        request: &Request,
        order: OrderRef,
        removed: bool,
    ) {
        if removed && !matches!(request.op, Op::CancelPayment { .. }) {
            let known = self.group.look(|payments, view| payments.credited(view, &order, request.key));
            let refusal = || Outcome::Refused(Refusal::OrderNotFound(order.order.clone()));
            let outcome = known.map_or_else(refusal, Outcome::Done);
            return self.then(requester, outcome);
        }
        let key = request.key;
        if let Op::PayOrder { amount, .. } = request.op {
            self.submit(Command::PayOrder { key, order, amount }, Waiter::Requester(requester));
        } else if matches!(request.op, Op::CancelPayment { .. }) {
            self.submit(Command::Cancel { key, order }, Waiter::Requester(requester));
        } else if matches!(request.op, Op::PaymentStatus { .. }) {
            self.read(Command::Status(order), Waiter::Requester(requester));
        }
    }

    /// An edit of an open order, against what payment has applied.
    pub fn edit(&mut self, now: Time, requester: Requester, order: &OrderRef, operation: &Operation) {
        let batch = self.group.machine.order_batch(&order.order).cloned();
        let key = operation.request.key;
        let known = self.group.look(|payments, view| payments.has_edited(view, order, key));
        match self.orders.edit(now, requester, batch.as_ref(), operation, known) {
            Ok(()) => {}
            Err(NotTaken::Unfolded) => {
                self.fold(order);
                self.ask_again(requester);
            }
            Err(NotTaken::Refused(refusal)) => self.orders.hold(requester, Held::Judged(refusal)),
            Err(NotTaken::Overloaded) => self.respond(requester, Response::Outcome(Outcome::Overloaded)),
        }
    }

    pub(super) fn create_order(&mut self, now: Time, requester: Requester, key: OpId, user: &UserId) {
        if self.orders.create(now, requester, key, user).is_err() {
            self.respond(requester, Response::Outcome(Outcome::Overloaded));
        }
    }

    /// Tells an outcome once a round shows that this pod still leads.
    pub fn then(&mut self, requester: Requester, outcome: Outcome) {
        self.read(Command::Nothing, Waiter::Then(requester, Box::new(outcome)));
    }

    /// The order under this id in this incarnation, or the answer that there is none.
    pub(super) fn find_order(
        &mut self,
        requester: Requester,
        id: &OrderId,
        incarnation: Incarnation,
    ) -> Option<OrderRef> {
        let order = self.order_even_removed(requester, id, incarnation)?;
        let closed = self.group.look(|payments, view| payments.order(view, &order).is_ok_and(|p| p.closed));
        if closed {
            self.then(requester, Outcome::Refused(Refusal::OrderNotFound(id.clone())));
            return None;
        }
        Some(order)
    }

    /// Whether a charge of the order stands, as far as this leader has judged.
    pub(super) fn is_paid(&mut self, id: &OrderId) -> bool {
        let batch = self.group.machine.order_batch(id).cloned();
        let incarnation = batch.as_ref().map_or(Incarnation(0), |batch| batch.incarnation);
        self.orders.owner(id, batch.as_ref()).is_some_and(|user| {
            let order = OrderRef { user, order: id.clone(), incarnation };
            self.group.look(|payments, view| {
                payments.order(view, &order).is_ok_and(|payments| payments.charge().is_some())
            })
        })
    }

    /// Whether payment has closed the order.
    pub(super) fn is_removed(&mut self, order: &OrderRef) -> bool {
        self.group.look(|payments, view| payments.order(view, order).is_ok_and(|p| p.closed))
    }

    pub(super) fn order_even_removed(
        &mut self,
        requester: Requester,
        id: &OrderId,
        incarnation: Incarnation,
    ) -> Option<OrderRef> {
        let batch = self.group.machine.order_batch(id).cloned();
        if batch.as_ref().is_some_and(|batch| batch.incarnation > incarnation) {
            self.respond(requester, Response::Overwritten(batch));
            return None;
        }
        if batch.as_ref().map_or(Incarnation(0), |batch| batch.incarnation) < incarnation {
            // Asked under a batch that this shard has not logged yet: its leader is about to.
            self.ask_again(requester);
            return None;
        }
        match self.orders.owner(id, batch.as_ref()) {
            Some(user) => Some(OrderRef { user, order: id.clone(), incarnation }),
            None => {
                self.then(requester, Outcome::Refused(Refusal::OrderNotFound(id.clone())));
                None
            }
        }
    }

    pub(super) fn anywhere(
        &mut self,
        now: Time,
        requester: Requester,
        operation: &Operation,
        stamp: ShardTime,
    ) {
        let Operation { request, incarnation, .. } = operation;
        if let Op::CreateOrder(user) = &request.op {
            return self.create_order(now, requester, request.key, user);
        }
        let (Op::FindOrder(id) | Op::AddItem { order: id, .. } | Op::RemoveItem { order: id, .. }) =
            &request.op
        else {
            return;
        };
        let batch = self.group.machine.order_batch(id).cloned();
        if batch.as_ref().map_or(Incarnation(0), |batch| batch.incarnation) != *incarnation {
            return self.ask_again(requester);
        }
        let Some(user) = self.orders.owner(id, batch.as_ref()) else {
            return self.ask_again(requester);
        };
        if self.has_accepted_charge(id) && !breaks::is("accepted-charge-ignored") {
            return self.ask_again(requester);
        }
        let order = OrderRef { user, order: id.clone(), incarnation: *incarnation };
        if matches!(request.op, Op::FindOrder(_)) {
            let outcome = self.view(&order);
            return self.orders.hold(requester, Held::Outcome(outcome));
        }
        // An edit that an owner refused while the order was paid must not slip into what a cancel opened since.
        let open = self.orders.checkout_lines(id, batch.as_ref()).and_then(|lines| lines.generation);
        let shard_time = self.group.time();
        let (may_edit, known) = self.group.look(|payments, view| {
            let may_edit = payments.order(view, &order).is_ok_and(|p| p.may_edit(open, stamp, shard_time));
            (may_edit, payments.has_edited(view, &order, request.key))
        });
        if !may_edit {
            return self.ask_again(requester);
        }
        match self.orders.edit(now, requester, batch.as_ref(), operation, known) {
            Ok(()) => {}
            // A copy that may lack what others have can take an edit, but not refuse one; and only an owner folds.
            Err(NotTaken::Refused(_) | NotTaken::Unfolded) => self.ask_again(requester),
            Err(NotTaken::Overloaded) => self.respond(requester, Response::Outcome(Outcome::Overloaded)),
        }
    }

    /// Whether this replica has accepted a charge of the order and does not know its outcome. Only the owner may answer then.
    ///
    /// This forbids: p0 and p2 accept a charge, p0 tells its client, and p0 and p1 die. p2 shows the order as unpaid, and
    /// acknowledges an edit that the receipt later wipes out.
    fn has_accepted_charge(&mut self, id: &OrderId) -> bool {
        let group = &mut self.group;
        group.tail.follow(&group.replica);
        let charges_order = |command: &Command| matches!(command, Command::Charge(charge) | Command::Prepare(charge) if charge.order.order == *id);
        group.tail.entries.iter().flatten().any(charges_order)
            || group.machine.prepared().values().any(|vote| vote.order == *id)
    }

    pub fn view(&mut self, order: &OrderRef) -> Outcome {
        let batch = self.group.machine.order_batch(&order.order).cloned();
        match self.orders.view(&order.order, batch.as_ref()) {
            Some(view) => Outcome::Done(Answer::Order(view)),
            None => Outcome::Refused(Refusal::OrderNotFound(order.order.clone())),
        }
    }
}
