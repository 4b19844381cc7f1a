//! What an entry means for a tax return. The feed, the report and the export all read that here, so they agree.

use kassa_contract::money::Money;
use kassa_contract::orders::OrderState;
use kassa_contract::taxes::{RatePart, TaxRate, TaxRegion};
use kassa_shop::ledger::{CartEvent, Change, Entry, OrderEvent};
use std::borrow::Cow;

/// The money of a sale, of a refund, or of a refund's void.
pub struct Turnover<'a> {
    pub kind: TurnoverKind,
    pub region: Option<&'a TaxRegion>,
    /// Empty if the money has no rates.
    pub taxes: Cow<'a, [RatePart]>,
    amount: Money,
    tax: Money,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum TurnoverKind {
    Sale,
    Refund,
    Void,
}

impl<'a> Turnover<'a> {
    /// `None` for any other change. A hold counts when it is captured.
    pub fn of(change: &'a Change) -> Option<Self> {
        use TurnoverKind::*;
        if let Change::Placed(order) = change {
            let (region, amount) = (order.tax_region.as_ref(), order.total);
            let sale = || Self { kind: Sale, region, taxes: order.taxes().into(), amount, tax: order.tax() };
            (order.state == OrderState::Paid).then(sale)
        } else if let Change::Decided(decision) = change {
            let (kind, taxes, amount, tax) = match &decision.event {
                OrderEvent::Captured { .. } => (Sale, &decision.taxes, decision.total, decision.tax),
                OrderEvent::Refunded(it) => (Refund, &it.taxes, it.amount, it.tax),
                OrderEvent::RefundVoided(it) => (Void, &it.taxes, it.amount, it.tax),
                OrderEvent::Released | OrderEvent::Expired | OrderEvent::Replaced { .. } => return None,
                OrderEvent::Extended(_) | OrderEvent::Shipped(_) => return None,
                OrderEvent::ShipmentVoided(_) | OrderEvent::ShipmentTracked(_) => return None,
                OrderEvent::PaymentRecorded(_) | OrderEvent::RefundFailed(_) => return None,
            };
            Some(Self { kind, region: decision.tax_region.as_ref(), taxes: taxes.into(), amount, tax })
        } else if let Change::Cart(event, amount, _) = change {
            let kind = match event {
                CartEvent::Paid | CartEvent::PaidBefore => Sale,
                CartEvent::Refunded => Refund,
                CartEvent::Prepaid | CartEvent::Returned => return None,
            };
            Some(Self { kind, region: None, taxes: Cow::default(), amount: *amount, tax: Money::ZERO })
        } else {
            None
        }
    }

    /// Whether the entry may have a turnover. Unlike [`Self::of`], this computes no tax.
    pub fn is_in(entry: &Entry) -> bool {
        entry
            .posting()
            .is_some_and(|it| matches!(it.change, Change::Placed(_)) || Turnover::of(&it.change).is_some())
    }

    /// The rate, the amount and the tax of each part. Money without a rate is one part.
    pub fn parts(&self) -> impl Iterator<Item = (Option<TaxRate>, Money, Money)> {
        let has_unrated_money = self.taxes.is_empty() && self.amount.max(self.tax) > Money::ZERO;
        let rated = self.taxes.iter().map(|part| (Some(part.rate), part.amount, part.tax));
        rated.chain(has_unrated_money.then_some((None, self.amount, self.tax)))
    }
}
