//! Checks an order's tax by rate.

use kassa_contract::money::Money;
use kassa_contract::orders::{Order, Refund};
use kassa_contract::taxes::{RATES_MAX, RatePart};

/// Checks the rates of an order that has just been placed. [`Order::checked_total`] covers the taxes that the shop has given.
pub fn check_purchase(order: &Order) -> Result<(), String> {
    let has_rates = order.has_rates();
    let computed = if order.has_own_taxes { Vec::new() } else { order.computed_taxes() };
    let problem = if order.lines.iter().any(|line| line.tax_rate.is_some() != has_rates) {
        "only some of its lines have a rate"
    } else if has_rates && order.currency.is_none() {
        "it has rates and no currency"
    } else if !has_rates && order.tax_region.is_some() {
        "it has a tax region and no rates"
    } else if order.taxes().len() > RATES_MAX {
        "it has too many rates"
    } else if order.lines.iter().zip(computed).any(|(line, tax)| line.tax != tax) {
        "the tax of its lines does not follow from their rates"
    } else {
        return Ok(());
    };
    Err(problem.to_owned())
}

/// Checks that each refund is split among the order's rates, and that the refunds stay within each rate's money and tax.
pub fn check_refunds(order: &Order) -> Result<(), String> {
    let taken = order.taxes();
    if let Some(refund) = order.refunds.iter().find(|refund| !is_split_among(refund, &taken)) {
        return Err(format!(
            "the `taxes` of refund {} do not fit its amount, its tax or the rates",
            refund.id
        ));
    }
    for RatePart { rate, amount, tax } in taken {
        let refunded = order.standing_refunds().flat_map(|refund| &refund.taxes).filter(|it| it.rate == rate);
        let (refunded, refunded_tax) = sums(refunded);
        let rate = rate.in_words();
        match amount.checked_sub(refunded).zip(tax.checked_sub(refunded_tax)) {
            None => return Err(format!("its refunds at {rate} exceed the money or the tax of that rate")),
            Some((left, tax_left)) if tax_left > left => {
                return Err(format!("it keeps {tax_left} of tax at {rate}, and only {left} of money"));
            }
            Some(_) => {}
        }
    }
    Ok(())
}

fn is_split_among(refund: &Refund, rates: &[RatePart]) -> bool {
    let parts = &refund.taxes;
    if rates.is_empty() {
        return parts.is_empty();
    }
    sums(parts.iter()) == (refund.amount, refund.tax)
        && parts.is_sorted_by(|higher, lower| higher.rate > lower.rate)
        && parts.iter().all(|part| part.tax <= part.amount && rates.iter().any(|it| it.rate == part.rate))
}

fn sums<'a>(parts: impl Iterator<Item = &'a RatePart>) -> (Money, Money) {
    let add = |(amount, tax): (Money, Money), part: &RatePart| {
        (amount.saturating_add(part.amount), tax.saturating_add(part.tax))
    };
    parts.fold((Money::ZERO, Money::ZERO), add)
}
