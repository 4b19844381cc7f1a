//! The orders of `/v1`. An order is one record in its customer's shard, whose log decides everything about it.
//!
//! [`super::purchases`] makes an order. [`super::holds`], [`super::shipments`], [`super::refunds`], [`super::corrections`]
//! and [`super::debts`] make the later decisions, which reach stock through the outbox. This file saves their results.

use super::{Outcome, Payments, User, Users, claims};
use crate::context::{PAGE_BYTES_MAX, View};
use crate::delivery::{Delivery, by_shard};
use crate::ledger::{Accounts, Before, Body, Change, Decision, Move, OrderEvent, Posting};
use crate::machine::{Key, decode, key_in, save};
use crate::record::with_key;
use kassa_contract::items::StockAccount;
use kassa_contract::ledger::{Chain, DeliveryNo, LedgerAnswer};
use kassa_contract::orders::{Locator, Order, OrderName, OrderState, Ref};
use kassa_contract::request::{Refusal, UserId};
use kassa_contract::v1::Declined;
use kassa_protocols::ids::{ShardNo, TxnId};
use kassa_protocols::tables::State;
use serde::{Deserialize, Serialize};

/// The table of orders. The key is the order's [`Ref`], a fixed-size id derived from the customer and the order's id.
pub(super) const ORDERS: u8 = b's';
/// The most orders in one page of a customer's list. The limit is low because each order is a random read on the event
/// loop. A scan of all orders reads sequentially, and so has the higher limit `SCANNED_MAX`.
const CHAINED_MAX: usize = 32;
const SCANNED_MAX: u16 = 1_024;
/// A shard stops adding orders to its answer to a search at this size. The limit is low because a search gets answers
/// from all shards at once.
const FETCHED_BYTES_MAX: usize = 64 << 10;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderRecord {
    pub order: Order,
    /// The transaction that reserved the order's units, and the number of stock shards in the cluster. `None` for a
    /// tombstone, which is an order that was released before its purchase arrived.
    pub reserved: Option<(TxnId, u16)>,
    /// The customer's order before this one.
    pub previous: Option<Ref>,
}

pub(super) fn key(order: Ref) -> Key {
    key_in(ORDERS, &[&order.0])
}

pub(super) fn find(view: &mut impl View, order: Ref) -> Option<OrderRecord> {
    with_key(ORDERS, &order.0, |key| view.record(key))
}

/// Like [`find`], but does not cache the result. `find` caches even that an order is missing, so many refused purchases
/// would fill memory with their ids, and force a checkpoint.
pub(super) fn peek(view: &mut impl View, order: Ref) -> Option<OrderRecord> {
    with_key(ORDERS, &order.0, |key| view.peek(key)).map(|stored| decode(&stored))
}

pub(super) fn existing(view: &mut impl View, order: &Locator) -> Result<OrderRecord, Refusal> {
    Ok(find(view, order.to_ref()).ok_or(Declined::OrderNotFound)?)
}

/// Checks a request's `if_version`. Rules recognize a repeat first, since the first attempt has raised the version.
pub(super) fn check_version(order: &Order, wanted: Option<u64>) -> Result<(), Declined> {
    if wanted.is_none_or(|wanted| wanted == order.version) {
        Ok(())
    } else {
        Err(Declined::VersionMismatch(order.version))
    }
}

pub(super) fn check_paid(order: &Order) -> Result<(), Declined> {
    if order.state == OrderState::Paid { Ok(()) } else { Err(Declined::NotPaid(order.state)) }
}

/// The outcome of a request that repeats an earlier decision.
pub(super) fn repeated(order: &Order) -> Outcome {
    Outcome::Unchanged(Box::new(order.clone()), None)
}

