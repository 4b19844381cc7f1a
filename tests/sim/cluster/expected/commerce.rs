//! The expected orders of a restore, and the state of cluster level 3: committed units, listings, balances in named
//! currencies, and the sums that a restore rebuilds from the orders. None of this uses the shop's own rules.

use super::{Books, postings};
use kassa_books::Cluster;
use kassa_books::backup::restore::Restored;
use kassa_contract::currency::{Amounts, Currency};
use kassa_contract::items::{Listing, split_account};
use kassa_contract::ledger::{Account, LedgerTime};
use kassa_contract::orders::{Line, Order, OrderState};
use kassa_protocols::ids::{Module, Shard};
use kassa_protocols::placement::shard_of;
use kassa_shop::ledger::{Change, Decision, Entry, OrderEvent, adjusted_before};
use kassa_shop::machine::decode;
use std::collections::{BTreeMap, BTreeSet};

/// Payment's tables of the units that count towards limits, and of the wallets' money in open holds.
const LIMITED_UNITS: u8 = b'q';
const HELD_MONEY: u8 = b'w';

impl Books {
    /// All orders as they were at `time`. Those of one customer are in the order of their purchases.
    pub(super) fn orders(&self, time: LedgerTime) -> Vec<Order> {
        let mut orders: Vec<Order> = Vec::new();
        for posting in self.until(time).filter_map(Entry::posting) {
            if let Change::Placed(order) = &posting.change {
                orders.push(Order::clone(order));
            } else if let Change::Decided(decision) = &posting.change {
                let is_meant =
                    |it: &&mut Order| it.name.id == decision.order && it.name.customer.0 == posting.account;
                decide(orders.iter_mut().rfind(is_meant).expect("the order is placed"), decision);
            }
        }
        orders
    }

    /// Checks a restored account's fields of level 3, and that a repeat would find each of its adjustments.
    pub(super) fn compare_account(
        &self,
        restored: &Restored,
        (module, account): (Module, &Account),
        orders: &[Order],
        time: LedgerTime,
    ) -> Result<(), String> {
        let (id, mut listing, mut balances) = (&account.id, Listing::default(), Amounts::new());
        let no = shard_of(split_account(id).0.as_bytes(), restored.shards());
        let mut records = restored.records(Shard { module, no });
        for (entry, posting) in postings(&self.events, module, id) {
            if let Change::Adjusted(it) = &posting.change {
                let found = adjusted_before(&mut records, id, &it.id, it.request).ok().flatten();
                let expected = (entry.time <= time).then_some((
                    id,
                    posting.committed,
                    posting.currency_balance,
                    &posting.actor,
                ));
                if found.as_ref().map(|it| (&it.account, it.committed, it.currency_balance, &it.actor))
                    != expected
                {
                    return Err(format!("adjustment {} of {id:?} is {found:?}, and was {expected:?}", it.id));
                }
            }
            match (&posting.change, posting.change.currency()) {
                _ if entry.time > time => {}
                (Change::Listed(new), _) => listing = Listing::clone(new),
                (_, Some(currency))
                    if posting.currency_balance.to_units() > 0 || balances.contains_key(&currency) =>
                {
                    balances.insert(currency, posting.currency_balance);
                }
                _ => {}
            }
        }
        let to_ship =
            orders.iter().filter(|it| module == Module::Stock && it.ship && it.state == OrderState::Paid);
        let committed: u64 = to_ship.map(|order| units_to_ship(order, split_account(id))).sum();
        let has_locations = account.locations.iter().map(|it| &it.id).eq(&listing.locations);
        let expected = (committed, &listing, &balances);
        if (account.committed, &account.listing, &account.balances) != expected || !has_locations {
            Err(format!("{id:?} is {account:?}, and should have {expected:?}"))
        } else {
            Ok(())
        }
    }
}

