//! The charge of a cart's checkout, in two steps: check that the charge is allowed, and then carry it out.
//!
//! Normally one `Charge` command takes both steps, and its outcome decides the checkout. In the blocking two-phase
//! commit ([`super::prepared`]), the check is a vote, and the second step follows the coordinator's decision.

use super::records::{CartPayments, CartRef, KeyAnswer, User};
use super::{MayEndEarly, Outcome, Payments};
use crate::ledger::{Before, CartEvent};
use crate::receipt::{CartPayment, Receipt};
use kassa_contract::money::Money;
use kassa_contract::request::Refusal;
use kassa_protocols::ids::{Incarnation, OpId, ShardNo};
use kassa_protocols::tables::State;
use serde::{Deserialize, Serialize};

/// A request to charge a user for a cart whose units are reserved.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Charge {
    /// The checkout's idempotency key.
    pub key: OpId,
    pub order: CartRef,
    pub receipt: Box<Receipt>,
    /// `None` if the total overflows [`Money`].
    pub total: Option<Money>,
}

/// A charge that has passed its checks, with all that is needed to carry it out.
#[derive(Serialize, Deserialize)]
pub struct Promise {
    key: OpId,
    pub(super) order: CartRef,
    pub(super) receipt: Box<Receipt>,
    pub(super) total: Money,
    pub(super) user_incarnation: Incarnation,
    /// Whether the charge debits the user's wallet. It does not if the user has paid for the cart in advance with
    /// `pay`.
    pub(super) debits: bool,
}

impl Payments {
    pub(super) fn charge(&mut self, view: &mut State, charge: &Charge) -> MayEndEarly {
        let (promise, user, before, payments) = self.check_charge(view, charge)?;
        Ok(self.carry_out(view, promise, &before, Some(user), Some(payments)))
    }

    /// Checks whether the charge can be made now.
    ///
    /// # Errors
    /// The outcome to report, if the charge cannot be made or was made before.
    pub(super) fn check_charge(
        &self,
        view: &mut State,
        Charge { key, order, receipt, total }: &Charge,
    ) -> MayEndEarly<(Promise, User, Before, CartPayments)> {
        let Ok(mut payments) = self.payments_of(view, order) else { return Err(Outcome::Aborted) };
        if let Some(total) = Self::stored_checkout(view, &payments, order, *key) {
            return Err(Outcome::AlreadyPaid(total));
        }
        if let Some(paid) = payments.charge().map(|receipt| receipt.total) {
            return Err(Self::repeat_paid(view, *key, order, payments, paid));
        }
        if payments.closed {
            return Err(Refusal::OrderNotFound(order.order.clone()).into());
        }
        if receipt.generation != payments.generation() {
            return Err(Outcome::Aborted);
        }
        let (user, before) = self.read_existing(view, &order.user)?;
        let total = total.ok_or(Refusal::InsufficientCredit)?;
        let user_incarnation = user.incarnation;
        let debits = match payments.standing(user_incarnation) {
            Some(standing) if standing.amount != total => return Err(Refusal::PaymentMismatch.into()),
            None if user.credit < total => return Err(Refusal::InsufficientCredit.into()),
            standing => standing.is_none(),
        };
        let (key, order, receipt) = (*key, order.clone(), receipt.clone());
        Ok((Promise { key, order, receipt, total, user_incarnation, debits }, user, before, payments))
    }

    /// Makes a charge that [`Self::check_charge`] has allowed: stores the receipt, and debits the user unless the cart
    /// was paid in advance.
    ///
    /// In the blocking two-phase commit, the check and the charge are separate commands. Between them, `batch_init` may
    /// overwrite the user or the cart with test data. `user` or `payments` is then `None`, and that record stays
    /// unchanged, as if the charge had come before the test data.
    pub(super) fn carry_out(
        &mut self,
        view: &mut State,
        Promise { key, order, receipt, total, user_incarnation, .. }: Promise,
        before: &Before,
        user: Option<User>,
        payments: Option<CartPayments>,
    ) -> Outcome {
        let shards = stock_shards(&receipt);
        if !shards.is_empty() {
            self.unfinished.insert(receipt.txn, shards);
        }
        if let Some(mut payments) = payments {
            payments.supersede(view);
            let receipt = Some(*receipt);
            let (event, debit) = if let Some(standing) = payments.standing(user_incarnation) {
                standing.receipt = receipt;
                (CartEvent::PaidBefore, Money::ZERO)
            } else {
                payments.payments.push(CartPayment {
                    amount: total,
                    user_incarnation,
                    refunded: false,
                    receipt,
                });
                (CartEvent::Paid, total)
            };
            payments.remember(view, &order, key, user_incarnation, KeyAnswer::CheckedOut(total));
            if let Some(user) = user {
                let credit = user.credit.checked_sub(debit).expect("judged, and locked since");
                self.save_cart(view, &order, (before, &User { credit, ..user }), &payments, (event, total));
            } else {
                Self::save_payments(view, &order, &payments);
            }
        }
        Outcome::Charged(total)
    }
}

/// The stock shards that have to confirm the receipt's reservations.
pub(super) fn stock_shards(receipt: &Receipt) -> Vec<ShardNo> {
    let mut shards: Vec<ShardNo> = receipt.lines.iter().map(|line| line.stock_shard).collect();
    shards.sort_unstable();
    shards.dedup();
    shards
}
