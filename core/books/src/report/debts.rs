//! The sums of what has changed the outstanding amounts in a period.

use kassa_contract::sales::DebtSums;
use kassa_shop::ledger::{Change, OrderEvent};

/// What one change adds to the sums of its currency. `None` if that is nothing.
pub fn sums_of(change: &Change) -> Option<DebtSums> {
    use OrderEvent::*;
    let none = DebtSums::default();
    let sums = if let Change::Placed(order) = change {
        DebtSums { invoiced: order.parts().unpaid.into(), ..none }
    } else if let Change::Decided(decision) = change {
        let amount = decision.outstanding_delta().abs().into();
        match &decision.event {
            Refunded(_) => DebtSums { offset: amount, ..none },
            RefundVoided(_) => DebtSums { voided_offset: amount, ..none },
            RefundFailed(_) => DebtSums { failed: amount, ..none },
            PaymentRecorded(payment) => DebtSums::of_payment(payment),
            Captured { .. } | Released | Expired | Replaced { .. } | Extended(_) => none,
            Shipped(_) | ShipmentVoided(_) | ShipmentTracked(_) => none,
        }
    } else {
        none
    };
    (sums != none).then_some(sums)
}
