//! Applies the deliveries from payment's outbox. Payment has already decided, so stock never refuses a delivery.

use super::{Outcome, Stock};
use crate::delivery::Delivery;
use crate::ledger::{Accounts, Change, Move};
use kassa_contract::items::StockAccount;
use kassa_contract::ledger::DeliveryNo;
use kassa_protocols::ids::ShardNo;
use kassa_protocols::tables::State;

impl Stock {
    /// The number of the last delivery that was applied from this payment shard.
    #[must_use]
    pub fn mark(&self, payment: ShardNo) -> DeliveryNo {
        self.marks.get(&payment).copied().unwrap_or_default()
    }

    /// Applies the payment shard's new deliveries. Those up to its mark, the number of the last applied delivery, are
    /// duplicates and are skipped.
    ///
    /// Applying a delivery first confirms the order's reservation, which turns a hold's reserved units into held ones.
    /// Otherwise a capture that arrives before the coordinator's `Confirm` would find no held units to sell, and the
    /// late `Confirm` would then leave the units held for ever.
    pub(super) fn deliver(&mut self, view: &mut State, payment: ShardNo, deliveries: &[Delivery]) -> Outcome {
        let applied = self.mark(payment);
        let mut mark = applied;
        for Delivery { number, confirm, cause, lines } in deliveries {
            if *number <= applied {
                continue;
            }
            mark = mark.max(*number);
            self.confirm(view, confirm.as_slice());
            lines.iter().for_each(|(item, units)| self.move_units(view, item, *units, cause));
        }
        self.marks.insert(payment, mark);
        Outcome::Delivered(mark)
    }

    /// Moves `asked` units of an account, as `cause` says. Moves fewer if a restock would exceed the limit of
    /// stock, or if the item has too few units, which happens only after `kassa recover` has rebuilt a cluster that
    /// lost data.
    pub(super) fn move_units(&mut self, view: &mut State, id: &StockAccount, asked: u64, cause: &Move) {
        let (Some(mut item), before) = self.items.read(view, &id.0) else { return };
        let units = item.shift(asked, cause.kind.route());
        let change = Change::Moved { cause: cause.clone(), units, left: asked - units };
        self.save_after(view, id, &before, &item, Some(change));
    }
}
