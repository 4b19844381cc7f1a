//! Refunds. One command updates the order, credits any money that goes to the wallet, and queues any changes to stock.
//!
//! A refund of units is either a *cancellation* of units that have not been shipped, or a *return* of units that have left.

use super::lines::LineFinder;
use super::wallet::Income;
use super::{MayEndEarly, Payments, User, orders};
use crate::ledger::OrderEvent;
use kassa_contract::debts::Parts;
use kassa_contract::money::Money;
use kassa_contract::orders::{
    LineName, Locator, Order, Payment, REFUNDED_LINES_MAX, REFUNDS_MAX, Refund, RefundRequest, Returned,
};
use kassa_contract::pricing::{RateRule, bad_amount};
use kassa_contract::request::Refusal;
use kassa_contract::taxes::RatePart;
use kassa_contract::v1::Declined;
use kassa_protocols::tables::State;

/// How a refund gets its tax if the request names none. Each rule has its own command, so that an old log entry keeps its result.
///
/// The first two treat an order with rates alike. No such order exists while a pod of a build without rates is in the cluster.
#[derive(Clone, Copy)]
pub(super) enum TaxRule {
    /// Up to cluster level 3: an amount has the tax rate of the whole order, whichever lines it is for.
    ByOrder,
    /// An amount has the tax rate of its lines, and each default tax is [fitted](kassa_contract::pricing::Unrefunded::fit_tax) to what is left of the order.
    ByLines,
    /// From cluster level 7 on: like `ByLines`, and an order with rates has the rule [`RateRule::FollowsRate`].
    FollowsRate,
}

impl Payments {
    /// Decides a refund. The order must be paid, and its refunds together may exceed neither its total nor its units.
    pub(super) fn refund(
        &mut self,
        view: &mut State,
        order: &Locator,
        asked: &RefundRequest,
        rule: TaxRule,
    ) -> MayEndEarly {
        let (record, request) = (orders::existing(view, order)?, asked.fingerprint());
        let order = &record.order;
        match order.refunds.iter().find(|it| it.id == asked.id) {
            Some(before) if before.request == request => return Ok(orders::repeated(order)),
            Some(_) => return Err(Declined::IdReused.into()),
            None => orders::check_version(order, asked.if_version)?,
        }
        orders::check_paid(order)?;
        if asked.unshipped && !order.ship {
            let why =
                "nothing to cancel: the order was placed without `ship`, so its units left with the sale";
            return Err(Declined::AlreadyShipped(why.to_owned()).into());
        }
        // An order may have only a limited number of refunds and refunded lines. Cancelling all unshipped units is
        // allowed even beyond those limits, or the units could never be freed. Such a refund leaves nothing to cancel, so it
        // recurs only after the void of a shipment, and those voids are limited.
        let cancels_rest = asked.unshipped && asked.lines.is_empty();
        let lines_before: usize = order.refunds.iter().map(|refund| refund.lines.len()).sum();
        let is_full =
            order.refunds.len() >= REFUNDS_MAX || lines_before + asked.lines.len() > REFUNDED_LINES_MAX;
        if is_full && !cancels_rest {
            return Err(Declined::TooManyRefunds.into());
        }
        let lines = refunded_lines(order, asked).map_err(|why| orders::declined(order, why))?;
        let (amount, tax, taxes) = money_of(order, &lines, asked, rule)?;
        let parts = parts_of(order, amount, asked)?;
        let refund = Refund {
            id: asked.id.clone(),
            amount,
            reason: asked.reason.clone(),
            time: self.ledger.head().time,
            lines,
            request,
            tax,
            wallet_part: if order.payment == Some(Payment::Wallet) { Money::ZERO } else { parts.wallet },
            unshipped: asked.unshipped,
            settled: asked.settled,
            reference: asked.reference.clone(),
            voided: None,
            taxes,
            offset: parts.unpaid,
            failed: None,
        };
        let (customer, credit) = (&order.name.customer, (order.currency, parts.wallet));
        User::kept(self.user(view, customer)).check_room(view, customer, credit, Income::Refund)?;
        Ok(self.decide(view, &record, OrderEvent::Refunded(refund)))
    }
}

/// The units that a new refund is for, each with the index of its line.
///
/// # Errors
/// If the order lacks a line, or has too few units to cancel or to take back.
pub fn refunded_lines(order: &Order, asked: &RefundRequest) -> Result<Vec<(usize, Returned)>, Declined> {
    if asked.unshipped && asked.lines.is_empty() { unshipped_lines(order) } else { named_lines(order, asked) }
}

/// The lines of a refund that cancels the rest of an order: all units that wait to be shipped. If nothing has been
/// shipped yet, lines without stock, such as postage, are refunded too.
fn unshipped_lines(order: &Order) -> Result<Vec<(usize, Returned)>, Declined> {
    let rest = order.lines.iter().zip(order.progress()).map(|(line, progress)| {
        let is_unused_fee = !line.stock && order.standing_shipments().next().is_none();
        let quantity =
            if is_unused_fee { line.quantity.saturating_sub(progress.refunded) } else { progress.committed };
        Returned { quantity, restock: line.stock }
    });
    let lines: Vec<_> = rest.enumerate().filter(|(_, it)| it.quantity > 0).collect();
    if lines.is_empty() {
        return Err(Declined::AlreadyShipped(
            "nothing to cancel: all units are shipped or cancelled".to_owned(),
        ));
    }
    Ok(lines)
}

