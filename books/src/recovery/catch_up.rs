//! Carries out the decisions of payment that stock lacks, except for the holds that are still open.
//!
//! Payment forgets a confirmation or a delivery once stock has acknowledged it. If the surviving copy of stock is older than that
//! acknowledgement, only payment's ledger has the decision. So the ledgers are read too. Otherwise the units of a captured hold
//! could still be held in the old copy, and the recovery would put them on sale again.

use super::Repairs;
use super::shards::{Replica, Shards};
use crate::audit::LATE_MS_MAX;
use crate::backup::Result;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::orders::{Order, OrderName, OrderState};
use kassa_contract::request::ItemId;
use kassa_protocols::breaks;
use kassa_protocols::ids::ShardNo;
use kassa_protocols::placement::shard_of;
use kassa_shop::delivery::Delivery;
use kassa_shop::ledger::{Cause, Entry, Move, MoveKind};
use kassa_shop::payment::{self, Payments};
use kassa_shop::stock::{Owed, Stock};
use std::collections::{BTreeSet, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// Which decisions stock has carried out.
///
/// A running stock shard carries out a decision within a minute ([`LATE_MS_MAX`]). So only the entries of the shard's last
/// minute of activity are kept in memory, and all older decisions count as carried out. Only seconds with an entry count
/// towards that minute, because a shard that was down carried out nothing.
pub struct CarriedOut {
    /// For each stock shard, the time of the first decision that the shard may lack.
    since: Vec<LedgerTime>,
    /// A hash of the item and the decision, for each stock entry from `since` on, and for each stock entry of an open hold.
    entries: HashSet<u64>,
}

fn fingerprint(item: &ItemId, cause: &Cause) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one((item, cause))
}

impl CarriedOut {
    /// Reads stock's ledgers to learn which recent decisions stock has carried out. `open_holds` are the holds that payment
    /// considers open. Their entries are kept whatever their age: payment's copy may be outdated, and stock may have ended
    /// such a hold long ago.
    pub fn read(shards: &mut Shards, open_holds: &BTreeSet<OrderName>) -> Result<Self> {
        let mut known = Self { since: Vec::new(), entries: HashSet::new() };
        for replica in &mut shards.stock {
            let since = last_minute_of_work(replica)?.max(replica.head().trimmed);
            let mut from = if open_holds.is_empty() { replica.seek(since) } else { replica.head().floor };
            while let Some(entries) = replica.read(&mut from)? {
                for entry in &entries {
                    let Some((item, cause)) = entry.carries_out() else { continue };
                    if entry.time >= since
                        || matches!(&cause, Cause::Order(name, _) if open_holds.contains(name))
                    {
                        known.entries.insert(fingerprint(&ItemId(item.clone()), &cause));
                    }
                }
            }
            known.since.push(since);
        }
        Ok(known)
    }

    /// Whether stock has yet to carry out, for this item, a decision that was made at `time`.
    pub fn lacks(&self, item: &ItemId, cause: &Cause, time: LedgerTime) -> bool {
        let shards = u16::try_from(self.since.len()).expect("a shard's number has 16 bits");
        time >= self.since[usize::from(shard_of(item.0.as_bytes(), shards).0)]
            && !self.entries.contains(&fingerprint(item, cause))
    }

    /// Whether stock has yet to carry out the order's first decision (its sale or hold) for this item.
    pub fn lacks_order(&self, item: &ItemId, order: &Order) -> bool {
        self.lacks(item, &Cause::Order(order.name.clone(), 1), order.created_at)
    }
}

/// Returns the time from which the shard's ledger has about a minute of activity left, counting only seconds that have an
/// entry. The shard may lack decisions from that time on. Zero if the whole ledger has less activity.
fn last_minute_of_work(replica: &mut Replica<Stock>) -> Result<LedgerTime> {
    if breaks::is("outage-counts-as-work") {
        return Ok(LedgerTime(replica.head().time.0.saturating_sub(LATE_MS_MAX)));
    }
    // Count a little more than a minute, because the entries that this recovery has written may take up one of the seconds.
    let wanted = usize::try_from(LATE_MS_MAX / 1_000 + 2).expect("a minute has few seconds");
    let (mut seconds, mut from) = (BTreeSet::new(), replica.head().floor);
    while let Some(entries) = replica.read(&mut from)? {
        seconds.extend(entries.iter().map(|entry| entry.time.0 / 1_000));
        while seconds.len() > wanted {
            seconds.pop_first();
        }
    }
    Ok(LedgerTime(seconds.first().filter(|_| seconds.len() == wanted).map_or(0, |second| second * 1_000)))
}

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

