//! Compares each item's held units with the units of its open holds, as of a cut.
//!
//! Both sums start from the stored items and orders, which the audit reads after the cut, and undo what was decided since
//! the cut. So the comparison needs no older ledger entry, and works after old entries were trimmed.

use super::orders::Replayed;
use kassa_contract::ledger::AccountId;
use kassa_contract::orders::{Order, OrderState};
use std::collections::BTreeMap;

/// Each item's held units, as stock and as payment count them. Items without held units or open holds are left out.
#[derive(Default)]
pub struct HeldUnits(BTreeMap<AccountId, Sums>);

#[derive(Clone, Copy, Default)]
pub struct Sums {
    /// The units that stock counts as held.
    pub held: i128,
    /// The units in payment's open holds.
    pub of_holds: i128,
}

impl HeldUnits {
    /// Adds to the units that stock holds of an item.
    pub fn add_held(&mut self, item: &AccountId, units: i128) {
        if units != 0 {
            self.0.entry(item.clone()).or_default().held += units;
        }
    }

    /// Adds the order's units, if the order is an open hold.
    pub fn add_order(&mut self, order: &Order) {
        if order.state == OrderState::Held {
            for (item, units) in order.units() {
                self.0.entry(item.0).or_default().of_holds += i128::from(units);
            }
        }
    }

    /// Takes a decision about an order back out of `of_holds`. Call this if the decision came after the cut, but the order
    /// that was passed to [`Self::add_order`] already included it.
    pub fn undo(&mut self, Replayed { cause, units, .. }: &Replayed) {
        let (_, sign) = cause.kind.signs();
        for (item, units) in units.iter().filter(|_| sign != 0) {
            self.0.entry(item.0.clone()).or_default().of_holds -= sign * i128::from(*units);
        }
    }

    /// The items whose two sums differ.
    pub fn differences(self) -> impl Iterator<Item = (AccountId, Sums)> {
        self.0.into_iter().filter(|(_, sums)| sums.held != sums.of_holds)
    }
}
