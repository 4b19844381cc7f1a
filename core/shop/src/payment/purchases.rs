//! The decision of a purchase, which makes an order.
//!
//! A purchase may *replace* a hold of the same customer. The new order *inherits* the hold's units as far as it needs them, and
//! reserves only the rest. Otherwise a customer who holds the last unit could not change the basket. One command ends the hold
//! and places the new order, so the inherited units are never for sale in between.

use super::holds::why_not_held;
use super::orders::{self, OrderRecord};
use super::{MayEndEarly, Outcome, Payments, User, claims};
use crate::context::View;
use crate::delivery::by_shard;
use crate::ledger::{Accounts, Decision, Move, OrderEvent};
use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::Money;
use kassa_contract::orders::{Line, Locator, Order, OrderState, Purchase, Ref, Terms, UnitsByAccount};
use kassa_contract::pricing::bad_amount;
use kassa_contract::request::{Answer, Refusal};
use kassa_contract::taxes::check_region;
use kassa_contract::v1::Declined;
use kassa_protocols::ids::{ShardNo, TxnId};
use kassa_protocols::tables::State;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A purchase whose units are reserved.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ReservedPurchase {
    pub purchase: Arc<Purchase>,
    pub txn: TxnId,
    /// The stock shards that have reserved units for the purchase.
    pub shards: Vec<ShardNo>,
    /// How many stock shards there are.
    pub stock_shards: u16,
    /// The unit price of each line.
    pub prices: Vec<Money>,
    /// The leader's upper bound on the current time, given that clocks are inexact. A hold's duration counts from this
    /// time, so that the hold does not expire early.
    pub now: LedgerTime,
}

/// The answer to a purchase whose order id is already in use. `None` if the id is new.
pub fn placed_before(view: &mut impl View, purchase: &Purchase) -> Option<Result<Answer, Refusal>> {
    orders::peek(view, Ref::of(&purchase.name)).map(|record| repeat_of(record.order, purchase))
}

fn repeat_of(order: Order, purchase: &Purchase) -> Result<Answer, Refusal> {
    match order.payment {
        None => Err(Declined::OrderIs(OrderState::Released).into()),
        Some(_) if order.request != purchase.fingerprint() => Err(Declined::IdReused.into()),
        Some(_) => Ok(order.into()),
    }
}

/// The units that a purchase has to reserve: all that it needs, less those that it takes over from a hold that it
/// replaces.
///
/// If the hold covers an item completely, the item stays in the list with zero units, so that stock still answers with
/// its price.
///
/// # Errors
/// If the purchase exceeds the customer's limit for an item, replaces something other than an open hold, or has a region
/// that could pass for another. The caller should then refuse the purchase without reserving.
pub fn units_to_reserve(view: &mut impl View, purchase: &Purchase) -> Result<UnitsByAccount, Refusal> {
    // Stored orders may have such a region, and their repeats must succeed. So the body's checks cannot refuse it.
    check_region(purchase.tax_region.as_deref().unwrap_or_default())
        .map_err(|why| bad_amount("/tax_region", why))?;
    let hold = replaced_hold(view, purchase)?;
    claims::check_limits(view, purchase, hold.as_ref().map(|hold| &hold.order))?;
    let mut units = purchase.units();
    if let Some(hold) = hold {
        for (account, held) in hold.order.units() {
            units.entry(account).and_modify(|units| *units = units.saturating_sub(held));
        }
    }
    Ok(units)
}

fn replaced_hold(view: &mut impl View, purchase: &Purchase) -> Result<Option<Box<OrderRecord>>, Refusal> {
    let Some(name) = purchase.replaced() else { return Ok(None) };
    let hold = orders::existing(view, &Locator::Name(name))?;
    if hold.order.state != OrderState::Held {
        return Err(why_not_held(&hold.order).into());
    }
    Ok(Some(Box::new(hold)))
}

impl Payments {
    /// Decides a purchase: checks the id, the replaced hold, the limits, the total and the credit, and then stores the order.
    pub(super) fn place(&mut self, view: &mut State, place: &ReservedPurchase) -> MayEndEarly {
        let (purchase, at) = (&place.purchase, Ref::of(&place.purchase.name));
        if let Some(before) = orders::find(view, at) {
            return Ok(repeat_of(before.order, purchase).into());
        }
        // Check the replaced hold and the customer's purchase limits again, although the leader did so before it
        // reserved. Since then, the hold may have expired and given its units away, and another purchase may have used
        // a limit up.
        let hold = replaced_hold(view, purchase)?;
        claims::check_limits(view, purchase, hold.as_ref().map(|hold| &hold.order))?;
        let (order, customer) = (self.make_order(place)?, &purchase.name.customer);
        let (user, before) = self.users.read(view, &customer.0);
        if user.is_none() && (purchase.terms == Terms::Wallet || order.wallet_part > Money::ZERO) {
            return Err(Refusal::UserNotFound(customer.clone()).into());
        }
        let mut user = User::kept(user);
        if let Some(hold) = &hold {
            user.give(hold.order.currency, hold.order.wallet_part);
        }
        user.take(order.currency, order.wallet_amount())?;
        let order = if let Some(hold) = &hold {
            self.replace(view, hold, order, user, place)?
        } else {
            self.await_confirmation(place);
            self.add_order(view, (&before, user), at, order, Some((place.txn, place.stock_shards))).0
        };
        Ok(Outcome::Decided(order))
    }

