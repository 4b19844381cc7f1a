//! Finds the shipments, voids and cancellations that stock has carried out, and that payment has lost.
//!
//! Comparing the totals of committed units could miss such a loss. A lost shipment leaves stock with fewer than the orders
//! need, a lost purchase leaves it with more, and the two can cancel out.

use super::Recovery;
use crate::backup::Result;
use kassa_contract::items::StockAccount;
use kassa_contract::orders::{OrderName, OrderState, UnitsByAccount};
use kassa_contract::request::ItemId;
use kassa_shop::ledger::{Body, Change, Move, MoveKind, Pool, Posting};
use std::collections::BTreeMap;

/// The lost moves of one order in one account, each with its units.
#[derive(Default)]
struct LostMoves(Vec<(MoveKind, u64)>);

impl LostMoves {
    /// A lost shipment and its void cancel out.
    fn add(&mut self, kind: MoveKind, units: u64) {
        if let MoveKind::Unship(id) = &kind
            && let Some(at) = self.0.iter().position(|(lost, _)| *lost == MoveKind::Ship(id.clone()))
        {
            self.0.remove(at);
        } else {
            self.0.push((kind, units));
        }
    }

    /// The committed units that the moves have used up.
    ///
    /// Units that a void brought back and that left again are where payment expects them, and do not count. Cancelled units
    /// always count, because they are on sale while their order still has them.
    fn used_units(&self) -> u64 {
        let moved_to = |pool| {
            let moves = self.0.iter().filter(|(kind, _)| kind.route().1 == pool);
            moves.map(|(_, units)| *units).fold(0, u64::saturating_add)
        };
        let gone = moved_to(Pool::Outside).saturating_sub(moved_to(Pool::Committed));
        gone.saturating_add(moved_to(Pool::Available))
    }
}

impl Recovery<'_> {
    /// Reports the orders with lost moves, and returns the committed units that those moves have used up. `versions` has
    /// payment's version of each order with units to ship.
    pub(super) fn forgotten_units(
        &mut self,
        mut versions: BTreeMap<OrderName, u64>,
    ) -> Result<UnitsByAccount> {
        let mut forgotten = UnitsByAccount::new();
        for no in 0..self.shards.stock.len() {
            for ((order, account), moves) in self.lost_moves(no, &mut versions)? {
                let sum = forgotten.entry(account).or_default();
                *sum = sum.saturating_add(moves.used_units());
                self.repairs.outdated.insert(order);
            }
        }
        Ok(forgotten)
    }

    fn lost_moves(
        &mut self,
        stock: usize,
        versions: &mut BTreeMap<OrderName, u64>,
    ) -> Result<BTreeMap<(OrderName, StockAccount), LostMoves>> {
        let head = self.shards.stock[stock].head();
        let (mut from, mut lost) = (head.floor, BTreeMap::<_, LostMoves>::new());
        while let Some(entries) = self.shards.stock[stock].read(&mut from)? {
            for entry in entries {
                if matches!(entry.body, Body::Fork(fork) if fork.epoch != head.epoch) {
                    // This entry marks an earlier recovery or restore, which has already dealt with the moves before it.
                    lost.clear();
                } else if let Body::Posting(Posting { account, change, .. }) = entry.body
                    && let Change::Moved { cause, units: units @ 1.., .. } = change
                    && self.is_lost(&cause, versions)
                {
                    lost.entry((cause.order, ItemId(account))).or_default().add(cause.kind, units);
                }
            }
        }
        lost.retain(|_, moves| !moves.0.is_empty());
        Ok(lost)
    }

    /// Whether payment has the move's order as paid, but lacks the move.
    fn is_lost(&mut self, cause: &Move, versions: &mut BTreeMap<OrderName, u64>) -> bool {
        // If payment has lost a void, the order may seem to have no units to ship, and so be missing from `versions`.
        if matches!(cause.kind, MoveKind::Unship(_))
            && let Some(order) = self.shards.find_order(&cause.order)
            && order.state == OrderState::Paid
        {
            versions.insert(order.name, order.version);
        }
        cause.kind.sign(Pool::Committed) != 0
            && versions.get(&cause.order).is_some_and(|known| *known < cause.version)
    }
}