fn decide(order: &mut Order, decision: &Decision) {
    (order.version, order.expires_at) = (decision.version, None);
    match decision.event.clone() {
        OrderEvent::Captured { reference, .. } => {
            (order.state, order.reference) = (OrderState::Paid, reference);
            order.captured_at = decision.captured_at;
        }
        OrderEvent::Released => order.state = OrderState::Released,
        OrderEvent::Expired => order.state = OrderState::Expired,
        OrderEvent::Replaced { by, .. } => {
            (order.state, order.replaced_by) = (OrderState::Released, Some(by))
        }
        OrderEvent::Extended(until) => order.expires_at = Some(until),
        OrderEvent::Refunded(refund) => order.refunds.push(refund),
        OrderEvent::Shipped(shipment) => order.shipments.push(shipment),
        OrderEvent::PaymentRecorded(payment) => order.payments.push(payment),
        OrderEvent::RefundVoided(corrected) | OrderEvent::RefundFailed(corrected) => {
            let original = order.refunds.iter_mut().find(|it| it.id == corrected.id);
            *original.expect("a correction follows its refund") = corrected;
        }
        OrderEvent::ShipmentVoided(corrected) | OrderEvent::ShipmentTracked(corrected) => {
            let original = order.shipments.iter_mut().find(|it| it.id == corrected.id);
            *original.expect("a correction follows its shipment") = corrected;
        }
    }
}

/// The units on the chosen lines that no refund has cancelled.
fn uncancelled(order: &Order, is_chosen: impl Fn(&Line) -> bool) -> u128 {
    let ordered = order.lines.iter().filter(|line| is_chosen(line)).map(|line| u128::from(line.quantity));
    let cancelled = order.refunds.iter().filter(|refund| refund.unshipped).flat_map(|refund| &refund.lines);
    let cancelled =
        cancelled.filter(|(at, _)| is_chosen(&order.lines[*at])).map(|(_, it)| u128::from(it.quantity));
    ordered.sum::<u128>() - cancelled.sum::<u128>()
}

fn units_to_ship(order: &Order, (sku, location): (&str, &str)) -> u64 {
    let is_there = |line: &Line| line.stock && line.sku.0 == sku && line.location == location;
    let shipped = order.shipments.iter().filter(|it| it.voided.is_none()).flat_map(|it| &it.lines);
    let shipped: u64 = shipped.filter(|(at, _)| is_there(&order.lines[*at])).map(|(_, units)| units).sum();
    u64::try_from(uncancelled(order, is_there)).expect("stock had these units") - shipped
}

/// Checks what a restore derives from the orders: the counts of limits, and the held money.
pub(super) fn compare_claims(restored: &Restored, orders: &[Order]) -> Result<(), String> {
    let (mut expected, mut found) = (BTreeMap::new(), BTreeMap::new());
    for order in orders.iter().filter(|order| matches!(order.state, OrderState::Held | OrderState::Paid)) {
        let customer = order.name.customer.0.as_bytes();
        let mut add = |table: u8, of: &[u8], claim: u128| {
            let key = [&[table, customer.len().try_into().expect("ids are short")], customer, of].concat();
            *expected.entry((shard_of(customer, restored.shards()), key)).or_insert(0) += claim;
        };
        let limited: BTreeSet<_> =
            order.lines.iter().filter_map(|line| line.limit.and(Some(&line.sku))).collect();
        for sku in limited {
            add(LIMITED_UNITS, sku.0.as_bytes(), uncancelled(order, |line| line.sku == *sku));
        }
        if order.state == OrderState::Held {
            let code = order.currency.as_ref().map(Currency::to_string).unwrap_or_default();
            add(HELD_MONEY, code.as_bytes(), order.wallet_part.to_units().unsigned_abs());
        }
    }
    expected.retain(|_, claim| *claim > 0);
    for shard in kassa_books::shards_of(restored, Module::Payment) {
        for (key, stored) in
            [LIMITED_UNITS, HELD_MONEY].into_iter().flat_map(|table| restored.records(shard).scan(&[table]))
        {
            found.insert((shard.no, key.to_vec()), decode::<u128>(&stored));
        }
    }
    if found != expected {
        return Err(format!("the counts of limits and the held money are {found:?}, and were {expected:?}"));
    }
    Ok(())
}