fn named_lines(order: &Order, asked: &RefundRequest) -> Result<Vec<(usize, Returned)>, Declined> {
    let (finder, mut progress) = (LineFinder::new(order), order.progress());
    let check = |(name, Returned { quantity, restock }): &(LineName, Returned)| {
        let index = finder.index_of(name)?;
        let (line, progress, quantity) = (&order.lines[index], &mut progress[index], *quantity);
        let left = line.quantity.saturating_sub(progress.refunded);
        if quantity > left {
            let why = format!("cannot refund {quantity} of line {index}: it has {left} left to refund");
            return Err(Declined::RefundExceedsOrder(why));
        }
        let (committed, with_customer) = (progress.committed, left.saturating_sub(progress.committed));
        if asked.unshipped && line.stock {
            if quantity > committed {
                let why =
                    format!("cannot cancel {quantity} of line {index}: it has {committed} left to ship");
                return Err(Declined::AlreadyShipped(why));
            }
            progress.committed = committed.saturating_sub(quantity);
        } else if quantity > with_customer {
            let why =
                format!("cannot take back {quantity} of line {index}: the customer has {with_customer}");
            return Err(Declined::NotShipped(why + "; cancel other units with `unshipped`"));
        }
        progress.refunded += quantity;
        Ok((index, Returned { quantity, restock: *restock && line.stock }))
    };
    asked.lines.iter().map(check).collect()
}

/// A new refund's amount, its tax, and their parts at each rate.
fn money_of(
    order: &Order,
    lines: &[(usize, Returned)],
    asked: &RefundRequest,
    rule: TaxRule,
) -> Result<(Money, Money, Vec<RatePart>), Refusal> {
    if order.has_rates() {
        let amount = asked.amount.unwrap_or_else(|| order.value_of(lines).0);
        // The parts of `taxes` are checked one by one, so that an error names the faulty part.
        if asked.taxes.is_empty() {
            check_amount(order, amount)?;
        }
        let rule = match rule {
            TaxRule::ByOrder | TaxRule::ByLines => RateRule::WithinBounds,
            TaxRule::FollowsRate => RateRule::FollowsRate,
        };
        let taxes = order.split_refund(amount, lines, asked, rule)?;
        Ok((amount, taxes.iter().map(|part| part.tax).sum(), taxes))
    } else if asked.taxes.is_empty() {
        amount_and_tax(order, lines, asked, rule).map(|(amount, tax)| (amount, tax, Vec::new()))
    } else {
        Err(bad_amount("/taxes", "the order has no rates: send an `amount`, and its `tax` if you know that"))
    }
}

fn check_amount(order: &Order, amount: Money) -> Result<(), Refusal> {
    order.check_coins(amount).map_err(|why| bad_amount("/amount", why))?;
    let left = order.unrefunded().amount;
    if amount > left {
        let why = format!("cannot refund {amount}: only {left} is left");
        return Err(Declined::RefundExceedsOrder(why).into());
    }
    Ok(())
}

/// The amount and the tax of a refund of an order without rates.
fn amount_and_tax(
    order: &Order,
    lines: &[(usize, Returned)],
    asked: &RefundRequest,
    rule: TaxRule,
) -> Result<(Money, Money), Refusal> {
    let Some(amount) = asked.amount else {
        let (value, tax) = order.value_of(lines);
        return Ok(match rule {
            TaxRule::ByOrder => (value, tax),
            TaxRule::ByLines | TaxRule::FollowsRate => (value, order.unrefunded().fit_tax(tax, value)),
        });
    };
    check_amount(order, amount)?;
    let Some(tax) = asked.tax else { return Ok((amount, default_tax(order, lines, amount, rule))) };
    order.check_coins(tax).map_err(|why| bad_amount("/tax", why))?;
    let tax_left = order.unrefunded().tax;
    if tax > amount.min(tax_left) {
        let why =
            format!("cannot refund {tax} of tax: the refund is of {amount}, and {tax_left} of tax is left");
        return Err(Declined::RefundExceedsOrder(why).into());
    }
    Ok((amount, tax))
}

/// Who pays a new refund of `amount`. A settled refund must record an amount which the provider can have given back.
fn parts_of(order: &Order, amount: Money, asked: &RefundRequest) -> Result<Parts, Refusal> {
    match (asked.settled, asked.amount) {
        (false, _) if asked.reference.is_some() => {
            Err(bad_amount("/reference", "only a settled refund has a `reference`"))
        }
        (false, _) => Ok(order.parts_of_new_refund(amount, asked.to_wallet)),
        (true, None) => {
            Err(bad_amount("/amount", "a settled refund needs the `amount` that the provider gave back"))
        }
        (true, _) if asked.to_wallet => Err(bad_amount("/to", "a settled refund cannot go to the wallet")),
        (true, Some(_)) => {
            order.check_settled_refund(amount, asked.reference.as_deref())?;
            Ok(Parts { settled: amount, ..Parts::default() })
        }
    }
}

/// The tax of a refund whose request names an amount, but no tax.
fn default_tax(order: &Order, lines: &[(usize, Returned)], amount: Money, rule: TaxRule) -> Money {
    match rule {
        TaxRule::ByOrder => order.tax_in(amount),
        TaxRule::ByLines | TaxRule::FollowsRate => {
            let tax = order.tax_at_rate_of(lines, amount).unwrap_or_else(|| order.tax_in(amount));
            order.unrefunded().fit_tax(tax, amount)
        }
    }
}
