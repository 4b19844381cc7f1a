//! Refunds. One command updates the order, credits the wallet if the order was paid from it, and queues any restock.

use super::{Outcome, Payments, orders};
use crate::ledger::OrderEvent;
use kassa_contract::money::Money;
use kassa_contract::orders::{
    Fingerprint, LineName, Locator, Order, OrderState, Payment, REFUNDED_LINES_MAX, REFUNDS_MAX, Refund,
    RefundRequest, Returned,
};
use kassa_contract::request::Refusal;
use kassa_contract::v1::Declined;
use kassa_protocols::breaks;
use kassa_protocols::tables::State;
use std::collections::BTreeMap;

impl Payments {
    /// Decides a refund. The order must be paid, and its refunds together may exceed neither its total nor its units.
    pub(super) fn refund(
        &mut self,
        view: &mut State,
        order: &Locator,
        asked: &RefundRequest,
    ) -> Result<Outcome, Refusal> {
        let (record, request) = (orders::existing(view, order)?, Fingerprint::of(asked));
        let order = &record.order;
        match order.refunds.iter().find(|it| it.id == asked.id && !breaks::is("refund-repeated")) {
            Some(before) if before.request == request => {
                return Ok(Outcome::Unchanged(Box::new(record.order), None));
            }
            Some(_) => return Err(Declined::IdReused.into()),
            None if order.state != OrderState::Paid => return Err(Declined::NotPaid(order.state).into()),
            None => {}
        }
        let lines_before: usize = order.refunds.iter().map(|refund| refund.lines.len()).sum();
        if order.refunds.len() >= REFUNDS_MAX || lines_before + asked.lines.len() > REFUNDED_LINES_MAX {
            return Err(Declined::TooManyRefunds.into());
        }
        let lines = refunded_lines(order, &asked.lines)?;
        let amount = refunded_amount(order, &lines, asked.amount)?;
        let mut user = self.kept_user(view, &order.name.customer);
        if order.payment == Some(Payment::Wallet) {
            user.credit = user.credit_after_refund(amount)?;
        }
        let (id, reason, time) = (asked.id.clone(), asked.reason.clone(), self.ledger.head().time);
        let refund = Refund { id, amount, reason, time, lines, request };
        Ok(self.decide(view, record, &user, OrderEvent::Refunded(refund)))
    }
}

fn refunded_lines(order: &Order, asked: &[(LineName, Returned)]) -> Result<Vec<(usize, Returned)>, Declined> {
    // Maps each SKU to the index of its line, or to `None` if several lines have the SKU.
    let mut line_of = BTreeMap::new();
    for (index, line) in order.lines.iter().enumerate() {
        line_of.entry(&line.sku).and_modify(|known| *known = None).or_insert(Some(index));
    }
    let index_of = |name: &LineName| match name {
        LineName::Index(index) => {
            usize::try_from(*index).ok().filter(|index| *index < order.lines.len()).ok_or_else(|| {
                format!(
                    "there is no line {index}: the order has the lines 0 to {}",
                    order.lines.len().saturating_sub(1)
                )
            })
        }
        LineName::Sku(sku) => line_of
            .get(sku)
            .ok_or_else(|| format!("no line of the order has the SKU \"{sku}\""))?
            .ok_or_else(|| format!("several lines of the order have the SKU \"{sku}\": name one by `line`")),
    };
    let mut refunded = order.refunded_units();
    let check = |(name, Returned { quantity, restock }): &(LineName, Returned)| {
        let index = index_of(name).map_err(Declined::BadLine)?;
        let (line, quantity) = (&order.lines[index], *quantity);
        let left = line.quantity.saturating_sub(refunded[index]);
        if quantity > left {
            let text = format!(
                "line {index} has {left} units that are not refunded, and the refund is of {quantity}"
            );
            return Err(Declined::RefundExceedsOrder(text));
        }
        refunded[index] += quantity;
        Ok((index, Returned { quantity, restock: *restock && line.stock }))
    };
    asked.iter().map(check).collect()
}

fn refunded_amount(
    order: &Order,
    lines: &[(usize, Returned)],
    asked: Option<Money>,
) -> Result<Money, Declined> {
    let left = order.total.checked_sub(order.refunded()).unwrap_or_default();
    let price = |(index, it): &(usize, Returned)| order.lines[*index].unit_price.checked_mul(it.quantity);
    let amount = asked
        .unwrap_or_else(|| lines.iter().filter_map(price).fold(Money::ZERO, Money::saturating_add).min(left));
    if amount > left && !breaks::is("refund-exceeds-total") {
        let text = format!("{left} of the order's total is not refunded, and the refund is of {amount}");
        return Err(Declined::RefundExceedsOrder(text));
    }
    Ok(amount)
}
