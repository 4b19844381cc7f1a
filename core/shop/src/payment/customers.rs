//! The writes of `/v1` to a customer: opening the account, and adjusting the wallet.

use super::wallet::Income;
use super::{Payments, User};
use crate::ledger::{AccountRecord, Accounts, adjusted_before};
use kassa_contract::currency::{Amounts, Currency};
use kassa_contract::money::Money;
use kassa_contract::orders::Ref;
use kassa_contract::request::{Answer, Refusal, UserId};
use kassa_contract::v1::{Adjusted, Adjustment, V1Answer, WalletAdjustment};
use kassa_protocols::ids::Incarnation;
use kassa_protocols::tables::State;

impl AccountRecord for User {
    type Added = (bool, Option<Ref>);
    type Extension = Amounts;

    fn added(&self) -> Self::Added {
        (self.kept, self.newest_order)
    }
    fn with(self, (kept, newest_order): Self::Added) -> Self {
        Self { kept, newest_order, ..self }
    }

    fn extension(&self) -> Option<Amounts> {
        (!self.balances.is_empty()).then(|| self.balances.clone())
    }

    fn extended(self, balances: Amounts) -> Self {
        Self { balances, ..self }
    }

    fn currency_balance(&self, currency: Option<Currency>) -> Money {
        currency.map_or(Money::ZERO, |_| self.balance(currency))
    }
}

impl User {
    /// The customer's record for a write of `/v1`. Its `kept` flag stops batches of test data from overwriting the
    /// customer. An unknown customer gets a new record without credit.
    pub(super) fn kept(known: Option<Self>) -> Self {
        Self { kept: true, ..known.unwrap_or_else(|| Self::new(Incarnation(0), Money::ZERO)) }
    }
}

impl Payments {
    /// Opens the account, and makes the adjustment if there is one. A refusal opens nothing.
    pub(super) fn put(
        &mut self,
        view: &mut State,
        id: &UserId,
        adjustment: Option<&WalletAdjustment>,
    ) -> Result<Answer, Refusal> {
        let before = self.user(view, id);
        let user = User::kept(before.clone());
        if let Some(adjustment) = adjustment {
            self.adjust_wallet(view, id, user, adjustment)?;
        } else if before.as_ref() != Some(&user) {
            self.save_user(view, id, &user, None);
        }
        Ok(V1Answer::Account(self.users.find(view, &id.0).expect("the customer is saved")).into())
    }

    pub(super) fn adjust(
        &mut self,
        view: &mut State,
        id: &UserId,
        it: &WalletAdjustment,
    ) -> Result<Answer, Refusal> {
        let user = User { kept: true, ..self.existing(view, id)? };
        Ok(V1Answer::Adjusted(self.adjust_wallet(view, id, user, it)?).into())
    }

    fn adjust_wallet(
        &mut self,
        view: &mut State,
        id: &UserId,
        mut user: User,
        it: &WalletAdjustment,
    ) -> Result<Adjusted, Refusal> {
        let request = it.fingerprint();
        if let Some(before) = adjusted_before(view, &id.0, &it.id, request)? {
            return Ok(before);
        }
        let WalletAdjustment { delta, currency, .. } = *it;
        if let Some(amount) = Money::from_units(delta) {
            user.check_room(view, id, (currency, amount), Income::Deposit)?;
            user.give(currency, amount);
        } else {
            user.take(
                currency,
                delta.checked_neg().and_then(Money::from_units).ok_or(Refusal::InsufficientCredit)?,
            )?;
        }
        let adjustment =
            Adjustment { id: it.id.clone(), delta, reason: it.reason.clone(), request, currency };
        Ok(self.ledger.adjust(view, &self.users, &id.0, &user, adjustment))
    }
}
