//! Keeps units that were paid for from going on sale again.

use super::Recovery;
use crate::backup::Result;
use kassa_contract::orders::{Order, OrderName, UnitsByAccount};
use kassa_shop::ledger::MoveKind;
use std::collections::BTreeMap;

/// The paid orders that have units to ship.
#[derive(Default)]
pub(super) struct Unshipped {
    units: UnitsByAccount,
    versions: BTreeMap<OrderName, u64>,
}

impl Unshipped {
    pub(super) fn add(&mut self, order: &Order) {
        for (account, units) in order.committed_units() {
            let sum = self.units.entry(account).or_default();
            *sum = sum.saturating_add(units);
            self.versions.insert(order.name.clone(), order.version);
        }
    }
}

impl Recovery<'_> {
    /// Sets each account's committed units to those that the paid orders have yet to ship.
    pub(super) fn commit(&mut self, Unshipped { units: mut needed, versions }: Unshipped) -> Result<()> {
        let forgotten = self.forgotten_units(versions)?;
        for account in self.expected.accounts().chain(forgotten.keys().cloned()) {
            needed.entry(account).or_default();
        }
        for (account, needed) in needed {
            if needed > 0 {
                self.reopen(&account);
            }
            let (before, (stock, state)) =
                (self.expected.committed(&account), self.shards.stock_of(&account));
            // First write off the units that were committed by purchases and voids which payment has lost. Then commit units
            // again for the shipments and cancellations that payment has lost, since those orders still expect to ship them.
            let forgotten = forgotten.get(&account).copied().unwrap_or_default();
            let surplus = before.saturating_add(forgotten).saturating_sub(needed);
            let mut missing = stock.set_committed(state, &account, needed.saturating_sub(forgotten), surplus);
            missing += stock.set_committed(state, &account, needed, 0);
            if missing > 0 {
                self.repairs.unshippable.insert(account.clone(), missing);
            }
            if before != needed || surplus > 0 {
                self.repairs.committed.insert(account, (before, needed));
            }
            self.shards.limit_memory()?;
        }
        Ok(())
    }

    /// If a location lacks units that were paid for, takes as many off sale at the item's other locations.
    ///
    /// The units may have reached the location by a transfer that stock has lost. Their old location would then sell them a
    /// second time.
    pub(super) fn withdraw_elsewhere(&mut self) -> Result<()> {
        for (account, missing) in self.repairs.oversold.iter().chain(&self.repairs.unshippable) {
            let (sku, mut missing) = (account.parent().unwrap_or_else(|| account.clone()), *missing);
            let (stock, state) = self.shards.stock_of(&sku);
            let Some(listing) = stock.item(state, &sku).and_then(|item| item.listing) else { continue };
            let named = listing.locations.iter().map(|location| sku.at(location));
            for other in std::iter::once(sku.clone()).chain(named) {
                let units = stock.item(state, &other).map_or(0, |it| it.available).min(missing);
                if units > 0 {
                    stock.correct(state, &other, MoveKind::Sell, units);
                    *self.repairs.withdrawn.entry(other).or_default() += units;
                    missing -= units;
                }
            }
            self.shards.limit_memory()?;
        }
        Ok(())
    }
}
