//! Repeated requests about a cart: the stored answers of idempotency keys, and checkouts of a cart that is already
//! paid.

use super::records::{KeyAnswer, KeyEntry};
use super::{CartPayments, CartRef, MayEndEarly, Outcome, Payments};
use crate::keys;
use kassa_contract::money::Money;
use kassa_contract::request::Answer;
use kassa_protocols::ids::{Incarnation, OpId};
use kassa_protocols::tables::State;

impl Payments {
    /// Whether the cart is paid, or a checkout under `key` has taken effect.
    pub fn is_repeat(&self, view: &mut State, order: &CartRef, key: OpId) -> bool {
        self.payments_of(view, order)
            .is_ok_and(|it| it.charge().is_some() || Self::stored_checkout(view, &it, order, key).is_some())
    }

    pub(super) fn stored_checkout(
        view: &mut State,
        payments: &CartPayments,
        order: &CartRef,
        key: OpId,
    ) -> Option<Money> {
        if let Some(KeyEntry { answer: KeyAnswer::CheckedOut(total), .. }) = payments.find_key(view.time, key)
        {
            return Some(*total);
        }
        let told = payments.has_more_keys.then(|| keys::find(view, key, order.incarnation)).flatten();
        match told {
            Some(Answer::CheckedOut { order: of, total_cost }) if of == order.order => Some(total_cost),
            _ => None,
        }
    }

    /// The stored answer to a `pay` or `cancel` under `key`, if the request took effect on this incarnation of the
    /// user.
    pub(super) fn stored_credit(
        view: &mut State,
        payments: &CartPayments,
        order: &CartRef,
        key: OpId,
        user: Incarnation,
    ) -> Option<Answer> {
        match payments.find_key(view.time, key).filter(|entry| entry.user_incarnation == user) {
            Some(KeyEntry { answer: KeyAnswer::Credit(credit), .. }) => {
                return Some(Answer::Credit { user: order.user.clone(), credit: *credit });
            }
            Some(_) => return None,
            None => {}
        }
        let life = order.incarnation.max(user);
        let told = payments.has_more_keys.then(|| keys::find(view, key, life)).flatten();
        told.filter(|answer| matches!(answer, Answer::Credit { user, .. } if *user == order.user))
    }

    /// Whether the edit `key` is included in the cart's newest receipt or in an earlier one.
    pub fn has_edited(&self, view: &mut State, order: &CartRef, key: OpId) -> bool {
        let Ok(payments) = self.payments_of(view, order) else { return false };
        let mut receipts = payments.payments.iter().filter_map(|payment| payment.receipt.as_ref());
        receipts.any(|receipt| receipt.covers(key))
            || payments.has_more_keys && keys::find(view, key, order.incarnation).is_some()
    }

    /// Answers a checkout of a cart that is already paid. Any number of clients may send such a checkout, so their
    /// idempotency keys go into the shard's table, where they do not enlarge the cart's record.
    pub(super) fn repeat_paid(
        view: &mut State,
        key: OpId,
        order: &CartRef,
        mut payments: CartPayments,
        total: Money,
    ) -> Outcome {
        let answer = Answer::CheckedOut { order: order.order.clone(), total_cost: total };
        keys::remember(view, key, order.incarnation, &answer);
        if !payments.has_more_keys {
            payments.has_more_keys = true;
            Self::save_payments(view, order, &payments);
        }
        Outcome::AlreadyPaid(total)
    }

    pub(super) fn repeat(&self, view: &mut State, key: OpId, order: &CartRef) -> MayEndEarly {
        let payments = self.payments_of(view, order)?;
        if let Some(total) = Self::stored_checkout(view, &payments, order, key) {
            return Ok(Outcome::AlreadyPaid(total));
        }
        let total = payments.charge().ok_or(Outcome::NotPaid)?.total;
        Ok(Self::repeat_paid(view, key, order, payments, total))
    }
}