/// Carries out the deliveries in payment's outboxes, and empties the outboxes. If stock lacks even the order's original sale
/// or hold, the delivery is skipped: [`follow_ledgers`] later handles all decisions about that order.
pub fn empty_queues(shards: &mut Shards, known: &mut CarriedOut, repairs: &mut Repairs) -> Result<()> {
    for payment in (0..shards.plan.shards).map(ShardNo) {
        let no = usize::from(payment.0);
        for (to, queue) in take_queues(shards, no) {
            let mark = shards.stock[usize::from(to.0)].machine.mark(payment);
            for Delivery { cause, lines, .. } in queue.into_iter().filter(|it| it.number > mark) {
                let order = Payments::find_order(&mut shards.payment[no].state, &cause.order);
                for (item, units) in lines {
                    if order.as_ref().is_none_or(|order| !known.lacks_order(&item, order)) {
                        let decision = Cause::Order(cause.order.clone(), cause.version);
                        known.entries.insert(fingerprint(&item, &decision));
                        carry_out(shards, &item, Owed::Move(cause.clone(), units), repairs);
                    }
                }
            }
            shards.limit_memory()?;
        }
    }
    Ok(())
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

/// One of two passes over payment's ledgers. Releases and restocks are carried out before sales, since a sale in one payment
/// shard may need the units that another shard released.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    Returns,
    Sales,
}

/// Carries out the decisions in payment's ledgers that stock lacks.
pub fn follow_ledgers(shards: &mut Shards, known: &CarriedOut, repairs: &mut Repairs) -> Result<()> {
    if breaks::is("recovery-ignores-ledgers") {
        return Ok(());
    }
    let since = known.since.iter().copied().min().unwrap_or_default();
    for pass in [Pass::Returns, Pass::Sales] {
        for no in 0..shards.payment.len() {
            let mut from = shards.payment[no].seek(since);
            while let Some(entries) = shards.payment[no].read(&mut from)? {
                entries.iter().for_each(|entry| follow(shards, known, (no, entry), pass, repairs));
                shards.limit_memory()?;
            }
        }
    }
    Ok(())
}

/// Moves the units for one of payment's ledger entries, for each item whose stock shard has not done so. Depending on
/// `pass`, makes only the moves that return units, or only those that take units.
fn follow(
    shards: &mut Shards,
    known: &CarriedOut,
    (payment, entry): (usize, &Entry),
    pass: Pass,
    repairs: &mut Repairs,
) {
    let Some(decision) = entry.decides() else { return };
    let state = &mut shards.payment[payment].state;
    let mut lacking = Owed::of(entry, |name| Payments::find_order(state, name));
    lacking.retain(|(item, _)| known.lacks(item, &decision, entry.time));
    let order = match &decision {
        Cause::Order(name, _) if !lacking.is_empty() => Payments::find_order(state, name),
        Cause::Order(..) | Cause::Checkout(_) => None,
    };
    for (item, owed) in lacking {
        let unknown_order = order.as_ref().filter(|order| known.lacks_order(&item, order));
        match (unknown_order.map(|order| order.state), owed) {
            // Skip an open hold that stock has never seen. `holds::cover` later checks whether enough units are left for it.
            (Some(OrderState::Held), _) => {}
            // The hold has ended, and this copy of stock never held its units. So write the entry without moving any units:
            // a real release would free the units of another hold.
            (Some(OrderState::Released | OrderState::Expired), Owed::Move(cause, units)) => {
                if pass == Pass::Returns {
                    let (stock, state) = shards.stock_of(&item);
                    stock.pass_over(state, &item, units, cause);
                }
            }
            (_, owed) if pass_of(&owed) == pass => carry_out(shards, &item, owed, repairs),
            (_, Owed::Sale(..) | Owed::Move(..)) => {}
        }
    }
}

const fn pass_of(owed: &Owed) -> Pass {
    if matches!(owed, Owed::Move(Move { kind: MoveKind::Release | MoveKind::Restock(_), .. }, _)) {
        Pass::Returns
    } else {
        Pass::Sales
    }
}

fn carry_out(shards: &mut Shards, item: &ItemId, owed: Owed, repairs: &mut Repairs) {
    let (stock, state) = shards.stock_of(item);
    let missing = stock.find_units_for(state, item, &owed);
    stock.complete(state, item, owed);
    repairs.completed += 1;
    if missing > 0 {
        let oversold = repairs.oversold.entry(item.clone()).or_default();
        *oversold = oversold.saturating_add(missing);
    }
}
