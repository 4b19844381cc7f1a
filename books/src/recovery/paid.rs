//! Keeps units that were paid for from going on sale again.

use super::Recovery;
use crate::backup::Result;
use kassa_contract::orders::{Order, OrderName, UnitsByAccount};
use kassa_contract::request::ItemId;
use kassa_protocols::breaks;
use kassa_shop::ledger::{Body, Change, MoveKind, Posting};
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
            add_units(&mut self.units, account, units);
            self.versions.insert(order.name.clone(), order.version);
        }
    }
}

fn add_units(sums: &mut UnitsByAccount, account: ItemId, units: u64) {
    let sum = sums.entry(account).or_default();
    *sum = sum.saturating_add(units);
}

impl Recovery<'_> {
    /// Finds the shipments and cancellations that stock has carried out, and that payment has lost. Reports their orders, and
    /// returns their units. Sums alone would not show such a loss if a lost payment has committed as many units.
    fn forgotten_units(&mut self, versions: &BTreeMap<OrderName, u64>) -> Result<UnitsByAccount> {
        let mut forgotten = UnitsByAccount::new();
        for replica in self.shards.stock.iter_mut().filter(|_| !versions.is_empty()) {
            let (mut from, epoch, mut moves) = (replica.head().floor, replica.head().epoch, Vec::new());
            while let Some(entries) = replica.read(&mut from)? {
                for entry in entries {
                    if matches!(entry.body, Body::Fork(fork) if fork.epoch != epoch) {
                        // An earlier recovery has dealt with the moves so far.
                        moves.clear();
                    } else if let Body::Posting(Posting { account, change, .. }) = entry.body
                        && change.committed_delta() < 0
                        && let Change::Moved { cause, units, .. } = change
                        && versions.get(&cause.order).is_some_and(|known| *known < cause.version)
                    {
                        moves.push((cause.order, ItemId(account), units));
                    }
                }
            }
            for (order, account, units) in moves {
                self.repairs.outdated.insert(order);
                add_units(&mut forgotten, account, units);
            }
        }
        Ok(forgotten)
    }

    /// Sets each account's committed units to those that the paid orders have yet to ship.
    pub(super) fn commit(&mut self, Unshipped { units: mut needed, versions }: Unshipped) -> Result<()> {
        if breaks::is("recovery-ignores-committed") {
            return Ok(());
        }
        let forgotten = self.forgotten_units(&versions)?;
        self.expected.accounts().for_each(|account| _ = needed.entry(account).or_default());
        for (account, needed) in needed {
            if needed > 0 {
                self.reopen(&account);
            }
            let (before, (stock, state)) =
                (self.expected.committed(&account), self.shards.stock_of(&account));
            // First write off the units of lost payments. Then commit the units of the forgotten shipments again.
            let agreed = needed.saturating_sub(forgotten.get(&account).copied().unwrap_or_default());
            let mut missing = stock.set_committed(state, &account, agreed, before.saturating_sub(agreed));
            missing += stock.set_committed(state, &account, needed, 0);
            if missing > 0 {
                self.repairs.unshippable.insert(account.clone(), missing);
            }
            if before != needed || before != agreed {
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
