//! The changes that a forced recovery (`kassa recover`) makes to a stock shard. They are made while no pod runs, and
//! bypass the log.

use super::{Item, Owed, Stock};
use crate::ledger::{Change, Move, MoveKind, Pool};
use kassa_contract::request::ItemId;
use kassa_protocols::ids::TxnId;
use kassa_protocols::tables::State;

impl Stock {
    /// Confirms one reservation. Unlike the `Confirm` command, this brings no watermark, and so ends no older
    /// reservations.
    pub fn confirm_offline(&mut self, state: &mut State, txn: TxnId) {
        self.confirm(state, &[txn]);
    }

    /// Puts all reserved units on sale again.
    pub fn release_all(&mut self, state: &mut State) {
        let open: Vec<TxnId> = self.held().map(|(txn, _)| txn).collect();
        open.into_iter().for_each(|txn| self.release(state, txn));
    }

    /// Sets the number of an item's held units, with a ledger entry that names no order. Returns the previous number.
    ///
    /// # Panics
    /// If the item has too few units.
    pub fn set_held(&mut self, state: &mut State, id: &ItemId, held: u64) -> u64 {
        let Some(item) = self.item(state, id) else { return 0 };
        if held != item.held {
            let available = (item.available + item.held).checked_sub(held).expect("held units are on hand");
            let kind = if held > item.held { MoveKind::Hold } else { MoveKind::Release };
            let change =
                Change::Moved { cause: Move::recovery(kind), units: held.abs_diff(item.held), left: 0 };
            self.save(state, id, &Item { available, held, kept: true, ..item }, Some(change));
        }
        item.held
    }

    /// Prepares an item so that [`Self::complete`] can apply the `owed` sale, although lost data has left the item's
    /// counts wrong. Shifts units between held and available: a capture needs held units, and other sales need
    /// available ones. Returns how many of the sold units are not on hand at all.
    pub fn find_units_for(&mut self, state: &mut State, id: &ItemId, owed: &Owed) -> u64 {
        let item = self.item(state, id);
        let (on_hand, held) = item.as_ref().map_or((0, 0), |item| (item.available + item.held, item.held));
        let (units, held) = match owed {
            // A batch of test data has replaced the item, so the sale is void.
            Owed::Sale(life, _) if item.as_ref().is_some_and(|item| item.incarnation != *life) => return 0,
            Owed::Sale(_, sale) => (sale.units, held.min(on_hand.saturating_sub(sale.units))),
            Owed::Move(cause, units) => match cause.kind.route().0 {
                _ if !cause.kind.is_sale() => return 0,
                Pool::Held => (*units, held.max(*units).min(on_hand)),
                Pool::Available | Pool::Committed | Pool::Outside => {
                    (*units, held.min(on_hand.saturating_sub(*units)))
                }
            },
        };
        self.set_held(state, id, held);
        units.saturating_sub(on_hand)
    }

    /// Writes a ledger entry which says that stock has moved none of the `units` that payment's decision asked for. A
    /// recovery uses this for an order that was released or has expired, so that the decision has its matching entry in
    /// stock's ledger.
    pub fn pass_over(&mut self, state: &mut State, id: &ItemId, units: u64, cause: Move) {
        if let Some(item) = self.item(state, id) {
            self.save(state, id, &item, Some(Change::Moved { cause, units: 0, left: units }));
        }
    }
}