/// The outcome of a declined shipment, refund or correction.
///
/// Two refusals tell the client that units may have been shipped already. They become `Unchanged`, an outcome that is
/// held back until stock has applied the order's shipments. Otherwise the client could count the shelf and set the
/// stock to that count, and stock would then subtract the shipped units a second time. The same holds for
/// `ShipmentVoided`, where stock would add the units a second time.
pub(super) fn declined(order: &Order, why: Declined) -> Outcome {
    if matches!(why, Declined::NothingToShip(_) | Declined::AlreadyShipped(_) | Declined::ShipmentVoided) {
        Outcome::Unchanged(Box::new(order.clone()), Some(why))
    } else {
        why.into()
    }
}

impl Payments {
    /// Makes an empty order in the state `Released`. Such an order is stored when a release arrives before its
    /// purchase, so that the late purchase finds its id taken and is refused.
    pub(super) fn tombstone(&self, name: &OrderName) -> Order {
        let created_at = self.ledger.head().time;
        Order { name: name.clone(), state: OrderState::Released, version: 1, created_at, ..Order::default() }
    }

    /// Saves a new order under the key `at`, with its ledger entry. `user` is the customer's record after any debit.
    ///
    /// Returns the order, and the sequence number for any deliveries to stock that the caller queues.
    pub(super) fn add_order(
        &mut self,
        view: &mut State,
        (before, mut user): (&Before, User),
        at: Ref,
        order: Order,
        reserved: Option<(TxnId, u16)>,
    ) -> (Box<Order>, DeliveryNo) {
        let customer = order.name.customer.0.clone();
        let record = OrderRecord { order, reserved, previous: user.newest_order.replace(at) };
        self.save_order(view, at, None, &record);
        // Move the order into the entry, and take it back once the entry is written. That saves a clone.
        let entry = self.ledger.next_entry::<Users>(
            view,
            &customer,
            before,
            &user,
            Change::Placed(Box::new(record.order)),
        );
        let chain = self.ledger.post_entry::<Users>(view, &entry, &user);
        let Body::Posting(Posting { change: Change::Placed(order), .. }) = entry.body else {
            unreachable!("the entry was made of the order")
        };
        (order, self.delivery_number(chain))
    }

    /// Applies `event` to an order: saves the order and its customer, and queues the deliveries to stock. Nothing
    /// changes if the outbox is full for one of the stock shards concerned.
    pub(super) fn decide(&mut self, view: &mut State, before: &OrderRecord, event: OrderEvent) -> Outcome {
        let (txn, stock_shards) = before.reserved.expect("nothing is decided about a tombstone");
        let mut decision = Decision::about(&before.order, event);
        if matches!(decision.event, OrderEvent::Captured { .. })
            && (self.is_upgraded() || before.order.is_extended())
        {
            decision.captured_at = Some(self.ledger.head().time);
        }
        let (mut record, mut deliveries) = (before.clone(), Vec::new());
        for (cause, units) in decision.apply(&mut record.order) {
            for (shard, lines) in by_shard(units, stock_shards) {
                if self.outbox.is_full(shard) {
                    return Outcome::QueueFull(shard);
                }
                deliveries.push((shard, cause.clone(), lines));
            }
        }
        let number = self.save_decision(view, &before.order, &record, decision);
        for (shard, cause, lines) in deliveries {
            self.queue(shard, number, txn, cause, lines);
        }
        Outcome::Decided(Box::new(record.order))
    }

    /// Saves an order to which `decision` has been applied, with the ledger entry and any change of the wallet. Returns
    /// the sequence number for the decision's deliveries to stock.
    pub(super) fn save_decision(
        &mut self,
        view: &mut State,
        before: &Order,
        after: &OrderRecord,
        decision: Decision,
    ) -> DeliveryNo {
        let customer = &before.name.customer.0;
        let (user, wallet_before) = self.users.read(view, customer);
        let mut user = User::kept(user);
        let delta = decision.wallet_delta();
        user.give(decision.currency, delta.above_zero());
        user.take(decision.currency, delta.below_zero()).expect("the rule has checked the balance");
        let change = Change::Decided(Box::new(decision));
        let chain = self.ledger.post_after::<Users>(view, customer, &wallet_before, &user, Some(change));
        self.save_order(view, Ref::of(&before.name), Some(before), after);
        self.delivery_number(chain)
    }

