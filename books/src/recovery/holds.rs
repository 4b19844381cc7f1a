//! Sets each item's held units from the open holds.
//!
//! Stock counts an item's held units, but does not know which orders they belong to. So a hold that stock cannot cover expires
//! here. Otherwise its later capture or release would take or free the units of another hold.

use super::catch_up::{CarriedOut, take_queues};
use super::shards::Shards;
use super::{Repairs, Uncovered};
use crate::backup::Result;
use kassa_contract::ledger::{LedgerAnswer, LedgerOp, LedgerTime};
use kassa_contract::orders::{Order, OrderName, OrderState};
use kassa_contract::request::ItemId;
use kassa_protocols::breaks;
use kassa_protocols::collect::CollectTree;
use kassa_shop::ledger::{Cause, Move, OrderEvent};
use kassa_shop::payment::Payments;
use kassa_shop::stock::Owed;
use std::collections::{BTreeMap, BTreeSet};

/// Identifies an open hold. The order's lines are read from disk when they are needed.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Hold {
    created_at: LedgerTime,
    payment: usize,
    name: OrderName,
}

/// The units of one item that are needed by the holds that stay open.
#[derive(Clone, Copy, Default)]
struct Needed {
    all: u64,
    /// The part of `all` whose holds are already in stock's ledger. The recovery still has to add the other holds there.
    known: u64,
}

/// Assigns units on hand to the open holds, and expires each hold for which too few are left. The newest holds come first,
/// since an older one may already have ended on a lost disk.
pub fn cover(shards: &mut Shards, known: &CarriedOut, repairs: &mut Repairs) -> Result<()> {
    if breaks::is("recovery-ignores-holds") {
        return Ok(());
    }
    let (mut needed, mut covered) = (items_with_held_units(shards), Vec::new());
    for hold in open_holds(shards).into_iter().rev() {
        let order = hold.order(shards);
        let units = order.units();
        let is_short = |(item, units): &(&ItemId, &u64)| {
            let (stock, state) = shards.stock_of(item);
            let on_hand = stock.item(state, item).map_or(0, |item| item.on_hand());
            on_hand - needed.get(*item).map_or(0, |it| it.all) < **units
        };
        if let Some((item, _)) = units.iter().find(is_short) {
            repairs.uncovered.push(Uncovered { order: order.name.clone(), item: item.clone() });
            if !breaks::is("uncovered-hold-stays") {
                expire(shards, known, hold.payment, &order);
            }
        } else {
            for (item, units) in units {
                let known = if known.lacks_order(&item, &order) { 0 } else { units };
                let sum = needed.entry(item).or_default();
                *sum = Needed { all: sum.all + units, known: sum.known + known };
            }
            covered.push(hold);
        }
        shards.limit_memory()?;
    }
    for (item, Needed { all, known }) in needed {
        let (stock, state) = shards.stock_of(&item);
        let before = stock.set_held(state, &item, known);
        if before != known {
            repairs.held.insert(item, (before, all));
        }
        shards.limit_memory()?;
    }
    for hold in covered.iter().rev() {
        let order = hold.order(shards);
        for (item, units) in order.units().into_iter().filter(|(item, _)| known.lacks_order(item, &order)) {
            let (stock, state) = shards.stock_of(&item);
            stock.complete(state, &item, Owed::Move(Move::first(order.name.clone(), true), units));
            repairs.completed += 1;
        }
        shards.limit_memory()?;
    }
    Ok(())
}

impl Hold {
    fn order(&self, shards: &mut Shards) -> Order {
        Payments::find_order(&mut shards.payment[self.payment].state, &self.name)
            .expect("orders stay for good")
    }
}

pub fn open_names(shards: &mut Shards) -> BTreeSet<OrderName> {
    open_holds(shards).into_iter().map(|hold| hold.name).collect_tree()
}

/// Lists the open holds of all payment shards, oldest first.
fn open_holds(shards: &mut Shards) -> Vec<Hold> {
    let mut holds = Vec::new();
    for (payment, replica) in shards.payment.iter_mut().enumerate() {
        let mut page = Some(None);
        while let Some(after) = page {
            let LedgerAnswer::Orders { orders, next } =
                replica.ask(LedgerOp::Orders { after, limit: u16::MAX })
            else {
                unreachable!("a list of orders is answered with orders")
            };
            let open = orders.into_iter().filter(|order| order.state == OrderState::Held);
            holds.extend(open.map(|Order { created_at, name, .. }| Hold { created_at, payment, name }));
            page = next.map(Some);
        }
    }
    holds.sort_unstable();
    holds
}

fn items_with_held_units(shards: &mut Shards) -> BTreeMap<ItemId, Needed> {
    let mut items = BTreeMap::new();
    for replica in &mut shards.stock {
        let mut page = Some(None);
        while let Some(after) = page {
            let LedgerAnswer::Accounts { accounts, next, .. } =
                replica.ask(LedgerOp::Accounts { after, limit: u16::MAX })
            else {
                unreachable!("a list of accounts is answered with accounts")
            };
            let held = accounts.into_iter().filter(|item| item.balance.held() > 0);
            items.extend(held.map(|item| (ItemId(item.id), Needed::default())));
            page = next.map(Some);
        }
    }
    items
}

/// Ends a hold in both modules. A later capture is refused, as after any expiry.
fn expire(shards: &mut Shards, known: &CarriedOut, payment: usize, order: &Order) {
    let replica = &mut shards.payment[payment];
    replica.machine.expire_offline(&mut replica.state, &order.name);
    let now = replica.head().time;
    // Discard the deliveries that the expiry has queued. They would free units that stock may never have held for this
    // order.
    take_queues(shards, payment);
    let (release, units) = OrderEvent::Expired.moves(order);
    for (item, units) in units {
        let (stock, state) = shards.stock_of(&item);
        if known.lacks_order(&item, order) {
            stock.pass_over(state, &item, units, Move::first(order.name.clone(), true));
            stock.pass_over(state, &item, units, release.clone());
        } else if known.lacks(&item, &Cause::Order(order.name.clone(), release.version), now) {
            stock.complete(state, &item, Owed::Move(release.clone(), units));
        }
    }
}
