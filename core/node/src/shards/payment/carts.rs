//! Serves requests about carts: at the leader, which is the carts' *owner*, or at any replica if no owner can be reached.

use super::{PaymentShard, PaymentWait};
use crate::group::{Replicated, Requester, Waiter};
use crate::io::message::{Operation, Response};
use crate::shards::carts::{HeldReply, NotTaken};
use kassa_contract::request::{Answer, OrderId, Outcome, Refusal, UserId};
use kassa_protocols::ids::{Incarnation, OpId};
use kassa_protocols::time::{ShardTime, Time};
use kassa_shop::operations::{CartOp, Edit, PayerOp, Typed};
use kassa_shop::payment::{CartPayments, CartRef, Command};
use std::cmp::Ordering;

impl PaymentShard {
    pub(super) fn create_cart(&mut self, now: Time, requester: Requester, key: OpId, user: &UserId) {
        if self.carts.create(now, requester, key, user).is_err() {
            self.service.reply(requester, Outcome::Overloaded);
        }
    }

    /// Serves an operation at the cart's owner. The client waits until `deadline`.
    pub(super) fn serve_cart(
        &mut self,
        now: Time,
        requester: Requester,
        (id, op): (&OrderId, CartOp),
        operation: &Operation,
        deadline: Time,
    ) {
        let key = operation.request.key;
        let Some(order) = self.cart_even_removed(requester, id, operation.incarnation) else { return };
        match op {
            CartOp::Find | CartOp::Edit(_) if self.is_removed(&order) => self.refuse_unknown(requester, id),
            CartOp::Find => self.after_read_index(PaymentWait::Find(requester, order)),
            CartOp::Edit(_) if self.is_settling(id) || self.is_cut_off_owner() => {
                self.service.ask_again(requester)
            }
            CartOp::Edit(edit) => match self.edit(now, requester, &order, (operation, &edit)) {
                Ok(()) => {}
                Err(NotTaken::Unfolded) => {
                    self.fold(&order);
                    self.service.ask_again(requester);
                }
                Err(NotTaken::Refused(refusal)) => self.carts.hold(requester, HeldReply::Judged(refusal)),
                Err(NotTaken::Overloaded) => self.service.reply(requester, Outcome::Overloaded),
            },
            // Submit even if the cart is removed already. The request may be a retry of that removal, and applying the command
            // detects this by the idempotency key.
            CartOp::Remove => self.submit_for(Command::Close { key, order }, Waiter::Requester(requester)),
            CartOp::Checkout if self.is_in_doubt(id) => self.service.ask_again(requester),
            CartOp::Checkout => self.checkout(now, requester, order, deadline),
            CartOp::OfPayer(user, op) => {
                let removed = self.is_removed(&order);
                self.serve_payer(requester, key, op, CartRef { user, ..order }, removed);
            }
        }
    }

    /// Serves `pay`, `cancel` or `status` of a cart.
    ///
    /// `cancel` works even on a `removed` cart: a user other than the cart's own may have paid for it, and must be able to get
    /// the money back. Other requests for a removed cart are refused, except that a retry gets its earlier answer.
    pub(super) fn serve_payer(
        &mut self,
        requester: Requester,
        key: OpId,
        op: PayerOp,
        order: CartRef,
        removed: bool,
    ) {
        if !removed || matches!(op, PayerOp::Cancel) {
            return self.serve_access(requester, op.access(key, order));
        }
        match self.service.look(|payments, view| payments.credited(view, &order, key)) {
            Some(answer) => self.service.reply_after_read_index(requester, Outcome::Done(answer)),
            None => self.refuse_unknown(requester, &order.order),
        }
    }

    /// Edits a cart. If payment's records show that this edit was made already, the request is answered as a retry.
    fn edit(
        &mut self,
        now: Time,
        requester: Requester,
        order: &CartRef,
        edit: (&Operation, &Edit),
    ) -> Result<(), NotTaken> {
        let is_known =
            self.service.look(|payments, view| payments.has_edited(view, order, edit.0.request.key));
        self.carts.edit(now, requester, self.batch_of(&order.order).as_ref(), edit, is_known)
    }

    /// Sends the refusal of an edit, now that a majority has confirmed that this pod still leads.
    ///
    /// The edit may have been refused because the cart was paid. If that payment has been cancelled since, the cart is open
    /// again, and a delayed copy of the edit could succeed after the client was told of the refusal. So the requester is told to
    /// retry instead. See [`CartPayments::may_edit`].
    pub(super) fn refuse_edit(&mut self, requester: Requester, refusal: Refusal) {
        if matches!(&refusal, Refusal::OrderPaid(order) if !self.is_paid(order)) {
            return self.service.ask_again(requester);
        }
        self.service.reply(requester, Outcome::Refused(refusal));
    }

    /// Answers a request to read a cart, now that a majority has confirmed that this pod still leads. The cart is looked up
    /// again, since it may have been removed, or replaced by new test data, in the meantime.
    pub(super) fn show_cart(&mut self, requester: Requester, order: &CartRef) {
        let Some(order) = self.cart_even_removed(requester, &order.order, order.incarnation) else { return };
        if self.is_removed(&order) {
            return self.refuse_unknown(requester, &order.order);
        }
        self.hold_view(requester, &order.order);
    }

