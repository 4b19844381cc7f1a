//! Carries out the decisions of payment that stock lacks, except for the holds that are still open.
//!
//! Payment forgets a confirmation or a delivery once stock has acknowledged it. If the surviving copy of stock is older than that
//! acknowledgement, only payment's ledger has the decision. So the ledgers are read too. Otherwise the units of a captured hold
//! could still be held in the old copy, and the recovery would put them on sale again.

use super::Recovery;
use super::shards::Shards;
use crate::backup::Result;
use kassa_contract::orders::{Order, OrderState};
use kassa_contract::request::ItemId;
use kassa_protocols::ids::ShardNo;
use kassa_shop::delivery::Delivery;
use kassa_shop::ledger::{Entry, MoveKind, Pool};
use kassa_shop::payment::{self, Payments};
use kassa_shop::stock::Owed;

/// Confirms the reservations of purchases that payment has charged, and releases all others. The leaders that coordinated
/// those purchases are gone, and cannot finish them.
pub fn end_reservations(shards: &mut Shards) -> Result<()> {
    for no in 0..shards.payment.len() {
        let unfinished = shards.payment[no].machine.unfinished().clone();
        for (txn, stock_shards) in &unfinished {
            for stock in stock_shards {
                let replica = &mut shards.stock[usize::from(stock.0)];
                replica.machine.confirm_offline(&mut replica.state, *txn);
            }
        }
        shards.payment[no].execute(&payment::Command::Finished(unfinished.into_keys().collect()));
        shards.limit_memory()?;
    }
    shards.stock.iter_mut().for_each(|replica| replica.machine.release_all(&mut replica.state));
    shards.limit_memory()
}

/// Takes all deliveries out of the outbox of one payment shard.
pub fn take_queues(shards: &mut Shards, payment: usize) -> Vec<(ShardNo, Vec<Delivery>)> {
    let replica = &mut shards.payment[payment];
    let queues = replica.machine.outbox().each().map(|(to, queue)| (to, Vec::from(queue.clone())));
    let queues: Vec<_> = queues.collect();
    for (shard, last) in queues.iter().filter_map(|(to, queue)| Some((*to, queue.last()?))) {
        replica.execute(&payment::Command::Delivered { shard, mark: last.number });
    }
    queues
}

/// The recovery goes through payment's decisions three times, in this order.
///
/// The ledgers of different payment shards do not tell which of two decisions came first. To avoid false shortages, the
/// moves that make units available come first, and those that take units out of stock come last.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    /// Restocks, voids of shipments, and the releases of units that stock is known to hold.
    Returns,
    /// All other moves that keep the units in stock, such as from held to committed.
    Shifts,
    Departures,
}

impl Recovery<'_> {
    /// Carries out the decisions in payment's ledgers and outboxes that stock lacks, and empties the outboxes.
    pub(super) fn catch_up(&mut self) -> Result<()> {
        let queued: Vec<_> =
            (0..self.shards.plan.shards).map(|no| self.take_unapplied(ShardNo(no))).collect();
        for pass in [Pass::Returns, Pass::Shifts, Pass::Departures] {
            for (no, deliveries) in queued.iter().enumerate() {
                let mut from = self.shards.payment[no].seek(self.known.earliest());
                while let Some(entries) = self.shards.payment[no].read(&mut from)? {
                    for entry in &entries {
                        let lacking = self.lacking(no, entry);
                        self.follow(no, lacking, pass);
                    }
                    self.shards.limit_memory()?;
                }
                for Delivery { cause, lines, .. } in deliveries {
                    let owed =
                        lines.iter().map(|(item, units)| (item.clone(), Owed::Move(cause.clone(), *units)));
                    self.follow(no, owed.collect(), pass);
                    self.shards.limit_memory()?;
                }
            }
        }
        Ok(())
    }

    /// Empties a payment shard's outbox, and returns the deliveries that stock has not applied.
    ///
    /// Payment's ledger has the same decisions. So they are marked as carried out here, or the recovery would apply them
    /// twice.
    fn take_unapplied(&mut self, payment: ShardNo) -> Vec<Delivery> {
        let mut unapplied = Vec::new();
        for (to, queue) in take_queues(&mut self.shards, payment.0.into()) {
            let mark = self.shards.stock[usize::from(to.0)].machine.mark(payment);
            unapplied.extend(queue.into_iter().filter(|delivery| delivery.number > mark));
        }
        for Delivery { cause, lines, .. } in &unapplied {
            lines.iter().for_each(|(item, _)| self.known.add(item, cause));
        }
        unapplied
    }

    /// The changes that an entry of payment asks for, and that stock has not made.
    fn lacking(&mut self, payment: usize, entry: &Entry) -> Vec<(ItemId, Owed)> {
        let Some(decision) = entry.decides() else { return Vec::new() };
        let state = &mut self.shards.payment[payment].state;
        let mut lacking = Owed::of(entry, |name| Payments::find_order(state, name));
        lacking.retain(|(item, owed)| self.known.lacks(item, &decision, owed.kind(), entry.time));
        lacking
    }

    /// Makes those changes of one decision that belong to `pass`.
    fn follow(&mut self, payment: usize, lacking: Vec<(ItemId, Owed)>, pass: Pass) {
        let order = match lacking.first() {
            Some((_, Owed::Move(cause, _))) => {
                Payments::find_order(&mut self.shards.payment[payment].state, &cause.order)
            }
            Some((_, Owed::Sale(..))) | None => None,
        };
        let never_held = order.as_ref().map(|order| self.known.never_held(order)).unwrap_or_default();
        let Order { state, ship, replaces, replaced_by, .. } = order.unwrap_or_default();
        for (item, owed) in lacking {
            if pass == Pass::Returns && (ship || item.parent().is_some()) {
                self.reopen(&item);
            }
            let is_unknown = never_held.contains_key(&item);
            let own_pass = match owed.kind() {
                // Leave open holds to `Self::cover`, which later checks whether enough units are left for them.
                Some(MoveKind::Hold) if state == OrderState::Held => continue,
                Some(MoveKind::Restock(_) | MoveKind::Unship(_)) => Pass::Returns,
                Some(MoveKind::Release) if replaces.is_none() && !is_unknown => Pass::Returns,
                Some(kind) if kind.route().1 != Pool::Outside => Pass::Shifts,
                Some(_) | None => Pass::Departures,
            };
            match owed {
                _ if own_pass != pass => {}
                // The hold has ended unpaid, and the surviving copy of stock never held its units. Holding and releasing
                // them would cancel out, so write the ledger entry but move no units.
                Owed::Move(cause, units) if is_unknown && replaces.is_none() && replaced_by.is_none() => {
                    let (stock, records) = self.shards.stock_of(&item);
                    stock.move_part(records, &item, cause, units, 0);
                }
                Owed::Move(..) | Owed::Sale(..) => self.carry_out(&item, owed),
            }
        }
    }

    pub(super) fn reopen(&mut self, account: &ItemId) {
        let (stock, state) = self.shards.stock_of(account);
        if stock.reopen(state, account) {
            self.repairs.reopened.insert(account.clone());
        }
    }

    fn carry_out(&mut self, item: &ItemId, owed: Owed) {
        if let Owed::Move(cause, units) = &owed {
            self.expected.count(item, &cause.kind, *units);
        }
        let (stock, state) = self.shards.stock_of(item);
        let missing = stock.find_units_for(state, item, &owed);
        stock.complete(state, item, owed);
        self.repairs.completed += 1;
        if missing > 0 {
            let oversold = self.repairs.oversold.entry(item.clone()).or_default();
            *oversold = oversold.saturating_add(missing);
        }
    }
}
