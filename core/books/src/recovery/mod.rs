//! Makes stock agree with payment after a forced recovery, in which the surviving shards may date from different moments.
//!
//! Payment's decisions are final, and stock is changed to match. [`settle`] works on the new disks before any pod starts on them.
//!
//! 1. All ledgers get a new epoch, a number that invalidates the cursors from before the recovery.
//! 2. `catch_up` carries out the decisions that stock lacks: unfinished confirmations, queued deliveries, and those that only a lost
//!    copy of stock had.
//! 3. `paid` sets each account's committed units from the orders that have units to ship. `forgotten` finds the moves
//!    of such units that only stock remembers.
//! 4. `holds` ends the open holds that the remaining units cannot cover, and sets each item's held units from the other holds.
//!
//! If the cluster level is 2, the recovery writes nothing that needs a higher level.

mod carried_out;
mod catch_up;
mod expected;
mod forgotten;
mod holds;
mod paid;
mod shards;

use crate::backup::Result;
use crate::backup::restore::Tables;
use carried_out::CarriedOut;
use expected::Expected;
use holds::Hold;
use kassa_contract::currency::Currency;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::orders::{OrderName, OrderState, UnitsByAccount};
use kassa_contract::request::ItemId;
use kassa_protocols::collect::CollectTree;
use paid::Unshipped;
use shards::Shards;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, Debug)]
pub struct Plan {
    /// The number of shards of each module.
    pub shards: u16,
    /// The cluster's level, which a recovery keeps.
    pub level: Level,
    /// The wall-clock time. It is used only to choose the ledgers' new epoch, the number by which cursors from before the
    /// recovery are recognized and refused.
    pub now: LedgerTime,
    /// Records are written to disk once they take about this much memory.
    pub memory_bytes: usize,
}

/// The changes that [`settle`] has made, and the problems to report to the operator.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Repairs {
    /// How many stock entries the recovery made to carry out decisions that the surviving copy of stock lacked.
    pub completed: u64,
    /// The units of each item that were paid for, and that stock did not have.
    pub oversold: BTreeMap<ItemId, u64>,
    /// The open holds for which stock had too few units. The recovery has made them expire.
    pub uncovered: Vec<Uncovered>,
    /// The items whose held units did not match their open holds, with the held units before and after the repair.
    pub held: BTreeMap<ItemId, (u64, u64)>,
    /// The accounts whose committed units did not match the orders that wait to be shipped, with the committed units before
    /// and after the repair. Units that no order needs are written off.
    pub committed: BTreeMap<ItemId, (u64, u64)>,
    /// The orders for which stock has carried out a shipment, its void or a cancellation that the surviving copy of
    /// payment lacks. A lost shipment does not count if its void is lost too.
    pub outdated: BTreeSet<OrderName>,
    /// The units that orders have yet to ship, and that stock did not have. The recovery has added them as committed units.
    pub unshippable: UnitsByAccount,
    /// The units that are taken off sale, because another location of their item lacked units that were paid for.
    pub withdrawn: UnitsByAccount,
    /// The items and locations that orders name, and that the surviving copy of stock lacked.
    pub reopened: BTreeSet<ItemId>,
    /// The time up to which payment's ledger is trimmed, if a copy of stock is older than that. The copy may then lack sales that
    /// can no longer be found.
    pub trimmed: Option<LedgerTime>,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Uncovered {
    pub order: OrderName,
    /// The first of the order's items that has too few units.
    pub item: ItemId,
    /// The money that the expiry has given back to the wallet.
    pub wallet_part: Money,
    pub currency: Option<Currency>,
}

/// The state that the steps of a recovery share.
struct Recovery<'a> {
    shards: Shards<'a>,
    known: CarriedOut,
    expected: Expected,
    repairs: Repairs,
}

/// Makes the stock shards in `tables` agree with the payment shards. Changes nothing in a cluster without a ledger, which
/// has no holds, and whose pods finish open checkouts by themselves.
///
/// # Errors
/// If the tables cannot be written, or a ledger is damaged.
pub fn settle(tables: &dyn Tables, plan: Plan) -> Result<Repairs> {
    let (mut shards, mut repairs) = (Shards::open(tables, plan), Repairs::default());
    if shards.time().0 == 0 {
        return Ok(repairs);
    }
    let oldest = shards.stock.iter().map(|replica| replica.head().time).min();
    repairs.trimmed = shards.payment.iter().map(|it| it.head().trimmed).max().filter(|it| Some(*it) > oldest);

    shards.begin_epoch();
    catch_up::end_reservations(&mut shards)?;
    let (holds, to_ship) = open_orders(&mut shards);
    let known = CarriedOut::read(&mut shards, &holds.iter().map(|hold| hold.name.clone()).collect_tree())?;
    let mut recovery = Recovery { expected: Expected::read(&mut shards), shards, known, repairs };
    recovery.catch_up()?;
    recovery.commit(to_ship)?;
    recovery.cover(holds)?;
    recovery.withdraw_elsewhere()?;
    recovery.shards.finish()?;
    Ok(recovery.repairs)
}

/// The open holds, and the units that the paid orders have yet to ship.
fn open_orders(shards: &mut Shards) -> (Vec<Hold>, Unshipped) {
    let (mut holds, mut to_ship) = (Vec::new(), Unshipped::default());
    shards.each_order(|payment, order| {
        to_ship.add(&order);
        if order.state == OrderState::Held {
            holds.push(Hold { created_at: order.created_at, payment, name: order.name });
        }
    });
    (holds, to_ship)
}
