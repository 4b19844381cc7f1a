//! The model of a customer under `/v1`: the orders, their limits, and the wallet. The older routes also use
//! the wallet's unnamed currency.

use super::order::Placed;
use super::{Seen, User};
use crate::shop::{Record, Shop};
use crate::v1::effects::Effect;
use crate::v1::{amount_needed, is_of_stock, order_of, wallet_currency};
use kassa_contract::currency::Currency;
use kassa_contract::ledger::Account;
use kassa_contract::money::Money;
use kassa_contract::orders::{Locator, Order, OrderName, OrderState, Purchase, PurchaseLine, Ref, Terms};
use kassa_contract::request::{Outcome, Refusal};
use kassa_contract::v1::{Declined, V1Answer, V1Op};
use std::mem::discriminant;
use std::sync::Arc;

impl User {
    pub(super) fn after_v1(&self, seen: &Seen<'_>) -> Option<Self> {
        let Some(effect) = seen.effect else { return self.explains(seen).then(|| self.clone()) };
        let mut after = self.clone();
        match effect {
            Effect::Place(purchase, shown) => after.place(purchase, shown)?,
            Effect::Tombstone(at) => after.add(at, Placed::tombstone())?,
            Effect::EndHold(purchase, state, reference) => {
                after.end_hold(&purchase.name, state)?.reference = reference.cloned();
            }
            Effect::Extend(at, until) => {
                let hold = after.placed.get_mut(&at).filter(|it| it.order.expires_at < Some(until))?;
                let mut extended = hold.next_if(OrderState::Held)?;
                extended.order.expires_at = Some(until);
                *hold = Arc::new(extended);
            }
            Effect::Ship(_, shown)
            | Effect::Refund(_, shown)
            | Effect::Correct(_, shown)
            | Effect::RecordPayment(_, shown) => {
                let order = after.placed.get_mut(&Ref::of(&shown.name))?;
                let (decided, delta) =
                    seen.shop.with_repeats(seen.record).find_map(|op| order.decided(op, shown))?;
                let currency = decided.order.currency;
                *order = Arc::new(decided);
                after.adjust(currency, delta)?;
            }
            Effect::AdjustWallet(delta, entry) => {
                let currency = wallet_currency(seen.record.v1()?);
                after.adjust(currency, delta)?;
                let named = currency.map_or(Money::ZERO, |_| after.balance(currency));
                if entry.is_some_and(|it| {
                    (it.balance.value(), it.currency_balance) != (after.credit.to_units(), named)
                }) {
                    return None;
                }
            }
            Effect::AdjustStock(..) | Effect::Reprice(_) | Effect::Relist(_) | Effect::Replace { .. } => {}
        }
        Some(after)
    }

    fn balance(&self, currency: Option<Currency>) -> Money {
        currency.map_or(self.credit, |currency| self.balances.get(&currency).copied().unwrap_or_default())
    }

    /// Changes one balance. `None` if the balance would fall below zero.
    fn adjust(&mut self, currency: Option<Currency>, delta: i128) -> Option<()> {
        if delta != 0 {
            let balance = currency.map_or(&mut self.credit, |it| self.balances.entry(it).or_default());
            *balance = Money::from_units(balance.to_units() + delta)?;
        }
        Some(())
    }

    fn add(&mut self, at: Ref, order: Placed) -> Option<()> {
        self.placed.insert(at, Arc::new(order)).is_none().then_some(())
    }

    fn place(&mut self, purchase: &Purchase, shown: &Order) -> Option<()> {
        self.admit(purchase).ok()?;
        let placed = Placed::new(purchase, shown)?;
        self.adjust(purchase.currency, -debit(purchase, placed.order.total).to_units())?;
        self.add(Ref::of(&purchase.name), placed)
    }

    /// Ends the hold that the purchase replaces, and then checks the purchase's limits.
    fn admit(&mut self, purchase: &Purchase) -> Result<(), Declined> {
        if let Some(name) = purchase.replaced() {
            let hold = self.placed.get(&Ref::of(&name)).ok_or(Declined::OrderNotFound)?;
            hold.why_not_held().map_or(Ok(()), Err)?;
            let ended = self.end_hold(&name, OrderState::Released).expect("the hold is open");
            ended.replaced_by = Some(purchase.name.id.clone());
        }
        for PurchaseLine { sku, limit, .. } in &purchase.lines {
            let Some(limit) = *limit else { continue };
            let has: u64 = self.placed.values().map(|order| order.limited_units(sku)).sum();
            let asked: u64 = purchase.lines.iter().filter(|it| it.sku == *sku).map(|it| it.quantity).sum();
            if has + asked > limit {
                return Err(Declined::LimitExceeded { sku: sku.clone(), limit, has });
            }
        }
        Ok(())
    }

