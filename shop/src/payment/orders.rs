//! The orders of `/v1`. An order is one record in its customer's shard, whose log decides everything about it.
//!
//! `place` decides a purchase. [`super::holds`] and [`super::refunds`] make the later decisions, which reach stock
//! through the outbox.

use super::{Outcome, Payments, User};
use crate::context::{PAGE_BYTES_MAX, View};
use crate::delivery::{Delivery, by_shard};
use crate::ledger::{Change, Decision, OrderEvent};
use crate::machine::{Key, decode, key_in, save};
use kassa_contract::ledger::{DeliveryNo, LedgerAnswer, LedgerTime};
use kassa_contract::money::Money;
use kassa_contract::orders::{
    Fingerprint, Line, Locator, Order, OrderName, OrderState, Payment, Purchase, Ref, Terms,
};
use kassa_contract::request::{Answer, Refusal, UserId};
use kassa_contract::v1::Declined;
use kassa_protocols::breaks;
use kassa_protocols::ids::{ShardNo, TxnId};
use kassa_protocols::tables::State;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The table of orders. The key is the order's [`Ref`], a fixed-size id derived from the customer and the order's id.
pub(super) const ORDERS: u8 = b's';
/// The most orders in one page of a customer's list. The limit is low because each order is a random read on the event
/// loop. A scan of all orders reads sequentially, and so has the higher limit `SCANNED_MAX`.
const CHAINED_MAX: usize = 32;
const SCANNED_MAX: u16 = 1_024;

/// A purchase whose units are reserved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReservedPurchase {
    pub purchase: Arc<Purchase>,
    pub txn: TxnId,
    /// The stock shards that have reserved units for the purchase.
    pub shards: Vec<ShardNo>,
    /// How many stock shards there are.
    pub stock_shards: u16,
    /// The unit price of each line.
    pub prices: Vec<Money>,
    /// The latest that the current time can be, by the leader's estimate. A hold's duration counts from this time, so
    /// that the hold does not expire early.
    pub now: LedgerTime,
}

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
    view.record(&key(order))
}

pub(super) fn existing(view: &mut impl View, order: &Locator) -> Result<OrderRecord, Refusal> {
    Ok(find(view, order.to_ref()).ok_or(Declined::OrderNotFound)?)
}

/// The answer to a purchase whose order id is already in use. `None` if the id is new.
pub fn placed_before(view: &mut impl View, purchase: &Purchase) -> Option<Result<Answer, Refusal>> {
    let OrderRecord { order, .. } = find(view, Ref::of(&purchase.name))?;
    Some(match order.payment {
        None => Err(Declined::OrderIs(OrderState::Released).into()),
        Some(_) if order.request != Fingerprint::of(purchase) => Err(Declined::IdReused.into()),
        Some(_) => Ok(order.into()),
    })
}

impl Payments {
    /// Decides a purchase: checks the id, the total and the credit, and then stores the order.
    pub(super) fn place(&mut self, view: &mut State, place: &ReservedPurchase) -> Result<Outcome, Refusal> {
        let ReservedPurchase { purchase, txn, shards, .. } = place;
        if let Some(before) = placed_before(view, purchase).filter(|_| !breaks::is("order-placed-twice")) {
            return before.map(Outcome::Done);
        }
        let (order, customer) = (self.make_order(place)?, &purchase.name.customer);
        let mut user = self.kept_user(view, customer);
        if purchase.terms == Terms::Wallet {
            let credit = self.existing(view, customer)?.credit;
            user.credit = credit.checked_sub(order.total).ok_or(Refusal::InsufficientCredit)?;
        }
        if !shards.is_empty() {
            self.unfinished.insert(*txn, shards.clone());
        }
        Ok(self.add_order(view, user, order, Some((*txn, place.stock_shards))))
    }

