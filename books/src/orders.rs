//! Rebuilds the orders of one payment shard from its entries, and checks each decision against the order as it was.

use kassa_contract::money::Money;
use kassa_contract::orders::{Line, Order, OrderName, OrderState, Progress, UnitsByAccount};
use kassa_contract::request::{OrderId, UserId};
use kassa_shop::ledger::{Change, Decision, Move, Moves, OrderEvent, Posting};
use kassa_shop::machine::{decode, encode};
use std::collections::{BTreeMap, HashMap};

#[derive(Default)]
pub struct Replay {
    orders: Vec<Packed>,
    places: HashMap<OrderName, usize>,
    /// The records of orders whose first entry is trimmed. An order moves to `orders` when one of its later entries is replayed.
    older: BTreeMap<OrderName, Packed>,
    /// For each order that has replaced a hold and is not placed yet: the hold, and the units that the order has to inherit.
    heirs: BTreeMap<OrderName, (OrderId, UnitsByAccount)>,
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

/// The result of replaying one ledger entry about an order.
pub struct Replayed {
    /// `None` if the entry has placed the order.
    pub before: Option<Order>,
    pub order: Order,
    /// The moves that stock has to make for this decision.
    pub moves: Moves,
}

/// Rewinds an order to an earlier version. The deadline that a hold had at that version is not recovered.
pub fn rewind(order: &mut Order, version: u64) {
    while order.version > version.max(1) {
        let was_shipment = order.shipments.pop_if(|shipment| shipment.version == order.version).is_some();
        if !was_shipment && order.refunds.pop().is_none() {
            *order = Order {
                state: OrderState::Held,
                reference: None,
                expires_at: None,
                captured_at: None,
                replaced_by: None,
                ..std::mem::take(order)
            };
        }
        order.version -= 1;
    }
}

fn order_name(posting: &Posting, decision: &Decision) -> OrderName {
    OrderName { customer: UserId(posting.account.clone()), id: decision.order.clone() }
}

impl Replay {
    /// Adds a stored order that cannot be rebuilt from the ledger, because the entry that placed it was trimmed away.
    pub fn add_older(&mut self, order: &Order) {
        self.older.insert(order.name.clone(), Packed::of(order));
    }

    /// The orders that have replaced a hold and were never placed, each with the id of that hold.
    pub fn missing_heirs(&self) -> impl Iterator<Item = (&OrderName, &OrderId)> {
        self.heirs.iter().map(|(heir, (hold, _))| (heir, hold))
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
        let (hold, left) = self.heirs.remove(&order.name).unzip();
        if order.checked_total().ok() != Some(order.total) {
            let tax = if order.currency.is_some() { " and with the tax" } else { "" };
            Err(format!("{} is not the sum of its lines, less the discount{tax}", order.total))
        } else if order.wallet_part > order.total {
            Err(format!("the wallet pays {} of its total of {}", order.wallet_part, order.total))
        } else if hold != order.replaces {
            Err("it replaces another hold than the one that has ended for it".to_owned())
        } else if order.inherited_units() != left.unwrap_or_default()
            || order.lines.iter().any(|line| line.inherited > line.quantity)
        {
            Err("its inherited units and the freed ones do not add up to the hold that it replaces"
                .to_owned())
        } else {
            Ok(Replayed { before: None, order: order.clone(), moves: Move::of_placed(order).into() })
        }
    }