    /// Ends a hold, and gives its wallet part back unless the hold is paid. `None` if it is no open hold.
    fn end_hold(&mut self, name: &OrderName, state: OrderState) -> Option<&mut Order> {
        let at = Ref::of(name);
        let mut ended = self.placed.get(&at)?.next_if(OrderState::Held)?;
        (ended.order.state, ended.order.expires_at) = (state, None);
        if state != OrderState::Paid {
            self.adjust(ended.order.currency, ended.order.wallet_part.to_units())?;
        }
        self.placed.insert(at, Arc::new(ended));
        self.placed.get_mut(&at).map(|ended| &mut Arc::make_mut(ended).order)
    }

    /// Whether the request's answer fits this state. The request's own effect must already be applied.
    fn explains(&self, Seen { shop, record, .. }: &Seen<'_>) -> bool {
        let Some(op) = record.v1() else { return false };
        // The HTTP layer checks amounts before any shard sees the purchase, so the state of the order does not matter.
        if let (V1Op::Purchase(purchase), Some(Declined::BadAmount { .. })) = (op, record.declined()) {
            return shop.most_cost(purchase).is_none();
        }
        let order = order_of(op).and_then(|order| self.placed.get(&order));
        match (record.v1_answer(), order) {
            (Some(V1Answer::Order(shown)), _) => {
                order.is_some_and(|it| it.is_shown_by(shown) && it.refusal(op).is_none())
            }
            (Some(V1Answer::Account(account)), _) => self.is_shown_by(account),
            (Some(_), _) => true,
            (None, Some(placed)) => match (placed.refusal(op), op) {
                (_, V1Op::Refund(_, asked)) if record.declined() == Some(&amount_needed()) => {
                    placed.needs_amount(asked)
                }
                (_, V1Op::Refund(_, asked))
                    if placed.refusal_of_tax(asked).is_some_and(|expected| is_told(&expected, record)) =>
                {
                    true
                }
                (Some(expected), _) => is_told(&expected, record),
                // The model has no clock, and by a wrong clock any later end may be more than a week away.
                (None, V1Op::Extend(_, until)) => {
                    placed.order.expires_at < Some(*until) && is_told(&Declined::HoldTooLong, record)
                }
                (None, V1Op::Correct(..) | V1Op::RecordPayment(..)) if lacks_credit(record) => {
                    let balance = self.balance(placed.order.currency).to_units();
                    placed.decided(op, &placed.order).is_some_and(|(_, delta)| balance + delta < 0)
                }
                (None, _) => false,
            },
            (None, None) => match op {
                V1Op::Purchase(purchase) => self.refuses_purchase(shop, purchase, record),
                V1Op::AdjustWallet(_, it) | V1Op::PutCustomer(_, Some(it)) if lacks_credit(record) => {
                    self.balance(it.currency).to_units() + it.delta < 0
                }
                V1Op::Release(Locator::Name(_)) => false,
                _ => order_of(op).is_none() || is_told(&Declined::OrderNotFound, record),
            },
        }
    }

    pub(super) fn is_shown_by(&self, shown: &Account) -> bool {
        shown.balance.value() == self.credit.to_units() && shown.balances == self.balances
    }

    /// Whether a purchase under a new id may get the refusal in `record`.
    fn refuses_purchase(&self, shop: &Shop, purchase: &Purchase, record: &Record) -> bool {
        let (mut user, most_cost) = (self.clone(), shop.most_cost(purchase));
        if let Err(expected) = user.admit(purchase) {
            is_told(&expected, record)
        } else if lacks_credit(record) {
            most_cost.is_some_and(|total| user.balance(purchase.currency) < debit(purchase, total))
        } else {
            record.declined().is_some_and(is_of_stock)
        }
    }
}

/// The money that a purchase with this total takes from the wallet.
fn debit(purchase: &Purchase, total: Money) -> Money {
    if purchase.terms == Terms::Wallet { total } else { purchase.wallet_part }
}

fn lacks_credit(record: &Record) -> bool {
    record.outcome == Some(Outcome::Refused(Refusal::InsufficientCredit))
}

/// Whether the request got the expected refusal, apart from the details that only its text has.
fn is_told(expected: &Declined, record: &Record) -> bool {
    record.declined().is_some_and(|told| match expected {
        Declined::OrderIs(_) | Declined::NotPaid(_) | Declined::OrderReplaced(_) => told == expected,
        _ => discriminant(told) == discriminant(expected),
    })
}