    /// The sequence number for a decision's deliveries to stock. It is the position of the decision's ledger entry,
    /// which `chain` points to, so later decisions get higher numbers.
    fn delivery_number(&self, chain: Chain) -> DeliveryNo {
        DeliveryNo { epoch: self.ledger.head().epoch, position: chain.last.unwrap_or_default() }
    }

    /// Saves an order's record, and updates all that is derived from the orders. Rules and restores save orders only here.
    pub(super) fn save_order(
        &mut self,
        view: &mut State,
        at: Ref,
        before: Option<&Order>,
        after: &OrderRecord,
    ) {
        with_key(ORDERS, &at.0, |key| save(view, key, after));
        if let Some(time) = after.order.expires_at {
            self.expiries.add(view, time, at);
        }
        claims::update(view, before, &after.order);
        if let Some(indexes) = &mut self.indexes {
            indexes.update(view, at, before, &after.order);
        }
        self.has_orders = true;
    }

    /// Queues a delivery to a stock shard. `txn` is the transaction that reserved the order's units. If stock may not
    /// have confirmed that reservation yet, the delivery tells stock to do so first.
    pub(super) fn queue(
        &mut self,
        shard: ShardNo,
        number: DeliveryNo,
        txn: TxnId,
        cause: Move,
        lines: Vec<(StockAccount, u64)>,
    ) {
        let confirm = Some(txn).filter(|txn| self.unfinished.contains_key(txn));
        self.outbox.push(shard, Delivery { number, confirm, cause, lines });
    }

    /// Lists a customer's orders, newest first, starting at `from` if that is given. `None` if there is no such
    /// customer.
    pub(super) fn orders_of(
        &self,
        view: &mut impl View,
        customer: &UserId,
        from: Option<Ref>,
        limit: u16,
    ) -> Option<LedgerAnswer> {
        let mut next = from.or(self.user(view, customer)?.newest_order);
        let (mut orders, mut bytes) = (Vec::new(), 0);
        while let Some(at) =
            next.filter(|_| orders.len() < CHAINED_MAX.min(limit.into()) && bytes < PAGE_BYTES_MAX)
        {
            let stored = view.peek(&key(at)).inspect(|stored| bytes += stored.len());
            let record =
                stored.map(|it| decode::<OrderRecord>(&it)).filter(|it| it.order.name.customer == *customer);
            next = record.as_ref().and_then(|record| record.previous);
            orders.extend(record.map(|record| record.order));
        }
        Some(LedgerAnswer::Orders { orders, next })
    }
}

/// Lists one page of the shard's orders, sorted by [`Ref`], starting after `after`.
pub(super) fn scan(view: &impl View, after: Option<Ref>, limit: u16) -> LedgerAnswer {
    let page = view.list(&[ORDERS], &after.map(key).unwrap_or_default(), SCANNED_MAX.min(limit).into());
    let orders = page.records.iter().map(|(_, stored)| decode::<OrderRecord>(stored).order).collect();
    LedgerAnswer::Orders { orders, next: page.next.and_then(|key| key.last_chunk().copied().map(Ref)) }
}

/// Reads the `wanted` orders one after another, and stops when the answer is full or an order does not exist. The
/// answer's `next` is the first order that was not read.
pub(super) fn fetch(view: &mut impl View, wanted: &[Ref]) -> LedgerAnswer {
    let (mut orders, mut bytes) = (Vec::new(), 0);
    for stored in wanted.iter().take(CHAINED_MAX).map_while(|at| view.peek(&key(*at))) {
        orders.push(decode::<OrderRecord>(&stored).order);
        bytes += stored.len();
        if bytes >= FETCHED_BYTES_MAX {
            break;
        }
    }
    LedgerAnswer::Orders { next: wanted.get(orders.len()).copied(), orders }
}