    fn decide(&mut self, name: &OrderName, decision: &Decision) -> Result<Replayed, String> {
        if let Some(order) = self.older.remove(name) {
            self.places.insert(name.clone(), self.orders.len());
            let mut order = order.unpack();
            rewind(&mut order, decision.version - 1);
            self.orders.push(Packed::of(&order));
        }
        let packed = &mut self.orders[*self.places.get(name).ok_or("it was never placed")?];
        let before = packed.unpack();
        let mut order = before.clone();
        let moves = decision.apply(&mut order);
        *packed = Packed::of(&order);
        check_decision(&before, decision)?;
        check_bounds(&order)?;
        if let OrderEvent::Replaced { by, freed } = &decision.event {
            let left =
                subtract(order.units(), freed).ok_or("its replacement frees more units than it held")?;
            self.heirs.insert(OrderName { id: by.clone(), ..name.clone() }, (name.id.clone(), left));
        }
        Ok(Replayed { before: Some(before), order, moves })
    }
}

/// `None` if `part` has more units of some account than `units` has.
fn subtract(mut units: UnitsByAccount, part: &UnitsByAccount) -> Option<UnitsByAccount> {
    for (account, part) in part {
        let units = units.get_mut(account)?;
        *units = units.checked_sub(*part)?;
    }
    units.retain(|_, units| *units > 0);
    Some(units)
}

/// Checks that `decision` can be the order's next one.
fn check_decision(order: &Order, decision: &Decision) -> Result<(), String> {
    use OrderEvent::{Captured, Expired, Extended, Refunded, Released, Replaced, Shipped};
    let Decision { version, captured_at, ref event, .. } = *decision;
    if *decision != (Decision { captured_at, ..Decision::about(order, event.clone()) })
        || matches!(event, Shipped(shipment) if shipment.version != version)
    {
        return Err(format!("its entry of version {version} does not continue the order"));
    }
    let needed = if matches!(event, Refunded(_) | Shipped(_)) { OrderState::Paid } else { OrderState::Held };
    if order.state != needed {
        let [needed, state] = [needed, order.state].map(<&str>::from);
        return Err(format!("version {version} needs it {needed}, and it is {state}"));
    }
    let lacks = |line: usize| line >= order.lines.len();
    let problem = match event {
        Refunded(new) if order.refunds.iter().any(|it| it.id == new.id) => "a refund is made twice",
        Refunded(new) if new.lines.iter().any(|(line, _)| lacks(*line)) => "a refund names an unknown line",
        Refunded(new) if new.wallet_part > new.amount => "the wallet gets more than a refund's amount",
        Refunded(new) if new.unshipped && !order.ship => "units are cancelled that left with the sale",
        Shipped(new) if order.shipments.iter().any(|it| it.id == new.id) => "a shipment is made twice",
        Shipped(new) if new.lines.iter().any(|(line, _)| lacks(*line)) => "a shipment names an unknown line",
        Extended(until) if Some(*until) <= order.expires_at => "an extension does not make the hold longer",
        Refunded(_) | Shipped(_) | Extended(_) | Captured { .. } | Released | Expired | Replaced { .. } => {
            return Ok(());
        }
    };
    Err(problem.to_owned())
}

/// Checks that the order's refunds and shipments stay within its money and its units.
fn check_bounds(order: &Order) -> Result<(), String> {
    let progress = order.progress();
    let lines = || order.lines.iter().zip(&progress);
    let ships = |line: &Line| order.ship && line.stock;
    let is_overdrawn = |(line, it): (&Line, &Progress)| {
        if ships(line) { it.shipped.saturating_add(it.cancelled) > line.quantity } else { it.shipped > 0 }
    };
    let tax: Money = order.refunds.iter().map(|refund| refund.tax).sum();
    let external: Money = order.refunds.iter().map(|refund| order.refunded_externally(refund)).sum();
    if order.refunded() > order.total || lines().any(|(line, it)| it.refunded > line.quantity) {
        Err(format!("its refunds of {} exceed its total of {}, or its units", order.refunded(), order.total))
    } else if tax > order.tax() {
        Err(format!("its refunds have {tax} of tax, and it has {}", order.tax()))
    } else if external > order.external_amount() {
        Err(format!("the provider pays back {external}, and has taken {}", order.external_amount()))
    } else if let Some(line) = lines().position(is_overdrawn) {
        Err(format!("more units of line {line} are shipped or cancelled than were committed"))
    } else if let Some(line) =
        lines().position(|(line, it)| ships(line) && it.refunded - it.cancelled > it.shipped)
    {
        Err(format!("more units of line {line} are returned than were shipped"))
    } else {
        Ok(())
    }
}
