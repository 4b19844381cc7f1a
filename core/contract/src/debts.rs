//! Who owes what on an order, and who pays a refund.
//!
//! A refund is a credit: it lowers what the order costs. A payment is money that has moved. What is *outstanding* is the
//! order's total, less its refunds, less the money that the shop holds for it. Above zero the customer owes that amount, and below
//! zero the shop does.
//!
//! The part of a refund for which no money moves is its *offset*. So an order without an invoice, a payment or a failed refund
//! has no offsets, and nothing outstanding.
//!
//! The rules and the audit both call the checks here. They keep two invariants: neither the shop nor the provider holds less than
//! nothing for an order. The first means that no more is outstanding than is unrefunded.

use crate::money::{Money, SignedMoney};
use crate::orders::{Order, PAYMENTS_MAX, Payment, Refund, Via};
use crate::pricing::bad_amount;
use crate::request::Refusal;
use crate::v1::Declined;

/// How an amount is divided among those who pay it. The parts add up to the amount.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Parts {
    pub wallet: Money,
    /// What the provider takes for a sale, or has to pay for a refund.
    pub external: Money,
    /// What the provider had already given back when a refund was recorded.
    pub settled: Money,
    /// The part for which no money moves: what a sale leaves unpaid, or a refund's offset.
    pub unpaid: Money,
}

impl Parts {
    /// The parts of an order's `total`. `wallet_part` is the order's field of that name.
    #[must_use]
    pub fn of_sale(payment: Option<Payment>, total: Money, wallet_part: Money) -> Self {
        let rest = total.saturating_sub(wallet_part);
        match payment {
            Some(Payment::Wallet) => Self { wallet: total, ..Self::default() },
            Some(Payment::Invoice) => Self { wallet: wallet_part, unpaid: rest, ..Self::default() },
            Some(Payment::External) | None => Self { wallet: wallet_part, external: rest, ..Self::default() },
        }
    }

    /// The money that goes through the provider, settled or not.
    #[must_use]
    pub const fn through_provider(&self) -> Money {
        self.external.saturating_add(self.settled)
    }
}

impl Refund {
    /// The refund's parts when it was made. `payment` is its order's.
    #[must_use]
    pub fn parts_as_made(&self, payment: Option<Payment>) -> Parts {
        let paid = self.amount.saturating_sub(self.offset);
        let wallet = if payment == Some(Payment::Wallet) { paid } else { self.wallet_part };
        let (rest, unpaid) = (paid.saturating_sub(wallet), self.offset);
        if self.settled {
            Parts { wallet, unpaid, settled: rest, external: Money::ZERO }
        } else {
            Parts { wallet, unpaid, settled: Money::ZERO, external: rest }
        }
    }

    /// Like [`Self::parts_as_made`], but what the provider has failed to pay is offset. A void changes no part.
    #[must_use]
    pub fn parts(&self, payment: Option<Payment>) -> Parts {
        let parts = self.parts_as_made(payment);
        if self.failed.is_none() {
            return parts;
        }
        Parts { external: Money::ZERO, unpaid: parts.unpaid.saturating_add(parts.external), ..parts }
    }
}

impl Order {
    /// The parts of the order's total.
    #[must_use]
    pub fn parts(&self) -> Parts {
        Parts::of_sale(self.payment, self.total, self.wallet_part)
    }

    /// What the customer owes, or below zero what the shop owes. Only a paid order has anything outstanding, since an
    /// invoice is never held.
    #[must_use]
    pub fn outstanding(&self) -> SignedMoney {
        SignedMoney::from(self.parts().unpaid) - self.paid_later() - self.sum_refunds(|parts| parts.unpaid)
    }

    /// The money that the shop holds for a paid order, whichever way it came.
    #[must_use]
    pub fn held_by_shop(&self) -> SignedMoney {
        SignedMoney::from(self.unrefunded().amount) - self.outstanding()
    }

    /// The money that the provider has taken, and has not given back.
    #[must_use]
    pub fn held_by_provider(&self) -> SignedMoney {
        self.paid_via(Via::Provider) + self.external_amount() - self.sum_refunds(Parts::through_provider)
    }

    /// The money that came from the wallet, and has not gone back there.
    fn held_from_wallet(&self) -> Money {
        (self.paid_via(Via::Wallet) + self.wallet_amount() - self.sum_refunds(|parts| parts.wallet))
            .above_zero()
    }

    fn paid_later(&self) -> SignedMoney {
        self.payments.iter().map(|payment| payment.amount).sum()
    }

    fn paid_via(&self, via: Via) -> SignedMoney {
        self.payments.iter().map(|payment| payment.amount_via(via)).sum()
    }

    fn sum_refunds(&self, part: impl Fn(&Parts) -> Money) -> Money {
        self.standing_refunds().map(|refund| part(&refund.parts(self.payment))).sum()
    }

    /// The parts of a new refund that is not settled.
    ///
    /// What the customer owes is offset first. The wallet's money goes back last, and only to the wallet, so that gift money
    /// never turns into cash. The provider pays as far as it holds money, and the shop owes the rest.
    #[must_use]
    pub fn parts_of_new_refund(&self, amount: Money, to_wallet: bool) -> Parts {
        let owed = self.outstanding().above_zero();
        let to_pay = amount.saturating_sub(owed);
        let other_money =
            self.unrefunded().amount.saturating_sub(owed).saturating_sub(self.held_from_wallet());
        let wallet = if to_wallet { to_pay } else { to_pay.saturating_sub(other_money) };
        let external = to_pay.saturating_sub(wallet).min(self.held_by_provider().above_zero());
        let unpaid = amount.saturating_sub(wallet).saturating_sub(external);
        Parts { wallet, external, unpaid, settled: Money::ZERO }
    }

