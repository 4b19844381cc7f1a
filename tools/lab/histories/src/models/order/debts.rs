//! The model of who owes what: payments, failed refunds, and who pays a refund. Amounts are in units of 10^-18.
//!
//! The product derives what is outstanding from the parts of an order for which no money has moved. The model goes the other way,
//! and keeps a running count of the money that has.

use super::{EXCEEDS_ORDER, Placed};
use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::Money;
use kassa_contract::orders::{
    CorrectionRequest, Failure, Fingerprint, Order, OrderState, Payment, PaymentRequest, RecordedPayment,
    RefundRequest, Via,
};
use kassa_contract::v1::Declined;

const REFERENCE_USED: Declined = Declined::ReferenceUsed(String::new());

/// Money by the way that it has taken.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Cash {
    pub provider: i128,
    pub wallet: i128,
    other: i128,
}

impl Cash {
    /// What the shop gets with the sale.
    pub(super) fn of_sale(order: &Order) -> Self {
        let (total, wallet) = (order.total.to_units(), order.wallet_part.to_units());
        match order.payment {
            Some(Payment::Wallet) => Self { wallet: total, ..Self::default() },
            Some(Payment::External) => Self { wallet, provider: total - wallet, other: 0 },
            Some(Payment::Invoice) | None => Self { wallet, ..Self::default() },
        }
    }

    pub(super) const fn sum(self) -> i128 {
        self.provider + self.wallet + self.other
    }

    const fn via(&mut self, via: Via) -> &mut i128 {
        match via {
            Via::Provider => &mut self.provider,
            Via::Wallet => &mut self.wallet,
            Via::Other => &mut self.other,
        }
    }
}

impl Placed {
    /// The total, less the refunds, less the money that the shop holds.
    pub(super) fn outstanding(&self) -> i128 {
        if self.order.state == OrderState::Paid { self.left().0.to_units() - self.held.sum() } else { 0 }
    }

    /// The money that a new refund of `amount` pays out. The rest of that amount is offset.
    pub(super) fn payout(&self, asked: &RefundRequest, amount: Money) -> Result<Cash, Declined> {
        let amount = amount.to_units();
        if asked.settled {
            let mut through_provider = self.order.payments.iter().filter(|it| it.via == Via::Provider);
            return if asked.reference.is_some() && through_provider.any(|it| it.reference == asked.reference)
            {
                Err(REFERENCE_USED)
            } else if amount > self.held.provider || amount > self.held.sum() {
                Err(EXCEEDS_ORDER)
            } else {
                Ok(Cash { provider: amount, ..Cash::default() })
            };
        }
        let owed = self.outstanding().max(0);
        let rest = amount - owed.min(amount);
        let not_from_wallet = self.left().0.to_units() - owed - self.held.wallet.max(0);
        let for_provider = if asked.to_wallet { 0 } else { not_from_wallet.clamp(0, rest) };
        Ok(Cash { wallet: rest - for_provider, provider: for_provider.min(self.held.provider), other: 0 })
    }

    /// The order after a new payment, and the change of the wallet. The caller checks the wallet's balance.
    pub(super) fn paid(&self, asked: &PaymentRequest) -> Result<(Self, i128), Declined> {
        let Order { payments, refunds, state, .. } = &self.order;
        if payments.iter().any(|it| it.id == asked.id) {
            return Err(Declined::IdReused);
        }
        self.check_version(asked.if_version)?;
        let mut after = self.next_if(OrderState::Paid).ok_or(Declined::NotPaid(*state))?;
        let mut settled = refunds.iter().filter(|it| it.settled && it.voided.is_none());
        if asked.via == Via::Provider
            && asked.reference.is_some()
            && settled.any(|it| it.reference == asked.reference)
        {
            return Err(REFERENCE_USED);
        }
        let this_way = payments.iter().filter(|it| it.via == asked.via);
        let given = this_way.fold(0, |given, it| (given - it.amount.0).max(0));
        let most = match asked.via {
            Via::Provider => given,
            Via::Wallet => given.max(self.outstanding()),
            Via::Other => i128::MAX,
        };
        *after.held.via(asked.via) += asked.amount.0;
        if asked.amount.0 > most || after.held.provider < 0 || after.outstanding() > self.left().0.to_units()
        {
            return Err(Declined::PaymentExceedsOrder(String::new()));
        }
        after.order.payments.push(RecordedPayment {
            id: asked.id.clone(),
            amount: asked.amount,
            via: asked.via,
            reason: asked.reason.clone(),
            reference: asked.reference.clone(),
            time: LedgerTime(0),
            version: 0,
            refunds_before: refunds.len(),
            request: payment_key(asked),
        });
        let from_wallet = after.held.wallet - self.held.wallet;
        Ok((after, -from_wallet))
    }

    /// The order after the failure of a refund. `None` for a repeat.
    pub(super) fn failed(&self, asked: &CorrectionRequest, reason: &str) -> Result<Option<Self>, Declined> {
        let mut after = self.next_if(OrderState::Paid).ok_or(Declined::NotPaid(self.order.state))?;
        let refunds = &self.order.refunds;
        let index = refunds.iter().position(|it| it.id == asked.id).ok_or(Declined::RefundNotFound)?;
        if refunds[index].failed.is_some() {
            return Ok(None);
        }
        self.check_version(asked.if_version)?;
        let unpaid = std::mem::take(&mut after.payouts[index].provider);
        if unpaid == 0 || refunds[index].settled {
            return Err(Declined::NothingToFail);
        }
        after.held.provider += unpaid;
        let (refunds_before, reason) = (refunds.len(), reason.to_owned());
        after.order.refunds[index].failed =
            Some(Failure { time: LedgerTime(0), version: 0, refunds_before, reason });
        Ok(Some(after))
    }

    /// Takes back what the refund with this index has paid out. Returns the change of the wallet.
    pub(super) fn take_payout_back(&mut self, index: usize) -> i128 {
        let Cash { provider, wallet, .. } = std::mem::take(&mut self.payouts[index]);
        self.held.provider += provider;
        self.held.wallet += wallet;
        -wallet
    }

    pub(super) fn pay_out(&mut self, payout: Cash) {
        self.held.provider -= payout.provider;
        self.held.wallet -= payout.wallet;
        self.payouts.push(payout);
    }
}

pub(super) fn payment_key(asked: &PaymentRequest) -> Fingerprint {
    Fingerprint::of(&PaymentRequest { if_version: None, ..asked.clone() })
}
