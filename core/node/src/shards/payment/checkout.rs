//! The checkout of a cart at its owner. The coordinator reserves the cart's current lines, and a `Charge` command decides it.

use super::{PaymentShard, PaymentWait};
use crate::group::Requester;
use crate::io::Stage;
use crate::io::message::Response;
use kassa_contract::money::Money;
use kassa_contract::request::{Answer, OrderId, Outcome, Refusal};
use kassa_protocols::ids::TxnId;
use kassa_protocols::time::Time;
use kassa_shop::checkout::step::{Checkout, Subject, Then};
use kassa_shop::payment::{self, CartRef, Charge, Command};

impl PaymentShard {
    pub(super) fn checkout(&mut self, now: Time, requester: Requester, order: CartRef, deadline: Time) {
        let key = requester.key.expect("a checkout is a mutation");
        if self.coordinator.as_ref().is_some_and(|coordinator| coordinator.is_active(&order.order)) {
            return self.service.ask_again(requester);
        }
        if self.service.look(|payments, view| payments.is_repeat(view, &order, key)) {
            let command = Command::Repeat { key, order: order.clone() };
            return self.submit(command, PaymentWait::Repeat(requester, Box::new(order), deadline));
        }
        let checkout = Checkout { subject: Subject::Cart(order), key, requester, deadline, since: now };
        self.attempt_cart(now, checkout, false);
    }

    /// Starts an attempt to reserve the cart's current lines.
    pub(super) fn attempt_cart(&mut self, now: Time, checkout: Checkout<Requester>, in_turn: bool) {
        let CartRef { order: id, incarnation, .. } = cart_of(&checkout);
        let batch = self.batch_of(id);
        if batch.as_ref().is_some_and(|batch| batch.incarnation > *incarnation) {
            return self.service.respond(checkout.requester, Response::Overwritten(batch));
        }
        let Some(lines) = self.carts.checkout_lines(id, batch.as_ref()) else {
            let refusal = Refusal::OrderNotFound(id.clone());
            return self.refuse_after_round(checkout, refusal);
        };
        self.mark_attempt(checkout.requester);
        self.coordinate(now, |c| c.begin(now, checkout, lines, in_turn));
    }

    /// All units are reserved. The coordinator gets the lines again, since the cart may have been edited meanwhile.
    pub(super) fn cart_reserved(&mut self, now: Time, txn: TxnId, cart: &OrderId) {
        let batch = self.batch_of(cart);
        let lines = self.carts.checkout_lines(cart, batch.as_ref());
        self.coordinate(now, |c| c.charge(now, txn, lines));
    }

    /// Proposes the charge. In the blocking commit, proposes `Prepare` instead, which is the payment shard's vote.
    pub(super) fn propose_charge(&mut self, charge: Charge) {
        self.mark(charge.receipt.txn, Stage::ChargeProposed);
        let pending = PaymentWait::Charge(charge.receipt.txn);
        let command = if self.blocking.is_some() { Command::Prepare } else { Command::Charge };
        self.submit(command(charge), pending);
    }

    /// Handles the outcome of a `Charge` command. In the blocking two-phase commit the command was `Prepare`, and if that has
    /// succeeded, this pod now decides to commit.
    pub(super) fn charge_applied(&mut self, now: Time, txn: TxnId, outcome: payment::Outcome) {
        self.mark(txn, Stage::ChargeApplied);
        if outcome == payment::Outcome::Prepared {
            return self.voted_yes(txn);
        }
        self.unlock(txn);
        let then = match outcome {
            payment::Outcome::Charged(total) => return self.cart_charged(now, txn, total),
            payment::Outcome::AlreadyPaid(total) => Then::Paid(total),
            payment::Outcome::Refused(refusal) => Then::Respond(Outcome::Refused(refusal)),
            payment::Outcome::Aborted | payment::Outcome::Overwritten => Then::Again,
            payment::Outcome::Prepared
            | payment::Outcome::Done(_)
            | payment::Outcome::NotPaid
            | payment::Outcome::Cold(_)
            | payment::Outcome::Decided(..)
            | payment::Outcome::Unchanged(..)
            | payment::Outcome::QueueFull(_)
            | payment::Outcome::Acknowledged => unreachable!("a charge has an outcome of its own"),
        };
        self.coordinate(now, |c| c.release(now, txn, then));
    }

    pub(super) fn cart_charged(&mut self, now: Time, txn: TxnId, total: Money) {
        if let Some(checkout) = &self.charged(now, txn) {
            let counts = &mut self.service.out().counts;
            counts.sold = counts.sold.saturating_add(total);
            self.answer_paid(checkout, total);
        }
    }

    pub(super) fn answer_paid(&mut self, checkout: &Checkout<Requester>, total_cost: Money) {
        let order = cart_of(checkout).order.clone();
        self.service.reply(checkout.requester, Outcome::Done(Answer::CheckedOut { order, total_cost }));
    }

    /// Refuses a checkout, now that a majority has confirmed that this pod still leads. If the cart was charged, removed or
    /// replaced by test data meanwhile, the checkout starts again instead.
    pub(super) fn refuse_cart(&mut self, now: Time, checkout: Checkout<Requester>, refusal: Refusal) {
        let cart = cart_of(&checkout).clone();
        let overtaken = self.payments_of(&cart).is_none_or(|it| it.charge().is_some() || it.closed);
        // `OrderNotFound` is sent in any case, since starting again would not find the cart either.
        if !overtaken || matches!(refusal, Refusal::OrderNotFound(_)) {
            return self.not_charged(&checkout, Outcome::Refused(refusal));
        }
        self.checkout(now, checkout.requester, cart, checkout.deadline);
    }
}

fn cart_of(checkout: &Checkout<Requester>) -> &CartRef {
    checkout.subject.cart().expect("a purchase is no cart")
}