    fn hold_view(&mut self, requester: Requester, id: &OrderId) {
        let view = self.carts.view(id, self.batch_of(id).as_ref()).map(Answer::Order);
        let outcome =
            view.map_or_else(|| Outcome::Refused(Refusal::OrderNotFound(id.clone())), Outcome::Done);
        self.carts.hold(requester, HeldReply::Outcome(outcome));
    }

    fn refuse_unknown(&mut self, requester: Requester, id: &OrderId) {
        self.service.reply_after_read_index(requester, Outcome::Refused(Refusal::OrderNotFound(id.clone())));
    }

    /// The cart's payment records. `None` if a newer batch of test data has replaced the cart.
    pub(super) fn payments_of(&mut self, order: &CartRef) -> Option<CartPayments> {
        self.service.look(|payments, view| payments.payments_of(view, order).ok())
    }

    fn is_paid(&mut self, id: &OrderId) -> bool {
        let payments = self.local_cart(id).and_then(|order| self.payments_of(&order));
        payments.is_some_and(|payments| payments.charge().is_some())
    }

    pub(super) fn is_removed(&mut self, order: &CartRef) -> bool {
        self.payments_of(order).is_some_and(|payments| payments.closed)
    }

    /// The cart in the newest incarnation that this shard knows, removed or not.
    fn local_cart(&mut self, id: &OrderId) -> Option<CartRef> {
        let user = self.carts.owner(id, self.batch_of(id).as_ref())?;
        Some(CartRef { user, order: id.clone(), incarnation: self.incarnation_of(id) })
    }

    fn incarnation_of(&self, id: &OrderId) -> Incarnation {
        self.service.machine().order_batch(id).map_or(Incarnation(0), |batch| batch.incarnation)
    }

    /// Looks up the cart in this incarnation, even if it is removed. If there is no such cart, responds to the requester and
    /// returns `None`.
    pub(super) fn cart_even_removed(
        &mut self,
        requester: Requester,
        id: &OrderId,
        incarnation: Incarnation,
    ) -> Option<CartRef> {
        match self.incarnation_of(id).cmp(&incarnation) {
            Ordering::Greater => self.service.respond(requester, Response::Overwritten(self.batch_of(id))),
            // The requester knows a newer batch of test data, which this shard is about to log.
            Ordering::Less => self.service.ask_again(requester),
            Ordering::Equal => match self.local_cart(id) {
                Some(order) => return Some(order),
                None => self.refuse_unknown(requester, id),
            },
        }
        None
    }

    /// Serves a cart operation at a replica other than the owner, because the owner has not answered. `stamp` is the shard's
    /// replicated time as the requester last heard it, and shows how old the call may be.
    pub(super) fn serve_without_owner(
        &mut self,
        now: Time,
        requester: Requester,
        operation: &Operation,
        stamp: ShardTime,
    ) {
        let request = &operation.request;
        let (id, edit) = match Typed::of(&request.op, request.key, self.shards) {
            Typed::CreateOrder(user) => return self.create_cart(now, requester, request.key, &user),
            Typed::Order(id, CartOp::Find) => (id, None),
            Typed::Order(id, CartOp::Edit(edit)) => (id, Some(edit)),
            Typed::Order(..)
            | Typed::Purchase(..)
            | Typed::Stock(..)
            | Typed::Payment(..)
            | Typed::Cluster(_) => return,
        };
        let order =
            (self.incarnation_of(&id) == operation.incarnation).then(|| self.local_cart(&id)).flatten();
        let Some(order) = order.filter(|_| !self.has_accepted_charge(&id)) else {
            return self.service.ask_again(requester);
        };
        let Some(edit) = edit else { return self.hold_view(requester, &id) };
        // This call may be a delayed copy of an edit that the owner refused while the cart was paid. It must not succeed just
        // because a cancel has reopened the cart since. Unless `may_edit` rules that out, leave the edit to the owner.
        let open =
            self.carts.checkout_lines(&id, self.batch_of(&id).as_ref()).and_then(|lines| lines.generation);
        let shard_time = self.service.group().replica().time();
        if !self.payments_of(&order).is_some_and(|payments| payments.may_edit(open, stamp, shard_time)) {
            return self.service.ask_again(requester);
        }
        match self.edit(now, requester, &order, (operation, &edit)) {
            Ok(()) => {}
            // This replica may lack some of the cart's edits. So only the owner may refuse an edit, or replace a long list of
            // edits with the resulting lines.
            Err(NotTaken::Refused(_) | NotTaken::Unfolded) => self.service.ask_again(requester),
            Err(NotTaken::Overloaded) => self.service.reply(requester, Outcome::Overloaded),
        }
    }

    /// Whether this replica has accepted a charge of the cart and does not know its outcome. Only the owner may answer then.
    ///
    /// The other replicas may have committed the charge and answered the client just before they died. If this replica answered,
    /// it would show a paid cart as unpaid. Or it would acknowledge an edit that is lost later, when the cart is set to the lines
    /// that were charged.
    fn has_accepted_charge(&mut self, id: &OrderId) -> bool {
        let charges_cart = |command: &Command| matches!(command, Command::Charge(charge) | Command::Prepare(charge) if charge.order.order == *id);
        self.service.group_mut().unapplied().any(charges_cart)
            || self.service.machine().prepared().values().any(|vote| vote.order == *id)
    }
}
