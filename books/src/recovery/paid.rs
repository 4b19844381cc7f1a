//! Keeps units that were paid for from going on sale again.

use super::Recovery;
use crate::backup::Result;
use kassa_contract::orders::UnitsByAccount;
use kassa_protocols::breaks;
use kassa_shop::ledger::MoveKind;

impl Recovery<'_> {
    /// Sets each account's committed units to `needed`, which the paid orders have yet to ship.
    pub(super) fn commit(&mut self, mut needed: UnitsByAccount) -> Result<()> {
        if breaks::is("recovery-ignores-committed") {
            return Ok(());
        }
        self.expected.accounts().for_each(|account| _ = needed.entry(account).or_default());
        for (account, needed) in needed {
            if needed > 0 {
                self.reopen(&account);
            }
            let (before, (stock, state)) =
                (self.expected.committed(&account), self.shards.stock_of(&account));
            let missing = stock.set_committed(state, &account, needed, before.saturating_sub(needed));
            if missing > 0 {
                self.repairs.unshippable.insert(account.clone(), missing);
            }
            if before != needed {
                self.repairs.committed.insert(account, (before, needed));
            }
            self.shards.limit_memory()?;
        }
        Ok(())
    }

    /// If a location lacks units that were paid for, takes as many off sale at the item's other locations. The copy of stock
    /// may lack a transfer, and would then offer the sold units again where they came from.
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