    /// Checks a new settled refund.
    ///
    /// # Errors
    /// If the provider cannot have given that amount back, or a payment has recorded the same money.
    pub fn check_settled_refund(&self, amount: Money, reference: Option<&str>) -> Result<(), Declined> {
        let through_provider = self.payments.iter().filter(|it| it.via == Via::Provider);
        let recorded = through_provider.map(|it| (&it.id, it.reference.as_deref()));
        if let Some(id) = find_reference(recorded, reference) {
            return Err(Declined::ReferenceUsed(format!(
                "payment \"{id}\" has recorded this reference: record what else happens to that money as payments too"
            )));
        }
        let (with_provider, with_shop) =
            (self.held_by_provider().above_zero(), self.held_by_shop().above_zero());
        let why = if amount <= with_provider.min(with_shop) {
            return Ok(());
        } else if with_provider <= with_shop {
            format!("cannot settle {amount}: the provider has only {with_provider} left to give back")
        } else {
            format!("cannot settle {amount}: the shop holds only {with_shop} for the order")
        };
        Err(Declined::RefundExceedsOrder(why))
    }

    /// Checks that the order can have a debt. Below this limit, no sum of this module overflows, and one payment can always
    /// settle the order. An order with a currency is always below it.
    ///
    /// # Errors
    /// If the total is too large.
    pub fn check_total_for_debts(&self) -> Result<(), Refusal> {
        if self.total < Money::LIMIT {
            return Ok(());
        }
        let why = "an order has invoices, payments and failed refunds only if its total is below 10^15";
        Err(Refusal::BadAmount(why.to_owned()))
    }

    /// Checks a new payment of a paid order. The caller checks the wallet's balance.
    ///
    /// # Errors
    /// If the amount does not fit, or a settled refund has recorded the same money.
    pub fn check_payment(
        &self,
        amount: SignedMoney,
        via: Via,
        reference: Option<&str>,
    ) -> Result<(), Refusal> {
        self.check_total_for_debts()?;
        self.check_coins(amount.abs()).map_err(|why| bad_amount("/amount", why))?;
        // After such a payment, only a refund, a failure or a void can open a debt again. Those are limited too.
        if self.payments.len() >= PAYMENTS_MAX
            && (amount != self.outstanding() || amount == SignedMoney::ZERO)
        {
            return Err(Declined::TooManyPayments(self.outstanding()).into());
        }
        let settled = self.standing_refunds().filter(|refund| refund.settled && via == Via::Provider);
        if let Some(id) = find_reference(settled.map(|it| (&it.id, it.reference.as_deref())), reference) {
            return Err(Declined::ReferenceUsed(format!(
                "the settled refund \"{id}\" has recorded this reference: if its money has come back, void that refund"
            ))
            .into());
        }
        let checked = if amount < SignedMoney::ZERO {
            self.check_paid_out(amount.abs(), via)
        } else {
            self.check_received(amount.abs(), via)
        };
        Ok(checked.map_err(Declined::PaymentExceedsOrder)?)
    }

    fn check_paid_out(&self, amount: Money, via: Via) -> Result<(), String> {
        let (with_provider, with_shop) =
            (self.held_by_provider().above_zero(), self.held_by_shop().above_zero());
        if via == Via::Provider && amount > with_provider && with_provider < with_shop {
            Err(format!(
                "cannot pay out {amount}: the provider holds only {with_provider} for the order, so record money that \
                 went another way via `other`"
            ))
        } else if amount > with_shop {
            Err(format!(
                "cannot pay out {amount}: the shop holds only {with_shop} for the order, so book the rest outside kassa"
            ))
        } else {
            Ok(())
        }
    }

    fn check_received(&self, amount: Money, via: Via) -> Result<(), String> {
        // What earlier payments have paid out this way, and later ones have not taken back. Money that came before does not
        // count against it, or a wrong payment could not be corrected by the opposite one.
        let paid_out = (self.payments.iter())
            .fold(Money::ZERO, |paid_out, it| (-it.amount_via(via) + paid_out).above_zero());
        let from_wallet = paid_out.max(self.outstanding().above_zero());
        let received = self.paid_later() + self.total - self.parts().unpaid + amount;
        match via {
            Via::Provider if amount > paid_out => {
                let advice = if self.standing_refunds().any(|refund| refund.settled) {
                    "if the money of a settled refund has come back, void that refund, and record new money via `other`"
                } else {
                    "record new money via `other`"
                };
                Err(format!(
                    "the provider cannot return {amount}: payments through it have taken only {paid_out}; {advice}"
                ))
            }
            Via::Wallet if amount > from_wallet => Err(format!(
                "cannot take {amount} from the wallet: only {from_wallet} is owed, or was put there by payments"
            )),
            _ if received >= Money::LIMIT.into() => {
                Err(format!("cannot take {amount}: the shop must receive less than 10^15 for one order"))
            }
            Via::Provider | Via::Wallet | Via::Other => Ok(()),
        }
    }
}

/// The id that is recorded with the `wanted` reference. A form with an empty field sends a reference that is none.
fn find_reference<'a, Id>(
    mut recorded: impl Iterator<Item = (Id, Option<&'a str>)>,
    wanted: Option<&str>,
) -> Option<Id> {
    let wanted = wanted.filter(|reference| !reference.trim().is_empty())?;
    recorded.find(|(_, reference)| *reference == Some(wanted)).map(|(id, _)| id)
}