    fn make_order(
        &self,
        ReservedPurchase { purchase, prices, now, .. }: &ReservedPurchase,
    ) -> Result<Order, Refusal> {
        let lines = purchase.lines.iter().zip(prices).map(|(line, &unit_price)| Line {
            sku: line.sku.clone(),
            quantity: line.quantity,
            unit_price,
            stock: line.stock,
        });
        let mut order = Order {
            state: OrderState::Paid,
            payment: Some(Payment::External),
            lines: lines.collect(),
            discount: purchase.discount,
            request: Fingerprint::of(&**purchase),
            ..self.tombstone(&purchase.name)
        };
        match &purchase.terms {
            Terms::Wallet => order.payment = Some(Payment::Wallet),
            Terms::External { reference } => order.reference.clone_from(reference),
            Terms::Hold { seconds } => {
                let until = LedgerTime(now.0.saturating_add(1_000 * u64::from(*seconds)));
                (order.state, order.expires_at) = (OrderState::Held, Some(until));
            }
        }
        let too_large = || Refusal::BadAmount("the lines cost more than an amount can hold".to_owned());
        let (subtotal, discount) = (order.subtotal().ok_or_else(too_large)?, order.discount);
        order.total = subtotal.checked_sub(discount).ok_or_else(|| {
            Refusal::BadAmount(format!(
                "the discount of {discount} is more than the lines cost, which is {subtotal}"
            ))
        })?;
        if purchase.expected_total.is_some_and(|expected| expected != order.total) {
            return Err(Declined::TotalMismatch(order.total).into());
        }
        Ok(order)
    }

    /// Makes an empty order in the state `Released`. Such an order is stored when a release arrives before its
    /// purchase, so that the late purchase finds its id taken and is refused.
    pub(super) fn tombstone(&self, name: &OrderName) -> Order {
        Order {
            name: name.clone(),
            state: OrderState::Released,
            version: 1,
            payment: None,
            reference: None,
            lines: Vec::new(),
            discount: Money::ZERO,
            total: Money::ZERO,
            refunds: Vec::new(),
            created_at: self.ledger.head().time,
            expires_at: None,
            request: Fingerprint::default(),
        }
    }

    /// Saves a new order with its ledger entry. `user` is the customer's record after any debit.
    pub(super) fn add_order(
        &mut self,
        view: &mut State,
        mut user: User,
        order: Order,
        reserved: Option<(TxnId, u16)>,
    ) -> Outcome {
        let at = Ref::of(&order.name);
        if let Some(time) = order.expires_at {
            self.expiries.add(view, time, at);
        }
        let previous = user.newest_order.replace(at);
        let change = Change::Placed(Box::new(order.clone()));
        let sold = change.sales().sold;
        self.save_user(view, &order.name.customer, &user, Some(change));
        let record = OrderRecord { order, reserved, previous };
        save(view, &key(at), &record);
        Outcome::decided(record.order, sold)
    }

    /// Applies a capture, release, expiry or refund: saves the order and its customer, and queues the deliveries to
    /// stock. Nothing changes if one of their queues is full.
    pub(super) fn decide(
        &mut self,
        view: &mut State,
        mut record: OrderRecord,
        user: &User,
        event: OrderEvent,
    ) -> Outcome {
        let (cause, units) = event.moves(&record.order);
        let (txn, stock_shards) = record.reserved.expect("nothing is decided about a tombstone");
        let lines = by_shard(units, stock_shards);
        if let Some(&shard) = lines.keys().find(|shard| self.outbox.is_full(**shard)) {
            return Outcome::QueueFull(shard);
        }
        event.apply_to(&mut record.order);
        let Order { ref name, version, total, payment, .. } = record.order;
        let decision = Decision { order: name.id.clone(), version, total, payment, event };
        let change = Change::Decided(Box::new(decision));
        let sold = change.sales().sold;
        let position = self
            .ledger
            .post(view, &self.users, &name.customer.0, user, Some(change))
            .last
            .unwrap_or_default();
        let number = DeliveryNo { epoch: self.ledger.head().epoch, position };
        let confirm = Some(txn).filter(|txn| self.unfinished.contains_key(txn));
        for (shard, lines) in lines {
            self.outbox.push(shard, Delivery { number, confirm, cause: cause.clone(), lines });
        }
        save(view, &key(Ref::of(name)), &record);
        Outcome::decided(record.order, sold)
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
