//! Restores a stock shard from a backup. Reservations are dropped, which aborts every checkout and purchase that was
//! undecided at the backup's cut. Those that payment had decided are finished by [`Stock::complete`].

use super::{ITEMS, Item, Items, Stock};
use crate::batch::{BATCHES, BatchRecord, store_batch};
use crate::ledger::{
    ADJUSTMENTS, AccountRecord, Body, Cause, Change, ColdRead, Entry, Ledger, Move, MoveKind, Sale,
    account_of_adjustment, decode_account, import_account,
};
use crate::machine::decode;
use crate::restore::{Restorable, Shape};
use bytes::Bytes;
use kassa_contract::items::{StockAccount, stock_shard};
use kassa_contract::ledger::{Balance, LedgerAnswer, LedgerOp, Unfinished};
use kassa_contract::level::Level;
use kassa_contract::orders::{Order, OrderName, UnitsByAccount};
use kassa_contract::v1::Adjusted;
use kassa_protocols::ids::{Incarnation, Module, ShardNo};
use kassa_protocols::tables::State;
use std::collections::BTreeMap;

/// A change to one item that payment had decided before the backup's cut, but that stock had not yet applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Owed {
    /// A cart's sale, with the incarnation that the item had when the units were reserved.
    Sale(Incarnation, Sale),
    Move(Move, u64),
}

impl Owed {
    /// The kind of move, or `None` for a cart's sale. One decision about an order can cause two moves in the same
    /// account, and the kind tells them apart.
    #[must_use]
    pub const fn kind(&self) -> Option<&MoveKind> {
        if let Self::Move(cause, _) = self { Some(&cause.kind) } else { None }
    }

    /// The change to each item that an entry of payment's ledger requires. `find_order` looks up the entry's order.
    pub fn of(
        entry: &Entry,
        find_order: impl FnOnce(&OrderName) -> Option<Order>,
    ) -> Vec<(StockAccount, Self)> {
        let Some(change) = entry.posting().map(|posting| &posting.change) else { return Vec::new() };
        let owed = |(cause, units): (Move, UnitsByAccount)| {
            units.into_iter().map(move |(item, units)| (item, Self::Move(cause.clone(), units)))
        };
        match (change, entry.decides()) {
            (Change::Placed(order), _) => Move::of_placed(order).into_iter().flat_map(owed).collect(),
            (Change::Decided(decision), Some(Cause::Order(name, _))) => {
                // If the order is missing, the audit reports that.
                let Some(mut order) = find_order(&name) else { return Vec::new() };
                decision.apply(&mut order).into_iter().flat_map(owed).collect()
            }
            _ => {
                let mut sales = BTreeMap::new();
                let (Some(receipt), Some((_, cart))) = (change.decision(), entry.cart()) else {
                    return Vec::new();
                };
                for line in &receipt.lines {
                    let sale = Sale { txn: receipt.txn, units: 0, cart: Some(cart.id.clone()) };
                    sales.entry(line.item.clone()).or_insert((line.incarnation, sale)).1.units += line.units;
                }
                sales.into_iter().map(|(item, (life, sale))| (item, Self::Sale(life, sale))).collect()
            }
        }
    }
}

impl Stock {
    /// Applies a change that payment had decided, in place of the `Confirm` or the delivery that never reached stock.
    pub fn complete(&mut self, state: &mut State, id: &StockAccount, owed: Owed) {
        match owed {
            Owed::Move(cause, units) => {
                // Set `kept`, which stops batches of test data from overwriting an item that `/v1` has used. The
                // order's reservation had set the flag, but the restored record may be older than the reservation.
                if let Some(item) = self.item(state, id).filter(|item| !item.kept) {
                    self.save(state, id, &Item { kept: true, ..item }, None);
                }
                self.move_units(state, id, units, &cause);
            }
            Owed::Sale(life, sale) => match self.item(state, id).filter(|item| item.incarnation == life) {
                Some(item) => {
                    // Sell no more than is available. Units can be missing only after a forced recovery
                    // (`kassa recover`), and the audit then reports the item.
                    let sale = Sale { units: sale.units.min(item.available), ..sale };
                    let item = Item { available: item.available - sale.units, ..item };
                    self.save(state, id, &item, Some(Change::Sold(sale)));
                }
                None => _ = self.ledger.append(state, Body::VoidedSale(id.clone(), sale)),
            },
        }
    }
}

impl Restorable for Stock {
    const MODULE: Module = Module::Stock;
    const SCANNED: &[u8] = &[BATCHES, ITEMS, ADJUSTMENTS];

    fn with_ledger(ledger: Ledger) -> Self {
        Self { ledger, ..Self::default() }
    }

    fn home(key: &[u8], shards: u16) -> ShardNo {
        let account = if key[0] == ADJUSTMENTS { account_of_adjustment(key) } else { &key[1..] };
        stock_shard(&String::from_utf8_lossy(account), shards)
    }

    fn level_of(key: &[u8], stored: &[u8]) -> Level {
        match key[0] {
            ITEMS => match decode_account::<Item>(stored).0.extension() {
                None => Level::LEDGER,
                Some((_, None)) => Level::COMMERCE,
                Some((_, Some(listing))) => listing.own_level().max(Level::COMMERCE),
            },
            ADJUSTMENTS => decode::<Adjusted>(stored).own_level(),
            _ => Level::LEDGER,
        }
    }

    fn import(&mut self, state: &mut State, key: Bytes, stored: Bytes, _: Shape) -> u64 {
        if key[0] == ITEMS {
            let released =
                |item: Item| Item { available: item.available + item.reserved, reserved: 0, ..item };
            import_account(state, &key, &stored, released);
        } else {
            state.install(key, Some(stored));
        }
        0
    }

    fn import_batch(&mut self, state: &mut State, batch: &BatchRecord) {
        if !self.has_batch(batch) {
            store_batch(state, &mut self.items.0, batch);
        }
    }

    fn replay(&mut self, state: &mut State, entry: Entry, _: bool, _: Shape) {
        self.ledger.replay::<Items>(state, entry, |before, posting| {
            let Balance::Item { incarnation, price, on_hand, held, kept } = posting.balance else {
                unreachable!("the accounts of stock are items")
            };
            let (committed, listing) = (posting.committed, before.and_then(|item| item.listing));
            let available = on_hand - held - committed;
            let mut item =
                Item { incarnation, price, available, reserved: 0, held, kept, committed, listing };
            if let Change::Listed(listing) = &posting.change {
                item.set_listing((**listing).clone());
            }
            item
        });
    }

    fn answer_offline(&mut self, state: &mut State, op: LedgerOp) -> Result<LedgerAnswer, Box<ColdRead>> {
        if let LedgerOp::Advance(time) = op {
            self.ledger.advance(time);
        }
        self.ledger.read(state, &self.items, &op, Unfinished::default()).into_result()
    }
}
