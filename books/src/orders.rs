//! Rebuilds the orders of one payment shard from its entries, and checks each decision against the order as it was.

use kassa_contract::orders::{Order, OrderName, OrderState};
use kassa_contract::request::{ItemId, UserId};
use kassa_shop::ledger::{Change, Decision, Move, OrderEvent, Posting};
use kassa_shop::machine::{decode, encode};
use std::collections::{BTreeMap, HashMap};

#[derive(Default)]
pub struct Replay {
    orders: Vec<Packed>,
    places: HashMap<OrderName, usize>,
    /// The records of orders whose first entry is trimmed. An order moves to `orders` when one of its later entries is replayed.
    older: BTreeMap<OrderName, Packed>,
}

/// An order in its encoded form, which takes a quarter of the memory.
struct Packed(Box<[u8]>);

impl Packed {
    fn of(order: &Order) -> Self {
        Self(encode(order)[..].into())
    }

    fn unpack(&self) -> Order {
        decode(&self.0)
    }
}

/// The result of replaying one ledger entry about an order: the order afterwards, and what stock has to do.
pub struct Replayed {
    pub order: Order,
    /// The move of units that stock has to make for this decision.
    pub cause: Move,
    /// The number of units to move, for each item.
    pub units: BTreeMap<ItemId, u64>,
}

/// Rewinds an order to an earlier version. If the order becomes a hold again, its deadline is not recovered.
fn rewind(order: &Packed, version: u64) -> Packed {
    let mut order = order.unpack();
    while order.version > version.max(1) {
        order.version -= 1;
        if order.refunds.pop().is_none() {
            (order.state, order.reference) = (OrderState::Held, None);
        }
    }
    Packed::of(&order)
}

fn order_name(posting: &Posting, decision: &Decision) -> OrderName {
    OrderName { customer: UserId(posting.account.clone()), id: decision.order.clone() }
}

impl Replay {
    /// Adds a stored order that cannot be rebuilt from the ledger, because the entry that placed it was trimmed away.
    pub fn add_older(&mut self, order: &Order) {
        self.older.insert(order.name.clone(), Packed::of(order));
    }

    /// Rewinds an order to its state before `posting`, which came after the cut. Affects only the orders that were loaded
    /// from their records by [`Self::add_older`].
    pub fn undo(&mut self, posting: &Posting) {
        if let Change::Decided(it) = &posting.change
            && let Some(order) = self.older.get_mut(&order_name(posting, it))
        {
            *order = rewind(order, it.version - 1);
        }
    }

    pub fn into_orders(self) -> impl Iterator<Item = Order> {
        self.older.into_values().chain(self.orders).map(|order| order.unpack())
    }

    /// Replays the shard's next posting (a ledger entry that changes one account). Returns `None` if the posting is not
    /// about an order.
    ///
    /// # Errors
    /// If the decision contradicts the order. The text says how.
    pub fn apply(&mut self, posting: &Posting) -> Option<Result<Replayed, String>> {
        let (id, replayed) = if let Change::Placed(order) = &posting.change {
            (&order.name.id, self.place(order))
        } else if let Change::Decided(it) = &posting.change {
            (&it.order, self.decide(&order_name(posting, it), it))
        } else {
            return None;
        };
        Some(replayed.map_err(|problem| format!("order {id}: {problem}")))
    }

    fn place(&mut self, order: &Order) -> Result<Replayed, String> {
        if self.places.contains_key(&order.name) {
            return Err("it is placed twice".to_owned());
        }
        self.places.insert(order.name.clone(), self.orders.len());
        self.orders.push(Packed::of(order));
        if order.subtotal().and_then(|sum| sum.checked_sub(order.discount)) != Some(order.total) {
            return Err(format!("{} is not the sum of its lines, less the discount", order.total));
        }
        let cause = Move::first(order.name.clone(), order.state == OrderState::Held);
        Ok(Replayed { order: order.clone(), cause, units: order.units() })
    }

    fn decide(&mut self, name: &OrderName, decision: &Decision) -> Result<Replayed, String> {
        if let Some(order) = self.older.remove(name) {
            self.places.insert(name.clone(), self.orders.len());
            self.orders.push(rewind(&order, decision.version - 1));
        }
        let packed = &mut self.orders[*self.places.get(name).ok_or("it was never placed")?];
        let mut order = packed.unpack();
        let (state, (cause, units)) = (order.state, decision.event.moves(&order));
        let is_repeat = matches!(&decision.event, OrderEvent::Refunded(new) if order.refunds.iter().any(|it| it.id == new.id));
        decision.event.apply_to(&mut order);
        *packed = Packed::of(&order);
        let needed = if matches!(decision.event, OrderEvent::Refunded(_)) {
            OrderState::Paid
        } else {
            OrderState::Held
        };
        let exceeds_lines =
            || order.refunded_units().iter().zip(&order.lines).any(|(units, line)| *units > line.quantity);
        if (decision.version, decision.total, decision.payment) != (order.version, order.total, order.payment)
        {
            Err(format!("its entry of version {} does not continue the order", decision.version))
        } else if state != needed {
            Err(format!(
                "version {} needs it {}, and it is {}",
                order.version,
                <&str>::from(needed),
                <&str>::from(state)
            ))
        } else if is_repeat {
            Err("a refund is made twice".to_owned())
        } else if order.refunded() > order.total || exceeds_lines() {
            Err(format!(
                "its refunds of {} exceed its total of {}, or its units",
                order.refunded(),
                order.total
            ))
        } else {
            Ok(Replayed { order, cause, units })
        }
    }
}