    fn await_confirmation(&mut self, ReservedPurchase { txn, shards, .. }: &ReservedPurchase) {
        if !shards.is_empty() {
            self.unfinished.insert(*txn, shards.clone());
        }
    }

    /// Ends `hold`, and saves `order` in its place. `user` is the customer's record after both changes.
    fn replace(
        &mut self,
        view: &mut State,
        hold: &OrderRecord,
        mut order: Order,
        user: User,
        place: &ReservedPurchase,
    ) -> MayEndEarly<Box<Order>> {
        let (old_txn, stock_shards) = hold.reserved.expect("a hold has reserved its units");
        let shards: Vec<ShardNo> = by_shard(hold.order.units(), stock_shards).into_keys().collect();
        if let Some(&shard) = shards.iter().find(|shard| self.outbox.is_full(**shard)) {
            return Err(Outcome::QueueFull(shard));
        }
        let freed = inherit(&mut order, &hold.order);
        let decision =
            Decision::about(&hold.order, OrderEvent::Replaced { by: order.name.id.clone(), freed });
        let mut ended = hold.clone();
        let freed = decision.apply(&mut ended.order).swap_remove(0);
        let [_, inherited] = Move::of_placed(&order);
        self.save_decision(view, &hold.order, &ended, decision);
        self.await_confirmation(place);
        // Read the customer again, because ending the hold has added an entry to that account.
        let (_, before) = self.users.read(view, &order.name.customer.0);
        let (order, number) = self.add_order(
            view,
            (&before, user),
            Ref::of(&order.name),
            order,
            Some((place.txn, stock_shards)),
        );

        // Send each stock shard of the old hold two deliveries, even if they are empty: one for the freed units, and
        // one for the units that the new order takes over. The first also makes stock confirm the hold's reservation,
        // and the second the new order's. Otherwise the new order's capture could reach stock before the old hold's
        // `Confirm`. The capture would find no held units to sell, and the late `Confirm` would then hold them for
        // good.
        for (txn, (cause, units)) in [(old_txn, freed), (place.txn, inherited)] {
            let mut lines = by_shard(units, stock_shards);
            for shard in &shards {
                self.queue(*shard, number, txn, cause.clone(), lines.remove(shard).unwrap_or_default());
            }
        }
        Ok(order)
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
            discount: line.discount,
            tax: line.tax,
            location: line.location.clone(),
            limit: line.limit,
            inherited: 0,
            tax_rate: line.tax_rate,
        });
        let mut order = Order {
            state: OrderState::Paid,
            payment: Some(purchase.terms.payment()),
            lines: lines.collect(),
            discount: purchase.discount,
            request: purchase.fingerprint(),
            currency: purchase.currency,
            decimals: purchase.decimals,
            tax_included: purchase.tax_included,
            ship: purchase.ship,
            metadata: purchase.metadata.clone(),
            wallet_part: purchase.wallet_part,
            replaces: purchase.replaces.clone(),
            tax_region: purchase.tax_region.clone(),
            has_own_taxes: purchase.has_own_taxes,
            ..self.tombstone(&purchase.name)
        };
        match &purchase.terms {
            Terms::Wallet => order.wallet_part = Money::ZERO,
            Terms::External { reference } => order.reference.clone_from(reference),
            Terms::Hold { seconds } => {
                let until = LedgerTime(now.0.saturating_add(1_000 * u64::from(*seconds)));
                (order.state, order.expires_at) = (OrderState::Held, Some(until));
            }
            Terms::Invoice { reference, due_at } => {
                (order.reference, order.due_at) = (reference.clone(), *due_at)
            }
        }
        if !order.has_own_taxes {
            let taxes = order.computed_taxes();
            order.lines.iter_mut().zip(taxes).for_each(|(line, tax)| line.tax = tax);
        }
        order.total = order.checked_total()?;
        if let Terms::Invoice { .. } = purchase.terms {
            order.check_total_for_debts()?;
        }
        if let Some(expected) = purchase.expected_total.filter(|expected| *expected != order.total) {
            order.check_coins(expected).map_err(|why| bad_amount("/expected_total", why))?;
            return Err(Declined::TotalMismatch(order.total).into());
        }
        order.check_coins(order.wallet_part).map_err(|why| bad_amount("/wallet_amount", why))?;
        if order.wallet_part > order.total {
            let why = format!(
                "the wallet cannot pay {}: the order's total is only {}",
                order.wallet_part, order.total
            );
            return Err(bad_amount("/wallet_amount", why));
        }
        Ok(order)
    }
}

/// Gives the hold's units to the order's lines, as far as the lines need them. Returns the units that are left over.
fn inherit(order: &mut Order, hold: &Order) -> UnitsByAccount {
    let mut left = hold.units();
    for line in order.lines.iter_mut().filter(|line| line.stock) {
        if let Some(held) = left.get_mut(&line.sku.at(&line.location)) {
            line.inherited = line.quantity.min(*held);
            *held -= line.inherited;
        }
    }
    left.retain(|_, units| *units > 0);
    left
}
