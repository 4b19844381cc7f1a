//! Orders with many edits are folded: payment puts the order's lines in their place.
//!
//! Edits that come meanwhile are to ask again, as those do that come while the order's charge is being decided: one
//! that slipped in would be acknowledged and not be part of what is charged.

use super::{PaymentShard, Pending};
use kassa_contract::money::Money;
use kassa_contract::request::OrderId;
use kassa_protocols::ids::Incarnation;
use kassa_protocols::placement::shard_of;
use kassa_shop::order::Line;
use kassa_shop::payment::{CartRef, Command, Outcome};
use kassa_shop::receipt::{Receipt, ReceiptLine};

impl PaymentShard {
    /// How many orders are being folded.
    pub fn folds(&self) -> usize {
        self.folding.len()
    }

    /// Whether edits of the order have to wait.
    pub(super) fn is_settling(&self, order: &OrderId) -> bool {
        let is_charging = self.coordinator.as_ref().is_some_and(|coordinator| coordinator.is_charging(order));
        is_charging || self.is_in_doubt(order) || self.folding.contains(order)
    }

    /// Has payment put the order's lines in the place of its edits, unless that is under way.
    pub(super) fn fold(&mut self, order: &CartRef) {
        let id = &order.order;
        if !self.folding.insert(id.clone()) {
            return;
        }
        let batch = self.batch_of(id);
        let lines = self.orders.checkout_lines(id, batch.as_ref());
        let (Some(lines), Some(coordinator)) = (lines, &mut self.coordinator) else {
            self.folding.remove(id);
            return;
        };
        let shards = self.shards;
        let line = |Line { item, units, price }| {
            let stock_shard = shard_of(item.as_str().as_bytes(), shards);
            ReceiptLine { item, incarnation: Incarnation(0), units, price, stock_shard }
        };
        let receipt = Box::new(Receipt {
            txn: coordinator.next_txn(),
            generation: lines.generation,
            lines: lines.lines.into_iter().map(line).collect(),
            total: lines.total.unwrap_or(Money::MAX),
            covered: lines.covered,
        });
        self.submit(Command::Fold { order: order.clone(), receipt }, Pending::Fold(id.clone()));
    }

    pub(super) fn fold_applied(&mut self, id: &OrderId, outcome: &Outcome) {
        self.folding.remove(id);
        if *outcome == Outcome::Acknowledged {
            self.orders.folded(id);
        }
    }
}
