//! The sums of invoices, offsets, failures and payments. Each counts at its own time, so no sum of an earlier day changes.
//!
//! An order that has none of these writes nothing here.

use super::day_trees::{self, Quarter};
use crate::context::View;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::orders::{Order, Payment};
use kassa_contract::sales::{ByCurrency, DebtSums};
use kassa_protocols::tables::State;

const DEBTS: u8 = b'g';

/// Adds to the sums what has happened to an order between `before` and `after`.
pub fn update(state: &mut State, before: Option<&Order>, after: &Order) {
    let mut count = |time, sums: DebtSums| {
        if sums != DebtSums::default() {
            day_trees::store(state, DEBTS, Quarter::of(time), after.currency, &sums);
        }
    };
    if before.is_none() && after.payment == Some(Payment::Invoice) {
        count(after.created_at, DebtSums { invoiced: after.parts().unpaid.into(), ..DebtSums::default() });
    }
    for payment in after.payments.iter().skip(before.map_or(0, |it| it.payments.len())) {
        count(payment.time, DebtSums::of_payment(payment));
    }
    for (index, refund) in after.refunds.iter().enumerate() {
        let counted = before.and_then(|it| it.refunds.get(index));
        if counted.is_none() {
            count(refund.time, DebtSums { offset: refund.offset.into(), ..DebtSums::default() });
        }
        if let Some(failure) = &refund.failed
            && counted.is_none_or(|it| it.failed.is_none())
        {
            let failed = refund.parts_as_made(after.payment).external.into();
            count(failure.time, DebtSums { failed, ..DebtSums::default() });
        }
        if let Some(void) = &refund.voided
            && counted.is_none_or(|it| it.voided.is_none())
        {
            let voided_offset = refund.parts(after.payment).unpaid.into();
            count(void.time, DebtSums { voided_offset, ..DebtSums::default() });
        }
    }
}

/// The sums of the days between these midnights, as far as [`day_trees::read`] reaches.
pub fn by_day(view: &impl View, midnights: &[LedgerTime]) -> Vec<ByCurrency<DebtSums>> {
    day_trees::read(view, DEBTS, midnights, None)
}
