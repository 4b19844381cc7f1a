//! Derives an order's earlier versions from its record, for readers that lack the order's first entry.

use kassa_contract::orders::{Order, OrderState};

/// Rewinds an order to an earlier version. The deadline that a hold had at that version is not recovered.
pub fn rewind(order: &mut Order, version: u64) {
    while order.version > version.max(1) {
        // A refund does not record its version, so the other changes have to be ruled out first.
        let was_paid_before = order.undo_correction()
            || order.shipments.pop_if(|shipment| shipment.version == order.version).is_some()
            || order.payments.pop_if(|payment| payment.version == order.version).is_some()
            || order.refunds.pop().is_some();
        if !was_paid_before {
            *order = Order {
                state: OrderState::Held,
                reference: None,
                expires_at: None,
                captured_at: None,
                replaced_by: None,
                ..std::mem::take(order)
            };
        }
        order.version -= 1;
    }
}
