//! What is outstanding on an order, and what the order adds to the sums of debts. None of this uses the shop's own rules.

use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::Money;
use kassa_contract::orders::{Order, Payment, Refund};
use kassa_contract::sales::DebtSums;

pub fn has_debt(order: &Order) -> bool {
    let standing = order.refunds.iter().filter(|it| it.voided.is_none());
    let offset: Money = standing.map(|it| it.offset.saturating_add(failed_part(it))).sum();
    let paid: i128 = order.payments.iter().map(|it| it.amount.0).sum();
    invoiced(order).to_units() != offset.to_units() + paid
}

/// What each event of the order adds to the sums, with the time at which it counts.
pub fn sums_by_time(order: &Order) -> Vec<(LedgerTime, DebtSums)> {
    let none = DebtSums::default();
    let mut all = vec![(order.created_at, DebtSums { invoiced: invoiced(order).into(), ..none })];
    for refund in &order.refunds {
        let failed = failed_part(refund);
        let voided_offset = refund.offset.saturating_add(failed).into();
        all.push((refund.time, DebtSums { offset: refund.offset.into(), ..none }));
        all.extend(refund.failed.iter().map(|it| (it.time, DebtSums { failed: failed.into(), ..none })));
        all.extend(refund.voided.iter().map(|it| (it.time, DebtSums { voided_offset, ..none })));
    }
    for payment in &order.payments {
        let mut sums = none;
        let by_via = if payment.amount.0 > 0 { &mut sums.received } else { &mut sums.paid_out };
        by_via[payment.via as usize] = payment.amount.abs().into();
        all.push((payment.time, sums));
    }
    all
}

fn invoiced(order: &Order) -> Money {
    let is_invoice = order.payment == Some(Payment::Invoice);
    if is_invoice { order.total.saturating_sub(order.wallet_part) } else { Money::ZERO }
}

fn failed_part(refund: &Refund) -> Money {
    let through_provider = refund.amount.saturating_sub(refund.offset).saturating_sub(refund.wallet_part);
    if refund.failed.is_some() { through_provider } else { Money::ZERO }
}
